// Compares two configurations, key by key of the table.
#include <algorithm>

#include "config/load/memory_need.hpp"
#include "config/load/router_endpoints.hpp"
#include "config/schema/table.hpp"

namespace sluice::config {
namespace {

// Collects the differences. `restart` names the process that must be restarted to apply changes of
// the current section or list.
struct Walk {
  std::vector<Difference>& out;
  std::string_view restart;

  void add(const Path& path, Change change) const {
    out.push_back(
        {to_string(path), change, change == Change::kBoot ? std::string(restart) : std::string()});
  }
};

template <class S, class Keys>
void compare(const Walk& walk, const Path& path, const Keys& keys, const S& before, const S& after);

template <class S, class T>
void compare_entry(const Walk& walk, const Path& path, const Key<S, T>& key, const S& before,
                   const S& after) {
  if (before.*key.member != after.*key.member) walk.add(path, key.rule.change);
}

template <class S, class T, class Keys>
void compare_entry(const Walk& walk, const Path& path, const Section<S, T, Keys>& section,
                   const S& before, const S& after) {
  compare(Walk{walk.out, section.restart}, path, section.keys, before.*section.member,
          after.*section.member);
}

// Reports the list if items were added or removed, and the changed keys of the remaining items.
template <class Items, class Keys>
void compare_by_name(const Walk& walk, const Path& path, const Keys& keys, const Items& before,
                     const Items& after) {
  std::size_t stay = 0;
  for (std::size_t i = 0; i < after.size(); ++i) {
    const auto old = std::ranges::find(before, after[i].name, &Items::value_type::name);
    if (old == before.end()) continue;
    ++stay;
    compare(walk, path.at(i), keys, *old, after[i]);
  }
  if (stay != before.size() || stay != after.size()) walk.add(path, Change::kLive);
}

template <class S, class T, class Keys>
void compare_entry(const Walk& walk, const Path& path, const List<S, T, Keys>& list,
                   const S& before, const S& after) {
  const auto& old_items = before.*list.member;
  const auto& new_items = after.*list.member;
  if constexpr (requires(T item) { item.name; }) {
    if (list.by_name)
      return compare_by_name(Walk{walk.out, list.restart}, path, list.keys, old_items, new_items);
  }
  if (old_items != new_items) walk.add(path, list.change);
}

template <class S, class Keys>
void compare(const Walk& walk, const Path& path, const Keys& keys, const S& before,
             const S& after) {
  for_each(keys, [&](const auto& entry) {
    compare_entry(walk, path.in(entry.name), entry, before, after);
  });
}

// A running router can join a cluster, but not leave it or change to another one. If the address
// for other routers is derived from the ports, a changed address is announced only after the next
// start.
void compare_cluster(const Config& before, const Config& after, std::vector<Difference>& out) {
  const auto follows = [](const Config& config) {
    return !config.cluster.advertise || config.cluster.advertise == endpoint_for_routers(config);
  };
  const bool enters = !before.cluster.bind;
  const bool both_follow = follows(before) && follows(after);
  std::erase_if(out, [&](Difference& difference) {
    if (!difference.key.starts_with("cluster.")) return false;
    if (enters) difference = {difference.key, Change::kLive, {}};
    return !enters && both_follow && difference.key == "cluster.advertise";
  });
}

// An automatic size is no reason for a restart: the setting that changed it is reported instead,
// and the dataplane decides whether it has buffers for a new port. The exception is a hold.total
// that exceeds the current buffers.
void compare_sizes(const Config& before, const Config& after, std::vector<Difference>& out) {
  const AutomaticSizes& was = before.dataplane.automatic;
  const AutomaticSizes& is = after.dataplane.automatic;
  const std::uint64_t held = after.hold.total;
  const bool hold_fits =
      held <= before.hold.total ||
      held + std::max(held, memory_need(before).queued_mbufs) <= before.dataplane.mbufs;
  std::erase_if(out, [&](const Difference& difference) {
    if (difference.key == "dataplane.mbufs") return was.mbufs && is.mbufs && hold_fits;
    return difference.key == "dataplane.memory-mb" && was.memory_mb && is.memory_mb;
  });
}

}  // namespace

std::vector<Difference> diff(const Config& before, const Config& after) {
  std::vector<Difference> out;
  compare(Walk{out, {}}, Path{}, kConfigKeys, before, after);
  compare_cluster(before, after, out);
  compare_sizes(before, after, out);
  // The agents file can have changed although its name has not.
  if (before.agents_file == after.agents_file && before.file_agents != after.file_agents) {
    out.push_back({"agents-file", Change::kLive, {}});
  }
  if (before.rules_file == after.rules_file && before.file_rules != after.file_rules) {
    out.push_back({"rules-file", Change::kLive, {}});
  }
  return out;
}

}  // namespace sluice::config
