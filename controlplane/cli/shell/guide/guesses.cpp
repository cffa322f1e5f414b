// Finds the command behind a guess: a synonym, a plural, swapped words, or a verb without its noun.
#include <fmt/format.h>

#include <algorithm>

#include "controlplane/cli/shell/guide/guide.hpp"
#include "controlplane/cli/shell/guide/hints.hpp"
#include "controlplane/cli/shell/help.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace guesses {
namespace {

// The first word of each row is the real noun.
constexpr std::string_view kNounSynonyms[] = {"port interface iface link bond vlan",
                                              "agent client instance endpoint lease",
                                              "pass credential token auth login",
                                              "service svc app tool error latency",
                                              "capability cap policy lb",
                                              "config configuration configure conf cfg setting",
                                              "tenant namespace team",
                                              "node router",
                                              "neighbor neighbour arp",
                                              "adjacency nexthop next-hop",
                                              "selector subscription subscriber topic",
                                              "dead dlq deadletter dead-letter",
                                              "job queue task",
                                              "rule filter acl firewall",
                                              "store db database storage",
                                              "status health info state uptime problem alert",
                                              "stats statistics counter top monitor traffic worker",
                                              "doctor diagnose debug troubleshoot",
                                              "drops dropped",
                                              "console ui web dashboard gui",
                                              "setup install",
                                              "ask request invoke rpc",
                                              "answer serve reply echo",
                                              "listen receive sub",
                                              "loadtest bench benchmark load-test perf",
                                              "revoked revocation",
                                              "report support bundle"};

// A verb may be in several rows. The first row and verb that the noun has is suggested.
constexpr std::string_view kVerbSynonyms[] = {
    "list ls all find search ps show",
    "show get describe info inspect view cat print dump details lookup list",
    "add create new make issue generate register submit init enqueue subscribe",
    "delete remove rm del destroy unset deregister unregister unsubscribe purge clear drop",
    "set update change modify edit configure config rename",
    "disable down shutdown stop pause drain leave cordon suspend",
    "enable up start resume unpause run",
    "check validate verify test lint",
    "status health state list show check",
    "renew extend refresh rotate keys rotate-key rotate-keys",
    "retry replay resend requeue rerun redeliver",
    "cancel discard abort kill reset",
    "rollback undo revert restore",
    "commit save write",
    "history log logs revisions events",
    "diff compare changes pending",
    "capture tcpdump pcap sniff",
    "limits usage quota quotas",
    "result wait output",
    "publish pub send",
    "join-token token"};

constexpr Redirection kRedirections[] = {
    {"tenant", "add",
     "add a tenant with 'sluice config add tenants.NAME token-key-file=FILE seal=required', then "
     "run 'sluice config commit'"},
    {"tenant", "set rate rate-limit",
     "run 'sluice config set tenants.NAME.KEY VALUE', then 'sluice config commit'"},
    {"tenant", "delete", "run 'sluice config delete tenants.NAME', then 'sluice config commit'"},
    {"port", "add",
     "run 'sluice config add ports.NAME device=DEVICE addresses=ADDRESS', then 'sluice config "
     "commit'"},
    {"port", "set mtu",
     "run 'sluice config set ports.NAME.KEY VALUE', then 'sluice config commit'"},
    {"port", "delete", "run 'sluice config delete ports.NAME', then 'sluice config commit'"},
    {"port", "stats counters statistics", "'sluice stats' shows the counters of the ports"},
    {"route", "add set",
     "for an IP route, run 'sluice config add routes.PREFIX via=ADDRESS', then 'sluice config "
     "commit'"},
    {"route", "delete",
     "for an IP route, run 'sluice config delete routes.PREFIX', then 'sluice config commit'"},
    {"route", "list",
     "'ip route' lists the IP routes, and 'sluice agent list' lists the destinations of messages"},
    {"rule", "add set",
     "run 'sluice config add rules.NAME tenant=N match=PATTERN action=drop', then 'sluice config "
     "commit'"},
    {"rule", "delete disable",
     "run 'sluice config delete rules.NAME', then 'sluice config commit'"},
    {"pass", "revoke delete cancel disable expire",
     "run 'sluice revoke SERVICE --tenant N' for all passes of a service, or 'sluice revoke --file "
     "FILE' for one pass"},
    {"pass", "check", "'sluice pass show FILE' shows what a pass allows and when it expires"},
    {"agent service", "revoke block ban kick", "run 'sluice revoke NAME --tenant N'"},
    {"revoke", "list", "'sluice revoked' lists the revocations"},
    {"revoked", "delete undo", "run 'sluice revoke NAME --tenant N --undo'"},
    {"unrevoke", "", "run 'sluice revoke NAME --tenant N --undo'"},
    {"agent", "undrain uncordon enable",
     "'sluice agent drain --stop' ends the draining of an agent"},
    {"service", "add enable deploy",
     "a service appears when its program connects; see 'sluice pass create' and 'sluice run'"},
    {"service", "delete disable restart",
     "Sluice does not manage a service's processes; see 'sluice agent drain' and 'sluice revoke'"},
    {"service", "errors logs callers replicas members tools", "run 'sluice service show SERVICE'"},
    {"capability", "set policy", "set a policy with 'sluice capability add NAME --policy hash'"},
    {"replica member", "", "'sluice capability members NAME' lists the replicas of a capability"},
    {"cluster", "list nodes members",
     "'sluice node list' lists the cluster's routers, and 'sluice cluster check' checks their "
     "health"},
    {"cluster node", "leave delete",
     "run 'sluice node leave' on the router that leaves, or 'sluice node force-leave NODE' for one "
     "that has failed"},
    {"node", "add join", "run 'sluice cluster join TOKEN' on the new router"},
    {"gateway", "create enable restart reload disable",
     "'sluice setup --gateway' adds the gateway, and systemctl controls its unit, sluice-gateway"},
    {"gateway", "status",
     "'sluice doctor' checks the gateway, and 'sluice gateway show' lists its settings"},
    {"gateway user", "block unblock",
     "run 'sluice gateway add sign-in.blocked USER', or 'sluice gateway delete sign-in.blocked "
     "USER' to unblock"},
    {"audit", "",
     "'sluice config history' shows who changed what, and the daemons' logs record commands; the "
     "gateway logs calls as its key 'audit' says"},
    {"user", "",
     "programs get a pass from 'sluice pass create', and people sign in at the gateway"},
    {"dataplane controlplane", "status", "'sluice status' shows the state of both daemons"},
    {"dataplane controlplane", "start stop restart",
     "systemctl controls the units sluice-dataplane and sluice-controlplane; 'sluice dataplane "
     "replace' interrupts forwarding for the shortest time"},
    {"start stop restart shutdown up down", "",
     "use systemctl, as in 'systemctl restart sluice-dataplane sluice-controlplane'; 'sluice "
     "setup' or 'sluice dev' starts a new router"},
    {"upgrade", "", "install the new packages, then run 'sluice dataplane replace'"},
    {"uninstall", "", "'sluice setup --undo' stops the router and returns its NICs"},
    {"log", "",
     "run 'journalctl -u sluice-controlplane -u sluice-dataplane'; 'sluice config help log' "
     "describes the level and the log file"},
    {"metric prometheus", "",
     "'sluice stats' shows counters, and 'sluice config help metrics' describes the endpoint for "
     "Prometheus"},
    {"nic card device", "",
     "'sluice setup --list' lists the NICs, and 'sluice port list' shows those that the router "
     "uses"},
    {"encrypt encryption seal", "",
     "'sluice tenant list' shows the encryption mode; change it with 'sluice config set "
     "tenants.NAME.seal required'"},
    {"mcp", "",
     "'sluice service list --prefix mcp/' lists MCP servers, and sluice-bridge adds them"},
    {"traceroute", "", "run 'sluice ping DESTINATION --route'"},
    {"broadcast", "", "run 'sluice send @CAPABILITY --all-replicas'"},
    {"call", "",
     "'sluice ask @CAPABILITY --data TEXT' makes a call, and 'sluice service list' counts calls"},
    {"backup", "restore check",
     "'sluice restore FILE' restores a backup, and only checks it with --dry-run"},
    {"stats drops", "clear reset", "'sluice stats --clear' resets the counters"}};

bool has_word(std::string_view row, std::string_view word) {
  return std::ranges::count(list_items(row, " "), word) != 0;
}

// Returns the real noun or the noun of a redirection, or an empty text.
std::string noun_meant(const std::string& word) {
  std::vector<std::string> forms = {word};
  if (word.ends_with('s')) forms.push_back(word.substr(0, word.size() - 1));
  if (word.ends_with("es")) forms.push_back(word.substr(0, word.size() - 2));
  if (word.ends_with("ies")) forms.push_back(word.substr(0, word.size() - 3) + 'y');
  for (const std::string& form : forms) {
    if (is_noun(form)) return form;
    for (const auto row : kNounSynonyms)
      if (has_word(row, form)) return std::string(row.substr(0, row.find(' ')));
    for (const auto& redirection : kRedirections)
      if (has_word(redirection.nouns, form)) return form;
  }
  return {};
}

// Returns the verb itself, followed by its synonyms.
std::vector<std::string_view> verbs_meant(std::string_view verb) {
  std::vector<std::string_view> found = {verb};
  for (const auto row : kVerbSynonyms) {
    if (!has_word(row, verb)) continue;
    const auto synonyms = list_items(row, " ");
    found.insert(found.end(), synonyms.begin(), synonyms.end());
  }
  return found;
}

std::string suggestion(const Command& command) {
  return fmt::format("use 'sluice {}' to {}", synopsis(command),
                     command.help.substr(0, command.help.find_first_of(";:")));
}

std::string for_pair(const std::string& noun, std::string_view typed_verb) {
  for (const auto verb : verbs_meant(typed_verb)) {
    if (const Command* command = find_command(noun, verb)) return suggestion(*command);
    for (const auto& row : kRedirections)
      if (has_word(row.nouns, noun) && has_word(row.verbs, verb)) return std::string(row.advice);
  }
  return {};
}

std::string for_noun(const std::string& noun) {
  for (const auto& row : kRedirections)
    if (row.verbs.empty() && has_word(row.nouns, noun)) return std::string(row.advice);
  const Command* command = find_command(noun, {});
  return command != nullptr ? suggestion(*command) : std::string();
}

std::string for_verb(std::string_view typed_verb) {
  for (const auto verb : verbs_meant(typed_verb)) {
    std::vector<std::string> names;
    for (const auto noun : nouns())
      if (const Command* command = find_command(noun, verb)) names.push_back(name_of(*command));
    if (!names.empty()) return fmt::format("use 'sluice {}'", fmt::join(names, "' or 'sluice "));
  }
  return {};
}

}  // namespace
}  // namespace guesses

