#include "dataplane/gateway/http/metrics.hpp"

#include <fmt/format.h>

#include <array>

#include "sluice/base/clock.hpp"

namespace sluice::gateway {
namespace {

using Value = std::optional<std::uint64_t>;

template <auto kMember>
Value counted(const ServerState& server) {
  return server.pool.counters().*kMember;
}

Value certificate_end(const ServerState& server) {
  return server.certificate_ends_s != 0 ? Value(server.certificate_ends_s) : std::nullopt;
}

template <auto kFunction>
Value of_sign_in(const ServerState& server) {
  const SignIn& sign_in = server.services.sign_in;
  return sign_in.is_on() ? Value((sign_in.*kFunction)()) : std::nullopt;
}

template <auto kFunction>
Value of_spans(const ServerState& server) {
  const Spans& spans = server.services.calls.spans;
  return spans.is_on() ? Value((spans.*kFunction)()) : std::nullopt;
}

constexpr std::array kMetrics{
    Metric{"sluice_gateway_attached", "Whether the gateway is attached to its router.",
           [](const ServerState& server) -> Value { return server.is_attached ? 1 : 0; }},
    Metric{"sluice_gateway_connections", "Open connections.",
           [](const ServerState& server) -> Value { return server.connections; }},
    Metric{"sluice_gateway_strangers", "Connections that have not authenticated.",
           [](const ServerState& server) -> Value { return server.strangers.size(); }},
    Metric{"sluice_gateway_agents", "Agents of clients.",
           [](const ServerState& server) -> Value { return server.pool.agents(); }},
    Metric{"sluice_gateway_passes", "Passes and users that are active.",
           [](const ServerState& server) -> Value { return server.pool.passes(); }},
    Metric{"sluice_gateway_expired_pass_services",
           "Services whose expired pass was rejected in the last 5 minutes, and that have not "
           "connected with a valid pass since.",
           [](const ServerState& server) -> Value {
             return server.services.expired_passes.services();
           }},
    Metric{"sluice_gateway_open_calls", "Client calls in progress.",
           counted<&GatewayCounters::open_calls>},
    Metric{"sluice_gateway_memory_bytes", "Messages in memory.", counted<&GatewayCounters::memory>},
    Metric{"sluice_gateway_requests_total", "HTTP requests.", counted<&GatewayCounters::requests>},
    Metric{"sluice_gateway_calls_total", "Calls of clients.", counted<&GatewayCounters::calls>},
    Metric{"sluice_gateway_failed_calls_total", "Calls of clients that failed in the fleet.",
           counted<&GatewayCounters::failed_calls>},
    Metric{"sluice_gateway_served_total", "Messages from the fleet to clients.",
           counted<&GatewayCounters::served>},
    Metric{"sluice_gateway_certificate_end_seconds", "When the certificate expires.",
           certificate_end},
    Metric{"sluice_gateway_certificate_lifetime_seconds",
           "Total validity period of the certificate.",
           [](const ServerState& server) {
             return certificate_end(server) ? Value(server.certificate_lasts_s) : std::nullopt;
           }},
    Metric{"sluice_gateway_certificate_foreign",
           "Whether the certificate does not match the host of the gateway's URL.",
           [](const ServerState& server) {
             return certificate_end(server) ? Value(server.certificate_is_foreign ? 1 : 0)
                                            : std::nullopt;
           }},
    Metric{"sluice_gateway_issuer_away", "Whether the last request for the issuer's keys failed.",
           of_sign_in<&SignIn::issuer_is_away>},
    Metric{"sluice_gateway_users_pass_refused",
           "Whether the pass of the users has expired, or the router has rejected it.",
           of_sign_in<&SignIn::pass_is_refused>},
    Metric{"sluice_gateway_users_pass_end_seconds", "When the pass of the users expires.",
           of_sign_in<&SignIn::pass_end_s>},
    Metric{"sluice_gateway_users_pass_lifetime_seconds",
           "Total validity period of the pass of the users.", of_sign_in<&SignIn::pass_lifetime_s>},
    Metric{"sluice_gateway_issuer_keys_unusable",
           "Whether the issuer has no key that the gateway supports.",
           of_sign_in<&SignIn::keys_are_unusable>},
    Metric{"sluice_gateway_issuer_keys", "Keys of the issuer that the gateway has.",
           of_sign_in<&SignIn::keys>},
    Metric{"sluice_gateway_issuer_fetches_total", "Requests for the issuer's keys.",
           of_sign_in<&SignIn::fetches>},
    Metric{"sluice_gateway_tokens", "Valid tokens in the cache.", of_sign_in<&SignIn::tokens>},
    Metric{"sluice_gateway_audit_lines_total", "Calls that were logged.",
           [](const ServerState& server) -> Value { return server.services.calls.audit.lines(); }},
    Metric{"sluice_gateway_spans_exported_total", "Spans that the collector accepted.",
           of_spans<&Spans::exported>},
    Metric{"sluice_gateway_spans_dropped_total",
           "Spans dropped because the queue was full or the collector did not accept them.",
           of_spans<&Spans::dropped>},
    Metric{"sluice_gateway_spans_waiting", "Spans queued for export.", of_spans<&Spans::waiting>},
    Metric{"sluice_gateway_span_receiver_away", "Whether the last export of spans failed.",
           of_spans<&Spans::receiver_is_away>},
    Metric{"sluice_gateway_log_lost_lines_total", "Log lines that could not be written.",
           [](const ServerState& server) -> Value { return server.log_lost(); }},
    Metric{"sluice_gateway_log_wait_seconds", "How long the log has been blocked.",
           [](const ServerState& server) -> Value { return server.log_waits_ns() / kNsPerSecond; }},
    Metric{"sluice_gateway_reload_failed", "Whether the last reload was rejected.",
           [](const ServerState& server) -> Value { return server.reload_failed ? 1 : 0; }},
    Metric{"sluice_gateway_refused_total",
           "Requests, frames and connections that the gateway has rejected.", nullptr},
};

}  // namespace

std::span<const Metric> all_metrics() noexcept {
  return kMetrics;
}

std::string metrics_of(const ServerState& server) {
  std::string text;
  for (const Metric& metric : kMetrics) {
    const Value value = metric.value != nullptr ? metric.value(server) : std::nullopt;
    if (metric.value != nullptr && !value) continue;
    text +=
        fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", metric.name, metric.help, metric.type());
    if (value) {
      text += fmt::format("{} {}\n", metric.name, *value);
      continue;
    }
    for (std::size_t i = 0; i < kRefusals.size(); ++i) {
      text += fmt::format("{}{{reason=\"{}\"}} {}\n", metric.name, kRefusals[i].label,
                          server.pool.counters().refused[i]);
    }
  }
  return text;
}

}  // namespace sluice::gateway
