// A running agent: the driver with its sockets, for any number of threads. One of
// the threads that wait for messages reads the sockets, and wakes the others when their messages
// arrive. If no thread has waited for 2 ms, a thread of the library reads, so that
// acknowledgements, heartbeats and keep-alives are sent while the program is busy.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "sdk/core/driver/driver.hpp"
#include "sdk/core/io/links.hpp"
#include "sdk/core/io/reader_election.hpp"
#include "sdk/core/io/router_finder.hpp"
#include "sdk/core/io/spin_policy.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::agentlib {

struct CoreOptions {
  EngineOptions engine;
  // How long open() may take to resolve host names and to register.
  std::uint64_t open_timeout_ns = 5 * kNsPerSecond;
};

class Core final : public RequestOwner, public std::enable_shared_from_this<Core> {
 public:
  // Opens the links, starts the library's thread, and waits until a router accepts the agent. If
  // the router refuses, fails with its error text.
  static Result<std::shared_ptr<Core>> open(Identity identity, CoreOptions options);
  // Ends the agent's work as Engine::finish() says, at the latest at the deadline, and unregisters.
  // Ends the waits of other threads. Returns the losses of which the program was not warned.
  std::string shut_down(std::uint64_t deadline_ns);
  // Calls shut_down(), and stops the library's thread. No other thread may use the agent at that
  // time. In a child process after fork(), it only leaks the object.
  void close();
  // Gives up all work without waiting, when the process exits. Returns a description of the losses,
  // or an empty text if there are none.
  std::string abandon();
  ~Core() override;

  // Returns false after shut_down(), and in a child process after fork().
  bool is_usable() const noexcept { return born_ == forks() && !closing_; }
  // Returns whether this process has inherited the agent through fork().
  bool is_of_parent() const noexcept { return born_ != forks(); }
  const Id& id() const noexcept { return id_; }

