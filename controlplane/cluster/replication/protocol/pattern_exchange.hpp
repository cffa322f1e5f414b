// Tells other routers which agents match the name patterns in the `to` of content rules. The
// sender's router applies a rule, but only the receiver's router knows the receiver's name. A
// router reports matches for its own patterns unasked, because routers normally have the same
// rules, and for the patterns that a peer has requested. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/frames.hpp"
#include "controlplane/routing/tables/name_match_table.hpp"

namespace sluice::replication {

class PatternExchange {
 public:
  using Patterns = std::set<std::string>;
  struct Rules {
    controlplane::NameMatchTable* table = nullptr;
    // Returns this router's agents that match a pattern, like AgentPatterns::find().
    std::function<std::vector<Id>(const std::string&, std::optional<Id>, std::size_t)> find;
    // Receives the patterns of all peers, for which match_changed() must be called too.
    std::function<void(Patterns)> watch;
  };

  // `wake` is called when take_frame() has frames for a peer.
  explicit PatternExchange(std::function<void(std::uint32_t peer)> wake) : wake_(std::move(wake)) {}
  // Nothing is exchanged before this call.
  void connect(Rules rules) { rules_ = std::move(rules); }

  void set_own(const Patterns& patterns);
  void match_changed(const std::string& pattern, const Id& agent, bool matches);

  // Starts again with a complete list. Call this for a new connection, and for one that is closed.
  void reset(std::uint32_t number);
  // The caller must send no further claim until this function returns nothing.
  std::optional<Frame> take_frame(std::uint32_t number);
  void receive(std::uint32_t number, const NamePatterns& frame);
  void forget(std::uint32_t number);

 private:
  struct Change {
    bool matches = false;
    bool is_new = false;  // The peer has not been told of this match.
  };
  struct Peer {
    Patterns wanted;
    bool needs_list = true;
    Patterns unlisted;                                   // the rest of the list
    std::optional<Id> last_listed;                       // of the first of these patterns
    std::map<std::string, std::map<Id, Change>> unsent;  // by pattern and agent
    std::set<std::pair<Id, Id>> received;                // pattern and agent
  };

  static void drop_change(Peer& peer, const std::string& pattern, const Id& agent);
  Frame begin_list(Peer& peer) const;
  Frame continue_list(Peer& peer) const;
  static Frame take_changes(Peer& peer);
  void release_received(Peer& peer) const;
  void watch_wanted() const;

  std::function<void(std::uint32_t)> wake_;
  Rules rules_;
  Patterns own_;
  std::map<std::uint32_t, Peer> peers_;
};

}  // namespace sluice::replication
