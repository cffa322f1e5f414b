#include "sdk/core/session/session.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "sluice/agent/refusal.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::size_t kSignedBytes = kEnvelopeBytes + 40;  // around the body of a request
constexpr std::uint64_t kAgainNs = 200 * kNsPerMs;         // until a question is repeated
constexpr std::uint64_t kWantedNs = 5 * kNsPerSecond;      // after its last use it is given up
constexpr std::uint64_t kRefusedNs = kNsPerSecond;         // a refusal is remembered

constexpr std::uint64_t kBadToken = std::to_underlying(agent::Refusal::kBadToken);
constexpr std::uint64_t kBadTime = std::to_underlying(agent::Refusal::kBadTime);
// Until the next registration, if the last one had a wrong time: once the session has corrected
// that, and while it waits for somebody to set a clock.
constexpr std::uint64_t kCorrectedNs = 10 * kNsPerMs;
constexpr std::uint64_t kWrongClockNs = 2 * kNsPerSecond;

// Limits of the wait that a busy router may ask for.
constexpr std::uint64_t kLeastBusyNs = 50 * kNsPerMs;
constexpr std::uint64_t kMostBusyNs = 120 * kNsPerSecond;

constexpr std::uint64_t kMappingNs = 25 * kNsPerSecond;  // Linux forgets one after 30 s or more
// Silence before an echo: behind NAT, and with selectors that must move if the router has died.
constexpr std::uint64_t kTranslatedSilenceNs = 5 * kNsPerSecond;
constexpr std::uint64_t kSelectorsSilenceNs = kNsPerSecond;

}  // namespace

Session::Session(Identity identity, std::size_t datagram_bytes)
    : identity_(std::move(identity)),
      datagram_bytes_(datagram_bytes),
      sequence_(load<std::uint32_t>(random_bytes<4>().data())),
      incarnation_(load<std::uint64_t>(random_bytes<8>().data()) | 1) {
  asked_sequence_ = sequence_;
  selectors_.set_pass_bytes(credential_.pass_bytes());
}

void Session::set_routers(const RouterList& list, std::uint64_t now_ns) {
  identity_.routers = list.routers;
  standing_.renumber(list);
  selection_.set_routers(list, seed(), is_registered(), now_ns);
  tickets_.reset(list.routers.size());
  if (long_list_) encode_capabilities();  // The uploads refer to the old numbers.
}

Status Session::offer_pass(agent::Pass pass, std::uint64_t now_ns) {
  if (auto ok = credential_.offer(std::move(pass)); !ok) return ok;
  note_credential(now_ns);
  return {};
}

// A registration that is too long would get no answer at all.
void Session::note_credential(std::uint64_t now_ns) {
  if (registration(0, true).size() + signed_bytes() > datagram_bytes_) {
    credential_.refused(
        {ErrorCode::kInvalidArgument,
         "the pass (credential) does not fit into one datagram with the agent's capabilities"});
  }
  note_change(now_ns);
}

std::optional<Session::Request> Session::next(const Time& now) {
  if (now.steady_ns >= credential_.next_ns() &&
      credential_.look(now.steady_ns, now.epoch_ns / kNsPerSecond)) {
    note_credential(now.steady_ns);
  }
  const ReturnPath::Due check = return_path_.next(now.steady_ns);
  if (check == ReturnPath::Due::kEcho) {
    Envelope e = envelope_of(MessageType::kEcho, 0);
    e.flags = message_flag::kNotify;
    e.timestamp_ns.set(now.epoch_ns);
    return Request{selection_.first(), {reinterpret_cast<const char*>(&e), sizeof e}, true};
  }
  if (check == ReturnPath::Due::kRegistration || now.steady_ns >= renew_ns_) {
    renew_ns_ = UINT64_MAX;
    selection_.renew(now.steady_ns);
  }
  selection_.advance(sequence_, now.steady_ns);
  if (auto request = next_list_part(now)) return request;
  if (auto request = next_registration(now)) return request;
  if (auto request = next_for_copy(now)) return request;
  if (auto question = next_for_trust(now)) return question;
  if (auto question = next_question(now)) return question;
  return next_for_selectors(now);
}

