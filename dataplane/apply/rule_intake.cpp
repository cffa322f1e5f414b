#include "dataplane/apply/rule_intake.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "config/os/read_file.hpp"
#include "config/os/rule_program.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/link/rule_text.hpp"

namespace sluice::dataplane {
namespace {

using link::ObjectRefusal;

constexpr std::uint64_t kReportNs = kNsPerSecond;
// Time that the control plane has after a sweep to commit its rules. The commit can arrive after
// the sweep, because it is sent only when the dataplane has answered the offer of the rules.
constexpr std::uint64_t kCommitWaitNs = 5 * kNsPerSecond;
constexpr std::size_t kMaxTextBytes = std::size_t{64} << 20;

std::string joined(const std::vector<RuleFault>& faults) {
  std::string text;
  for (const RuleFault& fault : faults)
    text += fmt::format("{}rule {}: {}", text.empty() ? "" : "; ", fault.rule, fault.what);
  return text;
}

}  // namespace

RuleIntake::RuleIntake(Tables& tables, const link::StatusRegion& status, EventSender& events)
    : tables_(tables),
      status_(status),
      events_(events),
      objects_(*this, tables.readers, {counters_.loading, counters_.refused, counters_.commits},
               events) {}

RuleIntake::~RuleIntake() {
  tables_.rules.store(nullptr, std::memory_order_release);
}

void RuleIntake::offer(const link::ObjectId& id, UniqueFd text) {
  // If these rules are refused, the previous ones remain in force.
  offered_ = true;
  drop_at_ns_ = 0;
  // Only after a start: later changes of the rules must not interrupt tenants.
  const bool just_started = !tables_.forwarding.load(std::memory_order_relaxed)->ready;
  if (!in_force_ && just_started) refuse_until_loaded(text.get());
  objects_.offer(id, std::move(text));
}

// Puts a set without patterns into force that refuses all messages of tenants with a drop rule.
void RuleIntake::refuse_until_loaded(int text) {
  const auto found = config::read_descriptor(text, kMaxTextBytes);
  const auto rules = found ? link::read_rules(*found) : Result<link::RuleText>();
  if (!rules) return;  // load() reports it
  std::vector<std::uint16_t> tenants;
  for (const link::RuleLine& rule : rules->rules)
    if (rule.action == link::RuleAction::kDrop) tenants.push_back(rule.tenant);
  if (tenants.empty()) return;
  put_in_force(std::make_shared<Rules>(link::ObjectId{}, RuleSet::refusing(tenants)), 0);
}

RuleIntake::Refusal RuleIntake::set_match(const link::NameMatch& match, std::uint8_t sync_id) {
  if (match.matches == 0) {
    names_.remove(match.agent, match.pattern);
  } else if (!names_.add({match.agent, match.pattern, sync_id})) {
    return link::RefusedReason::kTableFull;
  }
  return {};
}

void RuleIntake::tidy_names() {
  // While the rules of an earlier control plane are in force, they still need its matches.
  if (names_sweep_ != 0 && (!in_force_ || sync_id_ == names_sweep_))
    names_.sweep(std::exchange(names_sweep_, 0));
  if (auto retired = names_.take_retired(); !retired.empty())
    retired_names_.emplace_back(tables_.readers.start(), std::move(retired));
  while (!retired_names_.empty() && tables_.readers.passed(retired_names_.front().first))
    retired_names_.pop_front();
}

void RuleIntake::turn() {
  objects_.turn();
  tidy_names();
  if (!in_force_) {
    // The control plane that offered them is gone, and the next one has dropped them.
    if (!offered_ && objects_.is_pending()) objects_.forget();
    return;
  }
  if (refuses_all()) {
    if (const auto loaded = objects_.loaded_id()) {
      const std::uint64_t drop_at_ns = drop_at_ns_;
      objects_.commit(*loaded, 0);  // the control plane that offered them may be gone
      drop_at_ns_ = drop_at_ns;     // set if the present control plane has no rules
    } else if (!objects_.is_pending()) {
      objects_.drop(0);  // the rules were refused
    }
    return;
  }
  const std::uint64_t now_ns = monotonic_ns();
  if (drop_at_ns_ != 0 && now_ns >= drop_at_ns_ && !objects_.is_pending()) {
    objects_.drop(sync_id_);
    return;
  }
  if (now_ns < next_report_ns_) return;
  next_report_ns_ = now_ns + kReportNs;
  report(*in_force_);
}

void RuleIntake::sweep(std::uint8_t sync_id) {
  names_sweep_ = sync_id;
  if (in_force_ && sync_id_ != sync_id && !offered_) drop_at_ns_ = monotonic_ns() + kCommitWaitNs;
}

void RuleIntake::forget() {
  names_sweep_ = 0;
  offered_ = false;
  drop_at_ns_ = 0;
  if (!refuses_all()) objects_.forget();
}

LoadResult RuleIntake::load(int file, const link::ObjectId& expected,
                            const std::atomic<bool>& cancel) const {
  const auto refuse = [](ObjectRefusal reason, std::string what) {
    return std::unexpected(LoadFailure{.reason = reason, .offset = 0, .what = std::move(what)});
  };
  const auto text = config::read_descriptor(file, kMaxTextBytes);
  if (!text)
    return refuse(ObjectRefusal::kUnreadable,
                  "the dataplane cannot read the content rules sent by the control plane");
  const auto outcome = RuleProgram().run(RuleTask::kCompile, *text, {}, &cancel);
  if (cancel.load(std::memory_order_relaxed))
    return refuse(ObjectRefusal::kSuperseded, "cancelled");
  if (!outcome) return refuse(ObjectRefusal::kNotCompiled, outcome.error().message());
  if (!outcome->faults.empty()) return refuse(ObjectRefusal::kNotCompiled, joined(outcome->faults));
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(outcome->output.data());
  auto rules = RuleSet::create({bytes, outcome->output.size()}, status_.workers, &names_);
  if (!rules) return refuse(ObjectRefusal::kNotCompiled, rules.error().message());
  return std::make_shared<Rules>(expected, std::move(*rules));
}

RuleIntake::Refusal RuleIntake::put_in_force(std::shared_ptr<LoadedObject> next,
                                             std::uint8_t sync_id) {
  in_force_ = std::static_pointer_cast<Rules>(std::move(next));
  sync_id_ = sync_id;
  drop_at_ns_ = 0;
  if (!in_force_ && sync_id != 0) counters_.refused = 0;  // the control plane has no rules any more
  // A control plane that has just connected gets all totals.
  if (in_force_) std::ranges::fill(in_force_->reported, 0);
  // Pairs with the acquire load of the workers, once per burst.
  tables_.rules.store(in_force_ ? &in_force_->active : nullptr, std::memory_order_release);
  return {};
}

// Reports the last matches, too.
void RuleIntake::release(std::shared_ptr<LoadedObject> object) {
  report(static_cast<Rules&>(*object));
}

std::string RuleIntake::facts(const LoadedObject& object) const {
  const RuleSet& set = static_cast<const Rules&>(object).active.set();
  return fmt::format("rules={} tenants={} ", set.rules().size(), set.tenants().size());
}

void RuleIntake::report(Rules& rules) {
  const RuleSet& set = rules.active.set();
  const auto send = [&](std::uint32_t rule, std::uint16_t tenant, std::uint64_t& reported,
                        auto&& counters_of) {
    link::Event event{};
    event.kind = link::EventKind::kRuleCounts;
    auto& body = event.body.rule_counts;
    std::memcpy(&body.set, rules.number.data(), sizeof body.set);
    body.rule = rule;
    body.tenant = tenant;
    for (unsigned worker = 0; worker < set.workers(); ++worker) {
      const ScanCounters& counters = counters_of(set.worker(worker));
      body.messages += link::read(counters.messages);
      body.bytes += link::read(counters.bytes);
      body.cycles += link::read(counters.cycles);
    }
    if (body.messages != reported && events_.send(event)) reported = body.messages;
  };
  for (std::size_t t = 0; t < set.tenants().size(); ++t) {
    const TenantRules& tenant = set.tenants()[t];
    send(kNoIndex, tenant.tenant, rules.reported[set.rules().size() + t],
         [t](const RuleWorker& worker) -> const ScanCounters& { return worker.scans[t]; });
    send(link::kUnreadCounts, tenant.tenant, rules.reported[2 * set.rules().size() + t],
         [t](const RuleWorker& worker) -> const ScanCounters& { return worker.unread[t]; });
    for (std::size_t r = tenant.first; r < tenant.first + tenant.count; ++r) {
      send(set.rules()[r].is.position, tenant.tenant, rules.reported[r],
           [r](const RuleWorker& worker) -> const ScanCounters& { return worker.matches[r]; });
    }
  }
}

}  // namespace sluice::dataplane
