#include "dataplane/gateway/common/request.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>

#include "sluice/base/base64.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace {

// Returns whether `fits` holds for an item in the comma-separated headers with this name.
bool has_item(const HttpRequest& request, std::string_view name, const auto& fits) noexcept {
  for (const auto& [its_name, value] : request.headers) {
    for (std::string_view rest = its_name == name ? value : std::string_view(); !rest.empty();)
      if (fits(cut(rest, ','))) return true;
  }
  return false;
}

bool has_zero_weight(std::string_view item) noexcept {
  for (cut(item, ';'); !item.empty();) {
    std::string_view value = trimmed(cut(item, ';'));
    if (equal_ignoring_case(cut(value, '='), "q"))
      return value.starts_with('0') && value.find_first_not_of("0.") == std::string_view::npos;
  }
  return false;
}

}  // namespace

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

std::optional<std::string> HttpRequest::decoded_header(std::string_view name) const {
  constexpr std::string_view kBegin = "=?base64?";
  const std::string_view value = header(name).value_or("");
  const auto is_plain = [](char c) { return c == '\t' || (c >= ' ' && c <= '~'); };
  if (count(name) != 1 || !std::ranges::all_of(value, is_plain)) return std::nullopt;
  if (!value.starts_with(kBegin) || !value.substr(kBegin.size()).ends_with("?="))
    return std::string(value);
  return from_base64(value.substr(kBegin.size(), value.size() - kBegin.size() - 2));
}

std::string HttpRequest::joined_header(std::string_view name) const {
  std::string joined;
  for (const auto& [its_name, value] : headers)
    if (its_name == name && !value.empty()) joined.append(joined.empty() ? "" : ",").append(value);
  return joined;
}

std::size_t HttpRequest::count(std::string_view name) const noexcept {
  return static_cast<std::size_t>(
      std::ranges::count_if(headers, [&](const auto& one) { return one.first == name; }));
}

bool HttpRequest::lists(std::string_view name, std::string_view item) const noexcept {
  return has_item(*this, name, [&](std::string_view one) { return is_of_type(one, item); });
}

bool HttpRequest::accepts(std::string_view type) const noexcept {
  return has_item(*this, "accept", [&](std::string_view one) {
    return is_of_type(one, type) && !has_zero_weight(one);
  });
}

bool HttpRequest::accepts_only(std::string_view type) const noexcept {
  return accepts(type) && !has_item(*this, "accept", [&](std::string_view one) {
           return !is_of_type(one, type) && !has_zero_weight(one);
         });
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
