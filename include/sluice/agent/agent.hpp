// The SDK: everything that a program needs to be an agent of a Sluice router. Register under a
// lease, send and receive messages in batches, resolve names and capabilities, ping. Only one
// thread at a time may use an Agent. An Agent has no thread, timer or signal handler of its own:
// receive() renews the lease when it is due, so call it at least every heartbeat_period(). With
// several routers, call it continually, because it also detects the failure of a router.
//
//   auto agent = sluice::agent::Agent::create({.name = "acme/prod/translate/7", .tenant = 1,
//                                              .token = token, .router =
//                                              *parse_endpoint("10.77.1.1:7600")});
//   if (auto granted = agent->register_with_router(2s); !granted) die(granted.error().message());
//   agent->send(agent->message_to(other_id), payload);
//   for (const auto& message : *agent->receive(100ms)) handle(message);
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "agent.pb.h"
#include "sluice/agent/addresses.hpp"
#include "sluice/agent/failover.hpp"
#include "sluice/agent/messenger.hpp"
#include "sluice/agent/record_search.hpp"
#include "sluice/agent/selector_sync.hpp"
#include "sluice/base/record.hpp"

namespace sluice::agent {

class Agent {
 public:
  // Opens the sockets, but sends nothing yet. `links` replace the sockets for some of the routers,
  // which must then all be different.
  static Result<Agent> create(Options options, RouterLinks links = {}) {
    if (!options.token && !(options.id && options.name.empty())) {
      const auto ok = apply_pass(options.pass, options.name, options.tenant);
      if (!ok) return std::unexpected(ok.error());
    }
    const auto id = check_options(options);
    if (!id) return std::unexpected(id.error());
    options.routers = routers_of(options);
    options.router = options.routers.front();
    auto sockets = RouterSockets::open(options.routers, options.local, options.max_message_bytes,
                                       std::move(links));
    if (!sockets) return std::unexpected(sockets.error());
    return Agent(Messenger(std::move(options), *id, std::move(*sockets)));
  }

  const Id& id() const noexcept { return messenger_.id(); }
  const Options& options() const noexcept { return messenger_.options(); }
  int fd() const noexcept { return sockets().fd(); }  // readable when receive() has something
  Result<Endpoint> local_endpoint() const { return sockets().local_endpoint(failover_.first()); }
  std::chrono::seconds heartbeat_period() const noexcept {
    return granted_ ? granted_->heartbeat : std::chrono::seconds(0);
  }
  // The error of the last attempt to renew the lease: the router refused it or cannot be
  // reached. nullopt if the attempt succeeded.
  const std::optional<Error>& lease_error() const noexcept { return lease_error_; }

  // Says that the pass ends soon, or that the tenant is giving up the key of the token or pass.
  // Empty if there is no reason to replace it.
  std::string credential_warning() const {
    const auto& pass = options().pass;
    if (has_previous_key_) return previous_key_warning(pass.has_value());
    return pass ? pass_warning(pass->claims, realtime_ns() / kNsPerSecond) : std::string();
  }
  // These replace the token or pass; receive() then registers with the new one.
  void use_token(const Token& token) { use_credential(token, std::nullopt); }
  Status use_pass(Pass pass) {
    if (auto ok = check_holder(pass.claims, options().name, options().tenant); !ok) return ok;
    use_credential(std::nullopt, std::move(pass));
    return {};
  }

  struct RoutersInUse {
    Endpoint first;                   // the agent is registered there, and sends through it
    std::optional<Endpoint> standby;  // delivers to the agent while the first one is down
  };
  RoutersInUse routers_in_use() const {
    const auto standby = failover_.standby();
    return {sockets().router(failover_.first()),
            standby ? std::optional(sockets().router(*standby)) : std::nullopt};
  }

  // Registers the agent and waits for the router's answer; repeats the request every 200 ms. Tries
  // several routers in turn, for a second each. Data that arrives before the answer, such as the
  // messages that the router has held for the agent, is kept for receive().
  Result<Granted> register_with_router(std::chrono::nanoseconds timeout) {
    const std::uint64_t deadline = monotonic_ns() + static_cast<std::uint64_t>(timeout.count());
    const std::size_t routers = sockets().size();
    for (std::size_t tried = 1;; ++tried) {
      const auto left = std::chrono::nanoseconds(deadline - std::min(deadline, monotonic_ns()));
      const auto registered =
          register_at(failover_.target(), routers == 1 ? left : std::min(left, kTurn));
      if (registered) {
        selector_status_ = send_selectors(deadline);
        return *granted_;
      }
      const bool is_final = tried >= routers && !registered.error().retryable();
      if (routers == 1 || is_final || monotonic_ns() + Messenger::kRetryNs >= deadline) {
        return std::unexpected(registered.error());
      }
      if (tried % routers == 0) {
        std::this_thread::sleep_for(std::chrono::nanoseconds(Messenger::kRetryNs));
      }
    }
  }

