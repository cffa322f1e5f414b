#include "controlplane/api/health/gateway_reports.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <optional>

#include "config/os/users.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::health {
namespace reports {

constexpr std::size_t kMaxGateways = 64;  // per port
constexpr std::uint64_t kSilentNs = 4 * kNsPerSecond;

struct Connection {
  UniqueFd socket;
  std::optional<link::GatewayReport> latest = {};
  std::uint64_t received_ns = 0;

  void read(std::uint64_t now_ns) {
    constexpr int kMaxReports = 1000;  // more than the socket's buffer holds
    for (int i = 0; i < kMaxReports; ++i) {
      link::GatewayReport report;
      if (const ssize_t bytes = ::recv(socket.get(), &report, sizeof report, 0); bytes <= 0) {
        if (bytes == 0 || errno != EAGAIN) socket = UniqueFd();
        return;
      }
      latest = report;
      received_ns = now_ns;
    }
  }
};

namespace {

std::string text_of(const link::GatewayReport::Text& text) {
  return {text.begin(), std::ranges::find(text, '\0')};
}

// Operators paste remedies with these paths into a shell.
std::string safe_path(const link::GatewayReport::Text& text) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._@+-";
  const std::string path = text_of(text);
  return !path.empty() && path.find_first_not_of(kPlain) == std::string::npos ? path : "FILE";
}

GatewayFacts facts_of(const link::GatewayReport& report, const std::string& port, bool is_silent) {
  GatewayFacts facts{report.state,
                     port,
                     is_silent,
                     safe_path(report.file),
                     safe_path(report.users_pass_file),
                     text_of(report.restart_error)};
  facts.limits = {{"connections", report.connections.used, report.connections.limit},
                  {"agents", report.agents.used, report.agents.limit},
                  {"memory-mb", report.memory_mb.used, report.memory_mb.limit}};
  facts.delay_ns = report.delay_ns;
  return facts;
}

}  // namespace
}  // namespace reports

class GatewayReports::Listener {
 public:
  explicit Listener(const sockaddr_un& address) : address_(address) {}
  ~Listener() {
    if (socket_) ::unlink(address_.sun_path);
  }

  void collect(const std::string& port, std::uint64_t now_ns, std::vector<GatewayFacts>& to) {
    listen();
    accept();
    for (reports::Connection& one : connections_) {
      one.read(now_ns);
      if (one.socket && one.latest)
        to.push_back(
            reports::facts_of(*one.latest, port, now_ns >= one.received_ns + reports::kSilentNs));
    }
    std::erase_if(connections_, [](const reports::Connection& one) { return !one.socket; });
  }

 private:
  // This fails until the dataplane has created the directory, and is tried again each time.
  void listen() {
    std::error_code ignored;
    if (std::filesystem::is_socket(address_.sun_path, ignored)) {
      if (socket_) return;
      ::unlink(address_.sun_path);
    }
    socket_ = UniqueFd(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket_ ||
        ::bind(socket_.get(), reinterpret_cast<const sockaddr*>(&address_), sizeof address_) != 0 ||
        ::chmod(address_.sun_path, 0666) != 0 ||
        ::listen(socket_.get(), reports::kMaxGateways) != 0)
      socket_ = UniqueFd();
  }

  void accept() {
    for (std::size_t i = 0; socket_ && i < reports::kMaxGateways; ++i) {
      UniqueFd socket(::accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
      if (!socket) return;
      ucred peer{};
      socklen_t size = sizeof peer;
      if (connections_.size() < reports::kMaxGateways &&
          ::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
          config::is_trusted_user(peer.uid, agent::kGatewayUser))
        connections_.push_back({std::move(socket)});
    }
  }

  sockaddr_un address_;
  UniqueFd socket_;
  std::vector<reports::Connection> connections_;
};

GatewayReports::GatewayReports() = default;
GatewayReports::~GatewayReports() = default;

std::vector<GatewayFacts> GatewayReports::collect(const GatewaySockets& ports,
                                                  std::uint64_t now_ns) {
  std::erase_if(listeners_, [&](const auto& one) { return !ports.contains(one.first); });
  std::vector<GatewayFacts> gateways;
  for (const auto& [socket, port] : ports) {
    const auto address = link::gateway_report_address(socket);
    if (!address) continue;
    auto& listener = listeners_[socket];
    if (!listener) listener = std::make_unique<Listener>(*address);
    listener->collect(port, now_ns, gateways);
  }
  return gateways;
}

}  // namespace sluice::health
