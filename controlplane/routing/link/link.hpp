// The connection to the dataplane: connects and reconnects automatically, performs the handshake,
// maps the shared region, transfers commands, events, punted messages and traces, and monitors
// heartbeats. No other code of the control plane accesses the region; everything read from it is
// validated here. All calls and callbacks run on the thread of the io_context.
#pragma once

#include <asio/io_context.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "controlplane/routing/link/observer.hpp"
#include "controlplane/routing/tables/programmer.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/link/status.hpp"

namespace sluice::link {
struct NicRegion;
}

namespace sluice::controlplane {

struct LinkInfo {
  LinkState state = LinkState::kDisconnected;
  bool stalled = false;        // connected, but its heartbeat has stopped
  std::uint64_t since_ns = 0;  // start of this state (monotonic)
  std::uint32_t dataplane_pid = 0;
  std::uint64_t dataplane_instance = 0;
  std::uint32_t features = 0;     // of the dataplane (link::Region::features)
  std::uint64_t connections = 0;  // accepted connections so far
  std::uint8_t sync_id = 0;
  std::uint64_t commands_sent = 0;  // on this connection
  std::uint64_t commands_applied = 0;
  std::uint64_t commands_waiting = 0;  // not written to the ring yet
  std::uint64_t commands_refused = 0;  // over all connections, as reported by events
  std::uint64_t events = 0;
  std::uint64_t events_lost = 0;
  std::uint64_t punts = 0;
  std::uint64_t punts_lost = 0;
  std::uint64_t injects = 0;
  std::uint64_t injects_lost = 0;
  std::uint64_t invalid = 0;  // events, messages and traces ignored because a field was invalid
  std::uint64_t dataplane_heartbeat_age_ns = 0;
  std::uint64_t controlplane_heartbeat_age_ns = 0;
  std::uint64_t last_sync_ns = 0;  // duration of the last sync, from its start until it was applied
  std::string last_error;

  // Whether Link::status() shows the present state of a dataplane, not the last one before it
  // ended.
  bool is_live() const noexcept { return state >= LinkState::kSyncing; }
};

class Link {
 public:
  Link(asio::io_context& io, std::string socket_path, Programmer& programmer);
  ~Link();
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  // Call these two before start(). An observer must exist as long as the link runs; the link's
  // destructor calls none.
  void observe(LinkObserver& observer);
  // `receive` gets each message that the dataplane passes to the control plane. The header has been
  // validated. The bytes begin with the envelope; they have not been checked since they were
  // received from the network, and are valid only during the call.
  using Receive = std::function<void(const link::SlotHeader&, std::span<const std::uint8_t>)>;
  void on_punt(Receive receive);
  void start();
  void stop();  // may be called by a callback; no event or message is passed on afterwards

  const LinkInfo& info() const;  // also updates commands_applied and the loss counters

  // Passes a message to the dataplane for sending. `header` contains port, vlan, family, mac,
  // addresses and UDP ports; `bytes` begins with the envelope. kUnavailable: not connected;
  // kExhausted: the ring is full.
  Status inject(const link::SlotHeader& header, std::span<const std::uint8_t> bytes);

  // Lets the dataplane send a dead letter again (sluice/link/dead_letter.hpp). The event kReplayed
  // reports the outcome. Errors as for inject(); kUnsupported: the dataplane is too old.
  Status replay(const link::SlotHeader& header, std::span<const std::uint8_t> bytes);

  // Offers a route image, or an object of another kind that the dataplane knows
  // (sluice/link/object_messages.hpp). The answer is the event kObjectLoaded or kObjectRefused. The
  // caller keeps the descriptor and may close it at once. kUnavailable: not connected; kExhausted
  // (retryable): too many offers are pending.
  Status offer_object(const link::ObjectId& segment, int file,
                      link::ObjectKind kind = link::ObjectKind::kRoutes);

  // Requests a trace of the next `count` messages. The observers receive the records; the event
  // kTraceDone with the returned token marks the end.
  Result<std::uint32_t> start_trace(const Id& source, const Id& destination, std::uint32_t count);
  void stop_trace();
  // Asks which member of a group gets a message. Sets the token itself. Calls back with the answer,
  // or with kUnavailable if the connection is lost first. kUnsupported: the dataplane is too old.
  void explain(link::Explain question, std::function<void(Result<link::Explained>)> callback);
  // Asks for some values of the dataplane; like explain().
  void read_gauges(link::ReadGauges question, std::function<void(Result<link::Gauges>)> callback);
  Status clear_counters();

  // Calls back when the dataplane has applied or refused all changes that were made in the
  // Programmer's tables before this call, or with kUnavailable if the connection is lost first.
  void when_applied(std::function<void(Status)> callback);

  // Counters and properties of the dataplane; null until the first connection. When the dataplane
  // has exited, the last values remain readable until the next connection.
  const link::StatusRegion* status() const;
  // Like status(), but also null if the dataplane is from release 0.4.0 or earlier.
  const link::NicRegion* nics() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sluice::controlplane
