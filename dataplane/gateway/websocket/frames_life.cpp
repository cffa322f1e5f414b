// The life of a connection: its hello, its pass, its signs of life, and its end.
#include <algorithm>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/websocket/frames.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/stand_in.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint64_t kAliveNs = 10 * kNsPerSecond;
constexpr std::uint64_t kSilentNs = 30 * kNsPerSecond;
constexpr std::uint64_t kRenewalNs = 4 * kNsPerSecond;  // for the router's answer
constexpr std::uint64_t kMovingNs = 5 * kNsPerSecond;   // for a client to find another gateway

// Returns an empty text, for a random instance, if there is no name or no room for the suffix.
std::string stand_in_instance(const std::string& name) {
  if (name.empty() || name.size() + kStandInSuffixBytes > kMaxNameBytes) return {};
  return name.substr(name.rfind('/') + 1).append(kStandInMark) +
         agent::pass_id_text(load<std::uint64_t>(random_bytes<8>().data()));
}

}  // namespace

FrameClient::FrameClient(Services& services, FrameSink& sink, const IpAddress& from)
    : pool_(services.pool),
      sink_(sink),
      from_(from),
      authentication_(services, *this),
      channel_(pool_, sink_, authentication_),
      offers_(services, authentication_, from_,
              [this](std::uint32_t call, const std::optional<Failure>& refusal) {
                refusal ? channel_.refuse(call, *refusal) : send_ready(call);
              }),
      handover_(pool_.clock(), [this] { authentication_.agent().touch(); }),
      presence_(pool_.clock(), {.send_ping = [this] { sink_.ping(); },
                                .is_host_responsive = [this] { return sink_.is_host_responsive(); },
                                .on_change =
                                    [this](bool is_absent) {
                                      if (channel_.is_open())
                                        authentication_.agent().engine().set_absent(is_absent);
                                    }}),
      settlement_(pool_.clock(), [this] { authentication_.agent().touch(); }),
      backlog_(pool_.clock(), authentication_, channel_),
      alive_timer_(pool_.clock(), [this] { keep_alive(); }),
      outgoing_(services, authentication_, from_, channel_, input_, handover_, settlement_),
      incoming_(pool_, authentication_, channel_, input_, handover_, backlog_),
      stop_timer_(pool_.clock(), [this] { stop_waiting(); }),
      renewal_timer_(pool_.clock(),
                     [this] { channel_.refuse(std::exchange(renewal_, 0), no_router()); }),
      ask_timer_(pool_.clock(), [this] { ask_for_pass({}); }) {}

FrameClient::~FrameClient() {
  outgoing_.cancel_all();
  incoming_.give_up_all();
  if (has_moved_ && !offers_.is_pending()) authentication_.agent().await_successor();
}

// ---- Hello and pass.

void FrameClient::handle_hello(const ClientFrame& frame) {
  constexpr std::uint32_t kUsualParallel = 1000;
  const Json name = frame.json["instance"];
  const auto pass = frame.json["pass"].text();
  const std::string replaced =
      frame.json["stands_in_for"].text().value_or("").substr(0, kMaxNameBytes);
  const auto instance = name && !name.is_null() ? name.text() : stand_in_instance(replaced);
  const auto parallel = number_up_to(frame.json["parallel"], UINT32_MAX);
  if (!pass) return on_end(refused(Refusal::kNoPass, "the hello frame has no pass (credential)"));
  if (!instance || !parallel)
    return on_end(refused(Refusal::kInvalid,
                          "in a hello frame, 'instance' must be a string and 'parallel' a number"));
  if (const auto seconds = frame.json["min_service_s"].number();
      seconds &&
      !pool_.is_in_service_for(std::min<std::uint64_t>(*seconds, UINT32_MAX) * kNsPerSecond)) {
    return on_end(refused(Refusal::kClosing, "this gateway is out of service, or was so recently"));
  }
  parallel_ = *parallel == 0 ? kUsualParallel : static_cast<std::uint32_t>(*parallel);
  incoming_.set_confirms_cancel(frame.json["confirms_cancel"].is_true());
  is_stand_in_ = frame.json["stands_in_for"].is_text();
  first_backlog_ = frame.json["backlog"].number().value_or(0);
  channel_.begin_authentication(frame.json["revision"].number().value_or(0) >= kRevision);
  authentication_.present(*pass, "/connect",
                          {.from = from_,
                           .own_agent = this,
                           .instance = *instance,
                           .stands_in_for = replaced.substr(replaced.rfind('/') + 1),
                           .takes_over = frame.json["takes_over"].is_true()});
}

