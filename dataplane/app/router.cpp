#include "dataplane/app/router.hpp"

#include <fmt/format.h>
#include <rte_launch.h>
#include <spdlog/spdlog.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <optional>
#include <thread>
#include <utility>

#include "config/os/taken_cards.hpp"
#include "config/ring_sizes.hpp"
#include "dataplane/app/eal_args.hpp"
#include "dataplane/app/hotplug.hpp"
#include "dataplane/app/kernel_waits.hpp"
#include "dataplane/app/leftovers.hpp"
#include "dataplane/app/manager_cores.hpp"
#include "dataplane/app/preflight.hpp"
#include "dataplane/app/socket_files.hpp"
#include "dataplane/io/device.hpp"
#include "dataplane/io/placement.hpp"
#include "dataplane/table/bounded_wait.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/cpu/cycle_rate.hpp"
#include "sluice/hash/id_hash.hpp"
#include "sluice/route/capacity.hpp"

namespace sluice::dataplane {
namespace {

constexpr int kAnnouncements = 3;
constexpr auto kAnnounceAgain = std::chrono::milliseconds(7);
constexpr std::chrono::seconds kStopWaitLimit{3};  // well below the unit's TimeoutStopSec

sigset_t handled_signals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGHUP);
  sigaddset(&set, SIGUSR2);
  return set;
}

// Deletes the interfaces, each in a thread of its own, because the kernel takes up to 30 ms for
// each. The caller continues in the meantime; the threads end before the vector is destroyed.
std::vector<std::jthread> delete_interfaces(std::vector<HostInterface> interfaces) {
  std::vector<std::jthread> deletions;
  for (auto& interface : interfaces) {
    interface.remove();
    deletions.emplace_back([closed = std::move(interface)] {});
  }
  return deletions;
}

// A router without interfaces does not wait for the kernel, and changes none of its settings.
std::optional<ShortKernelWaits> short_waits_for(const config::Config& config) {
  if (!config.router.kernel) return std::nullopt;
  return std::optional<ShortKernelWaits>(std::in_place);
}

// Removes the ports whose socket files are in the way. Fails if that leaves no network port.
Status free_socket_files(std::vector<config::Port>& ports) {
  Status failure;
  std::erase_if(ports, [&](const config::Port& port) {
    return std::ranges::any_of(devices_of(port), [&](const std::string& text) {
      const auto device = parse_device(text);
      const auto ok = device ? free_socket_file(*device) : Status();
      if (!ok && failure) failure = fail(ok.error(), "port " + port.name);
      return !ok;
    });
  });
  return std::ranges::all_of(ports, config::is_local_device, &config::Port::device) ? failure
                                                                                    : Status();
}

// DPDK does not start if it is asked for physical addresses and cannot read them.
bool expects_physical_addresses(const MemoryPlan& memory, const Machine& machine) {
  const auto taken = config::read_taken(machine);
  return taken && taken->no_iommu && memory.huge_pages &&
         machine.has_privilege(Privilege::kSysAdmin);
}

}  // namespace

struct Router::Step {
  const char* what;
  Status (Router::*run)();
};

Router::Router(const config::Config& config, const Machine& machine, ProcessLog& log,
               std::string config_file, std::unique_ptr<Predecessor> predecessor)
    : config_(config),
      machine_(machine),
      log_(log),
      memory_(plan_memory(config, machine)),
      predecessor_(std::move(predecessor)),
      successor_(std::move(config_file), config.router) {
  for (const auto core : config.dataplane.workers)
    worker_nodes_.push_back(machine.node_of_core(core));
}

Status Router::start() {
  const auto done = [this] {
    const auto waits = short_waits_for(config_);
    return run_steps();
  }();
  if (done || !predecessor_) return done;
  // The other dataplane continues to forward. This process ends without any cleanup, because it
  // shares the other one's devices and interfaces.
  const auto why = done.error().message();
  spdlog::error("event=start_failed message={}", quoted_value(why));
  predecessor_->fail(why);
  if (eal_) eal_->remove_folder();
  spdlog::default_logger()->flush();
  ::_exit(EXIT_FAILURE);
}

