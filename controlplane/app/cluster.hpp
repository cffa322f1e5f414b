// Creates the cluster member from the section `cluster` of the configuration: its options, keys and
// log lines; and collects the settings that the routers compare. Main thread.
#pragma once

#include <functional>
#include <memory>

#include "config/config.hpp"
#include "controlplane/cluster/membership/membership.hpp"
#include "sluice/base/result.hpp"

namespace sluice::replication {
class Settings;
}

namespace sluice::controlplane {

class AddressBook;

// Returns nullptr if the configuration has no cluster. Binds the sockets, but starts nothing yet.
// `on_change` is called on another thread when the list of members has changed.
Result<std::unique_ptr<membership::Membership>> make_membership(
    const config::Config& config, std::function<void()> on_change = {});

membership::Profile profile_of(const config::Cluster& cluster);

// Returns how many other routers a router that starts can expect to find; 0 if it knows of none and
// joins none. Call this before the member starts.
std::size_t expected_routers(const config::Config& config);

// Returns the settings in effect that `sluice cluster check` compares between routers.
replication::Settings settings_to_compare(const config::Config& config, const AddressBook& book,
                                          const std::string& release);

}  // namespace sluice::controlplane
