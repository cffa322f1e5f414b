// Generates the manual's list of drop reasons from their table and their remedies.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <cctype>
#include <string>
#include <string_view>

#include "controlplane/api/services/convert.hpp"
#include "sluice/link/drop_reason.hpp"
#include "tests/support/generated_text.hpp"

namespace sluice::controlplane::drop_reasons_page_test {
namespace {

constexpr std::string_view kUnknown = "The destination is unknown";
constexpr std::string_view kDown = "The destination is down";
constexpr std::string_view kOverloaded = "The router is overloaded";
constexpr std::string_view kRejected = "The router rejected the message";
constexpr std::string_view kSilent = "Drops without a notice";

std::string_view heading_of(NoticeReason notice) {
  switch (notice) {
    case NoticeReason::kUnknownDestination:
      return kUnknown;
    case NoticeReason::kUnreachable:
      return kDown;
    case NoticeReason::kCongested:
      return kOverloaded;
    case NoticeReason::kNone:
      return kSilent;
    default:
      return kRejected;
  }
}

std::string capitalised(std::string_view text) {
  std::string out(text);
  out.at(0) = static_cast<char>(std::toupper(static_cast<unsigned char>(out.at(0))));
  return out;
}

TEST(DropReasons, AreListedInTheManual) {
  std::string text;
  for (const auto heading : std::array{kUnknown, kDown, kOverloaded, kRejected, kSilent}) {
    text += fmt::format("\n## {}\n\n", heading);
    text += "| Drop reason | Notice | Meaning | Remedy |\n|---|---|---|---|\n";
    for (unsigned i = 0; i < kDropReasons; ++i) {
      const auto reason = static_cast<DropReason>(i);
      const DropReasonInfo& row = sluice::info(reason);
      if (heading_of(row.notice) != heading) continue;
      text += fmt::format("| `{}` | {} | {} | {} |\n", row.label, sluice::to_string(row.notice),
                          capitalised(row.text), capitalised(remedy_for(reason)));
    }
  }
  test::expect_generated("config/manual/generated/drop-reasons.md", "controlplane-server", text);
}

}  // namespace
}  // namespace sluice::controlplane::drop_reasons_page_test
