// Loads a configuration: parses the document, reads the values, fills in defaults, runs the checks,
// and reads the files that the configuration names.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "config/load/agents_file.hpp"
#include "config/load/check_jobs.hpp"
#include "config/load/check_seal.hpp"
#include "config/load/lost_traffic.hpp"
#include "config/load/reachable.hpp"
#include "config/load/reader.hpp"
#include "config/load/rule_lines.hpp"
#include "config/load/rules.hpp"
#include "config/load/running_rules.hpp"
#include "config/load/saved_files.hpp"
#include "config/load/shorthand.hpp"
#include "config/load/unique_agents.hpp"
#include "config/os/read_file.hpp"
#include "config/schema/value.hpp"
#include "config/schema/yaml_hints.hpp"
#include "config/seal.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::config {
namespace {

class Loader {
 public:
  Loader(const Node& document, Report& report, Config& config, std::string folder,
         const ReadNamed& saved)
      : document_(document),
        report_(report),
        config_(config),
        folder_(std::move(folder)),
        saved_(saved) {}

  void read_files() {
    for (const Tenant& tenant : config_.tenants)
      tenants_.set(tenant.id);
    for (std::size_t i = 0; i < config_.tenants.size(); ++i) {
      Tenant& tenant = config_.tenants[i];
      read_token_key({"tenants", i, "token-key-file"}, tenant.token_key_file, tenant.token_key);
      read_token_key({"tenants", i, "previous-token-key-file"}, tenant.previous_token_key_file,
                     tenant.previous_token_key);
    }
    if (!config_.agents_file.empty()) {
      config_.file_agents =
          read_agents(config_.agents_file, {"agents-file"}, Endpoints::kColumn, 1);
    }
    for (std::size_t i = 0; i < config_.peers.size(); ++i) {
      Peer& peer = config_.peers[i];
      if (peer.agents_file.empty()) continue;
      peer.file_agents = read_agents(peer.agents_file, {"peers", i, "agents-file"},
                                     Endpoints::kNone, file_of_peer(i));
    }
    if (!config_.rules_file.empty()) {
      rules_document_ =
          load_rules_file(located(config_.rules_file), read(config_.rules_file, kMaxFileBytes),
                          document_, report_, config_.file_rules);
      // A program that writes the file may have been interrupted.
      if (rules_document_ && rules_document_->is_null()) {
        report_.warn(
            mark_of(document_, {"rules-file"}), "rules-file",
            "the file is empty, so it adds no rules; if that is intended, write 'rules: []'");
      }
    }
  }

  // Call this after read_files().
  std::vector<RuleSource> rule_sources() const {
    std::vector<RuleSource> sources{{document_, config_.rules, {}}};
    if (rules_document_) {
      sources.push_back({*rules_document_, config_.file_rules, located(config_.rules_file)});
    }
    return sources;
  }

  // Checks the content rules. Call this after read_files().
  void check_content_rules(Files files, const ExistingRules& existing) {
    const std::vector<RuleSource> sources = rule_sources();
    const std::size_t before = report_.count();
    check_rules(sources, config_, report_);
    const bool any = rule_at(config_, 0) != nullptr;
    if (files == Files::kSkip || !any || report_.count() != before) return;
    compile_rules(sources, config_, files == Files::kStart, existing, report_);
  }

  // Checks the agents of all lists and files. Call this after read_files().
  void check_agents() {
    std::vector<AgentSource> sources(2 + 2 * config_.peers.size());
    add_list(config_.agents, {"agents"}, 0, sources);
    sources[1] = {.file = located(config_.agents_file), .text = config_.file_agents.text()};
    for (std::size_t i = 0; i < config_.peers.size(); ++i) {
      const Peer& peer = config_.peers[i];
      add_list(peer.agents, {"peers", i, "agents"}, file_of_peer(i) - 1, sources);
      sources[file_of_peer(i)] = {.file = located(peer.agents_file),
                                  .text = peer.file_agents.text()};
    }
    check_unique_agents(sources, places_, document_, report_);
    check_count();
  }

 private:
  std::string located(const std::string& path) const {
    return path.starts_with('/') || folder_.empty() ? path : folder_ + "/" + path;
  }

  Result<std::string> read(const std::string& name, std::size_t max_bytes) const {
    return saved_ ? saved_(name, max_bytes) : read_file(located(name), max_bytes);
  }

