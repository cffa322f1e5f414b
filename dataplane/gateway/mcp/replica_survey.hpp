// Collects the tool lists of all replicas of an App, which differ during a deployment, or if
// several apps share a server name. Replicas with the same list as the first one send only its
// digest. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/exchange.hpp"

namespace sluice::gateway::mcp {

// Returns the digest in a result of tools/list. Only an App sends one.
std::optional<std::string> digest_in(const JsonObject& result);

class ReplicaSurvey {
 public:
  struct Tool {
    Json definition;           // This is a view of the survey's memory.
    std::vector<Id> replicas;  // If not all replicas have the tool, these are some that do.
  };

  // `on_end` is called once, and may destroy the survey.
  ReplicaSurvey(FleetCaller& caller, std::function<void()> on_end)
      : caller_(caller), on_end_(std::move(on_end)) {}

  // Asks all replicas, after `first` has sent `result`. If this fails, `on_end` is not called.
  std::optional<Failure> begin(const std::string& server, const Id& first, Json result);

  // Returns each tool once. The choice among differing definitions does not depend on the order of
  // the replies.
  std::vector<Tool> merged_tools() const;
  // Surveys with the same fingerprint have the same merged tools.
  std::size_t fingerprint() const;
  // Returns whether a replica has sent a digest, which shows that it is an App.
  bool has_app() const noexcept { return has_app_; }
  // Returns true if as many replicas have answered as the routers know.
  bool is_complete() const noexcept { return answered_.size() >= expected_; }

 private:
  // Holds one distinct tool list, and the replicas that have it.
  struct Version {
    std::string result;  // This JSON object has the member `tools`.
    std::set<Id> replicas;
  };

  // Records a replica's list. Returns false if it is malformed, or if the survey is too large.
  bool add(const Id& replica, Json result);
  void take_reply(const std::expected<Part, Failure>& part);
  void end();

  FleetCaller& caller_;
  std::function<void()> on_end_;
  std::map<std::string, Version> versions_;  // The key is the list's digest.
  std::set<Id> answered_;
  // The routers know this many replicas, once `lookup_` has succeeded.
  std::uint64_t expected_ = UINT64_MAX;
  std::size_t bytes_ = 0;  // This is the total size of the stored results.
  bool has_app_ = false;
  std::unique_ptr<CallHandle> call_;
  std::unique_ptr<LookupHandle> lookup_;
};

}  // namespace sluice::gateway::mcp
