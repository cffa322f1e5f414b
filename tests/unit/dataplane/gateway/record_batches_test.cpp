// The gateway reads the batches of records that the shared tables require from its clients.
#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>
#include <string>

#include "dataplane/gateway/agents/published_records.hpp"
#include "tests/unit/dataplane/gateway/golden_rows.hpp"

namespace sluice::gateway::record_batches_test {
namespace {

// Returns a batch with so many copies of a record, which is given in hexadecimal.
std::string batch_of(const std::string& hex, std::size_t copies) {
  std::string bytes;
  for (std::size_t at = 0; at < copies * hex.size(); at += 2)
    bytes += static_cast<char>(std::stoi(hex.substr(at % hex.size(), 2), nullptr, 16));
  return bytes;
}

TEST(RecordBatches, AreDecodedAsClientsEncodeThem) {
  const auto rows = toy::rows_of("record_encoding.tsv");
  ASSERT_FALSE(rows.empty());
  for (const auto& row : rows) {
    SCOPED_TRACE(row.at(4));
    const std::string batch = batch_of(row[4], 2);
    const auto records = records_of(batch);
    ASSERT_TRUE(records);
    ASSERT_EQ(records->size(), 2U);
    EXPECT_EQ(records->back().json, row[0]);
    EXPECT_EQ(records->back().message, row[1]);
    EXPECT_EQ(records->back().trace, parse_traceparent(row[2], row[3]));
  }
}

TEST(RecordBatches, TheLimitIsTheLargestBatchOfAClient) {
  std::size_t largest = 0;
  for (const auto& row : toy::rows_of("record_queue.tsv")) {
    std::istringstream calls(row.at(1));
    for (std::size_t records = 0; calls >> records;)
      largest = std::max(largest, records);
  }
  const std::string record = toy::rows_of("record_encoding.tsv").at(0).at(4);
  EXPECT_TRUE(records_of(batch_of(record, largest)));
  EXPECT_FALSE(records_of(batch_of(record, largest + 1)));
}

}  // namespace
}  // namespace sluice::gateway::record_batches_test
