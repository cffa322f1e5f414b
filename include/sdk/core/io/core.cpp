#include "sdk/core/io/core.hpp"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <system_error>
#include <utility>

#include "sdk/core/engine/common/compression.hpp"
#include "sdk/core/io/exit_report.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/random.hpp"

namespace sluice::agentlib {

namespace {

std::atomic<std::uint32_t> fork_count = 0;
[[maybe_unused]] const int watches_forks =
    ::pthread_atfork(nullptr, nullptr, [] { fork_count.fetch_add(1, std::memory_order_relaxed); });

}  // namespace

std::uint32_t Core::forks() noexcept {
  return fork_count.load(std::memory_order_relaxed);
}

Core::Core(Identity identity, RouterFinder finder, Links links, const EngineOptions& options,
           std::optional<Sealer> sealer)
    : id_(identity.id),
      compress_from_(options.compress_from),
      finder_(std::move(finder)),
      links_(std::move(links)),
      driver_(std::move(identity), options, std::move(sealer), links_),
      wake_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      alarm_(::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC)) {
  engine_.access().guard_aliases();
}

Result<std::shared_ptr<Core>> Core::open(Identity identity, CoreOptions options) {
  const std::uint64_t deadline_ns = monotonic_ns() + options.open_timeout_ns;
  auto finder = RouterFinder::open(identity, deadline_ns);
  if (!finder) return std::unexpected(finder.error());
  Links links(identity.routers);
  if (auto ok = links.share_memory(); !ok) return std::unexpected(ok.error());
  Status opened;
  std::size_t router = 0;
  for (; router < links.size(); ++router)
    if ((opened = links.open(router))) break;
  if (!opened) return std::unexpected(opened.error());
  EngineOptions& engine = options.engine;
  engine.self = identity.id;
  engine.holds_cancelled_slots = true;
  engine.tenant = identity.tenant;
  engine.secret = SipKey::of(random_bytes<16>());
  engine.compresses_encrypted = identity.compress_encrypted;
  // The engine does not know that payload keys encrypt all of its messages.
  engine.compresses =
      identity.compress != 0 && (identity.payload_keys.empty() || identity.compress_encrypted);
  constexpr std::uint32_t kOneDatagram = 1400;  // Compressing less would save no datagram.
  if (engine.compresses) engine.compress_from = std::max(identity.compress, kOneDatagram);
  engine.datagram_bytes = links.datagram_bytes(router);
  std::optional<Sealer> sealer;
  if (!identity.payload_keys.empty()) {
    auto read = Sealer::read(identity.payload_keys);
    if (!read) return std::unexpected(read.error());
    if (const auto text = read->take_warning()) std::fprintf(stderr, "sluice: %s\n", text->c_str());
    sealer.emplace(std::move(*read));
    engine.sealed_bytes = Sealer::kMoreBytes;
  }
  engine.socket_bytes = links.buffer_bytes(router);
  std::shared_ptr<Core> core(new Core(std::move(identity), std::move(*finder), std::move(links),
                                      engine, std::move(sealer)));
  if (auto ok = core->start(deadline_ns); !ok) {
    core->close();
    return std::unexpected(ok.error());
  }
  report_at_exit(core);
  return core;
}

Status Core::start(std::uint64_t deadline_ns) {
  if (!wake_ || !alarm_) {
    return fail(ErrorCode::kInternal, "the agent cannot get a file descriptor: " +
                                          std::generic_category().message(errno));
  }
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);  // signals are for the program's threads
  Status started;
  try {
    thread_ = std::thread([this] { work_in_background(); });
  } catch (const std::system_error& error) {
    started = fail(ErrorCode::kInternal, std::string("the agent cannot start its thread: ") +
                                             error.what() + "; check the limit of processes");
  }
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (!started) return started;

  Lock lock(mutex_);
  Waiter me;
  me.wants_answer = true;
  const auto is_decided = [this] {
    return session_.is_ready(monotonic_ns()) ||
           (links_.size() == 1 && session_.error() && !session_.error()->retryable());
  };
  step(monotonic_ns());
  wait(lock, deadline_ns, me, is_decided);
  if (session_.is_registered()) {
    driver_.router_event().reset();
    return {};
  }
  if (const auto& error = session_.error()) {
    return fail(error->code(), error->message(), error->source(),
                registration_failure(*error).retryable);
  }
  if (const auto why = links_.why_silent(0, "registering with")) {
    return fail(ErrorCode::kTimeout, why->message(), ErrorSource::kRemote, true);
  }
  return fail(ErrorCode::kTimeout,
              "no answer from router " + to_string(session_.identity().routers.front()) +
                  "; check the address, and that the router's control plane is running and "
                  "connected ('sluice status')",
              ErrorSource::kRemote, true);
}

