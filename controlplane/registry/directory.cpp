#include "controlplane/registry/directory.hpp"

#include <utility>

#include "sluice/base/names.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {

namespace {

std::unexpected<Error> refuse(const Agent& held, ClaimSource next) {
  const std::string agent = "agent " + to_string(held.id);
  const std::string kind = " (" + std::string(to_string(held.kind)) + ")";
  if (next != ClaimSource::kMessage) {
    return fail(ErrorCode::kAlreadyExists, agent + " already exists" + kind);
  }
  if (held.kind != AgentKind::kRegistered) {
    return fail(ErrorCode::kAlreadyExists,
                agent + " is defined on this router" + kind + " and cannot register or unregister");
  }
  return fail(ErrorCode::kAlreadyExists, agent + " is registered under another tenant");
}

Status check_list_size(std::span<const std::string> names) {
  std::size_t bytes = 0;
  for (const std::string& name : names)
    bytes += name.size();
  if (std::ranges::find(names, kDrainingName) == names.end())
    return agent::check_capability_limits(names.size(), bytes);
  return agent::check_capability_limits(names.size() - 1, bytes - kDrainingName.size());
}

}  // namespace

Status check_spec(const Id& id, std::string_view name, std::span<const std::string> capabilities) {
  if (id.is_nil()) return fail(ErrorCode::kInvalidArgument, "the agent id must not be all zero");
  if (!name.empty()) {
    if (auto ok = check_agent_name(name); !ok) return ok;
    if (id_of_name(name) != id) {
      return fail(
          ErrorCode::kInvalidArgument,
          "agent id " + to_string(id) + " does not match the name '" + std::string(name) + "'");
    }
  }
  if (auto ok = check_list_size(capabilities); !ok) return ok;
  for (const auto& capability : capabilities) {
    if (auto ok = check_capability_name(capability); !ok) return ok;
  }
  return {};
}

Status Directory::check_claim(const Id& id, const Claim& next) const {
  const auto slot = table_.find(id);
  if (slot == kNoIndex) return {};
  const Agent& held = table_.at(slot);
  if (prefer(claim_of(held), next) == Preference::kHeld) return refuse(held, next.source);
  return {};
}

Result<Directory::Granted> Directory::claim(const AgentSpec& spec, ClaimSource source,
                                            std::uint32_t added_s) {
  const auto slot = table_.find(spec.id);
  if (slot == kNoIndex) return insert(spec, source, added_s);
  const Agent& held = table_.at(slot);
  switch (prefer(claim_of(held), {source, spec.tenant})) {
    case Preference::kHeld:
      break;
    case Preference::kSame:
      return change(slot, spec, source, added_s);
    case Preference::kNewer:
      erase(slot);
      return insert(spec, source, added_s);
  }
  return refuse(held, source);
}

Result<Directory::Granted> Directory::insert(const AgentSpec& spec, ClaimSource source,
                                             std::uint32_t added_s) {
  if (auto ok = admission_.check_new(spec, source, table_.size()); !ok)
    return std::unexpected(ok.error());
  if (auto ok = admission_.check_share(spec, source, table_, kNoIndex); !ok)
    return std::unexpected(ok.error());
  const std::uint32_t slot = table_.insert(spec, added_s);
  table_.set_waits(slot, spec.standby && source == ClaimSource::kMessage);
  for (auto* observer : observers_)
    observer->agent_added(slot);
  set_capabilities(slot, spec.capabilities);
  if (source == ClaimSource::kCommand) record_changed(spec.id, spec.tenant);
  return Granted{.slot = slot, .fresh = true, .other = true};
}

