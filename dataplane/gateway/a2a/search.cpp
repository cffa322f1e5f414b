#include "dataplane/gateway/a2a/search.hpp"

#include <algorithm>
#include <utility>

#include "dataplane/gateway/http/routes.hpp"

namespace sluice::gateway::a2a {
namespace {

constexpr std::size_t kOpenRounds = 6;

std::string question_about(const Rpc& rpc, std::uint16_t version) {
  auto params = JsonWriter::object();
  params.raw("tenant", rpc.tenant.raw()).member("historyLength", 0);
  const char* method = version >= kA2aVersion1 ? "GetTask" : "tasks/get";
  if (rpc.task.empty()) {
    method = "ListTasks";
    params.member("contextId", rpc.context).member("pageSize", 1);
  } else {
    params.member("id", rpc.task);
  }
  return JsonWriter::object()
      .member("jsonrpc", "2.0")
      .member("id", 1)
      .member("method", method)
      .raw("params", params.take())
      .take();
}

}  // namespace

TaskSearch::TaskSearch(Exchange& exchange, std::string_view capability, const Rpc& rpc,
                       std::uint64_t from_ns, std::uint64_t until_ns,
                       std::function<void(std::optional<Id>)> on_end)
    : exchange_(exchange),
      rpc_(rpc),
      to_(std::string("*").append(capability)),
      // A2A 0.3 has no call that asks for a context, but many servers know both versions.
      version_(std::max<std::uint16_t>(a2a_version_of(exchange.request()),
                                       rpc.task.empty() ? kA2aVersion1 : 0)),
      query_(question_about(rpc, version_)),
      until_ns_(std::max(until_ns, from_ns + kRoundNs)),
      on_end_(std::move(on_end)),
      timer_(exchange.clock(), [this] { run_round(); }) {
  timer_.at(from_ns);
}

// A message to all members can be lost, and a bridge may be starting, so it is repeated.
void TaskSearch::run_round() {
  const std::uint64_t now_ns = exchange_.clock().now_ns();
  if (found_ || now_ns >= until_ns_) return std::exchange(on_end_, nullptr)(found_);
  timer_.at(std::min(now_ns + kRoundNs, until_ns_));
  if (rounds_.size() == kOpenRounds) rounds_.pop_front();
  auto round = exchange_.caller().ask({.to = to_,
                                       .payload = query_,
                                       .type = version_,
                                       .joined = true,
                                       .is_reported = false,
                                       .call_context = exchange_.call_context()},
                                      [this](const std::expected<Part, Failure>& part) {
                                        if (found_ || !part || !has_subject(part->data)) return;
                                        found_ = part->from;
                                        timer_.after(0);
                                      });
  if (round) rounds_.push_back(*std::move(round));
}

bool TaskSearch::has_subject(std::string_view response) const {
  const JsonObject members = JsonObject::parse(response).value_or(JsonObject());
  const JsonObject result = members_of(members["result"]);
  if (!rpc_.task.empty()) return result["id"].text() == rpc_.task;
  return std::ranges::any_of(elements_of(result["tasks"]), [&](const Json& task) {
    return members_of(task)["contextId"].text() == rpc_.context;
  });
}

}  // namespace sluice::gateway::a2a
