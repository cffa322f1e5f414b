// A library to preload (LD_PRELOAD) that simulates a kernel with pages of SLUICE_PAGE_BYTES. It
// reports that size and aligns new mappings to it. A call that such a kernel would refuse ends the
// program, because callers often ignore the error. Any thread.
#include <dlfcn.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>

namespace {

std::size_t page() noexcept {
  const char* const text = std::getenv("SLUICE_PAGE_BYTES");
  return text == nullptr ? 65536 : std::strtoul(text, nullptr, 10);
}

std::size_t whole_pages(std::size_t bytes) noexcept {
  return (bytes + page() - 1) / page() * page();
}

std::uintptr_t aligned(const char* call, std::uintptr_t place) noexcept {
  if (place % page() == 0) return place;
  (void)std::fprintf(stderr, "%s: %#lx is not at a page of %zu bytes\n", call, place, page());
  std::abort();
}

std::uintptr_t aligned(const char* call, const void* at) noexcept {
  return aligned(call, reinterpret_cast<std::uintptr_t>(at));
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name, performance-no-int-to-ptr)
extern "C" {

long sysconf(int name) noexcept {
  if (name == _SC_PAGESIZE) return static_cast<long>(page());
  return reinterpret_cast<long (*)(int)>(::dlsym(RTLD_NEXT, "sysconf"))(name);
}

int getpagesize() noexcept {
  return static_cast<int>(page());
}

void* mmap(void* at, std::size_t bytes, int protection, int flags, int fd, off_t offset) noexcept {
  aligned("the offset of mmap", static_cast<std::uintptr_t>(offset));
  bytes = whole_pages(bytes);
  auto place = reinterpret_cast<std::uintptr_t>(at);
  std::uintptr_t reserved = 0;
  if ((flags & (MAP_FIXED | MAP_FIXED_NOREPLACE)) != 0) {
    aligned("mmap", at);
  } else if ((flags & MAP_HUGETLB) == 0 && bytes != 0) {
    const long area = ::syscall(SYS_mmap, at, bytes + page(), long{PROT_NONE},
                                long{MAP_PRIVATE | MAP_ANONYMOUS}, -1L, 0L);
    if (area == -1) return MAP_FAILED;
    reserved = static_cast<std::uintptr_t>(area);
    place = whole_pages(reserved);
    if (place != reserved) ::syscall(SYS_munmap, reserved, place - reserved);
    ::syscall(SYS_munmap, place + bytes, reserved + page() - place);
    flags |= MAP_FIXED;
  }
  const long result =
      ::syscall(SYS_mmap, place, bytes, long{protection}, long{flags}, long{fd}, offset);
  if (result == -1 && reserved != 0) ::syscall(SYS_munmap, place, bytes);
  return reinterpret_cast<void*>(result);
}

int munmap(void* at, std::size_t bytes) noexcept {
  return static_cast<int>(::syscall(SYS_munmap, aligned("munmap", at), whole_pages(bytes)));
}

int mprotect(void* at, std::size_t bytes, int protection) noexcept {
  return static_cast<int>(
      ::syscall(SYS_mprotect, aligned("mprotect", at), whole_pages(bytes), long{protection}));
}

// A file's last page is readable to its end on a real kernel, but not here.
int madvise(void* at, std::size_t bytes, int advice) noexcept {
  if (advice != MADV_POPULATE_READ) bytes = whole_pages(bytes);
  return static_cast<int>(::syscall(SYS_madvise, aligned("madvise", at), bytes, long{advice}));
}

}  // extern "C"
// NOLINTEND(readability-inconsistent-declaration-parameter-name, performance-no-int-to-ptr)
