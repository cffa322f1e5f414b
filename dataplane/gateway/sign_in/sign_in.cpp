#include "dataplane/gateway/sign_in/sign_in.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <set>
#include <utility>

#include "config/tool_passes.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint64_t kRefreshNs = 600 * kNsPerSecond;
constexpr std::uint64_t kFetchPauseNs = 10 * kNsPerSecond;  // after a failure or an unknown key
constexpr std::uint64_t kKeysKeptNs = 86'400 * kNsPerSecond;
constexpr std::uint64_t kKeyWaitNs = 3 * kNsPerSecond;

}  // namespace

Result<UsersPass> UsersPass::parse(std::string file) {
  for (const ValueLine& line : value_lines(std::move(file))) {
    const std::size_t at = line.text.find(agent::kPassPrefix);
    if (at == std::string::npos) continue;
    std::string text = line.text.substr(at, line.text.find_first_of(" \t\"'", at) - at);
    auto pass = agent::parse_pass(text);
    if (!pass) return std::unexpected(pass.error());
    if (!pass->claims.users)
      return fail(ErrorCode::kInvalidArgument, "its pass was made without --users");
    if (pass->claims.has_unknown)
      return fail(ErrorCode::kInvalidArgument,
                  "its pass has a claim that only a later release supports");
    config::drop_no_call(pass->claims);
    return UsersPass{std::move(text), std::move(pass->claims)};
  }
  return fail(ErrorCode::kInvalidArgument,
              "the file has no pass; create one with 'sluice pass create --users'");
}

SignIn::SignIn(Clock& clock, CheckLimits& limits)
    : clock_(clock),
      limits_(limits),
      fetch_timer_(clock, [this] { begin_fetch({}); }),
      wait_timer_(clock, [this] { wake(); }),
      review_timer_(clock, [this] {
        if (review) review();
      }) {}

void SignIn::configure(const config::Gateway& settings, UsersPass pass) {
  use(std::move(pass));
  if (settings.sign_in.issuer != settings_.issuer) {
    keys_ = {};
    keys_url_.clear();
    problem_.clear();
    is_fetching_ = false;
    fetch_timer_.stop();
    wake();
  }
  if (settings.sign_in != settings_ || settings.url != url_) forget_tokens();
  settings_ = settings.sign_in;
  url_ = settings.url;
  if (is_on()) begin_fetch({});
}

void SignIn::use(UsersPass pass) {
  if (pass.text != pass_.text) forget_tokens();
  pass_ = std::move(pass);
}

void SignIn::note_verdict(std::uint64_t pass_id, const Failure* refusal) {
  if (pass_id != pass_.claims.id) return;
  if (refusal != nullptr && refused_pass_ != pass_id)
    spdlog::warn("event=users_pass_refused error={}", json_text(refusal->detail));
  refused_pass_ = refusal != nullptr ? pass_id : 0;
}

std::vector<std::string> grant_warnings(const config::GatewaySignIn& settings,
                                        const agent::PassClaims& pass) {
  std::vector<std::string> warnings;
  if (settings.grants.empty())
    warnings.emplace_back("gateway.sign-in has no grants, so all users are rejected");
  const auto warn = [&](const std::string& entry, std::string_view why) {
    warnings.push_back(
        fmt::format("the grant of {} seems to have no effect: {}", cited_text(entry), why));
  };
  for (const config::Grant& grant : settings.grants) {
    for (const std::string& call : grant.call) {
      const auto is_within = [&](const std::string& one) {
        return agent::detail::fits_offer(call, one);
      };
      const auto has_server = [&](const std::string& tool) {
        return is_within("mcp/" + tool.substr(0, tool.find('/')));
      };
      if (!agent::may_call(pass, call) && std::ranges::none_of(pass.call, is_within) &&
          std::ranges::none_of(pass.tools, has_server)) {
        warn(call, "the users' pass does not allow it. A whole MCP server is mcp/SERVER");
      }
    }
    for (const std::string& tool : grant.tools) {
      std::string_view name = tool;
      const std::string server(cut(name, '/'));
      if ((server == "mcp" && name.contains('/')) || name.starts_with(server + "__")) {
        warn(tool, "the tool that clients see as demo__echo is demo/echo here");
      } else if (!agent::may_reach(pass, "mcp/" + server)) {
        warn(tool, "the users' pass does not allow its server");
      }
    }
  }
  return warnings;
}

