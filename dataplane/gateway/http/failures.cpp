#include "dataplane/gateway/http/failures.hpp"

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
std::optional<std::string> rpc_error_for(const Request& request, const Failure& failure) {
  const JsonObject call = JsonObject::parse(request.body).value_or(JsonObject());
  const Json id = call["id"];
  if (!call["jsonrpc"] || (!id.is_text() && !id.is_number())) return std::nullopt;
  const bool is_typed = a2a_version_of(request) >= kA2aVersion1;
  return error_response(id, kInternalErrorCode, detail_of(failure),
                        is_typed ? details_of(failure) : to_json(failure));
}

}  // namespace

// It is both, for clients that read either.
std::string problem_for(const Request& request, const Failure& failure) {
  std::string problem = to_json(failure);
  const bool may_be_rpc = is_to_one_agent(request.path) && request.may_be_json_rpc();
  if (const auto error = may_be_rpc ? rpc_error_for(request, failure) : std::nullopt) {
    problem.back() = ',';
    problem.append(*error, 1);
  }
  return problem + '\n';
}

LastEvent last_event_for(const Request& request, const Failure& failure) {
  const bool is_mcp = route_of(request.path) == serve_mcp;
  auto error =
      is_mcp || is_to_one_agent(request.path) ? rpc_error_for(request, failure) : std::nullopt;
  if (!error) return {"error", to_json(failure)};
  return {is_mcp ? "message" : "error", *std::move(error)};  // clients of MCP skip other names
}

std::string challenge_for(const config::Gateway& settings, const Request& request,
                          const Failure& failure) {
  constexpr std::size_t kMostBytes = 200;
  if (!failure.refusal) return "Bearer";  // a handler's own status
  std::string text = detail_of(failure).substr(0, kMostBytes);
  std::ranges::replace_if(
      text, [](char c) { return c < ' ' || c > '~' || c == '"' || c == '\\'; }, '?');
  const char* error = failure.refusal == Refusal::kNoPass ? "" : "error=\"invalid_token\", ";
  const std::string way =
      settings.sign_in.issuer.empty() ? "" : sign_in_parameters(settings, request.path) + ", ";
  return "Bearer " + way + error + "error_description=\"" + text + '"';
}

}  // namespace sluice::gateway
