// A model of one TCP connection, as a yardstick for the transport: CUBIC, no Nagle algorithm, an
// immediate and complete selective acknowledgement of each segment, RACK and tail loss probes. It
// counts its window in bytes and has no receive window, so real stacks are no faster. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "sdk/core/engine/transport/congestion_window.hpp"
#include "tests/simulation/agents/link.hpp"

namespace sluice::agentlib::fleet {

class TcpModel {
 public:
  // The data goes down the line.
  TcpModel(Agenda& agenda, Line& line) : agenda_(agenda), line_(line) {}

  void write(std::uint64_t bytes) {
    written_ += bytes;
    send();
  }
  // Is called with the total number of bytes that have arrived in order.
  std::function<void(std::uint64_t)> on_read;

 private:
  static constexpr std::uint64_t kSegmentBytes = 1448;
  static constexpr std::uint64_t kHeaderBytes = 24;  // beyond those of UDP

  struct Segment {
    std::uint64_t from = 0;
    std::uint64_t to = 0;
    std::uint64_t sent_ns = 0;
    bool has_arrived = false;
  };

  void send() {
    while (!lost_.empty() || sent_ < written_) {
      if (in_flight_ >= window_.bytes()) {
        full_until_ = next_number_;
        return;
      }
      if (lost_.empty()) {
        const std::uint64_t to = std::min(written_, sent_ + kSegmentBytes);
        transmit(std::exchange(sent_, to), to);
      } else {
        const auto range = lost_.extract(lost_.begin());
        transmit(range.key(), range.mapped());
      }
    }
  }
  void transmit(std::uint64_t from, std::uint64_t to) {
    const std::uint64_t number = next_number_++;
    open_[number] = {from, to, agenda_.now_ns()};
    in_flight_ += to - from;
    line_.down.carry(agenda_, to - from + kHeaderBytes, [=, this] { receive(number, from, to); });
    agenda_.after(2 * round_trip_ns_, [=, this] {
      if (number + 1 == next_number_ && open_.contains(number)) transmit(from, to);
    });
  }
  void receive(std::uint64_t number, std::uint64_t from, std::uint64_t to) {
    early_[from] = to;
    for (; !early_.empty() && early_.begin()->first <= read_; early_.erase(early_.begin()))
      read_ = std::max(read_, early_.begin()->second);
    on_read(read_);
    if (open_.contains(number)) open_[number].has_arrived = true;
    line_.up.carry(agenda_, kHeaderBytes, [=, this] { acknowledge(number); });
  }
  // A segment is lost after three later ones, or a quarter of a round trip (RFC 8985, 6.2).
  void acknowledge(std::uint64_t newest, bool has_waited = false) {
    for (; !open_.empty() && open_.begin()->first <= newest; open_.erase(open_.begin())) {
      const auto& [number, segment] = *open_.begin();
      if (!segment.has_arrived && number + 3 > newest && !has_waited) {
        agenda_.after(round_trip_ns_ / 4, [=, this] { acknowledge(newest, true); });
        break;
      }
      const auto bytes = static_cast<std::uint32_t>(segment.to - segment.from);
      in_flight_ -= bytes;
      if (number == newest && !has_waited) round_trip_ns_ = agenda_.now_ns() - segment.sent_ns;
      if (!segment.has_arrived) lost_[segment.from] = segment.to;
      if (number < recovery_) continue;
      if (!segment.has_arrived) {
        window_.shrink(window_.bytes());
        recovery_ = next_number_;
      } else if (number < full_until_) {
        window_.grow(bytes, round_trip_ns_);
      }
    }
    send();
  }

  Agenda& agenda_;
  Line& line_;
  CongestionWindow window_;
  std::map<std::uint64_t, Segment> open_;         // by the number of the transmission
  std::map<std::uint64_t, std::uint64_t> lost_;   // ranges of bytes
  std::map<std::uint64_t, std::uint64_t> early_;  // ranges of bytes at the receiver
  std::uint64_t written_ = 0;
  std::uint64_t sent_ = 0;
  std::uint64_t read_ = 0;
  std::uint64_t in_flight_ = 0;
  std::uint64_t next_number_ = 0;
  std::uint64_t full_until_ = 0;
  std::uint64_t recovery_ = 0;
  std::uint64_t round_trip_ns_ = 2 * line_.down.delay_ns + kNsPerMs;
};

}  // namespace sluice::agentlib::fleet
