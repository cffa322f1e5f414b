// Keeps an agent registered with its routers, with its capabilities and selectors, and the ids of
// its expressions valid. Creates requests and reads the answers; has no sockets and no clock. One
// thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/session/credential_keeper.hpp"
#include "sdk/core/session/identity.hpp"
#include "sdk/core/session/long_list.hpp"
#include "sdk/core/session/registration_state.hpp"
#include "sdk/core/session/replies.hpp"
#include "sdk/core/session/return_path.hpp"
#include "sdk/core/session/router_list.hpp"
#include "sdk/core/session/router_responses.hpp"
#include "sdk/core/session/router_selection.hpp"
#include "sdk/core/session/selectors.hpp"
#include "sdk/core/session/tickets.hpp"
#include "sdk/core/session/trust.hpp"
#include "sluice/agent/request_clock.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::agentlib {

class Session {
 public:
  // A datagram for one of the routers.
  struct Request {
    std::size_t router;
    std::string bytes;
    bool is_echo = false;  // to the agent itself: see ReturnPath
  };
  struct Time {
    std::uint64_t steady_ns;
    std::uint64_t epoch_ns;  // since 1970
  };

  // What the first router has said about reports of calls.
  struct ReportTerms {
    std::optional<Ticket> ticket;  // nullopt: it takes none
    Id router;
    std::uint64_t interval_s = 0;
    std::uint32_t replies = 0;  // grows with each registration
    bool wants_error_texts = false;
  };

  // `datagram_bytes`: the largest that a registration may have.
  Session(Identity identity, std::size_t datagram_bytes);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // See Failover::spread().
  void spread() noexcept { selection_.spread(seed()); }

  // For an agent that the operator has defined on the router: it only asks questions. Call this
  // before next().
  void forgo_registration() {
    registers_ = false;
    selection_.cancel_copy();
    selectors_.abandon();
  }

  // Lets other agents use the same address and port. Call this before next().
  void share_endpoint() noexcept { incarnation_ = 0; }

  const Identity& identity() const noexcept { return identity_; }
  // The address of a router on this host is known once the agent is attached to it.
  void set_address(std::size_t router, const Endpoint& address) {
    static_cast<Endpoint&>(identity_.routers[router]) = address;
  }
  void set_routers(const RouterList& list, std::uint64_t now_ns);
  // Returns the next request to send now, if any. The caller must send it.
  std::optional<Request> next(const Time& now);
  std::uint64_t next_ns() const noexcept;
  // Processes a router's reply or notice, or the agent's own echo. `source`: the address of the
  // socket that received it, by which the session detects NAT; nullopt if there is none.
  void input(std::size_t router, const Envelope& envelope, std::string_view payload,
             std::uint64_t now_ns, const std::optional<Endpoint>& source = std::nullopt);
  // Call this for each message that a router forwards to the agent.
  void heard(std::size_t router, std::uint64_t now_ns) noexcept {
    if (router == selection_.first()) return_path_.heard(now_ns);
  }
  // Whether the agent has registered again since the last call, after its messages were denied.
  bool take_repaired() noexcept { return state_.pop_repaired(); }
  // Once the agent is registered, this is later than any request of an earlier program.
  std::uint64_t last_request_ns() const noexcept { return clock_.last_ns(); }
  const ReportTerms& report_terms() const noexcept { return report_terms_; }
  // From the first router to the most distant one, as of the last registration.
  std::uint64_t cluster_round_trip_ns() const noexcept { return cluster_round_trip_ns_; }
  TrustKeeper& trust() noexcept { return trust_; }
  // Whether the agent seals if its tenant does.
  bool seals() const noexcept { return credential_.has_pass() && identity_.payload_keys.empty(); }
  Selectors& selectors() noexcept { return selectors_; }
  std::optional<std::string> take_credential_warning() { return credential_.pop_warning(); }
  // Returns a warning from the first router once, although each of its replies repeats it.
  std::optional<std::string> take_router_warning() {
    if (!std::exchange(is_router_warning_new_, false)) return std::nullopt;
    return router_warning_;
  }
  // Registers with a new pass. If the router refuses it, the earlier one stays. Fails at once if it
  // is not for this agent.
  Status offer_pass(agent::Pass pass, std::uint64_t now_ns);
  // Returns the router's decision about the pass that was offered last, once.
  std::optional<Status> take_pass_outcome() { return credential_.pop_outcome(); }