  // The destination for an address text. Only the router can resolve an expression: `expression` is
  // then set, and calls begin when the router has answered.
  struct Destination {
    Target target;
    std::string expression;
    std::shared_ptr<const std::string> capability = nullptr;  // both as in CallOptions
    std::shared_ptr<const std::string> service = nullptr;
  };
  // Parses an agent's name or id, `@capability` or `*capability`, and caches the result.
  Result<Destination> destination_of(std::string_view text);
  // Like destination_of(), but waits up to 2 s for the router to give an expression its id.
  Result<Destination> resolve(const std::string& text);
  // Offers the capabilities, and waits up to 5 s for the router's confirmation. After a failure,
  // none of the new ones is offered. Calls that wait for an earlier one share a registration.
  Status serve(std::vector<std::string> capabilities);
  // These two call the Driver's functions under the lock. post() first sends a pending batch.
  std::optional<Failure> why_unregistered();
  Status post(const Target& to, Bytes payload, std::uint16_t type, const PostOptions& options);
  // Limits the payloads that submit() gets without SLUICE_BORROW; 0 means no limit. They are not
  // part of the engine's budget, where they would keep out the replies that end their calls.
  void limit_copies(std::uint64_t bytes);
  // Starts a call and returns its id, without waiting. Compresses the payload if that is
  // configured. Returns 0 if the payload exceeds the limit for copies.
  std::uint64_t submit(CallOptions&& options);
  // Submits the call and waits for its last event.
  Event run(CallOptions options);
  // Cancels an open call, which then gets its last event.
  void cancel(std::uint64_t call);
  // Sends a reply, a part of one, or a refusal with `code`, depending on `flags`. Blocks while
  // there is no room, unless SLUICE_DONT_WAIT is set.
  ReplyOutcome reply(std::uint64_t request, Payload payload, std::uint32_t flags,
                     std::uint16_t code = 0);
  // Returns a request that no handler has begun to its sender. The result is false, and nothing
  // happens, if the sender could not ask another replica.
  bool requeue(std::uint64_t request);
  // Copies the payload of a reply, unless it is most of the request itself. Compresses it if that
  // is configured, saves bytes, and the requester supports it.
  Payload reply_payload(Message& request, Bytes bytes);
  // Adds a copied or compressed part to a call's message. Blocks like reply().
  ReplyOutcome write(std::uint64_t call, Bytes part, std::uint32_t flags);
  // Waits for the next part of an incoming message. After kNone, an event announces that part.
  ReadOutcome read(std::uint64_t request, std::uint64_t deadline_ns, MessagePtr& part);
  // Takes back a first part, so that the message is delivered as a whole. Returns false if the
  // program has read further.
  bool join(MessagePtr& first);
  // Makes incoming streams reach the program part by part, instead of as whole messages.
  void accept_parts();
  // Starts a change of the subscriptions, and returns an id for await_change().
  Selectors::OperationId change_selectors(agent::SelectorChanges changes,
                                          std::uint64_t deadline_ns);
  // Waits for the outcome of that change. Each id can be used once.
  Status await_change(Selectors::OperationId job);
  // Asks the router who subscribes to any of the selectors, and waits for the answer.
  Result<agent::Affected> affected(std::vector<Id> selectors, std::uint64_t deadline_ns);
  // Starts to publish a record. Returns a number for await_publication(), which must be called
  // once.
  std::uint64_t publish(std::vector<std::string> selectors, RecordOptions options);
  // Waits for the outcome at each subscriber. Fails if the lookup has failed or the agent is
  // closed.
  Result<Publication> await_publication(std::uint64_t number);
  // Queues a record for the next batch, using only the payload and trace of `options`. Fails only
  // while the routers refuse the agent.
  Status enqueue(std::vector<std::string> selectors, RecordOptions options);
  // Waits until all records queued so far have an outcome. Returns the number of unconfirmed
  // deliveries since the last flush, or nullopt at the deadline.
  std::optional<std::uint64_t> flush(std::uint64_t deadline_ns);
  // Waits for the next event. Returns nullopt at the deadline, or when the agent is drained or
  // closed. With a deadline in the past, it reads the sockets once and prepares fd() for waiting.
  std::optional<Event> next(std::uint64_t deadline_ns);
  // Waits for the next event of a call with SLUICE_AWAITED. Returns nullopt at the deadline, if the
  // call is unknown, or if another thread waits for it.
  std::optional<Event> wait_for(std::uint64_t call, std::uint64_t deadline_ns);
  // Returns an epoll descriptor that is readable when next() must be called. From the first call
  // on, the program's event loop reads the sockets. Returns -1 and sets errno on failure.
  int fd();
  // Refuses a request that the program has freed without answering it or reading all of it.
  void freed(std::uint64_t request, bool wants_answer) noexcept override;
  // Returns whether an incoming request is unanswered, and its caller still waits.
  bool is_awaited(std::uint64_t request) noexcept override;

  // Makes the next step() begin the orderly shutdown. This may be called in a signal handler.
  void drain() noexcept;
  bool is_drained() const noexcept { return is_drained_.load(std::memory_order_relaxed); }
  // Limits how many messages of a capability are handled at once; 0 means any number. A null
  // `capability` stands for all that have no limit of their own.
  Status limit(const char* capability, std::uint32_t count);
  // The tenant never changes, so this needs no lock.
  std::uint16_t tenant() const noexcept { return engine_.options().tenant; }
  // Sets who may call the capability, as sluice_allow() does. Without `callers`, removes the list.
  Status allow(const char* capability, const std::optional<std::vector<std::string>>& callers);
  // Records the end of the handler of a one-way message or a cancelled request, and frees its slot.
  void done(Message& message, bool has_failed, std::uint16_t code) noexcept override;
  // Returns the engine's statistics, after adding the sockets' latest overflows.
  std::vector<sluice_counter> counters();
  // Passes on the daemon's warning: once for each expiry time `ends_ms`, and always if that is 0.
  // The warning is an event if the program fetches events, and otherwise goes to stderr.
  void warn_of_job(const std::string& text, std::uint64_t ends_ms);
  // Returns a number that orders the checkpoints of each attempt.
  std::uint64_t next_save() noexcept { return ++saves_; }

