// Measures the time that the control thread needs when agents with capabilities register and leave,
// when an agent asks for the members of a capability, and for the slots of large groups. Instead of
// a dataplane, an object counts the commands.
#include <CLI/CLI.hpp>

#include <memory>
#include <string>
#include <vector>

#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/registry/resolver.hpp"
#include "perf/support/report.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {
namespace {

struct Options {
  std::vector<std::size_t> members{10, 100, 1000};
  std::size_t expressions = 1000;
  std::size_t groups = 100'000;
  std::size_t tenants = 25'000;
  int runs = perf::kRuns;
  bool smoke = false;
};

struct Kernel final : NextHops {
  void watch(const IpAddress&) override {}
  void unwatch(const IpAddress&) override {}
  void verify(const IpAddress&) override {}
};

// Records when the first command was written that makes a member unusable.
struct Dataplane final : CommandWriter {
  std::uint64_t unusable_ns = 0;
  std::uint64_t commands = 0;

  std::uint32_t write(const link::Command* first, std::uint32_t n) override {
    for (std::uint32_t i = 0; i < n; ++i) {
      const bool ends = first[i].header.kind == link::CommandKind::kMemberState;
      if (ends && unusable_ns == 0) unusable_ns = monotonic_ns();
    }
    commands += n;
    return n;
  }
};

// A control plane with one host that answers, and a connected dataplane.
class World {
 public:
  World() {
    registry_.directory.observe(forwarding_);
    registry_.directory.observe(capabilities_);
    programmer_.feed().start_replay(1, link::kMemberGroups);
    capabilities_.use(link::kMemberGroups);
    join("bench/a/b/host", {});
    static_cast<NextHopListener&>(hops_).next_hop_changed(kHost, {.state = NextHop::State::kUp,
                                                                  .port = 0,
                                                                  .mac = {2, 0, 0, 0, 0, 1},
                                                                  .via = kHost,
                                                                  .source = *parse_ip("10.0.0.1")});
    settle();
  }

  void join(const std::string& name, const std::vector<std::string>& capabilities,
            std::uint16_t tenant = 1) {
    const auto claimed = registry_.directory.claim({.id = id_of_name(name),
                                                    .name = name,
                                                    .tenant = tenant,
                                                    .kind = AgentKind::kRegistered,
                                                    .endpoint = {kHost, 7601},
                                                    .capabilities = capabilities},
                                                   ClaimSource::kMessage, 0);
    if (!claimed) throw std::runtime_error(claimed.error().message());
  }
  void quit(const std::string& name) { (void)registry_.directory.remove(id_of_name(name)); }
  void use(const std::string& expression) {
    const auto ok = capabilities_.book().put(*Expression::parse(expression), {});
    if (!ok) throw std::runtime_error(ok.error().message());
  }
  void flush() { capabilities_.flush(); }
  void send() { programmer_.feed().pump(dataplane_, 8192, 1); }
  void settle() {
    while (capabilities_.flush()) {
    }
    while (programmer_.feed().pump(dataplane_, 1'000'000, 1)) {
    }
  }
  const AgentTable& agents() const { return registry_.agents(); }
  Dataplane& dataplane() { return dataplane_; }

