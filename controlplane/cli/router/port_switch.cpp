// port disable, port enable. Both commit ports[].enabled, so the state survives a restart, appears
// in the history and can be rolled back.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "config/change/candidate.hpp"
#include "config/change/document_tree.hpp"
#include "config/change/rewrite.hpp"
#include "controlplane/cli/config/config_commit.hpp"
#include "controlplane/cli/config/config_keys.hpp"
#include "controlplane/cli/router/port_text.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace {

// Enabling removes the key, so that earlier releases can read the file again.
Result<std::string> with_port_enabled(const std::string& text, const std::string& file,
                                      const std::string& port, bool enabled) {
  auto document = config::document_of(text, file);
  if (!document) return std::unexpected(document.error());
  const auto key = find_key("ports." + port + ".enabled", *document, false);
  if (!key) return std::unexpected(key.error());
  std::optional<config::Node> value;
  if (!enabled) value = config::Node{.kind = config::Node::Kind::kScalar, .text = "false"};
  if (auto ok = config::put_value(*document, key->path, std::move(value)); !ok)
    return std::unexpected(ok.error());
  auto changed = config::rewrite(text, *document);
  if (!changed)
    return fail(changed.error(), "cannot change " + file + "; use `sluice config edit`");
  return changed;
}

Outcome switch_port(Context& c, bool enabled) {
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  const std::string port = c.args.text("PORT");
  if (router->is_running) {
    api::ListPortsRequest request;
    request.set_port(port);
    const auto reply = c.client.call(request);
    if (!reply) return std::unexpected(reply.error());
    if (std::ranges::any_of(reply->ports(), has_old_dataplane)) {
      return fail(ErrorCode::kUnsupported, needs_newer_dataplane("disable and enable ports"),
                  ErrorSource::kRemote);
    }
  }
  return commit_edit(c, *router, [&](const std::string& text) {
    return with_port_enabled(text, router->file, port, enabled);
  });
}

}  // namespace

Outcome port_disable(Context& c) {
  return switch_port(c, false);
}

Outcome port_enable(Context& c) {
  return switch_port(c, true);
}

}  // namespace sluice::cli
