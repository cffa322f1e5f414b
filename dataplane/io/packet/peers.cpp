#include "dataplane/io/packet/peers.hpp"

#include <bit>

#include "sluice/wire/flow_port.hpp"
#include "sluice/wire/terms.hpp"

namespace sluice::dataplane {
namespace {

// Never returns 0, which marks an empty slot.
std::uint64_t hash_of_socket(FrameBytes address, Big16 port) noexcept {
  constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  std::uint64_t hash = port.raw();
  for (std::size_t at = 0; at < address.size(); at += sizeof(std::uint32_t))
    hash = (std::rotl(hash, 32) ^ load<std::uint32_t>(&address[at])) * kGoldenRatio;
  return hash | 1;
}

}  // namespace

void OffloadPeers::learn(FrameBytes frame) noexcept {
  const UdpLayout layout = UdpLayout::of(frame);
  if (layout.udp == 0) return;
  const UdpHeader udp = layout.header(frame);
  if (udp.destination_port.get() != message_port_) return;
  const FrameBytes both = layout.addresses(frame);
  const std::uint64_t hash = hash_of_socket(both.first(both.size() / 2), udp.source_port);
  auto& slot = sockets_[slot_of(hash)];
  const bool is_known = slot.load(std::memory_order_relaxed) == hash;
  if (is_known == layout.has_partial_checksum(frame)) return;
  if (is_known) return slot.store(0, std::memory_order_relaxed);
  if (layout.end > terms::kJoinProofBytes) slot.store(hash, std::memory_order_relaxed);
}

bool OffloadPeers::accepts(FrameBytes frame, const UdpLayout& layout) const noexcept {
  const UdpHeader udp = layout.header(frame);
  if (udp.source_port.get() != message_port_ && !is_flow_port(udp.source_port.get())) return false;
  const config::Offload mode = mode_.load(std::memory_order_relaxed);
  if (mode != config::Offload::kAuto) return mode == config::Offload::kOn;
  const FrameBytes both = layout.addresses(frame);
  const std::uint64_t hash = hash_of_socket(both.last(both.size() / 2), udp.destination_port);
  return sockets_[slot_of(hash)].load(std::memory_order_relaxed) == hash;
}

}  // namespace sluice::dataplane