  // Ends the lease: the router removes the agent at once. Other routers are notified, too, but the
  // call does not wait for them.
  Status unregister(std::chrono::nanoseconds timeout) {
    granted_.reset();
    const std::string body = sluice::agent::Unregister{}.SerializeAsString();
    for (std::size_t router = 0; router < asked_.size(); ++router) {
      if (asked_[router] && router != failover_.first())
        (void)messenger_.send_request(router, MessageType::kUnregister, body);
    }
    asked_.assign(asked_.size(), false);
    const auto reply = request(failover_.first(), MessageType::kUnregister, body, timeout);
    if (!reply) return fail(reply.error(), "unregistering");
    RegisterReply parsed;
    if (!parsed.ParseFromString(*reply)) return fail(ErrorCode::kCorrupt, "unreadable reply");
    return detail::check_reply(parsed.status(), parsed.message());
  }

  Result<std::vector<Member>> resolve(const Resolve& what, std::chrono::nanoseconds timeout) {
    const auto reply =
        request(failover_.first(), MessageType::kResolve, what.SerializeAsString(), timeout);
    if (!reply) return fail(reply.error(), "resolving");
    ResolveReply parsed;
    if (!parsed.ParseFromString(*reply)) return fail(ErrorCode::kCorrupt, "unreadable reply");
    if (auto ok = detail::check_reply(parsed.status(), parsed.message()); !ok) {
      return std::unexpected(ok.error());
    }
    return std::vector<Member>(parsed.members().begin(), parsed.members().end());
  }

  // Asks the router for the address of a capability, pattern or expression ("translate/* and gpu"),
  // to be used with message_to(). The agent renews it as long as it lives. Errors explain what is
  // wrong with the expression, or report that the tenant has too many.
  Result<Address> address_of(const std::string& expression, std::chrono::nanoseconds timeout) {
    Resolve what;
    what.set_capability(expression);
    constexpr std::chrono::milliseconds kPause{
        100};  // if the tenant has asked for too many at once
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    ResolveReply parsed;
    for (;;) {
      const auto reply =
          request(failover_.first(), MessageType::kResolve, what.SerializeAsString(), timeout);
      if (!reply) return fail(reply.error(), "resolving");
      if (!parsed.ParseFromString(*reply)) return fail(ErrorCode::kCorrupt, "unreadable reply");
      timeout = deadline - std::chrono::steady_clock::now() - kPause;
      if (parsed.status() != NOT_READY || !parsed.address().empty() || timeout < kPause) break;
      std::this_thread::sleep_for(kPause);
    }
    if (auto ok = detail::check_reply(parsed.status(), parsed.message()); !ok) {
      return std::unexpected(ok.error());
    }
    if (parsed.address().size() != sizeof(Id)) {
      return fail(ErrorCode::kUnsupported, "the router's release is too old to report addresses");
    }
    Address address{sluice::load<Id>(parsed.address().data()),
                    {parsed.members().begin(), parsed.members().end()}};
    addresses_.granted(expression, address.id, parsed.lease_s(), monotonic_ns());
    return address;
  }

  // Stops new conversations with the agent. Messages to its own name still arrive until it
  // unregisters.
  void drain() {
    messenger_.set_draining();
    failover_.renew(monotonic_ns());
  }
  // Reports how busy the agent is, by its own measure: 0 to 255. Capabilities with policy least
  // prefer agents with a low value. Call it as often as you like.
  void report_load(std::uint8_t busy) {
    load_.set(busy);
    send_load(false);
  }

