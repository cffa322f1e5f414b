// pass create, show, list
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>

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

namespace sluice::cli {
namespace passes {
namespace {

// Returns the lines of the agent's file besides the pass. Of a file that exists, all stay that do
// not contradict the new pass.
Result<std::string> other_lines(const Context& c) {
  const std::string path = c.args.text("file");
  std::string text;
  bool has_routers = c.args.has("router");
  if (has_routers) text = fmt::format("routers: {}\n", fmt::join(c.args.all("router"), ", "));
  const auto lines = agentlib::read_agent_lines(path).value_or(std::vector<agentlib::AgentLine>());
  for (const agentlib::AgentLine& line : lines) {
    const bool is_router = line.key == "routers" && !c.args.has("router");
    const bool stays =
        line.key == "payload-keys" || line.key == "compress" || line.text.starts_with('#') ||
        is_router ||
        (line.key == "name" && !agent::instance_of(c.args.text("SERVICE"), line.value).empty());
    if (stays) text += line.text + '\n';
    has_routers = has_routers || is_router;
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

Result<api::CreatePassRequest> request_of(const Context& c) {
  if (c.args.has("days") && c.args.has("lasts")) {
    return wrong_usage("--days and --lasts cannot be combined");
  }
  if (c.args.has("router") && !c.args.has("file")) return wrong_usage("--router needs --file");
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
  request.set_lasts_s(
      c.args.has("lasts")
          ? static_cast<std::uint64_t>(
                std::chrono::ceil<std::chrono::seconds>(c.args.duration("lasts")).count())
          : std::uint64_t{number("days")} * 86'400);
  for (const std::string& offer : c.args.all("offer"))
    request.add_offer(offer);
  for (const std::string& call : c.args.all("call"))
    request.add_call(call);
  for (const std::string& want : c.args.all("want"))
    request.add_want(typed_selector(want));
  for (const std::string& tool : c.args.all("tool"))
    request.add_tools(tool);
  request.set_users(c.args.has("users"));
  request.set_weight(number("weight"));
  if (c.args.has("instances")) request.set_instances(number("instances"));
  return request;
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
  const std::string text = agentlib::pass_in(*lines);
  if (text.empty()) return fail(ErrorCode::kNotFound, path + " has no pass (credential)");
  auto pass = agent::parse_pass(text);
  if (!pass) return fail(ErrorCode::kCorrupt, path + ": " + pass.error().message());
  return pass;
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
  fields.add("ends", end_text(claims.expires_s, is_ending, paint));
  fields.add("may offer",
             claims.offer.empty() ? "nothing" : fmt::format("{}", fmt::join(claims.offer, " ")));
  const std::string wants = printable(fmt::format("{}", fmt::join(wants_of(claims), " ")));
  fields.add("may want", wants.empty() ? "nothing" : wants);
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
  if (claims.sealed) fields.add("sealed", "its agents neither make nor accept plaintext calls");
  if (claims.has_unknown)
    fields.add("more", paint.warn("contains claims that only a newer release understands"));
  return fields.text(paint);
}

std::string render_list(const api::ListPassesReply& reply, const Paint& paint) {
  if (reply.passes().empty()) return "no agent is registered at this router with a matching pass\n";
  Table table({"ID", ">TENANT", "SERVICE", ">AGENTS", "KEY", "ENDS"});
  for (const auto& pass : reply.passes()) {
    table.row({printable(pass.id()), std::to_string(pass.tenant()), printable(pass.service()),
               with_commas(pass.agents()), printable(pass.key()),
               end_text(pass.expires_s(), pass.ending(), paint)});
  }
  return table.text(paint) + (reply.more() ? "there are more passes, which expire later\n" : "");
}

}  // namespace
}  // namespace passes

Outcome pass_create(Context& c) {
  const auto request = passes::request_of(c);
  if (!request) return std::unexpected(request.error());
  const bool to_file = c.args.has("file");
  const auto lines = to_file ? passes::other_lines(c) : std::string();
  if (!lines) return std::unexpected(lines.error());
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
  if (to_file) {
    const std::string text = fmt::format("pass: {}\n{}", reply->pass(), *lines);
    if (auto ok = passes::write_agent_file(c.args.text("file"), text); !ok) {
      return std::unexpected(ok.error());
    }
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
