// Holds the state of one sluice.1 connection, and sends its frames in order. Any part of the client
// may close the channel, after which frames are discarded. Use it from one thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "dataplane/gateway/agents/authentication.hpp"
#include "dataplane/gateway/websocket/frame_format.hpp"

namespace sluice::gateway {

// These codes are defined in RFC 6455, section 7.4.1.
enum class CloseCode : std::uint16_t {
  kGoingAway = 1001,
  kProtocol = 1002,
  kPolicy = 1008,
  kTooLarge = 1009,
};

// A FrameClient writes to its WebSocket through this interface. No function calls back.
class FrameSink {
 public:
  virtual void send(std::string_view head, std::string_view payload) = 0;
  // Sends a WebSocket ping, whose answer causes FrameClient::on_input().
  virtual void ping() = 0;
  // Returns whether the client's host is known to be there, even if its program does not answer.
  virtual bool is_host_responsive() const = 0;
  // Nothing is sent or received afterwards.
  virtual void close(CloseCode code) = 0;
  // Returns false while too much output waits for the client.
  virtual bool has_room() const = 0;
  // Reports that the client is authenticated, and raises the message size limit to `most_bytes`.
  virtual void admit(const std::shared_ptr<Account>& account, std::size_t most_bytes) = 0;

 protected:
  ~FrameSink() = default;
};

class FrameChannel {
 public:
  // The arguments must outlive the channel. Closing the channel stops `authentication`.
  FrameChannel(AgentPool& pool, FrameSink& sink, Authentication& authentication) noexcept
      : pool_(pool), sink_(sink), authentication_(authentication) {}
  FrameChannel(const FrameChannel&) = delete;
  FrameChannel& operator=(const FrameChannel&) = delete;

  bool awaits_hello() const noexcept { return state_ == State::kAwaitingHello; }
  bool is_open() const noexcept { return state_ == State::kOpen; }
  bool is_closed() const noexcept { return state_ == State::kClosed; }
  // Returns whether the client supports kRevision.
  bool supports_revision() const noexcept { return supports_revision_; }
  bool has_room() const { return sink_.has_room(); }
  // Returns when the latest frame was sent.
  std::uint64_t sent_ns() const noexcept { return sent_ns_; }
  // Returns the latest call id that the client has chosen.
  std::uint32_t last_client_call() const noexcept { return last_client_call_; }

  // Call this for a well-formed hello frame, and open() once its credential has been accepted.
  void begin_authentication(bool supports_revision) noexcept {
    state_ = State::kAuthenticating;
    supports_revision_ = supports_revision;
  }
  void open() noexcept { state_ = State::kOpen; }
  // Checks that a new call's id is odd and increasing. Otherwise, it closes and returns false.
  bool check_call_id(std::uint32_t call);

  void send(Kind kind, std::uint32_t call, std::string_view json = {}, bool is_last = false,
            std::string_view payload = {});
  // Sends a fail frame, and counts the failure if it is a refusal.
  void refuse(std::uint32_t call, const Failure& failure);
  // Announces that the backlog copy with this number has become `call`. Consecutive starts share
  // one frame, which is sent before any other frame or by flush_starts().
  void queue_start(std::uint64_t copy, std::uint32_t call);
  void flush_starts();

  // Tells the client why, and closes.
  void close(const Failure& failure, CloseCode code);
  void close_for_violation(std::string_view what);
  // Closes without a fail frame. The channel must not be closed yet.
  void close_quietly(CloseCode code);
  // Records that the WebSocket has closed.
  void mark_closed() noexcept {
    state_ = State::kClosed;
    authentication_.stop();
  }

 private:
  enum class State : std::uint8_t { kAwaitingHello, kAuthenticating, kOpen, kClosed };

  // Describes `count` consecutive backlog copies, from the number `copy`, that have become
  // consecutive calls, from the id `call`. The client has not been told yet.
  struct Starts {
    std::uint64_t copy = 0;
    std::uint32_t call = 0;
    std::uint32_t count = 0;
  };

  AgentPool& pool_;
  FrameSink& sink_;
  Authentication& authentication_;
  State state_ = State::kAwaitingHello;
  bool supports_revision_ = false;
  std::uint32_t last_client_call_ = 0;
  std::uint64_t sent_ns_ = 0;
  Starts starts_;
};

}  // namespace sluice::gateway
