// Tokens and key sets. The input has lines: a header, claims, a key set, and any text as a token.
// A token that the issuer's key has not signed is never accepted; the user of one that is accepted
// is the name of an agent, and one line in the log.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "sluice/base/text.hpp"
#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/dataplane/gateway/toy_issuer.hpp"

namespace sluice::gateway::toy {
namespace {

bool is_accepted_with(const KeySet& keys, std::string_view text) {
  static const config::GatewaySignIn settings{
      .issuer = "https://id",
      .pass_file = {},
      .ca_file = {},
      .scopes = {},
      .audiences = {"api"},
      .blocked = {"eve"},
      .grants = {{.claim = "realm.roles", .has = "dev", .call = {"a"}},
                 {.claim = "scope", .has = "fleet", .tools = {"a/b"}}}};
  const TokenRequirements trust{settings, "http://gw", "a/b/c", keys, kNowS};
  TokenReader reader(text, trust);
  for (const Check check : kChecks) {
    if (const auto refusal = reader.check(check)) {
      FUZZ_REQUIRE(refusal->detail.starts_with(name_of(check)) && refusal->detail.size() < 400);
      return false;
    }
    FUZZ_REQUIRE(!reader.finding_of(check).empty());
  }
  const Token& token = reader.token;
  const std::string instance = agent::user_instance(token.user) + ".gw-0123456789abcdef";
  FUZZ_REQUIRE(check_agent_name("a/b/c/" + instance));
  FUZZ_REQUIRE(agent::user_of_instance(instance) == token.user && token.ends_s() > kNowS);
  FUZZ_REQUIRE(token.has_rights() != reader.grants().empty());
  FUZZ_REQUIRE(std::ranges::none_of(caller_fields(token.user, token.client, {}, 1),
                                    [](char c) { return static_cast<unsigned char>(c) < ' '; }));
  return true;
}

void run(std::string_view input) {
  static const KeySet own = KeySet::parse(key_set_of({usual_key().jwk(R"("kid":"1",)")})).value();
  const std::string_view header = cut(input, '\n');
  const std::string_view claims = cut(input, '\n');
  const auto keys = KeySet::parse(cut(input, '\n'));
  const std::string token = usual_key().sign(header, claims);
  is_accepted_with(own, token);
  const std::string body = token.substr(0, token.rfind('.') + 1);
  FUZZ_REQUIRE(!is_accepted_with(own, input));
  FUZZ_REQUIRE(!is_accepted_with(own, body + to_base64url(input)));
  if (!keys) return;
  FUZZ_REQUIRE(keys->keys.size() <= KeySet::kMostKeys && !is_accepted_with(*keys, token));
  for (const IssuerKey& key : keys->keys) {
    FUZZ_REQUIRE(key.flaw.empty() == (key.parsed != nullptr));
    std::string signature(input);
    signature.resize(key.signature_bytes, '\1');
    FUZZ_REQUIRE(!key.has_signed(body + to_base64url(signature)));
  }
}

}  // namespace
}  // namespace sluice::gateway::toy

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  sluice::gateway::toy::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
