#include "sdk/core/engine/access.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "sluice/agent/pass.hpp"
#include "sluice/wire/frame.hpp"

namespace sluice::agentlib {
namespace {

// Unlike a pattern of capabilities, this one may consist of stars.
bool is_service_pattern(std::string_view pattern) {
  const auto parts = std::ranges::count(pattern, '/') + 1;
  return (parts == 3 || (parts < 3 && pattern.ends_with("**"))) &&
         check_capability_pattern("x/" + std::string(pattern));
}

}  // namespace

Caller::Caller(std::string its_name, std::string its_user,
               std::shared_ptr<const agent::PassClaims> claims, bool is_readable,
               std::uint64_t until_s)
    : sluice_caller{},
      name_(std::move(its_name)),
      user_(std::move(its_user)),
      pass_id_(agent::pass_id_text(claims->id)),
      claims_(std::move(claims)),
      until_s_(until_s),
      limits_calls_(agent::limits_calls(*claims_)),
      is_readable_(is_readable) {
  name = name_.c_str();
  service = claims_->service.c_str();
  user = user_.empty() ? nullptr : user_.c_str();
  pass_id = pass_id_.c_str();
  tenant = claims_->tenant;
}

Result<CallerList> CallerList::parse(std::span<const std::string> patterns,
                                     std::uint16_t own_tenant) {
  constexpr std::size_t kMost = 1000;
  if (patterns.empty() || patterns.size() > kMost) {
    return fail(ErrorCode::kInvalidArgument,
                "a list of allowed callers must have 1 to 1000 services");
  }
  CallerList list;
  for (const std::string& pattern : patterns) {
    const std::size_t at = std::min(pattern.find('@'), pattern.size());
    Entry entry{pattern.substr(0, at), own_tenant};
    bool ok = is_service_pattern(entry.service);
    if (ok && at != pattern.size()) {
      const char* end = pattern.data() + pattern.size();
      const auto read = std::from_chars(pattern.data() + at + 1, end, entry.tenant);
      ok = read.ec == std::errc{} && read.ptr == end && entry.tenant != 0;
    }
    if (!ok) {
      return fail(ErrorCode::kInvalidArgument,
                  "'" + agent::without_passes(pattern.substr(0, kMaxNameBytes)) +
                      "' is not a valid caller; name a service without its instance, as in "
                      "acme/prod/web, acme/*/web or acme/**, and add @2 for a service of tenant 2");
    }
    list.entries_.push_back(std::move(entry));
  }
  return list;
}

bool CallerList::has(const Caller& caller) const noexcept {
  return std::ranges::any_of(entries_, [&](const Entry& entry) {
    return entry.tenant == caller.tenant &&
           agent::detail::fits_offer(entry.service, caller.claims().service);
  });
}

void Access::allow(std::uint64_t capability, std::optional<CallerList> callers) {
  std::erase_if(lists_, [&](const List& list) { return list.capability == capability >> 8; });
  if (callers) lists_.push_back({capability >> 8, std::move(*callers)});
}

std::uint16_t Access::judge(const Caller* caller, std::uint64_t sent_to) const {
  auto list = std::ranges::find(lists_, sent_to >> 8, &List::capability);
  // The program gets a message for a capability that it does not serve like one to its name.
  if (const auto others = std::ranges::find(lists_, 0U, &List::capability);
      others != lists_.end() && (list == lists_.end() || !registry_->capability_of(sent_to))) {
    list = others;
  }
  if (caller == nullptr) return list == lists_.end() ? 0 : denied_type::kClear;
  // The list comes first, because Engine::drop_if_denied() lets kPass pass.
  if (list != lists_.end() && !list->callers.has(*caller)) return denied_type::kCallers;
  if (!caller->limits_calls()) return 0;
  const auto capability = registry_->capability_of(sent_to);
  return capability && agent::may_reach(caller->claims(), *capability) ? 0 : denied_type::kPass;
}

bool Access::may_serve(const Caller& member, std::string_view capability) const {
  return agent::lacks_for(member.claims(), capability) == agent::Lacks::kNothing &&
         registry_->may_answer(member.claims().tenant, capability);
}

}  // namespace sluice::agentlib
