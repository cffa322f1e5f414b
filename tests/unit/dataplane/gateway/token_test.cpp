// The checks of a token, its grants, the way to the issuer's keys, and the settings of sign-in.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/err.h>

#include <map>

#include "tests/unit/dataplane/gateway/toy_issuer.hpp"

namespace sluice::gateway::toy::token_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

// The refusal with its detail, or the user.
std::string verdict(SignInServer& server, const std::string& token,
                    std::string_view path = "/mcp") {
  server.skip(kNsPerSecond / 4);  // for the limit of wrong signatures
  auto got = server.sign_in.check(token, path, {}, nullptr);
  if (const auto refusal = got && *got ? (*got)->user_refusal : std::nullopt)
    got = std::unexpected(*refusal);
  if (got) return *got ? "user " + (*got)->user : "waits";
  EXPECT_FALSE(got.error().detail.contains(token)) << got.error().detail;
  return fmt::format("{} {}", row_of(got.error().refusal.value_or(Refusal::kInvalid)).label,
                     got.error().detail);
}

TEST(Tokens, FailAtTheFirstCheckThatDoesNotHold) {
  SignInServer server;
  server.settings.audiences = {"api://fleet/", "cognito", "https://API.example:443"};
  server.settings.blocked = {"eve", "Eve@example.com"};
  server.reload();
  const auto at = [](const char* claim, int seconds) {
    return token_with(fmt::format(R"({{"{}":{}}})", claim, std::int64_t{kNowS} + seconds));
  };
  const auto headed = [](std::string_view header) {
    return usual_key().sign(header, claims_with());
  };
  const std::string good = token_with();
  const std::string other = token_with(R"({"sub":"root"})");
  const std::string unsigned_part = good.substr(0, good.rfind('.') + 1);
  const std::vector<std::pair<std::string, std::string>> rows = {
      {at("exp", -25), "user ann"},
      {at("nbf", 25), "user ann"},
      {at("exp", -31), "token_ended time: the token expired at 2027-01-15"},
      {at("nbf", 40), "bad_token time: the token is valid only from"},
      {token_with(R"({"exp":null})"), "bad_token time: exp must be a number, but is missing"},
      {token_with(R"({"exp":"1900000000"})"), "bad_token time: exp must be a number"},
      {token_with(R"({"exp":1.9e9})"), "user ann"},
      {token_with(R"({"exp":-1})"), "token_ended"},
      {token_with(R"({"nbf":true})"), "bad_token time: nbf must be a number"},
      {good, "user ann"},
      {"2YotnFZFEjr1zCsicMWpAA", "bad_token form: this is neither a pass nor a signed JWT; have"},
      {good + ".a.b", "bad_token form: this is neither"},
      {good + "=", "bad_token form: the token is truncated"},
      {std::string(1 << 20, 'a') + good, "bad_token form: a token may have at most 15 KiB"},
      {headed("[]"), "bad_token form: its header"},
      {headed(R"({"alg":"none","alg":"ES256"})"), "bad_token form: its header"},
      {usual_key().sign("{}", R"({"sub":"a","sub":"b"})"), "bad_token form: its claims"},
      {headed(R"({"alg":"ES256","crit":["b64"]})"), "bad_token form: its header has crit"},
      {token_with(R"({"cnf":{"jkt":"x"}})"), "bad_token form: it is bound to a key"},
      {token_with(R"({"iss":"https://id/"})"),
       "bad_token issuer: iss is 'https://id/', not 'https://id'"},
      {token_with(R"({"iss":null})"), "bad_token issuer: iss is missing"},
      {token_with(R"({"aud":null})"), "bad_token audience: aud is missing"},
      {token_with(R"({"aud":"desk","nonce":"of an ID token"})"),
       "bad_token audience: aud is 'desk', not 'http://gw'"},
      {token_with(R"({"aud":"http://gw.example"})"), "bad_token audience"},
      {token_with(R"({"aud":"http://gw/mcpx"})"), "bad_token audience"},
      {token_with(R"({"aud":"http://gw/mcp/a"})"),
       "bad_token audience: the token is valid only at"},
      {token_with(R"({"aud":["x",7,"http://gw/mcp/a","http://gw/"]})"), "user ann"},
      {token_with(R"({"aud":"http://gw/mcp/"})"), "user ann"},
      {token_with(R"({"aud":"api://fleet"})"), "user ann"},
      {to_base64url(R"({"alg":"none"})") + '.' + to_base64url(claims_with()) + '.',
       "bad_token key: alg is 'none'"},
      {headed(R"({"alg":"HS256","kid":"1"})"), "bad_token key: alg is 'HS256'"},
      {headed(R"({"alg":"RS256","kid":"1"})"), "bad_token key: the key '1' is not for RS256"},
      {headed(R"({"alg":"ES256","kid":1})"), "bad_token key: kid is not a string"},
      {headed(R"({"alg":"ES256"})"), "user ann"},
      {unsigned_part, "bad_token signature"},
      {unsigned_part + to_base64url(std::string(64, '\0')), "bad_token signature"},
      {other.substr(0, other.rfind('.')) + good.substr(good.rfind('.')), "bad_token signature"},
      {token_with(R"({"sub":null})"), "bad_token user: sub must be a string, but is missing"},
      {token_with(R"({"sub":7})"), "bad_token user: sub must be a string"},
      {token_with(R"({"sub":"ann\u0000"})"), "bad_token user: sub must be a string"},
      {token_with(fmt::format(R"({{"sub":"{}"}})", std::string(224, 'a'))), "user aaa"},
      {token_with(fmt::format(R"({{"sub":"{}"}})", std::string(75, '@'))),
       "bad_token user: sub is too long"},
      {token_with(R"({"sub":"eve"})"), "bad_token user: 'eve' is blocked"},
      {token_with(R"({"aud":null,"client_id":"cognito","token_use":"access"})"), "user ann"},
      {token_with(R"({"aud":"other","client_id":"cognito"})"), "bad_token audience"},
      {token_with(R"({"aud":"cognito","token_use":"id"})"), "bad_token form: its type is 'id'"},
      {token_with(R"({"typ":"ID"})"), "bad_token form: its type is 'ID'"},
      {token_with(R"({"typ":"Bearer"})"), "user ann"},
      {token_with(R"({"aud":"HTTP://GW:80/mcp/?servers=a"})"), "user ann"},
      {token_with(R"({"aud":"https://api.example/"})"), "user ann"},
      {token_with(R"({"aud":"http://gw:8080"})"), "bad_token audience"},
      {token_with(R"({"aud":"http://gw/mcp/a?x=1"})"),
       "bad_token audience: the token is valid only"},
      {token_with(R"({"sub":"eve@EXAMPLE.com"})"), "bad_token user: 'eve@EXAMPLE.com' is blocked"},
      {token_with(R"({"sub":"Eve"})"), "user Eve"},
  };
  for (const auto& [token, wanted] : rows)
    EXPECT_THAT(verdict(server, token), StartsWith(wanted));
  EXPECT_EQ(verdict(server, token_with(R"({"aud":"http://gw/mcp/a"})"), "/mcp/a/"), "user ann");
  EXPECT_EQ(::ERR_peek_error(), 0U);

  const SigningKey stranger;
  const std::string own = fmt::format(R"({{"alg":"ES256","kid":"1","jwk":{}}})", stranger.jwk(""));
  EXPECT_THAT(verdict(server, stranger.sign(own, claims_with())),
              StartsWith("bad_token signature"));
}

TEST(Tokens, NeedAKeyThatFits) {
  SignInServer server;
  const SigningKey rsa(2048);
  const SigningKey weak(1024);
  server.keys = {rsa.jwk(R"("kid":"any",)"),
                 rsa.jwk(R"("kid":"rs","alg":"RS256",)"),
                 rsa.jwk(R"("kid":"enc","use":"enc",)"),
                 weak.jwk(R"("kid":"weak",)"),
                 R"({"kid":"oct","kty":"oct","k":"AAAA"})",
                 R"({"kid":"off","kty":"EC","crv":"P-256","x":"AQ","y":"AQ"})"};
  server.reload();
  server.give_keys();
  EXPECT_EQ(server.sign_in.keys(), 4U);
  const auto with = [&](const SigningKey& key, const char* algorithm, const char* id) {
    return verdict(server, key.sign(fmt::format(R"({{"alg":"{}","kid":"{}"}})", algorithm, id),
                                    claims_with()));
  };
  EXPECT_EQ(with(rsa, "RS256", "any"), "user ann");
  EXPECT_EQ(with(rsa, "PS256", "any"), "user ann");
  EXPECT_THAT(with(weak, "PS256", "any"), StartsWith("bad_token signature"));
  EXPECT_THAT(with(rsa, "PS256", "rs"), HasSubstr("is not for PS256"));
  EXPECT_THAT(with(weak, "RS256", "weak"), HasSubstr("it has 1024 bits"));
  EXPECT_THAT(with(usual_key(), "ES256", "off"), HasSubstr("do not form a valid key"));
  EXPECT_THAT(verdict(server, rsa.sign(R"({"alg":"RS256"})", claims_with())), HasSubstr("several"));
  EXPECT_EQ(with(rsa, "RS256", "enc"), "waits");

  const std::string text =
      to_base64url(R"({"alg":"HS256","kid":"any"})") + '.' + to_base64url(claims_with());
  const std::string& secret = server.keys.front();
  const auto mac = agent::detail::hmac_sha256(
      std::span(reinterpret_cast<const std::uint8_t*>(secret.data()), secret.size()), text);
  EXPECT_THAT(
      verdict(server,
              text + '.' + to_base64url({reinterpret_cast<const char*>(mac.data()), mac.size()})),
      StartsWith("bad_token key: alg is 'HS256'"));
  EXPECT_FALSE(KeySet::parse(key_set_of(std::vector<std::string>(65, "{}"))));
  EXPECT_FALSE(KeySet::parse(R"({"keys":7})"));
}

TEST(Tokens, MayUseAllNineAlgorithms) {
  SignInServer server;
  const SigningKey rsa(2048);
  const std::map<int, SigningKey> curves{
      {256, usual_key()}, {384, SigningKey(0, "P-384")}, {512, SigningKey(0, "P-521")}};
  server.keys = {R"({"kty":"OKP","crv":"Ed25519"})", rsa.jwk(R"("alg":"RSA-OAEP",)")};
  server.reload();
  server.give_keys();
  EXPECT_TRUE(server.sign_in.keys_are_unusable());
  server.keys.push_back(rsa.jwk(""));
  for (const auto& [bits, key] : curves)
    server.keys.push_back(key.jwk(fmt::format(R"("kid":"{}",)", bits)));
  server.reload();
  server.give_keys();
  EXPECT_FALSE(server.sign_in.keys_are_unusable());
  for (const auto& [bits, key] : curves) {
    for (const char kind : {'R', 'P', 'E'}) {
      const std::string header = fmt::format(R"({{"alg":"{}S{}"}})", kind, bits);
      EXPECT_EQ(verdict(server, (kind == 'E' ? key : rsa).sign(header, claims_with())), "user ann")
          << header;
    }
  }
  EXPECT_THAT(verdict(server, usual_key().sign(R"({"alg":"ES384","kid":"256"})", claims_with())),
              HasSubstr("is not for ES384"));
}

TEST(Tokens, GainNothingFromAnUnverifiedAddress) {
  SignInServer server;
  const auto with = [](std::string_view verified) {
    return token_with(
        fmt::format(R"({{"email":"a@b","upn":"A@b","email_verified":{}}})", verified));
  };
  server.settings.grants = {{.claim = "email", .has = "a@b", .call = {"a"}}};
  server.reload();
  EXPECT_TRUE(server.sign_in.check(with("true"), "/mcp", {}, nullptr).value()->has_rights());
  EXPECT_FALSE(server.sign_in.check(with("false"), "/mcp", {}, nullptr).value()->has_rights());
  for (const char* claim : {"email", "upn"}) {
    server.settings.user_claim = claim;
    server.reload();
    for (const char* verified : {"true", "null"})
      EXPECT_THAT(verdict(server, with(verified)), StartsWith("user "));
    for (const char* verified : {"false", R"("false")"})
      EXPECT_THAT(verdict(server, with(verified)), HasSubstr("has not verified"));
  }
}

TEST(IssuerKeys, ComeFromTheSettingOrFromAnyMetadataUrl) {
  int requests = 0;
  EXPECT_FALSE(
      fetch_keys({.issuer = "https://id/r"}, [&](const std::string&) -> Result<std::string> {
        ++requests;
        return fail(ErrorCode::kUnavailable, "connection reset");
      }));
  EXPECT_EQ(requests, 3);
  const auto requested = [](std::string_view keys) {
    const auto read = config::parse_gateway(
        fmt::format("gateway: {{sign-in: {{issuer: 'https://id', pass-file: p, keys: '{}'}}}}",
                    keys),
        "/etc/g.yaml");
    if (!read) return read.error().message();
    SignInServer server;
    server.settings = read->sign_in;
    server.reload();
    return server.requests.back().keys_url;
  };
  EXPECT_EQ(requested("keys.json"), "/etc/keys.json");
  EXPECT_EQ(requested("https://inner/keys?p=1"), "https://inner/keys?p=1");
  EXPECT_THAT(requested("http://inner/keys"), HasSubstr("must be a file or an https URL"));
}

TEST(Tokens, GetAllGrantsThatFit) {
  SignInServer server;
  server.settings.user_claim = "who.mail";
  server.settings.grants = {{.call = {"open"}},
                            {.claim = "realm.roles", .has = "dev", .call = {"role", "open"}},
                            {.claim = "https://a.example/team", .has = "x y", .call = {"team"}},
                            {.claim = "scope", .has = "fleet", .tools = {"a/b"}},
                            {.claim = "verified", .has = "true", .call = {"sure"}},
                            {.claim = "title", .has = "boss", .call = {"boss"}}};
  server.reload();
  const auto rights = [&](std::string_view more) {
    const auto token = server.sign_in.check(
        token_with(fmt::format(R"({{"who":{{"mail":"a@b"}}{}}})", more)), "/mcp", {}, nullptr);
    EXPECT_EQ(token.value()->user, "a@b");
    return json_array(token.value()->rights.call) + json_array(token.value()->rights.tools);
  };
  EXPECT_EQ(rights(""), "[open][]");
  EXPECT_EQ(rights(R"(,"realm":{"roles":["x","dev"]},"scope":"a fleet")"), "[open,role][a/b]");
  EXPECT_EQ(rights(R"(,"https://a.example/team":"x y","verified":true)"), "[open,sure,team][]");
  EXPECT_EQ(rights(R"(,"title":"no boss","scope":"fleets","realm":{"roles":"Dev"})"), "[open][]");
}

TEST(Tokens, HaveClaimsWithDotsAndListsOfObjects) {
  SignInServer server;
  server.settings.grants = {{.claim = "access.mcp.example.com.roles", .has = "dev", .call = {"a"}},
                            {.claim = "teams.name", .has = "dev", .call = {"b"}}};
  server.reload();
  const auto token =
      server.sign_in.check(token_with(R"({"access":{"mcp":{},"mcp.example.com":{"roles":["dev"]}},)"
                                      R"("teams":[7,{"name":"x"},{"name":"dev"}]})"),
                           "/mcp", {}, nullptr);
  EXPECT_THAT(token.value()->rights.call, testing::ElementsAre("a", "b"));
}

TEST(Tokens, MayHaveANewKeyUnderTheOldIdOrOneThatIsPadded) {
  SignInServer server;
  const SigningKey next(2048);
  server.keys = {SigningKey(2048).jwk("")};
  server.reload();
  server.give_keys();
  const std::string token = next.sign(R"({"alg":"RS256"})", claims_with());
  const auto again = std::make_shared<Timer>(server.world.pool.clock(), [] {});
  EXPECT_EQ(server.sign_in.check(token, "/mcp", {}, again).value(), nullptr);
  server.keys = {next.jwk(""), SigningKey(1024).jwk("")};
  server.keys[0].insert(server.keys[0].find(R"(","e")"), "==");
  std::ranges::replace(server.keys[0], '-', '+');  // standard base64
  server.give_keys();
  EXPECT_EQ(verdict(server, token), "user ann");
}

TEST(SignInSettings, GrantsThatGiveNothingAreNamed) {
  const agent::PassClaims pass{.call = {"mcp/*", "web/a"}};
  const auto doubts = [&](const config::Grant& grant) {
    config::GatewaySignIn settings;
    settings.grants = {grant};
    return grant_warnings(settings, pass).size();
  };
  EXPECT_EQ(doubts({.call = {"mcp/demo", "mcp/*", "web/*", "**"}, .tools = {"demo/echo", "mcp/a"}}),
            0U);
  EXPECT_EQ(doubts({.call = {"demo", "other/*"}, .tools = {"mcp/demo/echo", "demo/demo__echo"}}),
            4U);
}

TEST(Tokens, CountForTheirAddressOnlyIfWrong) {
  SignInServer server;
  const auto refusal = [&](const std::string& token, const IpAddress& from = {}) {
    const auto got = server.sign_in.check(token, "/mcp", from, nullptr);
    return got ? "" : row_of(got.error().refusal.value_or(Refusal::kInvalid)).label;
  };
  server.skip(kNsPerSecond);  // the pass of its agent has counted
  const std::string known = token_with();
  EXPECT_EQ(refusal(known), "");
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(refusal(token_with()), "");
  const std::string wrong = SigningKey().sign(R"({"alg":"ES256"})", claims_with());
  for (int i = 0; i < 7; ++i)
    EXPECT_EQ(refusal(wrong), i < 5 ? "bad_token" : "unknown_passes");
  EXPECT_EQ(refusal(known), "");
  EXPECT_EQ(server.sign_in.tokens(), 21U);
  server.reload();
  server.give_keys();
  EXPECT_EQ(server.sign_in.tokens(), 21U) << "nothing has changed";
  server.skip(700 * kNsPerSecond);
  EXPECT_EQ(refusal(known), "token_ended");
  EXPECT_EQ(refusal(token_with(R"({"exp":1900000000})")), "");
  EXPECT_EQ(server.sign_in.tokens(), 1U);
}

TEST(IssuerKeys, AreFoundInTheOrderOfMcp) {
  std::map<std::string, std::string> pages;
  std::vector<std::string> asked;
  const auto outcome = [&](const std::string& issuer) {
    asked.clear();
    const auto got =
        fetch_keys({.issuer = issuer}, [&](const std::string& url) -> Result<std::string> {
          asked.push_back(url);
          if (pages.contains(url)) return pages[url];
          return fail(ErrorCode::kNotFound, "404");
        });
    return got ? got->url : got.error().message();
  };
  EXPECT_EQ(outcome("https://id/r/"), "404; 404; 404");
  EXPECT_THAT(asked, testing::ElementsAre("https://id/.well-known/oauth-authorization-server/r",
                                          "https://id/.well-known/openid-configuration/r",
                                          "https://id/r/.well-known/openid-configuration"));
  pages["https://id/.well-known/oauth-authorization-server"] = "<html>";
  pages["https://k/?a"] = key_set_of({});
  std::string& metadata = pages["https://id/.well-known/openid-configuration"];
  metadata = R"({"issuer":"https://id","jwks_uri":"https://k/?a"})";
  EXPECT_EQ(outcome("https://id"), "https://k/?a");
  EXPECT_THAT(outcome("https://id/"),
              HasSubstr("names the issuer 'https://id', not 'https://id/'"));
  for (const char* url : {"http://k/", "http://127.0.0.1/", "file:///k", ""}) {
    metadata = fmt::format(R"({{"issuer":"https://id","jwks_uri":"{}"}})", url);
    EXPECT_THAT(outcome("https://id"), HasSubstr("not an https URL")) << url;
  }
}

TEST(SignInSettings, AreChecked) {
  const auto error = [](std::string_view keys) {
    const auto read =
        config::parse_gateway(fmt::format("gateway: {{sign-in: {{{}}}}}", keys), "/etc/g.yaml");
    return read ? read->sign_in.pass_file : read.error().message();
  };
  for (const char* good :
       {"https://id/a", "http://127.0.0.1:9", "http://localhost:9/a", "http://[::1]"})
    EXPECT_EQ(error(fmt::format("issuer: '{}', pass-file: p", good)), "/etc/p");
  for (const char* bad :
       {"http://id", "http://localhost.id", "http://localhost:1@id", "https://id?a", "id"})
    EXPECT_THAT(error(fmt::format("issuer: '{}', pass-file: p", bad)),
                HasSubstr("issuer: must be"));
  EXPECT_THAT(error("pass-file: p"), HasSubstr("issuer: is missing"));
  EXPECT_THAT(error("issuer: 'https://id'"), HasSubstr("pass-file: is missing"));
  for (const auto& [keys, wanted] : {std::pair{"scopes: ['a\"b']", "one word"},
                                     {"grants: [{claim: a, call: [b]}]", "both 'claim' and 'has'"},
                                     {"grants: [{claim: a, has: b}]", "grants nothing"},
                                     {"grants: [{tools: ['a/*b']}]", "only at the end"},
                                     {"grants: [{call: ['a or b']}]", "grants[0].call"}}) {
    EXPECT_THAT(error(fmt::format("issuer: 'https://id', pass-file: p, {}", keys)),
                HasSubstr(wanted));
  }
  const auto text = config::change_gateway("", "/g.yaml",
                                           {{"sign-in.issuer", "https://id"},
                                            {"sign-in.pass-file", "p"},
                                            {"sign-in.blocked", "a,b"},
                                            {"sign-in.scopes", "c"},
                                            {"sign-in.scopes", std::nullopt},
                                            {"audit", "off"}});
  const config::Gateway changed = config::parse_gateway(text.value(), "/g.yaml").value();
  EXPECT_THAT(changed.sign_in.blocked, testing::ElementsAre("a", "b"));
  EXPECT_TRUE(changed.sign_in.scopes.empty());
  EXPECT_EQ(changed.audit, "off");

  EXPECT_TRUE(UsersPass::parse("# of people\npass: \"" + users_pass().text + "\"\n"));
  EXPECT_THAT(UsersPass::parse(pass_of(1)).error().message(), HasSubstr("without --users"));
}

}  // namespace
}  // namespace sluice::gateway::toy::token_test
