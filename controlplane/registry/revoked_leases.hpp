// Puts revocations into effect at this router: says why a request is refused, and ends the leases
// that records void, standby ones among them. An agent's record costs one look-up; only passes and
// patterns need a search through all agents. Control thread only; time is injected.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/registry/credentials/credential.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::controlplane {

// Dates an order no earlier than the newest pass that a lease of its tenant has. A clock that is
// behind would otherwise let that pass escape a name or pattern.
Revocations::Order after_known_passes(Revocations::Order order, const CredentialTable& known);

// Returns whether a record voids the pass, whichever instance of its service uses it.
bool is_revoked_for_all(const Revocations& revocations, const Credential& pass);

class RevokedLeases {
 public:
  // `wake` must arrange for work() to be called soon.
  RevokedLeases(Registry& registry, std::function<void()> wake);
  RevokedLeases(const RevokedLeases&) = delete;
  RevokedLeases& operator=(const RevokedLeases&) = delete;

  // See CredentialCheck::Hooks::veto.
  std::optional<std::string> veto(const Credential& credential, const Id& agent,
                                  std::string_view name);
  // Applies all records again. Call this when leases have come from the store.
  void review();
  void work(Time now);

  // Whether no lease is left that a record voids.
  bool is_done() const { return !is_woken_ && searches_done_ == searches_begun_; }
  // Calls back, possibly at once, when the leases that the records so far void have ended.
  void when_done(std::function<void()> done);

 private:
  void note(const RevocationKey& key);
  void wake();
  void continue_review();
  void learn_ends();
  void search();
  void tell_waiting();
  bool is_revoked_pass(const Credential& credential);
  bool is_void(const Agent& agent, const Credential& credential) const;

  Registry& registry_;
  std::function<void()> wake_;
  bool is_woken_ = false;
  bool owes_review_ = false;
  std::optional<RevocationKey> reviewed_;  // where review() continues
  std::deque<Id> agents_;                  // whose records are new
  bool needs_search_ = false;              // a record of a pass or a pattern is new
  std::set<std::uint16_t> with_pattern_;   // tenants with a new pattern, until the searches end
  std::uint64_t searches_begun_ = 0;
  std::uint64_t searches_done_ = 0;
  std::vector<std::function<void()>> waiting_;  // for work(); then for the search with that number
  std::deque<std::pair<std::uint64_t, std::function<void()>>> after_search_;
};

}  // namespace sluice::controlplane
