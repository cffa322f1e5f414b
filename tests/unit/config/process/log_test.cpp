#include "config/process/log.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <spdlog/spdlog.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <thread>
#include <utility>

#include "config/process/arguments.hpp"
#include "config/process/log_records.hpp"

namespace sluice {
namespace {

class ProcessLogTest : public testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = std::filesystem::temp_directory_path() / "sluice-log-XXXXXX";
    folder_ = ::mkdtemp(pattern.data());
  }
  void TearDown() override {
    spdlog::shutdown();
    std::filesystem::remove_all(folder_);
  }
  static void flush() { spdlog::default_logger()->flush(); }
  std::string text(const std::string& name) const {
    flush();
    std::ostringstream out;
    out << std::ifstream(folder_ + "/" + name).rdbuf();
    return out.str();
  }
  // Simulates a full disk for this process: files cannot grow beyond `bytes`. Returns the old
  // limit.
  static rlim_t limit_files(rlim_t bytes) {
    std::signal(SIGXFSZ, SIG_IGN);
    rlimit limit{};
    EXPECT_EQ(::getrlimit(RLIMIT_FSIZE, &limit), 0);
    const auto before = std::exchange(limit.rlim_cur, bytes);
    EXPECT_EQ(::setrlimit(RLIMIT_FSIZE, &limit), 0);
    return before;
  }

  std::string folder_;
};

TEST_F(ProcessLogTest, BidirectionalControlsAreReplacedButRightToLeftTextIsNot) {
  ASSERT_TRUE(ProcessLog::open({.file = folder_ + "/log"}, "dataplane"));
  spdlog::info("event=one text={}", "a\u202eb\u202c \u05d0\u05d1\u200f");
  log_records("event=two text=\u2067c\u2069\n");
  EXPECT_TRUE(text("log").contains("event=one text=a?b? \u05d0\u05d1\u200f\n"));
  EXPECT_TRUE(text("log").contains("event=two text=?c?\n"));
}

TEST_F(ProcessLogTest, LinesAreKeysAndValuesAndRespectTheLevel) {
  config::Log settings;
  settings.file = folder_ + "/log";
  settings.level = config::LogLevel::kWarn;
  ASSERT_TRUE(ProcessLog::open(settings, "dataplane"));
  spdlog::info("event=quiet");
  spdlog::warn("event=loud a={}", 1);
  const auto written = text("log");
  EXPECT_EQ(written.find("quiet"), std::string::npos);
  EXPECT_NE(written.find("level=warning process=dataplane event=loud a=1\n"), std::string::npos)
      << written;
  EXPECT_TRUE(written.starts_with("time="));
}

TEST_F(ProcessLogTest, RecordsAreWrittenAtAnyLevelAndLostOnesCountEach) {
  config::Log settings;
  settings.file = folder_ + "/log";
  settings.level = config::LogLevel::kError;
  const auto log = ProcessLog::open(settings, "gateway");
  ASSERT_TRUE(log);
  std::string events;
  for (int i = 0; i < 300; ++i)
    events += fmt::format("event=call n={}\n", i);
  log_records(events);
  std::istringstream lines(text("log"));
  int count = 0;
  for (std::string line; std::getline(lines, line); ++count) {
    EXPECT_TRUE(line.starts_with("time=")) << line;
    EXPECT_TRUE(line.ends_with(fmt::format(" process=gateway event=call n={}", count))) << line;
  }
  EXPECT_EQ(count, 300);
  const auto full = limit_files(0);
  log_records(events);
  flush();
  limit_files(full);
  EXPECT_EQ((*log)->lost(), 300u);
}

// Otherwise `journalctl -p err` shows nothing.
TEST_F(ProcessLogTest, TheJournalGetsThePriorityOfEachLine) {
  const int kept = ::dup(STDERR_FILENO);
  const int stream = ::open((folder_ + "/journal").c_str(), O_CREAT | O_WRONLY | O_APPEND, 0600);
  struct stat about{};
  ASSERT_EQ(::fstat(stream, &about), 0);
  ::dup2(stream, STDERR_FILENO);
  ::setenv("JOURNAL_STREAM", fmt::format("{}:{}", about.st_dev, about.st_ino).c_str(), 1);
  EXPECT_TRUE(ProcessLog::open({}, "controlplane"));
  spdlog::error("event=bad");
  spdlog::warn("event=odd");
  spdlog::info("event=fine");
  complain({.name = "sluice", .version = "", .check = "", .notes = ""}, "first\nsecond");
  ::setenv("JOURNAL_STREAM", "1:1", 1);  // that of another process
  EXPECT_TRUE(ProcessLog::open({}, "controlplane"));
  spdlog::info("event=plain");
  flush();
  ::unsetenv("JOURNAL_STREAM");
  ::dup2(kept, STDERR_FILENO);
  ::close(stream);
  ::close(kept);
  std::string starts;
  std::istringstream lines(text("journal"));
  for (std::string line; std::getline(lines, line);)
    starts += line.substr(0, 4) + '|';
  EXPECT_EQ(starts, "<3>t|<4>t|<6>t|<3>s|<3>s|time|");
}