// ---- Tokens.

std::expected<std::shared_ptr<const Token>, Failure> SignIn::check(
    std::string_view text, std::string_view path, const IpAddress& from,
    const std::shared_ptr<Timer>& again) {
  const Id digest = id_of_name(text);
  const auto known = tokens_.find(digest);
  const bool is_new = known == tokens_.end();
  auto token = is_new ? read(text, from, again) : known->second;
  if (token && *token) {
    if (is_new) remember(digest, *token);
    if (auto refusal = (*token)->refusal(now_s(), path))
      token = std::unexpected(*std::move(refusal));
  }
  if (!token) log_refusal(token.error());
  return token;
}

// Clients show no more than the status, so the operator needs a lead.
void SignIn::log_refusal(const Failure& refusal) {
  if (!refusal_lines_.allow(clock_.now_ns())) return;
  spdlog::warn("event=token_refused detail={} suppressed={}", json_text(refusal.detail),
               refusal_lines_.take_refused());
}

std::expected<std::shared_ptr<const Token>, Failure> SignIn::read(
    std::string_view text, const IpAddress& from, const std::shared_ptr<Timer>& again) {
  const TokenRequirements held = trust();
  TokenReader reader(text, held);
  for (const Check check : kChecks) {
    if (auto busy = check == Check::kSignature ? limits_.count_signature(from) : std::nullopt)
      return std::unexpected(*std::move(busy));
    auto refusal = reader.check(check);
    if (!refusal) continue;
    if (check == Check::kUser) {  // the last one; remembered, it costs no further signature
      log_refusal(*refusal);
      reader.token.user_refusal = std::move(refusal);
      break;
    }
    if (check == Check::kSignature) limits_.count_wrong_signature(from);
    // An issuer may also put a new key under the old kid, or have none.
    const bool may_be_new = reader.lacks_key() || (check == Check::kSignature && again);
    if (may_be_new && waits_for_keys(again)) return nullptr;
    if (reader.lacks_key() && (is_fetching_ || issuer_is_away()))
      refusal = refused(Refusal::kNoIssuer, "the gateway cannot get the issuer's keys at present");
    return std::unexpected(*std::move(refusal));
  }
  reader.token.generation = generation_;
  return std::make_shared<const Token>(std::move(reader.token));
}

// The signature holds as long as the key is the same. Checking those of all connections at once
// would stop the gateway for seconds.
std::expected<agent::PassClaims, Failure> SignIn::current_grants(std::string_view text,
                                                                 const Token& token) const {
  const TokenRequirements held = trust();
  TokenReader reader(text, held);
  for (const Check check :
       {Check::kForm, Check::kIssuer, Check::kAudience, Check::kKey, Check::kUser})
    if (auto refusal = reader.check(check)) return std::unexpected(*std::move(refusal));
  const Token& now = reader.token;
  if (now.key != token.key)
    return std::unexpected(
        refused(Refusal::kBadToken, "key: the issuer has replaced the token's key"));
  if (now.user != token.user || (!now.only_at.empty() && now.only_at != token.only_at))
    return std::unexpected(rights_have_changed());
  if (auto denial = now.denial()) return std::unexpected(*std::move(denial));
  return now.rights;
}

