#include "controlplane/jobs/daemon/dispatcher.hpp"

#include <spdlog/spdlog.h>
#include <utility>
#include <vector>
#include "config/policy_key.hpp"
#include "config/process/log.hpp"
#include "sluice/base/random.hpp"

namespace sluice::jobs {
namespace {

using Stage = agentlib::CallProgress::Stage;

// An attempt's offer stands for a whole backlog, so it looks for free replicas more often. A
// returned attempt ends, because the scheduler must stop its time limit.
constexpr agentlib::RetryPolicy kAttemptRetries{
    .max_backoff_doublings = 4, .resends_returned = false, .awaits_invitation = true};

}  // namespace

ReplicaFinder* Dispatcher::replicas_of(std::uint16_t tenant) {
  const auto server = servers_.find(tenant);
  return server != servers_.end() ? server->second.replicas() : nullptr;
}

bool Dispatcher::has_replica(const LaneKey& lane) {
  ReplicaFinder* replicas = replicas_of(lane.tenant);
  return replicas != nullptr && replicas->has_replica(lane.destination, port_.now_ns());
}

void Dispatcher::take_settings(const link::Settings& settings) {
  affinities_ = {settings.affinities().begin(), settings.affinities().end()};
}

bool Dispatcher::has_affinity(const LaneKey& lane) {
  if (affinities_.empty() || !lane.destination.starts_with('@')) return false;
  const std::string_view address = std::string_view(lane.destination).substr(1);
  auto found = affinities_.find(config::policy_key(address, lane.tenant));
  if (found == affinities_.end()) found = affinities_.find(config::policy_key(address, 0));
  return found != affinities_.end() && found->second;
}

void Dispatcher::start(const LaneKey& lane, const Body& body, const JobOption& option,
                       std::int64_t timeout_ms) {
  Submitter& submitter = submitters_[body.terms.claims()];
  submitter.pending.insert(option.token.get());
  // The scheduler ends the attempt before the engine does, because it knows the cause.
  const std::uint64_t deadline_ns =
      port_.now_ns() + static_cast<std::uint64_t>(timeout_ms + 1) * kNsPerMs;
  submit(attempts_
             .emplace(option.token.get(),
                      Attempt{submitter, lane, body, option, port_.now_ns(), deadline_ns,
                              Progress(*this, submitter, lane, option.token.get())})
             .first->second);
}

void Dispatcher::submit(Attempt& attempt) {
  Submitter& submitter = attempt.submitter;
  const Terms& terms = attempt.body.terms;
  if (!submitter.agent && port_.now_ns() >= submitter.ask_ns) {
    submitter.ask_ns = port_.now_ns() + kNsPerSecond;
    control_.request_pass(attempt.lane.tenant, terms.claims());
  }
  auto options = agentlib::options_for(attempt.lane.destination);
  if (!submitter.agent || !submitter.agent->is_ready() || !options) return;
  options->payload = agentlib::Payload::borrow(std::as_bytes(std::span(attempt.body.payload)));
  options->flags = SLUICE_ANSWER_WANTED;
  options->type = static_cast<std::uint16_t>(terms.type());
  options->deadline_ns = attempt.deadline_ns;
  if (terms.attempt_timeout_ms() != 0)
    options->max_left_ms = static_cast<std::uint32_t>(terms.attempt_timeout_ms());
  options->conversation = terms.conversation() != 0
                              ? terms.conversation()
                              : load<Big64>(attempt.option.id.bytes.data()).get();
  options->priority = static_cast<std::uint8_t>(terms.priority());
  options->silence_ns = 15 * kNsPerSecond;
  options->trace = parse_traceparent(terms.traceparent(), terms.tracestate());
  // Like an inherited user, this one is omitted if an older release has issued the job pass.
  options->context = agentlib::parse_context(terms.metadata(), terms.user()).value_or(nullptr);
  options->header_option = std::as_bytes(std::span(&attempt.option, 1));
  options->retry = &kAttemptRetries;
  options->observer = &attempt.progress;
  submitter.pending.erase(attempt.option.token.get());
  attempt.call = submitter.agent->driver().submit(std::move(*options), port_.now_ns());
  submitter.tokens[attempt.call] = attempt.option.token.get();
}

void Dispatcher::Progress::on_progress(const agentlib::CallProgress& progress) {
  if (progress == latest_) return;
  latest_ = progress;
  if (progress.replica) replica_ = progress.replica;
  if (progress.stage == Stage::kAccepted || progress.is_busy) submitter_.pending.insert(token_);
}

bool Dispatcher::Progress::admits(const Id& replica) const {
  if (dispatcher_.avoided_.empty()) return true;
  const auto avoided = dispatcher_.avoided_.find({IdHash()(replica), lane_});
  return avoided == dispatcher_.avoided_.end() || dispatcher_.port_.now_ns() >= avoided->second;
}

void Dispatcher::Progress::on_chunk(std::size_t bytes) {
  if (bytes != 0 && chunks_.size() <= kMaxChunksBytes)
    chunks_.append(chunks_.empty() ? "" : ",").append(std::to_string(bytes));
}

void Dispatcher::avoid(const LaneKey& lane, Replica replica, std::int64_t ms) {
  avoided_[{replica, lane}] = port_.now_ns() + static_cast<std::uint64_t>(ms) * kNsPerMs;
}

agentlib::CallProgress Dispatcher::progress_of(std::uint64_t token) const {
  const auto attempt = attempts_.find(token);
  return attempt != attempts_.end() ? attempt->second.progress.latest() : agentlib::CallProgress();
}

// An attempt whose outcome is still queued also counts.
bool Dispatcher::has_worker(std::uint64_t token) {
  return progress_of(token).stage != Stage::kSearching;
}

Replica Dispatcher::replica_of(std::uint64_t token) {
  const auto attempt = attempts_.find(token);
  if (attempt == attempts_.end()) return kUnknownReplica;
  const std::optional<Id>& replica = attempt->second.progress.replica();
  return replica ? IdHash()(*replica) : kUnknownReplica;
}

std::string Dispatcher::worker_name(std::uint64_t token) {
  const std::optional<Id> replica = attempts_.at(token).progress.replica();
  if (!replica) return {};
  const agentlib::Engine& engine = attempts_.at(token).submitter.agent->driver().engine();
  const agentlib::PeerIdentity* worker = engine.receiver_status(*replica).identity;
  return worker != nullptr ? worker->name : to_string(*replica);
}

// A worker that moves between gateways makes its calls under a second name of the same service.
bool Dispatcher::is_from_worker(std::uint64_t token, const agentlib::Message& request) {
  const agentlib::CallProgress progress = progress_of(token);
  if (progress.stage == Stage::kSearching || !progress.replica) return false;
  const agentlib::Engine& engine = attempts_.at(token).submitter.agent->driver().engine();
  const agentlib::PeerIdentity* worker = engine.receiver_status(*progress.replica).identity;
  if (worker == nullptr) return request.sender() == *progress.replica;
  return request.caller && request.caller->tenant == worker->tenant &&
         request.caller->claims().service == worker->claims().service;
}

void Dispatcher::cancel(std::uint64_t token) {
  // Engine::cancel() calls the attempt's observer, so the node handle must keep the attempt alive.
  const auto entry = attempts_.extract(token);
  if (entry.empty()) return;
  Submitter& submitter = entry.mapped().submitter;
  submitter.used_ns = port_.now_ns();
  if (submitter.tokens.erase(entry.mapped().call) != 0)
    submitter.agent->driver().engine().cancel(entry.mapped().call, port_.now_ns());
  submitter.pending.erase(token);  // This comes last, because the observer may insert the token.
}

void Dispatcher::take_pass(const std::string& claims, const agent::Pass& pass) {
  if (const auto found = submitters_.find(claims);
      found != submitters_.end() && !found->second.agent)
    found->second.agent = std::make_unique<DaemonAgent>(
        port_, pass, std::string(kInstancePrefix) + hex_of(random_bytes<8>()));
}

void Dispatcher::advance(Scheduler& scheduler, const DatabaseQueue& database_queue) {
  std::erase_if(avoided_, [this](const auto& entry) { return entry.second <= port_.now_ns(); });
  for (auto& [tenant, server] : servers_)
    if (server.replicas() != nullptr && server.replicas()->take_replica_found()) scheduler.wake();
  for (auto& [claims, submitter] : submitters_) {
    DaemonAgent* agent = submitter.agent.get();
    if (agent != nullptr && agent->is_ready() && !agent->is_touched()) continue;
    while (agent != nullptr && database_queue.accepts_outcomes()) {
      auto event = agent->driver().engine().take_event();
      if (!event) break;
      take_event(submitter, *event, scheduler);
    }
    for (const std::uint64_t token :
         std::vector(submitter.pending.begin(), submitter.pending.end()))
      handle_pending(token, scheduler);
  }
}

void Dispatcher::handle_pending(std::uint64_t token, Scheduler& scheduler) {
  const auto found = attempts_.find(token);
  if (found == attempts_.end()) return;
  Attempt& attempt = found->second;
  if (attempt.call == 0) {
    // Jobs with other passes may be waiting behind this one.
    if (port_.now_ns() < attempt.started_ns + 5 * kNsPerSecond) return submit(attempt);
    DaemonAgent* agent = attempt.submitter.agent.get();
    const auto refusal = agent != nullptr ? agent->session().error() : std::nullopt;
    return scheduler.finished(
        token, std::unexpected(Failure{
                   .reason = SLUICE_UNREACHABLE,
                   .text = refusal ? refusal->message()
                                   : "the control plane did not register the job's agent"}));
  }
  attempt.submitter.pending.erase(token);
  if (attempt.progress.latest().stage == Stage::kAccepted) {
    // The call is not repeatable and ends if it is returned, so the engine never sends it again.
    scheduler.delivered(token);
  } else if (attempt.progress.latest().is_busy) {
    scheduler.busy(token);
  }
}

void Dispatcher::take_event(Submitter& submitter, agentlib::Event& event, Scheduler& scheduler) {
  if (event.kind == SLUICE_EVENT_MESSAGE) {
    agentlib::Engine& engine = submitter.agent->driver().engine();
    if (event.id == 0) return engine.done(*event.message, true);
    const std::string_view why = "this agent only runs jobs, and cannot receive requests";
    auto text = agentlib::Payload::borrow(std::as_bytes(std::span(why)));
    return void(engine.reply(event.id, text, SLUICE_REFUSE));
  }
  const auto call = submitter.tokens.find(event.id);
  if (call == submitter.tokens.end()) return;
  if (event.kind == SLUICE_EVENT_REPLY) {
    StoredResult result;
    result.set_from(to_string(event.message->sender()));
    result.set_type(event.message->type);
    result.set_data(event.message->data, event.message->size);
    result.set_chunks(attempts_.at(call->second).progress.chunks());
    return scheduler.finished(call->second, std::move(result));
  }
  if (event.kind != SLUICE_EVENT_FAILED) return;
  // A router can reject the agent temporarily. Only the answer to a pass request is final.
  if (event.failure.reason == SLUICE_DENIED && submitter.agent->session().denial() != nullptr)
    event.failure = {.reason = SLUICE_UNREACHABLE, .text = event.failure.text};
  const LaneKey& lane = attempts_.at(call->second).lane;
  if (ReplicaFinder* replicas = replicas_of(lane.tenant);
      replicas != nullptr && event.failure.reason == SLUICE_UNREACHABLE)
    replicas->invalidate(lane.destination);
  scheduler.finished(call->second, std::unexpected(std::move(event.failure)));
}

void Dispatcher::end_idle_agents() {
  const std::uint64_t idle_ns = (submitters_.size() > 500 ? 1 : 300) * kNsPerSecond;
  for (auto next = submitters_.begin(); next != submitters_.end();) {
    Submitter& submitter = next->second;
    const agentlib::Session* session = submitter.agent ? &submitter.agent->session() : nullptr;
    const auto refusal =
        session != nullptr && !session->is_registered() ? session->error() : std::nullopt;
    if (refusal && !std::exchange(submitter.has_warned, true))
      spdlog::warn("event=job_agent_rejected name={} reason={}", session->identity().name,
                   quoted_value(refusal->message()));
    const bool has_ended = port_.now_ns() >= submitter.used_ns + idle_ns ||
                           (session != nullptr && session->is_refused_for_good());
    next = has_ended && submitter.tokens.empty() && submitter.pending.empty()
               ? submitters_.erase(next)
               : std::next(next);
  }
}

}  // namespace sluice::jobs
