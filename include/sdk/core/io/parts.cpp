// Messages in parts, for programs that wait and for those with an event loop.
#include <utility>

#include "sdk/core/engine/common/compression.hpp"
#include "sdk/core/io/core.hpp"

namespace sluice::agentlib {

ReplyOutcome Core::write(std::uint64_t call, Bytes bytes, std::uint32_t flags) {
  bool compresses = may_compress(bytes);
  if (compresses) {
    const std::lock_guard guard(mutex_);
    compresses = engine_.may_compress_chunks(call);
  }
  auto compressed = compresses ? compress(bytes) : std::nullopt;
  Payload part = compressed ? std::move(*compressed) : Payload::copy(bytes);

  Lock lock(mutex_);
  ReplyOutcome outcome = engine_.write(call, part, flags, monotonic_ns());
  if (outcome == ReplyOutcome::kFull && (flags & SLUICE_DONT_WAIT) == 0) {
    Waiter me;
    me.fills = call;
    ++writers_;
    wait(lock, kNever, me, [&] {
      outcome = engine_.write(call, part, flags, monotonic_ns());
      return outcome != ReplyOutcome::kFull;
    });
    --writers_;
  }
  go_on(monotonic_ns());
  return outcome;
}

ReadOutcome Core::read(std::uint64_t request, std::uint64_t deadline_ns, MessagePtr& part) {
  Lock lock(mutex_);
  ReadOutcome outcome = ReadOutcome::kNone;
  const auto is_done = [&] {
    outcome = engine_.read(request, part, false);
    return outcome != ReadOutcome::kNone;
  };
  if (!is_done() && deadline_ns != 0) {
    Waiter me;
    me.reads = request;
    ++writers_;
    wait(lock, deadline_ns, me, is_done);
    --writers_;
  }
  if (outcome == ReadOutcome::kNone) outcome = engine_.read(request, part, true);
  go_on(monotonic_ns());
  return outcome;
}

bool Core::join(MessagePtr& first) {
  const std::lock_guard guard(mutex_);
  const bool joined = engine_.join(first);
  go_on(monotonic_ns());
  return joined;
}

void Core::accept_parts() {
  const std::lock_guard guard(mutex_);
  engine_.options().hands_out_parts = true;
}

}  // namespace sluice::agentlib
