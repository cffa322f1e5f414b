// backup, store backup. The control plane copies its open store, but only to the few places that
// its systemd unit lets it write to. From there this process takes the copy to any other place.
#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "config/change/history.hpp"
#include "config/gateway.hpp"
#include "config/os/file_error.hpp"
#include "config/os/job_databases.hpp"
#include "config/os/read_file.hpp"
#include "config/os/store_mark.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/store_stream.hpp"
#include "controlplane/cli/store/backups.hpp"
#include "controlplane/cli/store/jobs_files.hpp"
#include "controlplane/cli/store/scratch.hpp"
#include "controlplane/store/file/fs.hpp"
#include "controlplane/store/maintenance.hpp"
#include "controlplane/store/manifest.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace saving {
namespace {

namespace fs = std::filesystem;
namespace store = controlplane::store;
using Role = SavedFile::Role;

constexpr std::size_t kReadAtOnce = 1 << 20;  // smaller files are all read at one moment

Result<api::StoreCopied> let_copy(Context& c, const std::string& to) {
  api::BackupStoreRequest request;
  request.set_directory(to);
  return report_of<api::StoreCopied, api::BackupStoreReply>(
      c, request, {"copying"}, [](const api::BackupStoreReply&) { return Status(); });
}

Result<api::StoreCopied> copy_closed(Context& c, const std::string& from, const std::string& to) {
  spdlog::set_level(spdlog::level::off);  // log lines of the store would disturb our output
  ProgressLine progress(c, "copying");
  const auto done = store::restore_backup(*store::make_posix_fs(), from, to,
                                          [&](std::uint64_t bytes, std::uint64_t total) {
                                            progress.show(bytes, total);
                                            return true;
                                          });
  if (!done) return std::unexpected(done.error());
  api::StoreCopied report;
  report.set_directory(to);
  report.set_files(done->files);
  report.set_bytes(done->bytes);
  report.set_sequence(done->sequence);
  return report;
}

// Beside the store little is copied. The other places serve when its disk is full or read-only.
Result<Scratch> copy_store(Context& c, const std::string& directory, bool is_open) {
  struct stat owner{};
  if (::stat(directory.c_str(), &owner) != 0) return config::file_error("cannot open", directory);
  const fs::path beside = (fs::path(directory) / "..").lexically_normal();
  Status first;
  for (const fs::path& parent : {beside, fs::path("/var/tmp"), fs::path("/tmp")}) {
    auto scratch = Scratch::make(parent, owner);
    const auto copied = !scratch  ? std::unexpected(scratch.error())
                        : is_open ? let_copy(c, scratch->store())
                                  : copy_closed(c, directory, scratch->store());
    if (copied) return scratch;
    if (first) first = std::unexpected(copied.error());
    if (copied.error().code() == ErrorCode::kCorrupt) break;
  }
  return std::unexpected(first.error());
}

Result<std::string> open_store(Context& c) {
  const auto shown = c.client.call(api::ShowStoreRequest{});
  if (!shown) return std::unexpected(shown.error());
  return shown->directory();
}

// Whether the control plane may have failed only because its unit hides or protects the place.
bool is_closed_by_unit(const Error& error, const fs::path& folder) {
  const bool fits = error.code() == ErrorCode::kNotFound ||
                    error.code() == ErrorCode::kPermissionDenied ||
                    error.message().contains("read-only");
  return fits && ::access((folder / "..").lexically_normal().c_str(), W_OK | X_OK) == 0;
}

Result<api::StoreCopied> copy_to(Context& c, const fs::path& folder) {
  auto direct = let_copy(c, folder);
  if (direct || !is_closed_by_unit(direct.error(), folder)) return direct;
  const auto directory = open_store(c);
  const auto scratch =
      directory ? copy_store(c, *directory, true) : std::unexpected(directory.error());
  if (scratch) return copy_closed(c, scratch->store(), folder);
  if (direct.error().code() != ErrorCode::kNotFound) return direct;
  return fail(ErrorCode::kPermissionDenied,
              fmt::format("the systemd unit of the control plane hides {} from the control plane, "
                          "and this command cannot copy the backup there: {}; run it as root",
                          folder.parent_path().string(), scratch.error().message()));
}

// A name with a space would not fit into the list of the backup.
void set_owner(SavedFile& file, const struct stat& about) {
  std::array<char, 16384> buffer{};
  const auto or_number = [](const char* name, unsigned number) {
    const bool fits = name != nullptr && !std::string_view(name).contains(' ');
    return fits ? std::string(name) : std::to_string(number);
  };
  passwd user{};
  passwd* has_user = nullptr;
  ::getpwuid_r(about.st_uid, &user, buffer.data(), buffer.size(), &has_user);
  file.user = or_number(has_user != nullptr ? user.pw_name : nullptr, about.st_uid);
  group its{};
  group* has_group = nullptr;
  ::getgrgid_r(about.st_gid, &its, buffer.data(), buffer.size(), &has_group);
  file.group = or_number(has_group != nullptr ? its.gr_name : nullptr, about.st_gid);
}

// The bits of a file's mode that its directories let count. The new machine's may be more open.
mode_t reachable_bits(const std::string& file) {
  mode_t bits = 0777;
  std::error_code error;
  for (fs::path at = fs::canonical(file, error); at.has_relative_path();) {
    at = at.parent_path();
    struct stat about{};
    if (::stat(at.c_str(), &about) != 0 || (about.st_mode & S_IXOTH) != 0) continue;
    bits &= (about.st_mode & S_IXGRP) != 0 ? 0770 : 0700;
  }
  return bits;
}

class Collector {
 public:
  // After an error, adds nothing more.
  void add(Role role, const std::string& path, const std::string& source) {
    if (!status_) return;
    struct stat about{};
    if (::stat(source.c_str(), &about) != 0 || ::access(source.c_str(), R_OK) != 0) {
      status_ = config::file_error("cannot read", source);
      return;
    }
    SavedFile file{.role = role,
                   .path = path,
                   .mode = about.st_mode & reachable_bits(source),
                   .bytes = static_cast<std::uint64_t>(about.st_size),
                   .source = source};
    set_owner(file, about);
    if (!S_ISREG(about.st_mode) || (role != Role::kStore && file.bytes < kReadAtOnce)) {
      auto bytes = config::read_bytes(source, 2 * kReadAtOnce);
      if (!bytes) status_ = std::unexpected(bytes.error());
      file.bytes = bytes ? bytes->size() : 0;
      file.content = std::move(bytes).value_or("");
    }
    files_.push_back(std::move(file));
  }

