// Reads a call's metadata and user from the headers of an HTTP request, and converts the headers
// that gateway.metadata-headers lists. All input is untrusted. Any thread may use this file.
#pragma once

#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/call_context.hpp"
#include "dataplane/gateway/common/request.hpp"

namespace sluice::gateway {

// Returns the unchecked value of Sluice-For-User, as it was sent if it cannot be decoded.
std::string user_named_in(const HttpRequest& request);

// `converted` lists the headers that become metadata. If it has "baggage", `body_baggage` replaces
// that header. Sluice-Metadata takes precedence over these headers, and they over baggage.
// Converted entries that are invalid or exceed a limit are dropped.
std::expected<GivenContext, Failure> context_in(const HttpRequest& request,
                                                std::span<const std::string> converted,
                                                std::optional<std::string_view> body_baggage);

}  // namespace sluice::gateway
