// Manages the clients' passes, their resource usage and their agents, each of which has its own UDP
// port. A pass is verified by registering with it, so the gateway needs no key. Signed-in users
// share one pass, but have separate accounts. The pool has no sockets: give it each datagram, run
// the clock, and call work(). Use it from one thread only.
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
#include "dataplane/gateway/common/saved_bindings.hpp"
#include "dataplane/gateway/sign_in/token.hpp"
#include "sdk/core/engine/common/datagram.hpp"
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

// The agents send their datagrams to the router through this interface.
class RouterConnection {
 public:
  // Returns whether the router has been unavailable for longer than a restart takes.
  virtual bool is_lost() const = 0;
  virtual Endpoint router() const = 0;
  // Returns the maximum size of a datagram.
  virtual std::uint32_t datagram_bytes() const = 0;
  // Sends from an agent's UDP port. Datagrams can be lost.
  virtual void send(std::uint16_t port, std::span<const agentlib::Datagram> datagrams) = 0;

 protected:
  ~RouterConnection() = default;
};

// Counts the connections, open calls and bytes of one pass or one user, for their limits.
struct AccountUsage {
  std::size_t bindings = 0;
  std::size_t calls = 0;
  std::size_t memory = 0;
};

// Represents a pass that is in use. The pass has been parsed, but only a registered agent proves it
// valid. A user has one account for each distinct set of grants in the user's tokens, so that only
// requests with equal rights share an agent.
struct Account {
  // `token` is null unless the account belongs to a signed-in user.
  Account(AgentPool& its_pool, const Id& its_key, agent::Pass its_pass, const Token* token);
  ~Account();
  Account(const Account&) = delete;
  Account& operator=(const Account&) = delete;

  bool is_user() const noexcept { return !user.empty(); }
  std::string_view kind() const noexcept { return is_user() ? "user" : "pass"; }
  // Works like refused(), but tells a user that a bad pass is the gateway's fault.
  Failure refusal(Refusal why, std::string detail) const;
  // Returns a refusal if the pass has expired.
  std::optional<Failure> expiry_refusal() const;

  AgentPool& pool;
  Id key;  // This is a hash of the pass's text, the user and the grants.
  agent::Pass pass;
  std::string user;
  std::shared_ptr<const Rights> rights;
  std::uint64_t conversation = pass.claims.id;  // HTTP calls use this conversation key by default.
  std::shared_ptr<AccountUsage> usage;          // All accounts of one user share their usage.
  ClientAgent* shared = nullptr;                // This agent makes the calls of all HTTP requests.
  ClientAgent* verifier = nullptr;    // This agent's pending registration verifies the pass.
  std::deque<AgentBinding*> waiting;  // These bindings wait for that verification.
  std::size_t registered = 0;         // This many agents are registered with the pass.
};

// Counts bytes against the memory limits of an account and of the gateway, until it is destroyed.
class MemoryCharge {
 public:
  explicit MemoryCharge(std::shared_ptr<Account> account) noexcept : account_(std::move(account)) {}
  ~MemoryCharge() { set(0); }
  MemoryCharge(const MemoryCharge&) = delete;
  MemoryCharge& operator=(const MemoryCharge&) = delete;

  Account& account() const noexcept { return *account_; }
  void move_to(std::shared_ptr<Account> account) noexcept;
  std::size_t bytes() const noexcept { return bytes_; }
  void set(std::size_t bytes) noexcept;
  // Works like set(), but returns a refusal instead if an increase would exceed a limit.
  std::optional<Failure> try_set(std::size_t bytes);
  // Returns a refusal if `more` additional bytes would exceed this percentage of either limit.
  std::optional<Failure> excess(std::size_t more = 0, std::size_t percent = 100) const;

 private:
  std::shared_ptr<Account> account_;
  std::size_t bytes_ = 0;
};

// Receives the events of a binding. These functions are never called from within a call that the
// owner has made, and must not create or destroy a binding.
class BindingOwner {
 public:
  // The router has registered the agent.
  virtual void on_ready() = 0;
  // The pass was rejected or has expired, or the agent must end for another reason.
  virtual void on_end(const Failure& failure) = 0;
  // Reports the outcome of AgentPool::renew() or move_to_pass(). Without a refusal, the binding has
  // the new account.
  virtual void on_renewed(const std::optional<Failure>& /*refusal*/) {}

 protected:
  ~BindingOwner() = default;
};

