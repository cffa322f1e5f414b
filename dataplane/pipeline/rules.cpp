#include "dataplane/pipeline/rules.hpp"

#include <algorithm>
#include <bit>

#include "dataplane/pipeline/active_rules.hpp"
#include "dataplane/pipeline/hold_deadline.hpp"
#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/rewrite.hpp"
#include "dataplane/pipeline/verdicts.hpp"
#include "dataplane/rules/name_matches.hpp"
#include "dataplane/rules/scan.hpp"
#include "sluice/cpu/cycles.hpp"
#include "sluice/wire/content.hpp"

namespace sluice::dataplane {
namespace {

using link::RuleAction;

// Cycles of scanning that count as one more message towards the tenant's rate limit.
constexpr std::uint64_t kCyclesPerMessage = 1000;
// Maximum number of cycles charged for one message. If a scan took longer, the worker was
// interrupted.
constexpr std::uint64_t kMostCycles = 65'536;
// Cycles of each burst that are not charged. A single message costs far more than one of a full
// burst, because nothing is in the caches, but it delays nobody: a busy worker gets full bursts.
constexpr std::uint64_t kFreeCycles = kMostCycles;

std::uint16_t raw_tenant(const std::uint8_t* envelope) noexcept {
  return load<std::uint16_t>(envelope + offsetof(Envelope, tenant));
}

bool is_data(const std::uint8_t* envelope) noexcept {
  return envelope[offsetof(Envelope, type)] == static_cast<std::uint8_t>(MessageType::kData);
}

// Returns a bit for each message whose tenant has rules. Optimised for tenants that have none.
std::uint64_t find_ruled(const Batch& batch, const RuleSet& rules) noexcept {
  const unsigned count = batch.count;
  const auto has_rules = [&](unsigned i) { return rules.has_rules(raw_tenant(batch.envelope[i])); };
  unsigned any = 0;
  for (unsigned i = 0; i < count; ++i)
    any |= has_rules(i);
  std::uint64_t ruled = 0;
  for (unsigned i = 0; any != 0 && i < count; ++i)
    ruled |= static_cast<std::uint64_t>(has_rules(i)) << i;
  return ruled & batch.messages;
}

// The messages of one tenant in a burst.
struct Group {
  unsigned count = 0;
  unsigned unread = 0;
  std::array<std::uint8_t, kMaxBurst> message;  // position in the batch
  std::array<RulePayload, kMaxBurst> payload;
  std::array<bool, kMaxBurst> movable;
  std::array<std::uint32_t, kMaxBurst> matched;
};

[[gnu::always_inline]] inline void add_to_group(const Batch& batch, unsigned i,
                                                const TenantRules& rules, Group& group) noexcept {
  const std::uint8_t* envelope = batch.envelope[i];
  if (!is_data(envelope)) return;
  const Content content = content_of(envelope);
  group.unread += content.unread ? 1 : 0;
  if (content.bytes == 0 && rules.without_pattern.empty()) return;
  const auto* ids = reinterpret_cast<const Id*>(envelope + offsetof(Envelope, destination));
  group.message[group.count] = static_cast<std::uint8_t>(i);
  group.movable[group.count] = content.movable;
  group.payload[group.count++] = {.data = content.data,
                                  .bytes = std::min(content.bytes, rules.head_bytes),
                                  .source = ids + 1,
                                  .destination = ids,
                                  .unread = content.unread};
}

// Counts the scans, and charges expensive ones to the tenant's rate limit.
void account(Lane& lane, const Burst& burst, const TenantRules& rules, const Group& group,
             ScanCounters& counters, std::uint64_t cycles) noexcept {
  std::uint64_t bytes = 0;
  for (unsigned i = 0; i < group.count; ++i)
    bytes += group.payload[i].bytes;
  cycles = std::min(cycles, group.count * kMostCycles);
  link::add(counters.messages, group.count);
  link::add(counters.bytes, bytes);
  link::add(counters.cycles, cycles);
  if (!burst.metered || cycles <= kFreeCycles) return;
  const std::uint64_t owed = (cycles - kFreeCycles) / kCyclesPerMessage;
  within_rate(lane, burst, rules.tenant,
              static_cast<unsigned>(std::min<std::uint64_t>(owed, kMaxBurst)));
}

// Lets `change` write to the envelope, and corrects the UDP checksum.
template <class Change>
void change_envelope(std::uint8_t* udp, Change&& change) noexcept {
  constexpr std::size_t kChanged = offsetof(Envelope, source);
  std::uint8_t* at = udp + sizeof(UdpHeader);
  const std::uint64_t before = checksum_add(at, kChanged);
  auto envelope = load<Envelope>(at);
  change(envelope);
  store(at, envelope);
  std::uint8_t* field = udp + offsetof(UdpHeader, checksum);
  const auto checksum = load<std::uint16_t>(field);
  if (checksum != 0) store(field, updated_checksum(checksum, before, checksum_add(at, kChanged)));
}

void address_to(Envelope& envelope, const Id& capability, std::uint8_t kept_flags) noexcept {
  envelope.flags =
      static_cast<std::uint8_t>((envelope.flags & kept_flags) | message_flag::kCapability);
  envelope.destination = capability;
}

// Whether an agent sent the message and may send it from here. Only then do rules apply: another
// router has already applied its own rules to the messages that it forwards.
[[gnu::always_inline]] inline bool sent_by_agent(const Lane& lane, const Burst& burst,
                                                 unsigned i) noexcept {
  const Message message =
      read_message(frame_start(*lane.batch.frame[i]), lane.batch.parsed(i), burst.ingress);
  if (is_from_router(*burst.state, message)) return false;
  return !burst.guard || source_matches(*lane.config.tables, lane.batch.from.action[i],
                                        burst.ingress, message.sender.address,
                                        message.sender.udp_port, message.envelope.tenant.get());
}

// Makes the general path drop message i.
void refuse_message(Batch& batch, unsigned i, DropReason reason) noexcept {
  batch.refused |= std::uint64_t{1} << i;
  batch.refusal[i] = reason;
  batch.plain &= ~(std::uint64_t{1} << i);
}

class Matched {
 public:
  // `number`: of the rule in the rule set.
  Matched(Lane& lane, const Burst& burst, unsigned i, std::size_t number) noexcept
      : lane_(lane),
        burst_(burst),
        i_(i),
        rule_(burst.rules->set().rules()[number].is),
        progress_(burst.rules->progress(lane.config.worker, number)),
        bucket_(burst.rules->bucket(number)) {}

