#include "dataplane/apply/flow_check.hpp"

#include <algorithm>

namespace sluice::dataplane {

void FlowCheck::on_replies(const Ports& answered, std::uint64_t now_ns) noexcept {
  if ((pending_ & answered).none()) return;
  pending_ &= ~answered;
  attempts_ = 0;
  due_ns_ = std::min(due_ns_, now_ns + kRetryNs);
  if (pending_.any()) return;
  state_ = State::kOpen;
  pending_[(last_probed_ + 1) % kFlowPorts] = true;
  due_ns_ = now_ns + kNextPortNs;
}

std::vector<std::size_t> FlowCheck::advance(std::uint64_t now_ns, bool may_batch) {
  if (now_ns < due_ns_) return {};
  if (state_ == State::kOpen && attempts_ == kAttemptsToClose) {
    state_ = State::kUnknown;
    pending_.set();
  }
  if (attempts_ >= attempts_to_report_) state_ = State::kBlocked;
  const std::size_t count = may_batch && attempts_ == 0 ? std::min(kBatch, pending_.count()) : 1;
  due_ns_ = now_ns + (attempts_++ < kAttemptsToClose ? kRetryNs : kSlowRetryNs);
  std::vector<std::size_t> ports;
  while (ports.size() < count) {
    last_probed_ = (last_probed_ + 1) % kFlowPorts;
    if (pending_[last_probed_]) ports.push_back(last_probed_);
  }
  return ports;
}

}  // namespace sluice::dataplane
