// How calls use the replicas that are known to have a free slot: by continuing a run, or by taking
// a slot that a lookahead offer has found. Both skip the call's own offer.
#include <algorithm>
#include <memory>
#include <utility>

#include "sdk/core/engine/caller/calls.hpp"

namespace sluice::agentlib {
namespace {

std::uint64_t lookahead_deadline_ns(const RouterState& router, std::uint64_t now_ns) noexcept {
  return now_ns + SlotTable::kLookaheadNs + (2 * router.farthest_ns());
}

}  // namespace

// Rules of routers choose replicas by the content of offers, so a tenant with rules skips none.
bool Calls::skip_offer(Call& call, std::uint64_t now_ns) {
  const CallOptions& given = call.options;
  if (call.attempts.rejections != 0 || call.upload) return false;
  // Such a call should outlast a long silence of its replica, so it must start at a live one.
  if (given.silence_ns != 0 && call.has(SLUICE_REPEATABLE)) return false;
  const bool uses_runs = now_ns < inputs_.router.runs_until_ns;
  const bool is_eager = call.wants_reply() && call.has(SLUICE_EAGER | SLUICE_REPEATABLE);
  Run run = run_lengths_.count_call(given.to.id, now_ns);
  const auto slot = slots_.take(call.route(), uses_runs, is_eager, now_ns);
  if (slot && slot->continues_run()) run = slot->run.next();
  if (run.left != 0) transport_.writer().request_terms();
  if (uses_runs) call.run = run;
  const bool is_allowed = (slot && slot->continues_run()) ||
                          (is_eager && keep_looking_ahead(call, slot.has_value(), now_ns));
  if (!is_allowed || !slot) return false;
  Peer* peer = transport_.peers().find(slot->replica);
  if (peer == nullptr || peer->incarnation() != slot->incarnation ||
      peer->sender().path().tries() != 0 || callee_of(*peer).closed_ns >= peer->heard_ns() ||
      !transport_.is_established(*peer, now_ns) || lacks_tool_server(call, *peer) ||
      !call.admits(peer->id()))
    return false;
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
    if (series_.has_alternative(call.route(), replica.id(), call.attempts.started_ns))
      return retry_or_fail(call, errors_.timeout_of(call), now_ns);
    look_ahead(call.options, now_ns);
  }
  call.as<Sending>()->reconsider_ns = now_ns + (waited_ns / 2);
  update(call, now_ns);
}

bool Calls::keep_looking_ahead(const Call& call, bool has_slot, std::uint64_t now_ns) {
  const std::uint64_t until_ns = lookahead_deadline_ns(inputs_.router, now_ns);
  if (!series_.continue_series(call.route(), until_ns, now_ns) ||
      offers_.waiting().has_calls_like(call))
    return false;
  transport_.writer().keep_terms(until_ns);
  if (!inputs_.router.has_no_rules(now_ns)) return false;
  look_ahead(call.options, now_ns);
  // The last slots of a series stay unused. If their number never varied, round robin could skip
  // the same replica in every series.
  if (!has_slot && offers_.open().random() % 2 == 0) look_ahead(call.options, now_ns);
  return true;
}

void Calls::look_ahead(const CallOptions& like, std::uint64_t now_ns) {
  Call& call = calls_.add(std::make_unique<Call>(
      CallOptions{.to = like.to,
                  .flags = SLUICE_ANSWER_WANTED,
                  .type = like.type,
                  .deadline_ns = lookahead_deadline_ns(inputs_.router, now_ns),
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
    series_.note_acceptance(call.route(), accepter->id(), now_ns);
    slots_.add(call.route(), accepter->id(), accepter->incarnation(), {}, now_ns);
  }
  destroy(call);
}

void Calls::note_answer(Call& call, const Peer& replica, bool allows_run, std::uint64_t now_ns) {
  const Run run = allows_run ? std::exchange(call.run, {}) : Run();
  if (run_lengths_.note_reply(call.options.to.id, run, now_ns))
    slots_.add(call.route(), replica.id(), replica.incarnation(), run, now_ns);
}

}  // namespace sluice::agentlib
