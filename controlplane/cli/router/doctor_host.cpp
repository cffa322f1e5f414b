#include "controlplane/cli/router/doctor_host.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <filesystem>
#include <fstream>

#include "config/load/drop_ins.hpp"
#include "config/os/taken_cards.hpp"
#include "config/port_devices.hpp"
#include "controlplane/cli/shell/text.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli {
namespace {

using std::chrono::nanoseconds;

std::optional<std::uint32_t> number(std::string_view text) {
  std::uint32_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc()) return std::nullopt;
  return value;
}

// Whether a list of cores in the kernel's format, such as "0-3,8", contains this core.
bool has_core(std::string_view list, std::uint32_t core) {
  while (!list.empty()) {
    const auto part = list.substr(0, list.find(','));
    list.remove_prefix(std::min(list.size(), part.size() + 1));
    const auto first = number(part);
    const auto dash = part.find('-');
    const auto last = dash == std::string_view::npos ? first : number(part.substr(dash + 1));
    if (first && last && *first <= core && core <= *last) return true;
  }
  return false;
}

// Returns the PCI address of a device: "0000:3b:00.0" for "0000:3b:00.0" and for
// "3b:00.0,argument=1". Empty if the device has none.
std::string pci_address(std::string_view device) {
  const std::string name(device.substr(0, device.find(',')));
  const auto colons = std::ranges::count(name, ':');
  if (colons == 0 || colons > 2 || !name.contains('.')) return {};
  return colons == 1 ? "0000:" + name : name;
}

// Whether the driver chooses the clock speed itself. The governor "powersave" of such a driver does
// not mean the lowest speed.
bool chooses_speed(std::string_view driver) {
  return driver == "intel_pstate" || driver == "amd-pstate-epp" || driver == "amd_pstate_epp";
}

void check_governor(const config::Dataplane& dataplane, const Host& host, Findings& to) {
  std::vector<std::uint32_t> slowest;
  std::vector<std::uint32_t> varying;
  for (const auto core : dataplane.workers) {
    const auto folder = fmt::format("/sys/devices/system/cpu/cpu{}/cpufreq/", core);
    const auto governor = host.read(folder + "scaling_governor");
    if (governor.empty() || governor == "performance") continue;
    const bool slow =
        governor == "powersave" && !chooses_speed(host.read(folder + "scaling_driver"));
    (slow ? slowest : varying).push_back(core);
  }
  const auto add = [&](Severity severity, const auto& cores, std::string_view what) {
    if (cores.empty()) return;
    std::string remedy = "echo performance | tee";
    for (const auto core : cores)
      remedy += fmt::format(" /sys/devices/system/cpu/cpu{}/cpufreq/scaling_governor", core);
    to.push_back({severity, "governor",
                  fmt::format("cores of workers {}: {}", what, fmt::join(cores, ",")), remedy});
  };
  add(Severity::kHarms, slowest, "run at their lowest clock speed");
  if (dataplane.idle == config::IdlePolicy::kPoll) {
    add(Severity::kNote, varying, "change their clock speed, so latency varies");
  }
}

// Whether systemd prevents all other processes from using this core (AllowedCPUs= of its slices).
// The dataplane then runs in a slice of its own.
bool is_left_to_others(const Host& host, std::uint32_t core) {
  bool any = false;
  for (const auto* slice : {"init.scope", "system.slice", "user.slice", "machine.slice"}) {
    const auto folder = fmt::format("/sys/fs/cgroup/{}/", slice);
    if (!host.exists(folder)) continue;
    const auto cores = host.read(folder + "cpuset.cpus.effective");
    if (cores.empty() || has_core(cores, core)) return true;
    any = true;
  }
  return !any;
}

