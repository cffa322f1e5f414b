// Shell completion. `completion` prints the script for the shell. The script calls the hidden
// command `complete` on every TAB, which prints the words that may come next on the command line.
// The candidates come from the command table and the running router.
#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "config/change/candidate.hpp"
#include "controlplane/cli/config/config_keys.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/values.hpp"

namespace sluice::cli {
namespace {

constexpr std::string_view kBash = R"(# bash completion of sluice; made by 'sluice completion bash'
_sluice() {
  mapfile -t COMPREPLY < <(sluice complete -- "${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
  if [ "${COMPREPLY[0]:-}" = ":files" ]; then
    COMPREPLY=()
    compopt -o default
  fi
  case ${COMPREPLY[0]:-} in *[.=]) compopt -o nospace ;; esac
}
complete -F _sluice sluice
)";
constexpr std::string_view kFiles = ":files";  // no candidate begins with a colon

struct Line {
  std::vector<std::string> words{1};
  char quote = 0;  // the quote that is open at the end
};

// Splits a command line into words, and removes quotes and backslashes as the shell does.
Line split(std::string_view text) {
  Line line;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == line.quote) {
      line.quote = 0;
    } else if (c == '\\' && line.quote != '\'') {
      if (++i < text.size()) line.words.back() += text[i];
    } else if (line.quote == 0 && (c == '"' || c == '\'')) {
      line.quote = c;
    } else if (line.quote != 0 || (c != ' ' && c != '\t')) {
      line.words.back() += c;
    } else if (!line.words.back().empty()) {
      line.words.emplace_back();
    }
  }
  return line;
}

// Puts a backslash before each character that the shell would interpret: bash inserts a candidate
// into the command line as it is.
std::string escaped(std::string_view text) {
  constexpr std::string_view kPlain = "_-./:=+@%,";
  std::string safe;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x80 && std::isalnum(byte) == 0 && !kPlain.contains(c)) safe += '\\';
    safe += c;
  }
  return safe;
}

using Candidates = std::vector<std::string>;

// The meaning of the words before the one that is being typed.
struct Place {
  std::string noun;
  const Command* command = nullptr;
  std::vector<std::string> arguments;  // already given
  const Option* waiting = nullptr;     // option that still needs its value
  Invocation given;                    // global options, for asking the router
};

Place place_of(std::span<const std::string> words) {
  Place place;
  for (const auto& typed : words) {
    const std::string word = long_form(place.command, typed);
    if (place.waiting != nullptr) {
      place.given.values[place.waiting->name].push_back(typed);
      place.waiting = nullptr;
    } else if (word.starts_with("--")) {
      const auto equals = word.find('=');
      const Option* option =
          find_option(place.command,
                      std::string_view(word).substr(2, equals - std::min<std::size_t>(equals, 2)));
      if (option == nullptr || option->form == Form::kFlag) continue;
      if (equals == std::string::npos) {
        if (option->form != Form::kOptionalValue) place.waiting = option;
      } else {
        place.given.values[option->name].push_back(word.substr(equals + 1));
      }
    } else if (place.noun.empty()) {
      place.noun = word;
      place.command = find_command(word, {});
    } else if (place.command == nullptr) {
      place.command = find_command(place.noun, word);
    } else {
      place.arguments.push_back(word);
    }
  }
  return place;
}

Candidates agent_names(Client& client, const std::string& prefix) {
  constexpr std::uint32_t kMost = 200;  // a longer list is of no use
  Candidates names;
  api::ListAgentsRequest request;
  request.set_name_prefix(prefix);
  request.set_limit(kMost);
  (void)client.call(request, [&](const api::AgentPage& page) {
    for (const auto& agent : page.agents())
      if (!agent.name().empty()) names.push_back(agent.name());
    return true;
  });
  return names;
}

Candidates capability_names(Client& client, const std::string& prefix) {
  constexpr std::uint32_t kMost = 200;
  api::ListCapabilitiesRequest request;
  request.set_prefix(prefix);
  request.set_limit(kMost);
  Candidates names;
  (void)client.call(request, [&](const api::CapabilityPage& page) {
    for (const auto& address : page.addresses())
      if (!address.address().empty()) names.push_back(address.address());
    return true;
  });
  return names;
}

Candidates service_names(Client& client, const std::string& prefix) {
  constexpr std::uint32_t kMost = 200;
  api::ListServicesRequest request;
  request.set_prefix(prefix);
  request.set_limit(kMost);
  Candidates names;
  if (const auto reply = client.call(request); reply) {
    for (const auto& service : reply->services())
      if (std::ranges::count(names, service.name()) == 0) names.push_back(service.name());
  }
  return names;
}

// Completes a value that may be a capability. A destination needs the @, and the other kinds keep
// it if it was typed.
Candidates callable_names(Kind kind, Client& client, const std::string& prefix) {
  const bool has_at = prefix.starts_with('@');
  const bool needs_at = kind == Kind::kDestination || kind == Kind::kCallee;
  const std::string start = prefix.substr(has_at ? 1 : 0);
  Candidates found;
  if (!has_at && (needs_at || kind == Kind::kTarget)) found = agent_names(client, prefix);
  const Candidates names =
      kind == Kind::kService ? service_names(client, start) : capability_names(client, start);
  for (const std::string& name : names)
    found.push_back(has_at || needs_at ? '@' + name : name);
  return found;
}

