// Manages the credential of one HTTP or WebSocket connection, which is a pass or a user's OAuth
// token. This class verifies it, binds the connection to an agent, records refusals, and tracks
// expiry, renewal and changes of the settings. After a change, an open call ends if the current
// settings would deny it, and otherwise continues. Use it from one thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/agents/services.hpp"
#include "dataplane/gateway/common/rights.hpp"

namespace sluice::gateway {

class Authentication final : private BindingOwner {
 public:
  // The connection implements this interface. Its functions may be called before present(), renew()
  // or review() returns, and must not call present(), renew() or reset().
  class Listener {
   public:
    // The credential is valid, and the agent is ready.
    virtual void on_admitted() = 0;
    // The gateway has rejected the credential without asking the router.
    virtual void on_rejected(const Failure& failure) = 0;
    // The router has rejected the credential, or the agent has ended.
    virtual void on_end(const Failure& failure) = 0;
    // The result of access_error() or denial_of() may have changed.
    virtual void on_access_changed() = 0;
    virtual void on_renewed(const std::optional<Failure>& /*refusal*/) {}
    // Describes what the client is attempting, for the audit line of a rejected user.
    virtual CallRecord attempt() = 0;

   protected:
    ~Listener() = default;
  };

  Authentication(Services& services, Listener& listener);
  virtual ~Authentication() = default;
  Authentication(const Authentication&) = delete;
  Authentication& operator=(const Authentication&) = delete;

  // Starts again with this credential. `path` is compared with a token's audience.
  void present(std::string_view credential, std::string_view path, BindOptions options);
  // Replaces the credential of an admitted connection that has its own agent. The old credential
  // applies until Listener::on_renewed() reports success.
  void renew(std::string_view credential, std::string_view path, const IpAddress& from);
  // Applies the current time, settings, issuer's keys and users' pass.
  void review() {
    if (is_user()) review_token();
  }
  // After this, the listener is not called again. The agent stays bound until reset().
  void stop() noexcept;
  void reset() noexcept;

  // Returns true if presenting this credential would change nothing.
  bool covers(std::string_view credential, std::string_view path) const;
  // Returns why no new call may start, or null.
  const Failure* access_error() const noexcept { return access_error_.get(); }
  // Returns true if open calls must also end, for the reason in access_error().
  bool is_revoked() const noexcept { return state_ == State::kRevoked; }
  // Returns why an open request must end. If it has no single target, as with a listing, it ends
  // whenever the user has lost a permission.
  std::optional<Failure> denial_of(const std::optional<AccessTarget>& target) const;
  bool has_changed_rights() const { return rights_ != first_rights_ && *rights_ != *first_rights_; }

  bool is_bound() const noexcept { return binding_ != nullptr; }
  // Returns whether the bound agent is registered with the router.
  bool is_ready() const noexcept { return binding_ && binding_->is_ready(); }
  bool is_user() const noexcept { return token() != nullptr; }
  // The token is also available if its user has been rejected.
  const Token* token() const noexcept { return current_.token.get(); }
  // These require that the connection has been admitted.
  ClientAgent& agent() const noexcept { return binding_->agent(); }
  const std::shared_ptr<Account>& account() const noexcept { return binding_->account(); }
  const Principal& principal();

 private:
  enum class State : std::uint8_t {
    kIdle,       // There is no credential, or the listener has finished with it.
    kVerifying,  // The issuer's key or the router's answer is pending.
    kAdmitted,
    kExpired,  // Open calls may finish. A renewal leads back to kAdmitted.
    kRevoked,
  };
  struct Credential {
    std::string text;
    std::shared_ptr<const Token> token;  // The token is null for a pass.
  };
  // Holds a credential that the gateway itself has not finished checking.
  struct Candidate {
    std::string text;
    std::string path;
    BindOptions options;
    // This timer repeats verify() after the wait for the issuer's keys.
    std::shared_ptr<Timer> key_timer = nullptr;
  };

  // These functions implement BindingOwner.
  void on_ready() override;
  void on_end(const Failure& failure) override;
  void on_renewed(const std::optional<Failure>& refusal) override;

  bool has_access() const noexcept {
    return state_ == State::kAdmitted || state_ == State::kExpired;
  }
  // Checks the candidate, and submits or rejects it. It runs again if the token's key is unknown.
  void verify();
  // Hands the credential to the pool, which asks the router if necessary.
  std::optional<Failure> submit(const Credential& credential, BindOptions options);
  void reject(const Credential& credential, const Failure& failure);
  void admit();
  // Applies changed settings, and enters kExpired when the token expires.
  void review_token();
  // Computes the user's rights again, and moves the agent to a new users' pass if there is one.
  void apply_settings();
  // Enters kExpired or kRevoked, and notifies the listener.
  void enter(State state, Failure why);

  Services& services_;
  Listener& listener_;
  State state_ = State::kIdle;
  std::unique_ptr<Candidate> candidate_;
  Credential current_;
  std::unique_ptr<Credential> renewal_;  // This credential awaits the router's answer.
  std::unique_ptr<AgentBinding> binding_;
  std::shared_ptr<const Rights> first_rights_;  // These were the rights at the time of admission.
  std::shared_ptr<const Rights> rights_;
  // This was SignIn::generation() at the last review. The value 0 forces a review.
  std::uint64_t generation_ = 0;
  std::unique_ptr<Failure> access_error_;  // The failure is set in kExpired and kRevoked.
  std::unique_ptr<Principal> principal_;   // The principal is created on first use.
  Timer expiry_timer_;
};

}  // namespace sluice::gateway
