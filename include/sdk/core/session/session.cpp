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
  responses_.renumber(list);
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
      credential_.poll(now.steady_ns, now.epoch_ns / kNsPerSecond)) {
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
  responses_.asked(due->router);
  if (const auto ticket = tickets_.send(due->router, due->standby, ++sequence_, now.steady_ns)) {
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
  responses_.asked(copy->router());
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
  const bool may_ask = !registers_ || (is_registered() && !selection_.registers_elsewhere());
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
    if (!responses_.was_asked(router)) continue;
    requests.push_back({router, signed_request(MessageType::kUnregister, {}, ++sequence_, now)});
  }
  return requests;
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
