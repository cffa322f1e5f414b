#include "dataplane/apply/status_memory.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"

namespace sluice::dataplane {
namespace {

template <class Segment>
Status create_segment(const char* name, UniqueFd& fd, Segment*& segment) {
  const auto failed = [](const char* what) {
    return fail(ErrorCode::kExhausted,
                fmt::format("status memory: {}: {}", what, std::strerror(errno)));
  };
  fd = UniqueFd(::memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING));
  if (!fd) return failed("memfd_create");
  if (::ftruncate(fd.get(), sizeof(Segment)) != 0) return failed("cannot set the size");
  void* at = ::mmap(nullptr, sizeof(Segment), PROT_READ | PROT_WRITE, MAP_SHARED, fd.get(), 0);
  if (at == MAP_FAILED) return failed("cannot map the memory");
  segment = static_cast<Segment*>(at);
  // From here on, only this mapping can write to the memory. Without the seal, a process with a
  // read-only descriptor could reopen the file for writing through /proc.
  constexpr int kSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_FUTURE_WRITE | F_SEAL_SEAL;
  if (::fcntl(fd.get(), F_ADD_SEALS, kSeals) != 0) return failed("cannot seal the memory");
  return {};
}

Result<UniqueFd> reopen_read_only(const UniqueFd& writable) {
  UniqueFd fd(
      ::open(fmt::format("/proc/self/fd/{}", writable.get()).c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd)
    return fail(ErrorCode::kExhausted,
                fmt::format("cannot open the status memory read-only: {}", std::strerror(errno)));
  return fd;
}

}  // namespace

Result<std::unique_ptr<StatusMemory>> StatusMemory::create() {
  std::unique_ptr<StatusMemory> memory(new StatusMemory);
  auto ok = create_segment("sluice-status", memory->fd_, memory->segment_);
  if (ok) ok = create_segment("sluice-nics", memory->nics_fd_, memory->nics_);
  if (!ok) return std::unexpected(ok.error());
  link::StatusRegion* segment = memory->segment_;
  segment->magic = link::kStatusMagic;
  segment->version = link::kStatusVersion;
  segment->bytes = sizeof(link::StatusRegion);
  segment->pid = static_cast<std::uint32_t>(::getpid());
  segment->started_ns = monotonic_ns();
  segment->instance = load<std::uint64_t>(random_bytes<sizeof segment->instance>().data());
  return memory;
}

StatusMemory::~StatusMemory() {
  if (segment_ != nullptr) ::munmap(segment_, sizeof *segment_);
  if (nics_ != nullptr) ::munmap(nics_, sizeof *nics_);
}

Result<UniqueFd> StatusMemory::open_read_only() const {
  return reopen_read_only(fd_);
}

Result<UniqueFd> StatusMemory::open_nics_read_only() const {
  return reopen_read_only(nics_fd_);
}

}  // namespace sluice::dataplane
