#include "controlplane/registry/inband.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>

#include "agent.pb.h"
#include "config/process/log.hpp"
#include "controlplane/registry/drain_step.hpp"
#include "controlplane/registry/inband_request.hpp"
#include "controlplane/registry/registration_steps.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kSenders = 4096;
constexpr std::uint8_t kHopLimit = 64;

Time now() {
  return {monotonic_ns(), realtime_ns()};
}

agent::ReplyStatus status_of(const Error& error) {
  switch (error.code()) {
    case ErrorCode::kAlreadyExists:
      return agent::CONFLICT;
    case ErrorCode::kExhausted:
      return error.retryable() ? agent::NOT_READY : agent::LIMIT;
    case ErrorCode::kTimeout:
      return agent::BAD_TIME;
    case ErrorCode::kNotFound:
      return agent::NOT_FOUND;
    case ErrorCode::kPermissionDenied:
      return agent::BAD_TOKEN;
    case ErrorCode::kUnavailable:
      return agent::UNAVAILABLE;
    default:
      return agent::BAD_REQUEST;
  }
}

std::vector<RateLimit> limits_of(std::uint32_t per_second) {
  const RateLimit limit(per_second, kNsPerSecond / std::max(per_second, 1u));
  return std::vector<RateLimit>(kSenders, limit);
}

std::string_view as_text(const Id& id) {
  return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()};
}
std::string_view as_text(const IpAddress& address) {
  return {reinterpret_cast<const char*>(address.bytes.data()), address.bytes.size()};
}

void describe_inherited_drain(const Id& id, const std::string& name, InBand::Outcome& outcome) {
  if (outcome.log.empty())
    outcome.log = fmt::format("event=agent_restarted id={} name={}", to_string(id), name);
  outcome.log += " drain=inherited";
  outcome.warn = true;
}

}  // namespace

InBand::InBand(Parts parts, const SipKey& key, InBandOptions options)
    : registry_(parts.registry),
      tenants_(parts.tenants),
      key_(key),
      options_(std::move(options)),
      credentials_(registry_, tenants_, options_.require_token, std::move(parts.credentials)),
      addresses_(parts.addresses),
      selectors_(parts.selectors),
      renewals_(parts.renewals),
      is_available_(std::move(parts.is_available)),
      on_registered_(std::move(parts.on_registered)),
      replies_(std::move(parts.replies),
               [this](DelayedReplies::Reply reply, const Pending& pending, const Status& durable) {
                 Outcome settled = settle({.reply = std::move(reply), .pending = pending}, durable,
                                          durable ? Time{} : now());
                 log(settled);
                 return std::move(settled.reply);
               }),
      limits_(limits_of(options_.requests_per_second)) {
  steps_.push_back(
      std::make_unique<DrainStep>(registry_, [this](const Id& id, std::uint16_t tenant) {
        return others_ != nullptr && others_->is_drained(id, tenant);
      }));
  steps_.push_back(std::make_unique<SelectorStep>(selectors_, credentials_));
  steps_.push_back(std::make_unique<HeartbeatStep>(renewals_));
  steps_.push_back(std::make_unique<CallReportStep>(parts.reports, renewals_.policy()));
}

void InBand::join_cluster(OtherRouters& others, AgentFinder& finder) {
  others_ = &others;
  finder_ = &finder;
  steps_.push_back(std::make_unique<ClusterStep>(others, selectors_));
}

void InBand::set_request_limit(std::uint32_t per_second) {
  if (per_second == options_.requests_per_second) return;
  options_.requests_per_second = per_second;
  limits_ = limits_of(per_second);
}

bool InBand::allowed(const IpAddress& address, std::uint64_t now_ns) {
  return limits_[siphash24(key_, std::span(address.bytes)) % kSenders].allow(now_ns);
}

