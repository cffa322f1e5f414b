// The engine's side of sealing. It sees no keys, only whether a frame came through a channel, and
// from whom. No payload leaves before its receiver has answered an empty offer, which lets that
// agent begin the handshake: see seal/channels.hpp.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/tool_call.hpp"
#include "sdk/core/engine/engine.hpp"
#include "sluice/wire/options.hpp"

namespace sluice::agentlib {

void Engine::set_seal(Seal seal) {
  if (std::exchange(sealing_.mode, seal) == seal) return;
  options_.features &= ~agent_feature::kSeals;
  if (seal != Seal::kOff) options_.features |= agent_feature::kSeals;
  options_.sealed_bytes = seal == Seal::kOff ? 0 : sizeof(SealOption);
  for (const auto& [id, peer] : peers_) {
    peer->sender.set_head_bytes(sizeof(Datagram::Head) + options_.sealed_bytes);
    if (peer->incarnation == 0) continue;
    peer->ack_now = true;  // which has the new features
    schedule(*peer);
  }
}

std::optional<bool> Engine::peer_seals(const Id& agent) const noexcept {
  const Peer* peer = find_peer(agent);
  if (peer == nullptr || !(peer->caller || peer->knows_features)) return std::nullopt;
  return peer->caller || (peer->features & agent_feature::kSeals) != 0;
}

// Whether it is known how pieces go to this agent: through a channel, or in clear. They must also
// name the agent's process, or its next one would handle their retransmissions as new messages.
bool Engine::is_settled(const Peer& peer, std::uint64_t now_ns) const noexcept {
  if (sealing_.mode == Seal::kOff) return peer.incarnation != 0;
  // The other agent must still have the channel when the piece arrives.
  if (peer.caller) {
    return now_ns < peer.heard_ns + kForgetNs - 40 * kNsPerSecond &&
           (options_.epoch_ns + now_ns) / kNsPerSecond + 1 < peer.caller->until_s();
  }
  return sealing_.mode == Seal::kOffered && peer.knows_features &&
         (peer.features & agent_feature::kSeals) == 0;
}

// Sends the calls that were offered only to make first contact, in the order in which the
// program made them.
void Engine::end_first_contact(Peer& peer, std::uint64_t now_ns) {
  peer.has_first_calls = false;
  std::vector<Call*> calls = offered_to(peer.id);
  std::erase_if(calls, [](const Call* call) { return call->first_contact() == 0; });
  std::ranges::sort(calls, {}, &Call::first_contact);
  for (Call* call : calls)
    choose(*call, peer, now_ns);
}

// A message may have arrived before the program gave its list. A request goes back, and is then
// denied like any other.
bool Engine::drop_if_denied(Message& message) {
  const std::uint16_t why = access_.denial(message.caller.get(), message.sent_to);
  // The pass was judged on arrival; since then the agent may have withdrawn the capability.
  if (why == 0 || why == denied_type::kPass) return false;
  if (message.id != 0) {
    send_error(*requests_.find(message.id), "the other agent does not allow this caller",
               error_type::kReturned);
    return true;
  }
  tally_.lose(Counter::kRefusedCaller);
  if (message.place != 0) --posts_waiting_;
  admission_.leave(message.place, message.size, now_ns_);
  return true;
}

// Routers choose only agents that may offer the capability, so any other has forged its address.
bool Engine::may_take(Call& call, const Peer& member) {
  const auto& name = call.options.capability;
  if (!name || access_.may_serve(member.caller.get(), *name)) return true;
  tally_.count(Counter::kRefusedMember);
  ++call.attempts.rejections;
  call.offer()->hindrance = {
      "the agent that answered may not offer the capability; its pass or tenant does not allow it"};
  return false;
}

// Returns true if this is a routed tool call that must not be sent to this replica of its function.
bool Engine::lacks_tool_server(const Call& call, const Peer& member) const {
  const CallOptions& given = call.options;
  if (given.type != tool_call::kRoutedType || !given.capability) return false;
  return !member.accepts_tools ||
         !access_.may_serve(member.caller.get(), tool_call::server_of(*given.capability));
}

// Routers tell of a new setting one agent after the other, so the other one gets a moment.
void Engine::take_clear_answer(const Id& from, const Frame& frame, std::uint64_t now_ns) {
  Call* call = offered_.find(frame.transfer.get(), from);
  if (call == nullptr) return;
  tally_.count(Counter::kRefusedMember);
  ++call->attempts.rejections;
  call->offer()->hindrance = {
      .text =
          "the other agent cannot seal (encrypt) calls, which this agent's tenant or pass requires",
      .is_denial = true};
  if (call->is<Connecting>() && now_ns >= call->attempts.started_ns + seal_patience_ns())
    fail(*call, timeout_of(*call), now_ns);
}

bool Engine::note_hello(const Id& from, std::uint64_t offer, const char* hindrance) {
  Peer* peer = find_peer(from);
  if (peer != nullptr) peer->echoes = 0;  // it has this library
  Call* call = offered_.find(offer, from);
  if (call != nullptr) call->offer()->hindrance = {hindrance};
  return peer != nullptr || call != nullptr;
}

bool Engine::refuse_earlier(const Id& from, const Frame& frame) {
  const std::uint32_t heard = frame.heard.get();
  if (heard == 0 || heard == static_cast<std::uint32_t>(options_.incarnation)) return false;
  const bool wants_answer = frame.packet.get() != 0 || frame.kind() == FrameKind::kProbe ||
                            frame.kind() == FrameKind::kAtWork;
  if (wants_answer) refuse(from, frame, RefuseReason::kRestarted);
  return wants_answer;
}

void Engine::deny(const Id& to, const Frame& frame, std::uint16_t why) {
  // Agents that cannot seal may be of a release that ignores the reason kDenied.
  refuse(to, frame, why == denied_type::kClear ? RefuseReason::kNoKey : RefuseReason::kDenied,
         Counter::kRefusedCaller, why);
}

void Engine::probe(const Id& agent, std::uint64_t now_ns) {
  Peer* peer = add_peer(agent, now_ns);
  if (peer == nullptr) return;
  peer->probe_now = true;
  schedule(*peer);
}

Failure Engine::denial_of(const Call& call, std::uint16_t why) const {
  const std::string callee =
      call.options.capability ? " '" + *call.options.capability + "'" : name_of(call);
  const std::string begin = "the service " + sealing_.service + " may not call" +
                            (callee.empty() ? " this agent" : callee);
  Failure failure{.reason = SLUICE_DENIED, .delivered = SLUICE_NOT_DELIVERED};
  if (why == denied_type::kClear) {
    failure.text = "the other agent accepts only sealed messages (end-to-end encryption)" +
                   (callee.empty() ? callee : " for" + callee) +
                   ", and this message was plaintext" +
                   (sealing_.problem.empty() ? "" : ": " + sealing_.problem);
  } else if (why == denied_type::kPass) {
    failure.text =
        begin +
        ": its pass allows only calls to the capabilities listed with --call, addressed by name";
  } else {
    failure.text = begin + ": it is not among the callers that the other agent allows";
  }
  return failure;
}

}  // namespace sluice::agentlib
