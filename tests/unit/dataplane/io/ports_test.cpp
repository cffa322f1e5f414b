// Ports on a card that does not exist: the functions of DPDK through which the dataplane configures
// a card are defined here, so those of DPDK's library are not used.
#include "dataplane/io/ports.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <rte_ethdev.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "config/os/device.hpp"
#include "tests/support/captured_log.hpp"
#include "tests/support/eal.hpp"

namespace {

constexpr std::string_view kCard = "0000:99:00.0";
constexpr std::string_view kShared = "net_tap0";  // two processes can use it at a time

struct Card {
  std::string_view name = kCard;
  const char* driver = "net_ena";
  std::string_view keys = "";           // of its port in the configuration
  std::array<int, 2> wakes = {-1, -1};  // the descriptors of its queues' interrupts
  bool switches = true;                 // it can switch them
  int vlan = 0;                         // that it has asked for while it runs
  rte_eth_dev_cb_fn on_reset = nullptr;
  void* reset_context = nullptr;
  // Where the driver says that it has no receive interrupts, like ENA at the start.
  enum class Refuses : std::uint8_t { kNever, kConfigure, kStart } refuses = Refuses::kNever;
  bool broken = false;      // has no receive queues
  bool trusted = true;      // accepts all multicast frames, or all frames
  std::size_t groups = 0;   // that it accepts otherwise
  bool interrupts = false;  // as configured
  bool started = false;
  bool closed = false;
  bool starts_at_fixed_speed = true;
  std::uint32_t speeds = 0;  // as configured
  rte_eth_fc_mode pause = RTE_ETH_FC_FULL;
  std::size_t workers = 1;
  std::uint16_t granted = 8;  // it reports 8 queues, but rejects more than this
  Refuses refuses_queues = Refuses::kConfigure;
  int queue_error = -EPERM;
  std::uint16_t queues = 0;  // as configured

  int check(Refuses now) const {
    if (queues > granted && refuses_queues == now) return queue_error;
    return interrupts && refuses == now ? -EINVAL : 0;
  }
} card;
std::atomic<bool> link_is_on{true};

}  // namespace

