// One agent of the gateway: the engine and the session of the agents' library, at a UDP port of the
// link. It belongs to one WebSocket, or to all HTTP requests of one account. Whoever changes
// its engine or session calls touch(); it then gets a turn in AgentPool::work(). One thread.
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

  // Caller (options.cpp, calls.cpp, counting.cpp, lookups.cpp)
  std::uint64_t default_conversation() const override { return account_->conversation; }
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
  std::optional<Failure> charge_listings(std::size_t bytes) override {
    return listings_memory_.try_set(bytes);
  }

  // For the owner of an own agent.
  agentlib::Engine& engine() noexcept { return driver_.engine(); }
  agentlib::Session& session() noexcept { return driver_.session(); }
  agentlib::Driver& driver() noexcept { return driver_; }
  void touch();
  // These rights replace those of the account until the next renewal.
  void set_rights(std::shared_ptr<const Rights> rights) noexcept { rights_ = std::move(rights); }
  // So many messages at a time; beyond that, senders prefer other members or wait.
  void set_parallel(std::uint32_t count);
  // The client has so many unhandled messages that the engine does not count. They use up its room.
  void set_client_backlog(std::uint32_t count) noexcept { client_backlog_ = count; }
  std::uint32_t client_backlog() const noexcept { return client_backlog_; }
  // Leaves all capabilities and turns new messages away; accepted ones get so much time.
  void drain(std::uint64_t ns);
  // Its name is about to go to another gateway. It never registers again, and at its end goes on
  // refusing for a moment: a sender that meets silence cannot know whether its message has run.
  void await_successor();
  // Like Engine::reply(), but keeps the part until there is room, also after the owner has gone.
  // The owner gets SLUICE_EVENT_ROOM when the last kept part has left.
  void reply(std::uint64_t request, std::string_view part, std::uint32_t flags,
             std::uint16_t code = 0);
  // Like Engine::give_up(), behind the kept parts.
  void give_up(std::uint64_t request, std::string_view why);
  bool has_queued_reply(std::uint64_t request) const { return unsent_.contains(request); }
  // Whether the other agents have all that this one has sent.
  bool has_sent_all() noexcept { return unsent_.empty() && engine().status().memory == 0; }
  // Refusals of the router may then be about the capabilities.
  void set_offering(bool is_offering) noexcept { is_offering_ = is_offering; }

  // Why the pass may not begin another call at present.
  std::optional<Failure> refusal_of_call() const;

  // For the pool.
  Account& account() const noexcept { return *account_; }
  const Id& id() const noexcept { return id_; }
  std::uint16_t port() const noexcept { return port_; }
  bool is_open() const noexcept { return state_ == State::kOpen; }
  bool is_own() const noexcept { return is_own_; }
  bool is_renewing() const noexcept { return renewal_ != nullptr; }
  bool has_chosen_name() const noexcept { return has_chosen_name_; }
  bool was_open() const noexcept { return was_open_; }
  void add(AgentBinding& binding);
  void remove(AgentBinding& binding);
  void take(agentlib::Bytes datagram);
  void attached();
  std::optional<Failure> offer_pass(std::shared_ptr<Account> account);
  // Another agent has its name now.
  void supersede(ClientAgent& successor);
  // Returns false when the agent has gone.
  bool turn();
  void unregister();

 private:
  enum class State : std::uint8_t {
    kOpening,
    kOpen,
    kEnded,    // its owners have been told, and have not all left yet
    kClosing,  // its last messages are on their way
  };
  class OpenCall;
  class OpenLookup;
  struct Unsent {
    agentlib::Payload part;
    std::uint32_t flags;
    std::uint16_t code = 0;
    std::string why_lost = {};  // not empty: in place of a part
  };
  struct Membership {
    std::uint64_t until_ns = 0;
    bool is_member = false;
  };
  static constexpr std::uint64_t kLookupNs = 3 * kNsPerSecond;

  // agentlib::Network
  Status send(std::size_t router, std::span<const agentlib::Datagram> datagrams) override;
  bool choose_source(std::size_t /*router*/) override { return false; }
  std::uint32_t datagram_bytes(std::size_t router) const override;

  std::uint64_t now_ns() const noexcept { return pool_.clock().now_ns(); }
  AgentOwner* sole_owner() const noexcept;
  void watch_session();
  void watch_renewal();
  void move_to(const std::shared_ptr<Account>& account);
  void end(const std::optional<Failure>& failure);
  bool deliver_events();
  void take_event(agentlib::Event& event);
  bool send_queued_reply(std::uint64_t request);
  void count_memory();
  bool keep_closing();
  void set_timer();

  // options.cpp
  static Result<agentlib::CallOptions> target_of(std::string_view to, std::string_view function);
  std::expected<agentlib::CallOptions, Failure> options_of(const Ask& ask) const;

  // calls.cpp
  bool deliver_replies();
  void notify_writable(std::uint64_t call);

  // counting.cpp
  static std::shared_ptr<const std::string> tool_of(const Ask& ask);
  // `to`: as in Ask. `member`: that has answered; none: the engine never had the call.
  void count_failure(std::string_view to, std::shared_ptr<const std::string> tool,
                     CallFailure failure, const std::optional<Id>& member, std::string_view why,
                     const std::optional<TraceContext>& trace, std::uint16_t code = 0,
                     std::string_view function = {});
  void end_concluded();

  std::shared_ptr<Account> account_;
  std::shared_ptr<Account> renewal_;  // that the router has not answered yet
  std::shared_ptr<const Rights> rights_ = account_->rights;
  AgentPool& pool_;
  const std::uint16_t port_;
  const bool is_own_;
  const bool has_chosen_name_;
  agentlib::Driver driver_;
  const Id id_;
  State state_ = State::kOpening;
  std::uint64_t until_ns_;  // of opening, of waiting for the next request, or of closing
  std::uint64_t stays_until_ns_ = 0;
  Timer timer_;
  MemoryCharge memory_{account_};
  MemoryCharge listings_memory_{account_};
  std::vector<AgentBinding*> bindings_;
  std::uint32_t most_waiting_ = agentlib::EngineOptions().max_waiting;
  std::uint32_t client_backlog_ = 0;
  bool is_touched_ = false;
  bool is_offering_ = false;
  bool was_open_ = false;
  bool was_refused_ = false;  // at its first registration
  bool is_superseded_ = false;
  std::unordered_map<std::uint64_t, std::deque<Unsent>> unsent_;  // by request
  std::size_t unsent_bytes_ = 0;
  std::unordered_map<std::uint64_t, OpenCall*> calls_;  // by the engine's id
  std::vector<OpenCall*> due_;                          // have work that no event announces
  std::vector<std::pair<std::uint64_t, std::uint64_t>> concluded_;  // calls, and until when
  OpenCall* called_ = nullptr;  // null once its callback has destroyed it
  std::map<std::pair<Id, std::string>, Membership> members_;  // by agent and capability
  std::unique_ptr<PubSubCalls> pubsub_;                       // from their first use
  std::shared_ptr<Listings> listings_;                        // may have calls
};

}  // namespace sluice::gateway
