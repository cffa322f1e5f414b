#include "controlplane/routing/link/handshake.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <cstring>
#include <vector>

#include "sluice/base/passed_descriptors.hpp"

namespace sluice::controlplane {

template <class T>
Mapping<T>::~Mapping() {
  if (at_ != nullptr) ::munmap(const_cast<std::remove_const_t<T>*>(at_), sizeof(T));
}
template class Mapping<link::Region>;
template class Mapping<const link::StatusRegion>;
template class Mapping<const link::NicRegion>;

namespace {

constexpr std::size_t kDescriptors = 4;

std::unexpected<Error> peer_error(ErrorCode code, std::string message, bool retryable = true) {
  return fail(code, std::move(message), ErrorSource::kDataplane, retryable);
}

std::string errno_text() {
  return std::strerror(errno);
}

// The file must be sealed against changes of its size; otherwise a peer could shrink it while we
// have it mapped (SIGBUS).
template <class T>
Result<Mapping<T>> map_sealed(int fd, int protection, const char* what) {
  struct stat info{};
  if (::fstat(fd, &info) != 0 || static_cast<std::size_t>(info.st_size) != sizeof(T))
    return peer_error(ErrorCode::kCorrupt, fmt::format("the {} has the wrong size", what));
  const int seals = ::fcntl(fd, F_GET_SEALS);
  constexpr int kNeeded = F_SEAL_SHRINK | F_SEAL_GROW;
  if (seals < 0 || (seals & kNeeded) != kNeeded)
    return peer_error(
        ErrorCode::kCorrupt,
        fmt::format("the size of the {} is not sealed against changes (F_SEAL_SHRINK, F_SEAL_GROW)",
                    what));
  void* at = ::mmap(nullptr, sizeof(T), protection, MAP_SHARED, fd, 0);
  if (at == MAP_FAILED)
    return fail(ErrorCode::kExhausted, fmt::format("cannot map the {}: {}", what, errno_text()),
                ErrorSource::kLocal, true);
  return Mapping<T>(static_cast<T*>(at));
}

std::unexpected<Error> refusal(const link::Welcome& welcome) {
  switch (welcome.result) {
    case link::WelcomeResult::kWrongVersion:
      return peer_error(ErrorCode::kUnsupported,
                        fmt::format("the dataplane uses link version {}, this control plane {}; "
                                    "install both from the same build",
                                    welcome.layout_version, link::kLayoutVersion));
    case link::WelcomeResult::kBusy:
      return peer_error(ErrorCode::kUnavailable,
                        fmt::format("another control plane (pid {}) is connected to the dataplane",
                                    welcome.other_pid));
    case link::WelcomeResult::kBadHello:
      return peer_error(ErrorCode::kUnsupported,
                        "the dataplane rejected this control plane's Hello message as invalid");
    case link::WelcomeResult::kNoMemory:
      return peer_error(ErrorCode::kExhausted,
                        "the dataplane does not have enough memory for a connection");
    case link::WelcomeResult::kAccepted:
      break;
  }
  return peer_error(ErrorCode::kCorrupt, "the dataplane answered with an unknown result");
}

struct Answer {
  link::Welcome welcome{};
  std::vector<UniqueFd> fds;
};

Result<Answer> receive(int socket) {
  Answer answer;
  const ssize_t got = receive_with_descriptors(socket, answer.welcome, answer.fds, MSG_DONTWAIT);
  if (got < 0)
    return peer_error(ErrorCode::kUnavailable,
                      "cannot read the dataplane's answer: " + errno_text());
  if (got == 0) return peer_error(ErrorCode::kUnavailable, "the dataplane closed the connection");
  if (got != sizeof answer.welcome || answer.welcome.magic != link::kRegionMagic)
    return peer_error(ErrorCode::kCorrupt,
                      "the process that answered on the socket is not a dataplane");
  return answer;
}

}  // namespace

Result<UniqueFd> connect_and_greet(const std::string& socket_path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (socket_path.size() >= sizeof address.sun_path)
    return fail(ErrorCode::kInvalidArgument, "socket path is too long: " + socket_path);
  std::memcpy(address.sun_path, socket_path.data(), socket_path.size());
  UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket)
    return fail(ErrorCode::kExhausted, "cannot create a socket: " + errno_text(),
                ErrorSource::kLocal, true);
  if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    if (errno == ENOENT || errno == ECONNREFUSED)
      return peer_error(ErrorCode::kUnavailable, "no dataplane is running at " + socket_path);
    if (errno == EACCES || errno == EPERM)
      return peer_error(ErrorCode::kPermissionDenied, "no permission to connect to " + socket_path);
    return peer_error(ErrorCode::kUnavailable, socket_path + ": " + errno_text());
  }
  const link::Hello hello{.magic = link::kRegionMagic,
                          .layout_version = link::kLayoutVersion,
                          .pid = static_cast<std::uint32_t>(::getpid()),
                          .region_bytes = sizeof(link::Region),
                          .status_bytes = sizeof(link::StatusRegion)};
  if (::send(socket.get(), &hello, sizeof hello, MSG_NOSIGNAL) != sizeof hello)
    return peer_error(ErrorCode::kUnavailable,
                      "cannot send the Hello message to the dataplane: " + errno_text());
  return socket;
}

