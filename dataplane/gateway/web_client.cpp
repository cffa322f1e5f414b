#include "dataplane/gateway/web_client.hpp"

#include <curl/curl.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "config/gateway.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::gateway {
namespace {

struct Transfer {
  const std::function<bool()>& is_cancelled;
  std::size_t most_bytes = 0;
  std::string body = {};
  bool is_too_large = false;
};

std::size_t take_bytes(char* bytes, std::size_t /*one*/, std::size_t count, void* context) {
  auto& transfer = *static_cast<Transfer*>(context);
  transfer.is_too_large = transfer.body.size() + count > transfer.most_bytes;
  if (transfer.is_too_large) return 0;
  transfer.body.append(bytes, count);
  return count;
}

int gives_up(void* context, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<Transfer*>(context)->is_cancelled() ? 1 : 0;
}

}  // namespace

Result<std::string> WebClient::ask(const WebRequest& request,
                                   const std::function<bool()>& is_cancelled, WebFailure* failure) {
  const auto wrong = [&](std::string_view why, ErrorCode code = ErrorCode::kUnavailable) {
    return fail(code, fmt::format("{}: {}", request.url, why));
  };
  if (!curl_) curl_.reset(::curl_easy_init(), ::curl_easy_cleanup);
  if (!curl_) return wrong("libcurl cannot be started");
  std::unique_ptr<curl_slist, decltype(&::curl_slist_free_all)> headers(
      ::curl_slist_append(nullptr, "Expect:"), ::curl_slist_free_all);
  for (const std::string& line : request.headers)
    if (!headers || ::curl_slist_append(headers.get(), line.c_str()) == nullptr)
      return wrong("libcurl has no memory");
  const auto set = [&](CURLoption option, auto value) {
    ::curl_easy_setopt(curl_.get(), option, value);
  };
  std::array<char, CURL_ERROR_SIZE> error{};
  Transfer transfer{.is_cancelled = is_cancelled, .most_bytes = request.most_kib << 10};
  const std::uint64_t left_ns = request.until_ns - std::min(request.until_ns, monotonic_ns());
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_PROTOCOLS_STR, "http,https");
  set(CURLOPT_USERAGENT, "sluice-gateway");
  set(CURLOPT_HTTPHEADER, headers.get());
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(left_ns / kNsPerMs + 1));
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_QUICK_EXIT, 1L);  // does not wait for a name server that hangs
  set(CURLOPT_ERRORBUFFER, error.data());
  set(CURLOPT_WRITEFUNCTION, take_bytes);
  set(CURLOPT_WRITEDATA, &transfer);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_XFERINFOFUNCTION, gives_up);
  set(CURLOPT_XFERINFODATA, &transfer);
  if (request.body) {
    set(CURLOPT_POSTFIELDSIZE, static_cast<long>(request.body->size()));
    set(CURLOPT_POSTFIELDS, request.body->data());  // NOLINT(bugprone-*): it has the size
  }
  if (config::is_loopback_url(request.url)) set(CURLOPT_PROXY, "");
  if (!request.ca_file.empty()) {
    set(CURLOPT_CAINFO, request.ca_file.c_str());
    set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  const CURLcode result = ::curl_easy_perform(curl_.get());
  long status = 0;
  ::curl_easy_getinfo(curl_.get(), CURLINFO_RESPONSE_CODE, &status);
  curl_off_t retry_after_s = 0;
  ::curl_easy_getinfo(curl_.get(), CURLINFO_RETRY_AFTER, &retry_after_s);
  ::curl_easy_reset(curl_.get());  // it points to what ends here
  if (result == CURLE_OK && (status == 200 || (request.body && status / 100 == 2)))
    return std::move(transfer.body);
  if (failure != nullptr) {
    *failure = {.is_transient = status < 200 || status == 429 || (status >= 502 && status <= 504),
                .retry_after_s = static_cast<std::uint64_t>(std::max<curl_off_t>(retry_after_s, 0)),
                .body = std::move(transfer.body)};
  }
  if (transfer.is_too_large) {
    return wrong(request.most_kib % 1024 == 0
                     ? fmt::format("the answer has more than {} MiB", request.most_kib >> 10)
                     : fmt::format("the answer has more than {} KiB", request.most_kib));
  }
  if (result != CURLE_OK)
    return wrong(error.front() != '\0' ? error.data() : ::curl_easy_strerror(result));
  return wrong(fmt::format("status {}{}", status,
                           status / 100 == 3 ? ", and redirections are not followed" : ""),
               ErrorCode::kNotFound);
}

}  // namespace sluice::gateway
