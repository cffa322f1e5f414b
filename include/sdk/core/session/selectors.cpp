#include "sdk/core/session/selectors.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kRepeatNs = 200 * kNsPerMs;
constexpr std::uint64_t kAfterRefusalNs = 5 * kNsPerSecond;
constexpr std::uint32_t kSelectorsField = 20;  // of Register and of Resolve
constexpr std::size_t kAroundPartBytes = 8;

std::string fields_of(const agent::SelectorPart& part, bool has_more) {
  ProtobufWriter change;
  change.number(1, part.replace ? 1 : 0).number(4, has_more ? 1 : 0);
  for (const std::string& text : part.add)
    change.bytes(2, text);
  for (const std::string& text : part.remove)
    change.bytes(3, text);
  return ProtobufWriter().bytes(kSelectorsField, change.take()).take();
}

std::string fields_of(const agent::RecordQuestion& question, bool wants_lease, bool is_overdue) {
  const auto query = ProtobufWriter()
                         .bytes(1, question.selectors)
                         .bytes(2, question.after)
                         .number(3, wants_lease ? 1 : 0)
                         .number(5, is_overdue ? 1 : 0)
                         .take();
  return ProtobufWriter().bytes(kSelectorsField, query).take();
}

void add_page(const ResolveReply& reply, std::size_t position, Selectors::Leased& leased) {
  for (std::size_t at = 0; at + sizeof(SubscriberMatch) <= reply.matches.size();
       at += sizeof(SubscriberMatch))
    leased.matches.emplace_back(position, load<SubscriberMatch>(reply.matches.data() + at));
  leased.fields.add(SmallFilter::from(reply.fields));
  leased.lease_ns = std::min(leased.lease_ns, reply.lease_ms * kNsPerMs);
  leased.is_stalled = leased.is_stalled || reply.stalled;
}

}  // namespace

Error Selectors::timeout() {
  return {ErrorCode::kTimeout,
          "no router has answered the request about selectors (subscriptions) in time",
          ErrorSource::kRemote, true};
}

Selectors::OperationId Selectors::change(agent::SelectorChanges changes, std::uint64_t deadline_ns,
                                         std::uint64_t now_ns) {
  changes_.push_back({{++last_id_, deadline_ns, now_ns}, std::move(changes)});
  if (!part_) sync_.set_next(now_ns);
  due_ns_ = 0;
  return last_id_;
}

Selectors::OperationId Selectors::search(std::vector<Id> selectors, std::uint64_t deadline_ns,
                                         std::uint64_t now_ns, bool wants_lease) {
  if (selectors.empty()) {
    outcomes_.emplace(++last_id_, Found{});
    return last_id_;
  }
  searches_.push_back({{++last_id_, deadline_ns, now_ns},
                       agent::RecordSearch(std::move(selectors), pass_bytes_),
                       wants_lease});
  due_ns_ = 0;
  return last_id_;
}

std::optional<Selectors::Outcome> Selectors::pop_outcome(OperationId id) {
  auto ended = outcomes_.extract(id);
  return ended.empty() ? std::nullopt : std::optional(std::move(ended.mapped()));
}

std::optional<Selectors::Request> Selectors::next(std::optional<std::size_t> room,
                                                  std::uint32_t& sequence, std::uint64_t now_ns) {
  if (now_ns < due_ns_) return std::nullopt;
  if (!to_release_.empty()) {
    const auto query = ProtobufWriter().fixed64(4, to_release_.back()).take();
    to_release_.pop_back();
    return Request{false, ProtobufWriter().bytes(kSelectorsField, query).take(), ++sequence};
  }
  for (Change& change : changes_)
    if (holds_changes_) change.progress_ns = now_ns;  // This wait is not the router's fault.
  end_overdue(now_ns);
  auto request = room && !holds_changes_ ? next_part(*room, sequence, now_ns) : std::nullopt;
  if (room && !request) request = next_question(sequence, now_ns);
  if (!request) set_due(room.has_value());
  return request;
}

void Selectors::set_due(bool is_registered) {
  due_ns_ = is_registered && !holds_changes_ ? sync_.next_ns() : UINT64_MAX;
  for (const Change& change : changes_)
    due_ns_ = std::min(due_ns_, change.end_ns());
  for (const Search& search : searches_)
    due_ns_ = std::min({due_ns_, search.end_ns(), is_registered ? search.due_ns : UINT64_MAX});
}

