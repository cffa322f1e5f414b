#include "config/formats/capture.hpp"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "sluice/base/text_file.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::config {
namespace {

using TakeFrame = std::function<Result<LeftOut>(const CapturedFrame&)>;

// In the order of LeftOut.
constexpr std::pair<std::string_view, std::string_view> kReasons[] = {
    {"", ""},
    {"cut", "truncated when recorded; record with 'tcpdump -s 0'"},
    {"link_type", "from an unknown type of interface"},
    {"not_udp", "not UDP"},
    {"fragment", "a fragment of an IP packet"},
    {"other_port", "to another UDP port than router.message-port"},
    {"no_message", "UDP without a whole message"},
    {"not_data", "a message that is not data between agents"},
    {"not_ethernet", "without an Ethernet header; record on one interface, not with '-i any'"},
    {"other_headers", "with several VLAN tags, or with options in IP or the envelope"}};
static_assert(std::size(kReasons) == std::to_underlying(LeftOut::kOtherHeaders) + 1);

// The bytes of a file, unpacked if it is compressed.
class CaptureBytes {
 public:
  explicit CaptureBytes(InputFile file) : file_(std::move(file)) {}
  ~CaptureBytes() { ::inflateEnd(&gzip_); }
  CaptureBytes(const CaptureBytes&) = delete;
  CaptureBytes& operator=(const CaptureBytes&) = delete;

  const InputFile& file() const noexcept { return file_; }
  const Status& status() const noexcept { return status_; }
  bool is_damaged() const noexcept { return is_damaged_; }  // the compressed data

  // Returns the next bytes; fewer at the end or after an error. Valid until the next call.
  std::string_view peek(std::size_t bytes) {
    if (ready_.size() - used_ < bytes) ready_.erase(0, std::exchange(used_, 0));
    while (ready_.size() - used_ < bytes && !has_ended_)
      has_ended_ = !(is_packed_ ? unpack() : read_into(ready_));
    return std::string_view(ready_).substr(used_, bytes);
  }
  void skip(std::size_t bytes) noexcept { used_ += bytes; }

  // Call this before skip().
  void unpack_if_gzip() {
    if (!peek(2).starts_with("\x1f\x8b")) return;
    if (::inflateInit2(&gzip_, MAX_WBITS + 16) != Z_OK) {
      status_ = file_.refuse("cannot be unpacked: out of memory", ErrorCode::kExhausted);
      return;
    }
    is_packed_ = true;
    packed_ = std::exchange(ready_, {});
  }

 private:
  bool read_into(std::string& bytes) {
    const auto more = file_.append_to(bytes);
    if (!more) status_ = std::unexpected(more.error());
    return more.value_or(false);
  }

  bool unpack() {
    const bool has_input = !packed_.empty() || read_into(packed_);
    if (!has_input && !is_within_member_) return false;
    const std::size_t before = ready_.size();
    ready_.resize(before + 4 * InputFile::kPieceBytes);
    gzip_.next_in = reinterpret_cast<Bytef*>(packed_.data());
    gzip_.avail_in = static_cast<uInt>(packed_.size());
    gzip_.next_out = reinterpret_cast<Bytef*>(ready_.data() + before);
    gzip_.avail_out = static_cast<uInt>(ready_.size() - before);
    const int result = ::inflate(&gzip_, Z_NO_FLUSH);
    packed_.erase(0, packed_.size() - gzip_.avail_in);
    ready_.resize(ready_.size() - gzip_.avail_out);
    unpacked_ += ready_.size() - before;
    if (unpacked_ > kMaxCaptureBytes) {
      status_ = file_.refuse("is too large: the limit is " + limit_text(kMaxCaptureBytes));
      return false;
    }
    // Compressed files may have been joined (RFC 1952, 2.2).
    is_within_member_ = result != Z_STREAM_END;
    is_damaged_ = result != Z_OK && (is_within_member_ || ::inflateReset(&gzip_) != Z_OK);
    return !is_damaged_;
  }

