// ask: sends a request to an agent and prints the reply
#include <algorithm>
#include <memory>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "controlplane/cli/traffic/context_options.hpp"
#include "controlplane/cli/traffic/requests.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sluice/agent.h"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli {
namespace {

struct FreeMessage {
  void operator()(sluice_message* message) const noexcept { sluice_free(message); }
};

Result<std::unique_ptr<sluice_message, FreeMessage>> request(const Context& c, sluice_agent* agent,
                                                             std::string_view data,
                                                             const GivenContext& context) {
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
  call.timeout_ms = option_ms(c, "timeout");
  call.priority = static_cast<std::uint32_t>(c.args.number("priority"));
  call.wait_ms = std::max(option_ms(c, "wait"), 1U);  // 0 would mean the default
  const std::string traceparent = c.args.text("traceparent");
  call.traceparent = traceparent.c_str();
  call.flags |= SLUICE_TRACEPARENT;
  if (c.args.has("trace")) call.flags |= SLUICE_TRACE;
  context.add_to(call);
  sluice_event event{};
  const std::uint64_t id = sluice_submit(agent, &call, &event.error);
  if (id == 0) return call_error(event.error);
  if (sluice_wait(agent, id, &event, -1) != 1) {
    return fail(ErrorCode::kUnavailable, "the agent was closed");
  }
  if (event.kind == SLUICE_EVENT_FAILED) return call_error(event.error);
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
  const auto context = GivenContext::of(c.args);
  if (!context) return std::unexpected(context.error());
  const auto data = request_data(c);
  if (!data) return std::unexpected(data.error());
  const std::string path = c.args.text("file");
  const UniqueFd turn = wait_for_turn(c);
  const DeferredSigpipe sigpipe;
  const auto agent = open_agent({.file = path.empty() ? nullptr : path.c_str()});
  if (!agent) return std::unexpected(agent.error());

  const std::uint64_t start_ns = monotonic_ns();
  const auto reply = request(c, agent->get(), *data, *context);
  if (!reply) return std::unexpected(reply.error());
  const sluice_message* got = reply->get();
  const std::string_view text(static_cast<const char*>(got->data), got->size);
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("from", to_string(load<Id>(got->from)));
    json.member("round_trip_ns", monotonic_ns() - start_ns)
        .member("bytes", std::uint64_t{got->size});
    write_caller(json, sluice_caller_of(got));
    write_reply(json, text);
    c.print(json.end_object().take());
    return kDone;
  }
  print_reply(c, text);
  return kDone;
}

}  // namespace sluice::cli
