#include "sdk/core/pubsub/distributor.hpp"

#include <algorithm>
#include <tuple>

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kIdleRouteNs = 60 * kNsPerSecond;

bool is_lack_of_response(sluice_reason reason) noexcept {
  return reason == SLUICE_TIMEOUT || reason == SLUICE_UNREACHABLE ||
         reason == SLUICE_LOST_CONTACT || reason == SLUICE_BUSY;
}

Failure still_unresponsive(const Failure& trouble) {
  return {.reason = trouble.reason,
          .delivered = SLUICE_MAYBE_DELIVERED,
          .notice = trouble.notice,
          .text = "the record is being sent without waiting, because an earlier one has failed: " +
                  trouble.text};
}

Failure unsent(sluice_reason reason, const char* text) {
  return {.reason = reason, .retryable = true, .text = text};
}

// Whether the agent already has a delivery of the record.
bool is_recipient(const OutgoingRecord& record, const Id& agent) {
  const auto key = [](const Subscriber& one) { return std::pair(one.group, one.agent); };
  return std::ranges::find(record.members, agent) != record.members.end() ||
         std::ranges::binary_search(record.audience->subscribers,
                                    std::pair(std::uint64_t{0}, agent), {}, key);
}

}  // namespace

Distributor::Route& Distributor::route_to(const Id& subscriber) {
  const auto [at, is_new] = routes_.try_emplace(subscriber, subscriber);
  if (is_new) {
    // Short-lived publishers must not all begin with the same member of a group.
    at->second.turn = siphash24(engine_.options().secret, subscriber.bytes) >> 32;
    review_ns_ = std::min(review_ns_, now_ns_ + kIdleRouteNs);
  }
  return at->second;
}

// Also notices the recovery of a subscriber.
bool Distributor::is_unresponsive(Route& route) {
  if (!route.trouble) return false;
  const ReceiverStatus status = engine_.receiver_status(route.subscriber());
  if (status.has_answered && status.heard_ns > route.trouble_ns &&
      (route.trouble->reason != SLUICE_BUSY || status.queue.room.value_or(2) > 1)) {
    route.trouble.reset();
  }
  return route.trouble.has_value();
}

std::size_t Distributor::stated_backlog(const Route& route) const {
  return engine_.receiver_status(route.subscriber()).queue.backlog;
}

// A member that gets no records needs probes to show its recovery. A probe must not precede a
// record: if the member has restarted, the answer would leave that record's delivery in doubt.
void Distributor::probe_if_avoided(Route& route) {
  if (route.backlog() != 0 || now_ns_ < route.probed_ns + (20 * kNsPerMs) ||
      (!route.trouble && stated_backlog(route) == 0))
    return;
  route.probed_ns = now_ns_;
  engine_.probe(route.subscriber(), now_ns_);
}

// Members take turns, unless they have a backlog. A retry needs a responsive one that was not
// tried.
const Subscriber* Distributor::choose(const OutgoingRecord& record, std::uint64_t group,
                                      bool is_retry) {
  const Subscriber* best = nullptr;
  std::tuple<bool, bool, std::size_t, std::uint64_t> best_rank;
  for (const Subscriber& member :
       std::ranges::equal_range(record.audience->subscribers, group, {}, &Subscriber::group)) {
    Route& route = route_to(member.agent);
    const std::tuple rank(member.is_unreachable, is_unresponsive(route),
                          route.backlog() + stated_backlog(route), route.turn);
    if (is_retry && (member.is_unreachable || route.trouble || is_recipient(record, member.agent)))
      continue;
    if (best != nullptr && rank >= best_rank) {
      probe_if_avoided(route);
      continue;
    }
    if (best != nullptr) probe_if_avoided(route_to(best->agent));
    best = &member;
    best_rank = rank;
  }
  if (best != nullptr) route_to(best->agent).turn = ++turns_;
  return best;
}

void Distributor::add(const RecordPtr& record, std::uint64_t recalls, std::uint64_t now_ns) {
  now_ns_ = now_ns;
  recalls_ = recalls;
  review_ns_ = std::min(review_ns_, record->deadline_ns);
  std::uint64_t last_group = 0;
  for (const Subscriber& subscriber : record->audience->subscribers) {
    if (subscriber.group == 0) begin(record, subscriber);
    if (std::exchange(last_group, subscriber.group) == subscriber.group) continue;
    const Subscriber& member = *choose(*record, subscriber.group, false);
    if (is_recipient(*record, member.agent)) continue;
    record->members.push_back(member.agent);
    begin(record, member);
  }
}

