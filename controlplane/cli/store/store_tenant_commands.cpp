// store usage, export, delete: operations on the data of one tenant.
#include <fmt/format.h>

#include "config/os/whole_file.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "controlplane/cli/shell/store_stream.hpp"

namespace sluice::cli {
namespace {

constexpr std::uint32_t kExportVersion = 1;

std::uint32_t tenant_of(const Context& c) {
  return static_cast<std::uint32_t>(c.args.number("tenant"));
}

constexpr std::uint32_t kRouterItself = 0;  // tenant number of the router's own data

std::string tenant_name(const api::TenantUsage& tenant) {
  if (tenant.tenant() == kRouterItself) return "(router)";
  const std::string name = tenant.name().empty() ? "-" : printable(tenant.name());
  return tenant.configured() ? name : name + " (not configured)";
}

std::string render_usage(const api::StoreUsage& r, const Paint& paint) {
  Table table({">TENANT", "NAME", ">AGENTS", "TABLE", ">KEYS", ">KEY BYTES", ">VALUE BYTES"});
  for (const auto& tenant : r.tenants()) {
    const std::vector<std::string> who = {std::to_string(tenant.tenant()), tenant_name(tenant),
                                          with_commas(tenant.agents())};
    for (const auto& of : tenant.tables()) {
      table.row({who[0], who[1], who[2], printable(of.table()), with_commas(of.keys()),
                 bytes_text(of.key_bytes()), bytes_text(of.value_bytes())});
    }
    if (tenant.tables().empty()) table.row({who[0], who[1], who[2], "-", "0", "-", "-"});
  }
  return table.empty() ? "the store has no data for any tenant\n" : table.text(paint);
}

std::string render_deletion(const api::TenantDeleted& r, const Paint& paint) {
  std::string text =
      fmt::format("tenant {}: {} removed, {} deleted\n", r.tenant(), counted(r.agents(), "agent"),
                  counted(r.records(), "other record"));
  if (r.has_jobs()) text += counted(r.jobs(), "durable job") + " deleted\n";
  if (!r.jobs_error().empty()) {
    text += fmt::format("{}: {}; repeat this command on the router with the active sluice-jobs\n",
                        paint.bad("the tenant's durable jobs may still exist"),
                        printable(r.jobs_error()));
  }
  if (r.configured()) {
    text += paint.warn("the tenant is still configured") +
            ": running agents will register again unless you remove the tenant from the "
            "configuration\n";
  }
  return text +
         "run 'sluice store compact' to remove the data from the store's files as well; backups "
         "still contain the data\n";
}

// --- the format of exports, as sluice(1) describes it: one JSON object a line -------------------

std::string first_line(std::uint32_t tenant) {
  return JsonWriter(false)
      .begin_object()
      .member("format", "sluice-tenant-export")
      .member("version", kExportVersion)
      .member("tenant", tenant)
      .end_object()
      .take();
}

std::string item_line(const api::ExportedItem& item) {
  JsonWriter json(false);
  json.begin_object().member("table", item.table());
  switch (item.what_case()) {
    case api::ExportedItem::kAgent:
      json.member("kind", "agent").fields(item.agent());
      break;
    case api::ExportedItem::kDeparted:
      json.member("kind", "departed").fields(item.departed());
      break;
    default:
      json.member("kind", "bytes").fields(item.other());
  }
  return json.end_object().take();
}

std::string last_line(const api::TenantExported& report) {
  return JsonWriter(false)
      .begin_object()
      .member("end", true)
      .member("items", report.items())
      .member("sequence", report.sequence())
      .end_object()
      .take();
}

}  // namespace

Outcome store_usage(Context& c) {
  api::StoreUsageRequest request;
  if (c.args.has("tenant")) {
    request.set_filter_tenant(true);
    request.set_tenant(tenant_of(c));
  }
  return outcome_of(
      follow<api::StoreUsageReply>(c, request, {"counting", "entry", "entries"}, render_usage));
}

Outcome store_export(Context& c) {
  api::ExportTenantRequest request;
  request.set_tenant(tenant_of(c));
  std::string path = c.args.has("output") ? c.args.text("output") : "";
  if (path == "-" || path == "/dev/stdout" || path == "/dev/fd/1") path.clear();
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  file->hide();
  if (auto done = file->write(first_line(request.tenant())); !done)
    return std::unexpected(done.error());
  const auto report = report_of<api::TenantExported, api::ExportTenantReply>(
      c, request, {"exporting", "entry", "entries"},
      [&](const api::ExportTenantReply& reply) -> Status {
        for (const auto& item : reply.items().items())
          if (auto done = file->write(item_line(item)); !done) return done;
        return {};
      });
  if (!report) return std::unexpected(report.error());
  if (auto done = file->write(last_line(*report)); !done) return std::unexpected(done.error());
  if (path.empty()) {
    const auto done = file->commit_to([&](std::string_view text) { return c.print(text); });
    if (!done) return std::unexpected(done.error());
    return kDone;
  }
  if (auto done = file->commit(); !done) return std::unexpected(done.error());
  c.print(c.json
              ? JsonWriter().begin_object().member("file", path).fields(*report).end_object().take()
              : fmt::format("{}: {} of tenant {}, up to and including write {}\n", printable(path),
                            counted(report->items(), "item"), report->tenant(),
                            with_commas(report->sequence())));
  return kDone;
}

Outcome store_delete(Context& c) {
  api::DeleteTenantRequest request;
  request.set_tenant(tenant_of(c));
  request.set_confirmed(c.args.has("yes"));
  const auto report = report_of<api::TenantDeleted, api::DeleteTenantReply>(
      c, request, {"deleting", "entry", "entries"}, [](const auto&) { return Status(); });
  const bool has_failed = report && !report->jobs_error().empty();
  // The router records a configured tenant again after each deletion.
  const bool changed = report && (report->agents() + report->jobs() != 0 ||
                                  report->records() > (report->configured() ? 1U : 0U));
  const auto shown = show_deletion(c, report, render_deletion, changed || has_failed);
  return has_failed ? kFailed : shown;
}

}  // namespace sluice::cli
