// Attaches an agent to a port of a router on the same host by shared memory, so that messages do
// not pass through the kernel. No function waits: the owner of the object calls go_on() when fd()
// is readable and at next_ns(), also after the router was restarted. One thread, unless a function
// says otherwise.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/engine/common/datagram.hpp"
#include "sdk/core/local/framing.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::agentlib {

class Attachment {
 public:
  static constexpr std::size_t kMostReceived = 256;  // frames a call

  // `socket`: the path of the router's port.
  static Result<std::unique_ptr<Attachment>> create(std::string socket);
  ~Attachment();
  Attachment(const Attachment&) = delete;
  Attachment& operator=(const Attachment&) = delete;

  // Detects when the router has stopped, and attaches again when the next attempt is due.
  void go_on(std::uint64_t now_ns);
  std::uint64_t next_ns() const noexcept { return next_ns_; }
  bool is_up() const noexcept { return state_ == State::kUp; }
  // Whether the attachment has come up since the last call.
  bool has_come_up() noexcept { return std::exchange(has_come_up_, false); }
  // Why it is not attached.
  const std::string& reason() const noexcept { return reason_; }
  // The following addresses are known once the agent has been attached.
  const Endpoint& router() const noexcept { return framing_.router(); }
  std::uint32_t datagram_bytes() const noexcept { return datagram_bytes_; }
  bool is_for_gateway() const noexcept { return framing_.is_for_gateway(); }
  std::optional<std::uint32_t> oldest_unread() const noexcept {
    return is_up() ? writer_.oldest_unread() : std::nullopt;
  }
  bool is_out_of_service() const noexcept { return reader_.is_out_of_service(); }

  // See Framing::send_from().
  void send_from(std::uint16_t port) noexcept { framing_.send_from(port); }
  // Sends datagrams in order, and returns how many were sent: the router may not have room for all.
  std::size_t send(std::span<const Datagram> datagrams);
  // Appends the datagrams from the router, which are valid until the next call. Returns whether
  // there may be more.
  bool receive(std::vector<Bytes>& datagrams);

  // Readable after set_signals(true) when there is something to do.
  int fd() const noexcept { return epoll_.get(); }
  // Any thread. After set_signals(true), has_input() must be called before the thread sleeps.
  void set_signals(bool on) noexcept;
  bool has_signals() const noexcept { return has_signals_; }
  bool has_input() const noexcept { return reader_.has_input(); }

 private:
  enum class State : std::uint8_t { kDetached, kGreeting, kAsking, kUp };
  static constexpr std::uint64_t kFirstPauseNs = 20 * kNsPerMs;
  Attachment(std::string socket, std::byte* memory);
  void begin(std::uint64_t now_ns);
  void detach(std::string reason, std::uint64_t now_ns);
  void disconnect() noexcept;
  void read_greeting(std::uint64_t now_ns);
  bool take(const agent::LocalGreeting& greeting, const UniqueFd& memory);
  void ask(std::uint64_t now_ns);
  void take_other(Bytes frame);
  void forget_signals() noexcept;

  const std::string socket_;
  // The router's memory, or zeros. The address never changes, so that other threads may read the
  // memory at any time.
  std::byte* const memory_;
  agent::LocalReader reader_;
  agent::LocalWriter writer_;
  Framing framing_;
  State state_ = State::kDetached;
  std::uint64_t next_ns_ = 0;
  std::uint32_t datagram_bytes_ = 0;
  std::string reason_;
  std::uint64_t pause_ns_ = kFirstPauseNs;  // after the next failure
  UniqueFd connection_;
  UniqueFd epoll_;  // the connection
  bool has_come_up_ = false;
  bool has_lost_router_ = false;
  std::atomic<bool> has_signals_ = false;
  std::atomic<bool> was_signalled_ = false;  // perhaps
};

}  // namespace sluice::agentlib
