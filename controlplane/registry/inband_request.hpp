// A request of an agent while InBand works on it.
// Only for the files of that class; control thread.
#pragma once

#include <optional>
#include <string_view>

#include "agent.pb.h"
#include "controlplane/registry/inband.hpp"
#include "controlplane/registry/resolver.hpp"

namespace sluice::controlplane {

struct InBand::Request {
  Envelope envelope;
  Endpoint from;
  // These two are valid only during handle(), not in a copy that waits for an answer.
  SignedParts parts;
  Proof proof;
  Time now;
  IpAddress to;  // the router's address
  std::optional<OtherRouters::Answer> answer;
  std::uint32_t marks = 0;  // of the dataplane

  bool read_body(google::protobuf::MessageLite& message) const {
    std::string_view body = parts.body;
    if (type() == MessageType::kRegister && body.size() > 1 && body[0] == agent::kLongListPrefix)
      body.remove_prefix(1);
    return message.ParseFromArray(body.data(), static_cast<int>(body.size()));
  }
  MessageType type() const { return static_cast<MessageType>(envelope.type); }
  MessageType reply_type() const {
    return type() == MessageType::kResolve ? MessageType::kResolveReply
                                           : MessageType::kRegisterReply;
  }
  Requester who() const {
    return {.id = envelope.source,
            .tenant = envelope.tenant.get(),
            .endpoint = from,
            .timestamp_ns = envelope.timestamp_ns.get()};
  }
};

// A request to resolve a name, while other routers are asked.
struct InBand::Search {
  Request request;
  Resolver resolver;
};

// A request for the names of capabilities, while other routers are asked.
struct InBand::NameSearch {
  Request request;
  SoughtNames sought;
  FoundNames found;  // at this router
};

// A request whose reply depends on selectors: a change of the agent's selectors, or a search for
// the agents that a record concerns.
struct InBand::SelectorRequest {
  Request request;
  std::optional<agent::SelectorChange> change;
  agent::RecordQuery record;
};

}  // namespace sluice::controlplane
