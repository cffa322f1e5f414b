// Expressions: creates the frames for what a peer has not been sent yet.
#include <algorithm>
#include <utility>

#include "controlplane/cluster/replication/protocol/expressions.hpp"

namespace sluice::replication {

bool Expressions::has_frames(std::uint32_t number) const {
  return number < peers_.size() && !(peers_[number].uses.empty() && peers_[number].fits.empty());
}

std::optional<Frame> Expressions::take_frame(std::uint32_t number, std::size_t most_bytes) {
  most_bytes = std::min(most_bytes, kMostFrameBytes / 2);
  while (has_frames(number)) {
    Peer& peer = peers_[number];
    Frame frame;
    if (std::exchange(peer.is_turn_of_fits, !peer.is_turn_of_fits)) {
      fill(peer, *frame.mutable_fitting(), most_bytes);
      if (frame.fitting().ByteSizeLong() != 0) return frame;
    } else {
      fill(peer.uses, *frame.mutable_wanted(), most_bytes);
      if (frame.wanted().ByteSizeLong() != 0) return frame;
    }
  }
  return std::nullopt;
}

// The receiver handles `less` after `more`. An expression that has ended and returned must be seen
// to end first, so these two never share a frame.
void Expressions::fill(UnsentUses& unsent, Wanted& wanted, std::size_t most_bytes) const {
  wanted.set_first(std::exchange(unsent.first, false));
  std::size_t bytes = 0;
  std::size_t rows = 0;
  const auto has_room = [&] { return bytes < most_bytes && rows++ < kMostOffers; };
  for (; !unsent.less.empty() && has_room(); bytes += sizeof(Id))
    wanted.mutable_less()->append(as_text(unsent.less.extract(unsent.less.begin()).value()));
  const auto ends_list = [&] { return unsent.last && unsent.more.has_round_ended(); };
  while (wanted.less().empty() && !unsent.more.empty() && !ends_list() && has_room()) {
    const Id address = unsent.more.take();
    unsent.unknown.erase(address);
    const controlplane::UsedExpression& used = used_.at(address);
    wanted.add_more(used.text);
    wanted.add_users()->mutable_tenants()->Add(used.tenants.begin(), used.tenants.end());
    bytes += used.text.size() + (3 * used.tenants.size());
  }
  if (ends_list()) wanted.set_last(std::exchange(unsent.last, false));
}

void Expressions::fill(Peer& peer, Fitting& fitting, std::size_t most_bytes) const {
  constexpr std::size_t kRowBytes = 20;
  const auto most_rows = static_cast<int>(std::min((most_bytes / kRowBytes) + 1, kMostOffers));
  UnsentFits& unsent = peer.fits;
  fitting.set_first(std::exchange(unsent.first, false));
  fitting.set_has_room(std::exchange(unsent.has_room, false));
  while (!unsent.empty() && fitting.tenants_size() < most_rows) {
    if (!unsent.rows.empty()) {
      const UnsentFits::Row row = unsent.rows.back();
      unsent.rows.pop_back();
      fitting.mutable_ids()->append(as_text(row.address));
      fitting.add_tenants(row.tenant);
      fitting.add_agents(row.agents);
    } else if (unsent.last && unsent.changed.has_round_ended()) {
      fitting.set_last(std::exchange(unsent.last, false));
    } else {
      add_rows(peer, unsent.changed.take());
    }
  }
}

// Adds the rows that lead from what the peer was told to the current numbers.
void Expressions::add_rows(Peer& peer, const Id& address) const {
  const Told& now = shared_.at(address).fits;
  const Told told = std::exchange(peer.wants.at(address).told, now);
  if (told == now) return;
  const controlplane::Fits none;
  const controlplane::Fits& before = told == nullptr ? none : *told;
  auto& rows = peer.fits.rows;
  for (const auto& [tenant, agents] : *now)
    if (const auto known = before.find(tenant); known == before.end() || known->second != agents)
      rows.push_back({address, tenant, agents});
  for (const auto& [tenant, agents] : before)
    if (!now->contains(tenant)) rows.push_back({address, tenant, 0});
  std::ranges::reverse(rows);  // They are taken from the end.
}

}  // namespace sluice::replication
