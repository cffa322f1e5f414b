// The gateway's routes that read JSON, with any request and any replies of agents. The input has
// lines: a path, headers up to an empty line, the body, and then a reply for each call, which is
// late if it begins with a space. Each request ends once, with JSON, and what the JSON reader
// accepts can be written and read again.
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

void reply_to(const Asked& call, std::string_view& input, bool is_mcp, Clock& clock) {
  const std::string_view reply = cut(input, '\n');
  check_json(reply);
  if (reply.starts_with(' ')) clock.pass(2 * kNsPerSecond);
  const bool is_notification = is_mcp && reply.contains("\"method\"");
  call.reply(reply, !is_notification);
  if (is_notification) call.reply(cut(input, '\n'));
}

void run(std::string_view input) {
  std::string_view target = cut(input, '\n');
  HttpRequest request{"POST", std::string(cut(target, '?')), std::string(target), {}, {}};
  for (std::string_view line; !(line = cut(input, '\n')).empty();) {
    const std::string_view name = cut(line, ':');
    request.headers.emplace_back(name, line);
  }
  request.body = cut(input, '\n');
  check_json(request.body);
  const bool is_mcp = request.path == "/mcp" || request.path.starts_with("/mcp/");
  if (!is_mcp && !request.path.starts_with("/any/")) return;
  if (request.body.empty()) request.method = "GET";

  ScriptedCaller fleet;
  const Client client(fleet, is_mcp ? serve_mcp : serve_card, request);
  // Only a stream of changes needs more than one round.
  std::size_t lookups = 0;
  std::size_t calls = 0;
  for (int round = 0; round < 4 && client.ends == 0; ++round) {
    if (round != 0) fleet.clock.pass(61 * kNsPerSecond);
    for (fleet.clock.pass(0); lookups < fleet.lookups.size() || calls < fleet.calls.size();
         fleet.clock.pass(0)) {
      if (lookups == fleet.lookups.size()) {
        reply_to(fleet.calls[calls++], input, is_mcp, fleet.clock);
      } else if (const Asked& lookup = fleet.lookups[lookups++]; lookup.is_open) {
        lookup.list({"mcp/a", round == 2 ? "mcp/c" : "mcp/b"});
      }
    }
  }
  // A trace context has been written into some of them.
  for (const Asked& call : fleet.calls)
    FUZZ_REQUIRE(call.tool.empty() || JsonObject::parse(call.payload));
  if (client.handler) client.handler->on_drain();
  FUZZ_REQUIRE(client.ends == 1 && client.counted.size() <= 1);
  // Only a card that an agent has written can be near the limits of the reader.
  FUZZ_REQUIRE(client.body.empty() || (!is_mcp && calls != 0) || JsonObject::parse(client.body));
  for (const std::string& event : client.events)
    FUZZ_REQUIRE(JsonObject::parse(event));
}

}  // namespace
}  // namespace sluice::gateway::scripted

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  spdlog::set_level(spdlog::level::off);
  sluice::gateway::scripted::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
