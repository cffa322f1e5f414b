#include "sdk/core/engine/caller/call_options.hpp"

#include <memory>
#include <string>
#include <string_view>

#include "sluice/base/expression.hpp"
#include "sluice/base/names.hpp"

namespace sluice::agentlib {

Result<CallOptions> options_for(std::string_view destination) {
  CallOptions options;
  Target& to = options.to;
  to.all = destination.starts_with('*');
  to.capability = to.all || destination.starts_with('@');
  const std::string_view name = destination.substr(to.capability ? 1 : 0);
  if (!to.capability) {
    const auto id = parse_agent(name);
    if (!id) return std::unexpected(id.error());
    to.id = *id;
    options.service = service_of(name);
  } else if (check_capability_name(name)) {
    to.id = id_of_name(name);
    options.capability = std::make_shared<const std::string>(name);
  } else if (const auto expression = Expression::parse(name)) {
    options.expression = expression->text();
  } else {
    return std::unexpected(expression.error());
  }
  return options;
}

std::shared_ptr<const std::string> service_of(std::string_view agent) {
  const std::size_t end = agent.rfind('/');
  if (end == std::string_view::npos) return nullptr;
  return std::make_shared<const std::string>(agent.substr(0, end));
}

}  // namespace sluice::agentlib
