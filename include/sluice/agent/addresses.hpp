// The patterns and expressions that an agent uses as addresses. The router forgets them after a
// while, so this class determines when to request them again. Does no I/O and has no clock. One
// thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent.pb.h"
#include "sluice/agent/load_report.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agent {

// An address that leads to agents with certain capabilities.
struct Address {
  Id id;
  std::vector<Member> members;  // some of its members at the time of the router's answer
};

class Addresses {
 public:
  // Call this when the router has allowed the agent to use the address for `lease_s` seconds; 0:
  // without a time limit.
  void granted(const std::string& text, const Id& id, std::uint32_t lease_s, std::uint64_t now_ns) {
    if (lease_s == 0) return;
    Entry* entry = find(id);
    if (entry == nullptr) entry = &entries_.emplace_back(Entry{text, id});
    entry->due_ns = now_ns + lease_s * kNsPerSecond / 3;
  }
  void renewed(const Id& id, std::uint32_t lease_s, std::uint64_t now_ns) {
    if (find(id) != nullptr) granted({}, id, lease_s, now_ns);
  }
  // Call this when a message to the address did not find its destination: the router may have
  // forgotten the address.
  void lost(const Id& id, std::uint64_t now_ns) {
    Entry* entry = find(id);
    if (entry != nullptr && now_ns >= entry->asked_ns + kNsPerSecond) entry->due_ns = now_ns;
  }
  // Returns the text of an address that is due to be requested from the router now, if any. The
  // caller must send the request.
  std::optional<std::string> next(std::uint64_t now_ns) {
    for (Entry& entry : entries_) {
      if (now_ns < entry.due_ns) continue;
      entry.asked_ns = now_ns;
      entry.due_ns = now_ns + kNsPerSecond;  // until the answer arrives
      return entry.text;
    }
    return std::nullopt;
  }
  // Returns when next() must be called again.
  std::uint64_t next_ns() const noexcept {
    std::uint64_t next = UINT64_MAX;
    for (const Entry& entry : entries_)
      next = std::min(next, entry.due_ns);
    return next;
  }

 private:
  struct Entry {
    std::string text;
    Id id;
    std::uint64_t due_ns = 0;
    std::uint64_t asked_ns = 0;
  };
  Entry* find(const Id& id) {
    const auto entry = std::ranges::find(entries_, id, &Entry::id);
    return entry == entries_.end() ? nullptr : &*entry;
  }

  std::vector<Entry> entries_;
};

}  // namespace sluice::agent
