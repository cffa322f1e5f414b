// Replaces a running dataplane without interrupting the traffic. The old process starts the new
// one, and forwards until the control plane has programmed that. Then the new process takes over
// the ports' descriptors, here called wires (dataplane/io/wires.hpp), and the old one ends.
//
// Only one process at a time can use some devices, such as network cards. The new process is
// programmed with null devices in their place (stand_in() in dataplane/io/device.hpp), and opens
// the real ones when the old process has closed them (exclusive_devices.hpp). Their ports are dark
// only in between. A port that the old process has not opened keeps its stand-in in the new one.
//
//   old: Successor                          new: Predecessor
//   starts the program  ------------------>
//                       <-- kInherit ------
//   lock, host interfaces, wires ---------> makes its ports, listens for the control plane
//                       <-- kProgram ------
//   leaves the control plane, -------------> which programs the new one
//                       <-- kRelease ------ only if there are exclusive devices
//   closes them         --- kRelease -----> opens them
//                       <-- kReplace ------ takes the wires, forwards
//   forwards what it has received, ends
//
// If the new process ends before kReplace, the old one opens the devices again and continues. The
// two processes can be of different releases: the old one states its version of this protocol. Main
// thread of both processes.
#pragma once

#include <sched.h>
#include <sys/types.h>

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.hpp"
#include "config/process/errands.hpp"
#include "dataplane/io/wires.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::dataplane {

enum class SuccessionStep : std::uint8_t { kNone, kInherit, kProgram, kReplace, kFailed, kRelease };

// The descriptors that the new process receives from the old one. The vectors are in the order of
// the new process's ports.
struct Inheritance {
  UniqueFd lock;  // of the run directory
  std::vector<UniqueFd> host_interfaces;
  std::vector<std::vector<UniqueFd>> wires;
  bool huge_pages = false;          // whether the old process uses them
  bool physical_addresses = false;  // whether it gives them to the network cards
};

// Fails if the new process would disturb one of the ports when it starts.
Status check_replaceable(std::span<const config::Port> ports);

// The old process uses this class to start and control the new one.
class Successor {
 public:
  // `config_file`: the path that this process was started with.
  // Create this object when the process starts: before DPDK pins the thread, and before an upgrade
  // replaces the program.
  Successor(std::string config_file, const config::Router& router);
  ~Successor();
  Successor(const Successor&) = delete;
  Successor& operator=(const Successor&) = delete;

  // Starts the currently installed program. `wires`: those of this process, in the order of
  // `ports`. `unopened`: the names of the ports that have only a stand-in.
  Status start(std::span<const config::Port> ports, std::span<const Wire> wires,
               std::vector<std::string> unopened);
  int fd() const noexcept { return socket_.get(); }  // readable: call read()
  pid_t pid() const noexcept { return pid_; }
  SuccessionStep read();
  // Answers kInherit with these descriptors, which stay open in this process.
  struct Estate {
    int lock = -1;
    std::vector<int> host_interfaces;  // in the order of the ports given to start()
    bool huge_pages = false;
    bool physical_addresses = false;
  };
  Status bequeath(const Estate& estate);
  // Answers kRelease. Call this when the exclusive devices are closed.
  void released() noexcept;
  // Closes the connection to the new process. Call this after kReplace, once the service manager
  // has been notified of the new process.
  void introduced() noexcept { socket_ = UniqueFd(); }
  // Ends the new process. Call this after kFailed, or when the replacement fails in this process.
  void end();
  // Also writes the reason to <run-dir>/dataplane.refusal, from which `sluice dataplane replace`
  // reads it. `why` is empty after kFailed; `consequence` is added to the reason.
  void give_up(std::string_view why, std::string_view consequence = {});
  // Returns when that file is written.
  void finish() { disk_.finish(); }

 private:
  struct Launch;
  Status spawn(int socket);

  const std::string program_;
  const std::string config_file_;
  const config::Router router_;
  const std::string refusal_file_;
  UniqueFd socket_;
  cpu_set_t cores_{};
  pid_t pid_ = 0;
  UniqueFd process_;
  std::string why_;
  std::uint64_t digest_ = 0;
  bool needs_release_ = false;  // there are exclusive devices
  bool has_answered_ = false;
  std::vector<std::string> unopened_;
  std::vector<std::size_t> order_;  // in which the descriptors are sent
  std::vector<Wire> wires_;
  std::vector<FirstQueueOnly> steering_;
  std::unique_ptr<Launch> launch_;
  Errands disk_{"refusal"};
};

// The new process uses this class to communicate with the old one.
class Predecessor {
 public:
  // Null if no dataplane has started this process.
  static std::unique_ptr<Predecessor> find();

  // Whether the old process has opened the device of this port.
  bool has_open(const config::Port& port) const;
  Result<Inheritance> inherit(const config::Router& router, std::span<const config::Port> ports);
  void tell(SuccessionStep step) noexcept;
  // Returns when the old process has closed the exclusive devices.
  Status await_devices(std::uint64_t longest_ns);
  // Waits until the service manager has been notified of this process. Call this after kReplace.
  void await_introduction() noexcept;
  void fail(const std::string& why) noexcept;

 private:
  explicit Predecessor(UniqueFd socket) : socket_(std::move(socket)) {}

  UniqueFd socket_;
  std::vector<std::string> unopened_;
};

}  // namespace sluice::dataplane
