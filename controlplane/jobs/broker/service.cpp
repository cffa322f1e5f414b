#include "controlplane/jobs/broker/service.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include "config/jobs.hpp"
#include "sdk/core/engine/common/call_context.hpp"
#include "sdk/core/engine/server/access.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/agent/users.hpp"

namespace sluice::jobs {
namespace {

bool is_operator(const LaneKey& caller) noexcept {
  return caller.service == kOperatorService;
}

// A job pass has no limits on its calls, so this check is the only one.
bool may_address(const agent::PassClaims& claims, std::string_view to) {
  return !agent::limits_calls(claims) ||
         (to.starts_with('@') && check_capability_name(to.substr(1)) &&
          agent::may_call(claims, to.substr(1)));
}

// Returns the claims that a job pass keeps.
std::string stored_claims(agent::PassClaims claims) {
  claims.offer.clear();
  claims.call.clear();
  claims.tools.clear();
  claims.want.reset();
  return agent::write_claims(claims);
}

const char* denial_of(const agentlib::PeerIdentity* caller) {
  if (caller == nullptr)
    return "jobs need an encrypted call; use a pass instead of a token, and no payload-keys";
  if (caller->claims().users) return "signed-in users cannot use jobs";
  if (is_reserved(caller->claims().service) && !config::is_internal_pass(caller->claims().offer))
    return "the services below sluice/jobs are reserved";
  if (caller->claims().has_unknown)
    return "the pass has a claim that this release of sluice-jobs does not know";
  return nullptr;
}

}  // namespace

JobService::JobService(Ledger& ledger, Scheduler& scheduler, const StatusWriter& status,
                       Listing& listing, Pauses& pauses)
    : ledger_(ledger), scheduler_(scheduler), status_(status), listing_(listing), pauses_(pauses) {
  ledger.observe_ends([this](const Id& id) {
    for (auto next = waiters_.lower_bound({id, 0}); next != waiters_.end() && next->first == id;)
      end_wait((next++)->second);
  });
}

void JobService::handle(agentlib::MessagePtr message, OnReply on_reply) {
  auto request = parse_request({static_cast<const char*>(message->data), message->size});
  if ((message->flags & SLUICE_PART) != 0)
    request = std::unexpected(Rejection{Code::kInvalid, "a job cannot be streamed in chunks"});
  if (message->job)
    request = std::unexpected(Rejection{Code::kInvalid, "a job cannot go to sluice/jobs itself"});
  if (!request) return on_reply(std::unexpected(request.error()));
  LaneKey lane;
  if (message->caller)
    lane = {message->caller->claims().tenant, message->caller->claims().service, request->to};
  if (Exchange* exchange = admit({.message = std::move(message),
                                  .request = std::move(*request),
                                  .on_reply = std::move(on_reply),
                                  .lane = std::move(lane)}))
    begin(*exchange);
}

void JobService::view(std::uint16_t tenant, JobRequest request, VisibleTexts visible,
                      OnReply on_reply) {
  constexpr std::int64_t kMaxViewed = 20;  // The reply must fit into one packet of the link.
  const bool is_list = request.operation == JobRequest::kList;
  if (!is_list && request.operation != JobRequest::kStatus)
    return on_reply(
        std::unexpected(Rejection{Code::kInvalid, "only 'status' and 'list' are read-only"}));
  request.limit = std::min(request.limit, kMaxViewed);
  LaneKey lane{tenant, std::string(kOperatorService), request.to};
  if (const Exchange* exchange = admit({.request = std::move(request),
                                        .on_reply = std::move(on_reply),
                                        .lane = std::move(lane),
                                        .view = visible}))
    is_list ? list(*exchange) : look_up(*exchange, &JobService::show);
}

JobService::Exchange* JobService::admit(Exchange exchange) {
  constexpr std::size_t kMaxTenantBytes = 64 << 20;
  std::size_t& held_bytes = held_bytes_[exchange.lane.tenant];
  if (held_bytes > kMaxTenantBytes || !ledger_.database_queue().accepts_requests()) {
    exchange.on_reply(
        std::unexpected(Rejection{Code::kResend, "the database of jobs is overloaded"}));
    return nullptr;
  }
  held_bytes += exchange.bytes();
  exchange.number = ++last_number_;
  return &exchanges_.emplace(last_number_, std::move(exchange)).first->second;
}

void JobService::begin(Exchange& exchange) {
  JobRequest& request = exchange.request;
  if (request.is_from_worker()) {
    OpenJob* job = scheduler_.find_running(request.id, request.token, *exchange.message);
    if (job == nullptr)
      return reject(exchange, Code::kConflict,
                    "this attempt of the job has ended, or belongs to another worker");
    if (request.operation == JobRequest::kLoad)
      return look_up(exchange, &JobService::load_checkpoint, Kind::kCheckpoint);
    const auto confirm = [this, number = exchange.number] { reply(number, "\n"); };
    if (request.operation == JobRequest::kRetryDelay)
      return scheduler_.set_retry_delay(*job, request.delay_ms, confirm);
    return scheduler_.save(*job, request.bytes, request.number, confirm);
  }
  if (const char* denial = denial_of(exchange.message->caller.get()))
    return reject(exchange, Code::kDenied, denial);
  switch (request.operation) {
    case JobRequest::kSubmit:
      if (is_reserved(exchange.lane.service))
        return reject(
            exchange, Code::kDenied,
            "a job runs with the rights of a service, so submit it with that service's pass");
      request.id = ledger_.vault().job_id(exchange.lane, request.key);
      request.terms.set_metadata(agentlib::metadata_of(*exchange.message).text());
      if (const agentlib::User* user = agentlib::user_of(*exchange.message))
        request.terms.set_user(user->text());
      if (authorize(exchange, exchange.lane) && authorize_user(exchange, request.terms))
        look_up(exchange, &JobService::submit);
      return;
    case JobRequest::kResult:
      return await_end(exchange);
    case JobRequest::kCancel:
      return look_up(exchange, &JobService::cancel);
    case JobRequest::kRetry:
      return look_up(exchange, &JobService::retry);
    case JobRequest::kDelete:
      return look_up(exchange, &JobService::erase);
    case JobRequest::kList:
      return list(exchange);
    case JobRequest::kPayload:
      return look_up(exchange, &JobService::read_payload, Kind::kPayload);
    case JobRequest::kPause:
    case JobRequest::kResume:
      return pause_or_resume(exchange);
    default:
      return look_up(exchange, &JobService::show);
  }
}

void JobService::reply(std::uint64_t number, const Reply& answer) {
  const auto entry = exchanges_.extract(number);
  if (entry.empty()) return;
  const Exchange& exchange = entry.mapped();
  held_bytes_[exchange.lane.tenant] -= exchange.bytes();
  exchange.on_reply(answer);
}

void JobService::reject(const Exchange& exchange, Code code, std::string text) {
  reply(exchange.number, std::unexpected(Rejection{code, std::move(text)}));
}

void JobService::reject_all(const Rejection& rejection) {
  waiters_.clear();
  timeouts_.clear();
  waiting_calls_.clear();
  waiters_of_.clear();
  while (!exchanges_.empty())
    reply(exchanges_.begin()->first, std::unexpected(rejection));
}

// A discarded checkpoint is never committed, so nothing else would end its exchange.
void JobService::reject_saves(const Id& id) {
  for (auto next = exchanges_.begin(); next != exchanges_.end();) {
    const Exchange& exchange = (next++)->second;
    if (exchange.request.operation == JobRequest::kSave && exchange.request.id == id)
      reject(exchange, Code::kConflict, "this attempt of the job has ended");
  }
}

void JobService::look_up(const Exchange& exchange, Step step, std::optional<Kind> data) {
  ledger_.database_queue().find(
      {exchange.request.id, data},
      [this, step, number = exchange.number](JobRow* row) {
        if (const auto open = exchanges_.find(number); open != exchanges_.end())
          (this->*step)(open->second, row);
      },
      [this, step, number = exchange.number](const LaneKey* lane) {
        const auto open = exchanges_.find(number);
        if (open == exchanges_.end()) return;
        const JobRequest& request = open->second.request;
        if (lane == nullptr ||
            (request.operation != JobRequest::kCancel && request.operation != JobRequest::kDelete))
          return reject(
              open->second, Code::kStoreFailing,
              "the database of jobs is unavailable for this job; 'sluice status' shows the cause");
        if (!authorize(open->second, *lane)) return;
        ledger_.database_queue().discard(request.id, true);
        reject_saves(request.id);
        look_up(open->second, step);
      });
}

void JobService::reject_unknown(const Exchange& exchange) {
  const LaneKey& caller = exchange.lane;
  reject(exchange, Code::kNotFound,
         fmt::format("{} has no job {}", is_operator(caller) ? "the tenant" : caller.service,
                     to_string(exchange.request.id)));
}

// Unless the caller has the rights to the job, this ends the exchange and returns false.
bool JobService::authorize(const Exchange& exchange, const LaneKey& job) {
  const LaneKey& caller = exchange.lane;
  if (job.tenant != caller.tenant || (job.service != caller.service && !is_operator(caller))) {
    reject_unknown(exchange);
    return false;
  }
  if (is_operator(caller) || may_address(exchange.message->caller->claims(), job.destination))
    return true;
  reject(exchange, Code::kDenied, fmt::format("this pass may not call {}", job.destination));
  return false;
}

bool JobService::authorize_user(const Exchange& exchange, const Terms& terms) {
  if (terms.user().empty() || is_operator(exchange.lane) ||
      agent::may_act_for(exchange.message->caller->claims(), terms.user()))
    return true;
  reject(exchange, Code::kDenied,
         "this pass may not act for the job's user; see --act-for in 'sluice pass create --help'");
  return false;
}

DatabaseQueue::OnCommit JobService::schedule_on_commit(const Exchange& exchange, const JobRow& row,
                                                       const Terms& terms) {
  return [this, number = exchange.number, row, terms] {
    const auto open = exchanges_.find(number);
    const bool has_payload =
        open != exchanges_.end() && open->second.request.operation == JobRequest::kSubmit;
    scheduler_.add(row.lane, row.header, terms,
                   has_payload ? std::optional(open->second.request.bytes) : std::nullopt);
    reply(number, confirmation_of(row, terms));
  };
}

std::string JobService::confirmation_of(const JobRow& row, const Terms& terms) {
  StatusLine line = status_.brief(row, terms);
  if (const OpenJob* job = scheduler_.find(row.header.id);
      job != nullptr && job->ends_ms < terms.ends_ms()) {
    line.add("warning",
             fmt::format("the pass expires at {}, before the job's lifetime, and the job fails "
                         "then if it has not finished; renew the pass, or set a shorter lifetime",
                         agent::pass_date_text(job->pass->second.expires_s)));
  } else if (row.header.state >= State::kFailed) {
    line.add("warning", fmt::format("this key belongs to the {} job {}, so nothing will run; retry "
                                    "that job, or use another key",
                                    kStateNames[std::to_underlying(row.header.state)],
                                    to_string(row.header.id)));
  }
  return line.finish();
}

void JobService::submit(Exchange& exchange, JobRow* row) {
  JobRequest& request = exchange.request;
  Terms& terms = request.terms;
  const Sha256Digest hash = Sha256State().add(request.bytes).finish();
  terms.set_payload_hash(hash.data(), hash.size());
  if (row != nullptr) {
    const auto stored = ledger_.terms_of(*row);
    if (row->lane != exchange.lane || (stored && stored->payload_hash() != terms.payload_hash()))
      return reject(exchange, Code::kKeyReused,
                    "the key belongs to a job with another destination or payload");
    if (stored && stored->user() != terms.user())
      return reject(exchange, Code::kKeyReused, "the key belongs to a job for another user");
    return reply(exchange.number, confirmation_of(*row, stored.value_or(Terms())));
  }
  const agent::PassClaims& claims = exchange.message->caller->claims();
  Header job = ledger_.new_job(request.id);
  job.due_ms = ledger_.clock().now_ms() + request.delay_ms;
  job.data_bytes = static_cast<std::uint32_t>(request.bytes.size());
  if (job.due_ms >= ledger_.clock().from_unix_s(claims.expires_s))
    return reject(
        exchange, Code::kInvalid,
        "the pass expires before the delay ends, at " + agent::pass_date_text(claims.expires_s));
  terms.set_claims(stored_claims(claims));
  terms.set_key(request.key);
  terms.set_submitted_ms(ledger_.clock().now_ms());
  terms.set_payload_bytes(job.data_bytes);
  terms.set_ends_ms(job.due_ms + terms.lifetime_ms());
  if (const auto& trace = exchange.message->trace) {
    terms.set_traceparent(traceparent_chars(*trace).data());
    terms.set_tracestate(trace->state.c_str());
  }
  const Ledger::Content content{.terms = &terms, .kind = Kind::kPayload, .data = request.bytes};
  job = Ledger::measured(exchange.lane, job, content);
  if (std::string limit = ledger_.usage().exceeded(exchange.lane, job.bytes()); !limit.empty())
    return reject(exchange, Code::kLimit, std::move(limit));
  ledger_.insert(exchange.lane, job, content,
                 schedule_on_commit(exchange, {job, exchange.lane, {}}, terms));
}

void JobService::show(Exchange& exchange, JobRow* row) {
  if (row == nullptr) return reject_unknown(exchange);
  if (!authorize(exchange, row->lane)) return;
  const Terms terms = ledger_.terms_of(*row).value_or(Terms());
  if (exchange.request.operation == JobRequest::kResult && row->header.state == State::kDone) {
    if (const auto result = ledger_.result_of(*row)) {
      StatusLine line = status_.brief(*row, terms);
      line.add("type", result->type()).add("from", result->from());
      if (!result->chunks().empty()) line.add("chunks", result->chunks());
      return reply(exchange.number, line.finish(result->data()));
    }
    ledger_.fail(row->lane, row->header, damage_failure());
    return look_up(exchange, &JobService::show, Kind::kResult);
  }
  if (exchange.request.operation == JobRequest::kRetry)
    return reply(exchange.number, confirmation_of(*row, terms));
  if (exchange.request.operation != JobRequest::kStatus)
    return reply(exchange.number, status_.brief(*row, terms).finish());
  StatusLine line = status_.detailed(*row, terms, exchange.view);
  if (!terms.metadata().empty()) line.add("metadata", terms.metadata());
  reply(exchange.number, line.finish(status_.history(*row, terms, exchange.view)));
}

void JobService::await_end(Exchange& exchange) {
  constexpr std::size_t kMaxWaiters = 1000;
  const OpenJob* job =
      exchange.request.wait_ms != 0 ? scheduler_.find(exchange.request.id) : nullptr;
  if (job == nullptr) return look_up(exchange, &JobService::show, Kind::kResult);
  if (!authorize(exchange, job->lane->key)) return;
  if (waiters_of_[exchange.lane] >= kMaxWaiters)
    return reject(exchange, Code::kLimit, "a service can wait for at most 1000 results at a time");
  ++waiters_of_[exchange.lane];
  exchange.until_ms = ledger_.clock().now_ms() + exchange.request.wait_ms;
  waiters_.emplace(exchange.request.id, exchange.number);
  timeouts_.emplace(exchange.until_ms, exchange.number);
  waiting_calls_[{exchange.lane.tenant, exchange.message->id}] = exchange.number;
}

void JobService::abandon(std::uint16_t tenant, std::uint64_t request) {
  if (const auto call = waiting_calls_.find({tenant, request}); call != waiting_calls_.end())
    end_wait(call->second);
}

void JobService::end_wait(std::uint64_t number) {
  const Exchange& exchange = exchanges_.at(number);
  waiters_.erase({exchange.request.id, number});
  timeouts_.erase({exchange.until_ms, number});
  waiting_calls_.erase({exchange.lane.tenant, exchange.message->id});
  if (--waiters_of_[exchange.lane] == 0) waiters_of_.erase(exchange.lane);
  look_up(exchange, &JobService::show, Kind::kResult);
}

void JobService::advance() {
  while (!timeouts_.empty() && timeouts_.begin()->first <= ledger_.clock().now_ms())
    end_wait(timeouts_.begin()->second);
  for (const auto& [number, until_ms] : std::exchange(unconfirmed_pauses_, {}))
    confirm_pause(number, until_ms);
}

std::int64_t JobService::next_ms() const noexcept {
  return std::min(timeouts_.empty() ? kNeverMs : timeouts_.begin()->first,
                  unconfirmed_pauses_.empty() ? kNeverMs : unconfirmed_pauses_.front().second);
}

void JobService::cancel(Exchange& exchange, JobRow* row) {
  OpenJob* job = scheduler_.find(exchange.request.id);
  if (job == nullptr) return show(exchange, row);
  if (!authorize(exchange, job->lane->key)) return;
  scheduler_.fail(*job, {.reason = SLUICE_CANCELLED, .text = "the job was cancelled"});
  look_up(exchange, &JobService::show);
}

// An open job takes its submitter's current pass, unless that would end the job sooner.
void JobService::renew(const Exchange& exchange, OpenJob& job, const JobRow& row) {
  if (!authorize(exchange, row.lane)) return;
  const agent::PassClaims& claims = exchange.message->caller->claims();
  const PassUse& old = job.pass->second;
  const bool lasts = claims.expires_s >= old.expires_s ||
                     ledger_.clock().from_unix_s(claims.expires_s) >= job.ends_ms;
  auto terms = ledger_.terms_of(row);
  if (terms && !authorize_user(exchange, *terms)) return;
  if (terms && lasts && !is_operator(exchange.lane) && old.denial.empty()) {
    terms->set_claims(stored_claims(claims));
    if (terms->claims() != job.pass->first) scheduler_.renew(job, *terms);
  }
  look_up(exchange, &JobService::show);
}

void JobService::retry(Exchange& exchange, JobRow* row) {
  if (OpenJob* job = scheduler_.find(exchange.request.id); job != nullptr && row != nullptr)
    return renew(exchange, *job, *row);
  if (row == nullptr || row->header.state < State::kFailed) return show(exchange, row);
  if (!authorize(exchange, row->lane)) return;
  auto terms = ledger_.terms_of(*row);
  if (!terms) return reject(exchange, Code::kConflict, damage_failure().text);
  if (!authorize_user(exchange, *terms)) return;
  if (std::string limit = ledger_.usage().exceeded(row->lane, std::nullopt); !limit.empty())
    return reject(exchange, Code::kLimit, std::move(limit));
  Header next = row->header;
  next.state = State::kWaiting;
  next.attempts = 0;
  next.losses = 0;
  const bool waits =
      ledger_.keeps_due_time(*row, *terms) ||
      (exchange.request.keeps_delay && Ledger::has_chosen_due_time(row->header, *terms));
  next.due_ms = std::max(ledger_.clock().now_ms(), waits ? next.due_ms : 0);
  next.delete_ms = 0;
  terms->set_ends_ms(next.due_ms + terms->lifetime_ms());
  if (!is_operator(exchange.lane))
    terms->set_claims(stored_claims(exchange.message->caller->claims()));
  next = Ledger::measured(row->lane, next, {.terms = &*terms});
  ledger_.update(row->lane, row->header, next, {.terms = &*terms},
                 schedule_on_commit(exchange, {next, row->lane, row->parts}, *terms));
}

void JobService::erase(Exchange& exchange, JobRow* row) {
  if (row == nullptr) return reject_unknown(exchange);
  if (authorize(exchange, row->lane))
    scheduler_.erase(*row, [this, number = exchange.number] { reply(number, "\n"); });
}

void JobService::load_checkpoint(Exchange& exchange, JobRow* row) {
  if (row != nullptr) {
    if (const auto checkpoint = ledger_.data_of(*row))
      return reply(exchange.number, LineWriter().add("found", "1").finish(*checkpoint));
    if (row->header.checkpoint_bytes == 0) return reply(exchange.number, "found=0\n");
  }
  if (OpenJob* job = scheduler_.find(exchange.request.id)) scheduler_.fail(*job, damage_failure());
  reject(exchange, Code::kConflict, "the job's checkpoint is damaged or has been deleted");
}

void JobService::read_payload(Exchange& exchange, JobRow* row) {
  if (is_operator(exchange.lane))
    return reject(exchange, Code::kDenied, "only the submitting service can read a job's payload");
  if (row == nullptr) return reject_unknown(exchange);
  if (!authorize(exchange, row->lane)) return;
  if (row->header.state == State::kDone)
    return reject(exchange, Code::kConflict,
                  "the job is done, and its result has replaced its payload");
  const auto terms = ledger_.terms_of(*row);
  const auto payload = ledger_.data_of(*row);
  if (!terms || !payload) return reject(exchange, Code::kConflict, damage_failure().text);
  reply(exchange.number, status_.brief(*row, *terms).add("type", terms->type()).finish(*payload));
}

void JobService::list(const Exchange& exchange) {
  if (listing_.is_failing(exchange.lane.tenant))
    return reject(exchange, Code::kStoreFailing,
                  "the database cannot list the jobs; 'sluice status' shows the cause");
  const JobRequest& request = exchange.request;
  const bool sees_all = is_operator(exchange.lane);
  const auto caller = sees_all ? nullptr : exchange.message->caller;
  LaneKey lane = exchange.lane;
  if (sees_all) lane.service.clear();
  const auto cursor = listing_.read_cursor(lane, request.after);
  if (!cursor)
    return reject(exchange, Code::kInvalid, "'after' must be the 'next' of an earlier page");
  Listing::Request page{.scan = {cursor->after, request.limit, lane, request.state},
                        .old_jobs_after = cursor->old_jobs_after,
                        .checks_passes = request.checks_passes,
                        .view = exchange.view,
                        .head = sees_all ? pauses_line(exchange.lane.tenant) : LineWriter(),
                        .is_visible =
                            [sees_all, caller](const LaneKey& job) {
                              return sees_all || may_address(caller->claims(), job.destination);
                            },
                        .on_reply = [this, number = exchange.number](
                                        const std::string& lines) { reply(number, lines); }};
  if (!listing_.start(std::move(page)))
    reject(exchange, Code::kResend, "too many lists of jobs are being read");
}

LineWriter JobService::pauses_line(std::uint16_t tenant) const {
  LineWriter line;
  if (const auto paused = pauses_.of(tenant); !paused.empty())
    line.add("paused", fmt::to_string(fmt::join(paused, "\n")));
  return line;
}

void JobService::pause_or_resume(const Exchange& exchange) {
  if (!is_operator(exchange.lane))
    return reject(exchange, Code::kDenied, "only the operator can pause and resume jobs");
  const std::uint16_t tenant = exchange.lane.tenant;
  Pauses::Destinations paused = pauses_.of(tenant);
  const bool was_paused = paused.erase(exchange.request.to) != 0;
  const bool is_pause = exchange.request.operation == JobRequest::kPause;
  if (is_pause) paused.insert(exchange.request.to);
  if (paused.size() > Pauses::kMaxPerTenant)
    return reject(exchange, Code::kLimit, "a tenant can have at most 100 paused destinations");
  const auto on_commit = [this, tenant, is_pause, was_paused, number = exchange.number] {
    constexpr std::int64_t kReplicaSearchMs = 1000;
    if (is_pause) return confirm_pause(number, ledger_.clock().now_ms() + kReplicaSearchMs);
    auto line = pauses_line(tenant);
    if (!was_paused) line.add("warning", "there is no pause with exactly this destination");
    reply(number, line.finish());
  };
  pauses_.replace(tenant, std::move(paused), on_commit);
}

void JobService::confirm_pause(std::uint64_t number, std::int64_t until_ms) {
  const auto open = exchanges_.find(number);
  if (open == exchanges_.end()) return;
  const LaneKey& lane = open->second.lane;
  const bool is_used = pauses_.covers_jobs(lane) || scheduler_.has_replica(lane);
  if (!is_used && ledger_.clock().now_ms() < until_ms)
    return void(unconfirmed_pauses_.emplace_back(number, until_ms));
  auto line = pauses_line(lane.tenant);
  if (!is_used)
    line.add("warning", "no replica and no open or failed job was found for " + lane.destination +
                            "; if that name is wrong, resume it and pause the right one");
  reply(number, line.finish());
}

}  // namespace sluice::jobs