  InputFile file_;
  Status status_;
  std::string ready_;
  std::size_t used_ = 0;
  bool has_ended_ = false;
  z_stream gzip_{};
  std::string packed_;
  std::uint64_t unpacked_ = 0;
  bool is_packed_ = false;
  bool is_within_member_ = false;
  bool is_damaged_ = false;
};

class CaptureReader {
 public:
  CaptureReader(InputFile file, const TakeFrame& take) : bytes_(std::move(file)), take_(take) {}

  Result<CaptureSummary> read() {
    bytes_.unpack_if_gzip();
    const bool is_known = read_any();
    if (!bytes_.status()) return std::unexpected(bytes_.status().error());
    if (!taken_) return std::unexpected(taken_.error());
    if (!is_known) return bytes_.file().refuse(why_no_capture());
    if (bytes_.is_damaged()) stop_ = "is damaged or truncated";
    if (!stop_.empty()) {
      summary_.warning = bytes_.file().name() + " " + std::string(stop_) + " after frame " +
                         std::to_string(summary_.frames) + "; the rest of the file was not read";
    }
    for (std::size_t i = 1; i < counts_.size(); ++i) {
      if (counts_[i] != 0)
        summary_.left_out.push_back({kReasons[i].first, kReasons[i].second, counts_[i]});
    }
    std::ranges::stable_sort(summary_.left_out, std::greater(), &CaptureSummary::Reason::frames);
    return std::move(summary_);
  }

 private:
  static constexpr std::size_t kFileHeader = 24;
  static constexpr std::uint32_t kSectionBlock = 0x0a0d0d0a;
  static constexpr std::string_view kEndsEarly = "is truncated";
  static constexpr std::string_view kDamaged = "is damaged";

  struct Interface {
    std::uint32_t link_type;
    std::uint32_t snap_bytes;  // 0: no limit
  };

  // Reads a number in the byte order of the machine that wrote the file.
  template <class T = std::uint32_t>
  T number(std::string_view bytes, std::size_t offset) const noexcept {
    if (offset + sizeof(T) > bytes.size()) return 0;
    const T value = load<T>(bytes.data() + offset);
    return is_swapped_ ? std::byteswap(value) : value;
  }

  std::string why_no_capture() {
    const std::string_view start = bytes_.peek(kFileHeader);
    if (bytes_.is_damaged()) return "is damaged or truncated";
    if (start.empty()) return "is empty";
    const std::string_view format = packed_format(start);
    if (!format.empty()) return "is " + std::string(format) + "; unpack it first";
    return "is not a capture file of tcpdump or Wireshark";
  }

  bool read_any() {
    // Microseconds, nanoseconds, and the form of some old Linux systems; with their frame headers.
    constexpr std::pair<std::uint32_t, std::size_t> kPcap[] = {
        {0xa1b2c3d4, 16}, {0xa1b23c4d, 16}, {0xa1b2cd34, 24}};
    const std::string_view start = bytes_.peek(kFileHeader);
    if (start.size() < kFileHeader) return false;
    const std::uint32_t magic = number(start, 0);
    for (const auto& [known, frame_header] : kPcap) {
      if (magic != known && std::byteswap(magic) != known) continue;
      is_swapped_ = magic != known;
      const std::uint32_t link_type = number(start, 20) & 0xffff;
      bytes_.skip(kFileHeader);
      stop_ = read_pcap(link_type, frame_header);
      return true;
    }
    if (magic == kSectionBlock) stop_ = read_pcapng();
    return magic == kSectionBlock;
  }

  void pass_on(std::string_view bytes, std::uint32_t link_type, std::size_t on_wire) {
    bytes_since_frame_ = 0;
    const auto left_out = take_({bytes, link_type, bytes.size() < on_wire, ++summary_.frames});
    if (left_out) {
      ++counts_[std::to_underlying(*left_out)];
    } else {
      taken_ = std::unexpected(left_out.error());
    }
  }

