// capability list, show, explain, members, add, delete; agent drain
#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"

namespace sluice::cli {
namespace {

std::string policy_text(api::CapabilityPolicy policy) {
  return enum_word(api::CapabilityPolicy_Name(policy));
}

std::string tenant_text(std::uint32_t tenant) {
  return tenant == 0 ? "all" : std::to_string(tenant);
}

std::string used_by(const api::CapabilityUse& use) {
  return enum_word(api::CapabilityOrigin_Name(use.origin()));
}

std::string name_of(const api::CapabilityAddress& a) {
  return a.address().empty() ? bytes_as_text(a.id()) : printable(a.address());
}

Table address_table() {
  return Table({"ADDRESS", ">AGENTS", ">REACHABLE", ">ELSEWHERE", "POLICY", "TENANT", "CHOSEN BY"});
}

void add_row(Table& table, const api::CapabilityAddress& a) {
  const std::string counts[] = {with_commas(a.agents()), with_commas(a.reachable()),
                                with_commas(a.elsewhere())};
  if (a.uses().empty())
    table.row({name_of(a), counts[0], counts[1], counts[2], "turn", "all", "-"});
  for (int i = 0; i < a.uses_size(); ++i) {
    const auto& use = a.uses(i);
    const bool first = i == 0;
    table.row({first ? name_of(a) : "", first ? counts[0] : "", first ? counts[1] : "",
               first ? counts[2] : "", policy_text(use.policy()), tenant_text(use.tenant()),
               used_by(use)});
  }
}

std::string render_shown(const api::ShowCapabilityReply& r, const Paint& paint) {
  const auto& a = r.address();
  Fields fields;
  fields.add("address", name_of(a));
  fields.add("id", bytes_as_text(a.id()));
  fields.add("replicas", fmt::format("{} at this router, {} of them reachable; {} elsewhere",
                                     with_commas(a.agents()), with_commas(a.reachable()),
                                     with_commas(a.elsewhere())));
  for (const auto& use : a.uses()) {
    std::string text = fmt::format(
        "{} for {}", policy_text(use.policy()),
        use.tenant() == 0 ? std::string("all tenants") : fmt::format("tenant {}", use.tenant()));
    if (use.prefer() != api::PREFER_ANY) {
      text += fmt::format(", {} replicas first",
                          enum_word(api::CapabilityPreference_Name(use.prefer())));
    }
    text += fmt::format(", chosen by {}", used_by(use));
    if (use.left_ns() != 0) text += ", expires in " + duration_text(use.left_ns());
    fields.add("policy", text);
  }
  for (const auto& group : r.groups()) {
    fields.add(
        "balancing",
        fmt::format("messages of tenant {} use policy {}, across {} and {} ({})",
                    fmt::join(group.senders(), " and "), policy_text(group.policy()),
                    counted(group.members(), "local replica"),
                    counted(group.routers(), "other router"), counted(group.slots(), "slot")));
    if (!group.problem().empty()) fields.add("problem", paint.bad(reworded(group.problem())));
  }
  if (!r.problem().empty()) fields.add("problem", paint.warn(reworded(r.problem())));
  return fields.text(paint);
}

std::string percent(double share) {
  return fmt::format("{:.1f} %", 100 * share);
}

std::string member_name(const api::CapabilityMember& m) {
  const std::string name = name_or_id(m.name(), m.id());
  if (m.ejected() != 0 && m.endpoint().empty()) {
    return fmt::format("router {} ({}, {} ejected)", name, counted(m.agents(), "agent"),
                       with_commas(m.ejected()));
  }
  return m.agents() == 0 ? name : fmt::format("router {} ({})", name, counted(m.agents(), "agent"));
}

std::string headline_of(const api::ExplainCapabilityReply& r) {
  return fmt::format("{}\npolicy {}, {}; {}: {} usable\n", printable(r.address()),
                     policy_text(r.policy()),
                     r.slots() == 0 ? std::string("not in use") : counted(r.slots(), "slot"),
                     counted(r.members(), "replica"), with_commas(r.usable()));
}

std::string candidacy_text(const api::CapabilityMember& m, const Paint& paint) {
  return m.state() == "usable" ? paint.good(m.state()) : paint.warn(reworded(m.state()));
}

std::string members_left_out(const api::ExplainCapabilityReply& r) {
  const auto listed = static_cast<std::uint64_t>(r.candidates_size());
  return r.members() > listed ? fmt::format("and {} more\n", with_commas(r.members() - listed))
                              : "";
}

std::string render_members(const api::ExplainCapabilityReply& r, const Paint& paint) {
  if (r.candidates().empty()) return headline_of(r) + paint.warn(reworded(r.problem())) + "\n";
  Table table({"REPLICA", ">TENANT", ">WEIGHT", ">SHARE", ">LOAD", "ENDPOINT", "STATE"});
  for (const auto& m : r.candidates()) {
    table.row({member_name(m), std::to_string(m.tenant()), with_commas(m.weight()),
               percent(m.share()), m.has_load() ? std::to_string(m.load()) : "-",
               m.endpoint().empty() ? "-" : m.endpoint(), candidacy_text(m, paint)});
  }
  return headline_of(r) + table.text(paint) + members_left_out(r);
}

std::string render_explained(const api::ExplainCapabilityReply& r, const Paint& paint) {
  std::string text = headline_of(r);
  if (r.has_chosen()) {
    text += fmt::format("chosen      {}, which owns slot {}\n", member_name(r.chosen()),
                        with_commas(r.slot()));
  }
  if (r.has_next()) text += fmt::format("without it  {}\n", member_name(r.next()));
  if (!r.problem().empty()) text += paint.warn(reworded(r.problem())) + "\n";
  if (!r.why().empty()) text += "the agent in question: " + reworded(r.why()) + "\n";
  if (r.candidates().empty()) return text;
  Table table({"REPLICA", ">TENANT", ">SHARE", "ENDPOINT", "STATE"});
  for (const auto& m : r.candidates()) {
    table.row({member_name(m), std::to_string(m.tenant()), percent(m.share()),
               m.endpoint().empty() ? "-" : m.endpoint(), candidacy_text(m, paint)});
  }
  return text + table.text(paint) + members_left_out(r);
}

std::string render_added(const api::AddCapabilityReply& r, const Paint& paint) {
  Table table = address_table();
  add_row(table, r.address());
  return "added\n" + table.text(paint);
}

std::string render_deleted(const api::DeleteCapabilityReply& r, const Paint&) {
  return fmt::format("deleted {}\n", name_of(r.address()));
}

// Whether `capability add` has already made these settings.
bool has_settings(Context& c, const api::AddCapabilityRequest& wanted) {
  api::ShowCapabilityRequest request;
  request.set_address(wanted.address());
  const auto reply = c.client.call(request);
  return reply && std::ranges::any_of(reply->address().uses(), [&](const api::CapabilityUse& use) {
           return use.origin() == api::BY_COMMAND && use.tenant() == wanted.tenant() &&
                  use.policy() == wanted.policy() && use.prefer() == wanted.prefer() &&
                  use.drain_s() == wanted.drain_s();
         });
}

std::string render_drained(const api::DrainAgentReply& r, const Paint&) {
  const std::string name = name_or_id(r.name(), r.id());
  if (!r.changed()) {
    return fmt::format("{} {} being drained\n", name, r.draining() ? "is already" : "is not");
  }
  return r.draining()
             ? fmt::format(
                   "{} is draining and gets no new affinity keys; messages to its own name still "
                   "reach it\n",
                   name)
             : fmt::format("{} is no longer draining, and gets new affinity keys again\n", name);
}

}  // namespace

Outcome capability_list(Context& c) {
  api::ListCapabilitiesRequest request;
  request.set_prefix(c.args.text("prefix"));
  request.set_filter_tenant(c.args.has("tenant"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  request.set_limit(static_cast<std::uint32_t>(c.args.number("limit")));
  JsonWriter json;
  json.begin_object().key("capabilities").begin_array();
  Table table = address_table();
  bool more = false;
  const auto done = c.client.call(request, [&](const api::CapabilityPage& page) {
    for (const auto& address : page.addresses()) {
      if (c.json) {
        json.value(address);
      } else {
        add_row(table, address);
      }
    }
    more = page.more();
    return true;
  });
  if (!done) return std::unexpected(done.error());
  if (c.json) {
    c.print(json.end_array().member("more", more).end_object().take());
  } else {
    c.print(table.text(c.paint));
    if (more) c.print("there are more addresses; raise --limit to see them\n");
  }
  return kDone;
}

Outcome capability_show(Context& c) {
  api::ShowCapabilityRequest request;
  request.set_address(c.args.text("ADDRESS"));
  return show(c, c.client.call(request), render_shown);
}

Outcome capability_explain(Context& c) {
  api::ExplainCapabilityRequest request;
  request.set_address(c.args.text("ADDRESS"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  request.set_source(c.args.text("source"));
  request.set_has_key(c.args.has("key"));
  request.set_key(c.args.number("key"));
  request.set_why(c.args.text("why"));
  return show(c, c.client.call(request), render_explained);
}

Outcome capability_members(Context& c) {
  api::ExplainCapabilityRequest request;
  request.set_address(c.args.text("ADDRESS"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  request.set_limit(
      static_cast<std::uint32_t>(std::min<std::uint64_t>(c.args.number("limit"), UINT32_MAX)));
  request.set_loads(true);
  return show(c, c.client.call(request), render_members);
}

Outcome capability_add(Context& c) {
  api::AddCapabilityRequest request;
  request.set_address(c.args.text("ADDRESS"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  const std::string policy = c.args.text("policy");
  request.set_policy(policy == "hash"    ? api::POLICY_HASH
                     : policy == "least" ? api::POLICY_LEAST
                     : policy == "range" ? api::POLICY_RANGE
                                         : api::POLICY_TURN);
  const std::string prefer = c.args.text("prefer");
  request.set_prefer(prefer == "zone"    ? api::PREFER_ZONE
                     : prefer == "local" ? api::PREFER_LOCAL
                                         : api::PREFER_ANY);
  request.set_drain_s(static_cast<std::uint32_t>(
      std::chrono::ceil<std::chrono::seconds>(c.args.duration("drain")).count()));
  const bool changes = !is_idempotent(c) || !has_settings(c, request);
  return show_change(c, c.client.call(request), render_added, changes);
}

Outcome capability_delete(Context& c) {
  api::DeleteCapabilityRequest request;
  request.set_address(c.args.text("ADDRESS"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  const auto reply = c.client.call(request);
  // This command leaves an entry of the configuration in effect.
  if (!reply && is_idempotent(c) && reply.error().message().contains("is in the configuration"))
    c.environment.err(fmt::format("note: {}\n", printable(reply.error().message())));
  return show_deletion(c, reply, render_deleted);
}

Outcome agent_drain(Context& c) {
  api::DrainAgentRequest request;
  request.set_agent(c.args.text("AGENT"));
  request.set_stop(c.args.has("stop"));
  return show(c, c.client.call(request), render_drained);
}

}  // namespace sluice::cli
