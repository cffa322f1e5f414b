#include "controlplane/registry/revocations.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/utf8.hpp"
#include "sluice/hash/siphash.hpp"

namespace sluice::controlplane {
namespace revocations {
namespace {

constexpr std::size_t kParts = 4;  // of an agent's name
constexpr unsigned kAllWild = (1U << kParts) - 1;
constexpr std::size_t kPassDigits = 16;
constexpr std::size_t kExpiredAtOnce = 1024;
constexpr std::uint64_t kLatestNs = UINT64_MAX / 2;  // leaves room for later records

using Parts = std::array<std::string_view, kParts>;

// Returns the number of parts; kParts + 1 if there are more than fit.
std::size_t split(std::string_view name, Parts& parts) {
  for (std::size_t count = 0; count < kParts;) {
    const std::size_t slash = name.find('/');
    parts[count++] = name.substr(0, slash);
    if (slash == std::string_view::npos) return count;
    name.remove_prefix(slash + 1);
  }
  return kParts + 1;
}

Result<Revoked> parse_pattern(std::string_view text) {
  const auto bad = [text](std::string_view why) {
    return fail(ErrorCode::kInvalidArgument, fmt::format("'{}' {}", without_controls(text), why));
  };
  Parts parts;
  const std::size_t count = split(text, parts);
  const bool has_rest = count <= kParts && parts[count - 1] == "**";
  if (count > kParts || (count < kParts - 1 && !has_rest)) {
    return bad(
        "is not a name (organisation/namespace/service/instance), a service (the first three "
        "parts), or a pattern such as 'acme/*/web/*' or 'acme/**'");
  }
  std::fill(parts.begin() + static_cast<std::ptrdiff_t>(has_rest ? count - 1 : count), parts.end(),
            "*");
  Revoked revoked;
  std::string sample;  // with a letter for each wildcard
  for (std::size_t i = 0; i < kParts; ++i) {
    const bool is_wild = parts[i] == "*";
    revoked.shape |= is_wild ? 1U << i : 0U;
    revoked.text.append(i == 0 ? "" : "/").append(parts[i]);
    sample.append(i == 0 ? "" : "/").append(is_wild ? std::string_view("x") : parts[i]);
  }
  if (!check_agent_name(sample)) {
    return bad(
        "is not valid: each part is '*' or has letters, digits, '-', '_', '.' and ':'; only the "
        "last may be '**'; and a name has at most 255 bytes");
  }
  if (revoked.shape == kAllWild)
    return bad("matches every name; to withdraw all credentials of a tenant, change its key");
  revoked.kind = revoked.shape == 0 ? Revoked::Kind::kAgent : Revoked::Kind::kPattern;
  if (revoked.shape == 0) revoked.agent = id_of_name(revoked.text);
  return revoked;
}

// The key of the hashes is fixed, because all routers must compute the same ones. Only operators
// choose their input.
std::uint64_t hash_of(const RevocationKey& key) {
  return siphash24(SipKey{key.tenant, 0}, key.what);
}

std::uint64_t hash_of(const Revocations::Record& record) {
  const Revocation& value = record.second;
  const std::array numbers{Big64(value.time_ns), Big64(value.in_force ? 1U : 0U),
                           Big64(value.issued_s), Big64(value.ends_s)};
  return siphash24(
      SipKey{hash_of(record.first), siphash24(SipKey{}, value.user)},
      std::span(reinterpret_cast<const std::uint8_t*>(numbers.data()), sizeof numbers));
}

// Whether the id has the version and variant that id_of_name() sets.
bool is_of_name(const Id& id) {
  return (id.bytes[6] & 0xf0) == 0x80 && (id.bytes[8] & 0xc0) == 0x80;
}

std::string user_of(const Revocations::Order& order) {
  return without_controls(order.user.substr(0, Revocations::kMostUserBytes));
}

// The clock of the router that made the known record may have been ahead of this one.
std::uint64_t time_after(const Revocation* known, const Revocations::Order& order) {
  return known == nullptr ? order.now_ns : std::max(order.now_ns, known->time_ns + 1);
}

// Returns how many revocations a tenant may have in force after this request.
std::size_t limit_for(const std::vector<Revoked>& all) {
  constexpr unsigned kAnyService = 1U << 2;
  const auto is_wide = [](const Revoked& one) { return (one.shape & kAnyService) != 0; };
  if (std::ranges::all_of(all, is_wide))
    return Revocations::kMostInForce + 2 * Revocations::kReserve;
  return Revocations::kMostInForce + (all.size() == 1 ? Revocations::kReserve : 0);
}

}  // namespace
}  // namespace revocations

Result<Revoked> Revoked::parse(std::string_view text) {
  if (text.contains('/') || text == "**") {
    if (text.size() <= kMaxNameBytes) return revocations::parse_pattern(text);
    return fail(ErrorCode::kInvalidArgument, "a name or pattern has at most 255 bytes");
  }
  Revoked revoked;
  if (const auto id = parse_id(text)) {
    revoked.kind = Kind::kAgent;
    revoked.agent = *id;
    revoked.text = to_string(*id);
    return revoked;
  }
  const char* const end = text.data() + text.size();
  if (text.size() == revocations::kPassDigits &&
      std::from_chars(text.data(), text.data() + text.size(), revoked.pass, 16).ptr == end) {
    revoked.text = fmt::format("{:016x}", revoked.pass);
    return revoked;
  }
  return fail(ErrorCode::kInvalidArgument,
              "expected the id of a pass (16 hexadecimal digits, see `sluice pass show`), the name "
              "or id of an agent, or a pattern of names; never the pass or token itself");
}

std::string_view to_string(Revoked::Kind kind) noexcept {
  constexpr std::string_view kNames[] = {"pass", "agent", "pattern"};
  return kNames[static_cast<std::size_t>(kind)];
}

Status check_revocation(std::string_view what, const Revocation& record) {
  const auto revoked = Revoked::parse(what);
  if (!revoked || revoked->text != what)
    return fail(ErrorCode::kCorrupt, "a revocation names no pass, agent or pattern");
  const std::uint64_t latest_s = revocations::kLatestNs / kNsPerSecond;
  if (record.time_ns > revocations::kLatestNs || record.issued_s > latest_s ||
      record.user.size() > Revocations::kMostUserBytes ||
      without_controls(record.user) != record.user) {
    return fail(ErrorCode::kCorrupt,
                fmt::format("the revocation of {} has an invalid time or user", what));
  }
  return {};
}

// ---- checking ----------------------------------------------------------------------------------

Revocations::Verdict Revocations::check(const Presented& presented) const {
  if (in_force_ == 0) return {};
  const auto tenant = tenants_.find(presented.tenant);
  if (tenant == tenants_.end()) return {};
  const Lookup& lookup = tenant->second;
  if (presented.pass) {
    const auto pass = lookup.passes.find(*presented.pass);
    if (pass != lookup.passes.end()) return {.record = pass->second};
  }
  if (presented.issued_s > lookup.voided_s) return {};
  for (auto [at, end] = lookup.agents.equal_range(presented.id); at != end; ++at)
    if (presented.issued_s <= at->second->second.issued_s) return {.record = at->second};
  if (lookup.patterns.empty()) return {};
  // A token is bound to the id, so its holder could escape a pattern by leaving out the name.
  if (presented.name.empty()) return {.needs_name = revocations::is_of_name(presented.id)};
  return {.record = lookup.match(presented.name, presented.issued_s)};
}

// Returns a pattern that matches the name and voids what was issued at `since_s`. Looks up the one
// pattern of each shape that can match.
const Revocations::Record* Revocations::Lookup::match(std::string_view name,
                                                      std::uint64_t since_s) const {
  revocations::Parts parts;
  if (name.size() > kMaxNameBytes || revocations::split(name, parts) != parts.size())
    return nullptr;
  std::array<char, kMaxNameBytes + 2 * revocations::kParts> text{};
  for (unsigned shape = 1; shape < revocations::kAllWild; ++shape) {
    if (shapes[shape] == 0) continue;
    char* end = text.data();
    for (std::size_t i = 0; i < parts.size(); ++i) {
      end = std::ranges::copy((shape >> i & 1U) != 0 ? std::string_view("*") : parts[i], end).out;
      *end++ = '/';
    }
    const auto found = patterns.find(std::string_view(text.data(), end - 1));
    if (found != patterns.end() && since_s <= found->second->second.issued_s) return found->second;
  }
  return nullptr;
}

// ---- changing ----------------------------------------------------------------------------------

Status Revocations::revoke(const std::vector<Revoked>& all, const Order& order) {
  Lookup& lookup = tenants_[order.tenant];
  std::set<std::string_view> texts;
  std::size_t more_in_force = 0;
  for (const Revoked& revoked : all) {
    if (!texts.insert(revoked.text).second) continue;
    const Revocation* known = find(order.tenant, revoked.text);
    more_in_force += known == nullptr || !known->in_force ? 1 : 0;
  }
  if (more_in_force > 0 && lookup.in_force() + more_in_force > revocations::limit_for(all)) {
    over_limit_ += more_in_force;
    return fail(
        ErrorCode::kExhausted,
        fmt::format("tenant {} has {} revocations in force, and may have at most {}. A reserve "
                    "allows {} more that are made one at a time, and as many patterns such as "
                    "'ci/**'. Replace many names by such a pattern, or change the tenant's key; "
                    "then undo the revocations that are no longer needed",
                    order.tenant, lookup.in_force(), kMostInForce, kReserve));
  }
  // One second is left for the passes that are issued afterwards.
  const std::uint64_t voided_s = std::max(
      order.now_ns / kNsPerSecond + std::min(order.ahead_s, kMostAheadS - 1), lookup.issued_s);
  for (const Revoked& revoked : all) {
    const Revocation* known = find(order.tenant, revoked.text);
    Revocation record = known != nullptr && known->in_force ? *known : Revocation{};
    record.time_ns = revocations::time_after(known, order);
    record.in_force = true;
    if (revoked.kind != Revoked::Kind::kPass) record.issued_s = std::max(record.issued_s, voided_s);
    record.user = revocations::user_of(order);
    set({order.tenant, revoked.text}, std::move(record));
  }
  trim(order.tenant);
  return {};
}

Status Revocations::undo(const std::vector<Revoked>& all, const Order& order) {
  for (const Revoked& revoked : all) {
    if (find(order.tenant, revoked.text) != nullptr) continue;
    return fail(
        ErrorCode::kNotFound,
        fmt::format(
            "tenant {} has no revocation of {}; specify it exactly as `sluice revoked` lists it",
            order.tenant, revoked.text));
  }
  for (const Revoked& revoked : all) {
    const std::uint64_t time_ns = revocations::time_after(find(order.tenant, revoked.text), order);
    set({order.tenant, revoked.text}, {.time_ns = time_ns,
                                       .ends_s = time_ns / kNsPerSecond + kUndoneKeptS,
                                       .user = revocations::user_of(order)});
  }
  return {};
}

Status Revocations::merge(const RevocationKey& key, Revocation record, std::uint64_t now_s) {
  const auto known = records_.find(key);
  if (known != records_.end() ? record <= known->second : record.has_ended(now_s)) return {};
  const Lookup& lookup = tenants_[key.tenant];
  const bool needs_room = known == records_.end() && lookup.records >= kMostRecords;
  // If this record were taken and dropped again, two routers would keep sending it to each other.
  if (needs_room && !record.in_force && !lookup.undone.empty() &&
      std::pair(record.time_ns, std::string_view(key.what)) < *lookup.undone.begin()) {
    return {};
  }
  if (needs_room && lookup.undone.empty()) {
    ++over_limit_;
    return fail(ErrorCode::kExhausted,
                fmt::format("the router cannot store more than {} revocations of tenant {}",
                            kMostRecords, key.tenant));
  }
  set(key, std::move(record));
  trim(key.tenant);
  return {};
}

bool Revocations::note_end(std::uint16_t tenant, std::uint64_t pass, std::uint64_t ends_s) {
  const auto lookup = tenants_.find(tenant);
  if (lookup == tenants_.end()) return false;
  const auto found = lookup->second.passes.find(pass);
  if (found == lookup->second.passes.end()) return false;
  // Other routers ignore a record that has ended, but must learn that the pass cannot be renewed.
  const std::uint64_t revoked_s = found->second->second.time_ns / kNsPerSecond;
  if (ends_s <= revoked_s) ends_s = revoked_s + kKeptAfterEndS;
  if (found->second->second.ends_s >= ends_s) return true;
  Revocation record = found->second->second;
  record.ends_s = ends_s;
  set(RevocationKey(found->second->first), std::move(record));
  return true;
}

std::uint64_t Revocations::issue_time_s(std::uint16_t tenant, std::uint64_t now_s) {
  Lookup& lookup = tenants_[tenant];
  const std::uint64_t latest_s = now_s + kMostAheadS;
  const std::uint64_t time_s = std::clamp(lookup.voided_s + 1, now_s, latest_s);
  lookup.issued_s = std::clamp(lookup.issued_s, time_s, latest_s);
  return time_s;
}

void Revocations::expire(std::uint64_t monotonic_ns, std::uint64_t now_s) {
  if (monotonic_ns >= next_look_ns_) {
    next_look_ns_ = monotonic_ns + kKeptAfterEndS * kNsPerSecond;
    certain_s_ = std::min(std::exchange(seen_s_, now_s), now_s);
  }
  for (std::size_t n = 0; n < revocations::kExpiredAtOnce; ++n) {
    if (ending_.empty() || ending_.begin()->first > certain_s_) return;
    erase(records_.find(ending_.begin()->second));
  }
}

void Revocations::forget(std::uint16_t tenant) {
  auto at = records_.lower_bound({tenant, {}});
  while (at != records_.end() && at->first.tenant == tenant)
    erase(at++);
  tenants_.erase(tenant);
}

// ---- records and their indexes -----------------------------------------------------------------

std::size_t Revocations::in_force(std::uint16_t tenant) const {
  const auto lookup = tenants_.find(tenant);
  return lookup == tenants_.end() ? 0 : lookup->second.in_force();
}

std::size_t Revocations::bucket_of(const RevocationKey& key) noexcept {
  return revocations::hash_of(key) % kBuckets;
}

const Revocation* Revocations::find(std::uint16_t tenant, const std::string& what) const {
  const auto at = records_.find({tenant, what});
  return at == records_.end() ? nullptr : &at->second;
}

void Revocations::set(const RevocationKey& key, Revocation record) {
  const auto [at, is_new] = records_.try_emplace(key);
  if (!is_new) withdraw(*at);
  at->second = std::move(record);
  enter(*at);
  ++version_;
  for (const Observer& observer : observers_)
    observer(at->first, &at->second);
}

// All routers drop the same records. At worst, one that was away brings an old revocation back.
void Revocations::trim(std::uint16_t tenant) {
  const Lookup& lookup = tenants_[tenant];
  while (lookup.records > kMostRecords && !lookup.undone.empty())
    erase(records_.find({tenant, std::string(lookup.undone.begin()->second)}));
}

void Revocations::erase(Records::const_iterator at) {
  withdraw(*at);
  const auto erased = records_.extract(at);
  for (const Observer& observer : observers_)
    observer(erased.key(), nullptr);
}

void Revocations::enter(const Record& record) {
  const auto& [key, value] = record;
  Lookup& lookup = tenants_[key.tenant];
  ++lookup.records;
  sums_[bucket_of(key)] += revocations::hash_of(record);
  if (value.ends_s != 0) ending_.emplace(value.ends_s, key);
  if (!value.in_force) lookup.undone.emplace(value.time_ns, key.what);
  const auto revoked = Revoked::parse(key.what);
  if (!value.in_force || !revoked) return;
  ++in_force_;
  lookup.voided_s = std::max(lookup.voided_s, value.issued_s);
  if (revoked->kind == Revoked::Kind::kPass) {
    lookup.passes.emplace(revoked->pass, &record);
  } else if (revoked->kind == Revoked::Kind::kAgent) {
    lookup.agents.emplace(revoked->agent, &record);
  } else {
    lookup.patterns.emplace(key.what, &record);
    ++lookup.shapes[revoked->shape];
  }
}

void Revocations::withdraw(const Record& record) {
  const auto& [key, value] = record;
  Lookup& lookup = tenants_[key.tenant];
  --lookup.records;
  sums_[bucket_of(key)] -= revocations::hash_of(record);
  if (value.ends_s != 0) ending_.erase({value.ends_s, key});
  if (!value.in_force) lookup.undone.erase({value.time_ns, key.what});
  const auto revoked = Revoked::parse(key.what);
  if (!value.in_force || !revoked) return;
  --in_force_;
  if (revoked->kind == Revoked::Kind::kPass) {
    lookup.passes.erase(revoked->pass);
  } else if (revoked->kind == Revoked::Kind::kAgent) {
    auto at = lookup.agents.equal_range(revoked->agent).first;
    while (at->second != &record)
      ++at;
    lookup.agents.erase(at);
  } else {
    lookup.patterns.erase(key.what);
    --lookup.shapes[revoked->shape];
  }
}

}  // namespace sluice::controlplane
