// Preloaded into a DPDK program, this library turns the PCI address 0000:b1:0N.0 into a NIC that
// carries traffic, through an AF_PACKET device on the interface nicN. The NIC reports and rejects
// what its row of drivers.tsv says. nic.sh creates it, with these files in /run/nics/N:
//   profile      the number of queues that carry traffic, and the row
//   fails        while this file exists, the NIC fails to start with EIO
//   broken       while this file exists, the NIC cannot even be configured
//   fails-once   the next start fails, and removes the file
//   one-queue    if this file exists at the probe, all frames arrive in the first receive queue
//   transmitter  limits what the NIC sends; see simulated_transmitter.hpp
//   mtu, rss-key, receive, link   written by this library, to show the NIC's state
#define ALLOW_EXPERIMENTAL_API
#include <dlfcn.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <rte_dev.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <bit>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "simulated_transmitter.hpp"

#define REAL(function) reinterpret_cast<decltype(&(function))>(::dlsym(RTLD_NEXT, #function))

namespace {

constexpr std::string_view kSlot = "0000:b1:0";
constexpr std::string_view kBacking = "net_af_packet_nic";
constexpr std::uint32_t kDefaultFec = 1U << RTE_ETH_FEC_RS;

struct Nic {
  char number = 0;
  std::string driver, properties;
  std::uint16_t queues = 0, min_mtu = 0, max_mtu = 0, key_bytes = 0;
  rte_eth_desc_lim ring{};
  std::atomic<bool> runs{false}, has_link{false}, has_vector{true};
  std::atomic<std::uint32_t> fec{kDefaultFec};
  std::atomic<rte_eth_fc_mode> pause{RTE_ETH_FC_NONE};
  sluice::testing::SimulatedTransmitter transmitter;

  bool has(const std::string& property) const {
    return ("," + properties + ",").contains("," + property + ",");
  }
  int support(const std::string& property) const { return has(property) ? 0 : -ENOTSUP; }
  std::string file(const char* name) const {
    return std::string("/run/nics/") + number + "/" + name;
  }
  void show(const char* name, const auto& value) const {
    std::ofstream(file(name)) << value << '\n';
  }
  bool accepts_ring(std::uint16_t size) const {
    return size >= ring.nb_min && size <= ring.nb_max && size % ring.nb_align == 0 &&
           (std::has_single_bit(size) || !has("pow2-rings"));
  }
  int set_mtu(std::uint32_t mtu) const {
    if (mtu < min_mtu || mtu > max_mtu) return -EINVAL;
    if (runs && !has("live-mtu")) return -EBUSY;
    show("mtu", mtu);
    return 0;
  }
  int switch_link(bool on) {
    if (!has("link")) return -ENOTSUP;
    if (has("loses-fec")) fec = kDefaultFec;
    has_link = on;
    show("link", on ? "on" : "off");
    return 0;
  }
};
std::array<Nic, 10> nics;

// Returns null for other ports.
Nic* nic_of(std::uint16_t port) {
  std::array<char, RTE_ETH_NAME_MAX_LEN> name{};
  REAL(rte_eth_dev_get_name_by_port)(port, name.data());
  if (!std::string_view(name.data()).starts_with(kBacking)) return nullptr;
  return &nics.at(static_cast<std::size_t>(name[kBacking.size()] - '0'));
}

std::string backing_name(std::string_view address) {
  return std::string(kBacking) + address[kSlot.size()];
}

// Reads the NIC's profile, and returns the text of its AF_PACKET device.
std::string probe(std::string_view address) {
  Nic& nic = nics.at(static_cast<std::size_t>(address[kSlot.size()] - '0'));
  nic.number = address[kSlot.size()];
  nic.fec = kDefaultFec;
  nic.pause = RTE_ETH_FC_NONE;
  std::string pairs, unused;
  std::ifstream(nic.file("profile")) >> pairs >> unused >> nic.driver >> unused >> unused >>
      unused >> nic.queues >> nic.min_mtu >> nic.max_mtu >> nic.ring.nb_min >> nic.ring.nb_max >>
      nic.ring.nb_align >> nic.key_bytes >> nic.properties;
  return backing_name(address) + ",iface=nic" + nic.number + ",qpairs=" + pairs;
}

}  // namespace

// Defines `nic`, or passes the call on to DPDK if the port is not simulated.
#define NIC_OR_REAL(function, ...) \
  Nic* nic = nic_of(port);         \
  if (nic == nullptr) return REAL(function)(__VA_ARGS__)

extern "C" {

// Linux spreads frames over all queues of an AF_PACKET device, even those that a port does not
// configure. A fanout by a BPF program uses only the first socket as long as it has no program.
int setsockopt(int socket, int level, int name, const void* value, socklen_t size) noexcept {
  sockaddr_ll address{};
  socklen_t length = sizeof(address);
  std::array<char, IF_NAMESIZE> interface{};
  if (level != SOL_PACKET || name != PACKET_FANOUT ||
      ::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &length) != 0 ||
      ::if_indextoname(static_cast<unsigned>(address.sll_ifindex), interface.data()) == nullptr ||
      !std::string_view(interface.data()).starts_with("nic") ||
      ::access(nics.at(static_cast<std::size_t>(interface[3] - '0')).file("one-queue").c_str(),
               F_OK) != 0)
    return REAL(setsockopt)(socket, level, name, value, size);
  const int first_only = (*static_cast<const int*>(value) & 0xffff) | PACKET_FANOUT_CBPF << 16;
  return REAL(setsockopt)(socket, level, name, &first_only, sizeof(first_only));
}

