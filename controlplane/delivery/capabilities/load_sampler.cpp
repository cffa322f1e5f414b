#include "controlplane/delivery/capabilities/load_sampler.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

void LoadSampler::tick(std::uint64_t now_ns, std::size_t routers) {
  constexpr unsigned kMaxOpenQueries = 16;
  if (link_.info().state != LinkState::kReady) return;
  if (due_.empty() && now_ns >= next_round_ns_) {
    next_round_ns_ = now_ns + std::max(200 * kNsPerMs, 20 * kNsPerMs * routers);
    begin_round();
  }
  while (!due_.empty() && open_queries_ < kMaxOpenQueries)
    measure(due_.extract(due_.begin()).value());
}

void LoadSampler::begin_round() {
  if (std::exchange(book_version_, book_.choices_version()) != book_.choices_version()) {
    const auto compares_loads = [](const AddressUse& use) {
      return use.settings.policy == GroupPolicy::kLeast;
    };
    addresses_.clear();
    for (const auto& [id, booked] : book_.all())
      if (std::ranges::any_of(booked.uses, compares_loads)) addresses_.insert(id);
  }
  for (const auto& [key, load] : groups_.loads())
    due_.insert(key);
  for (const Id& id : addresses_) {
    const Address* address = groups_.find(id);
    if (address == nullptr) continue;
    for (const std::uint16_t tenant : address->tenants)
      due_.emplace(id, tenant);
  }
}

// The policy keeps the loads at one router similar, so a few replicas represent all.
void LoadSampler::measure(const RosterKey& key) {
  const auto members = groups_.sample(key, link::kGaugesAtOnce);
  if (members.empty() || !addresses_.contains(key.first)) return groups_.set_load(key, 0);
  link::ReadGauges query{.token = 0, .gauge = link::Gauge::kMemberLoad, .reserved = {}, .of = {}};
  query.of.fill(kNoIndex);
  std::ranges::copy(members, query.of.begin());
  ++open_queries_;
  link_.read_gauges(query, [this, key, count = members.size()](const Result<link::Gauges>& loads) {
    --open_queries_;
    if (!loads) return;
    std::uint64_t sum = 0;
    for (const std::uint64_t load : std::span(loads->value).first(count))
      sum += load <= UINT8_MAX ? load : 0;  // The dataplane may not have a new member yet.
    groups_.set_load(key, static_cast<std::uint8_t>((sum + (count / 2)) / count));
  });
}

}  // namespace sluice::controlplane
