// The problems of a running router as the command shows them, and advice on its tenants.
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "controlplane/api/health/facts.hpp"
#include "controlplane/cli/router/doctor.hpp"
#include "controlplane/cli/router/doctor_host.hpp"
#include "controlplane/cli/router/port_text.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace {

// Whether the file of a running program was replaced after its start. The name is checked because a
// process in another container reports the id that it has there.
bool is_outdated(std::string_view program, std::uint32_t pid, std::uint64_t started_ns) {
  constexpr std::size_t kNameBytes = 15;  // that the kernel keeps
  const std::string process = fmt::format("/proc/{}", pid);
  if (Host().read(process + "/comm") != program.substr(0, kNameBytes)) return false;
  std::error_code error;
  const std::string running = std::filesystem::read_symlink(process + "/exe", error);
  if (!error) return running.ends_with(" (deleted)");
  // Only root may follow that link.
  const std::string words = Host().read(process + "/cmdline");  // a zero byte ends the first one
  struct stat file{};
  return words.starts_with('/') && ::stat(words.c_str(), &file) == 0 &&
         static_cast<std::uint64_t>(file.st_ctim.tv_sec) * kNsPerSecond > started_ns;
}

std::vector<std::string> outdated_programs(const api::StatusReply& status) {
  std::vector<std::string> outdated;
  const auto& control = status.control_plane();
  if (is_outdated("sluice-controlplane", control.pid(), status.now_ns() - control.uptime_ns()))
    outdated.emplace_back("control plane");
  const auto& dataplane = status.dataplane();
  if (is_outdated("sluice-dataplane", dataplane.pid(), status.now_ns() - dataplane.uptime_ns()))
    outdated.emplace_back("dataplane");
  return outdated;
}

}  // namespace

void advise_for_development(Findings& findings) {
  for (Finding& finding : findings) {
    std::string& remedy = finding.remedy;
    const auto restart =
        std::min({remedy.find("systemctl"), remedy.find("sluice-dataplane &"),
                  remedy.find("sluice-controlplane &"), remedy.find("sluice dataplane replace")});
    if (restart != std::string::npos) remedy.replace(restart, remedy.size(), "restart sluice dev");
  }
}

Findings problems_of(const api::StatusReply& status, const std::string& file_error) {
  health::Facts facts;
  // A control plane of an earlier release has not judged its status.
  if (status.checks() == 0) {
    facts.status = status;
  } else {
    facts.status.mutable_dataplane();
  }
  facts.outdated = outdated_programs(status);
  facts.file_error = file_error.substr(0, file_error.find('\n'));
  const Findings own = health::find_problems(facts);
  Findings found = health::problems_in(status);
  std::erase_if(found, [&](const Finding& one) {
    return std::ranges::count(own, one.name, &Finding::name) != 0;
  });
  found.insert(found.end(), own.begin(), own.end());
  const auto& ports = status.dataplane().ports();
  if (!ports.empty() && !has_host_interface(ports[0])) advise_for_development(found);
  std::ranges::stable_sort(found, {}, &Finding::severity);
  return found;
}

Findings advice_on_sealing(const api::ListTenantsReply& tenants) {
  health::Facts facts;
  facts.status.mutable_dataplane();
  facts.tenants = tenants;
  return health::find_problems(facts);
}

Findings unguarded_tenants(const config::Config& config) {
  Findings found;
  const auto& tenants = config.tenants;
  if (tenants.size() < 2) return found;
  const auto without = [&](const auto& lacks, std::string_view harm, const std::string& setting) {
    const auto first = std::ranges::find_if(tenants, lacks);
    if (first == tenants.end()) return;
    const auto others = std::count_if(first + 1, tenants.end(), lacks);
    found.push_back({Severity::kNote, "tenants",
                     fmt::format("tenant {}{} can {}", first->name,
                                 others == 0 ? "" : fmt::format(" and {} more", others), harm),
                     fmt::format("sluice config set tenants.{}.{}", first->name, setting)});
  };
  const auto fills = [&](const config::Tenant& tenant) {
    return tenant.agents == 0 || tenant.agents >= config.store.agents;
  };
  without(fills, "fill store.agents, so that no other tenant's agent can register",
          fmt::format("agents {}", std::max<std::size_t>(config.store.agents / tenants.size(), 1)));
  without([](const config::Tenant& tenant) { return tenant.names.empty(); },
          "lose a name to another tenant that registers it first", "names 'ORGANISATION/**'");
  if (config.limits.reserved_percent == 0) {
    found.push_back(
        {Severity::kNote, "tenants",
         "one tenant can fill the table of capability groups, and delay the requests of all others",
         "sluice config set limits.reserved-percent 25"});
  }
  return found;
}

}  // namespace sluice::cli
