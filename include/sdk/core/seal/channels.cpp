// Decides for each datagram whether it is sealed, waits for a channel, or may go in clear.
#include "sdk/core/seal/channels.hpp"
#include "sluice/agent/job_protocol.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace sluice::agentlib {
namespace {

// Whether its sender has the feature; nullopt if this frame does not tell.
std::optional<bool> shows(FrameView frame, std::uint32_t feature) noexcept {
  if (!frame.states_features()) return std::nullopt;
  return (frame.features() & feature) != 0;
}

bool begins_message(FrameView frame) noexcept {
  return frame.kind() == FrameKind::kPiece || frame.kind() == FrameKind::kOffer;
}

Bytes bytes_of_frame(const Datagram::Head& head) noexcept {
  return std::as_bytes(std::span(&head.frame, 1));
}

}  // namespace

Channels::Channels(Engine& engine, Session& session)
    : engine_(engine),
      session_(session),
      vouchers_(session.trust(), session.identity().tenant, session.identity().name) {
  const std::string& name = session.identity().name;
  engine.sealing().service = name.substr(0, name.rfind('/'));
  engine.access().consult(*this);
  refresh(0);
}

std::shared_ptr<const std::string> Channels::capability_of(std::uint64_t id_begin) const {
  return session_.capability_of(id_begin);
}

bool Channels::may_answer(const PeerIdentity* member, std::string_view capability) const {
  const std::uint16_t own_tenant = session_.identity().tenant;
  const std::uint16_t tenant = member != nullptr ? member->claims().tenant : own_tenant;
  if (capability == jobs::kCapability) {
    if (const TenantTrust* own = session_.trust().find(own_tenant); own != nullptr && own->has_jobs)
      return member != nullptr && tenant == own_tenant && member->service == jobs::kDaemonService;
  }
  if (tenant == own_tenant) return true;
  const TenantTrust* trust = session_.trust().find(tenant);
  return trust != nullptr && std::ranges::any_of(trust->offers, [&](const std::string& offer) {
           return agent::detail::fits_offer(offer, capability);
         });
}

std::uint64_t Channels::epoch_s(std::uint64_t now_ns) const noexcept {
  return (engine_.options().epoch_ns + now_ns) / kNsPerSecond;
}

std::uint64_t Channels::time_of(std::uint64_t epoch_s) const noexcept {
  const std::uint64_t ns = std::min<std::uint64_t>(epoch_s, UINT32_MAX) * kNsPerSecond;
  return ns - std::min(ns, engine_.options().epoch_ns);
}

// An agent without a voucher waits for one, unless its router does not support encryption, as after
// a downgrade.
void Channels::refresh(std::uint64_t now_ns) {
  if (now_ns >= links_.next_ns())
    engine_.tally().count(Counter::kDroppedHandshake, links_.sweep(limits::kForgetNs, now_ns));
  const TrustKeeper& trust = session_.trust();
  trust_changes_ = trust.changes();
  vouchers_.refresh();
  const bool has_voucher = vouchers_.key(epoch_s(now_ns)) != nullptr;
  const bool is_pending = trust.is_pending(now_ns);
  const bool lacks_voucher = trust.seal() != Seal::kOff && !has_voucher;
  refresh_ns_ = has_voucher ? time_of(vouchers_.until_s()) : kNever;
  if (is_pending || lacks_voucher)
    refresh_ns_ = now_ns + kSlowRetryNs;  // the clock may have been wrong
  const bool cannot_seal = trust.seal() == Seal::kOffered && lacks_voucher && !trust.router_seals();
  engine_.transport().set_seal(cannot_seal ? Seal::kOff : trust.seal());
  EngineOptions& options = engine_.options();
  const TenantTrust* own = trust.find(session_.identity().tenant);
  options.features &= ~agent_feature::kMustSeal;
  if (own != nullptr && own->seal == Seal::kRequired) options.features |= agent_feature::kMustSeal;
  engine_.sealing().is_readable = vouchers_.is_readable();
  const std::optional<agent::Pass>& first_pass = session_.identity().pass;
  const agent::Pass* pass = trust.vouched();
  if (pass == nullptr && first_pass) pass = &*first_pass;
  auto& claims = engine_.sealing().claims;
  const auto before =
      std::exchange(claims, pass != nullptr && !pass->claims.act_for.empty()
                                ? std::make_shared<const agent::PassClaims>(pass->claims)
                                : nullptr);
  // A receiver checks users against the pass of the handshake. It would silently omit a user whom
  // only the new pass covers, so all channels are forgotten, including those that are not open yet.
  if (claims && (!before || before->act_for != claims->act_for)) links_ = SealLinks();
  engine_.sealing().problem =
      !session_.seals()
          ? "only agents with a pass and without payload-keys can seal (encrypt) calls"
      : !is_on() && !lacks_voucher ? "its tenant has 'seal: off'"
      : !lacks_voucher             ? ""
      : trust.refusal().empty()    ? "no router has issued it a valid voucher (certificate)"
                                   : trust.refusal();
}