// Checks whether other programs can use the workers' cores. This matters only if the workers poll
// all the time.
void check_isolation(const config::Dataplane& dataplane, const Host& host, Findings& to) {
  if (dataplane.idle != config::IdlePolicy::kPoll) return;
  const auto at_boot = host.read("/sys/devices/system/cpu/isolated");
  const auto by_cgroup = host.read("/sys/fs/cgroup/cpuset.cpus.isolated");
  // tuned's cpu-partitioning restricts the first process, whose affinity all others inherit.
  const auto inherited = host.field("/proc/1/status", "Cpus_allowed_list");
  std::vector<std::uint32_t> shared;
  for (const auto core : dataplane.workers) {
    if (!inherited.empty() && !has_core(inherited, core)) continue;
    if (!has_core(at_boot, core) && !has_core(by_cgroup, core) && is_left_to_others(host, core))
      shared.push_back(core);
  }
  if (shared.empty()) {
    to.push_back({Severity::kGood, "isolation", "no other programs use the workers' cores", {}});
    return;
  }
  const auto cores = fmt::format("{}", fmt::join(dataplane.workers, ","));
  to.push_back({Severity::kHarms, "isolation",
                fmt::format("other programs may run on cores where workers poll: {}",
                            fmt::join(shared, ",")),
                fmt::format("echo 'GRUB_CMDLINE_LINUX=\"$GRUB_CMDLINE_LINUX isolcpus={0} "
                            "nohz_full={0} rcu_nocbs={0}\"' > /etc/default/grub.d/sluice.cfg; "
                            "update-grub; reboot",
                            cores)});
}

void check_width(const std::string& check, const std::string& folder, const Host& host,
                 Findings& to) {
  constexpr std::uint32_t kMostLanes = 32;  // virtual devices report 0 or 255
  const auto now = number(host.read(folder + "current_link_width")).value_or(0);
  const auto most = number(host.read(folder + "max_link_width")).value_or(0);
  if (now == 0 || most > kMostLanes || now >= most) return;
  to.push_back({Severity::kNote, check,
                fmt::format("the NIC uses {} of its {} PCIe lanes, which may limit its throughput",
                            now, most),
                fmt::format("install the NIC in a slot with {} lanes", most)});
}

void check_speed(const std::string& check, const std::string& folder, const Host& host,
                 Findings& to) {
  const auto now = host.read(folder + "current_link_speed");  // "8.0 GT/s PCIe" or "Unknown"
  const auto most = host.read(folder + "max_link_speed");
  if (number(now).value_or(UINT32_MAX) >= number(most).value_or(0)) return;
  to.push_back(
      {Severity::kNote, check,
       fmt::format("the NIC runs at {} instead of {}, which may limit its throughput", now, most),
       fmt::format(
           "install the NIC in a slot that supports {}, and check the slot's speed in the BIOS",
           most)});
}

void check_node(const std::string& check, const config::Port& port, const std::string& folder,
                const Host& host, Findings& to) {
  const auto node = number(host.read(folder + "numa_node"));  // "-1": unknown
  if (!node) return;
  const auto cores = host.read(fmt::format("/sys/devices/system/node/node{}/cpulist", *node));
  const auto is_near = [&](std::uint32_t core) { return has_core(cores, core); };
  if (cores.empty() || std::ranges::any_of(port.workers, is_near)) return;
  to.push_back({Severity::kHarms, check,
                fmt::format("the NIC is on NUMA node {}, but none of its workers is", *node),
                fmt::format("choose dataplane.workers from the cores {}, then: systemctl restart "
                            "sluice-dataplane",
                            cores)});
}

bool reaches_other_machines(const config::Config& config) {
  return config.cluster.bind || !config.peers.empty() ||
         std::ranges::any_of(config.ports, [](const auto& port) {
           return !pci_address(devices_of(port).front()).empty();
         });
}

std::optional<nanoseconds> fastest_write(const std::vector<std::string>& directories) {
  constexpr int kWrites = 5;
  constexpr std::array<char, 4096> kBlock{};
  UniqueFd file;
  for (const std::string& directory : directories) {
    file = UniqueFd(::open(directory.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
    if (file || errno != ENOENT) break;
  }
  if (!file) return std::nullopt;
  std::optional<nanoseconds> fastest;
  for (int i = 0; i < kWrites; ++i) {
    const auto start = std::chrono::steady_clock::now();
    if (::write(file.get(), kBlock.data(), kBlock.size()) < 0 || ::fdatasync(file.get()) != 0) {
      return std::nullopt;
    }
    const nanoseconds time = std::chrono::steady_clock::now() - start;
    fastest = std::min(fastest.value_or(time), time);
  }
  return fastest;
}

}  // namespace

bool Host::exists(std::string_view path) const {
  return ::access((root_ + std::string(path)).c_str(), F_OK) == 0;
}

std::string Host::read(std::string_view path) const {
  std::ifstream file(root_ + std::string(path));
  std::string line;
  std::getline(file, line);
  return line;
}

std::string Host::field(std::string_view path, std::string_view name) const {
  std::ifstream file(root_ + std::string(path));
  const auto start = fmt::format("{}:", name);
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with(start))
      return std::string(trimmed(std::string_view(line).substr(start.size())));
  }
  return {};
}