extern "C" {

int rte_eth_dev_is_valid_port(std::uint16_t port) {
  return port == 0 ? 1 : 0;
}
int rte_eth_dev_get_name_by_port(std::uint16_t, char* name) {
  *std::ranges::copy(card.name, name).out = 0;
  return 0;
}
int rte_eth_dev_info_get(std::uint16_t, rte_eth_dev_info* info) {
  *info = {};
  info->driver_name = card.driver;
  info->rx_offload_capa = RTE_ETH_RX_OFFLOAD_VLAN_FILTER;
  info->min_mtu = 68;
  info->speed_capa = RTE_ETH_LINK_SPEED_25G | RTE_ETH_LINK_SPEED_100G;
  info->max_mtu = 9216;
  info->max_rx_queues = info->max_tx_queues = 8;
  info->rx_desc_lim = info->tx_desc_lim = {.nb_max = 1024, .nb_min = 128, .nb_align = 1};
  return 0;
}
int rte_eth_dev_socket_id(std::uint16_t) {
  return 0;
}
int rte_eth_dev_configure(std::uint16_t, std::uint16_t rx, std::uint16_t tx,
                          const rte_eth_conf* conf) {
  card.queues = std::max(rx, tx);
  card.interrupts = conf->intr_conf.rxq != 0;
  card.speeds = conf->link_speeds;
  return card.check(Card::Refuses::kConfigure);
}
int rte_eth_rx_queue_setup(std::uint16_t, std::uint16_t, std::uint16_t, unsigned,
                           const rte_eth_rxconf*, rte_mempool*) {
  return card.broken ? -ENOMEM : 0;
}
int rte_eth_tx_queue_setup(std::uint16_t, std::uint16_t, std::uint16_t, unsigned,
                           const rte_eth_txconf*) {
  return 0;
}
int rte_eth_dev_set_mtu(std::uint16_t, std::uint16_t) {
  return 0;
}
int rte_eth_dev_start(std::uint16_t) {
  if (card.speeds != 0 && !card.starts_at_fixed_speed) return -EINVAL;
  const int code = card.check(Card::Refuses::kStart);
  card.started = code == 0;
  return code;
}
int rte_eth_dev_stop(std::uint16_t) {
  card.started = false;
  return 0;
}
int rte_eth_dev_close(std::uint16_t) {
  card.closed = true;
  return 0;
}
int rte_eth_macaddr_get(std::uint16_t, rte_ether_addr* address) {
  *address = {{0x02, 0, 0, 0, 0, 1}};
  return 0;
}
int rte_eth_promiscuous_disable(std::uint16_t) {
  return 0;
}
int rte_eth_promiscuous_enable(std::uint16_t) {
  return card.trusted ? 0 : -EPERM;
}
int rte_eth_allmulticast_enable(std::uint16_t) {
  return card.trusted ? 0 : -EPERM;
}
int rte_eth_dev_set_mc_addr_list(std::uint16_t, rte_ether_addr*, std::uint32_t groups) {
  card.groups = groups;
  return 0;
}
int rte_eth_dev_rx_intr_ctl_q_get_fd(std::uint16_t, std::uint16_t queue) {
  return card.wakes.at(queue);
}
int rte_eth_dev_rx_intr_disable(std::uint16_t, std::uint16_t) {
  return card.switches ? 0 : -ENOTSUP;
}
int rte_eth_dev_vlan_filter(std::uint16_t, std::uint16_t vlan, int on) {
  if (card.started && on != 0) card.vlan = vlan;
  return card.trusted ? 0 : -EPERM;
}
int rte_eth_dev_callback_register(std::uint16_t, rte_eth_event_type event,
                                  rte_eth_dev_cb_fn function, void* context) {
  if (event != RTE_ETH_EVENT_INTR_RESET) return 0;
  card.on_reset = function;
  card.reset_context = context;
  return 0;
}
int rte_eth_dev_callback_unregister(std::uint16_t, rte_eth_event_type event, rte_eth_dev_cb_fn,
                                    void*) {
  if (event == RTE_ETH_EVENT_INTR_RESET && !card.closed) card.on_reset = nullptr;
  return 0;
}
int rte_eth_stats_get(std::uint16_t, rte_eth_stats* stats) {
  *stats = {};
  stats->imissed = 1;
  stats->ierrors = 20;
  stats->rx_nombuf = 64'000;
  return 0;
}
int rte_eth_xstats_get_names(std::uint16_t, rte_eth_xstat_name* names, unsigned) {
  if (names == nullptr) return 4;
  std::ranges::copy(
      std::array<rte_eth_xstat_name, 4>{
          {{"rx_errors"}, {"rx_q0_packets"}, {"rx_q0_errors"}, {"rx_q1_errors"}}},
      names);
  return 4;
}
int rte_eth_xstats_get(std::uint16_t, rte_eth_xstat* values, unsigned) {
  std::ranges::copy(std::array<rte_eth_xstat, 4>{{{0, 20}, {1, 99'999}, {2, 300}, {3, 4000}}},
                    values);
  return 4;
}
int rte_eth_link_get_nowait(std::uint16_t, rte_eth_link* link) {
  link->link_status = link_is_on ? RTE_ETH_LINK_UP : RTE_ETH_LINK_DOWN;
  return 0;
}
int rte_eth_dev_fw_version_get(std::uint16_t, char*, std::size_t) {
  return -ENOTSUP;
}
int rte_eth_rx_burst_mode_get(std::uint16_t, std::uint16_t, rte_eth_burst_mode*) {
  return -ENOTSUP;
}
int rte_eth_tx_burst_mode_get(std::uint16_t, std::uint16_t, rte_eth_burst_mode*) {
  return -ENOTSUP;
}
int rte_eth_fec_get(std::uint16_t, std::uint32_t*) {
  return -ENOTSUP;
}
int rte_eth_dev_get_module_info(std::uint16_t, rte_eth_dev_module_info*) {
  return -ENOTSUP;
}
int rte_eth_dev_flow_ctrl_get(std::uint16_t, rte_eth_fc_conf* control) {
  control->mode = card.pause;
  return 0;
}
int rte_eth_dev_flow_ctrl_set(std::uint16_t, rte_eth_fc_conf* control) {
  card.pause = control->mode;
  return 0;
}
int rte_eth_dev_set_link_down(std::uint16_t) {
  link_is_on = false;
  return 0;
}
int rte_eth_dev_set_link_up(std::uint16_t) {
  link_is_on = true;
  return 0;
}

}  // extern "C"

namespace sluice::dataplane {
namespace {

// Calls `then` with the result of Ports::create() for a router that has only the card, or only a
// device that another process uses, too.
void create(const Card& wanted, bool shares_devices,
            const std::function<void(Result<std::unique_ptr<Ports>>)>& then) {
  testing::start_eal();
  card = wanted;
  link_is_on = true;
  if (shares_devices) card.name = kShared;
  const auto config = config::parse(
      "router: {name: test}\n"
      "dataplane: {workers: [1]}\n"
      "ports: [{name: one, device: '" +
          std::string(card.name) + "'" + std::string(card.keys) + "}]\n",
      "test.yaml");
  EXPECT_TRUE(config) << config.error().message();
  const auto pools = Mempools::create({.nodes = {0}, .mbufs = 64, .cache = 0, .data_room = 2304});
  EXPECT_TRUE(pools) << pools.error().message();
  const auto status = std::make_unique<link::StatusRegion>();
  const auto nics = std::make_unique<link::NicRegion>();
  then(Ports::create({.config = &*config,
                      .worker_nodes = std::vector<int>(card.workers),
                      .rx_interrupts = true,
                      .shares_devices = shares_devices},
                     *pools, *status, *nics));
}

void start(const Card& wanted, const std::function<void(OpenPort&)>& then) {
  create(wanted, false, [&](auto ports) {
    ASSERT_TRUE(ports) << ports.error().message();
    const auto ok = (*ports)->start();
    EXPECT_TRUE(ok) << ok.error().message();
    EXPECT_TRUE(card.started);
    then(*(*ports)->at(0));
  });
}

// Waits for the thread of a device.
bool eventually(const std::function<bool()>& holds) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (!holds() && std::chrono::steady_clock::now() < deadline)
    std::this_thread::yield();
  return holds();
}

bool starts_with_interrupts(Card::Refuses refuses) {
  bool interrupts = false;
  start({.refuses = refuses}, [&](OpenPort&) { interrupts = card.interrupts; });
  return interrupts;
}

TEST(Ports, ACardWithoutInterruptsIsPolled) {
  EXPECT_TRUE(starts_with_interrupts(Card::Refuses::kNever));
  EXPECT_FALSE(starts_with_interrupts(Card::Refuses::kConfigure));
  EXPECT_FALSE(starts_with_interrupts(Card::Refuses::kStart));
}

TEST(Ports, ADeviceThatRejectsItsQueuesGetsFewerAndKeepsItsInterrupts) {
  for (const auto when : {Card::Refuses::kConfigure, Card::Refuses::kStart}) {
    const testing::CapturedLog log;
    start({.workers = 7, .granted = 2, .refuses_queues = when}, [](OpenPort& port) {
      EXPECT_EQ(port.plan.queues.tx_queues, 2);
      EXPECT_TRUE(card.interrupts);
    });
    EXPECT_TRUE(log.has("event=port_queues_reduced port=one queues=2 workers=7")) << log.text();
  }
}

TEST(Ports, PublishesTheKernelSenderOfTheCurrentPlan) {
  create({.workers = 4}, false, [](auto made) {
    Ports& ports = **made;
    ports.at(0)->plan.queues.kernel_sender = 3;
    ASSERT_TRUE(ports.start());
    EXPECT_EQ(ports.table().kernel_sender[0], 3);
  });
}

TEST(Ports, ATransientErrorDoesNotReduceTheQueues) {
  create({.workers = 7, .granted = 2, .queue_error = -ETIMEDOUT}, false,
         [](auto ports) { EXPECT_FALSE(ports); });
}

TEST(Ports, ConfiguredReceiveQueuesAreNeverReduced) {
  create({.keys = ", rx-queues: 3", .workers = 7, .granted = 2}, false, [](auto ports) {
    ASSERT_FALSE(ports);
    EXPECT_TRUE(
        ports.error().message().contains("3 receive queues (lower or remove ports[].rx-queues)"));
  });
}

TEST(Ports, TheLogSaysWhetherWorkersWaitForInterrupts) {
  const UniqueFd first(::eventfd(0, EFD_CLOEXEC));
  const UniqueFd second(::eventfd(0, EFD_CLOEXEC));
  // Like /dev/uio0 or the event channel of mlx5, a character device.
  const UniqueFd other(::open("/dev/zero", O_RDONLY | O_CLOEXEC));
  const auto waits = [](Card wanted) {
    const testing::CapturedLog log;
    wanted.keys = ", rx-queues: 2";
    bool found = false;
    start(wanted, [&](OpenPort& port) {
      found = port.interrupts.of(0).fd >= 0;
      EXPECT_EQ(port.interrupts.of(1).fd, found ? card.wakes[1] : -1);
      EXPECT_EQ(port.interrupts.of(0).switching != nullptr, found);
      EXPECT_EQ(port.interrupts.of(0).switching, port.interrupts.of(1).switching);
    });
    EXPECT_TRUE(log.has(found ? "interrupts=yes" : "interrupts=no")) << log.text();
    return found;
  };
  EXPECT_TRUE(waits({.wakes = {first.get(), second.get()}}));
  EXPECT_FALSE(waits({.wakes = {first.get(), other.get()}})) << "mlx5";
  EXPECT_FALSE(waits({.wakes = {first.get(), first.get()}})) << "one for all queues";
  EXPECT_FALSE(waits({.wakes = {first.get(), second.get()}, .switches = false})) << "igbvf";
}

TEST(Ports, AVirtualFunctionAsksForItsVlan) {
  start({.driver = "net_ixgbe_vf", .keys = ", vlan: 100"},
        [](OpenPort&) { EXPECT_EQ(card.vlan, 100); });
  start({.driver = "net_ixgbe", .keys = ", vlan: 100"}, [](OpenPort&) { EXPECT_EQ(card.vlan, 0); });
  const testing::CapturedLog log;
  start({.driver = "net_iavf", .keys = ", vlan: 100", .trusted = false},
        [&](OpenPort&) { EXPECT_TRUE(log.has("event=vlan_refused")); });
}

TEST(Ports, AResetIsNoticed) {
  start({}, [](OpenPort& port) {
    EXPECT_EQ(port.why_dead(), nullptr);
    card.on_reset(0, RTE_ETH_EVENT_INTR_RESET, card.reset_context, nullptr);
    EXPECT_STREQ(port.why_dead(), "it was reset");
  });
  EXPECT_EQ(card.on_reset, nullptr) << "DPDK would keep it for the next device";
}

TEST(Ports, ALinkThatReturnsCountsAsAResetButEnablingThePortDoesNot) {
  create({.driver = "net_e1000_igb_vf"}, false, [](auto made) {
    Ports& ports = **made;
    ASSERT_TRUE(ports.start());
    OpenPort& port = *ports.at(0);
    for (const bool enabled : {true, false, true}) {
      port.wanted.enabled = enabled;
      ports.poll_links();
      EXPECT_EQ(ports.is_up(0), enabled);
    }
    EXPECT_EQ(port.why_dead(), nullptr);
    for (const bool up : {false, true}) {
      link_is_on = up;
      ASSERT_TRUE(eventually([&] { return port.poll_link().up == up; }));
    }
    EXPECT_STREQ(port.why_dead(), "it was reset");
  });
}

TEST(Ports, MissedAreFramesWhereverTheDriverCountsThem) {
  for (const auto& [driver, frames] : {std::pair{"net_ixgbe", 4321U}, std::pair{"net_ena", 21U}}) {
    start({.driver = driver}, [wanted = frames](OpenPort& port) {
      EXPECT_EQ(port.losses().frames, wanted);
      EXPECT_EQ(port.losses().damaged, 20U);
      EXPECT_EQ(port.losses().buffers, 64'000U);
    });
  }
}

TEST(Ports, ASpeedIsSetOrThePortStartsWithoutIt) {
  start({.keys = ", speed-mbps: 25000"}, [](OpenPort& port) {
    EXPECT_EQ(card.speeds, RTE_ETH_LINK_SPEED_25G | RTE_ETH_LINK_SPEED_FIXED);
    EXPECT_TRUE(port.check_settings());
  });
  const auto refuses = [](const Card& wanted, std::string_view text) {
    start(wanted, [&](OpenPort& port) {
      EXPECT_EQ(card.speeds, 0U);
      const auto ok = port.check_settings();
      ASSERT_FALSE(ok);
      EXPECT_TRUE(ok.error().message().contains(text)) << ok.error().message();
    });
  };
  refuses({.keys = ", speed-mbps: 40000"}, "'speed-mbps: 40000', only 25000, 100000");
  refuses({.driver = "mlx5_pci", .keys = ", speed-mbps: 25000"}, "mlx5_pci does not support");
  refuses({.keys = ", speed-mbps: 25000", .starts_at_fixed_speed = false}, "net_ena rejects");
}

TEST(Ports, ARejectedSpeedCostsNoQueuesAndRejectedQueuesCostNoSpeed) {
  start({.keys = ", speed-mbps: 25000", .starts_at_fixed_speed = false, .workers = 8},
        [](OpenPort& port) { EXPECT_EQ(port.plan.queues.tx_queues, 8); });
  start({.keys = ", speed-mbps: 25000", .workers = 8, .granted = 4}, [](OpenPort& port) {
    EXPECT_EQ(port.plan.queues.tx_queues, 4);
    EXPECT_TRUE(port.check_settings());
  });
}

TEST(Ports, RemovingThePauseSettingRestoresTheDriversMode) {
  start({.keys = ", pause: rx"}, [](OpenPort& port) {
    EXPECT_EQ(card.pause, RTE_ETH_FC_RX_PAUSE);
    config::Port next = port.wanted;
    next.pause = config::Pause::kDefault;
    EXPECT_TRUE(port.change(next));
    EXPECT_EQ(port.nic()->reading()->info.details.pause.get(), "on");
  });
}

TEST(Ports, ADisabledNicTurnsItsLinkOff) {
  start({}, [](OpenPort& port) {
    config::Port next = port.wanted;
    for (const bool enabled : {false, true}) {
      next.enabled = enabled;
      ASSERT_TRUE(port.nic()->apply(next));
      EXPECT_TRUE(eventually([&] { return link_is_on == enabled; }));
    }
  });
}

TEST(Ports, AFailedStartClosesNoDeviceThatAnotherProcessUses) {
  const auto fails = [](auto ports) { EXPECT_FALSE(ports); };
  create({.broken = true}, false, fails);
  EXPECT_TRUE(card.closed);
  create({.broken = true}, true, fails);
  EXPECT_FALSE(card.closed);
  create({}, true, [](auto ports) { EXPECT_TRUE(ports); });
  EXPECT_TRUE(card.closed) << "once it has started, it closes its devices";
}

// Linux tells an untrusted one that it gets all multicast frames.
TEST(Ports, AVirtualFunctionAlwaysAsksForItsGroups) {
  start({.driver = "net_iavf"}, [](OpenPort&) { EXPECT_GT(card.groups, 0U); });
  start({.driver = "net_ice"}, [](OpenPort&) { EXPECT_EQ(card.groups, 0U); });
}

TEST(Ports, OthersFindAnAddressThatIsAddedLater) {
  start({.trusted = false}, [](OpenPort& port) {
    const std::size_t before = card.groups;
    EXPECT_GT(before, 0u);
    config::Port next = port.wanted;
    IpAddress address;
    address.bytes = {0xfd, 0x77, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3};
    next.addresses.push_back({address, 64});
    EXPECT_TRUE(port.change(next));
    EXPECT_EQ(card.groups, before + 1);
  });
}

TEST(Ports, MemifHasAQueueLimitThatItsDriverDoesNotSee) {
  const auto device = config::parse_device("net_memif0,id=1,queues=2,role=server");
  ASSERT_TRUE(device);
  EXPECT_EQ(device->max_queues, 2);
  EXPECT_EQ(device->arguments, "id=1,role=server");
  EXPECT_EQ(config::parse_device("net_memif0,queues=1")->arguments, "");
  EXPECT_EQ(config::parse_device("net_vhost0,queues=2")->arguments, "queues=2");
  for (const std::string bad : {"", "0", "256", "-1", "2x"})
    EXPECT_FALSE(config::parse_device("net_memif0,queues=" + bad)) << bad;
}

}  // namespace
}  // namespace sluice::dataplane
