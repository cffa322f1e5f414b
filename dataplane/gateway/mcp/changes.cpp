// Tells a client at /mcp when its lists have changed. Servers and routers announce nothing to the
// gateway, so it looks at the lists that all clients of the pass share.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "dataplane/gateway/mcp/handler.hpp"

namespace sluice::gateway::mcp {
namespace {

constexpr std::uint64_t kLookEveryNs = 3 * kNsPerSecond;  // sees each list of capabilities
constexpr std::array<std::string_view, 3> kChanging = {"tools", "prompts", "resources"};

class ChangesHandler final : public RequestHandler {
 public:
  using RequestHandler::RequestHandler;

  // Such a stream is no work that a gateway should wait for.
  void on_drain() override { finish(); }

 private:
  void work() override {
    if (!std::exchange(has_begun_, true) && !acknowledge()) return;
    if (!is_looking_) {
      if (!names_) names_ = Listings::of(exchange_)->capabilities("mcp/*", "");
      if (waits_for(*names_)) return;
      if (!names_->failure) count_members();
      is_looking_ = true;
    }
    if (!gather({ListKind::kTools}, ServerLists::Need::kToWatch)) return;
    if (!failure_to_gather() && exchange_.has_room()) tell_changes();
    reset_gathered();
    is_looking_ = false;
    work_after(kLookEveryNs);
  }

  // Returns false if the response has ended.
  bool acknowledge() {
    if (!begin_events()) {
      fail(refused(Refusal::kInvalid, "a subscription needs 'Accept: text/event-stream'"));
      return false;
    }
    const JsonObject wanted = members_of(message_.params["notifications"]);
    auto honoured = JsonWriter::object();
    for (const std::string_view list : kChanging) {
      const std::string name = fmt::format("{}ListChanged", list);
      if (!message_.is_legacy && !wanted[name].is_true()) continue;
      honoured.member(name, true);
      wanted_.push_back(list);
    }
    if (!message_.is_legacy) notify("subscriptions/acknowledged", honoured.take());
    if (wanted_.empty()) finish();
    return !has_ended();
  }

  // A server that has come back, or has a new replica, may have other tools.
  void count_members() {
    std::map<std::string, std::uint64_t> members;
    const auto lists = ServerLists::of(exchange_);
    for (const auto& [name, count] : names_->list.names)
      members.emplace(name.substr(name.find('/') + 1), count);
    const auto mark_differences = [&](const auto& these, const auto& those) {
      for (const auto& [server, count] : these) {
        const auto other = those.find(server);
        if (other == those.end() || other->second != count) lists->mark_stale(server);
      }
    };
    if (members_) {
      mark_differences(members, *members_);
      mark_differences(*members_, members);
    }
    members_ = std::move(members);
  }

  void tell_changes() {
    const auto lists = ServerLists::of(exchange_);
    std::size_t digest = 0;
    for (const Gathered& one : gathered_) {
      if (!one.awaited->list) continue;
      digest +=
          std::hash<std::string>()(fmt::format("{} {}", one.server, lists->changes_of(one.server)));
    }
    if (std::exchange(digest_, digest).value_or(digest) == digest) return;
    for (const std::string_view list : wanted_)
      notify(fmt::format("{}/list_changed", list), {});
  }

  void notify(std::string_view what, std::string_view honoured) {
    auto params = JsonWriter::object();
    params.raw("notifications", honoured).raw("_meta", subscription_meta(message_));
    exchange_.event("message",
                    JsonWriter::object()
                        .member("jsonrpc", "2.0")
                        .member("method", fmt::format("notifications/{}", what))
                        .raw("params", params.take())
                        .take(),
                    {});
  }

  void finish() {
    if (has_ended()) return;
    if (!message_.is_legacy) return answer(end_of_subscription(message_));
    end();
    exchange_.end();
  }

  std::vector<std::string_view> wanted_;  // that the client wants to hear of
  std::optional<std::map<std::string, std::uint64_t>> members_;
  std::optional<std::size_t> digest_;
  bool has_begun_ = false;
  bool is_looking_ = false;
};

}  // namespace

std::unique_ptr<RequestHandler> changes_handler(Exchange& exchange, ServerSelection selection,
                                                ClientMessage message) {
  return std::make_unique<ChangesHandler>(exchange, std::move(selection), std::move(message));
}

}  // namespace sluice::gateway::mcp
