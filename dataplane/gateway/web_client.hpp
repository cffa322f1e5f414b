// The gateway's own requests, to the issuer and to the receiver of spans, by libcurl, which brings
// DNS, authorities and HTTPS_PROXY. No redirection is followed. A request waits, so it is not for
// the thread that serves. One thread for each client.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sluice/base/result.hpp"

namespace sluice::gateway {

struct WebRequest {
  std::string url;
  std::string ca_file;                                  // empty: the system's authorities
  std::span<const std::string> headers = {};            // whole lines
  std::optional<std::string_view> body = std::nullopt;  // makes it a POST
  std::uint64_t until_ns = 0;
  std::size_t most_kib = 0;  // of the answer
};

// The details of a failed request.
struct WebFailure {
  bool is_transient = false;  // There was no response, or the status was 429, 502, 503 or 504.
  std::uint64_t retry_after_s = 0;
  std::string body = {};
};

// Keeps its connection for the next request.
class WebClient {
 public:
  // Returns the body of an answer with the status 200, or 2xx for a POST; another is kNotFound.
  // Gives up within a second once `is_cancelled` says so. An error has the URL, but no header and
  // nothing of the answer, which might repeat one.
  Result<std::string> ask(const WebRequest& request, const std::function<bool()>& is_cancelled,
                          WebFailure* failure = nullptr);

 private:
  std::shared_ptr<void> curl_;
};

}  // namespace sluice::gateway
