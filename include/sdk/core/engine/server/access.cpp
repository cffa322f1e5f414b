#include "sdk/core/engine/server/access.hpp"

#include <algorithm>
#include <utility>

#include "sdk/core/engine/common/tool_call.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/wire/frame.hpp"

namespace sluice::agentlib {
namespace {

// Unlike a pattern of capabilities, this one may consist of stars.
bool is_service_pattern(std::string_view pattern) {
  const auto parts = std::ranges::count(pattern, '/') + 1;
  return (parts == 3 || (parts < 3 && pattern.ends_with("**"))) &&
         check_capability_pattern("x/" + std::string(pattern));
}

struct CallerPattern {
  std::string_view service;
  std::uint16_t tenant = 0;

  static std::optional<CallerPattern> split(std::string_view text,
                                            std::uint16_t own_tenant) noexcept {
    const std::size_t at = text.find('@');
    CallerPattern pattern{text.substr(0, at), own_tenant};
    if (at == std::string_view::npos) return pattern;
    pattern.tenant = parse_number<decltype(pattern.tenant)>(text.substr(at + 1)).value_or(0);
    if (pattern.tenant == 0) return std::nullopt;
    return pattern;
  }
  bool matches(std::string_view its_service, std::uint32_t its_tenant) const noexcept {
    return tenant == its_tenant && agent::detail::fits_offer(service, its_service);
  }
};

}  // namespace

bool matches_caller(std::string_view pattern, const sluice_caller& caller,
                    std::uint16_t own_tenant) noexcept {
  const auto split = CallerPattern::split(pattern, own_tenant);
  return split && split->matches(caller.service, caller.tenant);
}

Result<CallerList> CallerList::parse(std::span<const std::string> patterns,
                                     std::uint16_t own_tenant) {
  constexpr std::size_t kMax = 1000;
  if (patterns.empty() || patterns.size() > kMax) {
    return fail(ErrorCode::kInvalidArgument,
                "a list of allowed callers must have 1 to 1000 services");
  }
  CallerList list;
  for (const std::string& pattern : patterns) {
    const auto split = CallerPattern::split(pattern, own_tenant);
    if (!split || !is_service_pattern(split->service)) {
      return fail(ErrorCode::kInvalidArgument,
                  "'" + agent::without_passes(pattern.substr(0, kMaxNameBytes)) +
                      "' is not a valid caller; name a service without its instance, as in "
                      "acme/prod/web, acme/*/web or acme/**, and add @2 for a service of tenant 2");
    }
    list.entries_.push_back({std::string(split->service), split->tenant});
  }
  return list;
}

bool CallerList::has(const PeerIdentity& caller) const noexcept {
  return std::ranges::any_of(entries_, [&](const Entry& entry) {
    return CallerPattern{entry.service, entry.tenant}.matches(caller.claims().service,
                                                              caller.tenant);
  });
}

void Access::allow(std::uint64_t capability, std::optional<CallerList> callers) {
  if (capability == 0) guards_aliases_ = false;
  std::erase_if(lists_, [&](const List& list) { return list.capability == capability >> 8; });
  if (callers) lists_.push_back({capability >> 8, std::move(*callers)});
}

bool Access::is_listed(const PeerIdentity* caller, std::uint64_t sent_to) const {
  const auto admits = [&](const List& list) {
    return caller != nullptr && list.callers.has(*caller);
  };
  const auto own = std::ranges::find(lists_, sent_to >> 8, &List::capability);
  if (own != lists_.end() && lists_.size() == 1) return admits(*own);
  const auto others = std::ranges::find(lists_, 0U, &List::capability);
  if (own != lists_.end() && others == lists_.end() && !guards_aliases_) return admits(*own);
  // The program gets a message for a capability that it does not serve like one to its name.
  const auto name = registry_->capability_of(sent_to);
  if (name && own != lists_.end()) return admits(*own);
  // A weight describes the whole agent, and the program may have attached it to any handler.
  const bool is_weight = name && name->starts_with("weight:");
  if (others != lists_.end() && !is_weight) return admits(*others);
  const bool is_alias = is_weight || (guards_aliases_ && (!name || name->contains(':')));
  return !is_alias || std::ranges::all_of(lists_, admits);
}

std::uint16_t Access::judge(const PeerIdentity* caller, std::uint64_t sent_to) const {
  // The list comes first, because Handlers::drop_if_denied() lets kPass pass.
  if (has_lists() && !is_listed(caller, sent_to))
    return caller == nullptr ? denied_type::kClear : denied_type::kCallers;
  if (caller == nullptr || !caller->limits_calls()) return 0;
  const auto capability = registry_->capability_of(sent_to);
  return capability && agent::may_reach(caller->claims(), *capability) ? 0 : denied_type::kPass;
}

std::uint64_t Access::tool_server_of(std::uint64_t function) const {
  const auto name = registry_ != nullptr ? registry_->capability_of(function) : nullptr;
  if (!name) return 0;
  const Id id = id_of_name(tool_call::server_of(*name));
  const std::uint64_t server = load<Big64>(id.bytes.data()).get();
  return registry_->capability_of(server) ? server : 0;
}

bool Access::may_serve(const PeerIdentity* member, std::string_view capability) const {
  return (member == nullptr ||
          agent::lacks_for(member->claims(), capability) == agent::Lacks::kNothing) &&
         (registry_ == nullptr || registry_->may_answer(member, capability));
}

}  // namespace sluice::agentlib
