#include "dataplane/apply/object_intake.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <atomic>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/base/text.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

namespace {

using link::ObjectRefusal;
using link::RefusedReason;

void put(std::uint64_t& field, std::uint64_t value) {
  std::atomic_ref(field).store(value, std::memory_order_relaxed);
}

void send_refusal(EventSender& events, link::ObjectKind kind, const link::ObjectId& id,
                  const LoadFailure& failure) {
  link::Event event{};
  event.kind = link::EventKind::kObjectRefused;
  event.body.object_refused = {
      .segment = id, .offset = failure.offset, .reason = failure.reason, .kind = kind};
  events.send_surely(event);
}

}  // namespace

void refuse_unknown_kind(EventSender& events, link::ObjectKind kind, const link::ObjectId& id) {
  const LoadFailure failure{.reason = ObjectRefusal::kUnknownKind, .offset = 0, .what = {}};
  send_refusal(events, kind, id, failure);
  spdlog::error("event=object_refused segment={} kind={} reason={}", hex_of(id),
                static_cast<unsigned>(kind), info(failure.reason).label);
}

ObjectIntake::ObjectIntake(ObjectKeeper& keeper, Readers& readers, const ObjectCounters& counters,
                           EventSender& events)
    : keeper_(keeper), readers_(readers), counters_(counters), events_(events), loader_(keeper) {}

ObjectIntake::~ObjectIntake() = default;

// Returns a loaded object only if it still fits the tables, which may have changed since it was
// loaded.
std::shared_ptr<LoadedObject> ObjectIntake::find(const link::ObjectId& id) const {
  if (auto present = keeper_.in_force(); present && present->id() == id) return present;
  if (ready_ && ready_->id() == id && !keeper_.misfit(*ready_)) return ready_;
  return nullptr;
}

void ObjectIntake::offer(const link::ObjectId& id, UniqueFd file) {
  if (const auto present = find(id)) return answer_loaded(*present, 0);
  // If this object is already being loaded, the answer follows later.
  if (loader_.busy() == id || unconfirmed_id() == id) return;
  for (const auto& other : {loader_.busy(), unconfirmed_id()}) {
    if (other) refuse(*other, {ObjectRefusal::kSuperseded, 0, "another segment was offered"});
  }
  release_waiting();
  loader_.start(id, std::move(file));
  put(counters_.loading, 1);
}

void ObjectIntake::turn() {
  if (auto outcome = loader_.poll()) {
    put(counters_.loading, 0);
    unconfirmed_ = std::move(outcome);
  }
  // The offer comes over the socket, so the object may be loaded before the commands in the ring
  // that its check depends on, such as the hash key.
  if (unconfirmed_ && (!unconfirmed_->loaded || keeper_.can_judge())) {
    take(*std::exchange(unconfirmed_, std::nullopt));
  }
  while (!replaced_.empty() && readers_.passed(replaced_.front().token)) {
    keeper_.release(std::move(replaced_.front().object));
    replaced_.pop_front();
  }
}

void ObjectIntake::take(ObjectLoader::Outcome outcome) {
  if (!outcome.loaded) return refuse(outcome.segment, outcome.loaded.error());
  std::shared_ptr<LoadedObject> loaded = std::move(*outcome.loaded);
  if (const auto misfit = keeper_.misfit(*loaded)) {
    keeper_.release(std::move(loaded));
    return refuse(outcome.segment, *misfit);
  }
  ready_ = std::move(loaded);
  spdlog::info("event={}_loaded segment={} {}mib={} huge={} milliseconds={}", keeper_.name(),
               hex_of(outcome.segment), keeper_.facts(*ready_), ready_->memory_bytes() >> 20,
               ready_->in_huge_pages() ? 1 : 0, outcome.took_ns / kNsPerMs);
  answer_loaded(*ready_, outcome.took_ns);
}

void ObjectIntake::answer_loaded(const LoadedObject& object, std::uint64_t took_ns) {
  link::Event event{};
  event.kind = link::EventKind::kObjectLoaded;
  event.body.object_loaded = {.segment = object.id(),
                              .bytes = object.memory_bytes(),
                              .load_ns = took_ns,
                              .huge = static_cast<std::uint8_t>(object.in_huge_pages() ? 1 : 0),
                              .kind = keeper_.kind()};
  events_.send_surely(event);
}

void ObjectIntake::refuse(const link::ObjectId& id, const LoadFailure& failure) {
  // A newer offer is no fault of this object, and nobody has to do anything.
  const bool is_fault = failure.reason != ObjectRefusal::kSuperseded;
  if (is_fault) link::add(counters_.refused, 1);
  send_refusal(events_, keeper_.kind(), id, failure);
  spdlog::log(is_fault ? spdlog::level::err : spdlog::level::info,
              "event={}_refused segment={} reason={} offset={} error=\"{}\"", keeper_.name(),
              hex_of(id), info(failure.reason).label, failure.offset, failure.what);
}

std::optional<link::ObjectId> ObjectIntake::unconfirmed_id() const {
  if (!unconfirmed_) return std::nullopt;
  return unconfirmed_->segment;
}

void ObjectIntake::release_waiting() {
  auto cancelled = loader_.cancel();
  for (auto* outcome : {&unconfirmed_, &cancelled}) {
    if (*outcome && (*outcome)->loaded) keeper_.release(std::move(*(*outcome)->loaded));
    outcome->reset();
  }
  if (ready_) keeper_.release(std::exchange(ready_, nullptr));
}

void ObjectIntake::forget() {
  release_waiting();
  put(counters_.loading, 0);
}

ObjectIntake::Refusal ObjectIntake::commit(const link::ObjectId& id, std::uint8_t sync_id) {
  const auto next = find(id);
  if (!next) return RefusedReason::kNotLoaded;
  if (const Refusal refusal = replace(next, sync_id)) return refusal;
  if (next == ready_) ready_.reset();
  link::add(counters_.commits, 1);
  return {};
}

ObjectIntake::Refusal ObjectIntake::drop(std::uint8_t sync_id) {
  return replace(nullptr, sync_id);
}

ObjectIntake::Refusal ObjectIntake::replace(std::shared_ptr<LoadedObject> next,
                                            std::uint8_t sync_id) {
  auto before = keeper_.in_force();
  if (const Refusal refusal = keeper_.put_in_force(next, sync_id)) return refusal;
  // This must follow the publication: workers that load the pointer from now on get the new object.
  if (before && before != next) replaced_.push_back({readers_.start(), std::move(before)});
  return {};
}

}  // namespace sluice::dataplane
