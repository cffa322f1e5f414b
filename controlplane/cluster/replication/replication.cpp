#include "controlplane/cluster/replication/replication.hpp"

#include <asio/post.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

#include "controlplane/cluster/replication/audit.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {
namespace {

constexpr int kFramesPerTurn = 32;
constexpr auto kQuestionTick = std::chrono::milliseconds(10);
constexpr std::size_t kRoutesPerTurn = 10'000;
constexpr std::size_t kForgottenPerTurn = 10'000;
constexpr std::uint64_t kRetryBadNs = 5 * kNsPerSecond;  // after an invalid frame
// How long this router keeps the agents of a router that left the cluster, which it also does when
// it restarts. If an operator removes a failed router, its agents are forgotten at once.
constexpr std::uint64_t kKeepLeftNs = 600 * kNsPerSecond;
// Time for the cluster to find its members after a start, and for all of them to send their agents.
constexpr std::uint64_t kFindMembersNs = 3 * kNsPerSecond;
constexpr std::uint64_t kSettleNs = 15 * kNsPerSecond;

controlplane::Time now() {
  return {monotonic_ns(), realtime_ns()};
}

Way way_to(const RouterWay& told) {
  Way way;
  set_endpoint(way, told.address);
  way.set_ports(1);
  way.set_flows(told.flows);
  return way;
}

// An invalid frame says nothing here; the replica refuses it with the reason.
Dialer dialer_of(std::string_view bytes) {
  const auto frame = decode(bytes);
  if (!frame) return {};
  Dialer dialer{.start = frame->hello().epoch(), .addresses = {}};
  for (const Way& way : frame->hello().listens()) {
    if (way.address().size() == 4 || way.address().size() == 16)
      dialer.addresses.push_back(endpoint_of(way));
  }
  return dialer;
}

}  // namespace

Replication::Replication(asio::io_context& io, controlplane::Registry& registry,
                         LocalAnswers& answers, const ReplicationOptions& options)
    : io_(io),
      registry_(registry),
      claims_(SipKey::of(options.replica.sum_key), options.claims),
      log_(registry.agents(), SipKey::of(options.replica.sum_key), options.ring_bytes),
      replica_(options.replica, log_, claims_, *this),
      expressions_(replica_),
      patterns_([this](std::uint32_t number) { has_frames(number); }),
      handover_(registry, claims_, options.replica.router,
                [this](std::uint32_t router, const Frame& frame) {
                  return replica_.send(router, frame);
                }),
      evacuation_(registry, claims_, [this] { say_farewell(); }),
      finder_({.registry = registry,
               .claims = claims_,
               .answers = answers,
               .send = [this](std::uint32_t router,
                              const Frame& frame) { return replica_.send(router, frame); },
               .routers = [this](std::uint32_t number) { return known_routers(number); },
               .wake = [this] { look_after_questions(); },
               .offers = &replica_.offers(),
               .router_name =
                   [this](const Id& id) {
                     const auto peer = peers_.find(id);
                     return peer == peers_.end() ? std::string() : peer->second.router.name;
                   },
               .time = &registry.directory.admission().shares().time,
               .departed = [this](const std::string& name) { remembered_.erase(name); },
               .findings = [this] { return Audit(status()).for_other_router(); }}),
      standbys_(registry.directory, claims_, options.replica.router),
      revocations_(revocation_parts(), options.expected_routers, monotonic_ns()),
      remembered_(options.remembered),
      settle_by_ns_(monotonic_ns() + kSettleNs),
      timer_(io),
      question_timer_(io) {}

