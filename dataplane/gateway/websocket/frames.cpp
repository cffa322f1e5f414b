// Frames, the connection's life, and the calls of the client.
#include "dataplane/gateway/websocket/frames.hpp"

#include <algorithm>
#include <utility>

#include "dataplane/gateway/agents/agent.hpp"
#include "sluice/agent/conversation.hpp"

namespace sluice::gateway {
namespace {

struct FrameHeader {
  std::uint8_t kind;
  std::uint8_t flags;
  Big16 json_bytes;
  Big32 call;
};
static_assert(sizeof(FrameHeader) == 8);

constexpr std::uint64_t kAliveNs = 10 * kNsPerSecond;
constexpr std::uint64_t kSilentNs = 30 * kNsPerSecond;

// A missing member is 0.
std::optional<std::uint64_t> number_up_to(Json value, std::uint64_t most) {
  const auto number = value && !value.is_null() ? value.number() : 0;
  return number && *number <= most ? number : std::nullopt;
}

// `to` keeps the text to which the result points.
std::optional<Ask> ask_in(const ClientFrame& frame, std::string& to) {
  const JsonObject& json = frame.json;
  const auto address = json["to"].text();
  const auto mode = json["mode"] ? mode_of(json["mode"].text().value_or("")) : Mode::kRequest;
  const auto timeout_ms = number_up_to(json["timeout_ms"], UINT32_MAX);
  const auto type = number_up_to(json["type"], UINT16_MAX);
  const auto name = json["conversation"].text();
  const auto conversation =
      name ? agent::conversation_key(*name) : number_up_to(json["conversation"], UINT64_MAX);
  if (!address || !mode || !timeout_ms || !type || !conversation) return std::nullopt;
  to = *address;
  return Ask{.to = to,
             .payload = frame.payload,
             .mode = *mode,
             .timeout_ms = static_cast<std::uint32_t>(*timeout_ms),
             .conversation = *conversation,
             .type = static_cast<std::uint16_t>(*type),
             .repeatable = json["repeatable"].is_true(),
             .more = !frame.is_last};
}

}  // namespace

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

FrameClient::FrameClient(AgentPool& pool, FrameSink& sink, const IpAddress& from)
    : pool_(pool),
      sink_(sink),
      from_(from),
      alive_timer_(pool.clock(), [this] { keep_alive(); }),
      offer_timer_(pool.clock(), [this] { binding_->agent().touch(); }) {}

FrameClient::~FrameClient() {
  asked_.clear();
  for (auto& [call, served] : served_)
    give_up(served, true, "the other agent's connection ended before it had answered");
}

// ---- The connection.

void FrameClient::send(Kind kind, std::uint32_t call, std::string_view json, bool is_last,
                       std::string_view payload) {
  if (is_closed_) return;
  sent_ns_ = pool_.clock().now_ns();
  sink_.send(frame_head(kind, is_last, call, json), payload);
}

void FrameClient::send_ready(std::uint32_t call) {
  const agentlib::Identity& identity = binding_->agent().session().identity();
  send(Kind::kReady, call,
       JsonWriter::object()
           .member("name", identity.name)
           .member("id", to_string(identity.id))
           .take());
}

void FrameClient::refuse(std::uint32_t call, const Failure& failure) {
  pool_.counters().count(failure);
  send(Kind::kFail, call, to_json(failure));
}

void FrameClient::close(const Failure& failure, CloseCode code) {
  if (is_closed_) return;
  refuse(is_ready_ ? 0 : last_odd_, failure);
  is_closed_ = true;
  sink_.close(code);
}

void FrameClient::violate(std::string_view what) {
  close(refused(Refusal::kBadFrame, std::string(what)), CloseCode::kProtocol);
}

void FrameClient::on_ready() {
  is_ready_ = true;
  memory_.emplace(binding_->account());
  binding_->agent().set_parallel(parallel_);
  sink_.admit(binding_->account(),
              sizeof(FrameHeader) + UINT16_MAX + (std::size_t{pool_.limits().message_mb} << 20));
  heard_ns_ = pool_.clock().now_ns();
  send_ready(last_odd_);
  keep_alive();
}

void FrameClient::on_end(const Failure& failure) {
  close(failure, CloseCode::kPolicy);
}

void FrameClient::keep_alive() {
  const std::uint64_t now = pool_.clock().now_ns();
  if (is_closed_) return;
  if (now >= heard_ns_ + kSilentNs)
    return close(refused(Refusal::kSilent, "no frame came for 30 s"), CloseCode::kPolicy);
  if (now >= sent_ns_ + kAliveNs) send(Kind::kAlive, 0);
  alive_timer_.at(std::min(sent_ns_ + kAliveNs, heard_ns_ + kSilentNs));
}

void FrameClient::drain() {
  if (!is_ready_)
    return close(refused(Refusal::kClosing, "this gateway is stopping"), CloseCode::kGoingAway);
  const std::uint64_t ns = pool_.limits().drain_s * kNsPerSecond;
  // A client that always has a call open would otherwise be cut off in the middle of some.
  calls_until_ns_ = pool_.clock().now_ns() + ns / 2;
  binding_->agent().drain(ns);
}

void FrameClient::on_room() {
  if (!is_ready_) return;
  // A client that is behind is not read, so its frames may have waited.
  heard_ns_ = pool_.clock().now_ns();
  binding_->agent().touch();
}

void FrameClient::on_turn() {
  if (!offers_.empty()) watch_offer();
  if (!stalled_.empty() && sink_.has_room()) {
    for (const std::uint32_t call : std::exchange(stalled_, {}))
      download(call);
  }
  if (calls_until_ns_ != kNever && !is_closed_ && asked_.empty() && served_.empty() &&
      binding_->agent().engine().is_drained()) {
    is_closed_ = true;
    sink_.close(CloseCode::kGoingAway);
  }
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
  if (header.kind != std::to_underlying(Kind::kCall)) return abandon(call, refusal);
  if (takes_number(call)) refuse(call, refusal);
}

void FrameClient::abandon(std::uint32_t call, Failure refusal) {
  if (asked_.contains(call)) {
    forget(call);
    refusal.delivered = SLUICE_MAYBE_DELIVERED;
    return refuse(call, refusal);
  }
  const auto served = served_.find(call);
  if (served == served_.end()) return;
  pool_.counters().count(refusal);
  give_up(served->second, true, refusal.detail);
  send(Kind::kCancel, call);
  served_by_request_.erase(served->second.request);
  served_.erase(served);
}

bool FrameClient::takes_number(std::uint32_t call) {
  if (call % 2 == 1 && call > std::exchange(last_odd_, call)) return true;
  violate("a client's numbers are odd, and rise");
  return false;
}

void FrameClient::take(std::string_view piece, bool is_text, bool ends_message) {
  if (is_closed_) return;
  heard_ns_ = pool_.clock().now_ns();
  if (is_text) return violate("frames are binary messages");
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
  if (!frame) return violate("this message is no frame of sluice.1");
  if (frame->payload.size() > std::size_t{pool_.limits().message_mb} << 20)
    return close(refused(Refusal::kTooLarge, "the payload is too long"), CloseCode::kTooLarge);
  take_frame(*frame);
}

void FrameClient::take_frame(const ClientFrame& frame) {
  const Kind kind = frame.kind;
  const bool is_odd = frame.call % 2 == 1;
  if (kind == Kind::kAlive) return;
  if (kind == Kind::kHello ? binding_ != nullptr : !is_ready_)
    return violate("a connection begins with one hello, and waits for its answer");
  if (kind == Kind::kHello || kind == Kind::kOffer || kind == Kind::kCall) {
    if (!takes_number(frame.call)) return;
    return kind == Kind::kHello   ? take_hello(frame)
           : kind == Kind::kOffer ? take_offer(frame)
                                  : take_call(frame);
  }
  if (kind == Kind::kReady || frame.call == 0 || frame.call > (is_odd ? last_odd_ : last_even_))
    return violate("this frame belongs to no call");
  if (kind == Kind::kCredit) return take_credit(frame);
  if (const auto asked = asked_.find(frame.call); asked != asked_.end()) {
    return kind == Kind::kPart ? take_upload(asked->second, frame) : forget(frame.call);
  }
  if (const auto served = served_.find(frame.call); served != served_.end()) {
    if (kind == Kind::kCancel) return violate("only its caller can cancel a call");
    take_answer(served->second, frame);
  }
}

void FrameClient::take_hello(const ClientFrame& frame) {
  constexpr std::uint32_t kUsualParallel = 1000;
  const Json name = frame.json["instance"];
  const auto pass = frame.json["pass"].text();
  const auto instance = name && !name.is_null() ? name.text() : "";
  const auto parallel = number_up_to(frame.json["parallel"], UINT32_MAX);
  if (!pass) return on_end(refused(Refusal::kNoPass, "the hello has no pass"));
  if (!instance || !parallel)
    return on_end(
        refused(Refusal::kInvalid, "in a hello, instance is a text and parallel a number"));
  parallel_ = *parallel == 0 ? kUsualParallel : static_cast<std::uint32_t>(*parallel);
  auto binding =
      pool_.bind(*pass, {.from = from_, .own_agent = true, .instance = *instance}, *this);
  if (!binding) return on_end(binding.error());
  binding_ = std::move(*binding);
}

// ---- Credit.

void FrameClient::take_credit(const ClientFrame& frame) {
  constexpr std::int64_t kMost = std::int64_t{1} << 50;
  const auto bytes = frame.json["bytes"].number();
  if (!bytes) return violate("credit needs a number of bytes");
  const auto add = [&](Flow& flow) {
    const auto more = static_cast<std::int64_t>(std::min<std::uint64_t>(*bytes, kMost));
    flow.ours = std::min(flow.ours + more, kMost);
    return flow.ours > 0;
  };
  if (const auto asked = asked_.find(frame.call); asked != asked_.end() && add(asked->second))
    asked->second.call->resume();
  if (const auto served = served_.find(frame.call); served != served_.end() && add(served->second))
    download(frame.call);
}

// Returns false if the client had no credit for the part.
bool FrameClient::charge(Flow& flow, const ClientFrame& frame) {
  const std::int64_t cost = cost_of(frame.payload, frame.is_last);
  if (cost != 0 && flow.theirs <= 0) {
    violate("a part came without credit");
    return false;
  }
  flow.theirs -= cost;
  flow.owed += cost;
  return true;
}

// Call this when no part of the client is waiting.
void FrameClient::settle(Flow& flow, std::uint32_t call) {
  constexpr std::int64_t kStep = 256 << 10;
  if (flow.owed < kStep) return;
  flow.theirs += flow.owed;
  const auto bytes = static_cast<std::uint64_t>(std::exchange(flow.owed, 0));
  send(Kind::kCredit, call, JsonWriter::object().member("bytes", bytes).take());
}

// ---- Calls of the client.

void FrameClient::take_call(const ClientFrame& frame) {
  const std::uint32_t number = frame.call;
  // Its handlers may need calls to the end.
  if (pool_.clock().now_ns() >= calls_until_ns_ && served_.empty())
    return refuse(number, refused(Refusal::kClosing, "this gateway is stopping"));
  std::string to;
  const auto ask = ask_in(frame, to);
  if (!ask) {
    return refuse(number, refused(Refusal::kInvalid,
                                  "a call needs to, and valid values for mode, timeout_ms, "
                                  "conversation and type"));
  }
  auto call =
      binding_->agent().ask(*ask, [this, number](const auto& part) { pass_on(number, part); });
  if (!call) return refuse(number, call.error());
  Asked& asked = asked_[number];
  asked.call = std::move(*call);
  asked.mode = ask->mode;
  asked.is_to_all = to.starts_with('*');
  asked.is_whole = frame.is_last;
  if (!asked.is_whole && charge(asked, frame)) settle(asked, number);
}

void FrameClient::take_upload(Asked& asked, const ClientFrame& frame) {
  if (asked.is_whole) return violate("a part came after the last one");
  if (!charge(asked, frame)) return;
  asked.is_whole = frame.is_last;
  const std::size_t held = unsent_bytes_ + frame.payload.size();
  if (const auto refusal = memory_ ? memory_->try_set(held) : std::nullopt)
    return abandon(frame.call, *refusal);
  unsent_bytes_ += frame.payload.size();
  asked.unsent.emplace_back(frame.payload);
  if (asked.unsent.size() == 1) upload(frame.call);
}

void FrameClient::upload(std::uint32_t call) {
  Asked& asked = asked_.at(call);
  for (; !asked.unsent.empty(); asked.unsent.pop_front()) {
    const std::string& part = asked.unsent.front();
    const bool is_last = asked.is_whole && asked.unsent.size() == 1;
    if (!asked.call->write(part, is_last, [this, call] { upload(call); })) return;
    unsent_bytes_ -= part.size();
    if (memory_) memory_->set(unsent_bytes_ + message_.size());
  }
  if (!asked.is_whole) settle(asked, call);
}

void FrameClient::pass_on(std::uint32_t call, const std::expected<Part, Failure>& part) {
  Asked& asked = asked_.at(call);
  if (!part) {
    refuse(call, part.error());
  } else if (asked.mode != Mode::kPost) {
    auto json = JsonWriter::object();
    const bool names = (asked.is_to_all || !asked.has_answer) && part->from != Id{};
    if (names) json.member("from", to_string(part->from));
    if (part->type != 0) json.member("type", part->type);
    send(Kind::kPart, call, names || part->type != 0 ? json.take() : "", part->is_last, part->data);
    asked.has_answer = true;
    asked.ours -= cost_of(part->data, part->is_last);
    if (asked.ours <= 0) asked.call->pause();
  }
  if (!part || part->is_last) forget(call);
}

void FrameClient::forget(std::uint32_t call) {
  for (const std::string& part : asked_.at(call).unsent)
    unsent_bytes_ -= part.size();
  if (memory_) memory_->set(unsent_bytes_ + message_.size());
  asked_.erase(call);
}

}  // namespace sluice::gateway
