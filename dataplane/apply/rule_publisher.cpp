#include "dataplane/apply/rule_publisher.hpp"

#include <ranges>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/link/rule_text.hpp"
#include "sluice/link/status.hpp"

namespace sluice::dataplane {

Status RulePublisher::publish(Versions versions, unsigned workers) {
  if (versions == current_.versions) return {};
  Published next{.versions = std::move(versions)};
  std::vector<RuleSet::Part> parts;
  for (const auto& [tenant, version] : next.versions) {
    parts.push_back(version ? RuleSet::Part{tenant, version->compiled, version->positions}
                            : RuleSet::Part{.tenant = tenant});
  }
  if (!parts.empty()) {
    const RuleSet* previous = current_.active ? &current_.active->set() : nullptr;
    auto set = RuleSet::join(parts, workers, &names_, previous);
    if (!set) return std::unexpected(set.error());
    next.collected.resize((*set)->rules().size() + 2 * parts.size());
    next.active = std::make_unique<const ActiveRules>(std::move(*set));
  }
  // Pairs with the acquire load of the workers, once per burst.
  tables_.rules.store(next.active.get(), std::memory_order_release);
  replaced_.push_back(std::exchange(current_, std::move(next)));
  replaced_.back().token = tables_.readers.start();
  return {};
}

void RulePublisher::report_all() {
  for (const auto& version : current_.versions | std::views::values) {
    if (!version) continue;
    for (auto& counter : version->counters | std::views::values)
      counter.reported = 0;
  }
}

void RulePublisher::turn(std::uint64_t now_ns) {
  while (!replaced_.empty() && tables_.readers.passed(replaced_.front().token)) {
    collect(replaced_.front());
    report(replaced_.front().versions);
    replaced_.pop_front();
  }
  if (now_ns < next_report_ns_) return;
  next_report_ns_ = now_ns + kNsPerSecond;
  collect(current_);
  report(current_.versions);
}

// Adds what the workers have counted since the last call to the totals.
void RulePublisher::collect(Published& published) {
  if (!published.active) return;
  const RuleSet& set = published.active->set();
  auto collected = published.collected.begin();
  const auto add = [&](TenantVersion& to, std::uint32_t rule, auto list, std::size_t index) {
    ScanCounters sum;
    for (unsigned worker = 0; worker < set.workers(); ++worker) {
      const ScanCounters& own = (set.worker(worker).*list)[index];
      sum.messages += link::read(own.messages);
      sum.bytes += link::read(own.bytes);
      sum.cycles += link::read(own.cycles);
    }
    const ScanCounters before = std::exchange(*collected++, sum);
    if (sum.messages == 0) return;
    ScanCounters& total = to.counters[rule].total;
    total.messages += sum.messages - before.messages;
    total.bytes += sum.bytes - before.bytes;
    total.cycles += sum.cycles - before.cycles;
  };
  for (std::size_t t = 0; t < set.tenants().size(); ++t) {
    const TenantRules& tenant = set.tenants()[t];
    if (tenant.is_rejected) continue;
    TenantVersion& version = *published.versions.at(tenant.tenant);
    add(version, kNoIndex, &RuleWorker::scans, t);
    add(version, link::kUnreadCounts, &RuleWorker::unread, t);
    for (std::size_t r = tenant.first; r < tenant.first + tenant.count; ++r)
      add(version, set.rules()[r].is.position, &RuleWorker::matches, r);
  }
}

void RulePublisher::report(const Versions& versions) {
  for (const auto& [tenant, version] : versions) {
    if (!version) continue;
    for (auto& [rule, counter] : version->counters) {
      if (counter.total.messages == counter.reported) continue;
      link::Event event{};
      event.kind = link::EventKind::kRuleCounts;
      event.body.rule_counts = {.set = version->set,
                                .rule = rule,
                                .tenant = tenant,
                                .reserved = 0,
                                .messages = counter.total.messages,
                                .bytes = counter.total.bytes,
                                .cycles = counter.total.cycles};
      if (events_.send(event)) counter.reported = counter.total.messages;
    }
  }
}

}  // namespace sluice::dataplane