std::optional<Session::Request> Session::next_registration(const Time& now) {
  const auto due = registers_ ? selection_.next_registration(now.steady_ns) : std::nullopt;
  if (!due) return std::nullopt;
  standing_.asked(due->router);
  if (const auto ticket = tickets_.send(*due, ++sequence_, now.steady_ns)) {
    const Envelope e = make_heartbeat(identity_.id, identity_.tenant, *ticket, sequence_,
                                      due->standby ? std::uint16_t{0} : selectors_digest_);
    return Request{due->router, {reinterpret_cast<const char*>(&e), sizeof e}};
  }
  std::string bytes = signed_request(MessageType::kRegister,
                                     registration(due->router, due->standby), sequence_, now);
  if (!due->standby && std::exchange(asked_changes_, changes_) != changes_) {
    asked_sequence_ = sequence_;
  }
  return Request{due->router, std::move(bytes)};
}

std::optional<Session::Request> Session::next_for_copy(const Time& now) {
  SelectorCopy* copy = selection_.due_copy(now.steady_ns);
  if (copy == nullptr) return std::nullopt;
  const std::string body = registration(copy->router(), true);
  const Selectors::Request& part = copy->next(room_beside(body), sequence_, now.steady_ns);
  standing_.asked(copy->router());
  return Request{copy->router(),
                 signed_request(MessageType::kRegister, body + part.fields, part.sequence, now)};
}

std::size_t Session::room_beside(const std::string& registration) const noexcept {
  return datagram_bytes_ - std::min(datagram_bytes_, registration.size() + signed_bytes());
}

std::optional<Session::Request> Session::next_for_trust(const Time& now) {
  enum : std::uint8_t { kMac = 2, kTrust = 22 };
  const auto tenant = trust_.next(now.steady_ns);
  const agent::Pass* pass = sealing_pass();
  if (!tenant || pass == nullptr) return std::nullopt;
  std::string bytes = signed_request(
      MessageType::kResolve, ProtobufWriter().number(kTrust, *tenant).take(), ++sequence_, now);
  ProtobufReader fields(std::string_view(bytes).substr(kEnvelopeBytes));
  while (const auto field = fields.next())
    if (field->number == kMac) trust_.asked(*tenant, sequence_, std::string(field->bytes), *pass);
  return Request{selection_.first(), std::move(bytes)};
}

// Changes of selectors travel with registrations: protobuf reads two messages in a row as one.
std::optional<Session::Request> Session::next_for_selectors(const Time& now) {
  if (const Error* error = denial()) selectors_.fail_all(*error);
  selectors_.hold_changes(selection_.holds_changes());
  if (now.steady_ns < selectors_.next_ns()) return std::nullopt;
  const std::size_t router = selection_.first();
  const std::string body = registration(router, false);
  const std::size_t room = room_beside(body);
  const bool may_ask = !registers_ || (is_registered() && target() == router);
  const auto due =
      selectors_.next(may_ask ? std::optional(room) : std::nullopt, sequence_, now.steady_ns);
  if (!due) return std::nullopt;
  return Request{
      router, due->is_change
                  ? signed_request(MessageType::kRegister, body + due->fields, due->sequence, now)
                  : signed_request(MessageType::kResolve, due->fields, due->sequence, now)};
}

std::optional<Session::Request> Session::next_question(const Time& now) {
  std::erase_if(addresses_, [&](const Address& address) {
    return now.steady_ns >= address.due_ns &&
           (address.refusal || now.steady_ns >= address.used_ns + address.keep_ns);
  });
  const auto due = std::ranges::find_if(
      addresses_, [&](const Address& address) { return now.steady_ns >= address.due_ns; });
  if (due == addresses_.end()) return std::nullopt;
  due->asked_ns = now.steady_ns;
  due->due_ns = now.steady_ns + kAgainNs;
  // All repetitions have the same number, so that an answer to any of them is accepted.
  if (std::exchange(due->is_answered, false)) due->sequence = ++sequence_;
  const std::string body = ProtobufWriter().bytes(3, due->expression).take();
  return Request{selection_.first(),
                 signed_request(MessageType::kResolve, body, due->sequence, now)};
}

std::uint64_t Session::next_ns() const noexcept {
  if (long_list_ && long_list_->has_parts()) return 0;
  std::uint64_t next = std::min({registers_ ? selection_.next_ns() : UINT64_MAX,
                                 return_path_.next_ns(), selectors_.next_ns(), renew_ns_});
  for (const Address& address : addresses_)
    next = std::min(next, address.due_ns);
  return std::min({next, credential_.next_ns(), trust_.next_ns()});
}