CallRecord FrameClient::attempt() {
  return {.began_ns = pool_.clock().now_ns(), .from = from_, .to = "connect"};
}

// Returns when the credential that the client has presented expires.
std::uint32_t FrameClient::expires_s() const noexcept {
  const Token* token = authentication_.token();
  return token != nullptr ? token->expires_s : authentication_.account()->pass.claims.expires_s;
}

void FrameClient::on_access_changed() {
  if (authentication_.is_revoked()) {
    Failure failure =
        refused(Refusal::kClosing, authentication_.access_error()->detail + "; connect again");
    failure.delivered = SLUICE_MAYBE_DELIVERED;
    return close(failure, CloseCode::kGoingAway);
  }
  outgoing_.abandon_denied();
  authentication_.agent().touch();  // on_turn() closes the connection after an expiry
}

void FrameClient::on_admitted() {
  channel_.open();
  input_.open_account(authentication_.account());
  incoming_.open_account(authentication_.account());
  authentication_.agent().set_parallel(parallel_);
  backlog_.set_size(first_backlog_);
  authentication_.agent().engine().options().warns = channel_.supports_revision();
  authentication_.agent().engine().options().holds_cancelled_slots = incoming_.confirms_cancel();
  admit();
  heard_ns_ = pool_.clock().now_ns();
  on_input();
  send_ready(channel_.last_client_call());
  keep_alive();
}

// The binding has a good pass, which is new to this connection.
void FrameClient::admit() {
  sink_.admit(authentication_.account(),
              kFrameHeaderBytes + UINT16_MAX + (std::size_t{pool_.limits().message_mb} << 20));
  const std::uint64_t epoch_ns = pool_.clock().epoch_ns();
  const Token* token = authentication_.token();
  if (!channel_.supports_revision()) return;
  // The warnings of a pass that lasts only seconds begin too late to get another.
  constexpr std::uint32_t kLeastS = 5;
  const std::uint32_t issued_s = token != nullptr
                                     ? static_cast<std::uint32_t>(epoch_ns / kNsPerSecond)
                                     : authentication_.account()->pass.claims.issued_s;
  const std::uint32_t lasts_s = expires_s() - std::min(issued_s, expires_s());
  const std::uint64_t due_ns =
      kNsPerSecond * std::min(agent::pass_warning_s(issued_s, expires_s()),
                              expires_s() - std::min(kLeastS, (lasts_s + 1) / 2));
  ask_pause_ns_ = kNsPerSecond;
  ask_timer_.after(std::max(due_ns, epoch_ns + kNsPerSecond / 2) - epoch_ns);
}

void FrameClient::handle_renewal(const ClientFrame& frame) {
  if (renewal_ != 0)
    return channel_.close_for_violation(
        "wait for the answer to the previous hello before renewing the pass again");
  const auto pass = frame.json["pass"].text();
  if (!pass)
    return channel_.refuse(frame.call,
                           refused(Refusal::kNoPass, "the hello frame has no pass (credential)"));
  renewal_ = frame.call;
  renewal_timer_.after(kRenewalNs);
  authentication_.renew(*pass, "/connect", from_);
}

