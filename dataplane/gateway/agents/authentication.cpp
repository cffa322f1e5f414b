#include "dataplane/gateway/agents/authentication.hpp"

#include <expected>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"

namespace sluice::gateway {
namespace {

Principal principal_of(const agent::PassClaims& pass, const Token* token) {
  if (token == nullptr) return {pass.service, {}, caller_fields({}, {}, pass.service, pass.id)};
  return {pass.service, token->user, caller_fields(token->user, token->client, {}, pass.id)};
}

// An agent cannot move to a pass of another service, or to one that the router rejects.
Failure pass_was_replaced() {
  return refused(Refusal::kClosing,
                 "the gateway's pass for users has been replaced; connect again");
}

}  // namespace

Authentication::Authentication(Services& services, Listener& listener)
    : services_(services),
      listener_(listener),
      expiry_timer_(services.pool.clock(), [this] { review(); }) {}

void Authentication::stop() noexcept {
  state_ = State::kIdle;
  candidate_.reset();
  renewal_.reset();
}

void Authentication::reset() noexcept {
  stop();
  binding_.reset();
  current_ = {};
}

bool Authentication::covers(std::string_view credential, std::string_view path) const {
  return state_ == State::kAdmitted && credential == current_.text &&
         (!is_user() || services_.sign_in.holds(*token(), path));
}

const Principal& Authentication::principal() {
  if (!principal_)
    principal_ = std::make_unique<Principal>(principal_of(account()->pass.claims, token()));
  return *principal_;
}

// ---- A new credential.

void Authentication::present(std::string_view credential, std::string_view path,
                             BindOptions options) {
  reset();
  state_ = State::kVerifying;
  candidate_ = std::make_unique<Candidate>(
      Candidate{std::string(credential), std::string(path), std::move(options)});
  verify();
}

void Authentication::renew(std::string_view credential, std::string_view path,
                           const IpAddress& from) {
  candidate_ = std::make_unique<Candidate>(
      Candidate{std::string(credential), std::string(path), {.from = from}});
  verify();
}

// If the token's key is unknown, this runs again when the issuer has answered.
void Authentication::verify() {
  std::expected<std::shared_ptr<const Token>, Failure> checked;
  if (services_.sign_in.takes(candidate_->text)) {
    candidate_->key_timer = std::make_shared<Timer>(services_.pool.clock(), [this] { verify(); });
    checked = services_.sign_in.check(candidate_->text, candidate_->path, candidate_->options.from,
                                      candidate_->key_timer);
    if (checked && !*checked) return;
  }
  const std::unique_ptr<Candidate> candidate = std::move(candidate_);
  Credential credential{std::move(candidate->text), checked.value_or(nullptr)};
  if (!checked) return reject(credential, checked.error());
  if (const auto refusal = submit(credential, std::move(candidate->options)))
    return reject(credential, *refusal);
  if (state_ != State::kVerifying) {
    renewal_ = std::make_unique<Credential>(std::move(credential));
    return;
  }
  current_ = std::move(credential);
  if (is_ready()) on_ready();
}

// Hands the credential to the pool, which asks the router if necessary.
std::optional<Failure> Authentication::submit(const Credential& credential, BindOptions options) {
  const std::string& pass = credential.token ? services_.sign_in.pass().text : credential.text;
  if (binding_) return services_.pool.renew(*binding_, pass, credential.token.get());
  options.token = credential.token;
  auto binding = services_.pool.bind(pass, std::move(options), *this);
  if (!binding) return std::move(binding.error());
  binding_ = *std::move(binding);
  return std::nullopt;
}

void Authentication::reject(const Credential& credential, const Failure& failure) {
  if (credential.token && services_.calls.audit.covers(true)) {
    CallRecord call = listener_.attempt();
    if (credential.token->user_refusal) call.is_call = true;  // so that every attempt is logged
    call.end(failure);
    services_.calls.audit.add(
        principal_of(services_.sign_in.pass().claims, credential.token.get()).audit_fields, call);
  } else if (failure.refusal == Refusal::kPassEnded) {
    if (const auto pass = agent::parse_pass(credential.text))
      services_.expired_passes.note_rejected(pass->claims);
  }
  if (state_ != State::kVerifying) return listener_.on_renewed(failure);
  state_ = State::kIdle;
  current_.token = credential.token;
  listener_.on_rejected(failure);
}

void Authentication::admit() {
  state_ = State::kAdmitted;
  access_error_.reset();
  principal_.reset();
  first_rights_ = rights_ = account()->rights;
  generation_ = is_user() ? token()->generation : 0;
  services_.expired_passes.note_accepted(account()->pass.claims);
}

void Authentication::on_ready() {
  if (state_ != State::kVerifying) return;
  admit();
  listener_.on_admitted();
  review();  // The settings may have changed while the router's answer was pending.
}

void Authentication::on_end(const Failure& failure) {
  if (state_ == State::kIdle) return;
  stop();
  listener_.on_end(failure);
}

// The router has answered either the client's renewal or the move to a new users' pass.
void Authentication::on_renewed(const std::optional<Failure>& refusal) {
  if (!has_access()) return;
  if (const std::unique_ptr<Credential> renewal = std::move(renewal_)) {
    candidate_.reset();
    if (!refusal) {
      current_ = std::move(*renewal);
      admit();
    }
    listener_.on_renewed(refusal);
  } else if (refusal) {
    return enter(State::kExpired, pass_was_replaced());
  }
  principal_.reset();
  generation_ = 0;
  review();
}

// ---- Changes while a token is in use. The router itself ends the agent of an invalid pass.

void Authentication::review_token() {
  if (has_access() && generation_ != services_.sign_in.generation()) apply_settings();
  if (state_ != State::kAdmitted) return;
  const std::uint64_t epoch_ns = services_.pool.clock().epoch_ns();
  const std::uint64_t end_ns = token()->ends_s() * kNsPerSecond;
  if (epoch_ns >= end_ns) return enter(State::kExpired, token_has_ended(*token()));
  expiry_timer_.after(end_ns - epoch_ns);
}

void Authentication::apply_settings() {
  const UsersPass& pass = services_.sign_in.pass();
  generation_ = services_.sign_in.generation();
  auto grants = services_.sign_in.current_grants(current_.text, *token());
  if (!grants) return enter(State::kRevoked, std::move(grants.error()));
  rights_ = std::make_shared<const Rights>(pass.claims, &*grants);
  // A shared agent also serves the user's other tokens, whose grants may now differ.
  if (agent().is_own()) agent().set_rights(rights_);
  if (account()->pass.claims != pass.claims &&
      services_.pool.move_to_pass(*binding_, pass.text, *token()).has_value()) {
    return enter(State::kExpired, pass_was_replaced());
  }
  listener_.on_access_changed();
}

void Authentication::enter(State state, Failure why) {
  state_ = state;
  access_error_ = std::make_unique<Failure>(std::move(why));
  listener_.on_access_changed();
}

std::optional<Failure> Authentication::denial_of(const std::optional<AccessTarget>& target) const {
  if (is_revoked()) return *access_error_;
  if (target) return rights_->denial_of(*target);
  if (rights_->includes(*first_rights_)) return std::nullopt;
  return rights_have_changed();
}

}  // namespace sluice::gateway
