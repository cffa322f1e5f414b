#include "dataplane/capture/recorder.hpp"

#include <fcntl.h>
#include <rte_ether.h>
#include <rte_mbuf_dyn.h>
#include <sys/stat.h>

#include <algorithm>
#include <bit>
#include <cstring>

#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::dataplane {
namespace {

// libpcap accepts backward jumps, with which a filter could keep a worker in a loop.
bool is_safe_filter(const std::vector<bpf_insn>& filter) {
  const auto jumps_back = [](const bpf_insn& instruction) {
    return instruction.code == (BPF_JMP | BPF_JA) && instruction.k >= link::kMaxFilterInstructions;
  };
  return ::bpf_validate(filter.data(), static_cast<int>(filter.size())) != 0 &&
         std::ranges::none_of(filter, jumps_back);
}

// A worker would crash if it wrote beyond the end of the file.
bool is_safe_memory(int file) {
  const int seals = ::fcntl(file, F_GET_SEALS);
  struct stat about{};
  return seals >= 0 && (seals & F_SEAL_SHRINK) != 0 && ::fstat(file, &about) == 0 &&
         static_cast<std::size_t>(about.st_size) == link::kCaptureMemoryBytes;
}

// Returns the frame as it is on the wire: contiguous, and with a VLAN tag that the NIC has removed.
std::span<const std::uint8_t> wire_bytes(const rte_mbuf& frame, bool lacks_tag,
                                         std::uint8_t* scratch) noexcept {
  constexpr std::uint32_t kTagBytes = sizeof(rte_vlan_hdr);
  constexpr std::uint32_t kAddressBytes = 2 * RTE_ETHER_ADDR_LEN;
  const std::uint32_t size = std::min(frame.pkt_len, link::kMaxSnapBytes - kTagBytes);
  const auto* data = static_cast<const std::uint8_t*>(::rte_pktmbuf_read(&frame, 0, size, scratch));
  if (data == nullptr) return {scratch, std::size_t{0}};
  if (!lacks_tag || size < kAddressBytes) return {data, size};
  std::memmove(scratch + kAddressBytes + kTagBytes, data + kAddressBytes, size - kAddressBytes);
  std::memmove(scratch, data, kAddressBytes);
  store(scratch + kAddressBytes, Big32(std::uint32_t{RTE_ETHER_TYPE_VLAN} << 16 | frame.vlan_tci));
  return {scratch, size + kTagBytes};
}

}  // namespace

Result<std::unique_ptr<CaptureRecorder>> CaptureRecorder::create(
    const link::CaptureRequest& request, int memory_file, unsigned workers) {
  std::unique_ptr<CaptureRecorder> recorder(new CaptureRecorder());
  for (std::uint32_t i = 0; i < std::min(request.instructions, link::kMaxFilterInstructions); ++i)
    recorder->filter_.push_back(std::bit_cast<bpf_insn>(request.filter[i]));
  if (!is_safe_filter(recorder->filter_)) {
    return fail(ErrorCode::kInvalidArgument,
                "the filter is invalid or contains a loop; use 'proto' instead of 'protochain'");
  }
  if (!is_safe_memory(memory_file))
    return fail(ErrorCode::kInvalidArgument, "the capture buffer is unsealed or has a wrong size");
  static constexpr rte_mbuf_dynflag kOffered{"sluice_capture_offered", 0};
  const int bit = ::rte_mbuf_dynflag_register(&kOffered);
  recorder->memory_ = link::map_capture(memory_file);
  if (bit < 0 || !recorder->memory_)
    return fail(ErrorCode::kExhausted, "the dataplane does not have enough memory for a capture");
  recorder->offered_flag_ = std::uint64_t{1} << bit;
  recorder->snap_bytes_ = request.snap_bytes;
  for (unsigned i = 0; i < workers; ++i) {
    recorder->workers_.push_back({link::CaptureRing(recorder->memory_.get(), i, workers),
                                  CaptureBudget(), std::vector<std::uint8_t>(link::kMaxSnapBytes)});
  }
  return recorder;
}

void CaptureRecorder::record(unsigned worker, Source source,
                             std::span<rte_mbuf* const> frames) noexcept {
  const std::uint64_t mark = source.direction == link::CaptureDirection::kSent ? offered_flag_ : 0;
  const auto is_new = [mark](const rte_mbuf* frame) { return (frame->ol_flags & mark) == 0; };
  if (worker >= workers_.size() || std::ranges::none_of(frames, is_new)) return;
  PerWorker& own = workers_[worker];
  const std::uint64_t now_ns = realtime_ns();
  const bool has_time = own.budget.allows(now_ns);
  for (rte_mbuf* frame : frames) {
    if (!is_new(frame)) continue;
    frame->ol_flags = (frame->ol_flags & ~offered_flag_) | mark;
    if (has_time) {
      copy(own, source, *frame, now_ns);
    } else {
      own.ring.skip();
    }
  }
  own.ring.publish();
  if (has_time) own.budget.charge(realtime_ns());
}

void CaptureRecorder::copy(PerWorker& own, Source source, const rte_mbuf& frame,
                           std::uint64_t now_ns) const noexcept {
  const bool lacks_tag = source.direction == link::CaptureDirection::kReceived &&
                         (frame.ol_flags & RTE_MBUF_F_RX_VLAN_STRIPPED) != 0;
  const auto bytes = wire_bytes(frame, lacks_tag, own.scratch.data());
  const auto size = static_cast<std::uint32_t>(bytes.size());
  if (::bpf_filter(filter_.data(), bytes.data(), size, size) == 0) return;
  own.ring.push({.time_ns = now_ns,
                 .captured_bytes = static_cast<std::uint16_t>(std::min(size, snap_bytes_)),
                 .frame_bytes = static_cast<std::uint16_t>(size),
                 .queue = source.queue,
                 .device = source.device,
                 .direction = source.direction},
                bytes.data());
}

}  // namespace sluice::dataplane
