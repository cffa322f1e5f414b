// pass create, renew, show, list
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <set>

#include "config/os/whole_file.hpp"
#include "config/tool_passes.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "sdk/core/session/identity.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/selector.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace passes {
namespace {

using Lines = std::vector<agentlib::AgentLine>;

bool is_invalid(const agentlib::AgentLine& line) {
  return line.key.empty() && !line.value.empty();
}

// Such a file serves as a bearer token, and must not get further text.
bool has_only_pass(const Lines& lines) {
  const std::string pass = agentlib::pass_in(lines);
  return !pass.empty() && std::ranges::all_of(lines, [&](const agentlib::AgentLine& line) {
    return line.text.empty() || line.text.starts_with(pass);
  });
}

// Returns the lines of the agent's file besides the pass. Of a file that exists, all stay that do
// not contradict the new pass.
Result<std::string> other_lines(const Context& c, const Lines& lines) {
  std::string text;
  bool has_routers = c.args.has("router");
  if (has_routers) text = fmt::format("routers: {}\n", fmt::join(c.args.all("router"), ", "));
  for (const agentlib::AgentLine& line : lines) {
    const bool is_replaced =
        line.key == "pass" || line.key == "token" || line.key == "tenant" ||
        (line.key == "routers" && c.args.has("router")) ||
        (line.key == "name" && agent::instance_of(c.args.text("SERVICE"), line.value).empty());
    if (!is_replaced && !is_invalid(line)) text += line.text + '\n';
    has_routers = has_routers || line.key == "routers";
  }
  if (has_routers) return text;
  return wrong_usage(
      "specify the address at which the service's instances reach the router: --router ADDRESS");
}

// A new file can be read only by its owner, because anyone with the pass can act as the service.
Status write_agent_file(const std::string& path, const std::string& text) {
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (::access(path.c_str(), F_OK) == 0) {
    if (auto ok = file->take_readers_of(path); !ok) return ok;
  }
  if (auto ok = file->write(text); !ok) return ok;
  return file->commit();
}

bool is_gateway_url(std::string_view text) {
  const auto has_scheme = [&](std::string_view scheme) {
    return text.starts_with(scheme) && text.size() > scheme.size();
  };
  return std::ranges::any_of(std::array{"wss://", "ws://", "https://", "http://"}, has_scheme) &&
         text.find_first_of(" ,") == std::string_view::npos;
}

// Returns the seconds that --days or --lasts asks for.
Result<std::uint64_t> lifetime_s(const Context& c) {
  if (!c.args.has("lasts"))
    return std::min<std::uint64_t>(c.args.number("days"), UINT32_MAX) * 86'400;
  if (c.args.has("days")) return wrong_usage("--days and --lasts cannot be combined");
  return static_cast<std::uint64_t>(
      std::chrono::ceil<std::chrono::seconds>(c.args.duration("lasts")).count());
}

Result<api::CreatePassRequest> request_of(const Context& c) {
  const auto lasts_s = lifetime_s(c);
  if (!lasts_s) return std::unexpected(lasts_s.error());
  if (c.args.has("router") && !c.args.has("file")) return wrong_usage("--router needs --file");
  if (c.args.has("users") && c.args.has("act-for"))
    return wrong_usage("--users and --act-for cannot be combined");
  for (const std::string& router : c.args.all("router")) {
    const auto ok = is_gateway_url(router) ? Status() : check_value(Kind::kAnyRouter, router);
    if (!ok) return wrong_usage("--router: " + ok.error().message());
  }
  const auto number = [&](std::string_view name) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(c.args.number(name), UINT32_MAX));
  };
  api::CreatePassRequest request;
  request.set_service(c.args.text("SERVICE"));
  request.set_tenant(number("tenant"));
  request.set_lasts_s(*lasts_s);
  for (const std::string& offer : c.args.all("offer"))
    request.add_offer(offer);
  for (const std::string& call : c.args.all("call"))
    request.add_call(call);
  for (const std::string& want : c.args.all("want"))
    request.add_want(typed_selector(want));
  for (const std::string& tool : c.args.all("tool"))
    request.add_tools(tool);
  for (const std::string& service : c.args.all("act-for")) {
    if (auto ok = agent::check_service(service); !ok)
      return wrong_usage("--act-for: " + ok.error().message());
    request.add_act_for(service);
  }
  request.set_users(c.args.has("users"));
  request.set_weight(number("weight"));
  if (c.args.has("instances")) request.set_instances(number("instances"));
  return request;
}

Result<agent::Pass> pass_in_file(const std::string& path, const Lines& lines) {
  const std::string text = agentlib::pass_in(lines);
  if (text.empty()) {
    const char* hint = std::ranges::any_of(lines, is_invalid)
                           ? "; expected a line with only the pass, or 'pass: PASS'"
                           : "";
    return fail(ErrorCode::kNotFound, path + " has no pass (credential)" + hint);
  }
  auto pass = agent::parse_pass(text);
  if (!pass) return fail(ErrorCode::kCorrupt, path + ": " + pass.error().message());
  return pass;
}

