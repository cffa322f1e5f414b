#include "tests/simulation/fleet.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

namespace sluice::simulation {

using controlplane::AgentKind;
using controlplane::ClaimSource;
using controlplane::Directory;
using controlplane::Time;
using replication::Claim;
using replication::ClaimTable;
using replication::FrameBytes;
using replication::Mirror;
using replication::OfferKey;
using replication::OwnLog;
using replication::Replica;
using replication::ReplicaConfig;

namespace {

constexpr std::uint64_t kStartNs = 1'000 * kNsPerSecond;
constexpr std::uint64_t kStartRealNs = 1'700'000'000 * kNsPerSecond;
constexpr std::uint64_t kRetransmitNs = 200 * kNsPerMs;
constexpr std::size_t kWindow = 1u << 20;  // bytes on the way
constexpr std::size_t kHeaders = 114;      // length, TLS, TCP, IP, Ethernet
constexpr std::size_t kVersionsKept = 1u << 14;

// The processor time of a scope.
class Stopwatch {
 public:
  explicit Stopwatch(bool on) : start_(on ? clock_ns(CLOCK_THREAD_CPUTIME_ID) : 0), on_(on) {}
  std::uint64_t ns() const { return on_ ? clock_ns(CLOCK_THREAD_CPUTIME_ID) - start_ : 0; }

 private:
  std::uint64_t start_;
  bool on_;
};

}  // namespace

Id agent_id(std::uint64_t number) {
  Id id;
  store(id.bytes.data(), host_to_network(number * 0x9e3779b97f4a7c15u));
  store(id.bytes.data() + 8, host_to_network(number + 1));
  return id;
}

namespace {

Id router_id(std::uint32_t index) {
  Id id;
  store(id.bytes.data() + 12, host_to_network(index + 1));
  return id;
}

std::uint32_t index_of(const Id& router) {
  return host_to_network(load<std::uint32_t>(router.bytes.data() + 12)) - 1;
}

}  // namespace

struct Fleet::Node final : replication::ReplicaEvents, replication::ClaimObserver {
  void has_frames(std::uint32_t peer) override { awake.push_back(peer); }
  void leader_changed(const Id& id, std::uint32_t slot) override {
    if (slot != kNoIndex && fleet->on_leader) fleet->on_leader(index, id);
  }
  // What this router claims is remembered by version, to compare it with what replicas have.
  void remember_version() {
    if (versions.empty() || versions.back().version != log->version())
      versions.push_back({log->version(), log->sums().total(), log->claims(), log->offers().sum()});
    if (versions.size() > kVersionsKept) versions.pop_front();
  }

  struct Version {
    std::uint64_t version;
    std::uint64_t sum;
    std::size_t claims;
    std::uint64_t offers;  // sum
  };

