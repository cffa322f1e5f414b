#include "controlplane/cli/shell/help.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <vector>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/guide.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/wrap.hpp"

namespace sluice::cli {
namespace {

std::string usage_line(std::string_view form, std::size_t columns) {
  return wrap_text(fmt::format("sluice {}", form), columns, "usage: ");
}

std::string help_section(std::string_view title, const std::vector<Definition>& list,
                         std::size_t columns) {
  return list.empty() ? "" : fmt::format("\n{}:\n{}", title, wrap_definitions(list, columns));
}

std::string options_text(std::string_view title, std::span<const Option> options,
                         std::size_t columns) {
  std::vector<Definition> list;
  for (const auto& option : options)
    list.push_back({heading_of(option), description_of(option)});
  return help_section(title, list, columns);
}

std::string legend_section(const Command& command, std::size_t columns) {
  std::vector<Definition> list;
  for (const Term& term : legend_of(name_of(command)))
    list.push_back({std::string(term.names), std::string(term.meaning)});
  return help_section("Output", list, columns);
}

std::string examples_section(std::string_view title, std::string_view topic, std::size_t columns) {
  std::string text;
  for (const Example& example : examples_of(topic)) {
    text += wrap_text(example.purpose, columns, "  # ");
    for (const auto line : list_items(example.lines, "\n"))
      text += wrap_text(line, columns, line.starts_with(' ') ? "    " : "  ");
  }
  return text.empty() ? text : fmt::format("\n{}:\n{}", title, text);
}

std::string commands_section(std::string_view noun, std::size_t columns) {
  std::vector<Definition> list;
  for (const auto& command : commands()) {
    const bool wanted = !command.hidden && (noun.empty() || command.noun == noun);
    if (wanted) list.push_back({name_of(command), description_of(command)});
  }
  return help_section("Commands", list, columns);
}

// Group names stand in the left margin, where they cost no lines, unless the terminal is narrow.
std::string help_overview(std::size_t columns) {
  std::string text = usage_line("COMMAND [arguments] [--json] [options]", columns) + '\n';
  const bool narrow = columns < kDefaultColumns;
  std::string_view group;
  for (const auto& topic : topics()) {
    const std::string title = topic.group == group ? "" : fmt::format("{}:", topic.group);
    group = topic.group;
    if (narrow && !title.empty()) text += title + '\n';
    const std::string margin = narrow ? "" : fmt::format("{:9}", title);
    text += wrap_text(topic.summary, columns, fmt::format("{}  {:10}  ", margin, topic.noun));
  }
  return text;
}

std::string help_of_all(std::size_t columns) {
  return usage_line("COMMAND [arguments] [options]", columns) + commands_section({}, columns) +
         options_text("Options of all commands", global_options(), columns) + '\n' +
         wrap_text("Run 'sluice help COMMAND' for details.", columns);
}

std::string help_of_noun(std::string_view noun, std::size_t columns) {
  return usage_line(fmt::format("{} COMMAND [arguments] [options]", noun), columns) +
         commands_section(noun, columns) + examples_section("Related tasks", noun, columns) + '\n' +
         wrap_text(fmt::format("Run 'sluice help {} COMMAND' for details.", noun), columns);
}

std::string help_of(const Command& command, std::size_t columns) {
  std::vector<Definition> parameters;
  for (const auto& p : command.parameters)
    parameters.push_back({std::string(p.name), std::string(p.help)});
  // Omits global options for which the command has its own option with the same name.
  std::vector<Option> others;
  std::ranges::copy_if(global_options(), std::back_inserter(others), [&](const Option& option) {
    return std::ranges::find(command.options, option.name, &Option::name) == command.options.end();
  });
  return usage_line(synopsis(command), columns) + '\n' +
         wrap_text(description_of(command), columns) +
         help_section("Arguments", parameters, columns) +
         options_text("Options", command.options, columns) +
         options_text("Options of all commands", others, columns) +
         legend_section(command, columns) + examples_section("Examples", name_of(command), columns);
}

}  // namespace

std::string heading_of(const Option& option) {
  std::string text = fmt::format("--{}", option.name);
  if (option.letter != 0) text = fmt::format("{}, -{}", text, option.letter);
  if (option.form == Form::kOptionalValue) return text + fmt::format(" [{}]", option.value);
  if (!option.value.empty()) text += fmt::format(" {}", option.value);
  if (!option.fallback.empty()) text += fmt::format(" (default {})", option.fallback);
  if (option.form == Form::kRequired || option.form == Form::kRepeatedRequired) {
    text += " (required)";
  }
  return text;
}

std::string description_of(const Option& option) {
  const auto alias = alias_of(option.name);
  return fmt::format("{}{}{}", option.help, alias.empty() ? "" : "; alias: --", alias);
}

std::string description_of(const Command& command) {
  const auto alias = alias_of(command.verb);
  return alias.empty() ? std::string(command.help)
                       : fmt::format("{}; alias: {} {}", command.help, command.noun, alias);
}

std::string synopsis(const Command& command) {
  std::string text = name_of(command);
  for (const auto& p : command.parameters)
    text += fmt::format(fmt::runtime(p.optional ? " [{}]" : " {}"), p.name);
  return command.options.empty() ? text : text + " [options]";
}

std::string help_for(const Invocation& args, std::size_t columns) {
  if (args.command != nullptr) return help_of(*args.command, columns);
  return args.noun.empty() ? help_overview(columns) : help_of_noun(args.noun, columns);
}

Outcome show_help(Context& c) {
  std::vector<std::string> line = {"--help", "--"};
  std::ranges::copy(c.args.all("COMMAND"), std::back_inserter(line));
  const auto args = parse(line);
  if (!args) return wrong_usage(args.error().text());
  const std::size_t columns = c.environment.columns;
  c.print(c.args.has("all") && args->noun.empty() ? help_of_all(columns)
                                                  : help_for(*args, columns));
  return kDone;
}

}  // namespace sluice::cli
