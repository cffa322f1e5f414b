// All agents of the daemon share one attachment to a local port of the router. A datagram goes to
// the agent that it names, and a datagram for a capability goes to the agent that serves the jobs
// API in its tenant. Use it from one thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>
#include "sdk/core/driver/driver.hpp"
#include "sdk/core/local/attachment.hpp"

namespace sluice::jobs {

class DaemonAgent;

class SharedPort final : public agentlib::Network {
 public:
  explicit SharedPort(std::unique_ptr<agentlib::Attachment> attachment)
      : attachment_(std::move(attachment)) {}

  // Passes the waiting datagrams to their agents, and runs the agents' timers.
  void receive(std::uint64_t now_ns, std::uint64_t unix_ns);
  // Sends what the agents have to send, and returns when receive() is due again.
  std::uint64_t flush();
  std::uint64_t now_ns() const noexcept { return now_ns_; }
  agentlib::Attachment& attachment() const noexcept { return *attachment_; }

  Status send(std::size_t router, std::span<const agentlib::Datagram> datagrams) override;
  bool choose_source(std::size_t /*router*/) override { return false; }
  std::uint32_t datagram_bytes(std::size_t router) const override;

 private:
  friend class DaemonAgent;
  DaemonAgent* receiver_of(agentlib::Bytes datagram) const;

  std::unique_ptr<agentlib::Attachment> attachment_;
  std::unordered_map<Id, DaemonAgent*, IdHash> agents_;
  std::map<std::uint16_t, DaemonAgent*>
      servers_;  // These agents serve the jobs API, one per tenant.
  std::vector<agentlib::Bytes> datagrams_;
  std::uint64_t now_ns_ = 0;
  std::uint64_t unix_ns_ = 0;
};

// An agent registers with the router as SERVICE/INSTANCE, where the service comes from its pass,
// and unregisters when it is destroyed.
class DaemonAgent {
 public:
  DaemonAgent(SharedPort& port, const agent::Pass& pass, const std::string& instance);
  ~DaemonAgent();
  DaemonAgent(const DaemonAgent&) = delete;
  DaemonAgent& operator=(const DaemonAgent&) = delete;

  // Use this for anything that changes the agent, so that the port sends the consequences.
  agentlib::Driver& driver() noexcept {
    is_touched_ = true;
    return driver_;
  }
  const agentlib::Session& session() noexcept { return driver_.session(); }
  bool is_ready() noexcept { return session().is_ready(port_.now_ns()); }
  // Returns whether driver() has been used since the port's last flush(), so that the agent may
  // have new events or datagrams.
  bool is_touched() const noexcept { return is_touched_; }

 private:
  friend class SharedPort;

  SharedPort& port_;
  agentlib::Driver driver_;
  std::uint64_t next_ns_ = 0;  // The driver's next timer expires at this time.
  bool is_touched_ = true;
};

}  // namespace sluice::jobs
