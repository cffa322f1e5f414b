#include "controlplane/state/reload/committer.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "config/change/effects.hpp"
#include "config/load/running_rules.hpp"
#include "config/process/log.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::chrono::seconds kRetry{1};  // doubles with each try
constexpr std::chrono::seconds kLongestRetry{60};
constexpr std::chrono::hours kLongestWait{1};  // the clock of the boot also counts a suspended time

bool needs_restart(const Committer::Differences& differences) {
  return std::ranges::any_of(differences, [](const config::Difference& difference) {
    return difference.change == config::Change::kBoot;
  });
}

Result<CheckedConfig> check_with_files(const std::string& text, const std::string& file,
                                       const Committer::Router& router) {
  const auto running = router.loaded ? router.loaded() : nullptr;
  const std::uint64_t read_ns = monotonic_ns();
  auto checked = config::check_changed_text(text, file, running ? running->rules : "");
  auto warnings = std::exchange(checked.warnings, {});
  auto config = config::as_result(std::move(checked));
  if (!config) return std::unexpected(config.error());
  return CheckedConfig{.config = std::move(*config),
                       .warnings = std::move(warnings),
                       .text = id_of_name(text),
                       .read_ns = read_ns};
}

}  // namespace

void log_files_back(const config::FilesBack& files) {
  for (const config::FileCopy& file : files.tried) {
    spdlog::warn("event=config_file_restored file={} tried_text_in={}", quoted_value(file.path),
                 quoted_value(files.kept_in));
  }
  for (const std::string& error : files.errors)
    spdlog::error("event=config_file_not_restored error={}", quoted_value(error));
}

Committer::Committer(const std::string& file, Router router)
    : file_(file), router_(std::move(router)) {}

void Committer::start() {
  watcher_ = std::jthread([this](const std::stop_token& stop) { watch(stop); });
}

void Committer::stop() {
  watcher_.request_stop();
  if (watcher_.joinable()) watcher_.join();
}

Result<Committer::Done> Committer::commit(const std::string& name, const Wish& wish) {
  config::History history(file_);
  const auto lock = history.lock();
  if (!lock) return std::unexpected(lock.error());
  if (auto ok = history.check_settled(); !ok) return std::unexpected(ok.error());
  auto candidate = config::read_candidate(history, name);
  if (!candidate) return std::unexpected(candidate.error());
  const auto text = history.text();
  if (!text) return std::unexpected(text.error());
  if (*text != candidate->base && *text != candidate->text) {
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("{} has changed since the candidate configuration was created; `sluice "
                            "config merge` applies the candidate's changes to it",
                            history.file()),
                ErrorSource::kConfig);
  }
  auto done = put(history, wish,
                  {.revision = {.time_ns = realtime_ns(),
                                .by = wish.by,
                                .how = "commit",
                                .comment = wish.comment,
                                .text = std::move(candidate->text)},
                   .confirm_within = wish.confirm_within,
                   .restart = wish.restart});
  if (done) config::drop_candidate(history, name);
  return done;
}

Result<Committer::Done> Committer::roll_back(std::uint32_t revision, const Wish& wish) {
  config::History history(file_);
  const auto lock = history.lock();
  if (!lock) return std::unexpected(lock.error());
  // A rollback that is itself not confirmed would return to a revision that nobody has confirmed.
  if (wish.confirm_within) {
    if (auto ok = history.check_settled(); !ok) return std::unexpected(ok.error());
  }
  const auto wanted = revision != 0 ? Result<std::uint32_t>(revision) : history.previous();
  if (!wanted) return std::unexpected(wanted.error());
  auto old = history.read(*wanted);
  if (!old) return std::unexpected(old.error());
  const auto trial = history.trial();
  const auto files = trial ? history.restore_named_files(*trial) : config::FilesBack();
  if (!files) return std::unexpected(files.error());
  std::vector<std::string> staying;
  if (!trial || trial->back_to != *wanted) staying = config::files_that_stay(*old, file_);
  auto done = put(history, wish,
                  {.revision = {.time_ns = realtime_ns(),
                                .by = wish.by,
                                .how = fmt::format("rollback to {}", *wanted),
                                .comment = wish.comment,
                                .text = std::move(old->text)},
                   .confirm_within = wish.confirm_within,
                   .restart = wish.restart});
  if (!done) {  // the trial goes on
    for (const config::FileCopy& file : files->tried) [[maybe_unused]]
      const Status again = config::put_back(file);
    return done;
  }
  log_files_back(*files);
  std::ranges::move(files->in_words(), std::back_inserter(done->notes));
  std::ranges::move(staying, std::back_inserter(done->notes));
  if (!wish.confirm_within) {
    if (auto ended = history.end_trial(); !ended) return std::unexpected(ended.error());
  }
  return done;
}

