#include "controlplane/cluster/replication/streams/mesh.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::replication {

using Cause = StreamLog::Cause;

Mesh::Mesh(asio::io_context& io, const StreamsOptions& options, std::shared_ptr<Inbox> inbox)
    : io_(io),
      options_(options),
      settings_(options.settings),
      inbox_(std::move(inbox)),
      log_(options.log),
      check_timer_(io) {}

Status Mesh::open() {
  auto admit = [this](const Pair& pair) { return why_not(pair); };
  if (options_.encryption) {
    auto made = tls_transports(options_.derive, std::move(admit));
    if (!made) return std::unexpected(made.error());
    transports_ = std::move(*made);
  } else {
    transports_ = plain_transports(std::move(admit));
  }
  listener_ = std::make_unique<Listener>(io_, settings_, *transports_,
                                         [this](Result<Established> result, const Endpoint& from) {
                                           accepted(std::move(result), from);
                                         });
  return listener_->open(options_.bind);
}

void Mesh::start() {
  listener_->start();
  check_later();
}

void Mesh::stop() noexcept {
  listener_->stop();
  check_timer_.cancel();
  for (auto& [id, peer] : peers_) {
    if (peer.dialing) peer.dialing->cancel();
    if (!peer.lane) continue;
    peer.lane->connection->close();
    peer.lane->connection = nullptr;
  }
  for (const Applicant& applicant : std::exchange(applicants_, {}))
    std::exchange(applicant.lane->connection, nullptr)->close();
  peers_.clear();
  counters_.peers_up = 0;
}

void Mesh::connect(const Id& id, std::vector<Endpoint> addresses) {
  Peer& peer = peers_.try_emplace(id, io_, settings_).first->second;
  if (peer.addresses != addresses) {
    stop_dialing(peer);
    peer.addresses = std::move(addresses);
    peer.next = 0;
    if (const auto lane = peer.lane) lane->connection->end("the router has another address now");
  }
  peer.backoff.reset();
  dial(id);
}

void Mesh::forget(const Id& id) {
  const auto at = peers_.find(id);
  if (at == peers_.end()) return;
  stop_dialing(at->second);
  if (const auto lane = at->second.lane)
    lane->connection->end(
        "closed by this router: the peer left the cluster or sent an invalid frame");
  peers_.erase(at);
  dial_waiting();
}

void Mesh::resume_reading() {
  for (auto& [id, peer] : peers_)
    if (peer.lane) peer.lane->connection->resume();
}

// ---- dialing -----------------------------------------------------------------------------------

void Mesh::dial(const Id& id) {
  const auto at = peers_.find(id);
  if (at == peers_.end() || !dials(id)) return;
  Peer& peer = at->second;
  if (peer.lane || peer.dialing || peer.waits || peer.addresses.empty()) return;
  if (dialing_ >= settings_.handshakes) {
    peer.waits = true;
    waiting_.push_back(id);
    return;
  }
  ++dialing_;
  const Endpoint address = peer.addresses[peer.next];
  peer.dialing = std::make_shared<Handshake>(
      asio::ip::tcp::socket(io_), address, std::chrono::nanoseconds(settings_.handshake_ns),
      [this, id, address](Result<Established> result) { dialed(id, address, std::move(result)); });
  peer.dialing->dial(*transports_, {options_.self, id});
}

void Mesh::dialed(const Id& id, const Endpoint& address, Result<Established> result) {
  Peer& peer = peers_.at(id);  // forget() would have cancelled the handshake
  peer.dialing = nullptr;
  --dialing_;
  if (result) {
    ++counters_.dialed;
    const auto lane = make_lane(id, std::move(*result));
    up(peer, lane);
    std::shared_ptr(lane->connection)->start();
  } else {
    dial_failed(id, peer, address, result.error());
  }
  dial_waiting();
}

// Dials the peer's next address at once. After the last address, waits before it starts again with
// the first.
void Mesh::dial_failed(const Id& id, Peer& peer, const Endpoint& address, const Error& why) {
  ++counters_.dial_failures;
  auto line = fmt::format("event=sync_dial_failed peer={} address={} reason=\"{}\"", to_string(id),
                          to_string(address), why.message());
  // The first attempt is often refused because the peer does not know this router yet.
  const bool is_early = peer.failures++ == 0 && why.code() == ErrorCode::kPermissionDenied;
  if (!is_early && line != peer.logged) {
    log_.line(Cause::kDial, peer.logged = std::move(line));
  }
  peer.next = (peer.next + 1) % peer.addresses.size();
  peer.next == 0 ? retry_later(id, peer) : dial(id);
}

