// Which route takes a request, and the route of plain calls.
#include <cmath>

#include "dataplane/gateway/http/exchange.hpp"
#include "dataplane/gateway/http/listings.hpp"
#include "dataplane/gateway/http/reply_body.hpp"
#include "dataplane/gateway/http/routes.hpp"
#include "sluice/agent/conversation.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"

namespace sluice::gateway {
namespace plain {
namespace {

constexpr std::string_view kJsonType = "application/json";

std::unexpected<Failure> invalid(std::string text) {
  return std::unexpected(refused(Refusal::kInvalid, std::move(text)));
}

std::expected<void, Failure> read_query(const HttpRequest& request, Ask& ask) {
  const auto mode = mode_of(request.parameter("mode").value_or("request"));
  if (!mode)
    return invalid("'mode' must be 'request', 'send' or 'post', or 'job' at /any/ and /agent/");
  if (!is_pubsub(ask.mode)) ask.mode = *mode;
  if (!read_seconds(request, "timeout", ask.timeout_ms))
    return invalid("timeout must be a number of seconds, such as 30 or 0.5");
  // Release 0.3.0 ignored these names, and senders of webhooks use them for their own purposes. A
  // value that does not apply is therefore ignored, here and in read_route_options().
  read_seconds(request, "wait", ask.wait_ms);
  read_seconds(request, "silence", ask.silence_ms);
  if (ask.mode == Mode::kPost) read_seconds(request, "lifetime", ask.lifetime_ms);
  if (const auto text = request.parameter("conversation"))
    ask.conversation = agent::conversation_key(*text);
  if (const auto text = request.parameter("type")) {
    const auto type = parse_number<decltype(ask.type)>(*text);
    if (!type) return invalid("'type' must be a number from 0 to 65534");
    ask.type = *type;
  }
  const std::string repeatable = request.parameter("repeatable").value_or("0");
  if (repeatable != "0" && repeatable != "1") return invalid("'repeatable' must be 0 or 1");
  ask.repeatable = repeatable == "1";
  read_route_options(request, ask);
  return {};
}

class PlainCall final : public Handler {
 public:
  explicit PlainCall(Exchange& exchange)
      : exchange_(exchange), quiet_(exchange.clock(), [this] { exchange_.begin_events({}); }) {}

  std::expected<void, Failure> start() {
    const HttpRequest& request = exchange_.request();
    const bool has_address = request.path != "/publish" && request.path != "/affected";
    const auto address = has_address ? address_of(request.path) : CallAddress{};
    if (!address) return std::unexpected(address.error());
    is_to_all_ = address->to.starts_with('*');
    const auto ask = ask_of(exchange_, *address);
    if (!ask) return std::unexpected(ask.error());
    mode_ = ask->mode;
    has_events_ = mode_ == Mode::kRequest && (is_to_all_ || request.accepts("text/event-stream"));
    if (has_events_) quiet_.after(kEventsAfterSilenceNs);
    auto call = exchange_.caller().ask(*ask, [this](const auto& part) { take(part); });
    if (!call) return std::unexpected(std::move(call.error()));
    call_ = std::move(*call);
    return {};
  }
  void on_room() override { call_->resume(); }

 private:
  void take(const std::expected<Part, Failure>& part) {
    if (!part && body_) body_->flush();
    if (!part) return exchange_.fail(part.error());
    if (is_pubsub(mode_)) return exchange_.respond(200, kJsonType, part->data, {});
    if (mode_ != Mode::kRequest)
      return exchange_.respond(mode_ == Mode::kSend ? 204 : 202, {}, {}, {});
    if (has_events_) {
      write_event(*part);
    } else {
      if (!body_) body_ = ReplyBody::create(exchange_, *part);
      body_->add(*part);
    }
    if (!part->is_last && !exchange_.has_room()) call_->pause();
  }
  void write_event(const Part& part) {
    const std::string from = to_string(part.from);
    const std::pair<std::string_view, std::string_view> header{"Sluice-From", from};
    exchange_.begin_events(Headers(&header, is_to_all_ ? 0 : 1));  // only the first call counts
    if (!part.is_last || !part.data.empty())
      exchange_.event({}, part.data, is_to_all_ ? std::string_view(from) : "");
    if (part.is_last) exchange_.end();
  }