Result<Connected> take_welcome(int socket) {
  auto answer = receive(socket);
  if (!answer) return std::unexpected(answer.error());
  if (answer->welcome.result != link::WelcomeResult::kAccepted) return refusal(answer->welcome);
  if (answer->welcome.layout_version != link::kLayoutVersion || answer->fds.size() < kDescriptors)
    return peer_error(ErrorCode::kCorrupt, "the dataplane's answer is incomplete");
  auto region =
      map_sealed<link::Region>(answer->fds[0].get(), PROT_READ | PROT_WRITE, "shared memory");
  if (!region) return std::unexpected(region.error());
  auto status =
      map_sealed<const link::StatusRegion>(answer->fds[1].get(), PROT_READ, "status memory");
  if (!status) return std::unexpected(status.error());
  const auto& header = *region->get();
  const auto& facts = *status->get();
  if (header.magic != link::kRegionMagic || header.layout_version != link::kLayoutVersion ||
      header.bytes != sizeof(link::Region))
    return peer_error(ErrorCode::kCorrupt, "the dataplane's shared memory has an invalid header");
  if (facts.magic != link::kStatusMagic || facts.version != link::kStatusVersion ||
      facts.bytes != sizeof(link::StatusRegion))
    return peer_error(ErrorCode::kCorrupt, "the dataplane's status memory has an invalid header");
  // Forwarding does not depend on this segment, so a missing or unknown one is not an error.
  const int nics_fd = answer->fds.size() > kDescriptors ? answer->fds[kDescriptors].get() : -1;
  auto nics = map_sealed<const link::NicRegion>(nics_fd, PROT_READ, "NIC memory");
  return Connected{.region = std::move(*region),
                   .status = std::move(*status),
                   .wake_dataplane = std::move(answer->fds[2]),
                   .woken = std::move(answer->fds[3]),
                   .nics = nics ? std::move(*nics) : Mapping<const link::NicRegion>()};
}

Status send_offer(int socket, const link::ObjectId& segment, int file, link::ObjectKind kind) {
  const link::ObjectOffer offer{.magic = link::offer_magic(kind), .segment = segment};
  if (send_with_descriptors(socket, offer, {&file, 1}, MSG_DONTWAIT)) return {};
  const auto code = errno == EAGAIN  ? ErrorCode::kExhausted
                    : errno == EBADF ? ErrorCode::kInvalidArgument
                                     : ErrorCode::kUnavailable;
  return peer_error(code,
                    "cannot send a route image or content rules to the dataplane: " + errno_text(),
                    code != ErrorCode::kInvalidArgument);
}

}  // namespace sluice::controlplane
