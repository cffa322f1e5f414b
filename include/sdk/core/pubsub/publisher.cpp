#include "sdk/core/pubsub/publisher.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/record.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kLookupReviewNs = 100 * kNsPerMs;
constexpr std::uint64_t kStallNs = 5 * kNsPerSecond;

std::size_t memory_of(const OutgoingRecord& record) noexcept {
  std::size_t bytes = sizeof record + record.payload.size();
  for (const std::string& text : record.selectors)
    bytes += sizeof(std::string) + text.size();
  return bytes + (record.audience ? record.audience->subscribers.size() * sizeof(Delivery) : 0);
}

auto first_after(std::deque<RecordPtr>& records, std::uint64_t number) {
  return std::ranges::upper_bound(records, number, {}, &OutgoingRecord::number);
}

}  // namespace

Result<std::vector<std::string>> selectors_of_record(std::string_view json) {
  auto record = Record::from_json(json);
  if (!record) return fail(ErrorCode::kInvalidArgument, "the record: " + record.error().message());
  if (record->size() <= Record::kMaxValues) return std::move(*record).texts();
  if (const auto ids = record->selectors(); !ids) return std::unexpected(ids.error());
  std::vector<std::string> texts = std::move(*record).texts();
  std::ranges::sort(texts);
  return std::vector(texts.begin(), std::ranges::unique(texts).begin());
}

Publisher::Publisher(Engine& engine, Session& session)
    : engine_(engine),
      session_(session),
      cache_(session.selectors(), engine.options().max_memory / 32) {}

std::shared_ptr<Publication> Publisher::publish(std::vector<std::string> selectors,
                                                RecordOptions options, std::uint64_t now_ns) {
  make_room(options.payload.size(), now_ns);  // The waiting callers bound the rest.
  auto record = std::make_shared<OutgoingRecord>(std::move(options));
  auto publication = record->publication = std::make_shared<Publication>();
  add(std::move(record), std::move(selectors), now_ns);
  return publication;
}

void Publisher::enqueue(std::vector<std::string> selectors, Payload payload,
                        const std::optional<TraceContext>& trace, std::uint64_t now_ns) {
  if (!make_room(payload.size(), now_ns)) return distributor_.count_dropped();
  auto record = std::make_shared<OutgoingRecord>(
      RecordOptions{.payload = std::move(payload), .trace = trace});
  record->is_queued = true;
  record->publication = periods_.back();
  add(std::move(record), std::move(selectors), now_ns);
}

// Records that wait for a silent control plane go first, because they may have no subscriber at
// all.
bool Publisher::make_room(std::size_t bytes, std::uint64_t now_ns) {
  while (record_bytes_ != 0 && record_bytes_ + bytes > engine_.options().max_memory / 4) {
    const auto oldest = std::ranges::find_if(unresolved_, &OutgoingRecord::is_queued);
    if (oldest != unresolved_.end() && (*oldest)->number <= parked_) {
      reject(**oldest, Selectors::timeout());
      unresolved_.erase(oldest);
    } else if (!distributor_.shed(now_ns)) {
      return false;
    }
  }
  return true;
}

void Publisher::add(RecordPtr record, std::vector<std::string> selectors, std::uint64_t now_ns) {
  if (selectors.empty()) return;
  record->number = ++records_;
  record->published_ns = now_ns;
  ++record->publication->open;
  if (const Error* denial = session_.denial()) return reject(*record, *denial);
  record->selectors = std::move(selectors);
  if (AudiencePtr audience =
          unresolved_.empty() ? cache_.find(record->selectors, now_ns, true) : nullptr)
    return resolve(record, std::move(audience), now_ns);
  record->memory = Counted(record_bytes_, memory_of(*record));
  plan_review(*record, now_ns);
  unresolved_.push_back(std::move(record));
}

void Publisher::plan_review(const OutgoingRecord& record, std::uint64_t now_ns) noexcept {
  earliest_deadline_ns_ = std::min(earliest_deadline_ns_, record.deadline_ns);
  review_ns_ = std::min({review_ns_, record.deadline_ns, now_ns + kLookupReviewNs});
}

void Publisher::resolve(const RecordPtr& record, AudiencePtr audience, std::uint64_t now_ns) {
  if (!record->is_queued) {
    record->publication->silent_routers = audience->silent_routers;
  } else if (!audience->silent_routers.empty()) {
    engine_.tally().lose(Counter::kPublishedPartly);
  }
  if (audience->subscribers.empty() || audience->subscribers.back().group == 0)
    record->selectors = std::vector<std::string>();
  record->audience = std::move(audience);
  record->memory = Counted(record_bytes_, memory_of(*record));
  if (!record->publication->is_cancelled)
    distributor_.add(record, session_.selectors().recalls(), now_ns);
  has_finished_ |= --record->publication->open == 0;
  cache_.trim();
}

