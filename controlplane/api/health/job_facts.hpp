// What the table of problems knows about durable jobs.
// Plain values; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace sluice::health {

struct JobFacts {
  struct Service {
    std::uint32_t tenant = 0;
    std::string name;
    std::uint64_t failed = 0;
    std::uint64_t stalled = 0;  // waiting jobs, if some have been due for long and none has started
    std::string obstacle =
        {};  // An earlier daemon reports none, and stalls only without a replica.
  };

  bool has_vanished = false;  // A daemon has reported to this control plane, but no longer does.
  std::string port_error;
  std::vector<std::string> unserved_tenants;  // on all routers
  std::string store_error;
  std::string blockage;
  std::uint64_t database_delay_ns = 0;  // while the database is persistently slow
  std::uint64_t lost_transactions = 0;
  bool is_split = false;
  std::string nearly_full;
  bool is_full = false;  // The limit in `nearly_full` has been exceeded.
  std::map<std::string, std::uint64_t> with_previous_key;  // open jobs, by the tenant's name
  std::vector<Service> services;
};

}  // namespace sluice::health
