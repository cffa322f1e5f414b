#include "sdk/core/engine/common/compression.hpp"

#include <zstd.h>

#include <memory>
#include <utility>

namespace sluice::agentlib {

std::optional<Payload> compress(Bytes plain) {
  constexpr int kLevel = 1;  // on a fast network, a higher level costs more time than it saves
  // Compression that saves less than an eighth is not worth it, so the buffer has no room for a
  // larger result.
  const std::size_t most = plain.size() - plain.size() / 8;
  auto memory = make_block(most);
  const std::size_t size = ZSTD_compress(memory.get(), most, plain.data(), plain.size(), kLevel);
  if (ZSTD_isError(size) != 0) return std::nullopt;
  return Payload::compressed(std::move(memory), size);
}

std::optional<std::uint64_t> expanded_size(Bytes compressed) noexcept {
  const unsigned long long size = ZSTD_getFrameContentSize(compressed.data(), compressed.size());
  if (size == ZSTD_CONTENTSIZE_UNKNOWN || size == ZSTD_CONTENTSIZE_ERROR) return std::nullopt;
  return size;
}

bool expand(Bytes compressed, std::span<std::byte> to) noexcept {
  return ZSTD_decompress(to.data(), to.size(), compressed.data(), compressed.size()) == to.size();
}

}  // namespace sluice::agentlib
