#include "controlplane/cli/dev/files.hpp"

#include <fmt/format.h>
#include <sched.h>
#include <unistd.h>

#include <algorithm>

#include "config/change/edit.hpp"
#include "config/change/rewrite.hpp"
#include "config/os/machine.hpp"
#include "config/os/private_file.hpp"
#include "config/os/read_file.hpp"
#include "controlplane/cli/setup/configuration.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli::dev {
namespace {

constexpr std::string_view kFirstRouter =
    R"(# Written by `sluice dev`, which sets run-dir and state-dir at each start, and workers if
# their cores are gone. Change the rest with `sluice config` or an editor; see sluice.yaml(5).
router:
  name: dev
  kernel: false
dataplane:
  workers: [{core}]
  idle: adaptive
  idle-sleep-us: 2000
  huge-pages: off
  memory-mb: 128
  mbufs: 8192
  routes: 16384
  adjacencies: 1024
ports:
  - {{name: local, device: local, addresses: [169.254.1.1/24], descriptors: 256}}
  - {{name: gateway, device: local, gateway: true, addresses: [169.254.2.1/29], descriptors: 256}}
tenants:
  - {{id: 1, name: dev, token-key-file: dev.key, seal: offered}}
store:
  fsync: never
metrics:
  listen: off
  error-texts: true
)";

constexpr std::string_view kFirstGateway =
    R"(# Written by `sluice dev`, which sets listen, insecure and router at each start. Change the
# rest with `sluice gateway set` or an editor; see sluice-gateway(8).
gateway:
  metrics-listen: off
  # Pages from these origins still need a pass.
  origins: ["http://localhost:*", "http://127.0.0.1:*", "http://[::1]:*", "https://localhost:*"]
)";

bool exists(const std::string& path) {
  return ::access(path.c_str(), F_OK) == 0;
}

config::Value text_value(std::string key, std::string text) {
  return {.kind = config::Value::Kind::kText, .text = std::move(text), .key = std::move(key)};
}

// Where the scheduler has put this process, so that many routers spread over the cores.
int free_core() {
  return std::max(::sched_getcpu(), 0);
}

// A directory that the user has chosen stays. Ours follows the folder when that is moved.
Result<std::string> with_jobs_directory(const std::string& text, const config::Config& now,
                                        const Folder& folder) {
  const std::string& present = now.jobs.directory;
  const std::string ours = folder.file("dev.jobs");
  const bool is_chosen = present != config::Jobs().directory && !present.ends_with("/dev.jobs");
  if (is_chosen || present == ours) return text;
  std::vector<config::Value> keys{text_value("directory", ours)};
  // A container's /tmp may be smaller than the default reserve.
  if (now.jobs.min_free_mb == config::Jobs().min_free_mb)
    keys.push_back({.text = "16", .key = "min-free-mb"});
  return config::set_keys(text, {"jobs"}, keys);
}

// Removes the first tenant's key, because `jobs: false` would outlast `--seal off`.
Result<std::string> without_jobs(const std::string& text) {
  config::Report report{std::string()};
  auto document = config::parse_yaml(text, report);
  if (!document) return text;
  for (config::Node& section : document->children) {
    if (section.key != "tenants") continue;
    std::erase_if(section.children.front().children,
                  [](const config::Node& node) { return node.key == "jobs"; });
  }
  return config::rewrite(text, *document);
}

bool mentions_jobs(const std::string& text, std::size_t tenant_index) {
  config::Report report{std::string()};
  const auto document = config::parse_yaml(text, report);
  const config::Node* tenants = document ? document->find("tenants") : nullptr;
  return tenants != nullptr && tenant_index < tenants->children.size() &&
         tenants->children[tenant_index].find("jobs") != nullptr;
}

// Returns the text with the keys that depend on this start.
Result<std::string> fitted(std::string text, const config::Config& now, const Folder& folder,
                           const std::string& seal) {
  Result<std::string> next = std::move(text);
  if (!seal.empty())
    next = config::set_keys(*next, {"tenants", std::size_t{0}}, {text_value("seal", seal)});
  if (next && seal == "off" && now.tenants.front().jobs) next = without_jobs(*next);
  if (next && std::ranges::any_of(now.tenants, &config::Tenant::jobs))
    next = with_jobs_directory(*next, now, folder);
  const std::string state = folder.file("dev.state");
  if (next && (now.router.run_dir != folder.run_dir() || now.router.state_dir != state)) {
    next =
        config::set_keys(*next, {"router"},
                         {text_value("run-dir", folder.run_dir()), text_value("state-dir", state)});
  }
  const config::Machine machine;
  const auto is_allowed = [&](std::uint32_t core) { return machine.allows(core); };
  if (!next || std::ranges::all_of(now.dataplane.workers, is_allowed)) return next;
  return config::set_keys(*next, {"dataplane"},
                          {{.kind = config::Value::Kind::kList,
                            .key = "workers",
                            .children = {{.text = std::to_string(free_core())}}}});
}

