#include "controlplane/store/file/readable.hpp"

#include <sys/mman.h>

#include <cerrno>

#include "sluice/cpu/memory.hpp"

namespace sluice::controlplane::store {

bool can_read(std::span<const std::uint8_t> bytes) noexcept {
  const std::uintptr_t page = cpu::page_bytes();
  if (bytes.empty()) return true;
  const auto address = reinterpret_cast<std::uintptr_t>(bytes.data());
  const auto begin = address & ~(page - 1);
  const std::size_t size = address + bytes.size() - begin;
  int result = -1;
  do {
    result = ::madvise(reinterpret_cast<void*>(begin), size, MADV_POPULATE_READ);
  } while (result != 0 && errno == EINTR);
  return result == 0 || (errno != EFAULT && errno != EHWPOISON);
}

}  // namespace sluice::controlplane::store
