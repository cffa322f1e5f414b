#include "dataplane/gateway/mcp/schemas.hpp"

#include <algorithm>
#include <charconv>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "dataplane/gateway/common/request.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway::mcp {
namespace {

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

// Knows the common part of JavaScript's patterns. Those of Python, Go and Java differ from it.
class PatternReader {
 public:
  explicit PatternReader(std::string_view pattern) : rest_(pattern) {}

  bool is_valid() {
    std::vector<bool> groups;  // those that are open, and whether each may be repeated
    bool has_atom = false;
    while (!rest_.empty()) {
      if (std::string_view("*+?{").contains(rest_.front())) {
        if (!std::exchange(has_atom, false) || !take_repetition()) return false;
      } else if (take("(")) {
        groups.push_back(!take("?=") && !take("?!") && !take("?<=") && !take("?<!"));
        if (groups.back()) take("?:");
        has_atom = false;
      } else if (take(")")) {
        if (groups.empty()) return false;
        has_atom = groups.back();
        groups.pop_back();
      } else if (take("^") || take("$") || take("|") || take("\\b") || take("\\B")) {
        has_atom = false;
      } else {
        has_atom = take("[") ? take_class() : !take("]") && !take("}") && take_character();
        if (!has_atom) return false;
      }
    }
    return groups.empty();
  }

 private:
  static constexpr int kMany = -1;  // stands for several characters, or is not ASCII

  bool take(std::string_view word) {
    const bool is_next = rest_.starts_with(word);
    if (is_next) rest_.remove_prefix(word.size());
    return is_next;
  }

  // `digits`: 0 for any number of them.
  std::optional<int> take_number(int base, std::size_t digits = 0) {
    const std::string_view text = digits == 0 ? rest_ : rest_.substr(0, digits);
    std::uint16_t number = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number, base);
    const auto taken = static_cast<std::size_t>(end - text.begin());
    if (error != std::errc() || taken < digits) return std::nullopt;
    rest_.remove_prefix(taken);
    return number;
  }

  bool take_repetition() {
    if (take("{")) {
      const auto least = take_number(10);
      const auto most = take(",") && !rest_.starts_with('}') ? take_number(10) : least;
      if (!least || most < least || !take("}")) return false;
    } else {
      rest_.remove_prefix(1);
    }
    take("?");
    return true;
  }

  std::optional<int> take_character() {
    if (take("\\u")) return take_number(16, 4);
    if (take("\\x")) return take_number(16, 2);
    for (const std::string_view many : {"\\p{L}", "\\p{Lu}", "\\p{Ll}", "\\p{M}", "\\p{N}"})
      if (take(many)) return kMany;
    const bool is_escaped = take("\\");
    if (rest_.empty()) return std::nullopt;
    const char next = rest_.front();
    rest_.remove_prefix(1);
    if ((next & 0x80) != 0) return is_escaped ? std::nullopt : std::optional(kMany);
    if (!is_escaped || std::string_view("^$\\.*+?()[]{}|/").contains(next)) return next;
    return std::string_view("dDwWsSfnrtv").contains(next) ? std::optional(kMany) : std::nullopt;
  }

  bool take_class() {
    const auto take_member = [this] {
      return take("\\-") ? std::optional<int>('-') : take_character();
    };
    take("^");
    while (!take("]")) {
      const auto first = take_member();
      if (!first) return false;
      if (rest_.starts_with("-]") || !take("-")) continue;
      if (first == kMany || take_member() < first) return false;
    }
    return true;
  }

  std::string_view rest_;
};

bool is_type_name(Json value) {
  return is_among(value.text().value_or(""),
                  {"object", "array", "string", "number", "integer", "boolean", "null"});
}

// For keywords that have no schema in them. Unknown ones are ignored.
bool has_right_value(std::string_view keyword, Json value, const JsonObject& schema) {
  if (keyword == "type")
    return is_type_name(value) ||
           (value.is_array() && std::ranges::all_of(elements_of(value), is_type_name));
  if (keyword == "required") return is_array_of_texts(value);
  if (keyword == "enum") return !elements_of(value).empty();
  if (keyword == "format" || keyword == "pattern") return value.is_text();
  if (keyword == "uniqueItems") return value.is_truth();
  if (keyword == "nullable")
    return value.is_truth() && schema["type"].is_text() && schema["type"].text() != "null";
  if (is_among(keyword, {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf",
                         "minLength", "maxLength", "minItems", "maxItems", "minProperties",
                         "maxProperties"})) {
    return value.is_number();
  }
  return !is_among(keyword, {"id", "$async", "$anchor", "$dynamicAnchor", "formatMinimum",
                             "formatMaximum", "formatExclusiveMinimum", "formatExclusiveMaximum"});
}

