// What a started program inherits, and what it does not. Real programs report it from /proc.
#include "config/os/spawn.hpp"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "sluice/base/unique_fd.hpp"

namespace sluice::config::spawn_test {
namespace {

using Words = std::vector<std::string>;

std::string content_of(const UniqueFd& file) {
  std::string text(1 << 16, '\0');
  text.resize(std::max<ssize_t>(::pread(file.get(), text.data(), text.size(), 0), 0));
  return text;
}

void run(const std::string& path, const Words& words, const SpawnOptions& options) {
  const auto pid = spawn(path, words, options);
  ASSERT_TRUE(pid) << pid.error().message();
  ASSERT_EQ(::waitpid(*pid, nullptr, 0), *pid);
}

std::string output_of(const std::string& path, const Words& words, SpawnOptions options = {}) {
  const UniqueFd output(::memfd_create("output", MFD_CLOEXEC));
  options.descriptors = {SpawnOptions::kDevNull, output.get(), SpawnOptions::kInherit};
  run(path, words, options);
  return content_of(output);
}

std::string shell(const std::string& script, const SpawnOptions& options = {}) {
  return output_of("/bin/sh", {"sh", "-c", script}, options);
}

// Which of SIGHUP (1), SIGINT (2) and SIGQUIT (4) are in a set of the program.
unsigned long signals_in(const std::string& set, const SpawnOptions& options) {
  const std::string status = output_of("/bin/cat", {"cat", "/proc/self/status"}, options);
  return std::stoul(status.substr(status.find(set) + set.size()), nullptr, 16) & 7;
}

TEST(Spawn, PassesTheWordsAsTheyAre) {
  EXPECT_EQ(output_of("/bin/echo", {"echo", "a  b", "", "$HOME"}), "a  b  $HOME\n");
  EXPECT_TRUE(output_of("/bin/sh", {"its-name", "-c", "echo $0"}).starts_with("its-name"));
}

TEST(Spawn, SaysWhyAProgramCannotStart) {
  EXPECT_EQ(spawn("/no/such/program", {"program"}).error().message(),
            "cannot start /no/such/program: No such file or directory");
  const int closed = UniqueFd(::memfd_create("closed", 0)).get();
  EXPECT_EQ(spawn("/bin/true", {"true"}, {.descriptors = {closed}}).error().message(),
            "cannot start /bin/true: Bad file descriptor");
}

TEST(Spawn, PassesTheEnvironmentOrAnother) {
  ::setenv("SLUICE_SPAWN_TEST", "yes", 1);
  EXPECT_EQ(shell("echo $SLUICE_SPAWN_TEST"), "yes\n");
  using Lines = std::vector<std::string>;
  EXPECT_EQ(output_of("/usr/bin/env", {"env"}, {.environment = Lines()}), "");
  EXPECT_EQ(output_of("/usr/bin/env", {"env"}, {.environment = Lines{"A=b c"}}), "A=b c\n");
  ::unsetenv("SLUICE_SPAWN_TEST");
}

TEST(Spawn, ClosesOtherDescriptorsOnlyIfAsked) {
  const UniqueFd open(::memfd_create("open", 0));
  const std::string script = "readlink /proc/self/fd/0 /proc/self/fd/" + std::to_string(open.get());
  EXPECT_EQ(shell(script), "/dev/null\n/memfd:open (deleted)\n");
  EXPECT_EQ(shell(script, {.closes_other_descriptors = true}), "/dev/null\n");
}

TEST(Spawn, TwoDescriptorsCanSwapTheirNumbers) {
  const UniqueFd first(::memfd_create("first", MFD_CLOEXEC));
  const UniqueFd second(::memfd_create("second", MFD_CLOEXEC));
  SpawnOptions options{.descriptors = std::vector(second.get() + 1, SpawnOptions::kInherit)};
  options.descriptors.at(first.get()) = second.get();
  options.descriptors.at(second.get()) = first.get();
  run("/bin/sh",
      {"sh", "-c", "echo a >/proc/self/fd/$0; echo b >/proc/self/fd/$1",
       std::to_string(first.get()), std::to_string(second.get())},
      options);
  EXPECT_EQ(content_of(first), "b\n");
  EXPECT_EQ(content_of(second), "a\n");
}

TEST(Spawn, IgnoredSignalsStaySoUnlessTheyAreReset) {
  const auto interrupt = std::signal(SIGINT, SIG_IGN);
  const auto quit = std::signal(SIGQUIT, SIG_IGN);
  EXPECT_EQ(signals_in("SigIgn:", {}) & 6, 6U);
  EXPECT_EQ(signals_in("SigIgn:", {.default_signals = {SIGINT}}) & 6, 4U);
  EXPECT_EQ(signals_in("SigIgn:", {.resets_signals = true}), 0U);
  std::signal(SIGINT, interrupt);
  std::signal(SIGQUIT, quit);
}

TEST(Spawn, BlockedSignalsStaySoUnlessTheyAreReset) {
  sigset_t interrupt;
  sigset_t before;
  ::sigemptyset(&interrupt);
  ::sigaddset(&interrupt, SIGINT);
  ::pthread_sigmask(SIG_SETMASK, &interrupt, &before);
  EXPECT_EQ(signals_in("SigBlk:", {}), 2U);
  EXPECT_EQ(signals_in("SigBlk:", {.resets_signals = true}), 0U);
  EXPECT_EQ(signals_in("SigBlk:", {.resets_signals = true, .blocked_signals = {SIGHUP}}), 1U);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

TEST(Spawn, ADaemonLeadsASessionInTheRootDirectory) {
  const std::string script =
      "read pid _ _ _ _ session _ </proc/self/stat; echo $((pid == session)); pwd -P";
  EXPECT_EQ(shell(script), "0\n" + std::filesystem::current_path().string() + "\n");
  EXPECT_EQ(shell(script, {.is_daemon = true}), "1\n/\n");
}

}  // namespace
}  // namespace sluice::config::spawn_test
