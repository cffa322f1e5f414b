#include "dataplane/io/kernel_filter.hpp"

#include <fmt/format.h>
#include <libmnl/libmnl.h>
#include <linux/bpf_common.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <span>
#include <utility>

#include "dataplane/io/route_request.hpp"

namespace sluice::dataplane {
namespace {

// The position of the filter among others of the interface, which belong to the user.
constexpr std::uint32_t kPriority = 7600;

constexpr std::uint32_t kIp = sizeof(EthernetHeader);
constexpr std::uint32_t kAll = UINT32_MAX;

// A value that a frame must have.
struct Condition {
  std::uint16_t size;  // BPF_B, BPF_H or BPF_W
  std::uint32_t offset;
  std::uint32_t value;
  std::uint32_t mask = kAll;
  bool is_behind_ipv4 = false;  // the offset begins after the IPv4 header, whose length varies
};

sock_filter bpf(int code, std::uint32_t value) noexcept {
  return BPF_STMT(static_cast<std::uint16_t>(code), value);
}

void add_load(std::vector<sock_filter>& code, const Condition& from) {
  if (from.is_behind_ipv4) code.push_back(bpf(BPF_LDX | BPF_B | BPF_MSH, kIp));
  const int mode = from.is_behind_ipv4 ? BPF_IND : BPF_ABS;
  code.push_back(bpf(BPF_LD | mode | from.size, from.offset));
  if (from.mask != kAll) code.push_back(bpf(BPF_ALU | BPF_AND | BPF_K, from.mask));
}

// Drops the frame if all conditions hold; otherwise continues with what is added next.
void drop_if(std::vector<sock_filter>& code, std::span<const Condition> conditions) {
  std::vector<std::size_t> exits;
  for (const Condition& condition : conditions) {
    add_load(code, condition);
    code.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, condition.value, 1, 0));
    exits.push_back(code.size());
    code.push_back(bpf(BPF_JMP | BPF_JA, 0));
  }
  code.push_back(bpf(BPF_RET | BPF_K, TC_ACT_SHOT));
  for (const std::size_t at : exits)
    code[at].k = static_cast<std::uint32_t>(code.size() - at - 1);
}

// The frame has no VLAN tag, and its destination is this address.
std::vector<Condition> is_for(const IpAddress& address) {
  constexpr auto kVlanTag = static_cast<std::uint32_t>(SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT);
  const bool is_v4 = address.is_v4();
  const std::size_t first = is_v4 ? 12 : 0;
  const std::size_t field =
      is_v4 ? offsetof(Ipv4Header, destination) : offsetof(Ipv6Header, destination);
  std::vector<Condition> conditions{
      {BPF_H, offsetof(EthernetHeader, type), is_v4 ? kEtherTypeIpv4 : kEtherTypeIpv6},
      {BPF_W, kVlanTag, 0}};
  for (std::size_t at = first; at < address.bytes.size(); at += sizeof(Big32)) {
    conditions.push_back({BPF_W, static_cast<std::uint32_t>(kIp + field + at - first),
                          load<Big32>(address.bytes.data() + at).get()});
  }
  return conditions;
}

// `direction`: TC_H_MIN_INGRESS or TC_H_MIN_EGRESS.
tcmsg filter_of(std::uint32_t ifindex, std::uint32_t direction) noexcept {
  tcmsg what{};
  what.tcm_ifindex = static_cast<int>(ifindex);
  what.tcm_parent = TC_H_MAKE(TC_H_CLSACT, direction);
  what.tcm_info = TC_H_MAKE(kPriority << 16, Big16(std::uint16_t{ETH_P_ALL}).raw());
  return what;
}

// Creates the place for the interface's filters, unless it exists.
int make_place(std::uint32_t ifindex) noexcept {
  tcmsg what{};
  what.tcm_ifindex = static_cast<int>(ifindex);
  what.tcm_parent = TC_H_CLSACT;
  what.tcm_handle = TC_H_MAKE(TC_H_CLSACT, 0);
  RouteRequest request(RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL, what);
  mnl_attr_put_strz(&request.message(), TCA_KIND, "clsact");
  const int error = request.send();
  return error == EEXIST ? 0 : error;
}