class SchemaReader {
 public:
  std::string_view fault_in(Json schema) {
    if (!read(schema, kRoot)) return fault_;
    for (const auto& [place, reference] : schemas_) {
      std::optional<Pointer> next = reference;
      for (int steps = 0; next; ++steps) {
        const auto target = schemas_.find(*next);
        if (target == schemas_.end() || steps == kMostSteps) return kLost;
        next = target->second;
      }
    }
    return {};
  }

 private:
  using Pointer = std::size_t;  // the hash of a JSON pointer, which itself could be long
  static constexpr Pointer kRoot = 0;
  static constexpr int kMostSteps = 16;
  static constexpr std::string_view kLost = "a $ref cannot be resolved";

  static Pointer below(Pointer place, std::string_view step) {
    return std::hash<std::string>()(std::to_string(place).append("/").append(step));
  }

  static std::optional<Pointer> target_of(Json reference) {
    const std::string whole = reference.text().value_or("");
    std::string_view steps = whole;
    if (cut(steps, '/') != "#" || whole.ends_with('/')) return std::nullopt;
    Pointer place = kRoot;
    while (!steps.empty()) {
      std::string step = percent_decoded(cut(steps, '/'));
      if (step.contains('%')) return std::nullopt;
      std::string plain;
      for (std::size_t at = 0; at < step.size(); ++at) {
        const bool is_escape = step[at] == '~' && (step[at + 1] == '0' || step[at + 1] == '1');
        plain += !is_escape ? step[at] : step[++at] == '0' ? '~' : '/';
      }
      place = below(place, plain);
    }
    return place;
  }

  bool stop(std::string_view fault) {
    fault_ = fault;
    return false;
  }

  bool read_pattern(std::string_view pattern) {
    return PatternReader(pattern).is_valid() ||
           stop("a pattern may not be a valid JavaScript regular expression");
  }

  bool read(Json schema, Pointer place) {
    schemas_.try_emplace(place);
    if (schema.is_truth()) return true;
    const auto members = schema.object();
    return members && std::ranges::all_of(members->members(), [&](const auto& member) {
             return read_keyword(member.name, member.value, *members, place);
           });
  }

  bool read_keyword(std::string_view keyword, Json value, const JsonObject& schema, Pointer place) {
    if (keyword == "$ref") {
      const auto target = target_of(value);
      schemas_[place] = target;
      return target || stop(kLost);
    }
    if (keyword == "$id") return place == kRoot;  // that one is taken out
    if (keyword == "pattern" && !read_pattern(value.text().value_or("\\"))) return false;
    if (is_among(keyword, {"allOf", "anyOf", "oneOf"}) ||
        (is_among(keyword, {"items", "prefixItems"}) && value.is_array())) {
      const std::vector<Json> all = elements_of(value);
      for (std::size_t i = 0; i < all.size(); ++i)
        if (!read(all[i], below(below(place, keyword), std::to_string(i)))) return false;
      return !all.empty();
    }
    if (is_among(keyword,
                 {"properties", "patternProperties", "$defs", "definitions", "dependencies"})) {
      const auto all = value.object();
      return all && std::ranges::all_of(all->members(), [&](const auto& one) {
               if (keyword == "dependencies" && is_array_of_texts(one.value)) return true;
               return (keyword != "patternProperties" || read_pattern(one.name)) &&
                      read(one.value, below(below(place, keyword), one.name));
             });
    }
    if (is_among(keyword, {"items", "additionalItems", "additionalProperties", "propertyNames",
                           "contains", "not", "if", "then", "else"})) {
      return read(value, below(place, keyword));
    }
    return has_right_value(keyword, value, schema);
  }

  std::map<Pointer, std::optional<Pointer>> schemas_;  // each with where its $ref leads
  std::string_view fault_ = "a keyword has a value that these clients do not accept";
};

}  // namespace

std::string_view fault_in_schema(Json schema) {
  return SchemaReader().fault_in(schema);
}

}  // namespace sluice::gateway::mcp
