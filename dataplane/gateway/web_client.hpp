// Makes the gateway's own HTTP requests, to the OAuth issuer and the span collector. libcurl
// provides DNS, CA certificates and HTTPS_PROXY. Redirects are not followed. A request blocks, so
// the main thread must not make one. Use each client from one thread only.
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
  std::string ca_file;  // If this is empty, the system's CA certificates are used.
  std::span<const std::string> headers = {};            // Each element has the form "Name: value".
  std::optional<std::string_view> body = std::nullopt;  // A body makes the request a POST.
  std::uint64_t until_ns = 0;                           // This deadline is on the monotonic clock.
  std::size_t most_kib = 0;                             // A larger response fails the request.
};

struct WebFailure {
  bool is_transient = false;  // There was no response, or the status was 429, 502, 503 or 504.
  std::uint64_t retry_after_s = 0;
  std::string body = {};
};

// Keeps its connection for the next request.
class WebClient {
 public:
  // Returns the body of a response with the status 200, or any 2xx for a POST. Other statuses yield
  // kNotFound. It gives up within a second after `is_cancelled` returns true. An error contains the
  // URL, but no header, and nothing from the response, which might quote a header.
  Result<std::string> ask(const WebRequest& request, const std::function<bool()>& is_cancelled,
                          WebFailure* failure = nullptr);

 private:
  std::shared_ptr<void> curl_;
};

}  // namespace sluice::gateway