  void add_folder(Role role, const fs::path& folder) {
    std::error_code error;
    if (fs::exists(folder, error) && ::access(folder.c_str(), R_OK | X_OK) != 0 && status_)
      status_ = config::file_error("cannot read", folder.c_str());
    for (const fs::path& path : entries_of(folder)) {
      if (!fs::is_regular_file(path, error) || path.filename() == "lock") continue;
      add(role, role == Role::kDropIn ? path : path.filename(), path);
    }
  }

  void add_configuration(const std::string& file, const config::Config& config) {
    add(Role::kConfiguration, file, file);
    add_folder(Role::kHistory, config::History(file).folder());
    for (const std::string& name : config::named_files(config))
      add(Role::kNamed, name, config::beside_configuration(file, name));
    const auto& cluster = config.cluster;
    const std::string members = config.router.state_dir + "/cluster.state";
    if ((cluster.bind && cluster.encryption) || ::access(cluster.keys_file.c_str(), F_OK) == 0)
      add(Role::kKeys, cluster.keys_file, cluster.keys_file);
    if (::access(members.c_str(), F_OK) == 0) add(Role::kMembers, members, members);
    if (file == config::kDefaultPath || std::ranges::any_of(config.ports, &config::Port::gateway))
      add_gateway(file);
    if (file != config::kDefaultPath) return;  // the units run no other configuration
    for (const fs::path& folder : entries_of("/etc/systemd/system")) {
      const std::string name = folder.filename();
      if (name.starts_with("sluice-") && name.ends_with(".service.d"))
        add_folder(Role::kDropIn, folder);
    }
  }

