// A report of calls like that of a program which calls one capability, for agents that make none.
// Plain function; any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "sluice/agent/call_report.hpp"
#include "sluice/agent/report_fields.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::loadtest {

// Each member has had ten calls. `chance` chooses the times, and one report in 16 with a failure.
inline std::string sample_report(std::string_view capability, std::span<const Id> members,
                                 std::uint64_t chance) {
  using namespace report_field;
  const auto byte = [](std::uint64_t below_128) { return static_cast<char>(below_128); };
  const auto pairs = [&](std::size_t first, unsigned buckets) {
    std::string text;
    for (unsigned i = 0; i < buckets; ++i)
      text += {byte(first + i), byte(10 * members.size() / buckets)};
    return text;
  };
  const std::size_t waited = 24 + (chance >> 8) % 8;
  const std::size_t taken = 44 + (chance >> 16) % 16;
  const std::uint64_t calls = 10 * members.size();
  const bool has_failed = chance % 16 == 0;
  ProtobufWriter row;
  row.bytes(kName, capability).number(kCalls, calls);
  row.bytes(kWaited, pairs(waited, 5)).number(kWaitedSum, calls * bucket_begin_us(waited + 2));
  row.bytes(kTaken, pairs(taken, 5)).number(kTakenSum, calls * bucket_begin_us(taken + 2));
  for (const Id& member : members) {
    std::string bytes(member.bytes.begin(), member.bytes.end());
    bytes += {byte(10), byte(has_failed && &member == members.data() ? 1 : 0)};
    row.bytes(kMember, bytes);
  }
  if (has_failed) {
    constexpr auto kReason = std::to_underlying(CallFailure::kHandlerError);
    row.bytes(kFailed, std::string{byte(kReason), byte(1)});
    row.bytes(
        kError,
        ProtobufWriter().number(kErrorReason, kReason).bytes(kErrorText, "no such order").take());
  }
  return ProtobufWriter().bytes(kRow, row.take()).take();
}

}  // namespace sluice::loadtest
