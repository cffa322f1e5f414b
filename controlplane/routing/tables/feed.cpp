#include "controlplane/routing/tables/feed.hpp"

namespace sluice::controlplane {

namespace {

// Millions of routes that the image has already make no commands, but reading them takes time.
constexpr std::uint32_t kSlotsPerPump = 1U << 18;

}  // namespace

void Feed::start_replay(std::uint8_t sync_id, std::uint32_t features) {
  stop();
  tables_.connection.open(features);
  replay_ = true;
  stage_.begin(sync_id);
  stage_.add(link::CommandKind::kBeginSync);
  tables_.name_matches.queue_all();
  tables_.router.queue_all();
  tables_.ports.queue_all();
  tables_.tenants.queue_all();
  tables_.adjacencies.queue_all();
  tables_.members.queue_all();
  tables_.groups.queue_all();
  tables_.routes.begin_replay();
  tables_.image.begin_replay();
}

void Feed::stop() {
  tables_.connection.close();
  replay_ = end_staged_ = sweep_wanted_ = false;
  stage_.clear();
  checkpoints_.clear();
  tables_.name_matches.drop_queue();
  tables_.router.drop_queue();
  tables_.ports.drop_queue();
  tables_.tenants.drop_queue();
  tables_.groups.drop_queue();
  tables_.members.drop_queue();
  tables_.adjacencies.drop_queue();
  tables_.image.stop();
  tables_.routes.drop_queue();
}

// Sends all objects again. Those that the dataplane already has stay unchanged.
void Feed::resend() {
  if (!tables_.connection.is_up() || replay_) return;
  tables_.name_matches.resend();
  tables_.adjacencies.queue_all();
  tables_.members.queue_all();
  tables_.groups.queue_all();
  tables_.routes.begin_resending();
  may_replay_ = kSlotsPerPump;
  tables_.routes.resend(may_replay_);
  tables_.connection.notify();
}

bool Feed::pump(CommandWriter& writer, std::uint32_t budget, std::uint64_t now_ns) {
  if (!tables_.connection.is_up()) return false;
  may_replay_ = kSlotsPerPump;
  // The queue stays short, because it is emptied in one step when the connection is lost.
  if (tables_.store.pushed() - tables_.store.popped() < kSlotsPerPump) {
    if (tables_.routes.is_resending()) tables_.routes.resend(may_replay_);
    tables_.images.tidy_more();
  }
  for (;;) {
    while (stage_.waiting() > 0) {
      const std::uint32_t n = budget > 0 ? stage_.write(writer, budget) : 0;
      if (n == 0) return true;
      budget -= n;
    }
    stage_.clear();
    end_staged_ = false;
    written_mark_ = staged_mark_;
    fill(now_ns);
    if (stage_.waiting() > 0) continue;
    written_mark_ = staged_mark_;
    if ((replay_ && may_replay_ == 0) || tables_.routes.is_resending()) return true;
    if (tables_.images.is_untidy()) return true;
    tables_.connection.set_idle();
    return false;
  }
}

void Feed::fill(std::uint64_t now_ns) {
  while (!stage_.is_full()) {
    if (stage_small()) continue;
    ++small_rounds_;
    // The dataplane compares deleted routes with its route image, so routes are not sent before the
    // dataplane has the image.
    if (tables_.image.is_waiting() || (replay_ && may_replay_ == 0)) break;
    if (tables_.image.stage_next(stage_) || stage_routes() || stage_deletion()) continue;
    const auto sweep_ns = sweep_due_ns();
    if (!sweep_ns || now_ns < *sweep_ns || tables_.routes.is_resending()) break;
    stage_.add(link::CommandKind::kSweep);
    sweep_wanted_ = false;
  }
  pass_checkpoints();
}

bool Feed::stage_small() {
  // Sends the states of members first, so that a member that has left gets no more messages.
  return tables_.members.stage_state(stage_) || tables_.name_matches.stage_next(stage_) ||
         tables_.router.stage_next(stage_) || tables_.ports.stage_next(stage_) ||
         tables_.tenants.stage_next(stage_) || tables_.adjacencies.stage_next(stage_) ||
         tables_.members.stage_next(stage_) || tables_.groups.stage_next(stage_);
}

bool Feed::stage_routes() {
  if (!replay_) return tables_.routes.stage_changes(stage_);
  if (tables_.routes.replay(stage_, may_replay_)) return true;
  stage_.add(link::CommandKind::kEndSync);
  replay_ = false;
  end_staged_ = sweep_wanted_ = true;
  return true;
}

// Adds the next deletion to the stage. Called only when no route or group is pending, so that
// nothing in the dataplane refers to the deleted objects.
bool Feed::stage_deletion() {
  return tables_.groups.stage_deletion(stage_) || tables_.members.stage_deletion(stage_) ||
         tables_.adjacencies.stage_deletion(stage_) || tables_.adjacencies.retire();
}

void Feed::pass_checkpoints() {
  while (!replay_ && !checkpoints_.empty()) {
    const Checkpoint& next = checkpoints_.front();
    if (small_rounds_ < next.small_rounds || tables_.store.popped() < next.routes) return;
    staged_mark_ = next.mark;
    checkpoints_.pop_front();
  }
}

std::uint64_t Feed::mark() {
  const bool small = replay_ || tables_.router.waiting() > 0 || tables_.ports.waiting() > 0 ||
                     tables_.tenants.waiting() > 0 || tables_.adjacencies.has_changes() ||
                     tables_.members.has_changes() || tables_.groups.has_changes() ||
                     tables_.name_matches.waiting() > 0;
  checkpoints_.push_back({.mark = ++last_mark_,
                          .small_rounds = small_rounds_ + (small ? 1 : 0),
                          .routes = tables_.store.pushed()});
  tables_.connection.notify();  // pump() updates written_mark() even if there is nothing to write
  return last_mark_;
}

std::uint64_t Feed::waiting() const {
  const std::uint64_t replayed = replay_ ? tables_.routes.to_replay() : 0;
  return replayed + (tables_.store.pushed() - tables_.store.popped()) + tables_.router.waiting() +
         tables_.ports.waiting() + tables_.tenants.waiting() + tables_.adjacencies.waiting() +
         tables_.members.waiting() + tables_.groups.waiting() + tables_.name_matches.waiting() +
         stage_.waiting();
}

std::optional<std::uint64_t> Feed::sweep_due_ns() const {
  if (!tables_.connection.is_up() || !sweep_wanted_ || sweep_held_) return std::nullopt;
  return sweep_not_before_ns_;
}

}  // namespace sluice::controlplane
