#include "dataplane/io/ports.hpp"

#include <fmt/format.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "dataplane/io/device.hpp"
#include "dataplane/io/interface_request.hpp"

namespace sluice::dataplane {
namespace {

template <std::size_t n>
void copy_text(std::array<char, n>& out, std::string_view text) noexcept {
  const auto size = std::min(text.size(), n - 1);
  std::memcpy(out.data(), text.data(), size);
  out[size] = 0;
}

std::vector<std::uint16_t> members_of(const OpenPort& port) {
  return port.bond ? port.bond->member_ids() : std::vector<std::uint16_t>();
}

}  // namespace

Ports::Ports(const PortsOptions& options, link::StatusRegion& status, link::NicRegion& nics)
    : options_(options),
      status_(status),
      nics_(nics),
      link_changed_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      reading_ready_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      control_(control_socket()) {
  options_.events = {.link_changed = link_changed_.get(), .reading_ready = reading_ready_.get()};
}

Result<std::unique_ptr<Ports>> Ports::create(const PortsOptions& options, const Mempools& pools,
                                             link::StatusRegion& status, link::NicRegion& nics,
                                             const Opener& open) {
  std::unique_ptr<Ports> ports(new Ports(options, status, nics));
  if (!ports->control_ || !ports->link_changed_ || !ports->reading_ready_) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot open a socket: {}", std::strerror(errno)),
                ErrorSource::kDataplane);
  }
  for (std::uint16_t index = 0; const auto& wanted : options.config->ports) {
    config::Port first = wanted;
    if (options.shares_devices && is_exclusive(wanted)) {
      first.device = stand_in(wanted.name);
      first.members.clear();
    }
    auto port = open(first, ports->options_, pools);
    if (!port)
      return fail(port.error(), fmt::format("port {} ({})", wanted.name, devices_text(wanted)));
    (*port)->wanted = wanted;
    ports->add(index++, std::move(*port));
  }
  ports->options_.shares_devices = false;    // ports that are added later are used by nobody else
  if (options.shares_devices) return ports;  // a replacement has lost no port
  if (auto ok = ports->check_network(); !ok) return std::unexpected(ok.error());
  return ports;
}

Status Ports::check_network() const {
  const OpenPort* unopened = nullptr;
  for (const auto& port : ports_) {
    if (!port || port->local() != nullptr) continue;
    if (!port->dark) return {};
    if (unopened == nullptr) unopened = port.get();
  }
  if (unopened == nullptr) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("port {} ({}): {}", unopened->wanted.name, devices_text(unopened->wanted),
                          unopened->open_error),
              ErrorSource::kDataplane);
}

void Ports::add(std::uint16_t index, std::unique_ptr<OpenPort> port) {
  ports_[index] = std::move(port);
  publish(index);
}

