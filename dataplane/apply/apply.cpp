#include "dataplane/apply/apply.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <bit>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/apply/link_prober.hpp"
#include "dataplane/apply/link_server.hpp"
#include "dataplane/apply/stall_watch.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::dataplane {

namespace {

// The number of commands per turn: about a millisecond of work at most.
constexpr std::uint32_t kCommandsPerTurn = 4096;
// The heartbeat is written four times per heartbeat period, but not every turn, because each write
// moves its cache line between cores.
constexpr std::uint64_t kBeatNs = link::kHeartbeatPeriodNs / 4;
constexpr std::uint64_t kStatusNs = 50 * kNsPerMs;

}  // namespace

struct Apply::Impl {
  std::unique_ptr<LinkServer> server;
  EventSender events;
  ControlBridge bridge;
  Applier applier;
  LinkProber prober;
  link::StatusRegion& status;
  decltype(ApplyOptions::on_ports) on_ports;
  StallWatch control_plane;
  std::uint64_t beat_ns = 0;
  std::uint64_t status_ns = 0;
  bool stands_by = false;
  // The control plane offers its content rules before it writes its first command. Commands wait
  // until those offers have been read, or a starting dataplane could forward without the rules.
  bool has_first_offers = false;

  Impl(std::unique_ptr<LinkServer> s, const BridgeOptions& options, Tables& tables)
      : server(std::move(s)),
        bridge(options, events),
        applier(tables, *options.ports, *options.status, events, bridge),
        prober(options, events),
        status(*options.status) {}

  void attach() {
    link::Region& region = *server->region();
    events.attach(region);
    applier.attach(region);
    has_first_offers = false;
    bridge.attach(region);
    beat_ns = 0;
    control_plane.start(monotonic_ns(), its_heartbeat());
  }

  void detach() {
    applier.detach();
    bridge.detach();
    events.detach();
  }

  void poll_server() {
    // poll() unmaps the region of an ended connection, so nothing may use the region until detach()
    // has run.
    for (;;) {
      const bool may_begin = !has_first_offers && applier.has_commands();
      switch (server->poll(applier.sync_id())) {
        case LinkServer::Change::kNone:
          has_first_offers = has_first_offers || may_begin;
          return;
        case LinkServer::Change::kConnected:
          attach();
          break;
        case LinkServer::Change::kDisconnected:
          detach();
          break;
        case LinkServer::Change::kOffer:
          take_offer();
          return;  // one offer per turn: repeated offers must not block the manager
      }
    }
  }

  void take_offer() {
    LinkServer::Offer offer = server->take_offer();
    if (offer.kind == link::kPortsObject && on_ports)
      return on_ports(offer.segment, std::move(offer.file));
    applier.offer(offer.kind, offer.segment, std::move(offer.file));
  }

  void disconnect(std::string_view why, spdlog::level::level_enum level) {
    detach();
    server->disconnect(why, level);
  }

  // Pairs with the control plane's store in Session::beat.
  std::uint64_t its_heartbeat() {
    return std::atomic_ref(server->region()->controlplane_heartbeat_ns)
        .load(std::memory_order_acquire);
  }

  // Reports a stalled control plane, but keeps the connection, because forwarding does not depend
  // on the control plane.
  void watch_control_plane(std::uint64_t now_ns) {
    switch (control_plane.look(now_ns, its_heartbeat())) {
      case StallWatch::Change::kNone:
        break;
      case StallWatch::Change::kStalled:
        applier.set_stalled(true);
        spdlog::warn("event=controlplane_stalled pid={} silent_ms={}", server->client_pid(),
                     control_plane.silent_ns() / kNsPerMs);
        break;
      case StallWatch::Change::kResumed:
        applier.set_stalled(false);
        spdlog::info("event=controlplane_resumed pid={} silent_ms={}", server->client_pid(),
                     control_plane.silent_ns() / kNsPerMs);
        break;
    }
  }

  void beat(std::uint64_t now_ns) {
    if (server->region() != nullptr && now_ns - beat_ns >= kBeatNs) {
      beat_ns = now_ns;
      // The control plane reads the heartbeat to distinguish a stalled dataplane from an idle one.
      std::atomic_ref(server->region()->dataplane_heartbeat_ns)
          .store(now_ns, std::memory_order_release);
      watch_control_plane(now_ns);
    }
    if (now_ns - status_ns < kStatusNs) return;
    status_ns = now_ns;
    applier.publish_status();
    bridge.publish_status();
  }
};

