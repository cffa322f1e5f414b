// Preloaded into the processes of a simulated server (server.sh), whose cores do not exist. Pinning
// a thread succeeds and has no effect, so all workers share the real cores.

#include <cstddef>

// The system headers are left out, because their declarations differ between C libraries.
#pragma GCC visibility push(default)
extern "C" {

int sched_setaffinity(int /*process*/, std::size_t /*size*/, const void* /*cores*/) {
  return 0;
}

int pthread_setaffinity_np(std::size_t /*thread*/, std::size_t /*size*/, const void* /*cores*/) {
  return 0;
}

int pthread_attr_setaffinity_np(void* /*attributes*/, std::size_t /*size*/, const void* /*cores*/) {
  return 0;
}
}
#pragma GCC visibility pop
