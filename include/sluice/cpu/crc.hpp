// The processor's instructions for CRC-32C. They neither invert the initial value nor the result;
// sluice/hash/crc32c.hpp has the complete checksum. Any thread; no state.
#pragma once

#ifdef __x86_64__
#include <nmmintrin.h>
#else
#include <arm_acle.h>
#endif

#include <cstdint>

namespace sluice::cpu {

// The checksum is in the low 32 bits of `crc` and of the result.
[[gnu::always_inline]] inline std::uint64_t crc32c_long(std::uint64_t crc,
                                                        std::uint64_t data) noexcept {
#ifdef __x86_64__
  return _mm_crc32_u64(crc, data);
#else
  return __crc32cd(static_cast<std::uint32_t>(crc), data);
#endif
}

[[gnu::always_inline]] inline std::uint32_t crc32c_byte(std::uint32_t crc,
                                                        std::uint8_t data) noexcept {
#ifdef __x86_64__
  return _mm_crc32_u8(crc, data);
#else
  return __crc32cb(crc, data);
#endif
}

}  // namespace sluice::cpu