void Distributor::begin(const RecordPtr& record, const Subscriber& to) {
  ++record->publication->open;
  ++awaited_;
  Delivery delivery{record, to.group};
  if (to.is_unreachable) return drop(delivery, to.agent, unreachable_subscriber());
  Route& route = route_to(to.agent);
  if (record->number < route.last_record) {
    return drop(delivery, to.agent,
                unsent(SLUICE_UNREACHABLE,
                       "later records were sent to this agent while the router's control plane did "
                       "not answer"));
  }
  route.last_record = record->number;
  // The subscriber may have just restarted, and then acknowledges the record quickly.
  if (route.trouble &&
      (route.recalls != recalls_ || now_ns_ >= route.used_ns + (kNsPerSecond / 2))) {
    route.grace_ns = now_ns_ + (20 * kNsPerMs) + (2 * engine_.router().farthest_ns());
    review_ns_ = std::min(review_ns_, route.grace_ns);
  }
  if (is_unresponsive(route) && route.trouble && now_ns_ >= route.grace_ns)
    report(delivery, to.agent, still_unresponsive(*route.trouble));
  queue(route, std::move(delivery));
}

void Distributor::queue(Route& route, Delivery delivery) {
  route.used_ns = now_ns_;
  route.recalls = recalls_;
  route.queue().push(std::move(delivery));
  make_ready(route);
}

void Distributor::make_ready(Route& route) {
  if (!route.queue().empty() && !std::exchange(route.is_ready, true)) ready_.push(&route);
}

void Distributor::release_held() {
  while (!held_.empty())
    ready_.push(held_.pop());
}

// ---- Outcomes.

void Distributor::report(Delivery& delivery, const Id& subscriber, const Failure& outcome) {
  if (std::exchange(delivery.is_reported, true)) return;
  Publication& publication = *delivery.record->publication;
  if (!delivery.record->is_queued) {
    publication.outcomes[subscriber] = outcome;
  } else if (outcome.reason != SLUICE_OK) {
    ++unconfirmed_;
  }
  --awaited_;
  has_finished_ |= --publication.open == 0;
}

// The program is warned, unless it gets the reason as the result of its call.
void Distributor::drop(Delivery& delivery, const Id& subscriber, const Failure& why) {
  if (delivery.is_reported || delivery.record->is_queued)
    engine_.tally().lose(Counter::kDroppedRecords);
  report(delivery, subscriber, why);
}

void Distributor::count_dropped() noexcept {
  engine_.tally().lose(Counter::kDroppedRecords);
  ++unconfirmed_;
}

// The members of a group may have changed since a record was published, so they are looked up
// again.
void Distributor::reassign_returned() {
  while (!returned_.empty()) {
    OutgoingRecord& record = *returned_.front().delivery.record;
    const std::uint64_t since_ns = returned_.front().since_ns;
    if (AudiencePtr current = find_audience_(record, since_ns)) {
      record.audience = std::move(current);
    } else if (const auto end_ns = std::min(record.deadline_ns, since_ns + kNsPerSecond);
               now_ns_ < end_ns) {
      review_ns_ = std::min(review_ns_, end_ns);
      return;
    }
    Returned one = returned_.pop();
    const Subscriber* member =
        now_ns_ < record.deadline_ns ? choose(record, one.delivery.group, true) : nullptr;
    if (member == nullptr) {
      drop(one.delivery, one.member, one.why);
      continue;
    }
    record.members.push_back(member->agent);
    review_ns_ = std::min(review_ns_, record.deadline_ns);
    queue(route_to(member->agent), std::move(one.delivery));
  }
}

void Distributor::pop_ended(const Event& event) {
  auto& route = static_cast<Route&>(*static_cast<Feed*>(event.user));
  const Failure& failure = event.failure;
  Feed::Sent sent = route.pop_ended(event.id);
  burst_ -= std::min<std::size_t>(burst_, 1);
  make_ready(route);
  if (failure.reason == SLUICE_OK) {
    // A record that the subscriber has held back may have been acknowledged before the trouble.
    if (route.trouble && engine_.receiver_status(route.subscriber()).heard_ns >= route.trouble_ns)
      route.trouble.reset();
    for (Delivery& delivery : sent.deliveries)
      report(delivery, route.subscriber(), failure);
    return;
  }
  // A record can also time out although its subscriber responds.
  const ReceiverStatus status = engine_.receiver_status(route.subscriber());
  const bool responds =
      failure.reason == SLUICE_TIMEOUT && status.heard_ns > (sent.time_ns + now_ns_) / 2;
  if (is_lack_of_response(failure.reason) && !responds) {
    // Later failures only age the queue, which need not be reviewed for each of them.
    review_ns_ = std::min(review_ns_, now_ns_ + (route.trouble ? kNsPerSecond : 0));
    route.trouble = failure;
    route.trouble_ns = now_ns_;
  }
  const bool may_pass_on =
      failure.delivered == SLUICE_NOT_DELIVERED && failure.reason != SLUICE_CANCELLED;
  for (Delivery& delivery : sent.deliveries) {
    if (may_pass_on && delivery.group != 0) {
      returned_.push({std::move(delivery), route.subscriber(), failure, now_ns_});
    } else {
      drop(delivery, route.subscriber(), failure);
    }
  }
}

