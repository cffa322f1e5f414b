// Represents a client in the fleet. The agent runs the SDK's engine and session at its own UDP
// port, and is either the "own" agent of one WebSocket, or shared by all HTTP requests of one
// account. Code that changes its engine or session must call touch(), so that the agent gets a turn
// in AgentPool::work(). Use it from one thread only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "dataplane/gateway/agents/caller.hpp"
#include "dataplane/gateway/agents/pool.hpp"
#include "sdk/core/driver/driver.hpp"

namespace sluice::gateway {

class PubSubCalls;

// Returns the failure that a client gets while the router does not respond.
Failure no_router();
Failure failure_from(agentlib::Failure failure);

inline agentlib::Bytes bytes_in(std::string_view text) noexcept {
  return std::as_bytes(std::span(text));
}
inline std::string_view text_in(const agentlib::Message& message) noexcept {
  return {static_cast<const char*>(message.data), message.size};
}

class ClientAgent final : public FleetCaller, private agentlib::Network {
 public:
  ClientAgent(std::shared_ptr<Account> account, std::uint16_t port, const BindOptions& options);
  virtual ~ClientAgent();
  ClientAgent(const ClientAgent&) = delete;
  ClientAgent& operator=(const ClientAgent&) = delete;

  // These functions implement FleetCaller, in options.cpp, calls.cpp, counting.cpp and lookups.cpp.
  std::uint16_t tenant() const override { return account_->pass.claims.tenant; }
  // Returns the conversation key for calls that name none. Each pass and each user has its own.
  std::uint64_t default_conversation() const { return account_->conversation; }
  bool limits_calls() const override { return rights_->limits_calls(); }
  bool may_call(std::string_view name) const override { return rights_->may_call(name); }
  bool may_reach(std::string_view name) const override { return rights_->may_reach(name); }
  bool may_use(std::string_view server, std::string_view tool) const override {
    return rights_->may_use(server, tool);
  }
  bool is_user() const override { return rights_->is_user(); }
  bool has_only_tools() const override { return rights_->has_only_tools(); }
  bool may_log(const std::string& subject) override { return pool_.may_log(subject); }
  std::expected<std::unique_ptr<CallHandle>, Failure> ask(const Ask& ask,
                                                          OnReply on_reply) override;
  void count_unsent_call(const Ask& ask, const Failure& failure) override;
  std::unique_ptr<LookupHandle> resolve(std::string resolve, OnAnswer on_answer) override;
  std::shared_ptr<Listings>& listings() override { return listings_; }
  SharedCache<mcp::ServerList>& list_cache() override { return pool_.list_cache_; }
  SavedBindings& saved_bindings() override { return pool_.saved_bindings(); }
  std::optional<Failure> charge_listings(std::size_t bytes) override {
    return listings_memory_.try_set(bytes);
  }

  // The following functions are for the WebSocket that owns the agent.

  agentlib::Engine& engine() noexcept { return driver_.engine(); }
  agentlib::Session& session() noexcept { return driver_.session(); }
  agentlib::Driver& driver() noexcept { return driver_; }
  // Queues the agent for a turn().
  void touch();
  // These rights replace those of the account until the next renewal.
  void set_rights(std::shared_ptr<const Rights> rights) noexcept { rights_ = std::move(rights); }
  // Limits the messages that the client handles at once. Beyond the limit, senders prefer other
  // replicas or wait.
  void set_parallel(std::uint32_t count);
  // Sets the number of unhandled messages that the client has queued itself. The engine then lets
  // that many fewer messages wait.
  void set_client_backlog(std::uint32_t count) noexcept { client_backlog_ = count; }
  std::uint32_t client_backlog() const noexcept { return client_backlog_; }
  // Withdraws all capabilities and rejects new messages. Accepted messages get `ns` to finish.
  void drain(std::uint64_t ns);
  // Prepares for the agent's name to move to another gateway. The agent never registers again, and
  // keeps rejecting messages briefly before it ends, because a sender that gets no answer cannot
  // know whether its message has run.
  void await_successor();
  // Works like Engine::reply(), but queues the part until there is room, even after the owner has
  // disconnected. The owner gets SLUICE_EVENT_ROOM when the queue has emptied.
  void reply(std::uint64_t request, std::string_view part, std::uint32_t flags,
             std::uint16_t code = 0);
  // Tells the caller that its request will not be answered, after any queued parts of the reply.
  void give_up(std::uint64_t request, std::string_view why);
  bool has_queued_reply(std::uint64_t request) const { return unsent_.contains(request); }
  // Returns whether nothing is left to send, and the engine holds no more messages.
  bool has_sent_all() noexcept { return unsent_.empty() && engine().status().memory == 0; }
  // Set this while a capability update is pending. A router error other than a denial then does not
  // end the agent, because it may concern only the update.
  void set_offering(bool is_offering) noexcept { is_offering_ = is_offering; }