// The steps of the launch, in order. stop() undoes them in reverse.
Status Router::run_steps() {
  static constexpr std::array kSteps = {
      Step{"signals", &Router::block_signals},  // first: later threads inherit the mask
      Step{"run directory", &Router::make_run_dir},
      Step{"inheritance", &Router::inherit},  // can fail, so before DPDK changes interfaces
      Step{"DPDK", &Router::start_dpdk},
      Step{"status memory", &Router::make_status},
      Step{"buffers", &Router::make_mempools},
      Step{"ports", &Router::make_ports},
      Step{"tables", &Router::make_tables},
      Step{"rings", &Router::make_wiring},
      Step{"host interfaces", &Router::make_host_interfaces},
      Step{"host link", &Router::make_host_traffic},
      Step{"link", &Router::start_link},  // from here on, a control plane may connect
      Step{"ports", &Router::start_ports},
      Step{"workers", &Router::make_workers},
      Step{"manager", &Router::make_manager},
      Step{"programming", &Router::await_programming},
      Step{"devices", &Router::take_devices},
      Step{"workers", &Router::start_workers},
      Step{"replacement", &Router::replace_predecessor},
      Step{"placement", &Router::report_placement},  // after the replacement: cannot fail
  };
  for (const auto& step : kSteps) {
    spdlog::debug("event=launch step={}", step.what);
    if (auto ok = (this->*step.run)(); !ok) return fail(ok.error(), step.what);
  }
  service_.ready(fmt::format("{} ports, {} workers", ports_->count(), workers_.size()));
  spdlog::info("event=started pid={} ports={} workers={} huge_pages={} idle={} run_dir={}",
               ::getpid(), ports_->count(), workers_.size(), memory_.huge_pages ? "yes" : "no",
               config::to_string(config_.dataplane.idle), config_.router.run_dir);
  if (apply_->connected()) return {};  // it has replaced another dataplane
  spdlog::info(
      "event=no_control_plane socket={} effect=\"no message is forwarded until a control plane "
      "connects\"",
      config::link_socket(config_));
  return {};
}

void Router::run() {
  const int signal = manager_->run();
  if (signal == SIGUSR2) leave_to_successor();
  if (successor_.pid() != 0) successor_.give_up("the dataplane was told to stop");
  spdlog::info("event=stopping signal={}", signal);
  service_.stopping();
  // The workers continue to forward in the meantime, so that messages in transit to this router are
  // not lost.
  for (int i = 0; i < kAnnouncements && apply_->announce_stop(); ++i)
    std::this_thread::sleep_for(kAnnounceAgain);
  const auto waits = short_waits_for(config_);
  release_devices();
  successor_.finish();
  spdlog::info("event=stopped");
}

void Router::end_process(int exit_status) {
  eal_->remove_folder();
  if (memory_.shared) remove_leftover_pages(config_, machine_);
  spdlog::default_logger()->flush();
  ::_exit(exit_status);
}

Router::~Router() {
  stop();
  if (signal_fd_ >= 0) ::close(signal_fd_);
}

void Router::stop() {
  release_devices();
  tables_.reset();
  mempools_.reset();
  status_.reset();
  const bool used_pages = eal_ != nullptr && memory_.shared;
  huge_reserve_.reset();
  eal_.reset();
  if (used_pages) remove_leftover_pages(config_, machine_);
}

void Router::release_devices() {
  // A hung worker may still use any device or buffer. The next start cleans up, as after a crash.
  if (!stop_workers()) end_process(EXIT_FAILURE);
  manager_.reset();
  exclusive_.reset();
  changer_.reset();
  workers_.clear();  // each sends what other workers have left for it, so the ports must still run
  std::vector<std::jthread> deletions;
  // Stopped after the workers, because this empties their rings.
  if (apply_) apply_->stop();
  if (host_) {
    while (host_->to_kernel()) {
    }
    deletions = delete_interfaces(std::exchange(host_->interfaces(), {}));
  } else {
    deletions = delete_interfaces(std::exchange(interfaces_, {}));
  }
  if (ports_) ports_->stop();
  apply_.reset();
  host_.reset();
  interfaces_.clear();
  wiring_.reset();
  ports_.reset();
}

