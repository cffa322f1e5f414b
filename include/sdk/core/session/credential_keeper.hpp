// Keeps the token or pass with which an agent signs. It follows the agent's file, or is offered a
// pass, so a credential is replaced without a restart, and goes back to the earlier one while the
// router refuses the new one. It says when the program must be warned. Time is injected; one thread
// at a time.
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
  static constexpr std::uint64_t kLookNs = 2'000'000'000;       // at the file and the date
  static constexpr std::uint64_t kTryAgainNs = 30'000'000'000;  // a new one that was refused
  static constexpr std::uint64_t kWarnAgainNs = 3'600'000'000'000;

  explicit CredentialKeeper(const Identity& identity);

  // Returns the message Signed of agent.proto. `proven`: not with a credential that is on trial.
  std::string sign(const Envelope& envelope, std::string_view body, bool proven) const;
  // By how much a pass makes it longer.
  std::size_t pass_bytes() const noexcept { return agent::pass_bytes(current_.pass, name_); }
  bool has_pass() const noexcept { return current_.pass.has_value(); }
  // The pass with which sign() signs if `proven` is set; nullptr: a token.
  const agent::Pass* proven_pass() const noexcept {
    const Credential& proven = is_on_trial() ? *other_ : current_;  // NOLINT(*-optional-access)
    return proven.pass ? &*proven.pass : nullptr;
  }
  bool follows_file() const noexcept { return file_.is_followed(); }
  // Whether the credential in use is a new one, about which no router has decided yet.
  bool is_on_trial() const noexcept { return other_ && !uses_fallback_; }

  std::uint64_t next_ns() const noexcept { return poll_ns_; }
  // Call this at next_ns(). Returns whether another credential is in use now.
  bool poll(std::uint64_t now_ns, std::uint64_t epoch_s);
  // Puts a pass on trial. Unlike one from the file, it is forgotten if the router refuses it.
  Status offer(agent::Pass pass);
  std::optional<Status> take_outcome() { return std::exchange(outcome_, std::nullopt); }
  // Call these with the first router's answer to a registration with the credential in use.
  // refused() returns true if another one is in use now, and should be tried at once.
  void accepted(bool is_of_previous_key, std::uint64_t now_ns);
  bool refused(const Error& why);
  std::optional<std::string> take_warning() { return std::exchange(warning_, std::nullopt); }

 private:
  struct Credential {
    std::optional<agent::Token> token;
    std::optional<agent::Pass> pass;

    friend bool operator==(const Credential&, const Credential&) = default;
  };

  bool read_file();
  void begin_trial(Credential next);
  void swap();

  std::string name_;
  std::uint16_t tenant_;
  FollowedFile file_;
  Credential current_;
  // The earlier credential until the new one has been accepted, or the file's while it is refused.
  std::optional<Credential> other_;
  bool uses_fallback_ = false;  // other_ is the file's
  bool has_swapped_ = false;    // since the last acceptance
  bool is_offered_ = false;     // the credential on trial
  std::optional<Status> outcome_;
  std::string refusal_;  // of the file's credential; not told yet
  std::uint64_t poll_ns_ = UINT64_MAX;
  std::uint64_t try_again_ns_ = UINT64_MAX;
  std::uint64_t warn_of_end_ns_ = 0;
  std::uint64_t warn_of_key_ns_ = 0;
  std::optional<std::string> warning_;
};

}  // namespace sluice::agentlib
