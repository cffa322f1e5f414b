// Sends this router's rosters to the other routers, and keeps theirs. A peer gets only the latest
// version of a roster, so a slow connection causes no backlog. A peer's rosters outlast its
// connection, like its claims. Does no I/O and has no clock. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "controlplane/cluster/replication/protocol/frames.hpp"
#include "controlplane/routing/tables/roster.hpp"

namespace sluice::replication {

class RosterExchange {
 public:
  using Key = controlplane::RosterKey;
  using Roster = controlplane::Roster;
  // The rosters of one address, by peer and tenant.
  using Received = std::map<std::pair<std::uint32_t, std::uint16_t>, std::shared_ptr<const Roster>>;

  // `wake` is called when take_frame() may have frames for a peer.
  explicit RosterExchange(std::function<void(std::uint32_t peer)> wake) : wake_(std::move(wake)) {}
  // Sets the source of this router's rosters. Call changed() for each one that it has or had.
  void set_source(std::function<controlplane::OwnRoster(const Key&)> source) {
    source_ = std::move(source);
  }
  void changed(const Key& key);
  // Call this every 50 ms. Changes are sent at once, but those of a tenant that has used up its
  // share of work wait for one of the next ticks.
  void tick();

  // Starts again with a complete list. Call this for a new connection, and for one that is closed.
  void reset(std::uint32_t number);
  // The caller must send no further offer until this function returns nothing.
  std::optional<Frame> take_frame(std::uint32_t number);
  void receive(std::uint32_t number, const Rosters& frame);
  void forget(std::uint32_t number);

  const Received& find(const Id& address) const;
  // Sets the callback for an address whose rosters at other routers have changed.
  void on_change(std::function<void(const Id&)> callback) { on_change_ = std::move(callback); }
  // Calls that callback for all addresses of a peer.
  void tell_all(std::uint32_t number) const;

 private:
  struct Peer {
    bool needs_list = true;
    bool is_listing = false;
    std::set<Key> unsent;
    std::set<Key> received;
    std::set<Key> unconfirmed;  // received before the list that is arriving now
  };

  struct TenantChanges {
    std::set<Id> addresses;
    Id last_read;          // The addresses take turns.
    std::size_t work = 0;  // replicas that were examined or sent; each tick deducts some
  };

  void read_changes(bool all);
  std::size_t read(const Key& key);
  void set_own(const Key& key, std::optional<Roster> roster);
  void set_received(std::uint32_t number, const Key& key, std::optional<Roster> roster);

  std::function<void(std::uint32_t)> wake_;
  std::function<controlplane::OwnRoster(const Key&)> source_;
  std::function<void(const Id&)> on_change_ = [](const Id&) {};
  std::map<std::uint16_t, TenantChanges> changes_;
  bool may_read_ = false;           // Some tenant may have changes, and work left for them.
  std::map<Key, unsigned> vacant_;  // rosters without replicas, and the ticks until their removal
  std::map<Key, Roster> own_;
  std::map<std::uint32_t, Peer> peers_;
  std::map<Id, Received> received_;
};

}  // namespace sluice::replication
