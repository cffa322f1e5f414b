// An HTTP request, with which each of the gateway's protocols begins, and how its headers and its
// query are read. All of it is untrusted. Plain values; any thread.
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
  std::string path;   // as it was sent, with its percent signs; without the prefix in gateway.url
  std::string query;  // behind the question mark
  std::vector<std::pair<std::string, std::string>> headers;  // names in lower case
  std::string body;

  // The first header of this name, which is in lower case; and how many there are.
  std::optional<std::string_view> header(std::string_view name) const noexcept;
  std::size_t count(std::string_view name) const noexcept;
  // Whether a header of this name has the item in its list, in any letters and with any parameters.
  bool lists(std::string_view name, std::string_view item) const noexcept;
  // Whether the header Accept names this type itself, not by a star.
  bool accepts(std::string_view type) const noexcept { return lists("accept", type); }
  // A parameter of the query, decoded. Percent signs that are no escapes stay as they are.
  std::optional<std::string> parameter(std::string_view name) const;
  // Quick looks at a body of any size. In JSON-RPC only `params` is long, so the other members are
  // near an end.
  bool body_edges_contain(std::string_view text) const noexcept;
  bool may_be_json_rpc() const noexcept;
};

// Whether a value such as "Application/JSON; charset=utf-8" is of this type.
bool is_of_type(std::string_view value, std::string_view type) noexcept;
// The host with its port, and the path of a URL that has "//".
std::pair<std::string_view, std::string_view> parts_of_url(std::string_view url) noexcept;
std::string_view without_last_slash(std::string_view text) noexcept;

}  // namespace sluice::gateway
