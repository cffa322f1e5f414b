#include "dataplane/apply/rule_intake.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <bit>
#include <ranges>

#include "config/os/read_file.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text.hpp"

namespace sluice::dataplane {
namespace {

// Time that the control plane has after a sweep to offer its rules.
constexpr std::uint64_t kOfferWaitNs = 5 * kNsPerSecond;
constexpr std::uint64_t kUpdateAgainNs = 100 * kNsPerMs;

std::uint64_t number_of_set(const link::ObjectId& id) {
  return load<std::uint64_t>(id.data());
}

}  // namespace

RuleIntake::RuleIntake(Tables& tables, const link::StatusRegion& status, EventSender& events,
                       RuleCompiler::Compile compile)
    : tables_(tables),
      status_(status),
      events_(events),
      publisher_(tables, names_, events),
      compiler_(std::move(compile)) {}

void RuleIntake::offer(const link::ObjectId& id, UniqueFd file) {
  has_offer_ = true;
  drop_at_ns_.reset();
  const auto text = config::read_descriptor(file.get(), link::kMaxRuleTextBytes);
  auto texts = text ? link::split_rules(*text) : std::nullopt;
  is_unreadable_ = !texts;
  if (is_unreadable_) {
    spdlog::error("event=rules_refused segment={} reason=unreadable", hex_of(id));
    return refuse(id, link::ObjectRefusal::kUnreadable);
  }
  offered_ = id;
  offered_ns_ = monotonic_ns();
  answer_ = Answer::kNone;
  take_offer(std::move(*texts));
  compiler_.retry_now();
  publisher_.report_all();
  update(offered_ns_);  // the rejections must be in place before the first sync ends
}

// Compiles only the tenants whose rules have changed.
void RuleIntake::take_offer(link::RulesByTenant texts) {
  for (const std::uint16_t id : texts | std::views::keys)
    tenants_.try_emplace(id, Tenant{.is_starting = is_starting_});
  is_starting_ = false;
  for (auto& [id, tenant] : tenants_) {
    const bool is_changed = texts[id].text != tenant.offered.text;
    tenant.offered = std::move(texts[id]);
    tenant.reported = {};
    if (!is_changed) continue;
    tenant.compiled.reset();
    tenant.failure.reset();
    compiler_.cancel(id);
    if (tenant.has_rules()) compiler_.start(id, tenant.offered.text, tenant.is_starting);
  }
}

RuleIntake::Refusal RuleIntake::commit(const link::ObjectId& id) {
  if (id != offered_ && id != committed_) return link::RefusedReason::kNotLoaded;
  const bool is_new = std::exchange(committed_, id) != id;
  for (Tenant& tenant : tenants_ | std::views::values) {
    if (!is_new || !uses_offered(tenant)) continue;
    // After a rollback, a tenant may still use this set. The control plane expects the set's
    // counters to start from 0, and ignores the last report of a version without a set.
    TenantVersion& old = *tenant.in_use;
    tenant.in_use = std::make_shared<TenantVersion>(
        TenantVersion{std::exchange(old.set, 0), old.compiled, old.positions, {}});
  }
  update(monotonic_ns());
  return {};
}

void RuleIntake::drop() {
  // The offer may be newer than this command, because the socket can overtake the ring.
  if (has_offer_ && answer_ == Answer::kNone) refuse(offered_, link::ObjectRefusal::kSuperseded);
  for (const std::uint16_t id : tenants_ | std::views::keys)
    compiler_.cancel(id);
  tenants_.clear();
  offered_ = committed_ = {};
  is_starting_ = has_offer_ = is_unreadable_ = false;
  drop_at_ns_.reset();
  update(monotonic_ns());
}

RuleIntake::Refusal RuleIntake::set_match(const link::NameMatch& match, std::uint8_t sync_id) {
  if (match.matches == 0) {
    names_.remove(match.agent, match.pattern);
  } else if (!names_.add({match.agent, match.pattern, sync_id})) {
    return link::RefusedReason::kTableFull;
  }
  return {};
}

void RuleIntake::turn(std::uint64_t now_ns) {
  for (RuleCompiler::Outcome& outcome : compiler_.turn(now_ns))
    take_outcome(std::move(outcome));
  if (update_at_ns_ && now_ns >= *update_at_ns_) update(now_ns);
  if (drop_at_ns_ && now_ns >= *drop_at_ns_) drop();
  publisher_.turn(now_ns);
  tidy_names();
}

void RuleIntake::take_outcome(RuleCompiler::Outcome outcome) {
  update_at_ns_ = 0;
  Tenant& tenant = tenants_.at(outcome.tenant);
  const auto before = std::exchange(tenant.failure, std::nullopt);
  if (outcome.compiled) {
    tenant.compiled = std::move(*outcome.compiled);
    return;
  }
  const RuleCompiler::Failure& failure = tenant.failure.emplace(outcome.compiled.error());
  if (before && before->rule == failure.rule && (failure.rule || before->what == failure.what))
    return;  // a retry with the same result is not logged
  const link::TenantRuleState state = state_of(outcome.tenant, tenant);
  spdlog::error("event=rules_refused segment={} reason=not_compiled tenant={} error=\"{}{}\"",
                hex_of(offered_), outcome.tenant,
                failure.rule ? fmt::format("rule {}: ", state.rule) : "", failure.what);
}

// Brings the workers and the control plane up to date.
void RuleIntake::update(std::uint64_t now_ns) {
  adopt_compiled();
  RulePublisher::Versions versions;
  for (const auto& [id, tenant] : tenants_)
    if (tenant.in_use || tenant.is_rejected()) versions.emplace(id, tenant.in_use);
  if (const Status ok = publisher_.publish(std::move(versions), status_.workers); !ok) {
    spdlog::error("event=rules_not_published error=\"{}\"", ok.error().message());
    update_at_ns_ = now_ns + kNsPerSecond;
    return;
  }
  update_at_ns_.reset();
  if (!has_offer_) return;
  if (!report_states()) update_at_ns_ = now_ns + kUpdateAgainNs;
  answer(now_ns);
}

// The commit follows the name matches that the rules need. A starting tenant does not wait for it,
// because the control plane may be gone; the matches have then arrived before the routes.
void RuleIntake::adopt_compiled() {
  const bool is_committed = offered_ == committed_;
  std::erase_if(tenants_, [&](const auto& entry) {
    return !entry.second.has_rules() && (is_committed || !entry.second.in_use);
  });
  for (Tenant& tenant : tenants_ | std::views::values) {
    if (!tenant.compiled || uses_offered(tenant) || !(is_committed || tenant.is_starting)) continue;
    tenant.is_starting = false;
    tenant.in_use = std::make_shared<TenantVersion>(
        TenantVersion{number_of_set(offered_), tenant.compiled, tenant.offered.positions, {}});
  }
}

bool RuleIntake::uses_offered(const Tenant& tenant) const {
  return tenant.in_use && tenant.in_use->set == number_of_set(offered_);
}

bool RuleIntake::is_complete() const {
  return !is_unreadable_ && !update_at_ns_ &&
         std::ranges::all_of(tenants_ | std::views::values,
                             [this](const Tenant& tenant) { return uses_offered(tenant); });
}

link::TenantRuleState RuleIntake::state_of(std::uint16_t id, const Tenant& tenant) const {
  using enum link::RulesEffect;
  link::TenantRuleState state{.set = number_of_set(offered_), .tenant = id};
  if (!tenant.in_use) {
    state.effect = stands_by_ ? kPrevious : tenant.is_rejected() ? kRejected : kUnchecked;
  } else {
    const bool is_same = uses_offered(tenant) || tenant.in_use->compiled == tenant.compiled;
    state.effect = is_same ? kApplied : kPrevious;
  }
  if (!tenant.failure || state.effect == kApplied) return state;
  const auto& positions = tenant.offered.positions;
  const std::size_t rule = tenant.failure->rule.value_or(positions.size());
  state.failure =
      rule < positions.size() ? link::RulesFailure::kRule : link::RulesFailure::kProgram;
  if (rule < positions.size()) state.rule = positions[rule];
  return state;
}

// Returns false if the event ring is full.
bool RuleIntake::report_states() {
  for (auto& [id, tenant] : tenants_) {
    const link::TenantRuleState state = state_of(id, tenant);
    if (!tenant.has_rules() || state == tenant.reported) continue;
    link::Event event{};
    event.kind = link::EventKind::kRuleCounts;
    event.body.rule_counts = std::bit_cast<link::RuleCounts>(state);
    if (!events_.send(event)) return false;
    tenant.reported = state;
  }
  return true;
}

void RuleIntake::answer(std::uint64_t now_ns) {
  Answer next = Answer::kLoaded;
  std::uint64_t bytes = 0;
  std::size_t rules = 0;
  for (const Tenant& tenant : tenants_ | std::views::values) {
    if (!tenant.has_rules()) continue;
    const RuleSet* ready =
        uses_offered(tenant) ? tenant.in_use->compiled.get() : tenant.compiled.get();
    if (ready == nullptr && !tenant.failure) return;
    if (ready == nullptr) next = Answer::kRefused;
    bytes += ready == nullptr ? 0 : ready->memory_bytes();
    rules += tenant.offered.positions.size();
  }
  if (std::exchange(answer_, next) == next) return;
  if (next == Answer::kRefused) return refuse(offered_, link::ObjectRefusal::kNotCompiled);
  const std::uint64_t took_ns = now_ns - std::min(now_ns, offered_ns_);
  spdlog::info("event=rules_loaded segment={} rules={} tenants={} mib={} huge=0 milliseconds={}",
               hex_of(offered_), rules, tenants_.size(), bytes >> 20, took_ns / kNsPerMs);
  link::Event event{};
  event.kind = link::EventKind::kObjectLoaded;
  event.body.object_loaded = {.segment = offered_,
                              .bytes = bytes,
                              .load_ns = took_ns,
                              .huge = 0,
                              .kind = link::ObjectKind::kRules};
  events_.send_surely(event);
}

void RuleIntake::refuse(const link::ObjectId& id, link::ObjectRefusal reason) {
  link::Event event{};
  event.kind = link::EventKind::kObjectRefused;
  event.body.object_refused = {
      .segment = id, .offset = 0, .reason = reason, .kind = link::ObjectKind::kRules};
  events_.send_surely(event);
}

void RuleIntake::sweep(std::uint8_t sync_id) {
  names_sweep_ = sync_id;
  if (!has_offer_ && !tenants_.empty()) drop_at_ns_ = monotonic_ns() + kOfferWaitNs;
}

void RuleIntake::forget() {
  names_sweep_ = 0;
  has_offer_ = false;
  drop_at_ns_.reset();
}

void RuleIntake::tidy_names() {
  // While a tenant uses the rules of an earlier control plane, they still need its matches.
  const auto is_current = [this](const Tenant& tenant) {
    return !tenant.in_use || (has_offer_ && uses_offered(tenant));
  };
  if (names_sweep_ != 0 && std::ranges::all_of(tenants_ | std::views::values, is_current))
    names_.sweep(std::exchange(names_sweep_, 0));
  if (auto retired = names_.take_retired(); !retired.empty())
    retired_names_.emplace_back(tables_.readers.start(), std::move(retired));
  while (!retired_names_.empty() && tables_.readers.passed(retired_names_.front().first))
    retired_names_.pop_front();
}

}  // namespace sluice::dataplane