  // The list refers to the descriptors in `opened`.
  void add_jobs(const std::string& file, const config::Config& config, JobsFiles& opened) {
    // The default directory may belong to another router on this machine.
    const auto used = config::read_job_databases(config.router.state_dir);
    const bool is_ours = file == config::kDefaultPath || (used && !used->empty()) ||
                         config.jobs.directory != config::Jobs().directory ||
                         std::ranges::any_of(config.tenants, &config::Tenant::jobs);
    if (!status_ || !is_ours) return;
    auto found = open_jobs_files(config.jobs);
    if (!found) {
      status_ = std::unexpected(found.error());
      return;
    }
    opened = std::move(*found);
    for (const auto& [name, content, bytes] : opened.files) {
      files_.push_back({.role = Role::kJobs,
                        .path = name,
                        .bytes = bytes,
                        .source = fmt::format("/proc/self/fd/{}", content.get())});
      set_owner(files_.back(), opened.directory);
    }
    if (!opened.database_file.empty())
      add(Role::kNamed, opened.database_file, opened.database_file);
  }

  Result<std::vector<SavedFile>> take() {
    if (status_) return std::move(files_);
    const bool is_denied = status_.error().code() == ErrorCode::kPermissionDenied;
    return fail(status_.error().code(),
                fmt::format("no backup was written: {}{}", status_.error().message(),
                            is_denied ? "; run this command as root" : ""),
                ErrorSource::kConfig);
  }

 private:
  // The router works without its gateway, so a file that is missing does not stop the backup.
  void add_gateway(const std::string& configuration) {
    const std::string file = config::beside_configuration(configuration, "gateway.yaml");
    const auto gateway = config::load_gateway(file).value_or(config::Gateway());
    if (::access(file.c_str(), F_OK) == 0)
      add(Role::kNamed, configuration == config::kDefaultPath ? file : "gateway.yaml", file);
    for (const std::string& path : gateway.files()) {
      if (::access(path.c_str(), F_OK) == 0) add(Role::kNamed, path, path);
    }
  }

