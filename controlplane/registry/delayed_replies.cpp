#include "controlplane/registry/delayed_replies.hpp"

#include <spdlog/spdlog.h>

#include <utility>

#include "config/process/log.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

namespace {

// How long a reply waits for the kernel to find the path to the agent; agents repeat the request
// after 200 ms.
constexpr std::uint64_t kLongestWaitNs = 150 * kNsPerMs;

}  // namespace

std::uint32_t DelayedReplies::keep(const link::SlotHeader& request, Reply reply) {
  const std::uint32_t number = waiting_.allocate();
  waiting_[number].to = request;
  waiting_[number].reply = std::move(reply);
  return number;
}

void DelayedReplies::send(const link::SlotHeader& request, Reply reply) {
  send_when_applied(keep(request, std::move(reply)));
}

void DelayedReplies::send_when_durable(const link::SlotHeader& request, Reply granted,
                                       const PendingRequest& pending) {
  const std::uint32_t number = keep(request, std::move(granted));
  waiting_[number].pending = pending;
  waiting_[number].changed_tenant = pending.envelope.tenant.get();
  path_.when_durable([this, number](const Status& durable) {
    Waiting& waiting = waiting_[number];
    waiting.reply = decide_(std::move(waiting.reply), waiting.pending, durable);
    send_when_applied(number);
  });
}

// Sends the reply when the agent's route is in the dataplane. For the first agent at an address
// this requires the kernel's answer about the path to it. If the connection is lost in the
// meantime, no reply is sent, and the agent repeats its request.
void DelayedReplies::send_when_applied(std::uint32_t number) {
  Waiting& waiting = waiting_[number];
  bool decided = path_.is_decided(waiting.to.remote);
  if (!decided) {
    const std::uint64_t now_ns = monotonic_ns();
    if (waiting.deadline_ns == 0) waiting.deadline_ns = now_ns + kLongestWaitNs;
    decided = now_ns >= waiting.deadline_ns;
  }
  const auto await_dataplane = [this, number, decided] {
    path_.when_applied([this, number, decided](const Status& applied) {
      if (applied && !decided) return send_when_applied(number);
      if (applied) inject(waiting_[number]);
      waiting_.release(number);
    });
  };
  if (!waiting.changed_tenant) return await_dataplane();
  // If many groups must be rebuilt, the agent repeats its request. That request changes nothing
  // and does not wait, so the agent neither gives up nor takes this router for dead.
  path_.when_groups_built(*waiting.changed_tenant, await_dataplane);
}

void DelayedReplies::inject(Waiting& waiting) {
  link::SlotHeader& to = waiting.to;
  to.kind = link::SlotKind::kMessage;
  to.received_ns = 0;
  to.detail = 0;
  to.bytes = static_cast<std::uint32_t>(waiting.reply.size());
  const auto sent = path_.inject(to, waiting.reply);
  if (sent || !lost_lines_.allow(monotonic_ns())) return;
  spdlog::warn("event=reply_lost to={} error={}{}", to_string(to.remote),
               quoted_value(sent.error().message()), suppressed_value(lost_lines_.take_refused()));
}

}  // namespace sluice::controlplane
