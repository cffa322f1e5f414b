#include "controlplane/cli/store/restorer.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <spdlog/spdlog.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <ranges>
#include <set>

#include "config/change/edit.hpp"
#include "config/change/history.hpp"
#include "config/change/named_files.hpp"
#include "config/os/file_error.hpp"
#include "config/os/read_file.hpp"
#include "config/os/store_mark.hpp"
#include "config/os/whole_file.hpp"
#include "controlplane/cli/config/router_files.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/store/care/salvage.hpp"
#include "controlplane/store/file/fs.hpp"
#include "controlplane/store/manifest.hpp"
#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace restoring {
namespace {

namespace fs = std::filesystem;
namespace store = controlplane::store;
using Place = RestoredPlace;
using Role = SavedFile::Role;

constexpr std::string_view kStaged = ".restoring";

bool is_there(const std::string& path) {
  struct stat about{};
  return ::lstat(path.c_str(), &about) == 0;
}

// Symbolic links on this machine stay, and what they lead to is replaced.
std::string resolved(const fs::path& path) {
  std::error_code error;
  fs::path real = fs::weakly_canonical(path, error);
  if (error) real = path.lexically_normal();
  return real.has_filename() ? real : real.parent_path();
}

// A backup has the name of an owner, or the number of one without a name.
std::optional<unsigned> id_of_owner(const std::string& name, bool is_group) {
  std::array<char, 16384> buffer{};
  passwd user{};
  passwd* has_user = nullptr;
  group its{};
  group* has_group = nullptr;
  if (is_group) {
    ::getgrnam_r(name.c_str(), &its, buffer.data(), buffer.size(), &has_group);
  } else {
    ::getpwnam_r(name.c_str(), &user, buffer.data(), buffer.size(), &has_user);
  }
  if (has_user != nullptr || has_group != nullptr) return is_group ? its.gr_gid : user.pw_uid;
  return parse_number<unsigned>(name);
}

bool is_folder(const Place& place) {
  return place.role == Role::kHistory || place.role == Role::kStore || place.role == Role::kJobs;
}

bool is_mount_point(const std::string& path) {
  struct stat inner{};
  struct stat outer{};
  return ::stat(path.c_str(), &inner) == 0 && ::stat((path + "/..").c_str(), &outer) == 0 &&
         inner.st_dev != outer.st_dev;
}

// An empty directory is filled from within, because it may be a mount point.
std::string staged_for(const Place& place) {
  return fmt::format("{}{}{}", place.path, place.state == Place::State::kEmpty ? "/" : "", kStaged);
}

class Restorer {
 public:
  Restorer(const BackupFile& backup, const RestoreWishes& wishes)
      : backup_(backup), wishes_(wishes) {}
  ~Restorer() {
    std::error_code ignored;
    for (const std::string& path : staged_)
      fs::remove_all(path, ignored);
    for (const std::string& folder : made_ | std::views::reverse)
      ::rmdir(folder.c_str());
  }
  Restorer(const Restorer&) = delete;
  Restorer& operator=(const Restorer&) = delete;

  Result<Restored> run() {
    Status ok = plan();
    if (ok && !wishes_.only_plan) {
      ok = keep_daemons_out();
      if (ok) ok = check_replacing();
      for (Place& place : done_.places)
        if (ok) ok = stage(place);
      if (ok) ok = commit();
      if (holds_jobs_directory_) release_jobs_directory();
      // The next start marks the store anew, which may be on another disk now, or from before a
      // first start.
      if (ok && (!place_of(Role::kStore).files.empty() || is_other_router()))
        ::unlink(config::store_mark(done_.config.router.state_dir).c_str());
      if (ok && !unnamed_text_.empty()) record_naming();
    }
    if (!ok)
      return is_changed_ ? std::unexpected(ok.error()) : fail(ok.error(), "nothing was changed");
    return std::move(done_);
  }

