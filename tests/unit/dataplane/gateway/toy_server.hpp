// A gateway with real connections and the real codec, but with sockets in memory. Its turns have
// the order of those in server.cpp, so a connection is dropped and destroyed wherever that can
// happen there. One agent of its fleet offers web/a, mcp/a and mcp/b, and answers when the test
// says so. One thread.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "dataplane/gateway/http/connection.hpp"
#include "tests/unit/dataplane/gateway/toy_pool.hpp"

namespace sluice::gateway::toy {

inline constexpr std::string_view kAgentName = "a/b/c/agent";
inline constexpr std::string_view kHandshake =
    "GET /connect HTTP/1.1\r\nHost: gw\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n"
    "Sec-WebSocket-Protocol: sluice.1\r\n\r\n";

// A client's frame of RFC 6455. `first`: its first byte, with FIN and the opcode.
inline std::string masked(unsigned first, std::string_view payload) {
  constexpr std::size_t kMostMasked = 1000;  // the mask of longer ones is 0, which saves time
  const std::size_t size = payload.size();
  const std::size_t length_bytes = size < 126 ? 0 : size < 65'536 ? 2 : 8;
  const std::size_t second = length_bytes == 0 ? size : length_bytes == 2 ? 126 : 127;
  std::string frame{static_cast<char>(first), static_cast<char>(0x80 | second)};
  for (std::size_t i = length_bytes; i-- != 0;)
    frame += static_cast<char>(size >> 8 * i);
  if (size > kMostMasked) return frame.append(4, '\0').append(payload);
  constexpr std::string_view kMask = "\x12\x34\x56\x78";
  frame += kMask;
  for (std::size_t i = 0; i < size; ++i)
    frame += static_cast<char>(payload[i] ^ kMask[i % 4]);
  return frame;
}

// A frame of sluice.1 in one binary message.
inline std::string message_of(Kind kind, std::uint32_t call, std::string_view json = {},
                              std::string_view payload = {}, bool is_last = true) {
  return masked(0x82, frame_head(kind, is_last, call, json).append(payload));
}

// A client's socket, and the server's end of it.
struct Peer {
  // Each piece is one read of the server.
  void send(std::string_view bytes, std::size_t piece_bytes = 16 << 10) {
    for (std::size_t at = 0; at < bytes.size(); at += piece_bytes)
      unread.emplace_back(bytes.substr(at, piece_bytes));
  }

  std::deque<std::string> unread;
  std::size_t room = SIZE_MAX;  // so many more bytes does the client take
  bool has_left = false;
  bool is_half_closed = false;  // it sends no more, but reads on
  std::string received;
  std::string lost;      // the output that was left when the connection ended
  bool is_shut = false;  // the client has seen the end of the output

