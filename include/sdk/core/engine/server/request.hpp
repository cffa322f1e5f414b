// An incoming request, from its arrival until its last reply is handed to the transport. A streamed
// one-way message is also a request. Only the server part uses it; one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sdk/core/engine/common/chunks.hpp"
#include "sdk/core/engine/common/timers.hpp"

namespace sluice::agentlib {

class Peer;

// The chunks of a streamed request that the program has not read.
struct Input : PartsIn {
  std::uint64_t bytes = 0;   // the size of the chunks that wait to be joined
  bool is_joined = false;    // The program gets the stream as one message.
  bool wants_parts = false;  // The program waits for SLUICE_EVENT_READABLE.
  bool is_read = false;      // The program has begun to read.
  bool is_awaited = false;   // The program has asked for a chunk that has not arrived.
  std::string user;          // The pass of each chunk must cover this delegated user, if any.
};

struct Request : InBlock {
  std::uint64_t id = 0;  // names the request to the program
  Peer* peer = nullptr;  // It is null if the request was cancelled before the program fetched it.
  std::uint64_t transfer = 0;  // the caller's number for it, which replies and cancellations repeat
  std::uint64_t key = 0;       // the routing key, which the reply repeats
  // The caller's deadline, which nested calls inherit. It is lifted if the caller is still heard
  // afterwards without cancelling.
  std::uint64_t deadline_ns = kNever;
  std::uint64_t check_ns = kNever;  // when to check whether the caller still waits
  std::uint8_t probes = 0;          // how often the caller was probed since the deadline
  // The reply has the request's priority. Nested calls inherit it and the trace by default.
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  std::optional<TraceContext> trace;
  std::vector<std::uint64_t> children;  // the ids of the calls that its handler has made
  std::uint32_t next_part = 0;          // the number of the reply's next chunk
  // The number and size of the reply's unacknowledged chunks.
  std::uint32_t parts_on_way = 0;
  std::uint64_t bytes_on_way = 0;
  bool wants_room = false;  // The program waits for SLUICE_EVENT_ROOM.
  // The size, address and handler slot of the message, once the program has fetched it.
  std::uint64_t handled_bytes = 0;
  std::uint64_t sent_to = 0;
  std::uint32_t place = 0;
  std::uint64_t tool_server = 0;  // the address of a routed tool call's MCP server, or 0
  // It may be returned unstarted, because its sender can try again elsewhere.
  bool is_movable = false;
  bool is_fetched = false;       // The program has received it.
  bool is_of_run = false;        // Its sender would like to send the next request without an offer.
  bool is_sealed = false;        // It arrived encrypted.
  bool wants_reply = true;       // If false, its sender only learns that all chunks were read.
  std::unique_ptr<Input> input;  // It is null unless the request is a stream.
};

}  // namespace sluice::agentlib