Apply::Apply(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Apply::~Apply() = default;

Result<std::unique_ptr<Apply>> Apply::create(ApplyOptions options, Tables& tables,
                                             StatusMemory& status) {
  auto server = LinkServer::create(options.run_dir, status, std::move(options.lock));
  if (!server) return std::unexpected(std::move(server.error()));
  options.bridge.tables = &tables;
  options.bridge.status = &status.segment();
  auto impl = std::make_unique<Impl>(std::move(*server), options.bridge, tables);
  if (auto watched = impl->server->watch(impl->applier.image_fd()); !watched)
    return std::unexpected(std::move(watched.error()));
  impl->applier.assume(options.message_port, options.local);
  impl->on_ports = std::move(options.on_ports);
  return std::unique_ptr<Apply>(new Apply(std::move(impl)));
}

int Apply::fd() const noexcept {
  return impl_->server->fd();
}

bool Apply::turn() {
  Impl& s = *impl_;
  s.poll_server();
  const std::uint64_t now_ns = monotonic_ns();
  const auto applied = s.applier.run(s.has_first_offers ? kCommandsPerTurn : 0);
  if (applied == Applier::Progress::kRulesLost) {
    s.disconnect("the content rules could not be read", spdlog::level::err);
    return true;
  }
  const auto bridged = s.bridge.run(now_ns);
  // Held messages for a capability may go to an agent behind the other router.
  if (!s.stands_by && s.prober.run(s.applier.links(), now_ns)) s.bridge.adjacencies_changed();
  s.beat(now_ns);
  if (applied == Applier::Progress::kCorrupt || bridged == ControlBridge::Progress::kCorrupt ||
      s.events.corrupt()) {
    s.disconnect("the control plane wrote an invalid ring index", spdlog::level::err);
    return true;
  }
  const bool events = s.events.take_wakeup();
  const bool slots = s.bridge.take_wakeup();
  if (events || slots) s.server->wake_client();
  return applied == Applier::Progress::kMore || bridged == ControlBridge::Progress::kMore;
}

bool Apply::prepare_sleep() {
  return impl_->applier.prepare_wait() && impl_->bridge.prepare_wait();
}

void Apply::finish_sleep() {
  impl_->applier.cancel_wait();
  impl_->bridge.cancel_wait();
}

int Apply::timeout_ms() const {
  constexpr int kBeatMs = static_cast<int>(kBeatNs / kNsPerMs);
  const std::uint64_t deadline =
      std::min(impl_->bridge.next_deadline_ns(), impl_->prober.next_deadline_ns());
  if (deadline == UINT64_MAX) return kBeatMs;
  const std::uint64_t now_ns = monotonic_ns();
  if (deadline <= now_ns) return 0;
  return std::min(kBeatMs, static_cast<int>(std::min<std::uint64_t>(
                               (deadline - now_ns + kNsPerMs - 1) / kNsPerMs, kBeatMs)));
}

bool Apply::connected() const noexcept {
  return impl_->server->region() != nullptr;
}

void Apply::ports_changed(std::uint32_t gone) {
  for (std::uint32_t left = gone; left != 0; left &= left - 1)
    impl_->bridge.port_leaves(static_cast<std::uint16_t>(std::countr_zero(left)));
  impl_->applier.ports_changed(gone);
}

void Apply::answer_ports(const link::ObjectId& id) {
  link::Event event{};
  event.kind = link::EventKind::kObjectLoaded;
  event.body.object_loaded.segment = id;
  event.body.object_loaded.kind = link::kPortsObject;
  impl_->events.send_surely(event);
}

int Apply::lock() const noexcept {
  return impl_->server->lock();
}

void Apply::leave_control_plane() {
  if (connected()) impl_->detach();
  impl_->server->leave("another dataplane takes over");
}

Status Apply::listen_again() {
  return impl_->server->listen_again();
}

void Apply::stand_by(bool on) noexcept {
  impl_->stands_by = on;
  impl_->applier.stand_by(on);
}

bool Apply::is_programmed() const {
  return impl_->applier.is_programmed();
}

std::vector<IpAddress> Apply::addresses(std::uint16_t port) const {
  return impl_->applier.addresses(port);
}

void Apply::port_carrier(std::uint16_t port, bool up, std::uint32_t speed_mbps) {
  link::Event event{};
  event.kind = link::EventKind::kPortCarrier;
  if (up) impl_->bridge.adjacencies_changed();  // held messages may go to an agent behind it
  event.body.port_carrier = {.port = port,
                             .up = static_cast<std::uint8_t>(up ? 1 : 0),
                             .reserved = 0,
                             .speed_mbps = speed_mbps};
  impl_->events.send(event);
}

bool Apply::announce_stop() {
  return impl_->prober.announce_stop();
}

void Apply::stop() {
  impl_->bridge.stop();
  if (!connected()) return;
  impl_->disconnect("the dataplane is stopping", spdlog::level::info);
}

}  // namespace sluice::dataplane
