#include "controlplane/cli/store/backups.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>

#include "config/os/file_error.hpp"
#include "config/os/whole_file.hpp"
#include "sluice/agent/hmac.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace backups {
namespace {

using Role = SavedFile::Role;
using Take = std::function<Status(std::string_view)>;

constexpr std::size_t kBlock = 512;
constexpr std::size_t kTailBytes = 4 * kBlock;  // header and text of the hash, and tar's end
constexpr std::size_t kSizeAt = 124;            // in a header
constexpr std::size_t kMaxListBytes = 64 << 20;
constexpr std::string_view kListName = "sluice-backup";
constexpr std::string_view kHashName = "sha256";
constexpr std::uint64_t kFormat = 1;
constexpr std::uint64_t kFormatWithJobs = 2;  // Releases before 0.5.0 cannot read it.
constexpr std::array<std::string_view, 8> kRoles = {"configuration", "history", "named", "keys",
                                                    "members",       "drop-in", "store", "jobs"};

std::uint64_t in_blocks(std::uint64_t bytes) {
  return (bytes + kBlock - 1) / kBlock * kBlock;
}

std::string padding_of(std::uint64_t bytes) {
  std::string zeros(in_blocks(bytes) - bytes, '\0');
  return zeros;
}

// A header of POSIX ustar, with GNU's binary size from 8 GiB on.
std::string header_of(std::string_view name, std::uint64_t bytes, std::uint64_t time_ns) {
  std::string header(kBlock, '\0');
  const auto set = [&](std::size_t at, std::string_view text) {
    header.replace(at, text.size(), text);
  };
  set(0, name.substr(0, 99));
  set(100, "0000600");
  set(108, "0000000");
  set(116, "0000000");
  if (bytes >> 33 == 0) {
    set(kSizeAt, fmt::format("{:011o}", bytes));
  } else {
    header[kSizeAt] = '\x80';
    for (std::size_t i = 0; i < 8; ++i)
      header[kSizeAt + 11 - i] = static_cast<char>(bytes >> (8 * i));
  }
  set(136, fmt::format("{:011o}", time_ns / kNsPerSecond));
  set(148, "        0");  // the checksum counts as spaces; then the type
  set(257, "ustar");
  set(263, "00");
  unsigned sum = 0;
  for (const char c : header)
    sum += static_cast<unsigned char>(c);
  set(148, fmt::format("{:06o}{}", sum, '\0'));
  return header;
}

std::string tail_of(const Sha256Digest& digest) {
  const std::string hash = hex_of(digest) + "\n";
  std::string tail = header_of(kHashName, hash.size(), 0) + hash;
  tail.resize(kTailBytes, '\0');
  return tail;
}

Status read_part(int file, const std::string& path, std::uint64_t offset, std::uint64_t bytes,
                 const Take& take) {
  std::string piece(std::min<std::uint64_t>(bytes, 1 << 20), '\0');
  while (bytes > 0) {
    const auto got = ::pread(file, piece.data(), std::min<std::uint64_t>(piece.size(), bytes),
                             static_cast<off_t>(offset));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return config::file_error("cannot read", path);
    if (got == 0) return fail(ErrorCode::kUnavailable, path + " has changed while it was read");
    const auto size = static_cast<std::size_t>(got);
    if (auto ok = take({piece.data(), size}); !ok) return ok;
    offset += size;
    bytes -= size;
  }
  return {};
}

Result<std::string> part_of(int file, const std::string& path, std::uint64_t offset,
                            std::uint64_t bytes) {
  std::string text;
  const auto ok = read_part(file, path, offset, bytes, [&](std::string_view piece) {
    text += piece;
    return Status();
  });
  if (!ok) return std::unexpected(ok.error());
  return text;
}

Status copy_source(const SavedFile& file, const Take& take) {
  if (file.content) return take(*file.content);
  const UniqueFd from(::open(file.source.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat before{};
  struct stat after{};
  if (!from || ::fstat(from.get(), &before) != 0)
    return config::file_error("cannot open", file.source);
  if (auto ok = read_part(from.get(), file.source, 0, file.bytes, take); !ok) return ok;
  if (::fstat(from.get(), &after) == 0 && static_cast<std::uint64_t>(after.st_size) == file.bytes &&
      after.st_mtim.tv_sec == before.st_mtim.tv_sec &&
      after.st_mtim.tv_nsec == before.st_mtim.tv_nsec) {
    return {};
  }
  return fail(ErrorCode::kUnavailable, file.source + " has changed while it was read");
}

// Whether restoring this file stays where its role says.
bool has_valid_path(const SavedFile& file) {
  const std::string& path = file.path;
  if (path.empty() || path.contains('\n') || path.contains('\0')) return false;
  if (file.role == Role::kHistory || file.role == Role::kStore || file.role == Role::kJobs)
    return !path.contains('/') && path != "." && path != "..";
  if (file.role == Role::kDropIn)
    return path.starts_with("/etc/systemd/system/sluice-") && !path.contains("/../");
  return file.role == Role::kNamed || path.starts_with('/');
}

std::string text_of(const BackupList& list) {
  const bool has_jobs = std::ranges::count(list.files, Role::kJobs, &SavedFile::role) != 0;
  std::string text =
      fmt::format("format {}\nrouter {}\nrelease {}\ntime-ns {}\n",
                  has_jobs ? kFormatWithJobs : kFormat, list.router, list.release, list.time_ns);
  for (const SavedFile& file : list.files) {
    text += fmt::format("{} {:o} {} {} {} {}\n", kRoles[static_cast<std::size_t>(file.role)],
                        file.mode, file.user, file.group, file.bytes, file.path);
  }
  return text;
}

// `offset`: of the first header behind the list; `end`: of the last file.
std::optional<BackupList> parse_list(std::string_view text, std::uint64_t offset,
                                     std::uint64_t end) {
  BackupList list;
  const auto value_of = [&](std::string_view key) {
    std::string_view line = cut(text, '\n');
    return cut(line, ' ') == key ? line : std::string_view();
  };
  list.router = value_of("router");
  list.release = value_of("release");
  const auto time_ns = parse_number<decltype(list.time_ns)>(value_of("time-ns"));
  if (list.router.empty() || !time_ns) return std::nullopt;
  list.time_ns = *time_ns;
  while (!text.empty() && list.files.size() < kMaxSavedFiles) {
    std::string_view line = cut(text, '\n');
    SavedFile& file = list.files.emplace_back();
    const auto* const role = std::ranges::find(kRoles, cut(line, ' '));
    const auto mode = parse_number<decltype(file.mode)>(cut(line, ' '), 8);
    file.user = cut(line, ' ');
    file.group = cut(line, ' ');
    const auto bytes = parse_number<std::uint64_t>(cut(line, ' '));
    if (role == kRoles.end() || !mode || !bytes || *bytes > end) return std::nullopt;
    file.role = static_cast<Role>(role - kRoles.begin());
    file.mode = *mode;
    file.bytes = *bytes;
    file.path = line;
    file.offset = offset + kBlock;
    offset = file.offset + in_blocks(file.bytes);
    const bool is_in_place = (file.role == Role::kConfiguration) == (list.files.size() == 1);
    if (offset > end || file.mode > 0777 || !is_in_place || !has_valid_path(file))
      return std::nullopt;
  }
  if (!text.empty() || list.files.empty() || offset != end) return std::nullopt;
  return list;
}

std::unexpected<Error> refused(const std::string& path, std::string_view why) {
  return fail(ErrorCode::kCorrupt, fmt::format("{} {}", path, why), ErrorSource::kStore);
}

// Returns the size of the list.
Result<std::uint64_t> check_whole(int file, const std::string& path, std::uint64_t size,
                                  const BytesDone& progress) {
  const auto head = part_of(file, path, 0, std::min<std::uint64_t>(size, kBlock));
  if (!head) return std::unexpected(head.error());
  if (size == 0) return refused(path, "is empty; copy the backup again");
  if (head->starts_with("\x1f\x8b")) return refused(path, "is compressed; unpack it with gunzip");
  if (!begins_like_backup(*head))
    return refused(
        path, "is not a file that `sluice backup` has written; if it is encrypted, decrypt it");
  const std::uint64_t end = size - std::min<std::uint64_t>(size, kTailBytes);
  const auto tail = part_of(file, path, end, size - end);
  if (!tail) return std::unexpected(tail.error());
  if (end < kBlock || !tail->starts_with(kHashName))
    return refused(path, "is truncated, or its end is damaged; copy the backup again");
  Sha256State hash;
  std::uint64_t done = 0;
  const auto read = read_part(file, path, 0, end, [&](std::string_view piece) {
    hash.add(piece);
    progress(done += piece.size(), end);
    return Status();
  });
  if (!read) return std::unexpected(read.error());
  const std::uint64_t bytes =
      parse_number<std::uint64_t>(std::string_view(*head).substr(kSizeAt, 11), 8).value_or(end);
  if (*tail != tail_of(hash.finish()) ||
      bytes > std::min<std::uint64_t>(kMaxListBytes, end - kBlock)) {
    return refused(path, "is damaged: its checksum is wrong; use another copy or an older backup");
  }
  return bytes;
}

Result<std::uint64_t> write_archive(const Take& out, const BackupList& list,
                                    const BytesDone& progress) {
  const std::string text = text_of(list);
  if (list.files.size() > kMaxSavedFiles || text.size() > kMaxListBytes) {
    return fail(ErrorCode::kExhausted,
                fmt::format("a backup can have {} files at most", kMaxSavedFiles));
  }
  std::uint64_t total = kBlock + in_blocks(text.size());
  for (const SavedFile& file : list.files) {
    if (!has_valid_path(file))
      return fail(ErrorCode::kUnsupported, "cannot save a file with the name " + file.path);
    total += kBlock + in_blocks(file.bytes);
  }
  Sha256State hash;
  std::uint64_t done = 0;
  const Take write = [&](std::string_view bytes) {
    hash.add(bytes);
    progress(done += bytes.size(), total);
    return out(bytes);
  };
  Status ok =
      write(header_of(kListName, text.size(), list.time_ns) + text + padding_of(text.size()));
  std::set<std::string> names;
  for (const SavedFile& file : list.files) {
    auto name = fmt::format("{}/{:.70}", kRoles[static_cast<std::size_t>(file.role)],
                            std::filesystem::path(file.path).filename().string());
    if (names.contains(name)) name += fmt::format(".{}", names.size());
    names.insert(name);
    if (ok) ok = write(header_of(name, file.bytes, list.time_ns));
    if (ok) ok = copy_source(file, write);
    if (ok) ok = write(padding_of(file.bytes));
  }
  if (ok) ok = out(tail_of(hash.finish()));
  if (!ok) return std::unexpected(ok.error());
  return total + kTailBytes;
}

}  // namespace
}  // namespace backups

bool begins_like_backup(std::string_view bytes) {
  return bytes.starts_with(std::string(backups::kListName) + '\0');
}

Result<std::uint64_t> write_backup(const std::string& path, const BackupList& list,
                                   const BytesDone& progress) {
  auto out = config::WholeFile::create(path);
  if (!out) return std::unexpected(out.error());
  out->hide();
  auto bytes = backups::write_archive([&](std::string_view piece) { return out->write(piece); },
                                      list, progress);
  if (auto ok = bytes ? out->commit() : Status(); !ok) return std::unexpected(ok.error());
  return bytes;
}

Result<std::uint64_t> write_backup(const OutputStream& out, const BackupList& list,
                                   const BytesDone& progress) {
  auto bytes = backups::write_archive([&](std::string_view piece) { return out.write(piece); },
                                      list, progress);
  if (auto ok = bytes ? out.finish() : Status(); !ok) return std::unexpected(ok.error());
  return bytes;
}

Result<BackupFile> BackupFile::open(const std::string& given, const BytesDone& progress) {
  using namespace backups;
  const std::string path = input_name(given);
  auto opened = open_seekable(given, begins_like_backup);
  if (!opened) return std::unexpected(opened.error());
  UniqueFd file = std::move(*opened);
  struct stat about{};
  if (::fstat(file.get(), &about) != 0) return config::file_error("cannot open", path);
  if (S_ISDIR(about.st_mode)) {
    return refused(path,
                   "is a directory, not a file from `sluice backup`; to restore a directory from "
                   "`sluice store backup`, run `sluice store restore`");
  }
  const auto size = static_cast<std::uint64_t>(about.st_size);
  const auto bytes = check_whole(file.get(), path, size, progress);
  if (!bytes) return std::unexpected(bytes.error());
  const auto text = part_of(file.get(), path, kBlock, *bytes);
  if (!text) return std::unexpected(text.error());
  std::string_view rest = *text;
  const std::string_view format = cut(rest, '\n');
  if (format != fmt::format("format {}", kFormat) &&
      format != fmt::format("format {}", kFormatWithJobs))
    return refused(path, "was written by a later release of Sluice; install that release");
  auto list = parse_list(rest, kBlock + in_blocks(*bytes), size - kTailBytes);
  if (!list) return refused(path, "is damaged: its list of files is invalid");
  return BackupFile(path, std::move(file), std::move(*list));
}

Status BackupFile::read(const SavedFile& file,
                        const std::function<Status(std::string_view)>& take) const {
  return backups::read_part(file_.get(), path_, file.offset, file.bytes, take);
}

}  // namespace sluice::cli
