#include "controlplane/cli/capture/pcapng.hpp"

#include <cstddef>
#include <cstring>

namespace sluice::cli::pcapng {
namespace {

// The numbers are from draft-ietf-opsawg-pcapng.
constexpr std::uint32_t kSectionBlock = 0x0a0d0d0a;
constexpr std::uint32_t kInterfaceBlock = 1;
constexpr std::uint32_t kStatisticsBlock = 5;
constexpr std::uint32_t kPacketBlock = 6;
constexpr std::uint32_t kByteOrderMagic = 0x1a2b3c4d;
constexpr std::uint16_t kEthernet = 1;
constexpr std::uint16_t kEndOfOptions = 0;
constexpr std::uint16_t kSectionApplication = 4;
constexpr std::uint16_t kInterfaceName = 2;
constexpr std::uint16_t kInterfaceResolution = 9;
constexpr std::uint16_t kPacketFlags = 2;
constexpr std::uint16_t kPacketQueue = 6;
constexpr std::uint16_t kStatisticsDropped = 5;

template <class Number>
std::string_view raw(const Number& number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

class Block {
 public:
  Block(std::string& out, std::uint32_t type) : out_(out), start_(out.size()) {
    put(type, std::uint32_t{0});
  }
  template <class... Numbers>
  Block& put(Numbers... numbers) {
    (out_.append(raw(numbers)), ...);
    return *this;
  }
  Block& timestamp(std::uint64_t ns) {
    return put(static_cast<std::uint32_t>(ns >> 32), static_cast<std::uint32_t>(ns));
  }
  Block& padded(std::string_view bytes) {
    out_.append(bytes).append((4 - bytes.size() % 4) % 4, '\0');
    return *this;
  }
  Block& option(std::uint16_t code, std::string_view value) {
    return put(code, static_cast<std::uint16_t>(value.size())).padded(value);
  }
  void finish() {
    option(kEndOfOptions, "");
    const auto length = static_cast<std::uint32_t>(out_.size() - start_ + sizeof(std::uint32_t));
    put(length);
    std::memcpy(&out_[start_ + sizeof(std::uint32_t)], &length, sizeof length);
  }

 private:
  std::string& out_;
  std::size_t start_;
};

}  // namespace

void append_header(std::string& out, std::span<const std::string> devices,
                   std::uint32_t snap_bytes) {
  constexpr std::uint16_t kMajor = 1, kMinor = 0, kReserved = 0;
  constexpr std::int64_t kUnknownLength = -1;
  constexpr std::uint8_t kNanoseconds = 9;
  Block(out, kSectionBlock)
      .put(kByteOrderMagic, kMajor, kMinor, kUnknownLength)
      .option(kSectionApplication, "sluice port capture")
      .finish();
  for (const std::string& device : devices) {
    Block(out, kInterfaceBlock)
        .put(kEthernet, kReserved, snap_bytes)
        .option(kInterfaceName, device)
        .option(kInterfaceResolution, raw(kNanoseconds))
        .finish();
  }
}

void append_frame(std::string& out, const link::CaptureRecord& record, std::string_view bytes) {
  Block(out, kPacketBlock)
      .put(std::uint32_t{record.device})
      .timestamp(record.time_ns)
      .put(static_cast<std::uint32_t>(bytes.size()), std::uint32_t{record.frame_bytes})
      .padded(bytes)
      .option(kPacketFlags, raw(static_cast<std::uint32_t>(record.direction)))
      .option(kPacketQueue, raw(std::uint32_t{record.queue}))
      .finish();
}

void append_losses(std::string& out, std::uint64_t time_ns, std::uint64_t frames) {
  Block(out, kStatisticsBlock)
      .put(std::uint32_t{0})
      .timestamp(time_ns)
      .option(kStatisticsDropped, raw(frames))
      .finish();
}

}  // namespace sluice::cli::pcapng