 private:
  using Lock = std::unique_lock<std::mutex>;
  using Reader = ReaderElection::Reader;
  // A thread that waits while another one reads.
  struct Waiter {
    std::condition_variable wake;
    // The thread waits in next().
    bool wants_event = false;
    // The thread is woken whenever Driver::pop_answered() is true.
    bool wants_answer = false;
    std::uint64_t writes = 0;  // the request to whose reply it adds a part once there is room
    std::uint64_t fills = 0;   // the call to which it adds a part once there is room
    std::uint64_t reads = 0;   // the message of which it waits for a part
    bool is_woken = false;
  };
  // The events of a call that next() does not return.
  struct Awaited {
    Fifo<Event> events;
    Waiter* waiter = nullptr;  // nullptr: nobody waits at present
  };
  // A call of serve().
  struct Offering {
    std::vector<std::string> capabilities;
    std::optional<Status> outcome = std::nullopt;
  };
  // So that a text is found without being copied.
  struct TextHash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  // Lets another thread read when this thread leaves wait(), even if it leaves through an
  // exception.
  struct Turn {
    Core& core;
    bool reads = false;

    ~Turn() {
      if (reads) core.election_.release(Reader::kProgram);
      core.leave();
    }
  };

  // Counts the forks that led to this process. This is faster than asking the kernel for the
  // process id.
  static std::uint32_t forks() noexcept;
  Core(Identity identity, RouterFinder finder, Links links, const EngineOptions& options,
       std::optional<Sealer> sealer);
  // Starts the library's thread, and waits for the first registration. Fails with the router's
  // refusal or a timeout.
  Status start(std::uint64_t deadline_ns);
  // Drains the agent, reads the sockets until its last messages, records and reports are confirmed
  // or given up, and unregisters.
  void say_goodbye(Lock& lock, std::uint64_t deadline_ns);
  // Gives each of the offerings its outcome.
  void offer_together(Lock& lock, std::span<const std::shared_ptr<Offering>> offerings);
  // Registers new capabilities, and withdraws them unless the router confirms them within 5 s.
  Status run_trial(Lock& lock, const std::vector<std::string>& capabilities);
  // Counts the datagrams that the sockets have newly dropped. This causes a warning only if the
  // agent receives posts, because other messages are resent.
  void count_overflows() noexcept;
  // The main loop of the library's thread, which runs until the agent is closed.
  void work_in_background();
  // Sleeps while a thread of the program reads. If none has read for 2 ms, reads until one takes
  // over.
  void read_in_background(Lock& lock);

