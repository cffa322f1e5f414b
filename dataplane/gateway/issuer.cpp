#include "dataplane/gateway/issuer.hpp"

#include <curl/curl.h>
#include <fmt/format.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>

#include "config/os/read_file.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint64_t kFetchNs = 10 * kNsPerSecond;
constexpr std::size_t kMostBodyBytes = 1 << 20;

struct Transfer {
  const std::function<bool()>& is_needless;
  std::string body = {};
  bool is_too_large = false;
};

std::size_t take_bytes(char* bytes, std::size_t /*one*/, std::size_t count, void* context) {
  auto& transfer = *static_cast<Transfer*>(context);
  transfer.is_too_large = transfer.body.size() + count > kMostBodyBytes;
  if (transfer.is_too_large) return 0;
  transfer.body.append(bytes, count);
  return count;
}

int gives_up(void* context, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<Transfer*>(context)->is_needless() ? 1 : 0;
}

Result<std::string> download(const std::string& url, const std::string& ca_file,
                             std::uint64_t until_ns, Transfer transfer) {
  const auto wrong = [&](std::string_view why, ErrorCode code = ErrorCode::kUnavailable) {
    return fail(code, fmt::format("{}: {}", url, why));
  };
  std::array<char, CURL_ERROR_SIZE> error{};
  const std::unique_ptr<CURL, decltype(&::curl_easy_cleanup)> curl(::curl_easy_init(),
                                                                   ::curl_easy_cleanup);
  if (!curl) return wrong("libcurl cannot be started");
  const auto set = [&](CURLoption option, auto value) {
    ::curl_easy_setopt(curl.get(), option, value);
  };
  const std::uint64_t left_ns = until_ns - std::min(until_ns, monotonic_ns());
  set(CURLOPT_URL, url.c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  set(CURLOPT_USERAGENT, "sluice-gateway");
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(left_ns / kNsPerMs + 1));
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_QUICK_EXIT, 1L);  // does not wait for a name server that hangs
  set(CURLOPT_ERRORBUFFER, error.data());
  set(CURLOPT_WRITEFUNCTION, take_bytes);
  set(CURLOPT_WRITEDATA, &transfer);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_XFERINFOFUNCTION, gives_up);
  set(CURLOPT_XFERINFODATA, &transfer);
  if (config::is_loopback_url(url)) set(CURLOPT_PROXY, "");
  if (!ca_file.empty()) {
    set(CURLOPT_CAINFO, ca_file.c_str());
    set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  const CURLcode result = ::curl_easy_perform(curl.get());
  if (transfer.is_too_large) return wrong("the answer has more than 1 MiB");
  if (result != CURLE_OK)
    return wrong(error.front() != '\0' ? error.data() : ::curl_easy_strerror(result));
  long status = 0;
  ::curl_easy_getinfo(curl.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status == 200) return std::move(transfer.body);
  return wrong(fmt::format("status {}{}", status,
                           status / 100 == 3 ? ", and redirections are not followed" : ""),
               ErrorCode::kNotFound);
}

}  // namespace

Result<FetchedKeys> download_keys(const KeyRequest& request,
                                  const std::function<bool()>& is_needless) {
  const std::uint64_t until_ns = monotonic_ns() + kFetchNs;
  return fetch_keys(request, [&](const std::string& url) {
    return download(url, request.ca_file, until_ns, {is_needless});
  });
}

Result<UsersPass> read_users_pass(const config::GatewaySignIn& settings) {
  if (settings.issuer.empty()) return UsersPass();
  if (!settings.ca_file.empty()) {
    if (const auto file = InputFile::open(settings.ca_file, UINT64_MAX); !file)
      return fail(file.error(), "gateway.sign-in.ca-file");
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

KeyFetcher::KeyFetcher() : ready_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {}

void KeyFetcher::begin(const KeyRequest& request) {
  wanted_ = request.number;
  errands_.post("keys", [this, request] {
    const auto is_needless = [&] { return wanted_ != request.number; };
    if (is_needless()) return;
    auto fetched = download_keys(request, is_needless);
    const std::scoped_lock lock(mutex_);
    answer_.emplace(request.number, std::move(fetched));
    ::eventfd_write(ready_.get(), 1);
  });
}

void KeyFetcher::hand_over(SignIn& sign_in) {
  std::unique_lock lock(mutex_);
  eventfd_t count = 0;
  ::eventfd_read(ready_.get(), &count);
  auto answer = std::exchange(answer_, std::nullopt);
  lock.unlock();
  if (answer) sign_in.take_keys(answer->first, std::move(answer->second));
}

}  // namespace sluice::gateway
