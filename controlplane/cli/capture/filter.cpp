#include "controlplane/cli/capture/filter.hpp"

#include <fmt/format.h>
#include <pcap/pcap.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <string_view>

#include "sluice/link/capture_ring.hpp"

namespace sluice::cli {
namespace {

Result<std::vector<link::FilterInstruction>> compile_with_libpcap(const std::string& text) {
  const std::unique_ptr<pcap_t, void (*)(pcap_t*)> pcap(
      ::pcap_open_dead(DLT_EN10MB, link::kMaxSnapBytes), ::pcap_close);
  if (!pcap) return fail(ErrorCode::kExhausted, "libpcap is out of memory");
  bpf_program program{};
  if (::pcap_compile(pcap.get(), &program, text.c_str(), 1, PCAP_NETMASK_UNKNOWN) != 0)
    return fail(ErrorCode::kInvalidArgument, ::pcap_geterr(pcap.get()));
  std::vector<link::FilterInstruction> filter(program.bf_len);
  for (unsigned i = 0; i < program.bf_len; ++i)
    filter[i] = std::bit_cast<link::FilterInstruction>(program.bf_insns[i]);
  ::pcap_freecode(&program);
  return filter;
}

// Such an instruction works only in the kernel. In the dataplane, no frame would ever match.
bool reads_kernel_metadata(const link::FilterInstruction& instruction) {
  constexpr std::uint32_t kFirstMetadataOffset = 0xfffff000;  // SKF_AD_OFF
  return BPF_CLASS(instruction.code) == BPF_LD && BPF_MODE(instruction.code) == BPF_ABS &&
         instruction.operand >= kFirstMetadataOffset;
}

}  // namespace

Result<std::vector<link::FilterInstruction>> compile_capture_filter(const std::string& text) {
  const auto invalid = [](std::string_view reason) {
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("invalid filter: {}; see 'man pcap-filter'", reason));
  };
  auto filter = compile_with_libpcap(text);
  if (!filter) return invalid(filter.error().message());
  if (!text.contains("vlan")) {
    // This form is invalid for an empty filter and after keywords such as 'mpls'.
    auto both = compile_with_libpcap(fmt::format(
        "(not ether proto (0x8100 or 0x88a8 or 0x9100) and ({0})) or (vlan and ({0}))", text));
    if (both) filter = std::move(both);
  }
  if (std::ranges::any_of(*filter, reads_kernel_metadata))
    return invalid("'inbound', 'outbound' and 'ifindex' are not supported, so use 'ether src'");
  if (filter->size() > link::kMaxFilterInstructions) return invalid("it is too long");
  return filter;
}

}  // namespace sluice::cli
