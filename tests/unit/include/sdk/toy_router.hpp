// A router for tests without DPDK: one UDP socket on 127.0.0.1 that registers every agent, whatever
// its token, and forwards messages to agents and capabilities. It refuses expressions. It runs in a
// thread of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace sluice::agentlib {

class ToyRouter {
 public:
  explicit ToyRouter(std::uint16_t port = 0);  // 0: any
  ~ToyRouter();

  bool is_open() const noexcept;  // false: the port is in use
  std::string address() const;
  void wait_for_agents(std::size_t count) const;
  std::uint64_t bytes() const;               // that have arrived
  int last_load() const;                     // that an agent has reported; -1: none
  void set_up(bool up);                      // false: drops everything
  void set_refuses(bool refuses);            // no agent may register
  void refuse_capability(const char* name);  // nor any with this capability
  void lose(int messages);                   // drops the next ones between agents
  // Loses datagrams that passed through the kernel as one, like a packet socket behind a veth.
  void set_loses_joined(bool loses);
  // Makes the router require encryption, and returns a pass of tenant 1 for this agent's service.
  // `act_for` is a service whose users the holder may name, or empty.
  std::string encrypt_with_pass(const std::string& name, const std::string& act_for);

 private:
  class Router;
  std::unique_ptr<Router> router_;
};

}  // namespace sluice::agentlib
