// Reads the JSON (RFC 8259) of the gateway. A value is a view of its text, so arguments and numbers
// pass unchanged; the text must outlive all that is read from it. Reading is strict: UTF-8, at most
// 512 levels, and no member twice in an object that is read, because a server could take the other
// one. Any thread may use this file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/base/json_writer.hpp"
#include "sluice/base/result.hpp"

namespace sluice::gateway {

class JsonObject;

// Refers to a validated JSON value, and converts to false if the value is missing. An accessor
// returns nullopt or an error for a value of another type.
class Json {
 public:
  // A larger array or object cannot be split into its elements.
  static constexpr std::size_t kMostElements = 10'000;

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
  bool is_boolean() const noexcept { return is_true() || raw_ == "false"; }
  std::size_t levels() const noexcept;  // Returns the maximum nesting depth of arrays and objects.

  // Returns the unescaped string. An unpaired surrogate yields nullopt, because UTF-8 cannot hold
  // it.
  std::optional<std::string> text() const;
  // Accepts only digits, without a sign, fraction or exponent.
  std::optional<std::uint64_t> number() const noexcept;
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

  // Validates the whole text, which must be one object. Fails with kInvalidArgument.
  static Result<JsonObject> parse(std::string_view text) { return read(text, false); }

  Json operator[](std::string_view name) const noexcept;
  // The members are in the order of the text.
  const std::vector<Member>& members() const noexcept { return members_; }

 private:
  friend class Json;
  // `is_checked` skips the validation of nested values, for text that has been parsed before.
  static Result<JsonObject> read(std::string_view text, bool is_checked);

  std::vector<Member> members_;
};

// These two functions return an empty container for a missing, invalid or different value.
inline JsonObject members_of(Json value) {
  return value.is_object() ? value.object().value_or(JsonObject()) : JsonObject();
}
inline std::vector<Json> elements_of(Json value) {
  return value.elements().value_or(std::vector<Json>());
}
bool is_array_of_texts(Json value);
// Returns whether the text is exactly one JSON value of any type.
bool is_json_value(std::string_view text);

// Returns at most `most` bytes from the start of a UTF-8 text, without splitting a character.
std::string_view first_bytes(std::string_view text, std::size_t most) noexcept;

inline constexpr int kInternalErrorCode = -32603;
// These three functions return JSON-RPC 2.0 responses. `result`, `error` and `data` are JSON, and
// empty `data` is omitted.
std::string response_with(Json id, std::string_view result);
std::string response_with_error(Json id, std::string_view error);
std::string error_response(Json id, int code, std::string_view message, std::string_view data = {});
// Returns "JSON-RPC error CODE". A code that is not a number is omitted, as it could be payload.
std::string rpc_error_text(std::string_view code);

// Makes JsonWriter::fields() copy all members of an object except the named ones. It holds
// references, so use it only within one expression.
struct AllBut {
  const JsonObject& object;
  std::initializer_list<std::string_view> names;
};
void write_fields(JsonWriter& json, const AllBut& members);

}  // namespace sluice::gateway