Findings check_cores(const config::Config& config, const Host& host) {
  Findings found;
  check_governor(config.dataplane, host, found);
  check_isolation(config.dataplane, host, found);
  return found;
}

Findings check_cards(const config::Config& config, const Host& host) {
  Findings found;
  for (const auto& port : config.ports) {
    for (const auto& device : devices_of(port)) {
      const auto address = pci_address(device);
      if (address.empty()) continue;
      const auto folder = fmt::format("/sys/bus/pci/devices/{}/", address);
      const auto check = "port " + port.name + (is_bond(port) ? ", " + address : "");
      check_width(check, folder, host, found);
      check_speed(check, folder, host, found);
      check_node(check, port, folder, host, found);
    }
  }
  return found;
}

Findings check_clock(const config::Config& config, const Host& host, bool synchronised) {
  if (!reaches_other_machines(config)) return {};
  if (synchronised) return {{Severity::kGood, "clock", "synchronised", {}}};
  const bool installed = host.exists("/usr/sbin/chronyd") || host.exists("/usr/sbin/ntpd") ||
                         host.exists("/lib/systemd/systemd-timesyncd");
  return {{Severity::kHarms, "clock",
           "not synchronised; agents whose clocks differ by more than 30 s cannot register",
           installed ? "timedatectl set-ntp true" : "apt install chrony"}};
}

Findings check_clock_at_boot(const config::Config& config, const Host& host) {
  const auto is_enabled = [&](std::string_view service) {
    constexpr std::array kTargets{"multi-user", "sysinit", "time-sync"};
    return std::ranges::any_of(kTargets, [&](const char* target) {
      return host.exists(
          fmt::format("/etc/systemd/system/{}.target.wants/{}.service", target, service));
    });
  };
  constexpr std::array kWaiters{"systemd-time-wait-sync", "chrony-wait", "ntpsec-wait"};
  if (std::ranges::none_of(config.tenants, &config::Tenant::jobs) || !is_enabled("sluice-jobs") ||
      std::ranges::any_of(kWaiters, is_enabled))
    return {};
  const char* waiter = host.exists("/usr/sbin/chronyd")   ? "chrony-wait"
                       : host.exists("/usr/sbin/ntpwait") ? "ntpsec-wait"
                                                          : "systemd-time-wait-sync";
  return {{Severity::kNote, "clock",
           "sluice-jobs does not wait for the clock at boot, so a wrong clock can run delayed jobs "
           "early and delete results",
           fmt::format("systemctl enable {}", waiter)}};
}

Findings check_disk(const config::Config& config, std::optional<nanoseconds> time) {
  constexpr auto kSlow = std::chrono::milliseconds(50);
  const auto& store = config.store;
  if (store.fsync != config::StoreSync::kEach || !time) return {};
  const auto text = duration_text(static_cast<std::uint64_t>(time->count()));
  if (*time < kSlow) {
    return {{Severity::kGood, "disk", fmt::format("{} for a write to the store", text), {}}};
  }
  return {{Severity::kHarms, "disk",
           fmt::format("a write to {} takes {} or more, and agents wait for it when they register",
                       store.directory, text),
           "set store.directory to a faster disk, or store.fsync to interval"}};
}

