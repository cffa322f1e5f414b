// The trial of a revision, and the way back from it. A trial that goes wrong can fill the disk with
// its errors, so all that the way back needs is written at the beginning.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <utility>

#include "config/change/history.hpp"
#include "config/change/record_file.hpp"
#include "config/os/file_error.hpp"
#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::config {
namespace {

namespace fs = std::filesystem;

constexpr const char* kTrialCopies = "/unconfirmed-files";
constexpr const char* kTrialEnd = "/unconfirmed-end";  // the revision that ends it on a full disk
constexpr const char* kUndone = "/undone";  // named files of the last trial that was taken back

std::string boot_id() {
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string id;
  std::getline(file, id);
  return id;
}

std::string how_taken_back(std::uint32_t back_to, std::uint32_t revision) {
  return fmt::format("rolled back to {}: {} was not confirmed", back_to, revision);
}

// Keeps a file without copying it: under a second name, to which `link` leads if there is room.
Status keep_beside(const std::string& path, std::uint32_t revision, const std::string& link) {
  const std::string real = behind_links(path);
  const std::string second = fmt::format("{}.tried-{}", real, revision);
  if (::link(real.c_str(), second.c_str()) != 0 && errno != EEXIST)
    return errno == ENOENT ? Status()
                           : file_error("cannot save the unconfirmed configuration as", second);
  ::mkdir(fs::path(link).parent_path().c_str(), 0700);
  if (::symlink(second.c_str(), link.c_str()) == 0 || errno == EEXIST || errno == ENOSPC ||
      errno == EDQUOT) {
    return {};
  }
  return file_error("cannot create", link);
}

}  // namespace

std::vector<std::string> FilesBack::in_words() const {
  std::vector<std::string> lines = errors;
  for (const FileCopy& file : tried) {
    lines.push_back(
        fmt::format("{} has been restored; the unconfirmed version is in {}", file.path, kept_in));
  }
  return lines;
}

Status History::begin_trial(const Next& next, std::uint32_t number, std::uint32_t old) const {
  if (!next.confirm_within) return {};
  const auto within = static_cast<std::uint64_t>(next.confirm_within->count());
  const std::string copies = next.running != nullptr ? pack_copies(next.running->named) : "";
  if (auto ok = replace_private_file(folder_ + kTrialCopies, copies); !ok) return ok;
  if (auto ok = prepare_way_back(next, number, old, realtime_ns() + within); !ok) return ok;
  return write_record(
      folder_ + "/unconfirmed",
      {.fields = {{"revision", std::to_string(number)},
                  {"back-to", std::to_string(old)},
                  {"by", next.revision.by},
                  {"restart", next.restart ? "1" : "0"},
                  {"until-ns", std::to_string(realtime_ns() + within)},
                  {"until-boottime-ns", std::to_string(clock_ns(CLOCK_BOOTTIME) + within)},
                  {"boot", boot_id()}},
       .text = {}});
}

Status History::prepare_way_back(const Next& next, std::uint32_t number, std::uint32_t old,
                                 std::uint64_t until_ns) const {
  if (old == 0) return {};
  const auto before = read(old);
  if (!before) return std::unexpected(before.error());
  ::mkdir((folder_ + kUndone).c_str(), 0700);
  if (next.running != nullptr) {
    for (const FileCopy& copy : next.running->named) {
      // A file that is not tried may be in a directory that this process cannot write.
      if (auto ok = make_spare(copy); !ok && !copy.is_current()) return ok;
    }
  }
  if (auto ok = make_spare({.path = file_, .bytes = before->text, .stamp = {}}); !ok) return ok;
  return write_revision(
      folder_ + kTrialEnd,
      {.time_ns = until_ns, .how = how_taken_back(old, number), .text = before->text});
}

// Returns the number of the new revision; nullopt if no trial returns to this text, or the file
// cannot get it this way, either.
std::optional<std::uint32_t> History::return_without_room(const std::string& text) const {
  const auto waiting = trial();
  const auto end = read_record(folder_ + kTrialEnd);
  if (!waiting || !end || end->text != text) return std::nullopt;
  const auto present = numbers();
  if (present.empty()) return std::nullopt;
  const auto newest = read(present.back());
  if (!newest || this->text() != newest->text) {  // edited by hand
    const auto link = fmt::format("{}{}/{}-0-{}", folder_, kUndone, waiting->revision,
                                  fs::path(file_).filename().string());
    if (!keep_beside(file_, waiting->revision, link)) return std::nullopt;
  }
  if (!put_back({.path = file_, .bytes = text, .stamp = {}})) return std::nullopt;
  const std::uint32_t number = present.back() + 1;
  ::rename((folder_ + kTrialEnd).c_str(), path_of(number).c_str());
  return number;
}

