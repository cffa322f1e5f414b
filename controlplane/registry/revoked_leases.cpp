#include "controlplane/registry/revoked_leases.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

Presented presented_by(const Credential& credential, const Id& agent, std::string_view name) {
  return {.tenant = credential.tenant,
          .id = agent,
          .name = name,
          .pass = credential.is_pass() ? std::optional(credential.pass_id) : std::nullopt,
          .issued_s = credential.issued_s};
}

}  // namespace

Revocations::Order after_known_passes(Revocations::Order order, const CredentialTable& known) {
  const std::uint64_t now_s = order.now_ns / kNsPerSecond;
  std::uint64_t behind_s = 0;
  for (const auto& entry : known.passes()) {
    const Credential& pass = known.at(entry.second);
    if (pass.tenant == order.tenant && pass.issued_s > now_s)
      behind_s = std::max(behind_s, pass.issued_s - now_s);
  }
  order.now_ns += behind_s * kNsPerSecond;
  order.ahead_s -= std::min(order.ahead_s, behind_s);  // both may tell of the same difference
  return order;
}

bool is_revoked_for_all(const Revocations& revocations, const Credential& pass) {
  if (revocations.in_force() == 0) return false;
  const std::string name = std::string(pass.service) + "/*";
  return revocations.check(presented_by(pass, Id{}, name)).record != nullptr;
}

RevokedLeases::RevokedLeases(Registry& registry, std::function<void()> wake)
    : registry_(registry), wake_(std::move(wake)) {
  registry.revocations.observe([this](const RevocationKey& key, const Revocation* record) {
    if (record == nullptr) return;
    if (const auto what = Revoked::parse(key.what); what && what->kind == Revoked::Kind::kPass) {
      const bool is_short =
          record->has_ended(record->time_ns / kNsPerSecond + PassHistory::kShortS);
      registry_.leases.credentials().history().note_revocation(
          {record->time_ns, key.tenant, what->pass, record->in_force, is_short});
    }
    if (!record->in_force) return;
    note(key);
    this->wake();
  });
}

std::optional<std::string> RevokedLeases::veto(const Credential& credential, const Id& agent,
                                               std::string_view name) {
  const auto verdict = registry_.revocations.check(presented_by(credential, agent, name));
  if (!verdict) return std::nullopt;
  if (verdict.record == nullptr) {
    return "the tenant has revoked names by a pattern, so this agent must first register with its "
           "name, not only with its id";
  }
  const std::string& what = verdict.record->first.what;
  if (!credential.is_pass())
    return fmt::format("the tokens of {} have been revoked; use a new pass, or another name", what);
  if (is_revoked_pass(credential))
    return fmt::format("pass {} of {} has been revoked", what, credential.service);
  return fmt::format("the previous passes of {} have been revoked; use a new one", what);
}

// Also tells the record when its pass ends.
bool RevokedLeases::is_revoked_pass(const Credential& credential) {
  return credential.is_pass() && registry_.revocations.note_end(
                                     credential.tenant, credential.pass_id, credential.expires_s);
}

bool RevokedLeases::is_void(const Agent& agent, const Credential& credential) const {
  return static_cast<bool>(
      registry_.revocations.check(presented_by(credential, agent.id, agent.name_view())));
}

void RevokedLeases::note(const RevocationKey& key) {
  const auto revoked = Revoked::parse(key.what);
  if (!revoked) return;
  if (revoked->kind == Revoked::Kind::kAgent) return agents_.push_back(revoked->agent);
  if (revoked->kind == Revoked::Kind::kPattern) with_pattern_.insert(key.tenant);
  needs_search_ = true;
}

void RevokedLeases::wake() {
  if (!std::exchange(is_woken_, true)) wake_();
}

void RevokedLeases::review() {
  if (registry_.revocations.in_force() == 0 || registry_.agents().size() == 0) return;
  owes_review_ = true;
  wake();
}

void RevokedLeases::when_done(std::function<void()> done) {
  if (is_done()) return done();
  waiting_.push_back(std::move(done));
  wake();
}

void RevokedLeases::work(Time now) {
  is_woken_ = false;
  continue_review();
  for (std::uint32_t n = 0; n < LeaseSweep::kEndedAtOnce && !agents_.empty(); ++n) {
    const std::uint32_t slot = registry_.agents().find(agents_.front());
    agents_.pop_front();
    if (slot == kNoIndex) continue;
    const Agent& agent = registry_.agents().at(slot);
    const Lease* lease = registry_.leases.find(agent);
    if (lease != nullptr && is_void(agent, registry_.leases.credentials().at(lease->credential)))
      registry_.sweep.end(Denial::kRevoked, agent.id, now);
  }
  if (reviewed_ || owes_review_ || !agents_.empty()) return wake();
  if (needs_search_) {
    learn_ends();
    needs_search_ = false;  // The search also covers the records that have just changed.
    search();
    ++searches_begun_;
  }
  // A stream of new records must not keep those who wait for earlier ones waiting.
  for (auto& done : std::exchange(waiting_, {}))
    after_search_.emplace_back(searches_begun_, std::move(done));
  tell_waiting();
}

void RevokedLeases::continue_review() {
  if (!reviewed_ && std::exchange(owes_review_, false)) reviewed_ = RevocationKey{};
  if (!reviewed_) return;
  const auto& records = registry_.revocations.records();
  auto at = records.lower_bound(*reviewed_);
  for (std::uint32_t n = 0; n < LeaseSweep::kEndedAtOnce && at != records.end(); ++n, ++at)
    if (at->second.in_force) note(at->first);
  reviewed_ = at == records.end() ? std::nullopt : std::optional(at->first);
}

// An id does not tell when its pass expires. The search finds that out for passes with agents.
void RevokedLeases::learn_ends() {
  const PassHistory& history = registry_.leases.credentials().history();
  for (const auto& [key, entry] : history.entries())
    registry_.revocations.note_end(key.tenant, key.id, key.expires_s);
  // Noting an end changes only the history's list of revocations.
  for (const auto& [pass, expiry] : history.expiries())
    registry_.revocations.note_end(pass.tenant, pass.id, expiry.expires_s);
}

void RevokedLeases::search() {
  registry_.sweep.start(
      Denial::kRevoked,
      {.concerns =
           [this](const Credential& credential) {
             return is_revoked_pass(credential) || with_pattern_.contains(credential.tenant);
           },
       .ends = [this](const Agent& agent,
                      const Credential& credential) { return is_void(agent, credential); },
       .done =
           [this] {
             if (++searches_done_ == searches_begun_ && !needs_search_) with_pattern_.clear();
             tell_waiting();
           }});
}

void RevokedLeases::tell_waiting() {
  while (!after_search_.empty() && after_search_.front().first <= searches_done_) {
    const auto done = std::move(after_search_.front().second);
    after_search_.pop_front();
    done();
  }
}

}  // namespace sluice::controlplane
