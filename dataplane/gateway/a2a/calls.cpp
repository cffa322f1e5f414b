// The calls of A2A. The method decides the form of the reply. A card names one member, but clients
// keep it for longer than that lives, so a call goes on to the member that has its task or context,
// or else to any. It only ever goes on if no server has worked on it.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "dataplane/gateway/a2a/frames.hpp"
#include "dataplane/gateway/a2a/rpc.hpp"
#include "dataplane/gateway/a2a/search.hpp"
#include "dataplane/gateway/http/routes.hpp"

namespace sluice::gateway {
namespace a2a {
namespace {

constexpr std::uint32_t kBridgeRestartMs = 10'000;
constexpr std::uint32_t kMissingMs = 250;  // then a member that routers do not know has gone
constexpr int kMostMoves = 8;
constexpr std::string_view kTaskNotFound = "-32001";

class CallHandler final : public Handler {
 public:
  CallHandler(Exchange& exchange, Rpc rpc, CallAddress address)
      : exchange_(exchange),
        rpc_(std::move(rpc)),
        address_(std::move(address)),
        quiet_(exchange.clock(), [this] { begin_events(); }) {}

  void start() {
    auto ask = ask_of(exchange_, address_);
    if (!ask) return exchange_.fail(ask.error());
    ask_ = *ask;
    if (ask_.timeout_ms != 0) deadline_ns_ = now_ns() + ask_.timeout_ms * kNsPerMs;
    if (rpc_.form == ReplyForm::kStream) quiet_.after(kEventsAfterSilenceNs);
    send(address_.member);
  }
  void on_room() override {
    if (call_) call_->resume();
  }

 private:
  using Outcome = std::expected<Part, Failure>;

  std::uint64_t now_ns() const { return exchange_.clock().now_ns(); }
  std::uint32_t ms_until(std::uint64_t ns) const {
    return static_cast<std::uint32_t>((ns - std::min(ns, now_ns())) / kNsPerMs) + 1;
  }
  bool is_to_capability() const { return address_.to.starts_with('@'); }

  // ---- The way to a server.

  void call(Ask ask, void (CallHandler::*step)(const Outcome&)) {
    ask.member = member_;
    ask.may_move = true;
    if (deadline_ns_ != kNever) ask.timeout_ms = ms_until(deadline_ns_);
    if (moves_ != 0) ask.wait_ms = std::max(ms_until(patient_until_ns_), kMissingMs);
    if (member_) ask.wait_ms = kMissingMs;
    call_.reset();
    auto begun =
        exchange_.caller().ask(ask, [this, step](const Outcome& part) { (this->*step)(part); });
    if (!begun) return exchange_.fail(begun.error());
    call_ = *std::move(begun);
  }

  void send(std::optional<Id> member) {
    member_ = member;
    awaits_head_ = has_reply_ = false;
    if (!needs_frame(exchange_.request())) return call(ask_, &CallHandler::take);
    Ask hello = ask_;
    hello.payload = {};
    hello.type = kHelloType;
    hello.joined = true;
    hello.context.reset();
    hello.traces_route = hello.is_reported = false;
    call(hello, &CallHandler::take_greeting);
  }

  void take_greeting(const Outcome& part) {
    if (!part && part.error().reason != SLUICE_REFUSED) {
      Failure failure = part.error();
      failure.delivered = SLUICE_NOT_DELIVERED;  // the client's call
      if (!member_) exchange_.caller().count_unsent_call({.to = ask_.to}, failure);
      return go_on(failure);
    }
    if (!part || !part->data.starts_with(kGreeting)) return call(ask_, &CallHandler::take);
    if (is_to_capability()) member_ = part->from;
    const std::string frame = frame_of(exchange_.request(), ask_.type);
    Ask framed = ask_;
    framed.payload = frame;
    framed.type = kFramedType;
    framed.borrows = false;
    awaits_head_ = true;
    call(framed, &CallHandler::take);
  }

  void go_on(const Failure& failure) {
    const bool is_new = rpc_.task.empty() && rpc_.context.empty();
    // A member that is only slow or busy still has its tasks.
    if (!member_ || has_reply_ || failure.delivered != SLUICE_NOT_DELIVERED ||
        (!is_new && failure.reason != SLUICE_UNREACHABLE) || moves_ == kMostMoves) {
      return exchange_.fail(failure);
    }
    if (moves_++ == 0) {
      const std::uint32_t ms = ask_.wait_ms != 0 ? ask_.wait_ms : kBridgeRestartMs;
      patient_until_ns_ = std::min(now_ns() + ms * kNsPerMs, deadline_ns_);
    }
    if (is_new) return send(std::nullopt);
    // A context that no server has is nothing unusual: a client may name a new one.
    search(rpc_.task.empty() ? 0 : patient_until_ns_, {});
  }

