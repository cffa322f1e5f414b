// The parts of the control plane. A part holds references only to earlier ones, and reaches later
// ones through callbacks and observers. wiring.cpp creates and connects the parts, and
// controlplane.cpp runs and stops them. Control thread only, unless stated otherwise.
#pragma once

#include <asio/io_context.hpp>
#include <asio/signal_set.hpp>
#include <asio/steady_timer.hpp>

#include "config/process/log.hpp"
#include "controlplane/api/jobs/job_link.hpp"
#include "controlplane/api/metrics/metrics.hpp"
#include "controlplane/api/services/control_thread.hpp"
#include "controlplane/api/services/health_watch.hpp"
#include "controlplane/api/services/server.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/api/services/trace_hub.hpp"
#include "controlplane/app/binding_files.hpp"
#include "controlplane/app/cluster.hpp"
#include "controlplane/app/controlplane.hpp"
#include "controlplane/app/expiry_log.hpp"
#include "controlplane/app/notify.hpp"
#include "controlplane/app/pause_watch.hpp"
#include "controlplane/app/router_answers.hpp"
#include "controlplane/cluster/replication/agent_exchange.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/delivery/capabilities/linked_groups.hpp"
#include "controlplane/delivery/capabilities/load_sampler.hpp"
#include "controlplane/delivery/dead_letters/desk.hpp"
#include "controlplane/delivery/rules/linked_rule_manager.hpp"
#include "controlplane/delivery/selectors/linked_selectors.hpp"
#include "controlplane/registry/revoked_leases.hpp"
#include "controlplane/routing/host/arp_watch.hpp"
#include "controlplane/routing/host/local_network.hpp"
#include "controlplane/routing/host/netlink.hpp"
#include "controlplane/routing/host/refusals.hpp"
#include "controlplane/routing/image/linked_image_manager.hpp"
#include "controlplane/routing/link/agent_reminder.hpp"
#include "controlplane/routing/link/closed_port_notifier.hpp"
#include "controlplane/routing/link/events.hpp"
#include "controlplane/routing/link/link_starter.hpp"
#include "controlplane/routing/link/linked_renewals.hpp"
#include "controlplane/state/records/inherited_drains_file.hpp"
#include "controlplane/state/records/lock_file.hpp"
#include "controlplane/state/records/pass_history_file.hpp"
#include "controlplane/state/records/persistence.hpp"
#include "controlplane/state/reload/committer.hpp"
#include "controlplane/state/reload/config_log.hpp"
#include "controlplane/state/reload/configurator.hpp"
#include "controlplane/state/reload/missing_interfaces.hpp"
#include "controlplane/state/reload/port_agreement.hpp"
#include "controlplane/state/reload/port_places.hpp"
#include "controlplane/state/reload/reload.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"

namespace sluice::controlplane {

struct ControlPlane::Impl final : public Runtime {
  Impl(config::Config the_config, std::string file, std::string the_version)
      : in_effect(std::move(the_config), std::move(file)), version_(std::move(the_version)) {}
  // Stops the parts that write to disk before all others, because the last write may call functions
  // of the members below. Stops the exchange of agents before the cluster, because it uses the
  // cluster's keys.
  ~Impl() override {
    if (images) images->manager().stop();
    if (persistence) persistence->close();
    exchange.stop();
  }

  // ---- the parts; each may use those above it --------------------------------------------------
  ConfigInEffect in_effect;
  config::Config& config_now = in_effect.config;
  std::string version_;
  std::unique_ptr<ProcessLog> log;
  std::unique_ptr<LockFile> state_lock;
  std::unique_ptr<LockFile> run_lock;
  std::unique_ptr<Persistence> persistence;
  asio::io_context io{1};
  SipKey sip_key = SipKey::of(random_bytes<16>());
  Programmer programmer;
  Tenants tenants;
  Registry registry{sip_key, registry_parts()};
  std::unique_ptr<RevokedLeases> revoked;
  std::unique_ptr<PassHistoryFile> pass_history;
  std::unique_ptr<InheritedDrainsFile> drains_file;
  std::unique_ptr<Netlink> netlink;  // one of these two, by router.kernel
  std::unique_ptr<LocalNetwork> local_network;
  std::unique_ptr<Host> host;
  std::unique_ptr<NextHopTable> next_hops;
  std::unique_ptr<Peers> peers;
  std::unique_ptr<Forwarding> forwarding;
  std::unique_ptr<CapabilityGroups> groups;
  std::unique_ptr<Refusals> refusals;
  std::unique_ptr<ArpWatch> arp_watch;
  std::unique_ptr<LinkedSelectors> selectors;
  std::unique_ptr<Link> link;
  std::unique_ptr<ClosedPortNotifier> closed_ports;
  PortPlaces places{config_now.ports};
  std::unique_ptr<LinkedGroups> linked_groups;
  std::unique_ptr<Events> events;
  std::unique_ptr<LinkedRenewals> renewals;
  std::unique_ptr<calls::CallStats> call_stats;
  std::unique_ptr<LinkedImageManager> images;
  std::unique_ptr<LinkedRuleManager> rules;
  std::unique_ptr<PortAgreement> ports;
  std::unique_ptr<TraceHub> traces;
  std::unique_ptr<DeadLetterDesk> dead_letters;
  std::unique_ptr<InBand> inband;
  std::unique_ptr<RouterAnswers> router_answers;
  std::unique_ptr<LinkStarter> link_starter;
  std::unique_ptr<Configurator> configurator;
  std::unique_ptr<AgentReminder> reminder;  // These two exist only in a cluster.
  std::unique_ptr<LoadSampler> load_sampler;
  replication::AgentExchange exchange;
  std::unique_ptr<membership::Membership> cluster;
  replication::ClusterParts cluster_parts;
  std::unique_ptr<Reload> reloading;
  std::unique_ptr<Committer> committer;
  std::unique_ptr<JobLink> job_link;
  std::unique_ptr<HealthWatch> health_watch;
  std::unique_ptr<ApiServer> api;
  std::unique_ptr<MetricsServer> metrics;
  // -----------------------------------------------------------------------------------------------

