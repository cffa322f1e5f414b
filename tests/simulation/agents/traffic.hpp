// Traffic patterns on a Testbed, and what they measure: token streams, calls to many peers,
// downloads and paused streams. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/simulation/agents/station.hpp"

namespace sluice::agentlib::fleet {

// The size of a socket's buffer on a host with the kernel's default limit.
inline constexpr std::uint32_t kSocketBytes = 208 << 10;

// Streams of 40 chunks of 40 bytes a second go down a line.
struct Tokens {
  std::size_t streams = 40;
  Line::Plan line;
  std::uint64_t seconds = 10;
  bool is_batched = false;     // All streams write at the same moment.
  bool is_sender_far = false;  // The line is the sender's, and not the receiver's.
  // May schedule changes of the line, and is called when the first token is written.
  std::function<void(Agenda&, Line&)> disturb = [](Agenda&, Line&) {};

  // These return the 99th percentile of the chunks' age in ms.
  double p99_ms(std::uint64_t seed) const;
  double p99_ms_with_tcp(std::uint64_t seed) const;
};

// One agent, the hub, exchanges messages with many peers over its own line.
class Star {
 public:
  Star(std::uint64_t seed, std::size_t peer_count, const Line::Plan& line,
       std::uint32_t socket_bytes = kSocketBytes);

  // Adds a peer on a fast line.
  Station& add_peer();
  // Makes first contact with all peers, one after the other, and resets the line's counters.
  void introduce();
  // Each starts one call to each peer.
  void scatter(std::size_t bytes);
  void gather(std::size_t bytes);
  // Runs until the hub's calls have ended, and returns the seconds.
  double finish();

  Testbed testbed;
  Station& hub;
  std::vector<Station*> peers;

 private:
  Line::Plan line_;
};

// A sender keeps messages in flight to a receiver behind a line.
struct Download {
  Line::Plan line;
  std::size_t message_bytes = 50'000;
  // The sender sends no AckHints, like release 0.6.0. Removing them needs plaintext.
  bool omits_hints = false;

  // These return the rate in Mbit/s.
  double mbit(std::uint64_t seed) const;
  double mbit_with_tcp(std::uint64_t seed) const;
};

// A reader pauses streams of large chunks, and then reads another one from the same agent.
struct PausedStreams {
  std::size_t count = 0;
  std::size_t chunk_bytes = 16'000;
  std::uint64_t reader_memory = 32 << 20;
  std::uint64_t writer_memory = 256 << 20;
  Line::Plan line = {40, 200, 200, 1000, 1000};

  struct Result {
    double seconds = 0;    // for 4.8 MB of the other stream
    double idle_mbit = 0;  // the traffic of the paused streams alone
    bool resumes = false;  // All paused streams have continued afterwards.
  };
  Result run(std::uint64_t seed) const;
};

}  // namespace sluice::agentlib::fleet
