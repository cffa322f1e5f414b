#include "sdk/core/seal/links.hpp"

#include <algorithm>
#include <utility>

namespace sluice::agentlib {
namespace {

constexpr std::size_t kMaxChannels = 3;  // of each kind

void add_newest(std::vector<Channel>& channels, Channel channel) {
  if (channels.size() == kMaxChannels) channels.erase(channels.begin());
  channels.push_back(std::move(channel));
}

}  // namespace

Channel* SealLink::find(std::uint32_t number, std::uint64_t now_ns) noexcept {
  for (auto* channels : {&open, &unopened}) {
    for (Channel& channel : *channels)
      if (channel.number == number && now_ns < channel.end_ns) return &channel;
  }
  return nullptr;
}

const Channel* SealLink::find_by_hello(const Key& ephemeral) const noexcept {
  for (const auto* channels : {&open, &unopened}) {
    for (const Channel& channel : *channels)
      if (channel.hello == ephemeral) return &channel;
  }
  return nullptr;
}

void SealLink::add_unopened(Channel channel) {
  add_newest(unopened, std::move(channel));
}

Channel& SealLink::add_open(Channel channel) {
  std::erase_if(unopened, [&](const Channel& one) { return one.number == channel.number; });
  if (unopened.empty()) unopened.shrink_to_fit();
  std::string().swap(channel.welcome);
  add_newest(open, std::move(channel));
  wait = {};
  return open.back();
}

void SealLink::keep(const Datagram::Head& head) {
  constexpr std::size_t kMaxKept = 64;
  const auto known = std::ranges::find_if(kept, [&](const Datagram::Head& one) {
    return one.view().transfer() == head.view().transfer() &&
           one.view().packet() == head.view().packet();
  });
  if (known != kept.end()) {
    *known = head;
  } else if (kept.size() < kMaxKept) {
    kept.push_back(head);
  }
}

bool SealLink::note_waiting_frame(std::uint64_t incarnation, std::uint64_t patience_ns,
                                  std::uint64_t now_ns) noexcept {
  constexpr std::uint32_t kLeastTries = 3;
  if (wait.incarnation != incarnation || now_ns >= wait.last_ns + kUnopenedNs) {
    wait = {.incarnation = incarnation, .since_ns = now_ns};
    kept = std::vector<Datagram::Head>();
  }
  wait.last_ns = now_ns;
  return wait.hellos < kLeastTries || now_ns < wait.since_ns + patience_ns;
}

SealLink* SealLinks::find(const Id& agent) noexcept {
  if (last_ == nullptr || last_->first != agent) {
    const auto at = links_.find(agent);
    last_ = at == links_.end() ? nullptr : &*at;
  }
  return last_ == nullptr ? nullptr : &last_->second;
}

SealLink& SealLinks::use(const Id& agent, std::uint64_t now_ns) {
  SealLink* link = find(agent);
  if (link == nullptr) {
    if (newest_.size() == kMaxUnopened) {
      const auto oldest = links_.find(newest_.pop());
      if (oldest != links_.end() && oldest->second.open.empty()) links_.erase(oldest);
    }
    newest_.push(Id(agent));
    link = &links_[agent];
  }
  link->used_ns = now_ns;
  sweep_ns_ = std::min(sweep_ns_, now_ns + SealLink::kUnopenedNs);
  return *link;
}

std::size_t SealLinks::sweep(std::uint64_t idle_ns, std::uint64_t now_ns) {
  constexpr std::uint64_t kRarelyNs = 60 * kNsPerSecond;
  const auto is_old = [&](std::uint64_t ns) { return now_ns >= ns + SealLink::kUnopenedNs; };
  std::size_t in_vain = 0;
  bool has_handshakes = false;
  last_ = nullptr;
  for (auto at = links_.begin(); at != links_.end();) {
    SealLink& link = at->second;
    in_vain +=
        std::erase_if(link.unopened, [&](const Channel& one) { return is_old(one.made_ns); });
    std::erase_if(link.open, [&](const Channel& one) { return now_ns >= one.end_ns; });
    if (link.pending_hello && is_old(link.pending_hello->made_ns)) link.pending_hello.reset();
    if (is_old(link.wait.last_ns)) link.kept = std::vector<Datagram::Head>();
    const bool is_over =
        link.open.empty() ? is_old(link.used_ns) : now_ns >= link.used_ns + idle_ns;
    has_handshakes |=
        !is_over && (link.open.empty() || link.pending_hello || !link.unopened.empty());
    at = is_over ? links_.erase(at) : std::next(at);
  }
  sweep_ns_ =
      links_.empty() ? kNever : now_ns + (has_handshakes ? SealLink::kUnopenedNs : kRarelyNs);
  if (links_.empty()) newest_ = {};
  return in_vain;
}

}  // namespace sluice::agentlib
