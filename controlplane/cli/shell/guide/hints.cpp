#include "controlplane/cli/shell/guide/hints.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "controlplane/cli/shell/guide/guide.hpp"
#include "controlplane/cli/shell/help.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace {

struct OptionGuess {
  std::string_view typed;  // names separated by spaces
  std::string_view meant;  // the first of these that the command has is suggested
};

constexpr OptionGuess kOptionGuesses[] = {
    {"d m data text body payload message msg input reply reason", "data comment record"},
    {"n c count limit max number num tail last top", "count limit samples"},
    {"o out output file write path", "output write page file from record pcap"},
    {"f pass credentials creds token token-file agent-file as", "file"},
    {"ttl expires expire expiry valid validity lifetime duration hours", "lasts lifetime"},
    {"duration time for seconds", "seconds for over timeout"},
    {"f w follow interval live refresh", "watch"},
    {"f y force yes overwrite confirm", "yes replace overwrite"},
    {"t namespace team", "tenant"},
    {"capability capabilities service serve offer", "capability offer to destination prefix"},
    {"name filter grep match search", "search prefix"},
    {"to dest dst target destination agent", "to destination why"},
    {"from src sender", "source"},
    {"i interface iface nic device dev", "port"},
    {"host server address url", "router listen"},
    {"port bind", "listen"},
    {"status", "state"},
    {"expired expires soon", "ending"},
    {"undo cancel resume revert", "stop undo"},
    {"reset zero", "clear"},
    {"check verify test", "dry-run"},
    {"retries retry max-attempts", "attempts"},
    {"in at after", "delay"},
    {"strategy algorithm sticky lb", "policy"},
    {"broadcast", "all-members"},
    {"encrypt encrypted", "seal"},
    {"unencrypted plaintext", "cannot-seal"},
    {"cores cpus", "workers core"},
    {"rps pps", "rate"},
    {"dir directory", "dir directory"}};

// Returns "--state failed" for "failed".
std::string option_with_choice(const Command& command, std::string_view word) {
  for (const Option& option : command.options) {
    if (std::ranges::count(choices(option.kind), word) != 0)
      return fmt::format("--{} {}", option.name, word);
  }
  return {};
}

std::string usage_hint(const Command& command) {
  std::vector<std::string_view> names;
  for (const Option& option : command.options)
    names.push_back(option.name);
  std::string text = "usage: sluice " + synopsis(command);
  if (!names.empty()) text += fmt::format("\noptions: --{}", fmt::join(names, ", --"));
  const std::string example = example_hint(command);
  return example.empty() ? text : text + '\n' + example;
}

// Names the command that lists the values of this kind.
std::string listing_hint(const Command& command, Kind kind) {
  switch (kind) {
    case Kind::kAgent:
      if (name_of(command) == "agent add" || command.verb == "token") return {};
      return "'sluice agent list' shows the agents' full names, and 'sluice agent resolve @NAME' "
             "those of a capability's replicas";
    case Kind::kTarget:
    case Kind::kDestination:
    case Kind::kCallee:
      return "'sluice agent list' and 'sluice capability list' show the names";
    case Kind::kAddress:
      return "'sluice capability list' shows the capabilities";
    case Kind::kService:
      return "'sluice service list' shows the services";
    case Kind::kPort:
      return "'sluice port list' shows the ports";
    case Kind::kPeer:
      return "'sluice peer list' shows the peers";
    case Kind::kNode:
      return "'sluice node list' shows the nodes";
    case Kind::kTenant:
      return "'sluice tenant list' shows the tenants";
    case Kind::kId:
      return command.noun == "job" ? "'sluice job list' shows the ids" : "";
    default:
      return {};
  }
}

constexpr std::string_view kFileAdvice = "to use a credentials file, put --file before its path";

bool is_misplaced_file(const Command& command, std::string_view argument) {
  return argument.ends_with(".agent") && command.noun != "gateway" &&
         find_option(&command, "file") != nullptr;
}

// Whether the message rejects a value that the parser could not check, such as a name that was
// given in place of a file.
bool is_misunderstood(Kind kind, const std::string& value, std::string_view message) {
  if (value.empty()) return false;
  if (kind == Kind::kFile) {
    return message.starts_with(value + " cannot be read: No such") ||
           message.starts_with(value + ":1: expected");
  }
  return (kind == Kind::kText || kind == Kind::kPattern) &&
         (message.contains(value + "' is not valid") ||
          message.contains(value + "' has the wrong"));
}

}  // namespace

std::string option_meant(const Command* command, std::string_view typed, std::string_view value) {
  const std::string name =
      lower_case(typed.substr(std::min(typed.find_first_not_of('-'), typed.size())));
  if (value == "json" || value == "yaml" || name == "j" || name == "format") return "--json";
  if (name == "help" || find_option(command, name) != nullptr) return "--" + name;
  if (command == nullptr) return name == "v" ? "--version" : "";
  for (const OptionGuess& guess : kOptionGuesses) {
    if (std::ranges::count(list_items(guess.typed, " "), name) == 0) continue;
    for (const auto meant : list_items(guess.meant, " ")) {
      if (std::ranges::count(command->options, meant, &Option::name) != 0)
        return fmt::format("--{}", meant);
    }
  }
  return option_with_choice(*command, name);
}