Envelope Session::envelope_of(MessageType type, std::uint32_t sequence) const {
  Envelope e{};
  e.version_and_length = kVersionAndLength;
  e.type = std::to_underlying(type);
  e.set_class_and_lifetime(3, 0);
  e.hop_limit = 16;
  e.tenant.set(identity_.tenant);
  e.sequence.set(sequence);
  if (type == MessageType::kRegister) e.message_type.set(kKnowsHeartbeats);
  e.destination = e.source = identity_.id;
  return e;
}

std::size_t Session::signed_bytes() const noexcept {
  return kSignedBytes + credential_.pass_bytes();
}

void Session::note_change(std::uint64_t now_ns) {
  selectors_.set_pass_bytes(credential_.pass_bytes());
  ++changes_;
  selection_.renew(now_ns);
}

std::string Session::signed_request(MessageType type, const std::string& body,
                                    std::uint32_t sequence, const Time& now) {
  Envelope e = envelope_of(type, sequence);
  e.timestamp_ns.set(clock_.stamp(now.epoch_ns));
  // Only registrations try a new credential, so that its refusal fails no call.
  const std::string text = credential_.sign(e, body, registers_ && type != MessageType::kRegister);
  e.payload_length.set(static_cast<std::uint16_t>(text.size()));
  std::string bytes(reinterpret_cast<const char*>(&e), sizeof e);
  return bytes.append(text);
}

std::string Session::registration(std::size_t router, bool standby) const {
  ProtobufWriter body;
  body.bytes(1, identity_.name);
  for (const Capability& capability : capabilities_)
    if (!is_leaving_ && !long_list_) body.bytes(2, *capability.name);
  const auto& address = identity_.routers[router].address.bytes;
  body.bytes(4, {reinterpret_cast<const char*>(address.data()), address.size()});
  std::string text = body.number(5, standby).take();
  if (long_list_) text.insert(0, long_list_->reference());
  const auto [is_moving, is_arriving] = selection_.announcement(router, standby);
  // Capabilities that filled the datagram in an earlier release must still fit.
  for (const std::string& more :
       {ProtobufWriter().number(7, seals()).take(),
        ProtobufWriter().fixed64(6, incarnation_).take(), ProtobufWriter().number(8, 1).take(),
        ProtobufWriter().number(11, is_moving).number(12, is_arriving).take()}) {
    if (text.size() + more.size() + signed_bytes() <= datagram_bytes_) text += more;
  }
  return text;
}

std::vector<Session::Request> Session::unregister(const Time& now) {
  std::vector<Request> requests;
  for (std::size_t router = 0; router < identity_.routers.size(); ++router) {
    if (!standing_.was_asked(router)) continue;
    requests.push_back({router, signed_request(MessageType::kUnregister, {}, ++sequence_, now)});
  }
  return requests;
}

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
  if (router == selection_.first()) standing_.source_denied();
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
  standing_.answered(reply.from);
  if (selection_.take_copy_reply(reply, reply.sequence, now_ns)) return;
  store_ticket(reply, now_ns);
  if (reply.is_ok()) selection_.take_router_status(reply.from, reply, is_leaving_);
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
  if (reply.is_ok() || (is_current(reply) && is_trial_decided() && !credential_.is_on_trial()))
    note_answer(reply.from, answer_in(reply), now_ns);
}

void Session::take_acceptance(const ReceivedReply& reply, std::uint64_t now_ns) {
  if (is_current(reply)) credential_.accepted(reply.previous_key, now_ns);
  if (answers_last_sent(reply)) confirmed_ = asked_changes_;
  const std::size_t previous_first = router();
  note_answer(reply.from, answer_in(reply), now_ns);
  if (asked_changes_ != changes_) renew(now_ns);  // The last change has not been sent yet.
  standing_.accepted();
  state_.note_acceptance();
  store_terms(reply, now_ns);
  selection_.take_acceptance(reply, reply.sequence, sequence_, previous_first, now_ns);
  watch_return_path(now_ns);
}

