// A server in a temporary folder, with a kernel that binds cards and a systemd that starts daemons.
// At first it has 16 GB, eight cores with two threads each on two nodes, and no card. One thread.
#pragma once

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <sys/file.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <set>

#include "controlplane/cli/setup/plan.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli::setup {

inline constexpr const char* kFile = "/etc/sluice/sluice.yaml";

struct FakeCard {
  std::string name;
  std::string driver = "ixgbe";
  int node = 0;
  int speed = 10000;
  std::string group = "own";  // empty: no IOMMU
};

class FakeSystem final : public System {
 public:
  FakeSystem() {
    std::string pattern = testing::TempDir() + "setup-XXXXXX";
    root_ = ::mkdtemp(pattern.data());
    machine_ = config::Machine(root_, [](const config::CoreSet& cores) { return cores; });
    put("/proc/meminfo", "MemTotal:       16000000 kB");
    put("/proc/cmdline", "quiet");
    put("/run/systemd/system/x", "");
    put("/usr/sbin/update-grub", "");
    put("/sys/devices/system/cpu/online", "0-15");
    for (int core = 0; core < 16; ++core) {
      put(fmt::format("/sys/devices/system/cpu/cpu{}/topology/thread_siblings_list", core),
          fmt::format("{},{}", core % 8, core % 8 + 8));
    }
    put("/sys/devices/system/node/node0/cpulist", "0-3,8-11");
    put("/sys/devices/system/node/node1/cpulist", "4-7,12-15");
    put(pages(0), "0");
    put(pages(1), "0");
    put(kUnsafe, "0");
  }
  ~FakeSystem() override { std::filesystem::remove_all(root_); }

  // ---- For tests.

  std::map<std::string, Words> addresses;
  std::string session;
  unsigned dpdk = 2211;
  std::string fails;        // each action that contains this text fails
  int fails_at = -1;        // the action with this number fails
  int interrupted_at = -1;  // the user interrupts the action with this number
  Words actions;            // all that was done, in order

  bool starts_slowly = false;  // If set, a spawned daemon does not get as far as its lock.
  std::set<pid_t> starting;    // These are such daemons that have not been ended.

  static std::string pages(int node) {
    return fmt::format("/sys/devices/system/node/node{}/hugepages/hugepages-2048kB/nr_hugepages",
                       node);
  }
  void put(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << '\n';
  }
  void link(const std::string& path, const std::string& target) const {
    erase(path);
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::filesystem::create_symlink(target, root_ + path);
  }
  void erase(const std::string& path) const { std::filesystem::remove_all(root_ + path); }

  // The cards get the addresses 0000:01:00.0, 0000:02:00.0, and so on.
  void add(const FakeCard& card) {
    const auto address = fmt::format("0000:{:02}:00.0", cards_.size() + 1);
    cards_[address] = card;
    put(folder(address) + "/class", card.driver == "nvme" ? "0x010802" : "0x020000");
    put(folder(address) + "/vendor", "0x8086");
    put(folder(address) + "/device", "0x10fb");
    put(folder(address) + "/numa_node", std::to_string(card.node));
    put(folder(address) + "/driver_override", "");
    if (!card.group.empty()) join(address, card.group == "own" ? address : card.group);
    probe(address);
  }
  void join(const std::string& address, const std::string& group) const {
    link(folder(address) + "/iommu_group", group);
    put("/sys/kernel/iommu_groups/" + group + "/devices/" + address, "");
  }
  void add_interface(const std::string& name) const {
    put("/sys/class/net/" + name + "/type", "1");
    put("/sys/class/net/" + name + "/flags", "0x1003");
    put("/sys/class/net/" + name + "/carrier", "1");
  }
  void default_route_over(const std::string& name) const {
    put("/proc/net/route", "Iface\n" + name + "\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\t0");
  }
  FakeCard& card(int number) { return cards_.at(fmt::format("0000:{:02}:00.0", number)); }
  std::string driver(int number) const {
    return machine_.link_name(fmt::format("/sys/bus/pci/devices/0000:{:02}:00.0/driver", number));
  }
  bool is_running() const { return locks_.size() == 2; }

