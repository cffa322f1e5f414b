// cluster init, join: make this router part of a cluster. They write the keys and the section of
// the configuration, and the running control plane applies them. Both can be repeated: completed
// steps are preserved, and steps that an interrupted command did not reach are done.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <optional>
#include <utility>

#include "config/change/join_token.hpp"
#include "config/load/router_endpoints.hpp"
#include "controlplane/cli/config/router_files.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/base64.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace {

using config::Value;

std::string new_key() {
  const auto bytes = random_bytes<32>();
  return to_base64({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

Value bare(std::string key, std::string text) {
  return {.kind = Value::Kind::kBare, .text = std::move(text), .key = std::move(key)};
}
Value text(std::string key, std::string content) {
  return {.kind = Value::Kind::kText, .text = std::move(content), .key = std::move(key)};
}

// The keys that are still missing in the section `cluster`. `token` is null for the first router of
// a cluster.
std::vector<Value> missing_keys(const config::Cluster& present, const config::JoinToken* token) {
  std::vector<Value> keys;
  if (!present.bind) {
    const auto is_ipv6 = [](const std::string& address) { return address.starts_with('['); };
    const bool ipv6 =
        token != nullptr && !token->join.empty() && std::ranges::all_of(token->join, is_ipv6);
    keys.push_back(ipv6 ? text("bind", "[::]") : bare("bind", "0.0.0.0"));
  }
  if (token == nullptr) return keys;
  if (!token->join.empty()) {
    Value join{.kind = Value::Kind::kList, .key = "join"};
    for (const std::string& address : token->join)
      join.children.push_back(text({}, printable(address)));
    keys.push_back(std::move(join));
  }
  if (present.label != token->label) keys.push_back(text("label", without_controls(token->label)));
  if (present.encryption == token->keys.empty()) {
    keys.push_back(bare("encryption", token->keys.empty() ? "false" : "true"));
  }
  return keys;
}

// `text`: the token on the command line, if any; `name`: how the usage calls it.
Result<config::JoinToken> token_of(const Context& c, std::string text, std::string_view name) {
  if (c.args.has("token-file")) {
    if (!text.empty()) return wrong_usage(fmt::format("specify either {} or --token-file", name));
    auto file = read_join_token(c.args.text("token-file"));
    if (!file) return std::unexpected(file.error());
    text = std::move(*file);
  }
  if (text.empty()) {
    return wrong_usage(
        "TOKEN is missing; run 'sluice cluster join-token' on a router of the cluster to get it");
  }
  auto token = config::parse_join_token(text);
  if (!token) return wrong_usage((name == "TOKEN" ? "" : "--token: ") + token.error().message());
  return token;
}

// ---- by hand: cluster init --keys-file, --token ------------------------------------------------

// A configuration that was not named with --config may be missing or incomplete.
Result<std::string> keys_file_of(const Context& c) {
  if (c.args.has("keys-file")) {
    // The configuration accepts absolute paths only.
    std::error_code error;
    const auto path = std::filesystem::absolute(c.args.text("keys-file"), error);
    if (error) return wrong_usage("--keys-file: " + error.message());
    return path.lexically_normal().string();
  }
  const bool asked = c.args.has("config");
  const auto config = config::load(asked ? c.args.text("config") : c.environment.default_config,
                                   config::Files::kSkip);
  if (config) return config->cluster.keys_file;
  if (asked) return fail(ErrorCode::kNotFound, config.error().message(), ErrorSource::kConfig);
  return "/var/lib/sluice/cluster.keys";
}

// Writes the keys and prints the section for the configuration.
Outcome prepare_by_hand(Context& c) {
  const auto path = keys_file_of(c);
  if (!path) return std::unexpected(path.error());
  config::JoinToken token;
  if (c.args.has("token") || c.args.has("token-file")) {
    auto parsed = token_of(c, c.args.text("token"), "--token");
    if (!parsed) return std::unexpected(parsed.error());
    token = *std::move(parsed);
  } else {
    token.keys.push_back(new_key());
  }
  if (!token.keys.empty()) {
    if (auto ok = create_keys_file(*path, token.keys); !ok) return std::unexpected(ok.error());
  }
  Value cluster{.kind = Value::Kind::kMap, .key = "cluster", .children = missing_keys({}, &token)};
  if (!token.keys.empty()) cluster.children.push_back(text("keys-file", *path));
  const auto section = config::lines_of({cluster});
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("keys_file", *path).member("section", section).end_object();
    c.print(json.take());
    return kDone;
  }
  if (!token.keys.empty()) c.print(fmt::format("created {}\n", *path));
  c.print(
      "Add this to the configuration, then start the router or run 'sluice config reload':\n\n" +
      section);
  return kDone;
}

// ---- the router --------------------------------------------------------------------------------

// Finds the port that leads to the other routers if none is marked for it yet: the one named by the
// user, the one that was found, or the only one.
Result<std::optional<std::size_t>> port_to_mark(const Context& c, const config::Config& config,
                                                const std::string& found) {
  const auto& ports = config.ports;
  const std::string name = c.args.has("port") ? c.args.text("port") : found;
  if (!c.args.has("port") && std::ranges::any_of(ports, &config::Port::routers)) return {};
  const auto port = std::ranges::find(ports, name, &config::Port::name);
  if (port != ports.end()) {
    if (port->routers) return {};
    return static_cast<std::size_t>(port - ports.begin());
  }
  if (!name.empty()) return wrong_usage(fmt::format("there is no port '{}'", name));
  if (ports.size() == 1) return std::size_t{0};
  std::string options;
  for (const config::Port& one : ports)
    options += fmt::format("{}--port {}", options.empty() ? "" : " or ", one.name);
  return wrong_usage(
      fmt::format("no port of this router is enabled for cluster traffic ('routers: true') yet; "
                  "specify the port that leads to the other routers: {}",
                  options));
}

// The changes that the command has made, for its output.
struct Report {
  std::string keys_file;
  std::vector<std::string> lines;
};

Status change_files(RouterFiles& files, const std::vector<std::string>& keys,
                    const std::vector<Value>& section, std::optional<std::size_t> port,
                    Report& report) {
  report.keys_file = files.config().cluster.keys_file;
  if (!keys.empty() && files.keys() != keys) {
    if (auto ok = files.save_keys(keys); !ok) return ok;
    report.lines.push_back("saved the keys in " + report.keys_file);
  }
  if (!section.empty()) {
    if (auto ok = files.set({"cluster"}, section); !ok) return ok;
    report.lines.push_back("set the section 'cluster' in " + files.path());
  }
  if (port) {
    if (auto ok = files.set({"ports", *port}, {bare("routers", "true")}); !ok) return ok;
    report.lines.push_back(
        fmt::format("set 'routers: true' for port {} in {}, because it leads to the other routers",
                    files.config().ports[*port].name, files.path()));
  }
  return {};
}

// Makes the running control plane apply the files. If it refuses, restores their old content.
Status take_up(Context& c, RouterFiles& files, std::string_view command) {
  const auto reply = c.client.call(api::ReloadConfigRequest{});
  if (reply) return {};
  if (reply.error().code() == ErrorCode::kTimeout) {
    files.keep(command);
    return fail(Error(reply.error()),
                "the cluster's configuration files were written, but the control plane has not "
                "applied them yet; repeat the command later");
  }
  return fail(Error(reply.error()),
              "nothing was changed, because the control plane rejects the new configuration");
}

constexpr std::string_view kStart =
    "Start the router: systemctl enable --now sluice-dataplane sluice-controlplane\n";

void print_lines(Context& c, const Report& report) {
  for (const std::string& line : report.lines)
    c.print(printable(line) + "\n");
}

// ---- cluster init ------------------------------------------------------------------------------

// Creates a join token from the router's files. For a router whose control plane is not running.
std::string token_from(const RouterFiles& files) {
  const auto& config = files.config();
  config::JoinToken token{.join = {}, .label = config.cluster.label, .keys = {}};
  for (const Endpoint& endpoint :
       cluster_endpoints(config.cluster, config.ports, config::host_addresses()))
    token.join.push_back(to_string(endpoint));
  if (config.cluster.encryption) token.keys = files.keys();
  return to_text(token);
}

// Whether the router has left its cluster with `sluice node leave`. Its configuration still
// contains the cluster.
bool has_left(Context& c) {
  const auto reply = c.client.call(api::ListNodesRequest{});
  return reply && std::ranges::any_of(reply->nodes(), [](const api::Node& node) {
           return node.self() && node.state() == api::NODE_LEFT;
         });
}

Outcome tell_first(Context& c, const ThisRouter& router, const RouterFiles& files,
                   const Report& report) {
  std::string token;
  if (router.is_running && has_left(c)) {
    return fail(ErrorCode::kUnavailable,
                "this router has left its cluster; restart its control plane to join it again");
  }
  if (router.is_running) {
    const auto reply = c.client.call(api::JoinTokenRequest{});
    if (!reply) return std::unexpected(reply.error());
    token = reply->token();
  } else {
    token = token_from(files);
  }
  if (c.json) {
    // `section` contains the lines that must still be added by hand.
    JsonWriter json;
    json.begin_object().member("keys_file", report.keys_file).member("section", "");
    json.member("config_file", files.path()).member("token", token).end_object();
    c.print(json.take());
    return kDone;
  }
  print_lines(c, report);
  if (!router.is_running) c.print(kStart);
  c.print(fmt::format(
      "{}\n\n  sluice cluster join {}\n\n{}\n",
      report.lines.empty()
          ? "This router is already in a cluster. To add another router, run this command on it:"
          : "This router is now in a cluster. On each of the other routers, run:",
      token,
      "The token contains the cluster's keys: keep it secret. Other users of a machine can see "
      "command lines;\n"
      "on a shared machine, run `sluice cluster join --token-file -`, paste the token and press "
      "Ctrl-D."));
  return kDone;
}

// ---- cluster join ------------------------------------------------------------------------------

enum class Relation : std::uint8_t { kNone, kSame, kOther };

// Compares the cluster of this router, if any, with the token's cluster. One common key is enough,
// because keys change one by one.
Relation relation_to(const config::JoinToken& token, const RouterFiles& files) {
  const auto& cluster = files.config().cluster;
  const auto own = cluster.encryption ? files.keys() : std::vector<std::string>{};
  if (own.empty() && (cluster.encryption || !cluster.bind)) return Relation::kNone;
  const bool keys_fit =
      own.empty() ? token.keys.empty() : std::ranges::find_first_of(own, token.keys) != own.end();
  if (!cluster.bind) return keys_fit ? Relation::kNone : Relation::kOther;
  return keys_fit && cluster.label == token.label ? Relation::kSame : Relation::kOther;
}

Error in_other_cluster(const ThisRouter& router, const RouterFiles& files) {
  const auto& cluster = files.config().cluster;
  std::vector<std::string> steps;
  if (!files.keys().empty()) steps.push_back(fmt::format("move {} away", cluster.keys_file));
  if (cluster.bind) {
    steps.push_back(fmt::format("remove the section 'cluster' from {}", files.path()));
  }
  if (router.is_member) steps.emplace_back("restart sluice-controlplane");
  return {
      ErrorCode::kAlreadyExists,
      fmt::format(
          "this router {} of another cluster. To leave that cluster: {}. Then repeat this command",
          cluster.bind || router.is_member ? "is a member" : "has the keys",
          fmt::join(steps, ", "))};
}

Status check_tenants_option(const Context& c, const std::string& tenants) {
  if (tenants.empty() && c.args.has("replace-tenants")) {
    return wrong_usage(
        "this join token has no tenants; create one that includes them with 'sluice cluster "
        "join-token --tenants'");
  }
  if (!tenants.empty() && !c.args.has("token-file")) {
    c.environment.err(
        "warning: this token contains the keys of all tenants, and other users can see command "
        "lines; use --token-file -\n");
  }
  return {};
}

// Whether nothing is wrong except that rules, policies or access settings differ: each router
// applies its own, so those do not hinder a join. The API has findings only as text.
bool is_joined_well(const api::CheckClusterReply& reply) {
  return std::ranges::all_of(reply.findings(), [](const std::string& finding) {
    return finding.contains(" content rule") || finding.contains("the policy of '") ||
           finding.contains("the setting '") || finding.contains(" rules and policies differ");
  });
}

// Waits until this router knows the agents of the others; returns the problems that remain.
Result<api::CheckClusterReply> wait_for_others(Context& c) {
  constexpr int kAttempts = 60;
  constexpr auto kPause = std::chrono::milliseconds(100);
  for (int attempt = 1;; ++attempt) {
    auto reply = c.client.call(api::CheckClusterRequest{});
    const bool good = reply && !reply->routers().empty() && is_joined_well(*reply);
    if (!reply || good || attempt == kAttempts) return reply;
    c.environment.sleep(kPause);
  }
}

void print_joined(Context& c, const Report& report, const api::CheckClusterReply& reply) {
  JsonWriter json;
  json.begin_object().member("keys_file", report.keys_file).fields(reply).end_object();
  c.print(json.take());
}

Outcome tell_joined(Context& c, const ThisRouter& router, const Report& report) {
  if (!router.is_running) {
    if (c.json) {
      print_joined(c, report, {});
      return kDone;
    }
    print_lines(c, report);
    c.print(kStart);
    return kDone;
  }
  const auto reply = wait_for_others(c);
  if (!reply) return std::unexpected(reply.error());
  if (c.json) {
    print_joined(c, report, *reply);
    return is_joined_well(*reply) ? kDone : kFailed;
  }
  print_lines(c, report);
  std::string names;
  for (const auto& other : reply->routers())
    names += (names.empty() ? "" : ", ") + printable(other.name());
  const std::string_view done =
      report.lines.empty() ? "This router is already in this cluster" : "This router has joined";
  c.print(fmt::format("{}; other routers: {}\n", done, names.empty() ? "none yet" : names));
  for (const auto& finding : reply->findings())
    c.print(c.paint.warn(printable_lines(finding)) + "\n");
  return is_joined_well(*reply) ? kDone : kFailed;
}

}  // namespace

Outcome cluster_init(Context& c) {
  if (c.args.has("token") || c.args.has("token-file") || c.args.has("keys-file"))
    return prepare_by_hand(c);
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  // If there is no configuration file yet, there is nothing to change.
  const bool exists = std::filesystem::exists(router->file);
  if (!exists && !router->is_running && !c.args.has("config")) return prepare_by_hand(c);
  auto files = RouterFiles::open(router->file);
  if (!files) return std::unexpected(files.error());
  const auto port = port_to_mark(c, files->config(), {});
  if (!port) return std::unexpected(port.error());
  const auto& cluster = files->config().cluster;
  auto keys = cluster.encryption ? files->keys() : std::vector<std::string>{};
  if (cluster.encryption && keys.empty()) {
    if (!cluster.join.empty()) {
      return fail(ErrorCode::kNotFound,
                  fmt::format("this router is configured to join other routers ({}), but {} has no "
                              "keys; run 'sluice cluster join-token' on one of those routers, then "
                              "'sluice cluster join' on this one",
                              printable(fmt::format("{}", fmt::join(cluster.join, ", "))),
                              cluster.keys_file));
    }
    keys.push_back(new_key());
  }
  const auto section = missing_keys(cluster, nullptr);
  Report report;
  if (auto ok = change_files(*files, keys, section, *port, report); !ok) {
    return std::unexpected(ok.error());
  }
  if (router->is_running && !(report.lines.empty() && router->is_member)) {
    if (auto ok = take_up(c, *files, "cluster init"); !ok) return std::unexpected(ok.error());
  }
  files->keep("cluster init");
  return tell_first(c, *router, *files, report);
}

Outcome cluster_join(Context& c) {
  auto token = token_of(c, fmt::format("{}", fmt::join(c.args.all("TOKEN"), "")), "TOKEN");
  if (!token) return std::unexpected(token.error());
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  auto files = RouterFiles::open(router->file);
  if (!files) return std::unexpected(files.error());
  const Relation relation = relation_to(*token, *files);
  if (relation == Relation::kOther || (relation == Relation::kNone && router->is_member)) {
    return std::unexpected(in_other_cluster(*router, *files));
  }
  Report report{.keys_file = files->config().cluster.keys_file, .lines = {}};
  const std::string tenants = std::exchange(token->tenants, {});
  if (auto ok = check_tenants_option(c, tenants); !ok) return std::unexpected(ok.error());
  if (relation == Relation::kNone) {
    std::string found;
    if (router->is_running) {
      api::TryJoinRequest request;
      request.set_token(to_text(*token));
      const auto reply = c.client.call(request);
      if (!reply) return std::unexpected(reply.error());
      token->join.assign(reply->join().begin(), reply->join().end());
      found = reply->port();
    }
    const auto port = port_to_mark(c, files->config(), found);
    if (!port) return std::unexpected(port.error());
    const auto section = missing_keys(files->config().cluster, &*token);
    if (auto ok = change_files(*files, token->keys, section, *port, report); !ok) {
      return std::unexpected(ok.error());
    }
  }
  if (!tenants.empty()) {
    const auto lines = take_tenants(*files, tenants, c.args.has("replace-tenants"));
    if (!lines) return fail(lines.error(), "nothing was changed");
    report.lines.insert(report.lines.end(), lines->begin(), lines->end());
  }
  if (router->is_running && (!router->is_member || !report.lines.empty())) {
    if (auto ok = take_up(c, *files, "cluster join"); !ok) return std::unexpected(ok.error());
  }
  files->keep("cluster join");
  return tell_joined(c, *router, report);
}

}  // namespace sluice::cli