  // Changes the selectors of the agent: it wants the records in which a field has a value, such as
  // "order.customer=4711". sluice/base/selector.hpp describes the texts. Waits until the router has
  // stored the change; after an error the agent has its earlier selectors. Only changes are sent,
  // so an agent may have very many. Before register_with_router(), the changes are only stored.
  Status change_selectors(const SelectorChanges& changes, std::chrono::nanoseconds timeout) {
    if (auto ok = selectors_.change(changes); !ok) return ok;
    if (!granted_) return {};
    selector_status_ = send_selectors(monotonic_ns() + static_cast<std::uint64_t>(timeout.count()));
    if (!selector_status_) selectors_.revert();
    return selector_status_;
  }
  // Whether the router has the selectors that the agent wants: after a change of the router,
  // receive() sends them again.
  const Status& selector_status() const noexcept { return selector_status_; }

  // Returns the agents that a record concerns, because they have a selector that fits it.
  Result<Affected> affected(const Record& record, std::chrono::nanoseconds timeout) {
    const std::uint64_t deadline = monotonic_ns() + static_cast<std::uint64_t>(timeout.count());
    auto selectors = record.selectors();
    if (!selectors) return std::unexpected(selectors.error());
    RecordSearch search(std::move(*selectors), pass_bytes(options().pass, options().name));
    while (const auto asked = search.next()) {
      const auto reply =
          request(failover_.first(), MessageType::kResolve,
                  detail::message_of(*asked).SerializeAsString(), left_until(deadline));
      if (!reply) return fail(reply.error(), "looking up the subscribers of a record");
      ResolveReply parsed;
      if (!parsed.ParseFromString(*reply)) return fail(ErrorCode::kCorrupt, "unreadable reply");
      if (auto ok = detail::check_reply(parsed.status(), parsed.message()); !ok) {
        return std::unexpected(ok.error());
      }
      search.take(detail::page_of(parsed.selected()));
    }
    return std::move(search).result();
  }
  // Sends a message to each agent that the record concerns, and returns these agents. After an
  // error, some of them may have received the message.
  Result<Affected> publish(const Record& record, std::span<const std::byte> payload,
                           std::chrono::nanoseconds timeout) {
    const std::uint64_t deadline = monotonic_ns() + static_cast<std::uint64_t>(timeout.count());
    auto found = affected(record, timeout);
    if (!found) return found;
    std::vector<Outgoing> messages;
    for (const Id& agent : found->agents)
      messages.push_back({message_to(agent), payload});
    for (std::span<Outgoing> rest(messages); !rest.empty();) {
      const auto sent = send(rest);
      if (!sent) return std::unexpected(sent.error());
      rest = rest.subspan(*sent);
      if (rest.empty()) break;
      if (monotonic_ns() >= deadline) {
        return fail(ErrorCode::kTimeout,
                    std::to_string(rest.size()) + " of " + std::to_string(messages.size()) +
                        " messages were not sent in time",
                    ErrorSource::kLocal, true);
      }
      std::this_thread::sleep_for(std::chrono::microseconds(50));
    }
    return found;
  }

  // Returns the round-trip time to another agent, to a router, or to a member of a capability.
  // Fails on timeout, or when a notice reports that the destination cannot be reached. Other
  // messages that arrive in the meantime are discarded.
  Result<std::chrono::nanoseconds> ping(const Id& destination, std::chrono::nanoseconds timeout,
                                        std::uint8_t flags = message_flag::kNotify) {
    Envelope echo = message_to(destination);
    echo.type = static_cast<std::uint8_t>(MessageType::kEcho);
    echo.flags = flags;
    const std::uint64_t start = monotonic_ns();
    if (auto ok = send(echo, {}); !ok) return std::unexpected(ok.error());
    std::optional<Error> undelivered;
    const auto is_answer = [&](const Message& message) {
      if (message.envelope.sequence != echo.sequence) return false;
      if (message.type() == MessageType::kNotice) {
        undelivered =
            Error(ErrorCode::kUnavailable,
                  "not delivered: " +
                      std::string(to_string(static_cast<NoticeReason>(message.envelope.reason))),
                  ErrorSource::kRemote, true);
        return true;
      }
      return message.type() == MessageType::kEchoReply;
    };
    const bool answered = messenger_.wait_for(
        timeout, is_answer,
        [this](const Message& other, std::size_t from) { handle(other, from); });
    if (undelivered) return std::unexpected(*undelivered);
    if (!answered) return fail(ErrorCode::kTimeout, "no answer", ErrorSource::kRemote, true);
    return std::chrono::nanoseconds(monotonic_ns() - start);
  }

