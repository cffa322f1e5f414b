// Handles requests that agents send as messages (types register, unregister, resolve): checks them
// as specified in agent.proto, applies them to the registry, and creates the reply, which returns
// to the sender of the request. Everything in a request is untrusted. Control thread only; time is
// injected.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "controlplane/registry/address_leases.hpp"
#include "controlplane/registry/agent_finder.hpp"
#include "controlplane/registry/credentials/credential_check.hpp"
#include "controlplane/registry/credentials/vouchers.hpp"
#include "controlplane/registry/delayed_replies.hpp"
#include "controlplane/registry/list_uploads.hpp"
#include "controlplane/registry/other_routers.hpp"
#include "controlplane/registry/recent_moves.hpp"
#include "controlplane/registry/registration_step.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/selector_requests.hpp"
#include "controlplane/registry/shares.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/base/rate_limit.hpp"
#include "sluice/link/messages.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::controlplane {

struct InBandOptions {
  Id router_id;
  std::string router_name;
  bool require_token = true;
  std::uint32_t requests_per_second = 5000;  // per source address
};

struct InBandCounters {
  std::uint64_t requests = 0;
  std::uint64_t accepted = 0;
  std::uint64_t refused = 0;       // answered with a refusal
  std::uint64_t malformed = 0;     // too damaged to be answered
  std::uint64_t rate_limited = 0;  // not answered
};

class CallReports;
class Resolver;
class Renewals;

class InBand {
 public:
  // All parts are required, and must outlive this object.
  struct Parts {
    Registry& registry;
    const Tenants& tenants;
    AddressLeases& addresses;
    SelectorRequests& selectors;
    Renewals& renewals;
    CallReports& reports;
    std::function<bool(std::uint32_t slot)> is_available;  // whether an agent can be reached now
    // Called for each accepted registration before the reply is sent. `is_new` is false if the same
    // program only renews its lease.
    std::function<void(const link::SlotHeader& request, bool is_new)> on_registered;
    ReplyPath replies;
    CredentialCheck::Hooks credentials;
  };
  InBand(Parts parts, const SipKey& key, InBandOptions options);
  InBand(const InBand&) = delete;
  InBand& operator=(const InBand&) = delete;

  // Call this once, when the router begins to exchange agents with others.
  void join_cluster(OtherRouters& others, AgentFinder& finder);

  CredentialCheck& credentials() { return credentials_; }
  const CredentialCheck& credentials() const { return credentials_; }
  const Vouchers& vouchers() const { return vouchers_; }
  // Addresses that a registration may name besides the one at which it arrives.
  void set_public_addresses(std::vector<IpAddress> addresses) { public_ = std::move(addresses); }
  // Limits the requests from one source address that an older dataplane passes on. A new limit
  // begins with full allowances.
  void set_request_limit(std::uint32_t per_second);
  Renewals& renewals() const { return renewals_; }

  // Handles a request that was received by the dataplane: logs it, and answers it as soon as the
  // reply may be sent.
  void receive(const link::SlotHeader& header, std::span<const std::uint8_t> message);

  using Pending = PendingRequest;
  struct Search;
  struct NameSearch;
  struct SelectorRequest;
  enum class Accepted : std::uint8_t { kNoAgent, kRenewal, kNewAgent };
  struct Outcome {
    std::vector<std::uint8_t> reply;  // envelope and payload; empty: no reply
    std::string log;                  // key=value text, or empty if nothing needs to be logged
    bool warn = false;
    std::optional<Pending> pending = std::nullopt;
    std::optional<Requester> asks = std::nullopt;  // another router must be asked for this agent
    std::shared_ptr<Search> search = nullptr;      // other routers must be asked: see complete()
    std::shared_ptr<SelectorRequest> selectors = nullptr;  // receive() completes the reply
    std::shared_ptr<NameSearch> names = nullptr;           // like `search`
    Accepted accepted = Accepted::kNoAgent;
  };
  // Handles a request and returns the outcome. `message` begins with the envelope; `from` is the
  // sender, `to` the router's address that the message was sent to, `answer` the reply of another
  // router if one was asked, `marks` the dataplane's (link::kFairlyMetered and others).
  Outcome handle(const Endpoint& from, std::span<const std::uint8_t> message, Time now,
                 const IpAddress& to = {},
                 std::optional<OtherRouters::Answer> answer = std::nullopt,
                 std::uint32_t marks = 0);
  // Decides the reply to a pending request when the journal has stored the change or has failed to.
  // A new agent that could not be stored is removed again and gets a refusal. One that was already
  // known gets its reply even then: its data is in memory, and its record will be written later.
  Outcome settle(Outcome granted, const Status& durable, Time now);

