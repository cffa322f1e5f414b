#include "tests/simulation/agents/fleet.hpp"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "sluice/base/names.hpp"

namespace sluice::agentlib::fleet {

Fleet::Fleet(std::uint64_t seed, Seal seal) : site_(seed) {
  site_.routers.vouching.seal = seal;
  for (std::size_t agent = 0; agent < kAgents; ++agent)
    running_[agent] = &start(agent);
  site_.agenda.run(100 * kNsPerMs);
}

Program& Fleet::start(std::size_t agent) {
  std::vector<std::string> capabilities;
  if (agent >= kFirstMember) capabilities = {"work", Routers::kByKey};
  return *programs_.emplace_back(
      std::make_unique<Program>(site_, hosts_[agent], "sim/fleet/agent/" + std::to_string(agent),
                                agent % Routers::kCount, capabilities));
}

std::uint64_t Fleet::memory() const {
  std::uint64_t bytes = 0;
  for (const auto& program : programs_)
    bytes += program->memory();
  return bytes;
}

void Fleet::call(std::size_t caller, Kind kind, std::size_t bytes) {
  static const Id work = id_of_name("work");
  static const Id by_key = id_of_name(Routers::kByKey);
  if (!running_[caller]->is_ready()) return;
  Agenda& agenda = site_.agenda;
  Task task{.kind = kind, .bytes = bytes};
  Target to{.id = work, .capability = true, .all = kind == Kind::kAll};
  const bool may_be_named = kind == Kind::kStream || kind == Kind::kParts;
  if (kind == Kind::kByName || kind == Kind::kSend || (may_be_named && agenda.percent(50))) {
    to = {.id = running_[kNamed]->id()};
  } else if (kind == Kind::kByKey) {
    to.id = by_key;
    task.key = 1 + agenda.below(20);
  }
  if (to.all) task.bytes = std::min<std::size_t>(bytes, 1000);
  running_[caller]->call(std::move(task), to,
                         !to.all && agenda.percent(30) ? 20 * kNsPerSecond : 0);
}

void Fleet::run(std::uint64_t for_ns, const std::vector<Fault>& faults) {
  Agenda& agenda = site_.agenda;
  std::array<std::uint64_t, std::to_underlying(Fault::kEnd)> next_ns{};
  for (std::uint64_t& ns : std::span(next_ns).first(std::to_underlying(Fault::kCount)))
    ns = agenda.now_ns() + agenda.ms(0, 2000);
  for (const std::uint64_t until_ns = agenda.now_ns() + for_ns; agenda.now_ns() < until_ns;) {
    for (const Fault fault : faults) {
      std::uint64_t& ns = next_ns[std::to_underlying(fault)];
      if (agenda.now_ns() >= ns) ns = agenda.now_ns() + cause(fault) + agenda.ms(100, 1500);
    }
    const std::size_t caller = agenda.below(kNamed);
    const auto kind = static_cast<Kind>(agenda.below(std::to_underlying(Kind::kCount)));
    call(caller, kind, 8 + agenda.below(agenda.percent(10) ? 40'000 : 2000));
    agenda.run(agenda.ms(0, 60));
  }
}

void Fleet::replace_when_closed(std::size_t agent) {
  site_.agenda.after(site_.agenda.ms(1, 100), [this, agent, closing = running_[agent]] {
    if (running_[agent] != closing) return;
    if (closing->is_alive()) return replace_when_closed(agent);
    running_[agent] = &start(agent);
  });
}

std::uint64_t Fleet::cause(Fault fault) {
  Agenda& agenda = site_.agenda;
  Routers& routers = site_.routers;
  const std::size_t agent = agenda.below(kAgents);
  const std::size_t member = kFirstMember + agenda.below(kAgents - kFirstMember);
  std::uint64_t ns = agenda.ms(200, 1800);
  switch (fault) {
    case Fault::kClose:
      if (!std::ranges::all_of(std::span(running_).subspan(kFirstMember), &Program::is_ready))
        return 0;
      running_[member]->close();
      replace_when_closed(member);
      return 0;
    case Fault::kRouterDies:
      routers.set_up(agent % Routers::kCount, false);
      agenda.after(ns, [&routers, agent] { routers.set_up(agent % Routers::kCount, true); });
      return ns + 4 * kNsPerSecond;  // until all agents have a standby again
    case Fault::kPause:
      running_[agent]->freeze(ns);
      return ns;
    case Fault::kStall:
      running_[member]->stall(3 * ns);
      return 3 * ns;
    case Fault::kRate:
    case Fault::kNoRate:
      if (fault == Fault::kNoRate) ns = 25 * kNsPerSecond;
      routers.set_rate(fault == Fault::kRate ? 200 : 0);
      agenda.after(2 * ns, [&routers] { routers.set_rate(std::nullopt); });
      return 2 * ns;
    case Fault::kLostMapping:
      running_[agent]->lose_mappings();
      return 4 * kNsPerSecond;  // an idle agent notices it only with its heartbeat
    case Fault::kNoRouter:
      for (std::size_t router = 0; router < Routers::kCount; ++router) {
        routers.set_up(router, false);
        agenda.after(25 * kNsPerSecond, [&routers, router] { routers.set_up(router, true); });
      }
      return 25 * kNsPerSecond;
    case Fault::kCallersFreeze:
      for (std::size_t caller = 0; caller < kNamed; ++caller)
        running_[caller]->freeze(25 * kNsPerSecond);
      return 25 * kNsPerSecond;
    case Fault::kCrash:
      running_[agent]->kill();
      replace_when_closed(agent);
      return 0;
    case Fault::kDouble:
      agenda.after(ns, [&second = start(std::max(agent, kNamed))] { second.kill(); });
      return ns;
    case Fault::kFreeze:
      running_[agent]->freeze(8 * ns);
      return ns;
    case Fault::kControlPlaneRestart:
      routers.has_control_plane = false;
      agenda.after(3 * ns, [&routers] { routers.has_control_plane = true; });
      return 3 * ns;
    case Fault::kSleep:
      agenda.after(4 * ns, [&routers] { routers.epoch_ns += 16 * 3600 * kNsPerSecond; });
      return 10 * ns;
    default:
      return disturb(fault, hosts_[agent]);
  }
}

std::uint64_t Fleet::disturb(Fault fault, Host& host) {
  Agenda& agenda = site_.agenda;
  const std::uint64_t ns = agenda.ms(1000, 6000);
  const auto set = [&]<class T>(T& field, std::type_identity_t<T> value, const T& usual) {
    field = value;
    agenda.after(ns, [&field, usual] { field = usual; });
  };
  const Host usual;
  const std::int64_t sign = agenda.percent(50) ? 1 : -1;
  if (fault == Fault::kNarrowPath) {
    set(host.most_bytes, 1232 + agenda.below(200), usual.most_bytes);
  } else if (fault == Fault::kLongPath) {
    set(host.delay_ns, 260 * kNsPerMs, usual.delay_ns);
  } else if (fault == Fault::kOneWayLoss) {
    set(host.receives, false, usual.receives);
  } else if (fault == Fault::kBadWeather) {
    set(host.loss, 5, usual.loss);
    set(host.twice, 10, usual.twice);
    set(host.late, 10, usual.late);
  } else {
    const std::uint64_t by_ns =
        fault == Fault::kClockSteps ? agenda.ms(1000, 20'000) : 3600 * kNsPerSecond;
    set(host.clock_ahead_ns, sign * static_cast<std::int64_t>(by_ns), usual.clock_ahead_ns);
  }
  return ns;
}

}  // namespace sluice::agentlib::fleet