  // Offers a capability. The router knows it when confirmed() has reached the returned number.
  Result<std::uint64_t> serve(const std::string& capability, std::uint64_t now_ns);
  // Offers all of the capabilities, or none of them.
  Result<std::uint64_t> serve_all(std::span<const std::string> capabilities, std::uint64_t now_ns);
  // Like serve_all(), for new capabilities. If the router refuses them, they are withdrawn, and the
  // agent stays registered. end_trial() also withdraws them if the trial is not decided.
  Status begin_trial(const std::vector<std::string>& capabilities, std::uint64_t now_ns);
  bool has_trial() const noexcept { return trial_.has_value(); }
  bool is_trial_decided() const noexcept {
    return !trial_ || trial_->refusal || confirmed_ >= trial_->change;
  }
  Status end_trial(std::uint64_t now_ns);
  static Error unconfirmed();
  bool offers(const std::string& capability) const noexcept;
  bool offers_any() const noexcept { return !capabilities_.empty(); }
  // Removes a capability that a router refuses; otherwise it would refuse all later registrations.
  void withdraw(const std::string& capability, std::uint64_t now_ns);
  void withdraw_all(std::span<const std::string> capabilities, std::uint64_t now_ns);
  // Lets capability_of() know the present capabilities after their withdrawal, for messages that
  // are on their way.
  void remember_offers() { remembered_ = capabilities_; }
  // Makes a draining router wait for this agent, whose name will follow a stand-in.
  void announce_move(std::uint64_t now_ns) { selection_.announce_departure(now_ns); }
  // Whether error() says only that a router has seen a later request under this name.
  bool is_outdated() const noexcept { return state_.is_outdated(); }
  // Call this before next() if another session has just given up this name.
  void announce_arrival() noexcept { selection_.announce_arrival(); }
  // Takes the agent out of all subscriptions and capabilities; capability_of() still knows these.
  void leave(std::uint64_t now_ns);
  bool has_left() const noexcept { return is_leaving_ && confirmed_ == changes_; }
  // The capability whose id begins with these 7 bytes, or nullptr.
  std::shared_ptr<const std::string> capability_of(std::uint64_t id_begin) const noexcept;
  std::uint64_t confirmed() const noexcept { return confirmed_; }
  bool is_confirmed() const noexcept { return confirmed_ == changes_; }

  // For a program that asks the router by itself: a new number, which the answer repeats, and the
  // datagram for a serialized Resolve. input() ignores the answer.
  std::uint32_t new_question() noexcept { return ++sequence_; }
  std::string question(std::uint32_t number, const std::string& resolve, const Time& now) {
    return signed_request(MessageType::kResolve, resolve, number, now);
  }
  // Returns an envelope from the agent to itself.
  Envelope envelope_of(MessageType type, std::uint32_t sequence) const;

  // Returns the id for an expression, or the error if a router refuses it; nullopt while the router
  // is still being asked. Routers forget expressions after a while, so they are renewed while in
  // use.
  std::optional<Result<Id>> address_of(const std::string& expression, std::uint64_t now_ns);
  // Call this if a message to this id was undeliverable: the router may have forgotten the id.
  void lost_address(const Id& id, std::uint64_t now_ns);
  // Call this when another router has become the first one.
  void renew_addresses(std::uint64_t now_ns);

