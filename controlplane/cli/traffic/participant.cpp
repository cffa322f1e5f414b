#include "controlplane/cli/traffic/participant.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "controlplane/cli/traffic/router_links.hpp"
#include "sluice/agent/agent.pb.h"
#include "sluice/base/random.hpp"

namespace sluice::cli {
namespace {

constexpr std::uint64_t kAskAgainNs = 200 * kNsPerMs;
constexpr std::uint64_t kLookAroundNs = 100 * kNsPerMs;
constexpr const char* kDroppedContextWarning =
    "warning: a receiver did not get the metadata and the user, because it has an older release, "
    "is in another tenant or does not encrypt\n";

std::uint64_t deadline_after(std::chrono::nanoseconds timeout) {
  return monotonic_ns() + static_cast<std::uint64_t>(std::max<std::int64_t>(timeout.count(), 0));
}

// The library's own echo requests have the sequence number 0, and those of the commands never do.
bool is_about_probe(const agentlib::Received& in) {
  const auto type = static_cast<MessageType>(in.envelope.type);
  if (type == MessageType::kEchoReply) return in.envelope.sequence.get() == 0;
  if (in.payload.size() < kNoticePayloadBytes) return false;
  const auto about = load<Envelope>(in.payload.data());
  return about.type == std::to_underlying(MessageType::kEcho) && about.sequence.get() == 0;
}

}  // namespace

Participant::Participant(const Context& c, Role role, agentlib::Identity identity,
                         agentlib::RouterFinder finder, agentlib::Links links,
                         const agentlib::EngineOptions& options,
                         std::optional<agentlib::Sealer> sealer)
    : c_(c),
      role_(role),
      finder_(std::move(finder)),
      links_(std::move(links)),
      driver_(std::move(identity), options, std::move(sealer), links_),
      sequence_(load<std::uint32_t>(random_bytes<4>().data())) {}

Result<std::unique_ptr<Participant>> Participant::create(const Context& c, Role role) {
  auto own = own_agent(c, role == Role::kSends);
  if (!own) return std::unexpected(own.error());
  std::optional<agentlib::Sealer> sealer;
  if (role == Role::kListens && !own->identity.payload_keys.empty()) {
    auto read = agentlib::Sealer::read(own->identity.payload_keys);
    if (!read) return std::unexpected(read.error());
    sealer.emplace(std::move(*read));
  }
  UniqueFd turn = c.args.has("name") || c.args.has("id") ? UniqueFd() : wait_for_turn(c);
  auto finder = agentlib::RouterFinder::open(own->identity, monotonic_ns() + kRouterPatienceNs);
  if (!finder) return std::unexpected(finder.error());
  agentlib::Links links(own->identity.routers, own->local);
  if (auto ok = open_links(links, own->identity.routers); !ok) return std::unexpected(ok.error());
  agentlib::EngineOptions options;
  options.self = own->identity.id;
  options.tenant = own->identity.tenant;
  options.incarnation = agentlib::incarnation_at(realtime_ns());
  options.datagram_bytes = links.datagram_bytes(0);
  options.sealed_bytes = sealer ? agentlib::Sealer::kMoreBytes : 0;
  options.epoch_ns = realtime_ns() - monotonic_ns();
  options.secret = SipKey::of(random_bytes<16>());
  options.close_timeout_ns = 5 * kNsPerSecond;
  options.warns = true;
  std::unique_ptr<Participant> me(new Participant(c, role, own->identity, std::move(*finder),
                                                  std::move(links), options, std::move(sealer)));
  me->turn_ = std::move(turn);
  if (c.args.has("no-register")) {
    me->session_.forgo_registration();
  } else if (auto ok = me->enroll(*own); !ok) {
    return std::unexpected(ok.error());
  }
  return me;
}

Participant::~Participant() {
  if (has_lease_) unregister();
}

// Unlike a program, a command ends when its routers refuse it.
Status Participant::enroll(OwnAgent& own) {
  const std::uint64_t now_ns = monotonic_ns();
  for (const std::string& capability : own.capabilities)
    if (auto ok = session_.serve(capability, now_ns); !ok) return std::unexpected(ok.error());
  // A silent router gets 1.5 s. The job must outlast the wait.
  const std::size_t routers = links_.size();
  const std::uint64_t end_ns = now_ns + std::clamp(routers * 2 * kNsPerSecond, kRouterPatienceNs,
                                                   agentlib::Selectors::kPatienceNs - kNsPerSecond);
  const auto job =
      session_.selectors().change(std::move(own.selectors), end_ns + kNsPerSecond, now_ns);
  const auto& refusal = session_.error();
  auto ok = wait_until(end_ns, [&] {
    return session_.is_ready(monotonic_ns()) ||
           (session_.refusals() >= routers && (routers == 1 || !refusal->retryable()));
  });
  if (!ok) return fail(ok.error(), "registering");
  if (!session_.is_registered()) {
    return refusal ? std::unexpected(*refusal) : no_answer("registering");
  }
  has_lease_ = true;
  const auto changed = outcome_of(job, "changing selectors");
  return changed ? Status() : std::unexpected(changed.error());
}

// Waits for the first router's answer, so that the agent is gone when the command has ended.
// Without one, the lease expires by itself. The session gets no more input: it would register
// again.
void Participant::unregister() {
  const std::size_t first = session_.router();
  const std::uint32_t before = session_.new_question();
  const auto is_answer = [&](agentlib::Bytes datagram) {
    const auto in = agentlib::parse(datagram);
    return in && in->envelope.type == std::to_underlying(MessageType::kRegisterReply) &&
           static_cast<std::int32_t>(in->envelope.sequence.get() - before) > 0;
  };
  const std::uint64_t end_ns = monotonic_ns() + 500 * kNsPerMs;
  std::uint64_t again_ns = 0;
  for (std::uint64_t now_ns = monotonic_ns(); now_ns < end_ns; now_ns = monotonic_ns()) {
    if (now_ns >= again_ns) {
      driver_.set_unix_time(realtime_ns(), now_ns);
      driver_.unregister(now_ns);
      again_ns = now_ns + kAskAgainNs;
    }
    sleep_on(links_, std::min(again_ns, end_ns));
    std::ignore = links_.go_on(now_ns);
    for (std::size_t router = 0; router < links_.size(); ++router) {
      if (links_.receive(router) && router == first &&
          std::ranges::any_of(links_.received(), is_answer)) {
        return;
      }
    }
  }
}

std::optional<Endpoint> Participant::standby() const {
  const auto router = session_.standby();
  if (!router) return std::nullopt;
  return session_.identity().routers[*router];
}

std::optional<Error> Participant::lease_error() const {
  if (session_.error()) return session_.error();
  auto why = links_.why_silent(session_.router());
  // A datagram that was too large says nothing about the lease.
  return why && why->code() != ErrorCode::kInvalidArgument ? why : std::nullopt;
}

std::unexpected<Error> Participant::no_answer(std::string_view doing) const {
  const Error silence(
      ErrorCode::kTimeout,
      fmt::format("no answer from router {}; check the address, and that the "
                  "router's control plane is running and connected ('sluice status')",
                  to_string(router())),
      ErrorSource::kRemote, true);
  return fail(links_.why_silent(session_.router()).value_or(silence), doing);
}

// Also succeeds at the deadline.
template <class Done>
Status Participant::wait_until(std::uint64_t deadline_ns, const Done& is_done) {
  constexpr std::size_t kMostKeptBytes = 16 << 20;
  while (!is_done() && monotonic_ns() < deadline_ns) {
    if (auto ok = step(deadline_ns); !ok) return ok;
    for (const Message& m : messages_) {
      if (m.type() != MessageType::kData || kept_bytes_ >= kMostKeptBytes) continue;
      kept_bytes_ += m.datagram.size();
      kept_.push_back({{m.datagram.begin(), m.datagram.end()}, m.router});
    }
  }
  return {};
}

Result<agent::Affected> Participant::outcome_of(agentlib::Selectors::OperationId job,
                                                std::string_view doing) {
  std::optional<agentlib::Selectors::Outcome> outcome;
  // The session ends every job in time.
  const auto ok = wait_until(UINT64_MAX, [&] {
    outcome = session_.selectors().pop_outcome(job);
    return outcome.has_value();
  });
  if (!ok) return fail(ok.error(), doing);
  if (!outcome || (!*outcome && outcome->error().code() == ErrorCode::kTimeout)) {
    return no_answer(doing);
  }
  return std::move(*outcome);
}

Result<agent::Affected> Participant::affected(const std::vector<Id>& selectors,
                                              std::uint64_t deadline_ns) {
  // The session gives up on a router that is silent for long; the command waits as it was told.
  for (;;) {
    const std::uint64_t began_ns = monotonic_ns();
    auto found = outcome_of(session_.selectors().search(selectors, deadline_ns, began_ns),
                            "looking for the agents whose selectors match a record");
    const std::uint64_t now_ns = monotonic_ns();
    if (found || !found.error().retryable() || now_ns >= deadline_ns ||
        now_ns - began_ns < agentlib::Selectors::kPatienceNs) {
      return found;
    }
  }
}

Status Participant::prepare(const Destination& to) {
  if (to.expression.empty()) {
    if (!to.capability.empty() && !parse_id(to.capability))
      capability_ = std::make_shared<const std::string>(to.capability);
    return {};
  }
  expression_ = to.expression;
  std::optional<Result<Id>> address;
  const auto ok = wait_until(monotonic_ns() + kRouterPatienceNs, [&] {
    address = session_.address_of(expression_, monotonic_ns());
    return address.has_value();
  });
  if (!ok) return fail(ok.error(), "resolving");
  if (!address) return no_answer("resolving");
  return *address ? Status() : std::unexpected(address->error());
}

std::string Participant::name_of(const Id& id, std::chrono::nanoseconds timeout) {
  agent::Resolve what;
  what.set_id(id.bytes.data(), id.bytes.size());
  std::optional<std::string> answer;
  const std::uint32_t lookup = driver_.resolve(
      {what.SerializeAsString(), [&](const auto& reply) { answer = reply.value_or(""); }},
      monotonic_ns());
  std::ignore = wait_until(deadline_after(timeout), [&] { return answer.has_value(); });
  driver_.cancel_lookup(lookup);
  agent::ResolveReply reply;
  const bool is_known = answer && reply.ParseFromString(*answer) && reply.members_size() != 0;
  return is_known ? reply.members(0).name() : std::string();
}

Envelope Participant::message_to(const Id& destination) noexcept {
  if (++sequence_ == 0) ++sequence_;  // see is_about_probe()
  Envelope e = session_.envelope_of(MessageType::kData, sequence_);
  e.destination = destination;
  e.routing_key = load<Big64>(destination.bytes.data());
  e.timestamp_ns.set(realtime_ns());
  return e;
}

Result<std::size_t> Participant::send(std::span<agent::Outgoing> messages) {
  constexpr std::size_t kMaxPayloadBytes = 65535 - 40 - 8 - kEnvelopeBytes;
  for (agent::Outgoing& message : messages) {
    if (message.payload.size() > kMaxPayloadBytes) {
      return fail(ErrorCode::kInvalidArgument,
                  fmt::format("a payload of {} bytes is too large; the maximum is {}",
                              message.payload.size(), kMaxPayloadBytes));
    }
    message.envelope.payload_length.set(static_cast<std::uint16_t>(message.payload.size()));
  }
  if (role_ == Role::kSends && seals_data()) return send_sealed(messages);
  auto sent = links_.try_send(session_.router(), messages);
  driver_.sent_raw(monotonic_ns());
  if (!sent && sent.error().retryable()) driver_.handle_error(session_.router(), monotonic_ns());
  return sent;
}

void Participant::begin_sealing(std::uint64_t now_ns) {
  // Nothing here would handle the calls of others.
  if (!std::exchange(has_sealed_, true)) driver_.engine().drain(now_ns, now_ns);
}

Result<agent::Affected> Participant::publish_sealed(std::vector<std::string> selectors,
                                                    agentlib::Bytes payload,
                                                    std::uint64_t deadline_ns) {
  begin_sealing(monotonic_ns());
  const auto publication = driver_.publisher().publish(
      std::move(selectors), {agentlib::Payload::copy(payload), deadline_ns}, monotonic_ns());
  while (!publication->is_done())
    if (auto ok = receive(std::chrono::milliseconds(1)); !ok) return std::unexpected(ok.error());
  if (publication->error) return std::unexpected(*publication->error);
  agent::Affected found{{}, {}, publication->silent_routers};
  std::vector<agentlib::Failure> failures;
  for (const auto& [id, outcome] : publication->outcomes) {
    const bool was_sent =
        outcome.reason != SLUICE_UNREACHABLE || outcome.notice != NoticeReason::kNone;
    (was_sent ? found.agents : found.unreachable).push_back(id);
    if (was_sent && outcome.reason != SLUICE_OK) failures.push_back(outcome);
  }
  if (failures.empty()) return found;
  return fail(ErrorCode::kUnavailable,
              fmt::format("{} of {} encrypted messages were not acknowledged: {}", failures.size(),
                          found.agents.size(), printable(failures.back().text)),
              ErrorSource::kRemote, true);
}

std::size_t Participant::send_sealed(std::span<const agent::Outgoing> messages) {
  constexpr std::uint64_t kMostOpen = 256;
  constexpr std::uint64_t kAllMembersNs = 1200 * kNsPerMs;  // the engine waits a second for them
  const std::uint64_t now_ns = monotonic_ns();
  begin_sealing(now_ns);
  messages = messages.first(std::min(messages.size(), kMostOpen - sealed_.open));
  for (const auto& [e, payload] : messages) {
    const bool to_capability = (e.flags & message_flag::kCapability) != 0;
    const std::uint64_t lasts_ns = lifetime_ns(e.lifetime_code());
    agentlib::CallOptions call{
        .to = {.id = e.destination,
               .capability = to_capability,
               .all = (e.flags & message_flag::kAllMembers) != 0},
        .payload = agentlib::Payload::copy(payload),
        .type = e.message_type.get(),
        .deadline_ns = e.lifetime_code() == 0 ? agentlib::kNever : now_ns + lasts_ns,
        .conversation = to_capability ? e.routing_key.get() : 0,
        .priority = e.traffic_class(),
        .capability = capability_};
    if (context_) {
      call.context = context_;
      call.flags |= SLUICE_METADATA | SLUICE_FOR_USER;
    }
    if (call.to.all) {
      driver_.engine().submit_post(std::move(call), now_ns);
      sealed_.until_ns = now_ns + kAllMembersNs;
    } else {
      ++sealed_.open;
      driver_.submit(std::move(call), now_ns);
    }
  }
  driver_.send(now_ns);
  return messages.size();
}

Status Participant::send(const Envelope& envelope, agentlib::Bytes payload) {
  agent::Outgoing out{envelope, payload};
  const auto sent = send(std::span(&out, 1));
  if (!sent) return std::unexpected(sent.error());
  if (*sent != 0) return {};
  return fail(ErrorCode::kExhausted, "the socket's send queue is full", ErrorSource::kLocal, true);
}

Result<std::span<const Participant::Message>> Participant::receive(
    std::chrono::nanoseconds timeout) {
  if (!kept_.empty()) {
    handed_out_ = std::move(kept_.front());
    kept_.pop_front();
    kept_bytes_ -= handed_out_.datagram.size();
    messages_.clear();
    if (const auto in = agentlib::parse(handed_out_.datagram))
      messages_.push_back({*in, handed_out_.datagram, handed_out_.router});
    return messages_;
  }
  const std::uint64_t deadline_ns = deadline_after(timeout);
  do {
    if (auto ok = step(deadline_ns); !ok) return std::unexpected(ok.error());
  } while (messages_.empty() && monotonic_ns() < deadline_ns);
  return messages_;
}

agentlib::Engine& Participant::give_to_engine(const Message& message) {
  driver_.take(message.router, message.datagram, monotonic_ns());
  return driver_.engine();
}

void Participant::finish() {
  while (driver_.engine().finish(monotonic_ns())) {
    const auto messages = receive(std::chrono::milliseconds(5));
    if (!messages) break;
    for (const Message& message : *messages)
      if (message.has_frame()) give_to_engine(message);
  }
  driver_.send(monotonic_ns());
}

// Sends what is due, sleeps, and reads until a router has something for the command. The timers
// come after the reading, so that a process that has stood still does not blame its router.
Status Participant::step(std::uint64_t deadline_ns) {
  messages_.clear();
  follow_routers(monotonic_ns());
  driver_.send(monotonic_ns());
  if (!std::exchange(has_more_, false) && !session_.selectors().has_outcomes())
    sleep_on(links_, std::min({deadline_ns, driver_.next_ns(), finder_.next_ns()}));
  const std::uint64_t now_ns = monotonic_ns();
  bool is_idle = true;
  for (std::size_t i = 0; i < links_.size() && messages_.empty(); ++i) {
    last_read_ = (last_read_ + 1) % links_.size();
    const auto more = links_.receive(last_read_);
    if (!more) {
      // Such as a payload that is too large for the path. A listener has none of its own.
      const bool is_final = !more.error().retryable() && links_.size() == 1;
      if (is_final && role_ != Role::kListens) return std::unexpected(more.error());
      driver_.handle_error(last_read_, now_ns);
      has_more_ = true;  // a socket reports its error before the datagrams that it holds
      continue;
    }
    has_more_ = has_more_ || *more;
    is_idle = is_idle && links_.received().empty();
    for (const agentlib::Bytes datagram : links_.received())
      take(last_read_, datagram, now_ns);
  }
  if (is_idle || now_ns >= looked_ns_ + kLookAroundNs) look_around(now_ns);
  // This can unmap the memory in which the messages lie.
  while (const auto router = messages_.empty() ? links_.go_on(now_ns) : std::nullopt)
    driver_.attached(*router, links_.address(*router), now_ns);
  keep_up(now_ns);
  return {};
}

void Participant::follow_routers(std::uint64_t now_ns) {
  finder_.look(driver_, now_ns);
  const auto list = finder_.has_changes() ? finder_.pop_list(session_, now_ns) : std::nullopt;
  if (!list) return;
  driver_.set_routers(*list, now_ns);
  if (auto ok = links_.set_routers(*list); !ok) driver_.warn(agentlib::failure_of(ok.error()));
  for (Kept& kept : kept_)
    kept.router = 0;
}

void Participant::keep_up(std::uint64_t now_ns) {
  driver_.advance(now_ns);
  while (const auto event = std::exchange(driver_.router_event(), std::nullopt)) {
    if (event->kind == SLUICE_EVENT_WARNING)
      c_.environment.err(fmt::format("warning: {}\n", printable(event->failure.text)));
    driver_.advance(now_ns);
  }
  if (has_sealed_) follow_sealed();
}

void Participant::follow_sealed() {
  if (driver_.engine().tally()[agentlib::Counter::kDroppedMetadata] != 0 &&
      !std::exchange(has_dropped_context_, true))
    c_.environment.err(kDroppedContextWarning);
  const std::uint64_t dropped = driver_.engine().tally()[agentlib::Counter::kDroppedPost];
  if (dropped != dropped_posts_) sealed_.last_error = "a subscriber did not accept the message";
  sealed_.failed += dropped - std::exchange(dropped_posts_, dropped);
  while (const auto event = driver_.engine().take_event()) {
    if (event->kind != SLUICE_EVENT_DELIVERED && event->kind != SLUICE_EVENT_FAILED) continue;
    --sealed_.open;
    if (event->kind == SLUICE_EVENT_DELIVERED) continue;
    ++sealed_.failed;
    sealed_.last_error = event->failure.text;
  }
}

// Follows the clock and the host's addresses, and keeps the expression in use.
void Participant::look_around(std::uint64_t now_ns) {
  looked_ns_ = now_ns;
  driver_.set_unix_time(realtime_ns(), monotonic_ns());
  if (links_.follow_addresses()) session_.renew(now_ns);
  if (!expression_.empty()) std::ignore = session_.address_of(expression_, now_ns);
}

void Participant::take(std::size_t router, agentlib::Bytes datagram, std::uint64_t now_ns) {
  const auto in = agentlib::parse(datagram);
  if (!in) {
    ++malformed_;
    return;
  }
  const Message message{*in, datagram, router};
  const std::uint32_t sequence = in->envelope.sequence.get();
  bool is_for_command = false;
  switch (message.type()) {
    case MessageType::kNotice:
    case MessageType::kEchoReply:
      is_for_command = !has_sealed_ && !is_about_probe(*in);
      break;
    case MessageType::kEcho:  // the library takes all that come from the agent for its probes
      if (in->envelope.source == id() && sequence != 0) driver_.answer_echo(router, *in);
      break;
    case MessageType::kResolveReply:
    case MessageType::kRegisterReply:
    case MessageType::kHeartbeatReply:
      break;
    default:
      if (has_sealed_) break;
      driver_.received_raw(router, now_ns);
      messages_.push_back(message);
      return;
  }
  driver_.take(router, datagram, now_ns);
  if (is_for_command) messages_.push_back(message);
}

}  // namespace sluice::cli