 private:
  const BackupList& list() const { return backup_.list(); }
  // For the roles that have one place: configuration, history, store and, if there are any, jobs.
  Place& place_of(Role role) { return *std::ranges::find(done_.places, role, &Place::role); }

  Status read(const SavedFile& file, const std::function<Status(std::string_view)>& take) const {
    return file.content ? take(*file.content) : backup_.read(file, take);
  }

  // The default of router.name is the name of the host, and this is another host.
  Status read_configuration(SavedFile& file) {
    std::string bytes;
    const auto whole = read(file, [&](std::string_view piece) -> Status {
      bytes += piece;
      if (bytes.size() <= config::kMaxFileBytes) return {};
      return fail(ErrorCode::kCorrupt, "the configuration in the backup is too large");
    });
    if (!whole) return whole;
    const std::string text = to_utf8(std::move(bytes));
    done_.config = config::check_text(text, done_.file).config;
    if (!done_.config.store.directory.starts_with('/'))
      return fail(ErrorCode::kCorrupt, "the configuration in the backup cannot be read");
    if (done_.config.router.name == list().router) return {};
    auto named = config::set_keys(
        text, {"router"},
        {{.kind = config::Value::Kind::kText, .text = list().router, .key = "name"}});
    if (!named) return fail(named.error(), "cannot set router.name");
    file.content = std::move(*named);
    unnamed_text_ = text;
    done_.notes.push_back(
        fmt::format("router.name is set to {}, the name of the old host", list().router));
    return {};
  }

  // The files are in place, so an error here does not fail the command.
  void record_naming() const {
    config::History history(done_.file);
    const auto lock = history.lock();
    if (!lock) return;
    [[maybe_unused]] const Status recorded =
        history.record(unnamed_text_, {.time_ns = realtime_ns(),
                                       .by = kernel_user(),
                                       .how = "restore",
                                       .comment = "router.name is the name of the old host",
                                       .text = {}});
  }

  Status take_other_keys() {
    if (wishes_.keys.empty()) return {};
    const auto keys = std::ranges::find(done_.places, Role::kKeys, &Place::role);
    if (keys == done_.places.end())
      return fail(ErrorCode::kNotFound, "the backup contains no cluster keys to replace");
    keys->files.front().content = keys_text(wishes_.keys);
    return {};
  }

  Place::State state_of(const Place& place) const {
    using enum Place::State;
    std::error_code error;
    if (!is_there(place.path)) return kMissing;
    if (is_folder(place)) {
      fs::directory_iterator at(place.path, error);
      for (; !error && at != fs::directory_iterator(); at.increment(error)) {
        const std::string name = at->path().filename();
        if (name != "lock" && name != "lost+found" && name != kStaged) return kOther;
      }
      return error ? kOther : kEmpty;
    }
    const SavedFile& file = place.files.front();
    const auto present =
        config::read_bytes(place.path, file.content ? file.content->size() : file.bytes);
    if (!present) return kOther;
    std::string_view rest = *present;
    const auto same = read(file, [&](std::string_view piece) -> Status {
      if (!rest.starts_with(piece)) return fail(ErrorCode::kAlreadyExists, "differs");
      rest.remove_prefix(piece.size());
      return {};
    });
    return same && rest.empty() ? kSame : kOther;
  }

  bool has_jobs() const {
    return std::ranges::count(list().files, Role::kJobs, &SavedFile::role) != 0;
  }

  // The whole directory is replaced, so that no write-ahead log of another database remains.
  void plan_jobs() {
    const config::Jobs& jobs = done_.config.jobs;
    done_.places.push_back({Role::kJobs, resolved(jobs.directory), {}});
    done_.notes.emplace_back(
        jobs.database_file.empty()
            ? "jobs that were open in the backup will be marked as failed, because they may have "
              "run since; list them with: sluice job list --state failed --tenant NAME"
            : "the jobs are in PostgreSQL; if you restore that database too, run this before a "
              "daemon starts: UPDATE sluice_head SET restored = 1");
  }