std::unexpected<Error> unfit(const std::string& message) {
  return fail(ErrorCode::kInvalidArgument, message, ErrorSource::kConfig);
}

std::unexpected<Error> wrong_file(const std::string& why, const std::string& file) {
  return unfit(fmt::format("{}; correct {}, or delete it to get a new one", why, file));
}

}  // namespace

Result<std::string> secret_in(const std::string& file) {
  if (!exists(file)) {
    const auto ok = config::create_private_file(file, hex_of(random_bytes<32>()) + "\n");
    if (!ok) return std::unexpected(ok.error());
  }
  const auto text = config::read_file(file, config::kMaxFileBytes);
  return text ? std::string(trimmed(*text)) : text;
}

Result<config::Config> configure_router(const Folder& folder, const std::string& seal) {
  const std::string file = folder.file(kRouterFile);
  const bool is_new = !exists(file);
  const auto text = is_new ? fmt::format(kFirstRouter, fmt::arg("core", free_core()))
                           : config::read_file(file, config::kMaxFileBytes);
  if (!text) return std::unexpected(text.error());
  const auto before = config::parse(*text, file);
  if (!before) return wrong_file(before.error().message(), file);
  if (before->router.kernel) {
    return unfit(
        fmt::format("{} configures a full router, not a development router, because it lacks "
                    "'router.kernel: false'; specify another directory with --dir",
                    file));
  }
  if (before->tenants.empty() || setup::local_port_of(*before) == nullptr)
    return wrong_file("the router needs a tenant, and a local port ('device: local')", file);
  const auto next = fitted(*text, *before, folder, seal);
  if (!next) return wrong_file(next.error().message(), file);
  // The file must not keep a seal that its rules or agents contradict.
  if (const auto after = config::parse(*next, file); !after) return std::unexpected(after.error());
  if (const auto key = secret_in(folder.file("dev.key")); !key) return std::unexpected(key.error());
  if (is_new || *next != *text) {
    if (auto ok = config::replace_private_file(file, *next); !ok)
      return std::unexpected(ok.error());
  }
  auto config = config::load(file, config::Files::kStart);
  if (config) return config;
  const std::string key = folder.file("dev.key");
  return wrong_file(config.error().message(),
                    config.error().message().starts_with(key) ? key : file);
}

Result<std::string> with_jobs(const std::string& text, const Folder& folder, std::uint16_t tenant) {
  const std::string file = folder.file(kRouterFile);
  const auto now = config::parse(text, file);
  if (!now) return std::unexpected(now.error());
  const auto found = std::ranges::find(now->tenants, tenant, &config::Tenant::id);
  if (found == now->tenants.end()) return unfit(fmt::format("{} has no tenant {}", file, tenant));
  const auto index = static_cast<std::size_t>(found - now->tenants.begin());
  if (!found->jobs && mentions_jobs(text, index))
    return unfit(fmt::format("tenant {} has 'jobs: false' in {}", found->name, file));
  setup::Configuration next{.text = text, .config = *now};
  if (auto ok = setup::enable_jobs(next, index, file); !ok) return std::unexpected(ok.error());
  return with_jobs_directory(next.text, *now, folder);
}

Result<config::Gateway> configure_gateway(const Folder& folder, const config::Port& port,
                                          const Endpoint& listen) {
  const std::string file = folder.file(kGatewayFile);
  const auto text =
      exists(file) ? config::read_file(file, config::kMaxFileBytes) : std::string(kFirstGateway);
  if (!text) return std::unexpected(text.error());
  const auto next = config::change_gateway(
      *text, file,
      {{"listen", to_string(listen)},
       {"router", folder.socket_of(port.name)},
       {"insecure", config::is_loopback(listen.address) ? "false" : "true"}});
  if (!next) return wrong_file(next.error().message(), file);
  if (*next != *text) {
    if (auto ok = config::replace_private_file(file, *next); !ok)
      return std::unexpected(ok.error());
  }
  return config::parse_gateway(*next, file);
}

}  // namespace sluice::cli::dev
