#include "dataplane/capture/server.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <utility>

#include "config/process/log.hpp"
#include "dataplane/apply/link_socket.hpp"
#include "dataplane/capture/hooks.hpp"
#include "dataplane/capture/recorder.hpp"
#include "sluice/base/passed_descriptors.hpp"

namespace sluice::dataplane {
namespace {

constexpr std::size_t kMaxConnections = 2 * kMaxPorts;

void send_reply(int connection, unsigned rings, std::string_view text) {
  link::CaptureReply reply{.rings = rings};
  reply.text.set(text);
  send_with_descriptors(connection, reply, {}, MSG_DONTWAIT);
}

std::string device_names(const config::Port& port) {
  std::string lines;
  for (const std::string& member : port.members)
    lines += fmt::format("{}/{}\n", port.name, member.substr(0, member.find(',')));
  return lines.empty() ? port.name + '\n' : lines;
}

}  // namespace

struct CaptureServer::Capture {
  UniqueFd connection;  // closed when the capture has ended
  ucred peer{};
  std::string port_name;
  std::uint16_t port = 0;
  std::unique_ptr<CaptureRecorder> recorder;  // null until the capture has started
  std::vector<std::shared_ptr<CaptureHooks>> hooks;
  std::optional<Readers::Token> grace_period;

  bool is_running() const noexcept { return connection && recorder; }
};

CaptureServer::CaptureServer(Ports& ports, Readers& workers, unsigned first_lcore)
    : ports_(ports),
      workers_(workers),
      first_lcore_(first_lcore),
      path_(ports.options().config->router.run_dir + link::kCaptureSocket) {}

CaptureServer::~CaptureServer() {
  for (const auto& capture : captures_)
    if (capture->connection) end(*capture, "the dataplane has stopped");
  if (listener_) ::unlink(path_.c_str());
}

void CaptureServer::listen(Watch watch) {
  watch_ = std::move(watch);
  auto socket = listen_at(path_);
  const Status ok = socket ? watch_(socket->get()) : std::unexpected(socket.error());
  if (ok) {
    listener_ = std::move(*socket);
  } else {
    spdlog::warn("event=capture_unavailable error={}", quoted_value(ok.error().message()));
  }
}

void CaptureServer::serve() {
  accept_all();
  for (const auto& capture : captures_)
    if (capture->connection) read_from(*capture);
}

void CaptureServer::accept_all() {
  while (UniqueFd connection{
      ::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)}) {
    auto capture = std::make_unique<Capture>();
    socklen_t size = sizeof capture->peer;
    if (captures_.size() >= kMaxConnections ||
        ::getsockopt(connection.get(), SOL_SOCKET, SO_PEERCRED, &capture->peer, &size) != 0 ||
        !watch_(connection.get())) {
      continue;
    }
    capture->connection = std::move(connection);
    captures_.push_back(std::move(capture));
  }
}

void CaptureServer::read_from(Capture& capture) {
  link::CaptureRequest request;
  // The request and the end of the connection can arrive with a single event.
  for (;;) {
    std::vector<UniqueFd> files;
    const ssize_t got =
        receive_with_descriptors(capture.connection.get(), request, files, MSG_TRUNC);
    if (got < 0 && errno == EAGAIN) return;
    if (got <= 0 || capture.recorder) return end(capture, "the command has ended");
    if (got != sizeof request || request.version != link::kCaptureVersion || files.size() != 1)
      return end(capture, "the dataplane is from another release; run: sluice dataplane replace");
    if (auto ok = start(capture, request, files.front().get()); !ok)
      return end(capture, ok.error().message());
  }
}

Status CaptureServer::start(Capture& capture, const link::CaptureRequest& request,
                            int memory_file) {
  capture.port_name = request.port.get();
  // A development router belongs to an ordinary user.
  if (capture.peer.uid != 0 && capture.peer.uid != ::geteuid())
    return fail(ErrorCode::kPermissionDenied, "only root can capture packets");
  while (capture.port < ports_.count() && port_of(capture) == nullptr)
    ++capture.port;
  if (capture.port == ports_.count()) {
    return fail(ErrorCode::kNotFound,
                fmt::format("there is no port '{}'; run: sluice port list", capture.port_name));
  }
  for (const auto& other : captures_) {
    if (!other->is_running() || other->port != capture.port) continue;
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("process {} is already capturing on port {}; stop it first",
                            other->peer.pid, capture.port_name));
  }
  const auto workers = static_cast<unsigned>(ports_.options().worker_nodes.size());
  auto recorder = CaptureRecorder::create(request, memory_file, workers);
  if (!recorder) return std::unexpected(recorder.error());
  capture.recorder = std::move(*recorder);
  // This is a warning so that the log level 'warn' does not hide access to payloads.
  spdlog::warn("event=capture_started port={} user={} by={} pid={} filter={} snap_length={}",
               capture.port_name, capture.peer.uid, quoted_value(request.user.get()),
               capture.peer.pid, quoted_value(request.filter_text.get()), request.snap_bytes);
  if (auto ok = attach(capture); !ok) return ok;
  send_reply(capture.connection.get(), workers, device_names(ports_.at(capture.port)->wanted));
  return {};
}

OpenPort* CaptureServer::port_of(const Capture& capture) const {
  OpenPort* port = ports_.at(capture.port);
  return port != nullptr && port->wanted.name == capture.port_name ? port : nullptr;
}

// Adds hooks to the devices that have none yet.
Status CaptureServer::attach(Capture& capture) const {
  const OpenPort* port = port_of(capture);
  if (port == nullptr)
    return fail(ErrorCode::kNotFound, "the port was deleted or handed over to a new dataplane");
  for (const auto& [nic, position] : port->nics()) {
    if (nic->capture_guard) continue;
    const CaptureHooks::Device device{nic->dpdk_port(), static_cast<std::uint8_t>(position),
                                      port->plan.queues.rx_queues, port->plan.queues.tx_queues,
                                      nic->tap()};
    capture.hooks.push_back(
        std::make_shared<CaptureHooks>(*capture.recorder, device, first_lcore_));
    nic->capture_guard = CaptureHooks::attach(capture.hooks.back());
    if (!nic->capture_guard)
      return fail(ErrorCode::kExhausted, "DPDK cannot add callbacks to the queues of the port");
  }
  return {};
}

void CaptureServer::end(Capture& capture, std::string_view reason) const {
  if (const OpenPort* port = capture.recorder ? port_of(capture) : nullptr) {
    for (const auto& [nic, position] : port->nics())
      nic->capture_guard.reset();
  }
  spdlog::info("event={} port={} user={} pid={} reason={}",
               capture.recorder ? "capture_ended" : "capture_rejected",
               quoted_value(capture.port_name), capture.peer.uid, capture.peer.pid,
               quoted_value(reason));
  send_reply(capture.connection.get(), 0, reason);
  capture.connection = {};
}

// A device that has left the port keeps its hooks until another thread stops it.
bool CaptureServer::can_free(Capture& capture) const {
  if (capture.connection || !std::ranges::all_of(capture.hooks, &CaptureHooks::is_detached))
    return false;
  if (!capture.grace_period) capture.grace_period = workers_.start();
  return workers_.passed(*capture.grace_period);
}

void CaptureServer::follow_ports() {
  for (const auto& capture : captures_) {
    if (!capture->is_running()) continue;
    if (auto ok = attach(*capture); !ok) end(*capture, ok.error().message());
  }
  std::erase_if(captures_, [this](const auto& capture) { return can_free(*capture); });
}

}  // namespace sluice::dataplane
