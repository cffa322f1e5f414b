#include "controlplane/cli/shell/wrap.hpp"

#include <sys/ioctl.h>

#include <algorithm>

#include "sluice/base/parse_number.hpp"

namespace sluice::cli {

std::size_t terminal_columns(const char* variable, int fd) {
  const auto columns = parse_number<std::size_t>(variable != nullptr ? variable : "");
  if (columns && *columns > 0) return *columns;
  winsize size{};
  // A serial console reports a width of 0.
  return ::ioctl(fd, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : kDefaultColumns;
}

std::string wrap_text(std::string_view text, std::size_t columns, std::string_view lead) {
  std::string lines;
  std::string line(lead);
  for (auto at = text.find_first_not_of(' '); at != std::string_view::npos;) {
    const auto word = text.substr(at, text.find(' ', at) - at);
    at = text.find_first_not_of(' ', at + word.size());
    if (line.size() > lead.size() && line.size() + 1 + word.size() > columns) {
      lines += line + '\n';
      line.assign(lead.size(), ' ');
    }
    if (line.size() > lead.size()) line += ' ';
    line += word;
  }
  line.erase(line.find_last_not_of(' ') + 1);
  return lines + line + '\n';
}

std::string wrap_definitions(const std::vector<Definition>& list, std::size_t columns) {
  constexpr std::size_t kPadding = 4;  // two spaces on each side of a term
  constexpr std::size_t kMinTextColumns = 44;
  constexpr std::size_t kMinIndent = 6;
  std::size_t indent = kMinIndent;
  for (const auto& item : list) {
    const std::size_t needed = item.term.size() + kPadding;
    if (needed + kMinTextColumns <= columns) indent = std::max(indent, needed);
  }
  std::string lines;
  for (const auto& item : list) {
    std::string lead(indent, ' ');
    if (item.term.size() + kPadding <= indent) {
      std::ranges::copy(item.term, lead.begin() + 2);
    } else {
      lines += wrap_text(item.term, columns, "  ");
    }
    lines += wrap_text(item.text, columns, lead);
  }
  return lines;
}

}  // namespace sluice::cli