  // `not_found`: the response if no member has the subject; empty: that of any member.
  void search(std::uint64_t until_ns, std::string_view not_found) {
    auto on_end = [this, response = std::string(not_found)](std::optional<Id> member) {
      search_.reset();
      member || response.empty() ? send(member) : finish(response);
    };
    call_.reset();
    // The router may not know yet the member that the last search has found.
    const std::uint64_t from_ns = now_ns() + (has_searched_ ? kMissingMs * kNsPerMs : 0);
    has_searched_ = true;
    search_ = std::make_unique<TaskSearch>(exchange_, std::string_view(address_.to).substr(1), rpc_,
                                           from_ns, until_ns, std::move(on_end));
  }

  // ---- The reply.

  // Only an internal error is a failure. The other errors are answers about tasks.
  static std::optional<CallFailure> failure_for(std::string_view code) {
    if (code != std::to_string(kInternalErrorCode)) return std::nullopt;
    return CallFailure::kHandlerError;
  }

  void take(const Outcome& part) {
    if (!part) return go_on(part.error());
    from_ = to_string(part->from);
    if (std::exchange(awaits_head_, false)) return take_head(*part);
    const std::string_view data = part->data;
    if (const auto code = std::exchange(has_reply_, true) ? "" : error_code_in(data);
        !code.empty()) {
      call_->conclude(failure_for(code), rpc_error_text(code), 0);
      const bool may_be_elsewhere =
          code == kTaskNotFound && !rpc_.task.empty() && is_to_capability() && !has_searched_;
      return may_be_elsewhere ? search(0, data) : finish(data);
    }
    if (rpc_.form == ReplyForm::kOpen && !body_.empty() && !data.empty()) {
      begin_events();
      exchange_.event({}, std::exchange(body_, {}), {});
    }
    if (rpc_.form == ReplyForm::kStream || in_events_) return take_event(*part);
    if (part->is_last && body_.empty()) return finish(data);
    if (const auto refusal = exchange_.charge(body_.size() + data.size())) {
      Failure failure = *refusal;
      failure.delivered = SLUICE_DELIVERED;
      return exchange_.fail(failure);
    }
    body_ += data;
    if (part->is_last) finish(body_);
  }

  void take_head(const Part& part) {
    head_ = head_in(part.data);
    if (head_.status == 200 && !part.is_last) return;
    exchange_.fail({.reason = SLUICE_REFUSED,
                    .delivered = SLUICE_DELIVERED,
                    .detail = head_.status == 0 || head_.status == 200
                                  ? "the bridge was replaced by an older release; try again"
                                  : fmt::format("the A2A server answered {}", head_.status)});
    call_.reset();
  }

  void note_error(std::string_view response) {
    CallRecord* record = exchange_.record();
    if (record == nullptr) return;
    if (const std::string_view code = error_code_in(response); !code.empty())
      record->end_with_error(failure_for(code), code);
  }

  void take_event(const Part& part) {
    note_error(part.data);
    begin_events();
    if (!part.is_last || !part.data.empty()) exchange_.event({}, part.data, {});
    if (part.is_last) return exchange_.end();
    if (!exchange_.has_room()) call_->pause();
  }

  // Servers of A2A 1.0 refuse a stream with one body. Some clients of 0.3 read only an event.
  void finish(std::string_view response) {
    quiet_.stop();
    if (in_events_ || (rpc_.form == ReplyForm::kStream && ask_.type < kA2aVersion1)) {
      take_event({.data = response, .from = {}, .is_last = true});
    } else {
      note_error(response);
      exchange_.respond(200,
                        is_json_value(response) ? "application/json" : "application/octet-stream",
                        response, headers());
    }
    call_.reset();
  }

  void begin_events() {
    if (!std::exchange(in_events_, true)) exchange_.begin_events(headers());
  }

  std::vector<std::pair<std::string_view, std::string_view>> headers() const {
    std::vector<std::pair<std::string_view, std::string_view>> all(head_.headers.begin(),
                                                                   head_.headers.end());
    if (!from_.empty()) all.emplace_back("Sluice-From", from_);
    return all;
  }

  Exchange& exchange_;
  const Rpc rpc_;
  const CallAddress address_;
  Ask ask_;                   // as the client has made it
  std::optional<Id> member_;  // that is being asked
  std::uint64_t deadline_ns_ = kNever;
  std::uint64_t patient_until_ns_ = 0;  // for a bridge that restarts
  int moves_ = 0;
  bool has_searched_ = false;
  bool awaits_head_ = false;
  bool has_reply_ = false;
  bool in_events_ = false;
  Head head_;
  std::string from_;
  std::string body_;
  Timer quiet_;
  std::unique_ptr<TaskSearch> search_;
  std::unique_ptr<CallHandle> call_;
};

}  // namespace
}  // namespace a2a

std::unique_ptr<Handler> serve_if_a2a(Exchange& exchange) {
  const HttpRequest& request = exchange.request();
  auto rpc = a2a::read_rpc(request);
  if (!rpc || request.parameter("mode").value_or("request") != "request") return nullptr;
  auto address = address_of(request.path);
  if (!address) return nullptr;
  auto handler = std::make_unique<a2a::CallHandler>(exchange, *std::move(rpc), *std::move(address));
  handler->start();
  return handler;
}

}  // namespace sluice::gateway
