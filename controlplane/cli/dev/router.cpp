#include "controlplane/cli/dev/router.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "config/os/check_run.hpp"
#include "config/os/private_file.hpp"
#include "controlplane/cli/dev/build_tree.hpp"
#include "controlplane/cli/dev/files.hpp"
#include "controlplane/cli/setup/configuration.hpp"
#include "controlplane/cli/shell/client.hpp"
#include "sluice/agent/binding_file.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::cli::dev {
namespace {

constexpr std::string_view kAgentFile = "dev.agent";

std::string service_of(const std::string& name) {
  return name.contains('/') ? name : "dev/dev/" + name;
}

class Starter {
 public:
  Starter(Folder& folder, Processes& processes, const Addresses& addresses,
          const PassHolder& holder, config::Config config)
      : folder_(folder),
        processes_(processes),
        addresses_(addresses),
        holder_(holder),
        config_(std::move(config)) {}

  Result<Variables> run() {
    for (const auto step : {&Starter::start_daemons, &Starter::make_pass, &Starter::start_gateway,
                            &Starter::start_console, &Starter::start_echo, &Starter::await_all}) {
      if (auto ok = (this->*step)(); !ok) return std::unexpected(ok.error());
      if (processes_.stop_signal() != 0) break;
    }
    return Variables{{"SLUICE_ROUTERS", socket_},
                     {agent::kPassVariable, pass_},
                     {"SLUICE_URL", url_},
                     {"SLUICE_CONSOLE", console_},
                     {"SLUICE_CONFIG", file_}};
  }

 private:
  // These two take a notification socket as a promise that they will be restarted, so they get
  // none. The API reports their readiness instead.
  Status start_daemons() {
    for (const config::Port& port : config_.ports) {
      if (port.gateway)
        folder_.remove_at_end(folder_.socket_of(port.name).append(agent::binding_file::kSuffix));
    }
    for (const std::string name : {"dataplane", "controlplane"}) {
      const auto path = config::path_of_program("sluice-" + name);
      if (auto ok = processes_.start(
              {.name = name, .words = {path, "--config", file_}, .ready_variable = {}});
          !ok)
        return ok;
    }
    // The link is ready once the dataplane has its addresses.
    return processes_.wait_until("controlplane", [this] {
      const auto status = client_.call(api::StatusRequest{});
      return status && status->link().state() == api::LINK_READY;
    });
  }

  Status make_pass() {
    const auto pass = create_pass(config_, holder_);
    if (!pass) return std::unexpected(pass.error());
    pass_ = *pass;
    const std::string text = fmt::format("pass: {}\nrouters: {}\n", pass_, socket_);
    const Status ok = config::replace_private_file(folder_.file(kAgentFile), text);
    if (!ok || folder_.share().empty()) return ok;
    const std::string shared = fmt::format("{}/{}", folder_.share(), kAgentFile);
    folder_.remove_at_end(shared);
    // Others wait for the name, so it comes last.
    const std::string hidden = shared + ".next";
    if (config::replace_private_file(hidden, text) && ::chmod(hidden.c_str(), 0644) == 0 &&
        ::rename(hidden.c_str(), shared.c_str()) == 0) {
      return {};
    }
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot write {}; specify another directory with --share", shared));
  }

  Status start_gateway() {
    const auto port = std::ranges::find_if(config_.ports, &config::Port::gateway);
    if (!addresses_.gateway || port == config_.ports.end()) return {};
    const auto gateway = configure_gateway(folder_, *port, *addresses_.gateway);
    if (!gateway) return std::unexpected(gateway.error());
    url_ = gateway->url;
    return processes_.start({.name = "gateway",
                             .words = {config::path_of_program("sluice-gateway"), "--config",
                                       folder_.file(kGatewayFile)},
                             .ready_variable = "X_SLUICE_ATTACHED"});
  }

  Status start_console() {
    const std::string file = folder_.file("console.secret");
    const auto secret = secret_in(file);
    if (!secret) return std::unexpected(secret.error());
    console_ = fmt::format("http://{}/#secret={}", to_string(addresses_.console), *secret);
    // It keeps nothing, and its web server takes seconds to stop.
    return processes_.start({.name = "console",
                             .words = {command_, "--config", file_, "console", "--secret-file",
                                       file, "--port", std::to_string(addresses_.console.port)},
                             .end_signal = SIGKILL});
  }

  // The user may revoke its pass, or remove its tenant.
  Status start_echo() {
    return processes_.start(
        {.name = "echo",
         .words = {command_, "answer", std::string(kEcho), "--file", folder_.file(kAgentFile)},
         .is_needed = false});
  }

  Status await_all() { return processes_.wait_until_all_ready(); }

  Folder& folder_;
  Processes& processes_;
  const Addresses& addresses_;
  const PassHolder& holder_;
  const config::Config config_;
  const std::string file_ = folder_.file(kRouterFile);
  const std::string socket_ = folder_.socket_of(setup::local_port_of(config_)->name);
  const std::string command_ = config::path_of_program("sluice");
  Client client_{config_.api.socket, std::chrono::seconds(10)};
  std::string pass_;
  std::string url_;
  std::string console_;
};

}  // namespace

Status check_installed(const std::string& program, std::string_view package) {
  if (::access(config::path_of_program(program).c_str(), X_OK) == 0) return {};
  const std::string remedy = runs_in_build_tree() ? "build it with 'scripts/quickstart --all'"
                                                  : fmt::format("install the package {}", package);
  return fail(ErrorCode::kNotFound, fmt::format("{} is missing; {}", program, remedy));
}

Result<std::string> create_pass(const config::Config& config, const PassHolder& holder) {
  if (config.tenants.empty()) return fail(ErrorCode::kNotFound, "the router has no tenant");
  constexpr std::uint64_t kLastsS = 365 * 86'400ULL;
  api::CreatePassRequest request;
  request.set_service(service_of(holder.name));
  for (const std::string& name : holder.act_for)
    request.add_act_for(service_of(name));
  request.set_tenant(config.tenants.front().id);
  request.set_lasts_s(kLastsS);
  request.add_offer("**");
  request.add_offer(std::string(agent::kAllShards));
  request.add_want("*");
  request.set_weight(agent::kMaxPassWeight);
  const auto reply = Client(config.api.socket, std::chrono::seconds(10)).call(request);
  if (!reply) return fail(reply.error(), "cannot create the pass (credential) for agents");
  return reply->pass();
}

Result<Variables> start_router(Folder& folder, Processes& processes, const Addresses& addresses,
                               const std::string& seal, const PassHolder& holder) {
  auto config = configure_router(folder, seal);
  if (!config) return std::unexpected(config.error());
  return Starter(folder, processes, addresses, holder, std::move(*config)).run();
}

}  // namespace sluice::cli::dev
