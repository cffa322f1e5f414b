// Creates an InBand with the same selectors, heartbeats, call reports and revocations as in a
// router. Only the store, the dataplane and the capability groups are replaced. Use it from one
// thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/delivery/selectors/selector_messages.hpp"
#include "controlplane/registry/call_reports.hpp"
#include "controlplane/registry/inband.hpp"
#include "controlplane/registry/renewals.hpp"
#include "controlplane/registry/revoked_leases.hpp"

namespace sluice::controlplane {

// Leases every expression, whose only member is the agent in slot 0.
struct FakeAddresses final : AddressLeases {
  Result<std::uint32_t> lease(const Expression& expression, std::uint16_t tenant,
                              std::uint64_t /*now_ns*/, const Id& /*agent*/) override {
    if (full) return fail(ErrorCode::kExhausted, "too many addresses");
    leased = expression.text() + " " + std::to_string(tenant);
    return 300U;
  }
  void for_each_agent(const Id& /*address*/, std::span<const std::uint16_t> /*tenants*/,
                      const std::function<bool(std::uint32_t slot)>& visit) const override {
    visit(0);
  }

  bool full = false;
  std::string leased;
};

struct WiredInBand {
  static constexpr SipKey kTicketKey{7, 8};

  WiredInBand(Registry& registry, const Tenants& tenants, const InBandOptions& options = {},
              AddressLeases* groups = nullptr)
      : selectors(
            registry, tenants, SipKey{1, 2},
            [](const store::WriteBatch&, const std::function<void(Status)>& done) { done({}); }, {},
            [](const std::function<void()>& work) { work(); }),
        messages(selectors, registry.agents(),
                 [this](std::uint32_t number) { return is_available(number); }),
        renewals(registry, {.router = options.router_id,
                            .ticket_key = kTicketKey,
                            .selectors = [this](const Id&) { return selectors_digest; },
                            .answer = [this](const link::Beat& beat,
                                             const Envelope& reply) { on_answer(beat, reply); }}),
        reports(registry, {.router = options.router_id,
                           .ticket_key = kTicketKey,
                           .answer = [this](const link::Beat& beat,
                                            const Envelope& reply) { on_answer(beat, reply); }}),
        revoked(registry, [this] { has_revocation_work = true; }),
        inband({.registry = registry,
                .tenants = tenants,
                .addresses = groups != nullptr ? *groups : addresses,
                .selectors = messages,
                .renewals = renewals,
                .reports = reports,
                .is_available = [this](std::uint32_t number) { return is_available(number); },
                .on_registered = [](const link::SlotHeader&, bool) {},
                .replies = immediate_path(),
                .credentials = {.veto =
                                    [this](const auto&... presented) {
                                      return revoked.veto(presented...);
                                    },
                                .review = [this] { revoked.review(); },
                                .make_room = [](const Credential&) { return false; }}},
               SipKey{5, 6}, options) {
    registry.directory.observe(selectors);
  }

  // A test may replace these three.
  std::function<bool(std::uint32_t slot)> is_available = [](std::uint32_t) { return true; };
  std::function<void(const link::Beat&, const Envelope&)> on_answer = [](auto&&...) {};
  std::optional<std::uint16_t> selectors_digest;

  std::vector<std::vector<std::uint8_t>> sent;  // InBand::receive() has sent these replies.
  FakeAddresses addresses;
  Selectors selectors;
  SelectorMessages messages;
  Renewals renewals;
  CallReports reports;
  bool has_revocation_work = false;
  RevokedLeases revoked;
  InBand inband;

 private:
  ReplyPath immediate_path() {
    return {.when_durable = [](const ReplyPath::Callback& done) { done({}); },
            .when_groups_built = [](std::uint16_t, const std::function<void()>& done) { done(); },
            .when_applied = [](const ReplyPath::Callback& done) { done({}); },
            .is_decided = [](const IpAddress&) { return true; },
            .inject =
                [this](const link::SlotHeader&, std::span<const std::uint8_t> reply) {
                  sent.emplace_back(reply.begin(), reply.end());
                  return Status();
                }};
  }
};

}  // namespace sluice::controlplane
