#include "dataplane/table/member_table.hpp"

#include <cassert>
#include <utility>

#include "sluice/route/loaded_router.hpp"

namespace sluice::dataplane {

Result<MemberTable::Memory> MemberTable::allocate(std::size_t capacity, int numa_node) {
  const std::size_t numbers = capacity + 1;
  auto actions = NodeArray<std::atomic<std::uint64_t>>::create(numbers, numa_node);
  if (!actions) return std::unexpected(std::move(actions.error()));
  auto loads = NodeArray<std::atomic<std::uint8_t>>::create(numbers, numa_node);
  if (!loads) return std::unexpected(std::move(loads.error()));
  auto ids = NodeArray<Id>::create(numbers, numa_node);
  if (!ids) return std::unexpected(std::move(ids.error()));
  return Memory{std::move(*actions), std::move(*loads), std::move(*ids)};
}

MemberTable::MemberTable(Memory memory, std::size_t capacity, Readers& readers)
    : memory_(std::move(memory)), slots_(capacity + 1, readers) {
  assert(memory_.actions.size() == capacity + 1);
  [[maybe_unused]] const auto nobody = slots_.find_or_allocate(MemberKey{});
  assert(nobody == kNobody);
  wanted_.resize(1);
}

std::optional<std::uint32_t> MemberTable::find_or_allocate(const MemberKey& key) {
  const auto member = slots_.find_or_allocate(key);
  if (!member || !slots_.take_fresh(*member)) return member;
  if (wanted_.size() <= *member) wanted_.resize(*member + std::size_t{1});
  wanted_[*member] = {};
  memory_.ids[*member] = key.id;
  set_load(*member, load_in_id(key.id));
  return member;
}

// Writes the member's action; nothing else does. It always uses a single atomic store, whichever
// part has changed.
void MemberTable::store(std::uint32_t member, bool usable) noexcept {
  const Action wanted = wanted_[member];
  const Action shown = usable ? wanted
                              : Action(ActionKind::kUnreachable, wanted.index(), wanted.udp_port(),
                                       wanted.tenant(), wanted.sync_id());
  std::atomic<std::uint64_t>& action = memory_.actions[member];
  // Release: pairs with the acquire load in at().
  if (action.load(std::memory_order_relaxed) != shown.bits())
    action.store(shown.bits(), std::memory_order_release);
}

Action MemberTable::set(std::uint32_t member, Action action, bool usable, std::uint8_t sync_id) {
  assert(in_use(member));
  const Action before = std::exchange(wanted_[member], action);
  slots_.set_sync_id(member, sync_id);
  store(member, usable);
  return before;
}

void MemberTable::set_usable(std::uint32_t member, bool usable) {
  store(member, usable && wanted_[member].kind() != ActionKind::kNone);
}

Action MemberTable::erase(std::uint32_t member) {
  store(member, false);
  slots_.erase(member);
  return std::exchange(wanted_[member], Action{});
}

}  // namespace sluice::dataplane
