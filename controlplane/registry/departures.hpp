// Remembers the last request of every agent that has left, for as long as that request could be
// replayed, so that a replay cannot bring the agent back. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>
#include <vector>

#include "controlplane/registry/directory.hpp"

namespace sluice::controlplane {

class Departures {
 public:
  // Twice the maximum age of a request that a router accepts; after that time a recorded request is
  // too old to be accepted.
  static constexpr std::uint64_t kKeptNs = 60'000'000'000;

  struct Departure {
    std::uint64_t timestamp_ns;  // of the last request
    std::uint64_t until_ns;      // monotonic
    std::uint16_t tenant;
    bool is_stored = false;  // The store has the agent's registration, and not yet this departure.
  };

  explicit Departures(Directory& directory) : directory_(directory) {}

  const Departure* find(const Id& id) const {
    const Part& part = parts_[number_of(id)];
    const auto at = part.find(id);
    return at == part.end() ? nullptr : &at->second;
  }
  void add(const Id& id, const Departure& departure) {
    parts_[number_of(id)][id] = departure;
    ends_.push_back({id, departure.until_ns});
  }
  void set_timestamp(const Id& id, std::uint64_t timestamp_ns) {
    parts_[number_of(id)].at(id).timestamp_ns = timestamp_ns;
  }
  // Call this when a departure of the agent has become durable.
  void note_written(const Id& id) {
    Part& part = parts_[number_of(id)];
    if (const auto at = part.find(id); at != part.end()) at->second.is_stored = false;
  }
  // Call this when the agent is back, or when its record now serves another purpose. The observers
  // are then not notified when the departure expires.
  void erase(const Id& id) { parts_[number_of(id)].erase(id); }
  // Forgets at most `most` departures whose time is over. Returns whether more are due.
  bool expire(std::uint64_t now_ns, std::size_t most = SIZE_MAX) {
    for (; !ends_.empty() && ends_.front().until_ns <= now_ns; --most) {
      if (most == 0) return true;
      const Id id = ends_.front().id;
      ends_.pop_front();
      const Departure* departure = find(id);
      // The agent may have returned, or returned and left again.
      if (departure == nullptr || departure->until_ns > now_ns) continue;
      const std::uint16_t tenant = departure->tenant;
      erase(id);
      directory_.record_changed(id, tenant);
    }
    return false;
  }

 private:
  struct End {
    Id id;
    std::uint64_t until_ns;
  };

  // A map stands still while it grows, so millions of departures are divided among many.
  using Part = std::unordered_map<Id, Departure, IdHash>;
  static constexpr std::size_t kParts = 509;

  static std::size_t number_of(const Id& id) { return IdHash()(id) % kParts; }

  Directory& directory_;
  std::vector<Part> parts_{kParts};
  // Ordered by until_ns, except for departures restored after a restart: these may delay others by
  // up to kKeptNs. May contain an id twice.
  std::deque<End> ends_;
};

}  // namespace sluice::controlplane