// The passes of release 0.3.0 allow all selectors, and scripts for that release never give --want.
void keep_selectors(const agent::PassClaims& old, api::CreatePassRequest& request) {
  if (old.want || !request.want().empty()) return;
  if (old.service != request.service() || old.tenant != request.tenant()) return;
  request.set_any_selector(true);
  request.add_want("*");  // has the same effect at a router of release 0.4.0
}

Result<agent::Pass> pass_to_show(const Context& c) {
  if (!c.args.has("FILE")) {
    const char* text = std::getenv(agent::kPassVariable);
    if (text == nullptr)
      return wrong_usage("specify the file that contains the pass, or set SLUICE_PASS");
    return agent::parse_pass(trimmed(text));
  }
  const std::string path = c.args.text("FILE");
  const auto lines = agentlib::read_agent_lines(path);
  if (!lines) return std::unexpected(lines.error());
  return pass_in_file(path, *lines);
}

std::string end_text(std::uint64_t expires_s, bool is_ending, const Paint& paint) {
  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  const std::string date = agent::pass_date_text(static_cast<std::uint32_t>(expires_s));
  if (now_s >= expires_s) return paint.bad(date + ", has expired");
  const std::string text = date + ", in " + duration_text((expires_s - now_s) * kNsPerSecond);
  return is_ending ? paint.warn(text) : text;
}

std::vector<std::string> wants_of(const agent::PassClaims& claims) {
  return claims.want.value_or(std::vector<std::string>{"*"});
}

void write_claims(JsonWriter& json, const agent::PassClaims& claims) {
  json.member("id", agent::pass_id_text(claims.id)).member("service", claims.service);
  json.member("tenant", std::uint32_t{claims.tenant});
  json.member("issued_s", claims.issued_s).member("expires_s", claims.expires_s);
  json.list("offer", claims.offer).member("weight", claims.weight);
  if (!claims.call.empty()) json.list("call", claims.call);
  if (!claims.tools.empty()) json.list("tools", claims.tools);
  if (!claims.act_for.empty()) json.list("act_for", claims.act_for);
  json.member("users", claims.users).member("sealed", claims.sealed);
  json.list("want", wants_of(claims));
  json.member("instances", claims.instances);
  json.member("key", claims.key == 0 ? std::string() : agent::key_id_text(claims.key));
}

std::string claims_text(const agent::PassClaims& claims, const Paint& paint) {
  const bool is_ending = !agent::pass_warning(claims, realtime_ns() / kNsPerSecond).empty();
  Fields fields;
  fields.add("id", agent::pass_id_text(claims.id));
  fields.add("service", claims.service);
  fields.add("tenant", std::to_string(claims.tenant));
  fields.add("issued", agent::pass_date_text(claims.issued_s));
  fields.add("expires", end_text(claims.expires_s, is_ending, paint));
  fields.add("may offer",
             claims.offer.empty() ? "nothing" : fmt::format("{}", fmt::join(claims.offer, " ")));
  const std::string wants = printable(fmt::format("{}", fmt::join(wants_of(claims), " ")));
  fields.add("may subscribe", wants.empty() ? "nothing" : wants);
  fields.add("highest weight", std::to_string(claims.weight));
  fields.add("instances", with_commas(claims.instances) + " at each router");
  if (claims.key != 0) fields.add("key", agent::key_id_text(claims.key));
  if (!claims.call.empty()) {
    fields.add(
        "may call",
        fmt::format("{}{}", fmt::join(claims.call, " "),
                    claims.sealed
                        ? ""
                        : ", and only through a gateway unless end-to-end encryption is required"));
  }
  if (!claims.tools.empty()) {
    fields.add("tools", printable(fmt::format("{}, and only through a gateway",
                                              fmt::join(claims.tools, " "))));
  }
  if (claims.users) fields.add("users", "its instances are users who sign in at a gateway");
  if (!claims.act_for.empty())
    fields.add("may act for", fmt::format("any user of {}", fmt::join(claims.act_for, " ")));
  if (claims.sealed) fields.add("encrypted", "its agents neither make nor accept plaintext calls");
  if (claims.has_unknown)
    fields.add("more", paint.warn("contains claims that only a newer release understands"));
  return fields.text(paint);
}

