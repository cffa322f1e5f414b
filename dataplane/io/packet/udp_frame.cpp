#include "dataplane/io/packet/udp_frame.hpp"

#include "sluice/wire/envelope.hpp"

namespace sluice::dataplane {

std::size_t first_message_bytes(FrameBytes bytes) noexcept {
  if (bytes.size() < kEnvelopeBytes) return 0;
  const auto envelope = load<Envelope>(bytes.data());
  if (envelope.version() != kEnvelopeVersion || envelope.header_bytes() < kEnvelopeBytes) return 0;
  return envelope.header_bytes() + envelope.payload_length.get();
}

UdpLayout UdpLayout::of(FrameBytes frame) noexcept {
  if (frame.size() < kLongestUdpHeaders) return {};
  UdpLayout layout{.ip = sizeof(EthernetHeader)};
  std::uint16_t type = load<EthernetHeader>(frame.data()).type.get();
  if (type == kEtherTypeVlan) {
    type = load<VlanHeader>(&frame[layout.ip]).type.get();
    layout.ip = kLongestL2;
  }
  bool is_udp = false;
  layout.is_v4 = type == kEtherTypeIpv4;
  if (layout.is_v4) {
    constexpr std::uint8_t kWithoutOptions = 0x45;
    constexpr std::uint16_t kOfFragment = 0x3fff;
    const auto ip = load<Ipv4Header>(&frame[layout.ip]);
    layout.end = layout.ip + ip.total_length.get();
    is_udp = ip.version_and_length == kWithoutOptions && ip.protocol == kIpProtocolUdp &&
             (ip.fragment.get() & kOfFragment) == 0 &&
             checksum_fold(checksum_add(&ip, sizeof ip)) == 0xffff;
  } else if (type == kEtherTypeIpv6) {
    const auto ip = load<Ipv6Header>(&frame[layout.ip]);
    layout.end = layout.ip + sizeof ip + ip.payload_length.get();
    is_udp = ip.next_header == kIpProtocolUdp;
  }
  const std::size_t at = layout.ip + (layout.is_v4 ? sizeof(Ipv4Header) : sizeof(Ipv6Header));
  const std::size_t udp_bytes = load<UdpHeader>(&frame[at]).length.get();
  if (is_udp && udp_bytes >= sizeof(UdpHeader) && at + udp_bytes == layout.end) layout.udp = at;
  return layout;
}

std::uint16_t UdpLayout::pseudo_header_sum(FrameBytes frame, Big16 udp_bytes) const noexcept {
  const FrameBytes both = addresses(frame);
  return checksum_fold(checksum_add(both.data(), both.size()) +
                       Big16(std::uint16_t{kIpProtocolUdp}).raw() + udp_bytes.raw());
}

bool UdpLayout::has_partial_checksum(FrameBytes frame) const noexcept {
  return header(frame).checksum.raw() == pseudo_header_sum(frame);
}

bool UdpLayout::has_valid_checksum(FrameBytes frame) const noexcept {
  return checksum_fold(checksum_add(&frame[udp], end - udp, pseudo_header_sum(frame))) == 0xffff;
}

bool UdpLayout::has_checksum_for(FrameBytes frame, FrameBytes payload) const noexcept {
  UdpHeader own = header(frame);
  own.length = Big16(static_cast<std::uint16_t>(sizeof own + payload.size()));
  const std::uint16_t partial = pseudo_header_sum(frame, own.length);
  if (own.checksum.raw() == partial) return true;
  const std::uint64_t headers = checksum_add(&own, sizeof own, partial);
  return own.checksum.raw() != 0 &&
         checksum_fold(checksum_add(payload.data(), payload.size(), headers)) == 0xffff;
}

void UdpLayout::resize(std::uint8_t* frame, std::size_t payload_bytes,
                       std::uint16_t id_step) const noexcept {
  const auto udp_bytes = static_cast<std::uint16_t>(sizeof(UdpHeader) + payload_bytes);
  std::uint8_t* at = frame + ip;
  if (is_v4) {
    auto v4 = load<Ipv4Header>(at);
    v4.total_length = Big16(static_cast<std::uint16_t>(sizeof v4 + udp_bytes));
    v4.identification = Big16(static_cast<std::uint16_t>(v4.identification.get() + id_step));
    v4.checksum = Big16(std::uint16_t{0});
    store(at, v4);
    store(at + offsetof(Ipv4Header, checksum),
          static_cast<std::uint16_t>(~checksum_fold(checksum_add(at, sizeof v4))));
  } else {
    store(at + offsetof(Ipv6Header, payload_length), Big16(udp_bytes));
  }
  store(frame + udp + offsetof(UdpHeader, length), Big16(udp_bytes));
  store(frame + udp + offsetof(UdpHeader, checksum), pseudo_header_sum({frame, payload()}));
}

}  // namespace sluice::dataplane
