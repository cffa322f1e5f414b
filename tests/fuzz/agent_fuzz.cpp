// The engine of the agents' library gets datagrams from everyone: frames with any fields, notices,
// posts and noise, between the program's own calls. Whatever they say, its memory stays within the
// limit, every call ends, and nothing is left over when all others are silent.
#include <algorithm>
#include <cstring>
#include <span>
#include <string>

#include "sdk/core/engine/common/compression.hpp"
#include "sdk/core/engine/engine.hpp"
#include "tests/fuzz/fuzz.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kEpochNs = 1'800'000'000 * sluice::kNsPerSecond;
constexpr std::uint64_t kIncarnation = 77;
constexpr std::uint64_t kMaxMemory = 1 << 20;

struct FuzzInput {
  const std::uint8_t* data;
  std::size_t size;
  std::uint8_t byte() {
    if (size == 0) return 0;
    --size;
    return *data++;
  }
  void fill(void* to, std::size_t bytes) {
    const std::size_t got = std::min(bytes, size);
    std::memcpy(to, data, got);
    data += got;
    size -= got;
  }
};

sluice::Id id(std::uint8_t number) {
  return {{number, 1}};
}

// A datagram that is good enough to get past the first checks, with the rest from the input.
std::string datagram(FuzzInput& input, std::uint64_t now_ns) {
  Datagram::Head head{};
  const std::uint8_t type = input.byte();
  sluice::Envelope& e = head.envelope;
  e.version_and_length = sluice::kVersionAndLength;
  e.type = type < 224 ? 0 : type & 15;
  e.flags = type & 3;
  e.message_type.set(0xffff);
  e.source = id(input.byte() & 7);
  e.destination = id(0);
  e.timestamp_ns.set(now_ns + kEpochNs);
  e.reason = type & 15;
  e.set_class_and_lifetime(type >> 2, type >> 5);
  if ((type & 16) != 0) e.routing_key = sluice::load<sluice::Big64>(id(0).bytes.data());
  std::uint8_t small[16] = {};  // most fields are interesting when they are small
  input.fill(small, sizeof small);
  sluice::Frame& f = head.frame;
  f.version_and_kind = static_cast<std::uint8_t>(16 | (small[0] & 15));
  f.flags = small[1];
  f.packet.set(small[2]);
  f.incarnation.set(1 + (small[3] >> 6));
  f.next.set(small[4]);
  f.heard.set((small[3] & 3) == 0 ? 0 : kIncarnation);
  f.map.set(small[5] * std::uint64_t{0x0101010100010101});  // asks for at most 255 s of patience
  f.transfer.set((small[6] & 128) != 0 ? sluice::kCallTransfer | (small[6] & 127) : small[6]);
  f.offset.set(small[7] * 100U);
  f.size.set(small[8] * (small[9] == 255 ? 1'000'000U : small[9] > 200 ? 1U : 100U));
  f.message_type.set(small[13] >> 6);
  f.extra.set(small[10]);
  f.credit.set(small[11]);
  std::string payload(small[12] * 8U, 'x');
  if ((small[13] & 1) != 0) payload.resize(f.size.get() < 1000 ? f.size.get() : 100);
  if ((small[13] & 2) != 0) {  // compressed, and perhaps damaged
    const std::string plain(small[14] * 4000U, 'x');
    const auto compressed = compress(std::as_bytes(std::span(plain)));
    if (compressed && compressed->size() < 2000) {
      e.flags |= sluice::message_flag::kCompressed;
      payload.assign(reinterpret_cast<const char*>(compressed->bytes().data()), compressed->size());
      if (small[15] != 0) payload[small[15] % payload.size()] ^= static_cast<char>(small[12]);
      f.offset.set(0);
      f.size.set(static_cast<std::uint32_t>(payload.size()));
    }
  }
  e.payload_length.set(static_cast<std::uint16_t>(sizeof f + payload.size()));
  std::string bytes(reinterpret_cast<const char*>(&head), sizeof head);
  return bytes + payload;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  FuzzInput input{data, size};
  Engine engine({.self = id(0),
                 .tenant = 1,
                 .incarnation = kIncarnation,
                 .max_memory = kMaxMemory,
                 .max_waiting = 8,
                 .max_peers = 16});
  engine.options().epoch_ns = kEpochNs;
  engine.router().runs_until_ns = engine.router().shares_until_ns = UINT64_MAX;
  engine.router().jumbo_bytes = 8952;
  std::uint64_t now = sluice::kNsPerSecond;
  std::size_t open = 0;
  std::uint64_t request = 0;
  const auto settle = [&] {
    Datagram out;
    for (int i = 0; engine.output(out, now); ++i)
      FUZZ_REQUIRE(i < 100'000);
    while (const auto event = engine.take_event()) {
      if (event->kind == SLUICE_EVENT_MESSAGE && event->id != 0) request = event->id;
      if (event->kind == SLUICE_EVENT_MESSAGE && event->id == 0)
        engine.done(*event->message, false);
      const bool ends = event->kind == SLUICE_EVENT_REPLY || event->kind == SLUICE_EVENT_FAILED ||
                        event->kind == SLUICE_EVENT_DELIVERED;
      FUZZ_REQUIRE(!ends || open > 0);
      open -= ends ? 1 : 0;
    }
    FUZZ_REQUIRE(engine.status().memory <= kMaxMemory);
  };
  while (input.size > 0) {
    const std::uint8_t action = input.byte();
    if (action < 160) {
      const std::string bytes = datagram(input, now);
      engine.input(std::as_bytes(std::span(bytes)), now);
    } else if (action < 176) {
      std::string noise(input.byte(), '\0');
      input.fill(noise.data(), noise.size());
      engine.input(std::as_bytes(std::span(noise)), now);
    } else if (action < 208) {
      constexpr std::uint32_t kFlags[] = {0, SLUICE_ANSWER_WANTED,
                                          SLUICE_ANSWER_WANTED | SLUICE_PART,
                                          SLUICE_ANSWER_WANTED | SLUICE_REPEATABLE};
      const std::uint8_t how = input.byte();
      const std::string text(input.byte() * 16U, 'y');
      ++open;
      engine.submit({.to = {.id = id(how & 7),
                            .capability = (how & 8) != 0,
                            .all = (how & 24) == 24 && (how & 96) != 0},
                     .payload = Payload::copy(std::as_bytes(std::span(text))),
                     .flags = kFlags[how >> 5 & 3],
                     .deadline_ns = (how & 128) != 0 ? now + sluice::kNsPerSecond : kNever,
                     .parent = (action & 1) != 0 ? request : 0},
                    now);
    } else if (action < 212) {
      action == 208 ? engine.set_stalled(true) : engine.limit(0, action & 3);
    } else if (action < 216) {
      engine.set_stalled(false);
      if (action == 212) (void)engine.turn_back(request);
      if (action == 213) engine.give_up(request, "gone");
    } else if (action < 224) {
      constexpr std::uint32_t kFlags[] = {0, SLUICE_PART, SLUICE_LAST, SLUICE_REFUSE};
      Payload payload = Payload::copy(std::as_bytes(std::span("reply", 5)));
      (void)engine.reply(request, payload, kFlags[action & 3]);
    } else {
      now += sluice::kNsPerMs << (action & 15);
      engine.advance(now);
    }
    settle();
  }
  // Everybody else is silent from here on.
  Payload none;
  engine.set_stalled(false);
  settle();
  for (int i = 0; i < 100'000 && engine.next_ns() != kNever; ++i) {
    now = std::max(now, engine.next_ns());
    engine.advance(now);
    settle();
    while (request != 0) {
      (void)engine.reply(request, none, SLUICE_REFUSE);
      request = 0;
    }
    if (open == 0 && engine.waiting() == 0 && now > 2000 * sluice::kNsPerSecond) break;
  }
  FUZZ_REQUIRE(open == 0 && engine.waiting() == 0);
  return 0;
}

}  // namespace sluice::agentlib