// The boot clock never jumps, but its times are not valid after a reboot.
std::optional<Trial> History::trial() const {
  const auto record = read_record(folder_ + "/unconfirmed");
  if (!record) return std::nullopt;
  const bool same_boot = record->field("boot") == boot_id();
  const std::uint64_t until = record->number(same_boot ? "until-boottime-ns" : "until-ns");
  const std::uint64_t now = same_boot ? clock_ns(CLOCK_BOOTTIME) : realtime_ns();
  const auto left = static_cast<std::int64_t>(until - now);
  return Trial{.revision = static_cast<std::uint32_t>(record->number("revision")),
               .back_to = static_cast<std::uint32_t>(record->number("back-to")),
               .by = record->field("by"),
               .restart = record->number("restart") != 0,
               .left_ns = left,
               .until_ns = realtime_ns() + static_cast<std::uint64_t>(left)};
}

Status History::end_trial() {
  if (::unlink((folder_ + "/unconfirmed").c_str()) != 0 && errno != ENOENT) return no_folder(errno);
  const auto packed = read_bytes(folder_ + kTrialCopies, 2 * kMaxCopiedBytes);
  if (const auto copies = unpack_copies(packed ? *packed : std::string_view())) {
    for (const FileCopy& copy : *copies)
      drop_spare(copy.path);
  }
  drop_spare(file_);
  ::unlink((folder_ + kTrialEnd).c_str());
  ::unlink((folder_ + kTrialCopies).c_str());
  return {};
}

// A file that cannot be restored must not keep the others from it, because the trial may have cut
// the operator off.
Result<FilesBack> History::restore_named_files(const Trial& trial) const {
  FilesBack back{.tried = {}, .errors = {}, .kept_in = folder_ + kUndone};
  const auto packed = read_bytes(folder_ + kTrialCopies, 2 * kMaxCopiedBytes);
  if (!packed && packed.error().code() == ErrorCode::kNotFound) return back;  // an earlier release
  const auto copies = packed ? unpack_copies(*packed) : std::unexpected(packed.error());
  if (!copies) {
    back.errors.push_back(folder_ + kTrialCopies + ": " + copies.error().message());
    return back;
  }
  const std::string prefix = fmt::format("{}-", trial.revision);
  std::error_code error;
  for (fs::directory_iterator at(back.kept_in, error), end; !error && at != end;
       at.increment(error)) {
    if (!at->path().filename().string().starts_with(prefix)) ::unlink(at->path().c_str());
  }
  for (std::size_t i = 0; i < copies->size(); ++i) {
    const FileCopy& copy = (*copies)[i];
    if (copy.is_current()) continue;
    const auto tried = copy.bytes ? read_bytes(copy.path, kMaxCopiedBytes) : std::string();
    const auto name = fs::path(copy.path).filename().string();
    const auto kept = fmt::format("{}/{}{}-{}", back.kept_in, prefix, i + 1, name);
    if (copy.bytes && tried) {
      ::mkdir(back.kept_in.c_str(), 0700);
      const Status copied = replace_private_file(kept, *tried);
      if (!copied && ::link(behind_links(copy.path).c_str(), kept.c_str()) != 0 &&
          !keep_beside(copy.path, trial.revision, kept)) {
        return std::unexpected(copied.error());
      }
    }
    Status done = tried ? Status() : keep_beside(copy.path, trial.revision, kept);
    if (done) done = put_back(copy);
    if (!done && done.error().code() == ErrorCode::kExhausted) return std::unexpected(done.error());
    if (!done) back.errors.push_back(done.error().message());
    if (done) back.tried.push_back({.path = copy.path, .bytes = {}, .stamp = {}});
    if (done && tried) back.tried.back().bytes = *tried;
  }
  return back;
}

Result<std::optional<Trial>> History::take_back_if_due() {
  if (const auto waiting = trial(); !waiting || waiting->left_ns > 0) return std::nullopt;
  const auto taken = lock();
  if (!taken) return std::unexpected(taken.error());
  auto due = trial();
  if (!due || due->left_ns > 0) return std::nullopt;  // confirmed meanwhile
  auto old = read(due->back_to);
  const auto now = text();
  if (!old || !now) return std::unexpected(old ? now.error() : old.error());
  auto files = restore_named_files(*due);
  if (!files) return std::unexpected(files.error());
  due->files = std::move(*files);
  // A trial of named files alone also ends with a revision, so that the history shows its end.
  if (*now != old->text || numbers().back() == due->revision) {
    const Revision next{.time_ns = realtime_ns(),
                        .how = how_taken_back(due->back_to, due->revision),
                        .text = std::move(old->text)};
    if (auto done = replace({.revision = next}); !done) return std::unexpected(done.error());
  }
  if (auto ended = end_trial(); !ended) return std::unexpected(ended.error());
  return due;
}

Status History::check_settled() const {
  const auto waiting = trial();
  if (!waiting) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("revision {}{} has not been confirmed yet; first run `sluice config "
                          "confirm` to keep it, or `sluice config rollback` to undo it",
                          waiting->revision, waiting->by.empty() ? "" : " by " + waiting->by),
              ErrorSource::kConfig);
}

}  // namespace sluice::config
