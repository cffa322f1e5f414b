#include "config/os/rule_program.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstring>
#include <filesystem>

#include "config/os/memory_file.hpp"
#include "config/os/spawn.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kMaxOutputBytes = std::size_t{1} << 30;
constexpr std::size_t kMaxFaultBytes = std::size_t{1} << 20;
constexpr int kPollMs = 50;
// Exit statuses; see dataplane/rules/program/program.cpp.
constexpr int kWrongUsage = 2;
constexpr int kTryAsBytes = 3;

// Paths of the program relative to the folder of the calling program: installed, or in a build
// directory.
constexpr const char* kPlaces[] = {"sluice-rules", "../sbin/sluice-rules",
                                   "../dataplane/sluice-rules", "../../dataplane/sluice-rules"};

std::string find_program() {
  std::error_code error;
  const auto own = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  for (const char* place : kPlaces) {
    const auto path = own / place;
    if (::access(path.c_str(), X_OK) == 0) return path;
  }
  return own / kPlaces[0];
}

std::unexpected<Error> failed(const std::string& what, int error) {
  return fail(ErrorCode::kUnavailable, what + ": " + std::strerror(error));
}

// A pipe from the program to this process.
struct Stream {
  UniqueFd read;
  UniqueFd write;
  std::string text;
  std::size_t most;

  bool open() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return false;
    read = UniqueFd(ends[0]);
    write = UniqueFd(ends[1]);
    return true;
  }
  // Reads more output. Returns false at its end, and if it exceeds the limit.
  bool take() {
    std::array<char, 65536> piece;
    const auto got = ::read(read.get(), piece.data(), piece.size());
    if (got < 0 && errno == EINTR) return true;
    if (got <= 0) return false;
    text.append(piece.data(), static_cast<std::size_t>(got));
    return text.size() <= most;
  }
};

Result<pid_t> start(const std::string& path, const std::vector<std::string>& words, int input,
                    int messages, const Stream& output, const Stream& faults) {
  const config::SpawnOptions options{
      .descriptors = {input, output.write.get(), faults.write.get(), messages},
      // DPDK drivers open descriptors without close-on-exec, so the program would inherit them.
      .closes_other_descriptors = true,
      .environment = std::vector<std::string>(),
      .resets_signals = true,
      // A log rotation sends SIGHUP to all processes of the service, which must not end this one.
      .blocked_signals = {SIGHUP}};
  return config::spawn(path, words, options);
}

// Reads both streams until the program closes them. Returns the reason if the program must be
// killed, otherwise an empty text.
std::string read_streams(Stream& output, Stream& faults, Clock::time_point end,
                         const std::atomic<bool>* cancel) {
  std::array<pollfd, 2> open{pollfd{output.read.get(), POLLIN, 0},
                             pollfd{faults.read.get(), POLLIN, 0}};
  while (open[0].fd >= 0 || open[1].fd >= 0) {
    if (cancel != nullptr && cancel->load(std::memory_order_relaxed)) return "is no longer needed";
    if (Clock::now() >= end) return "took too long";
    if (::poll(open.data(), open.size(), kPollMs) <= 0) continue;
    for (std::size_t i = 0; i < open.size(); ++i) {
      Stream& stream = i == 0 ? output : faults;
      if (open[i].revents == 0 || stream.take()) continue;
      if (stream.text.size() > stream.most) return "produced too much output";
      open[i].fd = -1;  // poll() ignores it
    }
  }
  return {};
}

std::vector<RuleFault> parse_faults(std::string_view text) {
  std::vector<RuleFault> faults;
  while (!text.empty()) {
    const std::string_view line = cut(text, '\n');
    RuleFault fault{.rule = 0, .what = {}};
    const auto [at, error] = std::from_chars(line.data(), line.data() + line.size(), fault.rule);
    const auto rest = line.substr(static_cast<std::size_t>(at - line.data()));
    fault.what = error == std::errc() && rest.starts_with(' ') ? rest.substr(1) : line;
    faults.push_back(std::move(fault));
  }
  return faults;
}

Result<RuleOutcome> run_once(const std::string& path, const std::vector<std::string>& words,
                             std::string_view text, std::string_view messages,
                             Clock::time_point end, const std::atomic<bool>* cancel, int& status) {
  const UniqueFd input = config::memory_file("rules", text);
  if (!input) return failed("memfd", errno);
  const UniqueFd recorded = config::memory_file("rules", messages);
  if (!recorded) return failed("memfd", errno);
  Stream output{.most = kMaxOutputBytes};
  Stream faults{.most = kMaxFaultBytes};
  if (!output.open() || !faults.open()) return failed("pipe", errno);
  const auto pid = start(path, words, input.get(), recorded.get(), output, faults);
  if (!pid) return std::unexpected(pid.error());
  output.write = UniqueFd();
  faults.write = UniqueFd();
  const std::string why = read_streams(output, faults, end, cancel);
  // If `why` is empty, the program has closed its output and is about to exit by itself.
  if (!why.empty()) ::kill(*pid, SIGKILL);
  while (::waitpid(*pid, &status, 0) < 0 && errno == EINTR) {
  }
  if (!why.empty()) return fail(ErrorCode::kTimeout, "sluice-rules " + why);
  RuleOutcome outcome{.output = std::move(output.text), .faults = parse_faults(faults.text)};
  if (WIFSIGNALED(status)) {
    return fail(ErrorCode::kInternal,
                "sluice-rules was killed by signal " + std::to_string(WTERMSIG(status)));
  }
  const bool good = WIFEXITED(status) && WEXITSTATUS(status) == 0;
  if (good != outcome.faults.empty()) {
    return fail(ErrorCode::kInternal,
                "sluice-rules failed with status " + std::to_string(WEXITSTATUS(status)));
  }
  return outcome;
}

}  // namespace

RuleProgram::RuleProgram(std::string path, std::chrono::seconds limit)
    : path_(path.empty() ? find_program() : std::move(path)), limit_(limit) {}

Result<RuleOutcome> RuleProgram::run(RuleTask task, std::string_view text,
                                     std::string_view messages,
                                     const std::atomic<bool>* cancel) const {
  std::vector<std::string> words{"sluice-rules"};
  static constexpr const char* kOptions[] = {"--max-end", "--check", "--scan"};
  words.emplace_back(kOptions[static_cast<std::size_t>(task)]);
  const auto end = Clock::now() + limit_;
  for (;;) {
    int status = 0;
    auto outcome = run_once(path_, words, text, messages, end, cancel, status);
    // After a downgrade, the installed program is older than the running dataplane.
    if (outcome && WEXITSTATUS(status) == kWrongUsage && std::erase(words, "--max-end") != 0)
      continue;
    if (!outcome || WEXITSTATUS(status) != kTryAsBytes) return outcome;
    std::string position = std::to_string(outcome->faults.back().rule);
    if (std::ranges::find(words, position) != words.end()) return outcome;
    words.push_back(std::move(position));
  }
}

std::vector<RuleCosts> parse_costs(std::string_view output) {
  std::vector<RuleCosts> all;
  const char* at = output.data();
  const char* const end = at + output.size();
  const auto number = [&](auto& value) {
    const auto [next, error] = std::from_chars(at, end, value);
    at = next == end ? end : next + 1;
    return error == std::errc();
  };
  for (RuleCosts one; at != end && number(one.tenant) && number(one.rules) && number(one.cycles) &&
                      number(one.bytes) && number(one.milliseconds);) {
    all.push_back(one);
  }
  return all;
}

}  // namespace sluice
