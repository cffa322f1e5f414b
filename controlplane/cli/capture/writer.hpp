// Writes a capture to a file or a pipe. It never waits long for a pipe, so that the command still
// responds when the reader hangs. If a disk fills up, the file ends with a complete block. One
// thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/link/capture_ring.hpp"

namespace sluice::cli {

class CaptureWriter {
 public:
  // `file` must stay open. `name` is for error messages.
  CaptureWriter(int file, std::string name, std::span<const std::string> devices,
                std::uint32_t snap_bytes);

  bool has_space() const noexcept;
  void add_frame(const link::CaptureRecord& record, std::string_view bytes);
  void add_losses(std::uint64_t frames);
  // Writes what was added, until the reader has accepted nothing for `wait_ms`. If there is nothing
  // to write, it sleeps for that time.
  Status flush(int wait_ms);

  bool is_flushed() const noexcept { return buffer_.empty(); }
  bool reader_has_left() const noexcept { return reader_has_left_; }
  std::uint64_t frames_added() const noexcept { return earlier_frames_ + frame_ends_.size(); }
  std::uint64_t frames_written() const noexcept { return earlier_frames_ + complete_frames(); }

 private:
  std::size_t complete_frames() const noexcept;
  void remove_partial_block() const noexcept;

  int file_;
  std::string name_;
  bool is_regular_ = false;
  bool reader_has_left_ = false;
  std::string buffer_;
  std::size_t written_ = 0;              // bytes of the buffer
  std::vector<std::size_t> frame_ends_;  // offsets in the buffer
  std::uint64_t earlier_frames_ = 0;
};

}  // namespace sluice::cli
