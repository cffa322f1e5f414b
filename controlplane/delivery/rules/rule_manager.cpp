#include "controlplane/delivery/rules/rule_manager.hpp"

#include <fmt/format.h>
#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <tuple>

#include "config/load/rule_lines.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

// A dataplane without link::kNameMatches needs the ids of all matching agents in the rules' text.
// It spends at most a tenth of its time on recompiling the rules for new agents.
constexpr std::uint64_t kRestFactor = 10;
constexpr std::uint64_t kLeastRestNs = kNsPerSecond;
constexpr std::size_t kKnownSets = 8;
// An older dataplane does not retry by itself, and may be forwarding without rules, so refused
// rules are offered again. The pause doubles each time.
constexpr std::uint64_t kFirstPauseNs = kNsPerSecond;
constexpr std::uint64_t kLongestPauseNs = 60 * kNsPerSecond;

void add_name_patterns(const std::vector<std::string>& agents, std::set<std::string>& patterns) {
  for (const std::string& agent : agents)
    if (agent.contains('*') && !agent.starts_with('@')) patterns.insert(agent);
}

std::uint64_t short_of(const link::ObjectId& set) {
  std::uint64_t number = 0;
  std::memcpy(&number, set.data(), sizeof number);
  return number;
}

}  // namespace

void RuleManager::on_destinations(std::function<void(const std::set<std::string>&)> changed) {
  on_destinations_ = std::move(changed);
  track_patterns();
}

void RuleManager::watch(std::set<std::string> patterns) {
  watched_ = std::move(patterns);
  track_patterns();
}

void RuleManager::track_patterns() {
  for (std::size_t i = 0; const auto* rule = config::rule_at(config_, i); ++i) {
    add_name_patterns(rule->from, needed_.all);
    add_name_patterns(rule->to, needed_.all);
    add_name_patterns(rule->to, needed_.destinations);
  }
  std::set<std::string> tracked = watched_;
  tracked.insert(needed_.all.begin(), needed_.all.end());
  patterns_.set(tracked);
  if (on_destinations_) on_destinations_(needed_.destinations);
}

// Call this when the dataplane no longer uses earlier rules.
void RuleManager::retire_patterns() {
  if (patterns_.is_searching()) return;  // the configured rules have not been offered yet
  needed_ = {};
  track_patterns();
}

void RuleManager::set(const config::Config& config) {
  config_.rules = config.rules;
  config_.file_rules = config.file_rules;
  config_.limits = config.limits;
  track_patterns();
  if (patterns_.is_searching())
    return;  // the earlier rules apply until tick() has found all agents
  patterns_.take_change();
  make_text();
}