// Returns labelled texts that are equal for two passes with the same permissions.
std::vector<std::pair<std::string_view, std::string>> permissions_of(agent::PassClaims claims) {
  config::drop_no_call(claims);
  const auto list = [](const std::vector<std::string>& entries, std::string_view if_empty) {
    const std::set<std::string> sorted(entries.begin(), entries.end());
    return sorted.empty() ? std::string(if_empty) : fmt::format("{}", fmt::join(sorted, " "));
  };
  return {{"service", claims.service},
          {"tenant", std::to_string(claims.tenant)},
          {"may offer", list(claims.offer, "nothing")},
          {"may call", list(claims.call, claims.tools.empty() ? "everything" : "only its tools")},
          {"tools", list(claims.tools, "those of the servers that it may call")},
          {"may subscribe", list(wants_of(claims), "nothing")},
          {"highest weight", std::to_string(claims.weight)},
          {"instances", with_commas(claims.instances)},
          {"users", claims.users ? "yes" : "no"},
          {"may act for", list(claims.act_for, "nobody")},
          {"encrypted", claims.sealed ? "yes" : "no"}};
}

void warn_of_differences(const Context& c, const agent::PassClaims& old,
                         const agent::PassClaims& next) {
  const auto before = permissions_of(old);
  const auto after = permissions_of(next);
  if (before == after) return;
  std::string text = fmt::format(
      "warning: the new pass in {} has different permissions ('sluice pass renew' keeps them):\n",
      printable(c.args.text("file")));
  for (std::size_t i = 0; i < before.size(); ++i) {
    if (before[i] == after[i]) continue;
    text += fmt::format("  {}: {} -> {}\n", before[i].first, printable(before[i].second),
                        printable(after[i].second));
  }
  c.environment.err(text);
}

// Returns the file's text with another pass. A file in UTF-16 becomes UTF-8; in any other file,
// all remaining bytes stay the same.
Result<std::string> with_pass(const std::string& path, const std::string& old,
                              const std::string& next) {
  auto text = read_data(path, kMaxSecretFileBytes);
  if (text && !text->contains(old)) text = read_text(path, kMaxSecretFileBytes);
  if (!text) return text;
  if (!text->contains(old))
    return fail(ErrorCode::kUnavailable, path + " has just changed; try again");
  for (std::size_t at = 0; (at = text->find(old, at)) != std::string::npos; at += next.size())
    text->replace(at, old.size(), next);
  return text;
}

// New passes by old pass and holder. Copies of a file keep sharing one pass and its instance limit.
using Successors = std::map<std::pair<std::string, std::string>, std::string>;

Result<agent::Pass> renew_file(const Context& c, const std::string& path, std::uint64_t lasts_s,
                               Successors& successors) {
  if (std::error_code ignored; path == "-" || std::filesystem::is_other(path, ignored))
    return wrong_usage(path + " is not a regular file, so its pass cannot be replaced");
  const auto lines = agentlib::read_agent_lines(path);
  if (!lines) return std::unexpected(lines.error());
  if (auto old = pass_in_file(path, *lines); !old) return old;
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (auto ok = file->take_attributes_of(path); !ok) return std::unexpected(ok.error());
  api::RenewPassRequest request;
  request.set_pass(agentlib::pass_in(*lines));
  request.set_lasts_s(lasts_s);
  if (const std::string name = agentlib::value_of(*lines, "name"); check_agent_name(name))
    request.set_name(name);
  std::string& next = successors[{request.pass(), request.name()}];
  if (next.empty()) {
    const auto reply = c.client.call(request);
    if (!reply) return fail(reply.error(), path);
    next = reply->pass();
  }
  auto pass = agent::parse_pass(next);
  if (!pass) return fail(pass.error(), "invalid response from the router");
  const auto text = with_pass(path, request.pass(), next);
  if (!text) return std::unexpected(text.error());
  if (auto ok = file->write(*text); !ok) return std::unexpected(ok.error());
  if (auto ok = file->commit(); !ok) return std::unexpected(ok.error());
  api::RetirePassRequest retired;
  retired.set_pass(request.pass());
  if (!c.client.call(retired))
    c.environment.err("warning: the router may keep warning about the old pass\n");
  config::drop_no_call(pass->claims);
  return pass;
}

std::string render_list(const api::ListPassesReply& reply, const Paint& paint) {
  if (reply.passes().empty()) return "no agent is registered at this router with a matching pass\n";
  Table table({"ID", ">TENANT", "SERVICE", ">AGENTS", "KEY", "EXPIRES"});
  for (const auto& pass : reply.passes()) {
    table.row({printable(pass.id()), std::to_string(pass.tenant()), printable(pass.service()),
               with_commas(pass.agents()), printable(pass.key()),
               end_text(pass.expires_s(), pass.ending(), paint)});
  }
  return table.text(paint) + (reply.more() ? "there are more passes than the list shows\n" : "");
}

}  // namespace
}  // namespace passes

