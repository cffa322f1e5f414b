// A router of which only the calls matter: agents offer capabilities, and callers report. Time is
// virtual. One thread.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/config.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/names.hpp"

namespace sluice::calls {

// The calls of one report to one service.
struct Made {
  std::string to;
  std::uint32_t calls = 1;
  std::uint32_t failed = 0;
  CallFailure reason = CallFailure::kHandlerError;
  std::string member = {};  // at which they have ended
  std::uint64_t took_us = 1000;
  std::string tool = {};
  std::string caller = "acme/prod/shop";
  std::uint16_t tenant = 1;
  CallKind kind = CallKind::kRequest;
  CallTarget target = CallTarget::kCapability;
  std::uint16_t code = 500;
  // The handlers of this capability have waited for the calls. It is empty for requests by name.
  std::optional<std::string> parent = std::nullopt;
  bool knows_parents = true;
};

inline std::uint64_t parent_address(const std::string& capability) {
  return capability.empty() ? 0 : load<Big64>(id_of_name(capability).bytes.data()).get() >> 8;
}

inline Made to_nobody(std::string to, std::uint32_t calls) {
  return {.to = std::move(to), .calls = calls, .failed = calls, .reason = CallFailure::kNoMember};
}

struct ReportingRouter {
  void report(const Made& made) {
    const bool is_cancelled = made.reason == CallFailure::kCancelled;
    const MemberCalls member{{made.calls, is_cancelled ? 0 : made.failed}, id_of_name(made.member)};
    CallRow row;
    row.kind = made.kind;
    row.target = made.target;
    row.name = made.to;
    row.tool = made.tool;
    row.calls = made.calls;
    row.failed[static_cast<std::size_t>(made.reason)] = made.failed;
    row.waited = row.taken = {{made.calls}, time_bucket(made.took_us), made.took_us * made.calls};
    if (!made.member.empty()) row.members = {member};
    if (made.parent) row.parents = {{member, parent_address(*made.parent)}};
    row.knows_parents = made.knows_parents;
    if (made.failed != 0)
      row.last_error = {made.reason, made.code, made.member.empty() ? Id() : member.id,
                        "<b>no</b>"};
    call_stats.table().calls_reported({{}, made.tenant, made.caller}, {&row, 1}, {now_ns, now_ns});
  }
  void offer(const std::string& name, const std::string& capability, std::uint16_t tenant = 1) {
    const std::vector<std::string> capabilities{capability};
    ASSERT_TRUE(registry.add({.id = id_of_name(name),
                              .name = name,
                              .tenant = tenant,
                              .endpoint = parse_endpoint("10.0.0.2:7601").value_or(Endpoint{}),
                              .capabilities = capabilities},
                             {}));
  }
  void remove(const std::string& name) { ASSERT_TRUE(registry.remove(id_of_name(name), {})); }
  void pass(unsigned seconds) {
    for (unsigned second = 0; second < seconds; ++second)
      call_stats.tick(now_ns += kNsPerSecond);
  }
  std::uint32_t now_s() const { return call_stats.table().seconds(now_ns); }
  const ServiceCalls* row(std::string_view name, std::uint16_t tenant = 1) const {
    const auto kind = name == kOtherName ? ServiceKind::kOther : ServiceKind::kCapability;
    return call_stats.table().find(tenant, kind, name);
  }

  std::uint64_t now_ns = 3 * kNsPerSecond;
  controlplane::Tenants tenants{{1, {.name = "one"}}, {2, {.name = "two"}}};
  controlplane::Registry registry{SipKey{1, 2}};
  controlplane::CallReports reports{registry, {}};
  std::vector<config::Capability> configured;
  CallStats call_stats{{registry, tenants, reports, nullptr, &configured}, {now_ns, now_ns}};
};

}  // namespace sluice::calls