Status Router::block_signals() {
  const auto set = handled_signals();
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  signal_fd_ = ::signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
  if (signal_fd_ < 0)
    return fail(ErrorCode::kExhausted, fmt::format("signalfd: {}", std::strerror(errno)));
  return {};
}

Status Router::make_run_dir() {
  std::error_code error;
  // Members of api.group must be able to enter it, whatever the umask.
  if (std::filesystem::create_directories(config_.router.run_dir, error))
    std::filesystem::permissions(config_.router.run_dir, std::filesystem::perms{0755}, error);
  if (error)
    return fail(ErrorCode::kPermissionDenied, config_.router.run_dir + ": " + error.message());
  return {};
}

Status Router::start_dpdk() {
  config::Config present = with_usable_devices(config_, machine_);
  if (predecessor_) {
    std::erase_if(present.ports,
                  [this](const auto& port) { return !predecessor_->has_open(port); });
  } else if (auto ok = free_socket_files(present.ports); !ok) {
    return ok;
  }
  const CoreSet manager = manager_cores(config_, machine_);
  auto arguments = eal_arguments(present, memory_, start_cores(config_, machine_, memory_));
  if (!arguments) return std::unexpected(arguments.error());
  expect_nics(*arguments, config_, expects_physical_addresses(memory_, machine_));
  auto drivers = drivers_to_load(config_);
  file_prefix_ = file_prefix(config_.router.run_dir, predecessor_ ? ::getpid() : 0);
  if (predecessor_) start_beside_predecessor(present, *arguments, drivers);
  auto eal = Eal::start(std::move(*arguments), std::move(drivers), config_.log.level);
  if (!eal) return std::unexpected(eal.error());
  eal_ = std::move(*eal);
  if (auto ok = move_thread_to(manager); !ok) return ok;
  log_.use_cores_of_this_thread();
  for (const auto& port : config_.ports)
    for (const auto& text : devices_of(port))
      if (const auto device = parse_device(text)) ignore_outgoing(*device);
  if (!memory_.huge_pages || memory_.shared) return {};
  auto reserve = HugeReserve::create(memory_.huge, memory_.reserve_bytes);
  if (!reserve) return std::unexpected(reserve.error());
  huge_reserve_ = std::move(*reserve);
  return {};
}

Status Router::make_status() {
  auto status = StatusMemory::create();
  if (!status) return std::unexpected(status.error());
  status_ = std::move(*status);
  auto& segment = status_->segment();
  segment.tsc_hz = cpu::cycles_per_second();
  segment.workers = static_cast<std::uint16_t>(worker_nodes_.size());
  segment.huge_pages = memory_.huge_pages ? 1 : 0;
  segment.adaptive = config_.dataplane.idle == config::IdlePolicy::kAdaptive ? 1 : 0;
  segment.counts_general = 1;
  const auto hash = to_string(IdHasher::create(HashKey{}).isa());
  std::copy_n(hash.begin(), std::min(hash.size(), segment.hash_implementation.size() - 1),
              segment.hash_implementation.begin());
  return {};
}

Status Router::make_mempools() {
  auto pools = Mempools::create({.nodes = memory_.nodes,
                                 .mbufs = config_.dataplane.mbufs,
                                 .cache = config::kMempoolCache,
                                 .data_room = static_cast<std::uint16_t>(mbuf_data_room(config_)),
                                 .huge_pages = memory_.huge_pages});
  if (!pools) return std::unexpected(pools.error());
  mempools_ = std::make_unique<Mempools>(std::move(*pools));
  return {};
}