  // These two return why they have not reached the end of the file.
  std::string_view read_pcap(std::uint32_t link_type, std::size_t header_bytes) {
    while (taken_) {
      const std::string_view header = bytes_.peek(header_bytes);
      if (header.size() < header_bytes) return header.empty() ? "" : kEndsEarly;
      const std::size_t captured = number(header, 8);
      const std::size_t on_wire = number(header, 12);
      // Zeros are what a file system leaves after a crash.
      if (captured > kMaxCapturedFrameBytes || (captured == 0 && on_wire == 0)) return kDamaged;
      const std::string_view record = bytes_.peek(header_bytes + captured);
      if (record.size() < header_bytes + captured) return kEndsEarly;
      pass_on(record.substr(header_bytes), link_type, on_wire);
      bytes_.skip(record.size());
    }
    return {};
  }

  std::string_view read_pcapng() {
    constexpr std::size_t kLeastBlock = 12;
    constexpr std::uint32_t kByteOrder = 0x1a2b3c4d;
    while (taken_) {
      const std::string_view start = bytes_.peek(kLeastBlock);
      if (start.size() < kLeastBlock) return start.empty() ? "" : kEndsEarly;
      if (load<std::uint32_t>(start.data()) == kSectionBlock) {
        is_swapped_ = load<std::uint32_t>(start.data() + 8) != kByteOrder;
        if (number(start, 8) != kByteOrder) return kDamaged;
        interfaces_.clear();
      }
      const std::size_t length = number(start, 4);
      if (length < kLeastBlock || length > kMaxCapturedFrameBytes) return kDamaged;
      const std::string_view block = bytes_.peek(length);
      if (block.size() < length) return kEndsEarly;
      if (number(block, length - 4) != length) return kDamaged;
      // A small compressed file can have such blocks almost without end.
      bytes_since_frame_ += length;
      if (bytes_since_frame_ > 16 * kMaxCapturedFrameBytes) return "has 256 MiB without a frame";
      if (!read_block(number(block, 0), block.substr(8, length - kLeastBlock))) return kDamaged;
      bytes_.skip(length);
    }
    return {};
  }

  bool read_block(std::uint32_t kind, std::string_view body) {
    enum : std::uint32_t { kInterface = 1, kOldPacket = 2, kSimplePacket = 3, kPacket = 6 };
    constexpr std::size_t kMaxInterfaces = 65'536;
    if (kind == kInterface) {
      interfaces_.push_back({number<std::uint16_t>(body, 0), number(body, 4)});
      return interfaces_.size() <= kMaxInterfaces;
    }
    if (kind == kSimplePacket) {
      if (interfaces_.empty() || body.size() < 4) return false;
      const auto [link_type, snap_bytes] = interfaces_[0];
      const std::uint32_t on_wire = number(body, 0);
      pass_on(body.substr(4, snap_bytes == 0 ? on_wire : std::min(on_wire, snap_bytes)), link_type,
              on_wire);
    } else if (kind == kPacket || kind == kOldPacket) {
      constexpr std::size_t kFields = 20;
      const std::size_t at = kind == kPacket ? number(body, 0) : number<std::uint16_t>(body, 0);
      const std::size_t captured = number(body, 12);
      if (body.size() < kFields + captured) return false;
      constexpr std::uint32_t kUnknownLink = 0xffff;
      pass_on(body.substr(kFields, captured),
              at < interfaces_.size() ? interfaces_[at].link_type : kUnknownLink, number(body, 16));
    }
    return true;
  }