void Replication::observe(controlplane::Registry& registry, controlplane::NextHopTable& next_hops,
                          controlplane::Programmer& programmer, ReplicationOptions& options) {
  routes_ = std::make_unique<RemoteRoutes>(registry.directory, claims_, next_hops, programmer,
                                           options.ports);
  gate_ = std::make_unique<ClaimGate>(
      log_,
      ClaimGate::Path{.when_applied = std::move(options.when_applied),
                      .is_decided =
                          [&next_hops](const IpAddress& address) {
                            return controlplane::is_decided(next_hops, address);
                          }},
      [this] { arm(); });
  claims_.observe(standbys_);
  members_ = std::make_unique<RemoteMembers>(replica_, *routes_, log_.offers(),
                                             expressions_.answers(), rosters_, [this] { arm(); });
  registry.directory.observe(*routes_);
  registry.directory.observe(log_);
  registry.directory.observe(standbys_);
  registry.directory.observe(*this);
  revocations_.observe();
  routes_->on_work([this] { route_later(); });
  routes_->on_silence([this](std::uint32_t number) { rank_claims(peers_.at(by_number_[number])); });
  routes_->on_contested([this](const Id& id) {
    handover_.contested(id);
    look_after_questions();
  });
  handover_.set_barrier([this](std::uint64_t since_ns) { return have_all_responded(since_ns); });
  evacuation_.set_handing_over([this](const Id& id) { return handover_.is_handing_over(id); });
  handover_.on_displaced([this](const controlplane::Agent& agent, std::uint32_t claim) {
    lines_.displaced(agent, claims_.at(claim), router(claims_.origin_of(claim)), monotonic_ns());
  });
  handover_.on_moved([this](const Move& move) {
    const std::uint64_t now_ns = monotonic_ns();
    const RestlessAgent* restless = moves_.note(move, now_ns);
    if (restless == nullptr) return;
    const std::uint32_t slot = registry_.agents().find(move.id);
    const auto name = slot == kNoIndex ? "" : registry_.agents().at(slot).name_view();
    lines_.restless(*restless, name, router(move.router), now_ns);
  });
}

Result<std::unique_ptr<Replication>> Replication::start(
    asio::io_context& io, controlplane::Registry& registry, controlplane::NextHopTable& next_hops,
    controlplane::Programmer& programmer, LocalAnswers& answers, ReplicationOptions options) {
  std::unique_ptr<Replication> self(new Replication(io, registry, answers, options));
  options.streams.run = [&io](std::function<void()> job) { asio::post(io, std::move(job)); };
  options.streams.dialer_of = dialer_of;
  options.streams.on_double = [&io, raw = self.get()](const Id& id, const Endpoint& from) {
    asio::post(io, [raw, id, from] { raw->note_namesake(id, from.address); });
  };
  auto streams = Streams::start(std::move(options.streams), self->handlers());
  if (!streams) return std::unexpected(streams.error());
  self->streams_ = std::move(*streams);
  self->observe(registry, next_hops, programmer, options);
  self->arm();
  self->take_own_agents();
  return self;
}

void Replication::take_own_agents() {
  knows_own_agents_ = !log_.take_existing();
  if (!knows_own_agents_) asio::post(io_, [this] { take_own_agents(); });
}

void Replication::take_own_agents_now() {
  while (!knows_own_agents_)
    knows_own_agents_ = !log_.take_existing();
}

Replication::~Replication() = default;

StreamHandlers Replication::handlers() {
  return {.up = [this](const Id& id) { connected(id); },
          .frame = [this](const Id& id, const std::string& frame) { received(id, frame); },
          .room =
              [this](const Id& id) {
                ready_.push_back(peers_.at(id).number);
                send_later();
              },
          .down = [this](const Id& id, const std::string& reason) { disconnected(id, reason); }};
}

// ---- routers -----------------------------------------------------------------------------------

void Replication::set_routers(const std::vector<FleetRouter>& routers) {
  std::unordered_map<Id, bool, IdHash> named;
  for (const FleetRouter& router : routers) {
    named[router.id] = true;
    set_router(peers_[router.id], router);
  }
  for (auto& [id, peer] : peers_) {
    if (named.contains(id)) continue;
    FleetRouter gone = peer.router;  // the cluster has not seen it for a long time
    gone.up = false;
    set_router(peer, gone);
  }
}

void Replication::set_router(Peer& peer, const FleetRouter& router) {
  const FleetRouter before = std::exchange(peer.router, router);
  if (before == router) return;
  set_forget_time(peer, before);
  if (before.up != router.up) peer.down_since_ns = router.up ? 0 : monotonic_ns();
  if (router.left || router.streams.port == 0) {
    streams_->forget(router.id);
    if (std::exchange(peer.connected, false)) replica_.close(peer.number);
  } else if (router.up && (!before.up || before.streams != router.streams)) {
    connect(peer);
  }
  apply_state(peer);
}

void Replication::set_forget_time(Peer& peer, const FleetRouter& before) {
  if (peer.said_farewell) return;
  const std::uint64_t now_ns = monotonic_ns();
  if (peer.router.up) {
    peer.forget_ns = UINT64_MAX;
    peer.removed = false;
  } else if (peer.router.left && !before.left) {
    peer.forget_ns = before.up ? now_ns + kKeepLeftNs : now_ns;
  } else if (before.up || before.name.empty()) {
    peer.forget_ns = now_ns + kKeepFailedNs;
  }
}

