#include "controlplane/registry/capabilities.hpp"

#include <algorithm>
#include <utility>

#include "sluice/agent/job_protocol.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kLongestPart = 16'384;

// Returns the position of this list, or the one at which to insert it.
auto place_of_list(auto& lists, bool behind_peers, std::uint16_t tenant) {
  const auto order = [](const MemberList& list) {
    return std::pair(list.behind_peers, list.tenant);
  };
  return std::ranges::lower_bound(lists, std::pair(behind_peers, tenant), {}, order);
}

auto part_of(MemberList& list, std::uint32_t slot) {
  return std::ranges::upper_bound(list.parts, slot, {}, &MemberList::Part::first) - 1;
}

// Takes the higher slots out of a full part. Entries of one slot stay together; they are never much
// more than half of a part, because all but one of them are obsolete.
MemberList::Part upper_half(MemberList::Part& part) {
  auto& slots = part.slots;
  std::ranges::sort(slots);
  const auto middle = std::ranges::equal_range(slots, slots[slots.size() / 2]);
  const auto cut = middle.begin() == slots.begin() ? middle.end() : middle.begin();
  MemberList::Part upper{.first = *cut, .obsolete = part.obsolete, .slots = {cut, slots.end()}};
  slots.erase(cut, slots.end());
  slots.shrink_to_fit();
  return upper;
}

}  // namespace

const MemberList* Capability::find(bool behind_peers, std::uint16_t tenant) const {
  const auto at = place_of_list(lists, behind_peers, tenant);
  const bool exists = at != lists.end() && at->behind_peers == behind_peers && at->tenant == tenant;
  return exists ? &*at : nullptr;
}

std::uint32_t Capabilities::acquire_set(std::span<const std::string> names, std::uint16_t tenant) {
  if (names.empty()) return kNoSet;
  std::vector<std::uint32_t> content;
  content.reserve(names.size() + 1);
  for (const auto& name : names)
    content.push_back(intern(name));
  std::sort(content.begin(), content.end());
  content.erase(std::unique(content.begin(), content.end()), content.end());
  content.push_back(tenant);

  const auto found = by_content_.find(content);
  if (found != by_content_.end()) {
    ++sets_[found->second].references;
    return found->second;
  }
  const std::uint32_t slot = sets_.allocate();
  by_content_.emplace(content, slot);
  content.pop_back();
  for (const auto capability : content)
    ++references_[capability];
  sets_[slot] = Set{std::move(content), 1, tenant};
  return slot;
}

void Capabilities::release_set(std::uint32_t set) {
  if (set == kNoSet || --sets_[set].references > 0) return;
  auto content = std::move(sets_[set].capabilities);
  content.push_back(sets_[set].tenant);
  by_content_.erase(content);
  content.pop_back();
  sets_.release(set);
  for (const auto capability : content)
    release(capability);
}

std::span<const std::uint32_t> Capabilities::set(std::uint32_t set) const {
  if (set == kNoSet) return {};
  return sets_[set].capabilities;
}

std::vector<std::string> Capabilities::names_of(std::uint32_t which) const {
  std::vector<std::string> names;
  for (const auto capability : set(which))
    names.push_back(capabilities_[capability].name);
  std::ranges::sort(names);
  return names;
}

bool Capabilities::contains(std::uint32_t which, std::uint32_t capability) const {
  const auto content = set(which);
  return std::binary_search(content.begin(), content.end(), capability);
}

bool Capabilities::has_reserved(std::uint32_t which) const {
  return std::ranges::any_of(set(which),
                             [this](std::uint32_t one) { return jobs::is_reserved(at(one).name); });
}

void Capabilities::add_member(std::uint32_t capability, std::uint32_t slot, bool behind_peer,
                              std::uint16_t tenant) {
  Capability& entry = capabilities_[capability];
  auto list = place_of_list(entry.lists, behind_peer, tenant);
  if (list == entry.lists.end() || list->behind_peers != behind_peer || list->tenant != tenant) {
    list = entry.lists.insert(list, MemberList{behind_peer, tenant, 0, {MemberList::Part{}}});
    by_tenant_.try_emplace({tenant, by_name_.find(entry.name)->first}, capability);
  }
  const auto part = part_of(*list, slot);
  part->slots.push_back(slot);
  if (part->slots.size() == kLongestPart) list->parts.insert(part + 1, upper_half(*part));
  ++list->agents;
  ++entry.agents;
}

void Capabilities::remove_member(std::uint32_t capability, std::uint32_t slot, bool behind_peer,
                                 std::uint16_t tenant,
                                 const std::function<bool(std::uint32_t slot)>& is_member) {
  Capability& entry = capabilities_[capability];
  --entry.agents;
  const auto list = place_of_list(entry.lists, behind_peer, tenant);
  if (--list->agents == 0) {
    entry.lists.erase(list);
    if (entry.find(!behind_peer, tenant) == nullptr) by_tenant_.erase({tenant, entry.name});
    return;
  }
  // Obsolete entries are removed only when they make up half of the part, so that the average cost
  // per removed agent stays constant.
  const auto part = part_of(*list, slot);
  auto& slots = part->slots;
  if (std::size_t{2} * ++part->obsolete < std::max<std::size_t>(slots.size(), 16)) return;
  part->obsolete = 0;
  std::erase_if(slots, [&](std::uint32_t listed) { return !is_member(listed); });
  std::sort(slots.begin(), slots.end());
  slots.erase(std::unique(slots.begin(), slots.end()), slots.end());
  slots.shrink_to_fit();
}

std::uint32_t Capabilities::find(const Id& id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? kNoIndex : found->second;
}

void Capabilities::for_each_beginning(
    std::string_view text, const std::function<void(std::uint32_t capability)>& visit) const {
  for (auto at = in_order_.lower_bound(text); at != in_order_.end() && at->first.starts_with(text);
       ++at) {
    visit(at->second);
  }
}

void Capabilities::for_each_of_tenant(std::uint16_t tenant, std::string_view from,
                                      const std::function<bool(const Capability&)>& visit) const {
  auto at = by_tenant_.lower_bound({tenant, from});
  while (at != by_tenant_.end() && at->first.first == tenant && visit(capabilities_[at->second]))
    ++at;
}

std::uint32_t Capabilities::intern(const std::string& name) {
  const auto [at, fresh] = by_name_.try_emplace(name, 0);
  if (!fresh) return at->second;
  const std::uint32_t slot = capabilities_.allocate();
  capabilities_[slot].id = id_of_name(name);
  by_id_.emplace(capabilities_[slot].id, slot);
  capabilities_[slot].name = name;
  if (references_.size() <= slot) references_.resize(slot + 1);
  references_[slot] = 0;
  at->second = slot;
  in_order_.emplace(at->first, slot);
  return slot;
}

void Capabilities::release(std::uint32_t capability) {
  if (--references_[capability] > 0) return;
  by_id_.erase(capabilities_[capability].id);
  in_order_.erase(capabilities_[capability].name);
  by_name_.erase(capabilities_[capability].name);
  capabilities_.release(capability);
}

std::size_t Capabilities::memory_bytes() const {
  std::size_t bytes = capabilities_.memory_bytes() + sets_.memory_bytes();
  for (std::uint32_t i = 0; i < capabilities_.end(); ++i) {
    for (const MemberList& list : capabilities_[i].lists) {
      bytes += sizeof list;
      for (const MemberList::Part& part : list.parts)
        bytes += sizeof part + part.slots.capacity() * sizeof(std::uint32_t);
    }
  }
  return bytes;
}

}  // namespace sluice::controlplane
