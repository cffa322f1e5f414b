#include "controlplane/cli/capture/writer.hpp"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <utility>

#include "config/os/file_error.hpp"
#include "controlplane/cli/capture/pcapng.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {

CaptureWriter::CaptureWriter(int file, std::string name, std::span<const std::string> devices,
                             std::uint32_t snap_bytes)
    : file_(file), name_(std::move(name)) {
  struct stat about{};
  is_regular_ = ::fstat(file, &about) == 0 && S_ISREG(about.st_mode);
  pcapng::append_header(buffer_, devices, snap_bytes);
}

bool CaptureWriter::has_space() const noexcept {
  constexpr std::size_t kWriteBytes = std::size_t{128} << 10;
  return buffer_.size() < kWriteBytes;
}

void CaptureWriter::add_frame(const link::CaptureRecord& record, std::string_view bytes) {
  pcapng::append_frame(buffer_, record, bytes);
  frame_ends_.push_back(buffer_.size());
}

void CaptureWriter::add_losses(std::uint64_t frames) {
  pcapng::append_losses(buffer_, realtime_ns(), frames);
}

Status CaptureWriter::flush(int wait_ms) {
  pollfd wait{.fd = file_, .events = static_cast<short>(is_flushed() ? 0 : POLLOUT), .revents = 0};
  do {
    if (::poll(&wait, 1, wait_ms) != 1) return {};
    reader_has_left_ = wait.revents != POLLOUT;
    if (reader_has_left_) return {};
    // A writable pipe accepts PIPE_BUF bytes without blocking. O_NONBLOCK would also affect the
    // other processes that share standard output.
    const auto part = std::string_view(buffer_).substr(written_, is_regular_ ? SIZE_MAX : PIPE_BUF);
    const ssize_t done = ::write(file_, part.data(), part.size());
    if (done >= 0) {
      written_ += static_cast<std::size_t>(done);
    } else if (errno == EPIPE) {
      reader_has_left_ = true;
      return {};
    } else if (errno != EINTR && errno != EAGAIN) {
      auto error = config::file_error("cannot write to", name_);
      if (is_regular_) remove_partial_block();
      return error;
    }
  } while (written_ < buffer_.size());
  earlier_frames_ += frame_ends_.size();
  frame_ends_.clear();
  buffer_.clear();
  written_ = 0;
  return {};
}

std::size_t CaptureWriter::complete_frames() const noexcept {
  return static_cast<std::size_t>(std::ranges::upper_bound(frame_ends_, written_) -
                                  frame_ends_.begin());
}

void CaptureWriter::remove_partial_block() const noexcept {
  const std::size_t frames = complete_frames();
  const auto excess = static_cast<off_t>(written_ - (frames == 0 ? 0 : frame_ends_[frames - 1]));
  if (excess != 0) (void)!::ftruncate(file_, ::lseek(file_, 0, SEEK_CUR) - excess);
}

}  // namespace sluice::cli
