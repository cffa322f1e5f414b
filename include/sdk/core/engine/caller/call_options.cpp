#include "sdk/core/engine/caller/call_options.hpp"

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "sdk/core/engine/common/record_batch.hpp"
#include "sluice/base/expression.hpp"
#include "sluice/base/names.hpp"
#include "sluice/wire/context_option.hpp"

namespace sluice::agentlib {

bool is_consistent(const CallOptions& options) noexcept {
  const bool may_be_ordered = !options.to.capability && !options.is_post && options.type == 0 &&
                              (options.flags & (SLUICE_ANSWER_WANTED | SLUICE_MORE)) == 0;
  if (options.is_ordered && !may_be_ordered) return false;
  const std::size_t max_batch = options.is_ordered ? BatchedRecord::kMaxPerBatch : 1;
  if (options.batch_size == 0 || options.batch_size > max_batch) return false;
  const std::size_t bytes = options.header_option.size();
  if (options.context &&
      (options.is_post || options.is_ordered || bytes + sizeof(ContextOption) > kMaxOptionBytes))
    return false;
  return bytes == 0 || (bytes <= kMaxOptionBytes && bytes % kHeaderUnitBytes == 0 &&
                        !options.to.all && (options.flags & SLUICE_REPEATABLE) == 0);
}

Status set_context(CallOptions& options, const ContextOptions& given, ContextPtr inherited) {
  options.flags &= ~std::uint32_t{SLUICE_METADATA | SLUICE_FOR_USER};
  options.context = std::move(inherited);
  if (!given.metadata && !given.for_user) return {};
  CallContext context = options.context ? *options.context : CallContext();
  if (given.metadata) {
    auto metadata = Baggage::parse(*given.metadata);
    if (!metadata) return std::unexpected(metadata.error());
    context.metadata = *std::move(metadata);
    options.flags |= SLUICE_METADATA;
  }
  if (given.for_user) {
    auto user = User::parse(*given.for_user);
    if (!user) return std::unexpected(user.error());
    context.user = *std::move(user);
    options.flags |= SLUICE_FOR_USER;
  }
  const bool is_empty = context.metadata.empty() && !context.user;
  options.context = is_empty ? nullptr : std::make_shared<const CallContext>(std::move(context));
  return {};
}

bool has_explicit_context(const CallOptions& options) noexcept {
  return options.context &&
         (((options.flags & SLUICE_METADATA) != 0 && !options.context->metadata.empty()) ||
          ((options.flags & SLUICE_FOR_USER) != 0 && options.context->user));
}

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
