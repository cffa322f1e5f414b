// Drivers with passes around a router that forwards everything, in virtual time, and somebody on
// the path who may read, change and add datagrams. For tests and the fuzzer; one thread.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "sdk/core/driver/driver.hpp"
#include "tests/support/datagram_digest.hpp"
#include "tests/support/vouching.hpp"

namespace sluice::agentlib::sealed {

inline Bytes bytes_in(std::string_view text) {
  return std::as_bytes(std::span(text));
}

class Net {
 public:
  static constexpr std::uint64_t kEpochNs = 1'800'000'000 * kNsPerSecond;

  struct Handled {
    std::string text;
    std::string caller;  // its name; empty: the message came in clear
    std::uint32_t flags = 0;
    std::optional<TraceContext> trace;
    std::optional<JobOption> job;
    std::string metadata;
    std::string user;  // SERVICE/NAME, or empty
    bool is_delegated = false;
  };
  struct Outcome {
    std::uint64_t id = 0;
    bool has_ended = false;
    Failure failure;
    std::vector<Handled> replies;
  };

  // It answers each request with the same text.
  struct Agent final : Network {
    Agent(Net& its_net, const Identity& identity, const std::string& stands_in_for)
        : net(its_net),
          id(identity.id),
          driver(identity, options_of(identity, stands_in_for), std::nullopt, *this) {}

    static EngineOptions options_of(const Identity& identity, const std::string& stands_in_for) {
      return {.self = identity.id,
              .tenant = identity.tenant,
              .epoch_ns = kEpochNs,
              .secret = SipKey::of(identity.id.bytes),
              .stands_in_for = stands_in_for};
    }
    Status send(std::size_t, std::span<const Datagram> datagrams) override {
      for (const Datagram& one : datagrams) {
        std::string bytes(reinterpret_cast<const char*>(&one.head), one.head_bytes);
        if (!one.body.empty())
          bytes.append(reinterpret_cast<const char*>(one.body.data()), one.body.size());
        net.on_way_.push_back(std::move(bytes));
      }
      return {};
    }
    bool choose_source(std::size_t) override { return false; }
    std::uint32_t datagram_bytes(std::size_t) const override { return 1472; }

    std::uint64_t counter(std::string_view name) {
      for (const sluice_counter& one : driver.engine().counters())
        if (one.name == name) return one.value;
      return UINT64_MAX;
    }

    Net& net;
    Id id;
    Driver driver;
    std::vector<Handled> handled;
    std::vector<std::string> warnings;
    bool is_paused = false;  // Its program takes no events.
  };

  test::Vouching vouching{.seal = Seal::kRequired};
  bool has_control_plane = true;
  // Sees each data message between agents. Returns false to drop it.
  std::function<bool(std::string& datagram)> on_path = [](std::string&) { return true; };
  // Sees each answer of the control plane.
  std::function<void(std::string& datagram)> on_answer = [](std::string&) {};
  // Returns the answer to a report of calls.
  std::function<std::optional<HeartbeatReply>(const Envelope& report)> on_report;
  std::uint64_t now_ns = kNsPerSecond;

  // Replaces an agent of this name. `claims` nullopt: it has a token.
  Agent& start(const std::string& name, const std::vector<std::string>& capabilities = {},
               const std::optional<agent::PassClaims>& claims = agent::PassClaims{},
               const std::string& stands_in_for = "") {
    Identity identity{.name = name, .id = id_of_name(name), .tenant = 1};
    identity.routers.resize(1);
    if (claims) identity.pass = vouching.pass_for(name, *claims);
    if (identity.pass) identity.tenant = identity.pass->claims.tenant;
    agents_.remove_if([&](const Agent& one) { return one.id == identity.id; });
    Agent& added = agents_.emplace_back(*this, identity, stands_in_for);
    for (const std::string& capability : capabilities)
      std::ignore = added.driver.session().serve(capability, now_ns);
    run(1);
    return added;
  }

