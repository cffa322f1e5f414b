// What the gateway must know of a JSON-RPC request of A2A 0.3 or 1.0 to pass it on: the form of its
// reply, and the task or context that ties it to one server. Plain values; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "dataplane/gateway/common/json.hpp"
#include "dataplane/gateway/common/request.hpp"

namespace sluice::gateway::a2a {

enum class ReplyForm : std::uint8_t {
  kBody,
  kStream,
  kOpen,  // the method is an extension's, and the client takes both: a second part makes a stream
};

struct Rpc {
  ReplyForm form = ReplyForm::kBody;
  std::string task;  // these may be empty
  std::string context;
  Json tenant;  // in the request's body
};

// Returns nothing for a request of another protocol, and mostly without parsing it.
std::optional<Rpc> read_rpc(const HttpRequest& request);
// The code of a response that is an error, as it is written; otherwise empty.
std::string_view error_code_in(std::string_view response);

}  // namespace sluice::gateway::a2a
