// How calls use the replicas that are known to have a free slot: by continuing a run, or by taking
// a slot that a lookahead offer has found. Both skip the call's own offer.
#include <algorithm>
#include <memory>
#include <utility>

#include "sdk/core/engine/caller/calls.hpp"

namespace sluice::agentlib {

// Rules of routers choose replicas by the content of offers, so a tenant with rules skips none.
bool Calls::skip_offer(Call& call, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  if (call.attempts.rejections != 0 || call.upload) return false;
  // Such a call should outlast a long silence of its replica, so it must start at a live one.
  if (given.silence_ns != 0 && call.has(SLUICE_REPEATABLE)) return false;
  const auto [run, member] = runs_.next(given.to.id, given.conversation, now_ns);
  if (run.left != 0) transport_.writer().request_terms();
  Peer* peer = nullptr;
  if (now_ns < inputs_.router.runs_until_ns) {
    call.run = run;
    if (member) peer = transport_.peers().find(*member);
  }
  if (peer == nullptr && call.wants_reply() && call.has(SLUICE_EAGER | SLUICE_REPEATABLE))
    peer = pop_slot(call, now_ns);
  if (peer == nullptr || lacks_tool_server(call, *peer) || !call.admits(peer->id())) return false;
  send_to(call, *peer, now_ns);
  if (call.has(SLUICE_REPEATABLE)) {
    const std::uint64_t retries_ns = 4 * peer->sender().path().first_timeout_ns();
    call.as<Sending>()->reconsider_ns = now_ns + std::max(retries_ns, 100 * kNsPerMs);
    update(call, now_ns);
  }
  return true;
}

void Calls::reconsider(Call& call, std::uint64_t now_ns) {
  const Peer& replica = *call.peer();
  const std::uint64_t waited_ns = now_ns - call.attempts.started_ns;
  // A replica that acknowledges other messages is alive.
  if (replica.sender().path().tries() >= 2 && !inputs_.router.is_silent) {
    if (lookahead_.has_alternative(call.route(), replica.id(), call.attempts.started_ns))
      return retry_or_fail(call, errors_.timeout_of(call), now_ns);
    look_ahead(call.options, now_ns);
  }
  call.as<Sending>()->reconsider_ns = now_ns + (waited_ns / 2);
  update(call, now_ns);
}

Peer* Calls::pop_slot(const Call& call, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  const std::uint64_t round_trip_ns = inputs_.router.farthest_ns();
  const auto [slot, is_frequent] = lookahead_.take(call.route(), round_trip_ns, now_ns);
  if (!is_frequent || offers_.waiting().has_calls_like(call)) return nullptr;
  transport_.writer().keep_terms(now_ns + Lookahead::kValidNs + (2 * round_trip_ns));
  if (!inputs_.router.has_no_rules(now_ns)) return nullptr;
  look_ahead(given, now_ns);
  if (!slot) {
    // The last slots of a series stay unused. If their number never varied, round robin could skip
    // the same replica in every series.
    if (offers_.open().random() % 2 == 0) look_ahead(given, now_ns);
    return nullptr;
  }
  Peer* peer = transport_.peers().find(slot->replica);
  const bool is_usable = peer != nullptr && peer->incarnation() == slot->incarnation &&
                         peer->sender().path().tries() == 0 &&
                         transport_.is_established(*peer, now_ns);
  return is_usable ? peer : nullptr;
}

void Calls::look_ahead(const CallOptions& like, std::uint64_t now_ns) {
  Call& call = calls_.add(std::make_unique<Call>(
      CallOptions{.to = like.to,
                  .flags = SLUICE_ANSWER_WANTED,
                  .type = like.type,
                  .deadline_ns = now_ns + Lookahead::kValidNs + (2 * inputs_.router.farthest_ns()),
                  .conversation = like.conversation,
                  .priority = like.priority,
                  .capability = like.capability,
                  .is_counted = false}));
  call.is_lookahead = true;
  call.attempts.first_ns = call.attempts.started_ns = now_ns;
  call.state.emplace<ReplicaSelection>(like.conversation != 0);
  offers_.open().add(call);
  offer(call, now_ns);
}

void Calls::end_lookahead(Call& call, const Peer* accepter, std::uint64_t now_ns) {
  if (accepter != nullptr) {
    lookahead_.add(call.route(), accepter->id(), accepter->incarnation(), now_ns);
  }
  destroy(call);
}

void Calls::note_answer(Call& call, const Peer& replica, bool allows_run, std::uint64_t now_ns) {
  const Run run = allows_run ? std::exchange(call.run, {}) : Run();
  runs_.replied(call.options.to.id, call.options.conversation, replica.id(), run, now_ns);
}

}  // namespace sluice::agentlib
