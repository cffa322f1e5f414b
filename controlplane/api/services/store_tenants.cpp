// Operations on the data of one tenant: usage, export, deletion.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controlplane/api/jobs/job_link.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/api/services/store_progress.hpp"
#include "controlplane/api/services/store_service.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/state/records/agent_record.hpp"
#include "controlplane/state/records/tenant_deletion.hpp"
#include "controlplane/store/index.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kItemsAtOnce = 512;
constexpr std::string_view kAgents = "agents";
// Tables that are stored under tenant 0 but belong to the router.
constexpr std::string_view kRouters[] = {"peers", "tenants"};

bool is_routers(const std::string& table) {
  return std::ranges::find(kRouters, table) != std::end(kRouters);
}

std::optional<Id> id_of(store::Bytes key) {
  Id id;
  if (key.size() != id.bytes.size()) return std::nullopt;
  std::ranges::copy(key, id.bytes.begin());
  return id;
}

Result<std::uint16_t> tenant_of(std::uint32_t tenant) {
  if (tenant <= UINT16_MAX) return static_cast<std::uint16_t>(tenant);
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("a tenant number must be 0 to 65535, not {}", tenant),
              ErrorSource::kRemote);
}

// --- export -------------------------------------------------------------------------------------

void fill_agent(const StoredAgent& from, api::ExportedAgent& to) {
  to.set_id(bytes_of(from.id));
  to.set_name(std::string(from.name));
  to.set_origin(std::string(to_string(from.kind)));
  if (!from.endpoint.address.is_unspecified()) to.set_endpoint(to_string(from.endpoint));
  to.set_peer(std::string(from.peer));
  for (const auto capability : from.capabilities)
    to.add_capabilities(std::string(capability));
  to.set_added_ns(from.added_s * kNsPerSecond);
  to.set_lease_s(from.granted_s);
  to.set_renewed_ns(std::min(from.renewed_realtime_ns, realtime_ns()));
  to.set_last_request_ns(from.request_timestamp_ns);
  to.set_moves(from.moves);
}

void fill_bytes(const store::Item& item, std::string error, api::ExportedItem& to) {
  to.mutable_other()->set_key_hex(hex_of(item.key));
  to.mutable_other()->set_value_hex(hex_of(item.value));
  to.mutable_other()->set_error(std::move(error));
}

void fill_agent_item(const store::Item& item, api::ExportedItem& to) {
  const auto id = id_of(item.key);
  if (!id) return fill_bytes(item, "the key is not a valid id", to);
  const auto stored = decode_agent(*id, item.tenant, item.value);
  if (!stored) return fill_bytes(item, stored.error().message(), to);
  if (const auto* agent = std::get_if<StoredAgent>(&*stored)) {
    return fill_agent(*agent, *to.mutable_agent());
  }
  const auto& gone = std::get<StoredDeparted>(*stored);
  to.mutable_departed()->set_id(bytes_of(gone.id));
  to.mutable_departed()->set_last_request_ns(gone.request_timestamp_ns);
  to.mutable_departed()->set_until_ns(gone.until_realtime_ns);
}

std::map<std::uint8_t, std::string> table_names(const store::Index& index) {
  std::map<std::uint8_t, std::string> names;
  for (const auto& table : index.tables())
    names[table.id] = table.name;
  return names;
}

}  // namespace

// Whether the tenant is not configured, has no agents on this router, and is not a removed tenant
// whose agents are still in the store.
bool StoreService::is_unknown(std::uint16_t tenant) {
  return control_.run([&] {
    return !subsystems_.tenants.contains(tenant) &&
           subsystems_.registry.agents().counts().of(tenant) == 0 &&
           !is_away(subsystems_.runtime.stored_tenants(), tenant);
  });
}

grpc::Status StoreService::unknown(std::uint16_t tenant) {
  return {grpc::StatusCode::NOT_FOUND, control_.run([&] {
            Tenants known = subsystems_.tenants;
            for (const auto& [away, stored] : subsystems_.runtime.stored_tenants())
              if (stored.away) known[away].name = stored.name + ", not configured";
            return no_tenant(known, tenant);
          })};
}

// --- usage --------------------------------------------------------------------------------------

