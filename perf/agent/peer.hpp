// The common part of this benchmark's programs, of which there is one for each messaging system:
//
//   PROGRAM serve WHERE                       answers each request with what it got, until killed
//   PROGRAM ask WHERE requests BYTES SECONDS  asks again and again; prints requests per second
//   PROGRAM ask WHERE KIND BYTES SECONDS      prints how many per second have arrived: one-way
//                                             `messages`, replies to `64` requests at a time, or
//                                             `parts` of long replies
//
// Each program defines a client with the function request(payload), which returns the size of the
// reply. For each kind that the system has, the client has messages(), at_once() or parts(), which
// take the payload and the end, and return how many have arrived. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <stdexcept>
#include <string>
#include <string_view>

namespace sluice::perf {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

inline constexpr std::uint64_t kAtOnce = 64;
// A request that begins with this letter gets itself back as each of so many parts.
inline constexpr char kInParts = 'p';
inline constexpr std::uint64_t kParts = 1000;

template <class Client>
std::uint64_t count(Client& client, std::string_view what, const std::string& payload,
                    Clock::time_point until) {
  if constexpr (requires { client.messages(payload, until); })
    if (what == "messages") return client.messages(payload, until);
  if constexpr (requires { client.at_once(payload, until); })
    if (what == "64") return client.at_once(payload, until);
  if constexpr (requires { client.parts(payload, until); })
    if (what == "parts") return client.parts(std::string(payload.size(), kInParts), until);
  if (what != "requests") throw std::runtime_error("this system has no such kind");
  std::uint64_t replies = 0;
  do {
    if (client.request(payload) != payload.size()) throw std::runtime_error("a wrong reply");
    ++replies;
  } while (Clock::now() < until);
  return replies;
}

template <class Client>
void ask(const char* where, std::string_view what, std::size_t bytes, Seconds time) {
  Client client(where);
  const std::string payload(bytes, 'x');
  const auto length = std::chrono::duration_cast<Clock::duration>(time);
  // The first round sets up connections, memory and windows.
  (void)client.request(payload);
  (void)count(client, what, payload, Clock::now() + length);
  const auto begin = Clock::now();
  const auto arrived = static_cast<double>(count(client, what, payload, begin + length));
  std::printf("%.6g\n", arrived / Seconds(Clock::now() - begin).count());
}

template <class Client, class Serve>
int peer_main(int argc, char** argv, const Serve& serve) {
  try {
    const std::string_view command = argc > 2 ? argv[1] : "";
    if (command == "serve" && argc == 3) {
      serve(argv[2]);
      return 0;
    }
    if (command == "ask" && argc == 6) {
      ask<Client>(argv[2], argv[3], std::strtoull(argv[4], nullptr, 10),
                  Seconds(std::strtod(argv[5], nullptr)));
      return 0;
    }
    std::fprintf(stderr, "usage: %s serve WHERE | ask WHERE KIND BYTES SECONDS\n", argv[0]);
    return 2;
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s: %s\n", argv[0], error.what());
    return 1;
  }
}

}  // namespace sluice::perf
