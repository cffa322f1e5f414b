#include "dataplane/gateway/websocket/frame_channel.hpp"

#include <string>
#include <utility>

namespace sluice::gateway {

bool FrameChannel::check_call_id(std::uint32_t call) {
  if (call % 2 == 1 && call > std::exchange(last_client_call_, call)) return true;
  close_for_violation("a client's call ids must be odd and increasing");
  return false;
}

void FrameChannel::send(Kind kind, std::uint32_t call, std::string_view json, bool is_last,
                        std::string_view payload) {
  if (is_closed()) return;
  if (starts_.count != 0) flush_starts();
  sent_ns_ = pool_.clock().now_ns();
  sink_.send(frame_head(kind, is_last, call, json), payload);
}

void FrameChannel::refuse(std::uint32_t call, const Failure& failure) {
  pool_.counters().count(failure);
  send(Kind::kFail, call, to_json(failure));
}

void FrameChannel::queue_start(std::uint64_t copy, std::uint32_t call) {
  if (copy != starts_.copy + starts_.count) flush_starts();
  if (starts_.count++ == 0) starts_ = {.copy = copy, .call = call, .count = 1};
}

void FrameChannel::flush_starts() {
  const Starts starts = std::exchange(starts_, {});
  if (starts.count == 0) return;
  send(Kind::kCall, starts.call,
       JsonWriter::object().member("start", starts.copy).member("count", starts.count).take());
}

void FrameChannel::close(const Failure& failure, CloseCode code) {
  if (is_closed()) return;
  refuse(is_open() ? 0 : last_client_call_, failure);
  close_quietly(code);
}

void FrameChannel::close_for_violation(std::string_view what) {
  close(refused(Refusal::kBadFrame, std::string(what)), CloseCode::kProtocol);
}

void FrameChannel::close_quietly(CloseCode code) {
  mark_closed();
  sink_.close(code);
}

}  // namespace sluice::gateway
