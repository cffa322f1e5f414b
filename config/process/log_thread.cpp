#include "config/process/log_thread.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <filesystem>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>

#include "sluice/base/unique_fd.hpp"

namespace sluice {
namespace log_writing {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kMostWaitingBytes = std::size_t{1} << 20;
constexpr int kLastWordsMs = 1000;

// What all writers of the process have yet to do. Global, because a signal handler reads it.
std::atomic<int> unwritten{0};

void wait_for_last_words() {
  for (int waited_ms = 0; unwritten != 0 && waited_ms < kLastWordsMs; ++waited_ms)
    ::poll(nullptr, 0, 1);
}

void crash(int signal) {
  wait_for_last_words();
  ::raise(signal);  // arrives on return, so a core dump shows the place of the fault
}

// For ends that run no destructors, such as DPDK's call of exit(). Leaves the handlers of others,
// such as those of the sanitizers.
void catch_sudden_ends() {
  [[maybe_unused]] static const int registered = std::atexit(wait_for_last_words);
  for (const int signal : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV}) {
    struct sigaction action{};
    if (::sigaction(signal, nullptr, &action) != 0 || action.sa_handler != SIG_DFL) continue;
    action.sa_handler = crash;
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    ::sigaction(signal, &action, nullptr);
  }
}

// One entry can have several.
std::uint64_t lines_in(std::string_view text) {
  return std::max<std::uint64_t>(static_cast<std::uint64_t>(std::ranges::count(text, '\n')), 1);
}

Result<UniqueFd> open_file(const std::string& path) {
  const auto open = [&] {
    return ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
  };
  int fd = open();
  if (fd < 0 && errno == ENOENT) {
    // The log file may be in run-dir or state-dir, which the process creates only later.
    std::error_code ignored;  // open() reports the error
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
    fd = open();
  }
  if (fd >= 0) return UniqueFd(fd);
  return fail(ErrorCode::kPermissionDenied,
              fmt::format("cannot open log file {}: {}", path, std::strerror(errno)),
              ErrorSource::kConfig);
}

}  // namespace
}  // namespace log_writing

class LogThread::Queue {
 public:
  using Clock = log_writing::Clock;
  struct Entry {
    JournalPriority priority = JournalPriority::kInfo;
    std::string line;
    Tell reopened;                  // if set, this is no line, but the wish to open the file again
    std::uint64_t lost_behind = 0;  // later lines that found no room
  };

  Queue(std::string process, std::string path, UniqueFd file)
      : process_(std::move(process)), path_(std::move(path)), file_(std::move(file)) {}

  void add(Entry entry) {
    {
      const std::scoped_lock lock(mutex_);
      if (entry.reopened && (path_.empty() || std::exchange(will_reopen_, true))) return;
      const bool is_full = bytes_ + entry.line.size() > log_writing::kMostWaitingBytes;
      if (is_full && !entry.reopened && !waiting_.empty()) {
        waiting_.back().lost_behind += log_writing::lines_in(entry.line);
        lost_ += log_writing::lines_in(entry.line);
        return;
      }
      bytes_ += entry.line.size();
      waiting_.push_back(std::move(entry));
      ++log_writing::unwritten;
    }
    more_.notify_one();
  }

  // Returns whether nothing is left to do.
  bool flush(Clock::duration patience) {
    std::unique_lock lock(mutex_);
    return idle_.wait_until(lock, busy_since_.value_or(Clock::now()) + patience,
                            [this] { return waiting_.empty() && !busy_since_; });
  }

  void end() {
    const std::scoped_lock lock(mutex_);
    ends_ = true;
    more_.notify_one();
  }

  void run() {
    std::unique_lock lock(mutex_);
    for (;;) {
      const auto has_work = [this] { return ends_ || !waiting_.empty(); };
      // An empty entry tries again, so that a quiet process learns that its log works.
      if (untold_ != 0 && !more_.wait_for(lock, std::chrono::seconds(1), has_work)) {
        waiting_.emplace_back();
        ++log_writing::unwritten;
      }
      more_.wait(lock, has_work);
      if (waiting_.empty()) return;
      const Entry entry = std::move(waiting_.front());
      waiting_.pop_front();
      bytes_ -= entry.line.size();
      if (entry.reopened) will_reopen_ = false;
      const auto began = Clock::now();
      busy_since_ = began;
      lock.unlock();
      entry.reopened ? reopen(entry.reopened) : put(entry.priority, entry.line);
      untold_ += entry.lost_behind;
      const bool works = tell_losses();
      lock.lock();
      fails_since_ = works ? std::nullopt : std::optional(fails_since_.value_or(began));
      busy_since_.reset();
      --log_writing::unwritten;
      if (waiting_.empty()) idle_.notify_all();
    }
  }

