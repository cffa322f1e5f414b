#include "config/change/effects.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "config/change/candidate.hpp"
#include "config/change/named_key.hpp"
#include "config/change/takeover.hpp"
#include "config/change/yaml_text.hpp"
#include "config/load/memory_need.hpp"
#include "config/schema/value.hpp"

namespace sluice::config {
namespace {

// Agents have no defaults, and there may be very many.
Node effective_settings(Config config) {
  config.agents.clear();
  for (Peer& peer : config.peers)
    peer.agents.clear();
  return document_of(show_yaml(config), {}).value_or(Node());
}

std::vector<ShownChange> indirect_changes(const Config& before, const Config& after,
                                          const std::vector<ShownChange>& direct) {
  const Node settings = effective_settings(after);
  auto changes = shown_changes(effective_settings(before), settings);
  std::set<std::string, std::less<>> edited;
  for (const ShownChange& change : direct) {
    // The file may spell the name of an item in another way than `config show`.
    const auto key = find_key(change.key, settings, false);
    edited.insert(key ? text_of_path(key->path) : change.key);
    edited.insert(change.key);
  }
  std::erase_if(changes, [&](const ShownChange& change) {
    // `config show` omits some defaults, so a key can appear or disappear without a change.
    if (change.before == "-" || change.after == "-" || change.before.ends_with("(default)") ||
        change.after.ends_with("(default)"))
      return true;
    std::string_view key = change.key;
    while (!edited.contains(key) && key.contains('.'))
      key = key.substr(0, key.rfind('.'));
    return edited.contains(key);
  });
  return changes;
}

// A key that usually applies at once must wait if its value does not fit the running tables.
void mark_waiting(const Config& before, const Config& after, Effects& effects) {
  const Takeover takeover = take_over(before, after);
  for (const Difference& difference : takeover.differences) {
    for (auto* changes : {&effects.changes, &effects.indirect}) {
      const auto change = std::ranges::find(*changes, difference.key, &ShownChange::key);
      if (change != changes->end()) change->restart = difference.restart;
    }
  }
}

void note_default_policies(const Config& before, const Config& after,
                           std::vector<std::string>& notes) {
  for (const Capability& entry : after.capabilities) {
    const auto was_set = [&](const Capability& old) {
      return old.sets_policy && old.tenant == entry.tenant && old.address == entry.address;
    };
    if (!entry.sets_policy && std::ranges::any_of(before.capabilities, was_set)) {
      notes.push_back(fmt::format(
          "capabilities.{} has only thresholds, so it no longer overrides the policy of `sluice "
          "capability add` or of another entry; set its policy to prevent that",
          entry.address));
    }
    if (!entry.sets_policy || entry.policy != Capability().policy ||
        std::ranges::any_of(before.capabilities, was_set))
      continue;
    notes.push_back(
        fmt::format("capabilities.{} sets the policy 'turn'; if you chose another with `sluice "
                    "capability add`, repeat that policy in this entry",
                    entry.address));
  }
}

// Key files are not read here, so only the name shows that a tenant has one.
bool has_token_key(const Tenant& tenant) {
  return !tenant.token_key.empty() || !tenant.token_key_file.empty();
}

void note_locked_out_tenants(const Config& before, const Config& after,
                             std::vector<std::string>& notes) {
  std::map<std::uint16_t, const Tenant*> kept;
  for (const Tenant& tenant : after.tenants)
    kept.emplace(tenant.id, &tenant);
  for (const Tenant& tenant : before.tenants) {
    const auto next = kept.find(tenant.id);
    if (next == kept.end()) {
      notes.push_back(
          fmt::format("all agents and passes of tenant {} stop working; `sluice agent list "
                      "--tenant {}` shows the agents",
                      tenant.name, tenant.id));
    } else if (has_token_key(tenant) && !has_token_key(*next->second)) {
      notes.push_back(fmt::format(
          "tenant {0} loses its key, so its passes and tokens stop working; to keep them, keep "
          "tenants.{0}.{1}",
          tenant.name, tenant.token_key_file.empty() ? "token-key" : "token-key-file"));
    }
  }
}

// `config show` hides the keys of a tenant, also those that come from a file.
void replace_hidden_key(Node& tenant, const std::string& name, char digit) {
  const auto key = std::ranges::find(tenant.children, name, &Node::key);
  if (key == tenant.children.end() || key->text != kHidden) return;
  const Node* const file = tenant.find(name + "-file");
  if (file != nullptr && !file->text.empty()) {
    tenant.children.erase(key);
  } else {
    key->text.assign(32, digit);
  }
}

}  // namespace

std::vector<std::string> plaintext_tenant_notes(const Config& before, const Config& after) {
  const auto encrypts = [](const Tenant& tenant) { return tenant.seal != Seal::kOff; };
  if (std::ranges::none_of(after.tenants, encrypts)) return {};
  std::set<std::string_view> known;
  for (const Tenant& tenant : before.tenants)
    known.insert(tenant.name);
  std::vector<std::string> notes;
  for (const Tenant& tenant : after.tenants) {
    if (encrypts(tenant) || known.contains(tenant.name)) continue;
    notes.push_back(
        fmt::format("calls of the new tenant {0} are not encrypted; to encrypt them, run `sluice "
                    "config set tenants.{0}.seal offered`",
                    tenant.name));
  }
  return notes;
}

bool is_shown_at_commit(const Diagnostic& warning) {
  return warning.key.starts_with("rules") || warning.key.starts_with("jobs");
}

Result<std::string> loadable_settings(std::string_view shown_json) {
  auto document = document_of(shown_json, "the configuration in effect");
  if (!document) return std::unexpected(document.error());
  std::erase_if(document->children, [](const Node& section) { return section.key == "added"; });
  for (Node& section : document->children) {
    if (section.key != "tenants") continue;
    for (Node& tenant : section.children) {
      replace_hidden_key(tenant, "token-key", 'a');
      replace_hidden_key(tenant, "previous-token-key", 'b');
    }
  }
  return one_line(*document, Form::kFlow);
}

Result<Effects> effects_of(const std::string& before, const std::string& after,
                           const std::string& file) {
  const auto old_document = document_of(before, file);
  if (!old_document) return std::unexpected(old_document.error());
  const auto new_document = document_of(after, "the candidate");
  if (!new_document) return std::unexpected(new_document.error());
  Effects effects{.changes = shown_changes(*old_document, *new_document)};
  if (effects.changes.empty()) return effects;
  const Checked old = check_text(before, file);
  const Checked next = check_text(after, file);
  if (!old.ok() || !next.ok()) return effects;
  effects.indirect = indirect_changes(old.config, next.config, effects.changes);
  mark_waiting(old.config, next.config, effects);
  effects.notes = plaintext_tenant_notes(old.config, next.config);
  note_locked_out_tenants(old.config, next.config, effects.notes);
  note_default_policies(old.config, next.config, effects.notes);
  if (mbuf_data_room(next.config) > mbuf_data_room(old.config)) {
    effects.notes.emplace_back(
        "the larger MTU needs a restart of sluice-dataplane, unless the dataplane was started with "
        "such an MTU");
  }
  for (const Diagnostic& warning : next.warnings) {
    if (std::ranges::count(old.warnings, warning.message, &Diagnostic::message) == 0)
      effects.notes.push_back((warning.key.empty() ? "" : warning.key + ": ") + warning.message);
  }
  return effects;
}

}  // namespace sluice::config
