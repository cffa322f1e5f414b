// Preloaded into a generator and a dataplane, this library turns their virtual links into a test
// bench. The generator opens 0000:b1:00.N as a virtual function that is connected to the vhost
// socket /run/bench/N.sock. It uses only its own MAC address, and has no link while /run/bench/down
// exists. If /run/bench/fails-once exists, the next start fails and removes that file.
//
// A program loses every 50th message that it receives while /run/bench/SIDE-HOW exists. SIDE is
// "router" or "generator". HOW is "cable" for a silent loss, or "nic" for one that the NIC counts.
// With "unsent", its NIC instead fails to transmit every 50th message, and counts that.
#include <dlfcn.h>
#include <rte_ethdev.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#define REAL(function) reinterpret_cast<decltype(&(function))>(::dlsym(RTLD_NEXT, #function))

namespace {

struct Device {
  rte_ether_addr mac{};
  std::uint64_t messages = 0;
  std::atomic<std::uint64_t> missed{0};
  std::uint64_t transmitted = 0;
  std::atomic<std::uint64_t> unsent{0};
};
std::array<Device, RTE_MAX_ETHPORTS> devices;
bool is_generator = false;

// Workers call this, and the development build aborts if they allocate memory.
bool is_set(const char* name) {
  std::array<char, 64> path{};
  std::snprintf(path.data(), path.size(), "/run/bench/%s", name);
  return ::access(path.data(), F_OK) == 0;
}

bool is_lost(Device& device, const rte_mbuf* frame) {
  const auto* header = rte_pktmbuf_mtod(frame, const rte_ether_hdr*);
  const rte_ether_addr* to = &header->dst_addr;
  if (is_generator && !rte_is_broadcast_ether_addr(to) && !rte_is_same_ether_addr(to, &device.mac))
    return true;
  const bool is_spoofed = !is_generator && header->src_addr.addr_bytes[1] != 0xb1;
  if (is_spoofed) return true;
  if (header->ether_type != RTE_BE16(RTE_ETHER_TYPE_IPV4) || ++device.messages % 50 != 0)
    return false;
  if (!is_set(is_generator ? "generator-nic" : "router-nic"))
    return is_set(is_generator ? "generator-cable" : "router-cable");
  ++device.missed;
  return true;
}

std::uint16_t filter(std::uint16_t port, std::uint16_t /*queue*/, rte_mbuf** frames,
                     std::uint16_t n, std::uint16_t /*most*/, void* /*context*/) {
  std::uint16_t kept = 0;
  for (std::uint16_t i = 0; i < n; ++i) {
    if (is_lost(devices.at(port), frames[i])) {
      REAL(rte_pktmbuf_free_bulk)(&frames[i], 1);
    } else {
      frames[kept++] = frames[i];
    }
  }
  return kept;
}

// A callback cannot report a frame as sent, so this one makes the peer's filter discard it.
std::uint16_t spoil(std::uint16_t port, std::uint16_t /*queue*/, rte_mbuf** frames, std::uint16_t n,
                    void* /*context*/) {
  Device& device = devices.at(port);
  for (std::uint16_t i = 0; i < n; ++i) {
    auto* header = rte_pktmbuf_mtod(frames[i], rte_ether_hdr*);
    if (header->ether_type != RTE_BE16(RTE_ETHER_TYPE_IPV4) || ++device.transmitted % 50 != 0 ||
        !is_set(is_generator ? "generator-unsent" : "router-unsent"))
      continue;
    header->src_addr = {};
    header->dst_addr = {};
    ++device.unsent;
  }
  return n;
}

}  // namespace

int rte_eal_init(int count, char** given) {
  static std::vector<std::string> words;
  static std::vector<char*> arguments;
  for (int i = 0; i < count; ++i) {
    const std::string_view word = given[i];
    if (word.starts_with("--allow=0000:b1:00.")) {
      is_generator = true;
      words.push_back(std::string("--vdev=net_virtio_user") + word.back() + ",path=/run/bench/" +
                      word.back() + ".sock,queue_size=1024,mac=02:b1:00:00:00:0" + word.back());
    } else if (is_generator && word == "--in-memory") {
      words.insert(words.end(), {"--no-pci", "--no-huge", "--no-shconf", "-m3072"});
    } else if (!is_generator || word != "--single-file-segments") {
      words.emplace_back(word);
    }
  }
  arguments.reserve(words.size());
  for (std::string& word : words)
    arguments.push_back(word.data());
  const int size = static_cast<int>(arguments.size());
  const int parsed = REAL(rte_eal_init)(size, arguments.data());
  return parsed < 0 ? parsed : parsed - (size - count);
}

int rte_eth_dev_get_port_by_name(const char* name, std::uint16_t* port) {
  std::string real = name;
  if (real.starts_with("0000:b1:00.")) real = std::string("net_virtio_user") + real.back();
  return REAL(rte_eth_dev_get_port_by_name)(real.c_str(), port);
}

// The router's ports stand for physical NICs, so they hide the name and the counters of net_vhost.
int rte_eth_dev_info_get(std::uint16_t port, rte_eth_dev_info* info) {
  const int code = REAL(rte_eth_dev_info_get)(port, info);
  if (code == 0 && std::string_view(info->driver_name) == "net_vhost")
    info->driver_name = "net_bench";
  return code;
}

int rte_eth_xstats_get_names(std::uint16_t port, rte_eth_xstat_name* names, unsigned size) {
  return is_generator ? REAL(rte_eth_xstats_get_names)(port, names, size) : 0;
}

int rte_eth_dev_start(std::uint16_t port) {
  rte_eth_dev_info info{};
  if (REAL(rte_eth_dev_info_get)(port, &info) != 0) return -ENODEV;
  if (is_generator && ::unlink("/run/bench/fails-once") == 0) return -EIO;
  REAL(rte_eth_macaddr_get)(port, &devices.at(port).mac);
  if (is_generator || std::string_view(info.driver_name) == "net_vhost") {
    REAL(rte_eth_add_rx_callback)(port, 0, filter, nullptr);
    REAL(rte_eth_add_tx_callback)(port, 0, spoil, nullptr);
  }
  return REAL(rte_eth_dev_start)(port);
}

int rte_eth_promiscuous_enable(std::uint16_t port) {
  return is_generator ? -ENOTSUP : REAL(rte_eth_promiscuous_enable)(port);
}

int rte_eth_link_get_nowait(std::uint16_t port, rte_eth_link* link) {
  const int code = REAL(rte_eth_link_get_nowait)(port, link);
  if (is_generator && is_set("down")) *link = {};
  return code;
}

int rte_eth_stats_get(std::uint16_t port, rte_eth_stats* stats) {
  const int code = REAL(rte_eth_stats_get)(port, stats);
  stats->imissed += devices.at(port).missed;
  stats->oerrors = devices.at(port).unsent;
  return code;
}
