// The limits of a reply (stats.proto), the order of its services, and the way of figures into it
// and out of it. A reply may come from another router, so reading one trusts nothing. Any thread.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/delivery/calls/service_calls.hpp"
#include "stats.pb.h"

namespace sluice::calls {

// With these, the longest answer has less than a megabyte, which is a frame between routers.
inline constexpr std::size_t kMostRanks = 1000;
inline constexpr std::size_t kMostServicesAsked = 32;
inline constexpr std::size_t kMostAgentsAsked = 256;
inline constexpr std::size_t kMostNamedReplicas = kMostAgentsAsked / kMostServicesAsked;
inline constexpr std::size_t kMostServedBy = 8;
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
  std::uint64_t calls = 0;
};
// Keeps the first `most`, and returns whether there were more. Tenants take turns, each with its
// suspects first and then its busiest, so that none can push the others out of a list.
bool keep_first(std::vector<Rank>& ranks, std::size_t most);

inline std::string bytes_of(const Id& id) {
  return {id.bytes.begin(), id.bytes.end()};
}
void write(const ServiceKey& key, stats::Key& to);
std::optional<ServiceKey> read(const stats::Key& key);  // nullopt: it is invalid
void write(const Incident& incident, stats::Incident& to);
Incident read(const stats::Incident& incident);
// `deep`: also tools, errors and history.
void write(const ServiceCalls& calls, std::uint32_t now_s, bool deep, stats::Service& to);

// Each adds what is valid.
void add(const stats::Histogram& from, Histogram<std::uint64_t>& to);
void add(const stats::Figures& from, Figures& to);
void add(const stats::Outcomes& from, RecentOutcomes& to);
void add(double from, double& to);
// Cuts a text to the length of a name, and replaces what is not printable.
std::string safe_text(const std::string& text);

}  // namespace sluice::calls