  void act(bool movable) noexcept {
    switch (rule_.action) {
      case RuleAction::kDrop:
        return refuse(DropReason::kRule);
      case RuleAction::kCount:
        return;
      case RuleAction::kClass:
        return set_class();
      case RuleAction::kLimit:
        if (!within_limit()) refuse(DropReason::kRuleLimit);
        return;
      case RuleAction::kSteer:
        if (movable) steer();
        return;
      case RuleAction::kMirror:
        if (++progress_.seen < rule_.every) return;
        progress_.seen = 0;
        return copy();
    }
  }

 private:
  std::uint8_t* udp() const noexcept {
    return frame_start(*lane_.batch.frame[i_]) + lane_.batch.parsed(i_).udp_offset();
  }

  // Makes the message take the general path, which finds its new route.
  void leave_plain_path() noexcept { lane_.batch.plain &= ~(std::uint64_t{1} << i_); }

  void refuse(DropReason reason) noexcept { refuse_message(lane_.batch, i_, reason); }

  bool within_limit() noexcept {
    const TenantLimit limit{.rate_per_second = rule_.rate, .burst = rule_.burst};
    SharedMeter& meter = progress_.meter;
    if (meter.limit() != limit) meter.configure(limit, lane_.config.workers, lane_.config.tsc_hz);
    return meter.take(bucket_, burst_.now_tsc) != 0;
  }

  // The message stays on the vector path, which has read its headers.
  void set_class() noexcept {
    change_envelope(udp(), [&](Envelope& envelope) {
      envelope.set_class_and_lifetime(rule_.traffic_class, envelope.lifetime_code());
    });
    Origins& origins = lane_.batch.arrivals[i_ / kRows].origins;
    origins.first[i_ % kRows] = load<std::uint32_t>(lane_.batch.envelope[i_]);
    origins.length_and_checksum[i_ % kRows] =
        load<std::uint32_t>(udp() + offsetof(UdpHeader, length));
  }

  void steer() noexcept {
    change_envelope(udp(), [&](Envelope& envelope) {
      address_to(
          envelope, rule_.address,
          static_cast<std::uint8_t>(~(message_flag::kCapability | message_flag::kAllMembers)));
    });
    Ends& to = lane_.batch.to;
    const Message message =
        read_message(frame_start(*lane_.batch.frame[i_]), lane_.batch.parsed(i_), burst_.ingress);
    to.id[i_] = lookup_id(*burst_.state, message);
    if (burst_.routes != nullptr) burst_.routes->lookup_burst(&to.id[i_], 1, &to.action[i_]);
    to.is_followed = false;
    leave_plain_path();
  }

  // Sends a copy of the message to the capability, on the same path as any other message to it.
  void copy() noexcept {
    rte_mbuf* copy = rte_pktmbuf_copy(lane_.batch.frame[i_], lane_.config.mempool, 0, UINT32_MAX);
    if (copy == nullptr || copy->nb_segs != 1) {
      rte_pktmbuf_free(copy);
      ++lane_.tally.copies_dropped;
      return;
    }
    change_envelope(
        frame_start(*copy) + lane_.batch.parsed(i_).udp_offset(), [&](Envelope& envelope) {
          address_to(envelope, rule_.address, message_flag::kCompressed | message_flag::kEncrypted);
        });
    set_hold_deadline(*copy, kNotHeldBefore | kRuleCopy);
    lane_.copies[lane_.copy_count++] = copy;
  }

