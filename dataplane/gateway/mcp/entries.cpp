#include "dataplane/gateway/mcp/entries.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>

#include "dataplane/gateway/mcp/links.hpp"
#include "dataplane/gateway/mcp/schemas.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway::mcp {
namespace {

constexpr std::size_t kHashDigits = 8;
constexpr std::size_t kMostEntryLevels = 100;  // clients in Rust read 128, with those of the list
constexpr std::size_t kMostMendedBytes = 2 << 20;  // of a server's own list
constexpr std::size_t kMostNoteBytes = 200;
constexpr std::size_t kMostMirrored = 64;
constexpr std::size_t kMostMirroredDepth = 8;
constexpr std::size_t kMostStepBytes = 128;
constexpr std::string_view kMirrorKey = "x-mcp-header";

bool fits_name(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '_';
}

// Finds the arguments with the mark x-mcp-header, which only `properties` may lead to.
void find_mirrored(const JsonObject& schema, std::vector<std::string>& path,
                   std::vector<MirroredArgument>& found) {
  if (const auto name = schema[kMirrorKey].text(); name && found.size() < kMostMirrored) {
    if (!path.empty()) found.push_back({"mcp-param-" + lower_case(*name), path});
  }
  if (path.size() == kMostMirroredDepth || !schema["properties"].raw().contains(kMirrorKey)) return;
  const JsonObject properties = members_of(schema["properties"]);
  for (const auto& [name, value] : properties.members()) {
    if (name.size() > kMostStepBytes || !value.raw().contains(kMirrorKey)) continue;
    path.push_back(name);
    find_mirrored(members_of(value), path, found);
    path.pop_back();
  }
}

// ---- The optional members whose form clients check. A name has one form wherever it is.

bool is_text_among(Json value, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, value.text().value_or("")) != words.end();
}

bool has_right_form(std::string_view name, Json value);

// `needed`: a text that it must have, or empty.
bool has_right_members(Json value, std::string_view needed) {
  const auto object = value.object();
  return object && (needed.empty() || (*object)[needed].is_text()) &&
         std::ranges::all_of(object->members(), [](const auto& member) {
           return has_right_form(member.name, member.value);
         });
}

// Only its most common form: 2025-01-12T15:00:58Z, perhaps with a fraction or an offset.
bool is_time(Json value) {
  std::string shape = value.text().value_or("");
  std::ranges::replace_if(shape, [](char c) { return c >= '0' && c <= '9'; }, '0');
  constexpr std::string_view kBegin = "0000-00-00T00:00:00";
  if (!shape.starts_with(kBegin)) return false;
  std::string_view zone = std::string_view(shape).substr(kBegin.size());
  if (zone.starts_with(".0"))
    zone.remove_prefix(std::min(zone.find_first_not_of('0', 1), zone.size()));
  return zone == "Z" || zone == "+00:00" || zone == "-00:00";
}

bool has_right_form(std::string_view name, Json value) {
  const auto is = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::find(names, name) != names.end();
  };
  const auto all = [&](auto is_right) {
    return value.is_array() && std::ranges::all_of(elements_of(value), is_right);
  };
  if (is({"title", "description", "mimeType"})) return value.is_text();
  if (is({"_meta", "annotations", "outputSchema"})) return value.object().has_value();
  if (is({"readOnlyHint", "destructiveHint", "idempotentHint", "openWorldHint", "required"}))
    return value.is_boolean();
  if (name == "icons") return all([](Json one) { return has_right_members(one, "src"); });
  if (name == "arguments") return all([](Json one) { return members_of(one)["name"].is_text(); });
  if (name == "audience")
    return all([](Json one) { return is_text_among(one, {"user", "assistant"}); });
  if (name == "execution") return has_right_members(value, {});
  if (name == "taskSupport") return is_text_among(value, {"required", "optional", "forbidden"});
  if (name == "theme") return is_text_among(value, {"light", "dark"});
  if (name == "sizes") return is_array_of_texts(value);
  if (name == "size") return value.is_number();
  if (name == "priority")
    return value.raw().starts_with("0.") || value.raw() == "0" || value.raw() == "1" ||
           value.raw() == "1.0";
  return name != "lastModified" || is_time(value);
}

// Writes an entry so that clients take it, and notes what that has needed.
class Mender {
 public:
  // `server`: whose mark the links get; empty: none.
  Mender(std::string_view server, ListKind kind, bool is_for_old)
      : server_(server), kind_(kind), is_for_old_(is_for_old) {}

