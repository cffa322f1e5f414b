#include "dataplane/loadtest/counts_socket.hpp"

#include <sys/socket.h>

#include <algorithm>
#include <cstddef>

namespace sluice::loadtest {
namespace {

// Returns the size of the whole answer, which can exceed `room`.
std::size_t request_counts(int socket, CountsRequest request, void* answer, std::size_t room) {
  if (socket < 0 || ::send(socket, &request, 1, MSG_NOSIGNAL) != 1) return 0;
  const auto bytes = ::recv(socket, answer, room, MSG_TRUNC);
  return bytes < 0 ? 0 : static_cast<std::size_t>(bytes);
}

}  // namespace

WorkerCounts request_worker_counts(int socket) {
  constexpr std::size_t kMostWorkers = 1024;
  WorkerCounts counts(kMostWorkers);
  const std::size_t bytes = request_counts(socket, CountsRequest::kWorkers, counts.data(),
                                           counts.size() * sizeof(WorkerCount));
  counts.resize(std::min(kMostWorkers, bytes / sizeof(WorkerCount)));
  return counts;
}

std::optional<RouterCounts> request_router_counts(int socket, CountsRequest request) {
  RouterCounts counts;
  if (request_counts(socket, request, &counts, sizeof counts) != sizeof counts) return std::nullopt;
  return counts;
}

}  // namespace sluice::loadtest