  bool is_registered() const noexcept { return state_.is_registered(); }
  // Whether it is registered, and does not wait for its first voucher.
  bool is_ready(std::uint64_t now_ns) const noexcept {
    return is_registered() && !trust_.is_pending(now_ns);
  }
  // Whether NAT lies between the agent and its first router.
  bool is_translated() const noexcept { return is_translated_; }
  // Whether agents that prefer the first router should return to it.
  bool invites_return() const noexcept { return selection_.invites_return(); }
  std::size_t preferred_router() const noexcept { return selection_.preferred(); }
  // Why the last registration failed.
  const std::optional<Error>& error() const noexcept { return state_.error(); }
  // Why the agent's calls must fail; nullptr if they may succeed. See RouterResponses.
  const Error* denial() const noexcept { return responses_.denial(selection_.first()); }
  // Whether all routers refuse a credential that cannot be replaced.
  bool is_refused_for_good() const noexcept {
    return !credential_.follows_file() && responses_.all_refuse_credential();
  }
  // How many registrations have failed because a router refused them.
  std::uint64_t refusals() const noexcept { return state_.refusals(); }
  std::size_t router() const noexcept { return selection_.first(); }
  std::optional<std::size_t> standby() const noexcept { return selection_.standby(); }
  // router(), or the one that will replace it.
  std::size_t target() const noexcept { return selection_.target(); }
  // Whether the agent neither changes its router nor prepares to do so.
  bool is_settled() const noexcept { return selection_.is_settled(); }
  // Whether a planned move waits only for the answer of the next router.
  bool is_switching() const noexcept {
    return selection_.state() == RouterSelection::State::kSwitching;
  }
  // Something indicates that the first router is down, or that the host has another address.
  void suspect(std::uint64_t now_ns) { selection_.suspect_first(now_ns); }
  void renew(std::uint64_t now_ns) { selection_.renew(now_ns); }
  // The first router is not responding: registers at the next one, unless that has begun.
  void leave_router(std::uint64_t now_ns) { selection_.fail_over(now_ns); }
  void forget_error() noexcept { state_.forget_error(); }
  // Number of consecutive registrations at this router without an answer.
  std::uint32_t unanswered(std::size_t router) const noexcept {
    return responses_.unanswered(router);
  }

  // Returns the requests that unregister the agent from every router it has tried to register at.
  std::vector<Request> unregister(const Time& now);

 private:
  struct Capability {
    std::shared_ptr<const std::string> name;  // messages keep it, too
    std::uint64_t id_begin;                   // the first 8 bytes
  };
  struct Address {
    std::string expression;
    Id id;
    bool is_known = false;
    std::optional<Error> refusal;
    std::uint64_t due_ns = 0;  // when the router must be asked, or the refusal is forgotten
    std::uint64_t asked_ns = 0;
    std::uint64_t used_ns = 0;
    std::uint64_t keep_ns = 0;   // so long after its last use it is still renewed
    std::uint32_t sequence = 0;  // of the question, however often it is repeated
    bool is_answered = true;
  };

  struct Trial {
    std::vector<std::string> capabilities;
    std::uint64_t change;  // that has added them
    std::optional<Error> refusal;
  };

  // A reply to a registration, with what the session has learned from its datagram.
  struct ReceivedReply : RegisterReply {
    std::size_t from = 0;  // The number of the router.
    std::uint32_t sequence = 0;
    bool is_translated = false;  // NAT lies between the agent and this router.
    bool clocks_differ = false;  // The router's clock is too far from the agent's.
  };