  // Returns an envelope that the caller can complete: type data, class 3, no lifetime, hop limit
  // 16, the next sequence number and the current time. The routing key is taken from the
  // destination.
  Envelope message_to(const Id& destination) noexcept { return messenger_.message_to(destination); }
  // Returns an envelope for a member of an address. The routing key is taken from this agent, so
  // with policy hash all its messages go to the same member; set another key for each conversation.
  Envelope message_to(const Address& address) noexcept {
    Envelope e = messenger_.message_to(address.id);
    e.flags = message_flag::kCapability;
    e.routing_key = sluice::load<Big64>(id().bytes.data());
    return e;
  }
  // Returns the envelope for an answer to a message: it goes to the sender, with the same sequence
  // number and routing key.
  Envelope reply_to(const Message& request) noexcept {
    Envelope e = messenger_.message_to(request.envelope.source);
    e.sequence = request.envelope.sequence;
    e.routing_key = request.envelope.routing_key;
    return e;
  }

  // Sends the messages in order and returns how many the kernel accepted. Sets their payload
  // lengths.
  Result<std::size_t> send(std::span<Outgoing> messages) {
    auto sent = messenger_.send(failover_.first(), messages);
    if (!sent) failover_.suspect_first(monotonic_ns());
    return sent;
  }
  // Sends one message. Fails if the kernel does not accept it.
  Status send(const Envelope& envelope, std::span<const std::byte> payload) {
    auto sent = messenger_.send(failover_.first(), envelope, payload);
    if (!sent && sent.error().source() == ErrorSource::kRemote) {
      failover_.suspect_first(monotonic_ns());
    }
    return sent;
  }

  // Waits up to `timeout` for messages and returns those that have arrived, at most kMaxBatch:
  // data, notices and echo replies. Also answers echo requests, processes lease replies, and renews
  // the lease when due.
  Result<std::span<const Message>> receive(std::chrono::nanoseconds timeout) {
    const std::uint64_t deadline =
        monotonic_ns() + static_cast<std::uint64_t>(std::max(timeout.count(), std::int64_t{0}));
    messages_.clear();
    if (!kept_.empty()) return hand_out_kept();
    do {
      if (auto ok = renew_lease(); !ok) return std::unexpected(ok.error());
      const auto datagrams =
          messenger_.receive(granted_ ? std::min({deadline, failover_.next_ns(),
                                                  addresses_.next_ns(), selectors_.next_ns()})
                                      : deadline);
      if (datagrams.error) {
        if (!datagrams.error->retryable() && sockets().size() == 1) {
          return std::unexpected(*datagrams.error);
        }
        note_error(datagrams.router, *datagrams.error);
        break;
      }
      for (const auto& datagram : datagrams.bytes) {
        const auto message = messenger_.parse(datagram);
        if (message && !handle(*message, datagrams.router)) messages_.push_back(*message);
      }
      if (!messages_.empty()) failover_.delivered_by(datagrams.router, monotonic_ns());
    } while (messages_.empty() && monotonic_ns() < deadline);
    return std::span<const Message>(messages_);
  }

  // Number of datagrams that were received but not delivered, because they were not valid messages
  // or were too long.
  std::uint64_t malformed() const noexcept { return messenger_.malformed(); }

 private:
  static constexpr std::chrono::nanoseconds kTurn = std::chrono::seconds(1);
  static constexpr std::uint64_t kSelectorsAgainNs = 5 * kNsPerSecond;  // after a refusal
  static constexpr std::size_t kMostKeptBytes = 16 << 20;

  explicit Agent(Messenger messenger)
      : messenger_(std::move(messenger)),
        failover_(sockets().size()),
        asked_(sockets().size()),
        unanswered_(sockets().size()) {
    moves_ = sockets().moves();
    failover_.spread(sluice::load<std::uint64_t>(id().bytes.data()));
  }

  const RouterSockets& sockets() const noexcept { return messenger_.sockets(); }
  Result<std::string> request(std::size_t router, MessageType type, const std::string& body,
                              std::chrono::nanoseconds timeout) {
    return messenger_.request(router, type, body, timeout,
                              [this](const Message& other, std::size_t from) {
                                if (!handle(other, from) && other.type() == MessageType::kData)
                                  keep(other);
                              });
  }

  // ---- data that arrives while a request waits for its answer

  struct Kept {
    Envelope envelope;
    std::vector<std::byte> payload;
  };

  void keep(const Message& message) {
    const std::size_t bytes = sizeof(Kept) + message.payload.size();
    if (kept_bytes_ + bytes > kMostKeptBytes) return;
    kept_bytes_ += bytes;
    kept_.push_back({message.envelope, {message.payload.begin(), message.payload.end()}});
  }