Status Router::make_ports() {
  const bool adaptive = config_.dataplane.idle == config::IdlePolicy::kAdaptive;
  // A replacement must adopt the other dataplane's queues before it starts its ports.
  const auto open = [this](const auto& port, const auto& options, const auto& pools) {
    if (!predecessor_) return plug_at_start(port, machine_, options, pools);
    return predecessor_->has_open(port) ? OpenPort::open(port, options, pools)
                                        : plug_null_device(port, options, pools);
  };
  auto ports = Ports::create({&config_, worker_nodes_, adaptive, predecessor_ != nullptr},
                             *mempools_, status_->segment(), status_->nics(), open);
  if (!ports) return std::unexpected(ports.error());
  ports_ = std::move(*ports);
  for (std::uint16_t port = 0; predecessor_ && port < ports_->count(); ++port) {
    auto adopted = adopt(ports_->wire(port), inheritance_.wires[port]);
    if (!adopted) return fail(adopted.error(), "port " + config_.ports[port].name);
    wires_.push_back(std::move(*adopted));
  }
  return {};
}

Status Router::make_tables() {
  const auto& dataplane = config_.dataplane;
  auto placed = ports_->placement();
  // During a replacement, the NICs are not open yet, so only sysfs knows their nodes.
  for (std::size_t port = 0; port < placed.size(); ++port) {
    for (const auto& text : devices_of(config_.ports[port])) {
      const auto device = parse_device(text);
      if (placed[port].node >= 0 || !device || !device->is_pci()) continue;
      if (const auto nic = machine_.pci_device(device->name)) placed[port].node = nic->node;
    }
  }
  const int node = node_for_tables(placed, worker_nodes_);
  spdlog::info("event=table_placement socket={}", node);
  auto tables = Tables::create({.routes = dataplane.routes,
                                .adjacencies = dataplane.adjacencies,
                                .groups = dataplane.groups,
                                .members = dataplane.members,
                                .group_slots = group_slot_capacity(dataplane.group_memory_mb),
                                .numa_node = node});
  if (!tables) return std::unexpected(tables.error());
  tables_ = std::move(*tables);
  return {};
}

Status Router::make_wiring() {
  auto wiring = Wiring::create({config_, worker_nodes_, *mempools_, *ports_, *tables_,
                                status_->segment(), memory_.huge_pages});
  if (!wiring) return std::unexpected(wiring.error());
  wiring_ = std::move(*wiring);
  return {};
}

Status Router::make_host_interfaces() {
  for (std::uint16_t port = 0; port < ports_->count(); ++port) {
    const auto& wanted = config_.ports[port];
    Result<HostInterface> interface =
        predecessor_ ? HostInterface::share(std::move(inheritance_.host_interfaces[port]),
                                            wanted.host_interface)
                     : HostInterface::open(config_.router, wanted, ports_->table().port[port].mac,
                                           !ports_->at(port)->dark);
    if (!interface) return std::unexpected(interface.error());
    // A stand-in has another MAC address.
    if (predecessor_ && (is_exclusive(wanted) || ports_->at(port)->dark)) {
      ports_->at(port)->mac = interface->mac();
      ports_->publish(port);
    }
    status_->segment().port[port].host_ifindex = interface->index();
    interfaces_.push_back(std::move(*interface));
  }
  return {};
}

Status Router::make_host_traffic() {
  HostTrafficOptions options{.workers = wiring_->worker_pointers(),
                             .ports = &ports_->table(),
                             .mempool = mempools_->of(tables_->limits().numa_node),
                             .counters = &status_->segment().counters[link::kManagerCounters]};
  if (!config_.router.kernel) {
    options.answers_arp_for = [this](std::uint16_t port, const IpAddress& address) {
      return tables_->forwarding.load()->port[port].is_local(address);
    };
  }
  host_ = std::make_unique<HostTraffic>(std::move(options), std::exchange(interfaces_, {}));
  return {};
}