  // Checks the metadata and the user that the client has given for a call, against its pass.
  std::expected<CheckedContext, Failure> context_for(const GivenContext& given);
  // Returns why no call can start now: the router is unavailable, or the call limit is reached.
  std::optional<Failure> refusal_of_call() const;

  // The following functions are for the pool.

  Account& account() const noexcept { return *account_; }
  const Id& id() const noexcept { return id_; }
  std::uint16_t port() const noexcept { return port_; }
  bool is_open() const noexcept { return state_ == State::kOpen; }
  bool is_own() const noexcept { return is_own_; }
  // Returns whether offer_pass() is waiting for the router's answer.
  bool is_renewing() const noexcept { return renewal_ != nullptr; }
  // Returns whether the client has chosen the instance name, which is otherwise random.
  bool has_chosen_name() const noexcept { return has_chosen_name_; }
  bool was_open() const noexcept { return was_open_; }
  void add(AgentBinding& binding);
  void remove(AgentBinding& binding);
  // Handles a datagram from the router.
  void take(agentlib::Bytes datagram);
  // Call this when the connection to the router has come up.
  void attached();
  // Asks the router to switch the agent to this account's pass. Unless that fails at once, the
  // owners of the bindings get on_renewed().
  std::optional<Failure> offer_pass(std::shared_ptr<Account> account);
  // Ends this agent, because `successor` has registered the same name.
  void supersede(ClientAgent& successor);
  // Runs the timers, delivers events and sends datagrams. Returns false when the agent has finished
  // and must be destroyed.
  bool turn();
  void unregister();

 private:
  enum class State : std::uint8_t {
    kOpening,  // The first registration is pending.
    kOpen,
    kEnded,    // The agent waits for its remaining bindings to be destroyed.
    kClosing,  // The agent is sending its last messages.
  };
  class OpenCall;
  class OpenLookup;
  // Holds a part of a reply for which the engine had no room.
  struct Unsent {
    agentlib::Payload part;
    std::uint32_t flags;
    std::uint16_t code = 0;
    // If this is set, the entry is a queued give_up() instead of a part.
    std::string why_lost = {};
  };
  // Caches the router's answer to whether an agent offers a capability.
  struct Membership {
    std::uint64_t until_ns = 0;
    bool is_member = false;
  };
  // A query to the router fails after this time.
  static constexpr std::uint64_t kLookupNs = 3 * kNsPerSecond;

  // These functions implement agentlib::Network.
  Status send(std::size_t router, std::span<const agentlib::Datagram> datagrams) override;
  bool choose_source(std::size_t /*router*/) override { return false; }
  std::uint32_t datagram_bytes(std::size_t router) const override;

