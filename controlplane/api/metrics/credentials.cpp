#include "controlplane/api/metrics/credentials.hpp"

#include <string>
#include <utility>

#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

void collect_sealing(const MetricSources& sources, Families& families) {
  const VoucherCounters& counters = sources.inband.vouchers().counters();
  Family signatures("sluice_vouchers_signed_total",
                    "Vouchers (certificates for encryption) signed: one per hour for each pass "
                    "whose agents encrypt",
                    Kind::kCounter);
  signatures.add(static_cast<double>(counters.signatures));
  signatures.into(families);

  Family answers("sluice_trust_answers_total",
                 "Answers to agents that encrypt: their own voucher, or another tenant's keys",
                 Kind::kCounter);
  answers.add(static_cast<double>(counters.own), {{"about", "own"}});
  answers.add(static_cast<double>(counters.other), {{"about", "other"}});
  answers.into(families);

  Family agents(
      "sluice_registry_sealing_agents",
      "Registered agents by whether they can seal (encrypt) their calls: yes, no or unknown",
      Kind::kGauge);
  for (const auto& [seals, label] : {std::pair(Seals::kYes, "yes"), std::pair(Seals::kNo, "no"),
                                     std::pair(Seals::kUnknown, "unknown")}) {
    agents.add(static_cast<double>(sources.registry.leases.count(seals)), {{"seals", label}});
  }
  agents.into(families);
}

}  // namespace

void collect_credentials(const MetricSources& sources, Families& families) {
  const auto add = [](Family& family, const DenialCounts& counts, Denial reason) {
    family.add(static_cast<double>(counts[reason]), {{"reason", std::string(to_string(reason))}});
  };
  Family refused("sluice_request_denied_total",
                 "In-band requests rejected for their token, pass, tenant or time, by reason",
                 Kind::kCounter);
  for (std::size_t reason = 0; reason < kDenials; ++reason)
    add(refused, sources.inband.credentials().refused(), static_cast<Denial>(reason));
  refused.into(families);

  Family ended("sluice_registry_cut_leases_total",
               "Leases terminated because their token or pass is no longer valid, by reason",
               Kind::kCounter);
  for (const Denial reason :
       {Denial::kNoProof, Denial::kTokensOff, Denial::kKeyRemoved, Denial::kPassEnded,
        Denial::kRevoked, Denial::kSealNeeded, Denial::kReservedName, Denial::kJobsOff})
    add(ended, sources.registry.sweep.ended(), reason);
  ended.into(families);

  const CredentialTable& table = sources.registry.leases.credentials();
  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  std::uint64_t agents = 0;
  for (const auto& [expires_s, number] : table.passes()) {
    if (expires_s > now_s + agent::kLongestPassWarningS) break;
    if (table.at(number).is_internal) continue;
    if (now_s >= agent::pass_warning_s(table.at(number).issued_s, expires_s))
      agents += table.leases(number);
  }
  Family ending("sluice_registry_ending_pass_agents",
                "Agents whose pass is in the last fifth of its lifetime and expires within 14 days",
                Kind::kGauge);
  ending.add(static_cast<double>(agents));
  ending.into(families);
  collect_sealing(sources, families);
}

}  // namespace sluice::controlplane