void Selectors::end_overdue(std::uint64_t now_ns) {
  const auto is_overdue = [&](const Progress& operation) { return now_ns >= operation.end_ns(); };
  if (std::any_of(changes_.begin(), changes_.begin() + static_cast<std::ptrdiff_t>(applied_),
                  is_overdue))
    undo_changes();
  const auto ends = [&](const Progress& operation) {
    if (!is_overdue(operation)) return false;
    outcomes_.emplace(operation.id, std::unexpected(operation.timeout()));
    return true;
  };
  std::erase_if(changes_, ends);
  std::erase_if(searches_, ends);
}

void Selectors::fail_all(const Error& error) {
  if (applied_ != 0) undo_changes();
  for (const Change& change : std::exchange(changes_, {}))
    outcomes_.emplace(change.id, std::unexpected(error));
  for (const Search& search : std::exchange(searches_, {}))
    outcomes_.emplace(search.id, std::unexpected(error));
}

void Selectors::withdraw_all() {
  if (!may_be_cached_ || !wants_any() || !changes_.empty()) return;
  abandon();
  sync_.restart();
  due_ns_ = 0;
}

void Selectors::abandon() {
  count_gap();
  has_confirmed_ = false;
  sync_ = {};
  part_.reset();
}

void Selectors::count_gap() noexcept {
  if (gap_ != Gap::kOpen) return;
  gap_ = Gap::kCounted;
  ++gaps_;
}

// Selectors are replaced only at a router that does not have the right ones.
void Selectors::follow_gap() noexcept {
  if (sync_.is_replacing()) note_gap();
  if (sync_.has_work()) return;
  count_gap();
  gap_ = Gap::kNone;
  has_confirmed_ = wants_any();
}

void Selectors::change_router(const agent::SelectorSync* copy) {
  ++recalls_;
  if (copy != nullptr) {
    sync_.continue_from(*copy);
  } else {
    note_gap();
    if (sync_.has_work()) sync_.restart();
  }
  sync_.set_next(0);
  part_.reset();
  for (Search& search : searches_) {
    search.pages.restart();
    search.leased = {};
    search.sequence.reset();
    search.due_ns = 0;
  }
  due_ns_ = 0;
}

// ---- changes

void Selectors::begin_changes() {
  while (!changes_.empty() && !(applied_ != 0 && sync_.has_work())) {
    if (applied_ != 0) max_applied_ = std::min(2 * max_applied_, kMaxApplied);
    for (; applied_ != 0; --applied_, changes_.pop_front())
      outcomes_.emplace(changes_.front().id, Found{});
    if (!changes_.empty()) apply_changes();
  }
}

void Selectors::apply_changes() {
  agent::SelectorChanges all = changes_.front().changes;
  std::size_t count = 1;
  for (; count < std::min(changes_.size(), max_applied_); ++count) {
    const auto& [add, remove] = changes_[count].changes;
    if (!(all.add.empty() && add.empty()) && !(all.remove.empty() && remove.empty())) break;
    all.add.insert(all.add.end(), add.begin(), add.end());
    all.remove.insert(all.remove.end(), remove.begin(), remove.end());
  }
  if (const Status ok = sync_.change(all); !ok) return reject_changes(count, ok.error());
  applied_ = count;
}

void Selectors::reject_changes(std::size_t count, const Error& error) {
  if (count > 1) {
    max_applied_ = count / 2;
    return;
  }
  outcomes_.emplace(changes_.front().id, std::unexpected(error));
  changes_.pop_front();
}

void Selectors::undo_changes() {
  applied_ = 0;
  sync_.revert();
  sync_.set_next(0);
  part_.reset();
}

Selectors::Request Selectors::request_for(agent::SelectorSync& sync, std::size_t room,
                                          std::uint32_t sequence) {
  // With the registration around it, a part of this size passes every tunnel.
  constexpr std::size_t kSpareBytes = 1472 - 1232;
  const std::size_t most = room - std::min(room, kSpareBytes + kAroundPartBytes);
  const agent::SelectorPart part = sync.next(std::min<std::size_t>(most, 1100));
  return {true, fields_of(part, sync.has_more_parts()), sequence};
}

