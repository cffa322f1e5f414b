#include "dataplane/io/device_plan.hpp"

#include <fmt/format.h>
#include <rte_eal.h>

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <string>

namespace sluice::dataplane {
namespace {

constexpr std::uint64_t kRssWish = RTE_ETH_RSS_NONFRAG_IPV4_UDP | RTE_ETH_RSS_NONFRAG_IPV6_UDP |
                                   RTE_ETH_RSS_IPV4 | RTE_ETH_RSS_IPV6;

// Without a key, ice, iavf and ena choose a random one, and some keys leave queues without traffic.
// This is the key of Microsoft's RSS specification, repeated for NICs that need 52 bytes.
constexpr std::array<std::uint8_t, 52> kRssKey = {
    0x6d, 0x5a, 0x56, 0xda, 0x25, 0x5b, 0x0e, 0xc2, 0x41, 0x67, 0x25, 0x3d, 0x43,
    0xa3, 0x8f, 0xb0, 0xd0, 0xca, 0x2b, 0xcb, 0xae, 0x7b, 0x30, 0xb4, 0x77, 0xcb,
    0x2d, 0xa3, 0x80, 0x30, 0xf2, 0x0c, 0x6a, 0x42, 0xb7, 0x3b, 0xbe, 0xac, 0x01,
    0xfa, 0x6d, 0x5a, 0x56, 0xda, 0x25, 0x5b, 0x0e, 0xc2, 0x41, 0x67, 0x25, 0x3d};

// Limits that drivers of DPDK 22.11 have, but do not report in rte_eth_dev_info.
struct Limits {
  bool equal_queues = false;
  bool power_of_two_rx_queues = false;
  bool power_of_two_descriptors = false;
  std::uint16_t most_rx_queues = UINT16_MAX;
  std::uint16_t most_waking_queues = UINT16_MAX;  // with more, some have no interrupt of their own
  // The card uses this much of each buffer: a multiple of the step, or the largest power of two.
  std::uint32_t buffer_step = 1;
  bool power_of_two_buffers = false;
  bool loses_vlan_tags = false;
};

Limits limits_of(std::string_view driver, const rte_eth_dev_info& info) {
  constexpr std::uint32_t kKibibyte = 1024;
  if (driver == "net_ixgbe") {
    // An entry of the redirection table has 4 bits before the X550, which has a larger table.
    constexpr std::uint16_t kBeforeX550 = 16;
    const bool x550 = info.reta_size > RTE_ETH_RSS_RETA_SIZE_128;
    return {.most_rx_queues = x550 ? std::uint16_t{UINT16_MAX} : kBeforeX550,
            .most_waking_queues = 16,  // the driver never sets the bits of the others
            .buffer_step = kKibibyte};
  }
  if (driver == "net_ixgbe_vf") return {.most_waking_queues = 1, .buffer_step = kKibibyte};
  // The driver offers two queues, but nothing that spreads frames over them. Linux makes the card
  // strip the tags as soon as the function asks for a VLAN.
  if (driver == "net_e1000_igb_vf")
    return {.most_rx_queues = 1, .buffer_step = kKibibyte, .loses_vlan_tags = true};
  if (driver == "net_e1000_igb" || driver == "net_igc") return {.buffer_step = kKibibyte};
  if (driver == "net_e1000_em") return {.power_of_two_buffers = true};
  if (driver == "net_i40e" || driver == "net_ice" || driver == "net_iavf")
    return {.buffer_step = 128};
  // The driver copies two file descriptors per queue pair into a message of this fixed size,
  // without a bounds check. Before DPDK 24.11, a fifth pair overflows the stack.
  if (driver == "net_tap") return {.equal_queues = true, .most_rx_queues = RTE_MP_MAX_FD_NUM / 2};
  if (driver == "net_ena" || driver == "net_gve") return {.power_of_two_descriptors = true};
  // The driver enables as many pairs as there are queues of either kind, but only receive queues
  // that were set up have buffers. The host sends frames to all of them.
  if (driver == "net_virtio") return {.equal_queues = true};
  if (driver == "net_vmxnet3") {
    constexpr std::uint16_t kMtuBeforeVersion6 = 9000;
    return {.power_of_two_rx_queues = info.max_mtu <= kMtuBeforeVersion6};
  }
  return {};
}

std::uint16_t fit_descriptors(std::uint32_t wanted, const rte_eth_desc_lim& limit,
                              bool power_of_two) {
  std::uint32_t count = wanted;
  if (limit.nb_align > 1) count = (count + limit.nb_align - 1) / limit.nb_align * limit.nb_align;
  if (limit.nb_max != 0) count = std::min<std::uint32_t>(count, limit.nb_max);
  count = std::max<std::uint32_t>(count, limit.nb_min);
  if (power_of_two) {
    const auto lower = std::bit_floor(count);
    count = lower >= limit.nb_min ? lower : std::bit_ceil(count);
  }
  return static_cast<std::uint16_t>(std::min<std::uint32_t>(count, UINT16_MAX));
}

// Intel's drivers report sent frames in steps of tx_rs_thresh, and refuse a ring that is not made
// of whole steps. ixgbe does not say so in its limits.
rte_eth_desc_lim transmit_limits(const rte_eth_dev_info& info) {
  rte_eth_desc_lim limit = info.tx_desc_lim;
  const std::uint16_t step = info.default_txconf.tx_rs_thresh;
  if (step <= 1) return limit;
  limit.nb_align = std::lcm(step, std::max<std::uint16_t>(limit.nb_align, 1));
  limit.nb_max = static_cast<std::uint16_t>(limit.nb_max / limit.nb_align * limit.nb_align);
  return limit;
}

std::uint32_t used_part(std::uint32_t buffer_bytes, const Limits& limits) {
  if (limits.power_of_two_buffers) return std::bit_floor(buffer_bytes);
  return buffer_bytes / limits.buffer_step * limits.buffer_step;
}

rte_eth_conf make_conf(const rte_eth_dev_info& info, const DeviceWish& wish,
                       std::uint16_t rx_queues) {
  rte_eth_conf conf{};
  conf.rxmode.mtu = wish.mtu;
  if (rx_queues > 1 && (info.flow_type_rss_offloads & kRssWish) != 0) {
    conf.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
    conf.rx_adv_conf.rss_conf.rss_hf = info.flow_type_rss_offloads & kRssWish;
    if (wish.software == nullptr && info.hash_key_size != 0 &&
        info.hash_key_size <= kRssKey.size()) {
      conf.rx_adv_conf.rss_conf.rss_key = const_cast<std::uint8_t*>(kRssKey.data());  // only read
      conf.rx_adv_conf.rss_conf.rss_key_len = info.hash_key_size;
    }
  }
  // Checksum offloads are not used: the pipeline verifies the IPv4 checksum in a header that
  // it reads anyway, and updates UDP checksums instead of computing them; software drivers would
  // compute them on the CPU. Frames of several segments save copying the payload when a message
  // goes to several members, but a card that may get them sends all frames more slowly (ixgbe, i40e
  // and ice then do without their vector code).
  if (wish.software != nullptr)
    conf.txmode.offloads = info.tx_offload_capa & RTE_ETH_TX_OFFLOAD_MULTI_SEGS;
  return conf;
}

}  // namespace

Result<DevicePlan> plan_device(const rte_eth_dev_info& info, const DeviceWish& wish) {
  if (wish.mtu > info.max_mtu || wish.mtu < info.min_mtu) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("the device does not support mtu {}, only {} to {}; change "
                            "ports[].mtu",
                            wish.mtu, info.min_mtu, info.max_mtu),
                ErrorSource::kConfig);
  }
  if (wish.software != nullptr && wish.software->is_local &&
      wish.queues.rx_queues.value_or(1) > 1) {
    return fail(ErrorCode::kInvalidArgument,
                "a local port has one receive queue; remove ports[].rx-queues",
                ErrorSource::kConfig);
  }
  const std::string_view driver = info.driver_name == nullptr ? "" : info.driver_name;
  const auto limits = limits_of(driver, info);
  const bool equal =
      limits.equal_queues || (wish.software != nullptr && wish.software->equal_queues);
  const std::uint16_t most =
      wish.software != nullptr && wish.software->is_local ? std::uint16_t{1} : wish.max_queues;
  const auto queues = plan_queues(
      wish.queues, {.max_rx = std::min({info.max_rx_queues, limits.most_rx_queues, most}),
                    .max_tx = std::min(info.max_tx_queues, most),
                    .equal = equal,
                    .power_of_two_rx = limits.power_of_two_rx_queues});
  if (!queues) return std::unexpected(queues.error());

  DevicePlan plan;
  plan.queues = *queues;
  plan.conf = make_conf(info, wish, plan.queues.rx_queues);
  plan.conf.intr_conf.rxq =
      wish.rx_interrupts && plan.queues.rx_queues <= limits.most_waking_queues ? 1 : 0;
  // The host filters the VLANs of its virtual functions. Other devices get all without a filter.
  if (wish.has_vlan && is_virtual_function(driver))
    plan.conf.rxmode.offloads |= info.rx_offload_capa & RTE_ETH_RX_OFFLOAD_VLAN_FILTER;
  plan.loses_vlan_tags = plan.filters_vlans() && limits.loses_vlan_tags;
  plan.rx = info.default_rxconf;
  plan.tx = info.default_txconf;
  // Makes the card drop frames for a full queue. By default, a full queue prevents ixgbe and igb
  // cards from receiving into the other queues.
  if (wish.software == nullptr && plan.queues.rx_queues > 1) plan.rx.rx_drop_en = 1;
  auto descriptors = wish.descriptors;
  if (wish.software != nullptr && wish.software->max_descriptors != 0)
    descriptors = std::min(descriptors, wish.software->max_descriptors);
  // Intel's drivers use vector receive only if the size of the ring is a power of two.
  const auto rounded = wish.rounds_up ? std::bit_ceil(descriptors) : descriptors;
  const bool power_of_two = limits.power_of_two_descriptors;
  plan.rx_descriptors = fit_descriptors(rounded, info.rx_desc_lim, power_of_two);
  plan.tx_descriptors =
      fit_descriptors(power_of_two ? rounded : descriptors, transmit_limits(info), power_of_two);
  plan.longest_frame = used_part(wish.buffer_bytes, limits);
  return plan;
}

std::optional<std::uint16_t> find_port(std::string_view device,
                                       const std::vector<NamedPort>& ports) noexcept {
  auto found = std::ranges::find(ports, device, &NamedPort::port);
  if (found == ports.end()) found = std::ranges::find(ports, device, &NamedPort::device);
  if (found == ports.end()) return std::nullopt;
  return found->id;
}

}  // namespace sluice::dataplane