  std::uint64_t seed() const noexcept { return load<std::uint64_t>(identity_.id.bytes.data()); }
  const agent::Pass* sealing_pass() const noexcept {
    return seals() ? credential_.proven_pass() : nullptr;
  }
  void encode_capabilities();
  std::optional<Request> next_list_part(const Time& now);
  bool take_list_reply(std::size_t router, RegisterReply& reply, std::uint64_t now_ns);
  std::optional<Request> next_registration(const Time& now);
  std::optional<Request> next_for_copy(const Time& now);
  std::size_t room_beside(const std::string& registration) const noexcept;
  std::optional<Request> next_for_trust(const Time& now);
  std::optional<Request> next_question(const Time& now);
  std::optional<Request> next_for_selectors(const Time& now);
  std::string signed_request(MessageType type, const std::string& body, std::uint32_t sequence,
                             const Time& now);
  std::string registration(std::size_t router, bool standby) const;
  std::size_t signed_bytes() const noexcept;
  void note_change(std::uint64_t now_ns);
  void note_credential(std::uint64_t now_ns);
  bool tries_otherwise(const RegisterReply& reply, std::uint64_t now_ns);
  bool corrects_clock(const Envelope& envelope, const RouterReply& reply);
  void take_notice(std::size_t router, const Envelope& notice, const Envelope& about,
                   std::uint64_t now_ns);
  void take_registration(const ReceivedReply& reply, std::uint64_t now_ns);
  void take_standby_reply(const ReceivedReply& reply, std::uint64_t now_ns);
  void take_acceptance(const ReceivedReply& reply, std::uint64_t now_ns);
  void await_selector_state(const ReceivedReply& reply, std::uint64_t now_ns);
  void take_refusal(const ReceivedReply& reply, std::uint64_t now_ns);
  bool answers_last_sent(const ReceivedReply& reply) const noexcept;
  bool is_current(const ReceivedReply& reply) const noexcept;
  RouterSelection::Answer answer_in(const ReceivedReply& reply) const noexcept;
  // Registers again if the target has accepted the agent, but another router may have a later
  // registration.
  void renew_if_superseded(std::size_t router, std::uint64_t now_ns);
  void store_ticket(const ReceivedReply& reply, std::uint64_t now_ns);
  void store_terms(const ReceivedReply& reply, std::uint64_t now_ns);
  void watch_return_path(std::uint64_t now_ns);
  void take_heartbeat_reply(std::size_t router, const Envelope& envelope, std::uint64_t now_ns);
  void take_busy(std::size_t router, std::uint64_t wait_ns, std::uint64_t now_ns);
  void take_address(std::uint32_t sequence, const ResolveReply& reply, std::uint64_t now_ns);

  Identity identity_;
  CredentialKeeper credential_{identity_};
  RegistrationState state_;
  RouterResponses responses_{identity_.routers.size()};
  Selectors selectors_;
  RouterSelection selection_{identity_.routers.size(), selectors_, responses_};
  Tickets tickets_{identity_.routers.size(), selection_};
  std::uint64_t heartbeat_ns_ = 0;      // as the first router has granted it
  std::uint16_t selectors_digest_ = 0;  // of its last reply
  ReportTerms report_terms_;
  std::uint64_t cluster_round_trip_ns_ = 0;
  std::size_t datagram_bytes_;
  std::vector<Capability> capabilities_;
  std::vector<Capability> remembered_;
  std::unique_ptr<LongList> long_list_;  // This is null if the names fit into a registration.
  std::vector<Address> addresses_;
  std::optional<Trial> trial_;
  std::string router_warning_;
  bool is_router_warning_new_ = false;
  bool registers_ = true;
  bool is_leaving_ = false;
  bool is_translated_ = false;
  std::uint64_t changes_ = 0;    // of the capabilities or the credential
  std::uint64_t confirmed_ = 0;  // changes that the first router knows
  std::uint64_t asked_changes_ = 0;
  std::uint32_t asked_sequence_ = 0;  // first registration with asked_changes_
  std::uint32_t sequence_ = 0;
  std::uint64_t incarnation_;  // Register.incarnation
  agent::RequestClock clock_;
  std::uint64_t renew_ns_ = UINT64_MAX;  // when to register again ahead of the schedule
  std::uint64_t state_retry_ns_ = 0;     // the last wait of await_selector_state()
  ReturnPath return_path_;
  TrustKeeper trust_{identity_.tenant, seed(), sealing_pass()};
};

}  // namespace sluice::agentlib