  // Reads the sockets, or sleeps while another thread of the program does, until done() returns
  // true. Returns false if the deadline passes or the agent is closed before that.
  template <class Done>
  bool wait(Lock& lock, std::uint64_t deadline_ns, Waiter& me, const Done& done) {
    Turn turn{*this};
    bool is_done = done();
    // A program that only polls keeps the library's thread from reading, so it must read itself.
    if (!is_done && deadline_ns == 0) {
      step(monotonic_ns());
      is_done = done();
    }
    while (!is_done && !closing_ && monotonic_ns() < deadline_ns) {
      if (const Reader previous = election_.claim(); previous == Reader::kProgram) {
        wait_for_reader(lock, deadline_ns, me);
      } else {
        if (previous == Reader::kLibrary) wake_reader(previous);
        turn.reads = true;
        read(lock, deadline_ns, &me);
        turn.reads = false;
        election_.release(Reader::kProgram);
      }
      is_done = done();
    }
    return is_done;
  }
  // Sleeps in `waiters_`, without the lock, until wake() or the deadline.
  void wait_for_reader(Lock& lock, std::uint64_t deadline_ns, Waiter& me);
  // Replaces read_in_background() after fd(): waits until `epoll_` is readable, and calls step() if
  // the program does not do so within 20 ms.
  void wait_beside_program(Lock& lock);
  // Clears `wake_` unless work is pending, and sets the timer, before the program waits on fd().
  void prepare_program_to_wait();
  // Sets `timer_` to next_ns(), unless it will already fire by then.
  void set_program_timer();
  // Moves the events of awaited calls to `awaited_`, updates `is_drained_`, and wakes the threads
  // and the event loop that can continue.
  void hand_out_events();
  // Returns whether compression is enabled, and the payload is large enough for it.
  bool may_compress(Bytes payload) const noexcept;
  // Sets `options.compressed` if that saves bytes and the receiver may support it. Call this
  // without the lock.
  void compress_for(CallOptions& options);
  // Starts a call under the lock, and adds it to `awaited_` if it has SLUICE_AWAITED. Sends it at
  // once, unless it has SLUICE_BATCH.
  std::uint64_t submit(CallOptions&& options, std::uint64_t now_ns);
  // Like the public wait_for(), under the lock. The last event removes the call from `awaited_`.
  std::optional<Event> wait_for(Lock& lock, std::uint64_t call, std::uint64_t deadline_ns);
  // Sends an operation of Selectors, and waits for its outcome. A registration error replaces a
  // timeout.
  Selectors::Outcome wait_for_job(Lock& lock, Selectors::OperationId job);
  // Waits without the lock for a datagram, a wake-up, a timer or the deadline, and then calls
  // step(). If a batch is pending, it only sends that. `me` is null for the library's thread.
  void read(Lock& lock, std::uint64_t deadline_ns, Waiter* me);
  // If no thread reads, wakes a waiting one, or sets the alarm for the library's thread.
  void leave();
  // Sends datagrams and wakes waiting threads. Call this after each change of the engine or the
  // session.
  void go_on(std::uint64_t now_ns);
  // Defers go_on() for up to 1 ms, or until 32 calls and replies (128 one-way messages) are
  // pending.
  void add_to_batch(std::uint64_t now_ns, bool is_one_way = false);
  // Wakes the reader, or sets the event loop's timer, if it would sleep beyond next_ns().
  void follow_timers();
  // Wakes a thread, whether it waits on its condition variable or on the descriptors.
  void wake(Waiter& waiter);
  // Interrupts the wait of the thread or event loop that reads the sockets.
  void wake_reader(Reader reader) noexcept;
  // Makes `alarm_` readable after this delay, instead of at any earlier setting. 0 cancels it.
  void set_alarm(std::uint64_t delay_ns) noexcept;
  // Interrupts the library's thread if it waits on descriptors. A signal handler may call this.
  void wake_library() noexcept { set_alarm(1); }
  // Busy-polls for up to 50 microseconds. Returns whether there is input, or `wakes_` differs from
  // `wakes`. `lost` gets the longest time for which another thread had the processor.
  bool look(std::span<pollfd> polls, std::uint32_t wakes, std::uint64_t now_ns,
            std::uint64_t& lost) const noexcept;
  // Blocks in ppoll() until `until_ns` at most, unless datagrams wait in shared memory.
  void sleep(std::span<pollfd> polls, std::uint64_t now_ns, std::uint64_t until_ns) noexcept;
  // Does one round of work without waiting for input: begins a requested drain, receives, runs the
  // timers, follows changes of addresses and routers, and calls go_on().
  void step(std::uint64_t now_ns);
  // Passes up to 16 batches of a router's datagrams, or its socket's error, to the driver. Sends
  // acknowledgements in between.
  void receive(std::size_t router, std::uint64_t now_ns);
  // Gives the finder's new list to the driver and the links. Does nothing while a thread waits on
  // the descriptors.
  void change_routers(std::uint64_t now_ns);
  // Adds the links' new descriptors to `epoll_`.
  void watch_descriptors();
  // Returns the earliest timer of the driver, the links, the finder and the pending batch.
  std::uint64_t next_ns() const noexcept;
  // Returns the next event without waiting: first the driver's, then SLUICE_EVENT_READY for an
  // awaited call, and then the engine's.
  std::optional<Event> take_event();
  // Returns the engine's next event, and skips expired messages. May also send, because fetching a
  // message makes room for waiting callers.
  std::optional<Event> take_engine_event();
  // Sets the message's owner and capability name. Drops it and returns false if it has expired.
  bool prepare_for_program(Message& message);