std::span<const Redirection> redirections() noexcept {
  return guesses::kRedirections;
}

std::string command_hint(std::string_view first, std::string_view second) {
  if (first.empty()) return {};
  const std::string one = lower_case(first);
  const std::string two = lower_case(second);
  const std::string noun = guesses::noun_meant(one);
  const std::string other = guesses::noun_meant(two);
  std::string hint = two.empty() ? "" : guesses::for_pair(noun, two);
  if (is_noun(first)) {
    // The second word may be a command by itself, as in "agent ping".
    const bool needs_verb = find_command(first, {}) == nullptr;
    return hint.empty() && needs_verb && two != "help" ? guesses::for_noun(other) : hint;
  }
  // "show agents" asks for the list.
  const bool is_plural = two != other && two.ends_with('s');
  if (hint.empty() && is_plural && std::ranges::count(guesses::verbs_meant(one), "show") != 0)
    hint = guesses::for_pair(other, "list");
  if (hint.empty()) hint = guesses::for_pair(other, one);
  if (hint.empty()) hint = guesses::for_noun(noun);
  if (hint.empty() && is_noun(noun))
    hint = fmt::format("use 'sluice {}' with one of {}", noun, fmt::join(verbs(noun), ", "));
  if (hint.empty() && guesses::verbs_meant(one).size() > 1) hint = guesses::for_noun(other);
  if (hint.empty()) hint = guesses::for_verb(one);
  if (const auto at = one.find_first_of("-_:. "); hint.empty() && at != std::string::npos)
    hint = command_hint(one.substr(0, at), one.substr(at + 1));
  return hint;
}

}  // namespace sluice::cli
