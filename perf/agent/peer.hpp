// The common part of this benchmark's programs, of which there is one for each messaging system:
//
//   PROGRAM serve WHERE                       answers each request with what it got, until killed
//   PROGRAM ask WHERE requests BYTES SECONDS  asks again and again; prints requests per second
//   PROGRAM ask WHERE KIND BYTES SECONDS      prints how many per second have arrived: one-way
//                                             `messages`, replies to `64` requests at a time,
//                                             `parts` of long replies, or published `records`
//
// Each program defines a client with the function request(payload), which returns the size of the
// reply. For each kind that the system has, the client has messages(), at_once(), parts() or
// records(), which take the payload and the end, and return how many have arrived. One thread.
//
// A record's topic is the number of its subscribers, which the variable SUBSCRIBERS gives to the
// client. A server subscribes to the topics in the variable TOPICS, and then prints "ready".
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <iterator>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::perf {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

inline constexpr std::uint64_t kAtOnce = 64;
// A request that begins with this letter gets itself back as each of so many parts.
inline constexpr char kInParts = 'p';
inline constexpr std::uint64_t kParts = 1000;
// A request that begins with this letter gets only that letter back.
inline constexpr char kUpload = 'u';
// A request of 10 MB takes tens of seconds on a link with loss.
inline constexpr int kTimeoutMs = 120'000;

struct Workload {
  const char* where;
  std::string_view kind;
  std::size_t bytes;
  Seconds time;
};

inline std::string variable(const char* name, const char* fallback = "") {
  const char* value = std::getenv(name);
  return value != nullptr ? value : fallback;
}

inline std::uint64_t number(const char* name, std::uint64_t fallback = 0) {
  const std::string text = variable(name);
  return text.empty() ? fallback : std::stoull(text);
}

inline std::uint64_t subscribers() {
  return number("SUBSCRIBERS", 1);
}

// Returns how many one-way messages a client leaves unconfirmed. By default, they more than fill a
// link of 500 Mbit/s and 20 ms together with its queue.
inline std::uint64_t open_messages(std::size_t bytes) {
  constexpr std::size_t kOverheadBytes = 256;  // for a message's headers and state
  return number("OPEN_BYTES", 4 << 20) / (bytes + kOverheadBytes) + 1;
}

inline std::size_t reply_bytes(std::string_view request) {
  return request.starts_with(kUpload) ? 1 : request.size();
}

// A workload with several results prints them with this function, instead of a single number.
inline void print_figure(const char* name, double value, const char* unit) {
  std::printf("%.6g %s %s\n", value, unit, name);
}

inline std::vector<std::string> topics() {
  std::istringstream words(variable("TOPICS"));
  return {std::istream_iterator<std::string>(words), {}};
}

inline void report_ready() {
  std::fputs("ready\n", stderr);
}

// Repeats round(count), which sends that many messages and waits until all receivers have them. The
// wait keeps a system without flow control from dropping messages. Rounds start short, so that a
// slow system ends on time. Returns the number of messages.
template <class Round>
std::uint64_t in_rounds(Clock::time_point until, std::uint64_t receivers, const Round& round) {
  const std::uint64_t longest = std::max<std::uint64_t>(10'000 / receivers, 500);
  std::uint64_t sent = 0;
  for (std::uint64_t count = 16; Clock::now() < until; count = std::min(2 * count, longest)) {
    round(count);
    sent += count;
  }
  return sent;
}

// Keeps `most` requests in flight, and returns the number of replies.
template <class Send, class Await>
std::uint64_t pipelined(Clock::time_point until, const Send& send, const Await& await_reply,
                        std::uint64_t most = kAtOnce) {
  std::uint64_t sent = 0;
  for (std::uint64_t replies = 0;; ++replies) {
    for (; sent < replies + most && Clock::now() < until; ++sent)
      send();
    if (replies == sent) return replies;
    await_reply();
  }
}

template <class Client>
std::uint64_t count(Client& client, std::string_view what, const std::string& payload,
                    Clock::time_point until) {
  if constexpr (requires { client.messages(payload, until); })
    if (what == "messages") return client.messages(payload, until);
  if constexpr (requires { client.at_once(payload, until); })
    if (what == "64") return client.at_once(payload, until);
  if constexpr (requires { client.parts(payload, until); })
    if (what == "parts") return client.parts(std::string(payload.size(), kInParts), until);
  if constexpr (requires { client.values(payload, until); })
    if (what == "values") return client.values(payload, until);
  if (what != "requests") throw std::runtime_error("this system has no such kind");
  std::uint64_t replies = 0;
  do {
    if (client.request(payload) != payload.size()) throw std::runtime_error("a wrong reply");
    ++replies;
  } while (Clock::now() < until);
  return replies;
}

template <class Client>
void ask(const Workload& workload) {
  const auto& [where, what, bytes, time] = workload;
  Client client(where);
  const std::string payload(bytes, 'x');
  const auto length = std::chrono::duration_cast<Clock::duration>(time);
  // The first round sets up connections, memory and windows.
  if (what != "values") (void)client.request(payload);
  (void)count(client, what, payload, Clock::now() + length);
  const auto begin = Clock::now();
  const auto arrived = static_cast<double>(count(client, what, payload, begin + length));
  std::printf("%.6g\n", arrived / Seconds(Clock::now() - begin).count());
}

template <class Client, class Serve>
int peer_main(int argc, char** argv, const Serve& serve,
              void (*measure)(const Workload&) = ask<Client>) {
  try {
    const std::string_view command = argc > 2 ? argv[1] : "";
    if (command == "serve" && argc == 3) {
      serve(argv[2]);
      return 0;
    }
    if (command == "ask" && argc == 6) {
      measure({argv[2], argv[3], std::strtoull(argv[4], nullptr, 10),
               Seconds(std::strtod(argv[5], nullptr))});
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
