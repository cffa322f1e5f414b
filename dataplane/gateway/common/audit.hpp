// The record of calls: one line for each, with who, what, which member, result and time, and never
// with a payload. Lines are handed to the log in batches, because waking its thread for each would
// cost as much as the call. One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/clock.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "sluice/agent/call_report.hpp"
#include "sluice/wire/inet.hpp"
#include "sluice/wire/trace_context.hpp"

namespace sluice::gateway {

class Json;

// As much of a client's text as a line can show. A record counts against no limit of memory.
std::string for_record(std::string_view text);

// Returns the handler's code for a JSON-RPC error: 400 if it blames the request, otherwise 0.
std::uint16_t code_of_rpc_error(std::string_view rpc_code) noexcept;

// A call's place in a distributed trace.
struct CallTrace {
  // What goes on to the other agent: the caller's context, or that of the gateway's span.
  std::optional<TraceContext> onward = std::nullopt;
  std::array<std::uint8_t, 8> parent = {};  // of that span; zeros: it begins the trace
  bool has_span = false;
};

// Empty texts are left out of the line.
struct CallRecord {
  static constexpr std::string_view kBegun = "begun";  // the result of a call that is still running

  std::uint64_t began_ns = 0;
  IpAddress from = {};
  std::string to = {};  // as in Ask
  std::string method = {};
  std::string tool = {};
  std::string member = {};
  std::string job = {};
  CallTrace trace = {};
  std::string_view result = {};  // a literal; empty while the call is open
  sluice_delivered delivered = SLUICE_MAYBE_DELIVERED;
  std::size_t in_bytes = 0;
  std::size_t out_bytes = 0;
  bool is_call = true;  // if not, it has a line only if it is denied
  // Only spans show the following members.
  bool is_service_fault = false;
  std::uint16_t code = 0;  // the handler's error code
  std::string rpc_id = {};
  std::string rpc_code = {};  // the code of a JSON-RPC error

  // Sets `method` and `tool` if a payload that the gateway only forwards to `to` is an MCP request.
  void read_payload(std::string_view payload);
  void set_rpc_id(const Json& id);
  // The first result holds. This overload is for results that are not the service's fault.
  void end(std::string_view its_result, sluice_delivered was_delivered = SLUICE_DELIVERED) noexcept;
  void end(const Failure& failure) noexcept;
  void end(Refusal refusal, sluice_delivered was_delivered) noexcept;
  // Ends a call whose reply contains an error. `counted` is the failure in the call statistics.
  void end_with_error(std::optional<CallFailure> counted, std::string_view its_rpc_code = {});
  // Ends a call whose result has `isError`. `its_code` is the handler's code, or 0.
  void end_with_tool_error(std::uint16_t its_code) noexcept;
};

// The fields of a line that say who calls. The holder of a pass has only a `service`, and a user
// has none.
std::string caller_fields(std::string_view user, std::string_view client, std::string_view service,
                          std::uint64_t pass_id);

class AuditLog {
 public:
  explicit AuditLog(Clock& clock) : clock_(clock), timer_(clock, [this] { flush(); }) {}
  ~AuditLog() { flush(); }
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // `whose`: the setting gateway.audit.
  void cover(std::string_view whose) noexcept {
    covers_users_ = whose != "off";
    covers_passes_ = whose == "all";
  }
  bool covers(bool is_user) const noexcept { return is_user ? covers_users_ : covers_passes_; }
  // A call without a result has been cancelled.
  void add(std::string_view caller, const CallRecord& call);
  std::uint64_t lines() const noexcept { return lines_; }

  // Gets whole lines, and must not wait.
  std::function<void(std::string_view lines)> write;

 private:
  void flush();

  Clock& clock_;
  Timer timer_;
  std::string batch_;
  std::uint64_t lines_ = 0;
  bool covers_users_ = true;
  bool covers_passes_ = false;
};

}  // namespace sluice::gateway
