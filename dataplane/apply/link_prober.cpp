#include "dataplane/apply/link_prober.hpp"

#include <rte_ring.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <span>
#include <utility>

#include "dataplane/apply/frames.hpp"
#include "dataplane/pipeline/notice.hpp"
#include "dataplane/pipeline/peer_life.hpp"
#include "dataplane/pipeline/rewrite.hpp"
#include "dataplane/table/tables.hpp"
#include "sluice/cpu/cycles.hpp"

namespace sluice::dataplane {

namespace {

using State = LinkJudge::State;

// A thread that wakes up less late than this counts as punctual, because the kernel often wakes
// threads a little late.
constexpr std::uint64_t kPunctualNs = 10 * kNsPerMs;
// Workers publish their number of loops only now and then, so a shorter standstill does not show
// that the worker is stuck.
constexpr std::uint64_t kStuckNs = 50 * kNsPerMs;
// How soon to look again at a link that cannot be probed yet.
constexpr std::uint64_t kWaitNs = 20 * kNsPerMs;
// Longer pauses mean that a link could not be probed for a while.
constexpr std::uint64_t kMostPauseNs = 2 * kNsPerSecond;
// Links that are added together send their probes at up to this many different times.
constexpr std::uint64_t kPhases = 16;
// The last probe is sent this many times, because no later probe makes up for its loss.
constexpr int kFarewells = 3;

std::uint32_t trunks_of(const ForwardingState& state) {
  std::uint32_t ports = 0;
  for (std::uint16_t port = 0; port < kMaxPorts; ++port)
    if (state.port[port].role == link::PortRole::kTrunk) ports |= 1u << port;
  return ports;
}

link::PeerLinkState told_state(State state) {
  switch (state) {
    case State::kStopping:
      return link::PeerLinkState::kStopping;
    case State::kSilent:
      return link::PeerLinkState::kSilent;
    case State::kUnjudged:
    case State::kUp:
      break;
  }
  return link::PeerLinkState::kUp;
}

}  // namespace

LinkProber::LinkProber(const BridgeOptions& options, EventSender& events)
    : options_(options),
      tables_(*options.tables),
      events_(events),
      transmitter_(options_),
      loops_(options.workers.size()),
      ran_ns_(options.workers.size()) {}

bool LinkProber::run(const LinkMarks& marks, std::uint64_t now_ns) {
  now_ns_ = now_ns;
  if (marks.changes() != adopted_) adopt(marks, now_ns);
  if (links_.empty() || options_.workers.empty() || now_ns < due_ns_) return false;
  now_tsc_ = cpu::cycles();
  const std::uint64_t late = late_ns(now_ns);
  const ForwardingState& state = *tables_.forwarding.load(std::memory_order_relaxed);
  const std::uint32_t trunks = trunks_of(state);
  std::uint32_t ports = trunks;
  due_ns_ = now_ns + kWaitNs;
  may_batch_ = true;
  for (auto& [slot, link] : links_) {
    const Adjacency& line = tables_.adjacencies.at(slot);
    const PeerSigns* signs = state.peers->signs_of(address_of(line.destination, line.family));
    // Before the end of the first sync, this router refuses messages from other routers, and it
    // refuses messages from each router until it knows that router's address. Until then, it does
    // not probe them, because it would refuse the answers.
    if (!state.ready || signs == nullptr) continue;
    // Accepts signs of life only on ports that lead to the router: on other ports, any host could
    // forge the router's address.
    const std::uint32_t own = trunks | tables_.adjacencies.ways().ports(line.port);
    signs->expect_on(own);
    signs->set_message_port(link.udp_port);
    ports |= own;
    const std::uint64_t missed = link.tended_ns == 0 ? 0 : now_ns - link.tended_ns;
    tend(slot, link, *signs, missed > kMostPauseNs ? missed : late);
    check_flows(slot, link, *signs);
    link.tended_ns = now_ns;
    due_ns_ = std::min(due_ns_, link.judge.next_ns());
  }
  state.peers->expect_on(ports);
  transmitter_.wake_workers();
  last_ns_ = now_ns;
  return std::exchange(returned_, false);
}

// Starts and ends links as requested by the control plane. A new control plane marks all links
// again, and must then be notified of the links that are not in use, and of the results of flow
// checks.
void LinkProber::adopt(const LinkMarks& marks, std::uint64_t now_ns) {
  adopted_ = marks.changes();
  std::erase_if(links_, [&](auto& entry) {
    const auto& [slot, link] = entry;
    const auto mark = marks.all().find(slot);
    if (mark != marks.all().end()) return false;
    for (int i = 0; i < kFarewells; ++i)
      send(slot, link, link.judge.farewell(false));
    tables_.adjacencies.set_silent(slot, false);
    tables_.adjacencies.set_router_port(slot, 0);
    return true;
  });
  for (const auto& [slot, mark] : marks.all()) {
    const std::uint64_t dead_after_ns = mark.dead_after_ms * kNsPerMs;
    const std::uint64_t phase_ns = dead_after_ns / LinkJudge::kProbes * (slot % kPhases) / kPhases;
    const auto [at, fresh] = links_.try_emplace(
        slot,
        Link{.judge = LinkJudge(dead_after_ns, now_ns + phase_ns), .udp_port = mark.udp_port});
    Link& link = at->second;
    link.udp_port = mark.udp_port;
    link.flows_announced = mark.flows;
    link.judge.set_dead_after(dead_after_ns);
    if (fresh && mark.flow_test == FlowCheck::State::kOpen) {
      link.flows = FlowCheck(mark.flow_test);
      link.flows_inherited = true;
    }
    if (!link.judge.is_usable()) tables_.adjacencies.set_silent(slot, true);
    if (!link.judge.is_usable() || link.flows.state() != mark.flow_test) tell(slot, link, true);
  }
  due_ns_ = links_.empty() ? UINT64_MAX : std::min(due_ns_, now_ns);
  transmitter_.wake_workers();
}

// Returns for how long this process was unable to detect signs of life, because this thread was
// late or a worker got no processor time.
std::uint64_t LinkProber::late_ns(std::uint64_t now_ns) {
  std::uint64_t late = now_ns > due_ns_ + kPunctualNs ? now_ns - due_ns_ : 0;
  for (std::size_t i = 0; i < options_.workers.size(); ++i) {
    const WorkerContext& worker = *options_.workers[i];
    if (worker.counters == nullptr || worker.rings.transmit == nullptr) continue;
    const std::uint64_t loops = link::read(worker.counters->loops);
    const bool stood_still = std::exchange(loops_[i], loops) == loops;
    const bool sleeps = worker.info != nullptr &&
                        std::atomic_ref(worker.info->sleeping).load(std::memory_order_relaxed) != 0;
    if (!stood_still || sleeps) ran_ns_[i] = now_ns;
    const bool is_stuck = now_ns > ran_ns_[i] + kStuckNs;
    if (is_stuck || (stood_still && rte_ring_empty(worker.rings.transmit) == 0))
      late = std::max(late, now_ns - last_ns_);
  }
  return late;
}

void LinkProber::tend(std::uint32_t slot, Link& link, const PeerSigns& signs,
                      std::uint64_t late_ns) {
  const State before = link.judge.state();
  if (late_ns != 0) link.judge.excuse(late_ns, now_ns_);
  read_signs(link, signs);
  if (const auto probe = link.judge.advance(now_ns_)) send(slot, link, *probe);
  if (link.judge.state() == before) return;
  tables_.adjacencies.set_silent(slot, !link.judge.is_usable());
  returned_ = returned_ || link.judge.is_usable();
  tell(slot, link, false);
}

void LinkProber::read_signs(Link& link, const PeerSigns& signs) const {
  const std::uint64_t message = std::exchange(link.message, signs.message());
  const std::uint64_t probe = std::exchange(link.probe, signs.probe());
  if (!std::exchange(link.watched, true)) return;  // the first values may be old
  if (link.message != message) link.judge.on_message(time_of(link.message));
  if (link.probe != probe)
    link.judge.on_probe(time_of(link.probe), LinkProbe::unpack(PeerSigns::bits_of(link.probe)));
}

// Converts the TSC time of a sign that a worker has noted since the last run. Never returns a time
// before that run, even if the TSCs of the cores differ.
std::uint64_t LinkProber::time_of(std::uint64_t tsc) const {
  const auto ticks = static_cast<double>(now_tsc_ > tsc ? now_tsc_ - tsc : 0);
  const auto hz = static_cast<double>(options_.workers.front()->tsc_hz);
  const auto age_ns = static_cast<std::uint64_t>(ticks / hz * static_cast<double>(kNsPerSecond));
  return now_ns_ - std::min(age_ns, now_ns_ - last_ns_);
}

void LinkProber::check_flows(std::uint32_t slot, Link& link, const PeerSigns& signs) {
  const ForwardingState& state = *tables_.forwarding.load(std::memory_order_relaxed);
  const FlowCheck::State before = link.flows.state();
  const FlowCheck::Ports replies = signs.take_flow_replies();
  const bool is_judged = link.judge.state() != State::kUnjudged;
  link.flows_inherited = link.flows_inherited && !is_judged && before == FlowCheck::State::kOpen;
  const bool can_answer =
      link.flows_inherited ||
      (is_judged && LinkProbe::unpack(PeerSigns::bits_of(link.probe)).answers_flow_probes);
  if (!can_answer || link.udp_port != state.message_port) {
    link.flows = {};
  } else if (link.judge.is_usable()) {
    if (link.flows_announced) link.flows.report_early();
    link.flows.on_replies(replies, now_ns_);
    const auto ports = link.flows.advance(now_ns_, may_batch_);
    may_batch_ = may_batch_ && ports.size() <= 1;
    for (const std::size_t flow : ports)
      send(slot, link, {.hears_you = true}, flow);
  }
  const bool is_open = link.flows.state() == FlowCheck::State::kOpen;
  if (!link.flows_announced)
    tables_.adjacencies.set_router_port(slot, is_open ? kRouterAtMessagePort : std::uint16_t{0});
  if (link.flows.state() == before) return;
  tell(slot, link, true);
  if (!flow_log_.allow(now_ns_)) return;
  const Adjacency& line = tables_.adjacencies.at(slot);
  const auto address = to_string(address_of(line.destination, line.family));
  if (link.flows.state() != FlowCheck::State::kBlocked) {
    if (link.flows_announced && before != FlowCheck::State::kBlocked) return;
    return spdlog::info("event=flow_ports address={} state={} suppressed={}", address,
                        is_open ? "open" : "unused", flow_log_.take_refused());
  }
  spdlog::warn(
      "event=flow_ports address={} state=blocked suppressed={} effect=\"messages to this "
      "router {}\" remedy=\"allow UDP from source ports {} to {} "
      "to port {}, and set 'routers: true' on that router's port\"",
      address, flow_log_.take_refused(),
      link.flows_announced ? "are lost" : "use one path and one receive queue", kFirstFlowPort,
      kFirstFlowPort + kFlowPorts - 1, link.udp_port);
}

void LinkProber::send(std::uint32_t slot, const Link& link, LinkProbe probe,
                      std::optional<std::size_t> flow) {
  if (!tables_.adjacencies.in_use(slot) || !tables_.adjacencies.is_wanted_up(slot)) return;
  const ForwardingState& state = *tables_.forwarding.load(std::memory_order_relaxed);
  const Adjacency& line = tables_.adjacencies.at(slot);
  Envelope envelope{};
  envelope.version_and_length = kVersionAndLength;
  envelope.type = std::to_underlying(MessageType::kLinkProbe);
  envelope.set_class_and_lifetime(kTrafficClasses - 1, 0);
  envelope.hop_limit = kFirstHopLimit;
  if (flow) envelope.routing_key.set(kFlowProbe + *flow);
  probe.answers_flow_probes = true;
  envelope.message_type = Big16(probe.pack());
  envelope.source = state.router_id;
  envelope.timestamp_ns = Big64(realtime_ns());
  std::array<std::uint8_t, kEnvelopeBytes> bytes;
  store(bytes.data(), envelope);
  // The router counts as reachable as long as one of the ways leads to it.
  const bool spread = WaySets::is_set(line.port);
  auto ways = spread ? tables_.adjacencies.ways().ways(line.port) : std::span(&line, 1);
  // Flow ports must work on all paths, so the flow probes are divided among the paths.
  if (flow && !ways.empty()) ways = ways.subspan(*flow % ways.size(), 1);
  const std::uint16_t source = flow ? flow_port(*flow) : state.message_port;
  for (const Adjacency& way : ways) {
    const auto header = inject_header(line, way, {source, link.udp_port}, kEnvelopeBytes);
    if (!valid_inject(header, options_.ports->count, line.mtu)) continue;
    // A probe that cannot be sent counts as lost. The other router notices if this continues.
    [[maybe_unused]] const auto why = transmitter_.send(header, bytes.data(), kQuietFrame);
  }
}

// Reports the state of a link to the control plane. `again`: the state was already reported, but a
// new control plane may have connected since, or the flow check has a new result.
void LinkProber::tell(std::uint32_t slot, const Link& link, bool again) {
  const Adjacency& line = tables_.adjacencies.at(slot);
  const std::uint64_t silent_ms = link.judge.silent_ns(now_ns_) / kNsPerMs;
  link::Event event{};
  event.kind = link::EventKind::kPeerLink;
  auto& body = event.body.peer_link;
  body.address = address_of(line.destination, line.family);
  body.port = tables_.adjacencies.key(slot).port;
  body.state = told_state(link.judge.state());
  body.repeated = again ? 1 : 0;
  body.silent_ms = static_cast<std::uint32_t>(std::min<std::uint64_t>(silent_ms, UINT32_MAX));
  body.flow_test = link.flows.state();
  events_.send_surely(event);
  if (again || !log_.allow(now_ns_)) return;
  constexpr std::array kNames = {"unjudged", "up", "stopping", "silent"};
  const bool silent = link.judge.state() == State::kSilent;
  spdlog::log(silent ? spdlog::level::warn : spdlog::level::info,
              "event=router_link address={} state={} silent_ms={} suppressed={}",
              to_string(body.address), kNames[static_cast<std::size_t>(link.judge.state())],
              silent_ms, log_.take_refused());
}

bool LinkProber::announce_stop() {
  for (const auto& [slot, link] : links_)
    send(slot, link, link.judge.farewell(true));
  transmitter_.wake_workers();
  return !links_.empty();
}

}  // namespace sluice::dataplane
