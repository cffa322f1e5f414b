// The numbers of fields are those of opentelemetry/proto: collector/trace/v1/trace_service.proto,
// trace/v1/trace.proto, resource/v1/resource.proto and common/v1/common.proto.
#include "dataplane/gateway/common/otlp.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/common/request.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::gateway {
namespace otlp {
namespace {

std::string shown(std::string_view text) {
  constexpr std::size_t kMostBytes = 256;
  return without_controls(without_credentials(first_bytes(text, kMostBytes)));
}

template <std::size_t kSize>
std::string_view id_text(const std::array<std::uint8_t, kSize>& id) noexcept {
  if (id == std::array<std::uint8_t, kSize>{}) return {};
  return {reinterpret_cast<const char*>(id.data()), kSize};
}

// Returns a KeyValue with a text; without one, nothing.
std::string attribute(std::string_view key, std::string_view text) {
  if (text.empty()) return {};
  return ProtobufWriter().bytes(1, key).bytes(2, ProtobufWriter().bytes(1, text).take()).take();
}

std::string attribute(std::string_view key, std::uint64_t number) {
  if (number == 0) return {};
  return ProtobufWriter().bytes(1, key).bytes(2, ProtobufWriter().number(3, number).take()).take();
}

ProtobufField field_of(std::string_view message, std::uint32_t number) {
  ProtobufReader reader(message);
  while (const auto field = reader.next())
    if (field->number == number) return *field;
  return {};
}

std::string error_type(const CallRecord& call) {
  if (!call.rpc_code.empty()) return call.rpc_code;
  return std::string(call.result.empty() ? "cancelled" : call.result);
}

// Agents' names and ids are too many for names of spans.
std::string name_of_span(const CallRecord& call) {
  if (!call.method.empty())
    return shown(call.method) + (call.tool.empty() ? "" : " ") + shown(call.tool);
  const bool is_capability = call.to.starts_with('@') || call.to.starts_with('*');
  return is_capability ? "forward " + shown(std::string_view(call.to).substr(1)) : "forward";
}

std::string encoded(const Span& span) {
  enum : std::uint8_t { kTraceId = 1, kId = 2, kState = 3, kParentId = 4, kName = 5, kKind = 6 };
  enum : std::uint8_t { kStart = 7, kEnd = 8, kAttributes = 9, kStatus = 15 };
  constexpr std::uint64_t kServer = 2;
  constexpr std::uint64_t kError = 2;
  const CallRecord& call = span.call;
  const TraceContext own = call.trace.onward.value_or(TraceContext());
  const std::string_view to = call.to;
  ProtobufWriter out;
  out.bytes(kTraceId, id_text(own.trace_id))
      .bytes(kId, id_text(own.parent_id))
      .bytes(kState, own.state.text())
      .bytes(kParentId, id_text(call.trace.parent))
      .bytes(kName, name_of_span(call))
      .number(kKind, kServer)
      .fixed64(kStart, span.began_ns)
      .fixed64(kEnd, span.ended_ns);
  const auto add = [&](std::string_view key, const auto& value) {
    out.bytes(kAttributes, attribute(key, value));
  };
  add("messaging.system", "sluice");
  add("messaging.operation.name", "forward");
  add("messaging.operation.type", "process");
  add("messaging.destination.name",
      shown(to.substr(to.starts_with('@') || to.starts_with('*') ? 1 : 0)));
  add("sluice.caller", shown(span.service));
  add("sluice.member", shown(call.member));
  add("enduser.id", shown(span.user));
  add("mcp.method.name", shown(call.method));
  add("jsonrpc.request.id", shown(call.rpc_id));
  add("gen_ai.tool.name", shown(call.tool));
  if (!call.tool.empty()) add("gen_ai.operation.name", "execute_tool");
  if (call.result == "ok") return out.take();
  add("sluice.code", call.code);
  add("rpc.response.status_code", call.rpc_code);
  add("error.type", error_type(call));
  add("sluice.delivered", name_of(call.delivered));
  if (call.is_service_fault) out.bytes(kStatus, ProtobufWriter().number(3, kError).take());
  return out.take();
}

// Why a line is no header for a post; empty if it is one.
std::string_view fault_of(std::string_view name, std::string_view value) {
  constexpr std::array<std::string_view, 5> kOwn{"content-type", "content-length", "expect",
                                                 "content-encoding", "transfer-encoding"};
  const std::string lower = lower_case(name);
  const auto is_plain = [](char c) { return c == '\t' || (c >= ' ' && c <= '~'); };
  if (lower.empty() || value.empty() ||
      lower.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") != std::string::npos) {
    return "must be like 'Authorization: Bearer KEY'";
  }
  if (!std::ranges::all_of(value, is_plain)) return "has a character that is not printable ASCII";
  return std::ranges::count(kOwn, lower) != 0 ? "has a header that the gateway sets itself" : "";
}

}  // namespace
}  // namespace otlp

