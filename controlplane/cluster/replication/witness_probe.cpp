#include "controlplane/cluster/replication/witness_probe.hpp"

#include <utility>

#include "controlplane/cluster/membership/asio_endpoint.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"
#include "sluice/wire/heartbeat.hpp"

namespace sluice::replication {

WitnessProbe::WitnessProbe(asio::io_context& io, const Id& self)
    : self_(self),
      nonce_(load<std::uint32_t>(random_bytes<4>().data())),
      sockets_{asio::ip::udp::socket(io), asio::ip::udp::socket(io)} {}

void WitnessProbe::tick(std::uint64_t now_ns, const Answered& answered) {
  collect(answered);
  if (now_ns < next_round_ns_) return;
  next_round_ns_ = now_ns + (100 * kNsPerMs);
  for (const Endpoint& witness : witnesses_)
    ask(witness);
}

// A question that cannot be sent counts as unanswered.
void WitnessProbe::ask(const Endpoint& witness) {
  const asio::ip::udp::endpoint to(membership::to_asio(witness.address, witness.address.family()),
                                   witness.port);
  auto& socket = sockets_[witness.address.is_v4() ? 0 : 1];
  asio::error_code error;
  if (!socket.is_open()) {
    socket.open(to.protocol(), error);
    socket.non_blocking(true, error);
    if (error) return socket.close(error);
  }
  const Envelope question = make_heartbeat(self_, 0, Ticket{}, nonce_);
  socket.send_to(asio::buffer(&question, sizeof question), to, 0, error);
}

void WitnessProbe::collect(const Answered& answered) {
  constexpr int kMaxAnswers = 256;
  for (auto& socket : sockets_) {
    asio::error_code error;
    for (int n = 0; n < kMaxAnswers && socket.is_open() && !error; ++n) {
      Envelope answer{};
      if (socket.receive(asio::buffer(&answer, sizeof answer), 0, error) != sizeof answer ||
          answer.type != std::to_underlying(MessageType::kHeartbeatReply) ||
          answer.sequence.get() != nonce_) {
        continue;
      }
      const HeartbeatReply reply = read_heartbeat_reply(answer);
      answered(answer.source, reply.state == HeartbeatState::kRegister && !reply.leaving);
    }
  }
}

void WitnessProbe::stop() {
  witnesses_.clear();
  asio::error_code error;
  for (auto& socket : sockets_)
    socket.close(error);
}

}  // namespace sluice::replication