void Mesh::stop_dialing(Peer& peer) {
  if (!peer.dialing) return;
  peer.dialing->cancel();
  peer.dialing = nullptr;
  --dialing_;
}

void Mesh::dial_waiting() {
  while (!waiting_.empty() && dialing_ < settings_.handshakes) {
    const Id id = waiting_.front();
    waiting_.pop_front();
    const auto at = peers_.find(id);
    if (at == peers_.end()) continue;
    at->second.waits = false;
    dial(id);
  }
}

void Mesh::retry_later(const Id& id, Peer& peer) {
  if (!dials(id)) return;
  peer.timer.expires_after(std::chrono::nanoseconds(peer.backoff.next(random_())));
  peer.timer.async_wait([this, id](const asio::error_code& error) {
    if (!error) dial(id);
  });
}

// ---- connections -------------------------------------------------------------------------------

std::string Mesh::why_not(const Pair& pair) const {
  const auto dialer = to_string(pair.dialer);
  if (pair.acceptor != options_.self) {
    return fmt::format("router {} looks for router {}, but this router has another id", dialer,
                       to_string(pair.acceptor));
  }
  if (pair.dialer <= pair.acceptor) {
    return fmt::format("router {} must wait for this router to connect to it", dialer);
  }
  return peers_.contains(pair.dialer)
             ? ""
             : fmt::format("router {} is not known as a member of the cluster", dialer);
}

void Mesh::refuse(const Endpoint& from, const std::string& why) {
  ++counters_.refused;
  log_.line(Cause::kRefused,
            fmt::format("event=sync_refused address={} reason=\"{}\"", to_string(from), why));
}

void Mesh::accepted(Result<Established> result, const Endpoint& from) {
  if (!result) return refuse(from, result.error().message());
  const Id id = result->transport->pair().dialer;
  const auto at = peers_.find(id);
  if (at == peers_.end()) return refuse(from, "the router has just left the cluster");
  const auto lane = make_lane(id, std::move(*result));
  if (options_.dialer_of) {
    if (applicants_.size() >= settings_.handshakes)
      turn_away(std::shared_ptr(applicants_.front().lane),
                "too many connections have not identified themselves");
    applicants_.push_back({lane, monotonic_ns()});
  } else {
    ++counters_.accepted;
    up(at->second, lane);
  }
  std::shared_ptr(lane->connection)->start();  // the copy outlives a refusal
}

// Only the process at the address that the cluster knows for a router may speak for it. Earlier
// releases do not say where they are, a copy may say the same as its original, and the source of a
// connection can be any address of a router. Then the process that is connected stays.
std::string Mesh::why_not(const Id& id, const Dialer& dialer, const Endpoint& from) const {
  const auto at = peers_.find(id);
  if (at == peers_.end()) return "the router has just left the cluster";
  const Peer& peer = at->second;
  const auto& known = peer.addresses;
  if (!dialer.addresses.empty() && !known.empty() &&
      std::ranges::find_first_of(known, dialer.addresses) == known.end()) {
    return "the cluster knows the router with this name at " + to_string(known.front());
  }
  if (!peer.lane || dialer.start == peer.start) return {};
  const Endpoint& present = peer.lane->connection->address();
  if (from.address == present.address ||
      std::ranges::find(known, from.address, &Endpoint::address) != known.end()) {
    return {};
  }
  if (options_.on_double) options_.on_double(id, from);
  return "a router with this name is connected from " + to_string(present.address);
}

// Decides about an applicant by its first frame. Returns whether its connection is up now.
bool Mesh::admit(const std::shared_ptr<Lane>& lane, std::string_view frame) {
  if (!lane->connection) return false;  // this frame was read together with a refused one
  const Dialer dialer = options_.dialer_of(frame);
  if (const auto why = why_not(lane->peer(), dialer, lane->connection->address()); !why.empty()) {
    turn_away(lane, why);
    return false;
  }
  std::erase_if(applicants_, [&](const Applicant& one) { return one.lane == lane; });
  Peer& peer = peers_.at(lane->peer());
  peer.start = dialer.start;
  ++counters_.accepted;
  up(peer, lane);
  return true;
}

