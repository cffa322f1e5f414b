// report: writes one file with all that somebody needs to help with this router
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>
#include <fstream>

#include "config/os/host_name.hpp"
#include "config/os/processor.hpp"
#include "config/os/whole_file.hpp"
#include "controlplane/cli/router/doctor.hpp"
#include "controlplane/cli/router/report_secrets.hpp"
#include "controlplane/cli/setup/cards.hpp"
#include "controlplane/cli/setup/daemons.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace reporting {
namespace {

using setup::last_lines;
using setup::split;
using setup::Words;

constexpr std::size_t kLogLines = 500;

std::string lines_with(std::string_view text, const Words& marks, char separator = '\n') {
  std::string found;
  for (const auto& line : split(text, separator)) {
    if (std::ranges::any_of(marks, [&](const auto& mark) { return line.contains(mark); }))
      found += line + "\n";
  }
  return found;
}

// A log can have gigabytes.
std::string end_of_file(const std::string& path) {
  constexpr std::streamoff kMostBytes = 256 * 1024;
  std::ifstream file(path, std::ios::ate);
  const std::streamoff size = file.tellg();
  if (size <= 0) return {};
  std::string text(static_cast<std::size_t>(std::min(size, kMostBytes)), '\0');
  file.seekg(-std::ssize(text), std::ios::end).read(text.data(), std::ssize(text));
  // The first line may begin in the middle of a secret, which would not be recognised.
  if (size > kMostBytes) text.erase(0, text.find('\n'));
  return last_lines(text, kLogLines);
}

class Reporter {
 public:
  explicit Reporter(Context& c) : c_(c) {}

  std::string run() {
    const auto status =
        Client(c_.client.socket(), std::chrono::seconds(2)).call(api::StatusRequest{});
    file_ = c_.args.has("config") ? c_.args.text("config") : c_.environment.default_config;
    if (status && !c_.args.has("config")) file_ = status->control_plane().config_file();
    const auto checked = config::check(file_, config::Files::kSkip);
    is_valid_ = checked.ok();
    add_command({"version"});
    add("doctor", own_output({"doctor"}));
    add_machine();
    add_cards();
    add("configuration " + file_, configuration_to_send(file_));
    const std::string gateway = std::filesystem::path(file_).replace_filename("gateway.yaml");
    if (system_.machine().exists(gateway)) add(gateway, end_of_file(gateway));  // it has no secret
    if (status) {
      add_router(*status);
    } else {
      add("router", "it does not answer: " + status.error().message());
    }
    checked.config.router.kernel ? add_logs(checked.config.log.file) : add_development_logs();
    return std::move(text_);
  }

 private:
  void add(const std::string& heading, std::string_view content) {
    std::string kept;
    for (const auto& line : split(content, '\n')) {
      // Errors quote the lines of the file, in which part of a secret may be.
      const bool quotes = line.contains(file_ + ":") && (!is_valid_ || line.contains("key"));
      kept += quotes ? "(a line that quotes the configuration)\n" : line + "\n";
    }
    while (kept.ends_with("\n\n"))
      kept.pop_back();
    text_ += printable_lines(without_secrets(fmt::format("==== {}\n{}\n", heading, kept)));
  }

  std::string output_of(const Words& words) {
    const auto output = system_.run(words, std::chrono::seconds(10));
    if (!output) return output.error().message();
    return output->text + (output->status ? "" : "(timed out)");
  }

  void add_program(const Words& words) {
    add(fmt::format("{}", fmt::join(words, " ")), output_of(words));
  }

  // The output of another command of this program.
  std::string own_output(Words words) {
    std::string output;
    Environment environment = c_.environment;
    environment.terminal = false;
    environment.err = [&](std::string_view text) { output += text; };
    environment.out = [&](std::string_view text) { return output += text, 0; };
    for (const char* name : {"config", "socket"}) {
      if (c_.args.has(name))
        words.insert(words.end(), {fmt::format("--{}", name), c_.args.text(name)});
    }
    cli::run(words, environment);
    return output;
  }

  void add_command(const Words& words) {
    add(fmt::format("sluice {}", fmt::join(words, " ")), own_output(words));
  }

  // Adds the first line of each file in a folder that it has.
  void add_values(const std::string& folder, const Words& files, std::string& to) {
    for (const auto& file : files) {
      const auto value = system_.line(fmt::format("{}/{}", folder, file));
      if (!value.empty()) to += fmt::format("{}/{}: {}\n", folder, file, value);
    }
  }

  void add_machine() {
    const auto& machine = system_.machine();
    std::string text = lines_with(machine.read("/etc/os-release"), {"PRETTY_NAME"});
    add_values("/proc", {"version", "uptime", "loadavg"}, text);
    add_values("/sys/class/dmi/id", {"sys_vendor", "product_name", "bios_version"}, text);
    text += config::describe_processor(machine) + "\n";
    add_values("/sys/devices/system/cpu",
               {"online", "isolated", "smt/active", "cpu0/cpufreq/scaling_governor"}, text);
    text += lines_with(machine.read("/proc/meminfo"), {"MemTotal", "MemAvailable"});
    for (const int node : machine.nodes()) {
      const auto folder = fmt::format("/sys/devices/system/node/node{}", node);
      add_values(folder, {"cpulist"}, text);
      for (const auto& size : machine.list(folder + "/hugepages"))
        add_values(fmt::format("{}/hugepages/{}", folder, size), {"nr_hugepages", "free_hugepages"},
                   text);
    }
    add("machine", text);
    // Other words may have passwords, such as those for a disk on the network.
    add("from the kernel's command line",
        lines_with(system_.line("/proc/cmdline"),
                   {"iommu", "isolcpus", "nohz", "rcu_nocbs", "hugepage", "vfio"}, ' '));
    add_program({"dpkg-query", "--show", "sluice", "sluice-gateway", "sluice-jobs", "librte-eal*",
                 "firmware-*"});
  }

