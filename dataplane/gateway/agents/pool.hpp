// The gateway's side of the router: the passes of its clients with what each of them uses, and
// their agents, each at a UDP port of its own. A pass is checked by registering with it, so the
// gateway needs no key. People who have signed in share one pass, but each has an account. No
// sockets: give it each datagram, run the clock, and call work(). One thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "config/gateway.hpp"
#include "dataplane/gateway/agents/caller.hpp"
#include "dataplane/gateway/common/check_limits.hpp"
#include "dataplane/gateway/common/clock.hpp"
#include "dataplane/gateway/common/refusals.hpp"
#include "dataplane/gateway/common/rights.hpp"
#include "dataplane/gateway/sign_in/token.hpp"
#include "sdk/core/engine/datagram.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::agentlib {
struct Event;
}

namespace sluice::gateway {

class ClientAgent;
class AgentPool;
class AgentBinding;

// The way to the router.
class RouterConnection {
 public:
  // Whether it has been away for longer than a restart takes.
  virtual bool is_lost() const = 0;
  virtual Endpoint router() const = 0;
  virtual std::uint32_t datagram_bytes() const = 0;
  // Datagrams can be lost.
  virtual void send(std::uint16_t port, std::span<const agentlib::Datagram> datagrams) = 0;

 protected:
  ~RouterConnection() = default;
};

// What counts against the limits of one pass, or of one user.
struct AccountUsage {
  std::size_t bindings = 0;
  std::size_t calls = 0;
  std::size_t memory = 0;
};

// A pass that is in use. It has been read, but only a registered agent proves it. A user has an
// account for each set of grants among the tokens, so that only requests with equal rights share
// an agent.
struct Account {
  // `token`: null for the holder of the pass.
  Account(AgentPool& its_pool, const Id& its_key, agent::Pass its_pass, const Token* token);
  ~Account();
  Account(const Account&) = delete;
  Account& operator=(const Account&) = delete;

  bool is_user() const noexcept { return !user.empty(); }
  std::string_view kind() const noexcept { return is_user() ? "user" : "pass"; }
  // Like refused(), but a user is told that a bad pass is the gateway's fault.
  Failure refusal(Refusal why, std::string detail) const;
  std::optional<Failure> expiry_refusal() const;

  AgentPool& pool;
  Id key;  // the hash of the whole text, with user and grants
  agent::Pass pass;
  std::string user;
  std::shared_ptr<const Rights> rights;
  std::uint64_t conversation = pass.claims.id;
  std::shared_ptr<AccountUsage> usage;
  ClientAgent* shared = nullptr;      // of its HTTP requests
  ClientAgent* verifier = nullptr;    // registers while the pass is unknown
  std::deque<AgentBinding*> waiting;  // for the checker
  std::size_t registered = 0;         // agents
};

// Counts bytes against the memory of a pass, and of all, for as long as it exists.
class MemoryCharge {
 public:
  explicit MemoryCharge(std::shared_ptr<Account> account) noexcept : account_(std::move(account)) {}
  ~MemoryCharge() { set(0); }
  MemoryCharge(const MemoryCharge&) = delete;
  MemoryCharge& operator=(const MemoryCharge&) = delete;

  Account& account() const noexcept { return *account_; }
  // From now on the bytes count for this pass.
  void move_to(std::shared_ptr<Account> account) noexcept;
  std::size_t bytes() const noexcept { return bytes_; }
  void set(std::size_t bytes) noexcept;
  // Like set(), unless more would pass a limit.
  std::optional<Failure> try_set(std::size_t bytes);
  // The refusal if so many more bytes would pass this share of a limit.
  std::optional<Failure> excess(std::size_t more = 0, std::size_t percent = 100) const;

 private:
  std::shared_ptr<Account> account_;
  std::size_t bytes_ = 0;
};

// Whoever has a binding: a connection, or the client of a WebSocket. These functions are never
// called from one that the owner has called, and must not make or destroy a binding.
class BindingOwner {
 public:
  // The router has registered the agent.
  virtual void on_ready() = 0;
  // The pass was refused, or has ended, or the agent must end.
  virtual void on_end(const Failure& failure) = 0;
  // The outcome of AgentPool::renew() or move_to_pass(). Without a refusal, the binding has the new
  // account.
  virtual void on_renewed(const std::optional<Failure>& /*refusal*/) {}

