// store estimate: the memory and disk that a fleet needs, a configuration for it, whether a machine
// is large enough, and the sizes of the workers' caches. Needs no control plane; uses only the
// store's arithmetic (controlplane/store/estimator.hpp), never a store.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <variant>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "controlplane/store/estimator.hpp"
#include "sluice/cpu/memory.hpp"
#include "sluice/route/agent_rates.hpp"

namespace sluice::cli {
namespace {

namespace store = controlplane::store;

// --- measurements of caches ----------------------------------------------------------------------

constexpr std::string_view kMeasuredForm =
    "CACHE:LOOKUPS:HITS:ENTRIES, where CACHE is positive, negative or capability, such as "
    "positive:1000000:820000:65536";

Result<std::uint64_t> digits(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc{} && end == text.data() + text.size() && !text.empty()) return number;
  return wrong_usage(fmt::format("--measured: '{}' is not a number", text));
}

using Uses = std::array<store::CacheUse, store::kCaches>;

// Parses a measurement of the form "positive:LOOKUPS:HITS:ENTRIES".
Status take_measured(std::string_view text, Uses& uses) {
  std::vector<std::string_view> parts;
  for (auto rest = text;;) {
    const auto colon = rest.find(':');
    parts.push_back(rest.substr(0, colon));
    if (colon == std::string_view::npos) break;
    rest.remove_prefix(colon + 1);
  }
  for (std::size_t i = 0; parts.size() == 4 && i < store::kCaches; ++i) {
    if (parts[0] != to_string(static_cast<store::Cache>(i))) continue;
    std::array<std::uint64_t, 3> numbers{};
    for (std::size_t n = 0; n < 3; ++n) {
      const auto number = digits(parts[n + 1]);
      if (!number) return std::unexpected(number.error());
      numbers[n] = *number;
    }
    if (numbers[1] > numbers[0])
      return wrong_usage("--measured: there cannot be more hits than lookups");
    uses[i].lookups = static_cast<double>(numbers[0]);
    uses[i].hits = static_cast<double>(numbers[1]);
    uses[i].entries = numbers[2];
    return {};
  }
  return wrong_usage(fmt::format("--measured: '{}' is not {}", text, kMeasuredForm));
}

// --- the plan ------------------------------------------------------------------------------------

struct Plan {
  store::FleetSize fleet;
  store::RouterSizes sizes;
  store::Estimate estimate;
  bool has_memory = false;
  std::uint64_t memory = 0;
  std::uint64_t needed = 0;  // in memory
  bool has_caches = false;
  std::array<store::CacheSize, store::kCaches> caches;