void Core::close() {
  if (is_of_parent()) {
    // A child process after fork() has neither the thread nor the registration. It leaks the
    // object, because destroying a condition variable on which the parent's threads waited would
    // block.
    (void)new std::shared_ptr<Core>(shared_from_this());
    return;
  }
  shut_down(kNever);
  if (thread_.joinable()) thread_.join();
}

Core::~Core() {
  if (thread_.joinable()) close();
}

// ---- The program's side.

Result<Core::Destination> Core::destination_of(std::string_view text) {
  constexpr std::size_t kMostKnown = 10'000;
  const std::lock_guard guard(mutex_);
  if (last_target_ == nullptr || last_target_->first != text) {
    const auto known = targets_.find(text);
    last_target_ = known == targets_.end() ? nullptr : &*known;
  }
  if (last_target_ != nullptr) return last_target_->second;
  if (auto ok = check_no_pass(text); !ok) return std::unexpected(ok.error());
  Target target;
  std::shared_ptr<const std::string> capability;
  const bool is_capability = text.starts_with('@') || text.starts_with('*');
  if (!is_capability) {
    const auto id = parse_agent(text);
    if (!id) {
      return fail(
          ErrorCode::kInvalidArgument,
          id.error().message() +
              "; to address a capability, put @ (any replica) or * (all replicas) before its name");
    }
    target.id = *id;
  } else {
    target.capability = true;
    target.all = text.starts_with('*');
    const std::string name(text.substr(1));
    if (!check_capability_name(name)) return Destination{target, name};
    target.id = id_of_name(name);
    capability = std::make_shared<const std::string>(name);
  }
  if (targets_.size() >= kMostKnown) targets_.clear();
  engine_.note_name(target.id, without_secrets(std::string(text)));
  return targets_
      .emplace(text,
               Destination{
                   target, {}, std::move(capability), is_capability ? nullptr : service_of(text)})
      .first->second;
}

Result<Core::Destination> Core::resolve(const std::string& text) {
  constexpr std::uint64_t kTimeoutNs = 2 * kNsPerSecond;
  auto destination = destination_of(text);
  if (!destination) return std::unexpected(destination.error());
  const std::string& expression = destination->expression;
  if (expression.empty()) return destination;
  Lock lock(mutex_);
  Waiter me;
  me.wants_answer = true;
  std::optional<Result<Id>> id;
  wait(lock, monotonic_ns() + kTimeoutNs, me, [&] {
    id = session_.address_of(expression, monotonic_ns());
    if (!id) driver_.send(monotonic_ns());
    return id.has_value();
  });
  if (id && !*id) return std::unexpected(id->error());
  if (id) {
    destination->target.id = **id;
    return destination;
  }
  if (session_.error()) return std::unexpected(*session_.error());
  return fail(ErrorCode::kTimeout,
              "no router has replied to the request to resolve '" + expression + "'",
              ErrorSource::kRemote, true);
}

Status Core::post(const Target& to, Bytes payload, std::uint16_t type, const PostOptions& options) {
  const std::lock_guard guard(mutex_);
  if (batched_ != 0) go_on(monotonic_ns());
  const std::uint64_t now = monotonic_ns();
  const Status sent = driver_.post(to, payload, type, now, options);
  engine_.sealing().mode == Seal::kRequired ? go_on(now) : follow_timers();
  return sent;
}

