#include "controlplane/app/controlplane.hpp"

#include <google/protobuf/stubs/logging.h>
#include <spdlog/spdlog.h>
#include <sys/types.h>
#include <asio/post.hpp>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <thread>
#include <utility>

#include "config/process/hangup.hpp"
#include "config/process/log.hpp"
#include "config/without_kernel.hpp"
#include "controlplane/app/impl.hpp"
#include "controlplane/app/notify.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint64_t kTickNs = HealthWatch::kTickNs;
constexpr std::uint64_t kExpiryPeriodNs = 250 * kNsPerMs;
constexpr std::uint64_t kStandstillNs = kNsPerSecond;  // beyond the grace period of leases
constexpr std::size_t kExpireAtOnce = 2048;
constexpr std::uint64_t kBusyTickNs = kNsPerMs;  // while more leases have ended than that
// Leases end no faster than their records are deleted, so that no queue grows to millions.
constexpr std::uint64_t kMostUnwritten = 65'536;

std::uint64_t thread_used_ns() {
  return clock_ns(CLOCK_THREAD_CPUTIME_ID);
}

}  // namespace

// Agents keep the rest of their leases, but no lease ends before its agent had time to renew it.
// All times count from now, because reading millions of agents took a while.
void ControlPlane::Impl::begin_serving() {
  const std::uint64_t now_ns = monotonic_ns();
  const std::uint64_t confirm_by = now_ns + config_now.leases.restart_grace_s * kNsPerSecond;
  registry.leases.keep_restored_until(confirm_by);
  link_starter->begin(now_ns, confirm_by, exchange.settles_by_ns());
}

void ControlPlane::Impl::listen_to_kernel() {
  netlink ? netlink->start(*host) : local_network->start(*host);
  const Status ok =
      netlink ? refusals->start() : refusals->start(config::host_socket(config_now.router));
  if (!ok) {
    spdlog::warn("event=refusals_unheard error={} effect={}", quoted_value(ok.error().message()),
                 quoted_value("agents that have stopped continue to get messages for their "
                              "capabilities until their leases end"));
  }
  if (const Status watches = netlink ? arp_watch->start() : Status(); !watches) {
    spdlog::warn("event=address_conflicts_unheard error={}",
                 quoted_value(watches.error().message()));
  }
}

// ---- running -----------------------------------------------------------------------------------

void ControlPlane::Impl::tick() {
  const std::uint64_t now_ns = monotonic_ns();
  // While this thread stood still, agents could not renew their leases.
  const config::Leases& leases = config_now.leases;
  if (now_ns - std::exchange(last_tick_ns, now_ns) > leases.grace_s * kNsPerSecond + kStandstillNs)
    leases_kept_until_ns = now_ns + leases.restart_grace_s * kNsPerSecond;
  host->tick(now_ns);
  persistence->tick();
  inband->credentials().tick(realtime_ns());
  selectors->selectors().tick(
      now_ns, [this](std::uint16_t tenant) { return persistence->tenants().is_returning(tenant); });
  dead_letters->letters.tick(now_ns);
  call_stats->tick(now_ns);
  job_link->monitor().tick(now_ns);
  tell_settings();
  exchange.tick(now_ns, config_now);
  exchange.watch_service(config_now, link->info(), now_ns);
  if (reminder)
    reminder->tick(now_ns, config_now.limits.punts_per_second, config_now.router.message_port);
  if (load_sampler) load_sampler->tick(now_ns, exchange.replication()->routers());
  registry.revocations.expire(now_ns, realtime_ns() / kNsPerSecond);
  // Without the link no agent gets a route or an answer, so none can renew its lease, either.
  awaits_revocations = awaits_revocations && (exchange.awaits_revocations() || !revoked->is_done());
  if (awaits_revocations) leases_kept_until_ns = now_ns + leases.restart_grace_s * kNsPerSecond;
  if (linked_groups->are_held() && exchange.is_settled(now_ns)) linked_groups->release();
  renewals->tick(now(), config_now.router.message_port, inband->is_out_of_service(),
                 inband->counters().requests);
  // The dataplane may come late, and with millions of agents it takes long to get their routes.
  if (!renewals->was_ready())
    registry.leases.keep_restored_until(now_ns + leases.restart_grace_s * kNsPerSecond);
  publish_bindings();
  link_starter->tick(now_ns);
  events->tick(now_ns);
  images->manager().tick();
  rules->manager().tick(now_ns);
  programmer.name_matches().tick(now_ns);
  pass_history->tick(now_ns);
  drains_file->tick(now_ns);
  if (now_ns >= next_expiry_ns) {
    const auto tell = [&](const Agent& agent) { expiry_log.add(agent, now_ns); };
    const JournalInfo journal = persistence->journal().info();
    const bool disk_lags = journal.waiting > kMostUnwritten && journal.error.empty();
    const bool more = now_ns >= leases_kept_until_ns &&
                      (disk_lags || registry.leases.expire(now(), kExpireAtOnce, tell));
    expiry_log.tick(now_ns);
    groups->tick(now_ns);
    next_hops->widen(now_ns);
    next_expiry_ns = more ? 0 : now_ns + kExpiryPeriodNs;
  }
  missing_interfaces.tell(link->info(), *host, config_now.ports, now_ns);
  systemd.tick(link->info(), now_ns);
  ports->tick(now_ns);
  if (!stopping) health_watch->tick(now_ns);
  if (metrics && !stopping) metrics->retry(now_ns);
  timer.expires_after(std::chrono::nanoseconds(next_expiry_ns == 0 ? kBusyTickNs : kTickNs));
  timer.async_wait([this](asio::error_code error) {
    if (!error) tick();
  });
}

