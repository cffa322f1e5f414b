// Keeps an agent's list of routers up to date: it follows the agent's file, and resolves a host
// name again when its router is silent. A name stands for one router at a time, because its
// addresses may all be of the same one. The router through which the agent sends stays in the list
// until another has accepted the agent, so a wrong entry breaks nothing. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/driver/driver.hpp"
#include "sdk/core/io/host_lookup.hpp"
#include "sdk/core/session/followed_file.hpp"
#include "sdk/core/session/router_list.hpp"

namespace sluice::agentlib {

class RouterFinder {
 public:
  // Replaces the host names in `identity.routers` by addresses, and leaves out those that have none
  // yet. Waits until `deadline_ns` at most, and fails if no router is left.
  static Result<RouterFinder> open(Identity& identity, std::uint64_t deadline_ns);

  // Checks the file and the host names without blocking. Call this at next_ns(), and whenever the
  // driver has advanced.
  void look(Driver& driver, std::uint64_t now_ns) {
    if (now_ns >= quiet_until_ns_ || is_leaving_) check_sources(driver, now_ns);
  }
  std::uint64_t next_ns() const noexcept { return due_ns_; }
  // Returns whether the list of routers may have changed since pop_list().
  bool has_changes() const noexcept { return has_changes_; }
  // Resets has_changes(), and returns the new list if it differs from the session's. The list asks
  // for a move if the first router is unlisted or silent. Pass it to both the Driver and the Links.
  std::optional<RouterList> pop_list(const Session& session, std::uint64_t now_ns);

 private:
  // One configured router.
  struct Entry {
    // For a host name, `router` contains the address in use, and `addresses` the latest answer.
    RouterAddress router;
    std::vector<IpAddress> addresses;
    HostLookup lookup;
    // When follow_name() last began a lookup, or 0.
    std::uint64_t asked_ns = 0;
    // Why the name has never been resolved, and whether the program was warned of that.
    std::optional<Error> problem;
    bool has_warned = false;

    bool is_known() const noexcept { return router.host.empty() || !addresses.empty(); }
  };

  explicit RouterFinder(const std::string& file) : file_(file) {}
  // Replaces the configured routers. A host name that stays keeps its address and its lookup.
  void set_entries(const std::vector<RouterAddress>& routers);
  // Returns the configured routers that have an address.
  std::vector<RouterAddress> wanted() const;
  // Stores the result of a finished lookup, and moves the entry to the name's next address that is
  // not in use. Returns whether its address has changed.
  bool handle_answer(Entry& entry);
  // Does the work of look(): follows a move, the file and the host names, and sets the timers.
  void check_sources(Driver& driver, std::uint64_t now_ns);
  // Takes the routers from the agent's file if a check is due and the file has changed. Ignores a
  // file without usable routers.
  void follow_file(std::uint64_t now_ns);
  // Takes a lookup's answer, and warns once if the name has no address. Resolves an unknown or
  // silent name again every 30 s, or every 2 s while the agent has no working router.
  void follow_name(Entry& entry, Driver& driver, std::uint64_t now_ns);
  // Clears `is_leaving_` once the agent has settled. If its router is configured, a new list drops
  // the old one; otherwise the agent tries to leave again after 30 s.
  void end_leaving(const Session& session, std::uint64_t now_ns);

  FollowedFile file_;
  std::vector<Entry> entries_;
  bool has_changes_ = false;
  // The agent is moving away from a router that is silent or no longer configured.
  bool is_leaving_ = false;
  std::uint64_t due_ns_ = 0;
  // Until this time, look() does nothing unless `is_leaving_` is set.
  std::uint64_t quiet_until_ns_ = 0;
  // When the file is checked next.
  std::uint64_t file_ns_ = 0;
  // When the agent tries again to leave a router that is no longer configured.
  std::uint64_t leave_again_ns_ = kNever;
};

}  // namespace sluice::agentlib