InBand::Outcome InBand::handle(const Endpoint& from, std::span<const std::uint8_t> message,
                               Time now, const IpAddress& to,
                               std::optional<OtherRouters::Answer> answer, std::uint32_t marks) {
  if (!answer) ++counters_.requests;
  const auto malformed = [this] {
    ++counters_.malformed;
    return Outcome{};
  };
  if (message.size() < kEnvelopeBytes) return malformed();
  Request request{load<Envelope>(message.data()), from, {}, {}, now, to, answer, marks};
  const Envelope& envelope = request.envelope;
  const std::size_t header = envelope.header_bytes();
  const std::size_t payload = envelope.payload_length.get();
  if (envelope.version() != kEnvelopeVersion || header < kEnvelopeBytes ||
      header + payload > message.size() || from.port == 0) {
    return malformed();
  }
  if (!answer && (marks & link::kFairlyMetered) == 0 && !allowed(from.address, now.monotonic_ns)) {
    ++counters_.rate_limited;
    return {};
  }
  // No reply can reach a host at this address (RFC 1122, 3.2.1.3).
  if (const auto why = why_no_host(from.address); !why.empty()) {
    ++counters_.refused;
    return {
        {},
        fmt::format("event=request_refused type={} id={} from={} reason=\"{} cannot be a sender\"",
                    to_string(request.type()), to_string(envelope.source), to_string(from), why),
        true};
  }
  // These are far away in memory, and arrive while the proof is checked.
  registry_.directory.prefetch(envelope.source);
  registry_.leases.prefetch(from);
  const auto parts = read_signed({reinterpret_cast<const char*>(message.data()) + header, payload});
  if (!parts) {
    return refuse(request, agent::BAD_REQUEST, "the payload is not a valid signed request");
  }
  const auto proof = credentials_.verify(envelope, *parts, now.realtime_ns, from.address);
  if (!proof) return refuse(request, proof.error());
  request.parts = *parts;
  request.proof = *proof;
  switch (request.type()) {
    case MessageType::kRegister:
      return do_register(request);
    case MessageType::kUnregister:
      return do_unregister(request);
    case MessageType::kResolve:
      return do_resolve(request);
    default:
      return malformed();
  }
}

InBand::Outcome InBand::refuse(const Request& request, const Denied& denied) {
  Outcome outcome = refuse(request, denied.status(), denied.why);
  outcome.log += fmt::format(" denial={}", to_string(denied.reason));
  return outcome;
}

// If a later request was accepted, says its time: a program whose clock was ahead, and which has
// restarted since, can then go on from there.
InBand::Outcome InBand::refuse(const Request& request, const Error& error) {
  if (error.code() != ErrorCode::kTimeout)
    return refuse(request, status_of(error), error.message());
  const Id& id = request.envelope.source;
  auto outcome =
      refuse(request, agent::BAD_TIME, error.message(), registry_.leases.last_request_ns(id));
  // The news of a move can overtake the agent's last requests, which is no sign of a wrong clock.
  if (others_ != nullptr && others_->is_handing_over(id)) outcome.log.clear();
  return outcome;
}

InBand::Outcome InBand::refuse(const Request& request, int status, const std::string& why,
                               std::uint64_t accepted_ns) {
  ++counters_.refused;
  Outcome outcome;
  if (request.reply_type() == MessageType::kResolveReply) {
    agent::ResolveReply reply;
    reply.set_status(static_cast<agent::ReplyStatus>(status));
    reply.set_message(why);
    reply.set_accepted_ns(accepted_ns);
    outcome.reply = reply_to(request, MessageType::kResolveReply, reply.SerializeAsString());
  } else {
    agent::RegisterReply reply;
    reply.set_status(static_cast<agent::ReplyStatus>(status));
    reply.set_message(why);
    reply.set_accepted_ns(accepted_ns);
    reply.set_leaving(is_out_of_service());
    reply.set_knows_passes(status == agent::BAD_TOKEN);
    reply.set_knows_long_lists(status == agent::BAD_REQUEST);
    outcome.reply = reply_to(request, MessageType::kRegisterReply, reply.SerializeAsString());
  }
  outcome.warn = true;
  outcome.log =
      fmt::format("event=request_refused type={} id={} tenant={} from={} status={} reason=\"{}\"",
                  to_string(request.type()), to_string(request.envelope.source),
                  request.envelope.tenant.get(), to_string(request.from),
                  agent::ReplyStatus_Name(static_cast<agent::ReplyStatus>(status)), why);
  return outcome;
}

