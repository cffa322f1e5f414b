// agent add --from: adds the agents of a file or a pipe, in the form of an agents file. A request
// carries many of them, because each request waits for the disk.
#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "config/formats/table.hpp"
#include "config/schema/report.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "controlplane/cli/shell/tenant_names.hpp"

namespace sluice::cli {
namespace {

constexpr int kMostAgents = 2000;              // of one request
constexpr std::size_t kMostBytes = 512 << 10;  // the control plane takes 1 MiB
constexpr std::size_t kShownRefusals = 20;
constexpr std::size_t kKeptRefusals = 100'000;  // for --json

class AgentImport {
 public:
  explicit AgentImport(Context& c) : c_(c), tenants_(c.client) {}

  Status run(TextFile& file) {
    config::TableReader table(file, config::agent_columns(true));
    if (auto ok = table.find_agents(); !ok) return ok;
    if (!table.warning().empty()) c_.environment.err("warning: " + table.warning() + "\n");
    auto done = add_rows(table, file);
    if (const std::string ignored = table.ignored_columns(); !ignored.empty())
      c_.environment.err("warning: " + ignored + "\n");
    return done;
  }

  Status add_rows(config::TableReader& table, const TextFile& file) {
    for (bool has_agent = false;;) {
      const auto more = table.next();
      if (!more && !has_agent) return std::unexpected(more.error());
      if (!more) stop_ = more.error().message() + "; the rest was not read";
      if (!has_agent && refused_ == 0 && !more.value_or(true))
        c_.environment.err(fmt::format("warning: {} has no agents\n", file.name()));
      if (!more.value_or(false)) return send(false);
      api::AddAgentRequest agent;
      if (auto ok = fill_in(table, agent); !ok) {
        refuse(table.line(), ok.error().message());
        if (has_agent || refused_ < config::kMaxWrongRows) continue;
        return wrong_usage(fmt::format("{} is not a table of agents; line {}: {}", file.name(),
                                       refusals_[0].line, refusals_[0].reason));
      }
      has_agent = true;
      if (request_.agents_size() >= kMostAgents || bytes_ >= kMostBytes) {
        if (auto ok = send(true); !ok) return ok;
      }
      bytes_ += agent.ByteSizeLong();
      lines_.push_back(table.line());
      *request_.add_agents() = std::move(agent);
    }
  }

  int report() {
    std::ranges::stable_sort(refusals_, {}, &Refusal::line);
    if (c_.json) {
      JsonWriter json;
      json.begin_object().member("added", added_).key("refused").begin_array();
      for (const Refusal& one : refusals_)
        json.begin_object().member("line", one.line).member("reason", one.reason).end_object();
      json.end_array();
      if (refused_ > refusals_.size()) json.member("more_refused", refused_ - refusals_.size());
      if (!stop_.empty()) json.member("stopped", stop_);
      c_.print(end_with_changed(c_, json, added_ != 0));
    } else if (is_idempotent(c_) && added_ == 0) {
      c_.print(kNothingChanged);
    } else {
      c_.print(fmt::format("added {}\n", counted(added_, "agent")));
    }
    const std::size_t shown = std::min(refusals_.size(), c_.json ? kKeptRefusals : kShownRefusals);
    for (std::size_t i = 0; i < shown && !c_.json; ++i) {
      c_.environment.err(
          fmt::format("line {}: {}\n", refusals_[i].line, printable(refusals_[i].reason)));
    }
    if (refused_ > shown) c_.environment.err(fmt::format("and {} more\n", refused_ - shown));
    if (!stop_.empty()) c_.environment.err(stop_ + "\n");
    return refused_ == 0 && stop_.empty() ? kDone : kFailed;
  }

 private:
  struct Refusal {
    std::uint64_t line = 0;
    std::string reason;
  };

  void refuse(std::uint64_t line, const std::string& reason) {
    if (++refused_ <= kKeptRefusals) refusals_.push_back({line, shortened_lines(reason)});
  }

  // The control plane checks names and addresses.
  Status fill_in(const config::TableReader& row, api::AddAgentRequest& agent) {
    constexpr std::size_t kLongestCell = 16 << 10;
    if (!row.problem().empty()) return wrong_usage(std::string(row.problem()));
    const std::string_view cells[] = {row.cell(0).text, row.cell(1).text, row.cell(2).text,
                                      row.cell(3).text};
    const auto [who, tenant, endpoint, capabilities] = cells;
    if (!row.surplus().text.empty() && !row.is_plain())
      return wrong_usage("has more cells than the table has columns; put a list in quotes");
    if (who.empty() || tenant.empty() || endpoint.empty() || !row.surplus().text.empty()) {
      if (row.is_plain())
        return wrong_usage(fmt::format("expected {}", config::agent_row_form(true)));
      return wrong_usage(who.empty()      ? "the name is missing"
                         : tenant.empty() ? "the tenant is missing"
                                          : "the endpoint is missing");
    }
    for (const std::string_view cell : cells) {
      // Either would make the control plane refuse the whole request.
      if (cell.size() > kLongestCell) return wrong_usage(config::cited(cell) + " is too long");
      if (find_bad_utf8(cell) != cell.size())
        return wrong_usage(config::cited(cell) + " is not valid UTF-8; save the file as UTF-8");
    }
    const auto digits = tenants_.number_of(std::string(tenant));
    if (!digits) return std::unexpected(digits.error());
    const auto number = config::tenant_in(*digits);
    if (!number) return wrong_usage(fmt::format("{} {}", config::cited(tenant), config::kNoTenant));
    agent.set_agent(std::string(who));
    agent.set_tenant(*number);
    agent.set_endpoint(std::string(endpoint));
    config::split_capabilities(capabilities, names_);
    if (!names_.empty() && names_.back().empty()) names_.pop_back();  // a comma at the end
    for (const std::string_view name : names_)
      agent.add_capabilities(std::string(name));
    return {};
  }

  Status send(bool has_more) {
    if (request_.agents().empty()) return {};
    request_.set_more(has_more);
    const auto reply = c_.client.call(request_);
    if (!reply) {
      return fail(
          reply.error(),
          fmt::format("{} agents were added; repeat the command to add the others", added_));
    }
    added_ += reply->added();
    for (const auto& one : reply->refused())
      refuse(lines_.at(one.index()), one.reason());
    request_.Clear();
    lines_.clear();
    bytes_ = 0;
    return {};
  }

  Context& c_;
  TenantNames tenants_;
  api::AddAgentsRequest request_;
  std::vector<std::uint64_t> lines_;  // of the request
  std::size_t bytes_ = 0;
  std::vector<std::string_view> names_;
  std::uint64_t added_ = 0;
  std::uint64_t refused_ = 0;
  std::vector<Refusal> refusals_;
  std::string stop_;  // why the file was not read to its end
};

}  // namespace

Outcome agent_import(Context& c) {
  auto file = TextFile::open(c.args.text("from"), config::kMaxImportBytes);
  if (!file) return std::unexpected(file.error());
  AgentImport import(c);
  if (auto ok = import.run(*file); !ok) return std::unexpected(ok.error());
  return import.report();
}

}  // namespace sluice::cli
