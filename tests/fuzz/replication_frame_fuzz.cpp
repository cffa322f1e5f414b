// Frames of another router, before they reach the protocol. Nothing may crash, the result must not
// depend on how a connection splits the bytes, and an accepted frame must be the same after it is
// written and read again.
//
// Input: a byte for the size of the pieces, then one frame without its length.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/frames.hpp"
#include "controlplane/cluster/replication/streams/frame_reader.hpp"
#include "tests/fuzz/fuzz.hpp"

namespace sluice::replication {
namespace {

// Reads the bytes in pieces of `step`. Returns the frames; nullopt: the last one is too long.
std::optional<std::vector<std::string>> read(std::string_view wire, std::size_t step) {
  FrameReader reader;
  std::vector<std::string> frames;
  std::vector<char> spare(step);
  while (!wire.empty()) {
    const auto room = reader.room(spare);
    const std::size_t count = std::min(room.size(), wire.size());
    std::copy_n(wire.begin(), count, room.begin());
    wire.remove_prefix(count);
    if (!reader.take(room.first(count),
                     [&](std::string frame) { frames.push_back(std::move(frame)); })) {
      FUZZ_REQUIRE(reader.length() > kMaxFrameBytes);
      return std::nullopt;
    }
  }
  return frames;
}

void check_pieces(std::string_view frame, std::size_t step) {
  std::string wire(kFrameHeadBytes, '\0');
  store(wire.data(), Big32(static_cast<std::uint32_t>(frame.size())));
  wire += frame;
  wire += frame;  // begins with a length that may be anything
  const auto whole = read(wire, wire.size());
  FUZZ_REQUIRE(whole == read(wire, step));
  FUZZ_REQUIRE(!whole || (!whole->empty() && whole->front() == frame));
}

void check_claims(const Claims& claims) {
  std::size_t size = 0;
  for_each_claim(claims, [&](const Claim& claim) {
    FUZZ_REQUIRE(!claim.id.is_nil() && static_cast<std::uint32_t>(claim.kind) < kClaimKinds);
    ++size;
  });
  FUZZ_REQUIRE(size * sizeof(Id) == claims.ids().size());
}

// Returns whether the frame's own check accepts it, and uses what the check promises.
bool is_valid(const Frame& frame) {
  switch (frame.body_case()) {
    case Frame::kHello: {
      const bool valid = check(frame.hello()).has_value();
      const auto sender = sender_of(frame.SerializeAsString());
      FUZZ_REQUIRE(sender.has_value() == valid);
      FUZZ_REQUIRE(!valid || as_text(*sender) == frame.hello().from());
      for (const Way& way : frame.hello().ways())
        FUZZ_REQUIRE(!valid || endpoint_of(way).port != 0);
      return valid;
    }
    case Frame::kChanges:
      if (!check(frame.changes())) return false;
      check_claims(frame.changes().set());
      return true;
    case Frame::kPart:
      if (!check(frame.part())) return false;
      check_claims(frame.part().claims());
      return true;
    case Frame::kTake:
      return check(frame.take()) && !load<Id>(frame.take().id().data()).is_nil() &&
             endpoint_of(frame.take()).port <= frame.take().port();
    case Frame::kGiven:
      return check(frame.given()) && endpoint_of(frame.given()).port <= frame.given().port();
    case Frame::kFind:
      return check(frame.find()).has_value();
    case Frame::kFound:
      if (!check(frame.found())) return false;
      for (const auto& agent : frame.found().agents())
        FUZZ_REQUIRE(endpoint_of(agent).port == agent.port());
      return true;
    case Frame::kWanted:
      return check(frame.wanted()).has_value();
    case Frame::kFitting:
      return check(frame.fitting()).has_value();
    case Frame::kRosters:
      return check(frame.rosters()).has_value();
    default:
      return true;
  }
}

void check_frame(std::string_view bytes) {
  const auto frame = decode(bytes);
  if (!frame) return;
  const std::string written = frame->SerializeAsString();
  const auto again = decode(written);
  FUZZ_REQUIRE(again && again->body_case() == frame->body_case());
  FUZZ_REQUIRE(again->SerializeAsString() == written);
  FUZZ_REQUIRE(is_valid(*frame) == is_valid(*again));
}

}  // namespace
}  // namespace sluice::replication

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 1) return 0;
  const std::string_view frame(reinterpret_cast<const char*>(data + 1), size - 1);
  sluice::replication::check_pieces(frame, data[0] + std::size_t{1});
  sluice::replication::check_frame(frame);
  return 0;
}