  Status status_;
  std::vector<SavedFile> files_;
};

// Whether a file is empty or begins like a backup. One that is damaged further on may be replaced.
Status check_replaceable(const fs::path& path) {
  std::array<char, 512> head{};
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  const ssize_t got = file ? ::read(file.get(), head.data(), head.size()) : -1;
  if (got < 0) return config::file_error("cannot read", path.c_str());
  if (got == 0 || begins_like_backup({head.data(), static_cast<std::size_t>(got)})) return {};
  return fail(ErrorCode::kAlreadyExists,
              path.string() + " exists and is not a backup, so it is kept; specify a new file");
}

Status check_place(const Context& c, const fs::path& path) {
  std::error_code error;
  const auto there = fs::symlink_status(path, error);
  if (fs::exists(there) && !fs::is_regular_file(there))
    return wrong_usage(path.string() + " exists and is not a regular file; specify a new file");
  if (auto ok = fs::exists(there) ? check_replaceable(path) : Status(); !ok) return ok;
  if (fs::exists(there) && !c.args.has("replace")) {
    return fail(ErrorCode::kAlreadyExists,
                path.string() + " exists; specify a new file, or add --replace");
  }
  if (fs::is_directory(path.parent_path(), error)) return {};
  return fail(ErrorCode::kNotFound,
              fmt::format("the directory {} does not exist; mount its disk or create it first",
                          path.parent_path().string()));
}

// For a router without a store: its disk may be missing, and the old backup all that is left.
Status check_no_store_is_replaced(const fs::path& path, const std::string& directory) {
  std::error_code error;
  if (fs::file_size(path, error) == 0 || error) return {};
  const auto old = BackupFile::open(path, [](std::uint64_t, std::uint64_t) {});
  if (old && std::ranges::count(old->list().files, Role::kStore, &SavedFile::role) == 0) return {};
  return fail(ErrorCode::kAlreadyExists,
              fmt::format("{} has no store, and {} {} one, so that backup is not replaced; mount "
                          "the store's disk, or specify a new file",
                          directory, path.string(), old ? "has" : "may have"));
}

std::string saved_text(const Context& c, const std::string& path, const BackupList& list,
                       std::uint64_t bytes, const std::vector<std::string>& warnings) {
  const auto count = [&](Role role) {
    return static_cast<std::uint64_t>(std::ranges::count(list.files, role, &SavedFile::role));
  };
  const bool has_jobs = std::ranges::any_of(list.files, [](const SavedFile& file) {
    return file.role == Role::kJobs && file.path == "jobs.db";
  });
  const char* jobs =
      has_jobs
          ? "It also contains the stored jobs and their key.\n"
          : "It also contains jobs.key, but not the jobs; back up their database separately.\n";
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("file", path).member("router", list.router).member("bytes", bytes);
    json.member("store", count(Role::kStore) != 0).member("cluster_keys", count(Role::kKeys) != 0);
    json.member("named_files", count(Role::kNamed)).member("drop_ins", count(Role::kDropIn));
    if (count(Role::kJobs) != 0) json.member("jobs_key", true).member("jobs", has_jobs);
    return json.list("warnings", warnings).end_object().take();
  }
  return fmt::format(
      "{}: router {}, {}\n"
      "It contains the configuration with its history, {} that it refers to, {}{}{}.\n"
      "{}Keep it as secret as the router's keys, and on another machine.\n",
      printable(path), printable(list.router), bytes_text(bytes),
      counted(count(Role::kNamed), "file"), counted(count(Role::kDropIn), "drop-in"),
      count(Role::kKeys) != 0 ? ", the cluster's keys" : "",
      count(Role::kStore) != 0 ? " and the store" : "; there is no store yet",
      count(Role::kJobs) != 0 ? jobs : "");
}

// The reply is empty if the control plane is stopped, or is of release 0.5.0.
Result<api::JobStorageReply> job_storage(Context& c, bool is_running) {
  if (!is_running) return api::JobStorageReply();
  auto used = c.client.call(api::JobStorageRequest());
  if (!used && used.error().code() == ErrorCode::kUnsupported) return api::JobStorageReply();
  return used;
}

// The daemon keeps its database until it is restarted, whatever the configuration says.
Status check_jobs_are_in_place(const api::JobStorageReply& used, const config::Jobs& configured) {
  std::error_code error;
  if (used.directory().empty() ||
      (fs::equivalent(used.directory(), configured.directory, error) &&
       used.database_file().empty() == configured.database_file.empty()))
    return {};
  return fail(
      ErrorCode::kUnavailable,
      fmt::format("sluice-jobs still uses {} with {}, so the backup would lack its jobs; undo "
                  "the change of jobs.directory or jobs.database-file, or stop sluice-jobs, "
                  "move its files and start it again",
                  printable(used.directory()),
                  used.database_file().empty() ? "SQLite" : "PostgreSQL"));
}

