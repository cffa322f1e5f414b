// The records of flagged messages that a control plane keeps.
#include "controlplane/api/services/trace_log.hpp"

#include <gtest/gtest.h>

namespace sluice::controlplane {
namespace {

constexpr std::size_t kOffset = 42;  // of the envelope in a frame
const Id kSource = [] {
  Id id;
  id.bytes.fill(7);
  return id;
}();

link::TimedTrace trace(std::uint32_t sequence, std::uint64_t received_ns = 0) {
  Envelope envelope{};
  envelope.source = kSource;
  envelope.sequence.set(sequence);
  link::TimedTrace made{};
  made.record.received_ns = received_ns;
  made.record.steps = 1;
  made.record.step[0].detail = kOffset;
  made.record.before_bytes = kOffset + kEnvelopeBytes;
  sluice::store(made.record.before.data() + kOffset, envelope);
  return made;
}

TEST(TraceLog, KeepsTheLatest) {
  TraceLog log;
  for (std::uint32_t i = 0; i < TraceLog::kMost + 10; ++i)
    log.add(trace(i));
  EXPECT_TRUE(log.find(kSource, 9).empty());
  EXPECT_EQ(log.find(kSource, 10).size(), 1u);
  EXPECT_EQ(log.find(kSource, TraceLog::kMost + 9).size(), 1u);
  EXPECT_TRUE(log.find(Id{}, 10).empty());
}

TEST(TraceLog, FindsTheLatestOfManyWithOneNumber) {
  TraceLog log;
  for (std::uint64_t i = 0; i < TraceLog::kMost + 10; ++i)
    log.add(trace(5, i));
  const auto found = log.find(kSource, 5);
  ASSERT_EQ(found.size(), TraceLog::kMostFound);
  EXPECT_EQ(found.front().record.received_ns, TraceLog::kMost + 9);
}

TEST(TraceLog, ARecordWithoutAWholeEnvelopeIsNeverFound) {
  TraceLog log;
  link::TimedTrace cut = trace(0);
  cut.record.before_bytes -= 1;
  log.add(cut);
  link::TimedTrace far = trace(0);
  far.record.step[0].detail = UINT32_MAX;
  log.add(far);
  EXPECT_TRUE(log.find(kSource, 0).empty());
}

}  // namespace
}  // namespace sluice::controlplane