  bool fits() const noexcept { return !has_memory || needed <= memory; }
  bool possible() const noexcept { return sizes.beyond.empty(); }
  bool starts() const noexcept { return fleet.mbufs >= sizes.mbufs_least; }
  std::uint64_t left() const noexcept { return memory > needed ? memory - needed : 0; }
};

struct Setting {
  std::string_view section;
  std::string_view key;
  std::variant<std::uint64_t, bool> value;
  std::string_view why;
};

// Returns the settings that depend on the size of the fleet, and mbufs, because memory-mb depends
// on it.
std::vector<Setting> settings_for(const Plan& plan) {
  constexpr std::uint64_t kLeaseMost = 3600;
  const auto& sizes = plan.sizes;
  std::vector<Setting> settings = {
      {"dataplane", "memory-mb", sizes.memory_mb,
       "for the four values below, plus a reserve of 1/16"},
      {"dataplane", "mbufs", plan.fleet.mbufs,
       "as given (--mbufs), or the default; does not depend on the fleet"},
      {"dataplane", "routes", sizes.routes,
       plan.fleet.base ? "twice store.base-delta-max, two per group, and a reserve of 1/16"
                       : "store.agents, two per group, and a reserve of 1/16"},
      {"dataplane", "adjacencies", sizes.adjacencies,
       plan.fleet.hosts != 0
           ? "one per host, plus a reserve of 1/3"
           : "one per agent, up to the maximum; give --hosts if agents share hosts"},
      {"dataplane", "groups", sizes.groups, "one per capability, plus a reserve of 1/3"},
      {"dataplane", "members", sizes.members,
       "one per agent with a capability, plus a reserve of 1/3; at least the default"},
      {"limits", "punts-per-second", sizes.punts_per_second,
       "the default for this many agents: registrations and other requests"},
      {"limits", "heartbeats-per-second", sizes.heartbeats_per_second,
       "the default for this many agents: short heartbeats"},
      {"leases", "min-s", sizes.lease_s,
       "shorter leases would load the control plane with too many heartbeats"},
      {"leases", "default-s", sizes.default_lease_s,
       "the default, or min-s if that is longer; a dead agent is noticed after this and grace-s"},
      {"leases", "max-s", std::max(kLeaseMost, sizes.lease_s),
       "the default, or min-s if that is longer"},
      {"store", "lanes", std::uint64_t{plan.fleet.lanes}, "as given (--lanes), or the default"},
      {"store", "agents", sizes.agents,
       "agents, plus a reserve of 1/3, because `sluice status` warns at 80 % of a limit"},
      {"store", "base", plan.fleet.base, plan.fleet.base ? "the default" : "as given (--no-base)"},
  };
  if (plan.fleet.base) {
    settings.push_back({"store", "base-delta-max", sizes.base_delta_max,
                        "100000 or a tenth of the agents, but at most half of dataplane.routes"});
  }
  return settings;
}

std::string value_text(const Setting& setting) {
  return std::visit([](auto value) { return fmt::format("{}", value); }, setting.value);
}

// Counts every host as a neighbour, because the estimate does not know which hosts are behind a
// gateway.
std::string neighbor_lines(const store::RouterSizes& sizes) {
  if (sizes.neighbors_kept <= store::kNeighborsKept) return {};
  return fmt::format(
      "# net.ipv4.neigh.default.gc_thresh2 = {}\n# net.ipv4.neigh.default.gc_thresh3 = {}  "
      "(sysctl; one neighbour entry per host on the router's own networks; for IPv6, set "
      "net.ipv6.neigh.default)\n",
      sizes.neighbors_kept, sizes.neighbors_most);
}

std::string render_yaml(const Plan& plan) {
  // The sysctl counts the default huge pages, which have up to 512 MiB on arm64.
  const bool has_sysctl = cpu::page_bytes() == 4096;
  std::string text = fmt::format(
      "# {} = {}  ({}2 MiB each, for memory-mb{}; add the same number for each further NUMA node "
      "with workers)\n",
      has_sysctl ? "vm.nr_hugepages" : "/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages",
      plan.sizes.huge_pages, has_sysctl ? "sysctl; " : "",
      plan.fleet.base ? " and two base segments" : "");
  text += neighbor_lines(plan.sizes);
  std::string_view section;
  for (const auto& setting : settings_for(plan)) {
    if (setting.section != section) text += fmt::format("{}:\n", setting.section);
    section = setting.section;
    const auto line = fmt::format("  {}: {}", setting.key, value_text(setting));
    text += fmt::format("{:<28}  # {}\n", line, setting.why);
  }
  return text;
}

// --- text ----------------------------------------------------------------------------------------

constexpr store::Place kPlaces[] = {store::Place::kControlPlane, store::Place::kDataplane,
                                    store::Place::kDisk};

std::string render_items(const Plan& plan, const Paint& paint) {
  Table table({"WHERE", "WHAT", ">BYTES", "MADE OF"});
  for (const auto place : kPlaces) {
    for (const auto& item : plan.estimate.items) {
      if (item.place != place) continue;
      table.row({std::string(to_string(place)), std::string(item.name), bytes_text(item.bytes),
                 reworded(item.why)});
    }
    table.row({std::string(to_string(place)), "total", bytes_text(plan.estimate.total(place)), ""});
  }
  return table.text(paint);
}

std::string render_configuration(const Plan& plan, const Paint& paint) {
  if (!plan.possible()) {
    return fmt::format("\n{}: {}; divide it among several routers\n",
                       paint.bad("the fleet is too large for one router"),
                       fmt::join(plan.sizes.beyond, ", "));
  }
  return "\nconfiguration for this fleet; copy the keys into the sections of the same names, and "
         "set dataplane.workers and ports yourself:\n\n" +
         render_yaml(plan);
}

std::string render_heartbeats(const Plan& plan) {
  if (!plan.possible()) return {};
  const auto& sizes = plan.sizes;
  const std::uint64_t rate = plan.fleet.agents * kHeartbeatsPerLease / sizes.default_lease_s;
  return fmt::format(
      "\nagents that register themselves send {} short heartbeats a second, {} of the limit; at "
      "most {} may be without short heartbeats\n",
      with_commas(rate), percent_text(rate, sizes.heartbeats_per_second),
      with_commas(sizes.punts_per_second / 2 * sizes.default_lease_s / kHeartbeatsPerLease));
}

std::string render_mbufs(const Plan& plan, const Paint& paint) {
  if (plan.starts()) return {};
  return fmt::format(
      "\n{}: {} packet buffers are fewer than the {} that can be in use at once with {}, {} and "
      "1024 descriptors per queue;\nthe dataplane would not start: raise --mbufs, or lower "
      "ports[].descriptors\n",
      paint.bad("too few mbufs"), plan.fleet.mbufs, plan.sizes.mbufs_least,
      counted(plan.fleet.ports, "port"), counted(plan.fleet.workers, "worker"));
}

std::string render_fit(const Plan& plan, const Paint& paint) {
  if (!plan.has_memory) return {};
  if (!plan.fits()) {
    return fmt::format("\n{}: {} of memory needed, {} available, {} missing\n",
                       paint.bad("does not fit"), bytes_text(plan.needed), bytes_text(plan.memory),
                       bytes_text(plan.needed - plan.memory));
  }
  return fmt::format("\n{}: {} of memory needed, {} available, {} left\n", paint.good("fits"),
                     bytes_text(plan.needed), bytes_text(plan.memory), bytes_text(plan.left()));
}

std::string render_caches(const Plan& plan, const Paint& paint) {
  if (!plan.has_caches) return {};
  Table table({"CACHE", ">SHARE", ">BYTES", ">ENTRIES", ">HITS"});
  for (std::size_t i = 0; i < store::kCaches; ++i) {
    const auto& cache = plan.caches[i];
    table.row({std::string(to_string(static_cast<store::Cache>(i))),
               fmt::format("{:.0f} %", 100 * cache.share), bytes_text(cache.bytes),
               with_commas(cache.entries),
               cache.expected_ratio ? fmt::format("{:.1f} %", 100 * *cache.expected_ratio) : "-"});
  }
  return "\ncaches of each worker: routes (positive), ids without a route (negative), next "
         "replicas of capabilities:\n\n" +
         table.text(paint);
}

// --- JSON ----------------------------------------------------------------------------------------

void add_configuration(JsonWriter& json, const Plan& plan) {
  json.list("beyond", plan.sizes.beyond).key("configuration");
  if (!plan.possible()) {
    json.null();
    return;
  }
  json.begin_object().member("vm_nr_hugepages", plan.sizes.huge_pages);
  json.member("neigh_gc_thresh2", plan.sizes.neighbors_kept);
  json.member("neigh_gc_thresh3", plan.sizes.neighbors_most);
  json.member("mbufs_least", plan.sizes.mbufs_least);
  json.member("yaml", render_yaml(plan)).key("keys").begin_array();
  for (const auto& setting : settings_for(plan)) {
    json.begin_object().member("key", fmt::format("{}.{}", setting.section, setting.key));
    std::visit([&](auto value) { json.member("value", value); }, setting.value);
    json.member("why", setting.why).end_object();
  }
  json.end_array().end_object();
}

void add_caches(JsonWriter& json, const Plan& plan) {
  if (!plan.has_caches) return;
  std::uint64_t bytes = 0;
  for (const auto& cache : plan.caches)
    bytes += cache.bytes;
  json.member("cache_bytes", bytes).key("caches").begin_array();
  for (std::size_t i = 0; i < store::kCaches; ++i) {
    const auto& cache = plan.caches[i];
    json.begin_object()
        .member("cache", to_string(static_cast<store::Cache>(i)))
        .member("share", cache.share)
        .member("bytes", cache.bytes)
        .member("entries", cache.entries)
        .key("expected_hit_ratio");
    if (cache.expected_ratio) {
      json.value(*cache.expected_ratio);
    } else {
      json.null();
    }
    json.end_object();
  }
  json.end_array();
}

std::string render_json(const Plan& plan) {
  JsonWriter json;
  json.begin_object().key("items").begin_array();
  for (const auto& item : plan.estimate.items) {
    json.begin_object()
        .member("place", std::string(to_string(item.place)))
        .member("name", item.name)
        .member("bytes", item.bytes)
        .member("made_of", item.why)
        .end_object();
  }
  json.end_array();
  json.member("control_plane_bytes", plan.estimate.total(store::Place::kControlPlane));
  json.member("dataplane_bytes", plan.estimate.total(store::Place::kDataplane));
  json.member("disk_bytes", plan.estimate.total(store::Place::kDisk));
  json.member("needed_bytes", plan.needed);
  if (plan.has_memory) {
    json.member("memory_bytes", plan.memory).member("fits", plan.fits());
    json.member("missing_bytes", plan.fits() ? 0 : plan.needed - plan.memory);
    json.member("left_bytes", plan.left());
  }
  add_caches(json, plan);
  add_configuration(json, plan);
  return json.end_object().take();
}

// --- arguments -----------------------------------------------------------------------------------

store::FleetSize fleet_of(const Invocation& args) {
  store::FleetSize fleet{.agents = args.number("agents"),
                         .capabilities = args.number("capabilities"),
                         .capabilities_per_agent = static_cast<double>(args.number("per-agent")),
                         .lanes = static_cast<std::uint32_t>(
                             std::min<std::uint64_t>(args.number("lanes"), UINT32_MAX)),
                         .base = !args.has("no-base")};
  fleet.hosts = args.number("hosts");
  fleet.mbufs = args.number("mbufs");
  fleet.ports = args.number("ports");
  fleet.workers = args.number("workers");
  return fleet;
}

// Plans the sizes of the workers' caches if --caches or --measured is given.
Status plan_caches(const Invocation& args, Plan& plan) {
  // In the worst case, there are lookups for as many unknown ids as the fleet has agents.
  const auto& fleet = plan.fleet;
  Uses uses{{{.keys = fleet.agents}, {.keys = fleet.agents}, {.keys = fleet.capabilities}}};
  for (const auto& text : args.all("measured"))
    if (auto taken = take_measured(text, uses); !taken) return taken;
  plan.has_caches = args.has("caches") || args.has("measured");
  plan.caches = store::worker_caches(uses);
  return {};
}

}  // namespace

Outcome store_estimate(Context& c) {
  Plan plan{.fleet = fleet_of(c.args), .has_memory = c.args.has("memory")};
  auto estimate = store::estimate(plan.fleet);
  if (!estimate) return std::unexpected(estimate.error());
  plan.sizes = store::router_sizes(plan.fleet);
  plan.estimate = std::move(*estimate);
  plan.needed = plan.estimate.total(store::Place::kControlPlane) +
                plan.estimate.total(store::Place::kDataplane);
  if (plan.has_memory) plan.memory = parse_bytes(c.args.text("memory")).value_or(0);
  if (auto planned = plan_caches(c.args, plan); !planned) return std::unexpected(planned.error());
  c.print(c.json ? render_json(plan)
                 : render_items(plan, c.paint) + render_configuration(plan, c.paint) +
                       render_heartbeats(plan) + render_mbufs(plan, c.paint) +
                       render_fit(plan, c.paint) + render_caches(plan, c.paint));
  return plan.fits() && plan.possible() && plan.starts() ? kDone : kFailed;
}

}  // namespace sluice::cli
