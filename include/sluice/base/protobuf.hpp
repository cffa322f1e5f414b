// Reads and writes the few messages of sluice/agent/agent.proto that an agent needs. This way,
// programs need no protobuf library, which could conflict with another version in the same Python
// process. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sluice {

class ProtobufWriter {
 public:
  ProtobufWriter& bytes(std::uint32_t field, std::string_view value) {
    if (value.empty()) return *this;  // the default
    varint(field << 3 | 2);
    varint(value.size());
    text_.append(value);
    return *this;
  }
  ProtobufWriter& number(std::uint32_t field, std::uint64_t value) {
    if (value == 0) return *this;
    varint(field << 3);
    varint(value);
    return *this;
  }
  ProtobufWriter& fixed64(std::uint32_t field, std::uint64_t value) {
    if (value == 0) return *this;
    varint(field << 3 | 1);
    for (unsigned shift = 0; shift < 64; shift += 8)
      text_.push_back(static_cast<char>(value >> shift));
    return *this;
  }
  std::string take() { return std::move(text_); }

 private:
  void varint(std::uint64_t value) {
    for (; value >= 0x80; value >>= 7)
      text_.push_back(static_cast<char>(value | 0x80));
    text_.push_back(static_cast<char>(value));
  }

  std::string text_;
};

struct ProtobufField {
  std::uint64_t number = 0;
  std::uint64_t value = 0;  // of a number, also one of fixed size
  std::string_view bytes;   // of anything else
};

// Returns the fields one after the other. The caller must skip unknown fields.
class ProtobufReader {
 public:
  explicit ProtobufReader(std::string_view text) : rest_(text) {}

  // Returns nullopt at the end, or if the text is damaged.
  std::optional<ProtobufField> next() {
    if (rest_.empty()) return std::nullopt;
    const auto key = varint();
    if (!key) return damaged();
    ProtobufField field{.number = *key >> 3, .value = 0, .bytes = {}};
    std::uint64_t size = 0;
    switch (*key & 7) {
      case 0: {
        const auto value = varint();
        if (!value) return damaged();
        field.value = *value;
        return field;
      }
      case 1:
        size = 8;
        break;
      case 2: {
        const auto length = varint();
        if (!length) return damaged();
        size = *length;
        break;
      }
      case 5:
        size = 4;
        break;
      default:
        return damaged();
    }
    if (size > rest_.size()) return damaged();
    field.bytes = rest_.substr(0, size);
    for (std::size_t i = 0; (*key & 7) != 2 && i < size; ++i)
      field.value |= std::uint64_t{static_cast<unsigned char>(rest_[i])} << 8 * i;
    rest_.remove_prefix(size);
    return field;
  }
  bool is_damaged() const noexcept { return is_damaged_; }
  std::string_view rest() const noexcept { return rest_; }  // the fields that are still unread

 private:
  std::optional<ProtobufField> damaged() {
    is_damaged_ = true;
    rest_ = {};
    return std::nullopt;
  }
  std::optional<std::uint64_t> varint() {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(rest_.front());
      rest_.remove_prefix(1);
      value |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return value;
    }
    return std::nullopt;
  }

  std::string_view rest_;
  bool is_damaged_ = false;
};

}  // namespace sluice
