#include "controlplane/registry/report_reader.hpp"

#include <google/protobuf/arena.h>
#include <google/protobuf/io/coded_stream.h>

#include <string>
#include <utility>

#include "agent.pb.h"
#include "sluice/base/bytes.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice {
namespace {

using Pairs = google::protobuf::RepeatedField<std::uint32_t>;

bool read_text(const std::string& text, std::size_t max_bytes, std::string& to) {
  to = text;
  const auto is_plain = [](char one) { return one >= ' ' && one <= '~'; };
  return text.size() <= max_bytes &&
         (std::ranges::all_of(text, is_plain) || without_controls(text) == text);
}

CallFailure failure_of(std::uint32_t number) noexcept {
  return number < kCallFailures ? static_cast<CallFailure>(number) : CallFailure::kOther;
}

Id id_or_nil(const std::string& bytes) noexcept {
  return bytes.size() == sizeof(Id) ? load<Id>(bytes.data()) : Id{};
}

bool read_times(const Pairs& pairs, std::uint64_t sum_us, Histogram<std::uint32_t>& to) {
  to.sum_us = sum_us;
  if (!pairs.empty()) to.counts.reserve(kTimeBuckets);
  for (int i = 0; i + 1 < pairs.size(); i += 2) {
    if (pairs[i] >= kTimeBuckets) return false;
    to.add(pairs[i], pairs[i + 1]);
  }
  return pairs.size() % 2 == 0;
}

bool read_member(const std::string& bytes, MemberCalls& to) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  return bytes.size() >= sizeof(Id) + 2 && in.ReadRaw(to.id.bytes.data(), sizeof(Id)) &&
         std::ranges::all_of(MemberCalls::kFields, [&](auto field) {
           return in.ExpectAtEnd() || in.ReadVarint32(&(to.*field));
         });
}

void read_parents(const agent::CallRow& from, std::vector<ParentCalls>& to) {
  for (const agent::ParentCalls& parent : from.parents()) {
    if (to.size() == CallRow::kMostParents) break;
    to.push_back({{.calls = parent.calls(),
                   .failed = parent.failed(),
                   .caller_faults = parent.caller_faults(),
                   .cancelled = parent.cancelled(),
                   .overdue = parent.overdue()},
                  parent.address()});
  }
}

bool read_error(const agent::CallError& from, LastError& to) {
  to = {.reason = failure_of(from.reason()),
        .code = static_cast<std::uint16_t>(from.code()),
        .member = id_or_nil(from.member()),
        .trace = id_or_nil(from.trace_id())};
  return to.reason != CallFailure::kCancelled &&
         read_text(from.text(), kMaxErrorTextBytes, to.text);
}

bool read_row(const agent::CallRow& from, CallRow& to) {
  to = {.kind = static_cast<CallKind>(from.kind()),
        .target = static_cast<CallTarget>(from.target()),
        .calls = from.calls(),
        .client_errors = from.client_errors(),
        .abandoned = from.abandoned(),
        .open = from.open(),
        .overdue = from.overdue(),
        .period_ms = from.period_ms(),
        .calls_at_other_members = from.calls_at_other_members()};
  for (int i = 0; i + 1 < from.failed_size(); i += 2)
    add_saturating(to.failed[std::to_underlying(failure_of(from.failed(i)))], from.failed(i + 1));
  to.members.reserve(from.members_size());
  for (const std::string& member : from.members())
    if (!read_member(member, to.members.emplace_back())) return false;
  read_parents(from, to.parents);
  const bool has_name = to.target != CallTarget::kId && to.target != CallTarget::kOther;
  return from.failed_size() % 2 == 0 && has_name != from.name().empty() &&
         read_text(from.name(), kMaxRowNameBytes, to.name) &&
         read_text(from.tool(), kMaxToolBytes, to.tool) &&
         read_times(from.waited(), from.waited_sum_us(), to.waited) &&
         read_times(from.taken(), from.taken_sum_us(), to.taken) &&
         (!from.has_last_error() || read_error(from.last_error(), to.last_error.emplace()));
}

}  // namespace

std::optional<std::span<const CallRow>> CallReportReader::read(std::string_view payload) {
  alignas(std::max_align_t) std::array<char, 16 << 10> block;
  google::protobuf::Arena arena(block.data(), block.size());
  auto& report = *google::protobuf::Arena::CreateMessage<agent::CallReport>(&arena);
  if (payload.size() > kMaxReportBytes ||
      !report.ParseFromArray(payload.data(), static_cast<int>(payload.size())) ||
      std::cmp_greater(report.rows_size(), kMaxReportRows))
    return std::nullopt;
  rows_.clear();
  for (const agent::CallRow& row : report.rows()) {
    if (row.kind() > std::to_underlying(CallKind::kHandled) || row.target() >= kCallTargets)
      continue;
    if (!read_row(row, rows_.emplace_back())) return std::nullopt;
    rows_.back().delay_ms = report.delay_ms();
    rows_.back().knows_parents = report.knows_parents();
  }
  return rows_;
}

}  // namespace sluice
