#include "controlplane/jobs/daemon/daemon.hpp"

#include <poll.h>
#include <spdlog/spdlog.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <set>
#include <utility>
#include "config/process/errands.hpp"
#include "config/process/log.hpp"
#include "controlplane/jobs/broker/broker.hpp"
#include "controlplane/jobs/daemon/backlog.hpp"
#include "controlplane/jobs/daemon/directory.hpp"
#include "controlplane/jobs/daemon/dispatcher.hpp"
#include "sluice/base/random.hpp"

namespace sluice::jobs {
namespace {

config::Jobs settings_of(const link::Settings& given) {
  return {given.directory(), given.database_file(), given.service_jobs(), given.service_mb(),
          given.tenant_mb(), given.min_free_mb(),   given.keep_done_s(),  given.keep_failed_s()};
}

void take_verdict(Broker::Leadership& leadership, const link::PassReply& reply) {
  const std::string& claims = reply.request().claims();
  Listing& listing = leadership.listing;
  if (!reply.pass().empty()) listing.take_answer(claims, PassState::kValid);
  if (reply.denial().empty()) return;
  leadership.scheduler.deny(claims, reply.denial());
  if (reply.has_revoked())
    listing.take_answer(claims, reply.revoked() ? PassState::kRevoked : PassState::kExpired);
}

class Daemon {
 public:
  Daemon(ControlLink& control, const link::Settings& settings, DataDirectory directory,
         std::unique_ptr<agentlib::Attachment> attachment)
      : control_(control),
        directory_(std::move(directory)),
        started_with_(settings_of(settings)),
        sqlite_directory_(settings.database_file().empty() ? settings.directory() : ""),
        port_(std::move(attachment)),
        broker_(directory_.database, directory_.key, limits_, dispatcher_,
                load<std::uint64_t>(random_bytes<8>().data())) {
    take_settings(settings);
  }

  Status run(int signals);

 private:
  void turn();
  void start_task(Broker::Task task);
  void take_message(const link::ToDaemon& message);
  void take_settings(const link::Settings& settings);
  void delete_tenant(std::uint16_t tenant);
  void view(const link::ViewRequest& request);
  void follow_cluster();
  void report();
  bool log_changes();
  void review_passes();
  link::Report::Role role() const noexcept;

  ControlLink& control_;
  const DataDirectory directory_;
  const config::Jobs started_with_;
  const std::string sqlite_directory_;  // is empty with PostgreSQL
  StorageLimits limits_;
  SharedPort port_;
  TenantServers servers_;
  Dispatcher dispatcher_{port_, control_, servers_};
  Broker broker_;
  std::uint64_t report_ns_ = 0;
  std::uint64_t in_service_ns_ = 0;  // when the router last was
  std::string reviewed_claims_;
  std::string logged_error_;
  std::int64_t logged_lost_ = 0;
  link::Report::Role logged_role_ = link::Report::STARTING;
  // Another database serves these tenants. They stay here, or a restart of the other daemon would
  // let this one serve them.
  std::set<std::uint16_t> split_tenants_;

