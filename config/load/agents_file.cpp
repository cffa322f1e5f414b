#include "config/load/agents_file.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "config/formats/table.hpp"
#include "config/schema/value.hpp"
#include "sluice/base/names.hpp"
#include "sluice/cpu/memory.hpp"

namespace sluice::config {
namespace {

constexpr std::size_t kPieceBytes = std::size_t{1} << 20;

// Parses an endpoint of the common form a.b.c.d:port faster than parse_endpoint(), which handles
// all other forms.
std::optional<Endpoint> plain_endpoint(std::string_view text) noexcept {
  std::uint32_t parts[5] = {};
  const char* at = text.data();
  const char* const end = at + text.size();
  for (int i = 0; i < 5; ++i) {
    const bool leading_zero = end - at > 1 && at[0] == '0' && at[1] >= '0' && at[1] <= '9';
    const auto [next, error] = std::from_chars(at, end, parts[i]);
    if (error != std::errc() || leading_zero || parts[i] > (i < 4 ? 255U : 65535U)) {
      return std::nullopt;
    }
    const char separator = i < 3 ? '.' : ':';
    if (i < 4 && (next == end || *next != separator)) return std::nullopt;
    at = i < 4 ? next + 1 : next;
  }
  if (at != end || parts[4] == 0) return std::nullopt;
  const std::uint32_t address = parts[0] << 24 | parts[1] << 16 | parts[2] << 8 | parts[3];
  return Endpoint{IpAddress::v4(Big32(address)), static_cast<std::uint16_t>(parts[4])};
}

// Gives the memory of a text back to the system when the text is no longer needed. Only whole pages
// are given back; they then read as zeros.
void give_back(std::string_view text) noexcept {
  const std::uintptr_t page = cpu::page_bytes();
  const auto first = (reinterpret_cast<std::uintptr_t>(text.data()) + page - 1) / page * page;
  const auto end = reinterpret_cast<std::uintptr_t>(text.data() + text.size()) / page * page;
  if (first >= end) return;
  // If madvise fails, the memory is only freed later, together with the text.
  [[maybe_unused]] const int done =
      ::madvise(reinterpret_cast<void*>(first), end - first, MADV_DONTNEED);
}

// Checks the rows of a table, and makes agents of them.
class AgentRows {
 public:
  using Cell = TableReader::Cell;

  AgentRows(std::string_view text, const std::string& filename, Endpoints endpoints,
            const TenantSet& tenants, Report& report)
      : file_(filename, text),
        with_endpoint_(endpoints == Endpoints::kColumn),
        table_(file_, agent_columns(with_endpoint_)),
        tenants_(tenants),
        report_(report) {}

  TableReader& table() noexcept { return table_; }
  const StaticAgent& agent() const noexcept { return agent_; }
  std::uint32_t line() const noexcept { return static_cast<std::uint32_t>(table_.line()); }

  // Goes to the next row that defines an agent.
  bool next() {
    for (;;) {
      const auto more = table_.next();
      if (!more) report_.add({}, std::string(), more.error().message());
      if (!more || !*more) return false;
      if (mistakes_ >= kMaxWrongRows) {
        return wrong({{}, 1},
                     fmt::format("reading stopped at this line after {} errors", kMaxWrongRows));
      }
      if (parse()) return true;
    }
  }

  // Returns the agent as a line in the plain form.
  std::string plain_line() const {
    return fmt::format("{} {} {} {}", table_.cell(0).text, agent_.tenant,
                       with_endpoint_ ? table_.cell(2).text : "",
                       fmt::join(agent_.capabilities, ","));
  }

 private:
  bool parse() {
    if (!table_.problem().empty()) return wrong({{}, 1}, std::string(table_.problem()));
    agent_.name.clear();
    agent_.endpoint = {};
    agent_.capabilities.clear();
    if (!name(table_.cell(0)) || !tenant(table_.cell(1))) return false;
    if (with_endpoint_ && !endpoint(table_.cell(2))) return false;
    if (!capabilities(table_.cell(with_endpoint_ ? 3 : 2))) return false;
    const Cell rest = table_.surplus();
    return rest.text.empty() || wrong(rest, "is an extra column; " + expected());
  }

  std::string expected() const {
    if (table_.is_plain()) return fmt::format("expected {}", agent_row_form(with_endpoint_));
    return "expected one cell for each column, and quotes around a cell with commas";
  }

  bool wrong(Cell cell, const std::string& message) {
    ++mistakes_;
    report_.add_in(file_.name(), {line(), cell.column},
                   cell.text.empty() ? message : config::cited(cell.text) + " " + message);
    return false;
  }

  bool name(Cell cell) {
    if (cell.text.empty()) return wrong(cell, "the name is missing; " + expected());
    if (const auto id = parse_id(cell.text)) {
      agent_.id = *id;
      return !id->is_nil() || wrong(cell, "cannot be an agent's id");
    }
    if (!kAgentName.ok(cell.text)) {
      return wrong(cell, fmt::format("is neither a UUID nor {}", kAgentName.allowed));
    }
    agent_.name = cell.text;
    agent_.id = id_maker_(cell.text);
    return true;
  }

