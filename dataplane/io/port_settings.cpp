// The part of OpenPort that applies link settings to its devices, and changes a running port.
#include <fmt/format.h>
#include <rte_errno.h>
#include <spdlog/spdlog.h>

#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "dataplane/io/device.hpp"
#include "dataplane/io/interface_request.hpp"
#include "dataplane/io/open_port.hpp"
#include "dataplane/io/receive_ring.hpp"

namespace sluice::dataplane {

Status OpenPort::check_restart(const config::Port& next) const {
  if (dark && known_devices_ != devices_text(wanted)) return {};
  if (next.speed_mbps != wanted.speed_mbps) {
    const auto speeds = link_speeds_for(next.speed_mbps, settable_speeds_, device_driver_);
    if (!speeds) return std::unexpected(speeds.error());
  }
  DeviceWish wish = wish_;
  wish.mtu = is_beyond_driver(next.mtu) ? RTE_ETHER_MTU : next.mtu;
  wish.queues.rx_queues = next.rx_queues;
  const auto planned = plan_device(device_info_, wish);
  return planned ? Status() : std::unexpected(planned.error());
}

void OpenPort::keep_limits_of(const OpenPort& port) {
  known_devices_ = devices_text(port.wanted);
  device_info_ = port.device_info_;
  device_driver_ = port.device_driver_;
  settable_speeds_ = port.settable_speeds_;
  wish_ = port.wish_;
}

void OpenPort::choose_speed(const rte_eth_dev_info& info) {
  const auto device = parse_device(first_device_);
  // These drivers list speeds, but ignore the one that is requested.
  const bool ignores = !device || !device->is_pci() || is_virtual_function(device_driver_) ||
                       device_driver_.contains("mlx");
  settable_speeds_ = ignores ? 0 : info.speed_capa;
  const auto speeds = link_speeds_for(wanted.speed_mbps, settable_speeds_, device_driver_);
  link_speeds_ = speeds.value_or(RTE_ETH_LINK_SPEED_AUTONEG);
  if (!speeds) speed_refusal_ = speeds.error().message();
}

// Some drivers reject a speed that they list. Returns false if no speed was requested.
bool OpenPort::give_up_speed(int code) {
  if (std::exchange(link_speeds_, RTE_ETH_LINK_SPEED_AUTONEG) == RTE_ETH_LINK_SPEED_AUTONEG)
    return false;
  speed_refusal_ = fmt::format("the driver {} rejects 'speed-mbps: {}' ({})", device_driver_,
                               wanted.speed_mbps.value_or(0), ::rte_strerror(std::abs(code)));
  return true;
}

std::unique_ptr<Nic> OpenPort::make_nic(std::uint16_t dpdk_port, const std::string& device,
                                        const std::string& driver_name,
                                        PacketOffload* offload) const {
  const auto parsed = parse_device(device);
  // During a replacement, the settings are meant for the device that replaces the stand-in.
  const bool stands_in = device == stand_in(wanted.name);
  const auto amend = [offload](DriverCounters& counters) {
    if (offload != nullptr) offload->amend(counters);
  };
  return std::make_unique<Nic>(Nic::Options{.dpdk_port = dpdk_port,
                                            .driver = driver_name,
                                            .is_physical = parsed && parsed->is_pci(),
                                            .is_member = bond != nullptr,
                                            .speed_refusal = stands_in ? "" : speed_refusal_,
                                            .events = options_.events,
                                            .amend = amend,
                                            .tap = offload != nullptr ? &offload->tap() : nullptr},
                               stands_in ? config::Port() : wanted);
}

// Returns null for other drivers than AF_PACKET, and if the device must do without.
std::unique_ptr<PacketOffload> OpenPort::make_offload(std::uint16_t dpdk_port,
                                                      const std::string& device) const {
  if (!peers_ || !device.starts_with("net_af_packet")) return nullptr;
  auto made = PacketOffload::create(dpdk_port, device, peers_);
  if (made) return std::move(*made);
  spdlog::warn(
      "event=joined_datagrams_not_cut port={} error={:?} effect=\"the port has no segmentation "
      "offload, and loses frames that are longer than the device's framesz\"",
      wanted.name, made.error().message());
  return nullptr;
}

// Call this when the bonding driver has started the member.
Status OpenPort::equip(BondMember& member) const {
  const int code =
      is_beyond_driver(wanted.mtu) ? set_interface_mtu(member.interface(), wanted.mtu) : 0;
  if (code != 0) {
    return fail(
        ErrorCode::kUnavailable,
        fmt::format("cannot set the MTU of {}: {}", member.interface(), ::rte_strerror(-code)),
        ErrorSource::kDataplane);
  }
  auto offload = make_offload(member.id(), member.device());
  member.attach(make_nic(member.id(), member.device(), member.driver(), offload.get()));
  member.set_offload(std::move(offload));
  return {};
}

Status OpenPort::start_nics() {
  // A NIC with several queues drops the frames for a full one, whatever its flow control.
  rte_eth_fc_conf control{};
  driver_pauses_ = plan.rx.rx_drop_en == 0 &&
                   ::rte_eth_dev_flow_ctrl_get(device_ids().front(), &control) == 0 &&
                   (control.mode == RTE_ETH_FC_TX_PAUSE || control.mode == RTE_ETH_FC_FULL);
  if (bond) {
    for (const auto& member : bond->members())
      if (auto ok = member ? equip(*member) : Status(); !ok) return ok;
  } else {
    offload_ = make_offload(id, first_device_);
    nic_ = make_nic(id, first_device_, driver, offload_.get());
  }
  gate_.emplace(id, plan.queues.rx_queues);
  return change(wanted);
}

std::vector<OpenPort::PlacedNic> OpenPort::nics() const {
  std::vector<PlacedNic> all;
  if (nic_) all.push_back({nic_.get(), 0});
  for (std::size_t position = 0; bond && position < bond->members().size(); ++position) {
    const auto& member = bond->members()[position];
    if (member && member->nic() != nullptr) all.push_back({member->nic(), position});
  }
  return all;
}

Status OpenPort::check_settings() const {
  for (const auto& [device, position] : nics()) {
    if (auto refusal = device->reading()->info.refused.get(); !refusal.empty())
      return fail(ErrorCode::kInvalidArgument, std::move(refusal), ErrorSource::kDataplane);
  }
  return {};
}

Result<std::vector<Nic::Reservation>> OpenPort::reserve_drivers() const {
  std::vector<Nic::Reservation> all;
  for (const auto& [device, position] : nics()) {
    auto one = device->reserve();
    if (!one) return std::unexpected(one.error());
    all.push_back(std::move(*one));
  }
  return all;
}

std::uint32_t OpenPort::ring_frames() const {
  const auto devices = static_cast<std::uint32_t>(config::devices_of(wanted).size());
  return frames_in_ring(*parse_device(first_device_), devices, plan.rx_descriptors,
                        pools_.of(-1)->size);
}

Status OpenPort::change(const config::Port& next) {
  if (gate_ && !gate_->set_open(next.enabled))
    return fail(ErrorCode::kExhausted, "there is not enough memory to disable the port");
  if (peers_) peers_->set_mode(next.segmentation_offload);
  discards_early = wants_early_discard(next, wish_.software, driver_pauses_);
  // The other settings are meant for the device that will replace a stand-in.
  if (first_device_ == stand_in(wanted.name)) return {};
  for (const auto& [device, position] : nics()) {
    auto ok = device->apply(next);
    if (!ok && bond) return fail(ok.error(), "member " + wanted.members[position]);
    if (!ok) return ok;
  }
  if (!has_groups_ || group_addresses_ == next.addresses) return {};
  const auto reservations = reserve_drivers();
  if (!reservations) return std::unexpected(reservations.error());
  group_addresses_ = next.addresses;
  if (!accept_groups(device_ids())) {
    spdlog::warn(
        "event=multicast_refused port={} effect=\"other machines may not find its new IPv6 "
        "addresses\"",
        wanted.name);
  }
  return {};
}

}  // namespace sluice::dataplane
