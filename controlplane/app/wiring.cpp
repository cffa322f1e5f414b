#include <spdlog/spdlog.h>
#include <asio/post.hpp>

#include "controlplane/api/services/health_facts.hpp"
#include "controlplane/app/impl.hpp"

namespace sluice::controlplane {

// The registry exists before the parts that these functions use, but gets no agent before they
// exist.
RegistryParts ControlPlane::Impl::registry_parts() {
  return {
      .admission = {
          .address = [this](const IpAddress& address) { return next_hops->check_address(address); },
          .storage = [this] { return persistence->journal().ready(); },
          .has_host =
              [this](const IpAddress& address) { return next_hops->find(address) != nullptr; }},
      .wake_sweep = [this] { sweep_soon(); },
      .revocation_effect = std::bind_front(&Impl::when_revocations_apply, this),
      .remembered_passes = config_now.store.passes};
}

void ControlPlane::Impl::when_revocations_apply(const Revocations::Done& done) {
  revoked->when_done([this, done] {
    persistence->journal().when_durable([this, done](const Status& durable) {
      if (durable) return link->when_applied(done);
      done(fail(durable.error(),
                "the revocation could not be saved, so it is in force only until a restart"));
    });
  });
}

Status ControlPlane::Impl::wire() {
  auto state = LockFile::take(config_now.router.state_dir, "controlplane.lock");
  if (!state) return std::unexpected(state.error());
  state_lock = std::move(*state);
  auto running = LockFile::take(config_now.router.run_dir, "controlplane.pid");
  if (!running) return std::unexpected(running.error());
  run_lock = std::move(*running);
  auto opened = Persistence::open(config_now);
  if (!opened) return std::unexpected(opened.error());
  persistence = std::move(*opened);
  auto kernel = make_kernel();
  if (!kernel) return fail(std::move(kernel.error()), "host");

  host = std::make_unique<Host>(**kernel, places.host_ports(config_now.ports),
                                [this] { return ports->are_changing(); });
  apply_routing(config_now, *host);
  next_hops = std::make_unique<NextHopTable>(programmer, *host, registry.contacts,
                                             places.vlans(config_now.ports));
  peers = std::make_unique<Peers>(*next_hops, programmer.router());
  make_forwarding();
  make_groups();
  refusals = std::make_unique<Refusals>(
      io, config_now.router.message_port,
      [this](const Refusal& refusal) {
        const Endpoint endpoint{refusal.host, refusal.port};
        const std::uint32_t agent =
            groups->failed().refused(endpoint, refusal.envelope.destination, monotonic_ns());
        if (agent != kNoIndex) closed_ports->notify(refusal.envelope, agent, monotonic_ns());
      },
      [this](const NarrowPath& path) {
        if (!next_hops->narrow(path, monotonic_ns())) return;
        spdlog::info("event=path_narrowed to={} mtu={}", to_string(path.destination), path.mtu);
      });
  arp_watch = std::make_unique<ArpWatch>(
      io, [this](const AddressClaim& claim) { host->address_claimed(claim); });
  selectors = std::make_unique<LinkedSelectors>(io, registry, tenants, sip_key,
                                                persistence->index(), *forwarding);
  link = std::make_unique<Link>(io, config::link_socket(config_now), programmer);
  closed_ports = std::make_unique<ClosedPortNotifier>(ClosedPortNotifier::Parts{
      registry.agents(), tenants, programmer.routes(), programmer.adjacencies(), *next_hops,
      std::bind_front(&Link::when_applied, link.get()), std::bind_front(&Link::inject, link.get()),
      config::router_id(config_now), config_now.router.message_port});
  if (auto ok = make_link_observers(); !ok) return ok;
  make_inband();
  router_answers = std::make_unique<RouterAnswers>(RouterAnswers::Parts{
      config_now, places, *link, *forwarding, *selectors, *traces, *call_stats});
  make_link_starter();
  auto member = make_member(config_now);
  if (!member) return std::unexpected(member.error());
  cluster = std::move(*member);
  connect_parts();
  configurator = std::make_unique<Configurator>(registry, *peers, programmer, *inband, tenants,
                                                persistence->tenants());
  if (auto ok = persistence->load_tenants(); !ok) return ok;
  if (auto ok = configurator->check(config_now); !ok) return ok;
  apply_settings(config_now.ports, places, programmer.ports());
  if (auto ok = configurator->apply(config_now, now()); !ok) return ok;
  groups->configure(addresses_of(config_now));
  groups->breaker().configure(config_now.capabilities);
  config::release_files(config_now);
  rules->manager().set(config_now);
  if (auto ok = restore_state(); !ok) return ok;
  if (cluster) {
    const std::uint64_t grace_ns = config_now.leases.restart_grace_s * kNsPerSecond;
    enter_cluster(persistence->was_there() ? 0 : monotonic_ns() + grace_ns,
                  expected_routers(config_now));
    if (auto* replication = exchange.replication()) {
      replication->take_own_agents_now();  // the first tick must learn whether revocations are due
      // The dataplane may have groups with members at other routers. These groups stay unchanged
      // until the other routers have announced their members.
      linked_groups->hold();
    }
  }
  start_binding_files();
  make_reload();
  make_job_link();
  return start_servers();
}

// Every reload configures the address book before it sets the content rules, so they are covered
// too.
void ControlPlane::Impl::start_binding_files() {
  publish_bindings();
  groups->book().on_choice([this](std::string_view address) {
    if (!address.empty() && !address.starts_with("mcp/")) return;
    binding_files.withdraw();
    asio::post(io, [this] { publish_bindings(); });
  });
}

Result<Kernel*> ControlPlane::Impl::make_kernel() {
  if (!config_now.router.kernel) {
    local_network = std::make_unique<LocalNetwork>(io, [this] {
      std::vector<std::string> names(host->port_count());
      for (std::size_t port = 0; port < names.size(); ++port)
        names[port] = host->interface(static_cast<std::uint16_t>(port));
      return names;
    });
    return local_network.get();
  }
  auto opened = Netlink::create(io);
  if (!opened) return std::unexpected(opened.error());
  netlink = std::move(*opened);
  return netlink.get();
}

void ControlPlane::Impl::make_forwarding() {
  const auto changed = [this](std::uint32_t slot) {
    groups->agent_changed(slot);
    auto* replication = exchange.replication();
    if (replication == nullptr) return;
    replication->members().agent_changed(slot);
    if (forwarding->is_cut_off(slot)) replication->agent_unreachable(slot);
  };
  const auto request_step = [this] { asio::post(io, [this] { forwarding->catch_up(); }); };
  forwarding = std::make_unique<Forwarding>(
      registry.agents(), registry.directory.admission().shares().hosts, *next_hops, *peers,
      programmer, Forwarding::Callbacks{.changed = changed, .request_step = request_step});
}

void ControlPlane::Impl::make_groups() {
  const auto renewed_ns = [this](std::uint32_t slot) -> std::uint64_t {
    const Lease* lease = registry.leases.find(registry.agents().at(slot));
    if (lease == nullptr || lease->renewed_ns < 0) return 0;
    return static_cast<std::uint64_t>(lease->renewed_ns);
  };
  const auto is_overdue = [this](std::uint32_t slot, std::uint64_t now_ns) {
    return now_ns >= leases_kept_until_ns &&
           renewals->renewals().is_overdue(registry.agents().at(slot), now_ns);
  };
  const auto program_of = [this](std::uint32_t slot) {
    const Lease* lease = registry.leases.find(registry.agents().at(slot));
    return lease == nullptr ? std::uint16_t{0} : lease->program;
  };
  groups = std::make_unique<CapabilityGroups>(
      registry.directory, *forwarding, *peers, programmer, tenants,
      CapabilityGroups::Router{config::router_id(config_now),
                               capability_secrets(persistence->hash_key())},
      CapabilityGroups::Callbacks{
          .request_flush = [this] { asio::post(io, [this] { groups->flush(); }); },
          .renewals = {.renewed_ns = renewed_ns, .is_overdue = is_overdue},
          .program_of = program_of});
}

// These parts subscribe to the link, which tells them its state and events in this order.
Status ControlPlane::Impl::make_link_observers() {
  linked_groups = std::make_unique<LinkedGroups>(*groups, *link);
  const auto router_at = [this](const IpAddress& address) {
    if (const PeerInfo* peer = peers->find_at(address)) return peer->name;
    auto* replication = exchange.replication();
    return replication != nullptr ? replication->router_at(address) : std::string();
  };
  events = std::make_unique<Events>(*link, *next_hops, places.names(), router_at);
  renewals = std::make_unique<LinkedRenewals>(LinkedRenewals::Parts{
      registry, selectors->messages(), programmer, *link, config::router_id(config_now),
      capability_secrets(persistence->hash_key())});
  call_stats = std::make_unique<calls::CallStats>(
      calls::CallStats::Parts{registry, tenants, renewals->reports(), groups.get(),
                              &config_now.capabilities,
                              std::bind_front(&CircuitBreaker::census, &groups->breaker())},
      now());
  images = std::make_unique<LinkedImageManager>(io, programmer, *link, persistence->fs(),
                                                persistence->hash_key(), config_now);
  rules = std::make_unique<LinkedRuleManager>(registry, programmer, *link);
  ports = std::make_unique<PortAgreement>(PortAgreement::Parts{
      in_effect, places, *link, *host, *next_hops, programmer.ports(), *events});
  traces = std::make_unique<TraceHub>(*link);
  dead_letters = std::make_unique<DeadLetterDesk>(io, persistence->index(), *link);
  dead_letters->configure(config_now);
  if (auto ok = dead_letters->letters.restore(persistence->index().snapshot()); !ok)
    return fail(std::move(ok.error()), "dead letters");
  return {};
}

CredentialCheck::Hooks ControlPlane::Impl::credential_hooks() {
  const auto make_room = [this](const Credential& pass) {
    const auto gone = groups->failed().find_gone(
        [&](const Id& agent) { return inband->credentials().holds(agent, pass); });
    if (gone) spdlog::info("event=agent_gave_way id={}", to_string(*gone));
    return gone && registry.remove(*gone, now());
  };
  // The first configuration is applied before the store is read, and so before `revoked` exists.
  const auto review = [this] {
    if (revoked) revoked->review();
  };
  return {.veto = [this](const auto&... presented) { return revoked->veto(presented...); },
          .review = review,
          .make_room = make_room};
}

void ControlPlane::Impl::make_inband() {
  ReplyPath replies{
      .when_durable =
          [this](auto callback) { persistence->journal().when_durable(std::move(callback)); },
      .when_groups_built = std::bind_front(&CapabilityGroups::when_flushed, groups.get()),
      .when_applied = [this](auto callback) { link->when_applied(std::move(callback)); },
      .is_decided =
          [this](const auto& address) {
            return is_decided(*next_hops, address) && !forwarding->is_behind(address);
          },
      .inject = [this](const auto& to, auto reply) { return link->inject(to, reply); }};
  const auto on_registered = [this](const link::SlotHeader& request, bool is_new) {
    host->agent_registered(request.remote, {request.port, request.mac}, is_new);
  };
  inband = std::make_unique<InBand>(
      InBand::Parts{
          .registry = registry,
          .tenants = tenants,
          .addresses = *groups,
          .selectors = selectors->messages(),
          .renewals = renewals->renewals(),
          .reports = renewals->reports(),
          .is_available = [this](std::uint32_t slot) { return forwarding->is_available(slot); },
          .on_registered = on_registered,
          .replies = std::move(replies),
          .credentials = credential_hooks()},
      sip_key,
      InBandOptions{.router_id = config::router_id(config_now),
                    .router_name = config_now.router.name,
                    .require_token = config_now.registration.require_token,
                    .requests_per_second = std::max(config_now.limits.punts_per_second / 2, 1u)});
  link->on_punt(std::bind_front(&InBand::receive, inband.get()));
}

void ControlPlane::Impl::connect_parts() {
  registry.directory.observe(*forwarding);
  registry.directory.observe(*groups);
  persistence->attach(registry, *peers, tenants, io);
  persistence->tenants().on_left([this] { images->manager().want_build(); });
  host->set_listener(*next_hops);
  host->on_log([](const std::string& line, bool warn) {
    spdlog::log(warn ? spdlog::level::warn : spdlog::level::info, "{}", harmless(line));
  });
  programmer.on_problem(std::bind_front(&Impl::tell_problem, this));
  programmer.adjacencies().set_dead_after(config_now.cluster.dead_after_ms);
  programmer.router().set_hash_key(persistence->hash_key().bytes);
  programmer.router().set_id(config::router_id(config_now));
  registry.directory.admission().reserve(config::router_id(config_now));
  [[maybe_unused]] const auto ok =
      programmer.routes().set(config::router_id(config_now), {ActionKind::kLocal, kNoIndex, 0, 0});
}

// Call this after the first configuration has been applied.
Status ControlPlane::Impl::restore_state() {
  pass_history = std::make_unique<PassHistoryFile>(config_now.router.state_dir,
                                                   registry.leases.credentials().history());
  registry.leases.expect(config_now.store.agents);
  if (auto ok = persistence->restore(registry, *peers, tenants, now()); !ok) return ok;
  programmer.routes().reserve(registry.agents().size());
  drains_file =
      std::make_unique<InheritedDrainsFile>(config_now.router.state_dir, registry.inherited_drains);
  revoked = std::make_unique<RevokedLeases>(
      registry, [this] { asio::post(io, [this] { revoked->work(now()); }); });
  revoked->review();
  configurator->drop_misnamed_agents();
  if (auto ok = persistence->restore_addresses(groups->book(), now()); !ok) return ok;
  if (auto ok = selectors->selectors().restore(); !ok) return fail(ok.error(), "selectors");
  if (registry.agents().size() != 0)
    selectors->selectors().leases().expect_earlier_leases(monotonic_ns());
  return {};
}

Result<std::unique_ptr<membership::Membership>> ControlPlane::Impl::make_member(
    const config::Config& config) {
  auto member = make_membership(config, [this] { exchange.members_changed(); });
  if (!member) return fail(std::move(member.error()), "cluster");
  return member;
}

// Starts the exchange of agents for the member in `cluster`, with the settings of the configuration
// in effect.
void ControlPlane::Impl::enter_cluster(std::uint64_t keep_claims_until_ns,
                                       std::size_t routers_before) {
  programmer.adjacencies().set_dead_after(config_now.cluster.dead_after_ms);
  exchange.start({io, registry, *next_hops, programmer, *host, *router_answers,
                  [this](auto callback) { link->when_applied(std::move(callback)); }},
                 config_now, *cluster, keep_claims_until_ns, routers_before);
  if (auto* replication = exchange.replication()) {
    connect_exchange(*replication);
    // The store is new, but the dataplane has served agents, which must subscribe again.
    selectors->messages().set_recovering([this, keep_claims_until_ns] {
      return monotonic_ns() < keep_claims_until_ns && link->info().connections == 1 &&
             link->info().sync_id > 1;
    });
  }
  cluster_parts.exchange = exchange.replication();
  cluster_parts.member = cluster.get();
}

void ControlPlane::Impl::connect_exchange(replication::Replication& replication) {
  reminder = std::make_unique<AgentReminder>(AgentReminder::Parts{
      registry, *forwarding, *next_hops, *link, config::router_id(config_now)});
  replication.set_reminders({.all = [this] { reminder->remind_all(); },
                             .one = [this](const Id& id) { reminder->remind(id); }});
  load_sampler = std::make_unique<LoadSampler>(groups->any_size(), groups->book(), *link);
  inband->join_cluster(replication, replication.finder());
  selectors->selectors().on_pinned([this](const Id& id) { reminder->remind(id); });
  selectors->messages().set_finder(&replication.finder(), config_now.router.name);
  CacheLeases& cache_leases = selectors->selectors().leases();
  cache_leases.set_finder(&replication.finder());
  cache_leases.expect_earlier_leases(monotonic_ns());
  auto& routes = replication.routes();
  routes.set_own(*forwarding);
  routes.on_released([this](const Id& id) { groups->refresh(id); });
  groups->yield_to([&routes](const Id& id) { return routes.is_claimed(id); });
  auto& members = replication.members();
  members.set_reachability([this](std::uint32_t slot) { return !forwarding->is_cut_off(slot); });
  members.on_change([this](const Id& capability) { groups->refresh(capability); });
  members.on_told([this] { groups->refresh_peers(); });
  groups->set_routers(members);
  auto& rosters = replication.rosters();
  rosters.set_source(std::bind_front(&MemberGroups::roster, &groups->any_size()));
  groups->any_size().on_roster([&rosters](const RosterKey& key) { rosters.changed(key); });
  replication.on_departing(std::bind_front(&MemberGroups::note_departing, &groups->any_size()));
  call_stats->set_routers(members);
  replication.expressions().connect(groups->shared());
  share_name_patterns(replication.patterns());
}

void ControlPlane::Impl::share_name_patterns(replication::PatternExchange& shared) {
  using replication::PatternExchange;
  RuleManager& manager = rules->manager();
  shared.connect({.table = &programmer.name_matches(),
                  .find = std::bind_front(&AgentPatterns::find, &manager.patterns()),
                  .watch = std::bind_front(&RuleManager::watch, &manager)});
  manager.patterns().observe(std::bind_front(&PatternExchange::match_changed, &shared));
  manager.on_destinations(std::bind_front(&PatternExchange::set_own, &shared));
}

void ControlPlane::Impl::make_link_starter() {
  link_starter = std::make_unique<LinkStarter>(
      LinkStarter::Steps{
          .answers =
              [this] {
                const auto& connection = link->info();
                return LinkStarter::Answers{
                    .dumped = host->dumped(),
                    .has_interfaces = host->has_interfaces(),
                    .undecided = next_hops->counts().undecided + (forwarding->is_behind() ? 1 : 0),
                    .has_routers = exchange.is_settled(monotonic_ns()),
                    .nothing_to_keep = connection.connections == 1 && connection.sync_id == 1};
              },
          .sweep_after = [this](std::uint64_t time) { programmer.feed().sweep_after(time); },
          .settle_image = [this] { return settle_image(); },
          .start_link = [this] { link->start(); }},
      persistence->was_there());
}

// Prepares the route image. The first call compares the routes with the route image of the previous
// process. Agents of other routers are not known yet, so their routes and the paths to these
// routers stay until then.
bool ControlPlane::Impl::settle_image() {
  if (awaits_revocations) return false;
  if (forwarding->is_behind()) return false;
  images->manager().start([this](const Id& id) {
    const auto slot = registry.agents().find(id);
    if (slot == kNoIndex || registry.agents().at(slot).waits) return exchange.may_be_claimed(id);
    const Hop* hop = forwarding->hop_of(slot);
    return hop != nullptr && hop->is_undecided();
  });
  if (!images->manager().settled()) return false;
  const auto& image = programmer.image().current();
  return image == nullptr || !exchange.keep_paths(*image);
}

// On the loader's thread, because keys and the state of an earlier member are on disks. Only a
// reload changes `cluster` and `config_now.router`, and none is applied during a load.
Result<Reload::Join> ControlPlane::Impl::prepare_join(const config::Config& next) {
  if (cluster || !next.cluster.bind) return Reload::Join();
  config::Config needed;
  needed.router = config_now.router;  // a new name, port or state-dir waits for a restart
  needed.cluster = next.cluster;
  auto made = make_member(needed);
  if (!made) return std::unexpected(made.error());
  return [this, member = std::make_shared<decltype(cluster)>(std::move(*made)),
          routers_before = expected_routers(needed)] {
    cluster = std::move(*member);
    cluster->start();
    enter_cluster(0, routers_before);
  };
}

void ControlPlane::Impl::make_reload() {
  reloading = std::make_unique<Reload>(Reload::Parts{
      io, in_effect, *log, registry, *configurator, *ports, *groups, selectors->selectors(),
      rules->manager(), *images, *dead_letters, std::bind_front(&Impl::prepare_join, this)});
  const auto check = [this](const config::Config& next) {
    return ControlThread(io).run([&] { return reloading->check(next); });
  };
  const auto restart_soon = [this] {
    asio::post(io, [this] { restart(); });
    return Status();
  };
  committer = std::make_unique<Committer>(
      in_effect.file,
      Committer::Router{
          .check = check,
          .reload = std::bind_front(&Reload::request_and_wait, reloading.get()),
          .restart = restart_soon,
          .can_restart = can_restart,
          .loaded = [this] { return ControlThread(io).run([&] { return in_effect.loaded; }); }});
}

// The router works without the socket. If it needs one, it reports the problem jobs_down.
void ControlPlane::Impl::make_job_link() {
  job_link = std::make_unique<JobLink>(
      io, JobLink::Parts{config_now, {tenants, registry.revocations}, *call_stats, [this] {
                           return !awaits_revocations;
                         }});
  if (const Status ok = job_link->listen(); !ok)
    spdlog::warn("event=jobs_socket_failed error={}", quoted_value(ok.error().message()));
}

Subsystems ControlPlane::Impl::subsystems() {
  return {.runtime = *this,
          .registry = registry,
          .next_hops = *next_hops,
          .peers = *peers,
          .forwarding = *forwarding,
          .capabilities = *groups,
          .programmer = programmer,
          .link = *link,
          .host = *host,
          .inband = *inband,
          .tenants = tenants,
          .traces = *traces,
          .cluster = cluster_parts,
          .rules = rules->manager(),
          .index = &persistence->index(),
          .selectors = &selectors->selectors(),
          .dead_letters = dead_letters.get(),
          .committer = committer.get(),
          .calls = call_stats.get(),
          .health = health_watch.get(),
          .jobs = job_link.get()};
}

Status ControlPlane::Impl::make_metrics() {
  if (!config_now.metrics.listen) return {};
  auto exporter = MetricsServer::create(
      *config_now.metrics.listen,
      {registry,
       *forwarding,
       *next_hops,
       *inband,
       *link,
       programmer,
       places.names(),
       [this] { return log->lost(); },
       [this] { return persistence->info(); },
       [this] { return images->manager().info(); },
       cluster_parts,
       rules->manager(),
       &selectors->selectors(),
       &dead_letters->letters,
       [this] { return pauses.longest_ns(); },
       [this] { return health_watch->problems(); },
       call_stats.get(),
       &job_link->monitor(),
       [this] { return capacities_of(subsystems()); },
       &groups->breaker()},
      [this](const std::function<void()>& work) { ControlThread(io).run(work); });
  if (!exporter) return fail(std::move(exporter.error()), "metrics");
  metrics = std::move(*exporter);
  return {};
}

// Starts the servers. A server that ends waits for its calls, and these wait for run(), so the
// servers accept calls only after everything that can fail.
Status ControlPlane::Impl::start_servers() {
  if (auto ok = make_metrics(); !ok) return ok;
  health_watch = std::make_unique<HealthWatch>(io, subsystems());
  auto server = ApiServer::create({config_now.api.socket, config_now.api.group}, io, subsystems());
  if (!server) return fail(std::move(server.error()), "api");
  api = std::move(*server);
  if (metrics) metrics->start();
  return {};
}

}  // namespace sluice::controlplane
