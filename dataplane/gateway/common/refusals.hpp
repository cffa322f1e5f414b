// Defines why the gateway refuses a request or closes a connection, and how a call fails. Each
// refusal has one reason, and is counted once, in sluice_gateway_refused_total. Any thread may use
// this file.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "sdk/core/engine/common/failure.hpp"
#include "sluice/agent.h"

namespace sluice::gateway {

// Each row has the enumerator, the metric's label, the HTTP status and the reason for the client.
// The manual explains each label.
#define SLUICE_GATEWAY_REFUSALS(ROW)                          \
  ROW(kTls, "tls", 400, SLUICE_INVALID)                       \
  ROW(kSlowStart, "slow_start", 408, SLUICE_TIMEOUT)          \
  ROW(kSlowBody, "slow_body", 408, SLUICE_TIMEOUT)            \
  ROW(kSlowReader, "slow_reader", 408, SLUICE_TIMEOUT)        \
  ROW(kIdle, "idle", 408, SLUICE_TIMEOUT)                     \
  ROW(kSilent, "silent", 408, SLUICE_TIMEOUT)                 \
  ROW(kBadHttp, "bad_http", 400, SLUICE_INVALID)              \
  ROW(kLongHeaders, "long_headers", 431, SLUICE_TOO_LARGE)    \
  ROW(kTooLarge, "too_large", 413, SLUICE_TOO_LARGE)          \
  ROW(kOrigin, "origin", 403, SLUICE_DENIED)                  \
  ROW(kHost, "host", 421, SLUICE_INVALID)                     \
  ROW(kNotFound, "not_found", 404, SLUICE_INVALID)            \
  ROW(kMethod, "method", 405, SLUICE_INVALID)                 \
  ROW(kInvalid, "invalid", 400, SLUICE_INVALID)               \
  ROW(kBadJson, "bad_json", 400, SLUICE_INVALID)              \
  ROW(kBadFrame, "bad_frame", 400, SLUICE_INVALID)            \
  ROW(kNoPass, "no_pass", 401, SLUICE_DENIED)                 \
  ROW(kBadPass, "bad_pass", 401, SLUICE_DENIED)               \
  ROW(kPassEnded, "pass_ended", 401, SLUICE_DENIED)           \
  ROW(kBadToken, "bad_token", 401, SLUICE_DENIED)             \
  ROW(kTokenEnded, "token_ended", 401, SLUICE_DENIED)         \
  ROW(kDenied, "denied", 403, SLUICE_DENIED)                  \
  ROW(kUnknownPasses, "unknown_passes", 429, SLUICE_BUSY)     \
  ROW(kPassCalls, "pass_calls", 429, SLUICE_BUSY)             \
  ROW(kPassConnections, "pass_connections", 429, SLUICE_BUSY) \
  ROW(kPassMemory, "pass_memory", 429, SLUICE_BUSY)           \
  ROW(kPassRequests, "pass_requests", 429, SLUICE_BUSY)       \
  ROW(kInstances, "instances", 429, SLUICE_BUSY)              \
  ROW(kConnections, "connections", 503, SLUICE_BUSY)          \
  ROW(kStrangers, "strangers", 503, SLUICE_BUSY)              \
  ROW(kAgents, "agents", 503, SLUICE_BUSY)                    \
  ROW(kMemory, "memory", 503, SLUICE_BUSY)                    \
  ROW(kNoRouter, "no_router", 503, SLUICE_UNREACHABLE)        \
  ROW(kNoIssuer, "no_issuer", 503, SLUICE_UNREACHABLE)        \
  ROW(kUsersPass, "users_pass", 503, SLUICE_UNREACHABLE)      \
  ROW(kClosing, "closing", 503, SLUICE_CLOSED)                \
  ROW(kMcpHeader, "mcp_header", 400, SLUICE_INVALID)          \
  ROW(kMcpVersion, "mcp_version", 400, SLUICE_INVALID)

enum class Refusal : std::uint8_t {
#define SLUICE_ROW(name, label, status, reason) name,
  SLUICE_GATEWAY_REFUSALS(SLUICE_ROW)
#undef SLUICE_ROW
};

struct RefusalRow {
  std::string_view label;
  unsigned status;
  sluice_reason reason;
};

inline constexpr std::array kRefusals = {
#define SLUICE_ROW(name, label, status, reason) RefusalRow{label, status, reason},
    SLUICE_GATEWAY_REFUSALS(SLUICE_ROW)
#undef SLUICE_ROW
};

constexpr const RefusalRow& row_of(Refusal refusal) noexcept {
  return kRefusals[static_cast<std::size_t>(refusal)];
}

struct Failure {
  sluice_reason reason = SLUICE_OK;
  sluice_delivered delivered = SLUICE_NOT_DELIVERED;
  bool retryable = false;
  std::string detail;  // The text may come from an agent, and can contain any bytes.
  // This is set if the gateway itself refuses. The code that tells the client also counts it.
  std::optional<Refusal> refusal = std::nullopt;
  std::uint16_t code = 0;  // This is the handler's error code, or 0.
  // A call to all replicas lists the failure of each one here.
  agentlib::MemberFailures members = nullptr;

  // The gateway's own refusals do not know whether a call that may have run is idempotent.
  bool may_retry() const noexcept {
    return retryable && (!refusal || delivered == SLUICE_NOT_DELIVERED);
  }
};

inline Failure refused(Refusal refusal, std::string detail) {
  const RefusalRow& row = row_of(refusal);
  return {.reason = row.reason,
          .retryable = row.status == 408 || row.status == 429 || row.status == 503,
          .detail = std::move(detail),
          .refusal = refusal};
}

// Returns the HTTP status for a failure.
unsigned status_of(const Failure& failure) noexcept;
// Returns the name that clients see, such as "lost contact".
std::string_view name_of(sluice_reason reason) noexcept;
std::string_view name_of(sluice_delivered delivered) noexcept;
// Masks passes and tokens, which people sometimes enter as names by mistake. That takes quadratic
// time, so the text is first truncated to 4 KiB.
std::string without_credentials(std::string_view whole);
// Prepares untrusted text for an error message: masks credentials, shortens it and quotes it.
std::string cited_text(std::string_view text);
// Returns the detail for a client or the log, shortened and with passes masked.
std::string detail_of(const Failure& failure);
// Returns a JSON object with `reason`, `detail`, `delivered` ("yes", "no" or "unknown") and
// `retryable`, and with `code` and `members` if they are set.
std::string to_json(const Failure& failure);

}  // namespace sluice::gateway
