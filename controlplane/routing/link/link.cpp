#include "controlplane/routing/link/link.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>

#include <algorithm>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "controlplane/routing/link/applied_waiters.hpp"
#include "controlplane/routing/link/full_tables.hpp"
#include "controlplane/routing/link/session.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::controlplane {

namespace {

using std::chrono::milliseconds;

// A restarted dataplane forwards nothing before it is connected, so the first attempts follow each
// other quickly.
constexpr milliseconds kQuickRetry{5};
constexpr std::uint64_t kQuickNs = 5 * kNsPerSecond;
constexpr milliseconds kFirstRetry{50};
constexpr milliseconds kLastRetry{400};
constexpr milliseconds kWelcomeTimeout{2000};
constexpr milliseconds kBeat{static_cast<int>(link::kHeartbeatPeriodNs / kNsPerMs)};
// Polling interval while the ring is full (the dataplane takes 20 ms for 65 536 commands), or while
// a caller waits for commands to be applied, which is not signalled.
constexpr milliseconds kPoll{1};
// Maximum number of commands written before other handlers of the io_context get their turn.
constexpr std::uint32_t kPumpBudget = 8192;
constexpr std::uint64_t kInjectsPerWake = 256;  // a quarter of the ring

}  // namespace

struct Link::Impl {
  asio::io_context& io;
  std::string path;
  Feed& feed;
  std::vector<LinkObserver*> observers;
  Receive receive;
  mutable LinkInfo info;
  bool running = false;
  // Number of the connection. Handlers of an earlier one see that it has changed, and do nothing.
  std::uint64_t generation = 0;
  milliseconds retry{kFirstRetry};
  std::uint64_t quick_until_ns = 0;
  std::string logged_error;

  std::optional<asio::posix::stream_descriptor> socket;
  std::optional<asio::posix::stream_descriptor> doorbell;
  std::shared_ptr<Session> session;  // drain() also owns it while it reads
  Session::Handlers handlers;
  Mapping<const link::StatusRegion> status;
  Mapping<const link::NicRegion> nics;
  asio::steady_timer retry_timer;
  asio::steady_timer beat_timer;
  asio::steady_timer poll_timer;
  bool poll_armed = false;
  bool pump_posted = false;
  bool injects_many = false;
  std::uint64_t sync_started_ns = 0;
  std::uint64_t sync_sequence = 0;  // sequence of kEndSync; 0: not written yet
  std::uint32_t next_token = 1;
  bool told_invalid = false;  // an invalid element of this connection was logged
  FullTables full_tables;
  AppliedWaiters waiters;
  std::map<std::uint32_t, std::function<void(const Result<link::Event>&)>> questions;  // by token

  Impl(asio::io_context& context, std::string socket_path, Programmer& desired)
      : io(context),
        path(std::move(socket_path)),
        feed(desired.feed()),
        retry_timer(context),
        beat_timer(context),
        poll_timer(context) {
    feed.on_waiting([this] { post_pump(); });
    handlers = {.on_punt = [this](const auto& header, auto bytes) { on_punt(header, bytes); },
                .on_dead_letter =
                    [this](const auto& header, auto bytes) {
                      tell(&LinkObserver::on_dead_letter, header, bytes);
                    },
                .on_beats = [this](auto beats) { tell(&LinkObserver::on_beats, beats); },
                .on_report = [this](const auto& report, auto bytes) { on_report(report, bytes); },
                .on_trace = [this](const auto& record) { tell(&LinkObserver::on_trace, record); },
                .on_event = [this](const auto& event) { on_event(event); },
                .on_invalid = [this](auto element, auto field) { on_invalid(element, field); }};
  }

  void enter(LinkState state) {
    if (info.state == state) return;
    info.state = state;
    info.since_ns = monotonic_ns();
    // Ends early if an observer changes the state, because all have then been told the newer one.
    for (LinkObserver* observer : observers)
      if (info.state == state) observer->on_state(state);
  }

  // Does nothing after an observer has stopped the link.
  template <class Function, class... Arguments>
  void tell(Function function, const Arguments&... arguments) const {
    for (LinkObserver* observer : observers)
      if (session) (observer->*function)(arguments...);
  }

