// The encoded payload of a batch of records. The subscribers of a topic usually get the same
// batches, so their feeds share one buffer for as long as any of them is sending it. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "sdk/core/pubsub/outgoing_record.hpp"

namespace sluice::agentlib {

class SharedBatch {
 public:
  // Returns an existing batch with exactly these records, or a new one. There must be at least one.
  static std::shared_ptr<const SharedBatch> of(std::span<const Delivery> deliveries);
  explicit SharedBatch(std::span<const Delivery> deliveries);

  // The view is valid for as long as this object exists.
  Payload view() const noexcept { return payload_.view(); }

 private:
  // These are the values of OutgoingRecord::number.
  std::vector<std::uint64_t> records_;
  Payload payload_;
};

}  // namespace sluice::agentlib
