// What a user wants of `sluice setup`, from the command line or from answers to prompts. One
// thread.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cli/setup/cards.hpp"

namespace sluice::cli::setup {

struct PortWish {
  std::string name;
  Words devices;  // several form a bond
  Words addresses;
  std::vector<std::pair<std::string, std::string>> keys;  // of the configuration, such as vlan
};

struct Wishes {
  std::string file;  // the configuration; an absolute path
  std::vector<PortWish> ports;
  bool local = false;  // a router is wanted even without other ports
  Words default_next_hops;
  std::string tenant;       // empty: the usual name
  config::CoreSet workers;  // empty: setup chooses them
  Words forced;             // cards and ports that may be taken although they are in use
  bool kernel_driver = false;
  bool no_iommu = false;
  bool boot_loader = false;
  bool replace = false;
  bool with_gateway = false;  // sluice-gateway
  bool with_jobs = false;     // sluice-jobs, for `tenant`

  // False: the configuration that exists says what the router has.
  bool names_ports() const noexcept { return local || !ports.empty(); }
};

// Parses "agents=eth1,10.0.0.1/24" or "up=eth1+eth2,10.0.0.1/24,fd00::1/64,vlan=100". The values
// are checked later, as a part of the configuration.
Result<PortWish> parse_port(std::string_view text);
// Parses "2,3" or "2-5".
Result<config::CoreSet> parse_workers(std::string_view text);
// The shell command that expresses these wishes.
std::string command_for(const Wishes& wishes);

// Shows a prompt and returns the answer; nullopt: there are no more answers.
using Ask = std::function<std::optional<std::string>(const std::string& prompt)>;
// Fills in ports, default route and tenant. Repeats a prompt whose answer cannot be used.
Status ask_wishes(const Cards& cards, const Ask& ask, Wishes& wishes);

}  // namespace sluice::cli::setup
