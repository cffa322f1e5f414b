// Applies the commands of the control plane: drains the command ring, validates every field,
// changes the tables and publishes its progress. It is the only writer of the tables. Manager
// thread only. Counts refused commands and reports them to the control plane at a limited rate.
// Each run() is bounded, so that the manager's other duties do not wait.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/apply/link_marks.hpp"
#include "dataplane/pipeline/ports.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/region.hpp"
#include "sluice/link/status.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::dataplane {

class Tables;

// Is notified when the applier has changed the tables. Manager thread.
class ApplyObserver {
 public:
  virtual ~ApplyObserver() = default;
  virtual void route_appeared(const Id& id) = 0;
  virtual void image_changed() = 0;  // many routes may have appeared
  virtual void keys_changed() = 0;   // the keys of routes to capabilities have changed
  // Once per run(), if messages that wait for a next hop may now have one.
  virtual void adjacencies_changed() = 0;
  virtual void settings_changed(const link::Settings& settings) = 0;
  virtual void trace_changed(std::uint32_t token, std::uint32_t count) = 0;  // count 0: stopped
};

class Applier {
 public:
  Applier(Tables& tables, const PortTable& ports, link::StatusRegion& status, EventSender& events,
          ApplyObserver& observer);
  ~Applier();
  Applier(const Applier&) = delete;
  Applier& operator=(const Applier&) = delete;

  // Sets values from the configuration, which are used until a control plane sends its own. With
  // them, messages are recognised and dropped with a reason, not passed to the kernel. `local`
  // contains addresses by port.
  void assume(std::uint16_t message_port, std::span<const std::vector<IpAddress>> local);

  // Call when the port table or the roles in the status segment have changed. `gone`: bit per port
  // that was removed; its addresses and settings are forgotten.
  void ports_changed(std::uint32_t gone);

  // Call when a control plane has connected: run() then drains the command ring of its region.
  void attach(link::Region& region);
  // Call when the control plane has disconnected. Notifies the workers, and leaves the tables as
  // they are.
  void detach();
  // Call when the connected control plane stands still, and when it goes on.
  void set_stalled(bool is_stalled);
  // Call with true while the dataplane that this one replaces still forwards the messages.
  void stand_by(bool on) noexcept;

  enum class Progress : std::uint8_t { kIdle, kMore, kCorrupt, kRulesLost };
  // Applies at most `budget` commands, and does a bounded amount of sweeping and reclaiming.
  // Returns kCorrupt if the control plane wrote an invalid ring index, and kRulesLost if the first
  // content rules after a start were unreadable; the caller must then end the connection.
  Progress run(std::uint32_t budget);
  bool has_commands();

  // Call before the manager sleeps. Returns true if the command ring is empty; the control plane
  // will then wake the manager for the next command. Call cancel_wait() after the sleep, or if the
  // manager does not sleep.
  bool prepare_wait();
  void cancel_wait();

  // Takes an object that was offered on the socket. The object is loaded in the background, and
  // used when the commands for it arrive. image_fd() is readable when run() has something to do.
  void offer(link::ObjectKind kind, const link::ObjectId& id, UniqueFd file);
  int image_fd() const noexcept;

  std::uint8_t sync_id() const;  // sync id of the tables; 0: no sync yet
  // Whether the connected control plane has sent its whole state, and the content rules are in use.
  // A control plane that was just started learns of some routes only after the sync. It starts the
  // sweep when it knows all of them, or after at most kAllRoutesNs.
  static constexpr std::uint64_t kAllRoutesNs = 20 * kNsPerSecond;
  bool is_programmed() const;
  const link::Settings& settings() const;
  std::vector<IpAddress> addresses(std::uint16_t port) const;  // without those of other ports
  const LinkMarks& links() const;                              // to other routers
  void publish_status();  // writes the applier's fields of TableInfo

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace sluice::dataplane
