#include "controlplane/jobs/daemon/replica_finder.hpp"

#include <agent.pb.h>
#include <algorithm>
#include "sluice/base/expression.hpp"
#include "sluice/base/names.hpp"

namespace sluice::jobs {
namespace {

// For an expression, a router lists only its own agents. These queries ask the whole cluster for
// each name in the expression, of which a replica must offer at least one.
std::vector<std::string> queries_for(const std::string& destination) {
  agent::Resolve query;
  if (!destination.starts_with('@')) {
    query.set_id(parse_agent(destination).value_or(Id()).bytes.data(), sizeof(Id));
    return {query.SerializeAsString()};
  }
  std::vector<std::string> queries;
  if (const auto expression = Expression::parse(destination.substr(1))) {
    for (const std::string& name : expression->names()) {
      name.contains('*') ? query.mutable_names()->set_pattern(name) : query.set_capability(name);
      queries.push_back(query.SerializeAsString());
    }
  }
  return queries;
}

}  // namespace

bool ReplicaFinder::has_replica(const std::string& destination, std::uint64_t now_ns) {
  Destination& known = destinations_[destination];
  known.used_ns = now_ns;
  if (known.has_replica || now_ns < known.ask_ns) return known.has_replica;
  // Thousands of destinations must not use up the tenant's share of requests.
  known.ask_ns =
      now_ns + std::max<std::uint64_t>(900 * kNsPerMs, 5 * kNsPerMs * destinations_.size());
  if (known.queries.empty()) known.queries = queries_for(destination);
  ask(known);
  return false;
}

void ReplicaFinder::ask(Destination& destination) {
  const auto on_reply = [this, &destination](const Result<std::string_view>& bytes) {
    agent::ResolveReply reply;
    // If the router rejects the query, an attempt will show what is wrong.
    destination.has_replica = !bytes || !reply.ParseFromString(std::string(*bytes)) ||
                              !reply.members().empty() || !reply.names().names().empty() ||
                              !reply.names().next().empty();
    has_found_replica_ |= destination.has_replica;
    if (!destination.has_replica) ask(destination);
  };
  agent_.driver().cancel_lookup(destination.lookup);
  if (destination.queries.empty()) return;
  const auto is_first = [count = 0]() mutable { return count++ == 0; };
  destination.lookup = agent_.driver().resolve({destination.queries.back(), on_reply, is_first},
                                               destination.used_ns);
  destination.queries.pop_back();
}

void ReplicaFinder::invalidate(const std::string& destination) {
  if (const auto known = destinations_.find(destination); known != destinations_.end())
    known->second.has_replica = false;
}

void ReplicaFinder::forget_unused(std::uint64_t now_ns) {
  std::erase_if(destinations_, [&](const auto& entry) {
    if (now_ns < entry.second.used_ns + 60 * kNsPerSecond) return false;
    agent_.driver().cancel_lookup(entry.second.lookup);
    return true;
  });
}

}  // namespace sluice::jobs