grpc::Status StoreService::Usage(grpc::ServerContext* context,
                                 const api::StoreUsageRequest* request,
                                 grpc::ServerWriter<api::StoreUsageReply>* writer) {
  if (subsystems_.index == nullptr) return no_store();
  std::optional<std::uint16_t> only;
  if (request->filter_tenant()) {
    const auto tenant = tenant_of(request->tenant());
    if (!tenant) return to_grpc(tenant.error());
    only = *tenant;
  }
  const auto usage = subsystems_.index->maintenance().usage(
      only, progress_to(*context, *writer, streams_, stopping_));
  if (!usage) return to_grpc(usage.error());
  Tenants configured;
  StoredTenants stored;
  control_.run([&] {
    configured = subsystems_.tenants;
    stored = subsystems_.runtime.stored_tenants();
  });
  std::set<std::uint16_t> tenants;
  for (const auto& [tenant, tables] : *usage)
    tenants.insert(tenant);
  for (const auto& [tenant, about] : configured)
    if (!only || *only == tenant) tenants.insert(tenant);
  if (only && tenants.empty()) {
    if (is_unknown(*only)) return unknown(*only);
    tenants.insert(*only);
  }

  const auto names = table_names(*subsystems_.index);
  api::StoreUsageReply reply;
  for (const auto tenant : tenants) {
    auto& to = *reply.mutable_report()->add_tenants();
    to.set_tenant(tenant);
    if (const auto at = configured.find(tenant); at != configured.end()) {
      to.set_name(at->second.name);
      to.set_configured(true);
    } else if (const auto was = stored.find(tenant); was != stored.end()) {
      to.set_name(was->second.name);
    }
    to.set_agents(control_.run([&] { return subsystems_.registry.agents().counts().of(tenant); }));
    const auto tables = usage->find(tenant);
    if (tables == usage->end()) continue;
    for (const auto& [table, of] : tables->second) {
      auto& out = *to.add_tables();
      out.set_table(names.at(table));
      out.set_keys(of.keys);
      out.set_key_bytes(of.key_bytes);
      out.set_value_bytes(of.value_bytes);
    }
  }
  streams_.write(*context, *writer, reply);
  return grpc::Status::OK;
}

// --- export -------------------------------------------------------------------------------------

grpc::Status StoreService::Export(grpc::ServerContext* context,
                                  const api::ExportTenantRequest* request,
                                  grpc::ServerWriter<api::ExportTenantReply>* writer) {
  if (subsystems_.index == nullptr) return no_store();
  const auto tenant = tenant_of(request->tenant());
  if (!tenant) return to_grpc(tenant.error());
  const auto names = table_names(*subsystems_.index);
  api::ExportTenantReply piece;
  std::uint64_t items = 0;
  const auto give = [&]() -> sluice::Status {
    const bool taken = piece.items().items().empty() || streams_.write(*context, *writer, piece);
    piece.Clear();
    return taken ? sluice::Status{} : fail(ErrorCode::kUnavailable, "cancelled");
  };
  const auto exported = subsystems_.index->maintenance().export_tenant(
      *tenant,
      [&](const store::Item& item) -> sluice::Status {
        const std::string& table = names.at(item.table);
        if (is_routers(table)) return {};
        auto& to = *piece.mutable_items()->add_items();
        to.set_table(table);
        if (table == kAgents) {
          fill_agent_item(item, to);
        } else {
          fill_bytes(item, "", to);
        }
        ++items;
        return piece.items().items_size() < static_cast<int>(kItemsAtOnce) ? sluice::Status{}
                                                                           : give();
      },
      progress_to(*context, *writer, streams_, stopping_));
  if (!exported) return to_grpc(exported.error());
  // An unknown tenant is an error: an empty export could replace an earlier, useful one.
  if (items == 0 && is_unknown(*tenant)) return unknown(*tenant);
  if (const auto given = give(); !given) return to_grpc(given.error());
  piece.mutable_report()->set_tenant(*tenant);
  piece.mutable_report()->set_items(items);
  piece.mutable_report()->set_sequence(exported->sequence);
  streams_.write(*context, *writer, piece);
  return grpc::Status::OK;
}

// ---- deletion ----------------------------------------------------------------------------------