  std::span<const Message> hand_out_kept() {
    handed_out_.clear();
    for (; !kept_.empty() && handed_out_.size() < kMaxBatch; kept_.pop_front()) {
      kept_bytes_ -= sizeof(Kept) + kept_.front().payload.size();
      handed_out_.push_back(std::move(kept_.front()));
    }
    for (const Kept& one : handed_out_)
      messages_.push_back({one.envelope, one.payload});
    return messages_;
  }

  // ---- the lease

  void use_credential(const std::optional<Token>& token, std::optional<Pass> pass) {
    messenger_.set_credential(token, std::move(pass));
    has_previous_key_ = false;
    failover_.renew(monotonic_ns());
  }

  Status register_at(std::size_t router, std::chrono::nanoseconds timeout) {
    asked_[router] = true;
    const auto body = detail::registration(options(), sockets().router(router), false);
    const auto reply = request(router, MessageType::kRegister, body, timeout);
    if (reply) return accept_lease(router, *reply);
    failover_.try_next_target(monotonic_ns());
    return fail(reply.error(), "registering");
  }

  void send_load(bool is_renewal) {
    const auto busy = load_.next(is_renewal, monotonic_ns());
    if (!busy || !granted_) return;
    Envelope e = messenger_.message_to(id());
    e.type = static_cast<std::uint8_t>(MessageType::kLoad);
    e.message_type.set(*busy);
    (void)messenger_.send(failover_.first(), e,
                          {});  // lost ones are repeated with the next renewal
  }

  void renew_addresses() {
    while (const auto due = addresses_.next(monotonic_ns())) {
      Resolve what;
      what.set_capability(*due);
      (void)messenger_.send_request(failover_.first(), MessageType::kResolve,
                                    what.SerializeAsString());
    }
  }

  Status renew_lease() {
    if (!granted_) return {};
    renew_addresses();
    // The address of the host has changed: its routers must learn the new one.
    if (std::exchange(moves_, sockets().moves()) != sockets().moves())
      failover_.renew(monotonic_ns());
    while (const auto due = failover_.next(monotonic_ns())) {
      asked_[due->router] = true;
      // The routers may send their answers to an address that the host no longer has, so choose the
      // source address again.
      if (++unanswered_[due->router] > 2) messenger_.choose_source(due->router);
      const auto sent = messenger_.send_request(
          due->router, MessageType::kRegister,
          detail::registration(options(), sockets().router(due->router), due->standby));
      if (!due->standby) send_load(true);
      if (sent) continue;
      if (!sent.error().retryable() && asked_.size() == 1) return std::unexpected(sent.error());
      note_error(due->router, sent.error());
    }
    if (selectors_.next_ns() <= monotonic_ns()) {
      // If this fails, the router will be suspected because of its lease.
      selector_request_ = messenger_
                              .send_request(failover_.first(), MessageType::kRegister,
                                            selector_registration(failover_.first()))
                              .value_or(0);
      selectors_.set_next(monotonic_ns() + Messenger::kRetryNs);
    }
    return {};
  }

  void note_error(std::size_t router, const Error& error) {
    if (router != failover_.first()) return;
    lease_error_ = error;  // the router may become reachable again
    failover_.suspect_first(monotonic_ns());
  }

  Status accept_lease(std::size_t router, std::string_view payload) {
    unanswered_[router] = 0;
    const auto reply = detail::parse_register_reply(payload);
    if (!reply) return std::unexpected(reply.error());
    const auto ok = detail::check_registration(options(), *reply);
    const bool is_about_standby = reply->standby() || router != failover_.target();
    const auto granted = ok ? detail::granted_by(*reply) : Granted{};
    failover_.answered(router,
                       {.accepted = ok.has_value(),
                        .standby = reply->standby(),
                        .leaving = reply->leaving(),
                        .heartbeat_ns = static_cast<std::uint64_t>(
                            std::chrono::nanoseconds(granted.heartbeat).count())},
                       monotonic_ns());
    if (is_about_standby) return ok;
    if (ok) granted_ = granted;
    if (ok) failover_.set_cluster_round_trip(reply->cluster_round_trip_ms() * kNsPerMs);
    if (ok) has_previous_key_ = reply->previous_key();
    lease_error_ = ok ? std::nullopt : std::optional(ok.error());
    if (ok && reply->has_selectors()) selectors_.compare(detail::report_of(reply->selectors()));
    return ok;
  }

