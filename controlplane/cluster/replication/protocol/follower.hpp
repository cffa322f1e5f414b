// Selects the next frame about this router's agents to send to a peer. Frames are created only when
// the peer can accept them. If the batches that a peer needs are lost, or much larger than the
// state that they lead to, the two routers compare their claims instead. Control thread only.
//
// The order of frames matters: Compare starts again at the current version, and any other frame
// is sent directly after the batch of the version that it describes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "controlplane/cluster/replication/protocol/own_log.hpp"

namespace sluice::replication {

class Follower {
 public:
  explicit Follower(OwnLog& log) : log_(log) {}

  // Call this when a stream begins. `has`: the version whose claims the peer has completely; empty:
  // the peer cannot continue from any version. `with_offers`: whether the peer also stores offers.
  void start(std::optional<std::uint64_t> has, bool with_offers);
  void stop();
  // Handles the sums over the peer's copy. The peer sends them in answer to a Compare, or on its
  // own when it finds a difference.
  Status receive(const Sums& sums);
  void request_beat() { beat_due_ = true; }

  struct Pace {
    // A Whole frame tells the peer that it has received all claims, and it then drops all others.
    bool may_finish = true;
    bool is_lagging = false;                // The peer is not about to catch up.
    std::size_t most_claims = kMostClaims;  // in a Part
  };
  // Returns the next frame for the peer. Null: there is nothing to send until the log changes, sums
  // arrive or a beat is requested.
  FrameBytes next(std::uint64_t realtime_ns, const Pace& pace);
  // Parts can only describe the current version, which a peer on a narrow link may never reach.
  // This function creates some for such a peer in advance, and returns whether it did. It keeps the
  // batches before them too, because the log may drop these before the peer has them.
  bool prepare_parts(const Pace& pace);
  std::size_t prepared_bytes() const { return prepared_bytes_; }

  std::uint64_t sent() const { return sent_; }
  // Returns whether the peer has been sent all claims and batches.
  bool is_level() const;

 private:
  enum class State : std::uint8_t {
    kStopped,
    kFollows,
    kMustAsk,  // the next frame must be a Compare
    kAsked,    // the peer must answer a Compare with its sums
    kRepairs,  // the peer is being sent the claims that differ
  };

  struct Prepared {
    std::uint64_t version = 0;
    FrameBytes frame;   // a Part or a batch
    Walk::Place place;  // of the walk after this frame
  };

  void restart(State state, std::uint64_t sent);
  FrameBytes next_part(std::size_t most_claims);
  void prepare(std::uint64_t version, FrameBytes frame);
  FrameBytes take_prepared();
  void plan_whole();
  FrameBytes compare();
  FrameBytes whole();
  FrameBytes beat(std::uint64_t realtime_ns);

  OwnLog& log_;
  State state_ = State::kStopped;
  std::uint64_t sent_ = 0;  // latest version that was sent
  bool with_offers_ = false;
  bool beat_due_ = false;
  std::shared_ptr<const VersionSums> asked_about_;
  Walk walk_;
  // The next walk begins behind the last Part that was sent. Until a walk is nearly complete, all
  // buckets still differ, so short connections would otherwise always carry the same claims.
  Walk::Place resume_at_;
  std::string same_;
  std::uint64_t whole_after_ = 0;  // the last change (OwnLog::noted) that must precede Whole
  std::optional<std::uint64_t> whole_version_;  // a version that includes this change
  std::deque<Prepared> prepared_;
  std::size_t prepared_bytes_ = 0;
};

}  // namespace sluice::replication
