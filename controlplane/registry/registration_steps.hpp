// Contains the steps of a registration. Only InBand includes this file, and the arguments of the
// constructors must outlive it. Control thread only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "controlplane/registry/call_reports.hpp"
#include "controlplane/registry/other_routers.hpp"
#include "controlplane/registry/registration_step.hpp"
#include "controlplane/registry/renewals.hpp"
#include "controlplane/registry/selector_requests.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/subscription.hpp"

namespace sluice::controlplane {

// Keeps the agent's selectors within its pass, and reports their state.
class SelectorStep final : public RegistrationStep {
 public:
  SelectorStep(SelectorRequests& selectors, CredentialCheck& credentials)
      : selectors_(selectors), credentials_(credentials) {}

  // Selectors must not outlast the pass that has allowed them.
  bool prepare(RegistrationContext& context) override {
    const agent::PassClaims* claims = context.proof.claims;
    if (claims == nullptr || !claims->want ||
        credentials_.holds(context.who.id, context.proof.credential))
      return true;
    return selectors_.keep_only(context.who.id, [claims](std::string_view text) {
      return agent::may_want(*claims, split_subscription(text).selector);
    });
  }

  void add_to_reply(RegistrationContext& context, const Leases::Granted& /*granted*/,
                    agent::RegisterReply& reply) override {
    reply.set_caches_subscribers(true);
    reply.set_merges_stand_ins(true);
    context.changes_selectors = context.body.has_selectors() && !denies_change(context, reply);
    if (!context.changes_selectors) selectors_.add_state(context.who.id, reply);
  }

 private:
  // Returns whether the pass forbids a new selector. The reply then says so, but the agent is still
  // registered.
  bool denies_change(const RegistrationContext& context, agent::RegisterReply& reply) {
    for (const std::string& selector : context.body.selectors().add()) {
      if (!check_subscription(selector)) continue;  // The change rejects it, with the reason.
      const auto denied =
          credentials_.check_selector(context.proof, split_subscription(selector).selector);
      if (!denied) continue;
      reply.mutable_selectors()->set_status(static_cast<agent::ReplyStatus>(denied->status()));
      reply.mutable_selectors()->set_message(denied->why);
      return true;
    }
    return false;
  }

  SelectorRequests& selectors_;
  CredentialCheck& credentials_;
};

// Issues the ticket for short heartbeats.
class HeartbeatStep final : public RegistrationStep {
 public:
  explicit HeartbeatStep(const Renewals& renewals) : renewals_(renewals) {}

  bool prepare(RegistrationContext& context) override {
    context.lease.short_s = renewals_.ticket_s(context.envelope, context.marks);
    context.lease.seal_terms = renewals_.seal_terms(context.who.tenant);
    return true;
  }

  void add_to_reply(RegistrationContext& context, const Leases::Granted& /*granted*/,
                    agent::RegisterReply& reply) override {
    if (context.lease.short_s == 0) return;
    const Ticket ticket = renewals_.issue(context.who, context.lease.standby, context.now);
    reply.set_ticket(ticket.bytes.data(), ticket.bytes.size());
    reply.set_ticket_s(context.lease.short_s);
  }

 private:
  const Renewals& renewals_;
};

// Issues the ticket for the agent's reports of its calls.
class CallReportStep final : public RegistrationStep {
 public:
  CallReportStep(CallReports& reports, const RenewalPolicy& policy)
      : reports_(reports), policy_(policy) {}

  void add_to_reply(RegistrationContext& context, const Leases::Granted& granted,
                    agent::RegisterReply& reply) override {
    if (!reports_.registered(granted, context.body.reports()) || context.lease.standby) return;
    const std::uint32_t valid_s = context.lease.short_s + 2 * granted.lease_s;
    const Ticket ticket = reports_.issue(context.who, valid_s, context.now);
    reply.set_report_ticket(ticket.bytes.data(), ticket.bytes.size());
    reply.set_report_s(reports_.interval_s(context.who.tenant));
    reply.set_error_texts(policy_.wants_error_texts);
  }

 private:
  CallReports& reports_;
  const RenewalPolicy& policy_;
};

// Tells the agent whether it can or should move to another router.
class ClusterStep final : public RegistrationStep {
 public:
  ClusterStep(OtherRouters& others, const SelectorRequests& selectors)
      : others_(others), selectors_(selectors) {}

  void add_to_reply(RegistrationContext& context, const Leases::Granted& /*granted*/,
                    agent::RegisterReply& reply) override {
    constexpr std::uint64_t kDistantNs = 10 * kNsPerMs;  // The SDK allows for shorter round trips.
    if (context.body.moving() && others_.is_leaving()) others_.expect_move(context.who.id);
    reply.set_leaving(others_.is_out_of_service());
    reply.set_failback(others_.allows_failback());
    reply.set_pinned(selectors_.is_pinned(context.who.id));
    reply.set_alone(others_.is_alone());
    if (const std::uint64_t ns = others_.round_trip_ns(); ns >= kDistantNs)
      reply.set_cluster_round_trip_ms(static_cast<std::uint32_t>(ns / kNsPerMs));
  }

 private:
  OtherRouters& others_;
  const SelectorRequests& selectors_;
};

}  // namespace sluice::controlplane
