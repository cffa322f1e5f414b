// Receives the objects of one kind that the control plane offers (sluice/link/object_messages.hpp).
// Loads each object in the background, checks it, answers, puts it into use when its commit command
// arrives, and frees the previous object when no worker can see that one any more. An ObjectKeeper
// contains the code that is specific to the kind. Part of the applier; manager thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/apply/object_keeper.hpp"
#include "dataplane/apply/object_loader.hpp"
#include "dataplane/table/readers.hpp"

namespace sluice::dataplane {

// The fields of the status segment that this class updates.
struct ObjectCounters {
  std::uint64_t& loading;  // 1: an object is being loaded
  std::uint64_t& refused;
  std::uint64_t& commits;
};

class ObjectIntake {
 public:
  using Refusal = std::optional<link::RefusedReason>;

  ObjectIntake(ObjectKeeper& keeper, Readers& readers, const ObjectCounters& counters,
               EventSender& events);
  ~ObjectIntake();

  int fd() const noexcept { return loader_.fd(); }  // readable: call turn()

  // Answers with kObjectLoaded or kObjectRefused; at once if the object is already loaded or in
  // use. The offer replaces an object that was not committed.
  void offer(const link::ObjectId& id, UniqueFd file);
  // Processes objects that were loaded, and frees those that were replaced.
  void turn();
  void forget();  // call when the connection ends: discards what is not committed

  // Returns the object if it is loaded or in use and fits the tables, otherwise null.
  std::shared_ptr<LoadedObject> find(const link::ObjectId& id) const;
  Refusal commit(const link::ObjectId& id, std::uint8_t sync_id);
  Refusal drop(std::uint8_t sync_id);

 private:
  struct Replaced {
    Readers::Token token;
    std::shared_ptr<LoadedObject> object;
  };

  void take(ObjectLoader::Outcome outcome);
  void answer_loaded(const LoadedObject& object, std::uint64_t took_ns);
  void refuse(const link::ObjectId& id, const LoadFailure& failure);
  std::optional<link::ObjectId> unconfirmed_id() const;
  void release_waiting();
  Refusal replace(std::shared_ptr<LoadedObject> next, std::uint8_t sync_id);

  ObjectKeeper& keeper_;
  Readers& readers_;
  ObjectCounters counters_;
  EventSender& events_;
  ObjectLoader loader_;
  std::shared_ptr<LoadedObject> ready_;               // loaded, not committed
  std::optional<ObjectLoader::Outcome> unconfirmed_;  // loaded, not checked against the tables yet
  std::deque<Replaced> replaced_;
};

// Refuses an offer of a kind that this dataplane does not know.
void refuse_unknown_kind(EventSender& events, link::ObjectKind kind, const link::ObjectId& id);

}  // namespace sluice::dataplane
