#include "dataplane/rules/scan.hpp"

#include <algorithm>
#include <cstring>

namespace sluice::dataplane {
namespace {

// With more matches than this in joined payloads, scanning each payload individually is cheaper.
constexpr unsigned kManyMatches = 256;

struct Search {
  const RuleEntry* rules;
  const RulePayload& payload;
  std::uint32_t best = kNoRule;
};

int on_match(unsigned rule, unsigned long long, unsigned long long end, unsigned,
             void* context) noexcept {
  Search& search = *static_cast<Search*>(context);
  const RuleEntry& entry = search.rules[rule];
  if (rule < search.best && (entry.is.max_end == 0 || end <= entry.is.max_end) &&
      entry.applies(*search.payload.source, *search.payload.destination)) {
    search.best = rule;
  }
  return search.best == 0 ? 1 : 0;  // no other rule comes before the first one
}

std::uint32_t scan_one(const RuleSet& set, const TenantRules& tenant, hs_scratch_t* scratch,
                       const RulePayload& payload, bool look_inside) noexcept {
  Search search{.rules = set.rules().data() + tenant.first, .payload = payload};
  if (look_inside && tenant.database.single) {
    ::hs_scan(tenant.database.single.get(), reinterpret_cast<const char*>(payload.data),
              payload.bytes, 0, scratch, on_match, &search);
  }
  for (const std::uint32_t rule : tenant.without_pattern) {
    if (rule >= search.best) break;
    if (search.rules[rule].is.test == RuleTest::kUnread && !payload.unread) continue;
    if (search.rules[rule].applies(*payload.source, *payload.destination)) search.best = rule;
  }
  return search.best;
}

// The concatenated payloads, separated by line feeds.
struct Joined {
  alignas(kCacheLineBytes) std::array<char, kMaxPayloads*(link::kMaxScannedBytes + 1)> text;
  std::array<std::uint32_t, kMaxPayloads> end;  // of each payload in the text
  unsigned cursor = 0;                          // payload of the last match
  unsigned matches = 0;
  std::uint64_t found = 0;  // bit per payload with a match
};

int on_joined_match(unsigned, unsigned long long, unsigned long long end, unsigned,
                    void* context) noexcept {
  Joined& joined = *static_cast<Joined*>(context);
  // Matches come nearly in the order of their ends.
  if (joined.cursor > 0 && end <= joined.end[joined.cursor - 1]) joined.cursor = 0;
  while (end > joined.end[joined.cursor])
    ++joined.cursor;
  joined.found |= std::uint64_t{1} << joined.cursor;
  return ++joined.matches > kManyMatches ? 1 : 0;
}

// Returns a bit for each payload that must be scanned alone.
std::uint64_t scan_joined(const TenantRules& tenant, hs_scratch_t* scratch,
                          std::span<const RulePayload> payloads) noexcept {
  Joined joined;  // not initialised: only what is written is read
  std::uint32_t at = 0;
  for (std::size_t i = 0; i < payloads.size(); ++i) {
    std::memcpy(joined.text.data() + at, payloads[i].data, payloads[i].bytes);
    at += payloads[i].bytes;
    joined.end[i] = at;
    joined.text[at++] = '\n';
  }
  const hs_error_t result = ::hs_scan(tenant.database.joined.get(), joined.text.data(), at - 1, 0,
                                      scratch, on_joined_match, &joined);
  return result == HS_SUCCESS ? joined.found : ~std::uint64_t{0};
}

}  // namespace

void scan_one_by_one(const RuleSet& set, const TenantRules& tenant, hs_scratch_t* scratch,
                     std::span<const RulePayload> payloads, std::uint32_t* matched) noexcept {
  for (std::size_t i = 0; i < payloads.size(); ++i)
    matched[i] = scan_one(set, tenant, scratch, payloads[i], true);
}

void scan_payloads(const RuleSet& set, const TenantRules& tenant, hs_scratch_t* scratch,
                   std::span<const RulePayload> payloads, std::uint32_t* matched) noexcept {
  if (payloads.size() < 2 || payloads.size() > kMaxPayloads || !tenant.database.joined) {
    return scan_one_by_one(set, tenant, scratch, payloads, matched);
  }
  const std::uint64_t found = scan_joined(tenant, scratch, payloads);
  if (found == 0 && tenant.without_pattern.empty()) {
    std::fill_n(matched, payloads.size(), kNoRule);
    return;
  }
  for (std::size_t i = 0; i < payloads.size(); ++i)
    matched[i] = scan_one(set, tenant, scratch, payloads[i], (found >> i & 1) != 0);
}

}  // namespace sluice::dataplane
