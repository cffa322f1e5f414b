#include "dataplane/app/preflight.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>

#include "dataplane/app/manager_cores.hpp"

namespace sluice::dataplane {
namespace detail {

void PreflightContext::pass(std::string check, std::string message) const {
  findings.push_back({Level::kPass, std::move(check), std::move(message), {}});
}
void PreflightContext::warn(std::string check, std::string message, std::string remedy) const {
  findings.push_back({Level::kWarn, std::move(check), std::move(message), std::move(remedy)});
}
void PreflightContext::fail(std::string check, std::string message, std::string remedy,
                            std::string cause) const {
  findings.push_back(
      {Level::kFail, std::move(check), std::move(message), std::move(remedy), std::move(cause)});
}

}  // namespace detail

namespace {

using detail::PreflightContext;

// Checks that a core exists, is online and may be used by this process.
bool check_core(const PreflightContext& context, std::uint32_t core, std::string_view key) {
  const auto& machine = context.machine;
  const auto present = machine.present_cores();
  if (!present.contains(core)) {
    context.fail("cores", fmt::format("this machine has no core {}", core),
                 fmt::format("choose {} from {}", key, to_string(machine.online_cores())));
    return false;
  }
  if (!machine.online_cores().contains(core)) {
    context.fail("cores", fmt::format("core {} is offline", core),
                 fmt::format("echo 1 > /sys/devices/system/cpu/cpu{}/online", core));
    return false;
  }
  if (!machine.allows(core)) {
    const auto allowed = to_string(machine.allowed_cores());
    context.fail("cores",
                 fmt::format("this process may not use core {}; its cpuset (cgroup) allows only {}",
                             core, allowed),
                 fmt::format("extend AllowedCPUs= in its systemd unit or the cpuset of its "
                             "container, or choose {} from {}",
                             key, allowed),
                 "environment");
    return false;
  }
  return true;
}

void check_workers(const PreflightContext& context) {
  const auto& workers = context.config.dataplane.workers;
  CoreSet missing(workers.begin(), workers.end());
  for (const auto core : context.machine.present_cores())
    missing.erase(core);
  if (missing.size() > 1) {
    context.fail("cores",
                 fmt::format("{} workers need one core each, but this machine has no cores {}",
                             workers.size(), to_string(missing)),
                 "choose dataplane.workers from " + to_string(context.machine.online_cores()));
    return;
  }
  CoreSet seen;
  bool ok = true;
  for (const auto core : workers) {
    ok = check_core(context, core, "dataplane.workers") && ok;
    if (!seen.insert(core).second) {
      context.fail("cores", fmt::format("two workers on core {}", core),
                   "list each core only once in dataplane.workers");
      ok = false;
    }
  }
  if (ok) context.pass("cores", fmt::format("workers on {}", to_string(seen)));
}

void check_manager(const PreflightContext& context) {
  const auto& dataplane = context.config.dataplane;
  const CoreSet workers(dataplane.workers.begin(), dataplane.workers.end());
  if (dataplane.manager_core) {
    if (workers.contains(*dataplane.manager_core)) {
      context.fail("manager",
                   fmt::format("core {} is assigned to both the manager and a worker",
                               *dataplane.manager_core),
                   "set dataplane.manager-core to another core, or remove it");
      return;
    }
    if (!check_core(context, *dataplane.manager_core, "dataplane.manager-core")) return;
  }
  const auto cores = manager_cores(context.config, context.machine);
  const bool shared = std::ranges::any_of(cores, [&](auto core) { return workers.contains(core); });
  if (shared && dataplane.idle == config::IdlePolicy::kPoll) {
    context.fail("manager",
                 "the workers poll on every core, so no core is left for the manager thread",
                 "remove a core from dataplane.workers, or set dataplane.idle to adaptive");
  } else if (shared && context.config.router.kernel) {  // otherwise it is for development
    context.warn("manager", "every core has a worker, so the manager thread shares one",
                 "for steady latency, remove a core from dataplane.workers");
  } else {
    context.pass("manager", fmt::format("on {}", to_string(cores)));
  }
}

// Automatic sizes have no upper limit. Unlike a shortage of free memory, this failure also rejects
// a commit (config/change/next_start.cpp).
bool check_installed_memory(const PreflightContext& context, const MemoryPlan& plan) {
  constexpr std::string_view kTotal = "MemTotal:";
  const auto text = context.machine.read("/proc/meminfo");
  if (!context.config.dataplane.automatic.memory_mb || !text.starts_with(kTotal)) return true;
  const auto installed_mb = std::strtoull(text.c_str() + kTotal.size(), nullptr, 10) / 1024;
  const bool is_padded = context.config.dataplane.huge_pages == config::HugePages::kOff;
  const auto needed_mb =
      (plan.need_bytes + (is_padded ? plan.padding_bytes : 0)) * plan.nodes.size() / kMebibyte;
  if (needed_mb <= installed_mb) return true;
  context.fail(
      "memory",
      fmt::format(
          "dataplane.memory-mb is auto and needs {} MiB in total, but this machine has only {} MiB",
          needed_mb, installed_mb),
      "use fewer workers, or lower ports[].descriptors or ports[].mtu", "configuration");
  return false;
}

void check_memory(const PreflightContext& context) {
  const auto& dataplane = context.config.dataplane;
  const auto plan = plan_memory(context.config, context.machine);
  const auto mib = [](std::uint64_t bytes) { return (bytes + kMebibyte - 1) / kMebibyte; };
  if (!check_installed_memory(context, plan)) return;
  if (plan.need_bytes > plan.reserve_bytes) {
    context.fail("memory",
                 fmt::format("{} MiB needed for {} buffers, {} routes and {} adjacencies, but "
                             "dataplane.memory-mb is {}",
                             mib(plan.need_bytes), dataplane.mbufs, dataplane.routes,
                             dataplane.adjacencies, dataplane.memory_mb),
                 size_advice(context.config), "configuration");
    return;
  }
  if (plan.huge_pages && !plan.huge_shortage.empty()) {  // huge pages are required
    context.fail("memory", plan.huge_shortage,
                 plan.huge_remedy + " (or set dataplane.huge-pages to auto)");
    return;
  }
  if (plan.huge_pages) {
    context.pass("memory",
                 fmt::format("{} MiB of huge pages per NUMA node (nodes in use: {}), {} MiB needed",
                             mib(plan.reserve_bytes), plan.nodes.size(), mib(plan.need_bytes)));
    return;
  }
  const bool off = dataplane.huge_pages == config::HugePages::kOff;
  if (const auto port = detail::port_without_iommu(context); !port.empty()) {
    context.fail("memory",
                 fmt::format("port {} has no IOMMU, so it needs huge pages, which are not used: {}",
                             port, off ? "disabled by dataplane.huge-pages" : plan.huge_shortage),
                 off ? "set dataplane.huge-pages to on" : plan.huge_remedy);
    return;
  }
  const auto total = (plan.need_bytes + plan.padding_bytes) * plan.nodes.size();
  if (total > plan.available_bytes) {
    context.fail(
        "memory",
        fmt::format("{} MiB needed, {} MiB available (MemAvailable); huge pages are not used: {}",
                    mib(total), plan.available_bytes / kMebibyte,
                    off ? "disabled by dataplane.huge-pages" : plan.huge_shortage),
        off ? "free memory, or lower dataplane.mbufs or dataplane.routes" : plan.huge_remedy);
    return;
  }
  if (off) {
    context.pass("memory", fmt::format("{} MiB needed, {} MiB available, without huge pages",
                                       mib(total), plan.available_bytes / kMebibyte));
    return;
  }
  context.warn("memory",
               fmt::format("forwarding is slower without huge pages: {}; {} MiB of ordinary memory "
                           "needed, {} MiB available",
                           plan.huge_shortage, mib(total), plan.available_bytes / kMebibyte),
               plan.huge_remedy);
}

void check_buffers(const PreflightContext& context) {
  const auto needed = mbufs_in_use(context.config);
  const auto mbufs = context.config.dataplane.mbufs;
  if (needed > mbufs) {
    context.fail(
        "buffers",
        fmt::format("queues, rings and held messages can use {} buffers, but there are only {}",
                    needed, mbufs),
        size_advice(context.config));
    return;
  }
  context.pass("buffers", fmt::format("{} of {} can be in use at once", needed, mbufs));
}

void check_privileges(const PreflightContext& context) {
  if (!context.machine.has_privilege(Privilege::kNetAdmin)) {
    context.fail(
        "privileges", "CAP_NET_ADMIN is missing: host interfaces cannot be created",
        "run the dataplane as root, or set AmbientCapabilities=CAP_NET_ADMIN in its systemd unit");
    return;
  }
  context.pass("privileges", "CAP_NET_ADMIN");
}

void check_tun(const PreflightContext& context) {
  if (!context.machine.exists("/dev/net/tun")) {
    context.fail("tun", "/dev/net/tun is missing: host interfaces cannot be created",
                 "modprobe tun");
    return;
  }
  context.pass("tun", "/dev/net/tun");
}

// Checks that the directory is writable. If it does not exist, checks that it can be created in its
// nearest existing parent.
void check_run_dir(const PreflightContext& context) {
  namespace fs = std::filesystem;
  const auto& run_dir = context.config.router.run_dir;
  fs::path at = run_dir;
  std::error_code ignored;
  // A dangling symbolic link counts as existing, because no directory can be created in its place.
  while (!context.machine.exists(at) && at.has_relative_path() &&
         !fs::is_symlink(context.machine.path(at.string()), ignored)) {
    at = at.parent_path();
  }
  struct stat info{};
  const bool found = ::stat(context.machine.path(at.string()).c_str(), &info) == 0;
  if (!found || !S_ISDIR(info.st_mode)) {
    context.fail("run-dir", fmt::format("{} is not a directory", at.string()),
                 "choose another router.run-dir");
  } else if (!context.machine.writable(at)) {
    context.fail("run-dir", fmt::format("this user cannot write to {}", at.string()),
                 fmt::format("install -d -o $(id -un) -m 0755 {}", run_dir));
  } else {
    context.pass("run-dir", run_dir);
  }
}

std::string lock_file(const config::Config& config) {
  return config.router.run_dir + "/dataplane.lock";
}

void check_other(const PreflightContext& context) {
  const auto& run_dir = context.config.router.run_dir;
  if (other_dataplane_runs(context.config, context.machine)) {
    auto pid = context.machine.read(lock_file(context.config));
    pid.erase(std::ranges::find(pid, '\n'), pid.end());
    context.fail("single", fmt::format("another dataplane is running in {} (pid {})", run_dir, pid),
                 "stop it first (systemctl stop sluice-dataplane), or choose another "
                 "router.run-dir");
    return;
  }
  context.pass("single", "no other dataplane in " + run_dir);
}

struct Check {
  std::string_view name;
  void (*run)(const PreflightContext& context);
  bool is_for_kernel = false;  // concerns only host interfaces
};

// In the order in which a user should fix the problems.
constexpr std::array kChecks = {
    Check{"privileges", check_privileges, true},
    Check{"run-dir", check_run_dir},
    Check{"single", check_other},
    Check{"cores", check_workers},
    Check{"manager", check_manager},
    Check{"memory", check_memory},
    Check{"buffers", check_buffers},
    Check{"tun", check_tun, true},
    Check{"ports", detail::check_ports},
    Check{"interfaces", detail::check_interfaces, true},
};

}  // namespace

bool PreflightReport::ok() const noexcept {
  return std::ranges::none_of(findings, [](const auto& f) { return f.level == Level::kFail; });
}

bool other_dataplane_runs(const config::Config& config, const Machine& machine) {
  const int fd = ::open(machine.path(lock_file(config)).c_str(), O_RDONLY | O_CLOEXEC);
  const bool taken = fd >= 0 && ::flock(fd, LOCK_SH | LOCK_NB) != 0;
  if (fd >= 0) ::close(fd);
  return taken;
}

PreflightReport preflight(const config::Config& config, const Machine& machine) {
  PreflightReport report;
  const PreflightContext context{config, machine, report.findings};
  for (const auto& check : kChecks)
    if (config.router.kernel || !check.is_for_kernel) check.run(context);
  return report;
}

std::string to_string(const Finding& finding) {
  constexpr std::array kNames = {"PASS", "WARN", "FAIL"};
  return fmt::format("{}  {}: {}{}", kNames[static_cast<std::size_t>(finding.level)], finding.check,
                     finding.message,
                     finding.remedy.empty() ? "" : fmt::format("; remedy: {}", finding.remedy));
}

}  // namespace sluice::dataplane
