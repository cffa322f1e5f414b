#include "dataplane/gateway/common/audit.hpp"

#include <algorithm>

#include "dataplane/gateway/common/json.hpp"
#include "sdk/core/engine/common/call_counts.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

constexpr std::size_t kMostFieldBytes = 256;
constexpr std::size_t kBatchBytes = 16 << 10;
constexpr std::uint64_t kBatchNs = 10 * kNsPerMs;

// `key` has its space and its sign.
void append_field(std::string& line, std::string_view key, std::string_view text) {
  if (text.empty()) return;
  text = first_bytes(text, kMostFieldBytes);
  const auto is_plain = [](char c) {
    return c > ' ' && c <= '~' && c != '"' && c != '\\' && c != '=';
  };
  line += key;
  if (std::ranges::all_of(text, is_plain) && !text.contains('.')) {
    line += text;  // neither a pass nor a token
    return;
  }
  const std::string safe = without_credentials(text);
  line += std::ranges::all_of(safe, is_plain) ? safe : json_text(safe);
}

}  // namespace

std::string for_record(std::string_view text) {
  return std::string(first_bytes(text, kMostFieldBytes + 1));  // a line leaves out the @ of `to`
}

void CallRecord::read_payload(std::string_view payload) {
  // An agent's name or a pattern can also lead to an MCP server.
  const bool is_to_server = to.contains("mcp/");
  if (!is_to_server &&
      ((to.starts_with('@') && !to.contains('*')) || !payload.contains("tools/call")))
    return;
  const JsonObject request = JsonObject::parse(payload).value_or(JsonObject());
  const auto name = request["method"].text();
  if (name == "tools/call") {
    method = "tools/call";
    tool = for_record(members_of(request["params"])["name"].text().value_or("?"));
  } else if (is_to_server) {
    // A server may accept what the gateway cannot parse, such as a request in several chunks.
    method = for_record(name.value_or(method));
    tool = name ? "" : "?";
  }
  if (!method.empty()) set_rpc_id(request["id"]);
}

void CallRecord::set_rpc_id(const Json& id) {
  if (trace.has_span && !id.is_null())
    rpc_id = for_record(id.text().value_or(for_record(id.raw())));
}

void CallRecord::end(std::string_view its_result, sluice_delivered was_delivered) noexcept {
  if (!result.empty()) return;
  result = its_result;
  delivered = was_delivered;
}

void CallRecord::end(const Failure& failure) noexcept {
  if (!result.empty()) return;
  code = failure.code;
  // If the gateway rejects a request, it acts as the handler, and its HTTP status is the code.
  is_service_fault = failure.refusal || failure.reason == SLUICE_INVALID
                         ? !is_caller_fault(CallFailure::kHandlerError,
                                            static_cast<std::uint16_t>(status_of(failure)))
                         : !is_caller_fault(agentlib::counted_as(failure.reason, false), code);
  end(failure.refusal ? row_of(*failure.refusal).label : name_of(failure.reason),
      failure.delivered);
}

void CallRecord::end(Refusal refusal, sluice_delivered was_delivered) noexcept {
  end(Failure{.delivered = was_delivered, .detail = {}, .refusal = refusal});
}

std::uint16_t code_of_rpc_error(std::string_view rpc_code) noexcept {
  // These mean invalid JSON, an invalid request, an unknown method and invalid parameters.
  for (const std::string_view of_request : {"-32700", "-32600", "-32601", "-32602"})
    if (rpc_code == of_request) return 400;
  return 0;
}

void CallRecord::end_with_error(std::optional<CallFailure> counted, std::string_view its_rpc_code) {
  if (!result.empty()) return;
  is_service_fault = counted && !is_caller_fault(*counted, code_of_rpc_error(its_rpc_code));
  // A server could put any text there, and spans contain no payload.
  if (its_rpc_code.find_first_not_of("-0123456789") == std::string_view::npos)
    rpc_code = for_record(its_rpc_code);
  end("error");
}

void CallRecord::end_with_tool_error(std::uint16_t its_code) noexcept {
  if (!result.empty()) return;
  code = its_code;
  is_service_fault = !is_caller_fault(CallFailure::kToolError, code);
  end("tool_error");
}

std::string caller_fields(std::string_view user, std::string_view client, std::string_view service,
                          std::uint64_t pass_id) {
  std::string fields;
  append_field(fields, " user=", user);
  append_field(fields, " client=", client);
  append_field(fields, " service=", service);
  return fields + " pass=" + agent::pass_id_text(pass_id);
}

void AuditLog::add(std::string_view caller, const CallRecord& call) {
  if (!call.is_call && call.result != "denied") return;
  if (batch_.empty()) timer_.after(kBatchNs);
  batch_.append("event=call").append(caller);
  append_field(batch_, " for_user=", call.for_user);
  batch_.append(" from=").append(to_string(call.from));
  append_field(batch_, " to=", std::string_view(call.to).substr(call.to.starts_with('@') ? 1 : 0));
  append_field(batch_, " method=", call.method);
  append_field(batch_, " tool=", call.tool);
  append_field(batch_, " member=", call.member);
  append_field(batch_, " job=", call.job);
  append_field(batch_, " result=", call.result.empty() ? "cancelled" : call.result);
  batch_.append(" delivered=").append(name_of(call.delivered));
  batch_.append(" ms=").append(std::to_string((clock_.now_ns() - call.began_ns) / kNsPerMs));
  batch_.append(" in=").append(std::to_string(call.in_bytes));
  batch_.append(" out=").append(std::to_string(call.out_bytes));
  if (call.trace.onward) batch_.append(" trace=").append(hex_of(call.trace.onward->trace_id));
  batch_ += '\n';
  if (call.result != CallRecord::kBegun) ++lines_;
  if (batch_.size() >= kBatchBytes) flush();
}

void AuditLog::flush() {
  if (write && !batch_.empty()) write(batch_);
  batch_.clear();
}

}  // namespace sluice::gateway
