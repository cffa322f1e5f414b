#include "dataplane/gateway/check_token.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "config/process/log.hpp"
#include "dataplane/gateway/issuer.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::gateway {
namespace {

bool print_row(std::string_view name, bool is_good, std::string_view text) {
  fmt::print("{:<10} {:<5} {}\n", name, is_good ? "ok" : "FAILS", harmless(text));
  return is_good;
}

std::string rights_text(const std::vector<std::string>& call,
                        const std::vector<std::string>& tools) {
  return fmt::format("{}{}{}{}{}", call.empty() ? "" : "call ", fmt::join(call, ", "),
                     call.empty() || tools.empty() ? "" : "; ", tools.empty() ? "" : "tools ",
                     fmt::join(tools, ", "));
}

bool print_pass(const agent::PassClaims& claims, std::uint64_t now_s) {
  const bool holds = now_s < claims.expires_s;
  return print_row(
      "pass", holds,
      fmt::format(
          "{} of {} {} at {}, and allows {}; 'sluice status' says if the router rejects it",
          agent::pass_id_text(claims.id), claims.service, holds ? "ends" : "ended",
          agent::pass_date_text(claims.expires_s),
          agent::limits_calls(claims) ? rights_text(claims.call, claims.tools) : "all calls"));
}

bool print_grants(const config::GatewaySignIn& settings, const TokenReader& reader) {
  const std::vector<std::size_t>& fitting = reader.grants();
  for (std::size_t i = 0; i < settings.grants.size(); ++i) {
    const config::Grant& grant = settings.grants[i];
    const bool fits = std::ranges::count(fitting, i) != 0;
    const std::string whom =
        grant.claim.empty() ? "everybody" : fmt::format("{} has {}", grant.claim, grant.has);
    fmt::print("{:<10} {:<5} {}: {}{}\n", fmt::format("grant {}", i + 1), fits ? "fits" : "no",
               whom, rights_text(grant.call, grant.tools),
               fits ? "" : harmless(" (" + reader.finding_of(grant) + ")"));
  }
  return !fitting.empty() || print_row("grants", false, "no grant matches, so the user gets 403");
}

}  // namespace

Result<bool> check_token(const std::string& file) {
  const auto settings = config::load_gateway(file);
  if (!settings) return std::unexpected(settings.error());
  const config::GatewaySignIn& sign_in = settings->sign_in;
  if (sign_in.issuer.empty())
    return fail(ErrorCode::kInvalidArgument, file + " has no gateway.sign-in");
  const auto pass = read_users_pass(sign_in);
  if (!pass) return std::unexpected(pass.error());
  const auto input = read_text("-", kMaxSecretFileBytes);
  if (!input) return std::unexpected(input.error());
  std::string_view text = trimmed(*input);
  const auto saved = JsonObject::parse(text);  // as clients keep it
  const std::string inner = saved ? (*saved)["access_token"].text().value_or("") : "";
  if (!inner.empty()) text = inner;
  text.remove_prefix(text.find_last_of(" \t") + 1);  // it may come with its header

  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  const bool has_pass = print_pass(pass->claims, now_s);
  const auto fetched = download_keys(
      {.issuer = sign_in.issuer, .ca_file = sign_in.ca_file, .keys_url = sign_in.keys},
      [] { return false; });
  print_row("keys", fetched.has_value(),
            fetched ? fmt::format("{} from {}", fetched->set.keys.size(), fetched->url)
                    : fetched.error().message());
  if (text.empty()) return print_row("form", false, "standard input has no token");
  if (text.starts_with(agent::kPassPrefix))
    return print_row("form", false, "this is a pass, not a token");

  const KeySet keys = fetched ? fetched->set : KeySet();
  const TokenRequirements trust{sign_in, settings->url, pass->claims.service, keys, now_s};
  TokenReader reader(text, trust);
  for (const Check check : kChecks) {
    const std::string_view name = name_of(check);
    if (check == Check::kKey && !fetched) return print_row(name, false, "not checked without keys");
    if (const auto refusal = reader.check(check))
      return print_row(name, false, std::string_view(refusal->detail).substr(name.size() + 2));
    print_row(name, true, reader.finding_of(check));
  }
  for (const std::string& warning : grant_warnings(sign_in, pass->claims))
    fmt::print("{:<10} {:<5} {}\n", "grants", "doubt", harmless(warning));
  return print_grants(sign_in, reader) && has_pass;
}

}  // namespace sluice::gateway