// Ends the waits for an unresponsive subscriber, and drops queued records that are too old.
void Distributor::review(Route& route) {
  if (now_ns_ < route.grace_ns) review_ns_ = std::min(review_ns_, route.grace_ns);
  std::optional<Failure> trouble;
  if (is_unresponsive(route) && now_ns_ >= route.grace_ns)
    trouble = route.trouble.transform(still_unresponsive);
  const Failure late =
      unsent(SLUICE_TIMEOUT, "the call timed out before the record could be sent to this agent");
  route.queue().erase_if([&](Delivery& delivery) {
    const OutgoingRecord& record = *delivery.record;
    if (trouble && delivery.group != 0 && !delivery.is_reported) {
      returned_.push({std::move(delivery), route.subscriber(),
                      unsent(trouble->reason, "no member of the group accepts records"), now_ns_});
      return true;
    }
    if (now_ns_ >= record.deadline_ns ||
        (trouble && now_ns_ >= record.published_ns + engine_.options().accept_timeout_ns)) {
      drop(delivery, route.subscriber(), late);
      return true;
    }
    if (trouble) report(delivery, route.subscriber(), *trouble);
    review_ns_ = std::min(review_ns_, record.deadline_ns);
    return false;
  });
  if (!trouble) return;
  for (Feed::Sent& sent : route.sent()) {
    for (Delivery& delivery : sent.deliveries) {
      // An early rejection may still let another member have it.
      const bool may_move = delivery.group != 0 && sent.time_ns <= route.trouble_ns;
      if (!may_move) report(delivery, route.subscriber(), *trouble);
    }
  }
}

void Distributor::review_all() {
  std::erase_if(routes_, [this](const auto& entry) {
    const Route& route = entry.second;
    return route.backlog() == 0 && !route.is_ready && now_ns_ >= route.used_ns + kIdleRouteNs;
  });
  review_ns_ = routes_.empty() ? kNever : now_ns_ + kIdleRouteNs;
  for (auto& [id, route] : routes_)
    if (route.backlog() != 0) review(route);
}

// A record for thousands of subscribers must not overflow the socket. Calls that stay open for long
// do not count, or dead subscribers would block the others.
void Distributor::advance(std::uint64_t now_ns) {
  constexpr std::size_t kMaxBurst = 256;
  now_ns_ = now_ns;
  if (now_ns >= refill_ns_) {
    burst_ = 0;
    refill_ns_ = now_ns + (10 * kNsPerMs);
    release_held();
  }
  for (;;) {
    while (!ended_.empty())
      pop_ended(ended_.pop());
    if (now_ns >= review_ns_) review_all();
    reassign_returned();
    const bool must_wait = terms_wait_.must_wait(engine_.router().shares_until_ns, now_ns);
    // may_batch() also asks for the renewal.
    if (!held_.empty() && (!must_wait || engine_.may_batch(now_ns))) release_held();
    if (ready_.empty() || burst_ == kMaxBurst) return;
    Route& route = *ready_.pop();
    const bool has_batch = route.has_batch(engine_);
    if (must_wait && has_batch) {
      held_.push(&route);
      continue;
    }
    route.is_ready = false;
    if (!route.send_next(engine_, ended_, now_ns)) continue;
    ++burst_;
    if (has_batch) terms_wait_.count_call();
    make_ready(route);
  }
}

// Records in flight are given up only if they are stuck.
bool Distributor::shed(std::uint64_t now_ns) {
  const auto may_drop = [](const Delivery& delivery) {
    return delivery.is_reported || delivery.record->is_queued;
  };
  const auto may_drop_first = [&](Route& route) {
    return !route.queue().empty() && may_drop(route.queue().front());
  };
  Route* slowest = nullptr;
  std::uint64_t oldest = UINT64_MAX;
  for (auto& [id, route] : routes_) {
    const Delivery* first = may_drop_first(route) ? &route.queue().front() : nullptr;
    if (first == nullptr && !route.sent().empty() &&
        now_ns >= route.sent().front().time_ns + kNsPerSecond)
      first = route.sent().front().deliveries.data();
    if (first == nullptr || !may_drop(*first) || first->record->number >= oldest) continue;
    oldest = first->record->number;
    slowest = &route;
  }
  if (slowest == nullptr) return false;
  if (!may_drop_first(*slowest)) {
    engine_.cancel(slowest->sent().front().call, now_ns);
    advance(now_ns);
    return true;
  }
  const Failure full = unsent(SLUICE_BUSY, "the publisher's queue is full");
  for (std::size_t left = (slowest->queue().size() / 16) + 1; left != 0 && may_drop_first(*slowest);
       --left) {
    Delivery delivery = slowest->queue().pop();
    drop(delivery, slowest->subscriber(), full);
  }
  return true;
}

void Distributor::close(std::uint64_t now_ns) {
  const Failure closed = unsent(SLUICE_CLOSED, "the agent was closed");
  advance(now_ns);
  while (!returned_.empty()) {
    Returned one = returned_.pop();
    drop(one.delivery, one.member, closed);
  }
  for (auto& [id, route] : routes_) {
    while (!route.queue().empty()) {
      Delivery delivery = route.queue().pop();
      drop(delivery, id, closed);
    }
    for (const Feed::Sent& sent : route.sent())
      engine_.cancel(sent.call, now_ns);
  }
  advance(now_ns);
}

}  // namespace sluice::agentlib
