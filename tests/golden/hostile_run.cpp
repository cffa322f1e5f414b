// Sends mutated messages through the whole pipeline of one worker, and checks that it does not
// crash, that every frame is accounted for and that every buffer is returned. Each frame starts as
// a valid message of any layout and is then damaged in a random way: bits, bytes, lengths, cuts,
// growth, chaining, too little headroom. Capabilities and content rules are in use, and tables
// change meanwhile as a control plane would change them. For a long run use --messages, and another
// --seed.
#include <fmt/format.h>
#include <rte_mbuf.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <exception>
#include <stdexcept>

#include "dataplane/pipeline/batch.hpp"
#include "sluice/cpu/cycles.hpp"
#include "tests/golden/hostile_rules.hpp"
#include "tests/golden/traffic.hpp"
#include "tests/support/rounds.hpp"

namespace sluice::golden {
namespace {

constexpr std::size_t kRoom = 1500;

class Hostile {
 public:
  explicit Hostile(std::uint64_t seed) : random_(seed) {
    Traffic::populate(world_);
    world_.tables().rules.store(&rules_.ready());
  }

  // Passes a burst of up to 64 frames to the pipeline, all from one port. Returns their number.
  unsigned burst() {
    const unsigned n = 1 + random_.below(dataplane::kMaxBurst);
    const auto port = static_cast<std::uint16_t>(random_.below(kPorts));
    // With few others, whole groups of eight stay on the vector path.
    const unsigned rarity = random_.one_in(2) ? 1 : 20;
    std::array<rte_mbuf*, dataplane::kMaxBurst> frames{};
    for (unsigned i = 0; i < n; ++i)
      frames[i] = make_frame(port, rarity);
    received_ += n;
    dataplane::Pipeline& pipeline = world_.pipeline();
    const std::uint64_t now_tsc = cpu::cycles();
    pipeline.set_clock(now_tsc, kNowNs);
    if (random_.one_in(16)) {
      pipeline.receive_released(frames.data(), n, now_tsc);
    } else {
      pipeline.receive(port, frames.data(), n, now_tsc);
    }
    pipeline.drain_egress();
    if (random_.one_in(2)) {  // otherwise, ports become congested
      world_.outputs();
      world_.records();
    }
    if (random_.one_in(256)) change_tables();
    return n;
  }

  // Throws when a frame is not accounted for or a buffer is missing.
  void finish() {
    world_.pipeline().stop();
    world_.outputs();
    world_.tables().rules.store(nullptr);
    fmt::print("{}\n", world_.counters());
    rules_.report();
    if (!world_.balanced()) throw std::runtime_error("not all messages are accounted for");
    std::uint64_t counted = 0;
    for (const link::PortCounters& c : world_.worker_counters().port)
      counted +=
          c.messages + c.released + c.to_host + c.to_host_dropped + c.probes + c.load_reports;
    if (received_ + rules_.copies() != counted) {
      throw std::runtime_error(fmt::format("{} received and {} copied by rules, {} counted",
                                           received_, rules_.copies(), counted));
    }
    const unsigned missing = world_.missing_buffers();
    if (missing != 0) throw std::runtime_error(fmt::format("{} buffers lost", missing));
  }

 private:
  rte_mbuf* make_frame(std::uint16_t port, unsigned rarity) {
    Packet packet = random_.data(port);
    if (!random_.one_in(rarity)) return world_.make(port, random_.frame(packet));
    decorate(packet);
    const Bytes bytes = damaged(packet);
    if (random_.one_in(256) && !bytes.empty()) return chained(port, bytes);
    rte_mbuf* frame = world_.make(port, bytes);
    if (random_.one_in(64)) frame->ol_flags |= random_.next() & RTE_MBUF_F_RX_IP_CKSUM_MASK;
    if (random_.one_in(32)) {
      frame->data_off = static_cast<std::uint16_t>(random_.below(32));
      std::ranges::copy(bytes, rte_pktmbuf_mtod(frame, std::uint8_t*));
    }
    return frame;
  }