  // ---- selectors: they travel with registrations

  static std::chrono::nanoseconds left_until(std::uint64_t deadline_ns) noexcept {
    return std::chrono::nanoseconds(deadline_ns - std::min(deadline_ns, monotonic_ns()));
  }

  // Returns a registration with the next part of the changes. Protobuf reads two messages that
  // follow each other as one.
  std::string selector_registration(std::size_t router) {
    constexpr std::size_t kMostBytes = 1100;  // not fragmented on any link
    std::string body = detail::registration(options(), sockets().router(router), false);
    const std::size_t used = body.size() + pass_bytes(options().pass, options().name);
    Register more;
    *more.mutable_selectors() =
        detail::message_of(selectors_.next(kMostBytes - std::min(kMostBytes, used)));
    return body + more.SerializeAsString();
  }

  // Sends all changes and waits for the answers.
  Status send_selectors(std::uint64_t deadline_ns) {
    selector_request_ = 0;
    while (selectors_.has_work()) {
      const std::size_t router = failover_.first();
      const auto reply = request(router, MessageType::kRegister, selector_registration(router),
                                 left_until(deadline_ns));
      if (!reply) return fail(reply.error(), "changing selectors");
      if (auto ok = accept_lease(router, *reply); !ok) return ok;
      if (auto ok = accept_selectors(*reply); !ok) return ok;
    }
    return {};
  }

  Status accept_selectors(std::string_view payload) {
    const auto reply = detail::parse_register_reply(payload);
    if (!reply) return std::unexpected(reply.error());
    if (reply->has_selectors()) return selectors_.answered(detail::report_of(reply->selectors()));
    return fail(
        ErrorCode::kUnsupported,
        "the router's release is too old to support selectors (content-based subscriptions)",
        ErrorSource::kRemote);
  }

  // Returns true if the message was handled here and is not for the caller.
  bool handle(const Message& message, std::size_t router) {
    switch (message.type()) {
      case MessageType::kEcho: {
        Envelope reply = message.envelope;
        reply.version_and_length = kVersionAndLength;  // options are not echoed
        reply.type = static_cast<std::uint8_t>(MessageType::kEchoReply);
        reply.flags = 0;
        reply.hop_limit = 16;
        reply.destination = message.envelope.source;
        reply.source = id();
        reply.tenant.set(options().tenant);
        // The reply is lost if the queue is full, as an echo request can be.
        (void)messenger_.send(router, reply, message.payload);
        return true;
      }
      case MessageType::kRegisterReply:
        if (messenger_.corrects_clock(message)) return true;  // the request is repeated
        if (granted_) (void)accept_lease(router, message.text());
        if (selector_request_ != 0 && message.envelope.sequence.get() == selector_request_) {
          selector_status_ = accept_selectors(message.text());
          selectors_.set_next(monotonic_ns() + (selector_status_ ? 0 : kSelectorsAgainNs));
        }
        return true;
      case MessageType::kResolveReply: {
        ResolveReply reply;  // to a renewal, or to a request that has already timed out
        if (reply.ParseFromString(std::string(message.text())) && reply.status() == OK &&
            reply.address().size() == sizeof(Id)) {
          addresses_.renewed(sluice::load<Id>(reply.address().data()), reply.lease_s(),
                             monotonic_ns());
        }
        return true;
      }
      case MessageType::kNotice:
        if (const auto undelivered = message.undelivered()) {
          addresses_.lost(undelivered->destination, monotonic_ns());
        }
        return false;
      default:
        return false;
    }
  }

  Messenger messenger_;
  Failover failover_;
  std::vector<bool> asked_;                // by router: whether it was sent a registration
  std::vector<std::uint32_t> unanswered_;  // by router: registrations since its last answer
  std::uint64_t moves_ = 0;                // as of the last registration
  std::vector<Message> messages_;
  std::deque<Kept> kept_;
  std::size_t kept_bytes_ = 0;
  std::vector<Kept> handed_out_;  // by the last receive()
  std::optional<Granted> granted_;
  Addresses addresses_;
  LoadReport load_;
  std::optional<Error> lease_error_;
  bool has_previous_key_ = false;
  SelectorSync selectors_;
  Status selector_status_;
  std::uint32_t selector_request_ = 0;  // sequence number of the last part that receive() sent
};

}  // namespace sluice::agent
