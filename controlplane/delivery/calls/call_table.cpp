#include "controlplane/delivery/calls/call_table.hpp"

#include <algorithm>

#include "sluice/base/names.hpp"

namespace sluice::calls {
namespace {

constexpr std::uint64_t kStepNs = kStepS * kNsPerSecond;
constexpr std::uint32_t kKeepLabelsS = 300;  // Prometheus must see a last burst of calls.

ServiceKind kind_of(const CallRow& row) {
  if (row.target == CallTarget::kId) return ServiceKind::kId;
  if (row.target == CallTarget::kOther || row.name.empty()) return ServiceKind::kOther;
  return row.target == CallTarget::kService ? ServiceKind::kName : ServiceKind::kCapability;
}

// The other two rows exist once for each tenant, and need no share.
bool is_named(ServiceKind kind) {
  return kind == ServiceKind::kCapability || kind == ServiceKind::kName;
}

std::size_t index_of(ServiceKind kind) {
  return static_cast<std::size_t>(kind);
}

bool take_room(controlplane::SharedRoom& room, std::uint16_t tenant) {
  if (!room.may_take(tenant)) return false;
  room.add(tenant);
  return true;
}

}  // namespace

// The seconds begin so late that no time before them is negative.
CallTable::CallTable(Parts parts, controlplane::Time start)
    : parts_(std::move(parts)),
      shift_ns_((kForgetS + kStepS) * kNsPerSecond + start.realtime_ns % kStepNs -
                start.monotonic_ns % kStepNs) {}

void CallTable::calls_reported(const controlplane::Reporter& reporter,
                               std::span<const CallRow> rows, controlplane::Time now) {
  const std::uint16_t tenant = reporter.tenant;
  const ReportArrival at{reporter.id, reporter.service.empty() ? kUnnamed : reporter.service,
                         seconds(now.monotonic_ns), parts_.interval_s(tenant)};
  OfTenant& own = tenants_[tenant];
  for (const CallRow& row : rows) {
    if (row.kind != CallKind::kHandled || row.target == CallTarget::kCapability) {
      add(tenant, own, row, at);
    } else if (row.last_error || find(tenant, ServiceKind::kName, at.service) != nullptr) {
      // These messages, such as published records, were addressed to the agent itself.
      CallRow by_name = row;
      by_name.target = CallTarget::kService;
      by_name.name = at.service;
      add(tenant, own, by_name, at);
    }
  }
}

void CallTable::add(std::uint16_t tenant, OfTenant& own, const CallRow& row,
                    const ReportArrival& at) {
  ServiceCalls& calls = row_for(tenant, own, row, at.now_s);
  const bool may_be_absent = row.kind == CallKind::kPost || absences_in(row) != 0 ||
                             row.failed_as(CallFailure::kCancelled) != 0;
  if (!calls.capability.is_nil() && (may_be_absent || calls.is_absent()) &&
      std::exchange(calls.looked_s, at.now_s) != at.now_s)
    calls.set_has_members(parts_.has_members(tenant, row.name, calls.capability), at.now_s);
  calls.add(row, at);
  has_suspects_ = has_suspects_ || calls.judged().has_failed(at.now_s, 0);
  if (row.kind == CallKind::kHandled && !row.last_error) return;
  if (!calls.exported && is_named(calls.kind())) give_labels(tenant, own, calls, row);
  (calls.exported ? *calls.exported : own.not_exported).add(row);
  if (!row.tool.empty()) add_tool(tenant, own, calls, row, at.now_s);
}

// Mistyped or generated names must leave some labels for real services.
void CallTable::give_labels(std::uint16_t tenant, OfTenant& own, ServiceCalls& calls,
                            const CallRow& row) {
  if (!calls.is_spare && exported_services_.may_take(tenant) &&
      (!row.members.empty() || exported_services_.of(tenant) < kMostExported / 2 ||
       (!calls.capability.is_nil() && parts_.has_members(tenant, row.name, calls.capability)))) {
    exported_services_.add(tenant);
    calls.exported = std::make_unique<Figures>();
  } else {
    own.lacks_labels = true;
  }
}

void CallTable::free_labels(std::uint16_t tenant, ServiceCalls& calls) {
  if (std::exchange(calls.exported, nullptr)) exported_services_.remove(tenant);
  for (auto& [name, tool] : calls.tools)
    if (std::exchange(tool.exported, nullptr)) exported_tools_.remove(tenant);
}

ServiceCalls& CallTable::row_for(std::uint16_t tenant, OfTenant& own, const CallRow& row,
                                 std::uint32_t now_s) {
  ServiceKind kind = kind_of(row);
  if (is_named(kind)) {
    Rows& rows = own.rows[index_of(kind)];
    if (const auto found = rows.find(row.name); found != rows.end()) return found->second;
    if (ServiceCalls* made = new_row(tenant, own, kind, row, now_s)) return *made;
    kind = ServiceKind::kOther;
  }
  if (kind == ServiceKind::kOther) without_row_.add(tenant, row.calls);
  Rows& rows = own.rows[index_of(kind)];
  if (rows.empty()) {
    const bool is_by_id = kind == ServiceKind::kId;
    rows.emplace(is_by_id ? kByIdName : kOtherName, kind);
    if (is_by_id) rows.begin()->second.exported = std::make_unique<Figures>();
  }
  return rows.begin()->second;
}

// Only rows that a review has chosen give way, so a flood of names makes few rows a second.
ServiceCalls* CallTable::new_row(std::uint16_t tenant, OfTenant& own, ServiceKind kind,
                                 const CallRow& row, std::uint32_t now_s) {
  const bool is_spare = !take_room(services_, tenant);
  if (is_spare) {
    own.crowded_s = now_s;
    if (2 * faults_in(row.failed) <= row.calls) return nullptr;
    if (!take_room(spare_, tenant)) {
      if (own.weakest.empty()) return nullptr;
      const auto [weak_kind, weak] = own.weakest.back();
      own.weakest.pop_back();
      without_row_.add(tenant, weak->second.counts().total.all_calls());
      erase(tenant, own, weak_kind, weak);
      spare_.add(tenant);
    }
  }
  ServiceCalls& calls = own.rows[index_of(kind)].emplace(row.name, kind).first->second;
  calls.is_spare = is_spare;
  if (kind == ServiceKind::kCapability && check_capability_name(row.name))
    calls.capability = id_of_name(row.name);
  return &calls;
}

void CallTable::add_tool(std::uint16_t tenant, OfTenant& own, ServiceCalls& calls,
                         const CallRow& row, std::uint32_t now_s) {
  auto tool = calls.tools.find(row.tool);
  if (tool == calls.tools.end()) {
    // One row of each service needs no share.
    if (row.tool != kOtherName && calls.tools.size() + 1 < kMostTools &&
        take_room(tools_, tenant)) {
      tool = calls.tools.try_emplace(std::string(row.tool)).first;
    } else {
      own.crowded_s = now_s;
      tool = calls.tools.try_emplace(std::string(kOtherName)).first;
    }
  }
  tool->second.counts.add(row, now_s);
  tool->second.used_s = now_s;
  auto& exported = tool->second.exported;
  if (!exported && calls.exported && tool->first != kOtherName &&
      take_room(exported_tools_, tenant))
    exported = std::make_unique<Figures>();
  (exported ? *exported : own.tools_not_exported).add(row);
}

void CallTable::forget_tools(std::uint16_t tenant, ServiceCalls& calls, std::uint32_t before_s) {
  std::erase_if(calls.tools, [&](const auto& tool) {
    if (tool.second.used_s >= before_s) return false;
    if (tool.first != kOtherName) tools_.remove(tenant);
    if (tool.second.exported) exported_tools_.remove(tenant);
    return true;
  });
}

CallTable::Rows::iterator CallTable::erase(std::uint16_t tenant, OfTenant& own, ServiceKind kind,
                                           Rows::iterator row) {
  ServiceCalls& calls = row->second;
  forget_tools(tenant, calls, UINT32_MAX);
  if (is_named(kind)) {
    (calls.is_spare ? spare_ : services_).remove(tenant);
    free_labels(tenant, calls);
  }
  return own.rows[index_of(kind)].erase(row);
}

void CallTable::review(std::uint64_t now_ns) {
  const std::uint32_t now_s = seconds(now_ns);
  has_suspects_ = false;
  for (auto& [tenant, own] : tenants_)
    review(tenant, own, now_s);
}

void CallTable::review(std::uint16_t tenant, OfTenant& own, std::uint32_t now_s) {
  const bool is_crowded = now_s - own.crowded_s <= kWindowS;
  const std::uint32_t before_s = now_s - (is_crowded ? kForgetCrowdedS : kForgetS);
  std::size_t erased = 0;
  own.weakest.clear();
  for (std::size_t index = 0; index < kServiceKinds; ++index) {
    const auto kind = static_cast<ServiceKind>(index);
    for (auto row = own.rows[index].begin(); row != own.rows[index].end();) {
      ServiceCalls& calls = row->second;
      if (calls.used_s() < before_s && erased++ < kMostForgottenAtOnce) {
        row = erase(tenant, own, kind, row);
        continue;
      }
      forget_tools(tenant, calls, before_s);
      if (is_named(kind)) review(tenant, own, row->first, calls, now_s);
      if (calls.is_spare && take_room(services_, tenant)) {
        spare_.remove(tenant);
        calls.is_spare = false;
      }
      if (calls.is_spare) own.weakest.emplace_back(kind, row);
      ++row;
    }
  }
  own.lacks_labels = false;
  std::ranges::sort(own.weakest, std::greater(), [&](const auto& one) {
    const ServiceCalls& calls = one.second->second;
    return std::pair(calls.counts().recent_calls(now_s), calls.used_s());
  });
  const auto kept = static_cast<std::ptrdiff_t>(own.weakest.size() / 2);
  own.weakest.erase(own.weakest.begin(), own.weakest.begin() + kept);
}

void CallTable::review(std::uint16_t tenant, const OfTenant& own, const std::string& name,
                       ServiceCalls& calls, std::uint32_t now_s) {
  const bool is_single = !calls.capability.is_nil();
  const auto has_members = [&] { return parts_.has_members(tenant, name, calls.capability); };
  if (is_single && calls.watches_members(now_s)) calls.set_has_members(has_members(), now_s);
  const std::uint32_t idle_s = now_s - calls.used_s();
  // The members of other destinations are not known, so these keep their labels while there are
  // enough.
  if (calls.exported && idle_s > (own.lacks_labels && is_single ? kStepS : kKeepLabelsS) &&
      (is_single ? !has_members() : own.lacks_labels))
    free_labels(tenant, calls);
  if (calls.kind() == ServiceKind::kCapability && idle_s <= kWindowS)
    calls.thresholds = parts_.thresholds(tenant, name);
  has_suspects_ = has_suspects_ || calls.is_suspect(now_s);
}

void CallTable::forget(std::uint16_t tenant) {
  const auto own = tenants_.find(tenant);
  if (own == tenants_.end()) return;
  for (std::size_t index = 0; index < kServiceKinds; ++index) {
    Rows& rows = own->second.rows[index];
    while (!rows.empty())
      erase(tenant, own->second, static_cast<ServiceKind>(index), rows.begin());
  }
  if (const std::uint64_t count = without_row_.of(tenant); count != 0)
    without_row_.remove(tenant, count);
  tenants_.erase(own);
}

const ServiceCalls* CallTable::find(std::uint16_t tenant, ServiceKind kind,
                                    std::string_view name) const {
  const auto own = tenants_.find(tenant);
  if (own == tenants_.end()) return nullptr;
  const Rows& rows = own->second.rows[index_of(kind)];
  const auto row = rows.find(name);
  return row == rows.end() ? nullptr : &row->second;
}

void CallTable::for_each(const Visit& visit) const {
  for (const auto& [tenant, own] : tenants_) {
    for (std::size_t index = 0; index < kServiceKinds; ++index)
      for (const auto& [name, calls] : own.rows[index])
        visit(tenant, static_cast<ServiceKind>(index), name, calls);
  }
}

// Each call is counted in exactly one series.
std::vector<Exported> CallTable::exported() const {
  std::vector<Exported> all;
  for_each([&](auto tenant, ServiceKind kind, const std::string& name, const ServiceCalls& calls) {
    if (!calls.exported) return;
    all.push_back({tenant, kind, name, {}, *calls.exported});
    for (const auto& [tool_name, tool] : calls.tools)
      if (tool.exported) all.push_back({tenant, kind, name, tool_name, *tool.exported});
  });
  const std::string other(kOtherName);
  for (const auto& [tenant, own] : tenants_) {
    if (own.not_exported.all_calls() + own.not_exported.errors() != 0)
      all.push_back({tenant, ServiceKind::kOther, other, {}, own.not_exported});
    if (own.tools_not_exported.all_calls() != 0)
      all.push_back({tenant, ServiceKind::kOther, other, other, own.tools_not_exported});
  }
  return all;
}

}  // namespace sluice::calls
