#include "sdk/core/driver/report_writer.hpp"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "sdk/core/engine/common/failure.hpp"
#include "sdk/core/session/identity.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::agentlib {
namespace {

namespace field = report_field;

void append_count(std::string& text, std::uint64_t count) {
  for (; count >= 0x80; count >>= 7)
    text.push_back(static_cast<char>(count | 0x80));
  text.push_back(static_cast<char>(count));
}

std::string_view text_of_id(const Id& id) noexcept {
  return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()};
}

std::string fit_for_report(const std::string& text, std::size_t most_bytes) {
  return shortened(without_controls(without_secrets(text)), most_bytes);
}

// Fills reports with rows. A row that does not fit goes on in the next one, under the same key.
class ReportPacker {
 public:
  explicit ReportPacker(std::size_t most_bytes) : most_bytes_(most_bytes - trailer_.size()) {}

  void add(const CallRow& row) {
    key_ = ProtobufWriter()
               .number(field::kKind, std::to_underlying(row.kind))
               .number(field::kTarget, std::to_underlying(row.target))
               .bytes(field::kName, fit_for_report(row.name, kMaxRowNameBytes))
               .bytes(field::kTool, fit_for_report(row.tool, kMaxToolBytes))
               .take();
    if (rows_ == kMaxReportRows) end_report();
    add_calls(row);
    if (row.last_error) add_error(*row.last_error);
    add_times(field::kWaited, field::kWaitedSum, row.waited);
    add_times(field::kTaken, field::kTakenSum, row.taken);
    for (const MemberCalls& member : row.members) {
      std::string bytes(text_of_id(member.id));
      for (const auto count : MemberCalls::kFields)
        append_count(bytes, member.*count);
      while (bytes.size() > sizeof(Id) + 2 && bytes.ends_with(std::string_view("\0\0", 2)))
        bytes.pop_back();
      add_fields(ProtobufWriter().bytes(field::kMember, bytes).take());
    }
    add_fields(ProtobufWriter().number(field::kAtOtherMembers, row.calls_at_other_members).take());
    for (const ParentCalls& parent : row.parents)
      add_parent(parent);
    end_row();
  }
  std::vector<std::string> take() {
    end_report();
    return std::move(reports_);
  }

 private:
  static constexpr std::size_t kFieldHeadBytes = 3;

  // What fits beside the key in a report of its own: at least 82 bytes.
  std::size_t most_field_bytes() const noexcept {
    return most_bytes_ - kFieldHeadBytes - key_.size();
  }
  void add_fields(const std::string& fields) {
    if (report_.size() + fields_.size() + fields.size() > most_field_bytes()) end_report();
    fields_ += fields;
  }
  void end_row() {
    if (fields_.empty()) return;
    report_ += ProtobufWriter().bytes(field::kRow, key_ + std::exchange(fields_, {})).take();
    ++rows_;
  }
  void end_report() {
    end_row();
    if (!report_.empty()) reports_.push_back(std::exchange(report_, {}) + trailer_);
    rows_ = 0;
  }

  void add_calls(const CallRow& row) {
    std::string pairs;
    for (std::size_t reason = 0; reason < row.failed.size(); ++reason) {
      if (row.failed[reason] == 0) continue;
      append_count(pairs, reason);
      append_count(pairs, row.failed[reason]);
    }
    add_fields(ProtobufWriter()
                   .number(field::kCalls, row.calls)
                   .bytes(field::kFailed, pairs)
                   .number(field::kClientErrors, row.client_errors)
                   .number(field::kPeriod, row.period_ms)
                   .number(field::kAbandoned, row.abandoned)
                   .number(field::kOpen, row.open)
                   .number(field::kOverdue, row.overdue)
                   .take());
  }
  void add_parent(const ParentCalls& parent) {
    const std::string bytes = ProtobufWriter()
                                  .fixed64(field::kParentAddress, parent.address)
                                  .number(field::kParentCalls, parent.calls)
                                  .number(field::kParentFailed, parent.failed)
                                  .number(field::kParentCallerFaults, parent.caller_faults)
                                  .number(field::kParentCancelled, parent.cancelled)
                                  .number(field::kParentOverdue, parent.overdue)
                                  .take();
    add_fields(ProtobufWriter().bytes(field::kParent, bytes).take());
  }
  void add_error(const LastError& error) {
    constexpr std::size_t kBesideText = 50;
    const std::size_t room = std::min(kMaxErrorTextBytes, most_field_bytes() - kBesideText);
    const std::string bytes =
        ProtobufWriter()
            .number(field::kErrorReason, std::to_underlying(error.reason))
            .number(field::kErrorCode, error.code)
            .bytes(field::kErrorMember,
                   error.member == Id{} ? std::string_view() : text_of_id(error.member))
            .bytes(field::kErrorText, fit_for_report(error.text, room))
            .bytes(field::kErrorTrace,
                   error.trace.is_nil() ? std::string_view() : text_of_id(error.trace))
            .take();
    add_fields(ProtobufWriter().bytes(field::kError, bytes).take());
  }
  // A row has each field of times only once, so more buckets than fit begin another row.
  void add_times(std::uint32_t number, std::uint32_t sum_field,
                 const Histogram<std::uint32_t>& times) {
    constexpr std::size_t kBesidePairs = kFieldHeadBytes + 11 + 6;  // the sum, and one more pair
    std::string pairs;
    for (std::size_t i = 0; i < times.counts.size(); ++i) {
      if (times.counts[i] == 0) continue;
      if (pairs.size() + kBesidePairs > most_field_bytes()) {
        add_fields(ProtobufWriter().bytes(number, std::exchange(pairs, {})).take());
        end_report();
      }
      append_count(pairs, times.first + i);
      append_count(pairs, times.counts[i]);
    }
    add_fields(ProtobufWriter().bytes(number, pairs).number(sum_field, times.sum_us).take());
  }

  std::string trailer_ = ProtobufWriter().number(field::kKnowsParents, 1).take();
  std::size_t most_bytes_;  // without the trailer
  std::vector<std::string> reports_;
  std::string report_;  // its whole rows so far
  std::size_t rows_ = 0;
  std::string key_;     // of the present row
  std::string fields_;  // its others
};

}  // namespace

std::vector<std::string> write_reports(std::span<const CallRow> rows, std::size_t most_bytes) {
  ReportPacker packer(most_bytes);
  for (const bool has_failed : {true, false}) {
    for (const CallRow& row : rows)
      if (row.last_error.has_value() == has_failed) packer.add(row);
  }
  return packer.take();
}

}  // namespace sluice::agentlib
