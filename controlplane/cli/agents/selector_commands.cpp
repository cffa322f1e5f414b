// selector add, delete, list
#include <fmt/format.h>

#include "config/formats/table.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "controlplane/cli/shell/store_stream.hpp"
#include "sluice/base/misleading_text.hpp"
#include "sluice/base/subscription.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace {

std::uint32_t wanted_tenant(const Context& c) {
  return static_cast<std::uint32_t>(c.args.number("tenant"));
}

// ---- add, delete -------------------------------------------------------------------------------

Status take_typed(const Context& c,
                  google::protobuf::RepeatedPtrField<api::AgentSelector>& selectors) {
  for (const std::string& typed : c.args.all("SELECTOR")) {
    const std::string selector = typed_selector(typed);
    if (auto ok = check_subscription(selector); !ok) return ok;
    auto& to = *selectors.Add();
    to.set_agent(c.args.text("AGENT"));
    to.set_selector(selector);
  }
  return {};
}

// Numbers in records have one fixed form, so a selector such as a=1.50 is most likely a mistake.
std::string odd_number_hint(const Context& c) {
  std::string text;
  for (const std::string& typed : c.args.all("SELECTOR")) {
    const std::string selector = typed_selector(typed);
    const std::string value = selector.substr(selector.find('=') + 1);
    if (!is_number(value) || number_text(value) == value) continue;
    text +=
        c.paint.warn(fmt::format("{} matches only the text \"{}\"", printable(selector), value)) +
        fmt::format("; to match the number, use {}\n", number_text(value));
  }
  return text;
}

std::string render_changed(const api::ChangeSelectorsReply& r, const Paint&) {
  std::string text;
  if (r.added() != 0) text += fmt::format("{} added\n", counted(r.added(), "selector"));
  if (r.removed() != 0) text += fmt::format("{} deleted\n", counted(r.removed(), "selector"));
  return text;
}

}  // namespace

Outcome selector_add(Context& c) {
  api::ChangeSelectorsRequest request;
  if (auto ok = take_typed(c, *request.mutable_add()); !ok) return std::unexpected(ok.error());
  const auto reply = c.client.call(request);
  const auto shown = show_change(c, reply, render_changed, reply && reply->added() != 0);
  for (const auto& added : request.add()) {
    if (!has_foreign_blank(added.selector())) continue;
    c.environment.err(
        fmt::format("warning: {} {}\n", printable(added.selector()), kHasForeignBlank));
  }
  if (!reply || c.json) return shown;
  if (reply->unchanged() != 0 && !is_idempotent(c))
    c.print(fmt::format("{} already there\n",
                        counted(reply->unchanged(), "selector was", "selectors were")));
  c.print(odd_number_hint(c));
  return shown;
}

Outcome selector_delete(Context& c) {
  api::ChangeSelectorsRequest request;
  if (c.args.has("all") == c.args.has("SELECTOR"))
    return wrong_usage("specify either selectors or --all");
  if (c.args.has("all")) request.set_clear(c.args.text("AGENT"));
  if (auto ok = take_typed(c, *request.mutable_remove()); !ok) return std::unexpected(ok.error());
  const auto reply = c.client.call(request);
  const auto shown = show_deletion(c, reply, render_changed, reply && reply->removed() != 0);
  if (!reply || is_idempotent(c) || (reply->removed() != 0 && reply->unchanged() == 0))
    return shown;
  if (!c.json) {
    c.print(fmt::format(
        "{} not found among those that were added with commands; `sluice selector list {}` shows "
        "all\n",
        c.args.has("all") ? "selectors were"
                          : counted(reply->unchanged(), "selector was", "selectors were"),
        c.args.text("AGENT")));
  }
  if (c.args.has("all")) return kDone;
  c.environment.err("with --idempotent, this is not an error\n");
  return kFailed;
}

// ---- list --------------------------------------------------------------------------------------

namespace {

std::string csv_line(const api::ListedSelector& s, config::CsvReader reader) {
  const std::string_view text = s.selector();
  const std::size_t equals = text.find('=');
  const auto cell = [reader](std::string_view part) {
    return config::csv_cell(without_controls(part), reader);
  };
  return fmt::format("{},{},{}\n", cell(name_or_id(s.agent(), s.agent_id())),
                     cell(text.substr(0, equals)), cell(text.substr(equals + 1)));
}

std::string source_text(const api::ListedSelector& s) {
  return s.by_command() ? "command" : "agent";
}

}  // namespace

Outcome selector_list(Context& c) {
  api::ListSelectorsRequest request;
  request.set_agent(c.args.text("AGENT"));
  request.set_filter_tenant(c.args.has("tenant"));
  request.set_tenant(wanted_tenant(c));
  request.set_limit(c.args.number("limit"));
  const bool is_for_spreadsheet = c.args.has("spreadsheet");
  const bool csv = c.args.has("csv") || is_for_spreadsheet;
  const auto reader =
      is_for_spreadsheet ? config::CsvReader::kSpreadsheet : config::CsvReader::kAny;
  if (csv && c.json) return wrong_usage("specify either --csv or --json");
  if (csv) c.client.set_timeout(kLong);
  JsonWriter json;
  json.begin_object().key("selectors").begin_array();
  Table table({"AGENT", ">TENANT", "ADDED BY", "SELECTOR"});
  bool more = false;
  std::uint64_t changed = 0;
  if (csv) c.print("agent,field,value\n");
  const auto done = c.client.call(request, [&](const api::SelectorPage& page) {
    for (const auto& s : page.selectors()) {
      if (csv) {
        changed += without_controls(s.selector()) == s.selector() ? 0 : 1;
        c.print(csv_line(s, reader));
      } else if (c.json) {
        json.value(s);
      } else {
        table.row({name_or_id(s.agent(), s.agent_id()), std::to_string(s.tenant()), source_text(s),
                   printable(s.selector())});
      }
    }
    more = more || page.more();
    return c.can_print();
  });
  if (!done) return std::unexpected(done.error());
  if (changed != 0) {
    c.environment.err(
        fmt::format("warning: in {}, '?' stands for a control character; --json "
                    "shows the exact text\n",
                    counted(changed, "selector")));
  }
  if (csv) return kDone;
  if (c.json) {
    c.print(json.end_array().member("more", more).end_object().take());
  } else {
    c.print(table.empty() ? "no selectors\n" : table.text(c.paint));
    if (more) c.print("there are more selectors; raise --limit to see them\n");
  }
  return kDone;
}

}  // namespace sluice::cli
