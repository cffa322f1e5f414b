// tests/golden/agent/frames.json has one datagram of each kind, in hex and field by field, for
// dissectors and for those who write the protocol in another language. This test makes the same
// datagrams with the engine and compares. SLUICE_UPDATE_GOLDEN=1 writes the file.
#include <gtest/gtest.h>
#include <fstream>

#include <cstdlib>
#include <sstream>

#include "tests/support/source_tree.hpp"
#include "tests/unit/include/sdk/world.hpp"

namespace sluice::agentlib {
namespace {

std::string hex(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const char byte : bytes) {
    text.push_back(kDigits[static_cast<unsigned char>(byte) >> 4]);
    text.push_back(kDigits[byte & 15]);
  }
  return text;
}

// Numbers of 64 bits are text: not every reader of JSON has them.
std::string row(std::string_view name, const std::string& bytes) {
  const auto e = load<Envelope>(bytes.data());
  const auto f = load<Frame>(bytes.data() + sizeof e);
  std::ostringstream out;
  const auto big = [](Big64 value) { return '"' + std::to_string(value.get()) + '"'; };
  out << "  {\"name\": \"" << name << "\",\n   \"datagram\": \"" << hex(bytes)
      << "\",\n   \"envelope\": {\"type\": " << int{e.type} << ", \"flags\": " << int{e.flags}
      << ", \"payload_length\": " << e.payload_length.get() << ", \"tenant\": " << e.tenant.get()
      << ", \"message_type\": " << e.message_type.get() << ", \"sequence\": " << e.sequence.get()
      << ",\n     \"destination\": \"" << to_string(e.destination) << "\", \"source\": \""
      << to_string(e.source) << "\",\n     \"routing_key\": " << big(e.routing_key)
      << ", \"timestamp_ns\": " << big(e.timestamp_ns)
      << "},\n   \"frame\": {\"version\": " << (f.version_and_kind >> 4)
      << ", \"kind\": " << (f.version_and_kind & 15) << ", \"flags\": " << int{f.flags}
      << ", \"message_type\": " << f.message_type.get() << ", \"packet\": " << f.packet.get()
      << ", \"incarnation\": " << big(f.incarnation) << ",\n     \"next\": " << f.next.get()
      << ", \"heard\": " << f.heard.get() << ", \"map\": " << big(f.map)
      << ", \"transfer\": " << big(f.transfer) << ",\n     \"offset\": " << f.offset.get()
      << ", \"size\": " << f.size.get() << ", \"extra\": " << f.extra.get()
      << ", \"credit\": " << f.credit.get() << ", \"key\": " << f.key.get()
      << "},\n   \"payload\": \"" << hex(std::string_view(bytes).substr(sizeof e + sizeof f))
      << "\"}";
  return out.str();
}

class Recorder {
 public:
  Recorder() {
    world_.introduce(a_, b_);
    world_.watch = [this](const std::string& bytes) { sent_.push_back(bytes); };
  }

  std::string text() {
    const Target b{.id = world_.id(1)};
    const Target capability{.id = {{9, 9, 9}}, .capability = true};
    world_.offer(1, capability.id);
    begin(b, "question", SLUICE_ANSWER_WANTED, 30 * kNsPerSecond);
    add("request", FrameKind::kPiece);
    world_.reply(1, next(1), "answer");
    add("reply", FrameKind::kPiece);
    next(0);
    const std::uint64_t cancelled = begin(b, "think", SLUICE_ANSWER_WANTED);
    add("request that acknowledges a reply", FrameKind::kPiece);
    const std::uint64_t request = next(1);
    add("list of requests", FrameKind::kAtWork);
    world_.reply(1, request, "one", SLUICE_PART);
    add("first part of a reply", FrameKind::kPiece);
    world_[0].cancel(cancelled, world_.now_ns);
    world_.flush(0);
    add("cancellation", FrameKind::kCancel);
    next(1);
    begin(b, "event", 0);
    add("acknowledgement", FrameKind::kAck);
    begin(capability, "for anybody", SLUICE_ANSWER_WANTED);
    add("offer", FrameKind::kOffer);
    add("accept", FrameKind::kAccept);
    add("request after an accept", FrameKind::kPiece);
    next(1);
    world_.reply(1, next(1), "no such word", SLUICE_REFUSE);
    add("reply with an error", FrameKind::kPiece);
    next(0);
    const std::uint64_t in_parts = begin(b, "Once", SLUICE_ANSWER_WANTED | SLUICE_MORE);
    add("first part of a message", FrameKind::kPiece);
    Payload part = Payload::copy(std::as_bytes(std::span(" upon a time", 12)));
    (void)world_[0].write(in_parts, part, SLUICE_LAST, world_.now_ns);
    world_.flush(0);
    add("last part of a message", FrameKind::kPiece);
    world_.start(1, kOptions);
    begin(b, "again", 0);
    add("refusal by an agent that has restarted", FrameKind::kRefuse);
    return "[\n" + rows_ + "\n]\n";
  }

 private:
  std::uint64_t begin(const Target& to, std::string_view text, std::uint32_t flags,
                      std::uint64_t timeout_ns = 0) {
    const std::uint64_t id =
        world_[0].submit({.to = to,
                          .payload = Payload::copy(std::as_bytes(std::span(text))),
                          .flags = flags,
                          .type = 42,
                          .deadline_ns = timeout_ns == 0 ? kNever : world_.now_ns + timeout_ns},
                         world_.now_ns);
    world_.flush(0);
    return id;
  }
  std::uint64_t next(std::size_t agent) {
    for (;;) {
      if (const auto event = world_[agent].take_event()) return event->id;
      if (world_.step() == SIZE_MAX) return 0;
    }
  }
  // Adds the next datagram of this kind that is sent.
  void add(std::string_view name, FrameKind kind) {
    for (;; ++seen_) {
      while (seen_ == sent_.size())
        ASSERT_NE(world_.step(), SIZE_MAX) << name;
      const auto frame = load<Frame>(sent_[seen_].data() + sizeof(Envelope));
      if (frame.kind() == kind) break;
    }
    if (!rows_.empty()) rows_ += ",\n";
    rows_ += row(name, sent_[seen_++]);
  }

  // Agents state their features in their frames; the file has those of release 0.2.0.
  static inline const EngineOptions kOptions{.features = agent_feature::kCompression |
                                                         agent_feature::kParts};

  World world_{1};
  std::size_t a_ = world_.add(kOptions);
  std::size_t b_ = world_.add(kOptions);
  std::vector<std::string> sent_;
  std::size_t seen_ = 0;  // of them
  std::string rows_;
};

TEST(AgentVectors, TheEngineMakesTheDatagramsOfTheFile) {
  const std::string made = Recorder().text();
  const std::string path = sluice::test::source_path("tests/golden/agent/frames.json");
  if (std::getenv("SLUICE_UPDATE_GOLDEN") != nullptr) std::ofstream(path) << made;
  std::ostringstream file;
  file << std::ifstream(path).rdbuf();
  EXPECT_EQ(file.str(), made);
}

}  // namespace
}  // namespace sluice::agentlib
