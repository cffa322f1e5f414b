#include "sdk/core/engine/caller/fan_out.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/engine/caller/callee.hpp"
#include "sdk/core/engine/common/replica_tag.hpp"
#include "sluice/base/stand_in.hpp"

namespace sluice::agentlib {

void FanOut::Reply::fail(sluice_reason why, std::string text) {
  has_ended = true;
  reason = why;
  problem = text.empty() ? "refused" : std::move(text);
}

FanOut::Reply& FanOut::reply_of(const Id& replica) {
  const auto known = std::ranges::find(replies_, replica, &Reply::from);
  return known != replies_.end() ? *known : replies_.emplace_back(replica);
}

// A tag is not authenticated, so it never keeps a broadcast from an agent that encrypts.
bool FanOut::claim_program(const Peer& member) {
  Program claimed{
      .member = member.id(), .replica = std::nullopt, .tag = callee_of(member).replica_tag};
  if (member.identity()) claimed.replica = replica_id(member.id(), member.identity()->name);
  const auto tag = [](const Program& one) { return one.tag != 0 ? one.tag : tag_of(one.member); };
  const auto known = std::ranges::find_if(programs_, [&](const Program& one) {
    if (one.member == claimed.member) return true;
    if (one.replica || claimed.replica) return one.replica == claimed.replica;
    return (one.tag != 0 || claimed.tag != 0) && tag(one) == tag(claimed);
  });
  if (known != programs_.end()) return known->member == member.id();
  programs_.push_back(claimed);
  return true;
}

// An empty offer can be repeated for the members that have missed it. A whole message cannot,
// because the others would get it twice.
void FanOut::schedule_offer(std::uint64_t now_ns, std::uint64_t round_trip_ns,
                            std::uint64_t duration_ns) noexcept {
  constexpr std::uint32_t kOffers = 4;
  due_ns = kNever;
  if (is_direct || unanswered >= kOffers) return;
  const std::uint64_t wait_ns = std::max((10 * kNsPerMs) << 2 * unanswered, 4 * round_trip_ns);
  due_ns = now_ns + std::min(wait_ns, duration_ns / kOffers);
}

std::optional<Failure> FanOut::conclude() {
  constexpr std::size_t kMaxEach = 500;
  Failure failure;
  std::vector<MemberFailure> failed;
  for (Reply& reply : replies_) {
    if (reply.reason == SLUICE_OK && reply.has_ended) continue;
    if (reply.reason == SLUICE_OK)
      reply.fail(SLUICE_TIMEOUT, "its reply was not finished within the time limit");
    if (failed.empty() || reply.reason == SLUICE_REFUSED) failure.reason = reply.reason;
    std::string line = shortened(reply.problem, kMaxEach);
    std::ranges::replace_if(line, [](char one) { return one == '\n' || one == '\r'; }, ' ');
    failure.text += '\n' + to_string(reply.from) + ": " + line;
    failed.push_back({reply.from, reply.reason, std::move(line)});
  }
  if (failed.empty()) return std::nullopt;
  failure.retryable = failure.reason != SLUICE_REFUSED;
  failure.text =
      shortened(std::to_string(failed.size()) + " of " + std::to_string(replies_.size()) +
                    " replicas sent no complete reply:" + failure.text,
                SLUICE_MAX_ERROR_BYTES);
  failure.members = std::make_shared<const std::vector<MemberFailure>>(std::move(failed));
  return failure;
}

}  // namespace sluice::agentlib
