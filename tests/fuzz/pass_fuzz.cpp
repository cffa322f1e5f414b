// Reads any bytes as the text of a pass, as its claims, and as a user. A pass has exactly one text,
// what is read can be written and read again, and no error repeats a part of a pass.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "sluice/agent/pass.hpp"
#include "sluice/agent/users.hpp"
#include "tests/fuzz/fuzz.hpp"

namespace sluice::agent {
namespace {

void try_text(std::string_view text) {
  const auto pass = parse_pass(text);
  if (!pass) {
    constexpr std::array<std::string_view, 4> kAll = {
        "this is not a pass, which begins with 'sluice-pass1.'", "the pass is too long",
        "the pass is truncated or damaged; copy all of it again",
        "the pass is damaged: its claims cannot be read"};
    FUZZ_REQUIRE(std::ranges::find(kAll, pass.error().message()) != kAll.end());
    return;
  }
  const std::string secret(pass->secret.begin(), pass->secret.end());
  FUZZ_REQUIRE(text == std::string(kPassPrefix) + detail::to_base64url(pass->bytes) + '.' +
                           detail::to_base64url(secret));
  FUZZ_REQUIRE(without_passes(std::string(text)) == "sluice-pass1.***");
}

void try_claims(std::string_view bytes) {
  auto claims = read_claims(bytes);
  if (!claims) return;
  const auto pass = parse_pass(sign_claims(std::array<std::uint8_t, 16>{}, bytes));
  FUZZ_REQUIRE(pass && pass->claims == *claims);
  FUZZ_REQUIRE(sluice::check_agent_name(claims->service + "/instance"));
  FUZZ_REQUIRE(lacks_for(*claims, "weight:1001") == Lacks::kWeight);
  FUZZ_REQUIRE(pass_warning_s(claims->issued_s, claims->expires_s) >= claims->issued_s);
  claims->has_unknown = false;
  const std::string written = write_claims(*claims);  // states the defaults, so it may be longer
  FUZZ_REQUIRE(written.size() > kMaxClaimsBytes || read_claims(written) == *claims);
}

void try_user(std::string_view text) {
  const auto user = parse_user(text);
  if (!user) return;
  FUZZ_REQUIRE(text == std::string(user->service) + '/' + std::string(user->name));
  FUZZ_REQUIRE(sluice::check_agent_name(std::string(user->service) + "/instance"));
  FUZZ_REQUIRE(may_act_for({.act_for = {std::string(user->service)}}, text));
  FUZZ_REQUIRE(!may_act_for({.act_for = {std::string(user->service) + 'x'}}, text));
}

}  // namespace
}  // namespace sluice::agent

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  sluice::agent::try_text(input);
  sluice::agent::try_claims(input);
  sluice::agent::try_user(input);
  return 0;
}
