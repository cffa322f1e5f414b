#include "controlplane/registry/credentials/ending_passes.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "controlplane/registry/revoked_leases.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::controlplane {
namespace pass_ranking {
namespace {

enum class Priority : std::uint8_t { kInUse, kRecurring, kShortInUse, kUsedOnce, kAbandoned };

struct Candidate {
  ListedPass listed;
  Priority priority = Priority::kAbandoned;
  std::size_t turn = 0;  // The tenant has this many earlier passes with the same priority.
};
using Turns = std::map<std::pair<Priority, std::uint16_t>, std::size_t>;

Priority priority_of_idle(PassStanding standing) {
  if (standing == PassStanding::kRecurring) return Priority::kRecurring;
  return standing == PassStanding::kUsedOnce ? Priority::kUsedOnce : Priority::kAbandoned;
}

bool has_key_of(const Tenants& tenants, const Credential& pass) {
  const auto has_signed = [&](const std::string& key) {
    return !key.empty() && agent::key_id({reinterpret_cast<const std::uint8_t*>(key.data()),
                                          key.size()}) == pass.key;
  };
  const auto tenant = tenants.find(pass.tenant);
  return tenant != tenants.end() &&
         (has_signed(tenant->second.token_key) || has_signed(tenant->second.previous_token_key));
}

bool is_wanted(const Credential& pass, const EndingQuery& query) {
  return !pass.is_internal && (query.tenant == 0 || pass.tenant == query.tenant) &&
         is_ending(pass, query.now_s);
}

std::vector<Candidate> candidates(const CredentialTable& table, const EndingQuery& query) {
  std::vector<Candidate> all;
  Turns turns;
  for (const auto& [expires_s, number] : table.passes()) {
    if (expires_s > query.now_s + agent::kLongestPassWarningS) break;
    const Credential& pass = table.at(number);
    if (!is_wanted(pass, query)) continue;
    const Priority priority = PassHistory::is_short(pass.issued_s, pass.expires_s)
                                  ? Priority::kShortInUse
                                  : Priority::kInUse;
    if (turns[{priority, pass.tenant}]++ < query.most)
      all.push_back({{pass, table.leases(number), 0}, priority});
  }
  for (const auto& [key, entry] : table.history().entries()) {
    const Credential pass = PassHistory::pass_of(key, entry);
    if (!is_wanted(pass, query) || query.now_s >= pass.expires_s || table.leases_of(pass) != 0)
      continue;
    all.push_back({{pass, 0, query.now_s - std::min(query.now_s, entry.used_s)},
                   priority_of_idle(entry.standing)});
  }
  return all;
}

}  // namespace
}  // namespace pass_ranking

bool is_ending(const Credential& pass, std::uint64_t now_s) {
  return now_s >= agent::pass_warning_s(pass.issued_s, pass.expires_s);
}

std::vector<ListedPass> ending_passes(const Registry& registry, const Tenants& tenants,
                                      const EndingQuery& query) {
  using pass_ranking::Candidate;
  auto all = pass_ranking::candidates(registry.leases.credentials(), query);
  std::ranges::stable_sort(all, {}, [](const Candidate& one) { return one.listed.pass.expires_s; });
  pass_ranking::Turns turns;
  for (Candidate& one : all)
    one.turn = turns[{one.priority, one.listed.pass.tenant}]++;
  std::ranges::stable_sort(all, {},
                           [](const Candidate& one) { return std::pair(one.priority, one.turn); });
  std::vector<ListedPass> listed;
  for (const Candidate& one : all) {
    if (listed.size() == query.most) break;
    const Credential& pass = one.listed.pass;
    if (one.listed.agents != 0 || (pass_ranking::has_key_of(tenants, pass) &&
                                   !is_revoked_for_all(registry.revocations, pass))) {
      listed.push_back(one.listed);
    }
  }
  return listed;
}

}  // namespace sluice::controlplane