// ---- Sending.

bool Channels::seal(Datagram& datagram, std::vector<std::byte>& buffer, std::uint64_t now_ns) {
  const Envelope& e = datagram.head.envelope;
  const FrameView frame = datagram.head.view();
  if (e.type != std::to_underlying(MessageType::kData) || frame.kind() == FrameKind::kOffer)
    return true;
  if ((e.flags & message_flag::kCapability) != 0) return !is_required();  // from before the change
  if (frame.refuses(RefuseReason::kNoKey)) return true;
  SealLink* link = links_.find(e.destination);
  Channel* channel = link == nullptr ? nullptr : link->sender(now_ns);
  if (channel == nullptr && !sends_plaintext(datagram, now_ns)) return false;
  // The engine has chosen the context block for an earlier channel, which may be gone.
  if (channel == nullptr || !channel->caller->is_of_own_tenant()) datagram.erase_context();
  if (channel == nullptr) return true;
  link->used_ns = now_ns;
  if (now_ns >= channel->renew_ns || channel->sent >= Channel::kRenewCount ||
      channel->edition != vouchers_.edition()) {
    send_hello(e.destination, *link, 0, kSlowRetryNs, now_ns);
  }
  return channel->seal(datagram, buffer, sealing_);
}

// Decides about a datagram for which there is no channel. A payload is sent as plaintext only to an
// agent that has said that it cannot encrypt. The engine retransmits what is held back here.
bool Channels::sends_plaintext(const Datagram& datagram, std::uint64_t now_ns) {
  const Id& to = datagram.head.envelope.destination;
  const std::optional<bool> seals = is_required() ? true : engine_.transport().peer_seals(to);
  if (!seals.value_or(datagram.head.frame.kind() == FrameKind::kPiece)) return true;
  if (seals.has_value()) {
    send_hello(to, links_.use(to, now_ns), 0, kFastRetryNs, now_ns);
  } else {
    engine_.probe(to, now_ns);  // The answer contains the agent's features.
  }
  return false;
}

// ---- Receiving.

bool Channels::classify(Bytes datagram, std::uint64_t now_ns) {
  const auto in = parse(datagram);
  if (!in || is_for_another(in->envelope, engine_.options().self)) return false;
  if (!has_frame(*in) || is_mirrored(in->envelope)) {
    if (!is_required()) return false;
    // Nothing repeats a post, so both agents should learn at once which of them is behind.
    engine_.tally().lose(Counter::kDroppedClear);
    recheck_seal_mode(in->envelope, now_ns);
    send_hello(in->envelope.source, links_.use(in->envelope.source, now_ns), 0, kSlowRetryNs,
               now_ns);
    return true;
  }
  const auto frame = load<Frame>(in->payload.data());
  if (!is_required() && shows(FrameView(frame), agent_feature::kMustSeal) == true)
    recheck_seal_mode(in->envelope, now_ns);
  const Bytes header = datagram.first(in->envelope.header_bytes());
  if (const Bytes seal = find_option(header, OptionKind::kSeal); seal.size() == sizeof(SealOption))
    return handle_sealed(*in, header, seal, now_ns), true;
  if (!find_option(header, OptionKind::kHello).empty()) {
    is_on() ? handle_hello(*in, now_ns) : recheck_seal_mode(in->envelope, now_ns);
    return is_on();  // the answer to the probe says that this agent does not seal
  }
  if (const Bytes welcome = find_option(header, OptionKind::kWelcome); !welcome.empty())
    return handle_welcome(*in, load<ChannelOption>(welcome.data()).channel.get(), now_ns), true;
  if (!is_on()) return false;
  const Datagram::Head head{in->envelope, frame};
  // The driver refuses what is encrypted with payload-keys.
  if ((in->envelope.flags & message_flag::kEncrypted) != 0 && begins_message(head.view()))
    return false;
  if (head.frame.kind() == FrameKind::kOffer &&
      shows(head.view(), agent_feature::kSeals).value_or(false))
    return handle_offer(head, now_ns), true;
  if (!is_required()) return handle_clear(head, now_ns);
  refuse_clear(head, now_ns);
  return true;
}

