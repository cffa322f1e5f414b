#include "controlplane/cli/console/queries.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/tenant_names.hpp"

namespace sluice::cli::web {
namespace {

struct Query {
  std::string_view noun;
  std::string_view verb;
  std::string_view argument = {};
  std::array<std::string_view, 5> options = {};
  std::string_view flag = {};  // The query always has this option.
};

constexpr Query kQueries[] = {
    {"status", ""},
    {"drops", ""},
    {"service", "list", "", {"tenant", "prefix", "limit"}},
    {"service", "show", "name", {"tenant"}},
    {"pass", "list", "", {"tenant", "ending"}},
    {"port", "show", "port"},
    {"peer", "list"},
    {"node", "list"},
    {"cluster", "check"},
    {"agent", "list", "", {"search", "tenant", "capability", "after", "limit"}},
    {"agent", "show", "agent"},
    {"route", "lookup", "name"},
    {"capability", "list", "", {"prefix", "limit"}},
    {"capability", "show", "address"},
    {"capability", "members", "address", {"tenant", "limit"}},
    {"capability", "explain", "address", {"tenant", "key", "why"}},
    {"trace", "", "", {"source", "sequence", "recent"}},
    {"tenant", "list"},
    {"tenant", "limits", "", {"over"}},
    {"rule", "list"},
    {"dead", "list", "", {"limit"}},
    {"config", "history", "revision", {"changes"}},
    {"job", "list", "", {"tenant", "state", "to", "limit"}, "--read-only"},
    {"job", "show", "id", {"tenant"}, "--read-only"},
};

constexpr std::uint64_t kMostRows = 1000;
constexpr std::chrono::seconds kLongestMeasurement{5};
// A control plane that hangs must show on the first page soon.
constexpr std::chrono::seconds kStatusTakes{2};
constexpr std::chrono::seconds kOthersTake{10};

// No query may occupy a thread for long, or fill the memory.
Status check_effort(const Invocation& args) {
  const bool is_list = find_option(args.command, "limit") != nullptr;
  if (is_list && (args.number("limit") == 0 || args.number("limit") > kMostRows))
    return wrong_usage(fmt::format("a console query needs a 'limit' of at most {}", kMostRows));
  if (args.duration("over") > kLongestMeasurement) {
    return wrong_usage(
        fmt::format("a console query can measure for at most {} s", kLongestMeasurement.count()));
  }
  return {};
}

std::string for_shell(const std::string& word) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_./:=@").contains(c);
  };
  if (!word.empty() && std::ranges::all_of(word, is_plain)) return word;
  std::string text = "'";
  for (const char c : printable(word))
    text += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return text + "'";
}

}  // namespace

Result<std::vector<std::string>> words_of(std::string_view query, const Pairs& parameters) {
  const auto* const known = std::ranges::find_if(kQueries, [&](const Query& one) {
    return query ==
           (one.verb.empty() ? std::string(one.noun) : fmt::format("{}/{}", one.noun, one.verb));
  });
  if (known == std::end(kQueries))
    return fail(ErrorCode::kNotFound, "the console has no such query");
  std::vector<std::string> words = {std::string(known->noun)};
  if (!known->verb.empty()) words.emplace_back(known->verb);
  std::vector<std::string> options;
  std::vector<std::string> like_options;
  for (const auto& [name, value] : parameters) {
    if (!name.empty() && name == known->argument) {
      (value.starts_with('-') ? like_options : words).push_back(value);
      continue;
    }
    const Option* const option = find_option(find_command(known->noun, known->verb), name);
    if (option == nullptr || std::ranges::find(known->options, name) == known->options.end())
      return wrong_usage("the console does not support this option for this query");
    options.push_back("--" + name);
    if (option->form != Form::kFlag) options.push_back(value);
  }
  words.insert(words.end(), options.begin(), options.end());
  if (!known->flag.empty()) words.emplace_back(known->flag);
  if (!like_options.empty()) words.emplace_back("--");
  words.insert(words.end(), like_options.begin(), like_options.end());
  return words;
}

std::string shell_line(const std::vector<std::string>& words) {
  std::string line;
  for (const auto& word : words)
    line.append(line.empty() ? "" : " ").append(for_shell(word));
  return line;
}

std::string Queries::command_line(const std::vector<std::string>& words) const {
  return fmt::format("{} {}", shell_line(program_), shell_line(words));
}

std::unique_ptr<Client> Queries::take_client() {
  const std::scoped_lock lock(mutex_);
  if (idle_.empty()) return std::make_unique<Client>(socket_, kStatusTakes);
  auto client = std::move(idle_.back());
  idle_.pop_back();
  return client;
}

Result<std::string> Queries::output_of(const std::vector<std::string>& words) {
  const auto args = parse(words);
  if (!args) return wrong_usage(args.error().message);
  if (auto ok = check_effort(*args); !ok) return std::unexpected(ok.error());
  std::string text;
  Environment environment = environment_;
  environment.terminal = false;
  environment.err = [](std::string_view) {};
  environment.out = [&text](std::string_view more) {
    text += more;
    return 0;
  };
  Output output(environment.out);
  auto client = take_client();
  client->set_timeout(args->noun == "status" ? kStatusTakes : kOthersTake);
  const auto outcome = [&]() -> Outcome {
    auto resolved = with_tenant_numbers(*args, *client);
    if (!resolved) return std::unexpected(resolved.error());
    resolved->values["socket"] = {socket_};
    Context context{*resolved, environment, output, *client, Paint(), true};
    return args->command->run(context);
  }();
  // A connection that has failed waits ever longer before it tries again; a new one tries at once.
  const bool is_lost = !outcome && !check_socket(socket_);
  const std::scoped_lock lock(mutex_);
  if (is_lost) {
    idle_.clear();
  } else {
    idle_.push_back(std::move(client));
  }
  if (!outcome) return std::unexpected(outcome.error());
  return text;
}

std::string Queries::ask(const std::vector<std::string>& words) {
  const auto output = output_of(words);
  JsonWriter json(false);
  json.begin_object().member("command", command_line(words));
  if (output) {
    json.key("answer").raw(*output);
  } else {
    json.key("error").begin_object().member("code", to_string(output.error().code()));
    json.member("message", output.error().message()).end_object();
  }
  return json.end_object().take();
}

}  // namespace sluice::cli::web