 protected:
  ~BindingOwner() = default;
};

// A client that has an agent of its own. The rules for the functions of BindingOwner apply.
class AgentOwner {
 public:
  // The agent holds its events back while this returns false.
  virtual bool has_room() const { return true; }
  virtual void on_event(agentlib::Event& /*event*/) {}
  // This is called at the end of each turn of the agent.
  virtual void on_turn() {}

 protected:
  ~AgentOwner() = default;
};

struct BindOptions {
  IpAddress from;
  AgentOwner* own_agent = nullptr;               // null: the account's shared agent is used
  std::string instance = {};                     // of an own agent; empty: any
  std::shared_ptr<const Token> token = nullptr;  // of a user, who is bound with the users' pass
  bool takes_over = false;                       // The client still has another connection.
};

// A connection's use of a pass, which binds it to an agent.
class AgentBinding {
 public:
  AgentBinding(std::shared_ptr<Account> account, BindOptions options, BindingOwner& owner);
  ~AgentBinding();
  AgentBinding(const AgentBinding&) = delete;
  AgentBinding& operator=(const AgentBinding&) = delete;

  const std::shared_ptr<Account>& account() const noexcept { return account_; }
  // False until BindingOwner::on_ready(), which a binding that is ready from its start does not
  // get.
  bool is_ready() const noexcept;
  ClientAgent& agent() const noexcept { return *agent_; }  // once it has been ready

 private:
  friend class ClientAgent;
  friend class AgentPool;

  std::shared_ptr<Account> account_;
  BindOptions options_;
  BindingOwner& owner_;
  ClientAgent* agent_ = nullptr;
};

struct GatewayCounters {
  std::array<std::uint64_t, kRefusals.size()> refused{};
  std::uint64_t requests = 0;  // of HTTP
  std::uint64_t calls = 0;     // of clients
  std::uint64_t failed_calls = 0;
  std::uint64_t served = 0;  // messages to clients
  std::size_t open_calls = 0;
  std::size_t memory = 0;

  void count(Refusal refusal) noexcept { ++refused[static_cast<std::size_t>(refusal)]; }
  void count(const Failure& failure) noexcept {
    if (failure.refusal) count(*failure.refusal);
  }
};

// The UDP ports of the agents, both included.
struct PortRange {
  std::uint16_t first = agent::kFirstProgramPort;
  std::uint16_t last = agent::kLastProgramPort;
};

class AgentPool {
 public:
  // All four must outlive it, and it all bindings. The limits may change.
  AgentPool(const config::GatewayLimits& limits, Clock& clock, RouterConnection& link,
            CheckLimits& checks, PortRange ports);
  ~AgentPool();
  AgentPool(const AgentPool&) = delete;
  AgentPool& operator=(const AgentPool&) = delete;

  std::expected<std::unique_ptr<AgentBinding>, Failure> bind(std::string_view pass,
                                                             BindOptions options,
                                                             BindingOwner& owner);

  // See FleetCaller::may_log().
  bool may_log(const std::string& subject);

  // Gives an own agent, which is ready, another pass of its service. Unless that is refused at
  // once, the owner gets on_renewed() when the router has answered; the old pass holds until then.
  // A user can only show another token.
  std::optional<Failure> renew(AgentBinding& binding, std::string_view pass, const Token* token);
  // Moves a user's agent, own or shared, to a new users' pass with its open calls. Unless that is
  // refused at once, all its owners get on_renewed(). A pending renewal takes precedence.
  std::optional<Failure> move_to_pass(AgentBinding& binding, std::string_view pass,
                                      const Token& token);
  // This is called when the router has accepted a user's agent, or has rejected its credential.
  std::function<void(const ClientAgent& agent, const Failure* refusal)> on_user_verdict;