  void add_cards() {
    const auto& machine = system_.machine();
    const setup::Cards cards =
        setup::list_cards(system_, config::read_taken(machine).value_or(config::Taken()));
    add("NICs", setup::cards_text(cards, Paint()));
    add(std::string(config::kTakenFile), machine.read(std::string(config::kTakenFile)));
    for (const setup::Card& card : cards) {
      if (!card.pci) continue;
      const auto& pci = *card.pci;
      if (!card.driver.empty() && !setup::has(kernel_words_, card.driver))
        kernel_words_.push_back(card.driver);
      kernel_words_.push_back(pci.address);
      std::string text;
      add_values("/sys/bus/pci/devices/" + pci.address,
                 {"vendor", "device", "subsystem_vendor", "subsystem_device", "revision",
                  "current_link_speed", "current_link_width", "max_link_speed", "max_link_width",
                  "sriov_numvfs"},
                 text);
      if (pci.iommu_group) {
        const auto& group = *pci.iommu_group;
        for (const auto& other : machine.iommu_group_members(group))
          text += fmt::format("IOMMU group {}: {} {}\n", group, other.address, other.driver);
      }
      if (card.link != setup::Link::kUnknown) text += output_of({"ethtool", "--driver", card.name});
      add("NIC " + card.name, text);
    }
    add_program({"ip", "-statistics", "address"});
    for (const char* family : {"-4", "-6"})  // a routing daemon may have added a million
      add(fmt::format("ip {} route", family), last_lines(output_of({"ip", family, "route"}), 100));
  }

  void add_router(const api::StatusReply& status) {
    add_command({"status"});
    for (const auto& port : status.dataplane().ports())
      add_command({"port", "show", port.name()});
    add_command({"stats", "--watch", "1", "--samples", "2"});  // the sums, then the rates
    add_command({"stats", "--queues"});
    add_command({"drops"});
    add("sluice neighbor list", last_lines(own_output({"neighbor", "list"}), 100));
    add_command({"store", "status"});
    if (status.has_cluster()) add_command({"cluster", "check"});
  }

  void add_development_logs() {
    for (const char* name : {"dataplane.log", "controlplane.log", "gateway.log", "jobs.log"}) {
      const std::string file = std::filesystem::path(file_).replace_filename(name);
      if (system_.machine().exists(file)) add(file, end_of_file(file));
    }
  }

  void add_logs(const std::string& log_file) {
    const bool has_systemd = system_.machine().exists("/run/systemd/system");
    for (const char* unit : {"sluice-machine", "sluice-dataplane", "sluice-controlplane",
                             "sluice-gateway", "sluice-jobs"}) {
      if (has_systemd) {
        add_program(
            {"systemctl", "show", "--property=ActiveState,SubState,UnitFileState,NRestarts", unit});
        add_program({"journalctl", "--no-pager", "--output=short-iso",
                     fmt::format("--lines={}", kLogLines), "--unit", unit});
      }
      const auto file = setup::Daemons::log_of(unit);
      if (system_.machine().exists(file)) add(file, end_of_file(file));
    }
    if (has_systemd) add_program({"systemctl", "list-units", "--all", "--no-pager", "sluice-*"});
    if (!log_file.empty()) add(log_file, end_of_file(log_file));
    std::string kernel;
    for (const auto& line : split(lines_with(output_of({"dmesg"}), kernel_words_), '\n')) {
      if (!line.contains("ommand line:")) kernel += line + "\n";
    }
    add("from the kernel's log", last_lines(kernel, kLogLines));
  }

  Context& c_;
  setup::ThisSystem system_;
  std::string file_;
  bool is_valid_ = false;
  Words kernel_words_{"vfio", "IOMMU",  "iommu", "DMAR",         "AMD-Vi",
                      "smmu", "sluice", "dpdk",  "Out of memory"};
  std::string text_;
};

}  // namespace
}  // namespace reporting

Outcome write_report(Context& c) {
  if (!may_examine(c)) {
    return fail(ErrorCode::kPermissionDenied,
                "only root can read the logs and the router's state; run: sudo sluice report");
  }
  const auto now = fmt::gmtime(std::time(nullptr));
  const auto text = fmt::format("Report of the Sluice router on {}, {:%Y-%m-%d %H:%M:%S} UTC\n\n{}",
                                printable(config::host_name()), now, reporting::Reporter(c).run());
  const std::string path = c.args.has("FILE")
                               ? c.args.text("FILE")
                               : fmt::format("sluice-report-{:%Y%m%d-%H%M%S}.txt", now);
  if (path == "-") {
    c.print(text);
    return kDone;
  }
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->write(text); !ok) return std::unexpected(ok.error());
  if (auto ok = file->commit(); !ok) return std::unexpected(ok.error());
  if (c.json) {
    c.print(JsonWriter().begin_object().member("file", path).end_object().take());
  } else {
    c.print(
        fmt::format("wrote {} ({})\n"
                    "It contains no keys, tokens or messages, but it contains addresses and names. "
                    "Read it before you send it.\n",
                    printable(path), bytes_text(text.size())));
  }
  return kDone;
}

}  // namespace sluice::cli
