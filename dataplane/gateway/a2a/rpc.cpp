#include "dataplane/gateway/a2a/rpc.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include "dataplane/gateway/http/routes.hpp"

namespace sluice::gateway {
namespace a2a {
namespace {

// Where the parameters name a task or a context.
enum class Subject : std::uint8_t { kMessage, kId, kFields };

struct Method {
  std::string_view name;
  Subject subject;
  ReplyForm form = ReplyForm::kBody;
};

constexpr std::array kMethods{
    Method{"SendMessage", Subject::kMessage},
    Method{"SendStreamingMessage", Subject::kMessage, ReplyForm::kStream},
    Method{"GetTask", Subject::kId},
    Method{"CancelTask", Subject::kId},
    Method{"SubscribeToTask", Subject::kId, ReplyForm::kStream},
    Method{"ListTasks", Subject::kFields},
    Method{"CreateTaskPushNotificationConfig", Subject::kFields},
    Method{"GetTaskPushNotificationConfig", Subject::kFields},
    Method{"ListTaskPushNotificationConfigs", Subject::kFields},
    Method{"DeleteTaskPushNotificationConfig", Subject::kFields},
    Method{"message/send", Subject::kMessage},
    Method{"message/stream", Subject::kMessage, ReplyForm::kStream},
    Method{"tasks/get", Subject::kId},
    Method{"tasks/cancel", Subject::kId},
    Method{"tasks/resubscribe", Subject::kId, ReplyForm::kStream},
    Method{"tasks/list", Subject::kFields},
    Method{"tasks/pushNotificationConfig/set", Subject::kFields},
    Method{"tasks/pushNotificationConfig/get", Subject::kId},
    Method{"tasks/pushNotificationConfig/list", Subject::kId},
    Method{"tasks/pushNotificationConfig/delete", Subject::kId},
};

bool may_name_a_method(const HttpRequest& request) {
  constexpr std::array<std::string_view, 4> kWords{"Message\"", "\"message", "Task", "\"tasks"};
  return std::ranges::any_of(kWords, [&](auto word) { return request.body_edges_contain(word); });
}

// ProtoJSON allows both spellings.
std::string text_in(const JsonObject& holder, std::string_view name, std::string_view other) {
  return (holder[name] ? holder[name] : holder[other]).text().value_or("");
}

}  // namespace

std::optional<Rpc> read_rpc(const HttpRequest& request) {
  if (!request.may_be_json_rpc()) return std::nullopt;
  const bool has_version = a2a_version_of(request) != 0;
  if (!has_version && !may_name_a_method(request)) return std::nullopt;
  const JsonObject call = JsonObject::parse(request.body).value_or(JsonObject());
  if (!call["jsonrpc"]) return std::nullopt;
  Rpc rpc;
  const std::string name = call["method"].text().value_or("");
  const auto* method = std::ranges::find(kMethods, name, &Method::name);
  if (method == kMethods.end()) {
    if (!has_version) return std::nullopt;
    if (request.accepts("text/event-stream"))
      rpc.form = request.accepts("application/json") ? ReplyForm::kOpen : ReplyForm::kStream;
    return rpc;
  }
  rpc.form = method->form;
  JsonObject params = members_of(call["params"]);
  rpc.tenant = params["tenant"];
  if (method->subject == Subject::kMessage) params = members_of(params["message"]);
  if (method->subject == Subject::kId) {
    rpc.task = params["id"].text().value_or("");
  } else {
    rpc.task = text_in(params, "taskId", "task_id");
    rpc.context = text_in(params, "contextId", "context_id");
  }
  return rpc;
}

std::string_view error_code_in(std::string_view response) {
  constexpr std::size_t kMostErrorBytes = 64 << 10;
  if (response.size() > kMostErrorBytes || !response.contains("\"error\"")) return {};
  const JsonObject members = JsonObject::parse(response).value_or(JsonObject());
  return members_of(members["error"])["code"].raw();
}

}  // namespace a2a

std::uint16_t a2a_version_of(const HttpRequest& request) {
  const std::string named(request.header("a2a-version").value_or(""));
  const std::string text = named.empty() ? request.parameter("A2A-Version").value_or("") : named;
  const char* const end = text.data() + text.size();
  std::uint8_t major = 0;
  std::uint8_t minor = 0;
  const auto [dot, error] = std::from_chars(text.data(), end, major);
  if (error != std::errc() || dot == end || *dot != '.') return 0;
  if (std::from_chars(dot + 1, end, minor).ec != std::errc() || major > 99) return 0;
  return static_cast<std::uint16_t>(major << 8 | minor);
}

}  // namespace sluice::gateway