  Lane& lane_;
  const Burst& burst_;
  const unsigned i_;
  const CompiledRule& rule_;
  RuleProgress& progress_;
  Bucket& bucket_;
};

[[gnu::always_inline]] inline void apply_match(Lane& lane, const Burst& burst, RuleWorker& own,
                                               unsigned i, std::size_t number,
                                               bool movable) noexcept {
  const RuleEntry& rule = burst.rules->set().rules()[number];
  link::add(own.matches[number].messages, 1);
  link::add(own.matches[number].bytes, load<Envelope>(lane.batch.envelope[i]).payload_length.get());
  trace_step(lane, i,
             {.stage = link::TraceStage::kRules,
              .verdict = link::Verdict::kForward,
              .detail = rule.is.position});
  Matched(lane, burst, i, number).act(movable);
}

// Rejects the messages that a rule could match. Registrations and heartbeats pass, so the tenant's
// agents keep their leases while its rules cannot be compiled.
[[gnu::noinline]] void reject_tenant(Lane& lane, const Burst& burst,
                                     std::uint64_t messages) noexcept {
  for (; messages != 0; messages &= messages - 1) {
    const auto i = static_cast<unsigned>(std::countr_zero(messages));
    if (is_data(lane.batch.envelope[i]) && sent_by_agent(lane, burst, i))
      refuse_message(lane.batch, i, DropReason::kRulesLoading);
  }
}

void scan_tenant(Lane& lane, const Burst& burst, std::size_t tenant,
                 std::uint64_t messages) noexcept {
  const RuleSet& set = burst.rules->set();
  const TenantRules& rules = set.tenants()[tenant];
  if (rules.is_rejected) return reject_tenant(lane, burst, messages);
  RuleWorker& own = set.worker(lane.config.worker);
  Group group;
  // Messages that will be refused anyway are not scanned. So the rate also bounds the time of the
  // scans, and nobody can spend it by naming the tenant.
  for (; messages != 0; messages &= messages - 1) {
    const auto i = static_cast<unsigned>(std::countr_zero(messages));
    if (sent_by_agent(lane, burst, i)) add_to_group(lane.batch, i, rules, group);
  }
  if (group.unread != 0) link::add(own.unread[tenant].messages, group.unread);
  if (group.count == 0) return;
  if (burst.metered && is_over_rate(lane, burst, rules.tenant)) {
    for (unsigned k = 0; k < group.count; ++k)
      refuse_message(lane.batch, group.message[k], DropReason::kRateLimited);
    return;
  }
  const std::uint64_t begin = cpu::cycles();
  scan_payloads(set, rules, own.scratch.get(), {group.payload.data(), group.count},
                group.matched.data());
  account(lane, burst, rules, group, own.scans[tenant], cpu::cycles() - begin);
  for (unsigned k = 0; k < group.count; ++k) {
    const unsigned i = group.message[k];
    if (group.matched[k] == kNoRule) continue;
    const std::size_t number = rules.first + group.matched[k];
    apply_match(lane, burst, own, i, number, group.movable[k]);
  }
}

// A held message was scanned on arrival, possibly before its destination registered and matched a
// name pattern. Only drop rules apply again, because any other action might happen twice.
[[gnu::noinline]] void recheck_released(Lane& lane, const Burst& burst,
                                        std::uint64_t messages) noexcept {
  const RuleSet& set = burst.rules->set();
  if (set.names() == nullptr) return;
  RuleWorker& own = set.worker(lane.config.worker);
  for (; messages != 0; messages &= messages - 1) {
    const auto i = static_cast<unsigned>(std::countr_zero(messages));
    const auto envelope = load<Envelope>(lane.batch.envelope[i]);
    if (!set.names()->contains(envelope.destination) || !sent_by_agent(lane, burst, i)) continue;
    const TenantRules& rules = set.tenants()[set.find(envelope.tenant.get())];
    Group group;
    add_to_group(lane.batch, i, rules, group);
    std::uint32_t matched = kNoRule;
    scan_one_by_one(set, rules, own.scratch.get(), {group.payload.data(), group.count}, &matched);
    if (matched != kNoRule && set.rules()[rules.first + matched].is.action == RuleAction::kDrop)
      apply_match(lane, burst, own, i, rules.first + matched, false);
  }
}

}  // namespace

void apply_rules(Lane& lane, const Burst& burst) noexcept {
  const RuleSet& set = burst.rules->set();
  std::uint64_t ruled = find_ruled(lane.batch, set);
  if (burst.released) [[unlikely]]
    return recheck_released(lane, burst, ruled);
  while (ruled != 0) {
    const auto tenant_of = [&](std::uint64_t message) {
      return raw_tenant(lane.batch.envelope[std::countr_zero(message)]);
    };
    const std::uint16_t tenant = tenant_of(ruled);
    std::uint64_t messages = 0;
    for (std::uint64_t rest = ruled; rest != 0; rest &= rest - 1)
      if (tenant_of(rest) == tenant) messages |= rest & -rest;
    scan_tenant(lane, burst, set.find(host_to_network(tenant)), messages);
    ruled &= ~messages;
  }
}

}  // namespace sluice::dataplane