  void check_count() {
    const std::uint64_t agents = agents_in(config_);
    if (agents <= config_.store.agents) return;
    const Steps where{"store", "agents"};
    report_.add(mark_of(document_, where), text_of(where),
                fmt::format("is {}, but the configuration and its agent files define {} agents; "
                            "raise it to at least that number, plus room for agents that register",
                            config_.store.agents, agents));
  }

  void read_token_key(const Steps& where, const std::string& file, std::string& token_key) {
    if (file.empty()) return;
    const auto path = located(file);
    auto text = read(file, kMaxSecretFileBytes);
    warn_of_readers(document_, report_, where, path);
    if (!text)
      return report_.add(mark_of(document_, where), text_of(where), text.error().message());
    const auto lines = value_lines(std::move(*text));
    const auto at = [&](std::size_t i) {
      return Mark{i < lines.size() ? static_cast<std::uint32_t>(lines[i].number) : 1, 1};
    };
    auto key = lines.empty() ? std::nullopt : decode_key(lines[0].text);
    if (!key) return report_.add_in(path, at(0), fmt::format("must contain {}", kKeyAllowed));
    if (lines.size() > 1) return report_.add_in(path, at(1), "must contain only one key");
    token_key = std::move(*key);
  }

  static std::uint32_t file_of_peer(std::size_t peer) {
    return static_cast<std::uint32_t>(3 + 2 * peer);
  }

  void add_list(const std::vector<StaticAgent>& agents, Steps list, std::uint32_t source,
                std::vector<AgentSource>& sources) {
    for (std::uint32_t i = 0; i < agents.size(); ++i) {
      if (agents[i].id.is_nil()) continue;  // already reported
      places_.push_back(place_of(agents[i].id, source, i));
    }
    sources[source] = {.list = std::move(list), .agents = &agents};
  }

  FileAgents read_agents(const std::string& name, const Steps& where, Endpoints endpoints,
                         std::uint32_t source) {
    const auto path = located(name);
    auto text = read(name, kMaxAgentsFileBytes);
    if (!text) {
      report_.add(mark_of(document_, where), text_of(where), text.error().message());
      return {};
    }
    try {
      return check_agents_in(with_plain_blanks(std::move(*text)), path, endpoints, source);
    } catch (const std::bad_alloc&) {
      report_.add(mark_of(document_, where), text_of(where),
                  path + " does not fit into the memory that this process may use");
      return {};
    }
  }

  FileAgents check_agents_in(std::string text, const std::string& path, Endpoints endpoints,
                             std::uint32_t source) {
    const Id own = router_id(config_);
    std::uint64_t agents = 0;
    // Reserves the space in advance: fifty million agents need more than a gigabyte, and a growing
    // vector would need twice that.
    places_.reserve(places_.size() + static_cast<std::size_t>(std::ranges::count(text, '\n')) + 1);
    auto plain = visit_agents(text, path, endpoints, tenants_, report_,
                              [&](const StaticAgent& agent, std::uint32_t line) {
                                if (agent.id == own) {
                                  report_.add_in(path, {line, 1}, "this is the router's own id");
                                }
                                if (endpoints == Endpoints::kColumn) {
                                  check_reachable(agent.endpoint, path, line);
                                }
                                places_.push_back(place_of(agent.id, source, line));
                                ++agents;
                                return true;
                              });
    return {std::move(plain ? *plain : text), endpoints == Endpoints::kColumn, agents};
  }

  void check_reachable(const Endpoint& endpoint, const std::string& path, std::uint32_t line) {
    const auto why = why_unreachable(config_, endpoint.address);
    if (why.empty()) return;
    report_.add_in(path, {line, 1},
                   fmt::format("the endpoint {} is {}; must be the address of another host",
                               sluice::to_string(endpoint), why));
  }

