// Takes over the tenants of a join token; see router_files.hpp.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>

#include "config/change/candidate.hpp"
#include "config/change/named_files.hpp"
#include "config/change/rewrite.hpp"
#include "controlplane/cli/config/router_files.hpp"

namespace sluice::cli {
namespace {

// The history of the configuration must not have the keys, so each goes into a new file.
Status move_keys_to_files(RouterFiles& files, const std::string& tenant, config::Node& item) {
  for (config::Node& value : item.children) {
    if (!value.key.ends_with("token-key")) continue;
    const auto stem = fmt::format("{}{}", tenant, value.key == "token-key" ? "" : "-previous");
    for (unsigned number = 1;; ++number) {
      auto name = number == 1 ? stem + ".key" : fmt::format("{}-{}.key", stem, number);
      auto made =
          files.create_secret(config::beside_configuration(files.path(), name), value.text + "\n");
      if (!made && made.error().code() == ErrorCode::kAlreadyExists) continue;
      if (!made) return made;
      value.key += "-file";
      value.text = std::move(name);
      value.quoted = false;
      break;
    }
  }
  return {};
}

// A tenant whose keys have changed keeps this router's limits, but seals like the others.
config::Node with_keys_of(const config::Node& given, config::Node present) {
  const auto is_key = [](const config::Node& value) {
    return value.key.contains("token-key") || value.key.starts_with("seal");
  };
  std::erase_if(present.children, is_key);
  std::ranges::copy_if(given.children, std::back_inserter(present.children), is_key);
  return present;
}

bool is_same_tenant(const config::Tenant& one, const config::Tenant& other) {
  return one.id == other.id && one.name == other.name && one.token_key == other.token_key &&
         one.previous_token_key == other.previous_token_key;
}

// The token is no whole configuration, so only errors in its tenants count.
Result<std::vector<config::Tenant>> tenants_in_token(const std::string& text) {
  auto checked = config::check_text(text, "the token");
  std::erase_if(checked.diagnostics,
                [](const config::Diagnostic& wrong) { return !wrong.key.starts_with("tenants"); });
  auto valid = config::as_result(std::move(checked));
  if (!valid) return fail(valid.error(), "this release cannot use the tenants in the join token");
  return std::move(valid->tenants);
}

}  // namespace

Result<std::vector<std::string>> take_tenants(RouterFiles& files, const std::string& tenants,
                                              bool replace) {
  const auto theirs = tenants_in_token(tenants);
  if (!theirs) return std::unexpected(theirs.error());
  const auto given = config::document_of(tenants, "the token");
  auto document = config::document_of(files.text(), files.path());
  if (!given || !document) return std::unexpected(given ? document.error() : given.error());
  const config::Node* const items = given->find("tenants");
  if (items == nullptr || items->children.size() != theirs->size())
    return fail(ErrorCode::kCorrupt, "the tenants in the join token cannot be read");
  const auto own = config::check(files.path()).config.tenants;  // with the keys in their files
  std::vector<std::string> lines;
  std::vector<std::size_t> added;
  std::set<std::string> removed;
  for (std::size_t i = 0; i < theirs->size(); ++i) {
    const config::Tenant& tenant = (*theirs)[i];
    if (std::ranges::any_of(own, [&](const auto& one) { return is_same_tenant(one, tenant); }))
      continue;
    added.push_back(i);
    lines.push_back(fmt::format("added tenant {} ({})", tenant.id, tenant.name));
    for (const config::Tenant& other : own) {
      if (other.id != tenant.id && other.name != tenant.name) continue;
      if (!replace) {
        return fail(
            ErrorCode::kAlreadyExists,
            fmt::format("this router's tenant {} ({}) is not the cluster's tenant {} ({}): number, "
                        "name or keys differ. Add --replace-tenants to use the cluster's tenant "
                        "instead. Credentials issued with the old key then stop working; `sluice "
                        "setup` renews the credentials that it created",
                        other.id, other.name, tenant.id, tenant.name));
      }
      if (other.id == tenant.id && other.name == tenant.name) {
        lines.back() = fmt::format("replaced the keys of tenant {} ({})", tenant.id, tenant.name);
        continue;
      }
      removed.insert(other.name);
      lines.back() += fmt::format(", in place of {} ({})", other.id, other.name);
    }
  }
  if (added.empty()) return lines;
  Status ok;
  for (const std::string& name : removed)
    if (ok) ok = config::put_value(*document, {"tenants", name}, std::nullopt);
  for (const std::size_t i : added) {
    config::Node item = items->children[i];
    const std::string& name = (*theirs)[i].name;
    if (const auto* present = config::find_value(*document, {"tenants", name}))
      item = with_keys_of(item, *present);
    if (ok) ok = move_keys_to_files(files, name, item);
    if (ok) ok = config::put_value(*document, {"tenants", name}, std::move(item));
  }
  const auto text = ok ? config::rewrite(files.text(), *document) : std::unexpected(ok.error());
  ok = text ? files.set_text(*text) : std::unexpected(text.error());
  if (!ok) return fail(ok.error(), "cannot add the tenants to " + files.path());
  return lines;
}

}  // namespace sluice::cli
