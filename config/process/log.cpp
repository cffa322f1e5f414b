#include "config/process/log.hpp"

#include <fmt/format.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/sink.h>
#include <spdlog/spdlog.h>

#include <chrono>
#include <mutex>
#include <utility>

#include "config/process/journal.hpp"
#include "config/process/log_records.hpp"
#include "config/process/log_thread.hpp"
#include "sluice/base/misleading_text.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice {

namespace {

// For a record that must not be missing: as a rule, it is written before its command has an answer.
constexpr std::chrono::milliseconds kRecordPatience{200};

spdlog::level::level_enum level_of(config::LogLevel level) {
  switch (level) {
    case config::LogLevel::kTrace:
      return spdlog::level::trace;
    case config::LogLevel::kDebug:
      return spdlog::level::debug;
    case config::LogLevel::kInfo:
      return spdlog::level::info;
    case config::LogLevel::kWarn:
      return spdlog::level::warn;
    case config::LogLevel::kError:
      return spdlog::level::err;
  }
  return spdlog::level::info;
}

JournalPriority priority_of(spdlog::level::level_enum level) {
  if (level >= spdlog::level::err) return JournalPriority::kError;
  if (level == spdlog::level::warn) return JournalPriority::kWarning;
  return level == spdlog::level::info ? JournalPriority::kInfo : JournalPriority::kDebug;
}

}  // namespace

// Formats lines and hands them to the writer. spdlog's own sinks wait for the disk, and throw when
// it is full.
class WriterSink final : public spdlog::sinks::sink {
 public:
  explicit WriterSink(std::unique_ptr<LogThread> writer) : writer_(std::move(writer)) {}

  LogThread& writer() { return *writer_; }
  std::unique_ptr<spdlog::formatter> formatter() {
    const std::scoped_lock lock(mutex_);
    return formatter_->clone();
  }

  void log(const spdlog::details::log_msg& message) override {
    const std::scoped_lock lock(mutex_);
    writer_->write(priority_of(message.level), line_of(*formatter_, message));
  }
  void log_all(std::string_view events) {
    const std::scoped_lock lock(mutex_);
    std::string start = line_of(*formatter_, {"", spdlog::level::info, ""});
    start.pop_back();  // its line end
    std::string lines;
    lines.reserve(2 * events.size());
    while (!events.empty())
      lines.append(start).append(cut(events, '\n')) += '\n';
    writer_->write(JournalPriority::kInfo, without_bidi_controls(std::move(lines)));
  }
  void flush() override { writer_->flush(); }
  void set_pattern(const std::string& pattern) override {
    set_formatter(std::make_unique<spdlog::pattern_formatter>(pattern));
  }
  void set_formatter(std::unique_ptr<spdlog::formatter> formatter) override {
    const std::scoped_lock lock(mutex_);
    formatter_ = std::move(formatter);
  }

  static std::string line_of(spdlog::formatter& formatter,
                             const spdlog::details::log_msg& message) {
    spdlog::memory_buf_t line;
    formatter.format(message, line);
    return without_bidi_controls({line.data(), line.size()});
  }

 private:
  std::unique_ptr<LogThread> writer_;
  std::mutex mutex_;
  std::unique_ptr<spdlog::formatter> formatter_;
};

ProcessLog::ProcessLog(std::shared_ptr<WriterSink> sink) : sink_(std::move(sink)) {}
ProcessLog::~ProcessLog() {
  sink_->flush();
}

Result<std::unique_ptr<ProcessLog>> ProcessLog::open(const config::Log& log,
                                                     std::string_view process) {
  auto writer = LogThread::create(std::string(process), log.file);
  if (!writer) return std::unexpected(writer.error());
  auto sink = std::make_shared<WriterSink>(std::move(*writer));
  auto logger = std::make_shared<spdlog::logger>(std::string(process), sink);
  logger->set_level(level_of(log.level));
  logger->set_pattern(fmt::format("time=%Y-%m-%dT%H:%M:%S.%e%z level=%l process={} %v", process));
  logger->set_error_handler(
      [](const std::string&) {});  // spdlog would print format errors to stderr
  spdlog::set_default_logger(std::move(logger));
  return std::unique_ptr<ProcessLog>(new ProcessLog(std::move(sink)));
}

void ProcessLog::set_level(config::LogLevel level) {
  spdlog::default_logger()->set_level(level_of(level));
}

// The writer's thread may outlive the logger, so it gets a formatter of its own.
void ProcessLog::reopen() {
  sink_->writer().reopen([formatter = std::shared_ptr<spdlog::formatter>(sink_->formatter()),
                          tells = spdlog::should_log(spdlog::level::info)](const Status& ok) {
    if (ok && !tells) return std::string();
    const std::string event = ok ? "event=log_reopened"
                                 : fmt::format("event=log_reopen_failed error={} effect={}",
                                               quoted_value(ok.error().message()),
                                               quoted_value("logging continues in the old file"));
    return WriterSink::line_of(*formatter,
                               {"", ok ? spdlog::level::info : spdlog::level::err, event});
  });
}

void ProcessLog::use_cores_of_this_thread() {
  sink_->writer().use_cores_of_this_thread();
}
std::uint64_t ProcessLog::lost() const {
  return sink_->writer().lost();
}
std::uint64_t ProcessLog::waits_ns() const {
  return sink_->writer().waits_ns();
}

void log_at_any_level(std::string_view line) {
  const auto* logger = spdlog::default_logger_raw();
  const spdlog::details::log_msg message(logger->name(), spdlog::level::info, line);
  for (const auto& sink : logger->sinks()) {
    sink->log(message);
    if (auto* own = dynamic_cast<WriterSink*>(sink.get())) own->writer().flush(kRecordPatience);
  }
}

void log_records(std::string_view events) {
  for (const auto& sink : spdlog::default_logger_raw()->sinks())
    if (auto* own = dynamic_cast<WriterSink*>(sink.get())) own->log_all(events);
}

std::string harmless(std::string_view text) {
  std::string out;
  for (std::size_t end; (end = text.find('\n')) != std::string_view::npos;) {
    out += without_controls(text.substr(0, end)) + "; ";  // separates several errors, one per line
    text.remove_prefix(end + 1);
  }
  return out + without_controls(text);
}

std::string quoted_value(std::string_view text) {
  if (!text.empty() && text.find_first_of(" \"=\t\n") == std::string_view::npos)
    return harmless(text);
  std::string out = "\"";
  for (const char c : harmless(text)) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return out + '"';
}

std::string suppressed_value(std::uint64_t lines) {
  return lines == 0 ? std::string() : " suppressed=" + std::to_string(lines);
}

}  // namespace sluice
