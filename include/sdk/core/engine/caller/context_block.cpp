#include "sdk/core/engine/caller/context_block.hpp"

#include <string_view>
#include <utility>

#include "sluice/agent/users.hpp"

namespace sluice::agentlib {
namespace {

// UTF-8 never has this byte, so content rules for text do not match it.
constexpr char kFiller = '\xff';

std::unexpected<Failure> reject_context(sluice_reason reason, std::string text) {
  return std::unexpected(
      Failure{.reason = reason, .delivered = SLUICE_NOT_DELIVERED, .text = std::move(text)});
}

}  // namespace

std::expected<std::unique_ptr<ContextBlock>, Failure> ContextBlock::create(
    const CallOptions& options, const SealState& sealing, Counters& tally) {
  const CallContext& context = *options.context;
  if (sealing.mode == Seal::kOff) {
    if (!has_explicit_context(options)) return nullptr;
    return reject_context(SLUICE_INVALID,
                          "metadata and a user need encryption, but this agent does not seal "
                          "(encrypt) calls: " +
                              sealing.problem);
  }
  std::string_view user = context.user ? context.user->text() : std::string_view();
  if (!user.empty() && !(sealing.claims && agent::may_act_for(*sealing.claims, user))) {
    if ((options.flags & SLUICE_FOR_USER) != 0) {
      return reject_context(SLUICE_DENIED,
                            std::string("this agent's pass does not allow it to act for users of ")
                                .append(context.user->service)
                                .append("; create a pass with --act-for"));
    }
    user = {};
    tally.omit_user(sealing.claims && !sealing.claims->act_for.empty());
  }
  const std::string block = write_context_block(context.metadata, user);
  if (block.empty()) return nullptr;
  return std::make_unique<ContextBlock>(block, sealing, tally);
}

ContextBlock::ContextBlock(const std::string& block, const SealState& sealing, Counters& tally)
    : bytes_(kFiller + block), sealing_(sealing), tally_(tally) {}

bool ContextBlock::is_plaintext(const Peer& peer) const noexcept {
  return sealing_.mode == Seal::kOff ||
         (sealing_.mode == Seal::kOffered && !peer.identity() && peer.knows_features() &&
          !peer.supports(agent_feature::kSeals));
}

bool ContextBlock::settle(Outgoing& message, Peer& peer, std::uint64_t now_ns) {
  const bool has_channel = !is_plaintext(peer);
  if (has_channel && !peer.identity()) {
    (void)peer.request_another_probe(now_ns);  // It starts a handshake, or asks for the features.
    return false;
  }
  if (!has_channel || !peer.identity()->accepts_context()) {
    message.trailer_bytes = 0;
    note_dropped();
    return true;
  }
  // Content rules scan the fragment at offset 0, so the filler replaces an empty payload.
  message.trailer_bytes =
      static_cast<std::uint16_t>(bytes_.size() - (message.payload.size() == 0 ? 0 : 1));
  message.isolates_trailer = peer.identity()->is_readable();
  return true;
}

void ContextBlock::note_fragment(const Peer& peer) noexcept {
  if (is_plaintext(peer)) note_dropped();
}

void ContextBlock::note_dropped() noexcept {
  if (!std::exchange(was_dropped_, true)) tally_.lose_once(Counter::kDroppedMetadata);
}

ContextOption ContextBlock::option_for(const Outgoing& message) const noexcept {
  return {.block_bytes = Big32(static_cast<std::uint32_t>(bytes_.size() - 1)),
          .payload_bytes = Big32(message.payload.size())};
}

}  // namespace sluice::agentlib
