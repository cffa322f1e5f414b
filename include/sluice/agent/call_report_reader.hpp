// Reads the message CallReport of agent.proto, whose bytes are untrusted. A report is taken whole
// or not at all. Never allocates; one thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "sluice/agent/call_report.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice {

namespace report_field {
inline constexpr std::uint32_t kRow = 1;  // of CallReport; the others are of CallRow
enum : std::uint8_t {
  kKind = 1,
  kTarget,
  kName,
  kTool,
  kCalls,
  kFailed,
  kWaited,
  kWaitedSum,
  kTaken,
  kTakenSum,
  kMember,
  kAtOtherMembers,
  kError,
};
// Of CallError.
enum : std::uint8_t { kErrorReason = 1, kErrorCode, kErrorMember, kErrorText };
}  // namespace report_field

class CallReportReader {
 public:
  // Returns nullopt if the report is damaged or exceeds a limit. Rows of a kind or target of a
  // later release are skipped. The rows are valid until the next call, and as long as `payload`.
  std::optional<std::span<const CallRow>> read(std::string_view payload) noexcept {
    if (payload.size() > kMaxReportBytes) return std::nullopt;
    std::size_t rows = 0;
    used_buckets_ = used_members_ = 0;
    ProtobufReader fields(payload);
    while (const auto field = fields.next()) {
      if (field->number != report_field::kRow) continue;
      bool is_known = true;
      if (rows == rows_.size() || !read_row(field->bytes, rows_[rows], is_known))
        return std::nullopt;
      if (is_known) ++rows;
    }
    if (fields.is_damaged()) return std::nullopt;
    return std::span<const CallRow>(rows_).first(rows);
  }

 private:
  static bool take_count(std::string_view& rest, std::uint32_t& count) noexcept {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 35 && !rest.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(rest.front());
      rest.remove_prefix(1);
      value |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return read_count(value, count);
    }
    return false;
  }
  static bool read_count(std::uint64_t value, std::uint32_t& count) noexcept {
    count = static_cast<std::uint32_t>(value);
    return value <= UINT32_MAX;
  }
  static bool read_text(std::string_view text, std::size_t most, std::string_view& to) noexcept {
    to = text;
    if (text.size() > most) return false;
    if (std::ranges::all_of(text, [](char one) { return one >= ' ' && one <= '~'; })) return true;
    for (std::size_t bytes = 0; !text.empty(); text.remove_prefix(bytes)) {
      bytes = first_utf8(text);
      if (bytes == 0 || is_control(text.substr(0, bytes))) return false;
    }
    return true;
  }
  static CallFailure failure_of(std::uint64_t number) noexcept {
    return number < kCallFailures ? static_cast<CallFailure>(number) : CallFailure::kOther;
  }

  static bool read_failed(std::string_view pairs, CallRow& row) noexcept {
    for (std::uint32_t reason = 0, count = 0; !pairs.empty();) {
      if (!take_count(pairs, reason) || !take_count(pairs, count)) return false;
      std::uint32_t& sum = row.failed[static_cast<std::size_t>(failure_of(reason))];
      if (!read_count(std::uint64_t{sum} + count, sum)) return false;
    }
    return true;
  }
  // The arrays are large enough for any report, because each element takes bytes of it.
  bool read_buckets(std::string_view pairs, CallTimes& times) noexcept {
    const std::size_t first = used_buckets_;
    while (!pairs.empty()) {
      BucketCount one;
      if (!take_count(pairs, one.bucket) || !take_count(pairs, one.count) ||
          one.bucket >= kTimeBuckets) {
        return false;
      }
      buckets_[used_buckets_++] = one;
    }
    times.buckets = std::span(buckets_).subspan(first, used_buckets_ - first);
    return true;
  }
  bool read_member(std::string_view bytes) noexcept {
    if (bytes.size() < sizeof(Id)) return false;
    MemberCalls member{.id = load<Id>(bytes.data())};
    bytes.remove_prefix(sizeof(Id));
    if (!take_count(bytes, member.calls) || !take_count(bytes, member.failed)) return false;
    members_[used_members_++] = member;
    return true;
  }
  static bool read_error(std::string_view bytes, LastError& error) noexcept {
    using namespace report_field;
    ProtobufReader fields(bytes);
    while (const auto field = fields.next()) {
      if (field->number == kErrorReason) error.reason = failure_of(field->value);
      if (field->number == kErrorCode) error.code = static_cast<std::uint16_t>(field->value);
      if (field->number == kErrorMember && field->bytes.size() == sizeof(Id))
        error.member = load<Id>(field->bytes.data());
      if (field->number == kErrorText && !read_text(field->bytes, kMaxErrorTextBytes, error.text))
        return false;
    }
    return !fields.is_damaged() && error.reason != CallFailure::kCancelled;
  }

  bool read_field(const ProtobufField& field, CallRow& row, bool& is_known) noexcept {
    using namespace report_field;
    switch (field.number) {
      case kKind:
        is_known = is_known && field.value < kCallKinds;
        if (is_known) row.kind = static_cast<CallKind>(field.value);
        return true;
      case kTarget:
        is_known = is_known && field.value < kCallTargets;
        if (is_known) row.target = static_cast<CallTarget>(field.value);
        return true;
      case kName:
        return read_text(field.bytes, kMaxRowNameBytes, row.name);
      case kTool:
        return read_text(field.bytes, kMaxToolBytes, row.tool);
      case kCalls:
        return read_count(field.value, row.calls);
      case kFailed:
        return read_failed(field.bytes, row);
      case kWaited:
        return read_buckets(field.bytes, row.waited);
      case kWaitedSum:
        row.waited.sum_us = field.value;
        return true;
      case kTaken:
        return read_buckets(field.bytes, row.taken);
      case kTakenSum:
        row.taken.sum_us = field.value;
        return true;
      case kMember:
        return read_member(field.bytes);
      case kAtOtherMembers:
        return read_count(field.value, row.calls_at_other_members);
      case kError:
        return read_error(field.bytes, row.last_error.emplace());
      default:
        return true;
    }
  }
  bool read_row(std::string_view bytes, CallRow& row, bool& is_known) noexcept {
    row = {};
    const std::size_t first = used_members_;
    ProtobufReader fields(bytes);
    while (const auto field = fields.next())
      if (!read_field(*field, row, is_known)) return false;
    row.members = std::span(members_).subspan(first, used_members_ - first);
    const bool has_name = row.target != CallTarget::kId && row.target != CallTarget::kOther;
    return !fields.is_damaged() && (!is_known || has_name != row.name.empty());
  }

  std::array<CallRow, kMaxReportRows> rows_;
  std::array<BucketCount, kMaxReportBytes / 2> buckets_;
  std::array<MemberCalls, kMaxReportBytes / sizeof(Id)> members_;
  std::size_t used_buckets_ = 0;
  std::size_t used_members_ = 0;
};

}  // namespace sluice