// A client that has its own agent implements this interface, under the rules of BindingOwner.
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
  IpAddress from;  // The client's address limits how often unknown passes are verified.
  // This owner gets its own agent. With null, the account's shared agent is used.
  AgentOwner* own_agent = nullptr;
  // This is the last part of an own agent's name. If it is empty, the gateway chooses one.
  std::string instance = {};
  // The instance that a stand-in replaces. Subscribers are told if the gateway chooses the name.
  std::string stands_in_for = {};
  // A signed-in user has a token, and is bound with the users' pass.
  std::shared_ptr<const Token> token = nullptr;
  bool takes_over = false;  // The client still has another connection.
};

// Ties a connection to an account and its agent, and counts towards the connection limit.
class AgentBinding {
 public:
  AgentBinding(std::shared_ptr<Account> account, BindOptions options, BindingOwner& owner);
  ~AgentBinding();
  AgentBinding(const AgentBinding&) = delete;
  AgentBinding& operator=(const AgentBinding&) = delete;

  const std::shared_ptr<Account>& account() const noexcept { return account_; }
  // Returns whether the agent is registered. A binding that is ready from the start gets no
  // BindingOwner::on_ready().
  bool is_ready() const noexcept;
  // Call this only after the binding has become ready.
  ClientAgent& agent() const noexcept { return *agent_; }

 private:
  friend class ClientAgent;
  friend class AgentPool;

  std::shared_ptr<Account> account_;
  BindOptions options_;
  BindingOwner& owner_;
  ClientAgent* agent_ = nullptr;
};

struct GatewayCounters {
  // The index is the Refusal.
  std::array<std::uint64_t, kRefusals.size()> refused{};
  std::uint64_t requests = 0;  // Counts HTTP requests.
  std::uint64_t calls = 0;     // Counts the calls that clients have made.
  std::uint64_t failed_calls = 0;
  std::uint64_t served = 0;  // Counts the messages delivered to clients.
  std::size_t open_calls = 0;
  std::size_t memory = 0;  // All accounts and the list cache use this many bytes.

  void count(Refusal refusal) noexcept { ++refused[static_cast<std::size_t>(refusal)]; }
  void count(const Failure& failure) noexcept {
    if (failure.refusal) count(*failure.refusal);
  }
};

// The agents get their UDP ports from this inclusive range.
struct PortRange {
  std::uint16_t first = agent::kFirstProgramPort;
  std::uint16_t last = agent::kLastProgramPort;
};

class AgentPool {
 public:
  // The four references must outlive the pool, which must outlive all bindings. The limits may
  // change.
  AgentPool(const config::GatewayLimits& limits, Clock& clock, RouterConnection& link,
            CheckLimits& checks, PortRange ports);
  ~AgentPool();
  AgentPool(const AgentPool&) = delete;
  AgentPool& operator=(const AgentPool&) = delete;

  // Binds a connection to an agent with this pass, and creates the agent if necessary. Unless the
  // binding is ready at once, `owner` gets on_ready() or on_end() later.
  std::expected<std::unique_ptr<AgentBinding>, Failure> bind(std::string_view pass,
                                                             BindOptions options,
                                                             BindingOwner& owner);

  // Allows one log line per minute about this subject, and 20 about all subjects together.
  bool may_log(const std::string& subject);

  // Gives a ready own agent another pass of its service. Unless that is refused at once, the owner
  // gets on_renewed() when the router has answered, and the old pass applies until then. A user can
  // only present another token of the same user.
  std::optional<Failure> renew(AgentBinding& binding, std::string_view pass, const Token* token);
  // Moves a user's agent, own or shared, to a new users' pass with its open calls. Unless that is
  // refused at once, all its owners get on_renewed(). A pending renewal takes precedence.
  std::optional<Failure> move_to_pass(AgentBinding& binding, std::string_view pass,
                                      const Token& token);
  // This is called when the router has accepted a user's agent, or has rejected its credential.
  std::function<void(const ClientAgent& agent, const Failure* refusal)> on_user_verdict;

  // Counts a new agent, capability update or lookup against the account's rate limit, or refuses
  // it. The limit protects the UDP ports and the router's request quota, which all accounts share.
  std::optional<Failure> count_request(const Account& account);