bool Core::may_compress(Bytes payload) const noexcept {
  return compress_from_ != 0 && payload.size() >= compress_from_;
}

// Compresses without the lock, because it takes time and other threads need not wait.
void Core::compress_for(CallOptions& options) {
  if (!may_compress(options.payload.bytes())) return;
  if (!options.to.capability) {
    const std::lock_guard guard(mutex_);
    if (!engine_.may_compress_for(options.to.id)) return;
  }
  if (auto compressed = compress(options.payload.bytes())) {
    options.compressed = std::move(*compressed);
  }
}

Payload Core::reply_payload(Message& request, Bytes bytes) {
  bool compresses = may_compress(bytes);
  if (compresses) {
    const std::lock_guard guard(mutex_);
    compresses = engine_.may_compress_reply(request.id);
  }
  if (compresses) {
    if (auto compressed = compress(bytes)) return std::move(*compressed);
  }
  // A small part of the request is copied, so that it does not keep all of it in memory.
  constexpr std::size_t kLeast = 64 << 10;
  const bool is_most = bytes.size() >= std::max(kLeast, request.size / 2) &&
                       bytes.data() >= request.bytes() &&
                       bytes.data() + bytes.size() <= request.bytes() + request.size;
  return is_most ? Payload::lend(request, bytes) : Payload::copy(bytes);
}

void Core::limit_copies(std::uint64_t bytes) {
  const std::lock_guard guard(mutex_);
  max_copied_bytes_ = bytes;
}

std::uint64_t Core::submit(CallOptions&& options) {
  compress_for(options);
  const std::lock_guard guard(mutex_);
  if (max_copied_bytes_ != 0 && (options.flags & SLUICE_BORROW) == 0) {
    const std::uint64_t bytes = std::uint64_t{options.payload.size()} + options.compressed.size();
    if (copied_bytes_ != 0 && bytes != 0 && copied_bytes_ + bytes > max_copied_bytes_) return 0;
    options.memory = Counted(copied_bytes_, bytes);
  }
  return submit(std::move(options), monotonic_ns());
}

std::uint64_t Core::submit(CallOptions&& options, std::uint64_t now_ns) {
  options.own = (options.flags & SLUICE_AWAITED) != 0;
  const bool is_awaited = options.own;
  const bool may_wait = (options.flags & SLUICE_BATCH) != 0;
  const bool is_one_way = (options.flags & SLUICE_ANSWER_WANTED) == 0;
  const std::uint64_t id = driver_.submit(std::move(options), now_ns);
  if (is_awaited) awaited_.try_emplace(id);
  may_wait ? add_to_batch(now_ns, is_one_way) : go_on(now_ns);
  return id;
}

std::optional<Event> Core::wait_for(std::uint64_t call, std::uint64_t deadline_ns) {
  Lock lock(mutex_);
  return wait_for(lock, call, deadline_ns);
}

std::optional<Event> Core::wait_for(Lock& lock, std::uint64_t call, std::uint64_t deadline_ns) {
  const auto known = awaited_.find(call);
  // Another thread may be waiting for this call, or may have ended it.
  if (known == awaited_.end() || known->second.waiter != nullptr) return std::nullopt;
  Awaited& awaited = known->second;
  Waiter me;
  {
    struct Place {
      Waiter*& waiter;
      ~Place() { waiter = nullptr; }  // also after an exception
    };
    const Place place{awaited.waiter};
    awaited.waiter = &me;
    if (!wait(lock, deadline_ns, me, [&] { return !awaited.events.empty(); })) return std::nullopt;
  }
  Event event = awaited.events.pop();
  engine_.fetched(event);
  if (event.kind != SLUICE_EVENT_PART) awaited_.erase(call);
  return event;
}

Event Core::run(CallOptions options) {
  compress_for(options);
  Lock lock(mutex_);
  options.flags |= SLUICE_AWAITED;
  const std::uint64_t id = submit(std::move(options), monotonic_ns());
  std::optional<Event> event;
  try {
    event = wait_for(lock, id, kNever);
  } catch (const std::exception&) {  // no memory
  }
  if (event) return std::move(*event);
  // The program may free the payload after this function returns, so the call must end.
  engine_.cancel(id, monotonic_ns());
  hand_out_events();
  Event last = awaited_[id].events.pop();
  engine_.fetched(last);
  awaited_.erase(id);
  return last;
}