// The list names files in `scratch` and `jobs`. `path`: of the backup; empty for a pipe.
Result<BackupList> collect(Context& c, const fs::path& path, std::optional<Scratch>& scratch,
                           JobsFiles& jobs) {
  std::error_code error;
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  const std::string file = fs::absolute(router->file, error).lexically_normal();
  auto config = config::load(file, config::Files::kSkip);
  if (!config) return fail(config.error(), "no backup was written");
  const auto directory = router->is_running ? open_store(c) : config->store.directory;
  if (!directory) return std::unexpected(directory.error());
  if (router->is_running || fs::exists(fs::path(*directory) / store::kManifestName, error) ||
      error) {
    auto copied = copy_store(c, *directory, router->is_running);
    if (!copied) return fail(copied.error(), "no backup was written");
    scratch.emplace(std::move(*copied));
  } else {
    auto ok = config::check_store_not_lost(config->router.state_dir, *directory);
    if (ok) ok = check_no_store_is_replaced(path, *directory);
    if (!ok) return fail(ok.error(), "no backup was written");
  }
  Collector collector;
  {
    // Keeps commits out. On a read-only disk there is no lock, and no commit either.
    const auto lock = config::History(file).lock();
    if (!lock && lock.error().code() == ErrorCode::kTimeout) return std::unexpected(lock.error());
    if (auto ok = config::History(file).check_settled(); !ok)
      return fail(ok.error(), "no backup was written");
    config = config::load(file, config::Files::kSkip);
    if (!config) return fail(config.error(), "no backup was written");
    collector.add_configuration(file, *config);
  }
  if (scratch) collector.add_folder(Role::kStore, scratch->store());
  const auto storage = job_storage(c, router->is_running);
  if (!storage) return fail(storage.error(), "no backup was written");
  if (auto ok = check_jobs_are_in_place(*storage, config->jobs); !ok)
    return fail(ok.error(), "no backup was written");
  collector.add_jobs(file, *config, jobs);
  warn_of_missing_jobs(*config, storage->served_elsewhere(), jobs);
  auto files = collector.take();
  if (!files) return std::unexpected(files.error());
  return BackupList{.router = config->router.name,
                    .release = c.environment.release,
                    .time_ns = realtime_ns(),
                    .files = std::move(*files)};
}

Outcome back_up(Context& c) {
  const std::string given = c.args.text("FILE");
  std::optional<OutputStream> stream;
  fs::path path;
  if (is_output_stream(given)) {
    auto opened = OutputStream::open(given);
    if (!opened) return std::unexpected(opened.error());
    stream.emplace(std::move(*opened));
  } else {
    std::error_code error;
    path = fs::absolute(given, error).lexically_normal();
    if (auto ok = check_place(c, path); !ok) return std::unexpected(ok.error());
  }
  std::optional<Scratch> scratch;
  JobsFiles jobs;
  const auto list = collect(c, path, scratch, jobs);
  if (!list) return std::unexpected(list.error());
  ProgressLine progress(c, "writing");
  const BytesDone tell = [&](std::uint64_t done, std::uint64_t total) {
    progress.show(done, total);
  };
  const auto bytes = stream ? write_backup(*stream, *list, tell) : write_backup(path, *list, tell);
  progress.end();
  if (!bytes)
    return fail(bytes.error(), stream ? "the backup is incomplete" : "no backup was written");
  auto warnings = start_problems(*list, nullptr);
  warnings.insert(warnings.end(), jobs.warnings.begin(), jobs.warnings.end());
  const auto text = saved_text(c, stream ? stream->name() : path.string(), *list, *bytes, warnings);
  const bool may_speak = !stream || !stream->is_same_as(STDERR_FILENO);  // as after 2>&1
  if (!stream || !stream->is_same_as(STDOUT_FILENO)) {
    c.print(text);
  } else if (may_speak) {
    c.environment.err(text);
  }
  for (const std::string& warning : warnings)
    if (!c.json && may_speak) c.environment.err(fmt::format("warning: {}\n", printable(warning)));
  return kDone;
}

std::string render_copied(const api::StoreCopied& r, const Paint&) {
  return fmt::format("{}: {}, {}, up to and including write {}\n", printable(r.directory()),
                     counted(r.files(), "file"), bytes_text(r.bytes()), with_commas(r.sequence()));
}

}  // namespace
}  // namespace saving

Outcome back_up_router(Context& c) {
  return saving::back_up(c);
}

Outcome store_backup(Context& c) {
  // The path must be absolute, because the control plane has another working directory.
  std::error_code error;
  const auto folder = std::filesystem::absolute(c.args.text("DIRECTORY"), error);
  if (error) return wrong_usage(fmt::format("{}: {}", c.args.text("DIRECTORY"), error.message()));
  return show(c, saving::copy_to(c, folder.lexically_normal()), saving::render_copied);
}

}  // namespace sluice::cli