  bool is_woken = false;
  bool is_blocked = false;
  std::unique_ptr<Connection> connection;  // null once the server has closed the socket
};

class Server {
 public:
  explicit Server(std::uint16_t ports = 32)
      : world({.first = 10'000, .last = static_cast<std::uint16_t>(9999 + ports)}) {
    world.settings.url = "http://gw";
    world.settings.origins = {"http://page"};
    world.knows_all = true;
    static const std::string pass = pass_of(99, {}, 3600, {"web/**", "mcp/**"});
    agent->hello(pass, R"(,"instance":"agent")");
    agent->say(Kind::kOffer, 3, R"({"capabilities":["web/a","mcp/a","mcp/b"]})");
    agent->got.clear();
  }

  Peer& accept(bool is_for_metrics = false) {
    Peer& peer = peers.emplace_back();
    peer.connection = std::make_unique<Connection>(
        state, IpAddress(), is_for_metrics, [this, &peer] { wake(peer); }, [] { return false; });
    return peer;
  }
  // The agent sends a frame.
  void answer(Kind kind, std::uint32_t call, std::string_view json = {},
              std::string_view payload = {}, bool is_last = true) {
    if (agent)
      agent->frames.take(frame_head(kind, is_last, call, json).append(payload), false, true);
  }

  // One turn of the loop. Returns whether it has left work.
  bool turn() {
    world.deliver();
    world.pool.work();
    for (Peer& peer : peers) {
      if (!has_event(peer)) continue;
      if (peer.room != 0) peer.is_blocked = false;
      if (peer.has_left && !peer.connection->wants_input()) peer.connection->drop(std::nullopt);
      if (peer.is_half_closed && !peer.connection->wants_input()) peer.connection->take_end();
      wake(peer);
    }
    world.clock.run();
    for (int round = 0; round < 8 && has_work(); ++round) {
      world.pool.work();
      for (Peer* peer : std::exchange(woken_, {}))
        if (peer->connection) serve(*peer);
    }
    return has_work() || world.has_datagrams() || world.clock.next_ns() <= world.clock.now_ns() ||
           std::ranges::any_of(peers, has_event);
  }
  void settle() {
    for (int turns = 0; turn();)
      if (++turns == 20'000) std::abort();  // it would keep a core busy
  }
  // The loop wakes for a timer, but no more often than every `step_ms`.
  void pass(std::uint64_t ms, std::uint64_t step_ms = 100) {
    Clock& clock = world.clock;
    const std::uint64_t end = clock.now_ns() + ms * kNsPerMs;
    for (settle(); clock.now_ns() < end; settle()) {
      skip(std::min(std::max(clock.next_ns(), clock.now_ns() + step_ms * kNsPerMs), end) -
           clock.now_ns());
    }
  }
  // Lets time pass without a turn.
  void skip(std::uint64_t ns) {
    answer(Kind::kAlive, 0);
    world.clock.set(world.clock.now_ns() + ns, world.clock.epoch_ns() + ns);
  }

  // After SIGTERM, and when the time for draining is over.
  void drain() {
    world.pool.drain();
    for (Peer& peer : peers)
      if (peer.connection) peer.connection->drain();
  }
  void give_up() {
    for (Peer& peer : peers)
      if (peer.connection) peer.connection->give_up();
  }
  // As at the end of the program.
  void destroy(Peer& peer) {
    if (peer.connection) peer.lost = peer.connection->output();
    peer.connection.reset();
  }

  // Ends all clients and agents. Returns what is left then, which should be nothing.
  std::string leftovers() {
    for (Peer& peer : peers)
      peer.has_left = true;
    settle();
    agent.reset();
    world.pool.drain();
    settle();
    for (int seconds = 0; seconds < 25 && world.pool.agents() != 0; ++seconds)
      pass(1000, 1000);
    const GatewayCounters& counters = world.pool.counters();
    std::string left;
    using Count = std::pair<std::string_view, std::size_t>;
    for (const auto& [what, count] :
         {Count("connections", state.connections), Count("strangers", state.strangers.size()),
          Count("agents", world.pool.agents()), Count("passes", world.pool.passes()),
          Count("bytes", counters.memory), Count("calls", counters.open_calls)}) {
      if (count != 0) left += fmt::format("{} {}; ", count, what);
    }
    return left;
  }

  World world;
  const std::unique_ptr<Codec> codec = Codec::create();
  ServerState state{
      .settings = world.settings, .services = world.services, .codec = *codec, .is_attached = true};
  std::unique_ptr<Client> agent = std::make_unique<Client>(world);

 private:
  static bool has_event(const Peer& peer) {
    return peer.connection && (peer.has_left || (peer.is_blocked && peer.room != 0) ||
                               (peer.is_half_closed && !peer.connection->has_input_ended()) ||
                               (!peer.unread.empty() && peer.connection->wants_input()));
  }
  bool has_work() const noexcept { return world.pool.has_work() || !woken_.empty(); }
  void wake(Peer& peer) {
    if (!std::exchange(peer.is_woken, true)) woken_.push_back(&peer);
  }

  void serve(Peer& peer) {
    Connection& connection = *peer.connection;
    connection.work();
    for (int i = 0; i < 16 && !connection.is_over() && connection.wants_input(); ++i) {
      if (peer.unread.empty()) {
        if (peer.has_left || peer.is_half_closed) connection.take_end();
        break;
      }
      // The piece is freed at once, so that a view of it is found.
      connection.take(std::string(std::move(peer.unread.front())));
      peer.unread.pop_front();
    }
    peer.is_woken = false;
    if (connection.has_work()) wake(peer);
    if (!connection.is_over() && !connection.output().empty()) {
      const std::string_view taken = connection.output().substr(0, peer.is_blocked ? 0 : peer.room);
      peer.is_blocked = taken.size() != connection.output().size();
      peer.received += taken;
      peer.room -= taken.size();
      connection.sent(taken.size());
    }
    if (connection.is_over()) return destroy(peer);
    peer.is_shut = peer.is_shut || (connection.is_closing() && connection.output().empty());
  }

  std::deque<Peer*> woken_;

 public:
  std::list<Peer> peers;
};

}  // namespace sluice::gateway::toy
