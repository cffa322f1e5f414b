// The C interface for callers: who has sent a message, and who may.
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

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