InBand::Outcome InBand::do_register(const Request& request) {
  // This is kept, because a new message would allocate twice for each of its texts.
  thread_local agent::Register body;
  if (!request.read_body(body) ||
      (body.has_long_list() && body.long_list().digest().size() != sizeof(Id))) {
    return refuse(request, agent::BAD_REQUEST, "the request body is not a valid registration");
  }
  const agent::LongList& list = body.long_list();
  if (!list.part().empty()) {
    ++counters_.accepted;
    lists_.add(request.who(), list.digest(), list.offset(), list.part());
    return {};
  }
  std::vector<std::string> capabilities(body.capabilities().begin(), body.capabilities().end());
  auto listed = body.has_long_list() ? lists_.find(request.who(), list.digest()) : std::nullopt;
  if (listed) capabilities.swap(*listed);
  if (const auto denied = credentials_.check_register(request.proof, request.envelope.source,
                                                      body.name(), capabilities, body.seals())) {
    return refuse(request, *denied);
  }
  if (is_leaving() && registry_.agents().find(request.envelope.source) == kNoIndex) {
    return refuse(request, agent::UNAVAILABLE,
                  "this router is leaving the cluster; register with another router");
  }
  if (body.has_long_list() && !listed) return request_list(request, list.digest());
  // Standby registrations have no purpose without a cluster: there is no other router whose agents
  // this one could take over.
  const bool standby = body.standby() && others_ != nullptr;
  if (auto outcome = standby ? check_standby(request, body.router())
                             : check_other_routers(request, body.router())) {
    if (outcome->asks) outcome->asks->is_arriving = body.arriving();
    return *std::move(outcome);
  }
  return grant(request, body, capabilities, standby);
}

InBand::Outcome InBand::grant(const Request& request, const agent::Register& body,
                              std::span<const std::string> capabilities, bool standby) {
  // These are kept for the same reason as the body.
  thread_local std::string reply_bytes;
  thread_local agent::RegisterReply reply;
  const Requester who = request.who();
  RegistrationContext context{.envelope = request.envelope,
                              .body = body,
                              .proof = request.proof,
                              .who = who,
                              .marks = request.marks,
                              .now = request.now,
                              .lease = {.id = who.id,
                                        .name = body.name(),
                                        .tenant = who.tenant,
                                        .endpoint = who.endpoint,
                                        .capabilities = capabilities,
                                        .lease_s = body.lease_s(),
                                        .timestamp_ns = who.timestamp_ns,
                                        .standby = standby,
                                        .incarnation = body.incarnation(),
                                        .credential = request.proof.credential,
                                        .is_of_previous_key = request.proof.is_of_previous_key,
                                        .seals = body.seals() && request.proof.claims != nullptr,
                                        .is_from_other_router = request.answer.has_value()}};
  for (const auto& step : steps_)
    if (!step->prepare(context)) return {};
  context.lease.contact = registry_.contacts.number_of(request.to);
  const auto granted = registry_.leases.register_agent(context.lease, request.now);
  if (!granted) return refuse(request, granted.error());
  lists_.close(who);

  begin_reply(request, *granted, standby, reply);
  for (const auto& step : steps_)
    step->add_to_reply(context, *granted, reply);
  Outcome outcome;
  if (context.changes_selectors) {
    outcome.selectors =
        std::make_shared<SelectorRequest>(SelectorRequest{request, body.selectors(), {}});
  }
  reply.SerializeToString(&reply_bytes);
  outcome.reply = reply_to(request, MessageType::kRegisterReply, reply_bytes);
  if (granted->kept) {
    outcome.pending = Pending{request.envelope, request.from, granted->is_new};
  } else {
    ++counters_.accepted;
  }
  const bool has_restarted = body.incarnation() != 0 && !granted->same_program;
  const bool is_new = granted->fresh || granted->moved || granted->role || has_restarted;
  outcome.accepted = is_new ? Accepted::kNewAgent : Accepted::kRenewal;
  describe(request, body.name(), standby, *granted, outcome);
  if (context.inherits_drain) describe_inherited_drain(who.id, body.name(), outcome);
  return outcome;
}

// Replaces the reply's content with the fields that belong to no step.
void InBand::begin_reply(const Request& request, const Leases::Granted& granted, bool standby,
                         agent::RegisterReply& reply) const {
  reply.Clear();
  reply.set_status(agent::OK);
  reply.set_lease_s(granted.lease_s);
  reply.set_heartbeat_s(std::max(1u, granted.lease_s / 3));
  *reply.mutable_router_id() = as_text(options_.router_id);
  reply.set_router_name(options_.router_name);
  reply.set_standby(standby);
  reply.set_seal(static_cast<agent::SealMode>(tenants_.at(request.envelope.tenant.get()).seal));
  reply.set_previous_key(request.proof.is_of_previous_key);
  *reply.mutable_seen_to() = as_text(request.to);
  std::string& seen_from = *reply.mutable_seen_from() = as_text(request.from.address);
  seen_from += {static_cast<char>(request.from.port >> 8), static_cast<char>(request.from.port)};
}