Findings check_unit(const config::Config& config, const std::string& file,
                    const config::Machine& machine) {
  if (file != config::kDefaultPath || !machine.exists("/run/systemd/system") ||
      !machine.exists("/etc/systemd/system/multi-user.target.wants/sluice-dataplane.service"))
    return {};
  const auto taken = config::read_taken(machine);
  const auto needed = config::needed_drop_ins(config, file, taken && taken->no_iommu, machine);
  Findings found;
  for (const auto& drop_in : config::all_drop_ins()) {
    const bool is_needed = std::ranges::find(needed, &drop_in) != needed.end();
    if (is_needed == machine.exists(drop_in.path())) continue;
    if (!drop_in.grants_privileges) {
      if (!is_needed) continue;
      found.push_back(
          {Severity::kNote, "unit",
           fmt::format("the dataplane's unit is not prepared for {}", drop_in.needed_for),
           std::string(config::kInstallDropIns)});
    } else if (is_needed) {
      found.push_back({drop_in.is_vital ? Severity::kStops : Severity::kNote, "unit",
                       fmt::format("the dataplane's unit lacks the drop-in {}, for {}",
                                   drop_in.name, drop_in.needed_for),
                       std::string(config::kInstallDropIns)});
    } else {
      found.push_back(
          {Severity::kNote, "unit",
           fmt::format("the drop-in {} gives the dataplane privileges that it does not need",
                       drop_in.name),
           fmt::format("rm {}; systemctl daemon-reload", drop_in.path())});
    }
  }
  return found;
}

Findings check_access(const config::Config& config) {
  if (config.api.group.empty() || config.api.secrets_need_root) return {};
  return {
      {Severity::kNote, "secrets",
       fmt::format("members of the group {} can read the tokens, keys and payloads of all tenants",
                   config.api.group),
       "sluice config set api.secrets-need-root true; sluice config commit"}};
}

// The packages enable the services before there is a configuration. So only the lock file, which
// remains when the control plane ends, shows that it has run before.
Finding no_answer(const Error& error, bool dataplane_runs, const std::string& state_dir,
                  const Host& host) {
  const bool has_systemd = host.exists("/run/systemd/system");
  const bool has_run = host.exists(state_dir + "/controlplane.lock");
  const bool enabled =
      host.exists("/etc/systemd/system/multi-user.target.wants/sluice-controlplane.service");
  const bool is_set_up = host.exists(std::string(config::kTakenFile));
  if (!dataplane_runs && !((enabled || is_set_up) && has_run) &&
      error.code() == ErrorCode::kUnavailable) {
    return {Severity::kNote, "router", "not running",
            has_systemd ? "systemctl enable --now sluice-dataplane sluice-controlplane"
                        : "sluice-dataplane & sluice-controlplane &"};
  }
  return {Severity::kStops, "control plane", error.message(),
          has_systemd ? "systemctl restart sluice-controlplane"
          : is_set_up ? "sluice setup"
                      : "sluice-controlplane &"};
}

bool clock_is_synchronised() {
  timex state{};  // no modes: changes nothing
  return ::adjtimex(&state) != TIME_ERROR;
}

// A broken disk can block for minutes, and a process cannot end while one of its threads waits for
// it. So a child writes, which makes only system calls and is abandoned in that case.
std::optional<nanoseconds> write_time(const std::string& directory, nanoseconds limit) {
  std::vector<std::string> upwards{directory};
  for (std::filesystem::path at = directory; at.has_relative_path();)
    upwards.push_back(at = at.parent_path());
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return std::nullopt;
  const UniqueFd answer(ends[0]);
  const pid_t child = ::_Fork();
  if (child == 0) {
    ::dup2(ends[1], 0);
    ::close_range(1, ~0U, 0);  // or whoever reads the command's output would wait, too
    const auto time = fastest_write(upwards);
    ::_exit(time && ::write(0, &*time, sizeof *time) > 0 ? 0 : 1);
  }
  ::close(ends[1]);
  if (child < 0) return std::nullopt;
  pollfd wait{.fd = answer.get(), .events = POLLIN, .revents = 0};
  const auto limit_ms = std::chrono::ceil<std::chrono::milliseconds>(limit).count();
  if (::poll(&wait, 1, static_cast<int>(limit_ms)) <= 0) {
    ::kill(child, SIGKILL);
    return limit;
  }
  nanoseconds time{};
  const bool has_time = ::read(answer.get(), &time, sizeof time) > 0;
  ::waitpid(child, nullptr, 0);
  return has_time ? std::optional(time) : std::nullopt;
}

}  // namespace sluice::cli
