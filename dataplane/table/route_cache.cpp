#include "dataplane/table/route_cache.hpp"

#include "sluice/base/bytes.hpp"
#include "sluice/base/quick_random.hpp"

namespace sluice::dataplane {
namespace {

// Returns a bit for each of n actions that is empty.
std::uint64_t find_empty(const Action* actions, std::size_t n) noexcept {
  constexpr std::size_t kInVector = sizeof(cpu::Longs) / sizeof(Action);
  std::uint64_t empty = 0;
  std::size_t i = 0;
  for (; i + kInVector <= n; i += kInVector)
    empty |= std::uint64_t{cpu::equal_longs(load<cpu::Longs>(actions + i), cpu::Longs{})} << i;
  for (; i < n; ++i)
    empty |= std::uint64_t{actions[i].bits() == 0} << i;
  return empty;
}

}  // namespace

void RouteCache::Trial::count(unsigned asked, unsigned missed) noexcept {
  asked_ += asked;
  missed_ += missed;
  if (asked_ < length_) return;
  const bool useless = filled_ && missed_ > asked_ / most_missed_;
  if (useless) resting_ = kRest;
  restart();
  filled_ = !useless;
}

void RouteCache::Trial::restart() noexcept {
  filled_ = false;
  asked_ = missed_ = 0;
}

void RouteCache::InTables::gather(const Routes& routes, const Id* all) noexcept {
  Id* next = ids.at;
  each_bit(which, [&](std::size_t i) { *next++ = all[i]; });
  routes.begin(ids.at, static_cast<unsigned>(std::popcount(which)), lookup);
}

void RouteCache::InTables::scatter(const Routes& routes, Action* out) const noexcept {
  Scratch<Action, Routes::kMaxBurst> found;
  routes.finish(ids.at, static_cast<unsigned>(std::popcount(which)), lookup, found.at);
  const Action* next = found.at;
  each_bit(which, [&](std::size_t i) { out[i] = *next++; });
}

void RouteCache::advance_cached(const Routes& routes, const Id* ids, Lookup& lookup,
                                std::uint64_t expected, Action* out) const noexcept {
  const cpu::Longs salt = salt_vector();
  // Stays only if every id is found: the kinds that are kept have this bit in common.
  std::uint64_t all = std::to_underlying(ActionKind::kAdjacency);
  static_assert(
      (std::to_underlying(ActionKind::kAdjacency) & std::to_underlying(ActionKind::kGroup)) != 0);
  each_bit(lookup.cached, [&](std::size_t i) {
    const std::uint64_t bits = find(*lookup.sets[i], ids[i], salt);
    out[i] = Action::from_bits(bits);
    all &= bits;
  });
  lookup.absent = all != 0 ? 0 : find_empty(out, lookup.count) & lookup.cached;
  lookup.missed.begin(routes, ids, (lookup.absent & expected) != 0 ? lookup.absent : 0);
  lookup.others.advance(routes);
}

bool RouteCache::finish_cached(const Routes& routes, const Id* ids, Lookup& lookup,
                               std::uint64_t needed, Action* out) noexcept {
  const std::uint64_t missed = lookup.absent & needed;
  if (missed != 0) {
    if (lookup.missed.which == 0) lookup.missed.begin(routes, ids, missed);
    lookup.missed.advance(routes);
  }
  lookup.others.finish(routes, out);
  if (missed != 0) lookup.missed.finish(routes, out);
  each_bit(missed, [&](std::size_t i) {
    const ActionKind kind = out[i].kind();
    if (kind == ActionKind::kAdjacency || kind == ActionKind::kGroup) keep(ids[i], out[i]);
  });
  const auto count = [&](Trial& trial, std::uint64_t kind) {
    trial.count(static_cast<unsigned>(std::popcount(lookup.cached & kind)),
                static_cast<unsigned>(std::popcount(missed & kind)));
  };
  if (lookup.resting) {
    count(keys_, lookup.kinds.keys);
    count(senders_, lookup.kinds.senders);
  } else {
    count(all_, lookup.cached);
    keys_.restart();  // copies for other ids may have replaced theirs
    senders_.restart();
  }
  return (missed | lookup.others.which) != 0;
}

void RouteCache::keep(const Id& id, Action action) noexcept {
  Set& set = sets_[set_of(RouteChanges::part_of(id))];
  const cpu::Longs salt = salt_vector();
  if (find(set, id, salt) != 0) return;  // the burst has several messages for this agent
  static_assert(kWays == 2);
  const unsigned way = set.action[0] == 0 ? 0 : set.action[1] == 0 ? 1 : next_way_++ % kWays;
  store(&set.id[way], load<cpu::Block>(&id) ^ cpu::low_block(reinterpret_cast<cpu::Words>(salt)));
  set.action[way] = action.bits();
}

void RouteCache::forget_changed(const RouteChanges& changes, std::uint64_t count) noexcept {
  constexpr std::uint64_t kOneByOne = RouteChanges::kKept / 4;
  bool all = count - seen_ > kOneByOne;
  for (std::uint64_t number = seen_; !all && number < count; ++number)
    sets_[set_of(changes.at(number))] = Set{};
  all = all || changes.count() - seen_ >= RouteChanges::kKept;
  if (all) {
    salt_ = QuickRandom(salt_).next();
    all_.restart();
    keys_.restart();
    senders_.restart();
  }
  seen_ = count;
}

}  // namespace sluice::dataplane
