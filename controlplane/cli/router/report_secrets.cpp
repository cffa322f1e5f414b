#include "controlplane/cli/router/report_secrets.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>

#include "config/config.hpp"
#include "config/schema/value.hpp"

namespace sluice::cli::reporting {
namespace {

using Letters = bool (*)(unsigned char);

bool is_hex_digit(unsigned char c) {
  return std::isxdigit(c) != 0;
}
bool is_base64_digit(unsigned char c) {
  return std::isalnum(c) != 0 || c == '+' || c == '/';
}
bool is_of_word(unsigned char c) {
  return std::isgraph(c) != 0 && c != '"' && c != '\'';
}

std::size_t run_of(std::string_view text, Letters letters) {
  return static_cast<std::size_t>(std::ranges::find_if_not(text, letters) - text.begin());
}

// The length of the secret with which the text begins; 0 if there is none.
std::size_t secret_at(std::string_view text, bool begins_word) {
  constexpr std::size_t kShortestHex = 32;
  constexpr std::size_t kShortestBase64 = 22;  // 16 bytes
  if (text.starts_with("sluice1.") || text.starts_with("sluice-pass1."))
    return run_of(text, is_of_word);
  if (const auto digits = begins_word ? run_of(text, is_base64_digit) : 0;
      digits >= kShortestBase64) {
    // Unlike a path, random text has capitals.
    const auto is_capital = [](char c) { return c >= 'A' && c <= 'Z'; };
    if (std::ranges::any_of(text.substr(0, digits), is_capital)) return digits;
  }
  const auto digits = run_of(text, is_hex_digit);
  return digits >= kShortestHex ? digits : 0;
}

}  // namespace

std::string without_secrets(std::string_view text) {
  std::string clean;
  while (!text.empty()) {
    const auto secret = secret_at(text, clean.empty() || !is_base64_digit(clean.back()));
    clean += secret == 0 ? text.substr(0, 1) : config::kHidden;
    text.remove_prefix(std::max<std::size_t>(secret, 1));
  }
  return clean;
}

std::string configuration_to_send(const std::string& file) {
  if (::access(file.c_str(), R_OK) != 0) return "it does not exist, or cannot be read\n";
  auto checked = config::check(file, config::Files::kSkip);
  if (!checked.ok()) {
    std::string text =
        "it is not valid; `sluice config check` explains the errors at these positions:\n";
    for (const auto& wrong : checked.diagnostics)
      text += fmt::format("line {}, column {}: {}\n", wrong.line, wrong.column, wrong.key);
    return text;
  }
  for (auto& rule : checked.config.rules) {
    for (auto* text : {&rule.match, &rule.literal}) {
      if (!text->empty()) *text = config::kHidden;
    }
  }
  return config::show_yaml(checked.config);
}

}  // namespace sluice::cli::reporting