void Replication::forget(const std::string& name) {
  remembered_.erase(name);
  for (auto& [id, peer] : peers_) {
    if (peer.router.up || peer.removed || peer.router.name != name) continue;
    peer.forget_ns = 0;
    peer.removed = true;
  }
  on_timer();
}

void Replication::connect(Peer& peer) {
  peer.retry_ns = 0;
  if (evacuation_.is_finished()) return;
  streams_->connect(peer.router.id, {peer.router.streams});
}

void Replication::apply_state(const Peer& peer) {
  if (peer.number == kNoIndex) return;
  if (!peer.router.up) routes_->verify(peer.number);
  rank_claims(peer);
  // A router also leaves the cluster when its control plane restarts. Its dataplane still forwards.
  routes_->set_up(peer.number, peer.router.up || peer.router.left);
}

// Updates whether the claims of a router may lead: an agent that several routers claim belongs to a
// router that is up and responds.
void Replication::rank_claims(const Peer& peer) {
  // After an orderly stop of the control plane, the dataplane still forwards.
  const bool restarts = peer.router.left && monotonic_ns() < peer.forget_ns;
  claims_.set_up(peer.number, (peer.router.up || restarts) && !routes_->is_silent(peer.number));
  route_later();
}

std::string Replication::router_at(const IpAddress& address) const {
  const std::uint32_t number = routes_->router_at(address);
  return number == kNoIndex ? "" : peers_.at(by_number_[number]).router.name;
}

void Replication::introduce(const std::vector<RouterWay>& ways, std::vector<Tenant> tenants) {
  std::vector<Way> told;
  for (const RouterWay& way : ways)
    told.push_back(way_to(way));
  replica_.introduce(std::move(told), std::move(tenants));
  for (std::uint32_t number = 0; number < replica_.peers(); ++number)
    if (knows_revocations(number)) revocations_.greet(number);
}

void Replication::set_listens(const std::vector<Endpoint>& endpoints) {
  std::vector<Way> listens;
  for (const Endpoint& endpoint : endpoints)
    set_endpoint(listens.emplace_back(), endpoint);
  replica_.set_listens(std::move(listens));
}

void Replication::introduced(std::uint32_t number) {
  note_process(peers_.at(by_number_[number]), replica_.peer(number).mirror.stream_epoch());
  std::vector<RouterWay> ways;
  for (const Way& way : replica_.peer(number).ways)
    ways.emplace_back(endpoint_of(way), way.flows());
  routes_->set_ways(number, ways);
  if (!replica_.peer(number).knows_rosters_and_pings)
    rosters_.forget(number);  // It may have been downgraded.
  if (knows_revocations(number)) revocations_.greet(number);
  asio::post(io_, [this, number] {
    expressions_.greet(number);
    tell_settings(number);
  });
}

// Runs after the current frame has been handled: a handover may change the registry, whose
// observers use the claims.
void Replication::asked(std::uint32_t number, const Take& take) {
  asio::post(io_, [this, number, take] {
    handover_.receive(number, take, now());
    look_after_questions();
  });
}

void Replication::answered(std::uint32_t number, const Given& given) {
  asio::post(io_, [this, number, given] { handover_.receive(number, given, now()); });
}

void Replication::searched(std::uint32_t number, const Find& find) {
  asio::post(io_, [this, number, find] { finder_.receive(number, find); });
}

void Replication::found(std::uint32_t number, const Found& found) {
  asio::post(io_, [this, number, found] { finder_.receive(number, found); });
}

void Replication::wanted(std::uint32_t number, const Wanted& wanted) {
  asio::post(io_, [this, number, wanted] { expressions_.receive(number, wanted); });
}

void Replication::fitting(std::uint32_t number, const Fitting& fitting) {
  asio::post(io_, [this, number, fitting] { expressions_.receive(number, fitting); });
}

// Runs immediately, because the matches must reach the dataplane before the claims that follow.
void Replication::matched(std::uint32_t number, const NamePatterns& patterns) {
  patterns_.receive(number, patterns);
}

bool Replication::is_settled(std::uint64_t now_ns) {
  if (settled_ || now_ns >= settle_by_ns_) return settled_ = true;
  if (now_ns + kSettleNs < settle_by_ns_ + kFindMembersNs) return false;
  return settled_ = std::ranges::all_of(peers_, [this](const auto& each) {
           const Peer& peer = each.second;
           return !peer.router.up || peer.router.streams.port == 0 ||
                  (peer.was_complete && expressions_.has_answered(peer.number));
         });
}