  // Makes a valid message of a random kind.
  void decorate(Packet& packet) {
    Envelope& envelope = packet.envelope;
    const std::uint32_t kind = random_.below(32);
    if (kind <= kMaxMessageType) envelope.type = static_cast<std::uint8_t>(kind);
    if (kind == 13) {  // to the router: an echo, or a type that it refuses
      envelope.destination = World::router_id();
      if (random_.one_in(2)) envelope.type = static_cast<std::uint8_t>(MessageType::kEcho);
    }
    if (kind == 12) envelope.destination.bytes.fill(0x99);  // unknown id
    if (kind == 14) packet.udp_checksum = false;
    envelope.flags = static_cast<std::uint8_t>(random_.next() & 0x3f);
    if (kind == 11 || kind >= 24) {
      envelope.destination = Traffic::capability(random_.below(kCapabilities));
      envelope.flags |= message_flag::kCapability;
    }
    if (random_.one_in(4)) HostileRules::put_word(packet.payload, random_.next());
    if (random_.one_in(32)) envelope.tenant.set(kFriendTenant);
  }

  Bytes damaged(const Packet& packet) {
    Bytes frame = build(packet);
    const auto any_byte = [&] { return static_cast<std::uint8_t>(random_.next()); };
    switch (random_.below(8)) {
      case 0:
      case 1:
        return frame;
      case 2:
        for (unsigned left = 1 + random_.below(4); left > 0; --left)
          frame[random_.below(frame.size())] ^= static_cast<std::uint8_t>(1U << random_.below(8));
        return frame;
      case 3:
        for (unsigned left = 1 + random_.below(4); left > 0; --left)
          frame[random_.below(frame.size())] = any_byte();
        return frame;
      case 4:
        frame.resize(random_.below(frame.size() + 1));
        return frame;
      case 5:
        frame.resize(frame.size() + random_.below(kRoom - frame.size()));
        return frame;
      case 6: {
        const std::array lengths = {ip_offset(packet) + (packet.from.is_v4() ? 2 : 4),
                                    udp_offset(packet) + offsetof(UdpHeader, length),
                                    envelope_offset(packet),
                                    envelope_offset(packet) + offsetof(Envelope, payload_length)};
        store(&frame[lengths[random_.below(lengths.size())]], std::array{any_byte(), any_byte()});
        break;
      }
      default:
        frame[random_.below(envelope_offset(packet) + kEnvelopeBytes)] = any_byte();
    }
    // So that the IP checksum does not detect the change, and the message gets further.
    if (packet.from.is_v4()) fix_ip_checksum(frame, packet);
    return frame;
  }

  rte_mbuf* chained(std::uint16_t port, const Bytes& bytes) {
    const auto middle = bytes.begin() + 1 + random_.below(bytes.size());
    rte_mbuf* frame = world_.make(port, {bytes.begin(), middle});
    rte_pktmbuf_chain(frame, world_.make(port, {middle, bytes.end()}));
    return frame;
  }

  void change_tables() {
    dataplane::Tables& tables = world_.tables();
    constexpr std::array kStates = {AdjacencyState::kUp,   AdjacencyState::kUp,
                                    AdjacencyState::kUp,   AdjacencyState::kUp,
                                    AdjacencyState::kDown, AdjacencyState::kUnresolved};
    for (const Host& host : Traffic::agents())
      tables.adjacencies.set_state(world_.adjacency(host), kStates[random_.below(kStates.size())]);
    for (std::uint16_t port = 0; port < kPorts; ++port)
      world_.state().port[port].source_guard = !random_.one_in(3);
    world_.state().control_plane_connected = !random_.one_in(4);
    world_.limit({.rate_per_second = random_.one_in(2) ? 100'000U : 0, .burst = 1000});
    if (random_.one_in(4)) world_.trace({}, {}, 100);
    tables.rules.store(random_.one_in(16) ? &rules_.loading() : &rules_.ready());
    tables.reclaim(100);
  }

  Traffic random_;
  HostileRules rules_;
  World world_;
  std::uint64_t received_ = 0;
};

void run(std::uint64_t messages, std::uint64_t seed) {
  Hostile hostile(seed);
  std::uint64_t done = 0;
  while (done < messages)
    done += hostile.burst();
  hostile.finish();
  fmt::print("hostile run: {} messages, 0 crashes, all accounted for, no buffer lost\n", done);
}

}  // namespace
}  // namespace sluice::golden

int main(int argc, char** argv) try {
  std::uint64_t messages = sluice::test::rounds(1'000'000);
  std::uint64_t seed = 1;
  CLI::App app("Mutated messages through the whole pipeline");
  app.add_option("--messages", messages);
  app.add_option("--seed", seed);
  CLI11_PARSE(app, argc, argv);
  sluice::golden::run(messages, seed);
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "hostile_run: %s\n", error.what());
  return 1;
}
