// Runs the user's Pktgen-DPDK with one capture, and gives it orders through a few lines of Lua. It
// ends with this object or this process, however that ends, and leaves no file. Main thread.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/loadtest/core_watch.hpp"
#include "dataplane/loadtest/pktgen_layout.hpp"
#include "dataplane/loadtest/pktgen_trial.hpp"
#include "dataplane/loadtest/traffic.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::loadtest {

// Fails unless the program starts, and was built with Lua.
Result<PktgenModel> check_pktgen(const std::string& program);

class PktgenProcess final : public Pktgen {
 public:
  // Returns when Pktgen is ready to send. It may have to start again with other `options`, which
  // then also suit the next capture.
  static Result<std::unique_ptr<PktgenProcess>> create(PktgenOptions& options,
                                                       const std::vector<Template>& messages);
  explicit PktgenProcess(int router) : router_(router, 0) {}
  ~PktgenProcess() override;
  PktgenProcess(const PktgenProcess&) = delete;
  PktgenProcess& operator=(const PktgenProcess&) = delete;

  const std::string& version() const noexcept { return version_; }
  const PktgenSetup& setup() const noexcept { return setup_; }
  // Returns the speed of the slower link; 0 if it is not known. Takes a second.
  double link_bits_per_s();
  Status wait_for_links(const PktgenOptions& options);

  Result<PktgenCounts> ask(Order order, std::uint64_t number) override;
  WorkerTimes own_times() const override;
  WorkerTimes router_times() const override { return router_.worker_times(); }
  double now_s() const override;
  void pass_time(double seconds) override;

 private:
  Status start(const PktgenOptions& options, const std::vector<Template>& messages);
  Status greet();
  std::optional<MacAddress> sender_mac();
  // Returns the speeds of the sending and the receiving port; -1 without a link. Takes a second.
  std::array<double, 2> links_mbps();
  Result<std::string> exchange(std::string_view order, double patience_s);
  void set_timers_nice(int nice) const;

  pid_t child_ = 0;
  UniqueFd terminal_;
  UniqueFd screen_;
  UniqueFd orders_;
  UniqueFd unread_orders_;  // so that an order to a dead Pktgen raises no signal
  UniqueFd answers_;
  std::vector<pid_t> timers_;  // its threads that neither send nor follow orders
  PktgenLayout layout_;
  std::uint32_t main_core_ = 0;
  std::string version_;
  PktgenSetup setup_;
  double tsc_hz_ = 0;
  CoreWatch own_{0, 0};
  CoreWatch router_;
};

}  // namespace sluice::loadtest
