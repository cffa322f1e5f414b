#include "config/change/history.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <ranges>
#include <thread>
#include <utility>

#include "config/change/record_file.hpp"
#include "config/config.hpp"
#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::config {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kKept = 100;  // revisions
// Maximum size of all revisions together. The newest kAlwaysKept are kept even beyond this limit.
constexpr std::uint64_t kKeptBytes = 64 << 20;
constexpr std::size_t kAlwaysKept = 10;
constexpr std::string_view kUnfinished = ".new";
constexpr const char* kFound = "found";
constexpr const char* kByHand = "edited by hand";
constexpr std::uint64_t kFileTimeLagNs = 20 * kNsPerMs;  // the kernel dates files by its last tick
constexpr std::chrono::milliseconds kLockPause{20};
constexpr int kLockTries = 500;

Record record_of(const Revision& revision) {
  return {.fields = {{"time-ns", std::to_string(revision.time_ns)},
                     {"by", revision.by},
                     {"how", revision.how},
                     {"comment", revision.comment}},
          .text = revision.text};
}

Revision revision_of(std::uint32_t number, Record record) {
  return {.number = number,
          .time_ns = record.number("time-ns"),
          .by = record.field("by"),
          .how = record.field("how"),
          .comment = record.field("comment"),
          .text = std::move(record.text)};
}

std::string in_real_folder(const std::string& file) {
  std::error_code error;
  if (!fs::is_symlink(file, error)) return behind_links(file);
  const fs::path link = fs::absolute(file, error);
  return behind_links(link.parent_path()) / link.filename();
}

}  // namespace

std::unexpected<Error> History::no_folder(int error) const {
  const bool denied = error == EACCES || error == EPERM || error == EROFS;
  return fail(denied ? ErrorCode::kPermissionDenied : ErrorCode::kUnavailable,
              fmt::format("cannot write {}: {}{}", folder_, std::strerror(error),
                          error == EACCES ? "; run this command as root" : ""),
              ErrorSource::kConfig);
}

History::History(const std::string& file)
    : name_(in_real_folder(file)), file_(behind_links(file)), folder_(file_ + ".history") {}

std::string History::path_of(std::uint32_t number) const {
  return fmt::format("{}/{}", folder_, number);
}

