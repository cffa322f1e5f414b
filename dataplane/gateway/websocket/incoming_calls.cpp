#include "dataplane/gateway/websocket/incoming_calls.hpp"

#include <algorithm>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/websocket/offer_set.hpp"

namespace sluice::gateway {

IncomingCalls::IncomingCalls(AgentPool& pool, Authentication& authentication, FrameChannel& channel,
                             const ClientInput& input, const ClientHandover& handover,
                             Backlog& backlog)
    : pool_(pool),
      authentication_(authentication),
      channel_(channel),
      input_(input),
      handover_(handover),
      backlog_(backlog),
      stall_timer_(pool.clock(), [this] { stall(); }) {}

void IncomingCalls::open_account(std::shared_ptr<Account> account) {
  held_memory_.emplace(std::move(account));
}

void IncomingCalls::move_to(std::shared_ptr<Account> account) noexcept {
  if (held_memory_) held_memory_->move_to(std::move(account));
}

const Delivery* IncomingCalls::find(std::uint32_t call) const {
  const auto served = calls_.find(call);
  return served == calls_.end() ? nullptr : &served->second.delivery;
}

void IncomingCalls::handle_event(agentlib::Event& event) {
  if (event.kind == SLUICE_EVENT_MESSAGE) {
    const bool goes = !channel_.supports_revision() || (held_.empty() && may_send());
    return goes || channel_.is_closed() ? deliver(*event.message) : hold(std::move(event.message));
  }
  const auto known = calls_by_request_.find(event.id);
  if (known == calls_by_request_.end()) {
    if (event.kind == SLUICE_EVENT_CANCELLED) release_slot(event.id);
    return;
  }
  const std::uint32_t call = known->second;
  if (event.kind == SLUICE_EVENT_READABLE) download(call);
  if (event.kind == SLUICE_EVENT_ROOM) calls_.at(call).credit.replenish(channel_, call);
  if (event.kind != SLUICE_EVENT_CANCELLED) return;
  channel_.send(Kind::kCancel, call);
  calls_.erase(call);
  calls_by_request_.erase(known);
  if (confirms_cancel_) cancelled_.emplace(call, event.id);
}

void IncomingCalls::handle_frame(const ClientFrame& frame) {
  if (const auto served = calls_.find(frame.call); served != calls_.end()) {
    if (frame.kind == Kind::kCancel)
      return channel_.close_for_violation("only its caller can cancel a call");
    handle_answer(served->second, frame);
  } else if (frame.kind == Kind::kFail || frame.is_last) {
    if (const auto cancelled = cancelled_.extract(frame.call)) release_slot(cancelled.mapped());
  }
}

void IncomingCalls::handle_credit(std::uint32_t call, std::uint64_t bytes) {
  const auto served = calls_.find(call);
  if (served == calls_.end()) return;
  served->second.credit.add(bytes);
  if (served->second.credit.may_send()) download(call);
}

void IncomingCalls::release_slot(std::uint64_t request) {
  ClientAgent& agent = authentication_.agent();
  agent.engine().set_time(pool_.clock().now_ns());
  agent.engine().release_slot(request);
  agent.touch();
}

// ---- Messages that wait for the client's progress.

bool IncomingCalls::may_send() const noexcept {
  return pacer_.may_send(pool_.clock().now_ns()) || handover_.has_released();
}

void IncomingCalls::hold(agentlib::MessagePtr message) {
  if (held_memory_) held_memory_->set(held_memory_->bytes() + message->size);
  held_.push_back(std::move(message));
}

void IncomingCalls::release_held() {
  const std::uint64_t now = pool_.clock().now_ns();
  const agentlib::Engine& engine = authentication_.agent().engine();
  while (!held_.empty()) {
    const bool is_wanted = held_.front()->id == 0 || engine.is_awaited(held_.front()->id);
    if (is_wanted && !(may_send() && channel_.has_room())) break;
    const agentlib::MessagePtr message = std::move(held_.front());
    held_.pop_front();
    if (held_memory_) held_memory_->set(held_memory_->bytes() - message->size);
    if (is_wanted) deliver(*message);
  }
  if (held_.empty()) return;
  if (pacer_.begin_ping(now)) channel_.send(Kind::kAlive, 0, R"({"ping":true})");
  stall_timer_.at(pacer_.stall_ns());
}

void IncomingCalls::stall() {
  if (handover_.has_released()) return;
  ClientAgent& agent = authentication_.agent();
  const std::uint64_t now = pool_.clock().now_ns();
  if (pacer_.begin_ping(now)) channel_.send(Kind::kAlive, 0, R"({"ping":true})");
  pacer_.stall();
  agent.engine().set_time(now);
  agent.engine().set_stalled(true);
  agent.touch();
  std::erase_if(held_, [&](const agentlib::MessagePtr& message) {
    if (!agent.engine().turn_back(message->id)) return false;
    if (held_memory_) held_memory_->set(held_memory_->bytes() - message->size);
    return true;
  });
}

void IncomingCalls::handle_pong() {
  if (!pacer_.take_pong(pool_.clock().now_ns(), !held_.empty())) return;
  stall_timer_.stop();
  authentication_.agent().engine().set_stalled(false);
  authentication_.agent().touch();
}

// From now on, one-way messages need no slot, and nothing waits for the client's progress.
void IncomingCalls::release_backlog() {
  channel_.send(Kind::kAlive, 0, R"({"release":true})");
  stall_timer_.stop();
  authentication_.agent().engine().set_stalled(false);
  std::erase_if(calls_, [this](const auto& entry) {
    if (entry.second.delivery.request == 0) backlog_.leave_to_client(entry.second.delivery);
    return entry.second.delivery.request == 0;
  });
}

// ---- Messages that the client has.

void IncomingCalls::deliver(agentlib::Message& message) {
  ClientAgent& agent = authentication_.agent();
  const std::uint64_t now = pool_.clock().now_ns();
  if (agent.engine().drop_if_late(message, now)) return;
  Call served{.delivery = delivery_of(message),
              .credit = {},
              .is_whole = (message.flags & SLUICE_PART) == 0};
  if (last_call_ == UINT32_MAX - 1)
    channel_.close(refused(Refusal::kClosing, "the connection has run out of call ids"),
                   CloseCode::kGoingAway);
  if (channel_.is_closed()) {
    agent.drain(kOwnDrainNs);  // or the request would come again at once
    return give_up(served.delivery, false, "the other agent has disconnected");
  }
  const bool is_post = (message.flags & SLUICE_UNCONFIRMED) != 0;
  ++pool_.counters().served;
  if (message.id == 0 && handover_.has_released()) return backlog_.release(message);
  const std::uint32_t call = last_call_ += 2;
  pacer_.sent(call);
  if (!backlog_.start_copy(message, call)) {
    auto json = call_fields(agent, now, message,
                            {.supports_revision = channel_.supports_revision(),
                             .keeps_backlog = backlog_.is_enabled()});
    channel_.send(Kind::kCall, call, json.take(), served.is_whole, text_in(message));
  }
  if (is_post && !channel_.supports_revision()) return agent.engine().done(message, false);
  served.credit.spend(text_in(message), served.is_whole);
  calls_.emplace(call, served);
  if (served.delivery.request != 0) calls_by_request_.emplace(served.delivery.request, call);
  if (!served.is_whole) download(call);
}

void IncomingCalls::download(std::uint32_t call) {
  const auto known = calls_.find(call);
  if (known == calls_.end()) return;
  Call& served = known->second;
  ClientAgent& agent = authentication_.agent();
  while (!served.is_whole && served.credit.may_send()) {
    if (!channel_.has_room()) {
      if (std::ranges::find(awaiting_room_, call) == awaiting_room_.end())
        awaiting_room_.push_back(call);
      return;
    }
    agentlib::MessagePtr part;
    if (agent.engine().read(served.delivery.request, part, true) != agentlib::ReadOutcome::kPart)
      return;
    agent.touch();
    served.is_whole = (part->flags & SLUICE_LAST) != 0;
    served.credit.spend(text_in(*part), served.is_whole);
    channel_.send(Kind::kPart, call, {}, served.is_whole, text_in(*part));
  }
}

void IncomingCalls::resume_downloads() {
  if (awaiting_room_.empty() || !channel_.has_room()) return;
  for (const std::uint32_t call : std::exchange(awaiting_room_, {}))
    download(call);
}

void IncomingCalls::handle_answer(Call& served, const ClientFrame& frame) {
  ClientAgent& agent = authentication_.agent();
  const bool has_failed = frame.kind == Kind::kFail;
  if (!has_failed && !served.credit.charge(channel_, frame)) return;
  const bool is_last = has_failed || frame.is_last;
  const auto refusal = has_failed ? std::nullopt : input_.check_reply(frame.payload.size());
  if (refusal) return abandon(frame.call, *refusal);
  if (!frame.json["stalled"].is_true()) {
    pacer_.begun(frame.call, pool_.clock().now_ns(), !held_.empty());
    stall_timer_.at(held_.empty() ? kNever : pacer_.stall_ns());
  } else if (channel_.supports_revision()) {
    stall();
  }
  if (has_failed) {
    handle_failure(served, frame);
  } else if (served.delivery.request == 0 || !served.delivery.wants_reply) {
    if (!is_last) return channel_.close_for_violation("only a request gets a reply");
    served.delivery.request == 0 ? finish(served.delivery, false)
                                 : agent.reply(served.delivery.request, {}, 0);
  } else {
    const bool is_whole = is_last && !served.has_answer;
    served.has_answer = true;
    agent.reply(served.delivery.request, frame.payload,
                is_whole  ? 0
                : is_last ? SLUICE_PART | SLUICE_LAST
                          : SLUICE_PART);
    if (!is_last && !agent.has_queued_reply(served.delivery.request))
      served.credit.replenish(channel_, frame.call);
  }
  if (!is_last) return;
  calls_by_request_.erase(served.delivery.request);
  calls_.erase(frame.call);
}

void IncomingCalls::handle_failure(const Call& served, const ClientFrame& frame) {
  const auto code =
      static_cast<std::uint16_t>(number_up_to(frame.json["code"], SLUICE_MAX_CODE).value_or(0));
  if (served.delivery.request == 0)
    return finish(served.delivery, !frame.json["duplicate"].is_true(), code);
  ClientAgent& agent = authentication_.agent();
  agent.touch();
  // The copy of a broadcast ends like an empty stream, which callers of all releases ignore.
  if (frame.json["duplicate"].is_true())
    return agent.reply(served.delivery.request, {}, SLUICE_PART | SLUICE_LAST);
  const bool is_returned =
      frame.json["reason"].text() == "busy" && frame.json["delivered"].text() == "no";
  if (is_returned && !served.has_answer && agent.engine().turn_back(served.delivery.request))
    return;
  agent.reply(served.delivery.request,
              agentlib::shortened(frame.json["detail"].text().value_or(""), SLUICE_MAX_ERROR_BYTES),
              SLUICE_REFUSE, code);
}

// ---- The end of a call.

void IncomingCalls::finish(const Delivery& delivery, bool has_failed, std::uint16_t code) {
  finish_one_way(authentication_.agent(), pool_.clock().now_ns(), delivery, has_failed, code);
}

void IncomingCalls::abandon(std::uint32_t call, const Failure& refusal) {
  const auto served = calls_.find(call);
  if (served == calls_.end()) return;
  pool_.counters().count(refusal);
  if (served->second.delivery.request == 0) {
    finish(served->second.delivery, true);
  } else {
    authentication_.agent().reply(served->second.delivery.request, refusal.detail, SLUICE_REFUSE);
  }
  channel_.send(Kind::kCancel, call);
  calls_by_request_.erase(served->second.delivery.request);
  calls_.erase(served);
}

void IncomingCalls::give_up(const Delivery& delivery, bool has_begun, std::string_view why) {
  if (delivery.request == 0) return finish(delivery, true);
  ClientAgent& agent = authentication_.agent();
  agent.touch();
  if (has_begun || !agent.engine().turn_back(delivery.request))
    agent.give_up(delivery.request, why);
}

void IncomingCalls::give_up_all() {
  for (const auto& [call, served] : calls_)
    give_up(served.delivery, true, "the other agent's connection closed before it answered");
  for (const agentlib::MessagePtr& message : held_)
    give_up(delivery_of(*message), false, "the other agent has disconnected");
}

}  // namespace sluice::gateway