int rte_eal_init(int count, char** given) {
  constexpr std::string_view kAllow = "--allow=";
  static std::deque<std::string> texts;
  static std::vector<char*> words;
  for (int i = 0; i < count; ++i) {
    const std::string_view word = given[i];
    if (!word.starts_with(kAllow)) {
      words.push_back(given[i]);
    } else if (const auto address = word.substr(kAllow.size()); address.starts_with(kSlot)) {
      words.push_back(texts.emplace_back("--vdev=" + probe(address)).data());
    }
  }
  // This allow list matches no device.
  words.push_back(texts.emplace_back("--allow=ffff:ff:1f.7").data());
  words.push_back(nullptr);
  return REAL(rte_eal_init)(static_cast<int>(words.size() - 1), words.data());
}

int rte_dev_probe(const char* text) {
  return REAL(rte_dev_probe)(std::string_view(text).starts_with(kSlot) ? probe(text).c_str()
                                                                       : text);
}

int rte_eal_hotplug_remove(const char* bus, const char* name) {
  if (!std::string_view(name).starts_with(kSlot)) return REAL(rte_eal_hotplug_remove)(bus, name);
  return REAL(rte_eal_hotplug_remove)("vdev", backing_name(name).c_str());
}

int rte_eth_dev_get_name_by_port(std::uint16_t port, char* name) {
  NIC_OR_REAL(rte_eth_dev_get_name_by_port, port, name);
  std::snprintf(name, RTE_ETH_NAME_MAX_LEN, "%s%c.0", std::string(kSlot).c_str(), nic->number);
  return 0;
}

int rte_eth_dev_info_get(std::uint16_t port, rte_eth_dev_info* info) {
  NIC_OR_REAL(rte_eth_dev_info_get, port, info);
  const int code = REAL(rte_eth_dev_info_get)(port, info);
  info->driver_name = nic->driver.c_str();
  info->if_index = 0;
  info->max_rx_queues = info->max_tx_queues = nic->queues;
  info->min_mtu = nic->min_mtu;
  info->max_mtu = nic->max_mtu;
  info->max_rx_pktlen = nic->max_mtu + 18U;
  info->rx_desc_lim = info->tx_desc_lim = nic->ring;
  info->hash_key_size = static_cast<std::uint8_t>(nic->key_bytes);
  info->flow_type_rss_offloads = RTE_ETH_RSS_NONFRAG_IPV4_UDP | RTE_ETH_RSS_NONFRAG_IPV6_UDP;
  info->reta_size = RTE_ETH_RSS_RETA_SIZE_128;
  return code;
}

int rte_eth_macaddr_get(std::uint16_t port, rte_ether_addr* mac) {
  NIC_OR_REAL(rte_eth_macaddr_get, port, mac);
  *mac = {{2, 0xb1, 0, 0, 0, static_cast<std::uint8_t>(nic->number - '0')}};
  return 0;
}

int rte_eth_dev_configure(std::uint16_t port, std::uint16_t rx, std::uint16_t tx,
                          const rte_eth_conf* conf) {
  NIC_OR_REAL(rte_eth_dev_configure, port, rx, tx, conf);
  if (::access(nic->file("broken").c_str(), F_OK) == 0) return -EIO;
  rte_eth_dev_info backing{};
  if (REAL(rte_eth_dev_info_get)(port, &backing) != 0) return -ENODEV;
  if (rx > backing.max_rx_queues || tx > backing.max_tx_queues) return -EINVAL;
  const rte_eth_rss_conf& rss = conf->rx_adv_conf.rss_conf;
  if (rss.rss_key != nullptr && rss.rss_key_len != nic->key_bytes) return -EINVAL;
  nic->show("rss-key", rss.rss_key != nullptr && !nic->has("own-key") ? "given" : "default");
  if (const int code = nic->set_mtu(conf->rxmode.mtu); code != 0) return code;
  const rte_eth_conf plain{};
  return REAL(rte_eth_dev_configure)(port, rx, tx, &plain);
}

int rte_eth_rx_queue_setup(std::uint16_t port, std::uint16_t queue, std::uint16_t size,
                           unsigned node, const rte_eth_rxconf* conf, rte_mempool* pool) {
  if (Nic* nic = nic_of(port)) {
    if (!nic->accepts_ring(size)) return -EINVAL;
    nic->has_vector = std::has_single_bit(size) || !nic->has("pow2-vector");
    nic->show("receive", nic->has_vector ? "vector" : "scalar");
  }
  return REAL(rte_eth_rx_queue_setup)(port, queue, size, node, conf, pool);
}