  asio::signal_set signals{io, SIGTERM, SIGINT, SIGHUP};
  asio::steady_timer timer{io};
  bool stopping = false;
  bool is_sweep_posted = false;
  std::uint64_t started = monotonic_ns();
  std::uint64_t next_expiry_ns = 0;
  std::uint64_t last_tick_ns = monotonic_ns();
  std::uint64_t leases_kept_until_ns = 0;  // after this thread stood still
  bool awaits_revocations = true;  // after the start: the link to the dataplane must not start yet
  std::uint64_t compared_version = 0;   // of the address book, when the cluster was told of it
  RateLimit problems{5, kNsPerSecond};  // limits the log lines of event=not_programmed
  BindingFiles binding_files;
  ExpiryLog expiry_log;
  PauseWatch pauses;
  ServiceManager systemd;
  MissingInterfaces missing_interfaces;
  std::jthread closer;  // waits for the servers to end; the last member, because it uses the others

  static Time now() { return {monotonic_ns(), realtime_ns()}; }

  RegistryParts registry_parts();
  void when_revocations_apply(const Revocations::Done& done);
  Status wire();
  Result<Kernel*> make_kernel();
  void listen_to_kernel();
  void make_forwarding();
  void make_groups();
  Status make_link_observers();
  CredentialCheck::Hooks credential_hooks();
  void make_inband();
  void connect_parts();
  Status restore_state();
  Result<std::unique_ptr<membership::Membership>> make_member(const config::Config& config);
  void enter_cluster(std::uint64_t keep_claims_until_ns, std::size_t routers_before);
  void connect_exchange(replication::Replication& replication);
  void share_name_patterns(replication::PatternExchange& shared);
  void make_link_starter();
  bool settle_image();
  Result<Reload::Join> prepare_join(const config::Config& next);
  void start_binding_files();
  void publish_bindings() { binding_files.publish(config_now, tenants, groups->book()); }
  void make_reload();
  void make_job_link();
  Subsystems subsystems();
  Status make_metrics();
  Status start_servers();
  void begin_serving();
  void tick();
  void tell_settings();
  void sweep_soon();
  void tell_problem(const std::string& what);
  void wait_signal();
  void reload_from_signal();
  void stop();
  static Status can_restart();  // any thread
  void restart();

  // These functions implement the interface Runtime, which describes them.
  const config::Config& config() const override { return config_now; }
  const std::string& config_file() const override { return in_effect.file; }
  std::uint64_t config_loaded_ns() const override { return in_effect.loaded_ns; }
  std::uint64_t started_ns() const override { return started; }
  std::uint64_t logs_lost() const override { return log->lost(); }
  void reopen_log() override { log->reopen(); }
  std::uint64_t log_waits_ns() const override { return log->waits_ns(); }
  std::string version() const override { return version_; }
  StoreInfo store_info() const override { return persistence->info(); }
  ImageManagerInfo image_info() const override { return images->manager().info(); }
  StoredTenants stored_tenants() const override { return persistence->tenants().shown(); }
  void tenant_deleted(std::uint16_t tenant) override {
    persistence->tenants().forget(tenant);
    groups->book().forget(tenant);
    dead_letters->letters.forget(tenant);
    call_stats->table().forget(tenant);
    images->manager().want_build();
  }
  void when_durable(std::function<void(Status)> callback) override {
    persistence->journal().when_durable(std::move(callback));
  }
  void reload(Reloader::Done done) override { reloading->request(std::move(done)); }
  const std::vector<config::Difference>& config_waiting() const override {
    return in_effect.waiting;
  }
  std::shared_ptr<const config::LoadedFiles> config_files() const override {
    return in_effect.loaded;
  }
};

}  // namespace sluice::controlplane
