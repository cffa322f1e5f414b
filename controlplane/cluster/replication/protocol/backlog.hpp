// The ids about which a peer must still be told. Each id is listed once, however often it changes.
// The ids leave in rounds, and a round ends even if ids are added faster than they are taken. A
// plain value; any thread.
#pragma once

#include <set>

#include "sluice/base/ids.hpp"

namespace sluice::replication {

class Backlog {
 public:
  bool empty() const { return round_.empty() && later_.empty(); }
  void add(const Id& id) {
    if (!round_.contains(id)) later_.insert(id);
  }
  void erase(const Id& id) {
    round_.erase(id);
    later_.erase(id);
  }
  // The backlog must not be empty.
  Id take() {
    if (round_.empty()) begin_round();
    return round_.extract(round_.begin()).value();
  }

  // The round then has all ids that are listed now.
  void begin_round() { round_.merge(later_); }
  bool has_round_ended() const { return round_.empty(); }

 private:
  std::set<Id> round_;
  std::set<Id> later_;
};

}  // namespace sluice::replication