Outcome pass_create(Context& c) {
  auto request = passes::request_of(c);
  if (!request) return std::unexpected(request.error());
  const bool to_file = c.args.has("file");
  passes::Lines old_lines;
  if (to_file) old_lines = agentlib::read_agent_lines(c.args.text("file")).value_or(old_lines);
  const bool is_bare = !c.args.has("router") && passes::has_only_pass(old_lines);
  const auto lines = to_file && !is_bare ? passes::other_lines(c, old_lines) : std::string();
  if (!lines) return std::unexpected(lines.error());
  const auto old = agent::parse_pass(agentlib::pass_in(old_lines));
  if (old) passes::keep_selectors(old->claims, *request);
  const auto reply = c.client.call(*request);
  if (!reply) return std::unexpected(reply.error());
  auto pass = agent::parse_pass(reply->pass());
  if (!pass)
    return fail(ErrorCode::kCorrupt, "invalid response from the router: " + pass.error().message());
  if (pass->claims.tools != c.args.all("tool") || pass->claims.users != c.args.has("users")) {
    return fail(ErrorCode::kUnsupported,
                "the router's release supports neither --tool nor --users; upgrade it");
  }
  config::drop_no_call(pass->claims);
  if (pass->claims.call != c.args.all("call")) {
    return fail(ErrorCode::kUnsupported,
                "the router's release does not support --call; upgrade it");
  }
  if (c.args.has("want") && !pass->claims.want) {
    return fail(ErrorCode::kUnsupported,
                "the router's release does not support --want; upgrade it");
  }
  if (pass->claims.act_for != c.args.all("act-for")) {
    return fail(ErrorCode::kUnsupported,
                "the router's release does not support --act-for; upgrade it");
  }
  if (to_file) {
    const std::string text =
        fmt::format("{}{}\n{}", is_bare ? "" : "pass: ", reply->pass(), *lines);
    if (auto ok = passes::write_agent_file(c.args.text("file"), text); !ok) {
      return std::unexpected(ok.error());
    }
    if (std::ranges::any_of(old_lines, passes::is_invalid))
      c.environment.err("warning: lines that are not 'key: value' were removed from the file\n");
    if (old) passes::warn_of_differences(c, old->claims, pass->claims);
  }
  if (!c.json) {
    c.print(to_file ? passes::claims_text(pass->claims, c.paint) : reply->pass() + '\n');
    return kDone;
  }
  JsonWriter json;
  passes::write_claims(json.begin_object(), pass->claims);
  if (!to_file) json.member("pass", reply->pass());
  c.print(json.end_object().take());
  return kDone;
}

// One file that cannot be renewed does not stop the others.
Outcome pass_renew(Context& c) {
  const auto lasts_s = passes::lifetime_s(c);
  if (!lasts_s) return std::unexpected(lasts_s.error());
  if (*lasts_s == 0 && (c.args.has("days") || c.args.has("lasts")))
    return wrong_usage("the lifetime of a pass must be at least one second");
  passes::Successors successors;
  bool has_failed = false;
  JsonWriter json;
  json.begin_object().key("files").begin_array();
  for (const std::string& path : c.args.all("FILE")) {
    const auto pass = passes::renew_file(c, path, *lasts_s, successors);
    json.begin_object().member("file", agent::without_passes(path));
    if (pass) {
      const agent::PassClaims& claims = pass->claims;
      passes::write_claims(json, claims);
      if (!c.json) {
        c.print(fmt::format("{}: the new pass {} of {} expires at {}\n", printable(path),
                            agent::pass_id_text(claims.id), claims.service,
                            passes::end_text(claims.expires_s, false, c.paint)));
      }
    } else {
      has_failed = true;
      const std::string error = agent::without_passes(pass.error().message());
      json.member("error", error);
      if (!c.json) c.environment.err(fmt::format("sluice: {}\n", printable(error)));
    }
    json.end_object();
  }
  if (c.json) c.print(json.end_array().end_object().take());
  return has_failed ? kFailed : kDone;
}

Outcome pass_show(Context& c) {
  auto pass = passes::pass_to_show(c);
  if (!pass) return std::unexpected(pass.error());
  config::drop_no_call(pass->claims);
  const agent::PassClaims& claims = pass->claims;
  if (!c.json) {
    c.print(passes::claims_text(claims, c.paint));
    return kDone;
  }
  const std::uint64_t now_s = realtime_ns() / kNsPerSecond;
  JsonWriter json;
  passes::write_claims(json.begin_object(), claims);
  json.member("ending", !agent::pass_warning(claims, now_s).empty());
  c.print(json.member("ended", now_s >= claims.expires_s).end_object().take());
  return kDone;
}

Outcome pass_list(Context& c) {
  api::ListPassesRequest request;
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  request.set_ending(c.args.has("ending"));
  return show(c, c.client.call(request), passes::render_list);
}

}  // namespace sluice::cli
