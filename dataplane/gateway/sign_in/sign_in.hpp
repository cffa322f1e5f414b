// What a gateway knows for the people who sign in: the settings, their one pass, the issuer's keys,
// and the tokens that it has accepted. It decides when keys are fetched, but has no socket. One
// thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "dataplane/gateway/common/check_limits.hpp"
#include "dataplane/gateway/common/rights.hpp"
#include "dataplane/gateway/sign_in/discovery.hpp"
#include "dataplane/gateway/sign_in/token.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::gateway {

struct UsersPass {
  // `file`: its text, which may be that of an agent's credentials. No error has a part of it.
  static Result<UsersPass> parse(std::string file);

  std::string text;
  agent::PassClaims claims;
};

// Returns a warning for each entry of a grant that is probably a mistake.
std::vector<std::string> grant_warnings(const config::GatewaySignIn& settings,
                                        const agent::PassClaims& pass);

class SignIn {
 public:
  static constexpr std::size_t kMostTokens = 20'000;

  // Both must outlive it.
  SignIn(Clock& clock, CheckLimits& limits);

  // Must not wait; the answer goes to take_keys(). A later request makes this one needless.
  std::function<void(const KeyRequest&)> fetch;
  void take_keys(std::uint64_t number, Result<FetchedKeys> fetched);

  // Runs soon after a change of settings, pass or keys, to review the tokens in use.
  std::function<void()> review;

  void configure(const config::Gateway& settings, UsersPass pass);
  void use(UsersPass pass);
  const UsersPass& pass() const noexcept { return pass_; }
  // Call this when the router has decided about a user's agent. `refusal`: nullptr if it has none.
  void note_verdict(std::uint64_t pass_id, const Failure* refusal);
  bool pass_is_refused() const noexcept {
    return refused_pass_ == pass_.claims.id || now_s() >= pass_.claims.expires_s;
  }
  bool is_on() const noexcept { return !settings_.issuer.empty(); }
  bool takes(std::string_view bearer) const noexcept {
    return is_on() && !bearer.starts_with(agent::kPassPrefix);
  }

  // Returns null while the token waits for a key; `again` then runs within a few seconds. A token
  // with Token::user_refusal is returned, so that the refusal can be recorded with its user.
  std::expected<std::shared_ptr<const Token>, Failure> check(std::string_view text,
                                                             std::string_view path,
                                                             const IpAddress& from,
                                                             const std::shared_ptr<Timer>& again);
  // Whether check() would return this token once more.
  bool holds(const Token& token, std::string_view path) const {
    return token.generation == generation_ && !token.refusal(now_s(), path);
  }
  // This number increases with each change of the settings, the pass or the keys.
  std::uint64_t generation() const noexcept { return generation_; }
  // Returns what an accepted token is granted now, or why it is rejected. Its expiry is ignored.
  std::expected<agent::PassClaims, Failure> current_grants(std::string_view text,
                                                           const Token& token) const;
  // Returns the scopes that a denied user should request, or none if no scope would help.
  std::vector<std::string> scopes_for(const Token& token,
                                      const std::optional<AccessTarget>& target) const;

  std::uint32_t pass_end_s() const noexcept { return pass_.claims.expires_s; }
  std::uint32_t pass_lifetime_s() const noexcept {
    return pass_end_s() - std::min(pass_.claims.issued_s, pass_end_s());
  }
  // Returns true if the issuer's key set has arrived, but no key in it can verify a token.
  bool keys_are_unusable() const noexcept;
  bool issuer_is_away() const noexcept { return !problem_.empty(); }
  std::size_t keys() const noexcept { return keys_.keys.size(); }
  std::size_t tokens() const noexcept { return tokens_.size(); }
  std::uint64_t fetches() const noexcept { return fetches_; }

 private:
  std::uint64_t now_s() const noexcept { return clock_.epoch_ns() / kNsPerSecond; }
  TokenRequirements trust() const noexcept {
    return {settings_, url_, pass_.claims.service, keys_, now_s()};
  }
  std::expected<std::shared_ptr<const Token>, Failure> read(std::string_view text,
                                                            const IpAddress& from,
                                                            const std::shared_ptr<Timer>& again);
  void log_refusal(const Failure& refusal);
  bool waits_for_keys(const std::shared_ptr<Timer>& again);
  void begin_fetch(std::string keys_url);
  void wake();
  void remember(const Id& digest, std::shared_ptr<const Token> token);
  void forget_tokens();

  Clock& clock_;
  CheckLimits& limits_;
  config::GatewaySignIn settings_;
  std::string url_;
  UsersPass pass_;
  std::uint64_t refused_pass_ = 0;  // its id
  RateLimit refusal_lines_{5, 10 * kNsPerSecond};
  std::uint64_t generation_ = 1;
  std::unordered_map<Id, std::shared_ptr<const Token>, IdHash> tokens_;  // by their digests
  std::deque<Id> order_;                                                 // the oldest first

  KeySet keys_;
  std::string keys_url_;
  std::uint64_t keys_until_ns_ = 0;
  std::string problem_;        // of the last fetch
  std::uint64_t fetches_ = 0;  // the number of the last request
  bool is_fetching_ = false;
  std::uint64_t wait_until_ns_ = 0;    // for that request
  std::uint64_t next_for_key_ns_ = 0;  // from then on, an unknown key may cause a request
  std::vector<std::weak_ptr<Timer>> waiting_;
  Timer fetch_timer_;
  Timer wait_timer_;
  Timer review_timer_;
};

}  // namespace sluice::gateway
