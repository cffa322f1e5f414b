// Rows for the programs beside the router: the gateway and its certificate, bridges and agents.
#include <fmt/format.h>

#include <algorithm>

#include "config/gateway.hpp"
#include "controlplane/api/health/facts.hpp"
#include "controlplane/api/health/table.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/quantities.hpp"

namespace sluice::health {
namespace services {
namespace {

using quantities::counted;
using quantities::duration_text;
using quantities::percent_text;
using quantities::with_commas;

constexpr std::string_view kCorrectAndRestart =
    "fix the error that `sluice-gateway --check` or its log reports; if you need no gateway, "
    "remove the port; then: systemctl restart sluice-gateway";
constexpr std::string_view kCorrectAndReload =
    "fix the error that `sluice-gateway --check` or its log reports, then: systemctl reload "
    "sluice-gateway";
constexpr const char* kRestartFails = "a restart of the gateway would fail: ";

std::string for_its_file(const std::string& file, std::string_view remedy) {
  std::string text(remedy);
  if (file.empty() || file == config::kDefaultGatewayPath) return text;
  return text.insert(text.find("--check"), fmt::format("--config {} ", file));
}

// Applies a check to each gateway. If there are several, their files tell them apart.
template <auto kCheck>
void each_gateway(const Facts& facts, Found& found) {
  for (const GatewayFacts& gateway : facts.gateways) {
    Found own = found.with_suffix(facts.gateways.size() > 1 ? " (" + gateway.file + ")" : "");
    if constexpr (requires { kCheck(gateway, own); }) {
      kCheck(gateway, own);
    } else {
      kCheck(gateway, facts.status.now_ns() / kNsPerSecond, own);
    }
  }
}

// The dataplane knows how many gateways are attached, but a gateway's report may be more recent.
void gateway_down(const Facts& facts, Found& found) {
  const GatewayFile& file = facts.gateway_file;
  for (const GatewayPort& port : facts.gateway_ports) {
    if (port.attached.value_or(0) != 0) continue;
    const auto running = std::ranges::find(facts.gateways, port.name, &GatewayFacts::port);
    if (running != facts.gateways.end()) {
      if (running->is_attached || running->is_silent) continue;
      found.add("gateway", "the gateway is running but is not attached to port " + port.name,
                "its log says why (event=no_router)");
    } else if (port.attached && !file.other_router.empty()) {
      found.add(
          "gateway",
          fmt::format("no gateway is attached to port {}, because {} names another socket: {}",
                      port.name, file.path, file.other_router),
          fmt::format("set gateway.router to local/{} in the router's run-dir, then: "
                      "systemctl restart sluice-gateway",
                      port.name));
    } else if (port.attached || (file.refuses_scrapes && file.port == port.name)) {
      found.add(
          "gateway",
          fmt::format(
              "no gateway is running on port {}, so HTTP, WebSocket and MCP clients are cut off",
              port.name),
          for_its_file(file.path, kCorrectAndRestart));
    }
  }
}

void gateway_hangs(const GatewayFacts& gateway, Found& found) {
  if (gateway.is_silent) found.add("gateway", "the gateway is running but does not answer");
}

void gateway_slow(const GatewayFacts& gateway, Found& found) {
  if (gateway.delay_ns == 0 || gateway.is_silent) return;
  found.add("gateway", fmt::format("the gateway keeps pausing for {}, which delays all its clients",
                                   duration_text(gateway.delay_ns)));
}

void gateway_nearly_full(const GatewayFacts& gateway, Found& found) {
  for (const Use& use : gateway.limits) {
    if (!use.reaches(90)) continue;
    found.add("gateway",
              fmt::format("at {} of limits.{}: {} of {}", percent_text(use.used, use.limit),
                          use.name, with_commas(use.used), with_commas(use.limit)),
              fmt::format("sluice gateway set limits.{}={}, then: systemctl reload sluice-gateway",
                          use.name, 2 * use.limit));
  }
}

void reported_files_bad(const GatewayFacts& gateway, Found& found) {
  if (!gateway.restart_error.empty()) {
    found.add("gateway", kRestartFails + gateway.restart_error,
              for_its_file(gateway.file, kCorrectAndReload));
  } else if (gateway.reload_failed) {
    found.add("gateway",
              "the gateway rejected its changed configuration or certificate, and continues with "
              "the old ones",
              for_its_file(gateway.file, kCorrectAndReload));
  }
}

void gateway_files_bad(const Facts& facts, Found& found) {
  const GatewayFile& file = facts.gateway_file;
  if (file.error.empty() && file.tls_error.empty())
    return each_gateway<reported_files_bad>(facts, found);
  found.add("gateway",
            file.error.empty() ? kRestartFails + file.tls_error
                               : "its configuration file is not valid: " + file.error,
            for_its_file(file.path, kCorrectAndReload));
}

void users_pass_refused(const GatewayFacts& gateway, Found& found) {
  if (gateway.users_pass_is_refused)
    found.add("gateway",
              "the gateway's pass for users has expired or is rejected, so nobody can sign in");
}

void users_pass_expires(const GatewayFacts& gateway, std::uint64_t now_s, Found& found) {
  const std::uint32_t ends_s = gateway.users_pass_ends_s;
  if (gateway.users_pass_is_refused || now_s >= ends_s ||
      now_s < agent::pass_warning_s(ends_s - gateway.users_pass_lasts_s, ends_s)) {
    return;
  }
  found.add(
      "gateway",
      "the gateway's pass for users expires in " + duration_text((ends_s - now_s) * kNsPerSecond),
      "sluice pass renew " + gateway.users_pass_file);
}

void gateway_pass_expired(const GatewayFacts& gateway, Found& found) {
  if (gateway.expired_pass_services == 0) return;
  found.add("gateway",
            fmt::format("the gateway rejects clients of {} because their pass has expired",
                        counted(gateway.expired_pass_services, "service")));
}

void issuer_keys_unusable(const GatewayFacts& gateway, Found& found) {
  if (gateway.issuer_keys_are_unusable)
    found.add("gateway", "the OAuth issuer has no usable signing key, so nobody can sign in");
}

void issuer_away(const GatewayFacts& gateway, Found& found) {
  if (!gateway.issuer_is_away) return;
  found.add("gateway",
            gateway.issuer_keys == 0
                ? "the gateway cannot fetch the OAuth issuer's keys, so nobody can sign in"
                : "the gateway cannot fetch the OAuth issuer's keys; the cached keys remain valid "
                  "for a day");
}

void span_receiver_away(const GatewayFacts& gateway, Found& found) {
  if (gateway.span_receiver_is_away)
    found.add("gateway",
              "the trace collector accepts no spans, so traces have gaps; calls are not affected");
}

// Returns the seconds until the end, which are negative after it; nothing without a certificate.
std::optional<std::int64_t> certificate_left_s(const GatewayFacts& gateway, std::uint64_t now_s) {
  if (gateway.certificate_ends_s == 0) return std::nullopt;
  return static_cast<std::int64_t>(gateway.certificate_ends_s - now_s);
}

void certificate_ended(const GatewayFacts& gateway, std::uint64_t now_s, Found& found) {
  const auto left_s = certificate_left_s(gateway, now_s);
  if (!left_s || *left_s > 0) return;
  found.add("certificate",
            fmt::format("the gateway's certificate expired {} ago, so clients reject it",
                        duration_text(static_cast<std::uint64_t>(1 - *left_s) * kNsPerSecond)));
}

void certificate_refused(const GatewayFacts& gateway, std::uint64_t now_s, Found& found) {
  constexpr std::int64_t kClocksDifferS = 300;  // of this machine and the authority
  const auto left_s = certificate_left_s(gateway, now_s);
  const auto lasts_s = static_cast<std::int64_t>(gateway.certificate_lasts_s);
  if (gateway.certificate_is_foreign) {
    found.add("certificate", "the gateway's certificate is not for the host in gateway.url",
              for_its_file(gateway.file, kCorrectAndReload));
  } else if (left_s && lasts_s != 0 && *left_s > lasts_s + kClocksDifferS) {
    found.add("certificate",
              "the gateway's certificate becomes valid only in " +
                  duration_text(static_cast<std::uint64_t>(*left_s - lasts_s) * kNsPerSecond),
              "compare `date -u` with the correct time, or install the previous certificate");
  }
}

// As for passes: certificates that last only days are renewed before their last fifth.
void certificate_ends(const GatewayFacts& gateway, std::uint64_t now_s, Found& found) {
  const auto left_s = certificate_left_s(gateway, now_s);
  if (!left_s || *left_s <= 0) return;
  const auto left = static_cast<std::uint64_t>(*left_s);
  const std::uint64_t lasts_s = gateway.certificate_lasts_s;
  if (left > agent::kLongestPassWarningS || (lasts_s != 0 && left > lasts_s / 5)) return;
  found.add("certificate",
            "the gateway's certificate expires in " + duration_text(left * kNsPerSecond));
}

// A program that fails soon after each start runs for most of the time.
void agent_unit_down(const Facts& facts, Found& found) {
  for (const AgentUnit& unit : facts.agent_units) {
    const bool is_young = unit.state == "running" && unit.runs_ns < 6 * kNsPerSecond;
    const bool loops = unit.state == "auto-restart" || (is_young && unit.restarts > 1);
    if (!loops && unit.state != "failed" && (unit.state != "dead" || !unit.is_enabled)) continue;
    found.add(unit.name,
              loops ? fmt::format("its program keeps exiting: {} so far",
                                  counted(unit.restarts, "restart"))
                    : "the unit is not running",
              fmt::format("`journalctl -u {0}` says why; then: systemctl restart {0}", unit.name));
  }
}

constexpr std::string_view kRenew =
    "renew the certificate and its chain, then: systemctl reload sluice-gateway";

constexpr Alert kCertificateEnds{.name = "SluiceCertificateEnds",
                                 .after = "10m",
                                 .also =
                                     "sluice_gateway_certificate_end_seconds - time() < 14 * 86400 "
                                     "unless sluice_gateway_certificate_end_seconds - time() > "
                                     "sluice_gateway_certificate_lifetime_seconds / 5",
                                 .also_when = "a gateway's own metrics show this"};

// clang-format off
constexpr Row kRows[] = {
    {"gateway_down", Severity::kStops, {"SluiceGatewayDown", "1m"},
     "No gateway is attached to a port for gateways",
     kCorrectAndRestart, gateway_down},
    {"gateway_hangs", Severity::kStops, {"SluiceGatewayHangs", "1m"},
     "The gateway has not answered for 4 s",
     "systemctl restart sluice-gateway", each_gateway<gateway_hangs>},
    {"gateway_slow", Severity::kNote, {"SluiceGatewaySlow", "5m"},
     "The gateway keeps pausing for more than 100 ms",
     "check whether sluice-gateway has a CPU limit, shares a busy core, or is short of memory; if "
     "it uses a whole core, add a gateway", each_gateway<gateway_slow>},
    {"gateway_nearly_full", Severity::kHarms, {"SluiceGatewayNearlyFull", "5m"},
     "The gateway is at 90 % of its limit of connections, agents or memory",
     "raise the limit with `sluice gateway set`", each_gateway<gateway_nearly_full>},
    {"gateway_files_bad", Severity::kHarms, {"SluiceGatewayFilesBad", "15m"},
     "The gateway's configuration, certificate or key is not valid, or its last reload has failed",
     kCorrectAndReload, gateway_files_bad},
    {"issuer_away", Severity::kHarms, {"SluiceIssuerAway", "5m"},
     "The gateway cannot fetch the signing keys of the OAuth issuer",
     "fix the error that the gateway logs with event=issuer_away", each_gateway<issuer_away>},
    {"users_pass_refused", Severity::kStops, {"SluiceUsersPassRefused", "1m"},
     "The gateway's pass for signed-in users has expired, or the router rejects it",
     "run `sluice pass renew FILE` on gateway.sign-in.pass-file; replace a revoked pass with one "
     "from `sluice pass create --users`", each_gateway<users_pass_refused>},
    {"users_pass_expires", Severity::kHarms, {"SluiceUsersPassExpires", "10m"},
     "The gateway's pass for users is in the last fifth of its lifetime and expires within 14 days",
     "run `sluice pass renew FILE` on gateway.sign-in.pass-file", each_gateway<users_pass_expires>},
    {"gateway_pass_expired", Severity::kNote, {"SluiceGatewayPassExpired", "1m"},
     "The gateway has rejected an expired pass in the last 5 minutes",
     "the gateway logs the pass with event=pass_expired; renew it with `sluice pass renew FILE`",
     each_gateway<gateway_pass_expired>},
    {"issuer_keys_unusable", Severity::kHarms, {"SluiceIssuerKeysUnusable", "5m"},
     "The OAuth issuer has no signing key that the gateway supports",
     "give the issuer an RSA or EC key; the gateway logs the cause with event=issuer_keys_unusable",
     each_gateway<issuer_keys_unusable>},
    {"span_receiver_away", Severity::kHarms, {"SluiceSpanReceiverAway", "15m"},
     "The gateway cannot export its spans to gateway.traces.url",
     "fix the error that the gateway logs with event=span_receiver_away",
     each_gateway<span_receiver_away>},
    {"certificate_ended", Severity::kStops, {"SluiceCertificateEnded", "1m"},
     "The gateway's certificate or its CA certificate has expired",
     kRenew, each_gateway<certificate_ended>},
    {"certificate_refused", Severity::kHarms, {"SluiceCertificateRefused", "1m"},
     "The gateway's certificate is for another host, or not valid yet",
     kCorrectAndReload, each_gateway<certificate_refused>},
    {"certificate_ends", Severity::kHarms, kCertificateEnds,
     "The gateway's certificate is in the last fifth of its lifetime and expires within 14 days",
     kRenew, each_gateway<certificate_ends>},
    {"agent_unit_down", Severity::kHarms, {"SluiceAgentUnitDown", "2m"},
     "A bridge or agent of this machine (sluice-agent@NAME) is not running, or keeps exiting",
     "check the unit's journal", agent_unit_down},
};
// clang-format on

}  // namespace
}  // namespace services

std::span<const Row> service_rows() {
  return services::kRows;
}

}  // namespace sluice::health