// Every reload configures the address book, so its version also covers the content rules.
void ControlPlane::Impl::tell_settings() {
  auto* const replication = exchange.replication();
  const std::uint64_t version = groups->book().choices_version();
  if (replication == nullptr || std::exchange(compared_version, version) == version) return;
  replication->set_settings(settings_to_compare(config_now, groups->book(), version_));
}

// Other work gets its turn between the slices of a sweep.
void ControlPlane::Impl::sweep_soon() {
  if (std::exchange(is_sweep_posted, true)) return;
  asio::post(io, [this] {
    is_sweep_posted = false;
    if (registry.sweep.run(now())) sweep_soon();
  });
}

// Logs that the dataplane's tables have rejected a change.
void ControlPlane::Impl::tell_problem(const std::string& what) {
  if (!problems.allow(monotonic_ns())) return;
  spdlog::error("event=not_programmed error={} suppressed={}", quoted_value(what),
                problems.take_refused());
}

void ControlPlane::Impl::wait_signal() {
  signals.async_wait([this](asio::error_code error, int signal) {
    if (error) return;
    if (signal == SIGHUP) {
      reload_from_signal();
      wait_signal();
      return;
    }
    spdlog::info("event=stopping signal={}", signal);
    stop();
  });
}

void ControlPlane::Impl::reload_from_signal() {
  reopen_log();
  if (stopping) return;
  systemd.reloading();
  reload([this](const auto&) {
    if (!stopping) systemd.ready();
  });
}

// Only systemd starts both processes again when they end.
Status ControlPlane::Impl::can_restart() {
  if (std::getenv("NOTIFY_SOCKET") != nullptr) return {};
  return fail(ErrorCode::kUnavailable,
              "--restart works only if systemd has started the router; nothing was changed. Omit "
              "--restart, then restart sluice-dataplane and sluice-controlplane (or 'sluice dev')",
              ErrorSource::kLocal);
}

// Restarts the control plane even if only the dataplane needs a restart. Otherwise, the control
// plane would still report the changed keys as waiting for a restart.
void ControlPlane::Impl::restart() {
  const bool dataplane = std::ranges::any_of(in_effect.waiting, [](const auto& difference) {
    return difference.restart.contains("dataplane");
  });
  const auto pid = static_cast<pid_t>(link->info().dataplane_pid);
  spdlog::info("event=restarting dataplane={}", dataplane);
  if (dataplane && link->info().state != LinkState::kDisconnected && pid > 1) ::kill(pid, SIGTERM);
  stop();
}

// Stops the servers on another thread, because they wait for running calls, which in turn wait for
// the control thread. If the calls take too long, systemd kills the process, so the latest lease
// renewals are written before.
void ControlPlane::Impl::stop() {
  if (stopping) return;
  stopping = true;
  reloading->stop();
  systemd.stopping();
  persistence->index().maintenance().interrupt();  // API calls wait for maintenance
  registry.leases.tell_renewals();
  closer = std::jthread([this] {
    api->shutdown();
    health_watch->stop();
    committer->stop();
    metrics.reset();
    if (cluster) cluster->leave();
    asio::post(io, [this] {
      asio::error_code ignored;
      signals.cancel(ignored);
      timer.cancel();
      link->stop();
      images->manager().stop();
      if (netlink) netlink->stop();
      refusals->stop();
      arp_watch->stop();
      io.stop();
    });
  });
}

ControlPlane::ControlPlane(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ControlPlane::~ControlPlane() = default;

Result<std::unique_ptr<ControlPlane>> ControlPlane::create(config::Config config,
                                                           std::string config_file,
                                                           std::string version) {
  auto log = ProcessLog::open(config.log, "controlplane");
  if (!log) return std::unexpected(log.error());
  // Text that is not UTF-8 is handled by the API, which answers and logs it like any other bad
  // request. Protobuf would also write a line to standard error each time, which bypasses the
  // format and the limits of the log.
  google::protobuf::SetLogHandler(nullptr);
  auto impl = std::make_unique<Impl>(std::move(config), std::move(config_file), std::move(version));
  release_hangup();  // from now on, SIGHUP is received by the signal set
  impl->log = std::move(*log);
  if (auto ok = impl->wire(); !ok) {
    spdlog::error("event=start_failed error={}", quoted_value(ok.error().message()));
    return std::unexpected(ok.error());
  }
  return std::unique_ptr<ControlPlane>(new ControlPlane(std::move(impl)));
}

Status ControlPlane::run() {
  Impl& self = *impl_;
  std::signal(SIGPIPE, SIG_IGN);
  spdlog::info("event=started version={} router={} config={} agents={} peers={} api={}",
               self.version_, self.config_now.router.name, self.in_effect.file,
               self.registry.agents().size(), self.peers->all().size(), self.config_now.api.socket);
  self.wait_signal();
  self.listen_to_kernel();
  if (self.cluster) self.cluster->start();
  self.begin_serving();
  self.tick();
  self.committer->start();
  self.systemd.ready();
  self.pauses.turn(monotonic_ns(), thread_used_ns);
  while (self.io.run_one() != 0)
    self.pauses.turn(monotonic_ns(), thread_used_ns);
  self.dead_letters->letters.finish();
  self.pass_history->save();
  self.drains_file->save();
  self.persistence->close();
  spdlog::info("event=stopped uptime_s={}", (monotonic_ns() - self.started) / kNsPerSecond);
  spdlog::default_logger()->flush();
  // Reading a configuration with millions of agents takes minutes and cannot be interrupted.
  // Nothing else is left to do.
  if (self.reloading->is_loading()) std::_Exit(EXIT_SUCCESS);
  return {};
}

}  // namespace sluice::controlplane