  std::string write(const JsonObject& entry, std::string_view name) {
    const std::string_view key = form_of(kind_).key;
    const bool is_tool = kind_ == ListKind::kTools;
    auto json = JsonWriter::object();
    json.member(key, name);
    if (is_tool) json.raw("inputSchema", schema(members_of(entry["inputSchema"]), "inputSchema"));
    for (const auto& [member, value] : entry.members()) {
      if (member == key || (is_tool && member == "inputSchema") || !keeps(member, value)) continue;
      json.raw(member, mended(member, value));
    }
    return json.take();
  }

  std::string notes;

 private:
  void note(const std::string& text) {
    if (notes.size() < kMostNoteBytes && !notes.contains(text))
      notes.append(notes.empty() ? "" : "; ").append(text);
  }

  bool keeps(std::string_view name, Json value) {
    if (has_right_form(name, value)) return true;
    note(fmt::format("{} is malformed and was omitted", name));
    return false;
  }

  std::string right_members(Json object) {
    const JsonObject members = members_of(object);
    auto json = JsonWriter::object();
    for (const auto& [name, value] : members.members())
      if (keeps(name, value)) json.raw(name, value.raw());
    return json.take();
  }

  // Empty: the member is left out.
  std::string mended(std::string_view name, Json value) {
    if (name == "_meta" && !server_.empty()) return meta_with_marks(server_, value);
    if (name == "annotations") return right_members(value);
    if (name == "outputSchema") return output_schema(value);
    if (name != "arguments") return std::string(value.raw());
    std::vector<std::string> arguments;
    for (const Json one : elements_of(value))
      arguments.push_back(right_members(one));
    return json_array(arguments);
  }

  // A tool also gives its output as text, so it works without this schema.
  std::string output_schema(Json value) {
    const JsonObject members = members_of(value);
    const Json dialect = members["$schema"];
    if (!is_for_old_ && (!dialect || dialect.is_text())) return std::string(value.raw());
    if (members["type"].text() != "object") {
      note("clients of older MCP revisions get no outputSchema: it does not describe an object");
      return {};
    }
    const PortableSchema portable = portable_schema(value);
    if (portable.is_changed) note("clients of older MCP revisions get a simplified outputSchema");
    return schema(JsonObject::parse(portable.json).value_or(JsonObject()), "outputSchema");
  }

  std::string schema(const JsonObject& given, std::string_view which) {
    if (given["type"].text() != "object") note(fmt::format("{} gets the type object", which));
    auto json = JsonWriter::object();
    json.member("type", "object");
    for (const auto& [name, value] : given.members()) {
      if (name == "type") continue;
      if ((name == "properties" && !value.object()) || (name == "$schema" && !value.is_text()) ||
          (name == "required" && !is_array_of_texts(value))) {
        note(fmt::format("{}.{} is malformed and was omitted", which, name));
      } else if (name == "properties" && is_for_old_) {
        json.raw(name, as_objects(members_of(value)));
      } else {
        json.raw(name, value.raw());
      }
    }
    return json.take();
  }

  std::string as_objects(const JsonObject& properties) {
    auto json = JsonWriter::object();
    for (const auto& [name, value] : properties.members()) {
      if (!value.is_object()) note("clients of older MCP revisions get each property as an object");
      json.raw(name, value.is_object()        ? value.raw()
                     : value.raw() == "false" ? R"({"not":{}})"
                                              : "{}");
    }
    return json.take();
  }

  std::string_view server_;
  ListKind kind_;
  bool is_for_old_;
};

// Arguments are always an object, so a schema may say that if it allows one at all.
bool allows_objects(Json schema) {
  if (!schema || schema.is_null() || schema.is_true()) return true;
  const auto members = schema.object();
  if (!members) return false;
  const Json type = (*members)["type"];
  const auto is_object = [](Json one) { return one.text() == "object"; };
  return !type || type.is_null() || is_object(type) ||
         std::ranges::any_of(elements_of(type), is_object);
}

// Returns its members, or why it cannot be mended.
std::expected<JsonObject, std::string> mendable(ListKind kind, Json json) {
  if (json.levels() > kMostEntryLevels) return std::unexpected("it has more than 100 levels");
  auto entry = json.object();
  if (!entry) return std::unexpected(entry.error().message());
  const std::string_view key = form_of(kind).key;
  if ((*entry)[key].text().value_or("").empty() || !(*entry)["name"].is_text())
    return std::unexpected(fmt::format("it has no {}", (*entry)["name"].is_text() ? key : "name"));
  if (kind == ListKind::kTools && !allows_objects((*entry)["inputSchema"]))
    return std::unexpected("its inputSchema does not describe an object");
  return *std::move(entry);
}

