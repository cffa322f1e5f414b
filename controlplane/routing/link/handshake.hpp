// Connects to the dataplane: socket, Hello, Welcome, file descriptors, mappings. Everything
// received from the other side is checked before it is used, so that a wrong build or a hostile
// peer causes an error, not a crash. Called by the link only.
#pragma once

#include <memory>
#include <string>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/nics.hpp"
#include "sluice/link/region.hpp"
#include "sluice/link/status.hpp"

namespace sluice::controlplane {

// A shared memory mapping, which is removed when this object is destroyed.
template <class T>
class Mapping {
 public:
  Mapping() = default;
  explicit Mapping(T* at) : at_(at) {}
  Mapping(Mapping&& other) noexcept : at_(std::exchange(other.at_, nullptr)) {}
  Mapping& operator=(Mapping&& other) noexcept {
    std::swap(at_, other.at_);
    return *this;
  }
  ~Mapping();
  T* get() const noexcept { return at_; }

 private:
  T* at_ = nullptr;
};

struct Connected {
  Mapping<link::Region> region;
  Mapping<const link::StatusRegion> status;
  UniqueFd wake_dataplane;
  UniqueFd woken;                       // readable when the dataplane has sent something
  Mapping<const link::NicRegion> nics;  // null if the dataplane has no such segment
};

// Connects to the dataplane and sends Hello. The answer arrives on the returned socket.
Result<UniqueFd> connect_and_greet(const std::string& socket_path);

// Reads the answer to Hello. Call this when the socket is readable.
Result<Connected> take_welcome(int socket);

// Passes a file to the dataplane as a route image (link/object_messages.hpp). The caller keeps its
// own descriptor. kExhausted, retryable: the socket's buffer is full.
Status send_offer(int socket, const link::ObjectId& segment, int file,
                  link::ObjectKind kind = link::ObjectKind::kRoutes);

}  // namespace sluice::controlplane