  Fleet* fleet = nullptr;
  std::uint32_t index = 0;
  bool joined = false;
  std::uint64_t epoch = 0;
  std::int64_t clock_ahead_ns = 0;
  std::unique_ptr<Directory> directory;
  std::unique_ptr<OwnLog> log;
  std::unique_ptr<ClaimTable> table;
  std::unique_ptr<Replica> replica;
  std::vector<std::uint32_t> awake;                           // peers that have frames
  std::vector<std::uint32_t> pipe_of;                         // by peer
  std::deque<Version> versions;                               // ascending
  std::vector<std::pair<std::uint64_t, std::uint64_t>> seen;  // epoch and version, by peer
  std::deque<std::uint32_t> inbox;                            // pipes that have a frame
  bool thaw_set = false;
  std::uint64_t wake_ns = UINT64_MAX;
  std::uint64_t busy_ns = 0;      // until then
  std::uint64_t worked_ns = 0;    // so far, on the control thread
  std::uint64_t link_in_ns = 0;   // until then bytes arrive
  std::uint64_t link_out_ns = 0;  // until then bytes leave
};

Fleet::Fleet(const FleetConfig& config)
    : config_(config), network_(config.routers, config.seed * 77 + 1, {}) {
  network_.quality().delay_min_ms = 1;
  network_.quality().delay_max_ms = 5;
  for (std::uint32_t i = 0; i < config.routers; ++i) {
    nodes_.push_back(std::make_unique<Node>());
    nodes_[i]->fleet = this;
    nodes_[i]->index = i;
    start(i, {});
  }
}

Fleet::~Fleet() = default;

const Replica& Fleet::replica(std::uint32_t router) const {
  return *nodes_[router]->replica;
}

std::uint64_t Fleet::worked_ns(std::uint32_t router) const {
  return nodes_[router]->worked_ns;
}

const ClaimTable& Fleet::table(std::uint32_t router) const {
  return *nodes_[router]->table;
}

Time Fleet::time(std::uint32_t router) const {
  const auto ahead_ns = static_cast<std::uint64_t>(nodes_[router]->clock_ahead_ns);
  return {kStartNs + now_ns(), kStartRealNs + now_ns() + ahead_ns};
}

void Fleet::set_clock(std::uint32_t router, std::int64_t ahead_ns) {
  nodes_[router]->clock_ahead_ns = ahead_ns;
}

void Fleet::narrow(std::uint32_t from, std::uint32_t to, double bits_per_s) {
  for (Stream& stream : streams_) {
    for (Pipe& pipe : stream.pipes)
      if (pipe.from == from && pipe.to == to) pipe.bits_per_s = bits_per_s;
  }
}

void Fleet::act(std::uint32_t router, const std::function<void(Replica&, Time)>& action) {
  action(*nodes_[router]->replica, time(router));
  settle(*nodes_[router]);
}

void Fleet::set(std::uint64_t ns, Happening what, std::uint32_t node, std::uint32_t payload) {
  clockwork_.set((ns + kTickNs - 1) / kTickNs, {what, node, payload});
}

void Fleet::at(std::uint64_t ns, std::function<void()> action) {
  actions_.push_back(std::move(action));
  set(ns, Happening::kAction, 0, static_cast<std::uint32_t>(actions_.size() - 1));
}

void Fleet::run_for(std::uint64_t ns) {
  clockwork_.run(clockwork_.now_ms() + ns / kTickNs, [this](const Occurrence& o) { handle(o); });
}

std::int64_t Fleet::run_until_level(std::uint64_t within_ns) {
  const std::uint64_t begin = now_ns();
  for (;;) {
    if (difference().empty()) return static_cast<std::int64_t>(now_ns() - begin);
    if (now_ns() - begin >= within_ns) return -1;
    run_for(10 * kNsPerMs);
  }
}

void Fleet::start(std::uint32_t router, const std::vector<controlplane::Agent>& agents) {
  Node& node = *nodes_[router];
  const SipKey key{router + 1, config_.seed};
  node.directory = std::make_unique<Directory>(key, controlplane::AdmissionChecks{});
  for (const auto& agent : agents)
    claim(*node.directory, agent.id, agent.added_s, agent.standby);
  node.replica.reset();  // before what it refers to
  node.log = std::make_unique<OwnLog>(node.directory->agents(), key, config_.ring_bytes);
  while (node.log->take_existing()) {
  }
  node.directory->observe(*node.log);
  node.table = std::make_unique<ClaimTable>(key, is_replica(router) ? config_.claims : 0);
  node.table->observe(node);
  node.epoch = kStartRealNs + now_ns() + 1;
  ReplicaConfig config{.router = router_id(router), .epoch = node.epoch};
  store(config.sum_key.data(), key);
  // Each router sends to all others, though only the replicas are here.
  config.batch_ns =
      std::max<std::uint64_t>(kNsPerMs, ReplicaConfig{}.batch_per_peer_ns * (config_.routers - 1));
  node.replica = std::make_unique<Replica>(config, *node.log, *node.table, node);
  node.versions.clear();
  node.remember_version();
  node.awake.clear();
  node.pipe_of.clear();
  node.seen.clear();
  node.wake_ns = UINT64_MAX;
}

bool Fleet::claim(Directory& directory, const Id& agent, std::uint32_t since_s,
                  bool standby) const {
  std::vector<std::string> offered;
  if (config_.capabilities > 0) {
    const auto number = host_to_network(load<std::uint64_t>(agent.bytes.data() + 8));
    offered.push_back(fmt::format("c/{}", number % config_.capabilities));
  }
  return directory
      .claim({.id = agent,
              .tenant = 1,
              .kind = AgentKind::kRegistered,
              .capabilities = offered,
              .standby = standby},
             ClaimSource::kMessage, since_s)
      .has_value();
}

std::vector<controlplane::Agent> Fleet::copy_agents(std::uint32_t router) const {
  std::vector<controlplane::Agent> agents;
  const auto& table = nodes_[router]->directory->agents();
  for (std::uint32_t slot = 0; slot < table.slots_end(); ++slot)
    if (table.at(slot).is_used()) agents.push_back(table.at(slot));
  return agents;
}

std::vector<Id> Fleet::agents_of(std::uint32_t router) const {
  std::vector<Id> ids;
  for (const auto& agent : copy_agents(router))
    ids.push_back(agent.id);
  return ids;
}

void Fleet::fill(std::uint32_t router, std::uint64_t first, std::uint64_t count) {
  std::vector<controlplane::Agent> agents(count);
  for (std::uint64_t i = 0; i < count; ++i) {
    agents[i].id = agent_id(first + i);
    agents[i].added_s = static_cast<std::uint32_t>(kStartRealNs / kNsPerSecond);
  }
  start(router, agents);
}

void Fleet::restart(std::uint32_t router, bool with_agents) {
  for (std::uint32_t i = 0; i < streams_.size(); ++i) {
    const Pipe& pipe = streams_[i].pipes[0];
    if (pipe.from == router || pipe.to == router) disconnect(i);
  }
  start(router, with_agents ? copy_agents(router) : std::vector<controlplane::Agent>{});
  settle(*nodes_[router]);
}

void Fleet::add(std::uint32_t router, const Id& agent, bool standby) {
  const auto since_s = static_cast<std::uint32_t>(time(router).realtime_ns / kNsPerSecond);
  if (claim(*nodes_[router]->directory, agent, since_s, standby)) settle(*nodes_[router]);
}

void Fleet::remove(std::uint32_t router, const Id& agent) {
  if (nodes_[router]->directory->remove(agent)) settle(*nodes_[router]);
}

void Fleet::join(std::uint32_t router) {
  for (std::uint32_t other = 0; other < nodes_.size(); ++other) {
    if (!nodes_[other]->joined || (!is_replica(router) && !is_replica(other))) continue;
    streams_.emplace_back();
    streams_.back().pipes[0] = {.from = router, .to = other, .sent = {}};
    streams_.back().pipes[1] = {.from = other, .to = router, .sent = {}};
    connect(static_cast<std::uint32_t>(streams_.size() - 1));
  }
  nodes_[router]->joined = true;
  settle(*nodes_[router]);
}

void Fleet::connect(std::uint32_t number) {
  Stream& stream = streams_[number];
  if (stream.up) return;
  if (!network_.connected(stream.pipes[0].from, stream.pipes[0].to, clockwork_.now_ms())) {
    return redial(number);
  }
  stream.up = true;
  for (std::uint32_t i = 0; i < 2; ++i) {
    Pipe& pipe = stream.pipes[i];
    Node& from = *nodes_[pipe.from];
    pipe.peer_at_from = from.replica->open(router_id(pipe.to));
    stream.pipes[1 - i].peer_at_to = pipe.peer_at_from;
    if (from.pipe_of.size() <= pipe.peer_at_from) from.pipe_of.resize(pipe.peer_at_from + 1);
    from.pipe_of[pipe.peer_at_from] = number * 2 + i;
  }
  pump(number * 2);
  pump(number * 2 + 1);
}

void Fleet::disconnect(std::uint32_t number) {
  Stream& stream = streams_[number];
  if (!std::exchange(stream.up, false)) return;
  ++stream.life;
  for (Pipe& pipe : stream.pipes) {
    nodes_[pipe.from]->replica->close(pipe.peer_at_from);
    std::erase_if(nodes_[pipe.to]->inbox, [&](auto other) { return &pipe_at(other) == &pipe; });
    pipe.sent.clear();
    pipe.bytes = 0;
  }
  redial(number);
}

void Fleet::redial(std::uint32_t number) {
  const std::uint64_t wait_ns = 100 * kNsPerMs + network_.random().below(4'900 * kNsPerMs);
  set(now_ns() + wait_ns, Happening::kRequest, streams_[number].life, number);
}

void Fleet::handle(const Occurrence& occurrence) {
  switch (occurrence.what) {
    case Happening::kPacket:
      if (streams_[occurrence.payload / 2].life == occurrence.node) arrive(occurrence.payload);
      break;
    case Happening::kReply:
      if (streams_[occurrence.payload / 2].life == occurrence.node) pump(occurrence.payload);
      break;
    case Happening::kRequest:
      if (streams_[occurrence.payload].life == occurrence.node) connect(occurrence.payload);
      break;
    case Happening::kWake:
      wake(*nodes_[occurrence.node]);
      break;
    case Happening::kThaw:
      nodes_[occurrence.node]->thaw_set = false;
      work(*nodes_[occurrence.node]);
      break;
    case Happening::kAction:
      actions_[occurrence.payload]();
      break;
  }
}

void Fleet::arrive(std::uint32_t number) {
  const Pipe& pipe = pipe_at(number);
  if (!network_.connected(pipe.from, pipe.to, clockwork_.now_ms())) return disconnect(number / 2);
  nodes_[pipe.to]->inbox.push_back(number);
  work(*nodes_[pipe.to]);
}

// Reads frames until the router is busy beyond this tick.
void Fleet::work(Node& node) {
  while (!node.inbox.empty() && node.busy_ns < now_ns() + kTickNs) {
    const std::uint32_t pipe = node.inbox.front();
    node.inbox.pop_front();
    read(node, pipe);
  }
  if (!node.inbox.empty() && !std::exchange(node.thaw_set, true)) {
    set(node.busy_ns, Happening::kThaw, node.index, 0);
  }
}

void Fleet::read(Node& node, std::uint32_t number) {
  Pipe& pipe = pipe_at(number);
  FrameBytes frame = std::move(pipe.sent.front());
  pipe.sent.pop_front();
  if (pipe.bytes >= kWindow) {
    set(now_ns(), Happening::kReply, streams_[number / 2].life, number);
  }
  pipe.bytes -= frame->size();
  if (on_frame) {
    replication::Frame decoded = *replication::decode(*frame);
    on_frame(pipe.from, pipe.to, decoded);
    frame = replication::encoded(decoded);
  }
  const Stopwatch watch(config_.cost.measured);
  const auto status = node.replica->receive(pipe.peer_at_to, *frame, time(node.index));
  const std::uint64_t took_ns = config_.cost.receive_ns + watch.ns();
  node.busy_ns = std::max(node.busy_ns, now_ns()) + took_ns;
  node.worked_ns += took_ns;
  if (!status) {
    refused_ = fmt::format("router {} refuses a frame of {}: {}", pipe.to, pipe.from,
                           status.error().message());
    return disconnect(number / 2);
  }
  settle(node);
}

void Fleet::wake(Node& node) {
  if (node.wake_ns > now_ns()) return;  // another one is set
  node.wake_ns = UINT64_MAX;
  node.replica->on_timer(time(node.index));
  node.remember_version();
  settle(node);
}

void Fleet::settle(Node& node) {
  for (const std::uint32_t peer : std::exchange(node.awake, {}))
    pump(node.pipe_of[peer]);
  const std::uint64_t next_ns = std::max(node.replica->next_timer_ns(), kStartNs) - kStartNs;
  if (!node.joined || next_ns >= node.wake_ns) return;
  node.wake_ns = next_ns;
  set(next_ns, Happening::kWake, node.index, 0);
}

void Fleet::pump(std::uint32_t number) {
  Pipe& pipe = pipe_at(number);
  while (streams_[number / 2].up && pipe.bytes < kWindow) {
    const Stopwatch watch(config_.cost.measured);
    FrameBytes frame = nodes_[pipe.from]->replica->next(pipe.peer_at_from, time(pipe.from));
    if (frame == nullptr) return;
    const std::uint64_t took_ns = watch.ns();
    nodes_[pipe.from]->worked_ns += took_ns + config_.cost.write_ns;
    pipe.last_ns = std::max(pipe.last_ns, arrival_ns(*nodes_[pipe.from], *nodes_[pipe.to],
                                                     frame->size() + kHeaders, took_ns));
    if (pipe.bits_per_s > 0) {
      const double bits = static_cast<double>(frame->size() + kHeaders) * 8;
      pipe.busy_ns = std::max(pipe.busy_ns, now_ns()) +
                     static_cast<std::uint64_t>(bits * 1e9 / pipe.bits_per_s);
      pipe.last_ns = std::max(pipe.last_ns, pipe.busy_ns);
    }
    set(pipe.last_ns, Happening::kPacket, streams_[number / 2].life, number);
    pipe.bytes += frame->size();
    pipe.sent.push_back(std::move(frame));
  }
}

// When the receiver's control thread has a frame that leaves now.
std::uint64_t Fleet::arrival_ns(Node& from, Node& to, std::size_t bytes,
                                std::uint64_t processor_ns) {
  const auto wire_ns =
      static_cast<std::uint64_t>(static_cast<double>(bytes) * 8e9 / config_.bits_per_s);
  const auto& quality = network_.quality();
  auto& random = network_.random();
  from.link_out_ns = std::max(from.link_out_ns, now_ns()) + processor_ns + wire_ns;
  const std::uint64_t delay =
      quality.delay_min_ms + random.below(quality.delay_max_ms - quality.delay_min_ms + 1);
  to.link_in_ns = std::max(to.link_in_ns + wire_ns, from.link_out_ns + delay * kTickNs);
  std::uint64_t arrives_ns = to.link_in_ns + random.below(config_.routers) * config_.cost.write_ns +
                             random.below(config_.cost.turn_ns + 1);
  while (config_.loss > 0 && random.unit() < config_.loss)
    arrives_ns += kRetransmitNs;
  return arrives_ns;
}

std::string Fleet::difference() const {
  const auto joined = std::ranges::count_if(nodes_, [](const auto& node) { return node->joined; });
  for (std::uint32_t i = 0; i < config_.replicas; ++i) {
    const Node& node = *nodes_[i];
    if (node.joined && node.replica->peers() + 1 < joined) {
      return fmt::format("replica {} has met {} of {} routers", i, node.replica->peers(),
                         joined - 1);
    }
    for (std::uint32_t peer = 0; peer < node.replica->peers(); ++peer) {
      const Mirror& mirror = node.replica->peer(peer).mirror;
      const Node& origin = *nodes_[index_of(node.replica->peer(peer).router)];
      if (mirror.is_whole() && mirror.epoch() == origin.epoch && !origin.log->has_changes() &&
          mirror.version() == origin.log->version() &&
          mirror.sums().total() == origin.log->sums().total() &&
          mirror.offers_sum() == origin.log->offers().sum()) {
        continue;
      }
      return fmt::format(
          "replica {} has version {} of {} claims of router {}, which is at {} with {}", i,
          mirror.version(), node.table->size_of(peer), origin.index, origin.log->version(),
          origin.log->claims());
    }
  }
  return {};
}

std::string Fleet::check() {
  std::string breach = refused_;
  for (std::uint32_t i = 0; i < config_.replicas && breach.empty(); ++i) {
    for (std::uint32_t peer = 0; peer < nodes_[i]->replica->peers() && breach.empty(); ++peer)
      breach = check_mirror(*nodes_[i], peer);
  }
  if (breach.empty() && difference().empty()) breach = check_leaders();
  return breach.empty() && difference().empty() ? check_offers() : breach;
}

// What a replica has of an origin is what that origin had at that version, which never goes back.
std::string Fleet::check_mirror(Node& node, std::uint32_t peer) {
  const Mirror& mirror = node.replica->peer(peer).mirror;
  const Node& origin = *nodes_[index_of(node.replica->peer(peer).router)];
  if (node.seen.size() <= peer) node.seen.resize(peer + 1);
  const auto before = std::exchange(node.seen[peer], {mirror.epoch(), mirror.version()});
  if (before.first == mirror.epoch() && before.second > mirror.version()) {
    return fmt::format("replica {} went back from version {} to {} of router {}", node.index,
                       before.second, mirror.version(), origin.index);
  }
  if (mirror.repaired() > 0) return fmt::format("replica {} needed repairs", node.index);
  if (!mirror.is_whole() || mirror.epoch() != origin.epoch) return {};
  const auto then =
      std::ranges::lower_bound(origin.versions, mirror.version(), {}, &Node::Version::version);
  if (then == origin.versions.end() || then->version != mirror.version()) return {};
  std::uint64_t sum = 0;
  node.table->visit(peer, [&](const Claim& claim) {
    sum += hash_of(SipKey{origin.index + 1, config_.seed}, claim);
    return true;
  });
  std::uint64_t offers = 0;
  node.replica->offers().visit(peer, [&](const OfferKey& key, const auto& offer) {
    offers += hash_of(SipKey{origin.index + 1, config_.seed}, key, offer.agents);
    return true;
  });
  if (offers != then->offers) {
    return fmt::format("replica {} has other offers of router {} than there were at version {}",
                       node.index, origin.index, mirror.version());
  }
  if (sum == then->sum && node.table->size_of(peer) == then->claims) return {};
  return fmt::format("replica {} has {} claims of router {} at version {}, where there were {}",
                     node.index, node.table->size_of(peer), origin.index, mirror.version(),
                     then->claims);
}

// All replicas agree who leads, if none of them has the agent itself.
std::string Fleet::check_leaders() const {
  for (std::uint32_t origin = config_.replicas; origin < nodes_.size(); ++origin) {
    for (const Id& id : agents_of(origin)) {
      const Id* leader = nullptr;
      for (std::uint32_t i = 0; i < config_.replicas; ++i) {
        const ClaimTable& table = *nodes_[i]->table;
        if (!nodes_[i]->joined) continue;
        const std::uint32_t slot = table.find(id);
        if (slot == kNoIndex) return fmt::format("replica {} lacks an agent of {}", i, origin);
        const Id& found = table.router(table.origin_of(slot));
        if (index_of(found) < config_.replicas) break;
        if (leader != nullptr && *leader != found) {
          return fmt::format("replicas 0 and {} disagree about an agent of router {}", i, origin);
        }
        leader = &found;
      }
    }
  }
  return {};
}

// Each replica knows how many agents with each capability the other routers have.
std::string Fleet::check_offers() const {
  for (std::uint32_t i = 0; i < config_.replicas; ++i) {
    const Replica& replica = *nodes_[i]->replica;
    for (std::uint32_t peer = 0; peer < replica.peers(); ++peer) {
      const std::uint32_t router = index_of(replica.peer(peer).router);
      const auto& agents = nodes_[router]->directory->agents();
      std::map<Id, std::uint32_t> counted;
      for (const auto& agent : copy_agents(router)) {
        if (agent.waits) continue;
        for (const auto capability : agents.capabilities().set(agent.capabilities))
          ++counted[agents.capabilities().at(capability).id];
      }
      bool is_same = replica.offers().size_of(peer) == counted.size();
      for (const auto& [capability, number] : counted) {
        is_same = is_same && std::ranges::any_of(replica.offers().find(capability), [&](auto& o) {
                    return o.origin == peer && o.agents == replication::rounded(number);
                  });
      }
      if (!is_same) return fmt::format("replica {} has wrong offers of router {}", i, router);
    }
  }
  return {};
}

}  // namespace sluice::simulation
