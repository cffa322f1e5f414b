// Keeps the credential (token or pass) with which an agent signs its requests. A new credential
// comes from the agent's file or from offer(), and is on trial until the router accepts it. If the
// router refuses it, the agent falls back to the previous one. Has no clock; one thread at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "sdk/core/session/followed_file.hpp"
#include "sdk/core/session/identity.hpp"

namespace sluice::agentlib {

class CredentialKeeper {
 public:
  // The interval between checks of the file and of the pass's expiry.
  static constexpr std::uint64_t kLookNs = 2'000'000'000;
  // The delay before a refused credential from the file is tried again.
  static constexpr std::uint64_t kTryAgainNs = 30'000'000'000;
  // The interval at which a warning is repeated.
  static constexpr std::uint64_t kWarnAgainNs = 3'600'000'000'000;

  explicit CredentialKeeper(const Identity& identity);

  // Returns a serialised Signed message (agent.proto). If `proven` is set during a trial, the
  // previous credential signs it.
  std::string sign(const Envelope& envelope, std::string_view body, bool proven) const;
  // Returns how many bytes the pass adds to a signed request.
  std::size_t pass_bytes() const noexcept { return agent::pass_bytes(current_.pass, name_); }
  bool has_pass() const noexcept { return current_.pass.has_value(); }
  // Returns the pass that sign() uses if `proven` is set, or null if it uses a token.
  const agent::Pass* proven_pass() const noexcept {
    const Credential& proven = is_on_trial() ? *other_ : current_;  // NOLINT(*-optional-access)
    return proven.pass ? &*proven.pass : nullptr;
  }
  bool follows_file() const noexcept { return file_.is_followed(); }
  // Whether the credential in use is a new one, about which no router has decided yet.
  bool is_on_trial() const noexcept { return other_ && !uses_fallback_; }

  std::uint64_t next_ns() const noexcept { return poll_ns_; }
  // Checks the file and the pass's expiry. Call this at next_ns(). Returns true if the credential
  // in use has changed.
  bool poll(std::uint64_t now_ns, std::uint64_t epoch_s);
  // Puts a pass on trial. Unlike one from the file, it is forgotten if the router refuses it.
  Status offer(agent::Pass pass);
  // Returns the router's decision about the last offered pass, once.
  std::optional<Status> pop_outcome() { return std::exchange(outcome_, std::nullopt); }
  // Call these with the first router's answer to a registration with the credential in use.
  // refused() returns true if another one is in use now, and should be tried at once.
  void accepted(bool is_of_previous_key, std::uint64_t now_ns);
  bool refused(const Error& why);
  // Returns the pending warning for the program, once, for example that the pass expires soon.
  std::optional<std::string> pop_warning() { return std::exchange(warning_, std::nullopt); }

 private:
  struct Credential {
    std::optional<agent::Token> token;
    std::optional<agent::Pass> pass;

    friend bool operator==(const Credential&, const Credential&) = default;
  };

  // Returns true if the file contains a new credential, which is then on trial.
  bool read_file();
  void begin_trial(Credential next);
  // Exchanges `current_` and `other_`.
  void swap();

  std::string name_;
  std::uint16_t tenant_;
  FollowedFile file_;
  Credential current_;
  // During a trial, this is the previous credential. During a fallback, it is the refused one.
  std::optional<Credential> other_;
  bool uses_fallback_ = false;  // The router has refused the file's credential.
  bool has_swapped_ = false;    // A refusal has caused a swap() since the last acceptance.
  bool is_offered_ = false;     // The credential on trial came from offer().
  std::optional<Status> outcome_;
  std::string refusal_;  // Why the file's credential was refused, until a warning reports it.
  std::uint64_t poll_ns_ = UINT64_MAX;
  std::uint64_t try_again_ns_ = UINT64_MAX;
  std::uint64_t warn_of_end_ns_ = 0;  // The earliest time for the next warning about expiry.
  std::uint64_t warn_of_key_ns_ = 0;  // The same for the warning about the tenant's previous key.
  std::optional<std::string> warning_;
};

}  // namespace sluice::agentlib
