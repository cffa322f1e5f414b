// Frames: how they are read and written, which one goes where, and their credit.
#include "dataplane/gateway/websocket/frames.hpp"

#include <algorithm>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "sluice/base/stand_in.hpp"

namespace sluice::gateway {
namespace {

struct FrameHeader {
  std::uint8_t kind;
  std::uint8_t flags;
  Big16 json_bytes;
  Big32 call;
};
static_assert(sizeof(FrameHeader) == kFrameHeaderBytes);

}  // namespace

std::optional<std::uint64_t> number_up_to(Json value, std::uint64_t most) {
  const auto number = value && !value.is_null() ? value.number() : 0;
  return number && *number <= most ? number : std::nullopt;
}

std::optional<ClientFrame> read_frame(std::string_view message) {
  if (message.size() < sizeof(FrameHeader)) return std::nullopt;
  const auto header = load<FrameHeader>(message.data());
  message.remove_prefix(sizeof header);
  const std::size_t json_bytes = header.json_bytes.get();
  if (header.kind == 0 || header.kind > std::to_underlying(Kind::kAlive) ||
      json_bytes > message.size()) {
    return std::nullopt;
  }
  auto json = json_bytes == 0 ? JsonObject() : JsonObject::parse(message.substr(0, json_bytes));
  if (!json) return std::nullopt;
  return ClientFrame{.kind = static_cast<Kind>(header.kind),
                     .is_last = (header.flags & 1) != 0,
                     .call = header.call.get(),
                     .json = std::move(*json),
                     .payload = message.substr(json_bytes)};
}

std::string frame_head(Kind kind, bool is_last, std::uint32_t call, std::string_view json) {
  const FrameHeader header{std::to_underlying(kind), is_last,
                           Big16(static_cast<std::uint16_t>(json.size())), Big32(call)};
  std::string head;
  head.reserve(sizeof header + json.size());
  return std::move(head.append(reinterpret_cast<const char*>(&header), sizeof header).append(json));
}

void write_sender(JsonWriter& json, const Id& from, const sluice_caller* caller) {
  json.member("from", to_string(from));
  if (caller == nullptr) return;
  json.key("caller").begin_object();
  json.member("name", caller->name).member("service", caller->service);
  json.member("tenant", caller->tenant).member("pass_id", caller->pass_id);
  if (caller->user != nullptr) json.member("user", caller->user);
  json.end_object();
}

// ---- Sending and receiving.

void FrameClient::send(Kind kind, std::uint32_t call, std::string_view json, bool is_last,
                       std::string_view payload) {
  if (is_closed()) return;
  if (starts_.count != 0) send_starts();
  sent_ns_ = pool_.clock().now_ns();
  sink_.send(frame_head(kind, is_last, call, json), payload);
}

void FrameClient::send_ready(std::uint32_t call) {
  const agentlib::Identity& identity = authentication_.agent().session().identity();
  auto json = JsonWriter::object();
  json.member("name", identity.name).member("id", to_string(identity.id));
  if (supports_revision_)
    json.member("revision", kRevision).member("tenant", std::uint32_t{identity.tenant});
  if (supports_revision_ && pool_.is_out_of_service()) json.member("out_of_service", true);
  if (supports_revision_ && authentication_.agent().session().invites_return())
    json.member("failback", true);
  if (supports_revision_) json.member("hands_over", true).member("metadata", true);
  if (replica_id(identity.id, identity.name) != identity.id &&
      authentication_.agent().session().selectors().merges_stand_ins())
    json.member("holds_subscriptions", true);
  send(Kind::kReady, call, json.take());
}

void FrameClient::refuse(std::uint32_t call, const Failure& failure) {
  pool_.counters().count(failure);
  send(Kind::kFail, call, to_json(failure));
}

void FrameClient::close(const Failure& failure, CloseCode code) {
  if (is_closed()) return;
  refuse(is_open() ? 0 : last_client_call_, failure);
  on_closed();
  sink_.close(code);
}

void FrameClient::close_for_violation(std::string_view what) {
  close(refused(Refusal::kBadFrame, std::string(what)), CloseCode::kProtocol);
}

void FrameClient::collect(std::string_view piece) {
  if (no_memory_) return;
  message_ += piece;
  // Frames that free memory are short, and must pass when there is none.
  if (!memory_ || message_.size() <= kMostHelloBytes) return;
  no_memory_ = memory_->try_set(unsent_bytes_ + message_.size());
  if (!no_memory_) return;
  message_.resize(sizeof(FrameHeader));
  message_.shrink_to_fit();
  memory_->set(unsent_bytes_);
}

// Only the call of a frame that found no memory fails.
void FrameClient::skip(std::string_view header_bytes, const Failure& refusal) {
  const auto header = load<FrameHeader>(header_bytes.data());
  const std::uint32_t call = header.call.get();
  if (header.kind != std::to_underlying(Kind::kCall) &&
      header.kind != std::to_underlying(Kind::kOffer))
    return abandon(call, refusal);
  if (check_call_id(call)) refuse(call, refusal);
}

void FrameClient::abandon(std::uint32_t call, Failure refusal) {
  if (const auto asked = asked_.find(call); asked != asked_.end()) {
    refusal.delivered = SLUICE_MAYBE_DELIVERED;
    if (asked->second.record) asked->second.record->end(refusal);
    forget(call);
    return refuse(call, refusal);
  }
  const auto served = served_.find(call);
  if (served == served_.end()) return;
  pool_.counters().count(refusal);
  if (served->second.request == 0) {
    done(served->second, true);
  } else {
    authentication_.agent().reply(served->second.request, refusal.detail, SLUICE_REFUSE);
  }
  send(Kind::kCancel, call);
  served_by_request_.erase(served->second.request);
  served_.erase(served);
}

bool FrameClient::check_call_id(std::uint32_t call) {
  if (call % 2 == 1 && call > std::exchange(last_client_call_, call)) return true;
  close_for_violation("a client's call ids must be odd and increasing");
  return false;
}

void FrameClient::take(std::string_view piece, bool is_text, bool ends_message) {
  if (is_closed()) return;
  heard_ns_ = pool_.clock().now_ns();
  if (is_text) return close_for_violation("frames must be binary messages");
  std::string whole;
  if (!ends_message || !message_.empty()) {
    collect(piece);
    if (!ends_message) return;
    whole.swap(message_);
    piece = whole;
    if (memory_) memory_->set(unsent_bytes_);
    if (const auto refusal = std::exchange(no_memory_, std::nullopt)) return skip(whole, *refusal);
  }
  const auto frame = read_frame(piece);
  if (!frame) return close_for_violation("this message is not a sluice.1 frame");
  if (frame->payload.size() > std::size_t{pool_.limits().message_mb} << 20)
    return close(refused(Refusal::kTooLarge, "the payload is too long"), CloseCode::kTooLarge);
  take_frame(*frame);
}

void FrameClient::take_frame(const ClientFrame& frame) {
  const Kind kind = frame.kind;
  const bool is_odd = frame.call % 2 == 1;
  if (kind == Kind::kAlive) return take_signal(frame);
  const bool is_renewal = kind == Kind::kHello && is_open() && supports_revision_;
  if (kind == Kind::kHello ? state_ != State::kAwaitingHello && !is_renewal : !is_open())
    return close_for_violation("a client must begin with one hello frame and wait for the answer");
  if (kind == Kind::kHello || kind == Kind::kOffer || kind == Kind::kCall) {
    if (!check_call_id(frame.call)) return;
    if (is_renewal) return take_renewal(frame);
    return kind == Kind::kHello   ? take_hello(frame)
           : kind == Kind::kOffer ? offers_.take(frame.call, frame.json, frame.payload, parallel_)
                                  : take_call(frame);
  }
  if (kind == Kind::kReady || frame.call == 0 ||
      frame.call > (is_odd ? last_client_call_ : last_gateway_call_))
    return close_for_violation("this frame belongs to no call");
  if (kind == Kind::kCredit) return take_credit(frame);
  if (const auto asked = asked_.find(frame.call); asked != asked_.end()) {
    return kind == Kind::kPart ? take_upload(asked->second, frame) : forget(frame.call);
  }
  if (const auto served = served_.find(frame.call); served != served_.end()) {
    if (kind == Kind::kCancel) return close_for_violation("only its caller can cancel a call");
    take_answer(served->second, frame);
  } else if (kind == Kind::kFail || frame.is_last) {
    if (const auto cancelled = cancelled_.extract(frame.call)) release_slot(cancelled.mapped());
  }
}

// ---- Credit.

void FrameClient::take_credit(const ClientFrame& frame) {
  constexpr std::int64_t kMost = std::int64_t{1} << 50;
  const auto bytes = frame.json["bytes"].number();
  if (!bytes) return close_for_violation("credit needs a number of bytes");
  const auto add = [&](Flow& flow) {
    const auto more = static_cast<std::int64_t>(std::min<std::uint64_t>(*bytes, kMost));
    flow.send_credit = std::min(flow.send_credit + more, kMost);
    return flow.send_credit > 0;
  };
  if (const auto asked = asked_.find(frame.call); asked != asked_.end() && add(asked->second))
    asked->second.call->resume();
  if (const auto served = served_.find(frame.call); served != served_.end() && add(served->second))
    download(frame.call);
}

// Returns false if the client had no credit for the part.
bool FrameClient::charge(Flow& flow, const ClientFrame& frame) {
  const std::int64_t cost = cost_of(frame.payload, frame.is_last);
  if (cost != 0 && flow.receive_credit <= 0) {
    close_for_violation("a chunk was sent without flow-control credit");
    return false;
  }
  flow.receive_credit -= cost;
  flow.owed += cost;
  return true;
}

// Call this when no part of the client is waiting.
void FrameClient::return_credit(Flow& flow, std::uint32_t call) {
  constexpr std::int64_t kStep = 256 << 10;
  if (flow.owed < kStep) return;
  flow.receive_credit += flow.owed;
  const auto bytes = static_cast<std::uint64_t>(std::exchange(flow.owed, 0));
  send(Kind::kCredit, call, JsonWriter::object().member("bytes", bytes).take());
}

}  // namespace sluice::gateway