  Status plan() {
    SavedFile first = list().files.front();
    done_.file = wishes_.file.empty() ? first.path : wishes_.file;
    if (auto ok = read_configuration(first); !ok) return ok;
    const std::string real = resolved(done_.file);
    done_.places = {{Role::kConfiguration, real, {first}},
                    {Role::kHistory, real + ".history", {}},
                    {Role::kStore, resolved(done_.config.store.directory), {}}};
    if (has_jobs()) plan_jobs();
    std::set<std::string> seen{real};
    for (const SavedFile& file : list().files | std::views::drop(1)) {
      if (file.role == Role::kHistory || file.role == Role::kStore || file.role == Role::kJobs) {
        place_of(file.role).files.push_back(file);
        continue;
      }
      const std::string path = resolved(config::beside_configuration(done_.file, file.path));
      if (seen.insert(path).second) done_.places.push_back({file.role, path, {file}});
    }
    if (auto ok = take_other_keys(); !ok) return ok;
    for (Place& place : done_.places)
      place.state = state_of(place);
    if (is_there(done_.file)) present_ = config::check(done_.file, config::Files::kSkip).config;
    // A backup from before the first start has no store, and one that is there stays.
    if (place_of(Role::kStore).files.empty() && !is_other_router())
      place_of(Role::kStore).state = Place::State::kSame;
    return {};
  }

  Status still_running(std::string_view daemon, const std::string& units) const {
    const bool is_dev = !present_.value_or(done_.config).router.kernel;
    return fail(ErrorCode::kUnavailable,
                fmt::format("{} is running on this machine; first {}", daemon,
                            is_dev ? "stop 'sluice dev'" : "run: systemctl stop " + units));
  }

  // The locks also keep a control plane from starting until this command has ended.
  Status keep_daemons_out() {
    std::set<std::string> paths{done_.config.router.state_dir + "/controlplane.lock",
                                place_of(Role::kStore).path + "/" + std::string(store::kLockName)};
    if (present_) paths.insert(present_->router.state_dir + "/controlplane.lock");
    for (const std::string& path : paths) {
      UniqueFd lock(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
      if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
        return still_running("a control plane", "sluice-controlplane sluice-dataplane");
      }
      if (!path.ends_with(store::kLockName)) locks_.push_back(std::move(lock));
    }
    if (!has_jobs()) return {};
    const std::string path = place_of(Role::kJobs).path + "/jobs.lock";
    const UniqueFd& lock =
        locks_.emplace_back(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
      return still_running("sluice-jobs", "sluice-jobs");
    }
    return {};
  }

  bool is_other_router() const {
    return present_ && !present_->router.name.empty() && present_->router.name != list().router;
  }

  Status check_replacing() const {
    std::string paths;
    for (const Place& place : done_.places) {
      if (place.state != Place::State::kOther) continue;
      paths += "\n  " + place.path;
      if (!is_folder(place) || !is_mount_point(place.path)) continue;
      return fail(ErrorCode::kAlreadyExists,
                  place.path + " is a mount point and not empty; move its files away first");
    }
    if (paths.empty() || wishes_.replace) return {};
    return fail(
        ErrorCode::kAlreadyExists,
        fmt::format(
            "{}; --replace renames these files, and restores the backup's files in their place:{}",
            is_other_router()
                ? fmt::format("the backup is of the router {}, but this machine has the "
                              "router {}",
                              list().router, present_.value_or(done_.config).router.name)
                : "this machine already has files of a router",
            paths));
  }

