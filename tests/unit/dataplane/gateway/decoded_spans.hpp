// Reads an export request of OTLP, for tests and fuzz targets, which then compare its spans as
// texts. Plain values; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/protobuf.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway::toy {

struct DecodedSpan {
  std::string trace_id;  // these three in hexadecimal digits
  std::string id;
  std::string parent;
  std::uint64_t began_ns = 0;
  std::uint64_t ended_ns = 0;
  std::string text;  // "NAME; kind=N; KEY=VALUE; ...; status=N"

  std::string traceparent() const { return "00-" + trace_id + '-' + id + "-01"; }
};

inline std::vector<ProtobufField> fields_in(std::string_view message, std::uint64_t number) {
  std::vector<ProtobufField> found;
  ProtobufReader reader(message);
  while (const auto field = reader.next())
    if (field->number == number) found.push_back(*field);
  return found;
}

inline std::vector<DecodedSpan> spans_in(std::string_view request) {
  const auto one = [](std::string_view message, std::uint64_t number) {
    const std::vector<ProtobufField> found = fields_in(message, number);
    return found.size() == 1 ? found.front() : ProtobufField();
  };
  std::vector<DecodedSpan> spans;
  for (const ProtobufField& field : fields_in(one(one(request, 1).bytes, 2).bytes, 2)) {
    const std::string_view span = field.bytes;
    std::string text(one(span, 5).bytes);
    text += "; kind=" + std::to_string(one(span, 6).value);
    for (const ProtobufField& pair : fields_in(span, 9)) {
      text.append("; ").append(one(pair.bytes, 1).bytes) += '=';
      const std::string_view value = one(pair.bytes, 2).bytes;
      text += one(value, 1).bytes;
      if (one(value, 3).value != 0) text += std::to_string(one(value, 3).value);
    }
    if (!one(span, 3).bytes.empty()) text.append("; state=").append(one(span, 3).bytes);
    text += "; status=" + std::to_string(one(one(span, 15).bytes, 3).value);
    spans.push_back({hex_of(one(span, 1).bytes), hex_of(one(span, 2).bytes),
                     hex_of(one(span, 4).bytes), one(span, 7).value, one(span, 8).value, text});
  }
  return spans;
}

}  // namespace sluice::gateway::toy
