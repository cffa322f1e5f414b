// A published record on its way to its subscribers, and the outcome for which its publisher waits.
// Plain data; one thread.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/engine/common/failure.hpp"
#include "sdk/core/engine/common/message.hpp"
#include "sdk/core/engine/common/record_batch.hpp"
#include "sdk/core/engine/common/timers.hpp"
#include "sluice/agent/record_search.hpp"

namespace sluice::agentlib {

class SharedBatch;

struct Subscriber {
  // The id of the subscriber's group, or 0 if it has none.
  std::uint64_t group = 0;
  Id agent;
  // The lookup has reported that the routers cannot reach the agent.
  bool is_unreachable = false;
  // A hash of the name of the subscriber's router.
  std::uint32_t router = 0;

  friend auto operator<=>(const Subscriber&, const Subscriber&) = default;
};

// The subscribers of a record, and the routers that did not answer the lookup.
struct Audience {
  std::vector<Subscriber> subscribers;  // sorted, with each agent once per group
  std::vector<std::string> silent_routers;
};
using AudiencePtr = std::shared_ptr<const Audience>;

inline Failure unreachable_subscriber() {
  return {.reason = SLUICE_UNREACHABLE,
          .retryable = true,
          .text = "the router cannot reach this agent at the moment"};
}

inline Failure flush_timeout() {
  return {.reason = SLUICE_TIMEOUT,
          .delivered = SLUICE_MAYBE_DELIVERED,
          .retryable = true,
          .text = "the flush timed out; the queued records are still being sent"};
}

// Belongs to one record that the program waits for, or to all queued records between two flushes.
// In that case, only `open` is used.
struct Publication {
  std::size_t open = 0;  // lookups and deliveries without an outcome
  // This is set if the lookup of the subscribers has failed.
  std::optional<Error> error;
  // The result for each subscriber, whose reason is SLUICE_OK after a confirmation.
  std::map<Id, Failure> outcomes;
  std::vector<std::string> silent_routers;
  bool is_cancelled = false;  // If this is set during the lookup, nothing is sent.

  bool is_done() const noexcept { return open == 0; }
  // Presents the result of a mere lookup in the same form.
  static Publication of(const agent::Affected& found) {
    Publication result;
    for (const Id& id : found.agents)
      result.outcomes[id] = {};
    for (const Id& id : found.unreachable)
      result.outcomes[id] = unreachable_subscriber();
    result.silent_routers = found.silent_routers;
    return result;
  }
};

struct RecordOptions {
  Payload payload;  // must own its bytes
  std::uint64_t deadline_ns = kNever;
  std::uint32_t flags = 0;  // These three are as in CallOptions.
  std::optional<std::uint8_t> priority = {};
  std::optional<TraceContext> trace = {};
};

struct OutgoingRecord : RecordOptions {
  // Records are numbered in the order of their publication.
  std::uint64_t number = 0;
  std::uint64_t published_ns = 0;
  bool is_queued = false;  // The program does not wait for this record alone.
  std::shared_ptr<Publication> publication = nullptr;
  // The selectors are freed after the lookup, unless a group may need another one.
  std::vector<std::string> selectors = {};
  AudiencePtr audience = nullptr;
  // The group members that were chosen for this record.
  std::vector<Id> members = {};
  // Charges the record to the publisher's memory until it is destroyed.
  Counted memory = {};
  // The latest batch that begins with this record.
  std::weak_ptr<const SharedBatch> batch = {};

  BatchedRecord batched() const noexcept { return {payload.bytes(), trace}; }
};
using RecordPtr = std::shared_ptr<OutgoingRecord>;

// One record for one subscriber.
struct Delivery {
  RecordPtr record;
  // If this is not 0, another member of that group can get the record instead.
  std::uint64_t group = 0;
  bool is_reported = false;  // The publisher no longer waits for the outcome.
};

}  // namespace sluice::agentlib
