// The Prometheus endpoint for the counters in the dataplane's status segment and for the state of
// the control plane. The names are in one table, metrics/table.hpp. Its answers wait for the
// control thread, which must run after start(), until the destructor returns. Call the destructor
// on another thread. collect_metrics() runs on the control thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "controlplane/api/health/capacity.hpp"
#include "controlplane/api/health/table.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"
#include "controlplane/delivery/dead_letters/dead_letters.hpp"
#include "controlplane/delivery/rules/rule_manager.hpp"
#include "controlplane/delivery/selectors/selectors.hpp"
#include "controlplane/registry/inband.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/host/host.hpp"
#include "controlplane/routing/image/image_manager.hpp"
#include "controlplane/routing/link/link.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "controlplane/state/records/store_info.hpp"
#include "sluice/base/result.hpp"

namespace prometheus {
struct MetricFamily;
}

namespace sluice::calls {
class CallStats;
}

namespace sluice::controlplane {

class CircuitBreaker;
class JobMonitor;

struct MetricSources {
  const Registry& registry;
  const Forwarding& forwarding;
  const NextHopTable& next_hops;
  const InBand& inband;
  const Link& link;
  const Programmer& programmer;
  const std::vector<std::string>& ports;  // names by port number; empty: no port has it
  std::function<std::uint64_t()> logs_lost;
  std::function<StoreInfo()> store;
  std::function<ImageManagerInfo()> image;
  const replication::ClusterParts& cluster;
  const RuleManager& rules;
  const Selectors* selectors = nullptr;       // null only in tests that do not need it
  const DeadLetters* dead_letters = nullptr;  // null only in tests
  std::function<std::uint64_t()> longest_pause_ns = [] { return std::uint64_t{0}; };
  std::function<health::Findings()> problems = {};  // waits for the control thread
  const calls::CallStats* calls = nullptr;          // null only in tests
  const JobMonitor* jobs = nullptr;                 // likewise
  std::function<std::vector<health::Capacity>()> capacities = {};
  const CircuitBreaker* breaker = nullptr;  // null only in tests
};

std::vector<prometheus::MetricFamily> collect_metrics(const MetricSources& sources);
// Has a value for each row of the table of problems. Any thread.
std::vector<prometheus::MetricFamily> collect_problems(const health::Findings& problems);

class MetricsServer {
 public:
  // `run` calls its argument on the control thread and returns when it has finished.
  using RunOnControl = std::function<void(const std::function<void()>&)>;

  // Listens, but answers "not found" until start(). If this machine does not have the address yet,
  // retry() starts to listen when it has.
  static Result<std::unique_ptr<MetricsServer>> create(const Endpoint& listen,
                                                       MetricSources sources, RunOnControl run);
  ~MetricsServer();
  MetricsServer(const MetricsServer&) = delete;
  MetricsServer& operator=(const MetricsServer&) = delete;

  void start();
  // Call this periodically, on the control thread.
  void retry(std::uint64_t now_ns);

 private:
  struct Impl;
  explicit MetricsServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace sluice::controlplane