Result<Attributes> resource_attributes(std::string_view list) {
  Attributes attributes;
  for (std::size_t number = 1; !list.empty(); ++number) {
    std::string_view entry = trimmed(cut(list, ','));
    if (entry.empty()) continue;
    if (!entry.contains('=') || entry.starts_with('='))
      return fail(ErrorCode::kInvalidArgument, fmt::format("entry {} must be KEY=VALUE", number));
    const std::string key = percent_decoded(trimmed(cut(entry, '=')));
    attributes[key] = percent_decoded(trimmed(entry));
  }
  return attributes;
}

std::string export_request(const SpanOrigin& origin, std::span<const Span> spans) {
  Attributes attributes = origin.overrides;
  attributes.insert({{"service.name", "sluice-gateway"},
                     {"service.version", origin.version},
                     {"host.name", origin.host},
                     {"sluice.gateway.url", origin.url}});
  ProtobufWriter resource;
  for (const auto& [key, value] : attributes)
    resource.bytes(1, otlp::attribute(without_controls(key), without_controls(value)));
  ProtobufWriter of_scope;
  of_scope.bytes(1, ProtobufWriter().bytes(1, "sluice-gateway").bytes(2, origin.version).take());
  for (const Span& span : spans)
    of_scope.bytes(2, otlp::encoded(span));
  return ProtobufWriter()
      .bytes(1, ProtobufWriter().bytes(1, resource.take()).bytes(2, of_scope.take()).take())
      .take();
}

std::uint64_t spans_rejected_in(std::string_view response) {
  const std::string_view partial_success = otlp::field_of(response, 1).bytes;
  return otlp::field_of(partial_success, 1).value;
}

std::string collector_message(std::string_view response, std::span<const std::string> headers) {
  // The text is field 2 of both messages. Field 1 of a Status is a number, so it has no bytes.
  const std::string_view partial_success = otlp::field_of(response, 1).bytes;
  std::string text(otlp::field_of(partial_success.empty() ? response : partial_success, 2).bytes);
  for (std::string_view line : headers) {
    if (cut(line, ' ') == "Content-Type:") continue;
    while (!line.empty()) {
      const std::string_view word = cut(line, ' ');
      for (std::size_t at = 0; !word.empty() && (at = text.find(word, at)) != std::string::npos;
           at += word.size())
        text.replace(at, word.size(), word.size(), '*');
    }
  }
  return otlp::shown(text);
}

Result<std::vector<std::string>> export_headers(std::string_view file) {
  std::vector<std::string> headers{"Content-Type: application/x-protobuf"};
  for (std::size_t number = 1; !file.empty(); ++number) {
    std::string_view value = trimmed(cut(file, '\n'));
    if (value.empty() || value.starts_with('#')) continue;
    const std::string_view name = cut(value, ':');
    value = trimmed(value);
    if (const std::string_view fault = otlp::fault_of(name, value); !fault.empty())
      return fail(ErrorCode::kInvalidArgument, fmt::format("line {} {}", number, fault));
    headers.push_back(fmt::format("{}: {}", name, value));
  }
  return headers;
}

}  // namespace sluice::gateway
