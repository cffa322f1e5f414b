// Reads the JSON (RFC 8259) of the gateway. A value is a view of its text, so arguments
// and numbers pass unchanged; the text must outlive all that is read from it. Reading is strict:
// UTF-8, at most 512 levels, and no member twice in an object that is read, because a server could
// take the other one. Any thread.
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
  bool is_boolean() const noexcept { return is_true() || raw_ == "false"; }
  std::size_t levels() const noexcept;  // of arrays and objects within each other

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

// These two are empty for a value that cannot be read so.
inline JsonObject members_of(Json value) {
  return value.is_object() ? value.object().value_or(JsonObject()) : JsonObject();
}
inline std::vector<Json> elements_of(Json value) {
  return value.elements().value_or(std::vector<Json>());
}
bool is_array_of_texts(Json value);
// Returns whether the text is exactly one JSON value of any type.
bool is_json_value(std::string_view text);

// Returns the beginning of a text in UTF-8, without a part of a character.
std::string_view first_bytes(std::string_view text, std::size_t most) noexcept;

// The responses of JSON-RPC 2.0. `result` and `error` are JSON, and so is `data` unless it is
// empty.
inline constexpr int kInternalErrorCode = -32603;
std::string response_with(Json id, std::string_view result);
std::string response_with_error(Json id, std::string_view error);
std::string error_response(Json id, int code, std::string_view message, std::string_view data = {});
// Names an error by its code as it is written, and by nothing else that a reply could have there.
std::string rpc_error_text(std::string_view code);

// For JsonWriter::fields(): the members of an object, but not those with these names. It lasts for
// one expression.
struct AllBut {
  const JsonObject& object;
  std::initializer_list<std::string_view> names;
};
void write_fields(JsonWriter& json, const AllBut& members);

}  // namespace sluice::gateway