  // Passes a datagram from the router to the agent at this UDP port.
  void take(std::uint16_t port, agentlib::Bytes datagram);
  // Call this when the link has come up.
  void attached();
  bool has_work() const noexcept { return !touched_.empty(); }
  // Gives each touched agent a turn to run its callbacks and send, and destroys finished agents.
  void work();
  // From now on, no client gets its own agent, and agents end with their last binding.
  void drain();
  bool is_draining() const noexcept { return is_draining_; }
  // The gateway is out of service while its router is out of service or down. Clients that have
  // another gateway should then use it; the others are still served.
  void set_out_of_service(bool is_out, bool may_be_restarting = false) noexcept {
    may_be_restarting_ = may_be_restarting;
    in_service_since_ns_ = is_out ? std::nullopt : std::optional(clock_.now_ns());
  }
  bool is_out_of_service() const noexcept { return !in_service_since_ns_; }
  // Returns whether the router is down, but not for longer than a restart can take.
  bool may_be_restarting() const noexcept { return may_be_restarting_; }
  bool is_in_service_for(std::uint64_t ns) const noexcept {
    return in_service_since_ns_ && clock_.now_ns() >= *in_service_since_ns_ + ns;
  }
  void leave();

  const config::GatewayLimits& limits() const noexcept { return limits_; }
  Clock& clock() const noexcept { return clock_; }
  RouterConnection& link() const noexcept { return link_; }
  // Returns the reader of the file that lists which MCP servers have rules or policies. The file
  // is used when the control plane does not answer.
  SavedBindings& saved_bindings() noexcept { return saved_bindings_; }
  GatewayCounters& counters() noexcept { return counters_; }
  std::size_t agents() const noexcept { return agent_count_; }
  std::size_t passes() const noexcept { return accounts_.size(); }

 private:
  friend class ClientAgent;
  friend struct Account;

  // Caches whether the router has accepted or rejected a pass.
  struct Verdict {
    std::uint64_t until_ns = 0;
    std::optional<Failure> refusal = std::nullopt;
    RateLimit requests{0, 1};  // count_request() applies this limit to an accepted pass.
  };
  struct FreePort {
    std::uint16_t port;
    // The port may be reused from this time, when no late datagrams are expected.
    std::uint64_t from_ns;
  };

  // Finds or creates the account. Fails if the pass is malformed or has expired, or if the user has
  // no rights.
  std::expected<std::shared_ptr<Account>, Failure> account_of(std::string_view pass,
                                                              const Token* token);
  // Returns a refusal if the account has reached its connection limit.
  std::optional<Failure> refusal_of_binding(const Account& account) const;
  // Returns the cached verdict for an Account::key, or null if there is none or it has expired.
  const Verdict* verdict_of(const Id& key) const;
  // Gives the binding its agent, or lets it wait until the pass has been verified.
  std::optional<Failure> assign_agent(AgentBinding& binding);
  // Applies the rate limit for unknown passes. Users are exempt, because their token was counted.
  std::optional<Failure> count_check(const Account& account, const IpAddress& from);
  // Records that the router has registered one more agent with this pass.
  void note_pass_accepted(Account& account);
  // An agent reports its first registration here, which ends any older agent of the same name.
  void registered(ClientAgent& agent);
  // An agent reports its end here. If the router has rejected its pass, that verdict is cached.
  void ended(ClientAgent& agent, bool was_registered, const std::optional<Failure>& failure);
  // Assigns agents to the bindings in Account::waiting, or ends them with this failure.
  void release_waiting(Account& account, const std::optional<Failure>& failure);
  void remove(ClientAgent& agent);
  // Removes expired verdicts and frees spare buffers, every 10 s.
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
  // This map has only agents that have been registered.
  std::unordered_map<Id, ClientAgent*, IdHash> by_id_;
  // Each subject of may_log() is suppressed until its time.
  std::unordered_map<std::string, std::uint64_t> logged_ns_;
  std::deque<FreePort> free_ports_;
  std::deque<ClientAgent*> touched_;  // These agents wait for their turn in work().
  SharedCache<mcp::ServerList> list_cache_{counters_.memory, limits_.memory_mb};
  SavedBindings saved_bindings_;
  Timer sweeper_;
  std::size_t agent_count_ = 0;
  bool may_be_restarting_ = false;
  bool is_draining_ = false;
  std::optional<std::uint64_t> in_service_since_ns_ = clock_.now_ns();
  // The agents use the members above, so they must be destroyed first.
  std::vector<std::unique_ptr<ClientAgent>> by_port_;
};

}  // namespace sluice::gateway