int put_filter(std::uint32_t ifindex, std::uint32_t direction,
               std::span<const sock_filter> program) noexcept {
  tcmsg what = filter_of(ifindex, direction);
  what.tcm_handle = 1;
  RouteRequest request(RTM_NEWTFILTER, NLM_F_CREATE, what);
  nlmsghdr& message = request.message();
  mnl_attr_put_strz(&message, TCA_KIND, "bpf");
  nlattr* options = mnl_attr_nest_start(&message, TCA_OPTIONS);
  mnl_attr_put_u16(&message, TCA_BPF_OPS_LEN, static_cast<std::uint16_t>(program.size()));
  mnl_attr_put(&message, TCA_BPF_OPS, program.size_bytes(), program.data());
  mnl_attr_put_u32(&message, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
  mnl_attr_nest_end(&message, options);
  return request.send();
}

bool delete_filter(std::uint32_t ifindex, std::uint32_t direction) noexcept {
  return RouteRequest(RTM_DELTFILTER, 0, filter_of(ifindex, direction)).send() == 0;
}

// The frames of AF_PACKET pass here only with qdisc_bypass=0.
int mute_kernel(std::uint32_t ifindex) noexcept {
  const std::array<sock_filter, 4> code{
      {bpf(BPF_LD | BPF_W | BPF_ABS, static_cast<std::uint32_t>(SKF_AD_OFF + SKF_AD_MARK)),
       BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, kDataplaneMark, 1, 0), bpf(BPF_RET | BPF_K, TC_ACT_SHOT),
       bpf(BPF_RET | BPF_K, static_cast<std::uint32_t>(TC_ACT_UNSPEC))}};
  return put_filter(ifindex, TC_H_MIN_EGRESS, code);
}

}  // namespace

std::vector<sock_filter> kernel_filter_program(const IgnoredPackets& ignored) {
  constexpr std::uint32_t kUdpPort = offsetof(UdpHeader, destination_port);
  // Fragments after the first have no UDP header.
  const std::array<Condition, 3> v4_message{
      {{BPF_H, kIp + offsetof(Ipv4Header, fragment), 0, 0x1fff},
       {BPF_B, kIp + offsetof(Ipv4Header, protocol), IPPROTO_UDP},
       {BPF_H, kIp + kUdpPort, ignored.message_port, kAll, true}}};
  const std::array<Condition, 2> v6_message{
      {{BPF_B, kIp + offsetof(Ipv6Header, next_header), IPPROTO_UDP},
       {BPF_H, kIp + sizeof(Ipv6Header) + kUdpPort, ignored.message_port}}};
  std::vector<sock_filter> code;
  if (ignored.everything) drop_if(code, {});
  for (const IpAddress& address : ignored.to)
    drop_if(code, is_for(address));
  for (const IpAddress& address : ignored.messages_to) {
    std::vector<Condition> all = is_for(address);
    const auto message =
        address.is_v4() ? std::span<const Condition>(v4_message) : std::span(v6_message);
    all.insert(all.end(), message.begin(), message.end());
    drop_if(code, all);
  }
  code.push_back(bpf(BPF_RET | BPF_K, static_cast<std::uint32_t>(TC_ACT_UNSPEC)));
  return code;
}

Status KernelFilter::set(std::uint32_t ifindex, IgnoredPackets ignored) {
  if (ifindex == ifindex_ && ignored == ignored_) return {};
  if (ifindex != ifindex_) remove();
  ifindex_ = ifindex;
  ignored_ = std::move(ignored);
  const std::vector<sock_filter> program = kernel_filter_program(ignored_);
  int error = program.size() > BPF_MAXINSNS ? E2BIG : make_place(ifindex);
  if (error == 0) error = put_filter(ifindex, TC_H_MIN_INGRESS, program);
  if (error == 0 && ignored_.everything) error = mute_kernel(ifindex);
  if (!ignored_.everything) delete_filter(ifindex, TC_H_MIN_EGRESS);
  if (error == 0) return {};
  return fail(ErrorCode::kUnavailable,
              fmt::format("cannot set a kernel packet filter: {}", std::strerror(error)));
}

bool remove_kernel_filter(std::uint32_t ifindex) noexcept {
  delete_filter(ifindex, TC_H_MIN_EGRESS);
  return delete_filter(ifindex, TC_H_MIN_INGRESS);
}

void KernelFilter::remove() noexcept {
  if (ifindex_ != 0) remove_kernel_filter(std::exchange(ifindex_, 0));
}

}  // namespace sluice::dataplane
