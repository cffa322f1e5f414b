#include "dataplane/loadtest/living_agents.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "dataplane/loadtest/sample_report.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/loadtest/packet.hpp"

namespace sluice::loadtest {
namespace {

constexpr std::uint32_t kMostUnanswered = 500;
constexpr std::uint32_t kAnswerMs = 500;
constexpr std::uint32_t kBusyPauseMs = 2;
constexpr std::uint32_t kSignedFirstEvery = 8;  // frames
constexpr std::uint32_t kServices = 1000;
constexpr std::uint32_t kCalledCapabilities = 100;
constexpr double kLongestCatchUpS = 0.5;  // after this program has not run for a while
constexpr std::uint32_t kNobody = UINT32_MAX;

// Fields of sluice/agent/agent.proto.
enum : std::uint8_t { kBody = 1, kMac = 2 };
enum : std::uint8_t {
  kName = 1,
  kOffer = 2,
  kWantedLease = 3,
  kRouter = 4,
  kIncarnation = 6,
  kReports = 8
};
enum : std::uint8_t {
  kStatus = 1,
  kReason = 2,
  kLease = 3,
  kHeartbeat = 4,
  kTicket = 14,
  kTicketSeconds = 15,
  kReportTicket = 16,
  kReportSeconds = 19
};

template <class T>
std::string_view text_of(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

}  // namespace

LivingAgents::LivingAgents(LivingOptions options, Places places)
    : options_(std::move(options)), places_(std::move(places)), key_(options_.key) {
  hosts_.reserve(places_.hosts());
  for (std::uint32_t host = 0; host < places_.hosts(); ++host)
    hosts_.push_back(places_.at(host).address);
}

std::string LivingAgents::name_of(std::uint32_t number) const {
  return fmt::format("load/test{}/service{}/{}", options_.link.tenant, number % kServices, number);
}

// ---- orders ------------------------------------------------------------------------------------

bool LivingAgents::start(std::uint32_t agents, bool at_once) {
  if (agents_.size() + agents > std::min<std::uint64_t>(places_.capacity(), kNobody)) return false;
  for (std::uint32_t i = 0; i < agents; ++i) {
    (at_once ? urgent_ : paced_).push_back(static_cast<std::uint32_t>(agents_.size()));
    agents_.emplace_back().paced = !at_once;
  }
  counts_.agents = agents_.size();
  return true;
}

void LivingAgents::kill(std::uint32_t agents) {
  dead_ = static_cast<std::uint32_t>(std::min(agents_.size(), std::size_t{dead_} + agents));
}

void LivingAgents::sign(std::uint32_t agents) {
  for (std::uint32_t number = dead_; number < agents_.size() && agents > 0; ++number) {
    if (agents_[number].step != Step::kIdle) continue;
    want_signed(number);
    agents_[number].plain = true;
    --agents;
  }
}

void LivingAgents::send_messages(double per_second) {
  messages_per_second_ = per_second;
  talkers_ = static_cast<std::uint32_t>(agents_.size());
}

void LivingAgents::report_calls(std::uint32_t agents) {
  const auto before = static_cast<std::uint32_t>(callers_.size());
  callers_.resize(std::min<std::size_t>(agents, agents_.size()));
  for (std::uint32_t number = before; number < callers_.size(); ++number)
    want_signed(number);
}

void LivingAgents::set_time(std::uint64_t monotonic_ns, std::uint64_t realtime_ns) {
  if (began_ns_ == 0) began_ns_ = now_ns_ = monotonic_ns;
  const double passed_s = static_cast<double>(monotonic_ns - now_ns_) / kNsPerSecond;
  now_ns_ = monotonic_ns;
  now_ms_ = static_cast<std::uint32_t>((now_ns_ - began_ns_) / kNsPerMs);
  realtime_ns_ = realtime_ns;
  const auto add = [passed_s](double& due, double per_second) {
    due = std::min(due + per_second * passed_s, 1 + per_second * kLongestCatchUpS);
  };
  if (const double period_s = heartbeat_s_ / 100.0 * period_percent_; period_s > 0)
    add(beats_due_, static_cast<double>(agents_.size()) / period_s);
  add(messages_due_, messages_per_second_);
  if (report_s_ != 0) add(reports_due_, static_cast<double>(callers_.size()) / report_s_);
  repeat_unanswered();
}

// ---- signed registrations ----------------------------------------------------------------------

// These go before the agents that have not begun yet.
void LivingAgents::want_signed(std::uint32_t number) {
  Agent& agent = agents_[number];
  if (agent.step != Step::kIdle) return;
  agent.step = Step::kWaiting;
  agent.paced = true;
  agent.tries = 0;
  paced_.push_front(number);
}

void LivingAgents::end_sent(Agent& agent, Step next) {
  if (agent.step == Step::kSent && agent.paced) --unanswered_;
  agent.step = next;
}

void LivingAgents::repeat(std::uint32_t number, std::uint32_t wait_ms) {
  if (agents_[number].step != Step::kSent) return;
  end_sent(agents_[number], Step::kWaiting);
  later_.emplace(now_ms_ + wait_ms, number);
}

void LivingAgents::repeat_unanswered() {
  for (; !sent_.empty() && sent_.front().first + kAnswerMs <= now_ms_; sent_.pop_front()) {
    const auto [sent_ms, number] = sent_.front();
    const Agent& agent = agents_[number];
    if (agent.step != Step::kSent || agent.sign_ms != sent_ms) continue;
    repeat(number, agent.paced ? 0 : below(kAnswerMs << std::min<unsigned>(agent.tries, 4)));
  }
  for (; !later_.empty() && later_.top().first <= now_ms_; later_.pop()) {
    const std::uint32_t number = later_.top().second;
    (agents_[number].paced ? paced_ : urgent_).push_front(number);
  }
}

std::size_t LivingAgents::write_signed(std::uint8_t* frame) {
  const bool may_pace = unanswered_ < kMostUnanswered && now_ms_ >= paused_until_ms_;
  for (;;) {
    auto& queue = may_pace && !paced_.empty() ? paced_ : urgent_;
    if (queue.empty()) return 0;
    const std::uint32_t number = queue.front();
    queue.pop_front();
    Agent& agent = agents_[number];
    if (number < dead_ || agent.step != Step::kWaiting) continue;
    agent.step = Step::kSent;
    agent.sign_ms = now_ms_;
    if (agent.tries < UINT8_MAX) ++agent.tries;
    if (agent.paced) ++unanswered_;
    sent_.emplace_back(now_ms_, number);
    ++counts_.signed_sent;
    return write_registration(frame, number);
  }
}

std::size_t LivingAgents::write_registration(std::uint8_t* frame, std::uint32_t number) {
  Agent& agent = agents_[number];
  const std::string name = name_of(number);
  if (agent.id.is_nil()) agent.id = id_of_name(name);
  ProtobufWriter fields;
  fields.bytes(kName, name);
  if (options_.capabilities != 0)
    fields.bytes(kOffer, fmt::format("skill/{}", number % options_.capabilities));
  fields.number(kWantedLease, options_.lease_s).number(kReports, number < callers_.size());
  fields.bytes(kRouter, text_of(places_.subnets().front().router().bytes));
  const std::string body = fields.fixed64(kIncarnation, began_ns_ + number).take();

  MessageSpec spec{};
  spec.source = agent.id;
  spec.shape = Shape::kHeartbeat;
  spec.sequence = number + 1;
  Envelope envelope = envelope_of(options_.link, spec, 0);
  if (!options_.signed_only && !agent.plain) envelope.message_type.set(kKnowsHeartbeats);
  envelope.timestamp_ns.set(realtime_ns_);
  ProtobufWriter proof;
  proof.bytes(kBody, body);
  if (!options_.key.empty())
    proof.bytes(kMac, text_of(mac_of_request(token_of_sender(key_, envelope), envelope, body)));
  const std::string payload = proof.take();
  envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
  return write_from(frame, number, envelope, payload);
}

// ---- other frames ------------------------------------------------------------------------------

std::size_t LivingAgents::write_heartbeat(std::uint8_t* frame) {
  while (beats_due_ >= 1) {
    --beats_due_;
    const std::uint32_t number = next_beat_;
    next_beat_ = number + 1 < agents_.size() ? number + 1 : 0;
    Agent& agent = agents_[number];
    if (number < dead_ || !agent.registered) continue;
    if (now_ms_ - agent.answered_ms > lease_s_ * 1000) {
      ++counts_.late;
      agent.answered_ms = now_ms_;
    }
    if (agent.ticket.is_nil() || agent.tries >= 2 || now_ms_ >= agent.sign_ms) want_signed(number);
    if (agent.ticket.is_nil()) continue;
    if (agent.step == Step::kIdle) ++agent.tries;
    ++counts_.short_sent;
    return write_from(frame, number,
                      make_heartbeat(agent.id, options_.link.tenant, agent.ticket, number + 1), {});
  }
  return 0;
}

std::size_t LivingAgents::write_report(std::uint8_t* frame) {
  while (reports_due_ >= 1 && !callers_.empty()) {
    --reports_due_;
    const auto number = static_cast<std::uint32_t>(next_report_ % callers_.size());
    next_report_ = number + 1;
    Caller& caller = callers_[number];
    if (number < dead_ || caller.ticket.is_nil()) continue;
    caller.number = static_cast<std::uint16_t>(caller.number % kReportNumbers + 1);
    const std::uint32_t capability = number % kCalledCapabilities;
    std::array<Id, 3> members;
    for (std::size_t i = 0; i < members.size(); ++i)
      members[i] = agents_[(capability + i * kCalledCapabilities) % agents_.size()].id;
    const std::string payload =
        sample_report(fmt::format("skill/{}", capability), members, random_());
    ++counts_.reports_sent;
    const ReportHead head{number + 1, caller.number, report_s_, payload.size()};
    return write_from(frame, number,
                      make_report(agents_[number].id, options_.link.tenant, caller.ticket, head),
                      payload);
  }
  return 0;
}

std::size_t LivingAgents::write_message(std::uint8_t* frame) {
  while (messages_due_ >= 1 && dead_ < talkers_) {
    --messages_due_;
    const std::uint32_t from = dead_ + below(talkers_ - dead_);
    const std::uint32_t to = dead_ + below(talkers_ - dead_);
    if (!agents_[from].registered || !agents_[to].registered) continue;
    MessageSpec spec{};
    spec.source = agents_[from].id;
    spec.destination = agents_[to].id;
    ++counts_.messages_sent;
    return write_from(frame, from, envelope_of(options_.link, spec, 0), {});
  }
  return 0;
}

std::size_t LivingAgents::write_from(std::uint8_t* frame, std::uint32_t number,
                                     const Envelope& envelope, std::string_view payload) const {
  const auto hosts = static_cast<std::uint32_t>(hosts_.size());
  MessageSpec spec{};
  spec.from = {hosts_[number % hosts],
               static_cast<std::uint16_t>(Places::kFirstAgentPort + number / hosts)};
  spec.router = places_.subnets().front().router();
  const bool v4 = spec.router.is_v4();
  const Link& link = options_.link;
  const Offsets at{spec.router.family(),
                   write_ethernet(frame, link, link.port_mac, spec.from.address,
                                  v4 ? kEtherTypeIpv4 : kEtherTypeIpv6)};
  const auto udp_bytes =
      static_cast<std::uint16_t>(sizeof(UdpHeader) + kEnvelopeBytes + payload.size());
  write_ip(frame + at.ip, spec, udp_bytes);
  store(frame + at.udp(), UdpHeader{Big16(spec.from.port), Big16(link.message_port),
                                    Big16(udp_bytes), Big16(std::uint16_t{0})});
  store(frame + at.envelope(), envelope);
  std::ranges::copy(payload, frame + at.envelope() + kEnvelopeBytes);
  set_udp_checksum(frame, at);
  return at.udp() + udp_bytes;
}

std::size_t LivingAgents::write(std::uint8_t* frame) {
  if (const std::size_t bytes = write_message(frame); bytes != 0) return bytes;
  // Registrations go on even if the port takes fewer frames than heartbeats are due.
  if (++frames_ % kSignedFirstEvery == 0) {
    if (const std::size_t bytes = write_signed(frame); bytes != 0) return bytes;
  }
  if (const std::size_t bytes = write_heartbeat(frame); bytes != 0) return bytes;
  if (const std::size_t bytes = write_report(frame); bytes != 0) return bytes;
  return write_signed(frame);
}

// ---- answers -----------------------------------------------------------------------------------

std::uint32_t LivingAgents::number_at(const Endpoint& endpoint) const {
  const auto host =
      std::ranges::lower_bound(hosts_, endpoint.address.v4_part().get(), {},
                               [](const IpAddress& of) { return of.v4_part().get(); });
  if (host == hosts_.end() || endpoint.port < Places::kFirstAgentPort) return kNobody;
  const std::size_t turn = endpoint.port - std::size_t{Places::kFirstAgentPort};
  const auto number = turn * hosts_.size() + static_cast<std::size_t>(host - hosts_.begin());
  return static_cast<std::uint32_t>(std::min<std::size_t>(number, kNobody));
}

void LivingAgents::read(const std::uint8_t* frame, std::size_t bytes) {
  const auto at = find_message(frame, bytes);
  if (!at) return;
  const auto envelope = load<Envelope>(frame + at->envelope());
  const auto type = static_cast<MessageType>(envelope.type);
  const bool names_agent = type != MessageType::kData && envelope.sequence.get() != 0;
  const std::uint32_t number =
      names_agent ? envelope.sequence.get() - 1 : number_at(destination_of(frame, *at));
  if (number >= agents_.size() || agents_[number].id != envelope.destination) return;
  if (type == MessageType::kData) {
    ++counts_.messages_received;
  } else if (type == MessageType::kHeartbeatReply) {
    read_short_reply(number, read_heartbeat_reply(envelope));
  } else if (type == MessageType::kRegisterReply) {
    const std::size_t begin = at->envelope() + kEnvelopeBytes;
    const std::size_t length = std::min<std::size_t>(envelope.payload_length.get(), bytes - begin);
    read_register_reply(number, {reinterpret_cast<const char*>(frame + begin), length});
  }
}

void LivingAgents::read_register_reply(std::uint32_t number, std::string_view payload) {
  Agent& agent = agents_[number];
  bool refused = false;
  Ticket ticket;
  std::uint32_t ticket_ms = 0;
  ProtobufReader reader(payload);
  while (const auto field = reader.next()) {
    const auto seconds =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(field->value, 1'000'000));
    if (field->number == kStatus) refused = field->value != 0;
    if (field->number == kReason) last_refusal_ = field->bytes;
    if (field->number == kLease) lease_s_ = seconds;
    if (field->number == kHeartbeat) heartbeat_s_ = seconds;
    if (field->number == kTicketSeconds) ticket_ms = seconds * 1000;
    if (field->number == kTicket && field->bytes.size() == sizeof ticket)
      ticket = load<Ticket>(field->bytes.data());
    if (field->number == kReportSeconds) report_s_ = seconds;
    if (field->number == kReportTicket && field->bytes.size() == sizeof ticket &&
        number < callers_.size()) {
      if (callers_[number].ticket.is_nil()) ++counts_.callers;
      callers_[number].ticket = load<Ticket>(field->bytes.data());
    }
  }
  agent.ticket = ticket;
  if (refused) {
    ++counts_.refused;
    paused_until_ms_ = now_ms_ + kAnswerMs;
    return repeat(number, 1000 + below(1000));
  }
  ++counts_.accepted;
  if (!agent.registered) ++counts_.registered;
  end_sent(agent, Step::kIdle);
  agent.registered = true;
  agent.plain = false;
  agent.tries = 0;
  agent.answered_ms = now_ms_;
  agent.sign_ms = now_ms_ + ticket_ms / 2 + below(ticket_ms / 10 * 4 + 1);
}

void LivingAgents::read_short_reply(std::uint32_t number, const HeartbeatReply& reply) {
  Agent& agent = agents_[number];
  if (reply.state == HeartbeatState::kReported) {
    ++counts_.reported;
    report_s_ = reply.wait_ms / 1000;
    return;
  }
  if (reply.state == HeartbeatState::kBusy) {
    ++counts_.busy;
    if (agent.paced) paused_until_ms_ = now_ms_ + kBusyPauseMs;
    return repeat(number, reply.wait_ms);
  }
  if (reply.state == HeartbeatState::kRegister) {
    ++counts_.unknown;
    agent.ticket = {};
    return want_signed(number);
  }
  ++(reply.state == HeartbeatState::kRenewed ? counts_.renewed : counts_.without_control);
  agent.answered_ms = now_ms_;
  if (agent.step != Step::kIdle) return;
  agent.tries = 0;
  if (reply.wait_ms != 0 && agent.sign_ms >= now_ms_ + reply.wait_ms)
    agent.sign_ms = now_ms_ + below(reply.wait_ms / 10 * 9 + 1);
}

}  // namespace sluice::loadtest