Result<UniqueFd> History::lock() {
  std::error_code ignored;
  fs::create_directories(fs::path(folder_).parent_path(), ignored);
  if (::mkdir(folder_.c_str(), 0700) != 0 && errno != EEXIST) return no_folder(errno);
  UniqueFd file(::open((folder_ + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file) return no_folder(errno);
  for (int tries = 0; ::flock(file.get(), LOCK_EX | LOCK_NB) != 0; ++tries) {
    if (tries == kLockTries) {
      return fail(ErrorCode::kTimeout, "another command is changing the configuration; try again",
                  ErrorSource::kConfig, true);
    }
    std::this_thread::sleep_for(kLockPause);
  }
  finish_interrupted();
  return file;
}

Result<std::string> History::text() const {
  auto text = read_file(file_, kMaxFileBytes);
  if (text || text.error().code() != ErrorCode::kNotFound) return text;
  return std::string();
}

std::vector<std::uint32_t> History::numbers() const {
  std::vector<std::uint32_t> numbers;
  std::error_code error;
  for (fs::directory_iterator at(folder_, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    std::uint32_t number = 0;
    const auto [stop, wrong] = std::from_chars(name.data(), name.data() + name.size(), number);
    if (wrong == std::errc() && stop == name.data() + name.size()) numbers.push_back(number);
  }
  std::ranges::sort(numbers);
  return numbers;
}

std::vector<std::uint32_t> History::newest(std::size_t count) const {
  auto all = numbers();
  std::ranges::reverse(all);
  all.resize(std::min(all.size(), count));
  return all;
}

std::vector<Revision> History::list() const {
  std::vector<Revision> revisions;
  for (const std::uint32_t number : numbers()) {
    auto revision = read(number);
    if (!revision) continue;
    revision->text.clear();
    revisions.push_back(std::move(*revision));
  }
  std::ranges::reverse(revisions);
  return revisions;
}

Result<Revision> History::read(std::uint32_t number) const {
  auto record = read_record(path_of(number));
  if (record) return revision_of(number, std::move(*record));
  if (record.error().code() != ErrorCode::kNotFound) return std::unexpected(record.error());
  return fail(
      ErrorCode::kNotFound,
      fmt::format("there is no revision {}; `sluice config history` lists all revisions", number),
      ErrorSource::kConfig);
}

Status History::write_file(const std::string& text) const {
  auto file = WholeFile::create(file_);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->write(text); !ok) return ok;
  if (::access(file_.c_str(), F_OK) == 0) {
    if (auto ok = file->take_attributes_of(file_); !ok) return ok;
  }
  const auto done = file->commit();
  // The new text may be in place even if the sync of the directory has failed.
  if (done || this->text() == text) return {};
  return done;
}

// Saves the present text as a revision if it is not one yet, for example after an edit by hand.
Result<std::uint32_t> History::keep_old(const std::string& text) const {
  const auto present = numbers();
  const std::uint32_t newest = present.empty() ? 0 : present.back();
  if (newest != 0) {
    const auto last = read(newest);
    if (last && last->text == text) return newest;
  }
  if (text.empty()) return newest;
  const Revision found{
      .time_ns = realtime_ns(), .how = newest == 0 ? kFound : kByHand, .text = text};
  if (auto ok = write_revision(path_of(newest + 1), found); !ok) return std::unexpected(ok.error());
  return newest + 1;
}

Status History::write_revision(const std::string& path, const Revision& revision) {
  return write_record(path, record_of(revision));
}

Result<std::uint32_t> History::replace(const Next& next) {
  auto number = append(next);
  if (number || next.confirm_within) return number;
  const auto back = return_without_room(next.revision.text);
  return back ? Result<std::uint32_t>(*back) : number;
}

// The new revision is durable before the file changes. Until then, its name says that it is
// unfinished.
Result<std::uint32_t> History::append(const Next& next) {
  const auto old_text = text();
  if (!old_text) return std::unexpected(old_text.error());
  // The file may have edits that the router has not loaded. A trial does not return to those.
  const bool has_running = next.confirm_within && next.running != nullptr;
  const auto back_to = keep_old(has_running ? next.running->text : *old_text);
  if (!back_to) return std::unexpected(back_to.error());
  const auto old = *old_text == next.revision.text ? back_to : keep_old(*old_text);
  if (!old) return std::unexpected(old.error());
  const std::uint32_t number = *old + 1;
  const std::string unfinished = path_of(number) + std::string(kUnfinished);
  Status done = write_revision(unfinished, next.revision);
  if (done && next.confirm_within) done = begin_trial(next, number, *back_to);
  if (done) done = write_file(next.revision.text);
  if (!done) {
    ::unlink(unfinished.c_str());
    if (next.confirm_within) [[maybe_unused]]
      const auto ended = end_trial();
    return std::unexpected(done.error());
  }
  ::rename(unfinished.c_str(), path_of(number).c_str());
  drop_oldest();
  return number;
}

Status History::record(const std::string& before, Revision now) {
  auto present = text();
  if (!present) return std::unexpected(present.error());
  const auto old = keep_old(before);
  if (!old) return std::unexpected(old.error());
  now.text = std::move(*present);
  if (now.text == before) return {};
  if (auto ok = write_revision(path_of(*old + 1), now); !ok) return ok;
  drop_oldest();
  return {};
}

Status History::undo(std::uint32_t revision, const std::string& old_text) {
  if (old_text.empty()) {
    ::unlink(file_.c_str());
  } else if (auto ok = write_file(old_text); !ok) {
    return ok;
  }
  ::unlink(path_of(revision).c_str());
  const auto waiting = trial();
  return waiting && waiting->revision == revision ? end_trial() : Status{};
}

Result<std::uint32_t> History::previous() const {
  if (const auto waiting = trial()) return waiting->back_to;
  const auto now = text();
  if (!now) return std::unexpected(now.error());
  std::uint32_t present = 0;
  for (const std::uint32_t number : numbers() | std::views::reverse) {
    const auto revision = read(number);
    if (!revision) continue;
    if (revision->text != *now) return number;
    if (present != 0) {  // going further back would undo another change
      return fail(ErrorCode::kNotFound,
                  fmt::format("revision {} has changed only files that the configuration refers "
                              "to, such as rules or keys, and the history has no copies of them; "
                              "edit those files and run `sluice config reload`. To undo an earlier "
                              "change, specify a revision from `sluice config history`",
                              present),
                  ErrorSource::kConfig);
    }
    present = number;
  }
  return fail(ErrorCode::kNotFound, "there is no earlier revision", ErrorSource::kConfig);
}

// The time of a revision that no command has made says when it was saved, not when it began.
std::vector<std::string> files_that_stay(const Revision& revision, const std::string& file) {
  std::vector<std::string> lines;
  const auto config = parse(revision.text, file, Files::kSkip);
  if (!config) return lines;
  const bool is_dated = revision.how != kFound && revision.how != kByHand;
  for (const std::string& name : named_files(*config)) {
    const std::string path = beside_configuration(file, name);
    struct stat about{};
    if (::stat(path.c_str(), &about) != 0) continue;
    const std::uint64_t changed_ns =
        static_cast<std::uint64_t>(about.st_ctim.tv_sec) * kNsPerSecond +
        static_cast<std::uint64_t>(about.st_ctim.tv_nsec);
    if (is_dated && changed_ns + kFileTimeLagNs < revision.time_ns) continue;
    lines.push_back(fmt::format(
        "{} may have changed since revision {}, and keeps its current content: the history has no "
        "copy of it. To undo that change, edit the file and run `sluice config reload`",
        path, revision.number));
  }
  return lines;
}

void History::finish_interrupted() {
  std::error_code error;
  std::vector<std::string> unfinished;
  for (fs::directory_iterator at(folder_, error), end; !error && at != end; at.increment(error))
    if (at->path().extension() == kUnfinished) unfinished.push_back(at->path());
  for (const std::string& path : unfinished) {
    const auto record = read_record(path);
    const auto now = text();
    if (record && now && record->text == *now) {
      ::rename(path.c_str(), path.substr(0, path.size() - kUnfinished.size()).c_str());
    } else {
      ::unlink(path.c_str());
    }
  }
  const auto waiting = trial();
  if (waiting && ::access(path_of(waiting->revision).c_str(), F_OK) != 0) [[maybe_unused]]
    const auto ended = end_trial();
}

void History::drop_oldest() const {
  const auto all = numbers();
  std::uint64_t bytes = 0;
  for (std::size_t age = 0; age < all.size(); ++age) {
    const std::string path = path_of(all[all.size() - 1 - age]);
    std::error_code error;
    bytes += fs::file_size(path, error);
    if (age >= kKept || (age >= kAlwaysKept && bytes > kKeptBytes)) ::unlink(path.c_str());
  }
}

}  // namespace sluice::config
