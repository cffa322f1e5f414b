// Sends the replies to requests that agents send as messages. A reply waits until the change that
// it confirms is durable and the agent's route and groups are in the dataplane: the agent may
// send and expect messages as soon as it has the reply. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "controlplane/registry/slot_array.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::controlplane {

// Functions of other subsystems that the replies need.
struct ReplyPath {
  using Callback = std::function<void(Status)>;
  // Calls back when all earlier changes of agents are durable, or when writing them has failed.
  std::function<void(Callback)> when_durable;
  // Calls back when the capability groups reflect all earlier changes of this tenant's agents.
  std::function<void(std::uint16_t, std::function<void()>)> when_groups_built;
  // Calls back when the dataplane has applied all earlier changes, or the connection is lost.
  std::function<void(Callback)> when_applied;
  // Whether the kernel has answered how to reach this address. Also true if the address is not
  // being watched.
  std::function<bool(const IpAddress&)> is_decided;
  std::function<Status(const link::SlotHeader&, std::span<const std::uint8_t>)> inject;
};

// A granted request whose reply must wait until the journal has stored the change.
struct PendingRequest {
  Envelope envelope;
  Endpoint from;
  bool fresh;  // the request added a new agent
};

// `request` is always the header of the request; the reply returns to its sender.
class DelayedReplies {
 public:
  using Reply = std::vector<std::uint8_t>;  // envelope and payload
  // Returns the reply to send when the change is durable or could not be stored.
  using Decide = std::function<Reply(Reply granted, const PendingRequest&, const Status& durable)>;

  DelayedReplies(ReplyPath path, Decide decide)
      : path_(std::move(path)), decide_(std::move(decide)) {}

  // Sends a reply that confirms no change.
  void send(const link::SlotHeader& request, Reply reply);
  // Sends what `decide` makes of the reply when all earlier changes are durable or have failed.
  void send_when_durable(const link::SlotHeader& request, Reply granted,
                         const PendingRequest& pending);

 private:
  // The callbacks have only the number of a reply, so they need no memory of their own.
  struct Waiting {
    link::SlotHeader to{};
    Reply reply;
    PendingRequest pending{};
    std::optional<std::uint16_t> changed_tenant;  // set if the reply confirms a change
    std::uint64_t deadline_ns = 0;  // for the kernel's answer; 0: it has not been waited for
  };

  std::uint32_t keep(const link::SlotHeader& request, Reply reply);
  void send_when_applied(std::uint32_t number);
  void inject(Waiting& waiting);

  ReplyPath path_;
  Decide decide_;
  SlotArray<Waiting> waiting_;
  RateLimit lost_lines_{5, 1'000'000'000};
};

}  // namespace sluice::controlplane
