#include "controlplane/api/metrics/dead_letters.hpp"

#include <cstdint>
#include <string>

namespace sluice::controlplane {
namespace {

// Metrics of the undelivered messages of each tenant. Label: tenant.
struct RingRow {
  const char* name;
  const char* help;
  Kind kind;
  std::uint64_t (*value)(const DeadLetterRing&);
};
constexpr RingRow kRingRows[] = {
    {"sluice_dead_letters", "Undelivered messages that the router keeps", Kind::kGauge,
     [](const DeadLetterRing& ring) { return std::uint64_t{ring.letters.size()}; }},
    {"sluice_dead_letters_bytes", "Size of the undelivered messages that the router keeps",
     Kind::kGauge, [](const DeadLetterRing& ring) { return ring.bytes; }},
    {"sluice_dead_letters_kept_total", "Undelivered messages that were kept", Kind::kCounter,
     [](const DeadLetterRing& ring) { return ring.counts.kept; }},
    {"sluice_dead_letters_replayed_total", "Kept messages that were sent again", Kind::kCounter,
     [](const DeadLetterRing& ring) { return ring.counts.replayed; }},
};

}  // namespace

Families collect_dead_letters(const DeadLetters& letters) {
  Families families;
  for (const RingRow& row : kRingRows) {
    Family family(row.name, row.help, row.kind);
    for (const auto& [tenant, ring] : letters.rings())
      family.add(static_cast<double>(row.value(ring)), {{"tenant", std::to_string(tenant)}});
    family.into(families);
  }
  Family lost("sluice_dead_letters_lost_total",
              "Undelivered messages that were lost because newer ones replaced them or the store "
              "rejected them",
              Kind::kCounter);
  for (const auto& [tenant, ring] : letters.rings()) {
    const auto add = [&](const char* reason, std::uint64_t count) {
      lost.add(static_cast<double>(count),
               {{"tenant", std::to_string(tenant)}, {"reason", reason}});
    };
    add("replaced", ring.counts.replaced);
    add("not_stored", ring.counts.not_stored);
  }
  lost.into(families);
  return families;
}

}  // namespace sluice::controlplane
