#include "config/change/gateway_edit.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "config/change/candidate.hpp"
#include "config/change/gateway_grants.hpp"
#include "config/change/rewrite.hpp"
#include "config/schema/table_entry.hpp"

namespace sluice::config {
namespace {

Node gateway_node(const Result<Node>& document) {
  const Node* const section = document ? document->find("gateway") : nullptr;
  return section != nullptr ? *section : Node();
}

std::vector<ShownChange> changed_settings(Node before, Node after) {
  const auto grants = changed_grants(before, after);
  for (Node* section : {&before, &after}) {
    [[maybe_unused]] const Status removed = set_grants(*section, {.kind = Node::Kind::kList});
  }
  auto changes = shown_changes(before, after, UnknownKeys::kShown, gateway_section());
  changes.insert(changes.end(), grants.begin(), grants.end());
  return changes;
}

}  // namespace

Result<NamedKey> find_gateway_key(std::string_view name) {
  if (name.starts_with("gateway.")) name.remove_prefix(name.find('.') + 1);
  if (name.starts_with("sign-in.grants")) {
    return fail(ErrorCode::kInvalidArgument,
                "a grant has no name; add or delete it by its content, as in `sluice gateway add "
                "sign-in.grants claim=groups has=engineering call=mcp/demo`");
  }
  auto key = find_key(name, {}, false, false, gateway_section());
  if (!key || !key->info->has_keys()) return key;
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("'{0}' has keys of its own; `sluice gateway show {0}` lists them", name));
}

Result<std::string> edit_gateway(std::string_view text, const std::string& file,
                                 const GatewayEdit& edit) {
  const std::string present = text.empty()
                                  ? "# Change it with `sluice gateway set` or with an editor; see "
                                    "sluice-gateway(8).\ngateway:\n  listen: " +
                                        sluice::to_string(Gateway().listen) + "\n"
                                  : std::string(text);
  auto document = document_of(present, file);
  if (!document) return std::unexpected(document.error());
  Node section = gateway_node(document);
  if (auto ok = edit(section); !ok) return std::unexpected(ok.error());
  if (auto ok = put_value(*document, {"gateway"}, std::move(section)); !ok)
    return fail(ok.error(), "cannot change " + file);
  auto next = rewrite(present, *document);
  if (!next) return fail(next.error(), "cannot change " + file);
  if (const auto checked = parse_gateway(*next, file); !checked)
    return std::unexpected(checked.error());
  return next;
}

Result<std::string> change_gateway(std::string_view text, const std::string& file,
                                   const GatewayChanges& changes) {
  return edit_gateway(text, file, [&](Node& section) -> Status {
    for (const auto& [name, given] : changes) {
      const auto key = find_gateway_key(name);
      if (!key) return std::unexpected(key.error());
      const auto value = given ? literal_value(*key->info, *given) : Node();
      if (!value) return std::unexpected(value.error());
      if (auto ok = put_value(section, key->path, given ? std::optional(*value) : std::nullopt);
          !ok)
        return ok;
    }
    return {};
  });
}

Gateway reloadable_gateway(const Gateway& running, Gateway next) {
  const bool switches_tls = running.certificate.empty() != next.certificate.empty();
  // The URL decides which Host header is accepted, so it changes together with the clients' path.
  if (switches_tls || running.listen != next.listen || running.behind_proxy != next.behind_proxy ||
      running.insecure != next.insecure)
    next.url = running.url;
  if (switches_tls) {
    next.certificate = running.certificate;
    next.key = running.key;
  }
  next.listen = running.listen;
  next.behind_proxy = running.behind_proxy;
  next.insecure = running.insecure;
  next.router = running.router;
  next.metrics_listen = running.metrics_listen;
  return next;
}

Effects gateway_effects(std::string_view before, std::string_view after, const std::string& file) {
  Effects effects{.changes = changed_settings(gateway_node(document_of(before, file)),
                                              gateway_node(document_of(after, file)))};
  const auto old = parse_gateway(before, file);
  const auto next = parse_gateway(after, file);
  if (!old || !next) return effects;
  const auto reloaded_keys = gateway_keys(reloadable_gateway(*old, *next));
  const auto old_keys = gateway_keys(*old);
  const auto new_keys = gateway_keys(*next);
  for (std::size_t i = 0; i < old_keys.size(); ++i) {
    const GatewayKey& key = old_keys[i];
    const std::string restart(
        before.empty() || reloaded_keys[i].value != new_keys[i].value ? kGatewayUnit : "");
    const auto change = std::ranges::find(effects.changes, key.name, &ShownChange::key);
    if (change != effects.changes.end()) {
      change->restart = restart;
    } else if (key.value != new_keys[i].value) {
      effects.indirect.push_back({key.name, key.value, new_keys[i].value, restart});
    }
  }
  const auto is_new = [&](const std::string& user) {
    return std::ranges::count(old->sign_in.blocked, user) == 0;
  };
  for (const std::string& user : old->sign_in.blocked) {
    if (std::ranges::count(next->sign_in.blocked, user) != 0) continue;
    effects.notes.push_back(config::cited(user) + " is no longer blocked");
    if (std::ranges::any_of(next->sign_in.blocked, is_new))
      effects.notes.back() += "; `sluice gateway add sign-in.blocked USER` keeps the other users";
  }
  return effects;
}

}  // namespace sluice::config
