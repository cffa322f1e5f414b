// Handles the replies and notices that routers send to a session.
#include <algorithm>
#include <utility>

#include "sdk/core/session/session.hpp"
#include "sluice/agent/refusal.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kBadToken = std::to_underlying(agent::Refusal::kBadToken);
constexpr std::uint64_t kBadTime = std::to_underlying(agent::Refusal::kBadTime);
// Until the next registration, if the last one had a wrong time: once the session has corrected
// that, and while it waits for somebody to set a clock.
constexpr std::uint64_t kCorrectedNs = 10 * kNsPerMs;
constexpr std::uint64_t kWrongClockNs = 2 * kNsPerSecond;

// Limits of the wait that a busy router may ask for.
constexpr std::uint64_t kLeastBusyNs = 50 * kNsPerMs;
constexpr std::uint64_t kMaxBusyNs = 120 * kNsPerSecond;

// Limits of the wait before the session asks again for the state of its selectors.
constexpr std::uint64_t kMinStateRetryNs = 250 * kNsPerMs;
constexpr std::uint64_t kMaxStateRetryNs = 8 * kNsPerSecond;

constexpr std::uint64_t kMappingNs = 25 * kNsPerSecond;  // Linux forgets one after 30 s or more
// Silence before an echo: behind NAT, and with selectors that must move if the router has died.
constexpr std::uint64_t kTranslatedSilenceNs = 5 * kNsPerSecond;
constexpr std::uint64_t kSelectorsSilenceNs = kNsPerSecond;

}  // namespace

void Session::input(std::size_t router, const Envelope& envelope, std::string_view payload,
                    std::uint64_t now_ns, const std::optional<Endpoint>& source) {
  const auto type = static_cast<MessageType>(envelope.type);
  const std::uint32_t sequence = envelope.sequence.get();
  if (type == MessageType::kEcho) {
    heard(router, now_ns);
  } else if (type == MessageType::kNotice && payload.size() >= kNoticePayloadBytes) {
    take_notice(router, envelope, load<Envelope>(payload.data()), now_ns);
  } else if (type == MessageType::kHeartbeatReply) {
    take_heartbeat_reply(router, envelope, now_ns);
  } else if (type == MessageType::kRegisterReply) {
    auto reply = read_register_reply(payload);
    if (!reply || take_list_reply(router, *reply, now_ns)) return;
    if (corrects_clock(envelope, *reply)) {
      renew_ns_ = std::min(renew_ns_, now_ns + kCorrectedNs);
      return;
    }
    const auto [early, late] = std::minmax({envelope.timestamp_ns.get(), clock_.last_ns()});
    const bool clocks_differ = late - early > agent::kTimestampWindowNs;
    const IpAddress& sent_to = identity_.routers[router].address;
    const bool is_translated = source && (reply->seen_from.value_or(*source) != *source ||
                                          reply->seen_to.value_or(sent_to) != sent_to);
    take_registration({std::move(*reply), router, sequence, is_translated, clocks_differ}, now_ns);
  } else if (type == MessageType::kResolveReply) {
    const auto reply = read_resolve_reply(payload);
    if (!reply || corrects_clock(envelope, *reply)) return;  // the question is repeated
    if (trust_.take(*reply, sequence, now_ns)) return;
    if (!selectors_.take(*reply, sequence, now_ns)) take_address(sequence, *reply, now_ns);
  }
}

// Whether the reply refuses only a time that the next request will not have.
bool Session::corrects_clock(const Envelope& envelope, const RouterReply& reply) {
  return reply.status == kBadTime && clock_.refused(envelope.timestamp_ns.get(), reply.accepted_ns);
}

void Session::take_notice(std::size_t router, const Envelope& notice, const Envelope& about,
                          std::uint64_t now_ns) {
  lost_address(about.destination, now_ns);
  if (notice.reason != std::to_underlying(NoticeReason::kSourceDenied) ||
      about.source != identity_.id) {
    return;
  }
  if (router == selection_.first()) responses_.source_denied();
  // While the router refuses the agent or is being replaced, Failover decides when to ask.
  if (is_registered() && router == selection_.target()) {
    state_.note_denied_message();
    return_path_.denied(now_ns);
  }
}

// Takes the first router's refusal of the latest registration. Returns true if the next one
// differs: it has another token or pass, or lacks the capabilities on trial.
bool Session::tries_otherwise(const RegisterReply& reply, std::uint64_t now_ns) {
  const bool may_be_credential =
      reply.status == kBadToken || reply.status == std::to_underlying(agent::Refusal::kLimit);
  if (may_be_credential && credential_.refused(reply.error())) {
    note_credential(now_ns);
    return true;
  }
  if (!trial_ || is_trial_decided()) return false;
  trial_->refusal = reply.error();
  withdraw_all(trial_->capabilities, now_ns);
  return true;
}