  std::function<void()> finish_task_;
  std::uint64_t measure_disk_ns_ = 0;
  std::int64_t measured_free_mb_ = limits_.free_mb;  // is written by tasks
  std::atomic<bool> is_task_done_ = false;
  const UniqueFd task_event_{::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  Errands database_thread_{"database"};
};

Status Daemon::run(int signals) {
  agentlib::Attachment& attachment = port_.attachment();
  std::array<pollfd, 4> fds{{{signals, POLLIN, 0},
                             {-1, POLLIN, 0},
                             {task_event_.get(), POLLIN, 0},
                             {attachment.fd(), POLLIN, 0}}};
  for (std::int64_t grace_ms = 30'000;;) {
    const std::uint64_t now_ns = monotonic_ns();
    const std::uint64_t unix_ns = realtime_ns();
    broker_.set_time(static_cast<std::int64_t>(now_ns / kNsPerMs),
                     static_cast<std::int64_t>(unix_ns / kNsPerMs));
    port_.receive(now_ns, unix_ns);
    if (signalfd_siginfo signal{};
        fds[0].revents != 0 && ::read(signals, &signal, sizeof signal) > 0) {
      spdlog::info("event=stopping");
      broker_.stop(signal.ssi_signo == SIGTERM ? std::exchange(grace_ms, 0) : 0);
    }
    while (const auto message = fds[1].revents != 0 ? control_.receive() : std::nullopt)
      take_message(*message);
    if (eventfd_t count = 0; fds[2].revents != 0) ::eventfd_read(task_event_.get(), &count);
    turn();
    const std::uint64_t next_ns = std::min(port_.flush(), report_ns_);
    if (const auto& error = broker_.error(); error && error->code() == ErrorCode::kInvalidArgument)
      return std::unexpected(*error);
    if (broker_.has_stopped()) break;
    const auto wait_ms = std::min(
        static_cast<std::int64_t>((std::max(next_ns, now_ns) - now_ns + kNsPerMs - 1) / kNsPerMs),
        broker_.wait_ms());
    fds[1].fd = control_.fd();
    attachment.set_signals(true);
    ::poll(fds.data(), fds.size(), attachment.has_input() ? 0 : static_cast<int>(wait_ms));
    attachment.set_signals(false);
  }
  if (!finish_task_) return {};
  // The database's thread cannot be interrupted. Nothing that it has not committed was confirmed.
  servers_.clear();
  spdlog::warn("event=stopped reason=\"the database is not responding\"");
  spdlog::default_logger()->flush();
  ::_exit(0);
}

void Daemon::turn() {
  // This pairs with the store in start_task().
  if (is_task_done_.exchange(false, std::memory_order_acquire)) {
    limits_.free_mb = measured_free_mb_;
    std::exchange(finish_task_, nullptr)();
  }
  if (Broker::Leadership* leadership = broker_.active())
    dispatcher_.advance(leadership->scheduler, leadership->ledger.database_queue());
  for (auto& [tenant, server] : servers_)
    server.advance();
  follow_cluster();
  if (auto task = broker_.advance()) start_task(std::move(*task));
  if (Broker::Leadership* leadership = broker_.active()) {
    for (const auto& [tenant, claims] : leadership->listing.take_questions())
      control_.request_pass(tenant, claims);
  }
  if (!broker_.is_leader()) dispatcher_.end_all_agents();
  if (!log_changes() && port_.now_ns() < report_ns_) return;
  report_ns_ = port_.now_ns() + kNsPerSecond;
  report();
  review_passes();
  dispatcher_.end_idle_agents();
}

void Daemon::start_task(Broker::Task task) {
  const bool measures_disk = !sqlite_directory_.empty() && port_.now_ns() >= measure_disk_ns_;
  if (measures_disk) measure_disk_ns_ = port_.now_ns() + 100 * kNsPerMs;
  finish_task_ = std::move(task.finish);
  const std::int64_t min_free_mb = limits_.min_free_mb;
  database_thread_.post({}, [this, work = std::move(task.work), measures_disk, min_free_mb] {
    work();
    const auto disk_mb = [this] { return free_mb(sqlite_directory_); };
    if (measures_disk) measured_free_mb_ = broker_.database().free_mb(disk_mb, min_free_mb);
    is_task_done_.store(true, std::memory_order_release);  // pairs with the exchange in turn()
    ::eventfd_write(task_event_.get(), 1);
  });
}

// A daemon that still reaches the database, but not the agents, must let a standby take over.
void Daemon::follow_cluster() {
  bool has_standby = false;
  for (const auto& [tenant, server] : servers_) {
    if (server.has_found_split()) split_tenants_.insert(tenant);
    has_standby |= server.has_standby();
  }
  std::erase_if(servers_, [](const auto& entry) { return entry.second.has_found_split(); });
  const bool is_displaced = servers_.empty() && !split_tenants_.empty();
  const bool is_in_service =
      port_.attachment().is_up() && !port_.attachment().is_out_of_service() && !servers_.empty();
  if (is_in_service) in_service_ns_ = port_.now_ns();
  const bool may_continue =
      broker_.is_leader() && (!has_standby || port_.now_ns() < in_service_ns_ + 3 * kNsPerSecond);
  broker_.set_eligible(!is_displaced &&
                       (!sqlite_directory_.empty() || is_in_service || may_continue));
}

link::Report::Role Daemon::role() const noexcept {
  if (!split_tenants_.empty()) return link::Report::SPLIT;
  if (broker_.active() != nullptr) return link::Report::ACTIVE;
  return broker_.is_leader() || broker_.database_id().empty() ? link::Report::STARTING
                                                              : link::Report::STANDBY;
}

void Daemon::report() {
  link::FromDaemon message;
  link::Report& state = *message.mutable_report();
  state.set_role(role());
  state.set_database_id(broker_.database_id());
  state.set_directory(started_with_.directory);
  state.set_database_file(started_with_.database_file);
  state.set_lost_transactions(static_cast<std::uint64_t>(broker_.lost_transactions()));
  broker_.blocks_all() ? state.set_store_error(broker_.blockage())
                       : state.set_blockage(broker_.blockage());
  if (const auto& error = broker_.error()) state.set_store_error(error->message());
  for (const auto& [tenant, server] : servers_)
    if (state.port_error().empty()) state.set_port_error(server.refusal());
  if (!port_.attachment().is_up()) state.set_port_error(port_.attachment().reason());
  if (Broker::Leadership* leadership = broker_.active()) {
    add_backlog(*leadership, state);
    state.set_database_delay_ns(leadership->ledger.database_queue().delay_ns());
  }
  if (control_.connect()) control_.send(message);
}

// Returns whether the role or the database's error has changed.
bool Daemon::log_changes() {
  const bool has_new_role = std::exchange(logged_role_, role()) != role();
  if (has_new_role) {
    constexpr std::array kEvents = {
        "loading", "active", "standby",
        "split remedy=\"give all daemons the same database, and restart this one\""};
    spdlog::log(role() == link::Report::SPLIT ? spdlog::level::err : spdlog::level::info,
                "event={} database={}", kEvents.at(static_cast<std::size_t>(role())),
                quoted_value(broker_.database_id()));
  }
  const std::int64_t lost = broker_.lost_transactions();
  if (const std::int64_t before = std::exchange(logged_lost_, lost); lost > before)
    spdlog::error(
        "event=transactions_lost count={} effect=\"confirmed jobs may be missing, and finished "
        "jobs may run again\"",
        lost - before);
  const auto& error = broker_.error();
  const std::string_view text = error ? error->message() : std::string_view();
  if (text == logged_error_) return has_new_role;
  logged_error_ = text;
  if (error) spdlog::error("event=database_failing error={}", quoted_value(text));
  if (!error) spdlog::info("event=database_recovered");
  return true;
}

// Asking again for the passes of open jobs reveals those that have been revoked.
void Daemon::review_passes() {
  if (broker_.active() == nullptr) return;
  const Passes& passes = broker_.active()->scheduler.passes();
  auto next = passes.lower_bound(reviewed_claims_);
  for (int count = 0; count < 100 && next != passes.end(); ++count, ++next)
    control_.request_pass(next->second.tenant, next->first);
  reviewed_claims_ = next != passes.end() ? next->first : "";
}

void Daemon::take_settings(const link::Settings& settings) {
  const auto moves = [&](const config::Jobs& from) {
    return settings.directory() != from.directory || settings.database_file() != from.database_file;
  };
  if (moves(started_with_) && moves(limits_))
    spdlog::warn(
        "event=restart_needed reason=\"jobs.directory or jobs.database-file has changed\" "
        "effect=\"stored jobs do not move; to keep them in a new directory, stop the daemon and "
        "move its files\"");
  static_cast<config::Jobs&>(limits_) = settings_of(settings);
  dispatcher_.take_settings(settings);
  std::erase_if(servers_, [&](const auto& entry) {
    return std::count(settings.tenants().begin(), settings.tenants().end(), entry.first) == 0;
  });
  // The socket drops what it cannot hold, so each pass is renewed only once in five rounds.
  const std::uint64_t round = port_.now_ns() / kNsPerSecond;
  for (const std::uint32_t number : settings.tenants()) {
    const auto tenant = static_cast<std::uint16_t>(number);
    if (!split_tenants_.contains(tenant) &&
        (!servers_.contains(tenant) || (round + tenant) % 5 == 0))
      control_.request_pass(tenant, {});
  }
}

void Daemon::take_message(const link::ToDaemon& message) {
  if (message.has_settings()) return take_settings(message.settings());
  if (message.has_view()) return view(message.view());
  if (message.has_delete_tenant())
    return delete_tenant(static_cast<std::uint16_t>(message.delete_tenant().tenant()));
  const std::string& claims = message.pass().request().claims();
  if (Broker::Leadership* leadership = broker_.active()) take_verdict(*leadership, message.pass());
  const auto pass = agent::parse_pass(message.pass().pass());
  if (!pass) return;
  if (!claims.empty()) return dispatcher_.take_pass(claims, *pass);
  servers_.try_emplace(pass->claims.tenant, port_, broker_, *pass, directory_.database.daemon)
      .first->second.renew(*pass);
}

void Daemon::view(const link::ViewRequest& request) {
  const auto answer = [&control = control_, number = request.number()](const Reply& reply) {
    link::FromDaemon message;
    message.mutable_view()->set_number(number);
    message.mutable_view()->set_code(reply ? 0 : std::to_underlying(reply.error().code));
    message.mutable_view()->set_text(reply ? *reply : reply.error().text);
    control.send(message);
  };
  broker_.view(static_cast<std::uint16_t>(request.tenant()), request.request(),
               {.keys = request.shows_keys(), .errors = request.shows_errors()}, answer);
}

void Daemon::delete_tenant(std::uint16_t tenant) {
  const auto answer = [this, tenant](std::uint64_t count, const std::string& error = {}) {
    link::FromDaemon message;
    message.mutable_deleted()->set_tenant(tenant);
    message.mutable_deleted()->set_jobs(count);
    message.mutable_deleted()->set_error(error);
    control_.send(message);
  };
  if (const auto& error = broker_.error()) return answer(0, error->message());
  if (broker_.active() == nullptr)
    return answer(0, "the jobs daemon of this router is not the active one");
  broker_.active()->delete_tenant(tenant, answer, [answer](std::uint64_t count) {
    answer(count, "the database could not delete all jobs; 'sluice status' shows the cause");
  });
}

// Returns nullopt after a signal.
std::optional<link::Settings> await_settings(ControlLink& control, int signals) {
  link::FromDaemon hello;
  hello.mutable_report();
  for (pollfd signal{signals, POLLIN, 0}; signal.revents == 0; ::poll(&signal, 1, 200)) {
    if (!control.connect()) continue;
    control.send(hello);
    pollfd reply{control.fd(), POLLIN, 0};
    ::poll(&reply, 1, 1000);
    while (const auto message = control.receive()) {
      if (!message->settings().port().empty()) return message->settings();
      if (!message->has_settings() || !hello.report().port_error().empty()) continue;
      hello.mutable_report()->set_port_error(
          "the router has no local port; run 'sluice setup --jobs'");
      spdlog::error("event=no_port reason={}", quoted_value(hello.report().port_error()));
    }
  }
  return std::nullopt;
}

}  // namespace

Status run_daemon(const std::string& socket, int signals) {
  ControlLink control(socket);
  const auto settings = await_settings(control, signals);
  if (!settings) return {};
  auto directory = open_directory(settings_of(*settings), hex_of(settings->router()));
  if (!directory) return std::unexpected(directory.error());
  auto attachment = agentlib::Attachment::create(settings->port());
  if (!attachment) return std::unexpected(attachment.error());
  return Daemon(control, *settings, std::move(*directory), std::move(*attachment)).run(signals);
}

}  // namespace sluice::jobs
