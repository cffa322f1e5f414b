// A running dataplane. Creates its parts in a fixed order, runs, and destroys them in reverse. Main
// thread.
#pragma once

#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "config/process/log.hpp"
#include "dataplane/app/eal.hpp"
#include "dataplane/app/exclusive_devices.hpp"
#include "dataplane/app/huge_reserve.hpp"
#include "dataplane/app/machine.hpp"
#include "dataplane/app/manager.hpp"
#include "dataplane/app/memory_plan.hpp"
#include "dataplane/app/notify.hpp"
#include "dataplane/app/port_changer.hpp"
#include "dataplane/app/succession.hpp"
#include "dataplane/app/wiring.hpp"
#include "dataplane/apply/apply.hpp"
#include "dataplane/apply/status_memory.hpp"
#include "dataplane/io/host_traffic.hpp"
#include "dataplane/io/mempools.hpp"
#include "dataplane/io/ports.hpp"
#include "dataplane/table/tables.hpp"
#include "dataplane/worker/worker.hpp"
#include "sluice/base/result.hpp"

namespace sluice::dataplane {

class Router {
 public:
  // Call only after the preflight has passed. `config_file`: for a process that replaces this one;
  // `predecessor`: the dataplane that this one replaces, or null.
  Router(const config::Config& config, const Machine& machine, ProcessLog& log,
         std::string config_file, std::unique_ptr<Predecessor> predecessor);
  ~Router();
  Router(const Router&) = delete;
  Router& operator=(const Router&) = delete;

  Status start();
  // Runs until SIGTERM or SIGINT, then stops everything in order. SIGHUP reopens the log file.
  // After SIGUSR2, when another process has taken over, this one ends.
  void run();
  // Ends the process after run(). The kernel frees the memory at once; DPDK would do it page by
  // page.
  [[noreturn]] void end_process(int exit_status = EXIT_SUCCESS);

 private:
  struct Step;
  Status run_steps();
  Status block_signals();
  Status make_run_dir();
  Status start_dpdk();
  Status make_status();
  Status make_mempools();
  Status inherit();
  Status make_ports();
  Status make_host_interfaces();
  Status make_tables();
  Status make_wiring();
  Status make_workers();
  Status start_ports();
  void start_beside_predecessor(const config::Config& present, std::vector<std::string>& arguments,
                                std::vector<std::string>& drivers);
  Status await_programming();
  Status take_devices();
  Status replace_predecessor();
  Status report_placement();
  Status make_host_traffic();
  Status start_link();
  Status make_manager();
  Status start_workers();
  void stop();
  bool stop_workers();
  void release_devices();
  [[noreturn]] void leave_to_successor();

  const config::Config& config_;
  const Machine& machine_;
  ProcessLog& log_;
  MemoryPlan memory_;
  std::vector<int> worker_nodes_;
  ServiceManager service_;
  std::unique_ptr<Predecessor> predecessor_;
  Inheritance inheritance_;
  std::vector<std::vector<int>> wires_;  // by port; the results of adopt()
  Successor successor_;
  int signal_fd_ = -1;

  std::string file_prefix_;  // DPDK's
  std::unique_ptr<Eal> eal_;
  std::unique_ptr<HugeReserve> huge_reserve_;
  std::unique_ptr<StatusMemory> status_;
  std::unique_ptr<Mempools> mempools_;
  std::unique_ptr<Ports> ports_;
  std::vector<HostInterface> interfaces_;  // moved to host_ at start
  std::unique_ptr<Tables> tables_;
  std::unique_ptr<Wiring> wiring_;
  std::vector<std::unique_ptr<Worker>> workers_;
  bool workers_running_ = false;
  std::unique_ptr<HostTraffic> host_;
  std::unique_ptr<Apply> apply_;
  std::unique_ptr<WorkerWatch> watch_;
  std::unique_ptr<PortChanger> changer_;
  std::unique_ptr<ExclusiveDevices> exclusive_;
  std::unique_ptr<Manager> manager_;
};

}  // namespace sluice::dataplane