// Returns the names that the running router knows; empty if the router does not answer.
Candidates values_of(Kind kind, Client& client, const std::string& prefix) {
  Candidates found;
  switch (kind) {
    case Kind::kAgent:
    case Kind::kAgentName:
      return agent_names(client, prefix);
    case Kind::kTarget:
    case Kind::kDestination:
    case Kind::kCallee:
    case Kind::kCapability:
    case Kind::kAddress:
    case Kind::kPattern:
    case Kind::kService:
      return callable_names(kind, client, prefix);
    case Kind::kPort:
      if (const auto ports = client.call(api::ListPortsRequest{}); ports) {
        for (const auto& port : ports->ports())
          found.push_back(port.name());
      }
      return found;
    case Kind::kPeer:
      if (const auto peers = client.call(api::ListPeersRequest{}); peers) {
        for (const auto& peer : peers->peers())
          found.push_back(peer.name());
      }
      return found;
    case Kind::kNode:
      if (const auto nodes = client.call(api::ListNodesRequest{}); nodes) {
        for (const auto& node : nodes->nodes())
          found.push_back(node.name());
      }
      return found;
    case Kind::kTenant:
    case Kind::kTenantName:
      if (const auto tenants = client.call(api::ListTenantsRequest{}); tenants) {
        for (const auto& tenant : tenants->tenants())
          found.push_back(tenant.name().empty() || parse_count(prefix) ? std::to_string(tenant.id())
                                                                       : tenant.name());
      }
      return found;
    case Kind::kFile:
      return {std::string(kFiles)};
    default:
      for (const auto choice : choices(kind))
        found.emplace_back(choice);
      return found;
  }
}

// Keys and values of the configuration: from its candidate, as far as this user may read it.
Candidates config_words(const Place& place, const std::string& file, Kind kind,
                        const std::string& word) {
  const config::History history(file);
  const auto candidate = config::read_candidate(history);
  const auto text = candidate ? candidate->text : history.text().value_or("");
  const auto document = config::document_of(text, file).value_or(config::Node{});
  if (kind == Kind::kConfigKey) return complete_key(word, document);
  const auto key = find_key(place.arguments.front(), document, true);
  return key ? complete_value(*key, word) : Candidates();
}

Candidates option_names(const Command* command) {
  Candidates found;
  const auto add = [&](std::span<const Option> options) {
    for (const auto& option : options) {
      const std::string name = "--" + std::string(option.name);
      if (std::ranges::find(found, name) == found.end()) found.push_back(name);
      if (const auto alias = alias_of(option.name); !alias.empty())
        found.push_back("--" + std::string(alias));
    }
  };
  if (command != nullptr) add(command->options);
  add(global_options());
  found.emplace_back("--help");
  return found;
}

// Returns the parameter that the next word belongs to, or null. The last parameter may take all
// remaining words.
const Parameter* next_parameter(const Place& place) {
  const auto parameters = place.command->parameters;
  const std::size_t at = place.arguments.size();
  if (at < parameters.size()) return &parameters[at];
  if (parameters.empty()) return nullptr;
  const Kind last = parameters.back().kind;
  return last == Kind::kConfigValue || last == Kind::kCommand ||
                 (last == Kind::kFile && parameters.back().repeated)
             ? &parameters.back()
             : nullptr;
}

Candidates command_words(const std::vector<std::string>& before) {
  if (before.size() > 1) return {};
  const auto next = before.empty() ? nouns() : verbs(before.front());
  return {next.begin(), next.end()};
}

Candidates candidates(const Place& place, Client& client, const std::string& file,
                      const std::string& word) {
  if (place.waiting != nullptr) return values_of(place.waiting->kind, client, word);
  if (word.starts_with("--") && word.find('=') != std::string::npos) {
    const auto equals = word.find('=');
    const Option* option = find_option(place.command, word.substr(2, equals - 2));
    Candidates found =
        option == nullptr ? Candidates() : values_of(option->kind, client, word.substr(equals + 1));
    for (auto& value : found)
      if (value != kFiles) value.insert(0, word.substr(0, equals + 1));
    return found;
  }
  if (word.starts_with('-')) return option_names(place.command);
  if (place.noun.empty()) return command_words({});
  if (place.command == nullptr) return command_words({place.noun});
  if (place.noun == "gateway") return complete_gateway(place.command->verb, place.arguments, word);
  const Parameter* const parameter = next_parameter(place);
  if (parameter == nullptr) return option_names(place.command);
  const Kind kind = parameter->kind;
  if (kind == Kind::kCommand) return command_words(place.arguments);
  const bool config = kind == Kind::kConfigKey || kind == Kind::kConfigValue;
  return config ? config_words(place, file, kind, word) : values_of(kind, client, word);
}

}  // namespace

Outcome completion(Context& c) {
  c.print(kBash);
  return kDone;
}

Outcome complete(Context& c) {
  auto [words, quote] = split(c.args.text("LINE"));
  const std::string word = words.back();
  words.pop_back();
  if (words.empty()) return kDone;  // the program's own name is still being typed
  const Place place = place_of(std::span(words).subspan(1));
  // The command line that is being completed may name another router.
  const bool elsewhere = place.given.has("socket") || place.given.has("config");
  Client other(elsewhere ? socket_of(place.given, c.environment).value_or("") : c.client.socket(),
               std::chrono::seconds(1));
  const std::string file = place.given.has("config") ? place.given.text("config")
                           : c.args.has("config")    ? c.args.text("config")
                                                     : c.environment.default_config;
  auto found = candidates(place, other, file, word);
  // bash treats ':' and '=' as word separators, so it replaces only the text after the last of
  // them.
  const auto last = word.find_last_of(":=");
  const std::size_t cut = last == std::string::npos ? 0 : last + 1;
  for (const auto& candidate : found) {
    if (candidate == kFiles) {
      c.print(":files\n");
    } else if (candidate.starts_with(word)) {
      const std::string rest = printable(std::string_view(candidate).substr(cut));
      if (quote == 0 || escaped(rest) == rest) c.print(escaped(rest) + "\n");
    }
  }
  return kDone;
}

}  // namespace sluice::cli