void Session::take_registration(const ReceivedReply& reply, std::uint64_t now_ns) {
  responses_.answered(reply.from);
  if (selection_.handle_copy_reply(reply, reply.sequence, now_ns)) return;
  store_ticket(reply, now_ns);
  if (reply.standby || reply.from != target()) {
    take_standby_reply(reply, now_ns);
  } else if (reply.is_ok()) {
    take_acceptance(reply, now_ns);
  } else {
    take_refusal(reply, now_ns);
  }
}

// Only the first router decides about the capabilities or the credential on trial.
void Session::take_standby_reply(const ReceivedReply& reply, std::uint64_t now_ns) {
  if (reply.is_ok()) {
    selection_.handle_acceptance(reply.from, reply, answer_in(reply), is_leaving_, now_ns);
    // The reply has postponed the next registration, which must not delay an unsent change.
    if (reply.from == selection_.standby() && tickets_.lacks_changes(reply.from))
      selection_.come_back(reply.from, 0, now_ns);
  } else if (is_current(reply) && is_trial_decided() && !credential_.is_on_trial()) {
    selection_.handle_answer(reply.from, answer_in(reply), now_ns);
  }
}

void Session::take_acceptance(const ReceivedReply& reply, std::uint64_t now_ns) {
  if (is_current(reply)) credential_.accepted(reply.previous_key, now_ns);
  if (answers_last_sent(reply)) confirmed_ = asked_changes_;
  selection_.handle_acceptance(reply.from, reply, answer_in(reply), is_leaving_, now_ns);
  renew_if_superseded(reply.from, now_ns);
  if (asked_changes_ != changes_) renew(now_ns);  // The last change has not been sent yet.
  responses_.accepted();
  state_.note_acceptance();
  if (reply.text != router_warning_) {
    router_warning_ = reply.text;
    is_router_warning_new_ = !reply.text.empty();
  }
  store_terms(reply, now_ns);
  selectors_.take(reply, reply.sequence, sequence_, now_ns);
  selection_.confirm_copy(reply.sequence, now_ns);
  await_selector_state(reply, now_ns);
  watch_return_path(now_ns);
}

// A router that is still reading its store does not report whether it has the selectors. If it has
// lost them, waiting for the next renewal would lose the records of a third of the lease.
void Session::await_selector_state(const ReceivedReply& reply, std::uint64_t now_ns) {
  if (reply.selectors || !selectors_.wants_any()) {
    state_retry_ns_ = 0;
    return;
  }
  state_retry_ns_ = std::clamp(2 * state_retry_ns_, kMinStateRetryNs, kMaxStateRetryNs);
  renew_ns_ = std::min(renew_ns_, now_ns + state_retry_ns_);
}

void Session::take_refusal(const ReceivedReply& reply, std::uint64_t now_ns) {
  // The router may still accept a registration that differs from the refused one.
  if (!is_current(reply) || tries_otherwise(reply, now_ns)) return;
  selection_.handle_answer(reply.from, answer_in(reply), now_ns);
  // If the next router is draining too, the first one still serves the agent.
  const bool is_unavailable = reply.status == std::to_underlying(agent::Refusal::kUnavailable);
  if (is_unavailable && reply.leaving && is_registered() && reply.from != router()) return;
  const bool is_too_old =
      reply.status == kBadToken && credential_.has_pass() && !reply.knows_passes;
  const Error error = is_too_old ? agent::passes_unknown() : reply.error();
  // To a router with a wrong clock, a good pass has ended or is from the future.
  responses_.refused(reply.from, reply.clocks_differ ? kBadTime : reply.status, error);
  state_.note_refusal(error, reply.status == kBadTime && !reply.clocks_differ);
  tickets_.forget(router());
  return_path_.set_silence(0);
  if (reply.status == kBadTime) renew_ns_ = std::min(renew_ns_, now_ns + kWrongClockNs);
}

// Returns whether the reply is about the capabilities and the credential that were sent last.
bool Session::answers_last_sent(const ReceivedReply& reply) const noexcept {
  return static_cast<std::int32_t>(reply.sequence - asked_sequence_) >= 0;
}

// Returns whether the reply is about the capabilities and the credential that the agent has now.
bool Session::is_current(const ReceivedReply& reply) const noexcept {
  return answers_last_sent(reply) && asked_changes_ == changes_;
}