  // Creates the reply to a request to resolve a name when the other routers have answered.
  Outcome complete(const Outcome& partial, const FoundAgents& found);
  Outcome complete_names(const Outcome& partial, FoundNames found);

  bool is_leaving() const { return others_ != nullptr && others_->is_leaving(); }
  bool is_out_of_service() const { return others_ != nullptr && others_->is_out_of_service(); }
  const InBandCounters& counters() const { return counters_; }

 private:
  struct Request;

  bool allowed(const IpAddress& address, std::uint64_t now_ns);
  Outcome refuse(const Request& request, int status, const std::string& why,
                 std::uint64_t accepted_ns = 0);
  Outcome refuse(const Request& request, const Error& error);
  Outcome refuse(const Request& request, const Denied& denied);
  Outcome do_register(const Request& request);
  // Runs the steps of a registration that has passed all checks, and requests its lease.
  Outcome grant(const Request& request, const agent::Register& body,
                std::span<const std::string> capabilities, bool standby);
  void begin_reply(const Request& request, const Leases::Granted& granted, bool standby,
                   agent::RegisterReply& reply) const;
  Outcome request_list(const Request& request, const std::string& digest);
  void describe(const Request& request, const std::string& name, bool standby,
                const Leases::Granted& granted, Outcome& outcome);
  bool is_for_this_router(const Request& request, const std::string& router) const;
  // Each of these functions returns an outcome if the agent cannot be registered at this router, or
  // not yet.
  std::optional<Outcome> check_other_routers(const Request& request, const std::string& router);
  std::optional<Outcome> check_standby(const Request& request, const std::string& router);
  Outcome refuse_other_router(const Request& request, const std::string& router);
  Outcome refuse_conflict(const Request& request);
  void answer(const link::SlotHeader& header, Outcome outcome);
  Outcome do_unregister(const Request& request);
  Outcome do_resolve(const Request& request);
  std::optional<Outcome> lease_address(const Request& request, const std::string& text,
                                       Resolver& resolver);
  Outcome resolved(const Request& request, const Resolver& resolver);
  Outcome do_bindings(const Request& request, const std::string& ids);
  Outcome do_trust(const Request& request, std::uint32_t tenant);
  Outcome do_select(const Request& request, const agent::RecordQuery& record);
  Outcome do_list(const Request& request, const agent::NameQuery& query);
  void complete_selectors(const link::SlotHeader& header, const Outcome& outcome);
  std::string router_name(const Id& id) const;  // empty: it is not a router
  std::vector<std::uint8_t> reply_to(const Request& request, MessageType type,
                                     const std::string& payload) const;

  void log(const Outcome& outcome);

  Registry& registry_;
  const Tenants& tenants_;
  SipKey key_;
  InBandOptions options_;
  CredentialCheck credentials_;
  Vouchers vouchers_{tenants_};
  AddressLeases& addresses_;
  SelectorRequests& selectors_;
  Renewals& renewals_;
  std::function<bool(std::uint32_t)> is_available_;
  std::function<void(const link::SlotHeader&, bool)> on_registered_;
  // These two are null until join_cluster().
  OtherRouters* others_ = nullptr;
  AgentFinder* finder_ = nullptr;
  std::vector<std::unique_ptr<RegistrationStep>> steps_;
  DelayedReplies replies_;
  std::vector<IpAddress> public_;
  RecentMoves moves_;
  ListUploads lists_{registry_.agents()};
  TenantLines request_lines_{200, 20'000'000};
  TenantLines refusal_lines_{20, 500'000'000};
  InBandCounters counters_;
  // Indexed by a hash of the sender's address: senders with the same hash share a limit, which
  // bounds the memory.
  std::vector<RateLimit> limits_;
};

}  // namespace sluice::controlplane
