// The configuration of sluice-gateway, as checked values. It has a file of its own, because the
// router's may have tenant keys. config/schema/table_gateway.hpp defines each key. Plain values;
// any thread; nothing throws.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/result.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::config {

inline constexpr std::string_view kDefaultGatewayPath = "/etc/sluice/gateway.yaml";

struct GatewayLimits {
  std::uint32_t start_s = 10;
  std::uint32_t body_pause_s = 30;
  std::uint32_t idle_s = 75;
  std::uint32_t reader_s = 60;
  std::uint32_t stop_delay_s = 5;
  std::uint32_t drain_s = 30;
  std::uint32_t message_mb = 16;
  std::uint32_t connections = 20'000;
  std::uint32_t strangers = 1000;
  std::uint32_t agents = 10'000;
  std::uint32_t pass_calls = 1000;
  std::uint32_t pass_connections = 1000;
  std::uint32_t pass_memory_mb = 64;
  std::uint32_t memory_mb = 1024;
  std::uint32_t unknown_passes = 500;
  std::uint32_t unknown_passes_per_address = 5;
};

// What the users get whose token fits.
struct Grant {
  std::string claim = {};  // empty: everybody
  std::string has = {};
  std::vector<std::string> call = {};
  std::vector<std::string> tools = {};

  friend bool operator==(const Grant&, const Grant&) = default;
};

struct GatewaySignIn {
  std::string issuer;  // empty: nobody signs in
  std::string pass_file;
  std::string ca_file;
  std::string keys = {};  // a URL or a file; empty: the issuer's metadata names the URL
  std::vector<std::string> scopes;
  std::vector<std::string> audiences;
  std::string user_claim = "sub";
  std::vector<std::string> blocked;
  std::vector<Grant> grants;

  bool has_keys_file() const noexcept { return !keys.empty() && !keys.contains("://"); }
  friend bool operator==(const GatewaySignIn&, const GatewaySignIn&) = default;
};

struct GatewayTraces {
  std::string url;  // empty: no spans
  std::string headers_file;
  std::string ca_file;
  double sample = 0;
};

struct Gateway {
  Endpoint listen{IpAddress::v4(Big32(std::uint32_t{0x7f000001})), 7680};
  std::string url;          // never empty; no slash at its end
  std::string certificate;  // paths; both empty: no TLS
  std::string key;
  std::vector<std::string> origins;
  std::vector<std::string> metadata_headers;  // The names may be in any case.
  bool behind_proxy = false;
  bool require_pongs = false;
  bool insecure = false;
  std::string router = "/run/sluice/local/gateway";
  std::optional<Endpoint> metrics_listen = Endpoint{listen.address, 9466};
  std::string audit = "users";  // or "all", "off"
  GatewaySignIn sign_in;
  GatewayTraces traces;
  GatewayLimits limits;

  // All that the settings name; some are empty.
  std::vector<std::string> files() const {
    return {certificate,
            key,
            sign_in.pass_file,
            sign_in.ca_file,
            traces.headers_file,
            traces.ca_file,
            sign_in.has_keys_file() ? sign_in.keys : ""};
  }
};

bool is_loopback(const IpAddress& address);
// Whether the host of this URL is localhost or such an address.
bool is_loopback_url(std::string_view url);

// `file` names the text in errors, and relative paths begin at its directory.
Result<Gateway> parse_gateway(std::string_view text, const std::string& file);
Result<Gateway> load_gateway(const std::string& file);

struct GatewayKey {
  std::string name;   // "listen", "limits.agents"
  std::string value;  // items of a list are separated by commas
  std::string help;
  bool is_live = false;  // a change needs only SIGHUP
};
std::vector<GatewayKey> gateway_keys(const Gateway& gateway);
// Returns the changed keys that a running gateway cannot apply on reload.
std::vector<std::string> gateway_restart_keys(const Gateway& before, const Gateway& after);
// Returns `next` without those changes, which must not hold up others, such as a blocked user.
Gateway reloadable_gateway(const Gateway& running, Gateway next);
// Returns a warning for each valid setting that is probably a mistake.
std::vector<std::string> gateway_warnings(const Gateway& gateway);

// Returns the text with these keys set, or removed if they have no value. Comments stay. Fails
// unless the result is a valid configuration.
using GatewayChanges = std::vector<std::pair<std::string, std::optional<std::string>>>;
Result<std::string> change_gateway(std::string_view text, const std::string& file,
                                   const GatewayChanges& changes);

}  // namespace sluice::config
