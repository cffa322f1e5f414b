// Reads any bytes as a report of calls: what is taken keeps to the limits. Then uses the bytes as
// the texts and times of calls: the library writes only reports that the router takes, and they add
// up to what was counted.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "controlplane/registry/report_reader.hpp"
#include "sdk/core/driver/report_writer.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/utf8.hpp"
#include "tests/fuzz/fuzz.hpp"

namespace sluice::agentlib {
namespace {

void check_text(std::string_view text, std::size_t most_bytes) {
  FUZZ_REQUIRE(text.size() <= most_bytes && without_controls(text) == text);
}

std::uint64_t checked_sum(const Histogram<std::uint32_t>& times) {
  FUZZ_REQUIRE(times.first + times.counts.size() <= kTimeBuckets);
  return times.total();
}

void check(const CallRow& row) {
  FUZZ_REQUIRE(!to_string(row.kind).empty() && !to_string(row.target).empty());
  check_text(row.name, kMaxRowNameBytes);
  check_text(row.tool, kMaxToolBytes);
  FUZZ_REQUIRE(row.parents.size() <= CallRow::kMostParents);
  checked_sum(row.waited);
  checked_sum(row.taken);
  if (!row.last_error) return;
  FUZZ_REQUIRE(!to_string(row.last_error->reason).empty());
  check_text(row.last_error->text, kMaxErrorTextBytes);
}

void try_writing(CallReportReader& reader, std::string_view input) {
  const std::size_t most_bytes = 480 + input.size() % (kMaxReportBytes - 479);
  CallCounts counts;
  std::uint64_t calls = 0;
  while (!input.empty()) {
    std::string_view line = cut(input, '\n');
    const std::string_view name = cut(line, '\t');
    const std::string_view tool = cut(line, '\t');
    CallRow& row = counts.row(
        {CallKind::kRequest, name.empty() ? CallTarget::kId : CallTarget::kExpression, name, tool},
        1);
    for (const char one : line) {
      const auto byte = static_cast<std::uint8_t>(one);
      ++calls;
      ++row.calls;
      row.taken.add(bucket_begin_us(byte / 2));
      MemberCalls* member = row.member(Id{{byte}});
      ++(member != nullptr ? member->calls : row.calls_at_other_members);
      if (ParentCalls* parent = row.parent(std::uint64_t{byte} << 48, byte % 2 == 0))
        parent->add(Outcomes<std::uint32_t>{.calls = UINT32_MAX, .failed = byte});
    }
    const Id failed{{1}};
    counts.fail(row, CallFailure::kHandlerError, UINT16_MAX, &failed, line, 1, failed);
  }
  std::uint64_t read = 0;
  std::uint64_t timed = 0;
  std::uint64_t placed = 0;
  for (const std::string& report : write_reports(counts.take(), most_bytes)) {
    const auto rows = reader.read(report);
    FUZZ_REQUIRE(report.size() <= most_bytes && rows);
    for (const CallRow& row : *rows) {
      check(row);
      read += row.calls;
      timed += checked_sum(row.taken);
      placed += row.calls_at_other_members;
      for (const MemberCalls& member : row.members)
        placed += member.calls;
    }
  }
  FUZZ_REQUIRE(read == calls && timed == calls && placed == calls);
}

}  // namespace
}  // namespace sluice::agentlib

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  sluice::CallReportReader reader;
  if (const auto rows = reader.read(input)) {
    for (const sluice::CallRow& row : *rows)
      sluice::agentlib::check(row);
  }
  sluice::agentlib::try_writing(reader, input);
  return 0;
}
