// The protocol between `sluice port capture` and the dataplane, on a SEQPACKET socket in the run
// directory. The command sends a CaptureRequest with a memory file for the rings
// (capture_ring.hpp), which must be sealed against shrinking. The dataplane sends a CaptureReply,
// and a second one if it ends the capture. Closing the connection also ends it. Any thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace sluice::link {

inline constexpr const char* kCaptureSocket = "/capture.sock";
inline constexpr std::uint32_t kCaptureVersion = 1;
inline constexpr std::uint32_t kMaxFilterInstructions = 4096;

// Longer text is truncated.
template <std::size_t kBytes>
struct CaptureText {
  std::array<char, kBytes> bytes{};

  void set(std::string_view text) {
    bytes.fill(0);
    text.copy(bytes.data(), kBytes);
  }
  std::string get() const { return {bytes.begin(), std::ranges::find(bytes, '\0')}; }
};

// An instruction of classic BPF.
struct FilterInstruction {
  std::uint16_t code;
  std::uint8_t jump_true;
  std::uint8_t jump_false;
  std::uint32_t operand;
};

struct CaptureRequest {
  std::uint32_t version = kCaptureVersion;
  std::uint32_t snap_bytes = 0;
  CaptureText<128> port;
  CaptureText<128> user;         // for the log
  CaptureText<512> filter_text;  // for the log
  std::uint32_t instructions = 0;
  std::array<FilterInstruction, kMaxFilterInstructions> filter{};
};
static_assert(sizeof(CaptureRequest) == 33548);

// This layout is the same in every version.
struct CaptureReply {
  std::uint32_t rings = 0;  // 0: the capture was rejected or has ended
  // The reason if `rings` is 0. Otherwise, the names of the port's devices, one per line.
  CaptureText<4092> text;
};
static_assert(sizeof(CaptureReply) == 4096);

}  // namespace sluice::link
