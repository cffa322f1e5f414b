// store restore, store verify of a directory, and store salvage. These commands work on a store
// that no control plane has open.
#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <filesystem>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/progress.hpp"
#include "controlplane/cli/store/restorer.hpp"
#include "controlplane/store/care/salvage.hpp"
#include "controlplane/store/file/fs.hpp"
#include "controlplane/store/maintenance.hpp"
#include "controlplane/store/manifest.hpp"
#include "controlplane/store/route_tables.hpp"

namespace sluice::cli {
namespace {

namespace store = controlplane::store;

// --- restore ------------------------------------------------------------------------------------

// Removes a trailing slash, so that a suffix can be appended to the name of the directory.
std::string folder_name(const std::string& given) {
  auto path = std::filesystem::path(given).lexically_normal();
  if (!path.has_filename() && path.has_relative_path()) path = path.parent_path();
  return path.string();
}

// Whether `folder` is `other` or lies inside it, with symbolic links resolved.
bool lies_in(const std::string& folder, const std::string& other) {
  std::error_code error;  // on an error the path is empty, and the result is false
  const auto whole = [&](const std::string& path) {
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
  };
  const auto inside = whole(folder).lexically_relative(whole(other));
  return !inside.empty() && *inside.begin() != "..";
}

Result<std::string> folder_of_store(const Context& c) {
  if (c.args.has("directory")) return folder_name(c.args.text("directory"));
  const std::string path =
      c.args.has("config") ? c.args.text("config") : c.environment.default_config;
  const auto config = config::load(path, config::Files::kSkip);
  if (config) return folder_name(config->store.directory);
  return fail(ErrorCode::kNotFound,
              fmt::format("{}\nthe path of the store is read from that file; to use another path, "
                          "specify it with --directory",
                          config.error().message()),
              ErrorSource::kConfig);
}

// Renames the old store; returns its new name.
Result<std::string> set_aside(store::Fs& fs, const std::string& directory) {
  for (unsigned number = 1;; ++number) {
    const std::string aside = fmt::format("{}.old-{}", directory, number);
    const auto taken = fs.exists(aside);
    if (!taken) return std::unexpected(taken.error());
    if (*taken) continue;
    if (auto moved = fs.rename(directory, aside); !moved) return std::unexpected(moved.error());
    if (auto safe = fs.sync_dir(store::parent_dir(directory)); !safe) {
      return std::unexpected(safe.error());
    }
    return aside;
  }
}

Result<bool> has_content(store::Fs& fs, const std::string& directory) {
  const auto there = fs.exists(directory);
  if (!there) return std::unexpected(there.error());
  if (!*there) return false;
  const auto names = fs.list(directory);
  if (!names) return std::unexpected(names.error());
  return !names->empty();
}

// Checks that a store may be restored to this directory: the directory must be empty, or it must
// contain a store and --replace must be given.
Status check_destination(store::Fs& fs, const Context& c, const std::string& directory,
                         bool content) {
  if (lies_in(directory, c.args.text("BACKUP"))) {
    return wrong_usage(fmt::format(
        "{} is inside the backup; choose a directory outside the backup for the store", directory));
  }
  if (!content) return {};
  bool store = false;
  for (const auto name : {store::kManifestName, store::kLockName}) {
    const auto there = fs.exists(fmt::format("{}/{}", directory, name));
    if (!there) return std::unexpected(there.error());
    store = store || *there;
  }
  if (!store) {
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("{} is not empty, but does not contain a store; specify another "
                            "directory with --directory, or empty this one",
                            directory),
                ErrorSource::kStore);
  }
  if (c.args.has("replace")) return {};
  return fail(ErrorCode::kAlreadyExists,
              fmt::format("{} already contains a store; to replace it, stop the control plane and "
                          "add --replace, which keeps the old store under another name",
                          directory),
              ErrorSource::kStore);
}

void print_restored(Context& c, const store::BackupReport& report, const std::string& directory,
                    const std::string& aside, const Result<std::uint64_t>& revocations) {
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("directory", directory);
    json.key("old");
    if (aside.empty()) {
      json.null();
    } else {
      json.value(aside);
    }
    c.print(json.member("files", report.files)
                .member("bytes", report.bytes)
                .member("sequence", report.sequence)
                .member("revocations_kept", revocations.value_or(0))
                .member("revocations_error", revocations ? "" : revocations.error().message())
                .end_object()
                .take());
    return;
  }
  if (!aside.empty()) c.print(fmt::format("the previous store is now {}\n", printable(aside)));
  c.print(fmt::format("{}: {}, {}, up to and including write {}\n", printable(directory),
                      counted(report.files, "file"), bytes_text(report.bytes),
                      with_commas(report.sequence)));
  if (!revocations) {
    c.print(fmt::format("{}: revocations made after the backup may be lost: {}\n",
                        c.paint.warn("warning"), printable(revocations.error().message())));
  } else if (*revocations != 0) {
    c.print(
        fmt::format("kept {} of the previous store\n", counted(*revocations, "later revocation")));
  }
}

// --- salvage ------------------------------------------------------------------------------------

std::string damage_text(const std::vector<store::Damage>& damaged) {
  std::string text;
  for (const auto& damage : damaged) {
    // Some messages already begin with the name of the file.
    const bool named = damage.what.starts_with(damage.file);
    text += named ? printable(damage.what) + "\n"
                  : fmt::format("{}: {}\n", printable(damage.file), printable(damage.what));
  }
  return text;
}

void add_damage(JsonWriter& json, const std::vector<store::Damage>& damaged) {
  json.key("damaged").begin_array();
  for (const auto& damage : damaged)
    json.begin_object().member("file", damage.file).member("what", damage.what).end_object();
  json.end_array();
}