  // `to`: as in the C interface. The outcome is filled in by run().
  Outcome& submit(Agent& from, std::string_view to, std::string_view text,
                  std::uint32_t flags = SLUICE_ANSWER_WANTED, std::uint64_t timeout_ms = 0) {
    CallOptions options{
        .to = target_of(to), .payload = Payload::copy(bytes_in(text)), .flags = flags};
    if (options.to.capability) options.capability = std::make_shared<std::string>(to.substr(1));
    if (timeout_ms != 0) options.deadline_ns = now_ns + timeout_ms * kNsPerMs;
    return submit(from, std::move(options));
  }
  Outcome& submit(Agent& from, CallOptions&& options) {
    Outcome& outcome = outcomes_.emplace_back();
    options.user = &outcome;
    outcome.id = from.driver.submit(std::move(options), now_ns);
    return outcome;
  }
  Outcome& call(Agent& from, std::string_view to, std::string_view text,
                std::uint32_t flags = SLUICE_ANSWER_WANTED, std::uint64_t timeout_ms = 0) {
    Outcome& outcome = submit(from, to, text, flags, timeout_ms);
    for (int i = 0; i < 100'000 && !outcome.has_ended; ++i)
      run(1);
    return outcome;
  }
  static Target target_of(std::string_view to) {
    const bool is_capability = to.starts_with('@') || to.starts_with('*');
    return {id_of_name(to.substr(is_capability ? 1 : 0)), is_capability, to.starts_with('*')};
  }

  void run(std::uint64_t ms) {
    for (const std::uint64_t until_ns = now_ns + ms * kNsPerMs; now_ns < until_ns;) {
      std::uint64_t next_ns = until_ns;
      for (Agent& one : agents_) {
        step(one);
        next_ns = std::min(next_ns, one.driver.next_ns());
      }
      now_ns = std::max(on_way_.empty() ? next_ns : 0, now_ns + 50'000);
      for (std::string& datagram : std::exchange(on_way_, {}))
        route(datagram);
    }
  }
  // Delivers a data message, unseen by `on_path`.
  void inject(std::string_view datagram) {
    if (datagram.size() < kEnvelopeBytes) return;
    const auto e = load<Envelope>(datagram.data());
    std::vector<Agent*> to;
    for (Agent& one : agents_) {
      const bool is_member = (e.flags & message_flag::kCapability) != 0 &&
                             one.driver.session().capability_of(addressed(e));
      if (is_member || one.id == e.destination) to.push_back(&one);
    }
    if (to.size() > 1 && (e.flags & message_flag::kAllMembers) == 0) to = {to[turn_++ % to.size()]};
    for (Agent* one : to)
      one->driver.take(0, bytes_in(datagram), now_ns);
  }

 private:
  static Handled handled_of(Message& message) {
    const User* user = user_of(message);
    return {std::string(static_cast<const char*>(message.data), message.size),
            message.caller ? message.caller->name : "",
            message.flags,
            message.trace,
            message.job ? std::optional(*message.job) : std::nullopt,
            metadata_of(message).text(),
            user != nullptr ? user->text() : "",
            user != nullptr && user->delegated != 0};
  }

  void step(Agent& one) const {
    one.driver.advance(now_ns);
    while (const auto event = one.is_paused ? std::nullopt : one.driver.engine().take_event()) {
      if (event->kind == SLUICE_EVENT_MESSAGE) {
        one.handled.push_back(handled_of(*event->message));
        Payload reply = Payload::copy(bytes_in(one.handled.back().text));
        (void)one.driver.engine().reply(event->id, reply, 0);
      } else if (event->kind == SLUICE_EVENT_WARNING) {
        one.warnings.push_back(event->failure.text);
      } else if (auto* outcome = static_cast<Outcome*>(event->user)) {
        if (event->message) outcome->replies.push_back(handled_of(*event->message));
        outcome->has_ended = event->kind != SLUICE_EVENT_PART;
        outcome->failure = event->failure;
      }
    }
    one.driver.send(now_ns);
  }

  void route(std::string& datagram) {
    DatagramDigest::add(datagram, now_ns);
    Envelope e = load<Envelope>(datagram.data());
    const auto type = static_cast<MessageType>(e.type);
    if (type == MessageType::kData) return on_path(datagram) ? inject(datagram) : void();
    const Id router = id_of_name("router/r");
    std::string payload;
    if (type == MessageType::kEcho && e.destination == router) {
      e.type = std::to_underlying(MessageType::kEchoReply);
    } else if (type == MessageType::kRegister && has_control_plane) {
      e.type = std::to_underlying(MessageType::kRegisterReply);
      payload = ProtobufWriter().number(4, 20).number(10, std::to_underlying(vouching.seal)).take();
    } else if (type == MessageType::kResolve && has_control_plane) {
      e.type = std::to_underlying(MessageType::kResolveReply);
      payload = vouching.answer(std::string_view(datagram).substr(kEnvelopeBytes),
                                (kEpochNs + now_ns) / kNsPerSecond);
    } else if (const auto reply = is_report(e) && on_report ? on_report(e) : std::nullopt) {
      e = make_heartbeat_reply(e, e.source, *reply, 0);
    } else {
      return;
    }
    e.destination = std::exchange(e.source, router);
    e.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    payload.insert(0, reinterpret_cast<const char*>(&e), sizeof e);
    on_answer(payload);
    inject(payload);
  }

  std::list<Agent> agents_;
  std::list<Outcome> outcomes_;
  std::vector<std::string> on_way_;
  std::size_t turn_ = 0;
};

// Whether the datagram has this option.
inline bool has(std::string_view datagram, OptionKind kind) {
  const auto in = parse(bytes_in(datagram));
  return in && !find_option(bytes_in(datagram).first(in->envelope.header_bytes()), kind).empty();
}

}  // namespace sluice::agentlib::sealed