  // If the owner cannot be set, the file belongs to the user of the command, without a group.
  Status set_attributes(const std::string& path, const SavedFile& like, mode_t mode) {
    const auto user = id_of_owner(like.user, false);
    const auto group = id_of_owner(like.group, true);
    const bool is_given =
        ::chown(path.c_str(), user.value_or(::geteuid()), group.value_or(::getegid())) == 0;
    if (!is_given || !group) mode &= ~mode_t{070};
    if ((!is_given || !user || !group) && !like.path.empty() &&
        lost_owners_.insert(like.user + ":" + like.group).second) {
      done_.warnings.push_back(
          fmt::format("cannot restore the owner {}:{} of some files, such as {}; if the user or "
                      "group is missing on this machine, create it and chown the files",
                      like.user, like.group, like.path));
    }
    if (::chmod(path.c_str(), mode) == 0) return {};
    return config::file_error("cannot set the mode of", path);
  }

  Status make_folder(const fs::path& folder, const Place& place) {
    if (is_there(folder)) return {};
    if (auto ok = make_folder(folder.parent_path(), place); !ok) return ok;
    const bool is_state = resolved(folder) == resolved(done_.config.router.state_dir);
    if (::mkdir(folder.c_str(), 0700) != 0)
      return config::file_error("cannot create", folder.c_str());
    made_.push_back(folder);
    const SavedFile usual;
    const SavedFile& like = is_state && !place.files.empty() ? place.files.front() : usual;
    if (auto ok = set_attributes(folder, like, is_state ? 0700 : 0755); !ok) return ok;
    return config::sync_folder(folder);
  }

  Status write(const SavedFile& file, const std::string& path) {
    auto out = config::WholeFile::create(path);
    if (!out) return std::unexpected(out.error());
    if (auto ok = read(file, [&](std::string_view piece) { return out->write(piece); }); !ok)
      return ok;
    if (auto ok = out->commit(); !ok) return ok;
    return set_attributes(path, file, file.role == Role::kKeys ? 0600 : file.mode);
  }

  Status stage(const Place& place) {
    if (place.state == Place::State::kSame) return {};
    // The directory's owner could otherwise redirect the writes with links.
    if (place.role == Role::kJobs && place.state == Place::State::kEmpty) {
      holds_jobs_directory_ = true;
      if (auto ok = set_attributes(place.path, SavedFile(), 0700); !ok) return ok;
    }
    const std::string staged = staged_for(place);
    if (auto ok = make_folder(fs::path(staged).parent_path(), place); !ok) return ok;
    std::error_code ignored;
    fs::remove_all(staged, ignored);  // of a command that was killed
    staged_.push_back(staged);
    if (!is_folder(place)) return write(place.files.front(), staged);
    if (::mkdir(staged.c_str(), 0700) != 0) return config::file_error("cannot create", staged);
    for (const SavedFile& file : place.files)
      if (auto ok = write(file, staged + "/" + file.path); !ok) return ok;
    if (place.files.empty()) return {};
    if (place.role == Role::kStore) {
      if (auto ok = finish_store(place); !ok) return ok;
    }
    return set_attributes(staged, place.files.front(), 0700);
  }

  void release_jobs_directory() {
    const Place& place = place_of(Role::kJobs);
    std::error_code ignored;
    fs::remove_all(staged_for(place), ignored);
    std::erase(staged_, staged_for(place));
    if (auto ok = set_attributes(place.path, place.files.front(), 0700); !ok)
      done_.warnings.push_back(ok.error().message());
  }

  Status finish_store(const Place& place) {
    spdlog::set_level(spdlog::level::off);  // log lines of the store would disturb our output
    const auto report = store::verify_directory(*store::make_posix_fs(), staged_for(place),
                                                [](std::uint64_t, std::uint64_t) { return true; });
    if (!report) return fail(report.error(), "the store in the backup");
    if (!report->damaged.empty()) {
      return fail(ErrorCode::kCorrupt,
                  "the store in the backup is damaged: " + report->damaged.front().what);
    }
    if (place.state == Place::State::kOther && !is_other_router()) {
      const auto kept = keep_revocations(place.path, staged_for(place));
      done_.has_later_revocations = kept.has_value();
      if (kept) {
        done_.notes.push_back(fmt::format("later revocations kept: {}", *kept));
      } else {
        done_.warnings.push_back("the revocations of the existing store could not be read: " +
                                 kept.error().message());
      }
    }
    std::error_code error;
    for (fs::directory_iterator at(staged_for(place), error), end; !error && at != end;
         at.increment(error)) {
      if (auto ok = set_attributes(at->path(), place.files.front(), 0600); !ok) return ok;
    }
    return {};
  }

