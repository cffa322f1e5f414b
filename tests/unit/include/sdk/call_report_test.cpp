// The reports that the library writes, as the control plane reads them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>

#include "controlplane/registry/report_reader.hpp"
#include "sdk/core/driver/report_writer.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib::call_report_test {
namespace {

TEST(CallReport, ManyAndLongRowsAreBoundedSplitAndAddUp) {
  for (const std::size_t most_bytes : {std::size_t{480}, kMaxReportBytes}) {
    CallCounts counts;
    const std::string longest(300, 'n');
    for (std::uint8_t i = 0; i < kTimeBuckets; ++i) {
      CallRow& row =
          counts.row({.target = CallTarget::kExpression, .name = longest, .tool = longest}, 1);
      ++row.calls;
      row.taken.add(bucket_begin_us(kTimeBuckets - 1 - i));
      const Id id{{i}};
      MemberCalls* member = row.member(id);
      ++(member != nullptr ? member->calls : row.calls_at_other_members);
      counts.fail(row, CallFailure::kBusy, 7, &id, longest, 1);
    }
    for (int i = 0; i < 100'000; i += 50)
      ++counts.row({.target = CallTarget::kCapability, .name = std::to_string(i)}, 1).calls;
    std::map<std::string, std::uint64_t> sums;
    CallReportReader reader;
    for (const std::string& report : write_reports(counts.take(), most_bytes)) {
      EXPECT_LE(report.size(), most_bytes);
      const auto read = reader.read(report).value_or(std::span<const CallRow>());
      for (const CallRow& row : read) {
        sums[std::string(to_string(row.target))] += row.calls;
        sums["busy"] += row.failed[std::to_underlying(CallFailure::kBusy)];
        sums["unlisted"] += row.calls_at_other_members;
        sums["code"] += row.last_error.value_or(LastError{}).code;
        sums["timed"] += row.taken.total();
        for (const MemberCalls& one : row.members)
          sums["listed"] += one.calls;
      }
    }
    const std::map<std::string, std::uint64_t> expected{
        {"expression", 124}, {"capability", 255}, {"other", 2000 - 255}, {"busy", 124},
        {"timed", 124},      {"listed", 32},      {"unlisted", 92},      {"code", 7}};
    EXPECT_EQ(sums, expected);
  }
}

TEST(CallReport, TextsLoseControlCharactersAndSecrets) {
  CallCounts counts;
  CallRow& row = counts.row({.target = CallTarget::kExpression, .name = "<b>\n\xff"}, 1);
  counts.fail(row, CallFailure::kOther, 0, nullptr, std::string(140, '.') + std::string(64, 'a'),
              1);
  const std::string report = write_reports(counts.take(), kMaxReportBytes).at(0);
  CallReportReader reader;
  const auto rows = reader.read(report).value_or(std::span<const CallRow>());
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0].name, "<b>??");
  EXPECT_THAT(std::string(rows[0].last_error.value_or(LastError{}).text),
              ::testing::EndsWith("**"));
}

TEST(CallReport, OnlyAReportOfAnOlderAgentDoesNotKnowParents) {
  const CallRow row{.name = "work", .calls = 1};
  CallReportReader reader;
  const auto knows_parents = [&](const std::string& report) {
    const auto rows = reader.read(report).value_or(std::span<const CallRow>());
    EXPECT_EQ(rows.size(), 1U);
    return std::ranges::all_of(rows, &CallRow::knows_parents);
  };
  EXPECT_TRUE(knows_parents(write_reports({&row, 1}, kMaxReportBytes).at(0)));
  const std::string fields = ProtobufWriter().bytes(report_field::kName, "work").take();
  EXPECT_FALSE(knows_parents(ProtobufWriter().bytes(report_field::kRow, fields).take()));
}

TEST(CallReport, ADamagedOneIsRefusedWholeAndRowsOfLaterReleasesAreSkipped) {
  using namespace report_field;
  CallReportReader reader;
  const auto row = [](ProtobufWriter& fields) {
    return ProtobufWriter().bytes(kRow, fields.take()).take();
  };
  const auto named = [&](std::uint32_t field, const std::string& bytes) {
    return row(ProtobufWriter().bytes(kName, "work").bytes(field, bytes));
  };
  const std::string good = named(kTaken, "\x7b\x01");
  const auto rows_in = [&](const std::string& report) {
    const auto rows = reader.read(report);
    return rows ? std::ssize(*rows) : -1;
  };
  EXPECT_EQ(rows_in(good + row(ProtobufWriter().number(kKind, 99)) + named(50, "x")), 2);
  std::string many;
  for (std::size_t i = 0; i < kMaxReportRows; ++i)
    many += good;
  for (const std::string& bad :
       {named(kTaken, "\x7c\x01"), named(kTaken, "\x01"), named(kMember, "short"),
        named(kFailed, "\x01"), named(kTool, "a\nb"), named(kTool, "\xc3"),
        named(kTool, std::string(kMaxToolBytes + 1, 't')), named(kError, "\x08"),
        named(50, std::string(kMaxReportBytes, 'x')), row(ProtobufWriter().number(kCalls, 1)), many,
        good.substr(0, 5)}) {
    EXPECT_EQ(rows_in(good + bad), -1) << ::testing::PrintToString(bad);
  }
}

}  // namespace
}  // namespace sluice::agentlib::call_report_test
