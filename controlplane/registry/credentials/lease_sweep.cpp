#include "controlplane/registry/credentials/lease_sweep.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "controlplane/registry/registry.hpp"

namespace sluice::controlplane {

void LeaseSweep::start(Denial reason, Search search) {
  Round& round = running_[reason];
  const std::uint32_t end = std::max(round.end, registry_.agents().slots_end());
  // The way round has become longer for those who wait.
  for (auto& waiting : round.waiting)
    waiting.first += end - round.end;
  round.end = end;
  round.last_position = round.position + end;
  if (search.done) round.waiting.emplace_back(round.last_position, std::move(search.done));
  round.search = std::move(search);
  wake_();
}

// False only if it is certain and quick to tell that the agents need not be looked at.
bool LeaseSweep::concerns_any(const Search& search) const {
  constexpr std::uint32_t kMostAsked = 4096;
  const CredentialTable& table = registry_.leases.credentials();
  if (table.end() > kMostAsked) return true;
  for (std::uint32_t number = 0; number < table.end(); ++number)
    if (table.leases(number) != 0 && search.concerns(table.at(number))) return true;
  return false;
}

void LeaseSweep::advance(Denial reason, Round& round, Time now) {
  if (!concerns_any(round.search)) {
    round.position = round.last_position;
    return;
  }
  enum class Concern : std::uint8_t { kNotAsked, kYes, kNo };
  const CredentialTable& table = registry_.leases.credentials();
  std::vector<Concern> concerns(table.end());
  const std::uint64_t last = std::min(round.last_position, round.position + kLookedAtOnce);
  for (std::uint32_t ended = 0; round.position < last && ended < kEndedAtOnce; ++round.position) {
    if (round.next == round.end) round.next = 0;
    const Agent& agent = registry_.agents().at(round.next++);
    const Lease* lease = registry_.leases.find(agent);
    if (lease == nullptr) continue;
    const Credential& credential = table.at(lease->credential);
    Concern& concern = concerns[lease->credential];
    if (concern == Concern::kNotAsked) {
      concern = round.search.concerns(credential) ? Concern::kYes : Concern::kNo;
    }
    if (concern == Concern::kNo || (round.search.ends && !round.search.ends(agent, credential))) {
      continue;
    }
    round.example = agent.id;
    if (!registry_.remove(round.example, now)) continue;
    ++ended;
    ++round.ended;
    ended_.add(reason);
  }
}

void LeaseSweep::end(Denial reason, Id agent, Time now) {
  if (registry_.remove(agent, now)) ended_.add(reason);
}

bool LeaseSweep::run(Time now) {
  if (running_.empty()) return false;
  auto turn = running_.upper_bound(last_run_);
  if (turn == running_.end()) turn = running_.begin();
  last_run_ = turn->first;
  Round& round = turn->second;
  advance(last_run_, round, now);

  std::vector<std::function<void()>> done;
  for (auto& [position, callback] : round.waiting)
    if (position <= round.position) done.push_back(std::move(callback));
  std::erase_if(round.waiting, [&](const auto& one) { return one.first <= round.position; });
  if (round.position >= round.last_position) {
    if (round.ended != 0) {
      spdlog::warn("event=leases_ended reason={} agents={} example={}", to_string(last_run_),
                   round.ended, to_string(round.example));
    }
    running_.erase(turn);
  }
  for (const auto& callback : done)
    callback();
  return !running_.empty();
}

}  // namespace sluice::controlplane