void Core::cancel(std::uint64_t call) {
  const std::lock_guard guard(mutex_);
  const std::uint64_t now = monotonic_ns();
  engine_.cancel(call, now);
  go_on(now);
}

ReplyOutcome Core::reply(std::uint64_t request, Payload payload, std::uint32_t flags,
                         std::uint16_t code) {
  Lock lock(mutex_);
  std::uint64_t now = monotonic_ns();
  engine_.set_time(now);
  ReplyOutcome outcome = engine_.reply(request, payload, flags, code);
  if (outcome == ReplyOutcome::kFull && (flags & SLUICE_DONT_WAIT) == 0) {
    Waiter me;
    me.writes = request;
    ++writers_;
    wait(lock, kNever, me, [&] {
      outcome = engine_.reply(request, payload, flags);
      return outcome != ReplyOutcome::kFull;
    });
    --writers_;
    now = monotonic_ns();
  }
  (flags & SLUICE_BATCH) != 0 ? add_to_batch(now) : go_on(now);
  return outcome;
}

bool Core::requeue(std::uint64_t request) {
  const std::lock_guard guard(mutex_);
  const std::uint64_t now = monotonic_ns();
  engine_.set_time(now);
  const bool was_returned = engine_.turn_back(request);
  go_on(now);
  return was_returned;
}

void Core::freed(std::uint64_t request, bool wants_answer) noexcept {
  const std::string_view text = wants_answer ? "the other agent did not answer"
                                             : "the other agent did not read the whole message";
  try {
    if (is_usable()) {
      (void)reply(request, Payload::borrow(std::as_bytes(std::span(text))), SLUICE_REFUSE);
    }
  } catch (...) {  // no memory: the requester waits until its time limit
  }
}

bool Core::is_awaited(std::uint64_t request) noexcept {
  if (!is_usable()) return false;
  const std::lock_guard guard(mutex_);
  return engine_.is_awaited(request);
}

std::optional<Event> Core::next(std::uint64_t deadline_ns) {
  Lock lock(mutex_);
  std::optional<Event> event = take_event();
  if (event) return event;
  const std::uint64_t now = monotonic_ns();
  if (deadline_ns <= now) {
    step(now);
    event = take_event();
    if (!event && epoll_) prepare_program_to_wait();
    return event;
  }
  Waiter me;
  me.wants_event = true;
  wait(lock, deadline_ns, me, [&] {
    event = take_event();
    return event.has_value() || is_drained();
  });
  return event;
}

std::optional<Event> Core::take_event() {
  fetches_events_ = true;
  if (driver_.router_event()) return std::exchange(driver_.router_event(), std::nullopt);
  while (!ready_calls_.empty()) {
    const std::uint64_t call = ready_calls_.pop();
    const auto awaited = awaited_.find(call);
    if (awaited == awaited_.end() || awaited->second.events.empty()) continue;
    return Event{.kind = SLUICE_EVENT_READY, .id = call};
  }
  return take_engine_event();
}

std::optional<Event> Core::take_engine_event() {
  std::optional<Event> event = engine_.take_event();
  while (event && event->kind == SLUICE_EVENT_MESSAGE && !prepare_for_program(*event->message))
    event = engine_.take_event();
  if (engine_.keeps_turns()) go_on(monotonic_ns());
  return event;
}

// Returns false for a message whose time has run out; the program does not get it.
bool Core::prepare_for_program(Message& message) {
  if (message.deadline_ns != 0 && engine_.drop_if_late(message, monotonic_ns())) return false;
  if (message.id != 0 || message.place != 0) message.owner = weak_from_this();
  if (message.sent_to != 0) message.capability_name = session_.capability_of(message.sent_to);
  if (message.capability_name) message.capability = message.capability_name->c_str();
  return true;
}

}  // namespace sluice::agentlib