  using Moves = std::vector<std::pair<std::string, std::string>>;

  static void add_arrival(const Place& place, Moves& moves) {
    if (place.state != Place::State::kEmpty) {
      moves.emplace_back(staged_for(place), place.path);
      return;
    }
    std::error_code error;
    for (fs::directory_iterator at(staged_for(place), error), end; !error && at != end;
         at.increment(error)) {
      moves.emplace_back(at->path(), fs::path(place.path) / at->path().filename());
    }
  }

  Moves moves() {
    Moves all;
    Place& configuration = done_.places.front();
    if (configuration.state == Place::State::kSame)
      all.emplace_back(configuration.path, staged_for(configuration));
    for (Place& place : done_.places) {
      if (place.state != Place::State::kOther) continue;
      for (unsigned number = 1; place.aside.empty() || is_there(place.aside); ++number)
        place.aside = fmt::format("{}.old-{}", place.path, number);
      all.emplace_back(place.path, place.aside);
    }
    for (const Place& place : done_.places | std::views::drop(1))
      if (place.state != Place::State::kSame) add_arrival(place, all);
    add_arrival(configuration, all);
    return all;
  }

  Status commit() {
    const Moves all = moves();
    sigset_t held;
    sigset_t before;
    ::sigfillset(&held);
    ::pthread_sigmask(SIG_BLOCK, &held, &before);
    Status ok;
    std::size_t done = 0;
    while (ok && done < all.size()) {
      const auto& [from, to] = all[done];
      if (::rename(from.c_str(), to.c_str()) != 0) {
        ok = config::file_error(fmt::format("cannot rename {} to", from), to);
      } else {
        ++done;
        ok = config::sync_folder(to);
      }
    }
    while (!ok && done > 0) {
      const auto& [from, to] = all[--done];
      if (::rename(to.c_str(), from.c_str()) == 0) continue;
      ok = fail(ok.error(), fmt::format("{} could not be renamed back to {}", to, from));
      is_changed_ = true;
    }
    if (ok) made_.clear();
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return ok;
  }

  const BackupFile& backup_;
  const RestoreWishes& wishes_;
  Restored done_;                          // places: configuration, history, store, then the others
  std::optional<config::Config> present_;  // of this machine
  std::string unnamed_text_;               // of the backup, if router.name had to be set
  std::vector<UniqueFd> locks_;
  std::vector<std::string> staged_;
  std::vector<std::string> made_;  // directories
  bool holds_jobs_directory_ = false;
  std::set<std::string> lost_owners_;
  bool is_changed_ = false;  // although it has failed
};

}  // namespace
}  // namespace restoring

Result<Restored> restore_files(const BackupFile& backup, const RestoreWishes& wishes) {
  return restoring::Restorer(backup, wishes).run();
}

Result<std::uint64_t> keep_revocations(const std::string& from, const std::string& to) {
  spdlog::set_level(spdlog::level::off);  // log lines of the store would disturb our output
  const auto fs = controlplane::store::make_posix_fs();
  const auto tables = controlplane::route_tables();
  controlplane::store::RecordCarrier carrier(*std::ranges::find(
      tables, controlplane::kRevocationsTable, &controlplane::store::TableSpec::id));
  const auto read = carrier.read(*fs, from, {});
  if (!read && read.error().code() != ErrorCode::kNotFound) return std::unexpected(read.error());
  return carrier.write(*fs, to);
}

}  // namespace sluice::cli