  // ---- connecting ------------------------------------------------------------------------------
  void connect() {
    if (!running) return;
    auto fd = connect_and_greet(path);
    if (!fd) {
      failed(fd.error());
      if (monotonic_ns() < quick_until_ns) retry_after(kQuickRetry);
      return;
    }
    socket.emplace(io, fd->release());
    const auto now = ++generation;
    enter(LinkState::kConnecting);
    if (now != generation) return;  // a callback stopped the link
    watch_socket(now);
    retry_timer.expires_after(kWelcomeTimeout);
    retry_timer.async_wait([this, now](const asio::error_code& error) {
      if (!error && now == generation && !session)
        failed(Error(ErrorCode::kTimeout, "the dataplane is not responding",
                     ErrorSource::kDataplane, true));
    });
  }

  // Called when the socket is readable: first for the answer to Hello, later only for the end of
  // the connection.
  void on_socket() {
    if (session) return lost("the dataplane closed the connection");
    auto connected = take_welcome(socket->native_handle());
    if (!connected) return failed(connected.error());
    begin(std::move(*connected));
  }

  void begin(Connected connected) {
    const auto now = generation;
    retry_timer.cancel();
    logged_error.clear();
    session = std::make_shared<Session>(std::move(connected));
    status = session->take_status();
    nics = session->take_nics();
    const auto sync_id =
        static_cast<std::uint8_t>(session->last_sync_id() == 255 ? 1 : session->last_sync_id() + 1);
    info.dataplane_pid = status.get()->pid;
    info.dataplane_instance = session->instance();
    info.sync_id = sync_id;
    info.last_error.clear();
    info.stalled = false;
    ++info.connections;
    spdlog::info("event=link_connected pid={} instance={:016x} epoch={}", info.dataplane_pid,
                 info.dataplane_instance, sync_id);
    sync_started_ns = monotonic_ns();
    sync_sequence = 0;
    told_invalid = false;
    full_tables.reset();
    info.features = session->features();
    tell(&LinkObserver::on_connected);
    if (now != generation) return;  // an observer stopped the link
    feed.start_replay(sync_id, info.features);
    enter(LinkState::kSyncing);
    if (now != generation) return;  // a callback stopped the link
    watch_socket(now);
    // The descriptor is duplicated, because stream_descriptor closes it.
    const int woken = ::dup(session->woken());
    if (woken < 0) {
      return failed(Error(ErrorCode::kExhausted,
                          "no file descriptor is available for the connection to the dataplane; "
                          "raise 'ulimit -n' (LimitNOFILE)",
                          ErrorSource::kLocal, true));
    }
    doorbell.emplace(io, woken);
    beat();
    pump();
    if (now == generation) drain();
  }

  void watch_socket(std::uint64_t now) {
    socket->async_wait(asio::posix::stream_descriptor::wait_read,
                       [this, now](const asio::error_code& error) {
                         if (!error && now == generation) on_socket();
                       });
  }

  void failed(const Error& error) {
    disconnect();
    info.last_error = error.message();
    if (logged_error != error.message()) {  // log repeated attempts only once
      spdlog::warn("event=link_connect_failed error=\"{}\"", error.message());
      logged_error = error.message();
    }
    enter(LinkState::kDisconnected);
    schedule_retry();
  }

  void lost(const std::string& why) {
    spdlog::warn("event=link_lost pid={} reason=\"{}\"", info.dataplane_pid, why);
    logged_error.clear();
    disconnect();
    info.last_error = why;
    quick_until_ns = monotonic_ns() + kQuickNs;
    enter(LinkState::kDisconnected);
    schedule_retry();
  }

  void disconnect() {
    ++generation;
    refresh();
    feed.stop();
    session.reset();
    socket.reset();
    doorbell.reset();
    beat_timer.cancel();
    poll_timer.cancel();
    poll_armed = false;
    info.stalled = false;
    const Error lost(ErrorCode::kUnavailable, "the connection to the dataplane was lost",
                     ErrorSource::kDataplane, true);
    waiters.fail_all(lost);
    for (const auto& [token, callback] : std::exchange(questions, {}))
      callback(std::unexpected(lost));
  }

  void schedule_retry() {
    retry_after(retry);
    retry = std::min(retry * 2, kLastRetry);
  }

  // Replaces a retry that is scheduled already.
  void retry_after(milliseconds wait) {
    if (!running) return;
    retry_timer.expires_after(wait);
    retry_timer.async_wait([this, now = generation](const asio::error_code& error) {
      if (!error && now == generation) connect();
    });
  }

  // ---- sending ---------------------------------------------------------------------------------
  void post_pump() {
    if (pump_posted || !session) return;
    pump_posted = true;
    asio::post(io, [this, now = generation] {
      pump_posted = false;
      if (now == generation) {
        pump();
      } else if (session) {
        post_pump();  // the posted call belonged to an earlier connection
      }
    });
  }

