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
#include "sdk/core/io/router_finder.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::agentlib {

struct CoreOptions {
  EngineOptions engine;
  std::uint64_t open_timeout_ns = 5 * kNsPerSecond;
};

class Core final : public RequestOwner, public std::enable_shared_from_this<Core> {
 public:
  // Registers with a router. If the router refuses, fails with its error text.
  static Result<std::shared_ptr<Core>> open(Identity identity, CoreOptions options);
  // Ends the agent's work as Engine::finish() says, and unregisters. No other thread may use the
  // agent at that time. Returns the losses of which the program was not warned, if any.
  std::string close();
  ~Core() override;

  // After fork() the agent belongs to the parent.
  bool is_usable() const noexcept { return born_ == forks() && !closing_; }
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
  Result<Destination> destination_of(std::string_view text);
  // Waits for the router's answer.
  Result<Destination> resolve(const std::string& text);
  Status serve(std::vector<std::string> capabilities);
  std::optional<Failure> why_unregistered();
  Status post(const Target& to, Bytes payload, std::uint16_t type, const PostOptions& options);
  std::uint64_t submit(CallOptions&& options);
  // Submits the call and waits for its last event.
  Event run(CallOptions options);
  void cancel(std::uint64_t call);
  ReplyOutcome reply(std::uint64_t request, Payload payload, std::uint32_t flags,
                     std::uint16_t code = 0);
  bool requeue(std::uint64_t request);
  // Copies the payload of a reply, unless it is most of the request itself. Compresses it if that
  // is configured, saves bytes, and the requester supports it.
  Payload reply_payload(Message& request, Bytes bytes);
  // Messages in parts (parts.cpp): write() adds a part to a call, read() returns the next part, and
  // join() requests the message as a whole.
  ReplyOutcome write(std::uint64_t call, Bytes part, std::uint32_t flags);
  ReadOutcome read(std::uint64_t request, std::uint64_t deadline_ns, MessagePtr& part);
  bool join(MessagePtr& first);
  void accept_parts();
  // Publish/subscribe (publishing.cpp).
  Selectors::OperationId change_selectors(agent::SelectorChanges changes,
                                          std::uint64_t deadline_ns);
  Status await_change(Selectors::OperationId job);
  Result<agent::Affected> affected(std::vector<Id> selectors, std::uint64_t deadline_ns);
  // Returns a number for await_publication(), which must be called once.
  std::uint64_t publish(std::vector<std::string> selectors, RecordOptions options);
  Result<Publication> await_publication(std::uint64_t number);
  Status enqueue(std::vector<std::string> selectors, RecordOptions options);
  // Returns the number of unconfirmed deliveries, or nullopt at the deadline.
  std::optional<std::uint64_t> flush(std::uint64_t deadline_ns);
  std::optional<Event> next(std::uint64_t deadline_ns);
  // Waits for the next event of a call with SLUICE_AWAITED.
  std::optional<Event> wait_for(std::uint64_t call, std::uint64_t deadline_ns);
  // Returns -1 and sets errno if the process has no descriptors left.
  int fd();
  void freed(std::uint64_t request, bool wants_answer) noexcept override;
  bool is_awaited(std::uint64_t request) noexcept override;

  // For services (serving.cpp). drain() may be called in a signal handler.
  void drain() noexcept;
  bool is_drained() const noexcept { return is_drained_.load(std::memory_order_relaxed); }
  Status limit(const char* capability, std::uint32_t count);
  // The tenant never changes, so this needs no lock.
  std::uint16_t tenant() const noexcept { return engine_.options().tenant; }
  // `callers` nullopt removes the list.
  Status allow(const char* capability, const std::optional<std::vector<std::string>>& callers);
  void done(Message& message, bool has_failed, std::uint16_t code) noexcept override;
  std::vector<sluice_counter> counters();
  // Warns once for each pass, which is known by the time when it ends its jobs.
  void warn_of_job_pass(const std::string& text, std::uint64_t ends_ms);
  // Returns a number that orders the checkpoints of each attempt.
  std::uint64_t next_save() noexcept { return ++saves_; }

 private:
  static constexpr std::uint64_t kTrialNs = 5 * kNsPerMs;

