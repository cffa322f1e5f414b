// Writes the audit log, which has a line for each call with its caller, destination, replica,
// result and duration, but never its payload. Lines are handed to the log in batches, because
// waking its thread for each would cost as much as the call. Use it from one thread only.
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

// Truncates a client's text to what a line can show, because records count against no memory limit.
std::string for_record(std::string_view text);

// Returns the handler's code for a JSON-RPC error: 400 if it blames the request, otherwise 0.
std::uint16_t code_of_rpc_error(std::string_view rpc_code) noexcept;

// Describes a call's place in a distributed trace.
struct CallTrace {
  // The other agent gets this context, which is the caller's or that of the gateway's span.
  std::optional<TraceContext> onward = std::nullopt;
  // This is the id of that span's parent. It is all zeros if the span begins the trace.
  std::array<std::uint8_t, 8> parent = {};
  bool has_span = false;  // The gateway exports a span for the call.
};

// Collects the facts about one call for its audit line and its span. Empty texts are omitted.
struct CallRecord {
  // This result marks the extra line of a call that is still running.
  static constexpr std::string_view kBegun = "begun";

  std::uint64_t began_ns = 0;
  IpAddress from = {};
  std::string to = {};      // This is the call's address, or the request's path if it names none.
  std::string method = {};  // This is the JSON-RPC method.
  std::string tool = {};
  std::string member = {};    // This is the id of the replica that answered.
  std::string job = {};       // This is the id of a durable job.
  std::string for_user = {};  // The caller has named this user, as SERVICE/NAME.
  CallTrace trace = {};
  // The result must be a literal. It is empty while the call is open.
  std::string_view result = {};
  sluice_delivered delivered = SLUICE_MAYBE_DELIVERED;
  // These count the payload of the request and of the reply.
  std::size_t in_bytes = 0;
  std::size_t out_bytes = 0;
  bool is_call = true;  // A request that is not a call gets a line only if it is denied.
  // Only spans show the following members.
  bool is_service_fault = false;
  std::uint16_t code = 0;  // This is the handler's error code.
  std::string rpc_id = {};
  std::string rpc_code = {};  // This is the code of a JSON-RPC error.

  // Sets `method` and `tool` if a payload that the gateway only forwards to `to` is an MCP request.
  void read_payload(std::string_view payload);
  void set_rpc_id(const Json& id);
  // Sets the result, unless the call already has one. This overload is for results that are not the
  // service's fault.
  void end(std::string_view its_result, sluice_delivered was_delivered = SLUICE_DELIVERED) noexcept;
  void end(const Failure& failure) noexcept;
  void end(Refusal refusal, sluice_delivered was_delivered) noexcept;
  // Ends a call whose reply contains an error. `counted` is the failure in the call statistics.
  void end_with_error(std::optional<CallFailure> counted, std::string_view its_rpc_code = {});
  // Ends a call whose result has `isError`. `its_code` is the handler's code, or 0.
  void end_with_tool_error(std::uint16_t its_code) noexcept;
};

// Formats the fields of a line that identify the caller. Pass `user` and the OAuth `client` for a
// signed-in user, and otherwise `service`.
std::string caller_fields(std::string_view user, std::string_view client, std::string_view service,
                          std::uint64_t pass_id);

class AuditLog {
 public:
  explicit AuditLog(Clock& clock) : clock_(clock), timer_(clock, [this] { flush(); }) {}
  ~AuditLog() { flush(); }
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // Selects whose calls are logged. `whose` is the value of the setting gateway.audit.
  void cover(std::string_view whose) noexcept {
    covers_users_ = whose != "off";
    covers_passes_ = whose == "all";
  }
  // `has_user` says that the caller is a signed-in user, or names a user.
  bool covers(bool has_user) const noexcept { return has_user ? covers_users_ : covers_passes_; }
  // `caller` comes from caller_fields(). A call without a result is logged as cancelled.
  void add(std::string_view caller, const CallRecord& call);
  // Counts the logged calls, without the extra lines of running calls.
  std::uint64_t lines() const noexcept { return lines_; }

  // This callback gets whole lines, and must not block.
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