std::vector<std::string> SignIn::scopes_for(const Token& token,
                                            const std::optional<AccessTarget>& target) const {
  std::vector<std::string> missing;
  for (const config::Grant& grant : settings_.grants) {
    if (!tests_scope(grant) || std::ranges::count(token.scopes, grant.has) != 0) continue;
    agent::PassClaims granted;
    granted.call = grant.call;
    granted.tools = grant.tools;
    if (target ? !Rights(pass_.claims, &granted).denial_of(*target) : !token.has_rights())
      missing.push_back(grant.has);
  }
  if (missing.empty()) return {};
  // The new token replaces the old one, so it also needs the scopes that the user already has.
  std::set<std::string> scopes(settings_.scopes.begin(), settings_.scopes.end());
  scopes.insert(token.scopes.begin(), token.scopes.end());
  if (std::ranges::none_of(missing, [&](const std::string& one) { return scopes.contains(one); }))
    scopes.insert(missing.begin(), missing.end());
  return {scopes.begin(), scopes.end()};
}

void SignIn::remember(const Id& digest, std::shared_ptr<const Token> token) {
  while (!order_.empty() &&
         (order_.size() >= kMostTokens || tokens_.at(order_.front())->ends_s() <= now_s())) {
    tokens_.erase(order_.front());
    order_.pop_front();
  }
  tokens_.emplace(digest, std::move(token));
  order_.push_back(digest);
}

void SignIn::forget_tokens() {
  ++generation_;
  tokens_.clear();
  order_.clear();
  review_timer_.after(0);
}

// ---- Keys.

bool SignIn::keys_are_unusable() const noexcept {
  return keys_.digest != Id{} &&
         std::ranges::none_of(keys_.keys, [](const IssuerKey& key) { return key.flaw.empty(); });
}

bool SignIn::waits_for_keys(const std::shared_ptr<Timer>& again) {
  const std::uint64_t now_ns = clock_.now_ns();
  if (!is_fetching_ && now_ns >= next_for_key_ns_) {
    next_for_key_ns_ = now_ns + kFetchPauseNs;
    begin_fetch(keys_url_);
  }
  if (!is_fetching_ || now_ns >= wait_until_ns_) return false;
  waiting_.emplace_back(again);
  return true;
}

void SignIn::begin_fetch(std::string keys_url) {
  is_fetching_ = true;
  wait_until_ns_ = clock_.now_ns() + kKeyWaitNs;
  wait_timer_.at(wait_until_ns_);
  if (!settings_.keys.empty()) keys_url = settings_.keys;
  fetch({++fetches_, settings_.issuer, settings_.ca_file, std::move(keys_url)});
}

void SignIn::wake() {
  for (const auto& one : std::exchange(waiting_, {}))
    if (const auto timer = one.lock()) timer->after(0);
}

void SignIn::take_keys(std::uint64_t number, Result<FetchedKeys> fetched) {
  if (number != fetches_ || !std::exchange(is_fetching_, false)) return;
  wake();
  fetch_timer_.after(fetched ? kRefreshNs : kFetchPauseNs);
  if (!fetched) {
    keys_url_.clear();
    if (clock_.now_ns() >= keys_until_ns_ && keys() != 0) {
      keys_ = {};
      forget_tokens();
    }
    if (!issuer_is_away()) {
      spdlog::warn("event=issuer_away issuer={} keys={} error={}", settings_.issuer, keys(),
                   json_text(fetched.error().message()));
    }
    problem_ = fetched.error().message();
    return;
  }
  keys_url_ = std::move(fetched->url);
  keys_until_ns_ = clock_.now_ns() + kKeysKeptNs;
  const bool is_new = fetched->set.digest != keys_.digest;
  if (is_new) {
    keys_ = std::move(fetched->set);
    forget_tokens();
  }
  if (is_new && keys_are_unusable()) {
    spdlog::warn("event=issuer_keys_unusable issuer={} error={}", settings_.issuer,
                 json_text(keys() == 0 ? "it has no RSA or EC key" : keys_.keys.front().flaw));
  }
  if (is_new || issuer_is_away())
    spdlog::info("event=issuer_keys issuer={} keys={}", settings_.issuer, keys());
  problem_.clear();
}

}  // namespace sluice::gateway
