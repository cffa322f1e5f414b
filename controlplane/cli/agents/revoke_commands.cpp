// revoke, revoked: withdraw passes and tokens at all routers
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sdk/core/session/identity.hpp"
#include "sluice/agent/auth.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"

namespace sluice::cli {
namespace revoke_commands {
namespace {

constexpr std::size_t kPerRequest = 1000;
constexpr int kMostShown = 10;
constexpr std::size_t kLongestId = 36;
constexpr std::chrono::seconds kLongestWait{60};
constexpr std::chrono::seconds kForTheDisk{25};

// Returns what must be revoked so that the file is useless, and puts its tenant into the request.
Result<std::string> read_credential(const std::string& path, api::RevokeRequest& request) {
  const auto lines = agentlib::read_agent_lines(path);
  if (!lines) return std::unexpected(lines.error());
  if (const std::string text = agentlib::pass_in(*lines); !text.empty()) {
    const auto pass = agent::parse_pass(text);
    if (!pass) return fail(pass.error(), path);
    request.set_tenant(pass->claims.tenant);
    request.set_pass(text);
    return agent::pass_id_text(pass->claims.id);
  }
  agentlib::Identity identity;
  std::string name = agentlib::value_of(*lines, "name");
  if (!set_identity(identity, "tenant", agentlib::value_of(*lines, "tenant")) ||
      !parse_agent(name)) {
    return wrong_usage(path + " contains neither a pass nor the name and tenant of an agent");
  }
  request.set_tenant(identity.tenant);
  return name;
}

std::string unconfirmed_text(
    const google::protobuf::RepeatedPtrField<api::UnconfirmedRouter>& routers, const Paint& paint) {
  std::string text;
  for (const auto& router : routers) {
    text += fmt::format("{} {}: {}\n", paint.bad("not confirmed by"), printable(router.name()),
                        printable(router.reason()));
  }
  return text;
}

std::string render(const api::RevokeReply& r, const Paint& paint) {
  std::string text;
  for (int i = 0; i < std::min(r.revocations_size(), kMostShown); ++i) {
    const api::Revocation& record = r.revocations(i);
    text += fmt::format("{} {} {} of tenant {}\n",
                        record.undone() ? "undid the revocation of" : "revoked",
                        printable(record.kind()), printable(record.what()), record.tenant());
  }
  if (r.revocations_size() > kMostShown) {
    text += fmt::format("and {} more\n",
                        with_commas(static_cast<std::uint64_t>(r.revocations_size() - kMostShown)));
  }
  if (!r.revocations().empty() && !r.revocations(0).undone()) {
    text += fmt::format("ended {} at this router\n", counted(r.leases_ended(), "lease"));
    if (r.leases_ended() == 0)
      text +=
          "if an agent here still uses the credential, check tenant and spelling with `sluice "
          "agent show`\n";
  }
  for (const std::string& agent : r.static_agents()) {
    text += fmt::format(
        "{}: {} is a static agent and needs no credential; delete the agent to block it\n",
        paint.warn("warning"), printable(agent));
  }
  if (!r.error().empty())
    text +=
        fmt::format("{} this router: {}\n", paint.bad("not confirmed by"), printable(r.error()));
  if (!r.confirmed().empty())
    text += printable(fmt::format("confirmed by {}", fmt::join(r.confirmed(), ", "))) + "\n";
  text += unconfirmed_text(r.unconfirmed(), paint);
  if (!r.unconfirmed().empty())
    text +=
        "the change is saved and will be replicated when possible; 'sluice revoked' shows which "
        "routers do not have it yet\n";
  return text;
}

// The router dates a record after all passes and records that it knows, and has this machine's
// clock. Passes that are revoked by their ids need no clock.
void warn_of_clock(Context& c, const api::RevokeReply& reply) {
  const std::uint64_t latest_ns = realtime_ns() + agent::kTimestampWindowNs;
  for (const api::Revocation& record : reply.revocations()) {
    if (record.undone() || record.kind() == "pass" || record.time_ns() <= latest_ns) continue;
    c.environment.err(fmt::format(
        "warning: this machine's clock seems to be behind: the router knows a pass or revocation "
        "dated {}. Passes that were issued later still work; set the clock, and revoke again\n",
        time_text(record.time_ns())));
    return;
  }
}

// Returns the first signed-in user whose agent is named. Call this before the revocation, which
// removes the agent that an id refers to.
std::string signed_in_user(Context& c, const std::vector<std::string>& all) {
  int lookups = 0;
  for (std::string name : all) {
    if (parse_id(name) && lookups++ < kMostShown) {
      api::ShowAgentRequest request;
      request.set_agent(name);
      if (const auto shown = c.client.call(request)) name = shown->name();
    }
    std::string user = agent::user_of_instance(std::string_view(name).substr(name.rfind('/') + 1));
    if (!user.empty()) return user;
  }
  return {};
}

}  // namespace
}  // namespace revoke_commands

Outcome revoke_credentials(Context& c) {
  api::RevokeRequest request;
  std::vector<std::string> all = c.args.all("WHAT");
  if (all.empty() != c.args.has("file"))
    return wrong_usage("specify either what to revoke, or --file");
  // A secret must not reach the router's log.
  if (std::ranges::any_of(all, [](const std::string& what) {
        return !what.contains('/') && what.size() > revoke_commands::kLongestId;
      })) {
    return wrong_usage(
        "specify the id of a pass or the name of an agent, not the pass or token itself; or use "
        "--file");
  }
  if (c.args.has("file")) {
    auto what = revoke_commands::read_credential(c.args.text("file"), request);
    if (!what) return std::unexpected(what.error());
    all.push_back(std::move(*what));
    if (c.args.has("tenant") && c.args.number("tenant") != request.tenant())
      return wrong_usage(fmt::format("the file belongs to tenant {}, which differs from --tenant",
                                     request.tenant()));
  } else if (c.args.has("tenant")) {
    request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  } else {
    return wrong_usage("--tenant is required, unless --file is given");
  }
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(c.args.duration("wait"));
  if (wait > revoke_commands::kLongestWait) return wrong_usage("--wait may be at most 60 seconds");
  if (!c.args.has("timeout")) c.client.set_timeout(wait + revoke_commands::kForTheDisk);
  request.set_undo(c.args.has("undo"));
  const std::string user = request.undo() ? "" : revoke_commands::signed_in_user(c, all);

  api::RevokeReply total;
  for (std::size_t first = 0; first < all.size(); first += revoke_commands::kPerRequest) {
    const std::size_t end = std::min(all.size(), first + revoke_commands::kPerRequest);
    request.clear_what();
    for (std::size_t i = first; i < end; ++i)
      request.add_what(all[i]);
    // A router that confirms the last records has all earlier ones.
    request.set_wait_ms(end == all.size() ? static_cast<std::uint32_t>(wait.count()) : 0);
    auto reply = c.client.call(request);
    if (!reply && first == 0) return std::unexpected(reply.error());
    if (!reply)
      return fail(reply.error(), fmt::format("only the first {} entries were processed", first));
    reply->set_leases_ended(reply->leases_ended() + total.leases_ended());
    total.clear_error();
    total.clear_confirmed();
    total.clear_unconfirmed();
    total.MergeFrom(*reply);
  }
  c.print(c.json ? JsonWriter().value(total).take() : revoke_commands::render(total, c.paint));
  revoke_commands::warn_of_clock(c, total);
  if (!user.empty()) {
    c.environment.err(
        fmt::format("warning: the signed-in user '{}' keeps access, because the gateway registers "
                    "the user again under a new name. Add the user to gateway.sign-in.blocked, and "
                    "reload each gateway\n",
                    printable(user)));
  }
  return total.error().empty() && total.unconfirmed().empty() ? kDone : kFailed;
}

Outcome list_revoked(Context& c) {
  api::ListRevocationsRequest request;
  request.set_filter_tenant(c.args.has("tenant"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  request.set_undone(c.args.has("all"));
  api::RevocationPage all;
  const auto done = c.client.call(request, [&](const api::RevocationPage& page) {
    all.MergeFrom(page);
    return true;
  });
  if (!done) return std::unexpected(done.error());
  if (c.json) {
    c.print(JsonWriter().value(all).take());
    return kDone;
  }
  Table table({">TENANT", "KIND", "WHAT", "STATE", "SINCE", "BY", "KEPT UNTIL"});
  for (const auto& record : all.revocations()) {
    table.row({std::to_string(record.tenant()), printable(record.kind()), printable(record.what()),
               record.undone() ? "undone" : "revoked", time_text(record.time_ns()),
               printable(record.user()),
               record.ends_ns() == 0 ? "-" : time_text(record.ends_ns())});
  }
  c.print((table.empty() ? "nothing is revoked\n" : table.text(c.paint)) +
          revoke_commands::unconfirmed_text(all.unconfirmed(), c.paint));
  return kDone;
}

}  // namespace sluice::cli
