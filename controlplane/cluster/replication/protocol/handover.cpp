#include "controlplane/cluster/replication/protocol/handover.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "controlplane/cluster/replication/protocol/judge.hpp"
#include "controlplane/cluster/replication/protocol/own_log.hpp"

namespace sluice::replication {
namespace {

using controlplane::Agent;
using controlplane::AgentKind;

constexpr std::uint64_t kPatienceNs = 50 * kNsPerMs;  // with a router that was asked for an agent
constexpr std::uint64_t kAskAgainNs = kNsPerSecond;   // about a contested agent
// An agent that was given up remains at this router until the other router claims it, but no longer
// than this.
constexpr std::uint64_t kGivenNs = 10 * kNsPerSecond;
// An agent that moves keeps sending through its old router until the new one has answered it.
constexpr std::uint64_t kOverlapNs = 125 * kNsPerMs;
// The overlap waits this long in total for busy routers. It must end within the five seconds in
// which the SDK's PostFilter drops the second copy of a post.
constexpr std::uint64_t kBarrierNs = 4 * kNsPerSecond;

Frame take_frame(const Id& id, std::uint16_t tenant, const Endpoint& endpoint,
                 std::uint64_t request_ns) {
  Frame frame;
  frame.mutable_take()->set_id(std::string(as_text(id)));
  frame.mutable_take()->set_tenant(tenant);
  frame.mutable_take()->set_request_ns(request_ns);
  set_endpoint(*frame.mutable_take(), endpoint);
  return frame;
}

}  // namespace

bool Handover::is_taken(const Id& id, std::uint16_t tenant) const {
  const std::uint32_t slot = claims_.find(id);
  return slot != kNoIndex &&
         (claims_.at(slot).tenant != tenant || claims_.at(slot).kind == ClaimKind::kConfigured);
}

void Handover::ask_for(const controlplane::Requester& who, std::function<void(Answer)> done) {
  const std::uint32_t slot = claims_.find(who.id);
  if (slot == kNoIndex) return done(Answer::kGiven);
  if (is_taken(who.id, who.tenant)) return done(counted(Answer::kConflict));
  const std::uint32_t router = claims_.origin_of(slot);
  Frame take = take_frame(who.id, who.tenant, who.endpoint, who.timestamp_ns);
  take.mutable_take()->set_arriving(who.is_arriving);
  if (!send_(router, take)) {
    return done(counted(claims_.is_up(router) ? Answer::kSilent : Answer::kGiven));
  }
  Question& question = questions_[{who.id, who.timestamp_ns}];
  question.patience_ns = kPatienceNs + std::max(travel_ns_, router_travel_ns_[router]);
  question.tenant = who.tenant;
  question.endpoint = who.endpoint;
  question.is_arriving = who.is_arriving;
  question.done.push_back(std::move(done));
}

Handover::Answer Handover::counted(Answer answer) {
  switch (answer) {
    case Answer::kGiven:
      ++counters_.given;
      break;
    case Answer::kOutdated:
      ++counters_.outdated;
      break;
    case Answer::kConflict:
      ++counters_.refused;
      break;
    case Answer::kSilent:
      ++counters_.silent;
      break;
  }
  return answer;
}

// Returns whether the agent waited for the answer.
bool Handover::answer(const Request& request, Answer answer) {
  const auto question = questions_.extract(request);
  if (question.empty()) return false;
  for (const auto& done : question.mapped().done)
    done(counted(answer));
  return true;
}

bool Handover::is_claimed_by(std::uint32_t router, const Id& id) const {
  const std::uint32_t claim = claims_.find(id);
  return claim != kNoIndex && claims_.origin_of(claim) == router;
}

// Queries do not count. Returns 0 if the agent has not registered at this router.
std::uint64_t Handover::last_request_ns(const Id& id) const {
  const std::uint32_t slot = registry_.agents().find(id);
  const auto* lease =
      slot == kNoIndex ? nullptr : registry_.leases.find(registry_.agents().at(slot));
  return lease == nullptr ? 0 : registry_.leases.registered_ns(*lease);
}

// Whether this router has already given the agent up for this request. An agent repeats its request
// while it waits, and the other router may have accepted any of these attempts. None of them is
// valid once the agent has registered here again.
bool Handover::has_given(std::uint32_t router, const controlplane::Requester& who) const {
  const auto before = contested_.find(who.id);
  return before != contested_.end() && before->second.given_to == router &&
         before->second.first_request_ns <= who.timestamp_ns &&
         std::max(who.timestamp_ns, last_request_ns(who.id)) <= before->second.request_ns;
}

// Whether this router gives the agent up because another router has received this request.
bool Handover::gives(const controlplane::Requester& who, controlplane::Time now) {
  const std::uint32_t slot = registry_.agents().find(who.id);
  const Agent* agent = slot == kNoIndex ? nullptr : &registry_.agents().at(slot);
  if (agent != nullptr && agent->kind != AgentKind::kRegistered) return false;
  const bool is_later = registry_.leases.note_move(who, now);
  // An agent can send its standby registration after the request for its first router.
  return is_later || (agent != nullptr && agent->standby && agent->tenant == who.tenant);
}

// Answers another router, at which an agent has registered and which asks this router to give the
// agent up. The answer is yes only if the agent's request to that router is later than its last
// request to this one. A repeated question gets the same answer. The agent is removed when the
// other router claims it. A standby registration is not removed.
void Handover::receive(std::uint32_t router, const Take& take, controlplane::Time now) {
  const Id id = load<Id>(take.id().data());
  const controlplane::Requester who{.id = id,
                                    .tenant = static_cast<std::uint16_t>(take.tenant()),
                                    .endpoint = endpoint_of(take),
                                    .timestamp_ns = take.request_ns()};
  const bool given = has_given(router, who);
  const bool is_same_move = is_handing_over(id) && contested_.at(id).given_to == router;
  const bool yes = given || gives(who, now);
  Frame frame;
  frame.mutable_given()->set_id(take.id());
  frame.mutable_given()->set_yes(yes);
  frame.mutable_given()->set_request_ns(take.request_ns());
  if (const std::uint32_t slot = registry_.agents().find(id); slot != kNoIndex) {
    const Agent& agent = registry_.agents().at(slot);
    set_endpoint(*frame.mutable_given(), agent.endpoint);
    if (yes && !agent.standby) {
      Contest& contest = contested_[id];
      if (!is_same_move) {
        contest = {.given_to = router,
                   .is_arriving = take.arriving(),
                   .first_request_ns = take.request_ns(),
                   .overlap_ns = take.arriving() ? kOverlapNs : 0};
      }
      if (!given && !contest.is_arriving && moved_)
        moved_({id, agent.tenant, router, agent.endpoint, who.endpoint});
      contest.request_ns = std::max(contest.request_ns, take.request_ns());
      contest.until_ns = now.monotonic_ns + kGivenNs;
    }
  }
  send_(router, frame);
}

void Handover::receive(std::uint32_t router, const Given& given, controlplane::Time now) {
  const Id id = load<Id>(given.id().data());
  const auto question = questions_.find({id, given.request_ns()});
  if (question != questions_.end() && given.yes() && !question->second.is_arriving && moved_) {
    moved_({id, question->second.tenant, router, question->second.endpoint, endpoint_of(given)});
  }
  if (answer({id, given.request_ns()}, given.yes() ? Answer::kGiven : Answer::kOutdated)) return;
  // If both routers have the agent, the one with the later request keeps it. The agent may have
  // sent another request to this router since the question was sent.
  if (!is_claimed_by(router, id) || last_request_ns(id) != given.request_ns()) return;
  // After a yes, the other router withdraws its claim, unless the agent has since registered there
  // again. In that case, tick() asks again.
  if (given.yes() || contested_.erase(id) == 0) return;
  [[maybe_unused]] const auto removed = registry_.remove(id, now);
}

void Handover::tick(controlplane::Time now) {
  std::vector<Request> silent;
  for (auto& [request, question] : questions_) {
    if (question.until_ns == 0) question.until_ns = now.monotonic_ns + question.patience_ns;
    if (now.monotonic_ns >= question.until_ns) silent.push_back(request);
  }
  for (const Request& request : silent)
    answer(request, Answer::kSilent);
  std::vector<Id> due;
  for (auto& [id, contest] : contested_) {
    if (contest.since_ns == 0) contest.since_ns = now.monotonic_ns;
    if (now.monotonic_ns >= contest.next_ns) due.push_back(id);
  }
  for (const Id& id : due)
    if (is_settled(id, contested_.at(id), now)) contested_.erase(id);
}

std::vector<std::pair<Id, std::uint64_t>> Handover::contests() const {
  std::vector<std::pair<Id, std::uint64_t>> contests;
  for (const auto& [id, contest] : contested_) {
    if (contests.size() == kMostShown) break;
    if (contest.since_ns != 0 && contest.given_to == kNoIndex) {
      contests.emplace_back(id, contest.since_ns);
    }
  }
  return contests;
}

// Whether this claim of another router has precedence over this router's own claim. Both routers
// must reach the same result, so both count as up, whatever they know of each other.
bool Handover::goes_first(std::uint32_t claim, const Agent& agent) const {
  const Candidate other{claims_.at(claim), claims_.router(claims_.origin_of(claim))};
  return leader_of(std::array{Candidate{own_claim(agent), self_}, other}) == 1;
}

bool Handover::is_handing_over(const Id& id) const {
  const auto contest = contested_.find(id);
  return contest != contested_.end() && contest->second.given_to != kNoIndex &&
         contest->second.request_ns == last_request_ns(id);
}

// An agent leaves in two steps. First, all routers must learn of its new registration. Then the
// messages for its capabilities must stop arriving here, because they cannot be passed on. Halfway
// through each step, the other routers must respond, which shows that they are not lagging behind.
bool Handover::has_overlap_ended(const Id& id, Contest& contest, std::uint64_t now_ns) {
  const auto begin_step = [&] {
    contest.remove_ns = now_ns + travel_ns_ + contest.overlap_ns;
    contest.barrier_ns = contest.overlap_ns == 0 ? 0 : now_ns + (kOverlapNs / 2);
  };
  if (contest.remove_ns == 0) {
    contest.barrier_limit_ns = now_ns + kBarrierNs;
    begin_step();
  }
  if (contest.barrier_ns != 0 && now_ns >= contest.barrier_ns) {
    contest.remove_ns = std::max(contest.remove_ns, now_ns + ((travel_ns_ + kOverlapNs) / 2));
    if (barrier_(contest.barrier_ns) || now_ns >= contest.barrier_limit_ns) contest.barrier_ns = 0;
  }
  if (now_ns >= contest.remove_ns && contest.overlap_ns != 0) {
    begin_step();
    contest.overlap_ns = 0;
    if (departing_) departing_(id, std::max(contest.remove_ns, contest.barrier_limit_ns));
  }
  contest.next_ns = contest.barrier_ns != 0 ? contest.barrier_ns : contest.remove_ns;
  return now_ns >= contest.remove_ns;
}

bool Handover::is_settled(const Id& id, Contest& contest, controlplane::Time now) {
  const std::uint32_t slot = registry_.agents().find(id);
  if (slot == kNoIndex) return true;
  const Agent& agent = registry_.agents().at(slot);
  if (agent.kind != AgentKind::kRegistered || agent.standby) return true;
  const std::uint64_t request_ns = last_request_ns(id);
  const std::uint32_t claim = claims_.find(id);
  if (claim != kNoIndex && (claims_.at(claim).tenant != agent.tenant ||
                            claims_.at(claim).kind == ClaimKind::kConfigured)) {
    if (!goes_first(claim, agent)) return true;  // the other router removes its agent
    ++counters_.displaced;
    if (displaced_) displaced_(agent, claim);
    [[maybe_unused]] const auto removed = registry_.remove(id, now);
    return true;
  }
  if (claim == kNoIndex || claims_.at(claim).kind != ClaimKind::kRegistered) {
    contest.next_ns = contest.until_ns;
    return now.monotonic_ns >= contest.until_ns;
  }
  contest.next_ns = now.monotonic_ns + kAskAgainNs;
  const std::uint32_t router = claims_.origin_of(claim);
  if (router == contest.given_to && request_ns == contest.request_ns) {
    if (!has_overlap_ended(id, contest, now.monotonic_ns)) return false;
    [[maybe_unused]] const auto removed = registry_.remove(id, now);
    contest.next_ns = now.monotonic_ns + kAskAgainNs;
    return false;  // the other router may repeat its question before it hears of this
  }
  const Frame take = take_frame(id, agent.tenant, agent.endpoint, request_ns);
  if (send_(router, take) || claims_.is_up(router)) return false;
  postponed_.emplace(router, id);
  return true;
}

void Handover::resume(std::uint32_t router) {
  const auto first = postponed_.lower_bound({router, Id{}});
  auto last = first;
  for (; last != postponed_.end() && last->first == router; ++last)
    contested(last->second);
  postponed_.erase(first, last);
}

}  // namespace sluice::replication
