// Encodes spans for OpenTelemetry's protocol, OTLP/HTTP with protobuf. A span is made from the
// record of a call, so it never has a payload. Whatever a client has sent, each text is short and
// valid UTF-8, because a collector would otherwise reject the whole batch. Any thread may use this
// file.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/gateway/common/audit.hpp"
#include "sluice/base/result.hpp"

namespace sluice::gateway {

struct Span {
  CallRecord call;      // Its CallTrace::has_span must be set.
  std::string service;  // The service and the user identify the caller.
  std::string user = {};
  std::uint64_t began_ns = 0;  // Both times are Unix times.
  std::uint64_t ended_ns = 0;
};

using Attributes = std::map<std::string, std::string>;

// Describes the gateway that exports the spans.
struct SpanOrigin {
  std::string version;
  std::string host;
  std::string url;
  Attributes overrides = {};  // These replace or extend the default resource attributes.
};

// Parses the value of OTEL_RESOURCE_ATTRIBUTES.
Result<Attributes> resource_attributes(std::string_view list);
// Returns an ExportTraceServiceRequest.
std::string export_request(const SpanOrigin& origin, std::span<const Span> spans);
// Returns the number of rejected spans in an ExportTraceServiceResponse, or 0 for any other body.
std::uint64_t spans_rejected_in(std::string_view response);
// Returns the collector's explanation from that response, or from the Status message of a failed
// export. The values of the request's `headers` are masked, because the collector may quote them.
std::string collector_message(std::string_view response, std::span<const std::string> headers);
// Returns the header lines of an export request. `file` is the content of
// gateway.traces.headers-file. An error gives a line number, but never quotes the file.
Result<std::vector<std::string>> export_headers(std::string_view file);

}  // namespace sluice::gateway
