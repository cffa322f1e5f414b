// A gateway's pool of agents behind a router in memory, and clients of its WebSocket that note what
// they get. The router registers every agent whose pass it is not told to refuse, and passes
// messages on by id or capability. Time passes only when the test says so. One thread.
#pragma once

#include <array>
#include <cstdlib>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/gateway/websocket/frames.hpp"
#include "sluice/agent/refusal.hpp"
#include "sluice/base/names.hpp"
#include "sluice/wire/heartbeat.hpp"
#include "sluice/wire/subscribers.hpp"
#include "tests/support/vouching.hpp"

namespace sluice::gateway::toy {

// At a round time the low bits of an incarnation would be 0, which means none.
inline constexpr std::uint32_t kNowS = 1'800'000'001;

inline std::string pass_of(std::uint64_t id, std::vector<std::string> call = {},
                           std::uint32_t lasts_s = 3600,
                           std::vector<std::string> offer = {"web/**"}) {
  return agent::make_pass(std::array<std::uint8_t, 16>{}, {.tenant = 1,
                                                           .service = "a/b/c",
                                                           .id = id,
                                                           .issued_s = kNowS,
                                                           .expires_s = kNowS + lasts_s,
                                                           .offer = std::move(offer),
                                                           .call = std::move(call)})
      .value_or("");
}

class World final : public RouterConnection {
 public:
  explicit World(PortRange range = {}) : services(limits, clock, *this, range) {}
  virtual ~World() = default;

  bool is_lost() const override { return is_away; }
  Endpoint router() const override { return {{}, kDefaultMessagePort}; }
  std::uint32_t datagram_bytes() const override { return 1472; }
  void send(std::uint16_t port, std::span<const agentlib::Datagram> datagrams) override {
    for (const agentlib::Datagram& one : datagrams) {
      std::string bytes(reinterpret_cast<const char*>(&one.head), one.head_bytes);
      bytes.append(reinterpret_cast<const char*>(one.body.data()), one.body.size());
      on_way_.emplace_back(port, std::move(bytes));
    }
  }

