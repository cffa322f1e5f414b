#include "config/change/takeover.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "config/schema/table.hpp"

namespace sluice::config {
namespace {

template <class S, class Keys>
void take_keys(const Keys& keys, S& into, const S& next);

template <class S, class T>
void take_entry(const Key<S, T>& key, S& into, const S& next) {
  if (key.rule.change == Change::kLive) into.*key.member = next.*key.member;
}

template <class S, class T, class Keys>
void take_entry(const Section<S, T, Keys>& section, S& into, const S& next) {
  take_keys(section.keys, into.*section.member, next.*section.member);
}

// Takes over a list. The ports are left out, because take_ports() handles them.
template <class S, class T, class Keys>
void take_entry(const List<S, T, Keys>& list, S& into, const S& next) {
  if (list.change == Change::kLive && !list.by_name) into.*list.member = next.*list.member;
}

template <class S, class Keys>
void take_keys(const Keys& keys, S& into, const S& next) {
  for_each(keys, [&](const auto& entry) { take_entry(entry, into, next); });
}

void keep_in_dataplane(Port& port, const Port& now) {
  port.role = now.role;
  port.mtu = now.mtu;
  port.enabled = now.enabled;
  port.fec = now.fec;
  port.pause = now.pause;
  port.segmentation_offload = now.segmentation_offload;
  port.early_discard = now.early_discard;
  port.latency_probes_to = now.latency_probes_to;
}

std::vector<Port> take_ports(const Config& now, const Config& next) {
  std::vector<Port> ports;
  for (const Port& wanted : next.ports) {
    const auto old = std::ranges::find(now.ports, wanted.name, &Port::name);
    if (old != now.ports.end()) {
      take_keys(kPortKeys, ports.emplace_back(*old), wanted);
    } else {
      ports.push_back(wanted);
    }
  }
  return ports;
}

// Whether the dataplane must apply changes of this key of the ports.
bool is_for_dataplane(std::string_view key) {
  if (!key.starts_with("ports[")) return key == "ports";
  return key.ends_with(".role") || key.ends_with(".mtu") || key.ends_with(".latency-probes-to") ||
         key.ends_with(".enabled") || key.ends_with(".fec") || key.ends_with(".pause") ||
         key.ends_with(".segmentation-offload");
}

// Keeps the old values of keys that could change at once, but whose new values do not fit the
// tables of the running dataplane.
void keep_within_tables(const Config& now, Takeover& takeover) {
  const auto wait = [&](std::string_view name, std::uint32_t& value, std::uint32_t old) {
    const auto difference = std::ranges::find(takeover.differences, name, &Difference::key);
    if (difference == takeover.differences.end()) return;
    value = old;
    difference->change = Change::kBoot;
    difference->restart = kDataplane;
  };
  Config& config = takeover.config;
  if (config.hold.total > now.dataplane.mbufs / 2)
    wait("hold.total", config.hold.total, now.hold.total);
  if (!now.store.base && config.store.agents >= now.dataplane.routes)
    wait("store.agents", config.store.agents, now.store.agents);
  if (config.store.base_delta_max > now.dataplane.routes / 2)
    wait("store.base-delta-max", config.store.base_delta_max, now.store.base_delta_max);
}

}  // namespace

bool concern_dataplane(const std::vector<Port>& before, const std::vector<Port>& after) {
  if (before.size() != after.size()) return true;
  return std::ranges::any_of(after, [&](Port port) {
    const auto old = std::ranges::find(before, port.name, &Port::name);
    if (old == before.end()) return true;
    port.source_guard = old->source_guard;
    port.routers = old->routers;
    port.neighbors = old->neighbors;
    return port != *old;
  });
}

void settle_ports(const std::vector<Port>& before, std::string_view waiting,
                  std::vector<Port>& ports, std::vector<Difference>& differences) {
  for (Difference& difference : differences)
    if (difference.key.starts_with("ports")) difference = {difference.key, Change::kLive, {}};
  const std::string words = fmt::format(" {} ", waiting);
  for (std::size_t i = 0; i < ports.size(); ++i) {
    const auto old = std::ranges::find(before, ports[i].name, &Port::name);
    for_each(kPortKeys, [&](const auto& entry) {
      const std::string key = fmt::format("ports[{}].{}", i, entry.name);
      if (!words.contains(' ' + key + ' ')) return;
      if (old != before.end()) ports[i].*entry.member = (*old).*entry.member;
      std::erase_if(differences, [&](const Difference& known) { return known.key == key; });
      differences.push_back({key, Change::kBoot, std::string(kDataplane)});
    });
  }
}

void leave_ports_to_restart(const Config& now, Takeover& takeover) {
  for (Difference& difference : takeover.differences)
    if (is_for_dataplane(difference.key))
      difference = {difference.key, Change::kBoot, std::string(kDataplane)};
  std::vector<Port> ports;
  for (const Port& old : now.ports) {
    const auto taken = std::ranges::find(takeover.config.ports, old.name, &Port::name);
    ports.push_back(taken != takeover.config.ports.end() ? *taken : old);
    keep_in_dataplane(ports.back(), old);
  }
  takeover.config.ports = std::move(ports);
}

Takeover take_over(const Config& now, Config next) {
  Takeover takeover{.config = {}, .differences = diff(now, next)};
  const auto waits = [](const Difference& difference) {
    return difference.change == Change::kBoot;
  };
  if (std::ranges::none_of(takeover.differences, waits)) {
    takeover.config = std::move(next);
    // Automatic sizes take their new values at the next start.
    takeover.config.dataplane.mbufs = now.dataplane.mbufs;
    takeover.config.dataplane.memory_mb = now.dataplane.memory_mb;
    return takeover;
  }
  takeover.config = now;
  take_keys(kConfigKeys, takeover.config, next);
  takeover.config.ports = take_ports(now, next);
  takeover.config.file_agents = next.file_agents;
  takeover.config.file_rules = next.file_rules;
  // A router can join a cluster while it is running.
  if (!now.cluster.bind) takeover.config.cluster = next.cluster;
  keep_within_tables(now, takeover);
  return takeover;
}

}  // namespace sluice::config
