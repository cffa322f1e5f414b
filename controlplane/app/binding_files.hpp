// Maintains the file of sluice/agent/binding_file.hpp next to each port for gateways. A file is
// either current or absent, so a crash cannot hide a rule from a gateway. Control thread only.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/delivery/capabilities/address_book.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::controlplane {

class BindingFiles {
 public:
  // Removes the files. Call it before the dataplane can learn of a changed rule or policy.
  void withdraw();
  // Writes the files that are due. Call it periodically too, because the dataplane may create their
  // directory later.
  void publish(const config::Config& config, const Tenants& tenants, const AddressBook& book);

 private:
  // The gateway may be installed while the router runs, so its user is resolved for its first port.
  std::optional<uid_t> owner_;
  std::optional<std::string> text_;  // The text is absent while the files are withdrawn.
  std::vector<std::string> written_;
  bool has_warned_ = false;
};

}  // namespace sluice::controlplane
