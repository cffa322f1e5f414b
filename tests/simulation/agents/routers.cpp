#include "tests/simulation/agents/routers.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "sdk/core/driver/report_writer.hpp"
#include "sluice/agent/refusal.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/wire/heartbeat.hpp"
#include "sluice/wire/terms.hpp"
#include "tests/support/datagram_digest.hpp"

namespace sluice::agentlib::fleet {
namespace {

constexpr std::uint64_t kLeaseS = 9;
constexpr std::uint32_t kReportS = 1;
constexpr std::uint64_t kDeadAfterNs = 120 * kNsPerMs;
constexpr std::uint64_t kHoldNs = 200 * kNsPerMs;  // of a message to an unknown agent
constexpr std::uint64_t kDiskNs = 3 * kNsPerMs;    // until a registration is answered
constexpr std::uint64_t kClocksApartNs = 30 * kNsPerSecond;

Id id_of_router(std::size_t router) {
  return Id{{0xee, static_cast<std::uint8_t>(router)}};
}

struct Registration {
  std::vector<Id> capabilities;
  bool is_standby = false;
  std::uint64_t incarnation = 0;
};

Registration registration_in(Bytes payload) {
  Registration found;
  ProtobufReader request({reinterpret_cast<const char*>(payload.data()), payload.size()});
  while (const auto part = request.next()) {
    if (part->number != 1) continue;
    ProtobufReader body(part->bytes);
    while (const auto field = body.next()) {
      if (field->number == 2) found.capabilities.push_back(id_of_name(field->bytes));
      if (field->number == 5) found.is_standby = field->value != 0;
      if (field->number == 6) found.incarnation = field->value;
    }
  }
  return found;
}

// Adds up every second varint.
std::uint64_t sum_of_pairs(std::string_view bytes) {
  std::uint64_t sum = 0;
  unsigned shift = 0;
  bool is_count = false;
  for (const char one : bytes) {
    const auto byte = static_cast<std::uint8_t>(one);
    if (is_count) sum += std::uint64_t{byte & 0x7fU} << shift;
    shift = byte < 0x80 ? 0 : shift + 7;
    if (shift == 0) is_count = !is_count;
  }
  return sum;
}

}  // namespace

void Routers::set_up(std::size_t router, bool is_up) {
  died_ns_[router] = is_up ? 0 : agenda_.now_ns();
}

// Where the routers send an agent's messages; nullptr: nowhere.
const Routers::Place* Routers::place_of(const Agent& agent) const {
  for (const Place* place : {&agent.first, &agent.standby}) {
    const bool seems_up =
        is_up(place->router) || agenda_.now_ns() < died_ns_[place->router] + kDeadAfterNs;
    if (is_valid(*place) && seems_up) return place;
  }
  return nullptr;
}

std::optional<std::size_t> Routers::first_router(const Id& id) const {
  const auto agent = agents_.find(id);
  if (agent == agents_.end() || !is_valid(agent->second.first)) return std::nullopt;
  return agent->second.first.router;
}

std::vector<Id> Routers::members(const Id& capability) const {
  std::vector<Id> found;
  for (const auto& [id, agent] : agents_) {
    if (place_of(agent) != nullptr && std::ranges::count(agent.capabilities, capability) != 0)
      found.push_back(id);
  }
  return found;
}

// Rendezvous hashing: a key moves only if its member leaves, or to one that joins.
std::optional<Id> Routers::owner(std::uint64_t key) const {
  static const Id by_key = id_of_name(kByKey);
  const std::vector<Id> all = members(by_key);
  if (all.empty()) return std::nullopt;
  return std::ranges::max(all, {}, [key](const Id& id) {
    const std::uint64_t mixed = (key ^ load<std::uint64_t>(id.bytes.data())) * 0x9e3779b97f4a7c15;
    return (mixed ^ mixed >> 32) * 0xbf58476d1ce4e5b9;
  });
}

bool Routers::is_over_rate() {
  if (!rate_) return false;
  const std::uint64_t ns = agenda_.now_ns() - std::exchange(filled_ns_, agenda_.now_ns());
  tokens_ = std::min(*rate_ / 10, tokens_ + *rate_ * static_cast<double>(ns) / 1e9);
  if (tokens_ < 1) return true;
  --tokens_;
  return false;
}

void Routers::take(std::size_t router, Address from, const std::string& datagram) {
  DatagramDigest::add(datagram, agenda_.now_ns());
  const auto message = parse(std::as_bytes(std::span(datagram)));
  if (!is_up(router) || !message) return;
  const Arrival in{router, from, *message};
  const Envelope& envelope = message->envelope;
  const auto type = static_cast<MessageType>(envelope.type);
  if (!has_control_plane && (type == MessageType::kRegister || type == MessageType::kResolve))
    return;
  if (type == MessageType::kRegister || type == MessageType::kUnregister) return take_request(in);
  if (type == MessageType::kLoad) return;
  if (is_report(envelope)) return take_report(in);
  if (type == MessageType::kResolve) {
    Envelope reply = envelope;
    reply.type = std::to_underlying(MessageType::kResolveReply);
    const std::uint64_t now_s = (epoch_ns + agenda_.now_ns()) / kNsPerSecond;
    return answer(in, reply, vouching.answer(datagram.substr(kEnvelopeBytes), now_s), 0);
  }
  const auto sender = agents_.find(envelope.source);
  const Place* place = sender == agents_.end() ? nullptr : place_of(sender->second);
  if (place == nullptr || place->router != router || place->address != from) {
    return notify(in, NoticeReason::kSourceDenied);
  }
  if (is_over_rate()) return notify(in, NoticeReason::kRateLimited);
  if (envelope.destination != id_of_router(router)) return forward(in, datagram);
  Envelope reply = envelope;
  reply.type = std::to_underlying(MessageType::kEchoReply);
  reply.sequence.set(1500 | terms::kNoRules | (rate_ ? 0 : terms::kNoRate));
  answer(in, reply, {}, 0);
}

void Routers::take_request(const Arrival& in) {
  Envelope reply = in.message.envelope;
  reply.type = std::to_underlying(MessageType::kRegisterReply);
  Agent& agent = agents_[reply.source];
  const std::uint64_t sent_ns = reply.timestamp_ns.get();
  const std::uint64_t here_ns = epoch_ns + agenda_.now_ns();
  reply.timestamp_ns.set(here_ns);
  const bool is_apart = std::max(sent_ns, here_ns) - std::min(sent_ns, here_ns) > kClocksApartNs;
  std::uint64_t& accepted_ns = agent.request_ns[in.router];
  if (is_apart || sent_ns <= accepted_ns) {
    std::string refusal = ProtobufWriter()
                              .number(1, std::to_underlying(agent::Refusal::kBadTime))
                              .bytes(2, is_apart ? "the clocks differ" : "an old request")
                              .take();
    if (!is_apart) {  // the field accepted_ns, a fixed64
      refusal += static_cast<char>(12 << 3 | 1);
      refusal.append(reinterpret_cast<const char*>(&accepted_ns), sizeof accepted_ns);
    }
    return answer(in, reply, refusal, 0);
  }
  accepted_ns = sent_ns;
  if (in.message.envelope.type == std::to_underlying(MessageType::kUnregister)) {
    for (Place* place : {&agent.first, &agent.standby})
      if (place->router == in.router) *place = {};
    return;
  }
  const Registration registration = registration_in(in.message.payload);
  Place& place = registration.is_standby ? agent.standby : agent.first;
  Place& other = registration.is_standby ? agent.first : agent.standby;
  if (!registration.is_standby && registration.capabilities.empty() && place.until_ns != 0 &&
      place.router != in.router) {
    ++reported.moves;
  }
  place = {in.router, in.from, agenda_.now_ns() + kLeaseS * kNsPerSecond};
  if (other.router == in.router) other = {};
  agent.capabilities = registration.capabilities;
  if (std::exchange(agent.incarnation, registration.incarnation) != registration.incarnation)
    agent.report = {};
  const Id id = id_of_router(in.router);
  std::string seen_from(16, '\xff');
  seen_from += {static_cast<char>(in.from >> 8), static_cast<char>(in.from)};
  answer(in, reply,
         ProtobufWriter()
             .number(3, kLeaseS)
             .number(4, kLeaseS / 3)
             .bytes(5, {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()})
             .number(8, registration.is_standby)
             .bytes(9, seen_from)
             .number(10, std::to_underlying(vouching.seal))
             .bytes(16, std::string(sizeof(Ticket), 't'))
             .number(19, kReportS)
             .take(),
         kDiskNs);
}

void Routers::take_report(const Arrival& in) {
  const Envelope& envelope = in.message.envelope;
  const auto reply = [&](HeartbeatState state) {
    answer(in, make_heartbeat_reply(envelope, {}, {.state = state, .wait_ms = kReportS * 1000}, 0),
           {}, 0);
  };
  Agent& agent = agents_[envelope.source];
  const Place& place = agent.first.router == in.router ? agent.first : agent.standby;
  if (!is_valid(place) || place.address != in.from) return reply(HeartbeatState::kRegister);
  reply(HeartbeatState::kReported);
  if (!is_later_report(envelope.message_type.get(), agent.report[in.router])) return;
  agent.report[in.router] = envelope.message_type.get();
  reported.numbers[envelope.source].insert(agent.report[in.router]);
  // The control plane's reader needs protobuf, which a build of only the agent library lacks.
  ProtobufReader rows(
      {reinterpret_cast<const char*>(in.message.payload.data()), in.message.payload.size()});
  while (const auto row = rows.next()) {
    for (ProtobufReader fields(row->bytes); const auto field = fields.next();) {
      if (field->number == report_field::kKind && field->value >= kCallKinds) break;
      if (field->number == report_field::kCalls) reported.calls += field->value;
      if (field->number == report_field::kFailed) reported.failed += sum_of_pairs(field->bytes);
      if (field->number == report_field::kTaken) reported.timed += sum_of_pairs(field->bytes);
    }
  }
  EXPECT_FALSE(rows.is_damaged());
}

void Routers::forward(const Arrival& in, const std::string& datagram) {
  static const Id by_key = id_of_name(kByKey);
  const Envelope& envelope = in.message.envelope;
  std::vector<Id> to{envelope.destination};
  if ((envelope.flags & message_flag::kCapability) != 0) {
    to = members(envelope.destination);
    if (to.empty()) return notify(in, NoticeReason::kUnknownDestination, kHoldNs);
    if (envelope.destination == by_key) {
      to = {owner(envelope.routing_key.get()).value_or(Id{})};
    } else if ((envelope.flags & message_flag::kAllMembers) == 0) {
      to = {to[turn_++ % to.size()]};
    }
  }
  for (const Id& id : to) {
    const auto agent = agents_.find(id);
    if (agent == agents_.end() || !is_valid(agent->second.first)) {
      if (agent == agents_.end() || !is_valid(agent->second.standby))
        return notify(in, NoticeReason::kUnknownDestination, kHoldNs);
    }
    const Place* place = place_of(agent->second);
    if (place == nullptr) return notify(in, NoticeReason::kUnreachable);
    if (is_up(place->router)) deliver(place->router, place->address, datagram);
  }
}

void Routers::notify(const Arrival& in, NoticeReason reason, std::uint64_t after_ns) {
  const Envelope& about = in.message.envelope;
  if ((about.flags & message_flag::kNotify) == 0) return;
  Envelope notice = about;
  notice.type = std::to_underlying(MessageType::kNotice);
  notice.reason = std::to_underlying(reason);
  answer(in, notice, {reinterpret_cast<const char*>(&about), sizeof about}, after_ns);
}

void Routers::answer(const Arrival& in, Envelope envelope, const std::string& payload,
                     std::uint64_t after_ns) {
  envelope.destination = in.message.envelope.source;
  envelope.source = id_of_router(in.router);
  envelope.version_and_length = kVersionAndLength;
  envelope.flags = 0;
  envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
  std::string datagram(reinterpret_cast<const char*>(&envelope), sizeof envelope);
  agenda_.after(after_ns, [this, router = in.router, to = in.from, bytes = datagram + payload] {
    if (is_up(router)) deliver(router, to, bytes);
  });
}

}  // namespace sluice::agentlib::fleet
