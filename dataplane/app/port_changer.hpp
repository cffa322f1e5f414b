// Changes the ports of the running dataplane as the control plane requests
// (sluice/link/port_messages.hpp). Devices are opened and closed on a thread of their own, and the
// workers switch to the new set of ports between two bursts, so that no message on the remaining
// ports is lost. Manager thread only. Destroy this object before the workers and the ports.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "dataplane/app/device_task.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/app/port_opener.hpp"
#include "dataplane/app/wiring.hpp"
#include "dataplane/app/worker_watch.hpp"
#include "dataplane/apply/apply.hpp"
#include "dataplane/io/host_traffic.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/ports.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/worker/worker.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/port_messages.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

class PortChanger {
 public:
  struct Parts {
    const Machine& machine;
    const Mempools& pools;
    Ports& ports;
    Wiring& wiring;
    const std::vector<std::unique_ptr<Worker>>& workers;
    const WorkerWatch& watch;
    HostTraffic& host;
    Apply& apply;
    Tables& tables;
    link::StatusRegion& status;
  };
  explicit PortChanger(const Parts& parts) : parts_(parts) {}
  ~PortChanger();
  PortChanger(const PortChanger&) = delete;
  PortChanger& operator=(const PortChanger&) = delete;

  // `file` contains the wanted ports, and receives the answer. During a change, the newest request
  // is queued, and an older queued one gets no answer, because nobody waits for it.
  void request(const link::ObjectId& id, UniqueFd file);
  // While this is on, requests are queued, because this process replaces another one or is being
  // replaced. Turning it on drops a request that was already queued.
  void hold(bool on);
  // Continues the change. Returns the ports that have just been added.
  std::vector<std::uint16_t> turn();
  bool is_idle() const noexcept { return step_ == Step::kIdle; }
  // Whether the workers are taking over other ports: call turn() again within a millisecond.
  bool is_handing_over() const noexcept { return step_ == Step::kHandingOver; }

 private:
  enum class Step : std::uint8_t { kIdle, kOpening, kHandingOver, kClosing };
  struct Leaving {
    std::uint16_t index;
    std::unique_ptr<OpenPort> port;
  };

  void on_thread(Step step, std::function<void()> work);
  void answer(const Status& outcome);
  bool needs_workers() const;
  bool awaits_progress() const;
  std::vector<std::uint16_t> take_over();
  Status set_mtu(std::uint16_t index, std::uint32_t mtu) const;
  Status set_mtus();
  Status change_devices() const;
  void change(const ChangedPort& next);
  void change_all();
  Status add_all();
  void remove_all();
  void undo();
  void hand_over();
  void part();
  NewPort take_out(std::uint16_t index, std::unique_ptr<OpenPort> port);
  std::optional<std::uint16_t> free_index() const;

  Parts parts_;
  Step step_ = Step::kIdle;
  bool holds_ = false;
  link::ObjectId id_{};
  std::uint64_t first_round_ = 0;  // WorkerWatch::rounds() when the change began
  UniqueFd file_;
  link::ObjectId next_id_{};
  UniqueFd next_file_;                 // of the queued request; closed: there is none
  std::vector<config::Port> checked_;  // see open_ports()
  Result<PortPlan> plan_;
  std::vector<ChangedPort> before_;     // properties of the changed ports before the change
  std::vector<std::uint16_t> resized_;  // whose devices may have another MTU already
  std::vector<std::uint16_t> added_;
  std::vector<Leaving> leaving_;
  std::vector<NewPort> closing_;
  Status outcome_;
  DeviceTask task_{parts_.wiring.manager()};
};

}  // namespace sluice::dataplane