  Exchange& exchange_;
  Timer quiet_;
  std::unique_ptr<ReplyBody> body_;
  std::unique_ptr<CallHandle> call_;
  Mode mode_ = Mode::kRequest;
  bool is_to_all_ = false;
  bool has_events_ = false;
};

std::unique_ptr<Handler> serve(Exchange& exchange) {
  const HttpRequest& request = exchange.request();
  if (request.method != "POST") {
    exchange.fail(refused(Refusal::kMethod, "use POST for a call, with the payload as the body"));
    return nullptr;
  }
  if (CallRecord* record = exchange.record()) record->read_payload(request.body);
  if (is_to_one_agent(request.path)) {
    if (request.parameter("mode") == "job") return serve_job(exchange);
    if (is_card_call(request)) return serve_card(exchange);
    if (auto handler = serve_if_a2a(exchange)) return handler;
  }
  auto handler = std::make_unique<PlainCall>(exchange);
  const auto ok = handler->start();
  if (ok) return handler;
  exchange.fail(ok.error());
  return nullptr;
}

}  // namespace
}  // namespace plain

std::expected<CallAddress, Failure> address_of(std::string_view path, std::string_view suffix) {
  if (path.ends_with(suffix)) path.remove_suffix(suffix.size());
  if (path.ends_with('/')) path.remove_suffix(1);
  if (path.starts_with('/')) path.remove_prefix(1);
  const std::string_view kind = cut(path, '/');
  std::string name = percent_decoded(path);
  if (name.empty())
    return plain::invalid("the path has no destination; use a path such as /any/CAPABILITY");
  if (kind == "all") return CallAddress{.to = '*' + name};
  if (kind == "agent") {
    if (!name.starts_with('@') && !name.starts_with('*')) return CallAddress{.to = std::move(name)};
    return plain::invalid("/agent/ needs the name or id of an agent");
  }
  if (kind != "any")
    return plain::invalid("the path of a call must begin with /any/, /all/ or /agent/");
  const std::size_t sign = name.rfind("/@");
  if (sign == std::string::npos) return CallAddress{.to = '@' + name};
  const auto member = parse_id(std::string_view(name).substr(sign + 2));
  if (!member) return plain::invalid("the '@' in the path must be followed by the id of a replica");
  return CallAddress{.to = '@' + name.substr(0, sign), .member = member};
}

bool read_seconds(const HttpRequest& request, std::string_view name, std::uint32_t& ms) {
  constexpr double kLongestS = UINT32_MAX / 1000;  // NOLINT(bugprone-integer-division)
  const auto text = request.parameter(name);
  if (!text) return true;
  const double seconds = parse_number<double>(*text).value_or(-1);
  if (!(seconds >= 0 && seconds <= kLongestS)) return false;
  ms = static_cast<std::uint32_t>(std::ceil(seconds * 1000));
  return true;
}

void read_route_options(const HttpRequest& request, Ask& ask) {
  ask.eager = request.parameter("eager") == "1";
  ask.reroute = request.parameter("reroute") == "1";
  ask.traces_route = request.parameter("trace") == "1";
  const auto priority = parse_number<std::uint8_t>(request.parameter("priority").value_or(""));
  if (priority && *priority <= SLUICE_HIGHEST_PRIORITY) ask.priority = *priority;
}

std::expected<Ask, Failure> ask_of(Exchange& exchange, const CallAddress& address) {
  const HttpRequest& request = exchange.request();
  Ask ask{
      .to = address.to,
      .payload = request.body,
      .member = address.member,
      .mode = selector_mode_of(std::string_view(request.path).substr(1)).value_or(Mode::kRequest),
      .type = a2a_version_of(request),
      .joined = address.to.starts_with('*'),
      .borrows = true,
      .context = exchange.context(),
      .is_reported =
          std::string_view(address.to).substr(address.to.empty() ? 0 : 1) != kBridgeReports,
      .call_context = exchange.call_context()};
  if (request.query.empty()) return ask;
  if (auto ok = plain::read_query(request, ask); !ok) return std::unexpected(std::move(ok.error()));
  return ask;
}

Route route_of(std::string_view path) noexcept {
  if (is_to_one_agent(path)) {
    // The second name is that of A2A 0.2.
    const bool is_card =
        path.ends_with("/.well-known/agent-card.json") || path.ends_with("/.well-known/agent.json");
    return is_card ? serve_card : plain::serve;
  }
  if (path.starts_with("/all/") || path == "/publish" || path == "/affected") return plain::serve;
  if (path == kJobListPath || path.starts_with(kJobsPath)) return serve_job;
  if (path == "/mcp" || path.starts_with("/mcp/")) return serve_mcp;
  return path == "/capabilities" || path == "/capabilities/" ? serve_capabilities : nullptr;
}

std::string_view method_for(std::string_view path) noexcept {
  const Route route = route_of(path);
  if (route == serve_job) {
    path = without_last_slash(path);
    return path.ends_with("/cancel") || path.ends_with("/retry") ? "POST" : "GET";
  }
  return route == plain::serve || route == serve_mcp ? "POST" : "GET";
}

}  // namespace sluice::gateway
