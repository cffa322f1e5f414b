// The keys of gateway.yaml, with their help and ranges. Reading the file and `sluice gateway`
// follow from these tables. Constant data; any thread.
#pragma once

#include "config/gateway.hpp"
#include "config/schema/table_entry.hpp"

namespace sluice::config {

struct GatewayFile {
  Gateway gateway;
};

constexpr Rule gateway_limit(std::string_view help, std::uint64_t max) noexcept {
  return {.help = help, .change = Change::kLive, .min = 1, .max = max};
}

inline constexpr std::tuple kGatewayLimitKeys{
    Key{"start-s", &GatewayLimits::start_s,
        gateway_limit("Time for TLS, the headers and the hello together.", 3600)},
    Key{"body-pause-s", &GatewayLimits::body_pause_s,
        gateway_limit("Longest pause in the body of a request.", 3600)},
    Key{"idle-s", &GatewayLimits::idle_s,
        gateway_limit("Longest time between two requests of a connection.", 86'400)},
    Key{"reader-s", &GatewayLimits::reader_s,
        gateway_limit("Longest time in which a client takes nothing of its response.", 86'400)},
    Key{"stop-delay-s",
        &GatewayLimits::stop_delay_s,
        {.help = "Time after SIGTERM in which only /healthz fails, for load balancers.",
         .change = Change::kLive,
         .min = 0,
         .max = 3600}},
    Key{"drain-s", &GatewayLimits::drain_s,
        gateway_limit("Time that open calls get once the port is closed.", 3600)},
    Key{"message-mb", &GatewayLimits::message_mb,
        gateway_limit("Size of a body, or of the payload of a frame.", 16)},
    Key{"connections", &GatewayLimits::connections, gateway_limit("All connections.", 1'000'000)},
    Key{"strangers", &GatewayLimits::strangers,
        gateway_limit("Connections that have shown no good pass yet.", 1'000'000)},
    Key{"agents", &GatewayLimits::agents,
        gateway_limit("One for each WebSocket, and one for each pass of HTTP requests.", 30'000)},
    Key{"pass-calls", &GatewayLimits::pass_calls,
        gateway_limit("Open calls of one pass.", 1'000'000)},
    Key{"pass-connections", &GatewayLimits::pass_connections,
        gateway_limit("Connections of one pass.", 1'000'000)},
    Key{"pass-memory-mb", &GatewayLimits::pass_memory_mb,
        gateway_limit("Memory for the messages of one pass.", 1'000'000)},
    Key{"memory-mb", &GatewayLimits::memory_mb,
        gateway_limit("Memory for the messages of all passes.", 1'000'000)},
    Key{"unknown-passes", &GatewayLimits::unknown_passes,
        gateway_limit("Passes per second that the router is asked about.", 1'000'000)},
    Key{"unknown-passes-per-address", &GatewayLimits::unknown_passes_per_address,
        gateway_limit("Of these, from one IPv4 address or IPv6 network (/64).", 1'000'000)},
};

constexpr Rule gateway_text(std::string_view help, const Syntax& syntax = kAnyText) noexcept {
  return {.help = help, .change = Change::kLive, .syntax = &syntax};
}

inline constexpr Syntax kAuditWord{
    [](std::string_view text) { return text == "users" || text == "all" || text == "off"; },
    "users | all | off"};

inline constexpr std::tuple kGrantKeys{
    Key{"claim", &Grant::claim,
        gateway_text("Claim of the token, or a path to it; without one, everybody fits.")},
    Key{"has", &Grant::has, gateway_text("Its value, an item of its list, or a word of a scope.")},
    Key{"call", &Grant::call,
        gateway_text("Capabilities that users may call.", kCapabilityPattern)},
    Key{"tools", &Grant::tools, gateway_text("Single tools, as SERVER/TOOL; * may end one.")},
};

inline constexpr std::tuple kSignInKeys{
    Key{"issuer", &GatewaySignIn::issuer,
        gateway_text("URL of the OAuth server whose tokens are accepted.")},
    Key{"pass-file", &GatewaySignIn::pass_file,
        gateway_text("File with the pass of all users, made with --users.", kAnyPath)},
    Key{"ca-file", &GatewaySignIn::ca_file,
        gateway_text("PEM file with the issuer's authority; default: the system's.", kAnyPath)},
    Key{"scopes", &GatewaySignIn::scopes, gateway_text("Scopes that clients are told to ask for.")},
    Key{"audiences", &GatewaySignIn::audiences,
        gateway_text("Values of the claim aud that hold beside the gateway's URL.")},
    Key{"user-claim", &GatewaySignIn::user_claim, gateway_text("Claim that names the user.")},
    Key{"blocked", &GatewaySignIn::blocked,
        gateway_text("Users who are refused although their token holds.")},
    List{"grants", &GatewaySignIn::grants, kGrantKeys, "What users may call.", Change::kLive, ""},
};

inline constexpr std::tuple kTraceKeys{
    Key{"url", &GatewayTraces::url, gateway_text("Where spans are posted, as OTLP/HTTP.")},
    Key{"headers-file", &GatewayTraces::headers_file,
        gateway_text("File with the headers of these posts, one in each line.", kAnyPath)},
    Key{"ca-file", &GatewayTraces::ca_file,
        gateway_text("PEM file with the receiver's authority; default: the system's.", kAnyPath)},
    Key{"sample",
        &GatewayTraces::sample,
        {.help = "Share of the calls without a trace context that begin a trace.",
         .change = Change::kLive,
         .min = 0,
         .max = 1}},
};

inline constexpr std::tuple kGatewayKeys{
    Key{"listen", &Gateway::listen, {.help = "TCP address for HTTP and WebSocket."}},
    Key{"url",
        &Gateway::url,
        {.help = "Address by which clients know the gateway; default: from listen.",
         .change = Change::kLive,
         .syntax = &kAnyText}},
    Key{"certificate",
        &Gateway::certificate,
        {.help = "PEM file with the certificate and its chain.",
         .change = Change::kLive,
         .syntax = &kAnyPath}},
    Key{"key",
        &Gateway::key,
        {.help = "PEM file with its private key.", .change = Change::kLive, .syntax = &kAnyPath}},
    Key{"origins",
        &Gateway::origins,
        {.help = "Origins of the web pages that may use the gateway.",
         .change = Change::kLive,
         .syntax = &kAnyText}},
    Key{"behind-proxy",
        &Gateway::behind_proxy,
        {.help = "Only a proxy connects, which ends TLS and sets X-Forwarded-For."}},
    Key{"insecure",
        &Gateway::insecure,
        {.help = "For development: plain HTTP beyond loopback, under any host name."}},
    Key{"router",
        &Gateway::router,
        {.help = "The router's port for gateways.", .syntax = &kAbsolutePath}},
    Key{"metrics-listen",
        &Gateway::metrics_listen,
        {.help = "TCP address of the Prometheus endpoint, or off.", .word = "off"}},
    Key{"audit", &Gateway::audit,
        gateway_text("Whose calls get a line in the log: users, all or off.", kAuditWord)},
    Section{"sign-in", &Gateway::sign_in, kSignInKeys, "How people sign in with OAuth.", ""},
    Section{"traces", &Gateway::traces, kTraceKeys, "The export of a span for each call.", ""},
    Section{"limits", &Gateway::limits, kGatewayLimitKeys, "What clients may use.", ""},
};

inline constexpr std::tuple kGatewayFileKeys{
    Section{"gateway", &GatewayFile::gateway, kGatewayKeys, "The gateway.", ""},
};

// Reads the values as the table defines them (config/load/reader.cpp).
void read_gateway_file(const Node& document, Report& report, GatewayFile& file);

}  // namespace sluice::config
