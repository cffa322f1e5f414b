#include "controlplane/cluster/replication/protocol/follower.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <utility>

namespace sluice::replication {

void Follower::start(std::optional<std::uint64_t> has, bool with_offers) {
  const bool resumes = has && *has + 1 >= log_.oldest() && !log_.outweighs_state(*has);
  restart(resumes ? State::kFollows : State::kMustAsk, has.value_or(0));
  with_offers_ = with_offers;
  beat_due_ = false;
}

void Follower::stop() {
  restart(State::kStopped, sent_);
}

void Follower::restart(State state, std::uint64_t sent) {
  state_ = state;
  sent_ = sent;
  prepared_.clear();
  prepared_bytes_ = 0;
}

// A comparison is not abandoned for a newer one, because only its end removes the agents whose
// departure was skipped.
FrameBytes Follower::next(std::uint64_t realtime_ns, const Pace& pace) {
  if (state_ == State::kStopped) return {};
  if (!prepared_.empty()) return take_prepared();
  if (state_ == State::kRepairs) {
    plan_whole();
    if (pace.may_finish && whole_version_ && sent_ >= *whole_version_) return whole();
  }
  if (state_ == State::kMustAsk || sent_ + 1 < log_.oldest() ||
      (state_ == State::kFollows && pace.is_lagging && log_.outweighs_state(sent_))) {
    return compare();
  }
  if (sent_ < log_.version()) return log_.batch(++sent_);
  if (state_ == State::kRepairs && !walk_.is_done()) {
    prepare(sent_, next_part(pace.most_claims));
    return take_prepared();
  }
  if (state_ == State::kFollows && std::exchange(beat_due_, false)) return beat(realtime_ns);
  return {};
}

FrameBytes Follower::next_part(std::size_t most_claims) {
  // An agent that changed before the walk reached it is missing from all Parts, but is contained in
  // one of the next batches. The Whole must be sent after that batch.
  whole_after_ = log_.noted();
  return log_.part(walk_, most_claims);
}

void Follower::plan_whole() {
  if (!whole_version_ && walk_.is_done() && log_.cut_through() >= whole_after_)
    whole_version_ = log_.version();
}

void Follower::prepare(std::uint64_t version, FrameBytes frame) {
  prepared_bytes_ += frame->size();
  prepared_.push_back({version, std::move(frame), walk_.place()});
}

FrameBytes Follower::take_prepared() {
  Prepared next = std::move(prepared_.front());
  prepared_.pop_front();
  prepared_bytes_ -= next.frame->size();
  sent_ = next.version;
  resume_at_ = next.place;
  return std::move(next.frame);
}

bool Follower::prepare_parts(const Pace& pace) {
  if (state_ != State::kRepairs || !pace.is_lagging || sent_ == log_.version() || whole_version_)
    return false;
  std::uint64_t version = prepared_.empty() ? sent_ : prepared_.back().version;
  if (version + 1 < log_.oldest()) return false;
  for (++version; version <= log_.version(); ++version)
    prepare(version, log_.batch(version));
  std::size_t claims = 0;
  for (; claims < kMostClaims && !walk_.is_done(); claims += pace.most_claims)
    prepare(log_.version(), next_part(pace.most_claims));
  plan_whole();
  return claims != 0;
}

bool Follower::is_level() const {
  const bool has_all_parts = state_ == State::kRepairs && walk_.is_done() && prepared_.empty();
  return sent_ == log_.version() && (state_ == State::kFollows || has_all_parts);
}

FrameBytes Follower::compare() {
  asked_about_ = log_.sums_now(with_offers_);
  restart(State::kAsked, asked_about_->version);
  Frame frame;
  frame.mutable_compare()->set_version(sent_);
  frame.mutable_compare()->set_buckets(static_cast<std::uint32_t>(asked_about_->sums.size()));
  return encoded(frame);
}

Status Follower::receive(const Sums& sums) {
  const auto size = static_cast<std::size_t>(sums.sum_size());
  if (!std::has_single_bit(size) || size > BucketSums::kMostBuckets) {
    return fail(
        ErrorCode::kCorrupt,
        fmt::format(
            "received {} sums (state checksums) from the other router, which is not a valid number",
            size),
        ErrorSource::kRemote);
  }
  const bool is_answer = state_ == State::kAsked && sums.version() == asked_about_->version;
  if (!is_answer && (state_ != State::kFollows || sums.version() > sent_)) {
    // The peer found a difference before it received the Compare. Its answer to the Compare will
    // follow.
    if (state_ == State::kAsked || state_ == State::kMustAsk) return {};
    return fail(
        ErrorCode::kCorrupt,
        fmt::format("received checksums of version {} that were not requested", sums.version()),
        ErrorSource::kRemote);
  }
  const auto own = is_answer ? std::exchange(asked_about_, nullptr) : log_.sums_now(with_offers_);
  const std::size_t buckets = std::min(size, own->sums.size());
  const auto ours = BucketSums::fold(own->sums, buckets);
  const auto theirs = BucketSums::fold({sums.sum().data(), size}, buckets);
  std::vector<bool> differs(buckets);
  for (std::size_t i = 0; i < buckets; ++i)
    differs[i] = ours[i] != theirs[i];
  same_.assign((size + 7) / 8, '\0');
  for (std::size_t i = 0; i < size; ++i)
    if (!differs[i % buckets]) same_[i / 8] = static_cast<char>(same_[i / 8] | 1 << i % 8);
  const bool is_same = std::ranges::find(differs, true) == differs.end();
  walk_ = is_same ? Walk{} : log_.walk(std::move(differs), with_offers_, resume_at_);
  whole_after_ = 0;
  whole_version_.reset();
  state_ = State::kRepairs;
  return {};
}

FrameBytes Follower::whole() {
  state_ = State::kFollows;
  walk_ = {};
  Frame frame;
  frame.mutable_whole()->set_version(sent_);
  frame.mutable_whole()->set_same(std::exchange(same_, {}));
  return encoded(frame);
}

FrameBytes Follower::beat(std::uint64_t realtime_ns) {
  Frame frame;
  Beat& beat = *frame.mutable_beat();
  beat.set_version(sent_);
  beat.set_claims(log_.claims());
  beat.set_sum(log_.sums().total() + (with_offers_ ? log_.offers().sum() : 0));
  beat.set_now_ns(realtime_ns);
  return encoded(frame);
}

}  // namespace sluice::replication
