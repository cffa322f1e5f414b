// The adjacencies that lead to other routers and are to be probed, by slot. The applier writes
// them; the prober reads them. Manager thread only.
#pragma once

#include <cstdint>
#include <map>

#include "sluice/link/messages.hpp"

namespace sluice::dataplane {

struct LinkMark {
  std::uint32_t dead_after_ms = 0;
  std::uint16_t udp_port = 0;  // the router's message port
  std::uint8_t sync_id = 0;    // of the last sync that set the mark
  bool flows = false;          // the router has announced that flow ports reach it
  link::FlowTest flow_test{};  // as the control plane knows it
};

class LinkMarks {
 public:
  void set(std::uint32_t slot, const LinkMark& mark) {
    marks_[slot] = mark;
    ++changes_;
  }
  void erase(std::uint32_t slot) { changes_ += marks_.erase(slot); }
  // Removes the marks that this sync has not set.
  void sweep(std::uint8_t sync_id) {
    changes_ +=
        std::erase_if(marks_, [&](const auto& mark) { return mark.second.sync_id != sync_id; });
  }

  const std::map<std::uint32_t, LinkMark>& all() const { return marks_; }
  std::uint64_t changes() const { return changes_; }  // grows with each change

 private:
  std::map<std::uint32_t, LinkMark> marks_;
  std::uint64_t changes_ = 0;
};

}  // namespace sluice::dataplane
