#include "dataplane/io/open_port.hpp"

#include <fmt/format.h>
#include <net/if.h>
#include <rte_dev.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <optional>
#include <utility>

#include "config/load/memory_need.hpp"
#include "dataplane/io/buffer_room.hpp"
#include "dataplane/io/device.hpp"
#include "dataplane/io/interface_request.hpp"
#include "dataplane/io/multicast_groups.hpp"
#include "dataplane/io/partial_checksum.hpp"
#include "dataplane/io/xdp_program.hpp"
#include "sluice/route/limits.hpp"

// Special properties of the drivers in DPDK 22.11:
// - net_tap: as many receive as transmit queues; allocates a buffer per descriptor at once;
//   reports the MAC address of its kernel interface, which is not ours but our neighbour's; reports
//   the link as down forever once that interface was moved to another namespace.
// - net_af_packet, net_af_xdp: own arguments for queue counts (qpairs, queue_count).
// - net_vmxnet3: at least 512 descriptors; plan_device() keeps to the limits of the driver.
// - net_null, net_ring, net_pcap: no MTU, no promiscuous mode: "not supported" is not a failure.
// - net_ring: no MAC address.
// - net_memif, net_vhost: the link is up only while the other side is connected.

namespace sluice::dataplane {
namespace {

std::unexpected<Error> failed(const char* what, int code) {
  return fail(ErrorCode::kUnavailable,
              fmt::format("{}: {}", what, ::rte_strerror(code < 0 ? -code : code)),
              ErrorSource::kDataplane);
}

bool refused(int code) noexcept {
  return code != 0 && code != -ENOTSUP;
}

// Derives a locally administered MAC address from the names of router and port. The address is the
// same at every start, so that neighbour entries in other machines stay valid.
MacAddress made_mac(std::string_view router, std::string_view port) {
  std::uint64_t hash = 0xcbf29ce484222325;  // FNV-1a
  const auto add = [&](std::string_view text) {
    for (const char c : text)
      hash = (hash ^ static_cast<std::uint8_t>(c)) * 0x100000001b3;
  };
  add(router);
  add("/");
  add(port);
  MacAddress mac;
  std::memcpy(mac.data(), &hash, mac.size());
  mac[0] = 0x02;
  return mac;
}

// Returns the DPDK port of a device, which may have another name than the device.
std::optional<std::uint16_t> port_of(const std::string& device) {
  std::vector<NamedPort> ports;
  std::deque<std::string> names;
  for (std::uint16_t id = 0; id < RTE_MAX_ETHPORTS; ++id) {
    if (::rte_eth_dev_is_valid_port(id) == 0) continue;
    std::array<char, RTE_ETH_NAME_MAX_LEN> name{};
    if (::rte_eth_dev_get_name_by_port(id, name.data()) != 0) continue;
    ports.push_back({id, names.emplace_back(name.data()), {}});
  }
  // The manager opens stand-ins, which must be found without a call to another port's driver.
  if (const auto id = find_port(device, ports)) return id;
  for (NamedPort& port : ports) {
    rte_eth_dev_info info{};
    if (::rte_eth_dev_info_get(port.id, &info) == 0 && info.device != nullptr)
      port.device = ::rte_dev_name(info.device);
  }
  return find_port(device, ports);
}

// Returns how many of the configured ports each worker serves.
std::vector<unsigned> ports_per_worker(const config::Config& config) {
  std::vector<unsigned> counts;
  for (const auto core : config.dataplane.workers) {
    const auto is_served = [core](const config::Port& port) {
      return std::ranges::find(port.workers, core) != port.workers.end();
    };
    counts.push_back(static_cast<unsigned>(std::ranges::count_if(config.ports, is_served)));
  }
  return counts;
}

// Returns the number of earlier network ports that have the same workers.
std::size_t turn_of(const config::Port& port, const config::Config& config) {
  const auto own = std::ranges::find(config.ports, port.name, &config::Port::name);
  return static_cast<std::size_t>(std::count_if(config.ports.begin(), own, [&](const auto& other) {
    return other.workers == port.workers && !config::is_local_device(other.device);
  }));
}

// Whether the buffers suffice if the rings of all ports are rounded up to powers of two.
bool has_buffers_to_round_up(const config::Port& port, config::Config config) {
  std::erase_if(config.ports, [&](const auto& other) { return other.name == port.name; });
  config.ports.push_back(port);
  for (auto& one : config.ports)
    one.descriptors = std::bit_ceil(one.descriptors);
  return mbufs_in_use(config) <= config.dataplane.mbufs;
}

// The pipeline expects the VLAN tag in the frame.
std::uint16_t restore_tags(std::uint16_t /*port*/, std::uint16_t /*queue*/, rte_mbuf** frames,
                           std::uint16_t n, std::uint16_t /*capacity*/, void* /*context*/) {
  for (std::uint16_t i = 0; i < n; ++i)
    if ((frames[i]->ol_flags & RTE_MBUF_F_RX_VLAN_STRIPPED) != 0) ::rte_vlan_insert(&frames[i]);
  return n;
}

}  // namespace

std::string local_socket(const config::Router& router, const std::string& port) {
  return router.run_dir + "/local/" + port;
}

Result<std::uint16_t> dpdk_port_of(const std::string& device) {
  const auto parsed = parse_device(device);
  if (!parsed) return std::unexpected(parsed.error());
  const auto id = port_of(parsed->name);
  if (!id) {
    return fail(ErrorCode::kNotFound,
                "no DPDK driver accepted the device; see DPDK's messages in the log",
                ErrorSource::kDataplane);
  }
  if (*id < kMaxPorts) return *id;
  return fail(ErrorCode::kExhausted,
              "the device creates more DPDK ports than the dataplane supports");
}

Result<std::unique_ptr<OpenPort>> OpenPort::open(const config::Port& wanted,
                                                 const PortsOptions& options,
                                                 const Mempools& pools) {
  std::unique_ptr<OpenPort> port(new OpenPort(wanted, options, pools));
  if (auto ok = port->find_devices(); !ok) return std::unexpected(ok.error());
  const auto& cores = options.config->dataplane.workers;
  for (const auto core : wanted.workers) {
    port->serving.push_back(
        static_cast<std::uint16_t>(std::ranges::find(cores, core) - cores.begin()));
  }
  if (auto ok = port->configure(); !ok) return std::unexpected(ok.error());
  port->find_mac();
  return port;
}

Status OpenPort::find_devices() {
  Bond::Members members;
  Status last;
  for (const auto& device : devices_of(wanted)) {
    const auto found = dpdk_port_of(device);
    if (found && first_device_.empty()) first_device_ = device;
    if (!found) last = std::unexpected(found.error());
    if (is_bond(wanted)) {
      members.push_back(found ? std::make_unique<BondMember>(device, *found) : nullptr);
    } else if (found) {
      id = *found;
    }
  }
  if (first_device_.empty() || !is_bond(wanted)) return last;
  auto made =
      Bond::create(wanted, std::move(members), options_.worker_nodes.size(), pools_, *paths);
  if (!made) return std::unexpected(made.error());
  bond = std::move(*made);
  id = bond->id();
  return {};
}

Wire OpenPort::wire() const {
  if (dark) return {};
  if (driver == "net_tap") return {WireKind::kQueues, tap_interface, tap_fd};
  if (driver == "net_af_packet") return {WireKind::kSockets, interface, -1};
  return {};
}

OpenPort::~OpenPort() {
  if (options_.shares_devices) return;
  stop();
  local_.reset();
  resets_.reset();
  gate_.reset();
  tag_hooks_.clear();
  offload_.reset();
  if (!bond && id != RTE_MAX_ETHPORTS) ::rte_eth_dev_close(id);
}

Status OpenPort::configure() {
  rte_eth_dev_info info{};
  if (const int code = ::rte_eth_dev_info_get(id, &info); code != 0)
    return failed("cannot read the capabilities of the device", code);
  driver = info.driver_name == nullptr ? "" : info.driver_name;
  if (bond) bond->describe(info);
  device_driver_ = info.driver_name == nullptr ? "" : info.driver_name;
  choose_speed(info);
  const auto device = parse_device(first_device_);
  info.max_rx_queues = std::min(info.max_rx_queues, device->max_queues);
  info.max_tx_queues = std::min(info.max_tx_queues, device->max_queues);
  const auto* software = device->driver;
  if (software != nullptr) {
    start_hint_ = software->start_hint;
    own_mac_ = software->neighbour_mac || (software->random_mac && !device->argument("mac"));
    partial_checksums_ = software->partial_checksums;
    peers_ = std::make_shared<OffloadPeers>(options_.config->router.message_port);
  }
  if (driver == "net_tap") {
    char name[IF_NAMESIZE] = {};
    if (::if_indextoname(info.if_index, name) != nullptr) tap_interface = name;
    tap_index = info.if_index;
  }
  if (software != nullptr && !software->interface_argument.empty() && !bond) {
    interface = device->argument(software->interface_argument).value_or("");
    interface_index = info.if_index;
    shared.emplace(interface, interface_index);
  }
  if (driver == "net_af_xdp") had_xdp_program_ = xdp_program_of(interface_index) != 0;
  DeviceWish wish{
      .mtu = is_beyond_driver(wanted.mtu) ? RTE_ETHER_MTU : wanted.mtu,
      .descriptors = wanted.descriptors,
      .queues = {wanted.rx_queues, serving,
                 static_cast<std::uint16_t>(options_.worker_nodes.size()),
                 rank_workers(serving, ports_per_worker(*options_.config), id),
                 turn_of(wanted, *options_.config)},
      .rx_interrupts = options_.rx_interrupts && software == nullptr && !bond,
      .software = software,
      .buffer_bytes =
          rte_pktmbuf_data_room_size(pools_.of(-1)) - std::uint32_t{RTE_PKTMBUF_HEADROOM},
      .has_vlan = wanted.vlan != 0,
      .rounds_up = software == nullptr && has_buffers_to_round_up(wanted, *options_.config)};
  // net_tap has descriptors only with interrupts enabled, and one of them is needed to watch its
  // link.
  if (driver == "net_tap") wish.rx_interrupts = true;
  auto planned = plan_device(info, wish);
  if (!planned) return std::unexpected(planned.error());
  plan = std::move(*planned);
  device_info_ = info;
  wish_ = std::move(wish);
  node = software == nullptr ? ::rte_eth_dev_socket_id(device_ids().front()) : -1;
  if (software == nullptr && plan.longest_frame < frame_bytes(wanted.mtu)) {
    const auto most = plan.longest_frame - frame_bytes(0);
    spdlog::warn(
        "event=port_mtu port={} driver={} mtu={} effect=\"frames of more than {} bytes are "
        "dropped, "
        "because this driver splits them\" remedy=\"set ports[].mtu to {}\"",
        wanted.name, driver, wanted.mtu, plan.longest_frame, most);
  }
  Status ok = apply_plan();
  if (ok && software != nullptr && software->is_local) ok = open_local();
  return ok;
}

Status OpenPort::open_local() {
  const config::Router& router = options_.config->router;
  auto made = LocalPort::create({.socket = local_socket(router, wanted.name),
                                 .dpdk_port = id,
                                 .message_port = router.message_port,
                                 .pool = pools_.of(-1)},
                                wanted);
  if (!made) return std::unexpected(made.error());
  local_ = std::move(*made);
  return {};
}

// Configures the device and its queues. Also possible again after a failed start.
Status OpenPort::apply_plan() {
  if (auto ok = configure_device(); !ok) return ok;
  // Fewer queues would only hide a lack of memory, so this step gives up nothing but interrupts.
  if (auto ok = set_up_queues(); !ok)
    return plan.conf.intr_conf.rxq != 0 && reduce_plan(-ENOMEM) ? apply_plan() : ok;
  if (bond) return {};  // its driver sets the members' MTU when it starts them
  if (const int code = tell_mtu(wanted.mtu); refused(code))
    return failed("cannot set the MTU", code);
  return {};
}

// net_af_packet refuses an MTU above 1500, but PacketOffload carries longer frames.
bool OpenPort::is_beyond_driver(std::uint32_t mtu) const {
  return device_driver_ == "net_af_packet" && mtu > RTE_ETHER_MTU;
}

// Returns 0, or the negative error.
int OpenPort::tell_mtu(std::uint32_t mtu) const {
  if (!is_beyond_driver(mtu)) return ::rte_eth_dev_set_mtu(id, static_cast<std::uint16_t>(mtu));
  if (!bond) return set_interface_mtu(interface, mtu);
  int code = 0;
  for (const auto& member : bond->members())
    if (member && code == 0) code = set_interface_mtu(member->interface(), mtu);
  return code;
}

// Replaces a plan that the device has rejected, or returns false if there is no smaller one.
// Drivers do not say what they lack. Some have no receive interrupts, and a virtual function can
// report more queues than its host grants. Each number of queues is therefore tried with and
// without interrupts, before the next lower power of two. A configured `rx-queues` is never
// reduced. If nothing works at a fixed speed, the search starts again without that speed.
bool OpenPort::reduce_plan(int code) {
  // The first failure may be transient, so the same plan gets a second attempt.
  if (!std::exchange(has_repeated_plan_, true)) return true;
  if (plan.conf.intr_conf.rxq != 0) {
    plan.conf.intr_conf.rxq = 0;
    return true;
  }
  // These errors say nothing about the plan, and must not leave the port with fewer queues.
  if (code == -EAGAIN || code == -EBUSY || code == -ETIMEDOUT || code == -ENODEV) return false;
  const std::uint32_t rejected = std::max(plan.queues.rx_queues, plan.queues.tx_queues);
  const std::uint32_t fewer = std::max(std::bit_floor(rejected - 1), wanted.rx_queues.value_or(1));
  if (fewer >= rejected && !give_up_speed(code)) return false;
  wish_.max_queues = static_cast<std::uint16_t>(fewer < rejected ? fewer : UINT16_MAX);
  auto planned = plan_device(device_info_, wish_);
  if (planned) plan = std::move(*planned);
  return planned.has_value();
}

Status OpenPort::configure_device() {
  int code = 0;
  do {
    plan.conf.link_speeds = link_speeds_;
    code = ::rte_eth_dev_configure(id, plan.queues.rx_queues, plan.queues.tx_queues, &plan.conf);
  } while (code != 0 && reduce_plan(code));
  if (code == 0) return {};
  if (plan.queues.rx_queues == 1) return failed("cannot configure the queues", code);
  const auto what =
      fmt::format("cannot configure {} receive queues (lower or remove ports[].rx-queues)",
                  plan.queues.rx_queues);
  return failed(what.c_str(), code);
}

// Some NICs, such as ENA and bnxt, reject a plan only when they start. A bond does not even
// configure its members before then. Returns 0, or the negative error.
int OpenPort::start_device() {
  const bool may_retry = wish_.software == nullptr || bond;
  int code = ::rte_eth_dev_start(id);
  while (code != 0 && may_retry && reduce_plan(code) && apply_plan())
    code = ::rte_eth_dev_start(id);
  return code;
}

Status OpenPort::set_up_queues() {
  // The bonding driver sizes a pool by the transmit rings, and aborts the process if that pool is
  // too small for its cache.
  constexpr int kMinBondDescriptors = 48;
  if (bond && plan.tx_descriptors * plan.queues.tx_queues < kMinBondDescriptors)
    return failed("the transmit rings of a member are too small for a bond", -EINVAL);
  const int memory = ::rte_eth_dev_socket_id(id);
  for (std::uint16_t queue = 0; queue < plan.queues.rx_queues; ++queue) {
    const int near = options_.worker_nodes[plan.queues.poller[queue]];
    auto* pool = pools_.of(node >= 0 ? node : near);
    const int code = on_node_or_any(memory, [&](int socket) {
      return ::rte_eth_rx_queue_setup(id, queue, plan.rx_descriptors, static_cast<unsigned>(socket),
                                      &plan.rx, pool);
    });
    if (code != 0) return failed("cannot set up a receive queue", code);
    if (!partial_checksums_) continue;
    if (auto ok = complete_received(id, queue); !ok) return ok;
  }
  for (std::uint16_t queue = 0; queue < plan.queues.tx_queues; ++queue) {
    const int code = on_node_or_any(memory, [&](int socket) {
      return ::rte_eth_tx_queue_setup(id, queue, plan.tx_descriptors, static_cast<unsigned>(socket),
                                      &plan.tx);
    });
    if (code != 0) return failed("cannot set up a transmit queue", code);
  }
  return {};
}

void OpenPort::find_mac() {
  rte_ether_addr address{};
  ::rte_eth_macaddr_get(id, &address);
  std::copy_n(address.addr_bytes, mac.size(), mac.begin());
  if (own_mac_ || rte_is_valid_assigned_ether_addr(&address) == 0)
    mac = made_mac(options_.config->router.name, wanted.name);
}

Status OpenPort::start() {
  if (started_) return {};
  has_repeated_plan_ = false;
  if (!bond) resets_.emplace(id, misses_resets(driver));
  if (const int code = start_device(); code != 0) {
    const auto what = start_hint_.empty() ? std::string("cannot start")
                                          : fmt::format("cannot start ({})", start_hint_);
    return failed(what.c_str(), code);
  }
  started_ = true;
  if (dark) return {};
  const auto& queues = plan.queues;
  if (queue_limit() != 0) {
    spdlog::warn(
        "event=port_queues_reduced port={} queues={} workers={} effect=\"the device rejected more "
        "queues, so not every worker has its own\" remedy=\"give the device more queues, or "
        "use fewer workers\"",
        wanted.name, wish_.max_queues, wish_.queues.workers);
  }
  if (plan.conf.intr_conf.rxq != 0) interrupts.find(id, queues.rx_queues);
  if (driver == "net_tap") tap_fd = ::rte_eth_dev_rx_intr_ctl_q_get_fd(id, 0);
  if (driver == "net_af_xdp" && !had_xdp_program_) xdp_program = xdp_program_of(interface_index);
  accept_multicast();
  if (auto ok = bond ? bond->start(mac) : Status(); !ok) return ok;
  if (auto ok = accept_vlan(); !ok) return ok;
  if (auto ok = start_nics(); !ok) return ok;
  spdlog::info(
      "event=port_started port={} driver={} mac={} rx_queues={} tx_queues={} mtu={}"
      " dispatch={} interrupts={}",
      wanted.name, driver, to_string(mac), queues.rx_queues, queues.tx_queues, wanted.mtu,
      queues.dispatch ? "yes" : "no",
      options_.rx_interrupts && interrupts.wake_workers() ? "yes" : "no");
  return {};
}

// A refusal is no failure: the host may be down, and resets the function when it is back. Each
// member is asked, because the bonding driver hides their answers.
void OpenPort::ask_for_vlan(std::uint16_t device) const {
  if (!plan.filters_vlans()) return;
  const int code = ::rte_eth_dev_vlan_filter(device, static_cast<std::uint16_t>(wanted.vlan), 1);
  if (!refused(code)) return;
  spdlog::warn(
      "event=vlan_refused port={} vlan={} error=\"{}\" effect=\"no tagged frame arrives\" "
      "remedy=\"if the host gives the virtual function a VLAN, remove ports[].vlan\"",
      wanted.name, wanted.vlan, ::rte_strerror(std::abs(code)));
}

Status OpenPort::accept_vlan() {
  for (const auto device : device_ids())
    ask_for_vlan(device);
  for (std::uint16_t queue = 0; plan.loses_vlan_tags && queue < plan.queues.rx_queues; ++queue) {
    if (!tag_hooks_.emplace_back(id, queue, restore_tags, nullptr))
      return failed("cannot restore the VLAN tags of received frames", rte_errno);
  }
  return {};
}

NicLink OpenPort::poll_link() {
  const NicLink known = nic_->poll_link();
  if (resets_) resets_->note_link(known.up);
  return known;
}

const char* OpenPort::why_dead() const noexcept {
  if (shared && shared->is_gone()) return "its interface is gone";
  if (!bond) return resets_ && resets_->happened() ? "it was reset" : nullptr;
  const auto is_lost = [](const auto& member) { return !member || member->why_dead() != nullptr; };
  return std::ranges::all_of(bond->members(), is_lost) ? "no member is left" : nullptr;
}

bool OpenPort::was_switched_on() const {
  return std::ranges::any_of(nics(), [](const auto& one) { return one.nic->was_switched_on(); });
}

Status OpenPort::admit(BondMember& member) const {
  auto reservations = reserve_drivers();
  if (!reservations) return std::unexpected(reservations.error());
  if (auto ok = bond->admit(member); !ok) return ok;
  reservations->clear();
  ask_for_vlan(member.id());
  if (has_groups_) accept_groups({member.id()});
  return equip(member);
}

// A dead member must leave even if the driver of another one does not respond.
void OpenPort::dismiss(BondMember& member) const {
  member.stop();  // comes first, so that the others are not reserved while this driver hangs
  [[maybe_unused]] const auto reservations = reserve_drivers();
  member.leave();
}

std::unique_ptr<BondMember> OpenPort::take_out_member(std::size_t position) {
  auto member = bond->exchange(position, nullptr);
  earlier_losses += member->nic()->reading()->counters.losses;
  return member;
}

Losses OpenPort::losses() const {
  Losses all = earlier_losses;
  for (const auto& [device, position] : nics())
    all += device->reading()->counters.losses;
  if (local_) all.frames += local_->lost();  // programs on this host have not read them in time
  return all;
}

// Neighbour discovery uses multicast. If the device cannot accept all multicast frames, it must
// accept all frames. If it refuses that, too, it must accept the groups of the port's addresses. A
// virtual function always must: Linux does not tell one that it does not trust of its refusal.
void OpenPort::accept_multicast() {
  if (refused(::rte_eth_promiscuous_disable(id)))
    spdlog::warn("event=promiscuous_stays_on port={}", wanted.name);
  bool accepts_all = ::rte_eth_allmulticast_enable(id) == 0;
  if (!accepts_all && ::rte_eth_promiscuous_enable(id) == 0) {
    spdlog::info("event=promiscuous port={} reason=no_allmulticast", wanted.name);
    accepts_all = true;
  }
  if (!accepts_all || is_virtual_function(device_driver_))
    has_groups_ = accept_groups(device_ids());
  if (accepts_all) return;
  spdlog::warn(
      "event=no_allmulticast port={} effect=\"{}\" remedy=\"trust the virtual function on its "
      "host: ip link set dev <card> vf <n> trust on\"",
      wanted.name,
      has_groups_ ? "IPv6 works only with the configured addresses"
                  : "other machines do not find this port's IPv6 addresses");
}

// Replaces the groups that the devices have accepted before.
bool OpenPort::accept_groups(const std::vector<std::uint16_t>& devices) const {
  auto addresses = group_addresses_;
  for (const IpAddress& service : options_.config->router.service_addresses)
    addresses.push_back({service, 128});
  std::vector<rte_ether_addr> groups;
  for (const auto& group : multicast_groups(mac, addresses))
    std::memcpy(groups.emplace_back().addr_bytes, group.data(), group.size());
  const auto count = static_cast<std::uint32_t>(groups.size());
  bool all = true;
  for (const auto device : devices)
    all = ::rte_eth_dev_set_mc_addr_list(device, groups.data(), count) == 0 && all;
  return all;
}

void OpenPort::stop() noexcept {
  nic_.reset();
  if (bond) bond->stop();
  if (started_) ::rte_eth_dev_stop(id);
  started_ = false;
}

Status OpenPort::set_mtu(std::uint32_t mtu) {
  if (dark) return {};
  const auto reservations = reserve_drivers();
  if (!reservations) return std::unexpected(reservations.error());
  const int code = tell_mtu(mtu);
  // The kernel's end of a TAP device can be in another namespace, where its host sets the MTU.
  const bool elsewhere = driver == "net_tap" && ::if_nametoindex(tap_interface.c_str()) == 0;
  if (!refused(code) || elsewhere) return {};
  if (bond) tell_mtu(wanted.mtu);  // Some members may have accepted the new MTU.
  const bool later = code == -EBUSY;
  return fail(later ? ErrorCode::kUnsupported : ErrorCode::kInvalidArgument,
              fmt::format("{} cannot set the MTU {}{}: {}", driver, mtu,
                          later ? " while the port runs" : "", ::rte_strerror(-code)),
              ErrorSource::kDataplane);
}

}  // namespace sluice::dataplane
