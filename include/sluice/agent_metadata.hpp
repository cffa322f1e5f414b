// This part of the C++17 interface describes the metadata and the user of a call. Programs include
// sluice/agent.hpp. Its classes are plain values, which any thread may use.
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
inline namespace agent_5 {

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

// This is the type of CallContext::metadata. By default, a call inherits its parent's metadata. The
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

// A handler's requests, sends and jobs inherit these two values, unless they are detached. A value
// that is given to Agent::with() replaces the inherited one, and an empty map or string means none.
struct CallContext {
  MetadataOption metadata = {};
  std::optional<std::string> for_user = {};  // This is SERVICE/NAME, which the pass must cover.
};

namespace agent_detail {

// The call then points into the context.
inline void add_context(sluice_call& call, const CallContext& context) {
  if (context.metadata.is_set()) {
    call.metadata = context.metadata.c_str();
    call.flags |= SLUICE_METADATA;
  }
  if (context.for_user) {
    call.for_user = c_string_of(*context.for_user);
    call.flags |= SLUICE_FOR_USER;
  }
}

}  // namespace agent_detail

}  // namespace agent_5
}  // namespace sluice