std::optional<Selectors::Request> Selectors::next_part(std::size_t room, std::uint32_t& sequence,
                                                       std::uint64_t now_ns) {
  while (true) {
    if (!part_) begin_changes();
    if (now_ns < sync_.next_ns()) return std::nullopt;
    if (!part_) part_ = request_for(sync_, room, ++sequence);
    sync_.set_next(now_ns + kRepeatNs);
    if (part_->fields.size() <= room) return part_;
    part_.reset();
    const agent::SelectorReport too_long{std::to_underlying(agent::Refusal::kBadRequest)};
    std::ignore = sync_.answered(too_long);  // as if the router had refused the part
    handle_refusal({ErrorCode::kInvalidArgument,
                    "a selector does not fit into one datagram with the names of this agent's "
                    "capabilities; use shorter ones, or several agents"},
                   now_ns);
  }
}

void Selectors::take(const RegisterReply& reply, std::uint32_t sequence, std::uint32_t latest,
                     std::uint64_t now_ns) {
  due_ns_ = 0;
  may_be_cached_ = reply.caches_subscribers;
  merges_stand_ins_ = reply.merges_stand_ins;
  if (!part_ || part_->sequence != sequence) {
    if (stale_sequence_ && static_cast<std::int32_t>(sequence - *stale_sequence_) <= 0) return;
    stale_sequence_.reset();
    if (reply.selectors) sync_.compare(*reply.selectors);
    follow_gap();
    return;
  }
  part_.reset();
  stale_sequence_ = latest;
  const Status ok = reply.selectors ? sync_.answered(*reply.selectors)
                                    : fail(ErrorCode::kUnsupported,
                                           "the router's release is too old to support selectors "
                                           "(content-based subscriptions)",
                                           ErrorSource::kRemote);
  follow_gap();
  if (!ok) return handle_refusal(ok.error(), now_ns);
  sync_.set_next(now_ns);
  has_told_problem_ = has_told_problem_ && sync_.has_work();
  for (Change& change : changes_)
    change.progress_ns = now_ns;
}

void Selectors::handle_refusal(const Error& error, std::uint64_t now_ns) {
  count_gap();
  if (error.retryable()) {  // the router is still reading its store, or cannot write to it
    for (std::size_t i = 0; i < applied_; ++i)
      changes_[i].refusal = error;
    return sync_.set_next(now_ns + kRepeatNs);
  }
  if (applied_ != 0) {
    reject_changes(applied_, error);
    return undo_changes();
  }
  if (!std::exchange(has_told_problem_, true)) problem_ = error;
  sync_.set_next(changes_.empty() ? now_ns + kAfterRefusalNs : now_ns);
}

// ---- searches

std::optional<Selectors::Request> Selectors::next_question(std::uint32_t& sequence,
                                                           std::uint64_t now_ns) {
  for (Search& search : searches_) {
    const auto question = now_ns < search.due_ns ? std::nullopt : search.pages.next();
    if (!question) continue;
    // Repeating all searches at a fixed rate would keep a slow control plane overloaded.
    const bool backs_off = &search != &searches_.front() && !search.refusal;
    const bool is_overdue = search.sequence && !backs_off;
    if (!search.sequence) search.sequence = ++sequence;
    const std::uint64_t waited_ns = backs_off ? now_ns - std::min(now_ns, search.progress_ns) : 0;
    search.due_ns = now_ns + std::min(kRepeatNs + (2 * waited_ns), kNsPerSecond);
    return Request{false, fields_of(*question, search.wants_lease, is_overdue), *search.sequence};
  }
  return std::nullopt;
}

bool Selectors::take(const ResolveReply& reply, std::uint32_t sequence, std::uint64_t now_ns) {
  if (reply.recall != 0) {
    ++recalls_;
    to_release_.push_back(reply.recall);
    due_ns_ = 0;
    return true;
  }
  const auto search = std::ranges::find(searches_, std::optional(sequence), &Search::sequence);
  if (search == searches_.end()) return false;
  if (reply.pending) {
    pending_ns_ = now_ns;
    return true;
  }
  if (!reply.is_ok() && reply.error().retryable()) {
    search->refusal = reply.error();
    return true;
  }
  answered_ns_ = now_ns;
  add_page(reply, search->pages.position(), search->leased);
  if (reply.is_ok()) search->pages.take(reply.selected);
  if (reply.is_ok() && search->pages.next()) {
    search->sequence.reset();
    search->progress_ns = search->due_ns = due_ns_ = now_ns;
    return true;
  }
  Found found = std::move(search->pages).result();
  found.leased = std::move(search->leased);
  outcomes_.emplace(search->id,
                    reply.is_ok() ? Outcome(std::move(found)) : std::unexpected(reply.error()));
  searches_.erase(search);
  return true;
}

}  // namespace sluice::agentlib
