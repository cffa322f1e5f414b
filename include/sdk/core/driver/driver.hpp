// An agent without sockets, threads and clock: it joins engine, session and channels,
// reports load and calls, and changes the router when the first one is silent. Give it each
// datagram and the time, call advance() at next_ns(), and send() after each change. So simulations
// run the same code as programs. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sdk/core/driver/call_reporter.hpp"
#include "sdk/core/driver/held_posts.hpp"
#include "sdk/core/driver/join_proof.hpp"
#include "sdk/core/driver/network.hpp"
#include "sdk/core/driver/post_filter.hpp"
#include "sdk/core/driver/router_watch.hpp"
#include "sdk/core/driver/sealer.hpp"
#include "sdk/core/engine/engine.hpp"
#include "sdk/core/pubsub/publisher.hpp"
#include "sdk/core/seal/channels.hpp"
#include "sdk/core/session/session.hpp"
#include "sluice/agent/load_report.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class Driver {
 public:
  // `network` must outlive this object.
  Driver(Identity identity, const EngineOptions& options, std::optional<Sealer> sealer,
         Network& network);

  Engine& engine() noexcept { return engine_; }
  Session& session() noexcept { return session_; }
  const Channels& channels() const noexcept { return channels_; }

  // Like Engine::submit(), but also asks the router for the id of an expression.
  std::uint64_t submit(CallOptions&& options, std::uint64_t now_ns);
  // Sends a message without acknowledgement, or holds it while the agent switches routers. If the
  // tenant requires encryption, the engine queues it instead. Fails if it exceeds one datagram, the
  // agent has payload-keys, or the routers refuse the agent.
  Status post(const Target& to, Bytes payload, std::uint16_t type, std::uint64_t now_ns,
              const PostOptions& options = {});
  // The publisher advances in send(). It exists from its first use, because most agents need none.
  Publisher& publisher();
  std::size_t publisher_memory() const noexcept { return publisher_ ? publisher_->memory() : 0; }
  // Frees the publisher's cache, unless a record still needs it.
  void release_subscriber_cache() {
    if (publisher_) publisher_->release_cache();
  }
  struct Lookup {
    std::string query;  // a serialised Resolve message (agent.proto)
    // take() calls this once, with a serialised ResolveReply or the router's refusal.
    std::function<void(const Result<std::string_view>&)> on_reply;
    std::function<bool()> may_send = [] { return true; };  // A rate limit can skip an attempt.
    std::uint64_t expires_ns = kNever;                     // The lookup then ends without a reply.
  };
  // Asks the router until it answers, or until cancel_lookup() gets the returned number.
  std::uint32_t resolve(Lookup lookup, std::uint64_t now_ns);
  void cancel_lookup(std::uint32_t number) noexcept { lookups_.erase(number); }
  // Sets the offset from the monotonic clock to Unix time. Call this from time to time, because the
  // system clock can be adjusted.
  void set_unix_time(std::uint64_t unix_ns, std::uint64_t now_ns) noexcept {
    engine_.options().epoch_ns = unix_ns - now_ns;
  }
  // Sets who may call the capability, as sluice_allow() does. Without `callers`, removes the list.
  Status allow(const char* capability, const std::optional<std::vector<std::string>>& callers);
  // Begins the orderly shutdown: withdraws all capabilities and subscriptions, and drains the
  // engine.
  void drain(std::uint64_t now_ns);
  // Call this after drain(). Returns true while queued records are on their way, or publishers may
  // still count this agent as a subscriber. Drops the remaining records when the time for draining
  // is over.
  bool finish_records(std::uint64_t now_ns);
  // Call this when no call is left, and send() after it. Returns true, for a fraction of a second
  // at most, until the router has confirmed the last report of calls.
  bool finish_reports(std::uint64_t now_ns);
  // Sends the held posts and the unconfirmed reports, and tells the routers that the agent has
  // ended.
  void unregister(std::uint64_t now_ns);
  // The last change of the registration, or a warning. The caller resets it when it takes the
  // event.
  std::optional<Event>& router_event() noexcept { return router_event_; }
  // Queues a warning, which later becomes the router_event(), if EngineOptions::warns is set.
  void warn(Failure warning);
  // Returns why the agent is not registered, or nullopt if it is. The failure is retryable unless
  // the routers have refused the agent permanently.
  std::optional<Failure> why_unregistered() const;
  // Returns whether waiting threads should be woken: since the last call, a router has answered a
  // request, or a publication or an operation on selectors has ended.
  bool pop_answered() noexcept {
    return std::exchange(has_answer_, false) || session_.selectors().has_outcomes();
  }

  // Handles a received datagram, which also shows that its router is alive. Passes it to the
  // engine, the session, the reporter or a lookup, and answers echo requests.
  void take(std::size_t router, Bytes datagram, std::uint64_t now_ns);
  // Call this after take() for a burst of equally long datagrams that were not joined, if the
  // network can send joined packets. The agent may then send a JoinProof.
  void handle_unjoined_burst(std::size_t router, std::uint64_t now_ns);
  // Call this after take() for packets that were received together, if any of them was joined.
  void handle_joined(std::size_t router, std::size_t packets, std::size_t bytes,
                     std::uint64_t now_ns) noexcept {
    if (router == router_) join_proof_.handle_joined(packets, bytes, now_ns);
  }
  // Call this when receiving from a router fails, for example because nobody listens there. If it
  // is the first router, the session checks it with a registration.
  void handle_error(std::size_t router, std::uint64_t now_ns);
  // Stores the address of a router on this host that has become reachable, and registers again. If
  // it is the first router, also resends all unacknowledged messages.
  void attached(std::size_t router, const Endpoint& address, std::uint64_t now_ns);
  // Replaces the routers. Call this after advance(), and then give the list to the network.
  void set_routers(const RouterList& list, std::uint64_t now_ns);
  // Returns when advance() and send() must be called next.
  std::uint64_t next_ns() const noexcept;
  // Runs the timers of the engine and the channels, reports the load, and probes a silent router.
  // Then applies changes of the registration, which may set router_event().
  void advance(std::uint64_t now_ns);
  // Advances the publisher, and passes all pending requests, held posts, handshakes, reports and
  // engine datagrams to the network. Encrypts the engine's datagrams if necessary.
  void send(std::uint64_t now_ns);

  // These three are for a program that writes and reads envelopes by itself, beside the engine.
  // Call this one after sending, so that a silent router is probed.
  void sent_raw(std::uint64_t now_ns) noexcept {
    // Nothing answers them. The probes find a dead router, or a mapping that NAT has lost.
    if (routers_.size() > 1 || session_.is_translated()) routers_[router_].watch.expect(now_ns);
  }
  // Notes that the router is alive, and suspects the first router if this is another one. Call this
  // for each datagram that is not passed to take().
  void received_raw(std::size_t router, std::uint64_t now_ns) noexcept;
  // Sends the reply to an echo request, with the same payload.
  void answer_echo(std::size_t router, const Received& in);

 private:
  struct Router {
    // The id is nil until the router has replied.
    Id id;
    std::uint64_t asked_ns = 0;  // when the oldest unanswered request was sent, or 0
    RouterWatch watch;
  };

  // The query whether an operator has drained this agent; see engine/server/rotation.hpp.
  struct DrainCheck {
    std::optional<std::uint32_t> lookup;  // It outlasts `due_ns`, for a late answer.
    std::uint64_t due_ns = kNever;        // The engine waits for the answer until then.
    bool is_drained = false;              // This is the latest answer.
  };

  struct OpenLookup : Lookup {
    // When the query is sent again.
    std::uint64_t due_ns = 0;
  };

  // Counts the requests since any router last sent something.
  struct Silence {
    std::uint32_t requests = 0;
    // When the first of them was sent.
    std::uint64_t since_ns = 0;
    // The silence has been recognised as an outage.
    bool is_long = false;

    // Returns when the silence counts as an outage. That also takes several requests, because this
    // process may have been suspended.
    std::uint64_t long_ns() const noexcept {
      return requests < 3 || is_long ? kNever : since_ns + 5 * kNsPerSecond;
    }
  };

  Session::Time time_at(std::uint64_t now_ns) noexcept {
    return {now_ns, engine_.options().epoch_ns + now_ns};
  }
  // Decrypts a datagram with the payload-keys. Without keys, plaintext is returned unchanged.
  // Returns nullopt if it is unreadable; the engine may then send a refusal.
  std::optional<Bytes> decrypt(Bytes datagram, std::uint64_t now_ns);
  // Decrypts another agent's datagram and passes it to the engine, unless a move has duplicated it.
  // Resends messages whose key was refused. Suspects the first router if another one delivered it.
  void handle_data(std::size_t router, Bytes datagram, std::uint64_t now_ns);
  // Encrypts the element of `datagrams_` with this index. Returns false if it must not be sent.
  bool seal(std::size_t index, std::uint64_t now_ns);
  // Asks the session for the ids of the expressions in `unresolved_`, and passes each answer to the
  // engine, which starts or fails the call.
  void resolve_calls(std::uint64_t now_ns);
  // Sends the query if it is due and allowed, and schedules its repetition after 200 ms.
  void send_lookup(std::uint32_t number, OpenLookup& open, std::uint64_t now_ns);
  // Calls send_lookup() for all open lookups, which recomputes `lookups_due_ns_`.
  void repeat_lookups(std::uint64_t now_ns);
  // Returns whether the reply belongs to an open lookup. Ends that lookup and calls its `on_reply`,
  // unless the reply is malformed or a temporary refusal.
  bool handle_lookup_reply(const Received& in);
  // Starts the DrainCheck, or ends one that is overdue.
  void check_drain(std::uint64_t now_ns);
  // Sends all held posts through the first router, and ignores errors.
  void send_held_posts();
  // Sends the session's due requests, counts them in `silence_`, and repeats the load report. After
  // several unanswered requests, also chooses the source address again and sends an echo request.
  void send_requests(std::uint64_t now_ns);
  // Sends one datagram as it is, and ignores errors.
  void send_request(const Session::Request& request);
  // Sends the reporter's next report, if one is due.
  void report_calls(std::uint64_t now_ns);
  // Samples and reports the engine's load every 100 ms while it is busy, for the policy `least`.
  void measure_load(std::uint64_t now_ns);
  // Sends the load to the first router if `load_` has a report due. `is_renewal` repeats the last
  // report, which may have been lost.
  void report_load(bool is_renewal, std::uint64_t now_ns);
  // Probes a silent first router. If that fails, marks it as silent for the engine, and fails over,
  // or registers again if there is no other router.
  void watch_router(std::uint64_t now_ns);
  // Sends an echo request if the router's id is known. The reply gives the round trip and the
  // terms.
  void send_echo(std::size_t router, std::uint64_t now_ns);
  // Sends the JoinProof, if one waits for these terms.
  void send_join_proof(std::uint32_t given, std::uint64_t now_ns);
  // Sends the query or the withdrawal that the JoinProof has due.
  void follow_join_proof(std::uint64_t now_ns);
  // Applies the router's terms (sluice/wire/terms.hpp) to the engine: the size of jumbo frames, and
  // whether messages may be batched, which holds for 100 ms from `asked_ns`.
  void handle_terms(std::uint32_t given, std::uint64_t asked_ns, std::uint64_t now_ns);
  // Discards the terms after a change of the path, reads the interface's MTU again, and plans to
  // ask for jumbo frames if it allows them.
  void forget_terms();
  // Returns when to renew the terms that the engine wants to keep, or kNever.
  std::uint64_t terms_due_ns() const noexcept;
  // Learns the round trip and the router's id from a reply, and the terms from an echo reply. Sends
  // an echo request for a better sample if the router seems distant.
  void measure_round_trip(std::size_t index, const Envelope& answer, std::uint64_t now_ns);
  // Chooses the engine's incarnation and calls forget_terms(), once, after the first registration.
  void note_first_registration(std::uint64_t now_ns);
  // Reports changes of the registration as router_event(). After a move, updates `router_`, resends
  // unacknowledged messages and resolves expressions again.
  void follow_registration(std::uint64_t now_ns);
  // Makes calls fail while the routers refuse the agent, and reports when that becomes permanent.
  void follow_denial(std::uint64_t now_ns);
  // Tells the program when no router answers, and when one answers again.
  void follow_silence(std::uint64_t now_ns);
  // Returns the retryable failure "no router answers", with the routers' addresses.
  Failure no_answer() const;
  // Collects warnings about selectors, the credential and payload-keys, and those from the router.
  // Makes the oldest queued warning the router_event().
  void emit_warning();

  Network& network_;
  Engine engine_;
  Session session_;
  // The end-to-end encryption with handshakes, for agents that have a pass.
  Channels channels_{engine_, session_};
  CallReporter reporter_{engine_, session_,
                         load<std::uint64_t>(session_.identity().id.bytes.data())};
  std::vector<Router> routers_;
  // The encryption with shared keys. This is set only if the agent has payload-keys.
  std::optional<Sealer> sealer_;
  // The reused buffer for a batch of the engine's output.
  std::vector<Datagram> datagrams_;
  // The encrypted bodies of `datagrams_`.
  std::vector<std::vector<std::byte>> sealed_;
  // Calls whose expression the router has not resolved yet.
  std::vector<std::pair<std::uint64_t, std::string>> unresolved_;
  std::unique_ptr<Publisher> publisher_;
  // A closing agent waits for its last records at least until this time.
  std::uint64_t linger_until_ns_ = kNever;
  // The open lookups by their number, and when the next one must be repeated.
  std::map<std::uint32_t, OpenLookup> lookups_;
  std::uint64_t lookups_due_ns_ = kNever;
  DrainCheck drain_check_;
  agent::LoadReport load_;
  // When the load is measured next, and whether it was above 0 at the last measurement.
  std::uint64_t load_due_ns_ = kNever;
  bool was_busy_ = false;
  // The index of the router through which messages are sent.
  std::size_t router_ = 0;
  // The session's state at the last follow_registration().
  bool is_registered_ = false;
  // The agent has been registered at least once.
  bool was_registered_ = false;
  // See pop_answered().
  bool has_answer_ = false;
  // The program has been told of a permanent refusal.
  bool is_refused_for_good_ = false;
  // The program has been warned of an outage, but not yet told of its end.
  bool has_reported_silence_ = false;
  Silence silence_;
  JoinProof join_proof_;
  PostFilter post_filter_;
  HeldPosts held_posts_;
  // The failure that was last given to Engine::set_denial().
  std::optional<Failure> denial_;
  std::uint64_t key_refused_ns_ = 0;  // when calls were last sent again with another key
  // When send() last asked for the router's terms.
  std::uint64_t terms_asked_ns_ = 0;
  // The largest datagram that fits the interface to the first router.
  std::uint32_t interface_bytes_ = 0;
  // How many more echo requests may ask whether the router supports jumbo frames.
  std::uint32_t mtu_questions_ = 0;
  std::optional<Event> router_event_;
  // The latest eight warnings that have not become the router_event() yet.
  std::vector<Failure> warnings_;
};

// Returns what a program is told about a refused registration.
Failure registration_failure(const Error& error);

}  // namespace sluice::agentlib
