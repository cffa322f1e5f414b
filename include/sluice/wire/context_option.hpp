// Defines the option that announces a context block, which has a call's metadata and user. The
// message then consists of the payload, at most one filler byte, and the block. Only the fragment
// at offset 0 has the option. Any thread may use this file.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "sluice/wire/options.hpp"

namespace sluice {

// The limit leaves room for fields of later releases.
inline constexpr std::uint32_t kMaxContextBlockBytes = 9 << 10;

struct ContextOption {
  OptionKind kind = OptionKind::kContext;
  std::uint8_t units = 1;  // This is the option's length in units of kHeaderUnitBytes.
  Big16 zero{};
  Big32 block_bytes{};  // The block ends the message.
  Big32
      payload_bytes{};  // The payload begins it. If it is compressed, this is its size in transit.
  Big32 padding{};

  // Returns whether the lengths are possible for a message of this size.
  bool describes(std::uint64_t message_bytes) const noexcept {
    const std::uint64_t both = std::uint64_t{payload_bytes.get()} + block_bytes.get();
    return block_bytes.get() <= kMaxContextBlockBytes &&
           (message_bytes == both || message_bytes == both + 1);
  }
};
static_assert(sizeof(ContextOption) == kHeaderUnitBytes && alignof(ContextOption) == 1);

// `header` is the envelope with its options.
inline std::optional<ContextOption> find_context(std::span<const std::byte> header) noexcept {
  const std::span<const std::byte> bytes = find_option(header, OptionKind::kContext);
  if (bytes.empty()) return std::nullopt;
  return load<ContextOption>(bytes.data());
}

}  // namespace sluice
