// The program sluice-rules compiles content rules for the dataplane, because a pattern can keep the
// compiler busy for minutes, or make it use all memory. Reads a rule set
// (sluice/link/rule_text.hpp) from standard input, and writes it compiled to standard output. Each
// fault is a line on standard error, "<position of the rule> <text>", and then the exit status
// is 1.
//
//   --max-end  the dataplane checks CompiledRule::max_end, which those up to 0.6.0 do not
//   --check  compiles each rule alone, too, so that every fault is found and names its rule; writes
//            a line per tenant: tenant, rules, cycles per message, bytes, milliseconds
//   --scan   also reads messages from descriptor 3 (messages.hpp); writes for each the position of
//            the first rule that matches
//
// Exit status 3: time or memory have run out, but may suffice if the tenant's patterns are about
// bytes (leniency.hpp). The position of the fault as a further argument asks for that.
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <new>
#include <set>
#include <span>
#include <string_view>

#include "dataplane/rules/program/compile.hpp"
#include "dataplane/rules/program/leniency.hpp"
#include "dataplane/rules/program/messages.hpp"
#include "dataplane/rules/program/output.hpp"
#include "dataplane/rules/program/pattern.hpp"
#include "dataplane/rules/program/restrict.hpp"
#include "sluice/link/tenant_rules.hpp"

