#include "config/process/arguments.hpp"

#include <fmt/format.h>
#include <getopt.h>
#include <poll.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <cstdio>

#include "config/config.hpp"
#include "config/process/journal.hpp"

namespace sluice {

Arguments parse_arguments(int argc, char** argv) {
  static constexpr option kOptions[] = {{"config", required_argument, nullptr, 'c'},
                                        {"check", no_argument, nullptr, 'k'},
                                        {"clean", no_argument, nullptr, 'l'},
                                        {"version", no_argument, nullptr, 'V'},
                                        {"help", no_argument, nullptr, 'h'},
                                        {"tsv", no_argument, nullptr, 's'},
                                        {nullptr, 0, nullptr, 0}};
  Arguments arguments{
      .action = Arguments::Action::kRun, .config = std::string(config::kDefaultPath), .error = {}};
  const auto wrong = [&](std::string why) {
    arguments.action = Arguments::Action::kUsage;
    arguments.error = std::move(why);
    return arguments;
  };
  ::optind = 0;  // glibc: 0 resets getopt, so that this function can be called again
  ::opterr = 0;
  for (int letter = 0; (letter = ::getopt_long(argc, argv, ":c:hV", kOptions, nullptr)) != -1;) {
    switch (letter) {
      case 'c':
        arguments.config = ::optarg;
        break;
      case 'k':
        arguments.action = Arguments::Action::kCheck;
        break;
      case 's':
        arguments.tsv = true;
        break;
      case 'l':
        arguments.action = Arguments::Action::kClean;
        break;
      case 'V':
        arguments.action = Arguments::Action::kVersion;
        return arguments;
      case 'h':
        arguments.action = Arguments::Action::kHelp;
        return arguments;
      case ':':
        return wrong(fmt::format("{} needs a value", argv[::optind - 1]));
      default:
        return wrong(fmt::format("unknown option {}", argv[::optind - 1]));
    }
  }
  if (::optind < argc) return wrong(fmt::format("unexpected argument {}", argv[::optind]));
  if (arguments.tsv && arguments.action != Arguments::Action::kCheck)
    return wrong("--tsv needs --check");
  return arguments;
}

std::string usage(const Program& program) {
  return fmt::format(
      "usage: {} [--config FILE] [--check]\n"
      "\n"
      "  -c, --config FILE  configuration file, default {}\n"
      "      --check        {}, and exit\n"
      "      --tsv          with --check: print tab-separated records for programs\n"
      "{}"
      "  -V, --version      print the version\n"
      "  -h, --help         print this help\n"
      "\n"
      "{}",
      program.name, config::kDefaultPath, program.check,
      program.clean.empty() ? ""
                            : fmt::format("      --clean        {}, and exit\n", program.clean),
      program.notes);
}

std::optional<int> answer(const Arguments& arguments, const Program& program) {
  switch (arguments.action) {
    case Arguments::Action::kHelp:
      fmt::print("{}", usage(program));
      return kExitOk;
    case Arguments::Action::kVersion:
      fmt::print("{} {}\n", program.name, program.version);
      return kExitOk;
    case Arguments::Action::kUsage:
      fmt::print(stderr, "{}: {}\n{}", program.name, arguments.error, usage(program));
      return kExitUsage;
    case Arguments::Action::kClean:
      if (!program.clean.empty()) break;
      fmt::print(stderr, "{}: unknown option --clean\n{}", program.name, usage(program));
      return kExitUsage;
    case Arguments::Action::kRun:
    case Arguments::Action::kCheck:
      break;
  }
  return std::nullopt;
}

int complain(const Program& program, std::string_view message) {
  std::string text = fmt::format("{}: {}\n", program.name, message);
  if (is_journal(STDERR_FILENO)) text = with_priority(JournalPriority::kError, text);
  if (auto* log = spdlog::default_logger_raw()) log->flush();  // its lines are earlier
  constexpr int kPatienceMs = 2000;  // a reader that hangs must not keep the process from ending
  pollfd room{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (::poll(&room, 1, kPatienceMs) == 0) return kExitFailed;
  std::fwrite(text.data(), 1, text.size(), stderr);  // fmt would throw on a full disk
  return kExitFailed;
}

}  // namespace sluice
