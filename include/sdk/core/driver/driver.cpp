#include "sdk/core/driver/driver.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <tuple>
#include <utility>

#include "sdk/core/engine/common/replica_tag.hpp"
#include "sdk/core/engine/common/stand_in_option.hpp"
#include "sluice/wire/terms.hpp"

namespace sluice::agentlib {
namespace {

// For so long a new content rule or rate can miss some messages of a busy agent.
constexpr std::uint64_t kTermsNs = 100 * kNsPerMs;

// Returns a datagram that consists only of an envelope.
Datagram bare_envelope(Engine& engine, const Id& to, MessageType type, std::uint64_t now_ns) {
  Datagram out;
  out.head = engine.transport().head_for(to, FrameKind::kProbe, now_ns);
  out.head_bytes = kEnvelopeBytes;
  out.head.envelope.type = std::to_underlying(type);
  out.head.envelope.payload_length.set(0);
  return out;
}

// The request also asks for the router's terms. The reply repeats the time in the routing key.
Datagram echo_request(Engine& engine, const Id& router, std::uint64_t now_ns) {
  Datagram out = bare_envelope(engine, router, MessageType::kEcho, now_ns);
  out.head.envelope.flags = message_flag::kNotify;
  out.head.envelope.routing_key.set(now_ns);
  return out;
}

Datagram padded(Datagram echo, std::size_t padding_bytes) {
  static constexpr std::array<std::byte, JoinProof::kMaxDatagramBytes> kPadding{};
  echo.body = std::span(kPadding).first(padding_bytes);
  echo.head.envelope.payload_length.set(static_cast<std::uint16_t>(padding_bytes));
  return echo;
}

Datagram load_report(Engine& engine, std::uint8_t busy, std::uint64_t now_ns) {
  Datagram out = bare_envelope(engine, engine.options().self, MessageType::kLoad, now_ns);
  out.head.envelope.message_type.set(busy);
  return out;
}

// Either the other agent or a router answers such a datagram.
bool wants_answer(const Datagram& datagram) noexcept {
  return (datagram.head.envelope.flags & message_flag::kNotify) != 0 ||
         datagram.head.frame.kind() == FrameKind::kProbe;
}

// Nothing answers such a datagram, and a long request may cause no other. Behind NAT, the probes
// then find a lost mapping before the requester gives up.
bool is_at_work(const Datagram& datagram) noexcept {
  return datagram.head.frame.kind() == FrameKind::kAtWork;
}

}  // namespace

Driver::Driver(Identity identity, const EngineOptions& options, std::optional<Sealer> sealer,
               Network& network)
    : network_(network),
      engine_(options),
      session_(std::move(identity), options.datagram_bytes),
      routers_(session_.identity().routers.size()),
      sealer_(std::move(sealer)),
      datagrams_(4) {
  session_.spread();
  engine_.options().sends_options = !sealer_;
  const Identity& own = session_.identity();
  engine_.options().introduction = introduction_of(own.id, own.name, options.stands_in_for);
  if (!sealer_) engine_.options().stand_in_option = stand_in_option(own.id, own.name);
}

std::uint64_t Driver::submit(CallOptions&& options, std::uint64_t now_ns) {
  options.is_member = options.to.capability && session_.offers_any() &&
                      session_.capability_of(load<Big64>(options.to.id.bytes.data()).get());
  options.reroutes_eager |= session_.identity().reroutes_eager;
  if (options.expression.empty()) return engine_.submit(std::move(options), now_ns);
  std::string expression = options.expression;
  const std::uint64_t id = engine_.submit(std::move(options), now_ns);
  unresolved_.emplace_back(id, std::move(expression));
  return id;
}

Status Driver::post(const Target& to, Bytes payload, std::uint16_t type, std::uint64_t now_ns,
                    const PostOptions& options) {
  if (const Error* denial = session_.denial()) return std::unexpected(*denial);
  if (sealer_) {
    return fail(ErrorCode::kInvalidArgument,
                "this agent has 'payload-keys' set, but an unacknowledged datagram cannot be "
                "encrypted; use 'send' or 'request' instead of 'post'");
  }
  const std::size_t most = engine_.options().datagram_bytes - kEnvelopeBytes;
  if (payload.size() > most) {
    return fail(ErrorCode::kExhausted,
                "a datagram can have at most " + std::to_string(most) +
                    " bytes; for longer messages, use 'send' or 'request' instead of 'post'");
  }
  engine_.count_post(options, now_ns);
  // A post that has no room for a stand-in's tag travels as a call, like an encrypted one.
  if (engine_.sealing().mode == Seal::kRequired ||
      payload.size() + post_tag_bytes(engine_.options(), to.capability) > most) {
    const std::uint64_t lifetime_ns = options.lifetime_ms * kNsPerMs;
    engine_.submit_post({.to = to,
                         .payload = Payload::copy(payload),
                         .flags = options.is_recorded ? std::uint32_t{SLUICE_TRACE} : 0,
                         .type = type,
                         .deadline_ns = lifetime_ns == 0 ? kNever : now_ns + lifetime_ns,
                         .conversation = options.conversation,
                         .priority = options.priority,
                         .capability = options.capability,
                         .trace = options.trace},
                        now_ns);
    return {};
  }
  sent_raw(now_ns);
  const Datagram out = engine_.post(to, payload, type, now_ns, options);
  if (!session_.is_switching() && held_posts_.empty())
    return network_.send(session_.router(), std::span(&out, 1));
  held_posts_.add(out);
  if (held_posts_.is_full()) send_held_posts();
  return {};
}

void Driver::send_held_posts() {
  for (const auto& bytes : held_posts_.take()) {
    const Datagram out{.head_bytes = 0, .body = bytes};
    std::ignore = network_.send(session_.router(), std::span(&out, 1));
  }
}

Publisher& Driver::publisher() {
  if (!publisher_) publisher_ = std::make_unique<Publisher>(engine_, session_);
  return *publisher_;
}

Status Driver::allow(const char* capability,
                     const std::optional<std::vector<std::string>>& callers) {
  std::uint64_t id_begin = 0;
  if (capability != nullptr) {
    if (auto ok = check_capability_name(capability); !ok) return ok;
    id_begin = load<Big64>(id_of_name(capability).bytes.data()).get();
  }
  std::optional<CallerList> list;
  if (callers) {
    auto parsed = CallerList::parse(*callers, engine_.options().tenant);
    if (!parsed) return std::unexpected(parsed.error());
    list = std::move(*parsed);
    if (!channels_.is_on()) {
      warn({.reason = SLUICE_DENIED,
            .text = "this agent restricts its callers, so it rejects all calls while it does not "
                    "seal (encrypt): " +
                    engine_.sealing().problem});
    }
  }
  engine_.access().allow(id_begin, std::move(list));
  return {};
}

void Driver::drain(std::uint64_t now_ns) {
  constexpr std::uint64_t kLeavingNs = kNsPerSecond;  // if no router confirms it
  const bool is_member = session_.offers_any() && session_.is_registered();
  engine_.drain(is_member ? now_ns + kLeavingNs + session_.cluster_round_trip_ns() : now_ns,
                now_ns);
  session_.leave(now_ns);
}

bool Driver::finish_records(std::uint64_t now_ns) {
  linger_until_ns_ =
      std::min(linger_until_ns_, now_ns + 500 * kNsPerMs + 2 * engine_.router().farthest_ns());
  if (publisher_) {
    const bool has_time = now_ns < std::max(engine_.drain_deadline_ns(), linger_until_ns_);
    if (publisher_->is_busy() && session_.is_registered() && has_time) return true;
    publisher_->close(now_ns);
  }
  return (session_.selectors().wanted().has_work() || !held_posts_.empty()) &&
         now_ns < linger_until_ns_;
}

bool Driver::finish_reports(std::uint64_t now_ns) {
  return reporter_.finish(engine_.router().round_trip_ns, now_ns) && !engine_.router().is_silent;
}

void Driver::report_calls(std::uint64_t now_ns) {
  const EngineOptions& options = engine_.options();
  if (engine_.router().is_silent) reporter_.extend_retries();
  if (auto report = reporter_.next(options.datagram_bytes, engine_.router().round_trip_ns, now_ns))
    send_request({session_.router(), std::move(*report)});
}

void Driver::unregister(std::uint64_t now_ns) {
  send_held_posts();
  for (std::string& report : reporter_.pop_rest(engine_.options().datagram_bytes, now_ns))
    send_request({session_.router(), std::move(report)});
  for (const auto& request : session_.unregister(time_at(now_ns)))
    send_request(request);
}

void Driver::handle_error(std::size_t router, std::uint64_t now_ns) {
  if (router == router_) session_.suspect(now_ns);
}

void Driver::attached(std::size_t router, const Endpoint& address, std::uint64_t now_ns) {
  session_.set_address(router, address);
  session_.renew(now_ns);
  if (router != router_) return;
  engine_.options().datagram_bytes = network_.datagram_bytes(router_);
  forget_terms();
  engine_.repeat_all(now_ns);
}

void Driver::set_routers(const RouterList& list, std::uint64_t now_ns) {
  session_.set_routers(list, now_ns);
  list.renumber(routers_);
  router_ = 0;
}

std::uint64_t Driver::next_ns() const noexcept {
  return std::min({engine_.next_ns(), session_.next_ns(), routers_[router_].watch.next_ns(),
                   load_due_ns_, silence_.long_ns(), channels_.next_ns(), reporter_.next_ns(),
                   lookups_due_ns_, drain_check_.due_ns, terms_due_ns(), join_proof_.next_ns(),
                   publisher_ ? publisher_->next_ns() : kNever});
}

void Driver::advance(std::uint64_t now_ns) {
  // Messages without confirmation still come from routers that hear of it a little later.
  if (session_.has_left())
    engine_.drain(now_ns + 20 * kNsPerMs + session_.cluster_round_trip_ns(), now_ns);
  channels_.advance(now_ns);
  if (const std::uint64_t gaps = session_.selectors().pop_gaps())
    engine_.tally().lose(Counter::kSubscriptionGaps, gaps);
  engine_.advance(now_ns);
  measure_load(now_ns);
  watch_router(now_ns);
  follow_registration(now_ns);
  follow_join_proof(now_ns);
  follow_denial(now_ns);
  follow_silence(now_ns);
  if (sealer_) sealer_->follow(now_ns);
  if (was_registered_ && !router_event_) emit_warning();
}

void Driver::send(std::uint64_t now_ns) {
  constexpr std::size_t kMax = Network::kMaxDatagrams;
  if (!unresolved_.empty()) resolve_calls(now_ns);
  if (publisher_) has_answer_ |= publisher_->advance(now_ns);
  if (now_ns >= lookups_due_ns_) repeat_lookups(now_ns);
  send_requests(now_ns);
  if (!held_posts_.empty() && !session_.is_switching()) send_held_posts();
  if (sealer_) sealer_->follow(now_ns);
  for (std::size_t count = kMax; count == kMax;) {
    bool expects = false;
    for (count = 0; count < kMax;) {
      // It grows by need, because a gateway has thousands of quiet agents.
      if (count == datagrams_.size()) datagrams_.resize(2 * count);
      if (!engine_.output(datagrams_[count], now_ns)) break;
      const Datagram& out = datagrams_[count];
      expects = expects || wants_answer(out) || (session_.is_translated() && is_at_work(out));
      if ((!sealer_ && !channels_.is_on()) || seal(count, now_ns)) ++count;
    }
    if (expects) routers_[router_].watch.expect(now_ns);
    if (count == 0) break;
    const auto sent = network_.send(router_, std::span(datagrams_).first(count));
    if (sent) continue;
    // Unsent datagrams are resent later, in smaller fragments if the interface has another MTU.
    const std::uint32_t most = network_.datagram_bytes(router_);
    engine_.options().datagram_bytes = std::min(engine_.options().datagram_bytes, most);
    forget_terms();
    session_.suspect(now_ns);
  }
  if (engine_.needs_drain_check()) check_drain(now_ns);
  for (std::string& handshake : channels_.handshakes())
    send_request({router_, std::move(handshake)});
  channels_.handshakes().clear();
  if (now_ns >= reporter_.next_ns()) report_calls(now_ns);
  const bool asks_mtu = mtu_questions_ != 0 && is_registered_;
  if ((engine_.needs_terms() || asks_mtu || terms_due_ns() != kNever) &&
      now_ns >= terms_asked_ns_ + kTermsNs / 2) {
    if (asks_mtu) --mtu_questions_;
    terms_asked_ns_ = now_ns;
    send_echo(router_, now_ns);
  }
}

// Returns false if this datagram of the batch must not be sent.
bool Driver::seal(std::size_t index, std::uint64_t now_ns) {
  if (index >= sealed_.size()) sealed_.resize(datagrams_.size());
  Datagram& out = datagrams_[index];
  if (!sealer_) return channels_.seal(out, sealed_[index], now_ns);
  return out.head.envelope.type != 0 || sealer_->seal(out, sealed_[index]);
}

void Driver::send_request(const Session::Request& request) {
  const Datagram out{.head_bytes = 0, .body = std::as_bytes(std::span(request.bytes))};
  std::ignore = network_.send(request.router, std::span(&out, 1));
}

// Returns the decrypted datagram, or nullopt if it cannot be decrypted.
std::optional<Bytes> Driver::decrypt(Bytes datagram, std::uint64_t now_ns) {
  const std::uint8_t flags = load<Envelope>(datagram.data()).flags;
  if (!sealer_ && (flags & message_flag::kEncrypted) == 0) return datagram;
  if (sealer_) {
    sealer_->follow(now_ns);
    if (!sealer_->has_key(datagram)) sealer_->look_early(now_ns);
    if (sealer_->has_key(datagram)) return sealer_->open(datagram);
  }
  // Without keys, it can also be a datagram that a program has encrypted by itself.
  if (engine_.take_unreadable(datagram, now_ns) || sealer_) return std::nullopt;
  return datagram;
}

void Driver::handle_data(std::size_t router, Bytes datagram, std::uint64_t now_ns) {
  constexpr std::uint64_t kRepeatNs = 50 * kNsPerMs;
  // A standby router delivers messages only if it considers the first router to be down.
  if (router != router_) routers_[router_].watch.suspect(now_ns);
  session_.heard(router, now_ns);
  if (channels_.take(datagram, now_ns)) return;
  const auto clear = decrypt(datagram, now_ns);
  if (!clear) return engine_.tally().lose(Counter::kDroppedUnreadable);
  if (clear->data() != datagram.data() && sealer_ && sealer_->takes_refusal(*clear, now_ns)) {
    if (now_ns < key_refused_ns_ + kRepeatNs) return;
    key_refused_ns_ = now_ns;
    return engine_.repeat_all(now_ns);
  }
  if (!post_filter_.is_copy(router, *clear, now_ns)) (void)engine_.input(*clear, now_ns);
}

void Driver::take(std::size_t router, Bytes datagram, std::uint64_t now_ns) {
  routers_[router].watch.heard(now_ns);
  silence_ = {};
  if (router == router_) engine_.router().is_silent = false;
  if (datagram.size() >= kEnvelopeBytes && datagram[offsetof(Envelope, type)] == std::byte{0})
    return handle_data(router, datagram, now_ns);
  if (engine_.input(datagram, now_ns) && router != router_) routers_[router_].watch.suspect(now_ns);
  const auto in = parse(datagram);
  if (!in || is_for_another(in->envelope, engine_.options().self)) return;
  const auto type = static_cast<MessageType>(in->envelope.type);
  if (type == MessageType::kHeartbeatReply && reporter_.handle_answer(in->envelope, now_ns)) return;
  if (type == MessageType::kResolveReply && handle_lookup_reply(*in)) return;
  // The standby sends a reminder when the first router has lost its path to this agent.
  if (type == MessageType::kHeartbeatReply && in->envelope.sequence.get() == 0 && router != router_)
    routers_[router_].watch.expect(now_ns);
  measure_round_trip(router, in->envelope, now_ns);
  if (type == MessageType::kEcho && in->envelope.source != engine_.options().self) {
    return answer_echo(router, *in);
  }
  const bool is_registration = type == MessageType::kRegisterReply;
  session_.input(router, in->envelope,
                 {reinterpret_cast<const char*>(in->payload.data()), in->payload.size()}, now_ns,
                 is_registration ? network_.source(router) : std::nullopt);
  engine_.router().cluster_round_trip_ns = session_.cluster_round_trip_ns();
  reporter_.follow(now_ns);
  has_answer_ = has_answer_ || is_registration || type == MessageType::kResolveReply;
  note_first_registration(now_ns);
  channels_.advance(now_ns);  // before the next datagram, which may be the first call
  if (session_.take_repaired()) engine_.repeat_all(now_ns);
}

void Driver::received_raw(std::size_t router, std::uint64_t now_ns) noexcept {
  routers_[router].watch.heard(now_ns);
  silence_ = {};
  if (router != router_) routers_[router_].watch.suspect(now_ns);
  session_.heard(router, now_ns);
}

void Driver::answer_echo(std::size_t router, const Received& in) {
  Datagram out;
  out.head_bytes = kEnvelopeBytes;
  out.head.envelope = in.envelope;
  Envelope& e = out.head.envelope;
  e.version_and_length = kVersionAndLength;
  e.type = std::to_underlying(MessageType::kEchoReply);
  e.flags = 0;
  e.hop_limit = 16;
  e.destination = in.envelope.source;
  e.source = engine_.options().self;
  e.tenant.set(engine_.options().tenant);
  out.body = in.payload;
  std::ignore = network_.send(router, std::span(&out, 1));
}

void Driver::send_requests(std::uint64_t now_ns) {
  while (session_.next_ns() <= now_ns) {
    const auto request = session_.next(time_at(now_ns));
    if (!request) return;
    if (request->is_echo) {
      send_request(*request);
      continue;
    }
    // The answers may be sent to an address that the host no longer has.
    if (session_.unanswered(request->router) > 2) network_.choose_source(request->router);
    send_request(*request);
    if (request->router == session_.target()) {
      if (silence_.requests++ == 0) silence_.since_ns = now_ns;
      // A dataplane forwards, and answers this, without its control plane.
      if (silence_.requests > 2) send_echo(router_, now_ns);
    }
    if (routers_[request->router].asked_ns == 0) routers_[request->router].asked_ns = now_ns;
    if (request->router == router_) report_load(true, now_ns);  // the last one may have been lost
  }
}

// Reports Engine::busy() for capabilities with the policy least. An agent that is never busy at a
// measurement reports nothing.
void Driver::measure_load(std::uint64_t now_ns) {
  constexpr std::uint64_t kEveryNs = 100 * kNsPerMs;
  const std::uint8_t waiting = session_.offers_any() ? engine_.busy(now_ns) : 0;
  if (now_ns >= load_due_ns_) {
    load_due_ns_ = kNever;
    if (std::exchange(was_busy_, waiting != 0) || waiting != 0) {
      load_.set(waiting);
      load_due_ns_ = now_ns + kEveryNs;  // also after a 0, whose report may have to wait
    }
    report_load(false, now_ns);
  }
  if (waiting != 0 && load_due_ns_ == kNever) load_due_ns_ = now_ns + kEveryNs;
}

void Driver::report_load(bool is_renewal, std::uint64_t now_ns) {
  const auto busy = load_.next(is_renewal, now_ns);
  if (!busy || !session_.is_registered()) return;
  const Datagram out = load_report(engine_, *busy, now_ns);
  std::ignore = network_.send(router_, std::span(&out, 1));
}

// Measures the round trip to a router, if the message is one of its answers.
void Driver::measure_round_trip(std::size_t index, const Envelope& answer, std::uint64_t now_ns) {
  constexpr std::uint64_t kNearNs = 10 * kNsPerMs;
  Router& router = routers_[index];
  const auto type = static_cast<MessageType>(answer.type);
  if (type == MessageType::kRegisterReply || type == MessageType::kResolveReply) {
    router.id = answer.source;
    if (router.asked_ns != 0) router.watch.measured(now_ns - std::exchange(router.asked_ns, 0));
    // A registration also waits for the router's disk, and an echo does not. A standby rejects it.
    if (index == session_.target() && router.watch.round_trip_ns() > kNearNs)
      send_echo(index, now_ns);
  } else if (type == MessageType::kHeartbeatReply) {
    if (router.asked_ns != 0) router.watch.measured(now_ns - std::exchange(router.asked_ns, 0));
  } else if (type == MessageType::kEchoReply && answer.source == router.id) {
    const std::uint64_t sent_ns = answer.routing_key.get();
    if (sent_ns < now_ns) router.watch.measured(now_ns - sent_ns);
    if (index == router_ && sent_ns <= now_ns) {
      handle_terms(answer.sequence.get(), sent_ns, now_ns);
      join_proof_.handle_reply(sent_ns, answer.payload_length.get(), now_ns);
      send_join_proof(answer.sequence.get(), now_ns);
    }
  }
  engine_.router().round_trip_ns = routers_[router_].watch.round_trip_ns();
}

std::uint64_t Driver::terms_due_ns() const noexcept {
  const std::uint64_t due_ns = terms_asked_ns_ + (kTermsNs / 2);
  return due_ns < engine_.needs_terms_until_ns() ? due_ns : kNever;
}

void Driver::handle_terms(std::uint32_t given, std::uint64_t asked_ns, std::uint64_t now_ns) {
  const auto until_ns = [given](std::uint32_t needed, std::uint64_t from_ns) {
    return (given & needed) == needed ? from_ns + kTermsNs : 0;
  };
  RouterState& router = engine_.router();
  router.runs_until_ns = until_ns(terms::kNoRules, asked_ns);
  router.shares_until_ns = until_ns(terms::kNoRules | terms::kNoRate, asked_ns);
  router.shares_encrypted_until_ns = until_ns(terms::kNoRules | terms::kNoRate, now_ns);
  const std::uint32_t bytes = std::max(engine_.options().datagram_bytes,
                                       std::min(interface_bytes_, terms::datagram_bytes(given)));
  router.jumbo_bytes = bytes > PathSize::kUsualMtu ? bytes : 0;
  if (given != 0) mtu_questions_ = 0;
}

// The way to the router is new, or may have changed.
void Driver::forget_terms() {
  interface_bytes_ = network_.interface_bytes(router_);
  handle_terms(0, 0, 0);
  join_proof_.restart();
  mtu_questions_ =
      interface_bytes_ > std::max(engine_.options().datagram_bytes, PathSize::kUsualMtu) ? 3 : 0;
}

void Driver::send_echo(std::size_t router, std::uint64_t now_ns) {
  if (routers_[router].id == Id{}) return;  // an agent that does not register may never learn it
  const Datagram out = echo_request(engine_, routers_[router].id, now_ns);
  std::ignore = network_.send(router, std::span(&out, 1));
}

void Driver::handle_unjoined_burst(std::size_t router, std::uint64_t now_ns) {
  if (router == router_ && session_.is_registered() && join_proof_.handle_burst(now_ns))
    send_echo(router, now_ns);
}

void Driver::send_join_proof(std::uint32_t given, std::uint64_t now_ns) {
  const auto packet = join_proof_.handle_terms(given, engine_.options().datagram_bytes, now_ns,
                                               routers_[router_].watch.round_trip_ns());
  if (!packet || !session_.is_registered()) return;
  const Datagram echo = padded(echo_request(engine_, routers_[router_].id, now_ns),
                               packet->datagram_bytes - kEnvelopeBytes);
  std::ignore = network_.send(router_, std::vector(packet->datagrams, echo));
}

void Driver::follow_join_proof(std::uint64_t now_ns) {
  const JoinProof::Step step = join_proof_.advance(now_ns);
  if (step == JoinProof::Step::kNothing || !session_.is_registered()) return;
  if (step == JoinProof::Step::kQuery) return send_echo(router_, now_ns);
  network_.send_with_checksum(router_, padded(echo_request(engine_, routers_[router_].id, now_ns),
                                              JoinProof::kWithdrawalPaddingBytes));
}

// Probes the first router while it is silent, and leaves it if that stays so.
void Driver::watch_router(std::uint64_t now_ns) {
  Router& router = routers_[router_];
  const RouterWatch::Step step = router.watch.advance(now_ns);
  if (step == RouterWatch::Step::kProbe) {
    send_echo(router_, now_ns);
  } else if (step == RouterWatch::Step::kGiveUp) {
    engine_.router().is_silent = true;
    routers_.size() > 1 ? session_.leave_router(now_ns) : session_.suspect(now_ns);
  }
}

void Driver::note_first_registration(std::uint64_t now_ns) {
  if (session_.is_registered() && !std::exchange(was_registered_, true)) {
    // Routers accept only increasing times in requests. So after a registration, the time is later
    // than at any earlier start of this agent, even if the clock was set back in between. No
    // message has carried this value yet.
    engine_.options().incarnation =
        incarnation_at(std::max(time_at(now_ns).epoch_ns, session_.last_request_ns()));
    engine_.set_drained_at_router(false, 0);
    forget_terms();
  }
}

// Messages go through the router where the agent is registered.
void Driver::follow_registration(std::uint64_t now_ns) {
  if (std::exchange(is_registered_, session_.is_registered()) != session_.is_registered()) {
    router_event_ = Event{.kind = SLUICE_EVENT_ROUTER};
    if (session_.error()) router_event_->failure = registration_failure(*session_.error());
  }
  if (std::exchange(router_, session_.router()) == session_.router()) return;
  routers_[router_].watch.heard(now_ns);
  engine_.router().is_silent = false;
  engine_.options().datagram_bytes = network_.datagram_bytes(router_);
  forget_terms();
  engine_.repeat_all(now_ns);
  session_.renew_addresses(now_ns);
  router_event_ = Event{.kind = SLUICE_EVENT_ROUTER};
}

// Gives the engine the ids of expressions that the router has resolved.
void Driver::resolve_calls(std::uint64_t now_ns) {
  std::erase_if(unresolved_, [&](const auto& waiting) {
    const auto& [call, expression] = waiting;
    if (!engine_.is_open(call)) return true;
    const auto id = session_.address_of(expression, now_ns);
    if (id) (void)engine_.resolved(call, *id, now_ns);
    return id.has_value();
  });
}

}  // namespace sluice::agentlib