// Creates the text of the rules and its id. Equal texts have the same id, so that the dataplane
// does not compile the same rules again.
void RuleManager::make_text() {
  link::RuleText lines = config::rule_lines(config_, [this](auto pattern) {
    return has_name_table_ ? std::vector{name_pattern_id(pattern)} : patterns_.find(pattern);
  });
  if (lines.rules.empty()) {
    text_ = UniqueFd();
    set_ = {};
    if (link_.state() >= LinkState::kSyncing) in_use_ = link::ObjectId{};
    settings_.use_rules(std::nullopt);
    retire_patterns();
    return enter(RulesState::kNone);
  }
  lines.cycles *= link::kRuleCycleTolerance;
  const std::string text = link::write_rules(lines);
  const link::ObjectId next = id_of_name(text).bytes;
  if (next == set_) {
    if (state_ == RulesState::kRefused) offer();
    return;
  }
  text_ = UniqueFd(::memfd_create("sluice-rules", MFD_CLOEXEC));
  if (::write(text_.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    log(fmt::format("event=rules_not_sent error=\"{}\"", std::strerror(errno)), true);
    text_ = UniqueFd();
    set_ = {};
    offered_ns_ = monotonic_ns();
    // An offer without a file fails, and the link then abandons the sync.
    if (link_.state() == LinkState::kSyncing) std::ignore = link_.offer(set_, -1);
    return enter(RulesState::kWaiting);  // tick() tries again
  }
  set_ = next;
  pause_ns_ = 0;
  remember_set(lines);
  offer();
}

void RuleManager::remember_set(const link::RuleText& text) {
  const std::uint64_t number = short_of(set_);
  std::erase_if(sets_, [&](const KnownSet& known) { return known.set == number; });
  KnownSet& known = sets_.emplace_back(number);
  for (const link::RuleLine& rule : text.rules)
    known.names.push_back(rule.name);
  if (sets_.size() <= kKnownSets) return;
  end_set(sets_.front().set);
  sets_.pop_front();
}

void RuleManager::end_set(std::uint64_t set) {
  for (auto& [name, counter] : matches_)
    counter.end_set(set);
  for (auto* counters : {&scans_, &unread_})
    for (auto& [tenant, counter] : *counters)
      counter.end_set(set);
}

// Ends the counts of the previous dataplane, because a new dataplane counts from 0.
void RuleManager::end_counts() {
  for (auto& [name, counter] : matches_)
    counter.end();
  for (auto* counters : {&scans_, &unread_})
    for (auto& [tenant, counter] : *counters)
      counter.end();
}

// If the dataplane used another set in the meantime, for instance before the configuration was
// rolled back, the present set counts from 0 again.
void RuleManager::commit_set() {
  if (in_use_ && *in_use_ != set_) end_set(short_of(set_));
  in_use_ = set_;
  settings_.use_rules(set_);
}

// The dataplane has compiled the rules of all tenants.
void RuleManager::use_set() {
  commit_set();
  pause_ns_ = 0;
  retire_patterns();
  enter(RulesState::kInUse);
}

// The set is committed at the first report, so that no tenant waits for another one's rules.
void RuleManager::take_state(const link::TenantRuleState& state) {
  if (!text_ || state.set != short_of(set_)) return;
  if (tenant_states_.empty()) commit_set();
  const auto before = std::exchange(tenant_states_[state.tenant], state);
  if (state.failure == link::RulesFailure::kNone) return;
  state_ = RulesState::kRefused;
  if (before == state) return;
  log(fmt::format("event=rules_refused tenant={} effect=\"{}\" remedy=\"see the dataplane's log\"",
                  state.tenant, words_for(state.effect).text),
      true);
}

std::string RuleManager::failure_of(const link::TenantRuleState& state) const {
  if (state.failure == link::RulesFailure::kNone) return {};
  const auto& names = sets_.back().names;
  if (state.failure == link::RulesFailure::kRule && state.rule < names.size())
    return fmt::format("the dataplane could not compile the rule {}", names[state.rule]);
  return "the dataplane could not run sluice-rules or load its output";
}

std::vector<PendingTenant> RuleManager::pending_tenants() const {
  std::vector<PendingTenant> pending;
  if (state_ == RulesState::kNone || state_ == RulesState::kWaiting || state_ == RulesState::kInUse)
    return pending;
  for (const auto& [tenant, state] : tenant_states_) {
    if (state.effect != link::RulesEffect::kApplied)
      pending.push_back({tenant, state.effect, failure_of(state)});
  }
  if (!tenant_states_.empty() || state_ == RulesState::kCompiling) return pending;
  std::set<std::uint16_t> tenants;
  for (std::size_t i = 0; const auto* rule = config::rule_at(config_, i); ++i)
    tenants.insert(rule->tenant);
  for (const std::uint16_t tenant : tenants) {
    pending.push_back({tenant, link::RulesEffect::kUnknown,
                       state_ == RulesState::kRefused
                           ? "the dataplane could not compile the rules"
                           : "the dataplane's release does not support these content rules"});
  }
  return pending;
}

void RuleManager::count(const link::RuleCounts& counts) {
  if (counts.rule == link::kTenantRuleState)
    return take_state(std::bit_cast<link::TenantRuleState>(counts));
  const auto known = std::ranges::find(sets_, counts.set, &KnownSet::set);
  if (known == sets_.end()) return;
  if (counts.rule == kNoIndex) return scans_[counts.tenant].update(counts);
  if (counts.rule == link::kUnreadCounts) {
    scans_.try_emplace(counts.tenant);
    return unread_[counts.tenant].update(counts);
  }
  if (counts.rule < known->names.size()) matches_[known->names[counts.rule]].update(counts);
}

void RuleManager::offer() {
  if (!text_) return;
  tenant_states_.clear();
  if (link_.state() < LinkState::kSyncing) return enter(RulesState::kWaiting);
  const bool asks_for_unread =
      std::ranges::any_of(config_.rules, &config::ContentRule::unreadable) ||
      std::ranges::any_of(config_.file_rules, &config::ContentRule::unreadable);
  const std::uint32_t needed = link::kContentRules | (asks_for_unread ? link::kUnreadRules : 0);
  if ((link_.features() & needed) != needed) return enter(RulesState::kNotSupported);
  offered_ns_ = monotonic_ns();
  if (const auto ok = link_.offer(set_, text_.get()); !ok) {
    log(fmt::format("event=rules_not_sent error=\"{}\"", ok.error().message()), true);
    return enter(RulesState::kWaiting);  // tick() tries again
  }
  enter(RulesState::kCompiling);
}

void RuleManager::enter(RulesState state) {
  if (std::exchange(state_, state) == state) return;
  if (state == RulesState::kNotSupported) {
    log("event=rules_not_supported effect=\"content rules do not apply\" remedy=\"restart "
        "sluice-dataplane, which runs an older release\"",
        true);
  } else if (state == RulesState::kRefused) {
    pause_ns_ = std::clamp(2 * pause_ns_, kFirstPauseNs, kLongestPauseNs);
    log(fmt::format("event=rules_refused effect=\"these content rules do not apply; the previous "
                    "ones, if any, remain in use\" remedy=\"see the dataplane's log\" "
                    "next_attempt_s={}",
                    pause_ns_ / kNsPerSecond),
        true);
  } else if (state == RulesState::kInUse) {
    log(fmt::format("event=rules_in_use rules={} milliseconds={}",
                    config_.rules.size() + config_.file_rules.size(), compile_ns_ / kNsPerMs));
  }
}

void RuleManager::on_state(LinkState state) {
  if (state == LinkState::kDisconnected) {
    settings_.use_rules(std::nullopt);  // a new dataplane must load them first
    if (text_) enter(RulesState::kWaiting);
  } else if (state == LinkState::kSyncing) {
    const std::uint64_t before = std::exchange(dataplane_, link_.instance());
    if (before != dataplane_) {
      end_counts();
      in_use_.reset();
    }
    has_name_table_ = (link_.features() & link::kNameMatches) != 0;
    if (!text_ && config::rule_at(config_, 0) == nullptr) {
      settings_.use_rules(std::nullopt);
      in_use_ = link::ObjectId{};
      return;
    }
    // The rules must be offered now, because a starting dataplane forwards when the sync ends.
    while (!text_ && patterns_.is_searching())
      patterns_.search_on();
    const link::ObjectId offered = set_;
    if (!patterns_.is_searching()) make_text();  // offers the text if it has changed
    if (set_ == offered) offer();
  }
}

void RuleManager::on_event(const link::Event& event) {
  const auto& body = event.body;
  switch (event.kind) {
    case link::EventKind::kObjectLoaded:
      if (body.object_loaded.kind != link::ObjectKind::kRules || body.object_loaded.segment != set_)
        return;
      compile_ns_ = body.object_loaded.load_ns;
      return use_set();
    case link::EventKind::kObjectRefused:
      if (body.object_refused.kind != link::ObjectKind::kRules ||
          body.object_refused.segment != set_)
        return;
      return enter(RulesState::kRefused);
    case link::EventKind::kCommandRefused:
      // The dataplane has lost the rules between two commands.
      if (body.refused.kind == link::CommandKind::kObjectCommit &&
          body.refused.object == link::ObjectKind::kRules) {
        settings_.forget_rules();
        in_use_ = link::ObjectId{};
        enter(RulesState::kWaiting);
      }
      return;
    case link::EventKind::kRuleCounts:
      return count(body.rule_counts);
    default:
      return;
  }
}

void RuleManager::tick(std::uint64_t now_ns) {
  if (patterns_.is_searching()) {
    patterns_.search_on();
    if (patterns_.is_searching()) return;
    patterns_.take_change();
    return make_text();
  }
  const std::uint64_t rest_ns = std::max(kLeastRestNs, kRestFactor * compile_ns_);
  if (state_ == RulesState::kNone || state_ == RulesState::kCompiling) return;
  if (now_ns < offered_ns_ + rest_ns) return;
  if ((patterns_.take_change() && !has_name_table_) || !text_) return make_text();
  if (state_ == RulesState::kWaiting && link_.state() >= LinkState::kSyncing) offer();
  if (state_ == RulesState::kRefused && tenant_states_.empty() && now_ns >= offered_ns_ + pause_ns_)
    offer();
}

std::optional<std::uint64_t> RuleManager::unread(std::uint16_t tenant) const {
  const auto counter = unread_.find(tenant);
  if (counter != unread_.end()) return counter->second.total().messages;
  if ((link_.features() & link::kUnreadRules) == 0) return std::nullopt;
  return 0;
}

std::vector<RuleManager::Rule> RuleManager::rules() const {
  std::vector<Rule> rules;
  for (std::size_t i = 0; const auto* rule = config::rule_at(config_, i); ++i) {
    const auto counter = matches_.find(rule->name);
    rules.push_back(
        {.name = rule->name,
         .tenant = rule->tenant,
         .action = rule->action,
         .pattern = rule->unreadable      ? "(unreadable)"
                    : rule->match.empty() ? rule->literal
                                          : rule->match,
         .matched = counter == matches_.end() ? RuleTotals{} : counter->second.total()});
  }
  return rules;
}

}  // namespace sluice::controlplane
