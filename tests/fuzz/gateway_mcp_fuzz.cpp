// The gateway's routes that read JSON, with any request and any replies of agents. The input has
// lines: a path, headers up to an empty line, the body, and then a reply for each call. Each
// request ends once, with JSON, and what the JSON reader accepts can be written and read again.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "dataplane/gateway/common/json.hpp"
#include "sluice/base/text.hpp"
#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/dataplane/gateway/scripted_exchange.hpp"

namespace sluice::gateway::scripted {
namespace {

void check_json(std::string_view text) {
  const std::string quoted = JsonWriter::object().member("a", text).take();
  FUZZ_REQUIRE(JsonObject::parse(quoted).value_or(JsonObject())["a"].text());
  const auto object = JsonObject::parse(text);
  if (!object) return;
  const std::string written = JsonWriter::object().fields(AllBut{*object, {}}).take();
  const auto again = JsonObject::parse(written);
  FUZZ_REQUIRE(again && again->members().size() == object->members().size());
  for (const auto& [name, value] : object->members())
    FUZZ_REQUIRE((*again)[name].raw() == value.raw());
}

void run(std::string_view input) {
  Request request{"POST", std::string(cut(input, '\n')), {}, {}, {}};
  for (std::string_view line; !(line = cut(input, '\n')).empty();) {
    const std::string_view name = cut(line, ':');
    request.headers.emplace_back(name, line);
  }
  request.body = cut(input, '\n');
  check_json(request.body);
  const bool is_mcp = request.path == "/mcp" || request.path.starts_with("/mcp/");
  if (!is_mcp && !request.path.starts_with("/any/")) return;
  if (!is_mcp && request.body.empty()) request.method = "GET";

  ScriptedCaller fleet;
  const Client client(fleet, is_mcp ? serve_mcp : serve_card, request);
  if (!fleet.lookups.empty()) fleet.lookups[0].list({"mcp/a", "mcp/b"});
  fleet.clock.pass(0);
  for (std::size_t call = 0; call < fleet.calls.size(); ++call) {
    const std::string_view reply = cut(input, '\n');
    check_json(reply);
    const bool is_notification = is_mcp && reply.contains("\"method\"");
    fleet.calls[call].reply(reply, !is_notification);
    if (is_notification) fleet.calls[call].reply(cut(input, '\n'));
    fleet.clock.pass(0);
  }
  FUZZ_REQUIRE(client.ends == 1 && client.counted.size() <= 1);
  // Only what an agent has written can be near the limits of the reader.
  FUZZ_REQUIRE(client.body.empty() || !fleet.calls.empty() || JsonObject::parse(client.body));
}

}  // namespace
}  // namespace sluice::gateway::scripted

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  spdlog::set_level(spdlog::level::off);
  sluice::gateway::scripted::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