void Ports::publish(std::uint16_t index) {
  const OpenPort& port = *ports_[index];
  const config::Port& wanted = port.wanted;
  auto& facts = table_.port[index];
  // Workers may be reading the facts of a port that is published again.
  const auto set = [](auto& fact, auto value) {
    if (fact != value) fact = value;
  };
  set(facts.mac, port.mac);
  set(facts.dpdk_port, port.id);
  set(facts.vlan, static_cast<std::uint16_t>(wanted.vlan));
  facts.mtu = static_cast<std::uint16_t>(wanted.mtu);
  set(facts.sends_segments, port.plan.sends_segments());
  set(facts.bond, port.bond != nullptr);
  table_.kernel_sender[index] = port.plan.queues.kernel_sender;
  store_index(table_.index_of_dpdk_port[port.id], index);
  for (const auto member : members_of(port))  // received frames name the member
    store_index(table_.index_of_dpdk_port[member], index);
  store_index(table_.count, std::max(table_.count, static_cast<std::uint16_t>(index + 1)));
  status_.ports = table_.count;

  auto& info = status_.port[index];
  copy_text(info.name, wanted.name);
  copy_text(info.host_interface, wanted.host_interface);
  copy_text(info.driver, port.driver);
  copy_text(info.device, devices_text(wanted));
  info.mac = facts.mac;
  info.role =
      wanted.role == config::PortRole::kTrunk ? link::PortRole::kTrunk : link::PortRole::kEdge;
  info.source_guard = wanted.source_guard ? 1 : 0;
  info.dispatch = port.plan.queues.dispatch ? 1 : 0;
  info.rx_queues = port.plan.queues.rx_queues;
  info.tx_queues = port.plan.queues.tx_queues;
  info.mtu = facts.mtu;
  info.vlan = facts.vlan;
  info.socket = port.node;
  info.workers = 0;
  for (const auto worker : port.serving)
    info.workers |= std::uint64_t{1} << worker;
  nics_.port[index].queue_limit = port.queue_limit();
  nics_.port[index].disabled = wanted.enabled ? 0 : 1;
  for (std::uint16_t queue = 0; queue < info.rx_queues; ++queue)
    nics_.port[index].queue[queue].worker = port.plan.queues.poller[queue];
  // The manager follows a port that was added or disabled without waiting for its next poll.
  ::eventfd_write(link_changed_.get(), 1);
  ::eventfd_write(reading_ready_.get(), 1);
  // Resolves the names again for all ports, because ports can refer to ports that are added later.
  for (std::uint16_t i = 0; i < table_.count; ++i) {
    if (!ports_[i]) continue;
    const auto to = std::ranges::find_if(ports_, [&](const auto& other) {
      return other && other->wanted.name == ports_[i]->wanted.latency_probes_to;
    });
    store_index(table_.port[i].latency_probes_to,
                to == ports_.end() ? kNoPort : static_cast<std::uint16_t>(to - ports_.begin()));
  }
}

std::unique_ptr<OpenPort> Ports::remove(std::uint16_t index) {
  table_.up.fetch_and(~(std::uint32_t{1} << index), std::memory_order_relaxed);
  for (auto& port : table_.port)
    if (port.latency_probes_to == index) store_index(port.latency_probes_to, kNoPort);
  for (auto& member : status_.bond_member)
    if (member.port == index) member = {};
  return std::move(ports_[index]);
}

void Ports::forget(std::uint16_t index, const OpenPort& port) {
  store_index(table_.index_of_dpdk_port[port.id], kNoPort);
  for (const auto member : members_of(port))
    store_index(table_.index_of_dpdk_port[member], kNoPort);
  table_.port[index] = {};
  status_.port[index] = {};
  status_.port_health[index] = {};
  nics_.port[index] = {};
  announcing_[index] = {};
  transmitters_[index] = {};
}

Status Ports::start() {
  for (std::uint16_t index = 0; index < count(); ++index) {
    OpenPort* port = at(index);
    if (port == nullptr) continue;
    if (auto ok = port->start(); !ok) return fail(ok.error(), "port " + port->wanted.name);
    publish(index);  // the device may have started with fewer queues
  }
  publish_counters();
  return {};
}

void Ports::stop() noexcept {
  for (const auto& port : ports_)
    if (port) port->stop();
}

bool Ports::all_up() const noexcept {
  const auto present = std::ranges::count_if(
      ports_, [](const auto& port) { return port && port->wanted.enabled && !port->dark; });
  return std::popcount(table_.up.load(std::memory_order_relaxed)) == present;
}

void Ports::discard_received(std::uint16_t index) noexcept {
  const auto& port = *ports_[index];
  std::array<rte_mbuf*, 32> frames;
  for (std::uint16_t queue = 0; queue < port.plan.queues.rx_queues; ++queue) {
    while (const auto n = ::rte_eth_rx_burst(port.id, queue, frames.data(), frames.size()))
      ::rte_pktmbuf_free_bulk(frames.data(), n);
  }
}

std::vector<PlacedPort> Ports::placement() const {
  std::vector<PlacedPort> placed;
  for (const auto& port : ports_)
    if (port) placed.push_back({port->wanted.name, port->node, port->serving});
  return placed;
}

}  // namespace sluice::dataplane