  std::uint64_t lost() const { return lost_; }
  std::chrono::nanoseconds waits() const {
    const std::scoped_lock lock(mutex_);
    const auto since = fails_since_ ? fails_since_ : busy_since_;
    return since ? Clock::now() - *since : Clock::duration();
  }

 private:
  void reopen(const Tell& tell) {
    auto file = log_writing::open_file(path_);
    if (!file) return put(JournalPriority::kError, tell(std::unexpected(file.error())));
    file_ = std::move(*file);
    put(JournalPriority::kInfo, tell({}));
  }

  void put(JournalPriority priority, std::string_view text) {
    while (!text.empty()) {
      // So many whole lines as a pipe takes in one piece.
      const std::size_t end = text.size() > PIPE_BUF ? text.rfind('\n', PIPE_BUF - 1) : text.npos;
      const std::string_view lines = end == text.npos ? text : text.substr(0, end + 1);
      text.remove_prefix(lines.size());
      if (tell_losses() && write_line(priority, lines)) continue;
      untold_ += log_writing::lines_in(lines);
      lost_ += log_writing::lines_in(lines);
    }
  }

  bool tell_losses() {
    if (untold_ == 0) return true;
    const auto note = fmt::format("{}level=warn process={} event=log_lines_lost lines={}\n",
                                  is_torn_ ? "\n" : "", process_, untold_);
    if (!write_line(JournalPriority::kWarning, note)) return false;
    untold_ = 0;
    return true;
  }

  // One write(2), so that lines of several processes do not mix.
  bool write_line(JournalPriority priority, std::string_view line) {
    const std::string marked = is_journal_ ? with_priority(priority, line) : std::string();
    for (std::string_view text = is_journal_ ? marked : line; !text.empty();) {
      const auto written = ::write(fd(), text.data(), text.size());
      if (written < 0 && errno == EAGAIN) {  // another process has made the pipe non-blocking
        pollfd room{.fd = fd(), .events = POLLOUT, .revents = 0};
        if (::poll(&room, 1, -1) > 0 || errno == EINTR) continue;
      }
      if (written < 0 && errno == EINTR) continue;
      if (written <= 0) return false;
      text.remove_prefix(static_cast<std::size_t>(written));
      is_torn_ = !text.empty();
    }
    return true;
  }

  int fd() const { return file_ ? file_.get() : STDERR_FILENO; }

  const std::string process_;
  const std::string path_;
  std::atomic<std::uint64_t> lost_{0};
  // These belong to the writer's thread.
  UniqueFd file_;
  const bool is_journal_ = is_journal(fd());
  std::uint64_t untold_ = 0;
  bool is_torn_ = false;  // the last line is incomplete, because the disk was full

  mutable std::mutex mutex_;  // of the following; never held during a call that can hang
  std::condition_variable more_;
  std::condition_variable idle_;
  std::deque<Entry> waiting_;
  std::size_t bytes_ = 0;
  std::optional<Clock::time_point> busy_since_;
  std::optional<Clock::time_point> fails_since_;
  bool will_reopen_ = false;
  bool ends_ = false;
};

Result<std::unique_ptr<LogThread>> LogThread::create(const std::string& process,
                                                     const std::string& path) {
  auto file = path.empty() ? UniqueFd() : log_writing::open_file(path);
  if (!file) return std::unexpected(file.error());
  log_writing::catch_sudden_ends();
  return std::unique_ptr<LogThread>(
      new LogThread(std::make_shared<Queue>(process, path, std::move(*file))));
}

// The thread takes no signal: the process may want to read them from a descriptor later, and a
// broken pipe must not end it.
LogThread::LogThread(std::shared_ptr<Queue> queue) : queue_(std::move(queue)) {
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread([own = queue_] { own->run(); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  ::pthread_setname_np(thread_.native_handle(), "log");
}

LogThread::~LogThread() {
  queue_->end();
  queue_->flush(std::chrono::seconds(2)) ? thread_.join() : thread_.detach();
}

void LogThread::write(JournalPriority priority, std::string line) {
  queue_->add({.priority = priority, .line = std::move(line), .reopened = {}});
}

void LogThread::reopen(Tell tell) {
  queue_->add({.line = {}, .reopened = std::move(tell)});
}

void LogThread::flush(std::chrono::milliseconds patience) {
  queue_->flush(patience);
}

void LogThread::use_cores_of_this_thread() {
  cpu_set_t cores;
  if (::sched_getaffinity(0, sizeof cores, &cores) == 0)
    ::pthread_setaffinity_np(thread_.native_handle(), sizeof cores, &cores);
}

std::uint64_t LogThread::lost() const {
  return queue_->lost();
}

std::uint64_t LogThread::waits_ns() const {
  return static_cast<std::uint64_t>(queue_->waits().count());
}

}  // namespace sluice
