// A port for programs on the router's own host, which exchange frames with it through shared memory
// (sluice/agent/local_port.hpp). To DPDK it is a null device, whose receive and transmit callbacks
// do the work. Each program has a MAC address, an IPv4 address of the port's network and a UDP
// port, and can only send messages from there to the router. Frames for a program that does not
// read them are lost. Messages for a program that has gone are answered as its host's kernel would.
// If all places are taken, the Unix user with most programs gives one up to a user with fewer.
// A port for gateways takes only their user and root, and each of them has many UDP ports.
//
// A separate thread accepts programs, and frees the memory of a program that has detached when no
// worker uses it any more. Workers do not allocate, wait, or trust anything in that memory.
// (net_memif of DPDK 22.11 unmaps the memory while workers use it, and trusts what programs write.)
// The main thread makes and destroys ports; one worker at a time receives, and one sends.
#pragma once

#include <rte_mbuf.h>
#include <sys/types.h>

#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>

#include "config/config.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/base/cacheline.hpp"
#include "sluice/base/fair_share.hpp"
#include "sluice/base/result.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/status.hpp"

struct rte_eth_rxtx_callback;

namespace sluice::dataplane {

struct LocalPortOptions {
  std::string socket;  // where programs attach
  std::uint16_t dpdk_port = 0;
  std::uint16_t message_port = 0;
  rte_mempool* pool = nullptr;
};

// Whether the program to which this greeting was sent may send the frame. Allows only what the
// agents' library sends: messages to the router, and ARP. Any thread.
bool may_send(const agent::LocalGreeting& program, const std::uint8_t* frame,
              std::size_t bytes) noexcept;

class LocalPort {
 public:
  static constexpr unsigned kMostPrograms = 64;

  // Registers the callbacks. The device must be configured, and have one queue of each kind.
  static Result<std::unique_ptr<LocalPort>> create(const LocalPortOptions& options,
                                                   const config::Port& port);
  // The device must be stopped or no longer be used by workers.
  ~LocalPort();
  LocalPort(const LocalPort&) = delete;
  LocalPort& operator=(const LocalPort&) = delete;

  // Passes the router's state on to the attached gateways. Any thread.
  void set_out_of_service(bool is_out) noexcept;
  // Frames that programs have not read in time. Any thread.
  std::uint64_t lost() const noexcept { return lost_.load(std::memory_order_relaxed); }
  // Any thread. Relaxed: the number is only shown.
  link::LocalPrograms programs() const noexcept {
    return {static_cast<std::uint8_t>(std::popcount(attached_.load(std::memory_order_relaxed))),
            static_cast<std::uint8_t>(most_programs_)};
  }

 private:
  struct Program {
    agent::LocalReader from;
    agent::LocalWriter to;
    agent::LocalGreeting greeting;  // its addresses
    int connection_fd = -1;         // each byte on it wakes the program
    // Used only by the port's own thread.
    UniqueFd connection;
    UniqueFd process;  // readable when it has ended; a child may still have the connection
    std::byte* memory = nullptr;
    uid_t user = 0;
    std::uint64_t since_ns = 0;
    bool is_leaving = false;         // it has ended the connection
    std::uint64_t leaves_by_ns = 0;  // even if workers have not received all frames by then
    bool is_let_go = false;          // workers no longer begin to use it
    std::uint64_t received_at = 0;   // value of receiving_ when it was detached
    std::uint64_t sent_at = 0;
  };
  // Lets the port's thread see whether a worker is using the programs' memory: the count is then
  // odd.
  class alignas(kCacheLineBytes) Turns {
   public:
    // Pairs with the fence in let_go(): either the worker sees that a program is detached, or the
    // port's thread sees that the worker may still use its memory. The store releases, because
    // now() may load it instead of the one in end().
    void begin() noexcept {
      count_.store(count_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
      std::atomic_thread_fence(std::memory_order_seq_cst);
    }
    void end() noexcept {
      count_.store(count_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
    }
    std::uint64_t now() const noexcept { return count_.load(std::memory_order_acquire); }
    bool has_ended(std::uint64_t turn) const noexcept { return turn % 2 == 0 || now() != turn; }

   private:
    std::atomic<std::uint64_t> count_ = 0;
  };

  LocalPort(const LocalPortOptions& options, const config::Port& port);
  Status listen();
  Status add_callbacks();

  static std::uint16_t receive(std::uint16_t port, std::uint16_t queue, rte_mbuf** frames,
                               std::uint16_t n, std::uint16_t most, void* self);
  static std::uint16_t transmit(std::uint16_t port, std::uint16_t queue, rte_mbuf** frames,
                                std::uint16_t n, void* self);
  std::uint16_t receive_from(Program& program, rte_mbuf** frames, std::uint16_t most) noexcept;
  std::uint64_t receivers_of(const rte_mbuf& frame, std::uint64_t reachable) const noexcept;
  void copy_to(Program& program, const rte_mbuf& frame) noexcept;
  void refuse(const rte_mbuf& frame) noexcept;

  void serve();
  void announce_state();
  bool accept_program();
  void place_newcomer();
  bool make_way_for(uid_t user);
  Status attach(Program& program, unsigned number, UniqueFd connection);
  void let_go(unsigned number);
  bool let_all_go();
  void free(Program& program) noexcept;

  const LocalPortOptions options_;
  const std::uint32_t mtu_;
  const bool is_for_gateway_;
  const std::uint32_t slots_;  // of each ring
  Big32 router_{};
  Big32 first_{};  // address of the first program
  unsigned most_programs_ = 0;
  std::array<Program, kMostPrograms> programs_;
  const rte_eth_rxtx_callback* receive_callback_ = nullptr;
  const rte_eth_rxtx_callback* transmit_callback_ = nullptr;
  UniqueFd listener_;
  UniqueFd wake_;  // signals a change of the next two
  std::atomic<bool> must_stop_ = false;
  std::atomic<bool> is_out_of_service_ = false;
  std::thread thread_;

  Big16 next_udp_port() noexcept;

  std::uint32_t udp_ports_ = 0;  // how many were given out
  UniqueFd newcomer_;            // the connection of a program that waits while another one leaves
  unsigned next_place_ = 0;      // where the search for a free one begins
  bool has_refused_ = false;     // the last program, because of its user
  bool was_full_ = false;
  bool is_exhausted_ = false;          // the last program could not be accepted
  std::uint64_t accepts_from_ns_ = 0;  // not before

  // Bits of the programs that workers may use. Written by the thread.
  alignas(kCacheLineBytes) std::atomic<std::uint64_t> attached_ = 0;
  // Those of them that still get frames. The others have ended, and their last frames are unread.
  std::atomic<std::uint64_t> reachable_ = 0;
  // The answers to messages for programs that have gone, as a ring from the worker that sends to
  // the one that receives. A free place is null. Each request of a burst needs its own answer.
  std::array<std::atomic<rte_mbuf*>, 32> answers_{};
  Turns receiving_;
  unsigned next_ = 0;  // program to begin with
  unsigned answers_taken_ = 0;
  Turns sending_;
  unsigned answers_added_ = 0;
  FairRate refusals_;                    // by program, so that the control plane is not flooded
  std::atomic<std::uint64_t> lost_ = 0;  // written by the worker that sends
};

}  // namespace sluice::dataplane