  void pump() {
    if (!session) return;
    const std::uint64_t before = session->written();
    const bool more = feed.pump(*session, kPumpBudget, monotonic_ns());
    session->wake_if_needed();
    if (session->corrupt()) return lost("the command ring has an invalid index");
    if (more && session->written() - before >= kPumpBudget) post_pump();
    if (sync_sequence == 0 && !feed.replaying()) sync_sequence = session->written();
    settle();
    if (!session) return;  // a callback stopped the link
    const bool full = more && session->written() - before < kPumpBudget;
    if (full || !waiters.empty() || info.state == LinkState::kSyncing) arm_poll();
  }

  void arm_poll() {
    if (poll_armed) return;
    poll_armed = true;
    poll_timer.expires_after(kPoll);
    poll_timer.async_wait([this, now = generation](const asio::error_code& error) {
      if (error || now != generation) return;
      poll_armed = false;
      pump();
    });
  }

  // Completes the sync and calls the waiters whose commands have been applied.
  void settle() {
    const std::uint64_t written = session->written();
    const std::uint64_t applied = session->applied();
    if (info.state == LinkState::kSyncing && sync_sequence != 0 && applied >= sync_sequence) {
      info.last_sync_ns = monotonic_ns() - sync_started_ns;
      spdlog::info("event=link_ready epoch={} commands={} milliseconds={}", info.sync_id,
                   sync_sequence, info.last_sync_ns / kNsPerMs);
      retry = kFirstRetry;
      enter(LinkState::kReady);
    }
    // The waiters may inject thousands of replies, which need no wake-up each, and must not
    // overrun the ring.
    injects_many = true;
    waiters.settle(feed.written_mark(), written, applied, session ? session->inject_room() : 0);
    injects_many = false;
    if (session) session->wake_if_needed();
  }

  // ---- receiving -------------------------------------------------------------------------------
  void drain() {
    const auto reading = session;  // a callback may stop the link and so release the session
    if (!reading) return;
    const auto now = generation;
    const bool more = reading->drain(handlers);
    if (now != generation) return;
    session->wake_if_needed();  // callbacks may have injected messages
    if (session->corrupt()) return lost("a ring has an invalid index");
    if (more || !session->prepare_wait()) {
      asio::post(io, [this, now] {
        if (now == generation) drain();
      });
      return;
    }
    doorbell->async_wait(
        asio::posix::stream_descriptor::wait_read, [this, now](const asio::error_code& error) {
          if (error || now != generation) return;
          std::uint64_t count = 0;
          [[maybe_unused]] const auto got = ::read(session->woken(), &count, sizeof count);
          drain();
        });
  }

  // The following four functions do nothing after a callback has stopped the link.
  void on_punt(const link::SlotHeader& header, std::span<const std::uint8_t> bytes) {
    if (!session) return;
    ++info.punts;
    if (receive) receive(header, bytes);
  }

  // Its answer needs no wake-up of its own, and leaves half of the ring to other replies.
  void on_report(const link::Report& report, std::string_view payload) {
    if (!session) return;
    if (session->inject_room() < link::InjectRing::capacity / 2) {
      ++info.injects_lost;  // the agent repeats the report
      return;
    }
    injects_many = true;
    tell(&LinkObserver::on_report, report, payload);
    injects_many = false;
  }

  // Logs only the first element of each connection, because others are likely to follow.
  void on_invalid(std::string_view element, std::string_view field) {
    if (!session) return;
    ++info.invalid;
    if (std::exchange(told_invalid, true)) return;
    spdlog::warn("event=link_invalid_data pid={} element={} field={} effect=\"the {} is ignored\"",
                 info.dataplane_pid, element, field, element);
  }

  void on_event(const link::Event& event) {
    if (!session) return;
    ++info.events;
    if (event.kind == link::EventKind::kCommandRefused) {
      ++info.commands_refused;
      const auto& refused_command = event.body.refused;
      if (refused_command.reason == link::RefusedReason::kTableFull) full_tables.reported();
      spdlog::error("event=command_refused sequence={} kind={} reason={} handle={} id={}",
                    refused_command.sequence, static_cast<unsigned>(refused_command.kind),
                    static_cast<unsigned>(refused_command.reason), refused_command.handle,
                    to_string(refused_command.id));
    }
    if (event.kind == link::EventKind::kTableFull) full_tables.reported();
    if (event.kind == link::EventKind::kExplained) answer(event.body.explained.token, event);
    if (event.kind == link::EventKind::kGauges) answer(event.body.gauges.token, event);
    tell(&LinkObserver::on_event, event);
  }

