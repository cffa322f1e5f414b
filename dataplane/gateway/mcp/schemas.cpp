#include "dataplane/gateway/mcp/schemas.hpp"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "dataplane/gateway/common/request.hpp"

namespace sluice::gateway::mcp {
namespace {

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

bool is_type_name(Json value) {
  return is_among(value.text().value_or(""),
                  {"object", "array", "string", "number", "integer", "boolean", "null"});
}

// Decides about the keywords that contain no schema.
bool is_portable(std::string_view keyword, Json value) {
  if (keyword == "type")
    return is_type_name(value) ||
           (value.is_array() && std::ranges::all_of(elements_of(value), is_type_name));
  if (keyword == "required") return is_array_of_texts(value);
  if (keyword == "enum") return !elements_of(value).empty();
  if (is_among(keyword, {"$schema", "title", "description", "format"})) return value.is_text();
  if (is_among(keyword, {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "minLength",
                         "maxLength", "minItems", "maxItems"})) {
    return value.is_number();
  }
  return is_among(keyword, {"const", "default", "examples"});
}

// Returns true if the keyword would reject valid values once its neighbour has been removed.
bool needs_removed_keyword(std::string_view keyword, const JsonObject& schema) {
  return (keyword == "additionalProperties" && schema["patternProperties"]) ||
         (keyword == "items" && schema["prefixItems"]) ||
         (keyword == "type" && schema["nullable"].is_true());
}

class SchemaFilter {
 public:
  PortableSchema filter_root(Json schema) {
    const JsonObject root = members_of(schema);
    for (const std::string section : {"$defs", "definitions"}) {
      const JsonObject definitions = members_of(root[section]);
      for (const auto& [name, value] : definitions.members()) {
        if (!name.empty() && percent_encoded(name) == name &&
            name.find_first_of("/~") == std::string::npos)
          targets_.insert(std::string("#/").append(section).append("/").append(name));
      }
    }
    std::string json = filter(schema, false);
    return {std::move(json), is_changed_};
  }

 private:
  // `is_nested` says that the schema describes a property or an item. References are kept only
  // there, because they then cannot form an endless loop.
  std::string filter(Json schema, bool is_nested) {
    if (schema.is_boolean()) return std::string(schema.raw());
    const auto members = schema.object();
    if (!members) {
      is_changed_ = true;
      return "{}";
    }
    auto json = JsonWriter::object();
    for (const auto& [name, value] : members->members()) {
      // Loosened alternatives may overlap, which oneOf would reject.
      const std::string_view keyword =
          name == "oneOf" && !(*members)["anyOf"] ? "anyOf" : std::string_view(name);
      const std::string kept =
          needs_removed_keyword(keyword, *members) ? "" : filter_keyword(keyword, value, is_nested);
      is_changed_ = is_changed_ || kept.empty() || keyword != name;
      json.raw(keyword, kept);
    }
    return json.take();
  }

  // Returns the new value, or an empty string if the keyword is removed.
  std::string filter_keyword(std::string_view keyword, Json value, bool is_nested) {
    if (is_among(keyword, {"items", "additionalProperties", "propertyNames"}))
      return filter(value, true);
    if (is_among(keyword, {"anyOf", "allOf"})) {
      std::vector<std::string> schemas;
      for (const Json one : elements_of(value))
        schemas.push_back(filter(one, is_nested));
      return schemas.empty() ? "" : json_array(schemas);
    }
    if (is_among(keyword, {"properties", "$defs", "definitions"})) {
      const auto schemas = value.object();
      if (!schemas) return {};
      auto json = JsonWriter::object();
      for (const auto& [name, one] : schemas->members())
        json.raw(name, filter(one, keyword == "properties"));
      return json.take();
    }
    const bool is_kept = keyword == "$ref"
                             ? is_nested && targets_.contains(value.text().value_or(""))
                             : is_portable(keyword, value);
    return std::string(is_kept ? value.raw() : "");
  }

  std::set<std::string> targets_{"#"};  // the references that certainly resolve
  bool is_changed_ = false;
};

}  // namespace

PortableSchema portable_schema(Json schema) {
  return SchemaFilter().filter_root(schema);
}

}  // namespace sluice::gateway::mcp
