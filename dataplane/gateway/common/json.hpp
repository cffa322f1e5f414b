// Reads and writes the JSON (RFC 8259) of the gateway. A value is a view of its text, so arguments
// and numbers pass unchanged; the text must outlive all that is read from it. Reading is strict:
// UTF-8, at most 64 levels, and no member twice in an object that is read, because a server could
// take the other one. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/result.hpp"

namespace sluice::gateway {

class JsonObject;

// A checked value, or a missing one. Each function returns nothing for a value of another type.
class Json {
 public:
  static constexpr std::size_t kMostElements = 10'000;  // of an array or object that is read

  explicit operator bool() const noexcept { return !raw_.empty(); }
  std::string_view raw() const noexcept { return raw_; }
  bool is_object() const noexcept { return raw_.starts_with('{'); }
  bool is_array() const noexcept { return raw_.starts_with('['); }
  bool is_text() const noexcept { return raw_.starts_with('"'); }
  bool is_number() const noexcept {
    return !raw_.empty() && (raw_[0] == '-' || (raw_[0] >= '0' && raw_[0] <= '9'));
  }
  bool is_null() const noexcept { return raw_ == "null"; }
  bool is_true() const noexcept { return raw_ == "true"; }
  bool is_false() const noexcept { return raw_ == "false"; }

  // Nothing also for a text with half of a surrogate pair, which UTF-8 cannot hold.
  std::optional<std::string> text() const;
  std::optional<std::uint64_t> number() const noexcept;  // only digits
  std::optional<std::vector<Json>> elements() const;
  Result<JsonObject> object() const;

 private:
  friend class JsonReader;
  std::string_view raw_;
};

class JsonObject {
 public:
  struct Member {
    std::string name;
    Json value;
  };

  // Checks all of the text, which must be one object. Errors: kInvalidArgument.
  static Result<JsonObject> parse(std::string_view text) { return read(text, false); }

  Json operator[](std::string_view name) const noexcept;
  const std::vector<Member>& members() const noexcept { return members_; }  // as they are written

 private:
  friend class Json;
  static Result<JsonObject> read(std::string_view text, bool is_checked);

  std::vector<Member> members_;
};

// Returns the text in quotes. Control characters are escaped, and invalid bytes become U+FFFD.
std::string json_text(std::string_view text);
// Returns an array of values that are JSON already.
std::string json_array(const std::vector<std::string>& values);

// Writes one object.
class JsonWriter {
 public:
  // `json`: a whole value; if it is empty, the member is left out.
  JsonWriter& raw(std::string_view name, std::string_view json);
  JsonWriter& text(std::string_view name, std::string_view value) {
    return raw(name, json_text(value));
  }
  JsonWriter& number(std::string_view name, std::uint64_t value) {
    return raw(name, std::to_string(value));
  }
  JsonWriter& boolean(std::string_view name, bool value) {
    return raw(name, value ? "true" : "false");
  }
  // Copies the members of another object, but not those with these names.
  JsonWriter& all_but(const JsonObject& object, std::initializer_list<std::string_view> names);
  std::string take() { return std::move(text_ += text_.empty() ? "{}" : "}"); }

 private:
  std::string text_;
};

}  // namespace sluice::gateway
