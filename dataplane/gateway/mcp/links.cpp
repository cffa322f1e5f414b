#include "dataplane/gateway/mcp/links.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "dataplane/gateway/mcp/request.hpp"

namespace sluice::gateway::mcp {
namespace {

constexpr std::string_view kMark = "sluice-mcp.";
constexpr std::string_view kPageScheme = "ui://";

// Every call pays for this search, and find() is slow if the first letter is frequent.
bool holds(std::string_view text, std::string_view word) {
  return !text.empty() && ::memmem(text.data(), text.size(), word.data(), word.size()) != nullptr;
}

void find_pages(Json meta, std::vector<Json>& found) {
  const JsonObject members = members_of(meta);
  found.insert(found.end(), {members_of(members["ui"])["resourceUri"], members["ui/resourceUri"],
                             members["openai/outputTemplate"]});
}

void find_in_content(Json content, std::vector<Json>& found) {
  if (!holds(content.raw(), "\"uri\"")) return;
  const JsonObject block = members_of(content);
  found.insert(found.end(), {block["uri"], members_of(block["resource"])["uri"]});
}

// `found`: values within `json`. All else keeps its text.
std::string with_marks_on(std::string_view server, std::string_view json, std::vector<Json> found) {
  std::erase_if(found, [](Json value) { return !value.is_text(); });
  std::ranges::sort(found, {}, [](Json value) { return value.raw().data(); });
  std::string changed;
  std::size_t copied = 0;
  for (const Json value : found) {
    const auto uri = value.text();
    if (!uri) continue;
    const auto at = static_cast<std::size_t>(value.raw().data() - json.data());
    changed.append(json.substr(copied, at - copied)).append(json_text(marked(server, *uri)));
    copied = at + value.raw().size();
  }
  return std::move(changed.append(json.substr(copied)));
}

// Whether a mark between these two parts of a JSON text is that of a link, and not just like one.
bool is_in_link(std::string_view before, std::string_view behind) {
  if (before.ends_with("\"ui://") || before.ends_with(R"("ui:\/\/)")) return true;
  const std::size_t end = behind.find_first_of(":/ \"");
  return before.ends_with('"') && end != std::string_view::npos && behind[end] == ':';
}

}  // namespace

std::string marked(std::string_view server, std::string_view uri) {
  if (uri.starts_with("https://") || uri.starts_with("http://")) return std::string(uri);
  const std::size_t at = uri.starts_with(kPageScheme) ? kPageScheme.size() : 0;
  return fmt::format("{}{}{}.{}", uri.substr(0, at), kMark, server, uri.substr(at));
}

std::optional<ServerItem> link_in(std::string_view uri) {
  const std::string_view scheme = uri.starts_with(kPageScheme) ? kPageScheme : "";
  uri.remove_prefix(scheme.size());
  if (!uri.starts_with(kMark)) return std::nullopt;
  uri.remove_prefix(kMark.size());
  const std::size_t end = uri.find('.');
  if (end == std::string_view::npos || !is_server_name(uri.substr(0, end))) return std::nullopt;
  return ServerItem{std::string(uri.substr(0, end)),
                    std::string(scheme).append(uri.substr(end + 1))};
}

std::optional<std::string> result_with_marks(std::string_view server, Json result) {
  if (!holds(result.raw(), "\"uri\"") && !holds(result.raw(), "\"ui:")) return std::nullopt;
  const JsonObject members = members_of(result);
  std::vector<Json> found;
  find_pages(members["_meta"], found);
  for (const std::string_view name : {"content", "contents"})
    for (const Json block : elements_of(members[name]))
      find_in_content(block, found);
  for (const Json message : elements_of(members["messages"]))
    find_in_content(members_of(message)["content"], found);
  return with_marks_on(server, result.raw(), std::move(found));
}

std::string meta_with_marks(std::string_view server, Json meta) {
  std::vector<Json> found;
  find_pages(meta, found);
  return with_marks_on(server, meta.raw(), std::move(found));
}

std::optional<std::string> without_marks(std::string_view server, Json arguments) {
  const std::string_view json = arguments.raw();
  if (!holds(json, kMark)) return std::nullopt;
  const std::string mark = fmt::format("{}{}.", kMark, server);
  constexpr std::size_t kMostSchemeBytes = 64;
  std::string changed;
  std::size_t copied = 0;
  for (std::size_t at = json.find(mark); at != std::string_view::npos;
       at = json.find(mark, at + mark.size())) {
    if (!is_in_link(json.substr(0, at), json.substr(at + mark.size(), kMostSchemeBytes))) continue;
    changed.append(json.substr(copied, at - copied));
    copied = at + mark.size();
  }
  return std::move(changed.append(json.substr(copied)));
}

}  // namespace sluice::gateway::mcp
