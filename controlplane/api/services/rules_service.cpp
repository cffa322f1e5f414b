#include "controlplane/api/services/rules_service.hpp"
#include "controlplane/delivery/rules/rule_manager.hpp"

namespace sluice::controlplane {

grpc::Status RulesService::List(grpc::ServerContext*, const api::ListRulesRequest*,
                                api::ListRulesReply* reply) {
  control_.run([&] {
    const RuleManager& manager = subsystems_.rules;
    reply->set_state(std::string(to_string(manager.state())));
    for (const PendingTenant& pending : manager.pending_tenants()) {
      auto& to = *reply->add_pending();
      to.set_tenant(pending.tenant);
      to.set_effect(std::string(words_for(pending.effect).label));
      to.set_failure(pending.failure);
      to.set_text(describe(pending));
    }
    auto scans = manager.scans();
    for (const RuleManager::Rule& rule : manager.rules()) {
      scans.try_emplace(rule.tenant);
      auto& to = *reply->add_rules();
      to.set_name(rule.name);
      to.set_tenant(rule.tenant);
      to.set_action(std::string(config::to_string(rule.action)));
      to.set_pattern(rule.pattern);
      to.set_matched(rule.matched.messages);
      to.set_matched_bytes(rule.matched.bytes);
    }
    for (const auto& [tenant, counter] : scans) {
      const RuleTotals total = counter.total();
      auto& to = *reply->add_scans();
      to.set_tenant(tenant);
      to.set_messages(total.messages);
      to.set_bytes(total.bytes);
      to.set_cycles(total.cycles);
      const auto unread = manager.unread(tenant);
      to.set_unread(unread.value_or(0));
      to.set_counts_unread(unread.has_value());
    }
  });
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
