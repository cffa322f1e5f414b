// A record whose fields and values are compared with the selectors of agents: an order, an event, a
// row of a table. A plain value for one thread at a time.
//
//   Record record;
//   record.add("order.customer", 4711).add("order.items.sku", "A-1").add("order.items.sku", "B-7");
//   auto same = Record::from_json(R"({"order": {"customer": 4711, "items": [{"sku": "A-1"}]}})");
#pragma once

#include <algorithm>
#include <charconv>
#include <cmath>
#include <concepts>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/json_fields.hpp"
#include "sluice/base/selector.hpp"

namespace sluice {

class Record {
 public:
  static constexpr std::size_t kMaxValues = 1000;
  static constexpr std::size_t kMaxJsonBytes = std::size_t{4} << 20;

  // Adds a value to a field, which may have several. A value that no selector can have, because it
  // is too long or contains a line break, is left out.
  Record& add(std::string_view field, std::string_view text) {
    std::string selector(field);
    selector += '=';
    selector += text;
    if (!field.contains('=') && check_selector(selector)) selectors_.push_back(std::move(selector));
    return *this;
  }
  Record& add(std::string_view field, const char* text) {
    return add(field, std::string_view(text));
  }
  Record& add(std::string_view field, std::same_as<bool> auto truth) {
    return add(field, std::string_view(truth ? "true" : "false"));
  }
  template <class Number>
    requires(std::integral<Number> || std::floating_point<Number>) && (!std::same_as<Number, bool>)
  Record& add(std::string_view field, Number number) {
    char digits[64];
    char* end = digits;
    if constexpr (std::floating_point<Number>) {
      if (!std::isfinite(number)) return *this;
      // Formats with only as many digits as the number needs, as JSON libraries do.
      end =
          std::to_chars(digits, digits + sizeof digits, number, std::chars_format::scientific).ptr;
    } else {
      end = std::to_chars(digits, digits + sizeof digits, number).ptr;
    }
    return add(field, std::string_view(number_text({digits, end})));
  }

  // Errors name the line and the column.
  static Result<Record> from_json(std::string_view json) {
    if (json.size() > kMaxJsonBytes) {
      return fail(ErrorCode::kInvalidArgument, "a record may have at most 4 MiB");
    }
    Record record;
    const auto take = [&](std::string_view field, const std::string& value) {
      record.add(field, std::string_view(value));
    };
    if (auto ok = JsonFields(json, take).read(); !ok) return std::unexpected(ok.error());
    return record;
  }

  // Returns the texts of all selectors that fit this record. They can repeat.
  std::vector<std::string> texts() && { return std::move(selectors_); }
  std::size_t size() const noexcept { return selectors_.size(); }

  // Returns the ids of all selectors that fit this record, each once.
  Result<std::vector<Id>> selectors() const {
    std::vector<Id> ids;
    ids.reserve(selectors_.size());
    IdMaker make_id;
    for (const std::string& selector : selectors_)
      ids.push_back(make_id(selector));
    std::ranges::sort(ids);
    const auto twice = std::ranges::unique(ids);
    ids.erase(twice.begin(), twice.end());
    if (ids.size() <= kMaxValues) return ids;
    return fail(ErrorCode::kInvalidArgument, "the record has " + std::to_string(ids.size()) +
                                                 " different values; at most " +
                                                 std::to_string(kMaxValues) + " are allowed");
  }

 private:
  std::vector<std::string> selectors_;
};

}  // namespace sluice
