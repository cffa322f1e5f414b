#include "controlplane/cluster/replication/protocol/replica.hpp"

#include <algorithm>
#include <utility>

#include "controlplane/cluster/replication/protocol/revocation_exchange.hpp"

namespace sluice::replication {
namespace {

constexpr int kBatchesAtOnce = 4;  // so that a large change does not delay other work
constexpr std::uint64_t kMostAheadNs = 24 * 3600 * kNsPerSecond;
// Answers and questions that wait for a peer. They are repeated on the next stream.
constexpr std::size_t kMostUrgentBytes = std::size_t{64} << 20;
// Of one router: all routers share the dataplane's table of peer addresses.
constexpr int kMostWays = 64;
constexpr int kMaxAgentEndpoints = 8;
constexpr std::size_t kMostTenantBytes = kMostFrameBytes - 16'384;  // leaves room for the ways
// A peer may have sent its Hello this long before the connection is reported here.
constexpr std::uint64_t kFirstFrameNs = 5 * kNsPerSecond;

// Returns the sender's realtime clock, or 0 if the frame does not have it.
std::uint64_t clock_in(const Frame& frame) {
  if (frame.has_hello()) return frame.hello().now_ns();
  if (frame.has_beat()) return frame.beat().now_ns();
  return frame.has_ping() ? frame.ping().now_ns() : 0;
}

std::unexpected<Error> violation(std::string text) {
  return fail(ErrorCode::kCorrupt, std::move(text), ErrorSource::kRemote);
}

}  // namespace

Replica::Replica(const ReplicaConfig& config, OwnLog& log, ClaimTable& table, ReplicaEvents& events)
    : config_(config), log_(log), events_(events), table_(table) {}

std::uint32_t Replica::open(const Id& router) {
  const auto [at, fresh] = by_router_.try_emplace(router, peers());
  if (fresh) peers_.push_back(std::make_unique<Peer>(router, log_, table_, offers_));
  close(at->second);
  Peer& peer = *peers_[at->second];
  peer.open = true;
  peer.error.clear();
  ++open_peers_;
  return at->second;
}

void Replica::close(std::uint32_t number) {
  Peer& peer = *peers_[number];
  if (!std::exchange(peer.open, false)) return;
  --open_peers_;
  peer.greeted = peer.idle = peer.said_hello = peer.awaits_ping = false;
  peer.answer.reset();
  peer.urgent.clear();
  peer.urgent_bytes = 0;
  peer.follower.stop();
  peer.window = {};
  peer.lag = {};
  peer.our_lag_ns = peer.confirmed_version = 0;
}

bool Replica::forget(std::uint32_t number, std::size_t most) {
  return !peers_[number]->open && peers_[number]->mirror.forget(most);
}

Status Replica::receive(std::uint32_t number, std::string_view bytes, controlplane::Time now) {
  Peer& peer = *peers_[number];
  if (!peer.open) {
    return fail(ErrorCode::kUnavailable, peer.error.empty() ? "the stream is closed" : peer.error);
  }
  ++counters_.frames_in;
  counters_.bytes_in += bytes.size();
  peer.mirror.set_latest_since(
      static_cast<std::uint32_t>((now.realtime_ns + kMostAheadNs) / kNsPerSecond));
  if (!peer.greeted)
    peer.sent_after_ns = now.monotonic_ns - std::min(now.monotonic_ns, kFirstFrameNs);
  auto frame = decode(bytes);
  Status status = frame ? handle(number, *frame) : std::unexpected(frame.error());
  if (status) {
    if (frame->has_ping()) take_ping(number, *frame, now);
    peer.clock.note(clock_in(*frame), now.realtime_ns, now.monotonic_ns - peer.sent_after_ns);
    return status;
  }
  ++counters_.bad_frames;
  peer.error = status.error().message();
  close(number);
  return status;
}

Status Replica::handle(std::uint32_t number, const Frame& frame) {
  Peer& peer = *peers_[number];
  if (frame.has_hello()) return greet(number, frame.hello());
  if (!peer.greeted) return violation("the first frame is not a Hello message");
  const auto apply = [&peer](const auto& body) -> Status {
    if (auto ok = check(body); !ok) return ok;
    return peer.mirror.receive(body);
  };
  switch (frame.body_case()) {
    case Frame::kChanges:
      return apply(frame.changes());
    case Frame::kPart:
      return apply(frame.part());
    case Frame::kWhole:
      return peer.mirror.receive(frame.whole());
    case Frame::kCompare:
      return answer(number, peer.mirror.receive(frame.compare()));
    case Frame::kBeat:
      return answer(number, peer.mirror.receive(frame.beat()));
    case Frame::kSums: {
      auto status = peer.follower.receive(frame.sums());
      wake(number);
      return status;
    }
    case Frame::kTake:
      if (auto ok = check(frame.take()); !ok) return ok;
      events_.asked(number, frame.take());
      return {};
    case Frame::kGiven:
      if (auto ok = check(frame.given()); !ok) return ok;
      events_.answered(number, frame.given());
      return {};
    case Frame::kFind:
      if (auto ok = check(frame.find()); !ok) return ok;
      events_.searched(number, frame.find());
      return {};
    case Frame::kFound:
      if (auto ok = check(frame.found()); !ok) return ok;
      events_.found(number, frame.found());
      return {};
    case Frame::kWanted:
      if (auto ok = check(frame.wanted()); !ok) return ok;
      events_.wanted(number, frame.wanted());
      return {};
    case Frame::kFitting:
      if (auto ok = check(frame.fitting()); !ok) return ok;
      events_.fitting(number, frame.fitting());
      return {};
    case Frame::kRevocationSums:
    case Frame::kRevocationRecords:
    case Frame::kRevocationReceipt:
      if (auto ok = check_revocation_frame(frame); !ok) return ok;
      events_.revocations(number, frame);
      return {};
    case Frame::kSettings:
      events_.told(number, frame.settings());
      return {};
    case Frame::kNamePatterns:
      if (auto ok = check(frame.name_patterns()); !ok) return ok;
      events_.matched(number, frame.name_patterns());
      return {};
    case Frame::kRosters:
      if (auto ok = check(frame.rosters()); !ok) return ok;
      peer.lacked_rosters = false;
      events_.listed(number, frame.rosters());
      return {};
    case Frame::kUnreachable:
      events_.unreachable(frame.unreachable());
      return {};
    case Frame::kLeaving:
      events_.leaving(number);
      return {};
    default:
      return {};  // a later release sends it, and must not depend on an answer
  }
}

Status Replica::greet(std::uint32_t number, const Hello& hello) {
  Peer& peer = *peers_[number];
  if (auto ok = check(hello); !ok) return ok;
  const auto epoch = hello.epoch();
  if (hello.from() != as_text(peer.router))
    return violation("received a Hello message that names another router as its sender");
  if (hello.to() != as_text(config_.router))
    return violation("received a Hello message that is addressed to another router");
  if (peer.greeted && epoch != peer.mirror.stream_epoch())
    return violation("received a second Hello message, whose epoch differs from the first");
  const bool knows_us = hello.have_epoch() == config_.epoch;
  if (knows_us && hello.have_version() > log_.version()) {
    return violation("the router claims to have version " + std::to_string(hello.have_version()) +
                     " of this router's agents, but the latest version is " +
                     std::to_string(log_.version()));
  }
  if (!std::exchange(peer.greeted, true)) {
    const bool with_offers = hello.newest() >= kOffersProtocol;
    peer.mirror.start(epoch, SipKey::of(load<std::array<std::uint8_t, 16>>(hello.sum_key().data())),
                      with_offers);
    peer.follower.start(knows_us ? std::optional(hello.have_version()) : std::nullopt, with_offers);
    peer.confirmed_version = peer.follower.sent();
  }
  const int ways = std::min(hello.ways_size(), kMostWays);
  peer.ways.assign(hello.ways().begin(), hello.ways().begin() + ways);
  peer.agent_endpoints.clear();
  for (int i = 0; i < std::min(hello.agent_endpoints_size(), kMaxAgentEndpoints); ++i)
    peer.agent_endpoints.push_back(endpoint_of(hello.agent_endpoints(i)));
  peer.tenants = tenants_.share({hello.tenants().begin(), hello.tenants().end()});
  peer.newest = hello.newest();
  peer.seals = hello.seals();
  peer.knows_rosters_and_pings = hello.knows_rosters_and_pings();
  peer.lacked_rosters = peer.lacked_rosters || !peer.knows_rosters_and_pings;
  peer.knew_us_without_rosters = hello.knew_you_without_rosters();
  match_tenants(peer);
  events_.introduced(number);
  wake(number);
  return {};
}

// Ignores the claims of a tenant whose number belongs to a different tenant at this router: its
// agents would get messages that are not for them.
void Replica::match_tenants(Peer& peer) {
  const bool any = !peer.tenant_differences().empty();
  peer.mirror.set_unused_tenants(any ? peer.tenants->other_tenants : std::vector<std::uint16_t>());
}

Status Replica::answer(std::uint32_t number, Result<FrameBytes> frame) {
  if (!frame) return std::unexpected(frame.error());
  if (*frame == nullptr) return {};
  peers_[number]->answer = std::move(*frame);
  wake(number);
  return {};
}

bool Replica::send(std::uint32_t number, const Frame& frame) {
  Peer& peer = *peers_[number];
  if (!peer.open || (peer.is_of_version_1() && frame.body_case() > Frame::kGiven)) return false;
  if (peer.urgent_bytes > kMostUrgentBytes) {
    peer.error = "the router does not read the answers to its queries";
    close(number);
    return false;
  }
  peer.urgent.push_back(encoded(frame));
  peer.urgent_bytes += peer.urgent.back()->size();
  wake(number);
  return true;
}

FrameBytes Replica::next(std::uint32_t number, controlplane::Time now) {
  Peer& peer = *peers_[number];
  if (!peer.open) return {};
  FrameBytes frame;
  if (!std::exchange(peer.said_hello, true)) {
    frame = hello_for(peer, now.realtime_ns);
  } else if (!peer.urgent.empty()) {
    frame = std::move(peer.urgent.front());
    peer.urgent.pop_front();
    peer.urgent_bytes -= frame->size();
  } else if (peer.answer != nullptr) {
    frame = std::exchange(peer.answer, nullptr);
  } else {
    frame = next_paced(number, now);
  }
  peer.idle = frame == nullptr;
  if (frame != nullptr) {
    ++counters_.frames_out;
    counters_.bytes_out += frame->size();
  }
  return frame;
}

FrameBytes Replica::hello_for(const Peer& peer, std::uint64_t realtime_ns) const {
  Hello hello;
  hello.set_oldest(kOldestProtocol);
  hello.set_newest(kProtocol);
  hello.set_seals(true);
  hello.set_knew_you_without_rosters(peer.lacked_rosters);
  hello.set_knows_rosters_and_pings(true);
  hello.set_from(std::string(as_text(config_.router)));
  hello.set_to(std::string(as_text(peer.router)));
  hello.set_epoch(config_.epoch);
  if (peer.mirror.is_whole()) {
    hello.set_have_epoch(peer.mirror.epoch());
    hello.set_have_version(peer.mirror.version());
  }
  hello.set_sum_key(config_.sum_key.data(), config_.sum_key.size());
  hello.mutable_ways()->Add(ways_.begin(), ways_.end());
  hello.mutable_listens()->Add(listens_.begin(), listens_.end());
  for (const Endpoint& endpoint : agent_endpoints_) {
    if (hello.agent_endpoints_size() == kMaxAgentEndpoints) break;
    Way& way = *hello.add_agent_endpoints();
    set_endpoint(way, endpoint);
    way.set_ports(1);
  }
  hello.set_now_ns(realtime_ns);
  // The tenants are the same for all peers. A serialized message may be followed by further fields.
  std::string bytes = hello.SerializeAsString() + own_tenants_;
  Frame whole;
  whole.GetReflection()
      ->MutableUnknownFields(&whole)
      ->AddLengthDelimited(Frame::kHelloFieldNumber)
      ->swap(bytes);
  return encoded(whole);
}

void Replica::introduce(std::vector<Way> ways, std::vector<Tenant> tenants) {
  ways_ = std::move(ways);
  Hello hello;
  hello.mutable_tenants()->Add(tenants.begin(), tenants.end());
  // Tens of thousands of tenants fit into a frame only without their names.
  if (hello.ByteSizeLong() > kMostTenantBytes)
    for (Tenant& tenant : *hello.mutable_tenants())
      tenant.clear_name();
  if (hello.ByteSizeLong() > kMostTenantBytes)
    for (Tenant& tenant : *hello.mutable_tenants())
      tenant.clear_previous_key_check();
  if (hello.ByteSizeLong() > kMostTenantBytes) {
    for (Tenant& tenant : *hello.mutable_tenants()) {
      tenant.clear_seal();
      tenant.clear_seal_readable();
    }
  }
  own_tenants_ = hello.SerializeAsString();
  tenants_.set_own(std::move(tenants));
  for (auto& peer : peers_) {
    peer->said_hello = false;
    match_tenants(*peer);
  }
  wake_all();
}

std::uint64_t Replica::batch_interval_ns() const {
  return std::max(config_.batch_ns, config_.batch_per_peer_ns * open_peers_);
}

void Replica::on_timer(controlplane::Time now) {
  if (log_.has_changes() && now.monotonic_ns >= next_batch_ns_) {
    prepare_parts(now.monotonic_ns);
    for (int i = 0; i < kBatchesAtOnce && log_.has_changes(); ++i)
      counters_.batches += log_.cut() ? 1 : 0;
    next_batch_ns_ = now.monotonic_ns + (log_.has_changes() ? 0 : batch_interval_ns());
    wake_all();
  }
  if (now.monotonic_ns >= next_beat_ns_) {
    next_beat_ns_ = now.monotonic_ns + config_.beat_ns;
    for (auto& peer : peers_)
      peer->follower.request_beat();
    wake_all();
  }
}

std::uint64_t Replica::next_timer_ns() const {
  return log_.has_changes() ? std::min(next_batch_ns_, next_beat_ns_) : next_beat_ns_;
}

void Replica::wake(std::uint32_t number) {
  if (peers_[number]->open && std::exchange(peers_[number]->idle, false))
    events_.has_frames(number);
}

void Replica::wake_all() {
  for (std::uint32_t number = 0; number < peers(); ++number)
    wake(number);
}

}  // namespace sluice::replication