// The router's answer counts also if the client has been told that none has come.
void FrameClient::on_renewed(const std::optional<Failure>& refusal) {
  renewal_timer_.stop();
  if (!refusal && input_.has_account()) {
    input_.move_to(authentication_.account());
    incoming_.move_to(authentication_.account());
    admit();
  }
  if (const std::uint32_t call = std::exchange(renewal_, 0); call != 0)
    refusal ? channel_.refuse(call, *refusal) : send_ready(call);
  authentication_.agent().touch();  // the old token may have expired meanwhile
}

// Is repeated with growing pauses, but several times before the end.
void FrameClient::ask_for_pass(std::string_view warning) {
  constexpr std::uint64_t kLongestPauseNs = 60 * kNsPerSecond;
  auto json = JsonWriter::object();
  json.member("renew", true);
  if (!warning.empty()) json.member("warning", warning);
  channel_.send(Kind::kAlive, 0, json.take());
  const std::uint64_t end_ns = expires_s() * kNsPerSecond;
  const std::uint64_t left_ns = end_ns - std::min(end_ns, pool_.clock().epoch_ns());
  ask_timer_.after(std::max(std::min(ask_pause_ns_, left_ns / 2), kNsPerSecond));
  ask_pause_ns_ = std::min(2 * ask_pause_ns_, kLongestPauseNs);
}

void FrameClient::handle_warning(const agentlib::Event& event) {
  const std::string text = detail_of({.detail = event.failure.text});
  if (text.empty()) return;
  if (event.failure.reason == SLUICE_DENIED) {
    if (authentication_.token() == nullptr) ask_for_pass(text);  // a user cannot replace the pass
    return;
  }
  auto json = JsonWriter::object();
  json.member("warning", text);
  const auto add_increase = [&](std::string_view name, agentlib::Counter counter,
                                std::uint64_t& told) {
    const std::uint64_t count = authentication_.agent().engine().tally()[counter];
    if (count != told) json.member(name, count - std::exchange(told, count));
  };
  add_increase("dropped", agentlib::Counter::kDroppedFull, told_dropped_);
  add_increase("subscription_gaps", agentlib::Counter::kSubscriptionGaps, told_gaps_);
  channel_.send(Kind::kAlive, 0, json.take());
}

// ---- Signs of life, and the end.

void FrameClient::handle_signal(const ClientFrame& frame) {
  if (!channel_.is_open() || !channel_.supports_revision()) return;
  if (frame.json["pong"].is_true()) incoming_.handle_pong();
  if (const auto backlog = frame.json["backlog"].number()) {
    backlog_.enable();
    backlog_.set_size(*backlog);
  }
  if (has_moved_ && frame.json["hand_over"].is_true()) {
    if (pool_.is_out_of_service()) handover_.hurry(pool_.limits().drain_s * kNsPerSecond);
    handover_.begin(is_stand_in_);
    authentication_.agent().touch();
  }
  if (!frame.json["moved"].is_true() || std::exchange(has_moved_, true)) return;
  authentication_.agent().session().remember_offers();
  if (pool_.is_out_of_service())
    authentication_.agent().session().announce_move(pool_.clock().now_ns());
  if (!backlog_.is_enabled()) warn_of_gap();  // An older client does not know that itself.
  offers_.withdraw_all();
}

void FrameClient::on_end(const Failure& failure) {
  close(failure, CloseCode::kPolicy);
}

void FrameClient::keep_alive() {
  const std::uint64_t now = pool_.clock().now_ns();
  if (channel_.is_closed()) return;
  if (now >= heard_ns_ + kSilentNs) {
    return close(refused(Refusal::kSilent, "no frame was received from this client for 30 s"),
                 CloseCode::kPolicy);
  }
  if (now >= channel_.sent_ns() + kAliveNs) channel_.send(Kind::kAlive, 0);
  alive_timer_.at(std::min(channel_.sent_ns() + kAliveNs, heard_ns_ + kSilentNs));
}

