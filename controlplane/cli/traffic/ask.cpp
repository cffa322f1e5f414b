// ask: sends a request to an agent and prints the reply
#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sluice/agent.h"
#include "sluice/base/text_file.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace {

struct CloseAgent {
  void operator()(sluice_agent* agent) const noexcept { sluice_close(agent); }
};
struct FreeMessage {
  void operator()(sluice_message* message) const noexcept { sluice_free(message); }
};

std::unexpected<Error> failed(const sluice_error& error) {
  constexpr std::string_view kDelivered[] = {"not delivered", "delivered", "possibly delivered"};
  if (error.reason == SLUICE_INVALID) return wrong_usage(sluice_error_text(&error));
  std::string text = printable(sluice_error_text(&error));
  if (error.code != 0) text = fmt::format("code {}: {}", error.code, text);
  const auto delivered = kDelivered[static_cast<std::size_t>(error.delivered) % 3];
  if (!text.starts_with(delivered)) text += fmt::format(" ({})", delivered);
  return fail(ErrorCode::kUnavailable, std::move(text), ErrorSource::kRemote, error.retryable != 0);
}

// Returns the data of the request: the text on the command line, the content of a file ("@FILE"),
// or standard input.
Result<std::string> data_of(const Context& c) {
  const std::string text = c.args.text("data");
  if (c.args.has("data") && !text.starts_with('@')) return text;
  return read_data(c.args.has("data") ? text.substr(1) : "-", SLUICE_MAX_MESSAGE_BYTES);
}

std::uint32_t ms_of(const Context& c, std::string_view option) {
  const auto time = std::chrono::ceil<std::chrono::milliseconds>(c.args.duration(option));
  return static_cast<std::uint32_t>(std::min<std::int64_t>(time.count(), UINT32_MAX));
}

Result<std::unique_ptr<sluice_message, FreeMessage>> request(const Context& c, sluice_agent* agent,
                                                             std::string_view data) {
  const std::string to = c.args.text("DESTINATION");
  if (to.starts_with('*')) {
    return wrong_usage(
        "this command cannot send a request to all replicas: put @ before a capability to call one "
        "replica");
  }
  sluice_call call{};
  call.size = sizeof call;
  call.to = to.c_str();
  call.data = data.data();
  call.data_size = data.size();
  call.flags = SLUICE_ANSWER_WANTED | SLUICE_AWAITED | SLUICE_PRIORITY | SLUICE_PATIENT;
  call.timeout_ms = ms_of(c, "timeout");
  call.priority = static_cast<std::uint32_t>(c.args.number("priority"));
  call.wait_ms = std::max(ms_of(c, "wait"), 1U);  // 0 would mean the default
  const std::string traceparent = c.args.text("traceparent");
  call.traceparent = traceparent.c_str();
  call.flags |= SLUICE_TRACEPARENT;
  if (c.args.has("trace")) call.flags |= SLUICE_TRACE;
  sluice_event event{};
  const std::uint64_t id = sluice_submit(agent, &call, &event.error);
  if (id == 0) return failed(event.error);
  if (sluice_wait(agent, id, &event, -1) != 1) {
    return fail(ErrorCode::kUnavailable, "the agent was closed");
  }
  if (event.kind == SLUICE_EVENT_FAILED) return failed(event.error);
  return std::unique_ptr<sluice_message, FreeMessage>(event.message);
}

void write_caller(JsonWriter& json, const sluice_caller* caller) {
  json.key("caller");
  if (caller == nullptr) {
    json.null();
    return;
  }
  json.begin_object().member("name", std::string_view(caller->name));
  json.member("service", std::string_view(caller->service)).member("tenant", caller->tenant);
  json.member("pass_id", std::string_view(caller->pass_id));
  if (caller->user != nullptr) json.member("user", std::string_view(caller->user));
  json.end_object();
}

}  // namespace

Outcome ask(Context& c) {
  if (auto ok = check_agent_is_given(c); !ok) return std::unexpected(ok.error());
  const auto data = data_of(c);
  if (!data) return std::unexpected(data.error());
  const std::string path = c.args.text("file");
  const UniqueFd turn = wait_for_turn(c);
  const DeferredSigpipe sigpipe;
  sluice_options options{};
  options.size = sizeof options;
  options.file = path.empty() ? nullptr : path.c_str();
  sluice_error error;
  sluice_agent* opened = nullptr;
  if (sluice_open(&options, &opened, &error) != 0) return failed(error);
  const std::unique_ptr<sluice_agent, CloseAgent> agent(opened);

  const std::uint64_t start_ns = monotonic_ns();
  const auto reply = request(c, opened, *data);
  if (!reply) return std::unexpected(reply.error());
  const sluice_message* got = reply->get();
  const std::string_view text(static_cast<const char*>(got->data), got->size);
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("from", to_string(load<Id>(got->from)));
    json.member("round_trip_ns", monotonic_ns() - start_ns)
        .member("bytes", std::uint64_t{got->size});
    write_caller(json, sluice_caller_of(got));
    // JSON texts cannot hold other bytes.
    if (find_bad_utf8(text) == text.size()) {
      json.member("reply", text);
    } else {
      json.member("reply_hex", hex_of(text));
    }
    c.print(json.end_object().take());
    return kDone;
  }
  if (!c.environment.terminal) {
    c.print(text);
  } else {
    c.print(printable_lines(text) + (text.ends_with('\n') ? "" : "\n"));
  }
  return kDone;
}

}  // namespace sluice::cli
