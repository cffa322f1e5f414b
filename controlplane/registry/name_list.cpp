#include "controlplane/registry/name_list.hpp"

#include <algorithm>
#include <iterator>
#include <span>

#include "agent.pb.h"
#include "sluice/base/names.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::size_t kMostNamesSeen = 1024;  // of each tenant, so that other work need not wait
constexpr std::size_t kMostNamesKept = 100;   // a reply has room for hardly more
// Of a reply, which must fit into a datagram that is not fragmented on any link.
constexpr std::size_t kMostNameReplyBytes = 1200;
constexpr std::size_t kMostSilentBytes = 400;

FoundNames first_names_of(const Capabilities& capabilities, const SoughtNames& sought,
                          std::uint16_t tenant, bool with_peers) {
  const std::string_view fixed =
      std::string_view(sought.pattern).substr(0, sought.pattern.find('*'));
  FoundNames found;
  std::size_t seen = 0;
  const auto visit = [&](const Capability& capability) {
    if (!capability.name.starts_with(fixed)) return false;
    if (capability.name == sought.after) return true;
    std::uint32_t members = 0;
    if (const MemberList* own = capability.find(false, tenant)) members += own->agents;
    if (const MemberList* far = capability.find(true, tenant); far != nullptr && with_peers)
      members += far->agents;
    if (members > 0 && !is_trait(capability.name) &&
        covers(std::span(&sought.pattern, 1), capability.name)) {
      found.names.push_back({capability.name, tenant, members});
    }
    if (++seen == kMostNamesSeen || found.names.size() == kMostNamesKept)
      found.next = capability.name;
    return found.next.empty();
  };
  capabilities.for_each_of_tenant(tenant, std::max<std::string_view>(fixed, sought.after), visit);
  return found;
}

}  // namespace

bool is_trait(std::string_view name) {
  return name == kDrainingName || name.starts_with("weight:") || name.starts_with("shard:");
}

FoundNames first_names(const Capabilities& capabilities, const SoughtNames& sought,
                       bool with_peers) {
  FoundNames found;
  for (const std::uint16_t tenant : sought.tenants)
    add_names(found, first_names_of(capabilities, sought, tenant, with_peers));
  return found;
}

void add_names(FoundNames& found, FoundNames more) {
  const auto end_at = [&](const std::string& name) {
    if (!name.empty() && (found.next.empty() || name < found.next)) found.next = name;
  };
  std::ranges::move(more.names, std::back_inserter(found.names));
  std::ranges::sort(found.names, {}, &FoundNames::Name::name);
  end_at(more.next);
  if (found.names.size() > kMostNamesKept) end_at(found.names[kMostNamesKept - 1].name);
  std::erase_if(found.names, [&](const FoundNames::Name& one) {
    return !found.next.empty() && one.name > found.next;
  });
}

std::string reply_with_names(const FoundNames& found, const Tenants& tenants, std::uint16_t asker) {
  constexpr std::size_t kAroundName = 16;  // bytes of the fields that hold a name and its count
  agent::ResolveReply reply;
  agent::Names& page = *reply.mutable_names();
  std::size_t bytes = 0;
  for (const std::string& router : found.silent) {
    if (bytes + router.size() + kAroundName > kMostSilentBytes) break;
    bytes += router.size() + kAroundName;
    page.add_silent(router);
  }
  bytes += kMaxNameBytes + kAroundName;  // for `next`
  page.set_next(found.next);
  agent::NameCount* last = nullptr;
  for (const FoundNames::Name& one : found.names) {
    if (std::ranges::count(serving_tenants(tenants, asker, one.name), one.tenant) == 0) continue;
    if (last == nullptr || last->name() != one.name) {
      bytes += one.name.size() + kAroundName;
      if (last != nullptr && bytes > kMostNameReplyBytes) {
        page.set_next(last->name());
        break;
      }
      last = page.add_names();
      last->set_name(one.name);
    }
    last->set_members(last->members() + one.members);
  }
  return reply.SerializeAsString();
}

}  // namespace sluice::controlplane