void Channels::handle_sealed(Received in, Bytes header, Bytes option, std::uint64_t now_ns) {
  const auto seal = load<ChannelOption>(option.data());
  SealLink* link = links_.find(in.envelope.source);
  Channel* channel = link == nullptr ? nullptr : link->find(seal.channel.get(), now_ns);
  if (channel == nullptr)
    return handle_unknown_channel({in.envelope, load<Frame>(in.payload.data())}, now_ns);
  const std::uint64_t counter = seal.counter.get();
  if (!channel->received.is_new(counter)) return engine_.tally().count(Counter::kDroppedReplay);
  const auto payload = counter < Channel::kMaxCount
                           ? channel->open(header, option, in.payload, opened_, opening_)
                           : std::nullopt;
  if (!payload) return engine_.tally().lose(Counter::kDroppedAltered);
  channel->received.add(counter);
  link->used_ns = link->heard_ns = now_ns;
  const bool is_first = !channel->is_open();
  if (is_first) {
    channel = &link->add_open(std::move(*channel));
    engine_.tally().count(Counter::kChannels);
  }
  // A program takes a later one if another has used its file.
  const auto frame = load<Frame>(payload->data());
  channel->incarnation = std::max(channel->incarnation, FrameView(frame).incarnation());
  in.payload = *payload;
  in.caller = channel->caller.get();
  engine_.take_judged(in, now_ns);
  if (is_first) (void)pass_kept(*link, *channel, now_ns);
}

// A sealed datagram for a channel that this program has forgotten, or never had. Its sender learns
// of a restart as without sealing, by a refusal that names the packet.
void Channels::handle_unknown_channel(const Datagram::Head& head, std::uint64_t now_ns) {
  const Id& from = head.envelope.source;
  engine_.tally().count(Counter::kDroppedNoChannel);
  if (!is_on()) {
    if (!engine_.transport().refuse_earlier(from, head.view()) && head.view().packet() != 0)
      engine_.probe(from, now_ns);  // in clear, which ends the other agent's channel
    return recheck_seal_mode(head.envelope, now_ns);
  }
  SealLink& link = links_.use(from, now_ns);
  const Channel* channel = link.sender(now_ns);
  if (channel == nullptr || channel->incarnation != head.view().incarnation() ||
      now_ns >= channel->made_ns + kNsPerSecond) {
    (void)await_channel(head, true, now_ns);
  } else if (!engine_.transport().refuse_earlier(from, head.view()) &&
             link.handshakes.allow(now_ns)) {
    engine_.probe(from, now_ns);  // the first datagram of the new channel may have been lost
  }
}

bool Channels::await_channel(const Datagram::Head& head, bool keeps, std::uint64_t now_ns) {
  const Id& from = head.envelope.source;
  SealLink& link = links_.use(from, now_ns);
  const bool has_hope = link.note_waiting_frame(head.view().incarnation(),
                                                engine_.router().plaintext_grace_ns(), now_ns);
  const bool is_offer = head.frame.kind() == FrameKind::kOffer;
  if (keeps) link.keep(head);
  if (const std::uint16_t tenant = head.envelope.tenant.get(); !session_.trust().find(tenant))
    session_.trust().want(tenant, now_ns);
  send_hello(from, link, is_offer ? head.view().transfer() : 0,
             has_hope ? kFastRetryNs : kSlowRetryNs, now_ns);
  return has_hope;
}

// An offer of an agent that seals.
void Channels::handle_offer(const Datagram::Head& head, std::uint64_t now_ns) {
  SealLink* link = links_.find(head.envelope.source);
  const Channel* channel = link == nullptr ? nullptr : link->sender(now_ns);
  if (channel != nullptr && channel->incarnation == head.view().incarnation())
    return pass_offer(head, *channel, now_ns);
  // If the clock is hours ahead, every voucher seems expired, and waiting would hide the cause.
  if (!is_required() && vouchers_.key(epoch_s(now_ns)) == nullptr)
    engine_.transport().refuse_if_clocks_differ(head, now_ns);
  (void)await_channel(head, true, now_ns);
}