InBand::Outcome InBand::request_list(const Request& request, const std::string& digest) {
  const auto offset = lists_.open(request.who(), digest, request.now.monotonic_ns);
  if (!offset) {
    ++counters_.rate_limited;
    return {};
  }
  ++counters_.accepted;
  agent::RegisterReply reply;
  reply.set_status(agent::NOT_READY);
  reply.set_wanted_list(digest);
  reply.set_wanted_offset(static_cast<std::uint32_t>(*offset));
  return {reply_to(request, MessageType::kRegisterReply, reply.SerializeAsString()), {}};
}

// Writes the line for the log if a registration has changed something.
void InBand::describe(const Request& request, const std::string& name, bool standby,
                      const Leases::Granted& granted, Outcome& outcome) {
  if (granted.fresh) {
    // Of many new agents only a few get a line, so the others are counted without making one.
    if (request_lines_.skips(request.envelope.tenant.get(), request.now.monotonic_ns)) return;
    outcome.log =
        fmt::format("event=agent_registered id={} name={} tenant={} endpoint={} lease_s={}{}",
                    to_string(request.envelope.source), name, request.envelope.tenant.get(),
                    to_string(request.from), granted.lease_s, standby ? " standby=yes" : "");
  } else if (granted.role) {
    outcome.log = fmt::format("event=agent_role_changed id={} name={} endpoint={} standby={}",
                              to_string(request.envelope.source), name, to_string(request.from),
                              standby ? "yes" : "no");
  } else if (granted.moved) {
    // One program moves whenever NAT forgets its mapping.
    const auto [moves, is_due] =
        granted.same_program ? RecentMoves::Restless{}
                             : moves_.note(request.envelope.source, request.now.monotonic_ns,
                                           request.envelope.tenant.get());
    outcome.warn = is_due;
    outcome.log = fmt::format("event={} id={} name={} from={} to={}",
                              outcome.warn ? "agent_restless" : "agent_moved",
                              to_string(request.envelope.source), name, to_string(granted.before),
                              to_string(request.from));
    if (outcome.warn) {
      outcome.log += fmt::format(
          " moves={} reason=\"two programs are using this agent's token, or its program keeps "
          "restarting\" remedy=\"if there are two programs, stop one of them\"",
          moves);
    }
  }
  if (granted.displaced.empty()) return;
  if (outcome.log.empty()) {
    outcome.log = fmt::format("event=agents_displaced id={}", to_string(request.envelope.source));
  }
  outcome.log += fmt::format(" displaced={} displaced_id={}", granted.displaced.size(),
                             to_string(granted.displaced.front()));
}

InBand::Outcome InBand::do_unregister(const Request& request) {
  agent::Unregister body;
  if (!request.read_body(body)) {
    return refuse(request, agent::BAD_REQUEST, "the request body is not a valid unregistration");
  }
  const auto done = registry_.leases.unregister(request.who(), request.now);
  if (!done) return refuse(request, done.error());
  agent::RegisterReply reply;
  reply.set_status(agent::OK);
  reply.set_router_id(std::string(as_text(options_.router_id)));
  reply.set_router_name(options_.router_name);
  Outcome outcome{
      reply_to(request, MessageType::kRegisterReply, reply.SerializeAsString()),
      fmt::format("event=agent_unregistered id={}", to_string(request.envelope.source))};
  if (registry_.directory.admission().survives_restart()) {
    outcome.pending = Pending{request.envelope, request.from, false};
  } else {
    ++counters_.accepted;
  }
  return outcome;
}

InBand::Outcome InBand::settle(Outcome granted, const Status& durable, Time now) {
  const Pending& pending = *granted.pending;
  const std::uint64_t timestamp_ns = pending.envelope.timestamp_ns.get();
  const bool is_known =
      registry_.leases.confirm(pending.envelope.source, timestamp_ns, durable.has_value());
  if (durable || is_known || !pending.fresh) {
    ++counters_.accepted;
    return {std::move(granted.reply), {}};
  }
  registry_.leases.withdraw(pending.envelope.source, timestamp_ns);
  return refuse(Request{pending.envelope, pending.from, {}, {}, now, {}, {}}, agent::UNAVAILABLE,
                "this router currently cannot save changes: " + durable.error().message());
}

