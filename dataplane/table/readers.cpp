#include "dataplane/table/readers.hpp"

#include <new>

#include "dataplane/table/bounded_wait.hpp"
#include "sluice/base/cacheline.hpp"

namespace sluice::dataplane {

namespace {
constexpr std::align_val_t kLine{kCacheLineBytes};
}

Readers::Readers() {
  const std::size_t bytes = rte_rcu_qsbr_get_memsize(kMax);
  state_.reset(static_cast<rte_rcu_qsbr*>(::operator new(bytes, kLine)));
  rte_rcu_qsbr_init(state_.get(), kMax);
}

void Readers::Free::operator()(rte_rcu_qsbr* state) const noexcept {
  ::operator delete(state, kLine);
}

// DPDK has no function that reports on a single reader.
Readers::Token Readers::acknowledged(unsigned index) const noexcept {
  // Acquire: pairs with the reader's release store when it is quiescent or goes offline.
  return __atomic_load_n(&state_->qsbr_cnt[index].cnt, __ATOMIC_ACQUIRE);
}

bool Readers::has_passed(unsigned index, Token token) const noexcept {
  const Token seen = acknowledged(index);
  return seen == 0 || seen >= token;
}

void Readers::await_responsive() noexcept {
  const Token token = start();
  const auto is_awaited = [&](unsigned index) {
    return has_passed(index, missed_[index]) && !has_passed(index, token);
  };
  const auto is_done = [&] {
    if (passed(token)) return true;
    for (unsigned index = 0; index < kMax; ++index)
      if (is_awaited(index)) return false;
    return true;
  };
  if (wait_bounded(is_done)) return;
  for (unsigned index = 0; index < kMax; ++index)
    if (is_awaited(index)) missed_[index] = token;
}

void Readers::synchronize() noexcept {
  const Token token = start();
  while (!wait_bounded([&] { return passed(token); })) {
  }
}

}  // namespace sluice::dataplane
