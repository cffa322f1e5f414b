// Passes each frame of the client and each event of its agent to the part that handles it.
#include "dataplane/gateway/websocket/frames.hpp"

#include <cstddef>

#include "dataplane/gateway/agents/agent.hpp"
#include "sluice/base/stand_in.hpp"

namespace sluice::gateway {

void FrameClient::send_ready(std::uint32_t call) {
  const agentlib::Identity& identity = authentication_.agent().session().identity();
  auto json = JsonWriter::object();
  json.member("name", identity.name).member("id", to_string(identity.id));
  if (channel_.supports_revision())
    json.member("revision", kRevision).member("tenant", std::uint32_t{identity.tenant});
  if (channel_.supports_revision() && pool_.is_out_of_service())
    json.member("out_of_service", true);
  if (channel_.supports_revision() && authentication_.agent().session().invites_return())
    json.member("failback", true);
  if (channel_.supports_revision()) json.member("hands_over", true).member("metadata", true);
  if (replica_id(identity.id, identity.name) != identity.id &&
      authentication_.agent().session().selectors().merges_stand_ins())
    json.member("holds_subscriptions", true);
  channel_.send(Kind::kReady, call, json.take());
}

void FrameClient::report_settled() {
  agentlib::Driver& driver = authentication_.agent().driver();
  const auto batch = settlement_.pop_settled(driver);
  if (!batch) return;
  auto json = JsonWriter::object();
  json.member("settled", *batch).member("unconfirmed", driver.publisher().unconfirmed());
  channel_.send(Kind::kAlive, 0, json.take());
}

void FrameClient::skip(const ClientFrame& header, const Failure& refusal) {
  if (header.kind == Kind::kCall || header.kind == Kind::kOffer) {
    if (channel_.check_call_id(header.call)) channel_.refuse(header.call, refusal);
  } else if (outgoing_.contains(header.call)) {
    outgoing_.abandon(header.call, refusal);
  } else {
    incoming_.abandon(header.call, refusal);
  }
}

void FrameClient::take(std::string_view piece, bool is_text, bool ends_message) {
  if (channel_.is_closed()) return;
  heard_ns_ = pool_.clock().now_ns();
  if (is_text) return channel_.close_for_violation("frames must be binary messages");
  ClientInput::Message whole;
  if (!ends_message || input_.is_collecting()) {
    input_.collect(piece);
    if (!ends_message) return;
    whole = input_.pop_message();
    piece = whole.bytes;
    if (whole.refusal) return skip(read_frame_header(piece), *whole.refusal);
  }
  const auto frame = read_frame(piece);
  if (!frame) return channel_.close_for_violation("this message is not a sluice.1 frame");
  if (frame->payload.size() > std::size_t{pool_.limits().message_mb} << 20)
    return close(refused(Refusal::kTooLarge, "the payload is too long"), CloseCode::kTooLarge);
  handle_frame(*frame);
}

void FrameClient::handle_frame(const ClientFrame& frame) {
  const Kind kind = frame.kind;
  const bool is_odd = frame.call % 2 == 1;
  if (kind == Kind::kAlive) return handle_signal(frame);
  const bool is_renewal =
      kind == Kind::kHello && channel_.is_open() && channel_.supports_revision();
  if (kind == Kind::kHello ? !channel_.awaits_hello() && !is_renewal : !channel_.is_open())
    return channel_.close_for_violation(
        "a client must begin with one hello frame and wait for the answer");
  if (kind == Kind::kHello || kind == Kind::kOffer || kind == Kind::kCall) {
    if (!channel_.check_call_id(frame.call)) return;
    if (is_renewal) return handle_renewal(frame);
    return kind == Kind::kHello   ? handle_hello(frame)
           : kind == Kind::kOffer ? offers_.take(frame.call, frame.json, frame.payload, parallel_)
                                  : handle_call(frame);
  }
  if (kind == Kind::kReady || frame.call == 0 ||
      frame.call > (is_odd ? channel_.last_client_call() : incoming_.last_call()))
    return channel_.close_for_violation("this frame belongs to no call");
  if (kind == Kind::kCredit) return handle_credit(frame);
  outgoing_.contains(frame.call) ? outgoing_.handle_frame(frame) : incoming_.handle_frame(frame);
}

void FrameClient::handle_call(const ClientFrame& frame) {
  // A stopping gateway still accepts the calls of running handlers, and the flush of queued
  // records.
  if (pool_.clock().now_ns() >= calls_until_ns_ && incoming_.empty() &&
      frame.json["mode"].text() != "flush")
    return channel_.refuse(frame.call, refused(Refusal::kClosing, "this gateway is stopping"));
  outgoing_.handle_call(frame, incoming_);
}

void FrameClient::handle_credit(const ClientFrame& frame) {
  const auto bytes = frame.json["bytes"].number();
  if (!bytes) return channel_.close_for_violation("credit needs a number of bytes");
  outgoing_.handle_credit(frame.call, *bytes);
  incoming_.handle_credit(frame.call, *bytes);
}

void FrameClient::on_event(agentlib::Event& event) {
  event.kind == SLUICE_EVENT_WARNING ? handle_warning(event) : incoming_.handle_event(event);
}

}  // namespace sluice::gateway
