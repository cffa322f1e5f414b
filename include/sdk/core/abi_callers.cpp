// The C interface for callers: who has sent a message, in which trace, and who may.
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/abi.hpp"

namespace sluice::agentlib {

#pragma GCC visibility push(default)
extern "C" {

int sluice_allow(sluice_agent* agent, const char* capability, const char* const* patterns,
                 size_t count, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    std::optional<std::vector<std::string>> callers;
    if (patterns != nullptr) callers.emplace();
    for (std::size_t i = 0; i < count; ++i) {
      if (!callers || patterns[i] == nullptr)
        return tell(error, SLUICE_INVALID, "a pattern of callers is missing");
      callers->emplace_back(patterns[i]);
    }
    const auto ok = agent->core->allow(capability, callers);
    return ok ? 0 : tell(error, ok.error());
  });
}

const sluice_caller* sluice_caller_of(const sluice_message* message) {
  return message == nullptr ? nullptr : message_of(message).caller.get();
}

int sluice_caller_matches(sluice_agent* agent, const sluice_caller* caller,
                          const char* const* patterns, size_t count) {
  if (agent == nullptr || caller == nullptr || caller->service == nullptr || patterns == nullptr)
    return 0;
  for (std::size_t i = 0; i < count; ++i) {
    if (patterns[i] != nullptr && matches_caller(patterns[i], *caller, agent->core->tenant()))
      return 1;
  }
  return 0;
}

int sluice_traceparent(const sluice_message* message, char text[SLUICE_TRACEPARENT_BYTES]) {
  static_assert(SLUICE_TRACEPARENT_BYTES == kTraceparentBytes + 1);
  if (text == nullptr) return 0;
  text[0] = '\0';
  if (message == nullptr) return 0;
  const std::optional<TraceContext>& context = message_of(message).trace;
  if (!context) return 0;
  std::memcpy(text, traceparent_chars(*context).data(), SLUICE_TRACEPARENT_BYTES);
  return 1;
}

const char* sluice_tracestate(const sluice_message* message) {
  if (message == nullptr) return "";
  const std::optional<TraceContext>& context = message_of(message).trace;
  return context ? context->state.c_str() : "";
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
