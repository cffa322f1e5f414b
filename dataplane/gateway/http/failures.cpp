#include "dataplane/gateway/http/failures.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/routes.hpp"
#include "dataplane/gateway/sign_in/discovery.hpp"

namespace sluice::gateway {
namespace {

// A2A 1.0 wants a list of typed details (its section 9.5), with the same values as sluice-a2a.
std::string details_of(const Failure& failure) {
  std::string reason(name_of(failure.reason));
  for (char& c : reason)
    c = c == ' ' ? '_' : static_cast<char>(c - 'a' + 'A');
  auto metadata = JsonWriter::object();
  metadata.member("delivered", name_of(failure.delivered));
  return json_array({JsonWriter::object()
                         .member("@type", "type.googleapis.com/google.rpc.ErrorInfo")
                         .member("domain", "sluice")
                         .member("reason", reason)
                         .raw("metadata", metadata.take())
                         .take()});
}

// Returns nothing unless the request is one of JSON-RPC.
std::optional<std::string> rpc_error_for(const HttpRequest& request, const Failure& failure) {
  const JsonObject call = JsonObject::parse(request.body).value_or(JsonObject());
  const Json id = call["id"];
  if (!call["jsonrpc"] || (!id.is_text() && !id.is_number())) return std::nullopt;
  const bool is_typed = a2a_version_of(request) >= kA2aVersion1;
  return error_response(id, kInternalErrorCode, detail_of(failure),
                        is_typed ? details_of(failure) : to_json(failure));
}

// Returns one JSON object with the fields of both, for clients that read either.
std::string merged(std::string first, std::string_view second) {
  first.back() = ',';
  first += second.substr(1);
  return first;
}

}  // namespace

std::string problem_for(const HttpRequest& request, const Failure& failure) {
  const bool may_be_rpc = is_to_one_agent(request.path) && request.may_be_json_rpc();
  const auto error = may_be_rpc ? rpc_error_for(request, failure) : std::nullopt;
  return (error ? merged(to_json(failure), *error) : to_json(failure)) + '\n';
}

LastEvent last_event_for(const HttpRequest& request, const Failure& failure) {
  const bool is_mcp = route_of(request.path) == serve_mcp;
  auto error =
      is_mcp || is_to_one_agent(request.path) ? rpc_error_for(request, failure) : std::nullopt;
  if (!error) return {"error", to_json(failure)};
  // MCP clients skip events with other names, and reject messages with other fields.
  if (is_mcp) return {"message", *std::move(error)};
  return {"error", merged(*std::move(error), to_json(failure))};
}

std::string challenge_for(const config::Gateway& settings, const HttpRequest& request,
                          const Failure& failure, const std::vector<std::string>& scopes) {
  constexpr std::size_t kMostBytes = 200;
  if (!failure.refusal) return "Bearer";  // a handler's own status
  std::vector<std::string> parameters;
  const auto add = [&](std::string_view name, std::string value) {
    std::ranges::replace_if(
        value, [](char c) { return c < ' ' || c > '~' || c == '"' || c == '\\'; }, '?');
    parameters.push_back(fmt::format(R"({}="{}")", name, value));
  };
  if (!settings.sign_in.issuer.empty()) {
    add("resource_metadata", resource_metadata_url(settings, request));
    if (!scopes.empty()) add("scope", fmt::to_string(fmt::join(scopes, " ")));
  }
  // A request without credentials gets no error information, but a challenge needs a parameter.
  if (failure.refusal != Refusal::kNoPass) {
    add("error", failure.refusal == Refusal::kDenied ? "insufficient_scope" : "invalid_token");
    add("error_description", detail_of(failure).substr(0, kMostBytes));
  }
  if (parameters.empty()) add("realm", "sluice");
  return fmt::format("Bearer {}", fmt::join(parameters, ", "));
}

}  // namespace sluice::gateway