  void answer(std::uint32_t token, const link::Event& event) {
    const auto question = questions.extract(token);
    if (!question.empty()) question.mapped()(event);
  }

  void resend_refused(std::uint64_t now_ns) {
    const link::StatusRegion& now = *status.get();
    if (feed.replaying() || !full_tables.resend_due(now.tables, now_ns, now.members)) return;
    spdlog::info(
        "event=refused_sent_again reason=\"a table that was full has free entries again\"");
    feed.resend();
  }

  // ---- heartbeat -------------------------------------------------------------------------------
  void beat() {
    const std::uint64_t now_ns = monotonic_ns();
    session->beat(now_ns);
    const std::uint64_t peer = session->peer_heartbeat_ns();
    const std::uint64_t age = now_ns > peer ? now_ns - peer : 0;
    const bool stalled = age > link::kHeartbeatStalledNs;
    if (stalled != info.stalled) {
      info.stalled = stalled;
      if (stalled) {
        spdlog::warn("event=dataplane_stalled pid={} silent_ms={}", info.dataplane_pid,
                     age / kNsPerMs);
      } else {
        spdlog::info("event=dataplane_resumed pid={}", info.dataplane_pid);
      }
    }
    resend_refused(now_ns);
    if (const auto due = feed.sweep_due_ns(); due && *due <= now_ns) post_pump();
    beat_timer.expires_after(kBeat);
    beat_timer.async_wait([this, now = generation](const asio::error_code& error) {
      if (!error && now == generation) beat();
    });
  }

  void refresh() const {
    info.commands_waiting = feed.waiting();
    if (!session) return;
    const std::uint64_t now_ns = monotonic_ns();
    const std::uint64_t peer = session->peer_heartbeat_ns();
    info.commands_sent = session->written();
    info.commands_applied = session->applied();
    info.events_lost = session->events_lost();
    info.punts_lost = session->punts_lost();
    info.dataplane_heartbeat_age_ns = now_ns > peer ? now_ns - peer : 0;
    const std::uint64_t own = session->own_heartbeat_ns();
    info.controlplane_heartbeat_age_ns = now_ns > own ? now_ns - own : 0;
  }

  Status inject(const link::SlotHeader& header, std::span<const std::uint8_t> bytes,
                link::SlotKind kind) {
    if (!session)
      return fail(ErrorCode::kUnavailable, "no dataplane is connected", ErrorSource::kDataplane,
                  true);
    if (bytes.size() > sizeof(link::Slot::data))
      return fail(ErrorCode::kInvalidArgument,
                  "the message is too large for the ring buffer to the dataplane");
    auto passed = session->inject(header, bytes, kind);
    ++(passed ? info.injects : info.injects_lost);
    if (passed && (!injects_many || info.injects % kInjectsPerWake == 0)) session->wake_if_needed();
    return passed;
  }

  Status send_now(const link::Command& command) {
    if (!session)
      return fail(ErrorCode::kUnavailable, "no dataplane is connected", ErrorSource::kDataplane,
                  true);
    link::Command stamped = command;
    stamped.header.sync_id = info.sync_id;
    const bool sent = session->write(&stamped, 1) == 1;
    session->wake_if_needed();
    if (!sent)
      return fail(ErrorCode::kExhausted, "the command ring to the dataplane is full",
                  ErrorSource::kDataplane, true);
    return {};
  }

  // Sends a question that needs this feature; calls back with the event that repeats the token.
  void ask(const link::Command& command, std::uint32_t feature, std::uint32_t token,
           std::function<void(const Result<link::Event>&)> callback) {
    if (session && (info.features & feature) == 0) {
      return callback(fail(ErrorCode::kUnsupported,
                           "the running dataplane is an older release that does not support this "
                           "request; restart sluice-dataplane"));
    }
    if (auto sent = send_now(command); !sent) return callback(std::unexpected(sent.error()));
    questions.emplace(token, std::move(callback));
  }
};

Link::Link(asio::io_context& io, std::string socket_path, Programmer& programmer)
    : impl_(std::make_unique<Impl>(io, std::move(socket_path), programmer)) {}
