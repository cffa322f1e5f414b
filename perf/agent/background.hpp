// Traffic that runs during a measurement: uploads through a messaging system, or a plain TCP flow.
// Each class sends from its own threads until it is destroyed. One thread may call its functions.
#pragma once

#include <arpa/inet.h>
#include <linux/tcp.h>
#include <sys/socket.h>

#include <atomic>
#include <cerrno>
#include <deque>
#include <system_error>
#include <thread>

#include "perf/agent/peer.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::perf {

// Each sender has its own connection or agent, and repeats requests that get a short reply.
template <class Client>
class Uploads {
 public:
  Uploads(const char* where, std::size_t senders, std::size_t bytes) : payload_(bytes, kUpload) {
    constexpr std::size_t kMinOpen = 4;  // A single upload leaves the link idle until its reply.
    for (std::size_t i = 0; i < senders; ++i)
      (void)clients_.emplace_back(where).request("?");
    for (std::size_t i = 0; i < std::max(senders, kMinOpen); ++i)
      threads_.emplace_back([this, i] { repeat(clients_[i % clients_.size()]); });
  }
  ~Uploads() { finish(); }

  // Only complete uploads count.
  std::uint64_t delivered_bytes() const { return completed_ * payload_.size(); }

  // Waits for the open uploads, and returns how many have failed since the start.
  std::uint64_t finish() {
    is_finished_ = true;
    threads_.clear();
    return failed_;
  }

 private:
  void repeat(Client& client) {
    while (!is_finished_) {
      try {
        (void)client.request(payload_);
        ++completed_;
      } catch (const std::exception& error) {
        if (failed_++ == 0) std::fprintf(stderr, "an upload has failed: %s\n", error.what());
      }
    }
  }

  std::string payload_;
  std::deque<Client> clients_;
  std::atomic<std::uint64_t> completed_ = 0;
  std::atomic<std::uint64_t> failed_ = 0;
  std::atomic<bool> is_finished_ = false;
  std::deque<std::jthread> threads_;
};

class TcpFlow {
 public:
  // `sink` is the IPv4 address and port of tcp_sink.py.
  explicit TcpFlow(const std::string& sink) {
    const std::size_t colon = sink.find(':');
    sockaddr_in address{};
    address.sin_family = AF_INET;
    if (::inet_pton(AF_INET, sink.substr(0, colon).c_str(), &address.sin_addr) != 1)
      throw std::runtime_error("the TCP sink needs an IPv4 address and a port");
    address.sin_port = htons(static_cast<std::uint16_t>(std::stoul(sink.substr(colon + 1))));
    if (!socket_) check(-1);
    // Otherwise, Linux would send the rest of the buffer during the next measurement.
    const linger reset{1, 0};
    check(::setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset));
    check(::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address));
    thread_ = std::jthread([this] {
      const std::string block(65'536, 'x');
      while (::send(socket_.get(), block.data(), block.size(), MSG_NOSIGNAL) > 0) {
      }
    });
  }
  ~TcpFlow() { ::shutdown(socket_.get(), SHUT_RDWR); }

  std::uint64_t delivered_bytes() const {
    tcp_info info{};
    socklen_t size = sizeof info;
    check(::getsockopt(socket_.get(), IPPROTO_TCP, TCP_INFO, &info, &size));
    return info.tcpi_bytes_acked;
  }

 private:
  static void check(int result) {
    if (result != 0) throw std::system_error(errno, std::generic_category(), "the TCP flow");
  }

  UniqueFd socket_{::socket(AF_INET, SOCK_STREAM, 0)};
  std::jthread thread_;
};

// Measures the throughput of one of the classes above, from the meter's construction on.
template <class Traffic>
class Meter {
 public:
  explicit Meter(const Traffic& traffic) : traffic_(traffic) {}

  double mbit_per_s() const {
    const auto bytes = static_cast<double>(traffic_.delivered_bytes() - start_bytes_);
    return bytes * 8e-6 / Seconds(Clock::now() - start_).count();
  }

 private:
  const Traffic& traffic_;
  std::uint64_t start_bytes_ = traffic_.delivered_bytes();
  Clock::time_point start_ = Clock::now();
};

}  // namespace sluice::perf