  void reboot() {
    locks_.clear();
    put(pages(0), "0");
    put(pages(1), "0");
    put(kUnsafe, "0");
    for (const auto& [address, card] : cards_)
      unbind(address);
    for (const auto& [address, card] : cards_) {
      put(folder(address) + "/driver_override", "");
      probe(address);
    }
  }

  // All files and links, except what setup is known to leave behind.
  std::map<std::string, std::string> state(const Words& except = {}) const {
    std::map<std::string, std::string> all;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(root_)) {
      const auto path = entry.path().string().substr(root_.size());
      const auto has_it = [&](const std::string& part) { return path.contains(part); };
      if (has_it("/run/sluice") || has_it(".history") || std::ranges::any_of(except, has_it))
        continue;
      if (entry.is_symlink()) all[path] = machine_.link_name(path);
      if (entry.is_regular_file()) all[path] = machine_.read(path);
    }
    return all;
  }

  // ---- System.

  const config::Machine& machine() const override { return machine_; }
  Words addresses_of(const std::string& interface) const override {
    return addresses.contains(interface) ? addresses.at(interface) : Words();
  }
  std::string session_address() const override { return session; }
  std::uint32_t top_speed_mbit(const std::string&) const override { return 25000; }
  unsigned dpdk_release() const override { return dpdk; }

  Status set(const std::string& path, const std::string& value) override {
    if (auto ok = act(path + " " + value); !ok) return ok;
    if (path.ends_with("/unbind")) {
      EXPECT_TRUE(locks_.empty()) << "a card changes its driver under a running router";
      unbind(value);
    } else if (path.ends_with("/drivers_probe")) {
      probe(value);
    } else {
      put(path, value);
    }
    return {};
  }
  Status switch_on(const std::string& interface) override {
    put("/sys/class/net/" + interface + "/flags", "0x1003");
    return {};
  }
  Result<config::CheckOutput> run(const Words& words, std::chrono::seconds) override {
    const bool only_asks = has(words, "cat") || has(words, "status") || has(words, "--version") ||
                           has(words, "is-active") || has(words, "is-enabled") ||
                           words[0] == "journalctl";
    if (!only_asks && !act(fmt::format("{}", fmt::join(words, " "))))
      return config::CheckOutput{"FAIL  it went wrong\n", 1};
    if (has(words, "status") && !starting.empty()) return config::CheckOutput{"no answer\n", 1};
    if (words[0] != "systemctl") return config::CheckOutput{"", 0};
    if (words[1].starts_with("is-")) {
      const auto wanted = "/etc/systemd/system/multi-user.target.wants/" + words[2] + ".service";
      return config::CheckOutput{"", machine_.exists(wanted) ? 0 : 1};
    }
    for (const auto& unit : Words(words.begin() + 2, words.end())) {
      const auto wanted = "/etc/systemd/system/multi-user.target.wants/" + unit + ".service";
      if (words[1] == "enable") put(wanted, "");
      if (words[1] == "disable") erase(wanted);
      if (words[1] == "start") start(unit);
      if (words[1] == "stop") locks_.erase(pid_of(unit));
    }
    return config::CheckOutput{"", 0};
  }
  Result<pid_t> spawn(const Words& words, const std::string&) override {
    actions.push_back("spawn " + words[0]);
    if (starts_slowly) {
      starting.insert(pid_of(words[0]));
    } else {
      start(words[0]);
    }
    return pid_of(words[0]);
  }
  bool has_ended(pid_t) override { return false; }
  Status end(pid_t daemon) override {
    locks_.erase(daemon);
    starting.erase(daemon);
    return {};
  }
  Status check_interrupt() override {
    if (interrupted_at < 0 || interrupted_at >= std::ssize(actions)) return {};
    interrupted_at = -1;
    return fail(ErrorCode::kUnavailable, "interrupted");
  }

 private:
  static constexpr const char* kUnsafe = "/sys/module/vfio/parameters/enable_unsafe_noiommu_mode";
  static std::string folder(const std::string& address) {
    return "/sys/bus/pci/devices/" + address;
  }
  static pid_t pid_of(const std::string& daemon) { return daemon == "sluice-dataplane" ? 11 : 12; }

  Status act(const std::string& action) {
    actions.push_back(action);
    if (std::ssize(actions) - 1 != fails_at && (fails.empty() || !action.contains(fails)))
      return {};
    return fail(ErrorCode::kUnavailable, "it went wrong");
  }
  void start(const std::string& daemon) {
    const pid_t pid = pid_of(daemon);
    if (locks_.contains(pid)) return;
    const std::string path =
        pid == 11 ? "/run/sluice/dataplane.lock" : "/run/sluice/controlplane.pid";
    put(path, std::to_string(pid));
    locks_[pid] = UniqueFd(::open((root_ + path).c_str(), O_RDONLY | O_CLOEXEC));
    ::flock(locks_[pid].get(), LOCK_EX);
  }
  void unbind(const std::string& address) const {
    const auto device = machine_.pci_device(address);
    for (const auto& name : device->interfaces)
      erase("/sys/class/net/" + name);
    for (const char* part : {"/driver", "/net", "/virtio0"})
      erase(folder(address) + part);
  }
  void probe(const std::string& address) const {
    const FakeCard& card = cards_.at(address);
    if (line(folder(address) + "/driver_override") == kUio)
      return link(folder(address) + "/driver", std::string(kUio));
    if (line(folder(address) + "/driver_override") == kVfio) {
      if (machine_.pci_device(address)->iommu_group || machine_.vfio_without_iommu())
        link(folder(address) + "/driver", "vfio-pci");
      return;
    }
    link(folder(address) + "/driver", card.driver);
    if (card.name.empty()) return;
    const bool virtio = card.driver == "virtio-pci";
    put(folder(address) + (virtio ? "/virtio0/net/" : "/net/") + card.name, "");
    add_interface(card.name);
    const auto own = "/sys/class/net/" + card.name;
    link(own + "/device", virtio ? "virtio0" : address);
    put(own + "/speed", std::to_string(card.speed));
    put(own + "/addr_assign_type", "0");
    put(own + "/address",
        fmt::format("02:00:00:00:{:02x}:{}", card.speed % 255, address.substr(5, 2)));
  }

  std::string root_;
  config::Machine machine_;
  std::map<std::string, FakeCard> cards_;
  std::map<pid_t, UniqueFd> locks_;
};

class OnServer : public testing::Test {
 protected:
  static Wishes wish(const Words& ports) {
    Wishes wishes{.file = kFile};
    for (const auto& port : ports)
      wishes.ports.push_back(parse_port(port).value());
    return wishes;
  }
  // Returns the error; empty if there is none.
  std::string carry(const Result<Plan>& plan) {
    const auto ok =
        plan ? carry_out(system_, *plan, [](const Change&) {}) : std::unexpected(plan.error());
    return ok ? "" : ok.error().message();
  }
  std::string set_up(const Wishes& wishes) { return carry(plan_setup(system_, wishes)); }
  std::string undo() { return carry(plan_undo(system_, kFile)); }
  Words changes(const Wishes& wishes) {
    const auto plan = plan_setup(system_, wishes);
    if (!plan) return {plan.error().message()};
    Words all;
    for (const Change& change : plan->changes)
      all.push_back(change.what);
    return all;
  }
  config::Config written() const {
    return config::load(system_.machine().path(kFile), config::Files::kSkip).value();
  }
  config::Taken taken() const { return config::read_taken(system_.machine()).value(); }

  FakeSystem system_;
};

}  // namespace sluice::cli::setup
