// Holds an HTTP request, with which each of the gateway's protocols begins, and reads its headers
// and its query. All of it is untrusted. Any thread may use this file.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/percent_encoding.hpp"

namespace sluice::gateway {

struct HttpRequest {
  std::string method;
  std::string path;  // The path is still percent-encoded, and lacks the path prefix of gateway.url.
  std::string query;  // The query excludes the question mark.
  std::vector<std::pair<std::string, std::string>> headers;  // The names are in lower case.
  std::string body;

  // Returns the first header with this name, which must be in lower case.
  std::optional<std::string_view> header(std::string_view name) const noexcept;
  // Returns a header's value, which may be encoded as =?base64?...?=. Returns nullopt if the header
  // is missing, repeated, or not printable ASCII, or if its encoding is invalid.
  std::optional<std::string> decoded_header(std::string_view name) const;
  // Returns the values of all headers with this name, separated by commas.
  std::string joined_header(std::string_view name) const;
  // Counts the headers with this name.
  std::size_t count(std::string_view name) const noexcept;
  // Returns whether a header with this name has the item in its comma-separated list. The item's
  // case and parameters are ignored.
  bool lists(std::string_view name, std::string_view item) const noexcept;
  // Returns whether the Accept header names this media type explicitly. Wildcards do not count,
  // and the weight q=0 refuses a type (RFC 9110, 12.4.2).
  bool accepts(std::string_view type) const noexcept;
  // Returns whether the Accept header names this type, and no other type or wildcard that it
  // accepts.
  bool accepts_only(std::string_view type) const noexcept;
  // Returns a decoded query parameter. Invalid percent escapes stay as they are.
  std::optional<std::string> parameter(std::string_view name) const;
  // Searches only the first and last 512 bytes of the body. In JSON-RPC, only `params` is long, so
  // this finds the other members without parsing.
  bool body_edges_contain(std::string_view text) const noexcept;
  // Guesses from the two ends of the body, without parsing it.
  bool may_be_json_rpc() const noexcept;
};

// Returns whether a header value such as "Application/JSON; charset=utf-8" has this media type.
bool is_of_type(std::string_view value, std::string_view type) noexcept;
// Returns a URL's host with its port, and its path. The URL must contain "//".
std::pair<std::string_view, std::string_view> parts_of_url(std::string_view url) noexcept;
std::string_view without_last_slash(std::string_view text) noexcept;

}  // namespace sluice::gateway
