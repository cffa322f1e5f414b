// answer: replies to requests, so that `sluice ask` has somebody to ask
#include <fmt/format.h>
#include <systemd/sd-daemon.h>

#include <memory>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sluice/agent.h"

namespace sluice::cli {

Outcome answer_requests(Context& c) {
  if (auto ok = check_agent_is_given(c); !ok) return std::unexpected(ok.error());
  const std::string path = c.args.text("file");
  const std::string capability = c.args.text("CAPABILITY");
  const std::string reply = c.args.text("data");
  const DeferredSigpipe sigpipe;
  sluice_options options{};
  options.size = sizeof options;
  options.file = path.empty() ? nullptr : path.c_str();
  sluice_error error;
  sluice_agent* agent = nullptr;
  const auto refused = [&] {
    return fail(ErrorCode::kUnavailable, printable(sluice_error_text(&error)));
  };
  if (sluice_open(&options, &agent, &error) != 0) return refused();
  const std::unique_ptr<sluice_agent, decltype(&sluice_close)> closes(agent, &sluice_close);
  if (sluice_serve(agent, capability.c_str(), &error) != 0) return refused();
  StopSignal stop;
  c.environment.err(fmt::format("answering requests to @{}\n", capability));
  ::sd_notify(0, "READY=1");
  const std::uint64_t most = c.args.has("count") ? c.args.number("count") : UINT64_MAX;
  std::uint64_t answered = 0;
  while (answered < most && !stop.requested()) {
    sluice_event event;
    const int got = sluice_next(agent, &event, static_cast<int>(StopSignal::kLookAgain.count()));
    if (got < 0) return fail(ErrorCode::kUnavailable, "the agent was closed");
    if (got == 0) continue;
    const sluice_message* request = event.message;
    if (event.kind == SLUICE_EVENT_MESSAGE && (request->flags & SLUICE_ANSWER_WANTED) != 0) {
      const std::string_view text =
          c.args.has("data")
              ? std::string_view(reply)
              : std::string_view(static_cast<const char*>(request->data), request->size);
      if (sluice_reply(agent, request, text.data(), text.size(), 0, nullptr) == 0) ++answered;
    } else if (event.kind == SLUICE_EVENT_ROUTER && event.error.reason != SLUICE_OK) {
      const std::string text = printable(sluice_error_text(&event.error));
      if (sluice_registered(agent, &error) != 0 && error.retryable == 0) return refused();
      c.environment.err(text + "\n");
    } else if (event.kind == SLUICE_EVENT_WARNING) {
      c.environment.err("warning: " + printable(sluice_error_text(&event.error)) + "\n");
    }
    sluice_free(event.message);
  }
  c.print(c.json ? JsonWriter().begin_object().member("answered", answered).end_object().take()
                 : fmt::format("answered {}\n", counted(answered, "request")));
  return kDone;
}

}  // namespace sluice::cli
