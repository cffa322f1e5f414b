// The agent that ping, send, listen and selector publish act as. The agents' library keeps it
// registered, watches its routers and answers echo requests. The commands write and read the
// envelopes by themselves, so that nothing is repeated and each loss shows; only data that must be
// sealed goes through the engine. It has no thread: call receive() all the time. One thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cli/traffic/traffic.hpp"
#include "sdk/core/driver/driver.hpp"
#include "sdk/core/io/links.hpp"
#include "sdk/core/io/router_finder.hpp"

namespace sluice::cli {

class Participant {
 public:
  enum class Role : std::uint8_t { kPings, kSends, kListens };

  // Its bytes are valid until the next call that receives or waits.
  struct Message : agentlib::Received {
    agentlib::Bytes datagram;
    std::size_t router = 0;

    MessageType type() const noexcept { return static_cast<MessageType>(envelope.type); }
    // Whether it is of the protocol with which programs of the library confirm and answer.
    bool has_frame() const noexcept {
      return type() == MessageType::kData && agentlib::has_frame(*this) &&
             !agentlib::is_mirrored(envelope);
    }
  };

  // Registers the agent, unless --no-register is given. It unregisters when it is destroyed.
  static Result<std::unique_ptr<Participant>> create(const Context& c, Role role);
  Participant(const Participant&) = delete;
  Participant& operator=(const Participant&) = delete;
  ~Participant();

  const Id& id() const noexcept { return session_.identity().id; }
  const std::string& name() const noexcept { return session_.identity().name; }
  Endpoint router() const { return session_.identity().routers[session_.router()]; }
  std::optional<Endpoint> standby() const;
  // Why messages may not reach the agent: its router refuses it, or cannot be reached.
  std::optional<Error> lease_error() const;
  // Whether its tenant or pass allows no data in clear.
  bool must_seal() noexcept { return driver_.engine().sealing().mode == Seal::kRequired; }
  // Makes send() encrypt its data where it can, and add this metadata and user, unless it is null.
  void set_context(agentlib::ContextPtr context) noexcept { context_ = std::move(context); }
  // Returns whether send() passes data to the engine instead of sending raw datagrams.
  bool seals_data() noexcept { return must_seal() || context_ != nullptr; }
  // What has become of the data that send() had to seal.
  struct Sealed {
    std::uint64_t open = 0;
    std::uint64_t failed = 0;
    std::string last_error;
    std::uint64_t until_ns = 0;  // members may still ask for a message to all

    bool is_done(std::uint64_t now_ns) const noexcept { return open == 0 && now_ns >= until_ns; }
  };
  const Sealed& sealed() const noexcept { return sealed_; }
  // Datagrams that were not messages.
  std::uint64_t malformed() const noexcept { return malformed_; }

  // Must be called before messages are sent to an expression: the router then knows its members.
  Status prepare(const Destination& to);
  // The name of an agent or router; empty if the router does not know it, or does not answer.
  std::string name_of(const Id& id, std::chrono::nanoseconds timeout);
  // The agents that have one of these selectors.
  Result<agent::Affected> affected(const std::vector<Id>& selectors, std::uint64_t deadline_ns);
  // Sends an encrypted message to each subscriber, and waits for all acknowledgements.
  Result<agent::Affected> publish_sealed(std::vector<std::string> selectors,
                                         agentlib::Bytes payload, std::uint64_t deadline_ns);

  // Returns an envelope of type data, with the next sequence number and the present time.
  Envelope message_to(const Id& destination) noexcept;
  // Sets the payload lengths, and returns how many messages were taken. Does not wait.
  Result<std::size_t> send(std::span<agent::Outgoing> messages);
  Status send(const Envelope& envelope, agentlib::Bytes payload);
  // Waits up to `timeout` for data, notices and echo replies.
  Result<std::span<const Message>> receive(std::chrono::nanoseconds timeout);
  // Whether more may be waiting, although receive() has returned nothing.
  bool has_more() const noexcept { return has_more_; }

  // Takes a message with a frame. The engine then has an event for each message that is whole.
  agentlib::Engine& give_to_engine(const Message& message);
  // Refuses new messages of the library, and waits until the last replies have arrived.
  void finish();

 private:
  struct Kept {
    std::vector<std::byte> datagram;
    std::size_t router;
  };

  Participant(const Context& c, Role role, agentlib::Identity identity,
              agentlib::RouterFinder finder, agentlib::Links links,
              const agentlib::EngineOptions& options, std::optional<agentlib::Sealer> sealer);
  Status enroll(OwnAgent& own);
  void begin_sealing(std::uint64_t now_ns);
  std::size_t send_sealed(std::span<const agent::Outgoing> messages);
  void unregister();
  std::unexpected<Error> no_answer(std::string_view doing) const;
  Result<agent::Affected> outcome_of(agentlib::Selectors::OperationId job, std::string_view doing);
  template <class Done>
  Status wait_until(std::uint64_t deadline_ns, const Done& is_done);
  Status step(std::uint64_t deadline_ns);
  void follow_routers(std::uint64_t now_ns);
  void keep_up(std::uint64_t now_ns);
  void follow_sealed();
  void look_around(std::uint64_t now_ns);
  void take(std::size_t router, agentlib::Bytes datagram, std::uint64_t now_ns);

  DeferredSigpipe sigpipe_;
  const Context& c_;
  Role role_;
  UniqueFd turn_;
  agentlib::RouterFinder finder_;
  agentlib::Links links_;
  agentlib::Driver driver_;
  agentlib::Session& session_ = driver_.session();
  bool has_lease_ = false;  // or has had one
  std::uint32_t sequence_;
  std::string expression_;                         // that the messages go to
  std::shared_ptr<const std::string> capability_;  // or this name
  std::vector<Message> messages_;                  // of the last step
  // Data that arrives while the agent waits for an answer, such as what the router has held for it.
  std::deque<Kept> kept_;
  std::size_t kept_bytes_ = 0;
  Kept handed_out_{};
  std::size_t last_read_ = 0;  // routers take turns
  bool has_more_ = false;
  std::uint64_t looked_ns_ = 0;
  std::uint64_t malformed_ = 0;
  agentlib::ContextPtr context_;
  bool has_dropped_context_ = false;
  Sealed sealed_;
  bool has_sealed_ = false;
  std::uint64_t dropped_posts_ = 0;  // that sealed_ has counted
};

}  // namespace sluice::cli