  // Counts a new agent, offer or lookup of a pass, or refuses it: all passes share what the
  // router takes from one address, and the UDP ports.
  std::optional<Failure> count_request(const Account& account);

  void take(std::uint16_t port, agentlib::Bytes datagram);
  // Call this when the link has come up.
  void attached();
  bool has_work() const noexcept { return !touched_.empty(); }
  // Lets the agents call back and send.
  void work();
  // From now on nobody gets an agent of its own, and agents end with their last binding.
  void drain();
  bool is_draining() const noexcept { return is_draining_; }
  // The gateway is out of service while its router is, or is lost. Clients that have another
  // gateway should then use it; the others are still served.
  void set_out_of_service(bool is_out, bool may_be_restarting = false) noexcept {
    may_be_restarting_ = may_be_restarting;
    in_service_since_ns_ = is_out ? std::nullopt : std::optional(clock_.now_ns());
  }
  bool is_out_of_service() const noexcept { return !in_service_since_ns_; }
  // Whether the router is down, but has not been so for long.
  bool may_be_restarting() const noexcept { return may_be_restarting_; }
  bool is_in_service_for(std::uint64_t ns) const noexcept {
    return in_service_since_ns_ && clock_.now_ns() >= *in_service_since_ns_ + ns;
  }
  // Unregisters the agents that are left.
  void leave();

  const config::GatewayLimits& limits() const noexcept { return limits_; }
  Clock& clock() const noexcept { return clock_; }
  RouterConnection& link() const noexcept { return link_; }
  GatewayCounters& counters() noexcept { return counters_; }
  std::size_t agents() const noexcept { return agent_count_; }
  std::size_t passes() const noexcept { return accounts_.size(); }

 private:
  friend class ClientAgent;
  friend struct Account;

  // What the router has said about a pass.
  struct Verdict {
    std::uint64_t until_ns = 0;
    std::optional<Failure> refusal = std::nullopt;
    RateLimit requests{0, 1};  // of a good pass
  };
  struct FreePort {
    std::uint16_t port;
    std::uint64_t from_ns;
  };

  std::expected<std::shared_ptr<Account>, Failure> account_of(std::string_view pass,
                                                              const Token* token);
  std::optional<Failure> refusal_of_binding(const Account& account) const;
  const Verdict* verdict_of(const Id& key) const;
  std::optional<Failure> assign_agent(AgentBinding& binding);
  std::optional<Failure> count_check(const Account& account, const IpAddress& from);
  void note_pass_accepted(Account& account);
  void registered(ClientAgent& agent);
  // The agent has ended, or has left before the router's answer.
  void ended(ClientAgent& agent, bool was_registered, const std::optional<Failure>& failure);
  void release_waiting(Account& account, const std::optional<Failure>& failure);
  void remove(ClientAgent& agent);
  void sweep();

  const config::GatewayLimits& limits_;
  Clock& clock_;
  RouterConnection& link_;
  CheckLimits& checks_;
  const std::size_t first_port_;
  GatewayCounters counters_;
  std::unordered_map<Id, std::weak_ptr<Account>, IdHash> accounts_;
  std::unordered_map<std::string, std::weak_ptr<AccountUsage>> users_;
  std::unordered_map<Id, Verdict, IdHash> verdicts_;
  std::unordered_map<Id, ClientAgent*, IdHash> by_id_;        // those that have been registered
  std::unordered_map<std::string, std::uint64_t> logged_ns_;  // until when, by subject
  std::deque<FreePort> free_ports_;
  std::deque<ClientAgent*> touched_;
  SharedCache<mcp::ServerList> list_cache_{counters_.memory, limits_.memory_mb};
  Timer sweeper_;
  std::size_t agent_count_ = 0;
  bool may_be_restarting_ = false;
  bool is_draining_ = false;
  std::optional<std::uint64_t> in_service_since_ns_ = clock_.now_ns();
  std::vector<std::unique_ptr<ClientAgent>> by_port_;  // they use all of the above
};

}  // namespace sluice::gateway