  CaptureBytes bytes_;
  const TakeFrame& take_;
  Status taken_;
  bool is_swapped_ = false;
  std::vector<Interface> interfaces_;  // of the section
  std::size_t bytes_since_frame_ = 0;
  std::string_view stop_;
  std::array<std::uint64_t, std::size(kReasons)> counts_{};
  CaptureSummary summary_;
};

// Removes the link header and the VLAN tags, and returns the Ethernet type of what follows.
// LeftOut::kCut stands for every frame that is too short.
std::expected<std::uint16_t, LeftOut> remove_link_header(std::string_view& frame,
                                                         std::uint32_t link_type) {
  constexpr std::size_t kOnlyIp = ~std::size_t{0};
  struct Header {
    std::uint32_t link_type;
    std::size_t type_at;
    std::size_t bytes;
  };
  // Ethernet, the two forms for all interfaces ("any"), the loopback of the BSDs and of macOS and
  // Windows, and tunnels.
  constexpr Header kHeaders[] = {{kLinkEthernet, 12, 14}, {113, 14, 16},     {276, 0, 20},
                                 {0, kOnlyIp, 4},         {108, kOnlyIp, 4}, {101, kOnlyIp, 0},
                                 {12, kOnlyIp, 0},        {228, kOnlyIp, 0}, {229, kOnlyIp, 0}};
  const Header* const header = std::ranges::find(kHeaders, link_type, &Header::link_type);
  if (header == std::end(kHeaders)) return std::unexpected(LeftOut::kLinkType);
  if (frame.size() <= header->bytes) return std::unexpected(LeftOut::kCut);
  const bool is_v4 = static_cast<unsigned char>(frame[header->bytes]) >> 4 == 4;
  std::uint16_t type = is_v4 ? kEtherTypeIpv4 : kEtherTypeIpv6;
  if (header->type_at != kOnlyIp) type = load<Big16>(frame.data() + header->type_at).get();
  frame.remove_prefix(header->bytes);
  while (type == kEtherTypeVlan || type == 0x88a8 || type == 0x9100) {  // 802.1ad, and before it
    if (frame.size() < sizeof(VlanHeader)) return std::unexpected(LeftOut::kCut);
    type = load<VlanHeader>(frame.data()).type.get();
    frame.remove_prefix(sizeof(VlanHeader));
  }
  return type;
}

LeftOut remove_ipv4_header(std::string_view& packet) {
  if (packet.size() < sizeof(Ipv4Header)) return LeftOut::kCut;
  const auto ip = load<Ipv4Header>(packet.data());
  const std::size_t bytes = static_cast<std::size_t>(ip.version_and_length & 15) * 4;
  if (ip.protocol != kIpProtocolUdp || bytes < sizeof ip) return LeftOut::kNotUdp;
  if ((ip.fragment.get() & 0x3fff) != 0) return LeftOut::kFragment;
  if (bytes > packet.size()) return LeftOut::kCut;
  packet.remove_prefix(bytes);
  return LeftOut::kNot;
}

LeftOut remove_ipv6_headers(std::string_view& packet) {
  enum : std::uint8_t { kHopByHop = 0, kRouting = 43, kFragment = 44, kOptions = 60 };
  if (packet.size() < sizeof(Ipv6Header)) return LeftOut::kCut;
  std::uint8_t next = load<Ipv6Header>(packet.data()).next_header;
  packet.remove_prefix(sizeof(Ipv6Header));
  while (next == kHopByHop || next == kRouting || next == kOptions) {
    if (packet.size() < 2) return LeftOut::kCut;
    const std::size_t bytes = 8 + 8 * std::size_t{static_cast<std::uint8_t>(packet[1])};
    if (packet.size() < bytes) return LeftOut::kCut;
    next = static_cast<std::uint8_t>(packet[0]);
    packet.remove_prefix(bytes);
  }
  if (next == kFragment) return LeftOut::kFragment;
  return next == kIpProtocolUdp ? LeftOut::kNot : LeftOut::kNotUdp;
}

}  // namespace

Result<CaptureSummary> read_capture(const std::string& path, const TakeFrame& take) {
  auto file = InputFile::open(path, kMaxCaptureBytes);
  if (!file) return std::unexpected(file.error());
  return CaptureReader(std::move(*file), take).read();
}

std::expected<CapturedDatagram, LeftOut> find_datagram(const CapturedFrame& frame) {
  std::string_view rest = frame.bytes;
  const auto type = remove_link_header(rest, frame.link_type);
  LeftOut why = type ? LeftOut::kNotUdp : type.error();
  if (type && *type == kEtherTypeIpv4) why = remove_ipv4_header(rest);
  if (type && *type == kEtherTypeIpv6) why = remove_ipv6_headers(rest);
  if (why == LeftOut::kNot && rest.size() < sizeof(UdpHeader)) why = LeftOut::kCut;
  if (why == LeftOut::kCut && !frame.is_cut) why = LeftOut::kNotUdp;
  if (why != LeftOut::kNot) return std::unexpected(why);
  return CapturedDatagram{load<UdpHeader>(rest.data()).destination_port.get(),
                          rest.substr(sizeof(UdpHeader))};
}

}  // namespace sluice::config