void InBand::complete_selectors(const link::SlotHeader& header, const Outcome& outcome) {
  const SelectorRequest& asked = *outcome.selectors;
  if (asked.change) {
    return selectors_.change(
        asked.request.envelope.source, *asked.change,
        [this, header, outcome](const agent::SelectorState& state) {
          // Protobuf reads two messages in a row as one, so this adds a field to the reply.
          agent::RegisterReply more;
          *more.mutable_selectors() = state;
          Outcome complete = outcome;
          auto envelope = load<Envelope>(complete.reply.data());
          const std::string bytes = more.SerializeAsString();
          envelope.payload_length.set(
              static_cast<std::uint16_t>(envelope.payload_length.get() + bytes.size()));
          store(complete.reply.data(), envelope);
          complete.reply.insert(complete.reply.end(), bytes.begin(), bytes.end());
          answer(header, std::move(complete));
        });
  }
  const auto tenants = serving_tenants(tenants_, asked.request.envelope.tenant.get(), {});
  const auto send = [this, header, request = asked.request](const agent::ResolveReply& reply) {
    replies_.send(header, reply_to(request, MessageType::kResolveReply, reply.SerializeAsString()));
  };
  if (asked.record.lease())
    selectors_.lease(asked.request.envelope.source, asked.record, tenants, send);
  const auto finish = [this, send](const agent::ResolveReply& reply) {
    ++counters_.accepted;
    send(reply);
  };
  if (!selectors_.select(asked.record, tenants, finish) || !asked.record.overdue()) return;
  agent::ResolveReply pending;
  pending.mutable_selected()->set_pending(true);
  send(pending);
}

std::vector<std::uint8_t> InBand::reply_to(const Request& request, MessageType type,
                                           const std::string& payload) const {
  Envelope envelope{};
  envelope.version_and_length = kVersionAndLength;
  envelope.type = static_cast<std::uint8_t>(type);
  envelope.set_class_and_lifetime(request.envelope.traffic_class(), 0);
  envelope.hop_limit = kHopLimit;
  envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
  envelope.tenant = request.envelope.tenant;
  envelope.sequence = request.envelope.sequence;
  envelope.destination = request.envelope.source;
  envelope.source = options_.router_id;
  envelope.routing_key = request.envelope.routing_key;
  envelope.timestamp_ns.set(request.now.realtime_ns);
  std::vector<std::uint8_t> bytes(kEnvelopeBytes + payload.size());
  store(bytes.data(), envelope);
  std::copy(payload.begin(), payload.end(), bytes.begin() + kEnvelopeBytes);
  return bytes;
}

void InBand::receive(const link::SlotHeader& header, std::span<const std::uint8_t> message) {
  const Endpoint from{header.remote, header.remote_udp_port};
  auto outcome = handle(from, message, now(), header.local, std::nullopt, header.detail);
  if (outcome.selectors) return complete_selectors(header, outcome);
  if (outcome.search) {
    return finder_->find(outcome.search->resolver.sought(),
                         [this, header, outcome](const FoundAgents& found) {
                           answer(header, complete(outcome, found));
                         });
  }
  if (outcome.names) {
    return finder_->find_names(outcome.names->sought, [this, header, outcome](FoundNames found) {
      answer(header, complete_names(outcome, std::move(found)));
    });
  }
  if (!outcome.asks) return answer(header, std::move(outcome));
  const std::vector<std::uint8_t> copy(message.begin(), message.end());
  others_->ask_for(*outcome.asks, [this, header, from, copy](OtherRouters::Answer said) {
    auto asked = handle(from, copy, now(), header.local, said, header.detail);
    if (asked.selectors) return complete_selectors(header, asked);
    answer(header, std::move(asked));
  });
}

void InBand::answer(const link::SlotHeader& header, Outcome outcome) {
  log(outcome);
  if (outcome.accepted != Accepted::kNoAgent)
    on_registered_(header, outcome.accepted == Accepted::kNewAgent);
  if (outcome.reply.empty()) return;
  if (!outcome.pending) return replies_.send(header, std::move(outcome.reply));
  replies_.send_when_durable(header, std::move(outcome.reply), *outcome.pending);
}

void InBand::log(const Outcome& outcome) {
  if (outcome.log.empty()) return;
  const std::uint16_t tenant =
      outcome.reply.empty() ? std::uint16_t{0} : load<Envelope>(outcome.reply.data()).tenant.get();
  TenantLines& limit = outcome.warn ? refusal_lines_ : request_lines_;
  if (!limit.allow(tenants_.contains(tenant) ? tenant : std::uint16_t{0}, monotonic_ns())) return;
  spdlog::log(outcome.warn ? spdlog::level::warn : spdlog::level::info, "{}{}",
              harmless(outcome.log), suppressed_value(limit.take_refused()));
}

}  // namespace sluice::controlplane
