#include "controlplane/cli/shell/json.hpp"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>

#include "sluice/base/ids.hpp"

namespace sluice::cli {

namespace pb = google::protobuf;

namespace {

// `index`: in a repeated field, otherwise -1.
void write_value(JsonWriter& json, const pb::Message& message, const pb::FieldDescriptor& d,
                 int index) {
  using Type = pb::FieldDescriptor::CppType;
  const pb::Reflection& r = *message.GetReflection();
  const auto get = [&](auto single, auto repeated) {
    return index < 0 ? (r.*single)(message, &d) : (r.*repeated)(message, &d, index);
  };
  switch (d.cpp_type()) {
    case Type::CPPTYPE_INT32:
      json.value(get(&pb::Reflection::GetInt32, &pb::Reflection::GetRepeatedInt32));
      break;
    case Type::CPPTYPE_UINT32:
      json.value(get(&pb::Reflection::GetUInt32, &pb::Reflection::GetRepeatedUInt32));
      break;
    case Type::CPPTYPE_INT64:
      json.value(get(&pb::Reflection::GetInt64, &pb::Reflection::GetRepeatedInt64));
      break;
    case Type::CPPTYPE_UINT64: {
      const std::uint64_t number =
          get(&pb::Reflection::GetUInt64, &pb::Reflection::GetRepeatedUInt64);
      // A random 64-bit id is written as text, because readers that store numbers as doubles would
      // change it.
      if (d.name().ends_with("instance")) {
        json.value(fmt::format("{:016x}", number));
      } else {
        json.value(number);
      }
      break;
    }
    case Type::CPPTYPE_DOUBLE:
      json.value(get(&pb::Reflection::GetDouble, &pb::Reflection::GetRepeatedDouble));
      break;
    case Type::CPPTYPE_FLOAT:
      json.value(double{get(&pb::Reflection::GetFloat, &pb::Reflection::GetRepeatedFloat)});
      break;
    case Type::CPPTYPE_BOOL:
      json.value(get(&pb::Reflection::GetBool, &pb::Reflection::GetRepeatedBool));
      break;
    case Type::CPPTYPE_ENUM:
      json.value(
          enum_word(get(&pb::Reflection::GetEnum, &pb::Reflection::GetRepeatedEnum)->name()));
      break;
    case Type::CPPTYPE_STRING: {
      const std::string text = get(&pb::Reflection::GetString, &pb::Reflection::GetRepeatedString);
      json.value(d.type() == pb::FieldDescriptor::TYPE_BYTES ? bytes_as_text(text) : text);
      break;
    }
    case Type::CPPTYPE_MESSAGE:
      if (index >= 0) {
        json.value(r.GetRepeatedMessage(message, &d, index));
      } else if (r.HasField(message, &d)) {
        json.value(r.GetMessage(message, &d));
      } else {
        json.null();
      }
      break;
  }
}

}  // namespace

std::string bytes_as_text(std::string_view bytes) {
  if (bytes.size() == sizeof(Id)) {
    Id id;
    std::copy(bytes.begin(), bytes.end(), id.bytes.begin());
    return to_string(id);
  }
  return hex_of(bytes);
}

std::string enum_word(std::string_view name) {
  return lower_case(name.substr(name.find('_') + 1));
}

}  // namespace sluice::cli

namespace sluice {

void write_fields(JsonWriter& json, const google::protobuf::Message& message) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  for (int i = 0; i < type.field_count(); ++i) {
    const google::protobuf::FieldDescriptor& descriptor = *type.field(i);
    json.key(descriptor.name());
    if (descriptor.is_repeated()) {
      json.begin_array();
      for (int n = 0; n < reflection.FieldSize(message, &descriptor); ++n)
        cli::write_value(json, message, descriptor, n);
      json.end_array();
    } else if (descriptor.has_optional_keyword() && !reflection.HasField(message, &descriptor)) {
      json.null();
    } else {
      cli::write_value(json, message, descriptor, -1);
    }
  }
}

}  // namespace sluice
