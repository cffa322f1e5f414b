// Encrypts (seals) what the engine sends, and decrypts what it receives. The manual's page on
// messages describes the protocol. The replica that receives a plaintext offer starts a handshake:
//   caller: offer    replica: hello    caller: welcome    replica: accept    caller: fragments
// Routers therefore select replicas as they do without encryption. Handshakes need no timer,
// because each retransmission by an engine repeats them. No sockets or clock; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "sdk/core/engine/engine.hpp"
#include "sdk/core/seal/links.hpp"
#include "sdk/core/seal/vouchers.hpp"
#include "sdk/core/session/session.hpp"

namespace sluice::agentlib {

class Channels final : Access::Registry {
 public:
  // Both must outlive this object.
  Channels(Engine& engine, Session& session);
  Channels(const Channels&) = delete;
  Channels& operator=(const Channels&) = delete;
  ~Channels() = default;

  // Call this after the session has taken a reply, and at next_ns().
  void advance(std::uint64_t now_ns) {
    if (trust_changes_ != session_.trust().changes() || now_ns >= next_ns()) refresh(now_ns);
  }
  std::uint64_t next_ns() const noexcept { return std::min(refresh_ns_, links_.next_ns()); }
  // Returns whether this agent seals, either optionally or always.
  bool is_on() const noexcept { return engine_.sealing().mode != Seal::kOff; }
  // Returns the number of peers for which the agent keeps channels or handshakes.
  std::size_t links() const noexcept { return links_.size(); }

  // Handles a received data message. Returns false if the caller must pass it to the engine itself.
  bool take(Bytes datagram, std::uint64_t now_ns) {
    const bool has_options = datagram[0] != std::byte{kVersionAndLength};
    return (is_on() || has_options) && classify(datagram, now_ns);
  }
  // Call this while is_on() for each datagram of the engine. Its new body may be in `buffer`.
  // Returns false if it must not be sent.
  bool seal(Datagram& datagram, std::vector<std::byte>& buffer, std::uint64_t now_ns);
  // Returns the queued hellos and welcomes, which the caller must send and remove.
  std::vector<std::string>& handshakes() noexcept { return handshakes_; }

 private:
  // The minimum intervals between hellos. The fast one applies while frames wait for the channel,
  // and is shorter than the interval between two offers.
  static constexpr std::uint64_t kFastRetryNs = 40 * kNsPerMs;
  static constexpr std::uint64_t kSlowRetryNs = 500 * kNsPerMs;

  // channels.cpp
  std::shared_ptr<const std::string> capability_of(std::uint64_t id_begin) const override;
  bool may_answer(const PeerIdentity* member, std::string_view capability) const override;
  // Removes expired links, and gives the engine the current seal mode.
  void refresh(std::uint64_t now_ns);
  bool is_required() const noexcept { return engine_.sealing().mode == Seal::kRequired; }
  // These two convert between the monotonic clock and Unix time in seconds.
  std::uint64_t epoch_s(std::uint64_t now_ns) const noexcept;
  std::uint64_t time_of(std::uint64_t epoch_s) const noexcept;
  // Returns whether a datagram without a channel may be sent. If not, contacts the peer to get one.
  bool sends_plaintext(const Datagram& datagram, std::uint64_t now_ns);
  // Passes a received datagram to the function for its kind. The result is that of take().
  bool classify(Bytes datagram, std::uint64_t now_ns);
  void handle_sealed(Received in, Bytes header, Bytes option, std::uint64_t now_ns);
  void handle_unknown_channel(const Datagram::Head& head, std::uint64_t now_ns);
  void handle_offer(const Datagram::Head& head, std::uint64_t now_ns);
  // Gives the engine a plaintext offer as coming from the channel's peer.
  void pass_offer(Datagram::Head head, const Channel& channel, std::uint64_t now_ns);
  // These two handle a plaintext frame, where sealing is optional and where it is required.
  bool handle_clear(Datagram::Head head, std::uint64_t now_ns);
  void refuse_clear(const Datagram::Head& head, std::uint64_t now_ns);
  // Starts a handshake with the frame's sender, and queues the frame if `keeps` is set. Returns
  // false if handshakes have failed for too long.
  bool await_channel(const Datagram::Head& head, bool keeps, std::uint64_t now_ns);
  // Gives the engine the frames that were queued for this channel. Returns whether it answers any.
  bool pass_kept(SealLink& link, const Channel& channel, std::uint64_t now_ns);
  // Registers again, because a peer's behaviour suggests that the tenant's seal mode has changed.
  void recheck_seal_mode(const Envelope& envelope, std::uint64_t now_ns);

  // handshakes.cpp
  void send_hello(const Id& to, SealLink& link, std::uint64_t offer, std::uint64_t pause_ns,
                  std::uint64_t now_ns);
  void handle_hello(const Received& in, std::uint64_t now_ns);
  void handle_welcome(const Received& in, std::uint32_t number, std::uint64_t now_ns);
  // Verifies the peer's handshake payload. Counts a failure, and then returns nullopt.
  std::optional<Introduction> authenticate(std::string_view payload, const Key& key,
                                           const Received& in, std::uint64_t now_ns);
  // Returns this agent's keys for a new handshake, or nullopt if it has no valid voucher.
  std::optional<noise::Party> new_party(std::uint64_t now_ns);
  HandshakeTerms new_terms() const;
  Channel make_channel(Introduction&& other, const noise::Keys& keys, std::uint32_t number,
                       std::uint64_t lasts_ns, std::uint64_t now_ns) const;
  // Queues a hello or welcome. `offer` is the transfer number of the offer that caused it, or 0.
  void send(const Id& to, ChannelOption option, std::uint64_t offer, std::string_view message,
            std::uint64_t now_ns);

  Engine& engine_;
  Session& session_;
  VoucherKeeper vouchers_;
  SealLinks links_;
  std::uint32_t trust_changes_ = 0;  // TrustKeeper::changes() at the last refresh().
  std::uint64_t refresh_ns_ = kNever;
  Gcm sealing_;
  Gcm opening_;
  std::vector<std::byte> opened_;  // The buffer for the last decrypted datagram.
  std::vector<std::string> handshakes_;
  // A flood of one kind must not hold up the others. A handshake takes up to half a millisecond.
  RateLimit hello_limit_{1000, kNsPerMs};
  RateLimit welcome_limit_{1000, kNsPerMs};
  RateLimit unexpected_hello_limit_{100, 10 * kNsPerMs};
  RateLimit recheck_limit_{1, kNsPerSecond};
};

}  // namespace sluice::agentlib
