#include "controlplane/cli/setup/first_agents.hpp"

#include <fmt/format.h>

#include <memory>
#include <thread>

#include "config/os/read_file.hpp"
#include "config/pass_renewal.hpp"
#include "config/schema/value.hpp"
#include "controlplane/cli/setup/configuration.hpp"
#include "sluice/agent.h"
#include "sluice/agent/auth.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli::setup {
namespace {

using OpenAgent = std::unique_ptr<sluice_agent, decltype(&sluice_close)>;
constexpr std::uint32_t kPatienceMs = 20'000;
constexpr std::uint32_t kLastsS = config::kLongestPassDays * 86'400;

// Has the router's name, because the routers of a cluster must not have the same agents.
std::string agent_name(const config::Config& config, std::string_view service,
                       std::string_view instance) {
  return fmt::format("{}/{}/{}/{}", config.tenants.front().name, config.router.name, service,
                     instance);
}

std::string local_socket(const config::Config& config) {
  return fmt::format("{}/local/{}", config.router.run_dir, local_port_of(config)->name);
}

Result<std::vector<std::uint8_t>> key_of(const System& system, const config::Tenant& tenant,
                                         const std::string& file) {
  std::string key = tenant.token_key;
  if (key.empty()) {
    const auto path = beside(file, tenant.token_key_file);
    const auto text = config::read_file(system.machine().path(path), kMaxSecretFileBytes);
    if (!text) return std::unexpected(text.error());
    const auto lines = value_lines(*text);
    if (lines.size() == 1) key = config::decode_key(lines[0].text).value_or("");
    if (key.empty())
      return fail(ErrorCode::kCorrupt,
                  fmt::format("{} must contain {}", path, config::kKeyAllowed));
  }
  return std::vector<std::uint8_t>(key.begin(), key.end());
}

std::uint32_t now_s() {
  return static_cast<std::uint32_t>(realtime_ns() / kNsPerSecond);
}

// Adds the claims that `sluice pass create` would.
Result<std::string> pass_of(const System& system, agent::PassClaims claims,
                            const config::Tenant& tenant, const std::string& file) {
  const auto key = key_of(system, tenant, file);
  if (!key) return std::unexpected(key.error());
  claims.tenant = tenant.id;
  claims.id = load<std::uint64_t>(random_bytes<8>().data()) | 1;
  claims.issued_s = now_s();
  claims.expires_s = claims.issued_s + kLastsS;
  claims.sealed = tenant.seal == Seal::kRequired;
  return agent::make_pass(*key, std::move(claims));
}

bool needs_passes(const config::Tenant& tenant) {
  return tenant.seal != Seal::kOff || !tenant.tokens;
}

// Returns a token, or a pass that allows as much.
Result<std::string> credential_of(const System& system, const std::string& name,
                                  const config::Tenant& tenant, const std::string& file) {
  if (needs_passes(tenant)) {
    return pass_of(system,
                   {.service = name.substr(0, name.rfind('/')),
                    .offer = {"**", std::string(agent::kAllShards)},
                    .weight = agent::kMaxPassWeight},
                   tenant, file);
  }
  const auto key = key_of(system, tenant, file);
  if (!key) return std::unexpected(key.error());
  const auto token = agent::make_token(*key, tenant.id, id_of_name(name));
  return hex_of(token);
}

Result<OpenAgent> open_agent(const System& system, const config::Config& config,
                             const std::string& file, const std::string& name) {
  const auto token = credential_of(system, name, config.tenants.front(), file);
  if (!token) return std::unexpected(token.error());
  const auto socket = local_socket(config);
  sluice_options options{};
  options.size = sizeof options;
  options.name = name.c_str();
  options.token = token->c_str();
  options.routers = socket.c_str();
  options.tenant = config.tenants.front().id;
  options.open_timeout_ms = kPatienceMs;
  sluice_agent* opened = nullptr;
  sluice_error error;
  if (sluice_open(&options, &opened, &error) != 0) return fail(ErrorCode::kUnavailable, error.text);
  return OpenAgent(opened, &sluice_close);
}

}  // namespace

std::vector<FirstAgent> first_agents(const config::Config& config, const std::string& file) {
  const config::Port* local = local_port_of(config);
  if (local == nullptr || config.tenants.empty()) return {};
  const auto& tenant = config.tenants.front();
  if (tenant.token_key.empty() && tenant.token_key_file.empty()) return {};
  const auto path = [&](const std::string& name) {
    return beside(file, fmt::format("first/{}.agent", name));
  };
  std::vector<FirstAgent> agents;
  for (const char* service : {"echo", "asker"})
    agents.push_back({agent_name(config, service, "1"), path(service), local_socket(config), {}});
  for (const auto& port : config.ports) {
    if (&port == local || port.gateway) continue;
    if (port.role != config::PortRole::kEdge || port.addresses.empty()) continue;
    const Endpoint router{port.addresses.front().address, config.router.message_port};
    agents.push_back({agent_name(config, "behind", port.name), path("behind-" + port.name),
                      sluice::to_string(router), port.name});
  }
  return agents;
}

