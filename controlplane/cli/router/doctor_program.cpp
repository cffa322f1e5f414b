#include "controlplane/cli/router/doctor_program.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "config/check_record.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli {
namespace {

Finding finding_of(const CheckRecord& record, std::string_view file) {
  constexpr std::array kSeverities{Severity::kGood, Severity::kNote, Severity::kHarms,
                                   Severity::kStops};
  const bool is_invalid = record.level == CheckRecord::Level::kFail &&
                          record.check == "configuration" && record.remedy.empty();
  return {kSeverities[static_cast<std::size_t>(record.level)], std::string(record.check),
          std::string(record.message),
          is_invalid ? fmt::format("correct it, then: sluice config check {}", file)
                     : std::string(record.remedy)};
}

std::string ended_badly(const CheckOutput& output) {
  return output.status ? fmt::format("failed with status {}", *output.status)
                       : "did not finish in time";
}

}  // namespace

Findings findings_in(const CheckOutput& output, std::string_view program, std::string_view file) {
  Findings found;
  for (std::string_view rest = output.text; !rest.empty();) {
    const std::string_view line = cut(rest, '\n');
    if (const auto record = CheckRecord::parse(line)) {
      found.push_back(finding_of(*record, file));
    } else if (output.status != 0 && !line.empty()) {
      found.push_back({Severity::kStops, std::string(program), std::string(line), {}});
    }
  }
  const auto explains_status = [&](const Finding& f) {
    const bool lacks_device = f.severity == Severity::kHarms && f.check.starts_with("port ");
    return f.severity == Severity::kStops || (lacks_device && output.status == 1);
  };
  if (output.status != 0 && std::ranges::none_of(found, explains_status)) {
    found.push_back({output.status ? Severity::kStops : Severity::kNote, std::string(program),
                     "its --check " + ended_badly(output),
                     fmt::format("{} --check --config {}", program, file)});
  }
  return found;
}

bool dataplane_runs(const Findings& of_dataplane) noexcept {
  return std::ranges::any_of(of_dataplane, [](const Finding& f) {
    return f.check == "single" && f.severity == Severity::kStops;
  });
}

void forgive_running(Findings& of_dataplane, bool has_huge_pages) {
  std::erase_if(of_dataplane, [&](const Finding& f) {
    if (f.check == "single") return true;
    if (f.check != "memory") return false;
    return f.severity == Severity::kStops || (f.severity == Severity::kHarms && has_huge_pages);
  });
}

}  // namespace sluice::cli
