// A digest of what simulated agents send to each other, and when. With SLUICE_SIM_DIGEST=1, a test
// program prints it as it exits. Two builds with the same digest behave alike on the wire, which
// verifies a refactoring. Keys are random, so ciphertext counts only with its length. One thread.
#pragma once

#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <span>
#include <string_view>

#include "sdk/core/engine/common/datagram.hpp"

namespace sluice::agentlib {

class DatagramDigest {
 public:
  static void add(std::string_view datagram, std::uint64_t now_ns) {
    static DatagramDigest digest;
    if (digest.is_enabled_) digest.add_datagram(datagram, now_ns);
  }

 private:
  ~DatagramDigest() {
    if (is_enabled_) std::printf("digest of %" PRIu64 " datagrams: %016" PRIx64 "\n", count_, sum_);
  }

  void add_datagram(std::string_view datagram, std::uint64_t now_ns) {
    const auto in = parse(std::as_bytes(std::span(datagram)));
    if (!in || static_cast<MessageType>(in->envelope.type) != MessageType::kData) return;
    const auto has = [&](OptionKind kind) { return !find_option(in->header, kind).empty(); };
    const bool is_handshake = has(OptionKind::kHello) || has(OptionKind::kWelcome);
    const std::hash<std::string_view> hash;
    ++count_;
    mix(now_ns);
    if (!is_handshake && !has(OptionKind::kSeal)) return mix(hash(datagram));
    // Even the length of a handshake is random.
    if (!is_handshake) mix(hash(datagram.substr(0, kEnvelopeBytes)));
    mix(hash(datagram.substr(in->header.size(), sizeof(Frame))));
  }
  void mix(std::uint64_t value) noexcept { sum_ = (sum_ ^ (sum_ >> 29) ^ value) * 0x100000001b3; }

  bool is_enabled_ = std::getenv("SLUICE_SIM_DIGEST") != nullptr;  // NOLINT(concurrency-mt-unsafe)
  std::uint64_t count_ = 0;
  std::uint64_t sum_ = 0;
};

}  // namespace sluice::agentlib