  bool tenant(Cell cell) {
    const std::string_view text = cell.text;
    if (text.empty()) return wrong(cell, "the tenant is missing; " + expected());
    const auto number = tenant_in(text);
    if (!number) return wrong(cell, std::string(kNoTenant));
    if (!tenants_.test(*number))
      return wrong(cell, "is not a configured tenant; define it in tenants");
    agent_.tenant = *number;
    return true;
  }

  bool endpoint(Cell cell) {
    const std::string_view text = cell.text;
    if (text.empty()) return wrong(cell, "the endpoint is missing; " + expected());
    auto endpoint = plain_endpoint(text);
    // parse_endpoint() would read the text only up to a NUL character.
    if (!endpoint && text.find('\0') == text.npos) endpoint = parse_endpoint(text);
    constexpr std::string_view kForm =
        "must be a unicast address with a port: 10.0.0.1:7600 or [fd00::1]:7600";
    if (!endpoint) return wrong(cell, fmt::format("is not an endpoint; {}", kForm));
    if (const auto why = why_no_host(endpoint->address); !why.empty()) {
      return wrong(cell, fmt::format("is {}, not an endpoint; {}", why, kForm));
    }
    agent_.endpoint = *endpoint;
    return true;
  }

  bool capabilities(Cell cell) {
    split_capabilities(cell.text, names_);
    if (names_.size() > kMaxCapabilitiesOfAgent) {
      return wrong(cell, fmt::format("has more than {} capabilities", kMaxCapabilitiesOfAgent));
    }
    for (const std::string_view one : names_) {
      if (!kCapabilityName.ok(one)) {
        return wrong({one, cell.column + static_cast<std::uint32_t>(one.data() - cell.text.data())},
                     fmt::format("{}must be {}", one.empty() ? "empty capability; " : "",
                                 kCapabilityName.allowed));
      }
      agent_.capabilities.emplace_back(one);
    }
    return true;
  }

  TextFile file_;
  const bool with_endpoint_;
  TableReader table_;
  const TenantSet& tenants_;
  Report& report_;
  IdMaker id_maker_;
  StaticAgent agent_;  // reused for all lines, so its strings keep their memory
  std::vector<std::string_view> names_;
  std::size_t mistakes_ = 0;
};

}  // namespace

std::optional<std::string> visit_agents(
    std::string_view text, const std::string& filename, Endpoints endpoints,
    const TenantSet& tenants, Report& report,
    const std::function<bool(const StaticAgent&, std::uint32_t line)>& take) {
  AgentRows rows(text, filename, endpoints, tenants, report);
  if (auto ok = rows.table().find_agents(); !ok) report.add_in(filename, {}, ok.error().message());
  if (const std::string& warning = rows.table().warning(); !warning.empty())
    report.warn({}, filename, warning);
  std::optional<std::string> plain;
  if (!rows.table().is_plain()) plain.emplace();
  for (std::uint32_t line = 1; rows.next() && take(rows.agent(), rows.line());) {
    if (!plain) continue;
    plain->append(rows.line() - line, '\n').append(rows.plain_line());
    line = rows.line();
  }
  if (std::string ignored = rows.table().ignored_columns(); !ignored.empty())
    report.warn({}, filename, std::move(ignored));
  return plain;
}

FileAgents::FileAgents(std::string text, bool with_endpoints, std::uint64_t agents)
    : text_(std::make_shared<const std::string>(std::move(text))),
      with_endpoints_(with_endpoints),
      agents_(agents),
      digest_(id_of_name(*text_)) {}

bool FileAgents::visit(std::string_view text,
                       const std::function<bool(const StaticAgent&)>& take) const {
  Report report({});  // the text was checked when it was read
  const auto endpoints = with_endpoints_ ? Endpoints::kColumn : Endpoints::kNone;
  const TenantSet all = TenantSet().set();
  for (AgentRows rows(text, {}, endpoints, all, report); rows.next();)
    if (!take(rows.agent())) return false;
  return true;
}

void FileAgents::for_each(const std::function<bool(const StaticAgent&)>& take) const {
  if (text_) visit(*text_, take);
}

// Frees the text piece by piece while its agents are processed. Otherwise, the process would need
// memory for the whole text and for all agents at the same time.
void FileAgents::consume(const std::function<bool(const StaticAgent&)>& take) {
  const auto text = std::exchange(text_, nullptr);
  std::string_view left = text ? std::string_view(*text) : std::string_view();
  bool more = true;
  while (more && !left.empty()) {
    const auto line_end = left.find('\n', std::min(kPieceBytes, left.size()));
    const auto piece = left.substr(0, line_end == left.npos ? left.npos : line_end + 1);
    more = visit(piece, take);
    give_back(piece);
    left.remove_prefix(piece.size());
  }
}

}  // namespace sluice::config
