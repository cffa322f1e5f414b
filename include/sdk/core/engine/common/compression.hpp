// Compresses outgoing payloads with zstd, and expands received ones. Received payloads are
// untrusted: their expanded size is checked before anything is expanded. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "sdk/core/engine/common/message.hpp"

namespace sluice::agentlib {

// Returns nullopt if compression would save less than an eighth.
std::optional<Payload> compress(Bytes plain);
// Returns the expanded size, as stated in the payload; nullopt: the payload is not compressed.
std::optional<std::uint64_t> expanded_size(Bytes compressed) noexcept;
// Returns false if the payload is damaged, or does not have the size of `to`.
bool expand(Bytes compressed, std::span<std::byte> to) noexcept;

}  // namespace sluice::agentlib
