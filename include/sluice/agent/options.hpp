// The options that a program sets for its agent: its identity, its routers and its limits. The
// checks find everything that no router would accept. Plain values; any thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "sluice/agent/auth.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/text.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::agent {

struct Options {
  std::string name;            // organisation/namespace/service/instance; the id is made from it
  std::optional<Id> id;        // instead of a name
  std::uint16_t tenant = 0;    // at least 1
  std::optional<Token> token;  // from the operator: `sluice agent token`
  Endpoint router;
  std::optional<Endpoint> local;  // to bind; if unset, the kernel chooses
  std::vector<std::string> capabilities;
  std::chrono::seconds lease{0};         // requested; 0: the router's default
  std::size_t max_message_bytes = 2048;  // largest message received, header included
  // Instead of `router`: several routers of one cluster, best first. If a router fails, the agent
  // switches to the next one.
  std::vector<Endpoint> routers;
  // How often the agent is chosen among the members of its capabilities, relative to the others: 1
  // to 1000.
  std::uint16_t weight = 1;
  // The part of the range of routing keys that the agent serves, for capabilities with policy
  // range: part `part` of `parts`, beginning with 0. 0 parts: no range.
  struct Range {
    std::uint16_t part = 0;
    std::uint16_t parts = 0;
  } range;
  bool draining = false;  // see Agent::drain()
  // Instead of the token: parse_pass() of the text from `sluice pass create`. Name and tenant may
  // then be left out. Without both, the pass is taken from the variable SLUICE_PASS, if that is
  // set.
  std::optional<Pass> pass = std::nullopt;
};

// Returns the pass in the variable SLUICE_PASS; nothing if that is not set or empty.
inline Result<std::optional<Pass>> pass_of_environment() {
  const char* text = std::getenv(kPassVariable);
  if (text == nullptr || trimmed(text).empty()) return std::nullopt;
  auto pass = parse_pass(trimmed(text));
  if (!pass) return fail(pass.error(), kPassVariable);
  return std::move(*pass);
}

// Gives an agent without a token its pass, and the tenant and name that follow from it.
inline Status apply_pass(std::optional<Pass>& pass, std::string& name, std::uint16_t& tenant) {
  if (!pass) {
    auto found = pass_of_environment();
    if (!found) return std::unexpected(found.error());
    pass = std::move(*found);
  }
  if (!pass) return {};
  if (tenant == 0) tenant = pass->claims.tenant;
  if (name.empty()) name = new_instance_name(pass->claims.service);
  return check_holder(pass->claims, name, tenant);
}

// Returns the agent's id, or the reason why there can be no agent with these options.
inline Result<Id> check_options(const Options& options) {
  if (options.name.empty() && !options.id) {
    return fail(ErrorCode::kInvalidArgument, "an agent needs a name or an id");
  }
  if (!options.name.empty()) {
    if (auto ok = check_agent_name(options.name); !ok) return std::unexpected(ok.error());
  }
  if (options.pass && (options.token || options.name.empty())) {
    return fail(ErrorCode::kInvalidArgument, "an agent with a pass must have a name and no token");
  }
  if ((options.token || options.pass) && !detail::try_hmac_sha256(Token{}, {})) {
    return fail(ErrorCode::kInternal,
                "libcrypto cannot compute HMAC-SHA-256, which proves an agent's identity; check "
                "the configuration of OpenSSL");
  }
  if (options.tenant == 0) {
    return fail(ErrorCode::kInvalidArgument, "an agent needs a tenant number of 1 or higher");
  }
  for (const auto& capability : options.capabilities) {
    if (auto ok = check_capability_name(capability); !ok) return std::unexpected(ok.error());
  }
  if (options.weight == 0 || options.weight > 1000) {
    return fail(ErrorCode::kInvalidArgument, "the weight of an agent must be 1 to 1000");
  }
  if (options.range.parts > 4096 ||
      (options.range.parts != 0 && options.range.part >= options.range.parts)) {
    return fail(
        ErrorCode::kInvalidArgument,
        "the option 'range' must have at most 4096 'parts', and 'part' must be less than 'parts'");
  }
  const Id id = options.id ? *options.id : id_of_name(options.name);
  if (!options.name.empty() && id != id_of_name(options.name)) {
    return fail(ErrorCode::kInvalidArgument,
                "id " + to_string(id) + " does not match the name '" + options.name +
                    "'; the id is derived from the name, so omit the option 'id'");
  }
  return id;
}

// Returns all routers of the options, each once, best first.
inline std::vector<Endpoint> routers_of(const Options& options) {
  std::vector<Endpoint> routers;
  const auto add = [&routers](const Endpoint& router) {
    if (std::ranges::find(routers, router) == routers.end()) routers.push_back(router);
  };
  if (options.routers.empty() || options.router != Endpoint{}) add(options.router);
  for (const Endpoint& router : options.routers)
    add(router);
  return routers;
}

}  // namespace sluice::agent
