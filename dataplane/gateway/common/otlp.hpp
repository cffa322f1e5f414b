// Spans in OpenTelemetry's protocol, OTLP/HTTP with protobuf. A span is made from the record of a
// call, so it never has a payload. Whatever a client has sent, each text is short and valid UTF-8:
// a receiver refuses a whole batch for one that is not. Plain values; any thread.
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
  CallRecord call;  // with CallTrace::has_span
  std::string service;
  std::string user = {};
  std::uint64_t began_ns = 0;  // both since 1970
  std::uint64_t ended_ns = 0;
};

using Attributes = std::map<std::string, std::string>;

// The gateway that exports.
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
// Of an ExportTraceServiceResponse; 0 for any other answer.
std::uint64_t spans_rejected_in(std::string_view response);
// Returns the collector's explanation from that response, or from the Status message of a failed
// export. The values of the request's `headers` are masked, because the collector may quote them.
std::string collector_message(std::string_view response, std::span<const std::string> headers);
// Returns the header lines of a post, with those of this text of gateway.traces.headers-file. An
// error has nothing of the text but the number of a line.
Result<std::vector<std::string>> export_headers(std::string_view file);

}  // namespace sluice::gateway
