#include "controlplane/cluster/replication/protocol/expressions.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/names.hpp"

namespace sluice::replication {

namespace {

std::vector<std::uint16_t> users_in(const Wanted& wanted, int row) {
  if (row >= wanted.users_size() || wanted.users(row).tenants().empty()) return {0};
  const auto& tenants = wanted.users(row).tenants();
  const std::set<std::uint16_t> sorted(tenants.begin(), tenants.end());
  return {sorted.begin(), sorted.end()};
}

}  // namespace

void Expressions::connect(controlplane::SharedAddresses& addresses) {
  addresses_ = &addresses;
  addresses.on_change([this](const Id& address) { used_changed_.insert(address); },
                      [this](const Id& address) {
                        if (shared_.contains(address)) changed_.insert(address);
                      });
  addresses.for_each_used([this](const Id& address) { used_changed_.insert(address); });
}

Expressions::Peer& Expressions::peer(std::uint32_t number) {
  if (peers_.size() <= number) peers_.resize(number + std::size_t{1}, Peer(limit_));
  return peers_[number];
}

bool Expressions::has_answered(std::uint32_t number) const {
  return replica_.peer(number).newest < kExpressionsProtocol || addresses_ == nullptr ||
         (number < peers_.size() && peers_[number].answered);
}

void Expressions::reset(std::uint32_t number) {
  peer(number).uses = {};
  peer(number).fits = {};
  peer(number).refused.clear();
  peer(number).awaits_repetition = false;
}

// ---- what this router uses ---------------------------------------------------------------------

void Expressions::greet(std::uint32_t number) {
  if (replica_.peer(number).newest < kExpressionsProtocol || addresses_ == nullptr) return;
  UnsentUses& unsent = peer(number).uses;
  unsent = {};
  unsent.is_greeted = unsent.first = unsent.last = true;
  for (const auto& [id, used] : used_)
    unsent.more.add(id);
  unsent.more.begin_round();
  replica_.wake(number);
}

void Expressions::note_use(const Id& address, bool was_used, bool is_used) {
  for (std::uint32_t number = 0; number < peers_.size(); ++number) {
    UnsentUses& unsent = peers_[number].uses;
    if (!unsent.is_greeted || !replica_.peer(number).open) continue;
    if (is_used) {
      unsent.more.add(address);
      if (!was_used) unsent.unknown.insert(address);
    } else {
      unsent.more.erase(address);
      if (unsent.unknown.erase(address) == 0) unsent.less.insert(address);
    }
    replica_.wake(number);
  }
}

void Expressions::tell_used() {
  for (const Id& id : std::exchange(used_changed_, {})) {
    auto now = addresses_->used(id);
    if (!now.text.empty()) {
      const auto before = std::exchange(used_[id], now);
      if (before != now) note_use(id, !before.text.empty(), true);
    } else if (used_.erase(id) > 0) {
      note_use(id, true, false);
      const auto offered = answers_.find(id);
      for (const auto& each : std::vector(offered.begin(), offered.end()))
        answers_.set(each.origin, {id, each.tenant}, 0);
    }
  }
}

void Expressions::receive(std::uint32_t number, const Fitting& fitting) {
  if (fitting.has_room()) peer(number).awaits_repetition = true;
  if (fitting.first()) {
    answers_.visit(number, [](const OfferKey&, auto& offer) {
      offer.seen = false;
      return true;
    });
  }
  int row = 0;
  for_each_id(fitting.ids(), [&](const Id& id) {
    const auto tenant = static_cast<std::uint16_t>(fitting.tenants(row));
    if (used_.contains(id)) answers_.set(number, {id, tenant}, fitting.agents(row));
    ++row;
  });
  if (!fitting.last()) return;
  answers_.visit(number, [](const OfferKey&, const auto& offer) { return offer.seen; });
  peer(number).answered = true;
}

// ---- what others use ---------------------------------------------------------------------------

// A complete list takes effect at once: its sender replaces what it knew by the answer.
void Expressions::want(Peer& peer, const std::string& text, Users users) {
  const Id id = id_of_name(text);
  const bool is_new = !peer.wants.contains(id);
  if (is_new && !peer.room.may_take(users.front())) {
    peer.refused.insert(users.front());
    return;
  }
  const bool is_first = !shared_.contains(id);
  for (const auto tenant : users) {
    const auto shared = shared_.find(id);
    const bool is_known = shared != shared_.end() && shared->second.peers.contains(tenant);
    // Only the text can be wrong, so this fails for the first tenant or for none.
    if (!is_known && !addresses_->share(text, tenant, peer.is_listing)) return;
    ++shared_[id].peers[tenant];
  }
  if (is_first) measure(id);
  Want& want = peer.wants[id];
  if (is_new) {
    want.payer = users.front();
    peer.room.add(want.payer);
  }
  // A new list gets all numbers, not only the changes.
  if (std::exchange(want.stale, false)) want.told = nullptr;
  peer.fits.changed.add(id);
  release(id, std::exchange(want.users, std::move(users)));
}

void Expressions::release(const Id& address, const Users& users) {
  const auto shared = shared_.find(address);
  auto& peers = shared->second.peers;
  for (const auto tenant : users) {
    if (--peers[tenant] > 0) continue;
    peers.erase(tenant);
    addresses_->unshare(address, tenant);
  }
  if (!peers.empty()) return;
  shared_.erase(shared);
  changed_.erase(address);
}

void Expressions::leave(Peer& peer, const Id& address) {
  const auto want = peer.wants.extract(address);
  if (want.empty()) return;
  peer.room.remove(want.mapped().payer);
  peer.fits.changed.erase(address);
  release(address, want.mapped().users);
}

void Expressions::receive(std::uint32_t number, const Wanted& wanted) {
  if (addresses_ == nullptr) return;
  Peer& peer = this->peer(number);
  if (wanted.first()) {
    peer.is_listing = true;
    peer.fits = {};
    peer.fits.first = true;
    for (auto& [id, want] : peer.wants)
      want.stale = true;
  }
  for (int row = 0; row < wanted.more_size(); ++row)
    want(peer, wanted.more(row), users_in(wanted, row));
  for_each_id(wanted.less(), [&](const Id& id) { leave(peer, id); });
  if (wanted.last()) {
    peer.is_listing = false;
    std::vector<Id> stale;
    for (const auto& [id, want] : peer.wants)
      if (want.stale) stale.push_back(id);
    for (const Id& id : stale)
      leave(peer, id);
    peer.fits.last = true;
    peer.fits.changed.begin_round();
  }
  replica_.wake(number);
}

// Counts the agents that fit an expression of the peers. Returns whether their rounded numbers have
// changed. This happens once for all peers, because there may be a thousand.
bool Expressions::measure(const Id& address) {
  controlplane::Fits now = addresses_->fits(address);
  for (auto& [tenant, agents] : now)
    agents = controlplane::rounded(agents);
  Told& known = shared_.at(address).fits;
  if (known != nullptr && *known == now) return false;
  known = std::make_shared<const controlplane::Fits>(std::move(now));
  return true;
}

void Expressions::tell_fits() {
  for (const Id& address : std::exchange(changed_, {})) {
    if (!measure(address)) continue;
    for (std::uint32_t number = 0; number < peers_.size(); ++number) {
      const auto want = peers_[number].wants.find(address);
      if (want == peers_[number].wants.end() || want->second.stale) continue;
      peers_[number].fits.changed.add(address);
      replica_.wake(number);
    }
  }
}

void Expressions::send_changes() {
  if (addresses_ == nullptr) return;
  tell_used();
  tell_fits();
}

void Expressions::retry_refused(std::uint64_t now_ns) {
  for (std::uint32_t number = 0; number < peers_.size(); ++number) {
    Peer& peer = peers_[number];
    if (std::exchange(peer.awaits_repetition, false) && peer.uses.is_greeted) {
      for (const auto& [id, used] : used_)
        peer.uses.more.add(id);
      replica_.wake(number);
    }
    const auto has_room = [&](std::uint16_t tenant) { return peer.room.may_take(tenant); };
    if (now_ns < peer.next_retry_ns || std::ranges::none_of(peer.refused, has_room)) continue;
    peer.refused.clear();
    peer.next_retry_ns = now_ns + kRetryNs;
    peer.fits.has_room = true;
    replica_.wake(number);
  }
}

void Expressions::forget(std::uint32_t number) {
  if (number >= peers_.size()) return;
  answers_.visit(number, [](const OfferKey&, const auto&) { return false; });
  Peer& peer = peers_[number];
  while (!peer.wants.empty())
    leave(peer, Id(peer.wants.begin()->first));
  peer.answered = false;
  reset(number);
}

}  // namespace sluice::replication
