#include "controlplane/api/services/control_thread.hpp"

#include <asio/io_context.hpp>
#include <asio/post.hpp>

#include <future>

namespace sluice::controlplane {

void ControlThread::run_erased(void (*function)(void*), void* argument) {
  std::promise<void> done;
  auto future = done.get_future();
  asio::post(io_, [&] {
    function(argument);
    done.set_value();
  });
  future.get();
}

}  // namespace sluice::controlplane
