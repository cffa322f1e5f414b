// Makes channels. Anybody can copy a hello, so the responder's channel stays unopened until the
// first sealed datagram, and nothing changes in the engine before that.
#include <algorithm>
#include <utility>

#include "sdk/core/seal/channels.hpp"
#include "sluice/base/random.hpp"

namespace sluice::agentlib {
namespace {

std::string prologue_of(const Id& initiator, const Id& responder) {
  std::string prologue = "sluice-channel-1";
  agent::detail::append(prologue, initiator);
  agent::detail::append(prologue, responder);
  return prologue;
}

std::string_view handshake_in(const Received& in) noexcept {
  const Bytes message = in.payload.subspan(sizeof(Frame));
  return {reinterpret_cast<const char*>(message.data()), message.size()};
}

std::uint64_t offer_in(const Received& in) noexcept {
  const auto frame = load<Frame>(in.payload.data());
  return HandshakeView(FrameView(frame)).offer();
}

}  // namespace

std::optional<noise::Party> Channels::new_party(std::uint64_t now_ns) {
  const KeyPair* lasting = vouchers_.key(epoch_s(now_ns));
  if (lasting == nullptr) {  // as after the host has slept
    session_.trust().want(session_.identity().tenant, now_ns);
    return std::nullopt;
  }
  Key secret = random_bytes<sizeof(Key)>();
  auto ephemeral = KeyPair::of(secret);
  wipe(secret);
  if (!ephemeral) return std::nullopt;
  return noise::Party{*lasting, std::move(*ephemeral)};
}

HandshakeTerms Channels::new_terms() const {
  return {.incarnation = engine_.options().incarnation,
          .features = engine_.options().features,
          .channel = load<std::uint32_t>(random_bytes<4>().data())};
}

// A channel is renewed halfway to the end of a voucher at the latest, when there may be a new one.
Channel Channels::make_channel(Introduction&& other, const noise::Keys& keys, std::uint32_t number,
                               std::uint64_t lasts_ns, std::uint64_t now_ns) const {
  const std::uint64_t end_ns = std::max(time_of(other.caller->until_s()), now_ns);
  return {.keys = keys,
          .caller = std::move(other.caller),
          .number = number,
          .peer_number = other.terms.channel,
          .incarnation = other.terms.incarnation,
          .features = other.terms.features & 0xff,
          .edition = vouchers_.edition(),
          .made_ns = now_ns,
          .renew_ns = now_ns + std::min(lasts_ns, (end_ns - now_ns) / 2),
          .end_ns = end_ns,
          .received = {},
          .welcome = {}};
}

void Channels::send(const Id& to, ChannelOption option, std::uint64_t offer,
                    std::string_view message, std::uint64_t now_ns) {
  const bool is_hello = option.kind == OptionKind::kHello;
  auto [envelope, frame] =
      engine_.transport().head_for(to, is_hello ? FrameKind::kProbe : FrameKind::kAck, now_ns);
  envelope.version_and_length = kVersionAndLength + 1;
  envelope.payload_length.set(static_cast<std::uint16_t>(sizeof frame + message.size()));
  HandshakeWriter(frame).set_offer(offer);
  std::string& datagram = handshakes_.emplace_back();
  agent::detail::append(datagram, envelope);
  agent::detail::append(datagram, option);
  agent::detail::append(datagram, frame);
  datagram.append(message);
}

// Sends a hello, unless one has gone within `pause_ns`. `offer`: the one that it answers, or 0.
void Channels::send_hello(const Id& to, SealLink& link, std::uint64_t offer, std::uint64_t pause_ns,
                          std::uint64_t now_ns) {
  if (link.hello_sent_ns != 0 && now_ns < link.hello_sent_ns + pause_ns) return;
  const SealLink::PendingHello* last = link.pending_hello.get();
  if (last == nullptr || last->edition != vouchers_.edition() ||
      now_ns >= last->made_ns + SealLink::kUnopenedNs) {
    if (!link.handshakes.allow(now_ns) || !hello_limit_.allow(now_ns)) {
      link.wait.since_ns = now_ns;  // this is no sign that the other agent cannot seal
      return engine_.tally().count(Counter::kDroppedHandshake);
    }
    auto party = new_party(now_ns);
    if (!party) return;
    const HandshakeTerms terms = new_terms();
    std::string hello = noise::write_hello(*party, vouchers_.introduce(terms));
    link.pending_hello = std::make_unique<SealLink::PendingHello>(SealLink::PendingHello{
        std::move(*party), std::move(hello), terms.channel, vouchers_.edition(), now_ns});
  }
  link.hello_sent_ns = now_ns;
  ++link.wait.hellos;
  send(to, {.kind = OptionKind::kHello}, offer, link.pending_hello->hello, now_ns);
}

std::optional<Introduction> Channels::authenticate(std::string_view payload, const Key& key,
                                                   const Received& in, std::uint64_t now_ns) {
  auto other = vouchers_.check(payload, key, in.envelope, epoch_s(now_ns));
  // Each tenant can vouch for any name, but must not take over the calls of another's agent.
  constexpr std::uint64_t kInUseNs = 30 * kNsPerSecond;
  const SealLink* link = links_.find(in.envelope.source);
  if (other && link != nullptr && !link->open.empty() && now_ns < link->heard_ns + kInUseNs &&
      link->open.back().caller->tenant != other->caller->tenant) {
    other = std::unexpected(
        HandshakeError{"the other agent's name was recently used by an agent of another tenant"});
  }
  if (other) return std::move(*other);
  (void)engine_.note_hello(in.envelope.source, offer_in(in), other.error().text);
  if (other.error().lacks_trust) {
    session_.trust().want(in.envelope.tenant.get(), now_ns);
    engine_.tally().count(Counter::kDroppedHandshake);
  } else {
    engine_.tally().lose(Counter::kDroppedHandshake);
  }
  return std::nullopt;
}

void Channels::handle_hello(const Received& in, std::uint64_t now_ns) {
  const Id& from = in.envelope.source;
  Counters& tally = engine_.tally();
  const auto hello = noise::read_hello(handshake_in(in));
  if (!hello) return tally.count(Counter::kDroppedHandshake);
  const auto welcome = [&](const Channel& channel) {
    send(from, {.kind = OptionKind::kWelcome, .channel = Big32(channel.peer_number)}, 0,
         channel.welcome, now_ns);
  };
  const bool is_expected =
      engine_.note_hello(from, offer_in(in),
                         "the other agent did not complete the handshake; it may not know this "
                         "agent's tenant or key, or cannot reach a control plane");
  SealLink* link = links_.find(from);
  if (link != nullptr && !link->handshakes.allow(now_ns))
    return tally.count(Counter::kDroppedHandshake);
  if (const Channel* known = link == nullptr ? nullptr : link->find_by_hello(hello->ephemeral))
    return known->is_open() ? tally.count(Counter::kDroppedReplay) : welcome(*known);
  if (!(is_expected ? welcome_limit_ : unexpected_hello_limit_).allow(now_ns))
    return tally.count(Counter::kDroppedHandshake);
  auto other = authenticate(hello->payload, hello->lasting, in, now_ns);
  if (!other) return;
  const auto party = new_party(now_ns);
  const HandshakeTerms terms = new_terms();
  auto answer = party ? noise::answer(*party, prologue_of(from, engine_.options().self), *hello,
                                      vouchers_.introduce(terms))
                      : std::nullopt;
  if (!answer) return tally.count(Counter::kDroppedHandshake);
  // The initiator renews the channel first, unless it has nothing to send.
  const std::uint64_t lasts_ns = session_.identity().rekey_s * kNsPerSecond / 8 * 9;
  Channel channel = make_channel(std::move(*other), answer->keys, terms.channel, lasts_ns, now_ns);
  channel.hello = hello->ephemeral;
  channel.welcome = std::move(answer->welcome);
  welcome(channel);
  links_.use(from, now_ns).add_unopened(std::move(channel));
}

void Channels::handle_welcome(const Received& in, std::uint32_t number, std::uint64_t now_ns) {
  const Id& from = in.envelope.source;
  Counters& tally = engine_.tally();
  SealLink* link = links_.find(from);
  if (link == nullptr || !link->pending_hello || link->pending_hello->channel != number)
    return tally.count(Counter::kDroppedReplay);
  if (!is_on() || !link->handshakes.allow(now_ns)) return tally.count(Counter::kDroppedHandshake);
  const SealLink::PendingHello& pending_hello = *link->pending_hello;
  const auto hello = noise::read_hello(pending_hello.hello);
  const auto outcome =
      hello ? noise::finish(pending_hello.party, prologue_of(engine_.options().self, from), *hello,
                            handshake_in(in))
            : std::nullopt;
  if (!outcome) return tally.count(Counter::kDroppedHandshake);
  auto other = authenticate(outcome->payload, outcome->lasting, in, now_ns);
  if (!other || pending_hello.edition != vouchers_.edition()) return;
  const Channel& channel =
      link->add_open(make_channel(std::move(*other), outcome->keys, number,
                                  session_.identity().rekey_s * kNsPerSecond, now_ns));
  link->pending_hello.reset();
  link->hello_sent_ns = 0;
  link->used_ns = link->heard_ns = now_ns;
  tally.count(Counter::kChannels);
  if (!pass_kept(*link, channel, now_ns)) engine_.probe(from, now_ns);  // opens the other end
}

}  // namespace sluice::agentlib