// The check comes before the file changes, so a process that is killed after that starts with a
// configuration that it accepts.
Result<Committer::Done> Committer::put(config::History& history, const Wish& wish,
                                       config::History::Next next) {
  const auto old = history.text();
  if (!old) return std::unexpected(old.error());
  if (next.restart) {
    if (auto ok = router_.can_restart(); !ok) return std::unexpected(ok.error());
  }
  const auto running = next.confirm_within && router_.loaded ? router_.loaded() : nullptr;
  next.running = running.get();
  if (running != nullptr) {
    if (auto ok = running->check_restorable(); !ok) return fail(ok.error(), "nothing was changed");
  }
  auto checked = check_with_files(next.revision.text, history.file(), router_);
  if (!checked) return std::unexpected(checked.error());
  auto notes = router_.check(checked->config);
  if (!notes) return std::unexpected(notes.error());
  for (const config::Diagnostic& warning : checked->warnings)
    if (config::is_shown_at_commit(warning)) notes->push_back(warning.key + ": " + warning.message);
  if (wish.allows) {
    if (auto ok = wish.allows(checked->config, *notes); !ok) return std::unexpected(ok.error());
  }
  Done done{.differences = {}, .notes = std::move(*notes)};
  // A trial and its end need a revision even if only a file that the configuration names changes.
  if (*old != next.revision.text || history.trial() ||
      (running != nullptr && !running->changed(file_).empty())) {
    const auto number = history.replace(next);
    if (!number) return fail(Error(number.error()), "nothing was changed");
    done.revision = *number;
  }
  auto differences = router_.reload(std::move(*checked));
  if (!differences) {
    if (done.revision == 0) return std::unexpected(differences.error());
    const auto undone = history.undo(done.revision, *old);
    return fail(std::move(differences.error()), undone
                                                    ? "nothing was changed"
                                                    : "the configuration file was changed, but the "
                                                      "router does not use the new configuration");
  }
  done.differences = std::move(*differences);
  {
    const std::lock_guard lock(mutex_);
    ended_.reset();  // the router uses a newer text
  }
  if (next.confirm_within) wake();
  done.restarting = next.restart && needs_restart(done.differences);
  if (done.restarting) {
    if (auto ok = router_.restart(); !ok) return std::unexpected(ok.error());
  }
  return done;
}

Result<config::Trial> Committer::confirm() {
  config::History history(file_);
  const auto lock = history.lock();
  if (!lock) return std::unexpected(lock.error());
  const auto trial = history.trial();
  if (!trial) {
    return fail(ErrorCode::kNotFound,
                "no revision is waiting for confirmation; any revision that timed out has been "
                "rolled back, and `sluice config history` shows it",
                ErrorSource::kConfig);
  }
  if (trial->left_ns <= 0) {  // the router may already run the earlier revision
    return fail(ErrorCode::kNotFound,
                fmt::format("the time to confirm revision {0} has expired, and it is being rolled "
                            "back; afterwards, `sluice config rollback {0}` brings it back",
                            trial->revision),
                ErrorSource::kConfig);
  }
  if (auto ok = history.end_trial(); !ok) return std::unexpected(ok.error());
  spdlog::info("event=config_confirmed revision={}", trial->revision);
  return *trial;
}

void Committer::wake() {
  {
    const std::lock_guard lock(mutex_);
    woken_ = true;
  }
  changed_.notify_all();
}

void Committer::watch(const std::stop_token& stop) {
  std::chrono::seconds retry = kRetry;
  while (!stop.stop_requested()) {
    std::chrono::nanoseconds wait = kLongestWait;
    if (!take_back_if_due()) {
      wait = retry;
      retry = std::min(2 * retry, kLongestRetry);
    } else {
      retry = kRetry;
      const auto trial = config::History(file_).trial();  // a link may lead elsewhere by now
      if (trial) wait = std::clamp(std::chrono::nanoseconds(trial->left_ns), {}, wait);
    }
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, stop, wait, [this] { return woken_; });
    woken_ = false;
  }
}

// The trial may have cut the operator off, so it also ends if the file cannot be written at all.
void Committer::run_without_file() {
  const config::History history(file_);
  const auto trial = history.trial();
  if (!trial || trial->left_ns > 0) return;
  auto old = history.read(trial->back_to);
  if (!old || (router_.loaded && router_.loaded()->text == old->text)) return;
  auto checked = check_with_files(old->text, file_, router_);
  if (!checked) return;
  checked->unwritten = std::move(old->text);
  if (!router_.reload(std::move(*checked))) return;
  spdlog::warn("event=config_not_confirmed revision={} back_to={} file_restored=false",
               trial->revision, trial->back_to);
}

// Returns false if the rollback must be tried again: the disk is read-only, or the router refuses
// the old text, for example because a port's device is gone. The same error is reported only once.
bool Committer::take_back_if_due() {
  const auto taken = config::History(file_).take_back_if_due();
  // kTimeout: another command has the lock, and may be deciding the trial.
  if (!taken && taken.error().code() != ErrorCode::kTimeout) run_without_file();
  std::unique_lock lock(mutex_);
  if (taken && *taken) {
    log_files_back((*taken)->files);
    ended_ = *taken;
  }
  const auto ended = ended_;
  lock.unlock();
  if (taken && !ended) return true;
  const auto reloaded = taken ? router_.reload(std::nullopt) : std::unexpected(taken.error());
  const std::string error = reloaded ? std::string() : reloaded.error().message();
  if (reloaded) {
    spdlog::warn("event=config_not_confirmed revision={} back_to={}", ended->revision,
                 ended->back_to);
    lock.lock();
    ended_.reset();
    lock.unlock();
    if (ended->restart && needs_restart(*reloaded)) [[maybe_unused]]
      const Status restarted = router_.restart();
  } else if (error != told_error_) {
    spdlog::error("event=config_not_taken_back error={}", quoted_value(error));
  }
  told_error_ = error;
  return reloaded.has_value();
}

}  // namespace sluice::controlplane
