// Turns the record of a call into its lines in the audit log and its tracing span. Neither of them
// delays the call. Use it from one thread only.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "dataplane/gateway/common/audit.hpp"
#include "dataplane/gateway/common/spans.hpp"

namespace sluice::gateway {

// Identifies the client on whose behalf a call is made.
struct Principal {
  std::string service;
  std::string user;          // The user is empty for the holder of a pass.
  std::string audit_fields;  // This is the result of caller_fields().
};

struct CallLog {
  // A call that runs for this long gets a first line, in case the gateway is killed before it ends.
  static constexpr std::uint64_t kLongCallNs = kNsPerSecond;

  explicit CallLog(Clock& clock) : audit(clock), spans(clock) {}

  bool needs_record(bool has_user, const CallTrace& trace) const noexcept {
    return trace.has_span || audit.covers(has_user);
  }
  bool is_audited(const Principal& who, const CallRecord& call) const noexcept {
    return audit.covers(!who.user.empty() || !call.for_user.empty());
  }
  void add_running(const Principal& who, CallRecord call) {
    call.result = CallRecord::kBegun;
    if (is_audited(who, call)) audit.add(who.audit_fields, call);
  }
  void add_finished(const Principal& who, CallRecord&& call) {
    const bool has_line = is_audited(who, call);
    if (has_line) audit.add(who.audit_fields, call);
    if (!call.trace.has_span || !call.is_call) return;
    // An operator who keeps users out of the log does not want them in traces either.
    spans.add({.call = std::move(call), .service = who.service, .user = has_line ? who.user : ""});
  }

  AuditLog audit;
  Spans spans;
};

}  // namespace sluice::gateway
