// The record of route images and index segments that every lookup reads: 12 bytes with a
// fingerprint of the key's hash and a 56-bit value. A key that is not in the set matches a record
// by chance with probability 2^-kBits. The width of the fingerprint is a parameter, so that a test
// can measure this probability with a short one; files use 40 bits. Plain functions over memory;
// any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/cpu/aes_key.hpp"
#include "sluice/cpu/prefetch.hpp"

namespace sluice::index {

inline constexpr std::uint64_t kValueMask = (std::uint64_t{1} << 56) - 1;

// Bytes 0-4 are the fingerprint (bits 0-39 of the hash's hi), bytes 5-11 the value, both
// little-endian.
template <unsigned kBits>
struct RecordCodec {
  static_assert(kBits >= 1 && kBits <= 40);
  static constexpr std::size_t kBytes = 12;
  static constexpr std::uint64_t kFingerprintMask = (std::uint64_t{1} << kBits) - 1;

  static std::uint64_t fingerprint(const Hash128& hash) noexcept {
    return hash.hi & kFingerprintMask;
  }
  static std::uint64_t fingerprint(const std::uint8_t* record) noexcept {
    return load<std::uint64_t>(record) & kFingerprintMask;
  }
  static std::uint64_t value(const std::uint8_t* record) noexcept {
    return load<std::uint64_t>(record + 4) >> 8;
  }
  static bool matches(const std::uint8_t* record, const Hash128& hash) noexcept {
    return ((load<std::uint64_t>(record) ^ hash.hi) & kFingerprintMask) == 0;
  }
  // Writes a record. `value` must be below 2^56.
  static void put(std::uint8_t* record, const Hash128& hash, std::uint64_t value) noexcept {
    store(record, fingerprint(hash) | value << 40);
    store(record + 8, static_cast<std::uint32_t>(value >> 24));
  }
};
using Record = RecordCodec<40>;

// Prefetches both ends, because a record may lie across two cache lines.
inline void prefetch_record(const std::uint8_t* record) noexcept {
  prefetch_far(record);
  prefetch_far(record + Record::kBytes - 1);
}

}  // namespace sluice::index
