#include "sdk/core/session/trust.hpp"

#include <openssl/crypto.h>

#include <algorithm>
#include <utility>

#include "sluice/agent/voucher.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kMinuteNs = 60 * kNsPerSecond;
constexpr std::uint64_t kTrustedNs = 180 * kMinuteNs;
constexpr std::uint32_t kStrangerTries = 4;  // for a tenant that only a datagram has named

}  // namespace

// Offers can arrive before the reply to the registration, and must not be answered in clear.
TrustKeeper::TrustKeeper(std::uint16_t own_tenant, std::uint64_t spread,
                         const agent::Pass* pass) noexcept
    : own_tenant_(own_tenant),
      spread_(spread),
      announced_(pass != nullptr ? Seal::kOffered : Seal::kOff),
      is_sealed_pass_(pass != nullptr && pass->claims.sealed),
      pending_until_ns_(pass != nullptr ? UINT64_MAX : 0) {}

Seal TrustKeeper::seal() const noexcept {
  return is_sealed_pass_ ? Seal::kRequired : proven_.value_or(announced_);
}

const TenantTrust* TrustKeeper::find(std::uint16_t tenant) const noexcept {
  const auto entry = std::ranges::find(entries_, tenant, &Entry::tenant);
  return entry == entries_.end() || !entry->trust ? nullptr : &*entry->trust;
}

void TrustKeeper::registered(const agent::Pass* pass, Seal announced, bool has_ticket,
                             std::uint64_t now_ns) {
  constexpr std::uint64_t kPendingNs = 2 * kNsPerSecond;
  const bool has_changed = announced_ != announced || (pass != nullptr && signing_pass_ != *pass);
  announced_ = pass != nullptr ? announced : Seal::kOff;
  is_sealed_pass_ = pass != nullptr && pass->claims.sealed;
  if (pass == nullptr) proven_.reset();
  ++changes_;
  if (seal() == Seal::kOff && announced_ == Seal::kOff) {
    pending_until_ns_ = 0;
    return entries_.clear();
  }
  if (entries_.empty()) {
    entries_.push_back({.tenant = own_tenant_, .trust = {}, .questions = {}});
    pending_until_ns_ = now_ns + kPendingNs;
  }
  for (Entry& entry : entries_)
    ask_after(entry, has_changed ? 0 : has_ticket ? kNsPerSecond : kMinuteNs, now_ns);
}

void TrustKeeper::ask_after(Entry& entry, std::uint64_t pause_ns, std::uint64_t now_ns) noexcept {
  entry.due_ns = std::min(entry.due_ns, std::max(now_ns, entry.asked_ns + pause_ns));
}

void TrustKeeper::want(std::uint16_t tenant, std::uint64_t now_ns) {
  constexpr std::ptrdiff_t kMaxUnknown = 16;
  if (entries_.empty()) return;  // it is not registered yet, or does not seal
  const auto entry = std::ranges::find(entries_, tenant, &Entry::tenant);
  if (entry != entries_.end()) return ask_after(*entry, kNsPerSecond, now_ns);
  if (std::ranges::count_if(entries_, [](const Entry& one) { return !one.trust; }) < kMaxUnknown)
    entries_.push_back({.tenant = tenant, .trust = {}, .due_ns = now_ns, .questions = {}});
}

std::uint64_t TrustKeeper::next_ns() const noexcept {
  std::uint64_t next = UINT64_MAX;
  for (const Entry& entry : entries_)
    next = std::min(next, entry.due_ns);
  return next;
}

std::optional<std::uint16_t> TrustKeeper::next(std::uint64_t now_ns) {
  std::erase_if(entries_, [&](Entry& entry) {
    if (now_ns < entry.due_ns) return false;
    if (entry.trust && now_ns >= entry.answered_ns + kTrustedNs) entry.trust.reset();
    return !entry.trust && entry.tenant != own_tenant_ && entry.tries >= kStrangerTries;
  });
  const auto due =
      std::ranges::find_if(entries_, [&](const Entry& entry) { return now_ns >= entry.due_ns; });
  if (due == entries_.end()) return std::nullopt;
  const std::uint32_t most_doublings = due->trust ? 8 : 4;
  due->asked_ns = now_ns;
  due->due_ns = now_ns + ((100 * kNsPerMs) << std::min(due->tries++, most_doublings));
  return due->tenant;
}

void TrustKeeper::asked(std::uint16_t tenant, std::uint32_t sequence, std::string mac,
                        const agent::Pass& pass) {
  constexpr std::size_t kMaxQuestions = 4;
  if (signing_pass_ != pass) {
    signing_pass_ = pass;
    for (Entry& entry : entries_)
      entry.questions.clear();
  }
  std::vector<Question>& questions = std::ranges::find(entries_, tenant, &Entry::tenant)->questions;
  if (questions.size() == kMaxQuestions) questions.erase(questions.begin());
  questions.push_back({sequence, std::move(mac)});
}

bool TrustKeeper::take(const ResolveReply& reply, std::uint32_t sequence, std::uint64_t now_ns) {
  for (Entry& entry : entries_) {
    const auto question = std::ranges::find(entry.questions, sequence, &Question::sequence);
    if (question == entry.questions.end() || !signing_pass_) continue;
    const bool is_own = entry.tenant == own_tenant_;
    if (!reply.is_ok()) {  // it proves nothing, so it changes nothing
      if (is_own) refusal_ = reply.error().message();
      return true;
    }
    const agent::Mac mac = agent::trust_mac(signing_pass_->secret, question->mac, reply.trust);
    const bool is_proven = reply.trust_mac.size() == mac.size() &&
                           CRYPTO_memcmp(reply.trust_mac.data(), mac.data(), mac.size()) == 0;
    auto trust = is_proven ? read_trust(reply.trust) : std::nullopt;
    if (!trust || trust->tenant != entry.tenant) return true;
    if (is_own) handle_own(*trust);
    entry.trust = std::move(trust);
    entry.answered_ns = now_ns;
    entry.due_ns = now_ns + 25 * kMinuteNs + spread_ % (5 * kMinuteNs);
    entry.tries = 0;
    entry.questions = {};
    return true;
  }
  return false;
}

void TrustKeeper::handle_own(const TenantTrust& trust) {
  proven_ = trust.seal;
  vouched_ = trust.voucher.empty() ? std::nullopt : signing_pass_;
  pending_until_ns_ = 0;
  refusal_.clear();
  ++changes_;
}

}  // namespace sluice::agentlib
