// The calls that a client gets.
#include <algorithm>
#include <list>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/websocket/frames.hpp"

namespace sluice::gateway {

void FrameClient::on_event(agentlib::Event& event) {
  if (event.kind == SLUICE_EVENT_WARNING) return take_warning(event);
  if (event.kind == SLUICE_EVENT_MESSAGE) {
    const bool goes = !supports_revision_ || (held_.empty() && may_send());
    return goes || is_closed() ? deliver(*event.message) : hold(std::move(event.message));
  }
  const auto known = served_by_request_.find(event.id);
  if (known == served_by_request_.end()) {
    if (event.kind == SLUICE_EVENT_CANCELLED) release_slot(event.id);
    return;
  }
  const std::uint32_t call = known->second;
  if (event.kind == SLUICE_EVENT_READABLE) download(call);
  if (event.kind == SLUICE_EVENT_ROOM) return_credit(served_.at(call), call);
  if (event.kind != SLUICE_EVENT_CANCELLED) return;
  send(Kind::kCancel, call);
  served_.erase(call);
  served_by_request_.erase(known);
  if (confirms_cancel_) cancelled_.emplace(call, event.id);
}

void FrameClient::release_slot(std::uint64_t request) {
  ClientAgent& agent = authentication_.agent();
  agent.engine().set_time(pool_.clock().now_ns());
  agent.engine().release_slot(request);
  agent.touch();
}

FrameClient::IncomingCall FrameClient::served_of(const agentlib::Message& message) noexcept {
  IncomingCall served;
  served.request = message.id;
  served.place = message.place;
  served.size = message.size;
  served.sent_to = message.sent_to;
  served.context = message.trace;
  served.priority = static_cast<std::uint8_t>(message.priority);
  served.wants_reply = (message.flags & SLUICE_ANSWER_WANTED) != 0;
  served.is_whole = (message.flags & SLUICE_PART) == 0;
  return served;
}

// ---- Messages that wait for a sign of the client.

bool FrameClient::may_send() const noexcept {
  return pacer_.may_send(pool_.clock().now_ns()) || handover_.has_released();
}

void FrameClient::hold(agentlib::MessagePtr message) {
  if (held_memory_) held_memory_->set(held_memory_->bytes() + message->size);
  held_.push_back(std::move(message));
}

void FrameClient::release_held() {
  const std::uint64_t now = pool_.clock().now_ns();
  const agentlib::Engine& engine = authentication_.agent().engine();
  while (!held_.empty()) {
    const bool is_wanted = held_.front()->id == 0 || engine.is_awaited(held_.front()->id);
    if (is_wanted && !(may_send() && sink_.has_room())) break;
    const agentlib::MessagePtr message = std::move(held_.front());
    held_.pop_front();
    if (held_memory_) held_memory_->set(held_memory_->bytes() - message->size);
    if (is_wanted) deliver(*message);
  }
  if (held_.empty()) return;
  if (pacer_.begin_ping(now)) send(Kind::kAlive, 0, R"({"ping":true})");
  stall_timer_.at(pacer_.stall_ns());
}

// The client begins nothing. Until its pong, it gets nothing, and other members get what they can.
void FrameClient::stall() {
  if (handover_.has_released()) return;
  ClientAgent& agent = authentication_.agent();
  const std::uint64_t now = pool_.clock().now_ns();
  if (pacer_.begin_ping(now)) send(Kind::kAlive, 0, R"({"ping":true})");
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

// ---- Messages that the client has.

JsonWriter FrameClient::fields_of(const agentlib::Message& message) {
  ClientAgent& agent = authentication_.agent();
  const std::uint64_t now = pool_.clock().now_ns();
  const bool wants_reply = (message.flags & SLUICE_ANSWER_WANTED) != 0;
  const bool is_post = (message.flags & SLUICE_UNCONFIRMED) != 0;
  auto json = JsonWriter::object();
  write_sender(json, message.sender(), message.caller.get());
  if (const auto name = agent.session().capability_of(message.sent_to); name && !name->empty())
    json.member("capability", *name);
  json.member("mode", wants_reply ? "request" : is_post ? "post" : "send");
  if (message.deadline_ns > now)
    json.member("timeout_ms", (message.deadline_ns - now - 1) / kNsPerMs + 1);
  if (message.type != 0) json.member("type", message.type);
  if (message.priority != SLUICE_NORMAL_PRIORITY) json.member("priority", message.priority);
  if (supports_revision_ && agent.engine().may_turn_back(message.id)) json.member("movable", true);
  if (message.trace)
    json.member("traceparent", std::string(traceparent_chars(*message.trace).data()));
  if (message.trace && !message.trace->state.text().empty())
    json.member("tracestate", message.trace->state.text());
  if (const Baggage& metadata = agentlib::metadata_of(message); !metadata.empty())
    json.member("metadata", metadata.text());
  if (const agentlib::User* user = agentlib::user_of(message)) {
    json.key("user").begin_object().member("name", user->name).member("service", user->service);
    json.member("delegated", user->delegated != 0).end_object();
  }
  if (const JobOption* job = message.job.get()) {
    json.key("job").begin_object().member("id", to_string(job->id));
    // The numbers of JavaScript cannot hold the token.
    json.member("attempt", job->attempt.get()).member("token", std::to_string(job->token.get()));
    json.end_object();
  }
  if (keeps_backlog_ && message.broadcast != 0)
    json.member("broadcast", std::to_string(message.broadcast));
  return json;
}

void FrameClient::deliver(agentlib::Message& message) {
  ClientAgent& agent = authentication_.agent();
  const std::uint64_t now = pool_.clock().now_ns();
  if (agent.engine().drop_if_late(message, now)) return;
  IncomingCall served = served_of(message);
  if (last_gateway_call_ == UINT32_MAX - 1)
    close(refused(Refusal::kClosing, "the connection has run out of call ids"),
          CloseCode::kGoingAway);
  if (is_closed()) {
    agent.drain(kOwnDrainNs);  // or the request would come again at once
    return give_up(served, false, "the other agent has disconnected");
  }
  const bool is_post = (message.flags & SLUICE_UNCONFIRMED) != 0;
  ++pool_.counters().served;
  if (message.id == 0 && handover_.has_released()) return release(message);
  const std::uint32_t call = last_gateway_call_ += 2;
  pacer_.sent(call);
  if (!start_copy(message, call))
    send(Kind::kCall, call, fields_of(message).take(), served.is_whole, text_in(message));
  if (is_post && !supports_revision_) return agent.engine().done(message, false);
  served.send_credit -= cost_of(text_in(message), served.is_whole);
  served_.emplace(call, served);
  if (served.request != 0) served_by_request_.emplace(served.request, call);
  if (!served.is_whole) download(call);
}

// Passes on the further parts of a message, as far as there are some and the client takes them.
void FrameClient::download(std::uint32_t call) {
  const auto known = served_.find(call);
  if (known == served_.end()) return;
  IncomingCall& served = known->second;
  ClientAgent& agent = authentication_.agent();
  while (!served.is_whole && served.send_credit > 0) {
    if (!sink_.has_room()) {
      if (std::ranges::find(awaiting_room_, call) == awaiting_room_.end())
        awaiting_room_.push_back(call);
      return;
    }
    agentlib::MessagePtr part;
    if (agent.engine().read(served.request, part, true) != agentlib::ReadOutcome::kPart) return;
    agent.touch();
    served.is_whole = (part->flags & SLUICE_LAST) != 0;
    served.send_credit -= cost_of(text_in(*part), served.is_whole);
    send(Kind::kPart, call, {}, served.is_whole, text_in(*part));
  }
}

// Takes a part of the reply, or the failure.
void FrameClient::take_answer(IncomingCall& served, const ClientFrame& frame) {
  ClientAgent& agent = authentication_.agent();
  const bool has_failed = frame.kind == Kind::kFail;
  if (!has_failed && !charge(served, frame)) return;
  const bool is_last = has_failed || frame.is_last;
  const auto refusal = has_failed || frame.payload.size() <= kMostHelloBytes || !memory_
                           ? std::nullopt
                           : memory_->excess(frame.payload.size());
  if (refusal) return abandon(frame.call, *refusal);
  if (!frame.json["stalled"].is_true()) {
    pacer_.begun(frame.call, pool_.clock().now_ns(), !held_.empty());
    stall_timer_.at(held_.empty() ? kNever : pacer_.stall_ns());
  } else if (supports_revision_) {
    stall();
  }
  if (has_failed) {
    take_failure(served, frame);
  } else if (served.request == 0 || !served.wants_reply) {
    if (!is_last) return close_for_violation("only a request gets a reply");
    served.request == 0 ? done(served, false) : agent.reply(served.request, {}, 0);
  } else {
    const bool is_whole = is_last && !served.has_answer;
    served.has_answer = true;
    agent.reply(served.request, frame.payload,
                is_whole  ? 0
                : is_last ? SLUICE_PART | SLUICE_LAST
                          : SLUICE_PART);
    if (!is_last && !agent.has_queued_reply(served.request)) return_credit(served, frame.call);
  }
  if (!is_last) return;
  served_by_request_.erase(served.request);
  served_.erase(frame.call);
}

void FrameClient::take_failure(const IncomingCall& served, const ClientFrame& frame) {
  const auto code =
      static_cast<std::uint16_t>(number_up_to(frame.json["code"], SLUICE_MAX_CODE).value_or(0));
  if (served.request == 0) return done(served, !frame.json["duplicate"].is_true(), code);
  ClientAgent& agent = authentication_.agent();
  agent.touch();
  // The copy of a broadcast ends like an empty stream, which callers of all releases ignore.
  if (frame.json["duplicate"].is_true())
    return agent.reply(served.request, {}, SLUICE_PART | SLUICE_LAST);
  const bool is_returned =
      frame.json["reason"].text() == "busy" && frame.json["delivered"].text() == "no";
  if (is_returned && !served.has_answer && agent.engine().turn_back(served.request)) return;
  agent.reply(served.request,
              agentlib::shortened(frame.json["detail"].text().value_or(""), SLUICE_MAX_ERROR_BYTES),
              SLUICE_REFUSE, code);
}

// Frees the place of a message without reply.
void FrameClient::done(const IncomingCall& served, bool has_failed, std::uint16_t code) {
  agentlib::Message message{};
  message.place = served.place;
  message.size = served.size;
  message.sent_to = served.sent_to;
  message.trace = served.context;
  ClientAgent& agent = authentication_.agent();
  agent.engine().set_time(pool_.clock().now_ns());
  agent.engine().done(message, has_failed, code);
  agent.touch();
}

// The client has gone without an answer.
void FrameClient::give_up(const IncomingCall& served, bool has_begun, std::string_view why) {
  if (served.request == 0) return done(served, true);
  ClientAgent& agent = authentication_.agent();
  agent.touch();
  if (has_begun || !agent.engine().turn_back(served.request)) agent.give_up(served.request, why);
}

}  // namespace sluice::gateway