Result<Directory::Granted> Directory::change(std::uint32_t slot, const AgentSpec& spec,
                                             ClaimSource source, std::uint32_t added_s) {
  Granted granted{.slot = slot};
  // The existing data is newer than the record of the same agent that an earlier process saved.
  if (source == ClaimSource::kStore) return granted;
  if (auto ok = admission_.check_share(spec, source, table_, slot); !ok)
    return std::unexpected(ok.error());
  const Agent before = table_.at(slot);
  granted.moved = before.endpoint != spec.endpoint;
  if (granted.moved && source == ClaimSource::kMessage) {
    if (auto ok = admission_.check_address(spec.endpoint.address); !ok) {
      return std::unexpected(ok.error());
    }
  }
  granted.before = before.endpoint;
  const bool other_contact = before.contact != spec.contact;
  granted.role = before.standby != spec.standby;
  granted.other = other_contact || granted.role || (before.name == nullptr && !spec.name.empty());
  const bool waited = before.waits && !spec.standby;
  const bool elsewhere = before.peer != spec.peer || before.tenant != spec.tenant || waited;
  // Members are listed and counted by peer and tenant, and waiting agents do not count as members,
  // so the capabilities are first removed while the agent still has its old data.
  if (elsewhere) set_capabilities(slot, {});
  table_.assign(slot, spec, added_s);
  if (granted.moved || granted.role || other_contact || elsewhere) {
    for (auto* observer : observers_)
      observer->agent_moved(slot);
  }
  if (set_capabilities(slot, spec.capabilities)) granted.other = true;
  // The configuration now provides the agent, so its record is no longer needed in the store.
  if (source == ClaimSource::kConfiguration && !before.is_configured()) {
    record_changed(spec.id, before.tenant);
  }
  return granted;
}

bool Directory::set_capabilities(std::uint32_t slot, std::span<const std::string> names) {
  const auto tell = [this, slot](std::uint32_t capability, bool added) {
    for (auto* observer : observers_) {
      if (added) {
        observer->member_added(capability, slot);
      } else {
        observer->member_removed(capability, slot);
      }
    }
  };
  const auto tell_sets = [this, slot](std::uint32_t before, std::uint32_t after) {
    for (auto* observer : observers_)
      observer->set_changed(slot, before, after);
  };
  return table_.set_capabilities(slot, names, tell, tell_sets);
}

Status Directory::remove(const Id& id) {
  const auto slot = table_.find(id);
  if (slot == kNoIndex) return fail(ErrorCode::kNotFound, "no agent " + to_string(id));
  erase(slot);
  return {};
}

void Directory::remove_if(const std::function<bool(const Agent&)>& gone) {
  for (std::uint32_t slot = 0; slot < table_.slots_end(); ++slot) {
    if (table_.at(slot).is_used() && gone(table_.at(slot))) erase(slot);
  }
}

void Directory::remove_listed_if(const std::function<bool(const Agent&)>& gone) {
  for (auto slot = table_.next_listed(0); slot < table_.slots_end();
       slot = table_.next_listed(slot + 1)) {
    if (gone(table_.at(slot))) erase(slot);
  }
}

void Directory::erase(std::uint32_t slot) {
  const Agent& agent = table_.at(slot);
  if (!agent.is_configured()) record_changed(agent.id, agent.tenant);
  set_capabilities(slot, {});
  for (auto* observer : observers_)
    observer->agent_removed(slot);
  table_.erase(slot);
}

void Directory::set_waits(std::uint32_t slot, bool waits) {
  const Agent& agent = table_.at(slot);
  if (agent.waits == waits) return;
  const auto capabilities = table_.capabilities().names_of(agent.capabilities);
  set_capabilities(slot, {});
  table_.set_waits(slot, waits);
  for (auto* observer : observers_)
    observer->agent_moved(slot);
  set_capabilities(slot, capabilities);
}

Result<bool> Directory::set_capability(std::uint32_t slot, const std::string& name, bool offered) {
  const Agent& agent = table_.at(slot);
  auto names = table_.capabilities().names_of(agent.capabilities);
  std::erase(names, name);
  if (offered) names.push_back(name);
  if (auto ok = check_list_size(names); !ok)
    return fail(ErrorCode::kExhausted, ok.error().message());
  const bool changed = set_capabilities(slot, names);
  if (changed && !agent.is_configured()) record_changed(agent.id, agent.tenant);
  return changed;
}

void Directory::keep_configured(const Id& id, std::uint8_t generation) {
  const auto slot = table_.find(id);
  if (slot != kNoIndex && table_.at(slot).is_configured()) table_.set_generation(slot, generation);
}

void Directory::record_changed(const Id& id, std::uint16_t tenant) {
  for (auto* observer : observers_)
    observer->record_changed(id, tenant);
}

}  // namespace sluice::controlplane
