// Determines when no reader can be using removed data any more, so that the writer can free it. All
// tables share one quiescent-state variable (rte_rcu_qsbr, RCU). A worker adds itself once under
// its own index, goes online before it reads a table, reports quiescent between bursts (at least
// every 256 loops) and goes offline before it sleeps. After unlinking something, the manager thread
// takes a token; it frees the memory when the token has passed. Needs no EAL.
#pragma once

#include <rte_rcu_qsbr.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>

#include "sluice/route/limits.hpp"

namespace sluice::dataplane {

class Readers {
 public:
  using Token = std::uint64_t;
  static constexpr unsigned kMax = kMaxWorkers;

  Readers();
  Readers(const Readers&) = delete;
  Readers& operator=(const Readers&) = delete;

  // Each reader calls these functions in its own thread. `index` is its worker index, below kMax.
  // After add(), the reader is offline.
  void add(unsigned index) noexcept { rte_rcu_qsbr_thread_register(state_.get(), index); }
  void remove(unsigned index) noexcept {
    offline(index);
    rte_rcu_qsbr_thread_unregister(state_.get(), index);
  }
  void online(unsigned index) noexcept {
    // DPDK replaces the value of offline() with a relaxed store, and the writer may load only the
    // new value. The fence makes that store pair with the acquire load in passed().
    std::atomic_thread_fence(std::memory_order_release);
    rte_rcu_qsbr_thread_online(state_.get(), index);
  }
  void offline(unsigned index) noexcept { rte_rcu_qsbr_thread_offline(state_.get(), index); }
  // Reports that the reader is quiescent: after this call, it must not use anything that it read
  // before.
  void quiescent(unsigned index) noexcept { rte_rcu_qsbr_quiescent(state_.get(), index); }

  // The writer calls these functions, which never wait.
  Token start() noexcept {
    const Token token = rte_rcu_qsbr_start(state_.get());
    // Pairs with DPDK's fence in online(): either the writer sees that the reader is online, or the
    // reader sees what the writer has changed. DPDK's increment of the token only releases.
    rte_atomic_thread_fence(__ATOMIC_SEQ_CST);
    return token;
  }
  bool passed(Token token) noexcept { return rte_rcu_qsbr_check(state_.get(), token, false) == 1; }
  // Returns the newest token that the reader has seen, or 0 while it is offline.
  Token acknowledged(unsigned index) const noexcept;

  // Waits until every reader that is online now has been quiescent or offline once, which takes
  // about one burst of the slowest worker. Gives up on a reader after kWorkerWaitLimit, and does
  // not wait for that reader again until it has made progress. It may still be in its burst, so
  // only passed() allows memory to be freed. Manager thread only.
  void await_responsive() noexcept;
  // Waits for all readers, without a bound. The manager thread must not call this.
  void synchronize() noexcept;

 private:
  struct Free {
    void operator()(rte_rcu_qsbr* state) const noexcept;
  };
  bool has_passed(unsigned index, Token token) const noexcept;

  std::unique_ptr<rte_rcu_qsbr, Free> state_;
  std::array<Token, kMax> missed_{};  // by reader: the token for which a wait has timed out
};

}  // namespace sluice::dataplane
