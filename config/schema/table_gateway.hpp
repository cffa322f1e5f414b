// The keys of gateway.yaml, with their help and ranges. The reader, `sluice gateway`, the man page
// and the manual's generated/gateway-settings.md follow from these tables. Constant data; any
// thread.
#pragma once

#include "config/gateway.hpp"
#include "config/schema/table_entry.hpp"

namespace sluice::config {

struct GatewayFile {
  Gateway gateway;
};

constexpr Rule gateway_limit(std::string_view help, std::uint64_t max,
                             std::string_view details = {}) noexcept {
  return {.help = help, .change = Change::kLive, .min = 1, .max = max, .details = details};
}

constexpr Rule measured_in(std::string_view unit, Rule rule) noexcept {
  rule.unit = unit;
  return rule;
}

inline constexpr std::tuple kGatewayLimitKeys{
    Key{"start-s", &GatewayLimits::start_s,
        measured_in(
            "s",
            gateway_limit("Time limit for the TLS handshake, the request headers and the WebSocket "
                          "hello together.",
                          3600))},
    Key{"body-pause-s", &GatewayLimits::body_pause_s,
        measured_in("s", gateway_limit("Longest pause in the body of a request.", 3600))},
    Key{"idle-s", &GatewayLimits::idle_s,
        measured_in(
            "s", gateway_limit("Maximum idle time between two requests on a connection.", 86'400))},
    Key{"reader-s", &GatewayLimits::reader_s,
        measured_in(
            "s",
            gateway_limit("Maximum time for which a client may stop reading its response.", 86'400,
                          "The connection is then closed, and its calls are cancelled."))},
    Key{"stop-delay-s",
        &GatewayLimits::stop_delay_s,
        {.help = "Time after SIGTERM in which only /healthz fails, for load balancers.",
         .change = Change::kLive,
         .min = 0,
         .max = 3600,
         .unit = "s",
         .details = "It applies only with behind-proxy, or with TLS on an address other than "
                    "loopback. SIGINT skips it."}},
    Key{"drain-s", &GatewayLimits::drain_s,
        measured_in(
            "s",
            gateway_limit(
                "Time for calls in progress to finish after the listening port is closed.", 3600))},
    Key{"message-mb", &GatewayLimits::message_mb,
        measured_in("MiB",
                    gateway_limit("Maximum size of a request body or of a frame's payload.", 16))},
    Key{"connections", &GatewayLimits::connections,
        gateway_limit("Maximum number of connections.", 1'000'000,
                      "At the limit, the oldest unauthenticated connection is closed. If there is "
                      "none, the new one gets status 503.")},
    Key{"strangers", &GatewayLimits::strangers,
        gateway_limit("Maximum number of connections that have not authenticated yet.", 1'000'000,
                      "At the limit, the oldest one is closed.")},
    Key{"agents", &GatewayLimits::agents,
        gateway_limit(
            "Maximum number of agents: one per WebSocket, and one per pass used in HTTP requests.",
            30'000)},
    Key{"pass-calls", &GatewayLimits::pass_calls,
        gateway_limit("Maximum number of concurrent calls per pass.", 1'000'000,
                      "It also applies to each signed-in user.")},
    Key{"pass-connections", &GatewayLimits::pass_connections,
        gateway_limit("Maximum number of connections per pass.", 1'000'000,
                      "It also applies to each signed-in user.")},
    Key{"pass-memory-mb", &GatewayLimits::pass_memory_mb,
        measured_in(
            "MiB",
            gateway_limit(
                "Memory for the messages of one pass.", 1'000'000,
                "The limit includes subscriptions. It also applies to each signed-in user."))},
    Key{"memory-mb", &GatewayLimits::memory_mb,
        measured_in("MiB", gateway_limit("Memory for the messages of all passes.", 1'000'000))},
    Key{"unknown-passes", &GatewayLimits::unknown_passes,
        gateway_limit(
            "Maximum number of unknown passes per second that are verified with the router.",
            1'000'000, "It also limits the checks of new token signatures.")},
    Key{"unknown-passes-per-address", &GatewayLimits::unknown_passes_per_address,
        gateway_limit(
            "The limit on unknown passes for a single IPv4 address or IPv6 network (/64).",
            1'000'000, "A token counts only if its signature is invalid.")},
};

constexpr Rule gateway_text(std::string_view help, const Syntax& syntax = kAnyText,
                            std::string_view details = {}) noexcept {
  return {.help = help, .change = Change::kLive, .syntax = &syntax, .details = details};
}

inline constexpr Syntax kAuditWord{
    [](std::string_view text) { return text == "users" || text == "all" || text == "off"; },
    "users | all | off"};

inline constexpr std::tuple kGrantKeys{
    Key{"claim", &Grant::claim,
        gateway_text("Name or path of a token claim; if omitted, the grant applies to all users.",
                     kAnyText,
                     "If no claim has this name, it is read as a path, such as realm_access.roles, "
                     "or groups.name for a list of objects.")},
    Key{"has", &Grant::has,
        gateway_text("Value that the claim must equal, or contain as a list item or scope.",
                     kAnyText, "For the claims scope and scp, it matches one word.")},
    Key{"call", &Grant::call,
        gateway_text(
            "Capabilities that users may call.", kCapabilityPattern,
            "They apply to every endpoint of the gateway, with the same patterns and restrictions "
            "as a pass's --call. mcp/demo allows the whole MCP server demo.")},
    Key{"tools", &Grant::tools,
        gateway_text(
            "Individual tools that users may call, as SERVER/TOOL; a trailing * is a wildcard.",
            kAnyText,
            "Use the server's original names: the tool that clients see as demo__echo is "
            "demo/echo.")},
};

inline constexpr std::tuple kSignInKeys{
    Key{"issuer", &GatewaySignIn::issuer,
        gateway_text("URL of the OAuth server whose tokens are accepted.", kAnyText,
                     "It must be the exact value of the tokens' iss claim, and must use https, "
                     "except on loopback.")},
    Key{"pass-file", &GatewaySignIn::pass_file,
        gateway_text("File with the pass of all users, made with --users.", kAnyPath,
                     "The gateway reads it every 2 s. Renew it with 'sluice pass renew FILE', "
                     "which interrupts no call. Revoke an old pass only after the gateway has "
                     "logged event=users_pass_changed.")},
    Key{"ca-file", &GatewaySignIn::ca_file,
        gateway_text("PEM file with the issuer's CA certificate; default: the system's.", kAnyPath,
                     "It is used instead of the system's CAs.")},
    Key{"keys", &GatewaySignIn::keys,
        gateway_text("URL or file of the issuer's keys (JWKS); default: from its metadata.",
                     kAnyPath,
                     "Set it if the gateway cannot reach the issuer's URL. A URL must use https, "
                     "except on loopback.")},
    Key{"scopes", &GatewaySignIn::scopes,
        gateway_text("Scopes that clients are told to request.", kAnyText,
                     "Some issuers reject requests without a scope. The gateway requires a scope "
                     "only if a grant tests for it.")},
    Key{"audiences", &GatewaySignIn::audiences,
        gateway_text("Values of the aud claim to accept in addition to the gateway's URL.",
                     kAnyText,
                     "Set it for an issuer that ignores the resource parameter. A token without "
                     "aud is accepted if its client_id is listed. List a client id only if your "
                     "issuer needs it, because the gateway cannot recognise every ID token.")},
    Key{"user-claim", &GatewaySignIn::user_claim,
        gateway_text("Claim that names the user.", kAnyText,
                     "Choose one that users cannot change. An email address is rejected if the "
                     "token's email_verified is false.")},
    Key{"blocked", &GatewaySignIn::blocked,
        gateway_text("Users to reject even with a valid token.", kAnyText,
                     "Names are case-sensitive, except for email addresses.")},
    List{"grants", &GatewaySignIn::grants, kGrantKeys,
         "What users may call. A user gets the combined permissions of all matching grants, but "
         "never more than the pass in pass-file allows.",
         Change::kLive, ""},
};

inline constexpr std::tuple kTraceKeys{
    Key{"url", &GatewayTraces::url,
        gateway_text("URL to which spans are exported over OTLP/HTTP.", kAnyText,
                     "Give the full URL, such as http://127.0.0.1:4318/v1/traces. Spans are "
                     "encoded with protobuf.")},
    Key{"headers-file", &GatewayTraces::headers_file,
        gateway_text("File with HTTP headers for the export requests, one per line.", kAnyPath,
                     "An example is 'Authorization: Bearer KEY'. The file is read at startup and "
                     "on reload.")},
    Key{"ca-file", &GatewayTraces::ca_file,
        gateway_text("PEM file with the collector's CA certificate; default: the system's.",
                     kAnyPath)},
    Key{"sample",
        &GatewayTraces::sample,
        {.help = "Fraction of the calls without a trace context that start a new trace.",
         .change = Change::kLive,
         .min = 0,
         .max = 1,
         .details = "Other calls follow the caller's sampled flag."}},
};

inline constexpr std::tuple kGatewayKeys{
    Key{"listen",
        &Gateway::listen,
        {.help = "TCP address for HTTP and WebSocket.",
         .details =
             "Any address other than loopback needs a certificate, behind-proxy or insecure."}},
    Key{"url",
        &Gateway::url,
        {.help = "Public URL of the gateway; default: derived from listen.",
         .change = Change::kLive,
         .syntax = &kAnyText,
         .details =
             "It may include a path. Requests for any other host name are rejected. The check "
             "ignores the port, and treats localhost, 127.0.0.1 and [::1] as the same host."}},
    Key{"certificate",
        &Gateway::certificate,
        {.help = "PEM file with the certificate and its chain.",
         .change = Change::kLive,
         .syntax = &kAnyPath,
         .details = "The user sluice-gateway must be able to read it."}},
    Key{"key",
        &Gateway::key,
        {.help = "PEM file with the certificate's private key.",
         .change = Change::kLive,
         .syntax = &kAnyPath,
         .details = "The user sluice-gateway must be able to read it."}},
    Key{"origins",
        &Gateway::origins,
        {.help = "Origins of the web pages that may use the gateway.",
         .change = Change::kLive,
         .syntax = &kAnyText,
         .details =
             "The gateway allows cross-origin requests (CORS) from them. An example is "
             "https://app.example.com, and http://localhost:* allows every port of that host."}},
    Key{"metadata-headers",
        &Gateway::metadata_headers,
        {.help = "HTTP request headers that become call metadata, such as x-request-id.",
         .change = Change::kLive,
         .syntax = &kAnyText,
         .details = "The name baggage imports the entries of that W3C header. Metadata spreads to "
                    "nested calls, so do not list a header that contains a secret."}},
    Key{"behind-proxy",
        &Gateway::behind_proxy,
        {.help =
             "All clients connect through a proxy that terminates TLS and sets X-Forwarded-For.",
         .details = "The certificate is then optional, and url is required."}},
    Key{"require-pongs",
        &Gateway::require_pongs,
        {.help =
             "Treat a client that answers no WebSocket ping as absent, even if TCP still works.",
         .change = Change::kLive,
         .details = "Behind a proxy, only this reveals a lost network. Leave it off if Node.js "
                    "clients block their event loop for seconds, or they can miss records."}},
    Key{"insecure",
        &Gateway::insecure,
        {.help =
             "For development: allow plain HTTP on non-loopback addresses, under any host name.",
         .details = "Passes and origins are still checked."}},
    Key{"router",
        &Gateway::router,
        {.help = "The router's port for gateways.", .syntax = &kAbsolutePath}},
    Key{"metrics-listen",
        &Gateway::metrics_listen,
        {.help = "TCP address of the Prometheus endpoint, or off.", .word = "off"}},
    Key{"audit", &Gateway::audit,
        gateway_text(
            "Whose calls are logged: users, all or off.", kAuditWord,
            "The value users logs the calls of signed-in users and the calls made for a user, and "
            "all also logs the other callers with passes.")},
    Section{"sign-in", &Gateway::sign_in, kSignInKeys, "How people sign in with OAuth.",
            kGatewayUnit},
    Section{"traces", &Gateway::traces, kTraceKeys, "The export of a span for each call.",
            kGatewayUnit},
    Section{"limits", &Gateway::limits, kGatewayLimitKeys, "Resource limits for clients.",
            kGatewayUnit},
};

inline constexpr std::tuple kGatewayFileKeys{
    Section{"gateway", &GatewayFile::gateway, kGatewayKeys, "Addresses, TLS and logging.",
            kGatewayUnit},
};

// Reads the values as the table defines them (config/load/reader.cpp).
void read_gateway_file(const Node& document, Report& report, GatewayFile& file);

}  // namespace sluice::config
