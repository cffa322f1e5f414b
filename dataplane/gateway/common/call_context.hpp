// Decides which metadata and which user a client's call carries. HTTP and WebSocket clients get the
// same checks. A refusal never quotes the metadata. Any thread may use this file.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/refusals.hpp"
#include "sdk/core/engine/common/call_context.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::gateway {

// Holds the unchecked values that a client has given for a call.
struct GivenContext {
  // The call fails if it cannot carry these two. An empty text replaces the default with nothing.
  std::optional<std::string> metadata = std::nullopt;
  std::optional<std::string> user = std::nullopt;
  // These two are inherited, or converted from headers. They are omitted if they cannot be carried.
  std::optional<std::string> default_metadata = std::nullopt;
  std::optional<std::string> default_user = std::nullopt;
  bool is_carried = true;  // This is false for posts and publish/subscribe operations.
};

// Holds the values that the caller may send.
struct CheckedContext {
  agentlib::ContextPtr values = nullptr;
  std::uint32_t flags = 0;  // SLUICE_METADATA and SLUICE_FOR_USER mark the explicit values.
  bool omits_user = false;  // The service's pass does not cover the inherited user.
  bool has_claim = false;   // It covers the users of some service.

  bool is_empty() const noexcept { return values == nullptr; }
  // Returns SERVICE/NAME, or an empty text.
  std::string_view user() const noexcept {
    return values && values->user ? values->user->text() : std::string_view();
  }
};

// `pass` is the caller's, and `is_encrypted` says whether its agent encrypts calls.
std::expected<CheckedContext, Failure> checked_context(const GivenContext& given,
                                                       const agent::PassClaims& pass,
                                                       bool is_encrypted);

}  // namespace sluice::gateway
