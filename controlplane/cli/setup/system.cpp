#include "controlplane/cli/setup/system.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "config/os/whole_file.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli::setup {

Status System::must_run(const Words& words, std::chrono::seconds limit) {
  const auto output = run(words, limit);
  if (!output) return std::unexpected(output.error());
  if (output->status == 0) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("'{}' {}: {}", fmt::join(words, " "),
                          output->status ? "failed" : "timed out", last_lines(output->text, 5)));
}

Status System::write_file(const std::string& path, const std::string& text, mode_t mode) const {
  const std::string real = machine().path(path);
  std::error_code ignored;  // creating the file reports it
  std::filesystem::create_directories(std::filesystem::path(real).parent_path(), ignored);
  auto file = config::WholeFile::create(real);  // at first, only its owner can read it
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->write(text); !ok) return ok;
  if (auto ok = file->commit(); !ok) return ok;
  if (::chmod(real.c_str(), mode) == 0) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot set the mode of {}: {}", path, std::strerror(errno)));
}

Status System::rewrite_file(const std::string& path, const std::string& text) const {
  const std::string real = machine().path(path);
  auto file = config::WholeFile::create(real);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->take_attributes_of(real); !ok) return ok;
  if (auto ok = file->write(text); !ok) return ok;
  return file->commit();
}

Status System::hide_file(const std::string& path) const {
  const std::string real = machine().path(path);
  struct stat about{};
  bool ok = ::stat(real.c_str(), &about) == 0;
  if (const group* own = ok && about.st_gid == 0 ? ::getgrnam("sluice") : nullptr)
    (void)!::chown(real.c_str(), about.st_uid, own->gr_gid);  // the group can do without
  ok = ok && ::chmod(real.c_str(), about.st_mode & 0750) == 0;
  if (ok) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot set the mode of {}: {}", path, std::strerror(errno)));
}

bool System::all_can_read(const std::string& path) const {
  struct stat about{};
  return ::stat(machine().path(path).c_str(), &about) == 0 && (about.st_mode & S_IROTH) != 0;
}

Status System::remove_file(const std::string& path) const {
  if (::unlink(machine().path(path).c_str()) == 0 || errno == ENOENT) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot remove {}: {}", path, std::strerror(errno)));
}

std::string System::line(const std::string& path) const {
  const auto text = machine().read(path);
  return text.substr(0, text.find('\n'));
}

Words split(std::string_view text, char mark) {
  Words parts;
  for (auto at = text.find(mark); at != std::string_view::npos; at = text.find(mark)) {
    parts.emplace_back(text.substr(0, at));
    text.remove_prefix(at + 1);
  }
  parts.emplace_back(text);
  return parts;
}

std::string last_lines(std::string_view text, std::size_t count) {
  const Words lines = split(trimmed(text), '\n');
  const auto kept = static_cast<std::ptrdiff_t>(std::min(count, lines.size()));
  return fmt::format("{}", fmt::join(lines.end() - kept, lines.end(), "\n"));
}

std::uint32_t number_in(std::string_view text) {
  return leading_number<std::uint32_t>(trimmed(text));
}

}  // namespace sluice::cli::setup
