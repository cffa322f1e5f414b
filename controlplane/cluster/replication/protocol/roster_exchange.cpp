#include "controlplane/cluster/replication/protocol/roster_exchange.hpp"

#include <algorithm>
#include <cstddef>
#include <string>

namespace sluice::replication {
namespace {

constexpr std::size_t kRosterWorkPerTick = 8192;                 // about a millisecond
constexpr std::size_t kMaxRosterWork = 20 * kRosterWorkPerTick;  // A tenant waits at most a second.

void write_member(const controlplane::ListedReplica& replica, Rosters::Member& member) {
  member.set_id(std::string(as_text(replica.id)));
  member.set_weight(replica.weight);
  member.set_part(replica.range.part);
  member.set_parts(replica.range.parts);
  member.set_unusable(!replica.usable);
}

void write_roster(const controlplane::Roster& roster, Rosters::Entry& entry) {
  entry.set_has_reserve(!roster.reserve.is_nil());
  entry.set_weight(entry.has_reserve() ? 1 : roster.weight);
  entry.set_load(roster.load);
  entry.set_ejected(roster.ejected);
  entry.set_has_list(roster.has_list);
  for (const controlplane::ListedReplica& replica : roster.replicas)
    write_member(replica, *entry.add_members());
  if (entry.has_reserve() && roster.has_list)
    write_member({.id = roster.reserve, .range = {}}, *entry.add_members());
}

std::optional<controlplane::Roster> read_roster(const Rosters::Entry& entry) {
  if (entry.removed()) return std::nullopt;
  controlplane::Roster roster{entry.has_reserve() ? 0 : entry.weight(), entry.has_list(), {}};
  roster.load = static_cast<std::uint8_t>(std::min<std::uint32_t>(entry.load(), UINT8_MAX));
  roster.ejected = entry.ejected();
  for (const Rosters::Member& member : entry.members()) {
    roster.replicas.push_back({.id = load<Id>(member.id().data()),
                               .weight = member.weight(),
                               .range = {member.part(), member.parts()},
                               .usable = !member.unusable()});
  }
  if (entry.has_reserve() && !roster.replicas.empty()) roster.replicas.pop_back();
  return roster;
}

}  // namespace

// ---- sending -----------------------------------------------------------------------------------

void RosterExchange::changed(const Key& key) {
  TenantChanges& tenant = changes_[key.second];
  tenant.addresses.insert(key.first);
  if (tenant.work >= kRosterWorkPerTick || std::exchange(may_read_, true)) return;
  for (const auto& [number, peer] : peers_)
    if (!peer.needs_list) wake_(number);
}

void RosterExchange::tick() {
  for (auto& [number, tenant] : changes_)
    tenant.work -= std::min(tenant.work, kRosterWorkPerTick);
  std::erase_if(changes_, [](const auto& entry) {
    return entry.second.work == 0 && entry.second.addresses.empty();
  });
  // A new replica that needs no roster is not reported as a change.
  for (const auto& [key, ticks] : vacant_)
    changes_[key.second].addresses.insert(key.first);
  read_changes(false);
  for (auto& [key, ticks] : vacant_)
    if (--ticks == 0) set_own(key, std::nullopt);
  std::erase_if(vacant_, [](const auto& entry) { return entry.second == 0; });
}

void RosterExchange::read_changes(bool all) {
  may_read_ = false;
  for (auto& [number, tenant] : changes_) {
    while (!tenant.addresses.empty() && (all || tenant.work < kRosterWorkPerTick)) {
      auto next = tenant.addresses.upper_bound(tenant.last_read);
      if (next == tenant.addresses.end()) next = tenant.addresses.begin();
      tenant.last_read = tenant.addresses.extract(next).value();
      tenant.work = std::min(tenant.work + read({tenant.last_read, number}), kMaxRosterWork);
    }
  }
}

// Returns the work that the roster causes. An empty roster stays until the peers' count of its
// replicas has dropped to zero, because they would otherwise fall back to that count.
std::size_t RosterExchange::read(const Key& key) {
  constexpr std::size_t kOverhead = 8;
  constexpr unsigned kVacantTicks = 40;
  auto [roster, replicas] = source_(key);
  const std::size_t listed = roster ? roster->replicas.size() : 0;
  if (replicas != 0) {
    vacant_.erase(key);
    set_own(key, std::move(roster));
  } else if (own_.contains(key)) {
    vacant_.try_emplace(key, kVacantTicks);
    set_own(key, roster.value_or(Roster{}));
  }
  return kOverhead + replicas + (listed * peers_.size());
}

void RosterExchange::set_own(const Key& key, std::optional<Roster> roster) {
  const auto known = own_.find(key);
  if (known == own_.end() ? !roster : roster == known->second) return;
  if (roster) {
    own_[key] = *std::move(roster);
  } else {
    own_.erase(known);
  }
  for (auto& [number, peer] : peers_) {
    if (peer.needs_list) continue;
    if (peer.unsent.empty()) wake_(number);
    peer.unsent.insert(key);
  }
}

void RosterExchange::reset(std::uint32_t number) {
  peers_[number].needs_list = true;
  peers_[number].unsent.clear();
}

std::optional<Frame> RosterExchange::take_frame(std::uint32_t number) {
  Peer& peer = peers_[number];
  if (may_read_ || peer.needs_list) read_changes(peer.needs_list);
  if (!peer.needs_list && peer.unsent.empty()) return std::nullopt;
  Frame frame;
  Rosters& rosters = *frame.mutable_rosters();
  if (std::exchange(peer.needs_list, false)) {
    rosters.set_first(true);
    peer.is_listing = true;
    for (const auto& [key, roster] : own_)
      peer.unsent.insert(key);
  }
  // The largest roster takes a quarter of a frame.
  for (std::size_t bytes = 0; bytes < kMostFrameBytes / 2 && !peer.unsent.empty();) {
    const Key key = peer.unsent.extract(peer.unsent.begin()).value();
    Rosters::Entry& entry = *rosters.add_entries();
    entry.set_address(std::string(as_text(key.first)));
    entry.set_tenant(key.second);
    const auto own = own_.find(key);
    own == own_.end() ? entry.set_removed(true) : write_roster(own->second, entry);
    bytes += entry.ByteSizeLong();
  }
  rosters.set_last(peer.unsent.empty() && std::exchange(peer.is_listing, false));
  return frame;
}

// ---- receiving ---------------------------------------------------------------------------------

void RosterExchange::receive(std::uint32_t number, const Rosters& frame) {
  Peer& peer = peers_[number];
  if (frame.first()) peer.unconfirmed = peer.received;
  for (const Rosters::Entry& entry : frame.entries()) {
    const Key key(load<Id>(entry.address().data()), static_cast<std::uint16_t>(entry.tenant()));
    peer.unconfirmed.erase(key);
    set_received(number, key, read_roster(entry));
  }
  if (!frame.last()) return;
  for (const Key& key : std::exchange(peer.unconfirmed, {}))
    set_received(number, key, std::nullopt);
}

void RosterExchange::set_received(std::uint32_t number, const Key& key,
                                  std::optional<Roster> roster) {
  const auto& [address, tenant] = key;
  Received& all = received_[address];
  if (roster) {
    auto& known = all[{number, tenant}];
    if (known && *known == *roster) return;
    known = std::make_shared<const Roster>(*std::move(roster));
    peers_[number].received.insert(key);
  } else {
    all.erase({number, tenant});
    if (all.empty()) received_.erase(address);
    peers_[number].received.erase(key);
  }
  on_change_(address);
}

void RosterExchange::forget(std::uint32_t number) {
  for (const Key& key : std::exchange(peers_[number].received, {}))
    set_received(number, key, std::nullopt);
  peers_.erase(number);
}

const RosterExchange::Received& RosterExchange::find(const Id& address) const {
  static const Received kNoRosters;
  const auto known = received_.find(address);
  return known == received_.end() ? kNoRosters : known->second;
}

void RosterExchange::tell_all(std::uint32_t number) const {
  const auto peer = peers_.find(number);
  if (peer == peers_.end()) return;
  for (const Key& key : peer->second.received)
    on_change_(key.first);
}

}  // namespace sluice::replication
