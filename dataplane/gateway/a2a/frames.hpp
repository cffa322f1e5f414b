// Carries HTTP headers between the gateway and an A2A bridge. A bridge answers an empty message of
// the type kHelloType with kGreeting; other agents treat it as a request for their card. A bridge
// also accepts kFramedType, which is a line of JSON followed by the body. The first part of its
// reply then has the server's status and headers (bridges/a2a/sluice_a2a/framing.py). Any thread
// may use this file.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/common/request.hpp"

namespace sluice::gateway::a2a {

inline constexpr std::uint16_t kHelloType = 0xfffe;
inline constexpr std::uint16_t kFramedType = 0xfffd;
inline constexpr std::string_view kGreeting = "sluice-a2a takes framed messages";
// These headers are forwarded in both directions. A2A 0.3 uses the second name.
inline constexpr std::array<std::string_view, 2> kPassedHeaders{"a2a-extensions",
                                                                "x-a2a-extensions"};

inline bool needs_frame(const HttpRequest& request) noexcept {
  return request.header(kPassedHeaders[0]) || request.header(kPassedHeaders[1]);
}

// Returns the payload of a kFramedType message. `version` comes from a2a_version_of().
inline std::string frame_of(const HttpRequest& request, std::uint16_t version) {
  auto headers = JsonWriter::object();
  for (const std::string_view name : kPassedHeaders) {
    std::string joined;
    for (const auto& [its_name, value] : request.headers)
      if (its_name == name) joined.append(joined.empty() ? "" : ", ").append(value);
    if (!joined.empty()) headers.member(name, joined);
  }
  auto head = JsonWriter::object();
  head.member("version", std::uint32_t{version}).raw("headers", headers.take());
  return head.take().append("\n").append(request.body);
}

// Holds the HTTP status and the forwarded headers of the A2A server's response.
struct Head {
  std::uint64_t status = 0;  // The status is 0 if the part was not a valid head.
  std::vector<std::pair<std::string_view, std::string>> headers;
};

inline Head head_in(std::string_view part) {
  const JsonObject members = JsonObject::parse(part).value_or(JsonObject());
  const JsonObject headers = members_of(members["headers"]);
  Head head{.status = members["status"].number().value_or(0), .headers = {}};
  for (const std::string_view name : kPassedHeaders)
    if (auto value = headers[name].text()) head.headers.emplace_back(name, *std::move(value));
  return head;
}

}  // namespace sluice::gateway::a2a
