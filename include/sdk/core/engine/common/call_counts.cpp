#include "sdk/core/engine/common/call_counts.hpp"

#include <algorithm>
#include <bit>
#include <functional>

#include "sdk/core/engine/common/failure.hpp"
#include "sluice/agent/capability_list.hpp"

namespace sluice::agentlib {
namespace {

std::string_view at_most(std::string_view text, std::size_t bytes) noexcept {
  return text.size() <= bytes ? text : text.substr(0, whole_characters(text, bytes));
}

}  // namespace

CallFailure counted_as(sluice_reason reason, bool is_missing) noexcept {
  switch (reason) {
    case SLUICE_UNREACHABLE:
      return is_missing ? CallFailure::kNoMember : CallFailure::kUnreachable;
    case SLUICE_REFUSED:
      return CallFailure::kHandlerError;
    case SLUICE_BUSY:
      return CallFailure::kBusy;
    case SLUICE_TIMEOUT:
      return CallFailure::kTimeout;
    case SLUICE_LOST_CONTACT:
      return CallFailure::kLostContact;
    case SLUICE_RESTARTED:
      return CallFailure::kRestarted;
    case SLUICE_TOO_LARGE:
      return CallFailure::kTooLarge;
    case SLUICE_DENIED:
      return CallFailure::kDenied;
    case SLUICE_CANCELLED:
      return CallFailure::kCancelled;
    default:
      return CallFailure::kOther;
  }
}

void CallCounts::set_enabled(bool is_on) {
  if (std::exchange(is_on_, is_on) && !is_on) take();
}

CallRow& CallCounts::another_row(const CallKey& key, std::uint64_t now_ns) {
  last_ = find_or_add({key.kind, key.target, at_most(key.name, kMaxRowNameBytes),
                       at_most(key.tool, kMaxToolBytes), key.is_routed});
  first_ns_ = std::min(first_ns_, now_ns);
  return rows_[last_];
}

std::size_t CallCounts::find_or_add(const CallKey& wanted) {
  constexpr std::hash<std::string_view> kHash;
  for (CallKey key = wanted;; key = {.kind = key.kind, .target = CallTarget::kOther}) {
    const auto hash = static_cast<std::uint32_t>(kHash(key.name) + 31 * kHash(key.tool));
    for (std::size_t i = 0; i < hashes_.size(); ++i)
      if (hashes_[i] == hash && key.matches(rows_[i])) return i;
    const bool is_full = key.is_routed ? routed_rows_ >= 2 * agent::kMaxCapabilities
                                       : rows_.size() - routed_rows_ >= kMaxRows;
    if (is_full && key.target != CallTarget::kOther) continue;
    hashes_.reserve(std::bit_ceil(rows_.size() + 1));  // so that both grow, or neither
    rows_.push_back({.kind = key.kind,
                     .target = key.target,
                     .name = std::string(key.name),
                     .tool = std::string(key.tool)});
    hashes_.push_back(hash);
    if (key.is_routed) ++routed_rows_;
    return rows_.size() - 1;
  }
}

// Senders choose the address, so the last row takes the messages for all further addresses.
CallRow& CallCounts::handled(std::uint64_t sent_to, std::uint64_t now_ns) {
  constexpr std::size_t kMaxAddresses = agent::kMaxCapabilities + 32;
  for (auto& [address, known] : handled_)
    if (address == sent_to) return known;
  if (handled_.size() == kMaxAddresses) return handled_.back().second;
  note_open(now_ns);
  const std::uint64_t address = handled_.size() + 1 == kMaxAddresses ? 0 : sent_to;
  return handled_.emplace_back(address, CallRow{CallKind::kHandled, CallTarget::kId}).second;
}

void CallCounts::fail(CallRow& row, CallFailure reason, std::uint16_t code, const Id* member,
                      std::string_view text, std::uint64_t now_ns, const Id& trace) {
  ++row.failed[std::to_underlying(reason)];
  MemberCalls* one = member == nullptr ? nullptr : row.member(*member);
  if (reason == CallFailure::kCancelled) {
    if (one != nullptr) ++one->cancelled;
    return;
  }
  failed_ns_ = std::min(failed_ns_, now_ns);
  const bool blames_caller = is_caller_fault(reason, code);
  if (is_client_error(reason, code)) ++row.client_errors;
  if (one != nullptr) ++one->failed;
  if (one != nullptr && blames_caller) ++one->caller_faults;
  // The most useful error is a fault of the service, preferably with a trace.
  if (const auto& kept = row.last_error;
      kept && std::pair(!blames_caller, !trace.is_nil()) <
                  std::pair(!is_caller_fault(kept->reason, kept->code), !kept->trace.is_nil()))
    return;
  // The text is longer than what is reported, so that a secret at the end can still be recognised.
  row.last_error = {reason, code, member == nullptr ? Id{} : *member,
                    std::string(at_most(text, 2 * kMaxErrorTextBytes)), trace};
}

bool CallCounts::is_abandoned(const Id& to, std::uint64_t begin_ns,
                              std::uint64_t now_ns) const noexcept {
  constexpr std::uint64_t kMomentNs = 100 * kNsPerMs;
  const auto has_won = [&](const Winner& winner) {
    const auto [first_ns, second_ns] = std::minmax(begin_ns, winner.begin_ns);
    // A busy program may take a while to cancel the loser.
    if (second_ns - first_ns < kMomentNs / 2) return now_ns < winner.end_ns + kNsPerSecond;
    return winner.to == to && now_ns < winner.end_ns + kMomentNs;
  };
  return now_ns >= begin_ns + (kAbandonedAfterUs * 1000) && std::ranges::none_of(winners_, has_won);
}

std::vector<CallRow> CallCounts::take(const CapabilityOf& capability_of) {
  for (auto& [sent_to, handled] : std::exchange(handled_, {})) {
    if (const auto name = capability_of ? capability_of(sent_to) : nullptr) {
      handled.target = CallTarget::kCapability;
      handled.name = *name;
    }
    rows_.push_back(std::move(handled));
  }
  hashes_ = std::vector<std::uint32_t>();
  routed_rows_ = 0;
  first_ns_ = failed_ns_ = kNever;
  return std::exchange(rows_, {});
}

}  // namespace sluice::agentlib