  std::uint64_t now_ns() const noexcept { return pool_.clock().now_ns(); }
  // Returns the owner of an own agent that is open, and otherwise null.
  AgentOwner* sole_owner() const noexcept;
  // Opens the agent once it is registered. Ends it if it is rejected, has expired or is unused.
  void watch_session();
  // Applies the router's answer to offer_pass(), if it has arrived.
  void watch_renewal();
  // Moves the agent with its bindings and memory charges to another account.
  void move_to(const std::shared_ptr<Account>& account);
  // Enters kEnded, and reports the failure, if there is one, to the owners of the bindings.
  void end(const std::optional<Failure>& failure);
  // Passes the engine's events to the calls and the owner. Returns whether there were any.
  bool deliver_events();
  void take_event(agentlib::Event& event);
  // Passes a request's queued reply parts to the engine, and returns whether none is left.
  bool send_queued_reply(std::uint64_t request);
  // Updates the memory charge. Near a limit, the agent rejects new messages as busy, and far beyond
  // it, the agent may be ended.
  void count_memory();
  // Enters kClosing, and returns true while the agent still has something to send or to wait for.
  bool keep_closing();
  void set_timer();

  // The following functions are defined in options.cpp.

  // Returns call options for the address `to`, or for the capability `function` if it is set.
  static Result<agentlib::CallOptions> target_of(std::string_view to, std::string_view function);
  // Validates the call, checks the client's rights, and returns the engine's options.
  std::expected<agentlib::CallOptions, Failure> options_of(const Ask& ask) const;

  // The following functions are defined in calls.cpp.

  // Passes replies and failures to the open calls. Returns whether the engine had any.
  bool deliver_replies();
  // Runs the `on_room` callback of CallHandle::write().
  void notify_writable(std::uint64_t call);

  // The following functions are defined in counting.cpp.

  // Returns the tool's name for the call statistics, without credentials, or null.
  static std::shared_ptr<const std::string> tool_of(const Ask& ask);
  // Adds a failure that the engine cannot see to the call statistics. `to` is an Ask::to. `member`
  // is the replica that answered, or nullopt if the engine never had the call.
  void count_failure(std::string_view to, std::shared_ptr<const std::string> tool,
                     CallFailure failure, const std::optional<Id>& member, std::string_view why,
                     const std::optional<TraceContext>& trace, std::uint16_t code = 0,
                     std::string_view function = {});
  // Cancels the calls in `concluded_` whose time has passed.
  void end_concluded();

  std::shared_ptr<Account> account_;
  std::shared_ptr<Account> renewal_;  // This account's pass awaits the router's answer.
  std::shared_ptr<const Rights> rights_ = account_->rights;
  AgentPool& pool_;
  const std::uint16_t port_;
  const bool is_own_;
  const bool has_chosen_name_;
  agentlib::Driver driver_;
  const Id id_;
  State state_ = State::kOpening;
  // This is the deadline for registering, for staying without a binding, or for closing.
  std::uint64_t until_ns_;
  // After await_successor(), the closing agent stays until this time.
  std::uint64_t stays_until_ns_ = 0;
  Timer timer_;
  MemoryCharge memory_{account_};  // This charge covers the engine, the publisher and `unsent_`.
  MemoryCharge listings_memory_{account_};  // This charge is set by charge_listings().
  std::vector<AgentBinding*> bindings_;
  // This many received messages may wait, including the client's backlog.
  std::uint32_t most_waiting_ = agentlib::EngineOptions().max_waiting;
  std::uint32_t client_backlog_ = 0;
  bool is_touched_ = false;
  bool is_offering_ = false;
  bool was_open_ = false;
  bool was_refused_ = false;  // The router rejected the first registration.
  bool is_superseded_ = false;
  std::unordered_map<std::uint64_t, std::deque<Unsent>> unsent_;  // The key is the request's id.
  std::size_t unsent_bytes_ = 0;
  std::unordered_map<std::uint64_t, OpenCall*> calls_;  // The key is the engine's call id.
  std::vector<OpenCall*> due_;  // These calls have work that no event of the engine announces.
  // These calls were destroyed after CallHandle::conclude(). Each pair holds the call's id and the
  // time until which its last part may arrive.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> concluded_;
  // This call's callback is running. The call's destructor resets the pointer.
  OpenCall* called_ = nullptr;
  // The key is an agent's id and a capability.
  std::map<std::pair<Id, std::string>, Membership> members_;
  std::unique_ptr<PubSubCalls> pubsub_;  // This object is created on first use.
  std::shared_ptr<Listings> listings_;   // The listings may own calls, so they are destroyed first.
};

}  // namespace sluice::gateway
