#include "dataplane/gateway/issuer.hpp"

#include "config/os/read_file.hpp"
#include "dataplane/gateway/web_client.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::gateway {

constexpr std::size_t kMaxKeySetBytes = 1 << 20;

Result<FetchedKeys> download_keys(const KeyRequest& request,
                                  const std::function<bool()>& is_cancelled) {
  return fetch_keys(request, [&](const std::string& url) -> Result<std::string> {
    if (!url.contains("://")) return config::read_file(url, kMaxKeySetBytes);
    const std::uint64_t until_ns = monotonic_ns() + 10 * kNsPerSecond;
    return WebClient().ask({.url = url,
                            .ca_file = request.ca_file,
                            .until_ns = until_ns,
                            .most_kib = kMaxKeySetBytes >> 10},
                           is_cancelled);
  });
}

Result<UsersPass> read_users_pass(const config::GatewaySignIn& settings) {
  if (settings.issuer.empty()) return UsersPass();
  if (!settings.ca_file.empty()) {
    if (const auto file = InputFile::open(settings.ca_file, UINT64_MAX); !file)
      return fail(file.error(), "gateway.sign-in.ca-file");
  }
  if (settings.has_keys_file()) {
    const auto json = config::read_file(settings.keys, kMaxKeySetBytes);
    if (!json) return fail(json.error(), "gateway.sign-in.keys");
    if (const auto keys = KeySet::parse(*json); !keys)
      return fail(keys.error(), "gateway.sign-in.keys: " + settings.keys + " is not a JWKS");
  }
  auto text = config::read_file(settings.pass_file, kMaxSecretFileBytes);
  if (!text) {  // a pass may stand in place of its file
    return fail(text.error().code(),
                "gateway.sign-in.pass-file: " + agent::without_passes(text.error().message()));
  }
  auto pass = UsersPass::parse(*std::move(text));
  if (!pass) return fail(pass.error(), "gateway.sign-in.pass-file: " + settings.pass_file);
  return pass;
}

void KeyFetcher::begin(const KeyRequest& request) {
  number_ = request.number;
  thread_.begin(
      [request](const auto& is_cancelled) { return download_keys(request, is_cancelled); });
}

void KeyFetcher::hand_over(SignIn& sign_in) {
  if (auto fetched = thread_.take()) sign_in.take_keys(number_, *std::move(fetched));
}

}  // namespace sluice::gateway