int rte_eth_tx_queue_setup(std::uint16_t port, std::uint16_t queue, std::uint16_t size,
                           unsigned node, const rte_eth_txconf* conf) {
  if (const Nic* nic = nic_of(port); nic != nullptr && !nic->accepts_ring(size)) return -EINVAL;
  return REAL(rte_eth_tx_queue_setup)(port, queue, size, node, conf);
}

int rte_eth_dev_start(std::uint16_t port) {
  NIC_OR_REAL(rte_eth_dev_start, port);
  if (::access(nic->file("fails").c_str(), F_OK) == 0 ||
      ::unlink(nic->file("fails-once").c_str()) == 0)
    return -EIO;
  nic->runs = nic->has_link = true;
  nic->show("link", "on");
  rte_eth_dev_info info{};
  if (REAL(rte_eth_dev_info_get)(port, &info) != 0) return -ENODEV;
  nic->transmitter.start(port, info.nb_tx_queues, nic->file("transmitter"));
  return REAL(rte_eth_dev_start)(port);
}

// A NIC that has been paused reports only the number of pause frames.
int rte_eth_xstats_get_names(std::uint16_t port, rte_eth_xstat_name* names, unsigned size) {
  Nic* nic = nic_of(port);
  if (nic == nullptr || nic->transmitter.pauses() == 0)
    return REAL(rte_eth_xstats_get_names)(port, names, size);
  if (size != 0) names[0] = {"rx_xoff_packets"};
  return 1;
}

int rte_eth_xstats_get(std::uint16_t port, rte_eth_xstat* values, unsigned size) {
  Nic* nic = nic_of(port);
  const std::uint64_t pauses = nic == nullptr ? 0 : nic->transmitter.pauses();
  if (pauses == 0) return REAL(rte_eth_xstats_get)(port, values, size);
  if (size != 0) values[0] = {0, pauses};
  return 1;
}

int rte_eth_dev_stop(std::uint16_t port) {
  if (Nic* nic = nic_of(port)) {
    nic->runs = false;
    nic->transmitter.stop(port);
  }
  return REAL(rte_eth_dev_stop)(port);
}

int rte_eth_dev_set_mtu(std::uint16_t port, std::uint16_t mtu) {
  NIC_OR_REAL(rte_eth_dev_set_mtu, port, mtu);
  return nic->set_mtu(mtu);
}

int rte_eth_dev_set_link_up(std::uint16_t port) {
  NIC_OR_REAL(rte_eth_dev_set_link_up, port);
  return nic->switch_link(true);
}

int rte_eth_dev_set_link_down(std::uint16_t port) {
  NIC_OR_REAL(rte_eth_dev_set_link_down, port);
  return nic->switch_link(false);
}

int rte_eth_link_get_nowait(std::uint16_t port, rte_eth_link* link) {
  const int code = REAL(rte_eth_link_get_nowait)(port, link);
  if (const Nic* nic = nic_of(port); nic != nullptr && !nic->has_link)
    link->link_status = RTE_ETH_LINK_DOWN;
  return code;
}

int rte_eth_fec_get(std::uint16_t port, std::uint32_t* mode) {
  NIC_OR_REAL(rte_eth_fec_get, port, mode);
  *mode = nic->fec;
  return nic->support("fec");
}

int rte_eth_fec_set(std::uint16_t port, std::uint32_t mode) {
  NIC_OR_REAL(rte_eth_fec_set, port, mode);
  if (nic->has("fec") && mode == 1U << RTE_ETH_FEC_NOFEC) return -EINVAL;
  nic->fec = mode;
  return nic->support("fec");
}

int rte_eth_dev_flow_ctrl_get(std::uint16_t port, rte_eth_fc_conf* control) {
  NIC_OR_REAL(rte_eth_dev_flow_ctrl_get, port, control);
  control->mode = nic->pause;
  return nic->support("pause");
}

int rte_eth_dev_flow_ctrl_set(std::uint16_t port, rte_eth_fc_conf* control) {
  NIC_OR_REAL(rte_eth_dev_flow_ctrl_set, port, control);
  nic->pause = control->mode;
  return nic->support("pause");
}

int rte_eth_allmulticast_enable(std::uint16_t port) {
  NIC_OR_REAL(rte_eth_allmulticast_enable, port);
  return nic->support("multicast");
}

int rte_eth_promiscuous_enable(std::uint16_t port) {
  NIC_OR_REAL(rte_eth_promiscuous_enable, port);
  return nic->support("multicast");
}

int rte_eth_dev_set_mc_addr_list(std::uint16_t port, rte_ether_addr* groups, std::uint32_t count) {
  NIC_OR_REAL(rte_eth_dev_set_mc_addr_list, port, groups, count);
  return nic->support("groups");
}

int rte_eth_rx_burst_mode_get(std::uint16_t port, std::uint16_t queue, rte_eth_burst_mode* mode) {
  NIC_OR_REAL(rte_eth_rx_burst_mode_get, port, queue, mode);
  std::snprintf(mode->info, sizeof mode->info, "%s", nic->has_vector ? "Vector SSE" : "Scalar");
  return nic->support("burst-mode");
}

}  // extern "C"