std::string option_hint(const Command* command, std::string_view typed) {
  if (command == nullptr)
    return "a command's own options follow its name, as in 'sluice agent list --tenant 1'";
  if (typed == "--watch" || typed == "--follow" || typed == "-w")
    return fmt::format("to repeat this command, run: watch sluice {}", name_of(*command));
  if (typed == "--tenant" && find_option(command, "data") != nullptr)
    return "the pass determines the tenant; use --file with a file from 'sluice pass create'";
  if (typed == "--dry-run" && command->noun == "config")
    return "'sluice config diff' previews a commit, and 'sluice config apply FILE --dry-run' a "
           "file";
  return usage_hint(*command);
}

std::string argument_hint(const Command& command, std::string_view word) {
  if (word == "help" || find_option(&command, word.substr(0, word.find('='))) != nullptr)
    return fmt::format("options begin with two dashes: --{}", word);
  if (const auto option = option_with_choice(command, word); !option.empty())
    return "use " + option;
  if (is_misplaced_file(command, word)) return std::string(kFileAdvice);
  if (word == "and" || word == "or") return "put an expression in quotes, as in 'gpu and not beta'";
  if (find_option(&command, "data") != nullptr)
    return "give the payload with --data, in quotes if it has spaces\n" + example_hint(command);
  const Command* single = command.verb == "list" ? find_command(command.noun, "show") : nullptr;
  if (single == nullptr) return usage_hint(command);
  return fmt::format("'sluice {}' shows a single one\n{}", synopsis(*single), usage_hint(command));
}

std::string example_hint(const Command& command, std::string_view part) {
  const auto examples = examples_of(name_of(command));
  if (examples.empty()) return {};
  const auto fitting = std::ranges::find_if(
      examples, [&](const Example& example) { return example.lines.contains(part); });
  const Example& example = fitting == examples.end() ? examples.front() : *fitting;
  return fmt::format("example: {}", fmt::join(list_items(example.lines, "\n"), "\n         "));
}

std::string value_hint(const Command& command, std::string_view name, std::string_view error) {
  std::vector<std::string> lines;
  const auto describe = [&](std::string_view heading, std::string_view help, Kind kind) {
    if (!error.contains(help)) lines.push_back(fmt::format("{}: {}", heading, help));
    lines.push_back(listing_hint(command, kind));
  };
  const bool is_option = name.starts_with("--");
  if (const Option* option = is_option ? find_option(&command, name.substr(2)) : nullptr)
    describe(heading_of(*option), option->help, option->kind);
  for (const Parameter& parameter : command.parameters)
    if (parameter.name == name) describe(name, parameter.help, parameter.kind);
  const std::string example = example_hint(command, name);
  if (!is_option || example.contains(name)) lines.push_back(example);
  std::erase(lines, "");
  return fmt::format("{}", fmt::join(lines, "\n"));
}

std::string failure_hint(const Invocation& args, const Error& error) {
  if (args.command == nullptr) return {};
  const Command& command = *args.command;
  const std::string& message = error.message();
  const Parameter first = command.parameters.empty() ? Parameter() : command.parameters.front();
  const std::string value = args.text(first.name);
  if (is_misplaced_file(command, value)) return std::string(kFileAdvice);
  if (message.contains("sluice ") || lower_case(message).contains("did you mean")) return {};
  if (message.contains("never receives its own messages")) return {};  // The name is correct.
  if (message.contains("; it may offer"))
    return "'sluice pass create SERVICE --offer CAPABILITY' makes a pass that allows it";
  if (message.contains("refused: pass") && message.contains(" expired at "))
    return "'sluice pass renew FILE' renews the pass";
  if (message.contains("unknown destination '@")) {
    return listing_hint(command, first.kind) +
           "; another tenant's capability also needs tenants.NAME.allow";
  }
  if (message.contains("has been revoked")) return "'sluice pass create' makes a new pass";
  // The argument may have been meant as a verb, as in "revoke list".
  std::string hint = command.verb.empty() ? command_hint(args.noun, value) : "";
  const bool is_unknown =
      error.code() == ErrorCode::kNotFound || message.contains("unknown destination");
  if (hint.empty() && is_unknown && !value.empty() && message.contains(value))
    hint = listing_hint(command, first.kind);
  if (!hint.empty()) return hint;
  if (is_misunderstood(first.kind, value, message)) return value_hint(command, first.name, message);
  for (const Option& option : command.options) {
    // The name of an option such as --token-file already says what it takes.
    if (!option.name.ends_with("-file") &&
        is_misunderstood(option.kind, args.text(option.name), message))
      return value_hint(command, fmt::format("--{}", option.name), message);
  }
  return {};
}

}  // namespace sluice::cli
