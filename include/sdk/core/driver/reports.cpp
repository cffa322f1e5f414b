// What the driver tells the engine and the program about the registration: denial, silence and
// warnings.
#include <string>
#include <utility>

#include "sdk/core/driver/driver.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::agentlib {

// Places become free, so a limit is worth another try, unlike in other requests.
Failure registration_failure(const Error& error) {
  Failure failure = failure_of(error);
  if (error.code() == ErrorCode::kExhausted && error.source() == ErrorSource::kRemote)
    failure.retryable = true;
  return failure;
}

void Driver::follow_denial(std::uint64_t now_ns) {
  const Error* denial = session_.denial();
  if (denial == nullptr && !denial_) return;
  if (denial == nullptr || !denial_ || denial_->text != denial->message()) {
    denial_ = denial == nullptr ? std::nullopt : std::optional(registration_failure(*denial));
    if (denial_) denial_->reason = SLUICE_DENIED;
    engine_.set_denial(denial_, now_ns);
  }
  // With several routers, the first refusal has not shown this.
  const bool was_for_good = std::exchange(is_refused_for_good_, session_.is_refused_for_good());
  if (denial_ && is_refused_for_good_ && !was_for_good)
    router_event_ = Event{.kind = SLUICE_EVENT_ROUTER, .failure = *denial_};
}

void Driver::follow_silence(std::uint64_t now_ns) {
  if (now_ns >= silence_.long_ns()) {
    silence_.is_long = true;
    has_reported_silence_ = was_registered_ && engine_.options().warns;
    if (has_reported_silence_) warn(no_answer());
  } else if (has_reported_silence_ && !silence_.is_long && !router_event_ && warnings_.empty()) {
    has_reported_silence_ = false;
    if (session_.is_registered()) router_event_ = Event{.kind = SLUICE_EVENT_ROUTER};
  }
}

Failure Driver::no_answer() const {
  std::string routers;
  for (const RouterAddress& router : session_.identity().routers)
    routers += (routers.empty() ? "" : ", ") + to_string(router);
  return {.reason = SLUICE_UNREACHABLE,
          .retryable = true,
          .text = "no router answers; the agent keeps trying " + routers};
}

std::optional<Failure> Driver::why_unregistered() const {
  if (silence_.is_long) return no_answer();
  if (session_.is_registered()) return std::nullopt;
  const auto& error = session_.error();
  Failure failure = denial_.value_or(error ? registration_failure(*error) : no_answer());
  failure.retryable = !session_.is_refused_for_good();
  return failure;
}

void Driver::warn(Failure warning) {
  constexpr std::size_t kMax = 8;  // for a program that fetches no events
  if (!engine_.options().warns) return;
  if (warnings_.size() == kMax) warnings_.erase(warnings_.begin());
  warning.text = without_secrets(std::move(warning.text));
  warnings_.push_back(std::move(warning));
}

// Call this only after the first registration, which would put its own event in the warning's
// place.
void Driver::emit_warning() {
  if (const auto problem = session_.selectors().pop_problem()) {
    Failure warning = failure_of(*problem);
    warning.text.insert(0, "this agent's selectors are not in effect: ");
    warn(std::move(warning));
  }
  if (auto text = session_.take_credential_warning())
    warn({.reason = SLUICE_DENIED, .text = std::move(*text)});
  // A gateway enables warnings only after the registration, so this one must wait.
  if (auto text = engine_.options().warns ? session_.take_router_warning() : std::nullopt)
    warn({.reason = SLUICE_INVALID, .text = without_controls(*text)});
  if (auto text = sealer_ ? sealer_->take_warning() : std::nullopt)
    warn({.reason = SLUICE_INVALID, .text = std::move(*text)});
  if (warnings_.empty()) return;
  router_event_ = Event{.kind = SLUICE_EVENT_WARNING, .failure = std::move(warnings_.front())};
  warnings_.erase(warnings_.begin());
}

}  // namespace sluice::agentlib
