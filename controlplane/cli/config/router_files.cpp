#include "controlplane/cli/config/router_files.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>
#include <ranges>
#include <utility>

#include "config/change/history.hpp"
#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/key_lines.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace {

std::string_view what_is_there(const std::string& path) {
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) {
    return " is a dangling symbolic link; specify another file with --keys-file";
  }
  if (S_ISDIR(about.st_mode)) return " is a directory; specify a file in it with --keys-file";
  if (!S_ISREG(about.st_mode))
    return " is not a regular file; specify another file with --keys-file";
  return " already exists and contains the keys of a cluster. To leave that cluster, move the file "
         "away; otherwise specify another file with --keys-file";
}

// A control plane that runs as another user owns its directory and must be able to read the file.
void give_to_owner_of_directory(const std::string& path) {
  struct stat about{};
  const auto folder = std::filesystem::path(path).parent_path();
  if (::geteuid() != 0 || ::stat(folder.c_str(), &about) != 0) return;
  [[maybe_unused]] const int ignored = ::chown(path.c_str(), about.st_uid, about.st_gid);
}

// Only the owner may access the directory, as if systemd had created it.
Status create_directory_of(const std::string& path) {
  const auto folder = std::filesystem::path(path).parent_path();
  std::error_code error;
  if (std::filesystem::exists(folder, error)) return {};
  std::filesystem::create_directories(folder.parent_path(), error);
  if (::mkdir(folder.c_str(), 0700) == 0 || errno == EEXIST) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot create {}: {}", folder.string(), std::strerror(errno)));
}

// The file to which symbolic links lead; the links themselves are preserved.
std::string real_path(const std::string& path) {
  const std::unique_ptr<char, decltype(&std::free)> real(::realpath(path.c_str(), nullptr),
                                                         &std::free);
  return real == nullptr ? path : std::string(real.get());
}

}  // namespace

std::string keys_text(const std::vector<std::string>& keys) {
  std::string text = "# Keys of the cluster, the key in use first. Keep them secret.\n";
  for (const auto& key : keys)
    text += key + "\n";
  return text;
}

Result<std::string> read_join_token(const std::string& path) {
  auto file = read_text(path, config::kMaxJoinTokenBytes);
  if (!file) return file;
  std::string text;
  for (const ValueLine& line : value_lines(std::move(*file)))
    text += line.text;
  return text;
}

Status create_keys_file(const std::string& path, const std::vector<std::string>& keys) {
  auto created = config::create_private_file(path, keys_text(keys));
  if (created || created.error().code() != ErrorCode::kAlreadyExists) return created;
  return fail(ErrorCode::kAlreadyExists, fmt::format("{}{}", path, what_is_there(path)));
}

Result<RouterFiles> RouterFiles::open(const std::string& path) {
  RouterFiles files(path);
  if (auto ok = files.read(); !ok) return std::unexpected(ok.error());
  return files;
}

RouterFiles::~RouterFiles() {
  for (const Written& file : std::exchange(written_, {}) | std::views::reverse) {
    if (file.created) {
      ::unlink(file.path.c_str());
    } else {
      [[maybe_unused]] const auto undone = replace(file.path, file.after, file.before);
    }
  }
}

// An error while writing the history does not undo the change, because the change has already taken
// effect.
void RouterFiles::keep(std::string_view how) {
  const std::string file = real_path(path_);
  const auto written = std::exchange(written_, {});
  const auto first = std::ranges::find(written, file, &Written::path);
  if (first == written.end()) return;
  config::History history(file);
  if (const auto lock = history.lock()) {
    [[maybe_unused]] const auto recorded = history.record(first->before, {.time_ns = realtime_ns(),
                                                                          .by = kernel_user(),
                                                                          .how = std::string(how),
                                                                          .comment = {},
                                                                          .text = {}});
  }
}

Status RouterFiles::read() {
  auto text = config::read_file(path_, config::kMaxFileBytes);
  if (!text) return std::unexpected(text.error());
  auto config = config::parse(*text, path_);
  if (!config) return std::unexpected(config.error());
  text_ = std::move(*text);
  config_ = std::move(*config);
  return {};
}

std::vector<std::string> RouterFiles::keys() const {
  constexpr std::size_t kMaxKeysBytes = 65536;
  std::vector<std::string> keys;
  auto text = config::read_file(config_.cluster.keys_file, kMaxKeysBytes);
  if (!text) return keys;
  for (KeyLine& line : key_lines(std::move(*text)))
    keys.push_back(std::move(line.text));
  return keys;
}

Status RouterFiles::save_keys(const std::vector<std::string>& keys) {
  const std::string& path = config_.cluster.keys_file;
  const auto present = this->keys();
  if (present == keys) return {};
  if (!present.empty()) {
    const auto before = config::read_file(path, config::kMaxFileBytes);
    if (!before) return std::unexpected(before.error());
    return replace(path, *before, keys_text(keys));
  }
  if (auto ok = create_directory_of(path); !ok) return ok;
  if (auto ok = create_keys_file(path, keys); !ok) return ok;
  // The members of an earlier cluster would be looked for, and reported as lost, for ever.
  ::unlink((config_.router.state_dir + "/cluster.state").c_str());
  ::unlink((config_.router.state_dir + "/cluster.routers").c_str());
  give_to_owner_of_directory(path);
  written_.push_back({.path = path, .before = {}, .after = {}, .created = true});
  return {};
}

Status RouterFiles::set(const config::Steps& map, const std::vector<config::Value>& keys) {
  const auto by_hand = [&](const Error& error) {
    const bool is_item = map.back().index != config::Path::kNoIndex;
    std::vector<config::Value> lines = keys;
    if (!is_item) {
      lines = {{.kind = config::Value::Kind::kMap,
                .key = std::string(map.back().name),
                .children = keys}};
    }
    return fail(error.code(),
                fmt::format("cannot change {}: {}\nadd this to {}, then repeat the command:\n\n{}",
                            path_, error.message(), is_item ? text_of(map) + " there" : "it",
                            config::lines_of(lines)),
                ErrorSource::kConfig);
  };
  const auto text = config::set_keys(text_, map, keys);
  if (!text) return by_hand(text.error());
  if (const auto valid = config::parse(*text, path_); !valid) return by_hand(valid.error());
  if (auto ok = replace(real_path(path_), text_, *text); !ok) return by_hand(ok.error());
  return read();
}

Status RouterFiles::set_text(const std::string& text) {
  if (const auto valid = config::parse(text, path_); !valid) return std::unexpected(valid.error());
  if (auto ok = replace(real_path(path_), text_, text); !ok) return ok;
  return read();
}

Status RouterFiles::create_secret(const std::string& path, std::string_view content) {
  if (auto ok = config::create_private_file(path, content); !ok) return ok;
  give_to_owner_of_directory(path);
  written_.push_back({.path = path, .before = {}, .after = {}, .created = true});
  return {};
}

Status RouterFiles::replace(const std::string& path, const std::string& before,
                            const std::string& after) {
  const auto now = config::read_file(path, config::kMaxFileBytes);
  if (!now) return std::unexpected(now.error());
  if (*now != before) {
    return fail(ErrorCode::kUnavailable, "another program has just changed " + path);
  }
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->write(after); !ok) return ok;
  if (auto ok = file->take_attributes_of(path); !ok) return ok;
  if (auto ok = file->commit(); !ok) return ok;
  written_.push_back({.path = path, .before = before, .after = after});
  return {};
}

}  // namespace sluice::cli
