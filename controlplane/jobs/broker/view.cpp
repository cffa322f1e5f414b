#include "controlplane/jobs/broker/view.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include "config/jobs.hpp"
#include "sdk/core/engine/server/access.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::jobs {
namespace {

agentlib::MessagePtr operator_request(std::uint16_t tenant, std::string_view request) {
  agentlib::MessagePtr message = agentlib::Message::create(request.size());
  request.copy(reinterpret_cast<char*>(message->bytes()), request.size());
  const agent::PassClaims claims{.tenant = tenant,
                                 .service = std::string(kOperatorService),
                                 .offer = {std::string(config::kInternalPassMark)}};
  message->caller = std::make_shared<agentlib::PeerIdentity>(
      claims.service + "/view", "", std::make_shared<agent::PassClaims>(claims), false, 0);
  return message;
}

std::string viewable(std::string_view reply, VisibleTexts visible) {
  constexpr std::size_t kMaxTextBytes = 300;
  std::string lines;
  while (!reply.empty()) {
    LineWriter line;
    const Fields fields = take_line(reply).value_or(Fields());
    const auto reason = fields.find("reason");
    const bool is_from_handler =
        reason != fields.end() && reason->second == std::to_string(SLUICE_REFUSED);
    for (const auto& [name, value] : fields) {
      if (name == "error" && is_from_handler && !visible.errors) {
        line.add(name, "(hidden without metrics.error-texts)");
      } else if (name == "key" && !visible.keys) {
        line.add(name, "(hidden by api.secrets-need-root)");
      } else {
        line.add(name, name == "paused" ? value : agentlib::shortened(value, kMaxTextBytes));
      }
    }
    lines += line.finish();
  }
  return lines;
}

}  // namespace

void view_jobs(Broker& broker, std::uint16_t tenant, std::string_view request, VisibleTexts visible,
               OnReply on_reply) {
  const auto parsed = parse_request(request);
  if (!parsed) return on_reply(std::unexpected(parsed.error()));
  std::string line(request.substr(0, request.find('\n')));
  if (parsed->operation == JobRequest::kList) {
    Fields fields = take_line(request).value_or(Fields());
    fields["limit"] = std::to_string(std::min<std::int64_t>(parsed->limit, 20));
    LineWriter limited;
    for (const auto& [name, value] : fields)
      limited.add(name, value);
    line = limited.finish();
  } else if (parsed->operation != JobRequest::kStatus) {
    return on_reply(
        std::unexpected(Rejection{Code::kInvalid, "only 'status' and 'list' are read-only"}));
  }
  broker.handle(operator_request(tenant, line),
                [visible, on_reply = std::move(on_reply)](const Reply& reply) {
                  on_reply(reply ? Reply(viewable(*reply, visible)) : reply);
                });
}

}  // namespace sluice::jobs
