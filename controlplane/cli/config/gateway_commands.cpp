// gateway show, set, unset: the file of sluice-gateway. They need no router.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "config/gateway.hpp"
#include "config/os/read_file.hpp"
#include "config/os/whole_file.hpp"
#include "config/without_kernel.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace gateway_file {
namespace {

bool exists(const std::string& path) {
  return ::access(path.c_str(), F_OK) == 0;
}

std::string beside(const std::string& file, const char* name) {
  return std::filesystem::path(file).replace_filename(name);
}

std::string path_for(const Context& c) {
  return c.args.has("file") ? c.args.text("file")
                            : beside(c.environment.default_config, "gateway.yaml");
}

// The gateway's user must be able to read a new file, which has no secret.
Status replace(const std::string& path, const std::string& text) {
  const bool is_new = !exists(path);
  auto file = config::WholeFile::create(path);
  if (!file) return std::unexpected(file.error());
  if (auto ok = is_new ? Status() : file->take_attributes_of(path); !ok) return ok;
  if (auto ok = file->write(text); !ok) return ok;
  if (auto ok = file->commit(); !ok) return ok;
  if (!is_new || ::chmod(path.c_str(), 0644) == 0) return {};
  return fail(ErrorCode::kUnavailable, "cannot make " + path + " readable for the gateway");
}

Outcome change(Context& c, const config::GatewayChanges& changes) {
  const std::string path = path_for(c);
  const auto text = exists(path) ? config::read_file(path, 1 << 20) : std::string();
  if (!text) return std::unexpected(text.error());
  const auto next = config::change_gateway(*text, path, changes);
  if (!next) return std::unexpected(next.error());
  const auto before = config::parse_gateway(*text, path);
  const auto after = config::parse_gateway(*next, path);
  if (!after) return std::unexpected(after.error());
  if (auto ok = *next == *text ? Status() : replace(path, *next); !ok) {
    return std::unexpected(ok.error());
  }
  for (const std::string& pem : {after->certificate, after->key}) {
    if (pem.empty() || exists(pem) || errno != ENOENT) continue;
    c.environment.err(fmt::format(
        "warning: {} does not exist; once it does, run: sluice-gateway --check --config {}\n",
        printable(pem), printable(path)));
  }
  const auto is_same = [](const config::GatewayKey& a, const config::GatewayKey& b) {
    return a.is_live || a.value == b.value;
  };
  const bool is_live =
      !text->empty() && before && before->certificate.empty() == after->certificate.empty() &&
      std::ranges::equal(config::gateway_keys(*before), config::gateway_keys(*after), is_same);
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("file", path).member("changed", *next != *text);
    c.print(json.member("needs_restart", !is_live).end_object().take());
  } else if (*next == *text) {
    c.print("nothing to change\n");
  } else if (config::lacks_kernel(beside(path, "sluice.yaml"))) {
    c.print(
        fmt::format("changed {}\nRestart `sluice dev` to apply this change\n", printable(path)));
  } else {
    c.print(fmt::format("changed {}\nTo apply this change, run: systemctl {} sluice-gateway\n",
                        printable(path), is_live ? "reload" : "restart"));
    if (is_live) c.print("If an earlier change is still waiting for a restart, restart instead.\n");
    const std::string pid_file =
        std::filesystem::path(after->router).parent_path().replace_filename("gateway.pid");
    if (exists(pid_file)) {
      c.print(fmt::format("If the gateway runs without systemd: kill {}$(cat {}){}\n",
                          is_live ? "-HUP " : "", printable(pid_file),
                          is_live ? "" : ", and after it has exited: sluice setup"));
    }
  }
  return kDone;
}

}  // namespace
}  // namespace gateway_file

Outcome gateway_show(Context& c) {
  const std::string path = gateway_file::path_for(c);
  if (!gateway_file::exists(path)) {
    return fail(ErrorCode::kNotFound, path + " does not exist; run: sluice setup --gateway");
  }
  const auto gateway = config::load_gateway(path);
  if (!gateway) return std::unexpected(gateway.error());
  JsonWriter json;
  json.begin_object();
  Table table({"KEY", "VALUE", "MEANING"});
  for (const config::GatewayKey& key : config::gateway_keys(*gateway)) {
    json.member(key.name, key.value);
    table.row({key.name, key.value.empty() ? "-" : printable(key.value), key.help});
  }
  const auto& grants = gateway->sign_in.grants;
  Table rights({"GRANT FOR", "CALL", "TOOLS"});
  const auto listed = [](const std::vector<std::string>& patterns) {
    return patterns.empty() ? "-" : printable(fmt::format("{}", fmt::join(patterns, " ")));
  };
  if (!grants.empty()) json.key("sign-in.grants").begin_array();
  for (const config::Grant& grant : grants) {
    json.begin_object().member("claim", grant.claim).member("has", grant.has);
    json.list("call", grant.call).list("tools", grant.tools).end_object();
    rights.row({grant.claim.empty() ? "everybody" : printable(grant.claim + " has " + grant.has),
                listed(grant.call), listed(grant.tools)});
  }
  if (!grants.empty()) json.end_array();
  c.print(c.json ? json.end_object().take()
                 : table.text(c.paint) + (grants.empty() ? "" : '\n' + rights.text(c.paint)));
  return kDone;
}

Outcome gateway_set(Context& c) {
  config::GatewayChanges changes;
  for (const std::string& word : c.args.all("KEY=VALUE")) {
    const std::size_t sign = word.find('=');
    if (sign == std::string::npos) {
      return wrong_usage(fmt::format("write {}=VALUE, as in limits.agents=5000", printable(word)));
    }
    changes.emplace_back(word.substr(0, sign), word.substr(sign + 1));
  }
  return gateway_file::change(c, changes);
}

Outcome gateway_unset(Context& c) {
  config::GatewayChanges changes;
  for (const std::string& key : c.args.all("KEY"))
    changes.emplace_back(key, std::nullopt);
  return gateway_file::change(c, changes);
}

}  // namespace sluice::cli