Result<std::string> agent_text(const System& system, const FirstAgent& agent,
                               const config::Tenant& tenant, const std::string& file) {
  const auto secret = credential_of(system, agent.name, tenant, file);
  if (!secret) return std::unexpected(secret.error());
  return fmt::format("name: {}\ntenant: {}\n{}: {}\nrouters: {}\n", agent.name, tenant.id,
                     needs_passes(tenant) ? "pass" : "token", *secret, agent.router);
}

Result<std::string> first_pass(const System& system, const config::Config& config,
                               const std::string& file) {
  const config::Tenant& tenant = config.tenants.front();
  const auto pass = pass_of(system,
                            {.service = fmt::format("{}/{}/web", tenant.name, config.router.name),
                             .want = std::vector<std::string>()},
                            tenant, file);
  return pass ? *pass + '\n' : pass;
}

std::optional<std::string> renewed_text(const System& system, const std::string& path,
                                        const config::Tenant& tenant, const std::string& file) {
  const auto key = key_of(system, tenant, file);
  if (!key) return std::nullopt;
  std::string text = system.machine().read(path);
  std::string secret;
  for (const auto& line : value_lines(text))
    if (const auto at = line.text.find(agent::kPassPrefix); at != std::string::npos)
      secret = line.text.substr(at, line.text.find_first_of(" \t\"'", at) - at);
  const auto old = agent::parse_pass(secret);
  if (!old || old->claims.tenant != tenant.id || !config::is_signed_by(*old, *key))
    return std::nullopt;
  const agent::PassClaims& claims = old->claims;
  const std::uint32_t issued_s = now_s();
  if (issued_s < claims.expires_s - (claims.expires_s - claims.issued_s) / 5) return std::nullopt;
  const auto next = config::renewed_pass(*old, *key, issued_s, issued_s + kLastsS);
  if (!next) return std::nullopt;
  for (std::size_t at = 0; (at = text.find(secret, at)) != std::string::npos; at += next->size())
    text.replace(at, secret.size(), *next);
  return text;
}

bool needs_renewal(const System& system, const std::string& path, const config::Tenant& tenant,
                   const std::string& file) {
  const auto key = key_of(system, tenant, file);
  if (!key) return false;
  const bool has_one_key =
      tenant.previous_token_key.empty() && tenant.previous_token_key_file.empty();
  const std::string text = system.machine().read(path);
  std::string_view rest = text;
  const std::string_view first = cut(rest, '\n');
  constexpr std::string_view kName = "name: ";
  const bool is_agent =
      first.starts_with(kName) && cut(rest, '\n') == fmt::format("tenant: {}", tenant.id);
  std::string_view secret = is_agent ? cut(rest, '\n') : first;
  const std::string_view kind = is_agent ? cut(secret, ' ') : "pass:";
  if (const auto pass = agent::parse_pass(secret)) {
    const agent::PassClaims& claims = pass->claims;
    return claims.tenant == tenant.id &&
           (claims.expires_s <= now_s() ||
            (has_one_key && claims.key != 0 && claims.key != agent::key_id(*key)));
  }
  if (kind != "token:") return false;
  if (tenant.seal == Seal::kRequired || !tenant.tokens) return true;
  const Id id = id_of_name(first.substr(kName.size()));
  return has_one_key && !text.contains(hex_of(agent::make_token(*key, tenant.id, id)));
}

Status send_first_request(const System& system, const config::Config& config,
                          const std::string& file) {
  constexpr std::string_view kText = "hello";
  const auto to = agent_name(config, "setup", "answers");
  const auto answerer = open_agent(system, config, file, to);
  if (!answerer) return std::unexpected(answerer.error());
  const auto asker = open_agent(system, config, file, agent_name(config, "setup", "asks"));
  if (!asker) return std::unexpected(asker.error());
  const std::jthread answers([agent = answerer->get()](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      sluice_event event;
      if (sluice_next(agent, &event, 20) != 1) continue;
      if (event.kind == SLUICE_EVENT_MESSAGE)
        sluice_reply(agent, event.message, event.message->data, event.message->size, 0, nullptr);
      sluice_free(event.message);
    }
  });
  sluice_message* reply = nullptr;
  sluice_error error;
  if (sluice_request(asker->get(), to.c_str(), kText.data(), kText.size(), kPatienceMs, &reply,
                     &error) != 0) {
    return fail(ErrorCode::kUnavailable, error.text);
  }
  const bool is_same =
      kText == std::string_view(static_cast<const char*>(reply->data), reply->size);
  sluice_free(reply);
  return is_same ? Status()
                 : fail(ErrorCode::kCorrupt, "the reply to the test request is not what was sent");
}

}  // namespace sluice::cli::setup