void Session::take_refusal(const ReceivedReply& reply, std::uint64_t now_ns) {
  // The router may still accept a registration that differs from the refused one.
  if (!is_current(reply) || tries_otherwise(reply, now_ns)) return;
  note_answer(reply.from, answer_in(reply), now_ns);
  // If the next router is draining too, the first one still serves the agent.
  const bool is_unavailable = reply.status == std::to_underlying(agent::Refusal::kUnavailable);
  if (is_unavailable && reply.leaving && is_registered() && reply.from != router()) return;
  const bool is_too_old =
      reply.status == kBadToken && credential_.has_pass() && !reply.knows_passes;
  const Error error = is_too_old ? agent::passes_unknown() : reply.error();
  // To a router with a wrong clock, a good pass has ended or is from the future.
  standing_.refused(reply.from, reply.clocks_differ ? kBadTime : reply.status, error);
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

void Session::note_answer(std::size_t router, const RouterSelection::Answer& answer,
                          std::uint64_t now_ns) {
  selection_.take_answer(router, answer, now_ns);
  if (answer.accepted && !answer.standby && router == target() && tickets_.is_superseded(router))
    renew(now_ns);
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
    standing_.answered(router);  // the path works; for Failover it is no answer
    return;
  }
  const bool is_open = tickets_.answered(router, sequence);
  if (reply.state == HeartbeatState::kRegister && (is_open || sequence == 0)) {
    if (tickets_.forget(router)) selection_.come_back(router, 0, now_ns);
    return;
  }
  if (!is_open) return;
  standing_.answered(router);
  if (reply.state == HeartbeatState::kBusy) return take_busy(router, wait_ns, now_ns);
  if (!tickets_.is_valid(router, now_ns)) return;  // a registration is on its way
  if (wait_ns != 0) tickets_.ends_in(router, wait_ns, now_ns);
  note_answer(router,
              {.accepted = true,
               .standby = tickets_.is_standby(router),
               .leaving = reply.leaving,
               .heartbeat_ns = heartbeat_ns_},
              now_ns);
  if (reply.state == HeartbeatState::kRenewed) heard(router, now_ns);
}

// Short heartbeats keep the lease while the registration waits, if there is a ticket.
void Session::take_busy(std::size_t router, std::uint64_t wait_ns, std::uint64_t now_ns) {
  wait_ns = selection_.between(std::clamp(wait_ns, kLeastBusyNs, kMostBusyNs), 100, 110);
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

std::optional<Result<Id>> Session::address_of(const std::string& expression, std::uint64_t now_ns) {
  const auto known = std::ranges::find(addresses_, expression, &Address::expression);
  if (known == addresses_.end()) {
    addresses_.push_back({.expression = expression,
                          .id = {},
                          .refusal = {},
                          .due_ns = now_ns,
                          .used_ns = now_ns,
                          .keep_ns = kWantedNs});
    return std::nullopt;
  }
  known->used_ns = now_ns;
  if (known->is_known) return known->id;
  if (known->refusal) return std::unexpected(*known->refusal);
  return std::nullopt;
}

void Session::lost_address(const Id& id, std::uint64_t now_ns) {
  const auto lost = std::ranges::find_if(
      addresses_, [&](const Address& address) { return address.is_known && address.id == id; });
  if (lost == addresses_.end() || now_ns < lost->asked_ns + kNsPerSecond) return;
  lost->due_ns = std::min(lost->due_ns, now_ns);
}

void Session::renew_addresses(std::uint64_t now_ns) {
  for (Address& address : addresses_)
    if (!address.refusal) address.due_ns = std::min(address.due_ns, now_ns);
}

void Session::take_address(std::uint32_t sequence, const ResolveReply& reply,
                           std::uint64_t now_ns) {
  const auto asked = std::ranges::find_if(addresses_, [&](const Address& address) {
    return !address.is_answered && address.sequence == sequence;
  });
  if (asked == addresses_.end()) return;
  asked->is_answered = true;
  if (reply.status == std::to_underlying(agent::Refusal::kNotReady) && !reply.address) {
    asked->due_ns = now_ns + kNsPerSecond / 10;  // the tenant has asked for too many at once
    return;
  }
  if (!reply.is_ok() || !reply.address) {
    asked->is_known = false;
    asked->refusal = reply.error();
    asked->due_ns = now_ns + kRefusedNs;
    return;
  }
  asked->id = *reply.address;
  asked->is_known = true;
  asked->keep_ns = reply.lease_s * kNsPerSecond;
  asked->due_ns = reply.lease_s == 0 ? UINT64_MAX : now_ns + asked->keep_ns / 3;
}

}  // namespace sluice::agentlib
