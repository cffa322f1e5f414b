// The agent cards of A2A 0.3 and 1.0. An empty message asks an agent for its card. The client gets
// it with the address of the member that has answered, because a task lives at one member.
#include <algorithm>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/http/listings.hpp"
#include "dataplane/gateway/http/routes.hpp"

namespace sluice::gateway {
namespace {

constexpr std::size_t kMostCardBytes = 1 << 20;
constexpr std::size_t kMostInterfaces = 16;
constexpr std::size_t kMostCardCallBytes = 4096;
constexpr std::uint32_t kCardPatienceMs = 10'000;

std::string interfaces_at(Json interfaces, const std::string& address) {
  std::vector<std::string> kept;
  for (const Json one : interfaces.elements().value_or(std::vector<Json>())) {
    const auto entry = one.object();
    if (!entry || kept.size() == kMostInterfaces) continue;
    if ((*entry)["protocolBinding"].text().value_or("JSONRPC") == "JSONRPC")
      kept.push_back(
          JsonWriter::object().member("url", address).fields(AllBut{*entry, {"url"}}).take());
  }
  return json_array(kept);
}

// Only JSON-RPC passes, so other transports are left out; so are signatures, which would be wrong,
// and the server's own schemes, for which no header reaches it.
std::string card_at(const JsonObject& card, const std::string& address) {
  const bool is_new = static_cast<bool>(card["supportedInterfaces"]);
  const bool is_old = card["url"] || !is_new;  // a card may be for both versions
  auto changed = JsonWriter::object();
  auto scheme = JsonWriter::object();
  changed.fields(
      AllBut{card,
             {"signatures", "supportedInterfaces", "url", "preferredTransport",
              "additionalInterfaces", "securitySchemes", "security", "securityRequirements"}});
  if (is_new) {
    changed.raw("supportedInterfaces", interfaces_at(card["supportedInterfaces"], address))
        .raw("securityRequirements", R"([{"schemes":{"sluice":{"list":[]}}}])");
    scheme.raw("httpAuthSecurityScheme", R"({"scheme":"Bearer"})");
  }
  if (is_old) {
    changed.member("url", address)
        .member("preferredTransport", "JSONRPC")
        .raw("security", R"([{"sluice":[]}])");
    scheme.member("type", "http").member("scheme", "bearer");
  }
  return changed.raw("securitySchemes", JsonWriter::object().raw("sluice", scheme.take()).take())
      .take();
}

class CardHandler final : public Handler {
 public:
  CardHandler(Exchange& exchange, const CallAddress& address)
      : exchange_(exchange), to_(address.to), is_call_(exchange.request().method == "POST") {
    ask(address.member, 0);
  }

 private:
  // The member of an earlier card may have gone, and its successor may be starting.
  void ask(std::optional<Id> member, std::uint32_t wait_ms) {
    const HttpRequest& request = exchange_.request();
    auto call = exchange_.caller().ask(
        {.to = to_,
         .payload = is_call_ ? std::string_view(request.body) : std::string_view(),
         .member = member,
         .timeout_ms = kCardPatienceMs,
         // With the policy hash, clients that share a pass still spread over the members.
         .conversation = is_call_ ? std::nullopt : std::optional(exchange_.clock().now_ns()),
         .type = a2a_version_of(request),
         .repeatable = true,
         .joined = true,
         .wait_ms = wait_ms,
         .context = exchange_.context(),
         .is_reported = is_call_,
         .may_move = true,
         .call_context = exchange_.call_context()},
        [this, member](const std::expected<Part, Failure>& part) {
          if (part) return take(*part);
          if (member && part.error().reason != SLUICE_REFUSED)
            return ask(std::nullopt, kCardPatienceMs);
          exchange_.fail(part.error());
        });
    if (!call) return exchange_.fail(call.error());
    call_ = *std::move(call);
  }

  void take(const Part& part) {
    if (part.data.size() > kMostCardBytes) return leave_out("its agent card has more than 1 MiB");
    const auto reply = JsonObject::parse(part.data);
    if (!reply || reply->members().empty()) return leave_out("its reply is not an agent card");
    const std::string address = std::string(exchange_.url()) +
                                (to_.starts_with('@') ? "/any/" + percent_encoded(to_.substr(1)) +
                                                            "/@" + to_string(part.from)
                                                      : "/agent/" + percent_encoded(to_)) +
                                "/";
    if (!is_call_) return respond(card_at(*reply, address));
    if (!(*reply)["result"]) return respond(part.data);  // the server's error
    const auto card = (*reply)["result"].object();
    if (!card) return leave_out("its reply is not an agent card");
    respond(JsonWriter::object()
                .fields(AllBut{*reply, {"result"}})
                .raw("result", card_at(*card, address))
                .take());
  }

  void respond(std::string_view json) {
    // A cache would send all of its clients to one member.
    constexpr std::pair<std::string_view, std::string_view> kHeaders[] = {
        {"Cache-Control", "no-store"}};
    exchange_.respond(200, "application/json", json, kHeaders);
  }

  void leave_out(std::string_view why) {
    const Failure failure{.reason = SLUICE_REFUSED,
                          .delivered = SLUICE_DELIVERED,
                          .detail = std::string("the agent has answered, but ").append(why)};
    Listings::of(exchange_)->log_left_out(to_, failure);
    exchange_.fail(failure);
  }

  Exchange& exchange_;
  std::string to_;
  bool is_call_;  // for the extended card
  std::unique_ptr<CallHandle> call_;
};

}  // namespace

bool is_card_call(const HttpRequest& request) {
  const std::string_view body = request.body;
  if (request.method != "POST" || body.size() > kMostCardCallBytes || !body.contains("Extended") ||
      request.path.starts_with("/all/")) {
    return false;
  }
  const auto method = JsonObject::parse(body).value_or(JsonObject())["method"].text();
  return method == "GetExtendedAgentCard" || method == "agent/getAuthenticatedExtendedCard";
}

std::unique_ptr<Handler> serve_card(Exchange& exchange) {
  const HttpRequest& request = exchange.request();
  const std::size_t card = request.path.rfind("/.well-known/");
  const bool has_card = card != std::string::npos;
  auto address = address_of(request.path, has_card ? request.path.substr(card) : "");
  const bool looks = request.method == "GET" || request.method == "HEAD";
  if (address && (has_card ? !looks : !is_card_call(request)))
    address = std::unexpected(refused(Refusal::kMethod, "use GET for an agent's card"));
  if (address && address->to.starts_with('*'))
    address = std::unexpected(
        refused(Refusal::kNotFound, "agent cards are served under /any/ and /agent/"));
  if (address) return std::make_unique<CardHandler>(exchange, *address);
  exchange.fail(address.error());
  return nullptr;
}

}  // namespace sluice::gateway