// An offer proves nothing, so it can cause only answers to the agent at the channel's other end.
void Channels::pass_offer(Datagram::Head head, const Channel& channel, std::uint64_t now_ns) {
  constexpr std::uint32_t kJumbo = 0xffU << agent_feature::kJumboShift;
  const std::uint32_t tag = MessageView(head.view()).replica_tag();
  OfferWriter offer(head.frame);
  offer.set_packet(0);
  offer.set_unaddressed_features(channel.features | (head.view().features() & kJumbo));
  offer.add_replica_tag(tag);
  engine_.take_judged({head.envelope, bytes_of_frame(head), channel.caller.get()}, now_ns);
}

bool Channels::pass_kept(SealLink& link, const Channel& channel, std::uint64_t now_ns) {
  bool is_answered = false;
  for (const Datagram::Head& head : std::exchange(link.kept, {})) {
    if (channel.incarnation != head.view().incarnation()) continue;
    if (head.frame.kind() != FrameKind::kOffer) {
      is_answered |= engine_.transport().refuse_earlier(head.envelope.source, head.view());
    } else if (!head.view().knows_receiver()) {
      pass_offer(head, channel, now_ns);
      is_answered = true;
    }
  }
  return is_answered;
}

// Where sealing is only offered, each agent follows the other one's lead.
bool Channels::handle_clear(Datagram::Head head, std::uint64_t now_ns) {
  const Id& from = head.envelope.source;
  const std::optional<bool> seals = shows(head.view(), agent_feature::kSeals);
  SealLink* link = links_.find(from);
  const Channel* channel = link == nullptr ? nullptr : link->sender(now_ns);
  if (channel != nullptr &&
      (!seals.value_or(true) || head.view().incarnation() > channel->incarnation)) {
    link->open.clear();
    link->used_ns = now_ns;
    channel = nullptr;
  }
  if (channel == nullptr && seals.value_or(false))
    send_hello(from, links_.use(from, now_ns), 0, kSlowRetryNs, now_ns);
  // Release 0.4.0 accepts an offer in plaintext if its handshake is slow. The offer is repeated.
  if (head.frame.kind() == FrameKind::kAccept && seals.value_or(false)) return true;
  // A program of an earlier release has taken the place of one that sealed, and cannot read this.
  if (link == nullptr || channel != nullptr || !head.view().refuses(RefuseReason::kNoKey) ||
      RefusalView(head.view()).denial() != 0 ||
      (head.envelope.flags & message_flag::kEncrypted) != 0) {
    return false;
  }
  RefusalWriter(head.frame).set_reason(RefuseReason::kRestarted);
  engine_.take_judged({head.envelope, bytes_of_frame(head)}, now_ns);
  return true;
}

// A frame in clear, where sealing is required. One of the two may not have heard of a change yet.
void Channels::refuse_clear(const Datagram::Head& head, std::uint64_t now_ns) {
  const Id& from = head.envelope.source;
  const FrameKind kind = head.frame.kind();
  engine_.tally().count(Counter::kDroppedClear);
  if (!shows(head.view(), agent_feature::kSeals).value_or(true))
    recheck_seal_mode(head.envelope, now_ns);
  if (kind == FrameKind::kAccept || kind == FrameKind::kRefuse)
    engine_.take_clear_answer(from, head.view().transfer(), now_ns);
  SealLink* link = links_.find(from);
  const Channel* channel = link == nullptr ? nullptr : link->sender(now_ns);
  if (channel != nullptr && channel->incarnation == head.view().incarnation() &&
      kind != FrameKind::kOffer) {
    return;
  }
  if (!await_channel(head, false, now_ns) && begins_message(head.view()))
    engine_.transport().refuse_plaintext(from, MessageView(head.view()));
}

void Channels::recheck_seal_mode(const Envelope& envelope, std::uint64_t now_ns) {
  if (session_.seals() && envelope.tenant.get() == session_.identity().tenant &&
      recheck_limit_.allow(now_ns)) {
    session_.renew(now_ns);
  }
}

}  // namespace sluice::agentlib
