#include "controlplane/routing/host/refusals.hpp"

#include <fmt/format.h>
#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/wire/envelope.hpp"
#include "sluice/wire/flow_port.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kIcmpBytes = 8;
constexpr std::size_t kMostRead = 2048;  // hosts quote at most 576 (IPv4) or 1280 bytes (IPv6)
constexpr int kReadAtOnce = 64;

// The IP header of the quoted packet.
struct Quoted {
  IpAddress source;
  IpAddress destination;
  std::size_t total_bytes = 0;
  std::size_t header_bytes = 0;
  bool is_udp = false;
};

std::optional<Quoted> read_ip_header(Family family, std::span<const std::uint8_t> packet) {
  if (family == Family::kIpv4) {
    if (packet.size() < sizeof(Ipv4Header)) return std::nullopt;
    const auto ip = load<Ipv4Header>(packet.data());
    const bool is_first = (ip.fragment.get() & 0x1fff) == 0;
    return Quoted{IpAddress::v4(ip.source), IpAddress::v4(ip.destination), ip.total_length.get(),
                  (ip.version_and_length & 15u) * 4, ip.protocol == kIpProtocolUdp && is_first};
  }
  if (packet.size() < sizeof(Ipv6Header)) return std::nullopt;
  const auto ip = load<Ipv6Header>(packet.data());
  return Quoted{IpAddress::v6(ip.source), IpAddress::v6(ip.destination),
                sizeof ip + ip.payload_length.get(), sizeof(Ipv6Header),
                ip.next_header == kIpProtocolUdp};
}

bool is_port_unreachable(Family family, std::span<const std::uint8_t> icmp) {
  if (family == Family::kIpv6)
    return icmp[0] == ICMP6_DST_UNREACH && icmp[1] == ICMP6_DST_UNREACH_NOPORT;
  return icmp[0] == ICMP_DEST_UNREACH && icmp[1] == ICMP_PORT_UNREACH;
}

// Returns the MTU in "fragmentation needed" or "packet too big"; nullopt for other messages.
std::optional<std::uint32_t> reported_mtu(Family family, std::span<const std::uint8_t> icmp) {
  if (family == Family::kIpv6) {
    if (icmp[0] != ICMP6_PACKET_TOO_BIG) return std::nullopt;
    return load<Big32>(icmp.data() + 4).get();
  }
  if (icmp[0] != ICMP_DEST_UNREACH || icmp[1] != ICMP_FRAG_NEEDED) return std::nullopt;
  return load<Big16>(icmp.data() + 6).get();
}

// Makes the socket receive only messages of the types "destination unreachable" and "packet too
// big".
bool set_filter(int socket, Family family) {
  if (family == Family::kIpv6) {
    icmp6_filter filter;
    ICMP6_FILTER_SETBLOCKALL(&filter);
    ICMP6_FILTER_SETPASS(ICMP6_DST_UNREACH, &filter);
    ICMP6_FILTER_SETPASS(ICMP6_PACKET_TOO_BIG, &filter);
    return ::setsockopt(socket, IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof filter) == 0;
  }
  const icmp_filter filter{.data = ~(1u << ICMP_DEST_UNREACH)};
  return ::setsockopt(socket, SOL_RAW, ICMP_FILTER, &filter, sizeof filter) == 0;
}

// Returns the IP packet in an Ethernet frame; nothing unless it is ICMP over IPv4.
std::span<const std::uint8_t> icmp_in_frame(std::span<const std::uint8_t> frame) {
  if (frame.size() < sizeof(EthernetHeader) + sizeof(Ipv4Header)) return {};
  const auto packet = frame.subspan(sizeof(EthernetHeader));
  const bool is_icmp = load<EthernetHeader>(frame.data()).type == Big16(kEtherTypeIpv4) &&
                       load<Ipv4Header>(packet.data()).protocol == IPPROTO_ICMP;
  return is_icmp ? packet : std::span<const std::uint8_t>();
}

}  // namespace

std::optional<Refusal> parse_refusal(const IpAddress& from, std::span<const std::uint8_t> packet) {
  const Family family = from.family();
  if (packet.size() < kIcmpBytes || !is_port_unreachable(family, packet)) return std::nullopt;
  packet = packet.subspan(kIcmpBytes);
  const auto ip = read_ip_header(family, packet);
  if (!ip || !ip->is_udp || ip->destination != from) return std::nullopt;
  if (packet.size() < ip->header_bytes + sizeof(UdpHeader) + kEnvelopeBytes) return std::nullopt;
  packet = packet.subspan(ip->header_bytes);
  const auto udp = load<UdpHeader>(packet.data());
  const auto envelope = load<Envelope>(packet.data() + sizeof(UdpHeader));
  if (envelope.version() != kEnvelopeVersion || envelope.header_bytes() < kEnvelopeBytes)
    return std::nullopt;
  return Refusal{from, udp.destination_port.get(), envelope};
}

