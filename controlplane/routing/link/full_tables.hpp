// Decides when the commands that a full table refused are sent again. They are not recorded one by
// one, because their events are merged and may be lost: once there is room, everything is sent. One
// thread; no clock of its own.
#pragma once

#include <cstdint>
#include <optional>

#include "sluice/link/status.hpp"

namespace sluice::controlplane {

class FullTables {
 public:
  // Call this when the dataplane reports a full table.
  void reported() {
    if (!most_) most_ = Entries{};
  }
  // Call this for a new connection, on which everything is sent anyway.
  void reset() { most_.reset(); }
  // Returns whether to send everything again now. Call this periodically, because it also records
  // how full the tables have been.
  bool resend_due(const link::TableInfo& tables, std::uint64_t now_ns,
                  const link::MemberInfo& members = {});

 private:
  // Maximum number of entries since one of the tables was full.
  struct Entries {
    std::uint64_t routes;
    std::uint64_t adjacencies;
    std::uint64_t groups;
    std::uint64_t members;
    std::uint64_t slot_bytes;
    std::uint64_t grace_pending;  // deleted, but their places are not free yet
  };
  std::optional<Entries> most_;  // none: no table was full
  std::uint64_t resent_ns_ = 0;
};

}  // namespace sluice::controlplane