TEST_F(ProcessLogTest, LinesLostToAFullDiskAreCountedAndTold) {
  config::Log settings;
  settings.file = folder_ + "/log";
  ASSERT_TRUE(ProcessLog::open(settings, "dataplane"));
  spdlog::error("event=before");
  flush();
  {
    const auto full = limit_files(std::filesystem::file_size(settings.file));
    for (int i = 0; i < 3; ++i)
      spdlog::error("event=lost");
    flush();
    limit_files(full);
  }
  spdlog::error("event=after");
  const auto written = text("log");
  EXPECT_EQ(written.find("event=lost\n"), std::string::npos);
  EXPECT_NE(written.find("event=log_lines_lost lines=3\n"), std::string::npos) << written;
  EXPECT_TRUE(written.ends_with("event=after\n"));
}

TEST_F(ProcessLogTest, ALogThatFailsCountsAsWaitingUntilItWorksAgain) {
  config::Log settings;
  settings.file = folder_ + "/log";
  const auto log = ProcessLog::open(settings, "dataplane");
  ASSERT_TRUE(log);
  const auto full = limit_files(0);
  spdlog::error("event=lost");
  flush();
  const std::uint64_t waits_ns = (*log)->waits_ns();
  limit_files(full);
  EXPECT_NE(waits_ns, 0u);
  for (int looks = 0; looks < 20'000 && (*log)->waits_ns() != 0; ++looks)
    ::poll(nullptr, 0, 1);
  EXPECT_TRUE(text("log").ends_with("event=log_lines_lost lines=1\n")) << "without another line";
}

TEST_F(ProcessLogTest, AfterALineTornByAFullDiskANewOneBegins) {
  config::Log settings;
  settings.file = folder_ + "/log";
  ASSERT_TRUE(ProcessLog::open(settings, "dataplane"));
  spdlog::error("event=before");
  flush();
  const auto full = limit_files(std::filesystem::file_size(settings.file) + 10);
  spdlog::error("event=torn");
  flush();
  limit_files(full);
  spdlog::error("event=after");
  const auto written = text("log");
  EXPECT_EQ(written.find("event=torn"), std::string::npos);
  EXPECT_NE(written.find("\nlevel=warn process=dataplane event=log_lines_lost lines=1\n"),
            std::string::npos)
      << written;
}

TEST_F(ProcessLogTest, AFileThatCannotBeOpenedIsNamed) {
  config::Log settings;
  settings.file = "/dev/null/log";
  const auto ok = ProcessLog::open(settings, "dataplane");
  ASSERT_FALSE(ok);
  EXPECT_NE(ok.error().message().find("/dev/null/log"), std::string::npos);
}

// The log may be in run-dir, which nobody has made yet.
TEST_F(ProcessLogTest, ItsDirectoryIsMade) {
  config::Log settings;
  settings.file = folder_ + "/run/sluice/log";
  EXPECT_TRUE(ProcessLog::open(settings, "dataplane"));
}

TEST_F(ProcessLogTest, TheLevelCanChangeAndLossesAreCounted) {
  config::Log settings;
  settings.file = "/dev/full";
  const auto log = ProcessLog::open(settings, "controlplane");
  ASSERT_TRUE(log);
  spdlog::debug("event=hidden");
  EXPECT_EQ((*log)->lost(), 0u);
  (*log)->set_level(config::LogLevel::kDebug);
  for (int i = 0; i < 5; ++i)
    spdlog::debug("event=lost");
  flush();
  EXPECT_EQ((*log)->lost(), 5u);
}

TEST_F(ProcessLogTest, ReopensAfterARotation) {
  config::Log settings;
  settings.file = folder_ + "/log";
  const auto log = ProcessLog::open(settings, "controlplane");
  ASSERT_TRUE(log);
  spdlog::info("event=before");
  std::filesystem::rename(settings.file, settings.file + ".1");
  spdlog::info("event=between");
  (*log)->reopen();
  spdlog::info("event=after");
  EXPECT_NE(text("log.1").find("event=between"), std::string::npos);
  EXPECT_EQ(text("log").find("event=between"), std::string::npos);
  EXPECT_NE(text("log").find("process=controlplane event=after"), std::string::npos);
  EXPECT_LT(text("log").find("event=log_reopened"), text("log").find("event=after"));
}

TEST_F(ProcessLogTest, GoesOnWithTheOldFileWhenThereCanBeNoNewOne) {
  config::Log settings;
  settings.file = folder_ + "/log";
  const auto log = ProcessLog::open(settings, "dataplane");
  ASSERT_TRUE(log);
  std::filesystem::rename(settings.file, settings.file + ".1");
  std::filesystem::create_directory(settings.file);  // only this prevents root from opening it
  (*log)->reopen();
  spdlog::info("event=after");
  EXPECT_NE(text("log.1").find("event=log_reopen_failed"), std::string::npos);
  EXPECT_NE(text("log.1").find("event=after"), std::string::npos);
  EXPECT_EQ((*log)->lost(), 0u);
}

TEST_F(ProcessLogTest, NoLineIsLostWhileItIsRotated) {
  constexpr int kLines = 2000;
  constexpr int kRotations = 20;
  config::Log settings;
  settings.file = folder_ + "/log";
  const auto log = ProcessLog::open(settings, "dataplane");
  ASSERT_TRUE(log);
  std::thread writer([] {
    for (int i = 0; i < kLines; ++i)
      spdlog::info("event=line");
  });
  for (int i = 0; i < kRotations; ++i) {
    std::filesystem::rename(settings.file, settings.file + std::to_string(i));
    (*log)->reopen();
    flush();
  }
  writer.join();
  std::string all = text("log");
  for (int i = 0; i < kRotations; ++i)
    all += text("log" + std::to_string(i));
  int lines = 0;
  for (auto at = all.find("event=line\n"); at != std::string::npos;
       at = all.find("event=line\n", at + 1))
    ++lines;
  EXPECT_EQ(lines, kLines);
}

TEST_F(ProcessLogTest, APipeThatIsNotReadHoldsNobodyAndEachLineIsWrittenOrCounted) {
  constexpr std::uint64_t kLines = 3000;
  config::Log settings;
  settings.file = folder_ + "/pipe";
  ASSERT_EQ(::mkfifo(settings.file.c_str(), 0600), 0);
  const int reader = ::open(settings.file.c_str(), O_RDWR);
  const auto log = ProcessLog::open(settings, "dataplane");
  ASSERT_TRUE(log);
  for (std::uint64_t i = 0; i < kLines; ++i)
    spdlog::info("event=line {:1000}", i);
  log_at_any_level("event=line");
  flush();
  EXPECT_GT((*log)->waits_ns(), 0u);
  const std::uint64_t lost = (*log)->lost();
  EXPECT_GT(lost, 0u);
  std::uint64_t written = 0;
  std::uint64_t told = 0;
  std::ifstream lines(settings.file);
  for (std::string line; written + told <= kLines && std::getline(lines, line);) {
    if (line.contains("event=line")) ++written;
    if (line.contains("log_lines_lost")) told += std::stoull(line.substr(line.rfind('=') + 1));
  }
  EXPECT_EQ(told, lost);
  EXPECT_GT(written, 900u) << "1 MiB has waited";
  ::close(reader);
}

// A pipe without a reader cannot be opened.
TEST_F(ProcessLogTest, NeitherOpeningItAgainNorTheEndWaitsForEver) {
  config::Log settings;
  settings.file = folder_ + "/log";
  const auto run = [&] {
    const auto log = ProcessLog::open(settings, "dataplane");
    std::filesystem::remove(settings.file);
    ::mkfifo(settings.file.c_str(), 0600);
    (*log)->reopen();
    spdlog::info("event=after");
    std::exit(7);
  };
  EXPECT_EXIT(run(), testing::ExitedWithCode(7), "");
}

TEST_F(ProcessLogTest, LastWordsArriveBeforeACrashAndBeforeTheEnd) {
  Result<std::unique_ptr<ProcessLog>> log;
  const auto say = [&] {
    log = ProcessLog::open({}, "dataplane");
    for (int i = 0; i < 500; ++i)
      spdlog::info("event=line number={}", i);
  };
  EXPECT_EXIT((say(), std::abort()), testing::KilledBySignal(SIGABRT), "number=499");
  EXPECT_EXIT((say(), std::exit(1)), testing::ExitedWithCode(1), "number=499");
}

TEST(LogValues, AreQuotedOnlyWhereItIsNeeded) {
  EXPECT_EQ(quoted_value("plain"), "plain");
  EXPECT_EQ(quoted_value("two words"), "\"two words\"");
  EXPECT_EQ(quoted_value("say \"x\""), "\"say \\\"x\\\"\"");
  EXPECT_EQ(quoted_value(""), "\"\"");
}

TEST(LogValues, CannotMakeUpLinesOrFields) {
  EXPECT_EQ(harmless("a\nb\x1b[31m\u009b31m"), "a; b?[31m?31m");
  EXPECT_EQ(quoted_value("a\"b\nc"), "\"a\\\"b; c\"");
}

}  // namespace
}  // namespace sluice
