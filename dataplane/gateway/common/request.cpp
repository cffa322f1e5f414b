#include "dataplane/gateway/common/request.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>

#include "sluice/base/text.hpp"

namespace sluice::gateway {

std::pair<std::string_view, std::string_view> parts_of_url(std::string_view url) noexcept {
  url.remove_prefix(url.find("//") + 2);
  const std::size_t slash = std::min(url.find('/'), url.size());
  return {url.substr(0, slash), url.substr(slash)};
}

std::string_view without_last_slash(std::string_view text) noexcept {
  return text.substr(0, text.size() - (text.ends_with('/') ? 1 : 0));
}

bool is_of_type(std::string_view value, std::string_view type) noexcept {
  return equal_ignoring_case(trimmed(cut(value, ';')), type);
}

std::optional<std::string_view> HttpRequest::header(std::string_view name) const noexcept {
  for (const auto& [its_name, value] : headers)
    if (its_name == name) return value;
  return std::nullopt;
}

std::size_t HttpRequest::count(std::string_view name) const noexcept {
  return static_cast<std::size_t>(
      std::ranges::count_if(headers, [&](const auto& one) { return one.first == name; }));
}

bool HttpRequest::lists(std::string_view name, std::string_view item) const noexcept {
  for (const auto& [its_name, value] : headers) {
    for (std::string_view rest = its_name == name ? value : std::string_view(); !rest.empty();)
      if (is_of_type(cut(rest, ','), item)) return true;
  }
  return false;
}

std::optional<std::string> HttpRequest::parameter(std::string_view name) const {
  for (std::string_view rest = query; !rest.empty();) {
    std::string_view value = cut(rest, '&');
    if (cut(value, '=') != name) continue;
    std::string text(value);
    std::ranges::replace(text, '+', ' ');
    return percent_decoded(text);
  }
  return std::nullopt;
}

bool HttpRequest::body_edges_contain(std::string_view text) const noexcept {
  constexpr std::size_t kNearBytes = 512;
  const std::string_view all = body;
  return all.substr(0, kNearBytes).contains(text) ||
         (all.size() > kNearBytes && all.substr(all.size() - kNearBytes).contains(text));
}

bool HttpRequest::may_be_json_rpc() const noexcept {
  return trimmed(body).starts_with('{') && body_edges_contain("jsonrpc\"");
}

}  // namespace sluice::gateway