Status Router::start_link() {
  ApplyOptions options;
  options.run_dir = config_.router.run_dir;
  options.lock = std::move(inheritance_.lock);
  options.bridge.workers = wiring_->worker_pointers();
  options.bridge.ports = &ports_->table();
  options.bridge.mempool = mempools_->of(tables_->limits().numa_node);
  options.bridge.mbufs = static_cast<std::uint32_t>(mempools_->total());
  options.message_port = config_.router.message_port;
  options.on_ports = [this](const auto& id, UniqueFd file) {
    changer_->request(id, std::move(file));
  };
  for (const auto& port : config_.ports) {
    auto& local = options.local.emplace_back();
    for (const auto& prefix : port.addresses)
      local.push_back(prefix.address);
    const auto& services = config_.router.service_addresses;
    local.insert(local.end(), services.begin(), services.end());
  }
  auto apply = Apply::create(std::move(options), *tables_, *status_);
  if (!apply) return std::unexpected(apply.error());
  apply_ = std::move(*apply);
  return {};
}

Status Router::make_workers() {
  for (const auto& context : wiring_->workers()) {
    auto worker = Worker::create(*context);
    if (!worker) return std::unexpected(worker.error());
    workers_.push_back(std::move(*worker));
  }
  return {};
}

Status Router::make_manager() {
  watch_ = std::make_unique<WorkerWatch>(status_->segment(), tables_->readers);
  changer_ = std::make_unique<PortChanger>(
      PortChanger::Parts{machine_, *mempools_, *ports_, *wiring_, workers_, *watch_, *host_,
                         *apply_, *tables_, status_->segment()});
  exclusive_ = std::make_unique<ExclusiveDevices>(
      ExclusiveDevices::Parts{*mempools_, *ports_, *wiring_, workers_});
  auto manager = Manager::create({machine_, *apply_, *host_, *ports_, *tables_, *mempools_,
                                  *changer_, *exclusive_, *watch_, wiring_->manager(),
                                  status_->segment(), service_, log_, successor_, signal_fd_});
  if (!manager) return std::unexpected(manager.error());
  manager_ = std::move(*manager);
  return {};
}

Status Router::start_ports() {
  if (auto ok = ports_->start(); !ok) return ok;
  return wiring_->connect_ports(*ports_);  // again, now that their interrupts are known
}

Status Router::report_placement() {
  std::vector<PlacedWorker> placed;
  for (const auto& context : wiring_->workers()) {
    placed.push_back({context->index, context->core, worker_nodes_[context->index],
                      node_of_memory(mempools_->memory_of(context->socket))});
  }
  auto ports = ports_->placement();
  for (auto& port : ports)
    port.near_cores = machine_.cores_of_socket(port.node);
  for (const auto& line : placement_report(ports, placed))
    spdlog::log(line.crosses ? spdlog::level::warn : spdlog::level::info, "{}", line.text);
  return {};
}

Status Router::start_workers() {
  for (unsigned i = 0; i < workers_.size(); ++i) {
    if (::rte_eal_remote_launch(&Worker::launch, workers_[i].get(), lcore_of_worker(i)) != 0)
      return fail(ErrorCode::kInternal, fmt::format("worker {} did not start", i));
    workers_running_ = true;
  }
  return {};
}

// Returns false if a worker hangs.
bool Router::stop_workers() {
  if (!workers_running_) return true;
  for (const auto& worker : workers_)
    worker->request_stop();
  for (const auto& context : wiring_->workers())
    context->waker->wake();
  for (unsigned i = 0; i < workers_.size(); ++i) {
    const auto has_stopped = [i] { return ::rte_eal_get_lcore_state(lcore_of_worker(i)) == WAIT; };
    if (wait_bounded(has_stopped, kStopWaitLimit)) continue;
    spdlog::error("event=worker_not_stopped worker={} core={} effect=\"exiting without cleanup\"",
                  i, wiring_->workers()[i]->core);
    return false;
  }
  workers_running_ = false;
  return true;
}

}  // namespace sluice::dataplane
