// cluster join-token, check, events, keys
#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "config/change/join_token.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace {

std::string render_keys(const api::ListKeysReply& r, const Paint& paint) {
  Table table({"KEY", "HERE", ">ROUTERS", ">IN USE BY"});
  for (const auto& k : r.keys()) {
    const auto all = k.routers() == r.routers();
    const auto have = fmt::format("{} of {}", k.routers(), r.routers());
    table.row({k.fingerprint(), k.primary_here() ? paint.good("in use") : yes_no(k.here()),
               all ? have : paint.warn(have), fmt::format("{}", k.primary())});
  }
  std::string text = table.text(paint);
  if (r.others() > 0) {
    text += paint.warn(counted(r.others(), "node does not report which keys it has",
                               "nodes do not report which keys they have")) +
            "\n";
  }
  return text;
}

std::string render_check(const api::CheckClusterReply& r, const Paint& paint) {
  Table table({"ROUTER", "STATE", ">AGENTS", "COMPLETE", ">BEHIND", ">REPAIRED"});
  for (const auto& router : r.routers()) {
    const bool connected = router.connected();
    const auto with_time = [](std::uint64_t number, std::uint64_t time_ns, const char* after) {
      if (number == 0 || time_ns == 0) return with_commas(number);
      return fmt::format("{}, {}{}", with_commas(number), duration_text(time_ns), after);
    };
    table.row({printable(router.name()),
               !router.up()      ? paint.bad("down for " + duration_text(router.down_ns()))
               : router.silent() ? paint.bad("silent")
               : connected       ? paint.good("up")
                                 : paint.warn("not connected"),
               with_commas(router.agents()), yes_no(router.complete()),
               connected ? with_time(router.behind(), router.behind_ns(), "") : "-",
               with_time(router.repaired(), router.repaired_age_ns(), " ago")});
  }
  std::string text = r.routers().empty() ? "this router does not know any other routers\n"
                                         : table.text(paint) + "\n";
  const bool told = std::ranges::any_of(r.routers(), [](const auto& o) { return o.connected(); });
  text += told ? fmt::format("{} of this router {} known to the others\n",
                             counted(r.agents(), "agent"), r.agents() == 1 ? "is" : "are")
               : "no other router is connected, so none knows this router's agents\n";
  for (const auto& note : r.notes())
    text += reworded(note) + "\n";
  if (r.findings_size() > 0) text += "\n" + counted(r.findings_size(), "finding") + "\n";
  for (const auto& finding : r.findings())
    text += "  " + paint.warn(reworded(finding)) + "\n";
  return text;
}

// Whether all routers had taken this step with the key before.
bool was_done(const api::ListKeysReply& before, api::KeyStep step, const std::string& fingerprint) {
  const auto& keys = before.keys();
  const auto key = std::ranges::find_if(
      keys, [&](const auto& one) { return one.fingerprint().starts_with(fingerprint); });
  if (key == keys.end()) return step == api::KEY_REMOVE;
  return step != api::KEY_REMOVE &&
         (step == api::KEY_ADD ? key->routers() : key->primary()) == before.routers();
}

Outcome step_key(Context& c, api::KeyStep step, std::string_view done) {
  api::StepKeyRequest request;
  request.set_step(step);
  request.set_key(c.args.text("KEY"));
  if (request.key() == "-") {
    const auto key = read_only_value("-");
    if (!key) return wrong_usage(key.error().message());
    request.set_key(*key);
  }
  request.set_others_done(c.args.has("others-done"));
  if (step != api::KEY_ADD && !c.args.has("KEY")) {
    return wrong_usage("KEY is missing; run 'sluice cluster keys list' to see the keys");
  }
  const auto before = is_idempotent(c) ? c.client.call(api::ListKeysRequest{})
                                       : Result<api::ListKeysReply>(api::ListKeysReply());
  if (!before) return std::unexpected(before.error());
  const auto reply = c.client.call(request);
  if (step == api::KEY_REMOVE && is_refused_as(reply, ErrorCode::kNotFound) &&
      was_done(*before, step, request.key()))
    return already_deleted(c, reply.error());
  if (!reply) return std::unexpected(reply.error());
  const bool changed = !is_idempotent(c) || !was_done(*before, step, reply->fingerprint());
  c.print(c.json    ? end_with_changed(c, JsonWriter().begin_object().fields(*reply), changed)
          : changed ? fmt::format("key {} {}, announced to {}\n", reply->fingerprint(), done,
                                  counted(reply->routers(), "router"))
                    : std::string(kNothingChanged));
  return kDone;
}

std::string event_line(const api::ClusterEvent& e) {
  std::string text = fmt::format("{}  {:<11}", time_text(e.time_ns()), e.kind());
  if (!e.node().empty()) text += fmt::format(" {}", printable(e.node()));
  if (!e.address().empty()) text += " at " + e.address();
  if (!e.from().empty() && e.from() != e.node()) text += ", reported by " + printable(e.from());
  if (!e.reason().empty()) text += ": " + printable(e.reason());
  text += '\n';
  return text;
}

}  // namespace

Outcome cluster_join_token(Context& c) {
  api::JoinTokenRequest request;
  request.set_tenants(c.args.has("tenants"));
  const auto reply = c.client.call(request);
  if (!reply) return std::unexpected(reply.error());
  if (request.tenants() &&
      config::parse_join_token(reply->token()).value_or(config::JoinToken()).tenants.empty()) {
    return fail(ErrorCode::kUnsupported,
                "the control plane is too old to export tenants; restart it, or run this command "
                "on another router");
  }
  c.print(c.json ? JsonWriter().value(*reply).take() : reply->token() + "\n");
  return kDone;
}

Outcome cluster_check(Context& c) {
  api::CheckClusterRequest request;
  request.set_all_routers(true);
  const auto reply = c.client.call(request);
  if (auto shown = show(c, reply, render_check); !shown) return shown;
  return reply->findings().empty() ? kDone : kFailed;
}

Outcome cluster_keys(Context& c) {
  const auto action = c.args.text("ACTION");
  if (action == "add") return step_key(c, api::KEY_ADD, "added");
  if (action == "use") return step_key(c, api::KEY_USE, "in use");
  if (action == "remove") return step_key(c, api::KEY_REMOVE, "removed");
  if (c.args.has("KEY")) return wrong_usage("'sluice cluster keys list' takes no KEY");
  return show(c, c.client.call(api::ListKeysRequest{}), render_keys);
}

Outcome cluster_events(Context& c) {
  constexpr auto kGrace = std::chrono::seconds(5);  // lets the control plane end the stream first
  constexpr auto kForEver = std::chrono::hours(24 * 365);
  api::ClusterEventsRequest request;
  request.set_from_start(c.args.has("all"));
  if (c.args.has("count")) request.set_count(static_cast<std::uint32_t>(c.args.number("count")));
  c.client.set_timeout(kForEver);
  if (c.args.has("for")) {
    const auto time = std::chrono::ceil<std::chrono::seconds>(c.args.duration("for"));
    request.set_timeout_s(static_cast<std::uint32_t>(time.count()));
    c.client.set_timeout(time + kGrace);
  }
  const auto done = c.client.call(request, [&](const api::ClusterEvent& event) {
    return c.print(c.json ? JsonWriter(false).value(event).take() : event_line(event));
  });
  if (!done) return std::unexpected(done.error());
  return kDone;
}

}  // namespace sluice::cli