  bool has_datagrams() const noexcept { return !on_way_.empty(); }
  void deliver() {
    for (const auto& [port, bytes] : std::exchange(on_way_, {}))
      if (!is_away) route(port, bytes);
  }
  // Does all that needs no time.
  void settle() {
    int rounds = 0;
    for (pool.work(); has_datagrams(); pool.work()) {
      if (++rounds == 100'000) std::abort();  // two agents keep each other busy without end
      deliver();
    }
  }
  void pass(std::uint64_t ms) {
    settle();
    for (const std::uint64_t end = clock.now_ns() + ms * kNsPerMs; clock.now_ns() < end; settle())
      clock.pass(std::clamp(clock.next_ns(), clock.now_ns() + 1, end) - clock.now_ns());
  }
  std::uint64_t refused(Refusal refusal) {
    return pool.counters().refused[static_cast<std::size_t>(refusal)];
  }

  config::Gateway settings;
  config::GatewayLimits& limits = settings.limits;
  Clock clock{1000 * kNsPerSecond, kNowS* kNsPerSecond};
  std::set<std::uint64_t> bad_passes;
  std::set<Id> revoked_agents;
  bool answers = true;     // its control plane
  bool knows_all = false;  // it answers lookups, and tells of unknown destinations
  bool confirms = true;    // false: it registers agents without a reply
  bool is_away = false;
  bool takes_reports = false;
  bool merges_stand_ins = false;
  Id subscriber;   // If this is set, lookups find this agent for every record.
  Id unreachable;  // Messages to this agent are treated as if it were not registered.
  // If this is set, agents encrypt their calls, and their passes must come from this object.
  std::optional<test::Vouching> vouching;
  int reports_to_lose = 0;
  std::vector<std::string> reports;  // of calls
  std::size_t registrations = 0;
  std::size_t traced = 0;             // messages with that flag
  std::map<Id, std::uint16_t> ports;  // of agents and capabilities

 private:
  static std::vector<std::string_view> fields(std::string_view message, std::uint64_t number) {
    std::vector<std::string_view> found;
    ProtobufReader reader(message);
    while (const auto field = reader.next())
      if (field->number == number) found.push_back(field->bytes);
    return found;
  }

  static bool asks_for_trust(std::string_view resolve) { return !fields(resolve, 22).empty(); }

  void route(std::uint16_t from, std::string_view bytes) {
    auto envelope = load<Envelope>(bytes.data());
    const auto type = static_cast<MessageType>(envelope.type);
    const std::string_view payload = bytes.substr(kEnvelopeBytes);
    if (type == MessageType::kData) {
      if ((envelope.flags & message_flag::kTrace) != 0) ++traced;
      if (const auto to = ports.find(envelope.destination);
          to != ports.end() && to->first != unreachable)
        return pool.take(to->second, std::as_bytes(std::span(bytes)));
      if (!knows_all || (envelope.flags & message_flag::kNotify) == 0) return;
      envelope.reason = std::to_underlying(NoticeReason::kUnknownDestination);
      envelope.destination = std::exchange(envelope.source, {});
      envelope.flags = 0;
      return answer(from, envelope, MessageType::kNotice, bytes.substr(0, kEnvelopeBytes));
    }
    if (!answers) return;
    if (is_report(envelope)) return take_report(from, envelope, payload);
    if (type == MessageType::kResolve && vouching && asks_for_trust(fields(payload, 1).at(0))) {
      return answer(from, envelope, MessageType::kResolveReply,
                    vouching->answer(payload, clock.epoch_ns() / kNsPerSecond));
    }
    if (type == MessageType::kResolve && knows_all)
      answer(from, envelope, MessageType::kResolveReply, look_up(fields(payload, 1).at(0)));
    if (type != MessageType::kRegister && type != MessageType::kUnregister) return;
    std::erase_if(ports, [&](const auto& one) { return one.second == from; });
    std::erase_if(offered_, [&](const auto& one) { return one.second == from; });
    if (type != MessageType::kRegister) return;
    const std::string reply = enrol(from, envelope.source, payload);
    if (confirms) answer(from, envelope, MessageType::kRegisterReply, reply);
  }

  void take_report(std::uint16_t from, const Envelope& envelope, std::string_view payload) {
    const auto agent = ports.find(envelope.source);
    if (agent == ports.end() || agent->second != from || --reports_to_lose >= 0) return;
    reports.emplace_back(payload);
    answer(from, make_heartbeat_reply(envelope, {}, {HeartbeatState::kReported, false, 5000}, 0),
           MessageType::kHeartbeatReply, {});
  }

  std::string enrol(std::uint16_t from, const Id& id, std::string_view request) {
    ++registrations;
    ProtobufWriter reply;
    const auto claims = agent::read_claims(fields(request, 3).at(0));
    if (!claims || bad_passes.contains(claims->id) || revoked_agents.contains(id)) {
      reply.number(1, std::to_underlying(agent::Refusal::kBadToken)).bytes(2, "no").number(17, 1);
      return reply.take();
    }
    ports[id] = from;
    for (const std::string_view capability : fields(fields(request, 1).at(0), 2))
      ports[id_of_name(capability)] = offered_[std::string(capability)] = from;
    if (takes_reports) reply.bytes(16, std::string(sizeof(Ticket), 't')).number(19, 5);
    if (vouching) reply.number(10, std::to_underlying(vouching->seal));
    if (merges_stand_ins) reply.number(27, 1);
    return reply.number(4, 10).take();
  }

  // The numbers are those of Resolve and ResolveReply in agent.proto. Each expression means the
  // first capability, and of a pattern only its beginning counts.
  std::string look_up(std::string_view resolve) const {
    ProtobufWriter reply;
    for (const std::string_view query : fields(resolve, 21)) {
      const std::string_view pattern = fields(query, 1).at(0);
      ProtobufWriter page;
      for (const auto& [name, port] : offered_) {
        if (name.starts_with(pattern.substr(0, pattern.find('*'))))
          page.bytes(1, ProtobufWriter().bytes(1, name).number(2, 1).take());
      }
      reply.bytes(21, page.take());
    }
    for (const std::string_view id : fields(resolve, 2)) {
      const auto known = ports.find(load<Id>(id.data()));
      ProtobufWriter member;
      for (const auto& [name, port] : offered_)
        if (known != ports.end() && known->second == port) member.bytes(5, name);
      reply.bytes(3, member.bytes(1, id).take());
    }
    if (!fields(resolve, 20).empty() && subscriber != Id{}) {
      const SubscriberMatch match{subscriber, Big64(UINT64_MAX), Big64(0), Big32(0), 1};
      const std::string_view matches(reinterpret_cast<const char*>(&match), sizeof match);
      reply.bytes(20, ProtobufWriter().bytes(5, matches).number(7, 1000).take());
    }
    if (!fields(resolve, 3).empty() && !offered_.empty()) {
      const Id id = id_of_name(offered_.begin()->first);
      reply.bytes(4, {reinterpret_cast<const char*>(&id), sizeof id}).number(5, 60);
    }
    return reply.take();
  }

  void answer(std::uint16_t to, Envelope envelope, MessageType type, std::string_view payload) {
    envelope.type = std::to_underlying(type);
    envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    std::string datagram(reinterpret_cast<const char*>(&envelope), sizeof envelope);
    pool.take(to, std::as_bytes(std::span(datagram += payload)));
  }

  std::map<std::string, std::uint16_t> offered_;
  std::deque<std::pair<std::uint16_t, std::string>> on_way_;

 public:
  Services services;
  AgentPool& pool = services.pool;
};

struct Got {
  Kind kind = Kind::kAlive;
  bool is_last = false;
  std::uint32_t call = 0;
  std::string json;
  std::string payload;
};

class Client final : public FrameSink {
 public:
  explicit Client(World& world, const IpAddress& from = {})
      : world_(world), frames(world.services, *this, from) {}
  virtual ~Client() = default;