  const Node& document_;
  Report& report_;
  Config& config_;
  const std::string folder_;
  const ReadNamed& saved_;  // empty: the files are at their places
  TenantSet tenants_;
  std::vector<AgentPlace> places_;
  std::optional<Node> rules_document_;
};

std::string joined(const Checked& checked) {
  std::string text;
  const auto& all = checked.diagnostics;
  const std::size_t shown = std::min(all.size(), kMaxInError);
  for (std::size_t i = 0; i < shown; ++i) {
    if (i > 0) text += '\n';
    text += to_string(all[i]);
  }
  const std::size_t more = all.size() - shown + checked.more;
  if (more > 0) text += fmt::format("\nand {} more; 'sluice config check FILE' shows all", more);
  return text;
}

// Warns if other users can read the configuration file and it contains token keys itself.
void warn_of_keys_within(const Node& document, Report& report, const Config& config) {
  for (std::size_t i = 0; i < config.tenants.size(); ++i) {
    for (const Steps& where :
         {Steps{"tenants", i, "token-key"}, Steps{"tenants", i, "previous-token-key"}}) {
      if (!is_given(document, where)) continue;
      warn_of_readers(document, report, where, report.file());
      return;  // one warning for the file is enough
    }
  }
}

void warn_of_lost_traffic(const Node& document, Report& report, const Config& config) {
  for (const auto find : {unreachable_agents, hidden_rules}) {
    for (TrafficWarning& warning : find(config))
      report.warn(mark_of(document, warning.where), text_of(warning.where),
                  std::move(warning.message));
  }
}

Checked check_with(std::string_view text, const std::string& filename, Files files,
                   const ReadNamed& saved, Seal at_least = Seal::kOff,
                   const ExistingRules& existing = {}) {
  Checked checked;
  Report report(filename);
  if (auto document = parse_yaml(text, report)) {
    expand_shorthand(all_keys(), *document, *document);
    read_config(*document, report, checked.config);
    resolve_defaults(*document, report, checked.config);
    check_together(*document, report, checked.config);
    Loader loader(*document, report, checked.config,
                  std::filesystem::path(filename).parent_path().string(), saved);
    if (files != Files::kSkip) {
      if (!saved) check_machine(*document, report, checked.config, files);
      warn_of_keys_within(*document, report, checked.config);
      loader.read_files();
    }
    loader.check_agents();
    loader.check_content_rules(files, existing);
    check_seal(*document, loader.rule_sources(), checked.config, at_least, report);
    check_jobs(*document, checked.config, report);
    if (report.count() == 0) warn_of_lost_traffic(*document, report, checked.config);
  }
  report_foreign_blank(text, report);
  report.finish(checked);
  return checked;
}

Checked check_file(const std::string& path, Files files, Seal at_least,
                   const ExistingRules& existing = {}) {
  const auto text = read_file(path, kMaxFileBytes);
  if (text) return check_with(*text, path, files, {}, at_least, existing);
  Checked checked;
  // The message already names the path.
  checked.diagnostics.push_back({path, 0, 0, {}, text.error().message()});
  return checked;
}

}  // namespace

Checked check_text(std::string_view text, const std::string& filename, Files files) {
  return check_with(text, filename, files, {});
}

Checked check_saved(std::string_view text, const std::string& filename, const ReadNamed& read) {
  return check_with(text, filename, Files::kRead, read);
}

Checked check(const std::string& path, Files files) {
  return check_file(path, files, Seal::kOff);
}

Checked check_for_start(const std::string& path) {
  return check_file(path, Files::kStart, Seal::kOff, {.are_all = true});
}

Checked check_change(const std::string& path, std::string_view running_rules) {
  return check_file(path, Files::kRead, Seal::kOff, {.text = running_rules});
}

Checked check_changed_text(std::string_view text, const std::string& filename,
                           std::string_view running_rules) {
  return check_with(text, filename, Files::kRead, {}, Seal::kOff, {.text = running_rules});
}

Checked check_as_sealed(const std::string& path, Seal at_least) {
  return check_file(path, Files::kRead, at_least);
}

Checked check_text_as_sealed(std::string_view text, const std::string& filename, Seal at_least) {
  return check_with(text, filename, Files::kRead, {}, at_least);
}

Result<Config> as_result(Checked checked) {
  if (checked.ok()) return std::move(checked.config);
  return fail(ErrorCode::kInvalidArgument, joined(checked), ErrorSource::kConfig);
}

Result<Config> load(const std::string& path, Files files) {
  return as_result(check(path, files));
}

Result<Config> parse(std::string_view text, const std::string& filename, Files files) {
  return as_result(check_text(text, filename, files));
}

}  // namespace sluice::config
