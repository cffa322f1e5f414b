// Converts call statistics to and from the messages of stats.proto, and defines a reply's limits
// and the order of its services. A reply may come from another router, so it is untrusted. Any
// thread may use this file.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/delivery/calls/service_calls.hpp"
#include "controlplane/routing/tables/circuit_census.hpp"
#include "stats.pb.h"

namespace sluice::calls {

// These limits keep a reply below one megabyte, the size of a frame between routers.
inline constexpr std::size_t kMostRanks = 1000;
inline constexpr std::size_t kMostServicesAsked = 32;
inline constexpr std::size_t kMostAgentsAsked = 256;
inline constexpr std::size_t kMostNamedReplicas = kMostAgentsAsked / kMostServicesAsked;
// A reply names this many services that offer a capability.
inline constexpr std::size_t kMostServedBy = 8;
// It names this many services whose agents do not report.
inline constexpr std::size_t kMostQuiet = 10;

struct ServiceKey {
  std::uint16_t tenant = 0;
  ServiceKind kind = ServiceKind::kCapability;
  std::string name;

  friend auto operator<=>(const ServiceKey&, const ServiceKey&) = default;
};

struct Rank {
  ServiceKey key;
  bool is_suspect = false;
  // This is the recent call count, or for a suspect, the weight of its problem.
  std::uint64_t calls = 0;
};
// Keeps the first `most`, and returns whether there were more. Tenants take turns, each with its
// suspects first and then its busiest, so that none can push the others out of a list.
bool keep_first(std::vector<Rank>& ranks, std::size_t most);

inline std::string bytes_of(const Id& id) {
  return {id.bytes.begin(), id.bytes.end()};
}
void write(const ServiceKey& key, stats::Key& to);
std::optional<ServiceKey> read(const stats::Key& key);  // Returns nullopt for an invalid key.
void write(const Incident& incident, stats::Incident& to);
Incident read(const stats::Incident& incident);
void write(const controlplane::CircuitCensus& census, stats::Circuits& to);
// With `deep`, it also writes the tools, errors and history.
void write(const ServiceCalls& calls, std::uint32_t now_s, bool deep, stats::Service& to);

// These functions add received values to a sum, and ignore invalid ones.
void add(const stats::Histogram& from, Histogram<std::uint64_t>& to);
void add(const stats::Figures& from, Figures& to);
void add(const stats::Outcomes& from, RecentOutcomes& to);
void add(const stats::Circuits& from, controlplane::CircuitCensus& to);
void add(double from, double& to);
// Cuts a text to the length of a name, and replaces what is not printable.
std::string safe_text(const std::string& text);

}  // namespace sluice::calls
