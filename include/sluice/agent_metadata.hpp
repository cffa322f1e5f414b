// This part of the C++17 interface encodes the metadata of a call. Programs include
// sluice/agent.hpp. Its classes are plain values, which any thread may use.
//
//   agent.request("@store/get", key, {.metadata = {{"request", "7"}}});  // C++20
#pragma once

#include <sluice/agent.h>
#include <sluice/agent_metadata.h>
#include <sluice/agent_message.hpp>

#include <cstring>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace sluice {
inline namespace agent_7 {

namespace agent_detail {

// The C interface would cut the text at a zero byte, and so send another value or user.
inline const char* c_string_of(const std::string& text) {
  if (text.find('\0') == std::string::npos) return text.c_str();
  constexpr char kText[] = "metadata and users cannot contain zero bytes";
  sluice_error error{};
  error.reason = SLUICE_INVALID;
  std::memcpy(error.text, kText, sizeof kText);
  throw Error(error);
}

}  // namespace agent_detail

// This is the type of the option `metadata`. By default, a call inherits its parent's metadata. The
// constructors throw an Error with SLUICE_INVALID if the entries are invalid or too large.
class MetadataOption {
 public:
  using Entries = std::map<std::string, std::string>;

  MetadataOption() = default;
  MetadataOption(std::initializer_list<Entries::value_type> entries)
      : MetadataOption(Entries(entries)) {}
  MetadataOption(const Entries& entries) {  // NOLINT(google-explicit-constructor)
    std::string buffer(SLUICE_METADATA_BYTES, '\0');
    for (const auto& [key, value] : entries) {
      sluice_error error;
      if (sluice_metadata_set(buffer.data(), agent_detail::c_string_of(key),
                              agent_detail::c_string_of(value), &error) != 0)
        throw Error(error);
    }
    text_.emplace(buffer, 0, buffer.find('\0'));
  }

  // Returns whether the option replaces the inherited metadata.
  bool is_set() const noexcept { return text_.has_value(); }
  // Returns the encoded entries.
  const char* c_str() const noexcept { return text_ ? text_->c_str() : ""; }

 private:
  std::optional<std::string> text_;
};

}  // namespace agent_7
}  // namespace sluice
