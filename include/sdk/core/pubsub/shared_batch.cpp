#include "sdk/core/pubsub/shared_batch.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace sluice::agentlib {

std::shared_ptr<const SharedBatch> SharedBatch::of(std::span<const Delivery> deliveries) {
  const auto number_of = [](const Delivery& delivery) { return delivery.record->number; };
  std::weak_ptr<const SharedBatch>& latest = deliveries.front().record->batch;
  std::shared_ptr<const SharedBatch> batch = latest.lock();
  if (!batch || !std::ranges::equal(batch->records_, deliveries, {}, {}, number_of)) {
    batch = std::make_shared<const SharedBatch>(deliveries);
    latest = batch;
  }
  return batch;
}

SharedBatch::SharedBatch(std::span<const Delivery> deliveries) {
  records_.reserve(deliveries.size());
  std::size_t bytes = 0;
  for (const Delivery& delivery : deliveries) {
    records_.push_back(delivery.record->number);
    bytes += delivery.record->batched().size();
  }
  Block block = make_block(bytes);
  std::byte* end = block.get();
  for (const Delivery& delivery : deliveries)
    end = delivery.record->batched().write(end);
  payload_ = Payload::own(std::move(block), bytes);
}

}  // namespace sluice::agentlib
