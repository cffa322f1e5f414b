// The state that a gateway reports to its router's control plane once a second. Each report is one
// message on a SOCK_SEQPACKET socket, which the control plane creates next to the socket of the
// gateway's port. Reports bypass the dataplane, so they also arrive while the gateway is detached.
// New fields are appended, and zero must mean "healthy or unknown": a reader ignores extra bytes
// and treats missing bytes as zeros. These are plain values for any thread.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

namespace sluice::link {

struct GatewayState {
  std::uint64_t certificate_ends_s = 0;  // 0: there is no certificate
  std::uint64_t certificate_lasts_s = 0;
  std::uint64_t log_lost = 0;
  std::uint64_t log_waits_ns = 0;
  std::uint64_t issuer_keys = 0;
  std::uint64_t expired_pass_services = 0;
  std::uint32_t users_pass_ends_s = 0;  // 0: there is no such pass
  std::uint32_t users_pass_lasts_s = 0;
  std::uint8_t is_attached = 0;
  std::uint8_t reload_failed = 0;
  std::uint8_t certificate_is_foreign = 0;
  std::uint8_t issuer_is_away = 0;
  std::uint8_t issuer_keys_are_unusable = 0;
  std::uint8_t users_pass_is_refused = 0;
  std::uint8_t span_receiver_is_away = 0;
  std::uint8_t reserved = 0;
};

struct GatewayReport {
  struct Limit {
    std::uint64_t used = 0;
    std::uint64_t limit = 0;
  };
  using Text = std::array<char, 512>;  // truncated, or padded with zeros

  GatewayState state;
  Limit connections;
  Limit agents;
  Limit memory_mb;
  Text file{};  // the gateway's configuration
  Text users_pass_file{};
  Text restart_error{};  // why the gateway would not start with the files that are now on disk
  std::uint64_t delay_ns = 0;  // of the main loop, while that is persistently slow
};
static_assert(sizeof(GatewayReport) == 1656 &&
              std::has_unique_object_representations_v<GatewayReport>);

// Returns nothing if the path is too long for a socket.
inline std::optional<sockaddr_un> gateway_report_address(const std::string& port_socket) {
  const std::string path = port_socket + ".state";
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.size() >= sizeof address.sun_path) return std::nullopt;
  std::ranges::copy(path, address.sun_path);
  return address;
}

}  // namespace sluice::link
