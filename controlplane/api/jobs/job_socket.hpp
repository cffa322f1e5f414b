// The socket jobs.sock and its connections. The user sluice-jobs may be created at any time, so
// the file's mode restricts nobody. Instead, a thread checks the user of each new connection, which
// can block on a directory service. All functions and callbacks run on the control thread, and
// never block.
#pragma once

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::controlplane {

class JobSocket {
 public:
  struct Callbacks {
    std::function<void(std::uint64_t connection, std::string_view packet)> received;
    std::function<void(std::uint64_t connection)> closed;
  };
  // The event loop must not run after this object has been destroyed.
  JobSocket(asio::io_context& io, Callbacks callbacks)
      : io_(io), callbacks_(std::move(callbacks)) {}
  ~JobSocket();
  JobSocket(const JobSocket&) = delete;
  JobSocket& operator=(const JobSocket&) = delete;

  // Call this once, at start-up.
  Status listen(const std::string& path);
  // Returns false if the packet was dropped.
  bool send(std::uint64_t connection, std::string_view packet);

 private:
  void accept_all(const std::stop_token& stop);
  void adopt(UniqueFd socket);
  void read(std::uint64_t connection);

  asio::io_context& io_;
  Callbacks callbacks_;
  std::map<std::uint64_t, asio::posix::stream_descriptor> connections_;
  std::uint64_t last_connection_ = 0;
  std::string buffer_;
  std::string path_;
  UniqueFd listener_;
  std::jthread acceptor_;
};

}  // namespace sluice::controlplane
