// Which feeds share the buffer of a batch, and what it contains.
#include "sdk/core/pubsub/shared_batch.hpp"

#include <gtest/gtest.h>

#include <array>
#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

namespace sluice::agentlib::shared_batch_test {
namespace {

class SharedBatchTest : public testing::Test {
 protected:
  // Each record's payload is its number.
  std::shared_ptr<const SharedBatch> batch_of(std::initializer_list<std::size_t> numbers) {
    std::vector<Delivery> deliveries;
    for (const std::size_t number : numbers) {
      RecordPtr& record = records_.at(number);
      if (!record) {
        const std::string text = std::to_string(number);
        record = std::make_shared<OutgoingRecord>();
        record->number = number;
        record->payload = Payload::copy(std::as_bytes(std::span(text)));
      }
      deliveries.push_back({record});
    }
    return SharedBatch::of(deliveries);
  }
  static std::string text_of(const SharedBatch& batch) {
    std::string text;
    for (Bytes rest = batch.view().bytes(); const auto record = BatchedRecord::take(rest);)
      text.append(reinterpret_cast<const char*>(record->payload.data()), record->payload.size());
    return text;
  }

  std::array<RecordPtr, 5> records_;
};

TEST_F(SharedBatchTest, TheSameRecordsShareABufferUntilItsLastUse) {
  auto first = batch_of({1, 2, 3});
  EXPECT_EQ(batch_of({1, 2, 3}), first);
  const std::weak_ptr<const SharedBatch> observer = first;
  first.reset();
  EXPECT_TRUE(observer.expired());
  EXPECT_EQ(text_of(*batch_of({1, 2, 3})), "123");
}

TEST_F(SharedBatchTest, ASubscriberGetsOnlyItsOwnRecords) {
  const auto all = batch_of({1, 2, 4});
  const auto other_middle = batch_of({1, 3, 4});
  const auto shorter = batch_of({1, 3});
  const auto longer = batch_of({1, 3, 2});
  EXPECT_EQ(text_of(*all), "124");
  EXPECT_EQ(text_of(*other_middle), "134");
  EXPECT_EQ(text_of(*shorter), "13");
  EXPECT_EQ(text_of(*longer), "132");
}

}  // namespace
}  // namespace sluice::agentlib::shared_batch_test
