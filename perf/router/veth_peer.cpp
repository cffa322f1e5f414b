// The programs of veth_paths.py. Addresses are IPv4, and all sockets use the message port.
//
//   veth_peer relay TO                            forwards each datagram to that address
//   veth_peer load NAMESPACE TO MESSAGE SECONDS   sends the message in the file MESSAGE to that
//                                                 address, and receives it in that network
//                                                 namespace
//
// `load` sends a burst, and waits until each of its messages has arrived exactly once. It prints
// the number of messages, and the CPU time in nanoseconds that it has used for them.
#include <arpa/inet.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/socket.h>

#include <array>
#include <bitset>
#include <cerrno>
#include <chrono>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <exception>
#include <fstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>

#include "sluice/wire/envelope.hpp"

namespace {

using sluice::Envelope;

constexpr unsigned kBurst = 128;  // fits into the queues of all paths

int checked(int result, const char* what) {
  if (result < 0) throw std::system_error(errno, std::generic_category(), what);
  return result;
}

template <class Value>
void set_option(int socket, int name, const Value& value) {
  checked(::setsockopt(socket, SOL_SOCKET, name, &value, sizeof value), "cannot set an option");
}

sockaddr_in endpoint(const char* host) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(sluice::kDefaultMessagePort);
  if (::inet_pton(AF_INET, host, &address.sin_addr) != 1)
    throw std::runtime_error(std::string(host) + " is not an IPv4 address");
  return address;
}

// Sockets stay open until the program ends.
int open_socket() {
  const int socket = checked(::socket(AF_INET, SOCK_DGRAM, 0), "cannot open a socket");
  set_option(socket, SO_NO_CHECK, 1);
  set_option(socket, SO_RCVBUFFORCE, 1 << 20);
  return socket;
}

int bound_socket() {
  const int socket = open_socket();
  const sockaddr_in address = endpoint("0.0.0.0");
  checked(::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address),
          "cannot bind a socket");
  return socket;
}

int connected(int socket, const char* host) {
  const sockaddr_in address = endpoint(host);
  checked(::connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address),
          "cannot connect a socket");
  return socket;
}

// The buffers for a burst of messages without a payload.
class Burst {
 public:
  Burst() {
    for (unsigned i = 0; i < kBurst; ++i) {
      vectors_[i] = {&messages_[i], sizeof(Envelope)};
      headers_[i].msg_hdr.msg_iov = &vectors_[i];
      headers_[i].msg_hdr.msg_iovlen = 1;
    }
  }
  Burst(const Burst&) = delete;
  Burst& operator=(const Burst&) = delete;

  Envelope& operator[](unsigned i) { return messages_[i]; }

  void send(int socket, unsigned count) {
    for (unsigned sent = 0; sent < count;)
      sent += checked(::sendmmsg(socket, &headers_[sent], count - sent, 0), "cannot send");
  }

  // Waits for one message, and returns the number that it has received.
  unsigned receive(int socket) {
    const unsigned count =
        checked(::recvmmsg(socket, headers_.data(), kBurst, MSG_WAITFORONE | MSG_TRUNC, nullptr),
                "a message has not arrived");
    for (unsigned i = 0; i < count; ++i) {
      if (headers_[i].msg_len != sizeof(Envelope))
        throw std::runtime_error("a message has the wrong size");
    }
    return count;
  }

 private:
  std::array<Envelope, kBurst> messages_{};
  std::array<iovec, kBurst> vectors_{};
  std::array<mmsghdr, kBurst> headers_{};
};

[[noreturn]] void relay(const char* to) {
  const int in = bound_socket();
  const int out = connected(open_socket(), to);
  std::puts("ready");
  std::fflush(stdout);
  for (Burst burst;;)
    burst.send(out, burst.receive(in));
}

// Waits for the kBurst messages whose sequence numbers begin with `first`.
void await_burst(int socket, Burst& burst, std::uint32_t first) {
  for (std::bitset<kBurst> arrived; !arrived.all();) {
    const unsigned count = burst.receive(socket);
    for (unsigned i = 0; i < count; ++i) {
      const std::uint32_t index = burst[i].sequence.get() - first;
      if (index >= kBurst || arrived[index])
        throw std::runtime_error("a message has arrived twice");
      arrived.set(index);
    }
  }
}

std::int64_t cpu_time_ns() {
  timespec time{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
  return time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

void load(const char* receiver_namespace, const char* to, const char* file, double seconds) {
  Envelope message{};
  if (!std::ifstream(file, std::ios::binary)
           .read(reinterpret_cast<char*>(&message), sizeof message))
    throw std::runtime_error(std::string("cannot read a message from ") + file);
  const int out = connected(bound_socket(), to);
  checked(::setns(checked(::open(receiver_namespace, O_RDONLY), receiver_namespace), CLONE_NEWNET),
          "cannot enter the receiver's namespace");
  const int in = bound_socket();
  set_option(in, SO_RCVTIMEO, timeval{.tv_sec = 60, .tv_usec = 0});

  Burst outgoing;
  Burst incoming;
  for (unsigned i = 0; i < kBurst; ++i)
    outgoing[i] = message;
  std::uint64_t sent = 0;
  const auto end = std::chrono::steady_clock::now() + std::chrono::duration<double>(seconds);
  const std::int64_t before_ns = cpu_time_ns();
  do {
    const auto first = static_cast<std::uint32_t>(sent);
    for (unsigned i = 0; i < kBurst; ++i)
      outgoing[i].sequence.set(first + i);
    outgoing.send(out, kBurst);
    await_burst(in, incoming, first);
    sent += kBurst;
  } while (std::chrono::steady_clock::now() < end);
  std::printf("%" PRIu64 " %" PRId64 "\n", sent, cpu_time_ns() - before_ns);
}

}  // namespace

int main(int argc, char** argv) {
  try {
    const std::string_view command = argc > 1 ? argv[1] : "";
    if (command == "relay" && argc == 3) relay(argv[2]);
    if (command == "load" && argc == 6) {
      load(argv[2], argv[3], argv[4], std::stod(argv[5]));
      return 0;
    }
    std::fprintf(stderr, "usage: %s relay TO | load NAMESPACE TO MESSAGE SECONDS\n", argv[0]);
    return 2;
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s: %s\n", argv[0], error.what());
    return 1;
  }
}
