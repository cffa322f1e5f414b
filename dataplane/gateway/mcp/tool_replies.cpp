#include "dataplane/gateway/mcp/tool_replies.hpp"

#include <set>
#include <vector>

namespace sluice::gateway::mcp {

std::string with_only_tools(const JsonObject& discovered) {
  return JsonWriter::object()
      .fields(AllBut{discovered, {"capabilities", "cacheScope"}})
      .raw("capabilities", R"({"tools":{}})")
      .member("cacheScope", "private")
      .take();
}

std::string with_allowed_tools(const JsonObject& page, const FleetCaller& caller,
                               std::string_view server) {
  std::vector<std::string> tools;
  for (const Json tool : elements_of(page["tools"])) {
    const auto name = members_of(tool)["name"].text();
    if (name && caller.may_use(server, *name)) tools.emplace_back(tool.raw());
  }
  return JsonWriter::object()
      .fields(AllBut{page, {"tools", "cacheScope"}})
      .raw("tools", json_array(tools))
      .member("cacheScope", "private")
      .take();
}

bool says_unknown_tool(Json error) {
  if (members_of(members_of(error)["data"])["sluice/unknownTool"].is_true()) return true;
  // Apps of release 0.5.0 send only these texts.
  const std::string text = members_of(error)["message"].text().value_or("");
  return text.starts_with("this replica has no tool ") ||
         text == "there is no tool of this name; see tools/list";
}

std::string with_all_tools(const JsonObject& page, const ServerList& all) {
  std::vector<std::string> tools;
  std::set<std::string> names;
  for (const Json tool : elements_of(page["tools"])) {
    tools.emplace_back(tool.raw());
    names.insert(members_of(tool)["name"].text().value_or(""));
  }
  for (const ListEntry& entry : all.entries) {
    if (names.contains(entry.name)) continue;
    const JsonObject tool = JsonObject::parse(entry.json).value_or(JsonObject());
    tools.push_back(
        JsonWriter::object().member("name", entry.name).fields(AllBut{tool, {"name"}}).take());
  }
  return JsonWriter::object()
      .fields(AllBut{page, {"tools"}})
      .raw("tools", json_array(tools))
      .take();
}

}  // namespace sluice::gateway::mcp