 private:
  const IpAddress kHost = *parse_ip("10.0.0.2");
  Programmer programmer_;
  Kernel kernel_;
  Registry registry_{SipKey{1, 2}};
  Tenants tenants_{{1, {}}};
  NextHopTable hops_{programmer_, kernel_, registry_.contacts, {0}};
  Peers peers_{hops_, programmer_.router()};
  Forwarding forwarding_{
      registry_.agents(),
      registry_.directory.admission().shares().hosts,
      hops_,
      peers_,
      programmer_,
      {.changed = [this](std::uint32_t slot) { capabilities_.agent_changed(slot); }}};
  CapabilityGroups capabilities_{
      registry_.directory,
      forwarding_,
      peers_,
      programmer_,
      tenants_,
      {id_of_name("router/bench"), {Id{{1}}, Id{{2}}}},
      {.request_flush = [] {},
       .renewals = {.renewed_ns = [](std::uint32_t) { return std::uint64_t{0}; },
                    .is_overdue = [](std::uint32_t, std::uint64_t) { return false; }},
       .program_of = [](std::uint32_t) { return std::uint16_t{0}; }}};
  Dataplane dataplane_;
};

double us_since(std::uint64_t start_ns) {
  return static_cast<double>(monotonic_ns() - start_ns) * 1e-3;
}

// Measures the time to answer an agent that asks for the members of a capability.
void resolve(const Options& options, std::size_t members) {
  constexpr int kTimes = 200;
  World world;
  for (std::size_t i = 0; i < members; ++i)
    world.join("bench/a/b/" + std::to_string(i), {"echo"});
  world.settle();
  agent::Resolve question;
  question.set_capability("echo");
  const Tenants tenants{{1, {}}};
  perf::Measurement time("capability_resolve_us", "us");
  time.param("members", members);
  for (int run = 0; run < options.runs; ++run) {
    const std::uint64_t start = monotonic_ns();
    std::size_t bytes = 0;
    for (int i = 0; i < kTimes; ++i) {
      Resolver resolver(question, tenants, 1);
      resolver.add_agents_of(world.agents(), [](std::uint32_t) { return true; });
      bytes += resolver.reply().size();
    }
    if (bytes == 0) throw std::runtime_error("no reply");
    time.add(us_since(start) / kTimes);
  }
  time.print();
}

// Measures the registration of an agent with 10 capabilities while many expressions are in use, a
// tenth of which match the agent.
void register_agent(const Options& options) {
  World world;
  std::vector<std::string> offers;
  for (int i = 0; i < 10; ++i)
    offers.push_back("work/" + std::to_string(i));
  for (std::size_t i = 0; i < options.expressions; ++i) {
    const auto name = "work/" + std::to_string(i % 100);
    world.use(name + " and not x" + std::to_string(i));
  }
  world.join("bench/a/b/first", offers);
  world.settle();
  for (const bool known : {true, false}) {
    perf::Measurement time("capability_register_us", "us");
    time.param("expressions", options.expressions).param("set_known", known);
    for (int run = 0; run < options.runs; ++run) {
      auto mine = offers;
      if (!known) mine.back() = "other/" + std::to_string(run);
      const std::uint64_t start = monotonic_ns();
      world.join("bench/a/b/new", mine);
      world.flush();
      time.add(us_since(start));
      world.settle();
      world.quit("bench/a/b/new");
      world.settle();
    }
    time.print();
  }
}

// Measures how long it takes to remove an agent that is a member of many groups.
void lose_member(const Options& options) {
  World world;
  for (std::size_t i = 0; i < options.groups; ++i)
    world.use("work and not x" + std::to_string(i));
  world.join("bench/a/b/stays", {"work"});
  world.settle();
  perf::Measurement first("capability_death_us", "us");
  perf::Measurement rest("capability_tidy_ms", "ms");
  perf::Measurement longest("capability_tidy_step_us", "us");
  for (auto* figure : {&first, &rest, &longest})
    figure->param("groups", options.groups);
  for (int run = 0; run < options.runs; ++run) {
    world.join("bench/a/b/leaves", {"work"});
    world.settle();
    world.dataplane() = {};
    const std::uint64_t start = monotonic_ns();
    world.quit("bench/a/b/leaves");
    world.send();
    first.add(static_cast<double>(world.dataplane().unusable_ns - start) * 1e-3);
    double slowest = 0;
    for (std::uint64_t commands = 0; commands != world.dataplane().commands;) {
      commands = world.dataplane().commands;
      const std::uint64_t step = monotonic_ns();
      world.flush();
      slowest = std::max(slowest, us_since(step));
      world.send();
    }
    world.settle();
    rest.add(us_since(start) * 1e-3);
    longest.add(slowest);
  }
  first.print();
  rest.print();
  longest.print();
}

// Measures how long it takes until another tenant can use a capability that many tenants offer.
void add_tenant(const Options& options) {
  World world;
  for (std::size_t i = 1; i <= options.tenants; ++i)
    world.join("bench/a/b/" + std::to_string(i), {"echo"}, static_cast<std::uint16_t>(i));
  world.settle();
  perf::Measurement time("capability_new_tenant_us", "us");
  time.param("tenants", options.tenants);
  for (int run = 1; run <= options.runs; ++run) {
    const auto tenant = static_cast<std::uint16_t>(options.tenants + static_cast<std::size_t>(run));
    const std::uint64_t start = monotonic_ns();
    world.join("bench/a/b/new", {"echo"}, tenant);
    world.flush();
    time.add(us_since(start));
    world.settle();
    world.quit("bench/a/b/new");
    world.settle();
  }
  time.print();
}

// Measures how long it takes to add a pattern, which happens at each start, too.
void add_pattern(const Options& options) {
  World world;
  for (std::size_t i = 0; i < options.groups; ++i)
    world.join("bench/a/b/" + std::to_string(i),
               {"work/" + std::to_string(i / 10) + "/" + std::to_string(i % 10)});
  world.settle();
  perf::Measurement time("capability_pattern_us", "us");
  time.param("capabilities", options.groups);
  for (int run = 0; run < options.runs; ++run) {
    const std::uint64_t start = monotonic_ns();
    world.use("work/" + std::to_string(run) + "/*");
    time.add(us_since(start));
    world.settle();
  }
  time.print();
}

void build_slots(const Options& options, std::size_t members) {
  std::vector<HashMember> all(members);
  for (std::size_t i = 0; i < members; ++i)
    all[i].id = id_of_name("bench/a/b/" + std::to_string(i));
  perf::Measurement time("capability_hash_slots_us", "us");
  time.param("members", members).param("slots", count_hash_slots(all));
  for (int run = 0; run < options.runs; ++run) {
    const std::uint64_t start = monotonic_ns();
    if (hash_slots(all).empty()) throw std::runtime_error("no slots");
    time.add(us_since(start));
  }
  time.print();
}

int parse_and_run(int argc, char** argv) {
  Options options;
  CLI::App app("Capabilities as addresses in the control plane", "groups_bench");
  app.add_option("--members", options.members, "agents per capability")
      ->check(CLI::Range(std::size_t{1}, std::size_t{1'000'000}))
      ->capture_default_str();
  app.add_option("--expressions", options.expressions, "expressions in use when an agent registers")
      ->check(CLI::Range(std::size_t{1}, std::size_t{1'000'000}))
      ->capture_default_str();
  app.add_option("--groups", options.groups, "groups of an agent that leaves")
      ->check(CLI::Range(std::size_t{100}, std::size_t{500'000}))
      ->capture_default_str();
  app.add_option("--tenants", options.tenants, "tenants that offer the same capability")
      ->check(CLI::Range(std::size_t{1}, std::size_t{60'000}))
      ->capture_default_str();
  app.add_option("--runs", options.runs, "number of runs")->check(CLI::Range(1, 100));
  app.add_flag("--smoke", options.smoke, "a very short run, to check that the program works");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error);
  }
  if (options.smoke) {
    options.runs = perf::kSmokeRuns;
    options.groups = 1000;
    options.tenants = 100;
  }
  for (const std::size_t members : options.members) {
    resolve(options, members);
    build_slots(options, members);
  }
  register_agent(options);
  lose_member(options);
  add_tenant(options);
  add_pattern(options);
  return 0;
}

}  // namespace
}  // namespace sluice::controlplane

int main(int argc, char** argv) {
  try {
    return sluice::controlplane::parse_and_run(argc, argv);
  } catch (const std::exception& error) {
    sluice::perf::progress("groups_bench: {}", error.what());
    return 1;
  }
}
