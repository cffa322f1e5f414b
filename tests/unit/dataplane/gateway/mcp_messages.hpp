// Requests of MCP clients, replies of servers, and what a response has in it, for tests with a
// scripted exchange. Plain functions; any thread.
#pragma once

#include <fmt/format.h>

#include "dataplane/gateway/common/json.hpp"
#include "tests/unit/dataplane/gateway/scripted_exchange.hpp"

namespace sluice::gateway::scripted {

using HeaderList = std::vector<std::pair<std::string, std::string>>;

inline constexpr std::string_view kMeta =
    R"("_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28",)"
    R"("io.modelcontextprotocol/clientCapabilities":{}})";

// The text of the value at this path.
inline std::string at(std::string_view json, std::initializer_list<std::string_view> path) {
  for (const std::string_view name : path)
    json = JsonObject::parse(json).value_or(JsonObject())[name].raw();
  return std::string(json);
}

inline std::string result(std::string_view json) {
  return fmt::format(R"({{"jsonrpc":"2.0","id":1,"result":{}}})", json);
}
inline std::string tool(std::string_view name, std::string_view more = {}) {
  return fmt::format(R"({{"name":"{}","inputSchema":{{"type":"object"{}}}}})", name, more);
}
inline std::string tools(std::string_view list, std::string_view more = {}) {
  return result(fmt::format(R"({{"tools":[{}]{}}})", list, more));
}
inline std::string names_in(const Client& client) {
  const std::string list = at(client.body, {"result"});
  const Json all = JsonObject::parse(list).value_or(JsonObject())["tools"];
  std::string names;
  for (const Json one : all.elements().value_or(std::vector<Json>()))
    names += one.object().value_or(JsonObject())["name"].text().value_or("?") + " ";
  return names;
}

inline HttpRequest old_request(std::string path, std::string_view method,
                               std::string_view params = "{}") {
  return {"POST",
          std::move(path),
          {},
          {{"accept", "application/json, text/event-stream"}},
          fmt::format(R"({{"jsonrpc":"2.0","id":7,"method":"{}","params":{}}})", method, params)};
}
inline HttpRequest new_request(std::string path, const std::string& method,
                               std::string_view params = {}, const HeaderList& more = {}) {
  HttpRequest request =
      old_request(std::move(path), method, fmt::format("{{{}{}}}", params, kMeta));
  request.headers.emplace_back("mcp-protocol-version", "2026-07-28");
  request.headers.emplace_back("mcp-method", method);
  request.headers.insert(request.headers.end(), more.begin(), more.end());
  return request;
}

}  // namespace sluice::gateway::scripted
