#include "controlplane/cli/config/file_effects.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <set>

#include "config/change/named_files.hpp"
#include "config/config.hpp"
#include "config/os/read_file.hpp"
#include "config/schema/value.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace applied_files {
namespace {

using config::Config;
using config::Tenant;

struct NamedFile {
  std::string key;
  std::string name;
};

std::vector<NamedFile> files_in(const Config& config) {
  std::vector<NamedFile> files{{"rules-file", config.rules_file},
                               {"agents-file", config.agents_file}};
  for (const Tenant& tenant : config.tenants) {
    files.push_back({"tenants." + tenant.name + ".token-key-file", tenant.token_key_file});
    files.push_back(
        {"tenants." + tenant.name + ".previous-token-key-file", tenant.previous_token_key_file});
  }
  for (const config::Peer& peer : config.peers)
    files.push_back({"peers." + peer.name + ".agents-file", peer.agents_file});
  std::erase_if(files, [](const NamedFile& file) { return file.name.empty(); });
  return files;
}

// Returns the files that were written after the router loaded them. The router compares their
// content, but only by section, and only if its own file has not been edited.
std::vector<NamedFile> rewritten_files(Client& client, const std::string& file,
                                       const Config& config, bool is_edited) {
  const auto status = client.call(api::StatusRequest{});
  if (!status || status->control_plane().config_loaded_ns() == 0) return {};
  auto files = files_in(config);
  std::erase_if(files, [&](const NamedFile& named) {
    return !was_written_after(config::beside_configuration(file, named.name),
                              status->control_plane().config_loaded_ns());
  });
  if (files.empty() || is_edited) return files;
  const auto checked = client.call(api::CheckConfigRequest{});
  if (!checked || !checked->compared()) return files;
  std::erase_if(files, [&](const NamedFile& named) {
    return std::ranges::count(checked->differences(), named.key.substr(0, named.key.find('.')),
                              &api::ConfigDifference::key) == 0;
  });
  return files;
}

// Finds the tenants whose present key is neither their new key nor their new previous key.
struct KeyComparison {
  const std::string& file;
  std::set<std::string> rewritten;  // The keys that these files had are unknown.

  std::string key_in(const std::string& own, const std::string& name) const {
    if (name.empty()) return own;
    std::string hex =
        config::read_file(config::beside_configuration(file, name), config::kMaxFileBytes)
            .value_or("");
    std::erase_if(hex, [](unsigned char c) { return std::isspace(c) != 0; });
    return config::decode_key(hex).value_or("");
  }

  bool loses_key(const Tenant& before, const Tenant& after) const {
    const std::string key = key_in(after.token_key, after.token_key_file);
    if (key.empty()) return false;  // The table's warnings cover a key that is removed.
    const std::string previous = key_in(after.previous_token_key, after.previous_token_key_file);
    const std::string old = key_in(before.token_key, before.token_key_file);
    if (!rewritten.contains(before.token_key_file))
      return !old.empty() && old != key && old != previous;
    // A previous key that arrives together with the new key is assumed to be the old one.
    return previous.empty() ||
           (!rewritten.contains(before.previous_token_key_file) &&
            previous == key_in(before.previous_token_key, before.previous_token_key_file));
  }

  std::vector<std::string> warnings(const Config& before, const Config& after) const {
    std::map<std::uint16_t, const Tenant*> old;
    for (const Tenant& tenant : before.tenants)
      old.emplace(tenant.id, &tenant);
    std::vector<std::string> found;
    for (const Tenant& tenant : after.tenants) {
      if (!old.contains(tenant.id) || !loses_key(*old.at(tenant.id), tenant)) continue;
      found.push_back(
          fmt::format("with a new key, the existing passes and tokens of tenant {0} stop working; "
                      "to keep them, keep the old key in tenants.{0}.previous-token-key-file",
                      tenant.name));
    }
    return found;
  }
};

}  // namespace
}  // namespace applied_files

FileEffects file_effects(Client& client, const ThisRouter& router,
                         const config::Candidate& candidate, bool is_edited) {
  const std::string& file = router.file;
  const auto after = config::parse(candidate.text, file, config::Files::kSkip);
  if (!after) return {};
  const auto before = config::parse(candidate.base, file, config::Files::kSkip);
  FileEffects effects;
  if (::access(file.c_str(), F_OK) != 0) {
    effects.changes.push_back(fmt::format("this creates {}, which was missing", file));
  } else if (!before) {
    effects.changes.push_back(fmt::format("this repairs {}, which was not valid", file));
  } else if (is_edited && candidate.text != candidate.base) {
    effects.changes.push_back(
        fmt::format("this overwrites edits of {} that were not in effect", file));
  }
  // The new text is the best guess at what a router with an invalid file has loaded.
  const config::Config& loaded = before ? *before : *after;
  applied_files::KeyComparison keys{file, {}};
  if (router.is_running) {
    const auto still_named = config::named_files(*after);
    for (const auto& [key, name] :
         applied_files::rewritten_files(client, file, loaded, is_edited)) {
      keys.rewritten.insert(name);
      if (std::ranges::count(still_named, name) == 0) continue;
      effects.changes.push_back(fmt::format("{}: {} has changed since the router loaded it", key,
                                            config::beside_configuration(file, name)));
    }
  }
  effects.warnings = keys.warnings(loaded, *after);
  return effects;
}

bool was_written_after(const std::string& path, std::uint64_t time_ns) {
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return false;
  // Unlike the time of modification, this one also changes when an older file is moved here.
  return static_cast<std::uint64_t>(about.st_ctim.tv_sec) * kNsPerSecond +
             static_cast<std::uint64_t>(about.st_ctim.tv_nsec) >
         time_ns;
}

}  // namespace sluice::cli
