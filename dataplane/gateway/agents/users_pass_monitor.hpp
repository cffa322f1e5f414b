// Finds out whether the router accepts the pass that all users share. When the router rejects one
// user's agent, it may have revoked only that agent's name. The monitor then registers an agent
// with a new name, whose outcome depends on the pass alone. Use it from one thread only.
#pragma once

#include <cstdint>
#include <memory>

#include "dataplane/gateway/agents/pool.hpp"
#include "dataplane/gateway/sign_in/sign_in.hpp"

namespace sluice::gateway {

class UsersPassMonitor final : private BindingOwner, private AgentOwner {
 public:
  // Both must outlive the monitor, which reports its findings to `sign_in`.
  UsersPassMonitor(AgentPool& pool, SignIn& sign_in);
  virtual ~UsersPassMonitor() = default;
  UsersPassMonitor(const UsersPassMonitor&) = delete;
  UsersPassMonitor& operator=(const UsersPassMonitor&) = delete;

 private:
  // Passes the router's verdict on a user's agent to SignIn, or starts a probe if it is ambiguous.
  void take_verdict(const ClientAgent& agent, const Failure* refusal);
  void start_probe();
  void on_ready() override { end_timer_.after(0); }
  void on_end(const Failure& failure) override;

  AgentPool& pool_;
  SignIn& sign_in_;
  std::unique_ptr<AgentBinding> probe_;
  // The pool's callbacks must not create or destroy a binding, so timers do that.
  Timer start_timer_;
  Timer end_timer_;
};

}  // namespace sluice::gateway