// Whether nothing more will come from a router whose agents are forgotten. While only its control
// plane is away, its dataplane still forwards the messages of its agents.
bool Replication::is_gone(const Peer& peer) const {
  return peer.removed || routes_->is_silent(peer.number);
}

// Forgets agents of routers that will not come back, then the paths to these routers. Returns
// whether some agents are left.
bool Replication::forget_lost(std::uint64_t now_ns) {
  bool more = false;
  for (auto& [id, peer] : peers_) {
    if (peer.number == kNoIndex || peer.connected || now_ns < peer.forget_ns) continue;
    expressions_.forget(peer.number);
    rosters_.forget(peer.number);
    const bool is_empty =
        claims_.size_of(peer.number) + replica_.offers().size_of(peer.number) == 0 ||
        replica_.forget(peer.number, kForgottenPerTurn);
    more = more || !is_empty;
    if (!is_empty) continue;
    patterns_.forget(peer.number);
    handover_.resume(peer.number);  // nothing is left to ask the router for
    if (is_gone(peer)) routes_->set_ways(peer.number, {});
  }
  return more;
}

// ---- connections -------------------------------------------------------------------------------

void Replication::connected(const Id& id) {
  Peer& peer = peers_.at(id);
  peer.number = replica_.open(id);
  revocations_.open(peer.number);
  finder_.reset(peer.number);
  expressions_.reset(peer.number);
  patterns_.reset(peer.number);
  rosters_.reset(peer.number);
  peer.connected = true;
  peer.removed = false;
  peer.unsent.reset();
  peer.settings.reset();
  peer.error.clear();
  if (std::exchange(peer.said_farewell, false)) peer.forget_ns = UINT64_MAX;
  if (by_number_.size() <= peer.number) by_number_.resize(peer.number + std::size_t{1});
  by_number_[peer.number] = id;
  registry_.directory.admission().reserve(id);
  apply_state(peer);
  ready_.push_back(peer.number);
  send_later();
  handover_.resume(peer.number);
  look_after_questions();
}

void Replication::received(const Id& id, const std::string& frame) {
  Peer& peer = peers_.at(id);
  if (!peer.connected) return;
  const auto time = now();
  note_running(time.monotonic_ns);
  if (auto ok = replica_.receive(peer.number, frame, time); !ok) {
    return refuse(peer, ok.error());
  }
  const Mirror& mirror = replica_.peer(peer.number).mirror;
  peer.was_complete = peer.was_complete || mirror.is_whole();
  if (mirror.is_whole() && mirror.repaired() != peer.repaired) {
    peer.repaired_at_ns = monotonic_ns();
    lines_.repaired(peer.router,
                    mirror.repaired() - std::exchange(peer.repaired, mirror.repaired()));
  }
  look_after_questions();
  members_->check(peer.number);
}

// Ends the connection after an invalid frame. Known agents are not forgotten, and messages to them
// are still forwarded.
void Replication::refuse(Peer& peer, const Error& error) {
  peer.error = error.message();
  peer.connected = false;
  const std::uint64_t now_ns = monotonic_ns();
  peer.retry_ns = now_ns + kRetryBadNs;
  streams_->forget(peer.router.id);
  lines_.frame_refused(peer.router, error, now_ns);
  arm();
}

void Replication::disconnected(const Id& id, const std::string& reason) {
  Peer& peer = peers_.at(id);
  peer.connected = false;
  peer.error = reason;
  replica_.close(peer.number);
  routes_->verify(peer.number);
  if (evacuation_.is_finished()) streams_->forget(id);
}

bool Replication::is_leaving() const {
  return evacuation_.is_on(monotonic_ns());
}

// Announces that this router leaves the cluster. The other routers close the connections when they
// have read this.
void Replication::say_farewell() {
  Frame frame;
  frame.mutable_leaving();
  for (auto& [id, peer] : peers_)
    if (!peer.connected || !replica_.send(peer.number, frame)) streams_->forget(id);
  reminders_.all();  // The subscribers that remain must learn that they are cut off.
}