std::optional<NarrowPath> parse_too_big(Family family, std::span<const std::uint8_t> packet,
                                        std::uint16_t message_port) {
  constexpr std::uint32_t kLeastIpv6 = 1280;  // RFC 8201, 4
  constexpr std::uint32_t kLeastIpv4 = 576;   // the smallest size that agents fall back to
  auto mtu = packet.size() < kIcmpBytes ? std::nullopt : reported_mtu(family, packet);
  if (!mtu) return std::nullopt;
  packet = packet.subspan(kIcmpBytes);
  const auto ip = read_ip_header(family, packet);
  if (!ip || !ip->is_udp || packet.size() < ip->header_bytes + sizeof(UdpHeader)) {
    return std::nullopt;
  }
  const std::uint16_t port = load<UdpHeader>(packet.data() + ip->header_bytes).source_port.get();
  if (port != message_port && !is_flow_port(port)) return std::nullopt;
  // An IPv4 gateway need not quote more than the UDP header (RFC 792).
  packet = packet.subspan(ip->header_bytes + sizeof(UdpHeader));
  if (!packet.empty() && packet[0] >> 4 != kEnvelopeVersion) return std::nullopt;
  // Gateways from before RFC 1191 name no MTU.
  if (family == Family::kIpv4 && *mtu == 0) {
    mtu = ip->total_bytes > kLeastIpv6 ? kLeastIpv6 : kLeastIpv4;
  }
  const std::uint32_t least = family == Family::kIpv4 ? kLeastIpv4 : kLeastIpv6;
  if (*mtu < least || *mtu >= ip->total_bytes || *mtu > UINT16_MAX) return std::nullopt;
  return NarrowPath{ip->source, ip->destination, static_cast<std::uint16_t>(*mtu)};
}

Refusals::Refusals(asio::io_context& io, std::uint16_t message_port, Handler handler,
                   OnNarrow on_narrow)
    : v4_(io),
      v6_(io),
      message_port_(message_port),
      handler_(std::move(handler)),
      on_narrow_(std::move(on_narrow)) {}

Status Refusals::start() {
  const Status v4 = open(v4_, Family::kIpv4);
  const Status v6 = open(v6_, Family::kIpv6);
  return v4 ? v6 : v4;
}

Status Refusals::start(const std::string& host_socket) {
  sockaddr_un address{.sun_family = AF_UNIX};
  host_socket.copy(address.sun_path, sizeof address.sun_path - 1);
  ::unlink(address.sun_path);
  UniqueFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  // The file gets the socket's mode, so no other user can report that an agent has ended.
  if (!socket || ::fchmod(socket.get(), 0600) != 0 ||
      ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot receive at {}: {}", host_socket, std::strerror(errno)));
  }
  gets_frames_ = true;
  v4_.assign(socket.release());
  wait(v4_, Family::kIpv4);
  return {};
}

void Refusals::stop() {
  asio::error_code ignored;
  v4_.close(ignored);
  v6_.close(ignored);
}

Status Refusals::open(asio::posix::stream_descriptor& socket, Family family) {
  const bool is_v6 = family == Family::kIpv6;
  const int fd = ::socket(is_v6 ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK,
                          is_v6 ? int{IPPROTO_ICMPV6} : int{IPPROTO_ICMP});
  if (fd < 0 && errno == EAFNOSUPPORT) return {};  // a machine without IPv6 gets none of these
  if (fd < 0) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot receive ICMP errors: {}", std::strerror(errno)));
  }
  socket.assign(fd);
  if (!set_filter(fd, family)) {
    return fail(ErrorCode::kUnavailable,
                fmt::format("cannot filter ICMP messages: {}", std::strerror(errno)));
  }
  wait(socket, family);
  return {};
}

void Refusals::wait(asio::posix::stream_descriptor& socket, Family family) {
  socket.async_wait(asio::posix::stream_descriptor::wait_read,
                    [this, &socket, family](asio::error_code error) {
                      if (error) return;
                      read(socket.native_handle(), family);
                      wait(socket, family);
                    });
}

// Errors that do not fit into the socket's buffer are lost, which only delays the detection.
void Refusals::read(int socket, Family family) {
  std::array<std::uint8_t, kMostRead> buffer;
  for (int turn = 0; turn < kReadAtOnce; ++turn) {
    sockaddr_in6 from{};  // IPv4 packets name their source themselves
    socklen_t from_bytes = sizeof from;
    const auto got = ::recvfrom(socket, buffer.data(), buffer.size(), 0,
                                reinterpret_cast<sockaddr*>(&from), &from_bytes);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return;
    std::span<const std::uint8_t> packet(buffer.data(), static_cast<std::size_t>(got));
    auto source = load<IpAddress>(&from.sin6_addr);
    if (gets_frames_) packet = icmp_in_frame(packet);
    if (family == Family::kIpv4) {  // the kernel passes the IP header, too
      const auto ip = read_ip_header(family, packet);
      if (!ip || packet.size() < ip->header_bytes) continue;
      source = ip->source;
      packet = packet.subspan(ip->header_bytes);
    }
    if (const auto refusal = parse_refusal(source, packet)) handler_(*refusal);
    if (const auto path = parse_too_big(family, packet, message_port_)) on_narrow_(*path);
  }
}

}  // namespace sluice::controlplane