void print_verified(Context& c, const store::VerifyReport& report) {
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("files", report.files).member("bytes", report.bytes);
    add_damage(json, report.damaged);
    c.print(json.end_object().take());
    return;
  }
  c.print(damage_text(report.damaged) +
          fmt::format("{}, {} checked: ", counted(report.files, "file"), bytes_text(report.bytes)) +
          (report.damaged.empty()
               ? c.paint.good("no damage found") + "\n"
               : c.paint.bad("damage in " + counted(report.damaged.size(), "place")) +
                     "; restore a backup, or see 'sluice store salvage --help'\n"));
}

void print_salvaged(Context& c, const store::SalvageReport& report, const std::string& to) {
  if (c.json) {
    JsonWriter json;
    json.begin_object()
        .member("directory", to)
        .member("files", report.files)
        .member("bytes", report.bytes)
        .member("items", report.items)
        .member("entries", report.entries)
        .member("records", report.records)
        .member("lost_entries", report.lost_entries)
        .member("lost_operations", report.lost_operations)
        .member("manifest", report.manifest);
    add_damage(json, report.damaged);
    c.print(json.end_object().take());
    return;
  }
  std::string text = damage_text(report.damaged);
  if (!report.manifest)
    text += c.paint.warn("the manifest is lost") + ": deleted items may have reappeared\n";
  text += fmt::format("{}: {}, from {} and {}\nlost: {}, {}\n", printable(to),
                      counted(report.items, "item"),
                      counted(report.entries, "segment entry", "segment entries"),
                      counted(report.records, "log record"),
                      counted(report.lost_entries, "segment entry", "segment entries"),
                      counted(report.lost_operations, "log operation"));
  text += fmt::format(
      "damaged items are missing or have an earlier value\nto use the new store, move the damaged "
      "one away and move {} to its place, or set\nstore.directory to the new one; then start the "
      "control plane\n",
      printable(to));
  c.print(text);
}

}  // namespace

Outcome store_restore(Context& c) {
  if (std::error_code error; std::filesystem::is_regular_file(c.args.text("BACKUP"), error)) {
    return fail(ErrorCode::kNotFound,
                c.args.text("BACKUP") +
                    " is a file, not a directory from `sluice store backup`; to restore a file "
                    "from `sluice backup`, run `sluice restore`");
  }
  const auto directory = folder_of_store(c);
  if (!directory) return std::unexpected(directory.error());
  const auto fs = store::make_posix_fs();
  const auto content = has_content(*fs, *directory);
  if (!content) return std::unexpected(content.error());
  if (auto good = check_destination(*fs, c, *directory, *content); !good) {
    return std::unexpected(good.error());
  }
  // The lock is held until the end, so that no process opens the old store while it is being
  // replaced.
  std::unique_ptr<store::FileLock> lock;
  if (*content) {
    auto locked = fs->lock(fmt::format("{}/{}", *directory, store::kLockName));
    if (!locked) return fail(std::move(locked.error()), "stop the control plane first");
    lock = std::move(*locked);
  }
  // Restores to a directory beside the old store first, so that a damaged backup does not destroy
  // the old store.
  const std::string target = *content ? *directory + ".restored" : *directory;
  ProgressLine progress(c, "restoring");
  const auto report = store::restore_backup(*fs, c.args.text("BACKUP"), target,
                                            [&](std::uint64_t done, std::uint64_t total) {
                                              progress.show(done, total);
                                              return true;
                                            });
  progress.end();
  if (!report) return std::unexpected(report.error());
  std::string aside;
  Result<std::uint64_t> revocations = 0;
  if (*content) {
    revocations = keep_revocations(*directory, target);
    auto moved = set_aside(*fs, *directory);
    if (!moved)
      return fail(
          std::move(moved.error()),
          fmt::format("the backup was restored to {}, but the old store could not be renamed",
                      target));
    aside = std::move(*moved);
    if (auto done = fs->rename(target, *directory); !done) return std::unexpected(done.error());
    if (auto done = fs->sync_dir(store::parent_dir(*directory)); !done) {
      return std::unexpected(done.error());
    }
  }
  print_restored(c, *report, *directory, aside, revocations);
  return kDone;
}

// Verifies the store in a directory itself; store_verify (store_commands.cpp) asks the control
// plane.
Outcome store_verify_folder(Context& c) {
  const auto fs = store::make_posix_fs();
  ProgressLine progress(c, "verifying");
  const auto report = store::verify_directory(*fs, c.args.text("directory"),
                                              [&](std::uint64_t done, std::uint64_t total) {
                                                progress.show(done, total);
                                                return true;
                                              });
  progress.end();
  if (!report) return std::unexpected(report.error());
  print_verified(c, *report);
  return report->damaged.empty() ? kDone : kFailed;
}

Outcome store_salvage(Context& c) {
  const auto directory = folder_of_store(c);
  if (!directory) return std::unexpected(directory.error());
  const auto fs = store::make_posix_fs();
  const std::string to = folder_name(c.args.text("NEW"));
  if (lies_in(to, *directory)) {
    return wrong_usage(fmt::format(
        "{} is inside the damaged store; choose a directory outside it for the new store", to));
  }
  spdlog::set_level(spdlog::level::off);  // log lines of the store would disturb our output
  ProgressLine progress(c, "salvaging");
  const auto report = store::salvage(*fs, *directory, to, controlplane::route_tables(),
                                     [&](std::uint64_t done, std::uint64_t total) {
                                       progress.show(done, total);
                                       return true;
                                     });
  progress.end();
  if (!report) {
    if (report.error().code() == ErrorCode::kUnavailable)
      return fail(report.error(), "stop the control plane first");
    return std::unexpected(report.error());
  }
  print_salvaged(c, *report, to);
  return kDone;
}

}  // namespace sluice::cli