Link::~Link() {
  impl_->observers.clear();
  stop();
  impl_->feed.on_waiting({});
}

void Link::observe(LinkObserver& observer) {
  impl_->observers.push_back(&observer);
}

void Link::on_punt(Receive receive) {
  impl_->receive = std::move(receive);
}

void Link::start() {
  if (impl_->running) return;
  impl_->running = true;
  impl_->info.since_ns = monotonic_ns();
  impl_->connect();
}

void Link::stop() {
  if (!impl_->running) return;
  impl_->running = false;
  impl_->retry_timer.cancel();
  impl_->disconnect();
  impl_->enter(LinkState::kDisconnected);
}

const LinkInfo& Link::info() const {
  impl_->refresh();
  return impl_->info;
}

Status Link::inject(const link::SlotHeader& header, std::span<const std::uint8_t> bytes) {
  return impl_->inject(header, bytes, link::SlotKind::kMessage);
}

Status Link::replay(const link::SlotHeader& header, std::span<const std::uint8_t> bytes) {
  if (impl_->session && (impl_->info.features & link::kDeadLetters) == 0) {
    return fail(ErrorCode::kUnsupported,
                "the running dataplane is an older release that cannot resend messages; restart "
                "sluice-dataplane",
                ErrorSource::kDataplane);
  }
  return impl_->inject(header, bytes, link::SlotKind::kReplay);
}

Status Link::offer_object(const link::ObjectId& segment, int file, link::ObjectKind kind) {
  if (!impl_->session || !impl_->socket)
    return fail(ErrorCode::kUnavailable, "no dataplane is connected", ErrorSource::kDataplane,
                true);
  const Status sent = send_offer(impl_->socket->native_handle(), segment, file, kind);
  if (!sent && kind == link::ObjectKind::kRules && impl_->info.state == LinkState::kSyncing)
    impl_->failed(sent.error());  // or a starting dataplane would forward without the rules
  return sent;
}

Result<std::uint32_t> Link::start_trace(const Id& source, const Id& destination,
                                        std::uint32_t count) {
  if (count == 0 || count > kMaxTracedMessages)
    return fail(ErrorCode::kInvalidArgument,
                "the number of messages to trace must be between 1 and 10000");
  link::Command command{};
  command.header.kind = link::CommandKind::kTraceStart;
  command.body.trace_start = {
      .source = source, .destination = destination, .count = count, .token = impl_->next_token};
  if (auto sent = impl_->send_now(command); !sent) return std::unexpected(sent.error());
  return impl_->next_token++;
}

void Link::stop_trace() {
  link::Command command{};
  command.header.kind = link::CommandKind::kTraceStop;
  // Without a connection there is no trace to stop.
  [[maybe_unused]] const auto sent = impl_->send_now(command);
}

void Link::explain(link::Explain question, std::function<void(Result<link::Explained>)> callback) {
  link::Command command{};
  command.header.kind = link::CommandKind::kExplain;
  question.token = impl_->next_token++;
  command.body.explain = question;
  impl_->ask(command, link::kMemberGroups, question.token,
             [callback = std::move(callback)](const Result<link::Event>& event) {
               if (!event) return callback(std::unexpected(event.error()));
               callback(event->body.explained);
             });
}

void Link::read_gauges(link::ReadGauges question,
                       std::function<void(Result<link::Gauges>)> callback) {
  link::Command command{};
  command.header.kind = link::CommandKind::kReadGauges;
  question.token = impl_->next_token++;
  command.body.read_gauges = question;
  impl_->ask(command, link::kHasGauges, question.token,
             [callback = std::move(callback)](const Result<link::Event>& event) {
               if (!event) return callback(std::unexpected(event.error()));
               callback(event->body.gauges);
             });
}

Status Link::clear_counters() {
  link::Command command{};
  command.header.kind = link::CommandKind::kCountersClear;
  return impl_->send_now(command);
}

void Link::when_applied(std::function<void(Status)> callback) {
  if (!impl_->session) {
    asio::post(impl_->io, [callback = std::move(callback)] {
      callback(fail(ErrorCode::kUnavailable, "no dataplane is connected", ErrorSource::kDataplane,
                    true));
    });
    return;
  }
  impl_->waiters.add(impl_->feed.mark(), std::move(callback));
  impl_->arm_poll();
}

const link::StatusRegion* Link::status() const {
  return impl_->status.get();
}

const link::NicRegion* Link::nics() const {
  return impl_->nics.get();
}

}  // namespace sluice::controlplane
