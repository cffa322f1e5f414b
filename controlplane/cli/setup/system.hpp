// All that `sluice setup` does to a machine, and the facts that are in no file. Tests put a
// simulated kernel and service manager in its place. One thread.
#pragma once

#include <sys/types.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "config/os/check_run.hpp"
#include "config/os/machine.hpp"
#include "sluice/base/result.hpp"

namespace sluice::cli::setup {

using Words = std::vector<std::string>;

class System {
 public:
  virtual ~System() = default;

  // For reading, and for the paths of ordinary files.
  virtual const config::Machine& machine() const = 0;
  // The addresses of an interface, except link-local ones.
  virtual Words addresses_of(const std::string& interface) const = 0;
  // The address at which the caller's ssh session has reached this machine; empty if unknown.
  virtual std::string session_address() const = 0;
  // The highest speed of a card, which is also known without a link; 0 if the driver does not say.
  virtual std::uint32_t top_speed_mbit(const std::string& interface) const = 0;
  // The DPDK release that the dataplane is built with, such as 2211 for 22.11.
  virtual unsigned dpdk_release() const = 0;

  // Writes to a file of the kernel.
  virtual Status set(const std::string& path, const std::string& value) = 0;
  virtual Status switch_on(const std::string& interface) = 0;
  // Runs a program of Sluice or of the system, and waits for its end.
  virtual Result<config::CheckOutput> run(const Words& words, std::chrono::seconds limit) = 0;
  // Starts a program of Sluice that outlives this one, and appends its output to `log`.
  virtual Result<pid_t> spawn(const Words& words, const std::string& log) = 0;
  virtual bool has_ended(pid_t spawned) = 0;
  // Asks a daemon of Sluice to end, and waits for that.
  virtual Status end(pid_t daemon) = 0;
  // Fails once for each time that the user has asked to stop.
  virtual Status check_interrupt() = 0;

  // Like run(), but fails with the end of the program's output unless its status is 0.
  Status must_run(const Words& words, std::chrono::seconds limit = std::chrono::seconds(120));
  // Writes an ordinary file completely or not at all, and creates its directory.
  Status write_file(const std::string& path, const std::string& text, mode_t mode) const;
  // Replaces the text of a file, and keeps its owner and permissions.
  Status rewrite_file(const std::string& path, const std::string& text) const;
  // Lets only root and the group `sluice` read a file, or its own group if it has another one.
  Status hide_file(const std::string& path) const;
  bool all_can_read(const std::string& path) const;
  Status remove_file(const std::string& path) const;  // succeeds if there is none
  // The first line of a file; empty if it cannot be read.
  std::string line(const std::string& path) const;
};

class ThisSystem final : public System {
 public:
  const config::Machine& machine() const override { return machine_; }
  Words addresses_of(const std::string& interface) const override;
  std::string session_address() const override;
  std::uint32_t top_speed_mbit(const std::string& interface) const override;
  unsigned dpdk_release() const override;
  Status set(const std::string& path, const std::string& value) override;
  Status switch_on(const std::string& interface) override;
  Result<config::CheckOutput> run(const Words& words, std::chrono::seconds limit) override;
  Result<pid_t> spawn(const Words& words, const std::string& log) override;
  bool has_ended(pid_t spawned) override;
  Status end(pid_t daemon) override;
  Status check_interrupt() override;
  // While SIGINT and SIGTERM are held, they end neither this program nor those that it runs, and
  // wait for check_interrupt().
  static void hold_interrupts(bool hold);

 private:
  config::Machine machine_;
};

// Splits at each `mark`; an empty text has one empty part.
Words split(std::string_view text, char mark);
std::string last_lines(std::string_view text, std::size_t count);
std::uint32_t number_in(std::string_view text);  // 0 unless the text begins with a number

inline bool has(const Words& words, std::string_view word) {
  return std::ranges::find(words, word) != words.end();
}

}  // namespace sluice::cli::setup
