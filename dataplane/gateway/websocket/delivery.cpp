#include "dataplane/gateway/websocket/delivery.hpp"

#include <string>

#include "dataplane/gateway/agents/agent.hpp"
#include "dataplane/gateway/websocket/frame_format.hpp"

namespace sluice::gateway {

Delivery delivery_of(const agentlib::Message& message) noexcept {
  Delivery delivery;
  delivery.request = message.id;
  delivery.place = message.place;
  delivery.size = message.size;
  delivery.sent_to = message.sent_to;
  delivery.context = message.trace;
  delivery.priority = static_cast<std::uint8_t>(message.priority);
  delivery.wants_reply = (message.flags & SLUICE_ANSWER_WANTED) != 0;
  return delivery;
}

JsonWriter call_fields(ClientAgent& agent, std::uint64_t now, const agentlib::Message& message,
                       ClientFeatures client) {
  const bool wants_reply = (message.flags & SLUICE_ANSWER_WANTED) != 0;
  const bool is_post = (message.flags & SLUICE_UNCONFIRMED) != 0;
  auto json = JsonWriter::object();
  write_sender(json, message.sender(), message.caller.get());
  if (const auto name = agent.session().capability_of(message.sent_to); name && !name->empty())
    json.member("capability", *name);
  json.member("mode", wants_reply ? "request" : is_post ? "post" : "send");
  if (message.deadline_ns > now)
    json.member("timeout_ms", (message.deadline_ns - now - 1) / kNsPerMs + 1);
  if (message.type != 0) json.member("type", message.type);
  if (message.priority != SLUICE_NORMAL_PRIORITY) json.member("priority", message.priority);
  if (client.supports_revision && agent.engine().may_turn_back(message.id))
    json.member("movable", true);
  if (message.trace)
    json.member("traceparent", std::string(traceparent_chars(*message.trace).data()));
  if (message.trace && !message.trace->state.text().empty())
    json.member("tracestate", message.trace->state.text());
  if (const Baggage& metadata = agentlib::metadata_of(message); !metadata.empty())
    json.member("metadata", metadata.text());
  if (const agentlib::User* user = agentlib::user_of(message)) {
    json.key("user").begin_object().member("name", user->name).member("service", user->service);
    json.member("delegated", user->delegated != 0).end_object();
  }
  if (const JobOption* job = message.job.get()) {
    json.key("job").begin_object().member("id", to_string(job->id));
    // The numbers of JavaScript cannot hold the token.
    json.member("attempt", job->attempt.get()).member("token", std::to_string(job->token.get()));
    json.end_object();
  }
  if (client.keeps_backlog && message.broadcast != 0)
    json.member("broadcast", std::to_string(message.broadcast));
  return json;
}

void finish_one_way(ClientAgent& agent, std::uint64_t now, const Delivery& delivery,
                    bool has_failed, std::uint16_t code) {
  agentlib::Message message{};
  message.place = delivery.place;
  message.size = delivery.size;
  message.sent_to = delivery.sent_to;
  message.trace = delivery.context;
  agent.engine().set_time(now);
  agent.engine().done(message, has_failed, code);
  agent.touch();
}

}  // namespace sluice::gateway
