#include "controlplane/cli/store/export_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <charconv>

#include "controlplane/cli/store/streams.hpp"
#include "sluice/base/json_fields.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace {

constexpr std::string_view kNoExport = "is not a file that `sluice store export` has written";

Result<ExportLine> parse_export_line(std::uint64_t number, std::string_view text) {
  ExportLine line{.number = number, .fields = {}, .capabilities = {}};
  const auto take = [&line](std::string_view field, std::string value) {
    if (field == "capabilities") {
      line.capabilities.push_back(std::move(value));
    } else {
      line.fields.emplace(field, std::move(value));
    }
  };
  if (auto ok = JsonFields(text, take).read(); !ok) return std::unexpected(ok.error());
  if (find_bad_utf8(text) != text.size()) return fail(ErrorCode::kCorrupt, "not UTF-8");
  return line;
}

}  // namespace

std::string ExportLine::text(std::string_view field) const {
  const auto at = fields.find(field);
  return at == fields.end() ? std::string() : at->second;
}

std::vector<std::uint8_t> ExportLine::bytes(std::string_view field) const {
  const std::string digits = text(field);
  if (digits.size() % 2 != 0) return {};
  std::vector<std::uint8_t> all(digits.size() / 2);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const char* const pair = &digits[2 * i];
    if (std::from_chars(pair, pair + 2, all[i], 16).ptr != pair + 2) return {};
  }
  return all;
}

Result<ExportFile> ExportFile::open(const std::string& path, std::uint64_t tenant) {
  auto file = open_seekable(path, [](std::string_view start) { return start.contains('{'); });
  if (!file) return std::unexpected(file.error());
  ExportFile opened(input_name(path), std::move(*file), tenant);
  if (auto ok = opened.read([](const ExportLine&) { return Status(); }); !ok)
    return std::unexpected(ok.error());
  return opened;
}

std::unexpected<Error> ExportFile::refused(std::string_view why) const {
  return fail(ErrorCode::kCorrupt, fmt::format("{} {}", name_, why), ErrorSource::kStore);
}

Status ExportFile::read_lines(const Take& take) const {
  constexpr std::size_t kLongestLine = 1 << 20;
  ::lseek(file_.get(), 0, SEEK_SET);
  auto input = InputFile::of(UniqueFd(::fcntl(file_.get(), F_DUPFD_CLOEXEC, 0)), name_, UINT64_MAX);
  if (!input) return std::unexpected(input.error());
  TextFile file(std::move(*input));
  std::uint64_t number = 0;
  for (bool more = true; more || !file.ahead().empty();) {
    std::string_view rest = file.ahead();
    if (more && !rest.contains('\n')) {
      if (rest.size() > kLongestLine) return refused(kNoExport);
      const auto read = file.read_more();
      if (!read) return std::unexpected(read.error());
      more = *read;
      continue;
    }
    const std::string_view text = trimmed(cut(rest, '\n'));
    file.skip(file.ahead().size() - rest.size());
    ++number;
    if (text.empty()) continue;
    const auto line = parse_export_line(number, text);
    if (!line && number == 1) return refused(kNoExport);
    if (!line)
      return refused(fmt::format("is truncated or damaged in line {}; export it again", number));
    if (auto ok = take(*line); !ok) return ok;
  }
  return {};
}

Status ExportFile::read(const Take& take) const {
  bool has_begun = false;
  bool has_ended = false;
  std::uint64_t items = 0;
  auto read = read_lines([&](const ExportLine& line) -> Status {
    if (!std::exchange(has_begun, true)) {
      if (line.text("format") != "sluice-tenant-export") return refused(kNoExport);
      if (line.text("version") != "1")
        return refused("was written by a later release of Sluice; install that release");
      if (line.text("tenant") == std::to_string(tenant_)) return {};
      return refused(fmt::format(
          "was exported from tenant {0}, not {1}; if that is intended, add --from-tenant {0}",
          without_controls(line.text("tenant")), tenant_));
    }
    if (has_ended)
      return refused(fmt::format("has data after its end marker, in line {}", line.number));
    has_ended = line.text("end") == "true";
    if (!has_ended) {
      ++items;
      return take(line);
    }
    if (line.text("items") == std::to_string(items)) return {};
    return refused(fmt::format("has {} items, but its last line gives a different count", items));
  });
  if (!read || has_ended) return read;
  return refused(has_begun ? "is truncated; export it again" : "is empty; export it again");
}

}  // namespace sluice::cli