void Publisher::reject(const OutgoingRecord& record, const Error& error) {
  if (record.is_queued) distributor_.count_dropped();
  record.publication->error = error;
  has_finished_ |= --record.publication->open == 0;
  cache_.trim();
}

void Publisher::reject_all(const Error& error) {
  for (const RecordPtr& record : std::exchange(unresolved_, {}))
    reject(*record, error);
}

bool Publisher::advance(std::uint64_t now_ns) {
  const bool has_answers = cache_.handle_answers(now_ns);
  if (const auto& error = cache_.error(); has_answers && error && !error->retryable())
    reject_all(*error);
  const bool is_due = now_ns >= review_ns_;
  if (is_due) end_overdue(now_ns);
  if (!unresolved_.empty()) look_up(has_answers || is_due, now_ns);
  cache_.ask(now_ns);
  if (cache_.silence_ns(now_ns) >= kNsPerSecond + (4 * engine_.router().farthest_ns()))
    use_known_subscribers(now_ns);
  distributor_.advance(now_ns);
  cache_.ask(now_ns);  // for records that move to another member of their group
  note_flushed();
  has_finished_ |= distributor_.pop_finished();
  return std::exchange(has_finished_, false);
}

void Publisher::look_up(bool has_answers, std::uint64_t now_ns) {
  while (has_answers && !unresolved_.empty()) {
    const RecordPtr& first = unresolved_.front();
    const std::size_t wanted = cache_.wanted();
    // The time that a record has spent in a moving backlog is not part of the stall.
    const std::uint64_t since_ns = std::max(first->published_ns, cache_.progress_ns());
    const bool is_patient = should_wait_for_lookup(now_ns - std::min(now_ns, since_ns), now_ns);
    AudiencePtr audience = cache_.find(first->selectors, first->published_ns, is_patient);
    if (!audience) {
      // If its planned lookups were not enough, the same is likely for the records behind it.
      if (cache_.wanted() != wanted) planned_ = first->number;
      break;
    }
    resolve(first, std::move(audience), now_ns);
    unresolved_.pop_front();
  }
  for (auto next = first_after(unresolved_, planned_);
       next != unresolved_.end() && cache_.has_room(); ++next) {
    cache_.find((*next)->selectors, (*next)->published_ns, true);
    planned_ = (*next)->number;
  }
}

// A record with new values loses subscribers if it is sent now, or if later records pass it. The
// queue therefore outwaits a short stall of any control plane, unless that endangers others.
bool Publisher::should_wait_for_lookup(std::uint64_t waited_ns,
                                       std::uint64_t now_ns) const noexcept {
  return waited_ns < kStallNs &&
         now_ns + kStallNs < std::min(earliest_deadline_ns_, engine_.drain_deadline_ns()) &&
         record_bytes_ < engine_.options().max_memory / 8;
}

// Records without a known subscriber keep waiting for the control plane, and the others pass them.
void Publisher::use_known_subscribers(std::uint64_t now_ns) {
  const auto send = [&](const RecordPtr& record) {
    auto audience = cache_.find_expired(record->selectors);
    if (!audience) return false;
    audience->silent_routers = {to_string(session_.identity().routers[session_.router()])};
    resolve(record, std::make_shared<const Audience>(*std::move(audience)), now_ns);
    return true;
  };
  const auto blocks = [&, is_patient = should_wait_for_lookup(cache_.silence_ns(now_ns), now_ns)](
                          const RecordPtr& record) {
    return is_patient && record->is_queued && !cache_.knows_all(record->selectors);
  };
  const auto begin = first_after(unresolved_, parked_);
  const auto end = std::find_if(begin, unresolved_.end(), blocks);
  parked_ = end == unresolved_.end() ? records_ : (*end)->number - 1;
  unresolved_.erase(std::remove_if(begin, end, send), end);
}

void Publisher::end_overdue(std::uint64_t now_ns) {
  const Error error = session_.error().value_or(cache_.error().value_or(Selectors::timeout()));
  review_ns_ = earliest_deadline_ns_ = kNever;
  std::erase_if(unresolved_, [&](const RecordPtr& record) {
    const std::uint64_t since_ns =
        std::max(record->published_ns, session_.selectors().answered_ns());
    if (now_ns >= std::min(record->deadline_ns, since_ns + Selectors::kPatienceNs)) {
      reject(*record, error);
      return true;
    }
    plan_review(*record, now_ns);
    return false;
  });
}

std::uint64_t Publisher::begin_flush() {
  if (!periods_.back()->is_done()) periods_.push_back(std::make_shared<Publication>());
  note_flushed();
  return flushed_ + periods_.size() - 1;
}

void Publisher::note_flushed() {
  for (; periods_.size() > 1 && periods_.front()->is_done(); ++flushed_)
    periods_.pop_front();
}

void Publisher::close(std::uint64_t now_ns) {
  reject_all({ErrorCode::kUnavailable, "the agent was closed"});
  distributor_.close(now_ns);
}

}  // namespace sluice::agentlib