void FrameClient::drain() {
  if (!channel_.is_open())
    return close(refused(Refusal::kClosing, "this gateway is stopping"), CloseCode::kGoingAway);
  const std::uint64_t ns = pool_.limits().drain_s * kNsPerSecond;
  // A client that always has a call open would otherwise be cut off in the middle of some.
  calls_until_ns_ = pool_.clock().now_ns() + ns / 2;
  if (!channel_.supports_revision()) return authentication_.agent().drain(ns);
  channel_.send(Kind::kAlive, 0, R"({"stopping":true})");
  stop_timer_.after(std::min(kMovingNs, ns / 2));
  handover_.limit(ns);
  authentication_.agent().touch();
}

// A client of release 0.4.0 knows only `stopping`. It would leave even its only gateway, so it is
// not told of a router that may just be restarting.
void FrameClient::service_changed() {
  if (!channel_.is_open() || !channel_.supports_revision() || calls_until_ns_ != kNever) return;
  channel_.send(Kind::kAlive, 0,
                pool_.may_be_restarting()   ? R"({"out_of_service":true})"
                : pool_.is_out_of_service() ? R"({"stopping":true,"out_of_service":true})"
                                            : R"({"out_of_service":false})");
}

// A client that has moved ends the connection by itself, and until then gets messages to its name.
void FrameClient::stop_waiting() {
  stop_timer_.stop();
  if (handover_.has_begun()) return;
  if (has_moved_ && pool_.clock().now_ns() < calls_until_ns_)
    return stop_timer_.at(calls_until_ns_);
  warn_of_gap();
  authentication_.agent().drain(pool_.limits().drain_s * kNsPerSecond);
}

void FrameClient::warn_of_gap() {
  constexpr std::string_view kText =
      "records may have been lost: this agent leaves its gateway without handing its "
      "subscriptions over";
  if (authentication_.agent().session().selectors().wants_any())
    channel_.send(Kind::kAlive, 0, JsonWriter::object().member("warning", kText).take());
}

void FrameClient::advance_handover() {
  const bool has_calls = !outgoing_.empty() || incoming_.has_requests() || offers_.is_pending();
  if (!handover_.advance(authentication_.agent(), has_calls)) return;
  if (handover_.state() == ClientHandover::State::kReleasing) incoming_.release_backlog();
  if (handover_.state() == ClientHandover::State::kDone)
    channel_.send(Kind::kAlive, 0, R"({"handed_over":true})");
  authentication_.agent().touch();
}

void FrameClient::on_room() {
  if (!channel_.is_open()) return;
  // A client that is behind is not read, so its frames may have waited.
  heard_ns_ = pool_.clock().now_ns();
  on_input();
  authentication_.agent().touch();
}

void FrameClient::on_turn() {
  if (!incoming_.held().empty()) incoming_.release_held();
  channel_.flush_starts();
  if (offers_.is_pending()) offers_.advance(incoming_.size(), has_moved_);
  incoming_.resume_downloads();
  if (backlog_.is_enabled()) backlog_.copy_waiting(incoming_.held());
  if (channel_.is_open() && channel_.supports_revision()) {
    const agentlib::Counters& tally = authentication_.agent().engine().tally();
    presence_.set_arrivals(tally[agentlib::Counter::kReceived] +
                           tally[agentlib::Counter::kRefusedStalled]);
    report_settled();
  }
  if (const Failure* access_error = authentication_.access_error();
      access_error != nullptr && outgoing_.empty() && renewal_ == 0)
    return close(*access_error, CloseCode::kGoingAway);
  if (handover_.has_begun()) return advance_handover();
  if (calls_until_ns_ == kNever || (has_moved_ && pool_.clock().now_ns() < calls_until_ns_)) return;
  // A client that has drained its own agent may still have records to flush.
  if (stop_timer_.due_ns != kNever) return;
  if (!channel_.is_closed() && outgoing_.empty() && incoming_.empty() &&
      authentication_.agent().engine().is_drained()) {
    channel_.close_quietly(CloseCode::kGoingAway);
  }
}

}  // namespace sluice::gateway
