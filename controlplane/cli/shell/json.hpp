// Lets JsonWriter write a whole API message with all its fields. Keys are the schema's own
// snake_case names, 64-bit numbers are numbers, ids are UUID text, other bytes are hexadecimal,
// enumerations are lower-case words, absent messages are null. One thread per writer.
#pragma once

#include <string>
#include <string_view>

#include "sluice/base/json_writer.hpp"
#include "sluice/base/text.hpp"

namespace google::protobuf {
class Message;
}  // namespace google::protobuf

namespace sluice {

// In the namespace of JsonWriter, so that its value() and fields() find it.
void write_fields(JsonWriter& json, const google::protobuf::Message& message);

namespace cli {

// Bytes as text: a UUID for 16 bytes, otherwise hexadecimal digits; empty for no bytes.
std::string bytes_as_text(std::string_view bytes);
// Returns the word for the name of an enumerator: "LINK_READY" -> "ready", "REACH_NO_ROUTE" ->
// "no_route".
std::string enum_word(std::string_view name);

}  // namespace cli
}  // namespace sluice
