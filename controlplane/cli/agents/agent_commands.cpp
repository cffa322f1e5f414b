// agent add, delete, list, show, resolve, token
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "config/os/whole_file.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/base/name_search.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::cli {
namespace {

std::string lease_text(const api::Agent& a) {
  if (a.origin() != api::ORIGIN_REGISTERED || !a.router().empty()) return "-";
  return a.lease_left_ns() == 0 ? "grace " + duration_text(a.grace_left_ns())
                                : duration_text(a.lease_left_ns());
}

std::string origin_text(const api::Agent& a) {
  if (a.standby()) return a.standby_in_use() ? "standby, in use" : "standby";
  const std::string word = enum_word(api::AgentOrigin_Name(a.origin()));
  if (!a.router().empty()) return word + " at " + printable(a.router());
  return a.peer().empty() ? word : word + " " + printable(a.peer());
}

std::string capabilities_text(const api::Agent& a) {
  return printable(fmt::format("{}", fmt::join(a.capabilities(), " ")));
}

// A row of the table counts a long list, which `agent show` prints.
std::string capabilities_cell(const api::Agent& a) {
  constexpr int kMaxListed = 32;
  if (a.capabilities_size() <= kMaxListed) return capabilities_text(a);
  std::string text = fmt::format("({} capabilities)", a.capabilities_size());
  if (std::ranges::find(a.capabilities(), kDrainingName) != a.capabilities().end())
    text += fmt::format(" {}", kDrainingName);
  return text;
}

Table agent_table() {
  return Table(
      {"AGENT", ">TENANT", "ORIGIN", "ENDPOINT", "STATE", "PORT", ">LEASE LEFT", "CAPABILITIES"});
}

void add_row(Table& table, const api::Agent& a, const Paint& paint) {
  table.row({name_or_id(a.name(), a.id()), std::to_string(a.tenant()), origin_text(a), a.endpoint(),
             reach_text(a.reachability(), paint), a.port().empty() ? "-" : printable(a.port()),
             lease_text(a), capabilities_cell(a)});
}

std::string render_agent(const api::Agent& a, const Paint& paint) {
  Fields fields;
  if (!a.name().empty()) fields.add("agent", printable(a.name()));
  fields.add("id", bytes_as_text(a.id()));
  fields.add("tenant", std::to_string(a.tenant()));
  fields.add("origin", origin_text(a));
  if (!a.endpoint().empty()) fields.add("endpoint", a.endpoint());
  fields.add("state", reach_text(a.reachability(), paint));
  if (!a.port().empty()) fields.add("port", printable(a.port()));
  if (a.capabilities_size() != 0) fields.add("capabilities", capabilities_text(a));
  fields.add("since", time_text(a.registered_ns()));
  if (a.origin() == api::ORIGIN_REGISTERED && a.router().empty()) {
    fields.add("lease", fmt::format("{} s, {} left, renewed {}", a.lease_s(), lease_text(a),
                                    time_text(a.renewed_ns())));
    fields.add("moves", with_commas(a.moves()));
    if (!a.seals().empty()) fields.add("can encrypt", printable(a.seals()));
  }
  return fields.text(paint);
}

std::string render_added(const api::AddAgentReply& r, const Paint& paint) {
  return "added\n" + render_agent(r.agent(), paint);
}

std::string render_deleted(const api::DeleteAgentReply& r, const Paint&) {
  std::string text = fmt::format("deleted {}\n", name_or_id(r.agent().name(), r.agent().id()));
  if (r.agent().origin() == api::ORIGIN_REGISTERED)
    text += "if the agent is still running, it registers again with its next heartbeat\n";
  return text;
}

std::string render_resolved(const api::ResolveReply& r, const Paint& paint) {
  std::string text =
      fmt::format("{} {}\n", r.capability() ? "capability" : "agent", bytes_as_text(r.id()));
  if (r.members().empty()) {
    text += "no agent currently offers this capability\n";
  } else {
    Table table = agent_table();
    for (const auto& member : r.members())
      add_row(table, member, paint);
    text += table.text(paint);
  }
  if (r.more()) text += "there are more agents than those listed\n";
  for (const auto& router : r.silent_routers())
    text += paint.warn(printable(router) + " may have more agents, but is not responding") + "\n";
  return text;
}

std::string render_token(const api::TokenReply& r, const Paint&) {
  return bytes_as_text(r.token()) + "\n";
}

// The request for many agents accepts one that exists with the same data, unlike that for one.
Outcome confirm_agent(Context& c, const api::AddAgentRequest& wanted, const Error& exists) {
  api::AddAgentsRequest request;
  *request.add_agents() = wanted;
  const auto repeated = c.client.call(request);
  if (!repeated) return std::unexpected(repeated.error());
  if (!repeated->refused().empty()) return already_exists(c, exists);
  api::ShowAgentRequest question;
  question.set_agent(wanted.agent());
  const auto agent = c.client.call(question);
  if (!agent) return std::unexpected(agent.error());
  api::AddAgentReply reply;
  *reply.mutable_agent() = *agent;
  return show_change(c, Result<api::AddAgentReply>(reply), render_added, repeated->added() != 0);
}

api::AgentOrigin origin_of(std::string_view word) {
  if (word == "static") return api::ORIGIN_STATIC;
  if (word == "registered" || word == "standby") return api::ORIGIN_REGISTERED;
  return word == "peer" ? api::ORIGIN_PEER : api::ORIGIN_ANY;
}

}  // namespace