// Runs after the current frame has been handled, because that ends the stream.
void Replication::leaving(std::uint32_t number) {
  asio::post(io_, [this, number] {
    Peer& peer = peers_.at(by_number_[number]);
    if (!std::exchange(peer.connected, false)) return;
    lines_.left(peer.router, claims_.size_of(number));
    peer.said_farewell = true;
    peer.error = "it is leaving the cluster";
    peer.forget_ns = 0;
    // The router may return before the cluster has noticed its absence.
    peer.retry_ns = monotonic_ns() + kRetryBadNs;
    streams_->forget(peer.router.id);
    replica_.close(number);
    claims_.set_up(number, false);  // the standbys of its agents serve at once
    route_later();
    on_timer();
  });
}

// ---- sending -----------------------------------------------------------------------------------

void Replication::has_frames(std::uint32_t number) {
  ready_.push_back(number);
  send_later();
}

void Replication::send_later() {
  if (!std::exchange(sending_, true)) asio::post(io_, [this] { send_ready(); });
}

// Peers take turns, so that sending all agents to one peer does not delay the updates for the
// others.
void Replication::send_ready() {
  sending_ = false;
  for (auto turn = std::exchange(ready_, {}); const std::uint32_t number : turn)
    send(peers_.at(by_number_[number]));
}

std::optional<Frame> Replication::take_leading(std::uint32_t number) {
  if (auto frame = patterns_.take_frame(number)) return frame;
  const Replica::Peer& peer = replica_.peer(number);
  if (!peer.knows_rosters_and_pings || (!settled_ && peer.knew_us_without_rosters))
    return std::nullopt;
  return rosters_.take_frame(number);
}

void Replication::send(Peer& peer) {
  if (!replica_.peer(peer.number).greeted) {
    patterns_.reset(peer.number);
    rosters_.reset(peer.number);
  }
  for (int i = 0; i < kFramesPerTurn; ++i) {
    if (!peer.connected) return;
    FrameBytes frame = std::exchange(peer.unsent, nullptr);
    if (frame == nullptr) frame = replica_.next(peer.number, now());
    if (frame == nullptr) return;
    if (streams_->send(peer.router.id, frame) == Sent::kFull) {
      peer.unsent = std::move(frame);
      return;
    }
  }
  has_frames(peer.number);
}

// ---- work in turns -----------------------------------------------------------------------------

void Replication::route_later() {
  if (std::exchange(routing_, true)) return;
  asio::post(io_, [this] {
    routing_ = false;
    const bool more_claims = claims_.work(kRoutesPerTurn);
    const bool more_standbys = standbys_.work();
    if (routes_->work(kRoutesPerTurn) || more_claims || more_standbys) route_later();
  });
}

void Replication::ask_for(const controlplane::Requester& who, std::function<void(Answer)> done) {
  handover_.ask_for(who, std::move(done));
  look_after_questions();
}

void Replication::look_after_questions() {
  const bool has_work = handover_.has_work() || finder_.has_work() || standbys_.has_work();
  if (!has_work || std::exchange(has_questions_, true)) return;
  question_timer_.expires_after(kQuestionTick);
  question_timer_.async_wait([this](const asio::error_code& error) {
    if (error) return;
    has_questions_ = false;
    handover_.tick(now());
    standbys_.tick(monotonic_ns());
    finder_.tick(monotonic_ns());
    look_after_questions();
  });
}

void Replication::agent_changed(std::uint32_t slot) {
  gate_->agent_changed(registry_.agents().at(slot).endpoint.address);
  look_after_questions();
  arm();
}

void Replication::agent_removed(std::uint32_t) {
  gate_->agent_removed();
  arm();
}

// Sets the timer to the next deadline of the protocol. A change of the registry can make that
// earlier.
void Replication::arm() {
  const std::uint64_t due = replica_.next_timer_ns();
  if (due >= due_ns_) return;
  due_ns_ = due;
  timer_.expires_at(std::chrono::steady_clock::time_point(std::chrono::nanoseconds(due)));
  timer_.async_wait([this](const asio::error_code& error) {
    if (!error) on_timer();
  });
}

void Replication::on_timer() {
  const auto time = now();
  due_ns_ = UINT64_MAX;
  replica_.on_timer(time);
  for (auto& [id, peer] : peers_)
    if (peer.retry_ns != 0 && time.monotonic_ns >= peer.retry_ns && peer.router.up) connect(peer);
  if (forget_lost(time.monotonic_ns)) asio::post(io_, [this] { on_timer(); });
  look_after_questions();
  arm();
}

}  // namespace sluice::replication
