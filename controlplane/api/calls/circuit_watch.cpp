#include "controlplane/api/calls/circuit_watch.hpp"

namespace sluice::controlplane {

void CircuitWatch::tick() {
  if (is_running_.load(std::memory_order_acquire)) return;
  CircuitBreaker::Agenda next = breaker_.agenda();
  if (next.guarded.empty()) return;
  is_running_.store(true, std::memory_order_relaxed);  // Starting the thread publishes it.
  thread_ = std::jthread([this, agenda = std::move(next)] {
    for (const CircuitEvidence& evidence : calls::survey_circuits(ask_, agenda))
      run_([&] { breaker_.judge(evidence); });
    is_running_.store(false, std::memory_order_release);
  });
}

}  // namespace sluice::controlplane