void Mesh::turn_away(const std::shared_ptr<Lane>& lane, const std::string& why) {
  const auto connection = std::exchange(lane->connection, nullptr);
  connection->close();
  refuse(connection->address(), why);
  std::erase_if(applicants_, [&](const Applicant& one) { return one.lane == lane; });
}

bool Mesh::is_up(const std::shared_ptr<Lane>& lane) const {
  const auto at = peers_.find(lane->peer());
  return at != peers_.end() && at->second.lane == lane;
}

std::shared_ptr<Lane> Mesh::make_lane(const Id& id, Established established) {
  auto lane = std::make_shared<Lane>(id, settings_.queued_bytes);
  lane->connection = std::make_shared<Connection>(
      std::move(established),
      Connection::Handlers{.frame =
                               [this, lane](std::string frame) {
                                 if (!is_up(lane) && !admit(lane, frame)) return false;
                                 ++counters_.frames_in;
                                 counters_.bytes_in += frame.size();
                                 return inbox_->push({EventKind::kFrame, lane, std::move(frame)});
                               },
                           .sent =
                               [this, lane](std::size_t bytes) {
                                 counters_.bytes_out += bytes;
                                 if (lane->give(bytes)) inbox_->push({EventKind::kRoom, lane, {}});
                               },
                           .ended =
                               [this, lane](const std::string& reason) {
                                 is_up(lane) ? down(lane, reason) : turn_away(lane, reason);
                               }});
  return lane;
}

void Mesh::up(Peer& peer, const std::shared_ptr<Lane>& lane) {
  // The dialer has given up its old connection, even if this end has not noticed yet.
  if (const auto old = peer.lane) old->connection->end("the peer opened a new connection");
  peer.lane = lane;
  peer.up_ns = monotonic_ns();
  peer.failures = 0;
  peer.logged.clear();
  ++counters_.peers_up;
  const auto& connection = *lane->connection;
  const auto& key = connection.transport().key();
  log_.line(Cause::kUp,
            fmt::format("event=sync_up peer={} address={} key={}", to_string(lane->peer()),
                        to_string(connection.address()), key.empty() ? "none" : key));
  inbox_->push({EventKind::kUp, lane, {}});
}

void Mesh::down(const std::shared_ptr<Lane>& lane, const std::string& reason) {
  const auto connection = std::exchange(lane->connection, nullptr);
  const Id& id = lane->peer();
  Peer& peer = peers_.at(id);
  peer.lane = nullptr;
  --counters_.peers_up;
  ++counters_.broken;
  if (connection->got_too_long()) ++counters_.too_long;
  log_.line(Cause::kDown, fmt::format("event=sync_down peer={} address={} reason=\"{}\"",
                                      to_string(id), to_string(connection->address()), reason));
  inbox_->push({EventKind::kDown, lane, reason});
  if (monotonic_ns() - peer.up_ns > settings_.retry_max_ns) peer.backoff.reset();
  retry_later(id, peer);
}

// ---- checks ------------------------------------------------------------------------------------

void Mesh::check_later() {
  check_timer_.expires_after(std::chrono::nanoseconds(settings_.check_ns));
  check_timer_.async_wait([this](const asio::error_code& error) {
    if (error) return;
    check();
    check_later();
  });
}

void Mesh::check() {
  const std::uint64_t now_ns = monotonic_ns();
  while (!applicants_.empty() && now_ns - applicants_.front().since_ns > settings_.handshake_ns)
    turn_away(std::shared_ptr(applicants_.front().lane), "the peer did not identify itself");
  std::map<std::string, bool> keys;
  for (auto& [id, peer] : peers_) {
    if (!peer.lane) continue;
    auto& connection = *peer.lane->connection;
    const auto& key = connection.transport().key();
    const auto [at, is_new] = keys.try_emplace(key);
    if (is_new) at->second = has_key(key);
    if (!at->second) {
      // A connection must not outlive its key: a key is removed to exclude everybody who has no
      // other key. The dialer connects again with the key in use.
      connection.end("its key was removed from the cluster");
    } else if (connection.is_silent(settings_.silent_ns)) {
      connection.end("the peer is not responding");
    }
  }
}

bool Mesh::has_key(const std::string& fingerprint) const {
  return fingerprint.empty() || options_.derive(fingerprint, "").has_value();
}

}  // namespace sluice::replication
