// The gateway's own parsers: paths, queries, hosts and metadata, and the frames of two clients that
// can call each other. The gateway sends only valid frames, and when the clients have gone nothing
// is left.
#include <algorithm>

#include "dataplane/gateway/http/connection.hpp"
#include "dataplane/gateway/http/context_headers.hpp"
#include "sluice/base/text.hpp"
#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/dataplane/gateway/toy_pool.hpp"

namespace sluice::gateway {
namespace {

void try_request(const std::string& text) {
  FUZZ_REQUIRE(percent_decoded(percent_encoded(text)) == text);
  const HttpRequest request{.query = text + "&\x01=" + percent_encoded(text),
                            .headers = {{"accept", text + ",a/b"}}};
  FUZZ_REQUIRE(text.contains('\x01') || request.parameter("\x01") == text);
  FUZZ_REQUIRE(request.accepts("a/b"));
  const auto agent = address_of("/agent/" + text);
  FUZZ_REQUIRE(!agent || (!agent->to.starts_with('@') && !agent->to.starts_with('*')));
  const auto member = address_of("/any/" + text, "/card");
  FUZZ_REQUIRE(!member || member->to.starts_with('@'));
  FUZZ_REQUIRE(!is_host_of("https://a.b", text) || equal_ignoring_case(text.substr(0, 3), "a.b"));
  FUZZ_REQUIRE(JsonObject::parse(to_json(refused(Refusal::kInvalid, text))));
  const auto lines = export_headers(text).value_or(std::vector<std::string>());
  for (const std::string& line : lines)
    FUZZ_REQUIRE(line.find_first_of(std::string_view("\r\n\0", 3)) == std::string::npos);
}

// The lines of the input are the values of these headers, followed by `_meta.baggage`.
void try_context(std::string_view input) {
  static const std::vector<std::string> converted{"Baggage", "X-Id"};
  HttpRequest request;
  for (const char* name : {"sluice-metadata", "sluice-for-user", "baggage", "x-id"})
    if (const auto value = cut(input, '\n'); !value.empty())
      request.headers.emplace_back(name, value);
  const auto given =
      context_in(request, converted, input.empty() ? std::nullopt : std::optional(input));
  const auto unconverted = context_in(request, {}, input);
  FUZZ_REQUIRE(given.has_value() == unconverted.has_value());
  if (!given) return;
  agent::PassClaims pass;
  const auto without_claim = checked_context(*given, pass, true);
  FUZZ_REQUIRE(!without_claim || without_claim->user().empty());
  pass.act_for = {"a/b/people"};
  const auto context = checked_context(*given, pass, true);
  FUZZ_REQUIRE(context || given->user);
  if (!context) return;
  FUZZ_REQUIRE(context->user() == user_named_in(request));
  FUZZ_REQUIRE(context->user().empty() || context->user().starts_with("a/b/people/"));
  const Baggage own = Baggage::parse(unconverted->metadata.value_or("")).value();
  for (const auto& [key, value] : own.entries()) {
    const std::string* sent = context->values->metadata.find(key);
    FUZZ_REQUIRE(sent != nullptr && *sent == value);
  }
}

// Each step is a byte of flags, a byte of length, and so many bytes of a message.
void try_frames(std::string_view input) {
  static toy::World world;  // making one takes longer than a run
  // Some passes would end otherwise.
  world.clock.set(world.clock.now_ns(), toy::kNowS * kNsPerSecond);
  world.limits.pass_calls = 8;
  {
    std::array clients{std::make_unique<toy::Client>(world), std::make_unique<toy::Client>(world)};
    const std::string revision = input.size() % 2 == 0 ? R"(,"revision":2)" : "";
    clients[0]->hello(toy::pass_of(1), R"(,"instance":"0","parallel":2)" + revision);
    clients[1]->hello(toy::pass_of(1), R"(,"instance":"1")" + revision);
    clients[0]->say(Kind::kOffer, 3, R"({"capabilities":["web/a"]})");
    for (int steps = 0; input.size() >= 2 && steps < 64; ++steps) {
      const auto flags = static_cast<std::uint8_t>(input[0]);
      const std::string_view piece = input.substr(2, static_cast<std::uint8_t>(input[1]));
      input.remove_prefix(2 + piece.size());
      auto& client = clients[flags & 1];
      if (flags == 0xfe) client->frames.drain();
      if (flags >= 0xfc && flags != 0xfe) client = std::make_unique<toy::Client>(world);
      client->room = (flags & 4) == 0;
      if (client->room) client->frames.on_room();
      if ((flags & 16) != 0) client->say(Kind::kAlive, 0, R"({"pong":true})");
      client->frames.take(piece, flags == 0x80, (flags & 2) == 0);
      world.pass((flags & 8) != 0 ? 700 : 0);
      FUZZ_REQUIRE(client->sends_well);
    }
  }
  world.pass(21'000);
  const GatewayCounters& counters = world.pool.counters();
  FUZZ_REQUIRE(world.pool.agents() == 0 && world.pool.passes() == 0);
  FUZZ_REQUIRE(counters.memory == 0 && counters.open_calls == 0);
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): it does not see the array's destructor

}  // namespace
}  // namespace sluice::gateway

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  sluice::gateway::try_request(input);
  sluice::gateway::try_context(input);
  sluice::gateway::try_frames(input);
  return 0;
}