// A tenant keeps its jobs when it disables them or leaves the configuration.
bool StoreService::may_have_jobs(std::uint16_t tenant) {
  if (subsystems_.jobs == nullptr) return false;
  std::string key_file;
  const bool is_likely = control_.run([&] {
    const config::Config& config = subsystems_.runtime.config();
    key_file = config.jobs.directory + "/jobs.key";
    return subsystems_.jobs->monitor().connection() || has_jobs(subsystems_.tenants, tenant) ||
           (!subsystems_.tenants.contains(tenant) &&
            std::ranges::any_of(config.tenants, &config::Tenant::jobs));
  });
  std::error_code ignored;
  return is_likely || std::filesystem::exists(key_file, ignored);
}

void StoreService::delete_jobs(std::uint16_t tenant, api::TenantDeleted& report) {
  auto deleted = control_.run([&] { return subsystems_.jobs->delete_tenant(tenant); });
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (deleted.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready) {
    if (!stopping_ && std::chrono::steady_clock::now() < deadline) continue;
    report.set_jobs_error("sluice-jobs has not confirmed the deletion");
    return;
  }
  if (const auto count = deleted.get()) {
    report.set_jobs(*count);
  } else {
    report.set_jobs_error(count.error().message());
  }
}

// Returns the error for an unconfirmed deletion, which states what would be deleted.
grpc::Status StoreService::confirm(std::uint16_t tenant, std::uint64_t agents,
                                   const store::Progress& progress) {
  std::string what = fmt::format("deletes {} agent{} of tenant {} and all its records in the store",
                                 agents, agents == 1 ? "" : "s", tenant);
  if (agents == 0) {
    const auto usage = subsystems_.index->maintenance().usage(tenant, progress);
    if (!usage) return to_grpc(usage.error());
    if (usage->empty() && is_unknown(tenant)) return unknown(tenant);
    std::uint64_t keys = 0;
    for (const auto& [table, of] : usage->empty() ? store::TableUsage{} : usage->at(tenant))
      keys += of.keys;
    what = fmt::format("deletes {} records of tenant {} from the store", keys, tenant);
  }
  if (may_have_jobs(tenant)) what += ", as well as its durable jobs";
  return {grpc::StatusCode::FAILED_PRECONDITION,
          fmt::format("this permanently {}; confirm it with --yes", what)};
}

grpc::Status StoreService::DeleteTenant(grpc::ServerContext* context,
                                        const api::DeleteTenantRequest* request,
                                        grpc::ServerWriter<api::DeleteTenantReply>* writer) {
  if (subsystems_.index == nullptr) return no_store();
  const auto tenant = tenant_of(request->tenant());
  if (!tenant) return to_grpc(tenant.error());
  TenantDeletion deletion(
      *tenant, subsystems_.registry, subsystems_.tenants, *subsystems_.index,
      [this](const std::function<void()>& work) { control_.run(work); },
      [this] { return wait_durable(control_, subsystems_); });
  const auto count = deletion.count_agents();
  if (count.configured != 0) {
    return {grpc::StatusCode::FAILED_PRECONDITION,
            fmt::format("{} agents of tenant {} are in the configuration and would "
                        "return; remove them from {} and run `sluice config reload`",
                        count.configured, *tenant, subsystems_.runtime.config_file())};
  }
  const auto progress = progress_to(*context, *writer, streams_, stopping_);
  if (!request->confirmed()) return confirm(*tenant, count.all, progress);
  const bool no_agents = is_unknown(*tenant);
  api::DeleteTenantReply reply;
  auto& report = *reply.mutable_report();
  // The jobs go first, because the records include the revocations of their passes.
  if (may_have_jobs(*tenant)) delete_jobs(*tenant, report);
  if (!report.jobs_error().empty()) deletion.keep_revocations();
  if (auto done = deletion.run(progress); !done) return to_grpc(done.error());
  if (no_agents && deletion.agents() + deletion.records() + report.jobs() == 0 &&
      report.jobs_error().empty())
    return unknown(*tenant);
  report.set_tenant(*tenant);
  report.set_agents(deletion.agents());
  report.set_records(deletion.records());
  report.set_configured(control_.run([&] {
    subsystems_.runtime.tenant_deleted(*tenant);
    return subsystems_.tenants.contains(*tenant);
  }));
  wait_applied(control_, subsystems_);
  streams_.write(*context, *writer, reply);
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