  // Sends a frame, and lets the world settle.
  void say(Kind kind, std::uint32_t call, std::string_view json = {}, std::string_view payload = {},
           bool is_last = true) {
    frames.on_input();
    frames.take(frame_head(kind, is_last, call, json).append(payload), false, true);
    world_.settle();
  }
  void hello(const std::string& pass, const std::string& more = {}) {
    say(Kind::kHello, 1, R"({"pass":")" + pass + '"' + more + '}');
  }
  // The oldest frame that has come; without one, an alive.
  Got next() {
    if (got.empty()) return {};
    Got first = std::move(got.front());
    got.pop_front();
    return first;
  }

  void send(std::string_view head, std::string_view payload) override {
    const auto frame = read_frame(head);
    sends_well = sends_well && frame && !closed;
    if (!frame) return;
    alives += frame->kind == Kind::kAlive ? 1 : 0;
    if (frame->kind == Kind::kAlive) signals += head.substr(8);
    if (frame->kind == Kind::kAlive) return;
    got.push_back({frame->kind, frame->is_last, frame->call, std::string(head.substr(8)),
                   std::string(payload)});
  }
  void ping() override {
    ++pings;
    if (answers_pings) pong_.after(0);
  }
  bool is_host_responsive() const override { return has_responsive_host; }
  void close(CloseCode code) override { closed = code; }
  bool has_room() const override { return room; }
  void admit(const std::shared_ptr<Account>&, std::size_t) override {}

  std::deque<Got> got;
  int alives = 0;
  std::string signals;  // their JSON
  std::optional<CloseCode> closed;
  bool room = true;
  int pings = 0;
  bool answers_pings = true;
  bool has_responsive_host = false;
  bool sends_well = true;  // the gateway has sent only frames, and none after closing

 private:
  World& world_;
  Timer pong_{world_.clock, [this] { frames.on_input(); }};

 public:
  FrameClient frames;
};

}  // namespace sluice::gateway::toy
