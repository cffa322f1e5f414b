// Holds the state for users who sign in with OAuth: the settings, the pass that all users share,
// the issuer's keys, and a cache of accepted tokens. It decides when keys are fetched, but has no
// socket. Use it from one thread only.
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
  // Finds the pass in the content of a file, which may be an agent's credentials file. An error
  // never quotes the content.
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

  // Both arguments must outlive this object.
  SignIn(Clock& clock, CheckLimits& limits);

  // This callback starts a download, and must not block. A later request supersedes an earlier one.
  std::function<void(const KeyRequest&)> fetch;
  // Takes the result for the KeyRequest with this number. A superseded one is ignored.
  void take_keys(std::uint64_t number, Result<FetchedKeys> fetched);

  // Runs soon after a change of settings, pass or keys, to review the tokens in use.
  std::function<void()> review;

  void configure(const config::Gateway& settings, UsersPass pass);
  // Replaces the users' pass. If it differs, all tokens are checked again.
  void use(UsersPass pass);
  const UsersPass& pass() const noexcept { return pass_; }
  // Records whether the router accepts the users' pass. `refusal` is null if it does.
  void note_verdict(std::uint64_t pass_id, const Failure* refusal);
  bool pass_is_refused() const noexcept {
    return refused_pass_ == pass_.claims.id || now_s() >= pass_.claims.expires_s;
  }
  bool is_on() const noexcept { return !settings_.issuer.empty(); }
  // Returns whether this bearer credential is to be checked as a token, and not as a pass.
  bool takes(std::string_view bearer) const noexcept {
    return is_on() && !bearer.starts_with(agent::kPassPrefix);
  }

  // Verifies a token for a request to `path`, or finds it in the cache. Returns null while the
  // token waits for a key; `again` then runs within a few seconds. A token with Token::user_refusal
  // is returned, so that the refusal can be recorded with its user.
  std::expected<std::shared_ptr<const Token>, Failure> check(std::string_view text,
                                                             std::string_view path,
                                                             const IpAddress& from,
                                                             const std::shared_ptr<Timer>& again);
  // Returns whether an accepted token is still valid at this path, without another check().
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
  // Returns whether the last download of the keys has failed.
  bool issuer_is_away() const noexcept { return !problem_.empty(); }
  std::size_t keys() const noexcept { return keys_.keys.size(); }
  std::size_t tokens() const noexcept { return tokens_.size(); }
  std::uint64_t fetches() const noexcept { return fetches_; }

 private:
  std::uint64_t now_s() const noexcept { return clock_.epoch_ns() / kNsPerSecond; }
  TokenRequirements trust() const noexcept {
    return {settings_, url_, pass_.claims.service, keys_, now_s()};
  }
  // Does the work of check() for a token that is not in the cache.
  std::expected<std::shared_ptr<const Token>, Failure> read(std::string_view text,
                                                            const IpAddress& from,
                                                            const std::shared_ptr<Timer>& again);
  void log_refusal(const Failure& refusal);
  // Starts a download if the rate limit allows one. Returns true if `again` will run when a
  // download ends or has taken too long.
  bool waits_for_keys(const std::shared_ptr<Timer>& again);
  void begin_fetch(std::string keys_url);
  // Runs the timers of the tokens that wait for keys.
  void wake();
  void remember(const Id& digest, std::shared_ptr<const Token> token);
  // Empties the cache, starts a new generation, and schedules `review`.
  void forget_tokens();

  Clock& clock_;
  CheckLimits& limits_;
  config::GatewaySignIn settings_;
  std::string url_;  // This is gateway.url.
  UsersPass pass_;
  std::uint64_t refused_pass_ = 0;  // The router has rejected the pass with this id.
  RateLimit refusal_lines_{5, 10 * kNsPerSecond};
  std::uint64_t generation_ = 1;
  // The key is a hash of the token's text.
  std::unordered_map<Id, std::shared_ptr<const Token>, IdHash> tokens_;
  std::deque<Id> order_;  // The hashes are evicted in this order, oldest first.

  KeySet keys_;
  std::string keys_url_;
  std::uint64_t keys_until_ns_ = 0;  // After this time, a failed download discards the keys.
  std::string problem_;              // This is the error of the last download, or empty.
  std::uint64_t fetches_ = 0;        // This is the number of the latest KeyRequest.
  bool is_fetching_ = false;
  std::uint64_t wait_until_ns_ = 0;    // Tokens wait for that request until this time.
  std::uint64_t next_for_key_ns_ = 0;  // From this time, an unknown key may cause another download.
  std::vector<std::weak_ptr<Timer>> waiting_;
  Timer fetch_timer_;  // This timer refreshes the keys, or retries a failed download.
  Timer wait_timer_;
  Timer review_timer_;
};

}  // namespace sluice::gateway