RouterSelection::Answer Session::answer_in(const ReceivedReply& reply) const noexcept {
  // Only heartbeats keep the NAT mapping to a standby router.
  const bool keeps_mapping = reply.is_translated && identity_.routers.size() > 1;
  return {.accepted = reply.is_ok(),
          .standby = reply.standby,
          .leaving = reply.leaving || selection_.delays_return(reply.from, reply),
          .heartbeat_ns =
              std::min(reply.heartbeat_s * kNsPerSecond, keeps_mapping ? kMappingNs : UINT64_MAX)};
}

void Session::renew_if_superseded(std::size_t router, std::uint64_t now_ns) {
  if (router == target() && tickets_.is_superseded(router)) renew(now_ns);
}

// The ticket is dropped while the agent waits for something that no heartbeat reports: the state of
// its selectors, or that it may return to its preferred router.
void Session::store_ticket(const ReceivedReply& reply, std::uint64_t now_ns) {
  const bool lacks_selectors = !reply.standby && selectors_.wants_any() && !reply.selectors;
  const bool is_usable =
      reply.is_ok() && !lacks_selectors && !selection_.delays_return(reply.from, reply);
  tickets_.registered(reply.from, reply.sequence,
                      {.ticket = is_usable ? reply.ticket : std::nullopt,
                       .ticket_ns = reply.ticket_s * kNsPerSecond,
                       .standby = reply.standby},
                      now_ns);
}

// Stores the settings with which the first router has accepted the agent.
void Session::store_terms(const ReceivedReply& reply, std::uint64_t now_ns) {
  trust_.registered(sealing_pass(), reply.seal, reply.ticket.has_value(), now_ns);
  report_terms_ = {reply.report_ticket, reply.router, reply.report_s, report_terms_.replies + 1,
                   reply.error_texts};
  is_translated_ = reply.is_translated;
  cluster_round_trip_ns_ = reply.cluster_round_trip_ms * kNsPerMs;
  heartbeat_ns_ = answer_in(reply).heartbeat_ns;
  selectors_digest_ = reply.selectors
                          ? selectors_digest(reply.selectors->count, reply.selectors->sum)
                          : std::uint16_t{0};
}

void Session::watch_return_path(std::uint64_t now_ns) {
  return_path_.heard(now_ns);
  const bool watches = selectors_.wants_any() && identity_.routers.size() > 1;
  return_path_.set_silence(watches          ? kSelectorsSilenceNs
                           : is_translated_ ? kTranslatedSilenceNs
                                            : 0);
}

void Session::take_heartbeat_reply(std::size_t router, const Envelope& envelope,
                                   std::uint64_t now_ns) {
  const HeartbeatReply reply = read_heartbeat_reply(envelope);
  const std::uint32_t sequence = envelope.sequence.get();
  const std::uint64_t wait_ns = reply.wait_ms * kNsPerMs;
  if (reply.state == HeartbeatState::kNoControlPlane && identity_.routers.size() > 1) {
    responses_.answered(router);  // the path works; for Failover it is no answer
    return;
  }
  const bool is_open = tickets_.answered(router, sequence);
  if (reply.state == HeartbeatState::kRegister && (is_open || sequence == 0)) {
    if (tickets_.forget(router)) selection_.come_back(router, 0, now_ns);
    return;
  }
  if (!is_open) return;
  responses_.answered(router);
  if (reply.state == HeartbeatState::kBusy) return take_busy(router, wait_ns, now_ns);
  if (!tickets_.is_valid(router, now_ns)) return;  // a registration is on its way
  if (wait_ns != 0) tickets_.ends_in(router, wait_ns, now_ns);
  selection_.handle_answer(router,
                           {.accepted = true,
                            .standby = tickets_.is_standby(router),
                            .leaving = reply.leaving,
                            .heartbeat_ns = heartbeat_ns_},
                           now_ns);
  if (!tickets_.is_standby(router)) renew_if_superseded(router, now_ns);
  if (reply.state == HeartbeatState::kRenewed) heard(router, now_ns);
}

// Short heartbeats keep the lease while the registration waits, if there is a ticket.
void Session::take_busy(std::size_t router, std::uint64_t wait_ns, std::uint64_t now_ns) {
  wait_ns = selection_.between(std::clamp(wait_ns, kLeastBusyNs, kMaxBusyNs), 100, 110);
  tickets_.register_at(router, now_ns + wait_ns);
  const bool is_standby = router != selection_.target();
  const bool beats = tickets_.is_valid(router, now_ns) && tickets_.is_standby(router) == is_standby;
  if (!is_standby) {
    state_.note_overload(
        Error(ErrorCode::kUnavailable,
              "the router is overloaded with registrations; this agent will retry in " +
                  std::to_string(wait_ns / kNsPerMs) + " ms",
              ErrorSource::kRemote, true));
  }
  selection_.come_back(router, beats ? 0 : wait_ns, now_ns);
}

}  // namespace sluice::agentlib