std::string reach_text(api::Reachability reachability, const Paint& paint) {
  const std::string text = words(enum_word(api::Reachability_Name(reachability)));
  if (reachability == api::REACH_UP) return paint.good(text);
  return reachability == api::REACH_RESOLVING ? paint.warn(text) : paint.bad(text);
}

Outcome agent_add(Context& c) {
  if (c.args.has("from")) {
    if (c.args.has("AGENT")) return wrong_usage("specify either AGENT and ENDPOINT or --from");
    return agent_import(c);
  }
  if (!c.args.has("ENDPOINT")) return wrong_usage("specify AGENT and ENDPOINT, or use --from");
  if (!c.args.has("tenant"))
    return wrong_usage("option --tenant N is required: tenant of the agent");
  api::AddAgentRequest request;
  request.set_agent(c.args.text("AGENT"));
  request.set_endpoint(c.args.text("ENDPOINT"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  for (const auto& capability : c.args.all("capability"))
    request.add_capabilities(capability);
  const auto reply = c.client.call(request);
  if (!is_refused_as(reply, ErrorCode::kAlreadyExists)) return show_change(c, reply, render_added);
  return is_idempotent(c) ? confirm_agent(c, request, reply.error())
                          : already_exists(c, reply.error());
}

Outcome agent_delete(Context& c) {
  api::DeleteAgentRequest request;
  request.set_agent(c.args.text("AGENT"));
  return show_deletion(c, c.client.call(request), render_deleted);
}

Outcome agent_list(Context& c) {
  const bool only_standbys = c.args.text("origin") == "standby";
  api::ListAgentsRequest request;
  request.set_limit(
      static_cast<std::uint32_t>(std::min<std::uint64_t>(c.args.number("limit"), UINT32_MAX)));
  if (const auto after = parse_id(c.args.text("after")))
    request.set_after(after->bytes.data(), after->bytes.size());
  request.set_only_standbys(only_standbys);
  request.set_cannot_seal(c.args.has("cannot-seal"));
  request.set_name_part(c.args.text("search"));
  request.set_origin(origin_of(c.args.text("origin")));
  request.set_filter_tenant(c.args.has("tenant"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  request.set_capability(c.args.text("capability"));
  request.set_name_prefix(c.args.text("prefix"));
  request.set_peer(c.args.text("peer"));
  JsonWriter json;
  json.begin_object().key("agents").begin_array();
  Table table = agent_table();
  bool more = false;
  const auto done = c.client.call(request, [&](const api::AgentPage& page) {
    for (const auto& a : page.agents()) {
      // An older control plane does not know these two filters.
      if (only_standbys && !a.standby()) continue;
      if (!name_has(a.name(), request.name_part())) continue;
      if (c.json) {
        json.value(a);
      } else {
        add_row(table, a, c.paint);
      }
    }
    more = !page.next().empty();
    return true;
  });
  if (!done) return std::unexpected(done.error());
  if (c.json) {
    c.print(json.end_array().member("more", more).end_object().take());
  } else {
    c.print(table.text(c.paint));
    if (more) c.print("there are more agents; raise --limit to see them\n");
  }
  return kDone;
}

Outcome agent_show(Context& c) {
  api::ShowAgentRequest request;
  request.set_agent(c.args.text("AGENT"));
  return show(c, c.client.call(request), render_agent);
}

Outcome agent_resolve(Context& c) {
  api::ResolveRequest request;
  request.set_what(c.args.text("NAME"));
  return show(c, c.client.call(request), render_resolved);
}

Outcome agent_token(Context& c) {
  api::TokenRequest request;
  request.set_agent(c.args.text("AGENT"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  if (!c.args.has("file")) return show(c, c.client.call(request), render_token);
  std::string routers;
  for (const std::string& router : c.args.all("router"))
    routers += (routers.empty() ? "" : ", ") + router;
  if (routers.empty()) {
    return wrong_usage(
        "specify the address at which the agent reaches the router: --router ADDRESS");
  }
  const auto reply = c.client.call(request);
  if (!reply) return std::unexpected(reply.error());
  // A new file can be read only by its owner, because anyone with the token can act as the agent.
  const std::string path = c.args.text("file");
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (::access(path.c_str(), F_OK) == 0) {
    if (auto ok = file->take_readers_of(path); !ok) return std::unexpected(ok.error());
  }
  const std::string text =
      fmt::format("name: {}\ntenant: {}\ntoken: {}\nrouters: {}\n", c.args.text("AGENT"),
                  c.args.number("tenant"), bytes_as_text(reply->token()), routers);
  if (auto ok = file->write(text); !ok) return std::unexpected(ok.error());
  if (auto ok = file->commit(); !ok) return std::unexpected(ok.error());
  return kDone;
}

}  // namespace sluice::cli
