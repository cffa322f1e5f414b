#include "controlplane/cli/traffic/context_options.hpp"

#include <fmt/format.h>

#include "sluice/agent/users.hpp"
#include "sluice/base/baggage.hpp"

namespace sluice::cli {

Result<GivenContext> GivenContext::of(const Invocation& args) {
  Baggage metadata;
  for (const std::string_view entry : args.all("metadata")) {
    const std::size_t equals = entry.find('=');
    if (equals == std::string_view::npos)
      return wrong_usage("--metadata: expected KEY=VALUE, such as request=7");
    const std::string_view key = entry.substr(0, equals);
    if (metadata.find(key) != nullptr)
      return wrong_usage(fmt::format("--metadata: the key '{}' is given twice", key));
    if (auto ok = metadata.set(key, entry.substr(equals + 1)); !ok)
      return wrong_usage("--metadata: " + ok.error().message());
  }
  GivenContext given{metadata.text(), args.text("for-user")};
  if (auto ok = args.has("for-user") ? agent::check_user(given.for_user) : Status(); !ok)
    return wrong_usage("--for-user: " + ok.error().message());
  return given;
}

void GivenContext::add_to(sluice_call& call) const noexcept {
  call.flags |= SLUICE_METADATA | SLUICE_FOR_USER;
  call.metadata = metadata.c_str();
  call.for_user = for_user.c_str();
}

}  // namespace sluice::cli
