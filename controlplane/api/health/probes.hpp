// Finds the facts that lie outside the control plane. Each function may block for seconds, or for
// ever, so it is a job for a Probe. Any thread but the control thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/change/named_files.hpp"
#include "controlplane/api/health/facts.hpp"

namespace sluice::health {

std::optional<DiskSpace> look_at_disk(const std::string& use, const std::string& directory);

struct FileVerdict {
  std::vector<std::string> files;  // the configuration, and those that it names
  std::string stamp;               // they are read again only when this has changed
  bool is_invalid = false;
};
// What the router runs with counts as valid.
FileVerdict look_at_files(const std::string& file, const config::LoadedFiles& loaded,
                          const FileVerdict& before);
// Returns the revision whose trial should have ended some seconds ago; 0 if there is none.
std::uint32_t overdue_trial(const std::string& file);

// If no gateway reports at the file's port, this also checks the TLS files and scrapes the metrics.
GatewayFile look_at_gateway_file(const std::string& file, const GatewaySockets& ports,
                                 const std::vector<GatewayFacts>& reporting = {},
                                 const GatewayFile& before = {});

// Empty unless systemd runs, and the directory has a file for a unit.
std::vector<AgentUnit> look_at_units(const std::string& directory);
// Reads the output of `systemctl show`.
std::vector<AgentUnit> units_in(std::string_view shown, std::uint64_t monotonic_now_ns);

}  // namespace sluice::health
