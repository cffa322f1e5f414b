#include "controlplane/api/metrics/selectors.hpp"

#include <string>

namespace sluice::controlplane {
namespace {

struct SelectorRow {
  const char* name;
  const char* help;
  Kind kind;
  double (*value)(const Selectors&);
};
constexpr SelectorRow kSelectorRows[] = {
    {"sluice_selector_memory_bytes", "Memory used for selectors", Kind::kGauge,
     [](const Selectors& s) { return static_cast<double>(s.table().memory_bytes()); }},
    {"sluice_selector_changes_total", "Selectors added or deleted", Kind::kCounter,
     [](const Selectors& s) { return static_cast<double>(s.counters().changes); }},
    {"sluice_selector_searches_total",
     "Searches for the subscribers that match a record; a record with many subscribers requires "
     "several searches",
     Kind::kCounter, [](const Selectors& s) { return static_cast<double>(s.counters().searches); }},
    {"sluice_selector_found_agents_total",
     "Subscribers found by the searches for a record's subscribers", Kind::kCounter,
     [](const Selectors& s) { return static_cast<double>(s.counters().selected); }},
};

}  // namespace

void collect_selectors(const Selectors& selectors, Families& families) {
  Family entries("sluice_selector_entries", "Selectors of the agents, by tenant", Kind::kGauge);
  for (const std::uint16_t tenant : selectors.table().tenants()) {
    entries.add(static_cast<double>(selectors.table().size_of(tenant)),
                {{"tenant", std::to_string(tenant)}});
  }
  entries.into(families);
  for (const auto& row : kSelectorRows) {
    Family family(row.name, row.help, row.kind);
    family.add(row.value(selectors));
    family.into(families);
  }
}

}  // namespace sluice::controlplane
