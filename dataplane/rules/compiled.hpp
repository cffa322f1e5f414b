// The format in which sluice-rules passes compiled rules to the dataplane: a header, then tenants,
// rules, ids and databases. The data never leaves the machine, and there is one version, which a
// dataplane of an earlier release can read, too. The dataplane checks every field all the same,
// because the program has processed untrusted text. Plain values; any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/base/ids.hpp"
#include "sluice/link/rule_messages.hpp"

namespace sluice::dataplane {

inline constexpr std::uint64_t kCompiledMagic = 0x3153454c55524c53;      // "SLRULES1"
inline constexpr std::size_t kMaxDatabaseBytes = std::size_t{16} << 20;  // of one tenant

struct CompiledHeader {
  std::uint64_t magic;
  std::uint32_t tenants;
  std::uint32_t rules;
  std::uint64_t ids;
};

struct CompiledDatabase {
  std::uint64_t offset;  // from the beginning of the header
  std::uint64_t bytes;   // 0: there is none
};

struct CompiledTenant {
  std::uint16_t tenant;
  std::uint16_t reserved;
  std::uint32_t rules;       // they follow those of the tenant before
  std::uint32_t head_bytes;  // how much of a payload its rules look at
  std::uint32_t reserved2;
  CompiledDatabase single;  // for one payload
  // For several payloads with line feeds between them. It finds all matches that `single` finds in
  // each payload, and a few more. Missing if it would not be faster.
  CompiledDatabase joined;
};

struct CompiledIds {
  std::uint32_t first;
  std::uint32_t count;  // kNoIndex: all ids
};

// What a rule asks of the payload. A dataplane refuses a set with a value that it does not know.
enum class RuleTest : std::uint8_t { kNone = 0, kPattern = 1, kUnread = 2 };

struct CompiledRule {
  std::uint32_t position;  // in the text of the set
  link::RuleAction action;
  std::uint8_t traffic_class;
  RuleTest test;
  // A match that ends after this many bytes does not count; 0: no limit. Dataplanes up to 0.6.0
  // ignore this field, so their databases contain the limit (TenantInput::has_max_offsets).
  std::uint8_t max_end;
  std::uint32_t rate;
  std::uint32_t burst;
  std::uint32_t every;
  CompiledIds from;  // sorted
  CompiledIds to;
  Id address;
};
static_assert(link::kMaxScannedBytes - 1 <= UINT8_MAX, "the widest rule needs no max_end");
static_assert(sizeof(CompiledHeader) == 24 && sizeof(CompiledTenant) == 48 &&
              sizeof(CompiledRule) == 52);

}  // namespace sluice::dataplane
