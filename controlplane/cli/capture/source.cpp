#include "controlplane/cli/capture/source.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <sstream>
#include <utility>

#include "config/os/file_error.hpp"
#include "sluice/base/passed_descriptors.hpp"

namespace sluice::cli {
namespace {

Result<UniqueFd> connect_for_capture(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (socket && ::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0)
    return socket;
  if (errno == EACCES || errno == EPERM)
    return fail(ErrorCode::kPermissionDenied, "only root can capture packets; use sudo");
  if (errno == ENOENT || errno == ECONNREFUSED)
    return fail(ErrorCode::kNotFound, "no dataplane is listening at " + path);
  return config::file_error("cannot connect to", path);
}

bool has_capture_reply(int connection, std::chrono::nanoseconds timeout) {
  pollfd wait{.fd = connection, .events = POLLIN, .revents = 0};
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(timeout).count();
  return ::poll(&wait, 1, static_cast<int>(std::min<std::int64_t>(ms, INT_MAX))) == 1;
}

Result<link::CaptureReply> read_capture_reply(int connection) {
  link::CaptureReply reply;
  if (::recv(connection, &reply, sizeof reply, 0) != sizeof reply)
    return fail(ErrorCode::kUnavailable, "the dataplane has stopped or was replaced");
  if (reply.rings == 0 || reply.rings > kMaxWorkers)
    return fail(ErrorCode::kUnavailable, reply.text.get(), ErrorSource::kDataplane);
  return reply;
}

}  // namespace

Result<CaptureSource> CaptureSource::start(const std::string& socket,
                                           const link::CaptureRequest& request,
                                           std::chrono::nanoseconds timeout) {
  auto connection = connect_for_capture(socket);
  if (!connection) return std::unexpected(connection.error());
  // The command allocates the pages, so they cost the dataplane neither time nor memory.
  CaptureSource source;
  const UniqueFd file(::memfd_create("sluice-capture", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  if (file && ::fallocate(file.get(), 0, 0, link::kCaptureMemoryBytes) == 0 &&
      ::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SHRINK) == 0) {
    source.memory_ = link::map_capture(file.get());
  }
  if (!source.memory_) return config::file_error("cannot allocate", "the capture buffer");
  if (!send_with_descriptors(connection->get(), request, std::array{file.get()}))
    return config::file_error("cannot write to", socket);
  if (!has_capture_reply(connection->get(), timeout))
    return fail(ErrorCode::kTimeout, "the dataplane does not answer; run: sluice status");
  const auto reply = read_capture_reply(connection->get());
  if (!reply) return std::unexpected(reply.error());
  for (unsigned i = 0; i < reply->rings; ++i)
    source.rings_.emplace_back(source.memory_.get(), i, reply->rings);
  std::istringstream lines(reply->text.get());
  for (std::string name; std::getline(lines, name);)
    source.devices_.push_back(name);
  source.connection_ = std::move(*connection);
  return source;
}

Status CaptureSource::check() const {
  if (!has_capture_reply(connection_.get(), {})) return {};
  const auto reply = read_capture_reply(connection_.get());
  return reply ? Status() : fail(reply.error(), "the capture has ended");
}

void CaptureSource::refresh() noexcept {
  for (auto& ring : rings_)
    ring.refresh();
}

link::CaptureRing* CaptureSource::oldest() noexcept {
  link::CaptureRing* found = nullptr;
  for (auto& ring : rings_) {
    if (!ring.empty() && (found == nullptr || ring.front().time_ns < found->front().time_ns))
      found = &ring;
  }
  return found;
}

std::uint64_t CaptureSource::dropped() const noexcept {
  std::uint64_t frames = 0;
  for (const auto& ring : rings_)
    frames += ring.dropped();
  return frames;
}

std::uint64_t CaptureSource::skipped() const noexcept {
  std::uint64_t frames = 0;
  for (const auto& ring : rings_)
    frames += ring.skipped();
  return frames;
}

}  // namespace sluice::cli