  using Lock = std::unique_lock<std::mutex>;
  enum class Reader : std::uint8_t { kNone, kProgram, kLibrary };
  // A thread that waits while another one reads.
  struct Waiter {
    std::condition_variable wake;
    bool wants_event = false;
    bool wants_answer = false;  // of a router
    std::uint64_t writes = 0;   // the request to whose reply it adds a part once there is room
    std::uint64_t fills = 0;    // the call to which it adds a part once there is room
    std::uint64_t reads = 0;    // the message of which it waits for a part
    bool is_woken = false;
  };
  // The events of a call that next() does not return.
  struct Awaited {
    Fifo<Event> events;
    Waiter* waiter = nullptr;  // nullptr: nobody waits at present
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
      if (reads) core.reader_ = Reader::kNone;
      core.leave();
    }
  };

  // Counts the forks that led to this process. This is faster than asking the kernel for the
  // process id.
  static std::uint32_t forks() noexcept;
  Core(Identity identity, RouterFinder finder, Links links, const EngineOptions& options,
       std::optional<Sealer> sealer);
  Status start(std::uint64_t deadline_ns);
  void say_goodbye(Lock& lock);
  void count_overflows() noexcept;
  void work_in_background();
  void read_in_background(Lock& lock);

  // Returns false if the deadline passes, or the agent is closed, before done() returns true.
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
      if (reader_ == Reader::kProgram) {
        wait_for_reader(lock, deadline_ns, me);
      } else {
        if (reader_ == Reader::kLibrary) wake_reader();
        reader_ = Reader::kProgram;
        turn.reads = true;
        read(lock, deadline_ns, &me);
        turn.reads = false;
        reader_ = Reader::kNone;
      }
      is_done = done();
    }
    return is_done;
  }
  void wait_for_reader(Lock& lock, std::uint64_t deadline_ns, Waiter& me);
  void wait_beside_program(Lock& lock);
  void prepare_program_to_wait();
  void set_program_timer();
  void hand_out_events();
  bool may_compress(Bytes payload) const noexcept;
  void compress_for(CallOptions& options);
  std::uint64_t submit(CallOptions&& options, std::uint64_t now_ns);
  std::optional<Event> wait_for(Lock& lock, std::uint64_t call, std::uint64_t deadline_ns);
  Selectors::Outcome wait_for_job(Lock& lock, Selectors::OperationId job);
  // `me`: nullptr for the library's thread.
  void read(Lock& lock, std::uint64_t deadline_ns, Waiter* me);
  void leave();
  // Sends datagrams and wakes waiting threads. Call this after each change of the engine or the
  // session.
  void go_on(std::uint64_t now_ns);
  void add_to_batch(std::uint64_t now_ns, bool is_one_way = false);
  void follow_timers();
  void wake(Waiter& waiter);
  void wake_reader() noexcept;
  static void signal(const UniqueFd& event) noexcept;
  bool look(std::span<pollfd> polls, std::uint32_t wakes, std::uint64_t now_ns,
            std::uint64_t& lost) const noexcept;
  void weigh(std::uint64_t lost_ns, std::uint64_t now_ns) noexcept;
  void sleep(std::span<pollfd> polls, std::uint64_t now_ns, std::uint64_t until_ns) noexcept;
  void step(std::uint64_t now_ns);
  void receive(std::size_t router, std::uint64_t now_ns);
  void change_routers(std::uint64_t now_ns);
  void watch_descriptors();
  std::uint64_t next_ns() const noexcept;
  std::optional<Event> take_event();
  std::optional<Event> take_engine_event();
  bool prepare_for_program(Message& message);

  const Id id_;
  const std::uint32_t compress_from_;  // bytes; 0: never
  const std::uint32_t born_ = forks();
  std::mutex mutex_;
  RouterFinder finder_;
  Links links_;
  Driver driver_;
  Engine& engine_ = driver_.engine();
  Session& session_ = driver_.session();
  std::unordered_map<std::string, Destination, TextHash, std::equal_to<>>
      targets_;  // by their text
  const std::pair<const std::string, Destination>* last_target_ =
      nullptr;            // the last hit in targets_
  unsigned batched_ = 0;  // calls and replies with SLUICE_BATCH since the last go_on()
  std::uint64_t batch_due_ns_ = kNever;
  std::uint64_t looked_ns_ = 0;  // last check of the host's addresses and clock
  Reader reader_ = Reader::kNone;
  std::uint32_t in_kernel_ = 0;           // threads that wait in the kernel for datagrams
  std::atomic<std::uint32_t> wakes_ = 0;  // how often readers were woken
  std::uint64_t reads_until_ns_ = 0;      // latest time until which one of them waits
  std::uint64_t reads_ = 0;               // changes whenever somebody reads
  bool was_answered_soon_ = false;        // the last wait for datagrams was short
  std::uint64_t saved_ns_ = kTrialNs;     // by polling, less the time lost: see weigh()
  std::uint64_t rests_until_ns_ = 0;      // until then, readers sleep without polling
  std::vector<Waiter*> waiters_;
  Waiter* in_poll_ = nullptr;  // the program's thread that reads, while it waits in the kernel
  std::uint32_t writers_ = 0;  // threads that wait for room, or for a part
  std::unordered_map<std::uint64_t, Awaited> awaited_;  // by call
  std::unordered_map<std::uint64_t, std::shared_ptr<Publication>> publications_;
  std::unordered_set<Selectors::OperationId> changes_;  // that no thread waits for yet
  std::uint64_t records_ = 0;                           // that were published or queued
  Fifo<std::uint64_t> ready_calls_;                     // calls to report to the event loop
  // Eventfds that wake the program and the library's thread. With a common one, a thread could
  // consume the other's wake-up.
  UniqueFd wake_;
  UniqueFd release_;
  UniqueFd epoll_;  // only if the program waits by itself
  UniqueFd timer_;
  std::uint64_t timer_ns_ = kNever;  // that timer_ is set to
  std::size_t watched_ = 0;          // descriptors in epoll_
  std::condition_variable background_;
  bool background_sleeps_ = false;
  std::atomic<bool> closing_ = false;
  std::atomic<bool> must_drain_ = false;  // from drain() to the next step()
  std::atomic<bool> is_drained_ = false;  // as in the engine, for readers without the lock
  std::uint32_t overflows_ = 0;           // of the sockets, as far as they are counted
  std::atomic<std::uint64_t> saves_ = 0;
  std::uint64_t warned_pass_end_s_ = 0;
  bool fetches_events_ = false;
  std::thread thread_;
};

}  // namespace sluice::agentlib