// A server can name only a capability from which the names of the server and the tool derive.
std::string function_of(std::string_view server, std::string_view tool, Json meta) {
  std::string function = members_of(meta)["sluice/function"].text().value_or("");
  const std::size_t slash = function.find('/');
  std::string derived = slash == std::string::npos ? function : function.substr(slash + 1);
  std::ranges::replace(derived, '/', '_');
  if (function.substr(0, slash) != server || derived != tool || !check_capability_name(function))
    return {};
  return function;
}

}  // namespace

const ListForm& form_of(ListKind kind) noexcept {
  static constexpr std::array kForms{
      ListForm{"tools/list", "tools", "name"}, ListForm{"prompts/list", "prompts", "name"},
      ListForm{"resources/list", "resources", "uri"},
      ListForm{"resources/templates/list", "resourceTemplates", "uriTemplate"},
      ListForm{"server/discover", "instructions", {}}};
  return kForms[static_cast<std::size_t>(kind)];
}

std::size_t ListEntry::memory_bytes() const noexcept {
  std::size_t bytes = sizeof *this + name.size() + listed_name.size() + json.size() +
                      legacy_json.size() + mended.size() + function.size() +
                      (replicas.size() * sizeof(Id));
  for (const MirroredArgument& argument : mirrored) {
    bytes += sizeof argument + argument.header.size();
    for (const std::string& step : argument.path)
      bytes += sizeof(std::string) + step.size();
  }
  return bytes;
}

std::expected<ListEntry, std::string> read_entry(std::string_view server, ListKind kind,
                                                 Json json) {
  const auto members = mendable(kind, json);
  if (!members) return std::unexpected(members.error());
  const std::string name = (*members)[form_of(kind).key].text().value_or("");
  const std::string joined = fmt::format("{}__{}", server, name);
  const std::string listed = kind == ListKind::kTools     ? listed_name_of(server, name)
                             : kind == ListKind::kPrompts ? joined
                                                          : marked(server, name);
  Mender mender(server, kind, false);
  ListEntry entry{name, listed, mender.write(*members, listed)};
  entry.mended = mender.notes;
  if (kind != ListKind::kTools) return entry;

  Mender for_old(server, kind, true);
  if (listed != joined) for_old.notes = "it is listed as " + listed;
  if (std::string old = for_old.write(*members, listed); old != entry.json)
    entry.legacy_json = std::move(old);
  entry.mended = for_old.notes;
  entry.function = function_of(server, name, (*members)["_meta"]);
  std::vector<std::string> path;
  find_mirrored(members_of((*members)["inputSchema"]), path, entry.mirrored);
  return entry;
}

std::optional<std::string> tools_for_legacy_client(const JsonObject& result) {
  std::vector<std::string> tools;
  std::size_t bytes = 0;
  for (const Json tool : elements_of(result["tools"])) {
    tools.emplace_back(tool.raw());
    bytes += tool.raw().size();
    if (bytes > kMostMendedBytes) continue;
    const auto members = mendable(ListKind::kTools, tool);
    if (!members) continue;  // the client decides, as it would without a gateway
    Mender mender({}, ListKind::kTools, true);
    std::string mended = mender.write(*members, (*members)["name"].text().value_or(""));
    if (!mender.notes.empty()) tools.back() = std::move(mended);
  }
  if (tools.empty()) return std::nullopt;
  return JsonWriter::object()
      .fields(AllBut{result, {"tools"}})
      .raw("tools", json_array(tools))
      .take();
}

std::string listed_name_of(std::string_view server, std::string_view tool, std::size_t most) {
  std::string name = fmt::format("{}__{}", server, tool);
  if (name.size() <= most && std::ranges::all_of(name, fits_name)) return name;
  const Id hash = id_of_name(name);  // its first six bytes are those of the SHA-256
  name.resize(std::min(name.size(), most - kHashDigits - 1));
  std::ranges::replace_if(name, std::not_fn(fits_name), '_');
  return name + '_' + hex_of(std::span(hash.bytes).first(kHashDigits / 2));
}

bool may_be_fitted(std::string_view listed_name) {
  const std::size_t last = listed_name.find_last_not_of("0123456789abcdef");
  return last != std::string_view::npos && listed_name[last] == '_' &&
         listed_name.size() - last == kHashDigits + 1;
}

}  // namespace sluice::gateway::mcp
