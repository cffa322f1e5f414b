// Reads what the gateway needs to forward a JSON-RPC request of A2A 0.3 or 1.0: the form of its
// reply, and the task or context that ties it to one server. Any thread may use this file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/common/request.hpp"

namespace sluice::gateway::a2a {

enum class ReplyForm : std::uint8_t {
  kBody,    // The reply is one JSON document.
  kStream,  // The reply is a stream of server-sent events.
  // The method is unknown and the client accepts both forms. A second part makes the reply a
  // stream.
  kOpen,
};

struct Rpc {
  ReplyForm form = ReplyForm::kBody;
  // These ids are empty if the request does not name a task or a context.
  std::string task;
  std::string context;
  Json tenant;  // This is A2A's `params.tenant`, and points into the request's body.
};

// Returns nullopt for a request of another protocol, usually without parsing it.
std::optional<Rpc> read_rpc(const HttpRequest& request);
// Returns the text of `error.code` in a JSON-RPC response, or "" if there is none.
std::string_view error_code_in(std::string_view response);

}  // namespace sluice::gateway::a2a
