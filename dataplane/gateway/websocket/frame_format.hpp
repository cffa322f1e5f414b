// Reads and writes the frames of the protocol sluice.1 (protocols/gateway.md in the manual). The
// input is untrusted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/json.hpp"
#include "sdk/core/engine/common/message.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::gateway {

inline constexpr std::string_view kSubprotocol = "sluice.1";
// This revision of the protocol adds pings, pass renewal, warnings and moves between gateways.
inline constexpr std::uint32_t kRevision = 2;
inline constexpr std::size_t kFrameHeaderBytes = 8;
// This limits a message before authentication. Later, no memory limit refuses one of this size.
inline constexpr std::size_t kMaxHelloBytes = 16 << 10;

enum class Kind : std::uint8_t {
  kHello = 1,  // The client presents or renews its credential.
  kOffer,      // The client replaces its set of capabilities.
  kReady,      // The gateway confirms a hello or an offer.
  kCall,
  kPart,  // The frame has the next part of a message or of a reply.
  kFail,
  kCancel,
  kCredit,  // The receiver allows more bytes for one call.
  kAlive,   // This keep-alive can also carry signals, such as pings and warnings.
};

// The JSON and the payload point into the message from which the frame was read.
struct ClientFrame {
  Kind kind = Kind::kAlive;
  bool is_last = false;
  std::uint32_t call = 0;
  JsonObject json;
  std::string_view payload;
};
// Returns nullopt if the message is not a valid frame.
std::optional<ClientFrame> read_frame(std::string_view message);
// Reads only the first kFrameHeaderBytes, which must be present. The kind is not validated.
ClientFrame read_frame_header(std::string_view message);
// Returns an integer from 0 to `most`, or nullopt for any other value. A missing or null value is
// 0.
std::optional<std::uint64_t> number_up_to(Json value, std::uint64_t most);
// Encodes a frame's header and JSON, which precede its payload.
std::string frame_head(Kind kind, bool is_last, std::uint32_t call, std::string_view json);
// Writes the fields `from` and `caller`. `caller` is null for a plaintext message.
void write_sender(JsonWriter& json, const Id& from, const sluice_caller* caller);

}  // namespace sluice::gateway