namespace sluice::rules {
namespace {

constexpr long kSecondsPerTenant = 10;
// Rules that have passed the check must not fail in the dataplane because the machine is busier.
constexpr long kSecondsInDataplane = 3 * kSecondsPerTenant;

// The rule being compiled, for the signal handlers below, which may not allocate.
std::size_t current_rule = 0;
int status_at_limit = 1;

void write_all(int file, std::string_view text) {
  while (!text.empty()) {
    const auto written = ::write(file, text.data(), text.size());
    if (written <= 0) return;
    text.remove_prefix(static_cast<std::size_t>(written));
  }
}

void report(std::size_t rule, std::string_view what) {
  char number[24];
  const int length = std::snprintf(number, sizeof number, "%zu ", rule);
  write_all(STDERR_FILENO, {number, static_cast<std::size_t>(length)});
  write_all(STDERR_FILENO, what);
  write_all(STDERR_FILENO, "\n");
}

void on_timeout(int) {
  report(current_rule, "takes too long to compile, alone or with the rules after it");
  ::_exit(status_at_limit);
}
void on_no_memory() {
  report(current_rule,
         "needs more than 2 GiB of memory to compile, alone or with the rules after it");
  ::_exit(status_at_limit);
}

bool may_be_bytes(const link::RuleLine* rule) {
  return as_bytes(*rule).has_value();
}

void begin(std::size_t rule, bool has_text = false, long seconds = kSecondsPerTenant) {
  current_rule = rule;
  status_at_limit = has_text ? 3 : 1;
  const itimerval limit{.it_interval = {}, .it_value = {.tv_sec = seconds, .tv_usec = 0}};
  ::setitimer(ITIMER_VIRTUAL, &limit, nullptr);
}

std::string read_all(int file) {
  std::string text;
  std::string piece(std::size_t{1} << 16, '\0');
  for (;;) {
    const auto got = ::read(file, piece.data(), piece.size());
    if (got <= 0) return text;
    if (text.size() > link::kMaxRuleTextBytes) {
      report(0, "sluice-rules takes at most 64 MiB of rules or messages at a time");
      ::_exit(1);
    }
    text.append(piece, 0, static_cast<std::size_t>(got));
  }
}

// `slow`: positions of rules whose tenants have run into a limit.
std::vector<Fault> choose_readings(link::RuleText& set, const std::vector<std::size_t>& slow) {
  std::set<std::uint16_t> tenants;
  for (const std::size_t position : slow)
    if (position < set.rules.size()) tenants.insert(set.rules[position].tenant);
  std::vector<Fault> doubts;
  for (std::size_t i = 0; i < set.rules.size(); ++i) {
    if (!may_be_bytes(&set.rules[i])) continue;
    begin(i, true);
    choose_reading(set.rules[i], i, tenants.contains(set.rules[i].tenant), doubts);
  }
  return doubts;
}

// Returns whether all patterns are usable by themselves.
bool check_alone(const link::RuleText& set, bool thoroughly) {
  bool good = true;
  for (std::size_t i = 0; i < set.rules.size(); ++i) {
    if (set.rules[i].pattern.empty()) continue;
    begin(i);
    const auto ok = check_pattern(set.rules[i]);
    if (!ok) report(i, ok.error().message());
    good = good && ok;
    if (!ok || !thoroughly) continue;
    const TenantInput alone{.tenant = set.rules[i].tenant,
                            .positions = {i},
                            .rules = {&set.rules[i]},
                            .head_bytes = set.rules[i].bytes};
    const auto database = compile_database(alone, false);
    if (!database) report(i, database.error().what);
    good = good && database;
  }
  return good;
}

// Returns whether no pattern is doubtful. Comes last, because only a warning may follow from it.
bool check_meanings(const std::vector<TenantInput>& inputs, const std::vector<Fault>& doubts) {
  for (const Fault& doubt : doubts)
    report(doubt.rule, doubt.what);
  bool good = doubts.empty();
  for (const TenantInput& input : inputs) {
    for (std::size_t i = 0; i < input.rules.size(); ++i) {
      if (input.rules[i]->pattern.empty()) continue;
      begin(input.positions[i]);
      const auto meant = check_meaning(*input.rules[i], input.head_bytes);
      if (!meant) report(input.positions[i], meant.error().message());
      good = good && meant;
    }
  }
  return good;
}

enum class Mode { kCompile, kCheck, kScan };

std::string line_of(const TenantInput& input, const TenantOutput& output,
                    std::chrono::steady_clock::duration took) {
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(took).count();
  return std::to_string(input.tenant) + " " + std::to_string(input.rules.size()) + " " +
         std::to_string(output.cycles) + " " +
         std::to_string(output.single.size() + output.joined.size()) + " " + std::to_string(ms) +
         "\n";
}

bool check_ids(const TenantInput& input) {
  std::size_t ids = 0;
  for (const link::RuleLine* rule : input.rules)
    ids += (rule->from ? rule->from->size() : 0) + (rule->to ? rule->to->size() : 0);
  if (ids <= link::kMaxRuleIds) return true;
  report(input.positions.front(), "this and the other rules of tenant " +
                                      std::to_string(input.tenant) + " list more than " +
                                      std::to_string(link::kMaxRuleIds) + " agents; use wildcards");
  return false;
}

int run(Mode mode, bool has_max_end, const std::vector<std::size_t>& slow) {
  auto set = link::read_rules(read_all(STDIN_FILENO));
  if (!set) {
    report(0, set.error().message());
    return 1;
  }
  std::vector<Fault> doubts = choose_readings(*set, slow);
  if (!check_alone(*set, mode == Mode::kCheck)) return 1;
  std::vector<TenantInput> inputs = split_by_tenant(*set);
  if (!std::ranges::all_of(inputs, check_ids)) return 1;
  std::vector<TenantOutput> outputs;
  std::string costs;
  for (TenantInput& input : inputs) {
    input.has_max_offsets = mode == Mode::kCompile && !has_max_end;
    // Text patterns keep the time limit of the check, at which they are read as bytes instead.
    const bool has_text = std::ranges::any_of(input.rules, may_be_bytes);
    begin(input.positions.front(), has_text,
          mode == Mode::kCompile && !has_text ? kSecondsInDataplane : kSecondsPerTenant);
    const auto start = std::chrono::steady_clock::now();
    auto output = compile_leniently(input, set->cycles, doubts);
    if (!output) {
      report(output.error().rule, output.error().what);
      return 1;
    }
    costs += line_of(input, *output, std::chrono::steady_clock::now() - start);
    outputs.push_back(std::move(*output));
  }
  if (mode == Mode::kCheck && !check_meanings(inputs, doubts)) return 1;
  ::setitimer(ITIMER_VIRTUAL, nullptr, nullptr);
  if (mode == Mode::kCheck) {
    write_all(STDOUT_FILENO, costs);
    return 0;
  }
  const std::string compiled = pack(inputs, outputs);
  write_all(STDOUT_FILENO,
            mode == Mode::kCompile ? compiled : scan_messages(compiled, read_all(3)));
  return 0;
}

int run_program(int argc, char** argv) {
  Mode mode = Mode::kCompile;
  bool has_max_end = false;
  std::vector<std::size_t> slow;
  for (const std::string_view word : std::span(argv, static_cast<std::size_t>(argc)).subspan(1)) {
    if (word == "--check" || word == "--scan") {
      mode = word == "--check" ? Mode::kCheck : Mode::kScan;
    } else if (word == "--max-end") {
      has_max_end = true;
    } else if (std::from_chars(word.data(), word.data() + word.size(), slow.emplace_back()).ec !=
               std::errc()) {
      write_all(
          STDERR_FILENO,
          "sluice-rules compiles content rules; the dataplane and 'sluice rule check' start it\n");
      return 2;
    }
  }
  std::set_new_handler(on_no_memory);
  std::signal(SIGVTALRM, on_timeout);
  std::signal(SIGXCPU, on_timeout);
  if (auto ok = restrict_process(); !ok) {
    report(0, "sluice-rules cannot restrict itself: " + ok.error().message());
    return 1;
  }
  return run(mode, has_max_end, slow);
}

}  // namespace
}  // namespace sluice::rules

int main(int argc, char** argv) {
  return sluice::rules::run_program(argc, argv);
}