  const Id id_;
  // The configured minimum size in bytes for compression, or 0 if it is disabled.
  const std::uint32_t compress_from_;
  // The value of forks() in the process that opened the agent.
  const std::uint32_t born_ = forks();
  std::uint64_t max_copied_bytes_ = 0;
  std::uint64_t copied_bytes_ = 0;  // The calls in `driver_` refer to this.
  std::mutex mutex_;
  RouterFinder finder_;
  Links links_;
  Driver driver_;
  Engine& engine_ = driver_.engine();
  Session& session_ = driver_.session();
  // The cache of destination_of(), which is cleared at 10,000 entries.
  std::unordered_map<std::string, Destination, TextHash, std::equal_to<>> targets_;
  const std::pair<const std::string, Destination>* last_target_ =
      nullptr;            // the last hit in targets_
  unsigned batched_ = 0;  // calls and replies with SLUICE_BATCH since the last go_on()
  // When the pending batch must be sent.
  std::uint64_t batch_due_ns_ = kNever;
  std::uint64_t looked_ns_ = 0;  // last check of the host's addresses and clock
  ReaderElection election_;
  SpinPolicy spin_policy_;
  std::atomic<std::uint32_t> wakes_ = 0;  // how often readers were woken
  // The threads that sleep in wait_for_reader().
  std::vector<Waiter*> waiters_;
  Waiter* in_poll_ = nullptr;  // the program's thread that reads, while it waits in the kernel
  std::uint32_t writers_ = 0;  // threads that wait for room, or for a part
  std::unordered_map<std::uint64_t, Awaited> awaited_;  // by call
  // The results of publish() for which await_publication() has not been called, by their number.
  std::unordered_map<std::uint64_t, std::shared_ptr<Publication>> publications_;
  // The results of change_selectors() for which await_change() has not been called.
  std::unordered_set<Selectors::OperationId> changes_;
  std::vector<std::shared_ptr<Offering>> offerings_;  // These wait for the next trial.
  // Counts the published and queued records, and gives publications their numbers.
  std::uint64_t records_ = 0;
  Fifo<std::uint64_t> ready_calls_;  // calls to report to the event loop
  // An eventfd that wakes the program, and a timerfd that wakes the library's thread. With a common
  // descriptor, a thread could consume the other's wake-up.
  UniqueFd wake_;
  UniqueFd alarm_;
  // The result of fd(), and the timerfd in it. Both exist only after the first call of fd().
  UniqueFd epoll_;
  UniqueFd timer_;
  // When `timer_` fires.
  std::uint64_t timer_ns_ = kNever;
  // How many of the links' descriptors are in `epoll_`.
  std::size_t watched_ = 0;
  // The library's thread waits on this between two checks of the program.
  std::condition_variable background_;
  // shut_down() sets this after unregistering, which ends all waits.
  std::atomic<bool> closing_ = false;
  std::atomic<bool> must_drain_ = false;  // from drain() to the next step()
  std::atomic<bool> is_drained_ = false;  // as in the engine, for readers without the lock
  // The value of Links::overflows() at the last count_overflows().
  std::uint32_t overflows_ = 0;
  std::atomic<std::uint64_t> saves_ = 0;
  // The expiry time of which warn_of_job() has last warned.
  std::uint64_t warned_pass_end_s_ = 0;
  // The program has called next() at least once.
  bool fetches_events_ = false;
  std::thread thread_;
};

// Makes an eventfd readable. A signal handler may call this.
void signal_event(const UniqueFd& event) noexcept;

}  // namespace sluice::agentlib
