#include "config/change/named_files.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <filesystem>
#include <set>
#include <utility>

#include "config/config.hpp"
#include "config/load/rule_lines.hpp"
#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::config {
namespace {

struct FileStamp {
  std::string text;  // empty: there is no such file
  std::uint64_t changed_ns = 0;
};

FileStamp stamp_of_file(const std::string& path) {
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return {};
  const auto in_ns = [](const timespec& time) {
    return static_cast<std::uint64_t>(time.tv_sec) * kNsPerSecond +
           static_cast<std::uint64_t>(time.tv_nsec);
  };
  return {fmt::format("{} {} {}", about.st_ino, about.st_size, in_ns(about.st_mtim)),
          in_ns(about.st_ctim)};
}

std::string spare_of(const std::string& path) {
  return behind_links(path) + ".before-trial";
}

// A new file that can take the place of the one at `path`, and is committed as `name`.
Result<WholeFile> successor_of(const std::string& path, const std::string& name) {
  auto file = WholeFile::create(name);
  if (!file || ::access(path.c_str(), F_OK) != 0) return file;
  if (auto ok = file->take_attributes_of(path); !ok) return std::unexpected(ok.error());
  return file;
}

Error without_copy(const std::string& path) {
  return {ErrorCode::kUnavailable,
          fmt::format("there is no copy of the earlier {}: the files that the configuration names "
                      "exceed {} MiB, or it changed while it was read",
                      path, kMaxCopiedBytes >> 20),
          ErrorSource::kConfig};
}

Status write_copy(const FileCopy& copy, const std::string& name) {
  if (!copy.bytes) return std::unexpected(without_copy(copy.path));
  auto file = successor_of(copy.path, name);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->write(*copy.bytes); !ok) return ok;
  return file->commit();
}

// A field is its length, a colon, and its bytes.
std::optional<std::string> take_packed_field(std::string_view& rest) {
  std::size_t size = 0;
  const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), size);
  rest.remove_prefix(static_cast<std::size_t>(end - rest.data()));
  if (error != std::errc() || !rest.starts_with(':') || size >= rest.size()) return std::nullopt;
  std::string field(rest.substr(1, size));
  rest.remove_prefix(size + 1);
  return field;
}

}  // namespace

// Small files come first, so that they get their copies.
std::vector<std::string> named_files(const Config& config) {
  std::vector<std::string> names;
  std::set<std::string_view> seen;
  const auto add = [&](const std::string& name) {
    if (!name.empty() && seen.insert(name).second) names.push_back(name);
  };
  for (const Tenant& tenant : config.tenants) {
    add(tenant.token_key_file);
    add(tenant.previous_token_key_file);
  }
  add(config.rules_file);
  add(config.agents_file);
  for (const Peer& peer : config.peers)
    add(peer.agents_file);
  return names;
}

std::string beside_configuration(const std::string& file, const std::string& name) {
  std::error_code ignored;
  return std::filesystem::absolute(file, ignored).parent_path() / name;
}

bool FileCopy::is_current() const {
  if (bytes) return read_bytes(path, bytes->size()) == *bytes;
  return !stamp.empty() && stamp_of_file(path).text == stamp;
}

std::string LoadedFiles::changed(const std::string& file) const {
  if (read_file(file, kMaxFileBytes) != text) return file;
  const auto other = std::ranges::find_if_not(named, &FileCopy::is_current);
  return other == named.end() ? std::string() : other->path;
}

Status LoadedFiles::check_restorable() const {
  for (const FileCopy& copy : named) {
    if (copy.is_current()) continue;
    const auto file =
        copy.bytes ? successor_of(copy.path, copy.path) : std::unexpected(without_copy(copy.path));
    if (file) continue;
    return fail(ErrorCode::kUnavailable,
                fmt::format("{} has changed, and --confirm could not restore it: {}. Try the new "
                            "content under another file name, or omit --confirm",
                            copy.path, file.error().message()),
                ErrorSource::kConfig);
  }
  return {};
}

LoadedFiles copy_loaded(const Config& config, const std::string& file, std::string text,
                        std::uint64_t began_ns) {
  LoadedFiles loaded{
      .text = std::move(text), .named = {}, .rules = link::write_rules(rule_lines(config))};
  std::size_t room = kMaxCopiedBytes;
  for (const std::string& name : named_files(config)) {
    FileCopy& copy = loaded.named.emplace_back();
    copy.path = beside_configuration(file, name);
    auto bytes = read_bytes(copy.path, room);
    auto [stamp, changed_ns] = stamp_of_file(copy.path);
    if (changed_ns >= began_ns && changed_ns <= realtime_ns()) continue;
    copy.stamp = std::move(stamp);
    if (!bytes) continue;
    room -= bytes->size();
    copy.bytes = std::move(*bytes);
  }
  return loaded;
}

std::string pack_copies(const std::vector<FileCopy>& copies) {
  std::string packed;
  const auto add = [&](std::string_view field) {
    packed.append(std::to_string(field.size())).append(":").append(field);
  };
  for (const FileCopy& copy : copies) {
    add(copy.path);
    add(copy.bytes ? "bytes" : "stamp");
    add(copy.bytes ? *copy.bytes : copy.stamp);
  }
  return packed;
}

Result<std::vector<FileCopy>> unpack_copies(std::string_view packed) {
  std::vector<FileCopy> copies;
  while (!packed.empty()) {
    auto path = take_packed_field(packed);
    const auto kind = take_packed_field(packed);
    auto content = take_packed_field(packed);
    if (!path || !kind || !content)
      return fail(ErrorCode::kCorrupt,
                  "the saved copies of the files that the configuration refers to are damaged",
                  ErrorSource::kConfig);
    FileCopy& copy = copies.emplace_back();
    copy.path = std::move(*path);
    if (*kind == "bytes") {
      copy.bytes = std::move(content);
    } else {
      copy.stamp = std::move(*content);
    }
  }
  return copies;
}

// Writing comes first, because the file's owner or mode may have changed since the spare was made.
Status put_back(const FileCopy& copy) {
  Status written = write_copy(copy, copy.path);
  if (written || !copy.bytes) return written;
  const std::string real = behind_links(copy.path);
  const std::string spare = spare_of(copy.path);
  if (read_bytes(spare, copy.bytes->size()) != *copy.bytes) return written;
  if (::rename(spare.c_str(), real.c_str()) != 0) return written;
  [[maybe_unused]] const Status synced = sync_folder(real);  // the content is in place anyway
  return {};
}

Status make_spare(const FileCopy& copy) {
  drop_spare(copy.path);  // a symbolic link of that name would be followed
  return write_copy(copy, spare_of(copy.path));
}

void drop_spare(const std::string& path) {
  ::unlink(spare_of(path).c_str());
}

std::string behind_links(const std::string& path) {
  std::error_code error;
  const auto real = std::filesystem::canonical(path, error);
  return error ? path : real.string();
}

}  // namespace sluice::config
