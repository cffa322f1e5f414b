#include "controlplane/cli/loadtest/load_mixture.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "sluice/base/names.hpp"

namespace sluice::cli {
namespace {

using loadtest::Fault;
using loadtest::Shape;
using Pick = LoadMixture::Pick;
using Size = LoadMixture::Size;

// Parses "106" or "106:7,570:4,1500:1".
std::optional<std::vector<Size>> parse_sizes(std::string_view text, std::size_t least) {
  std::vector<Size> sizes;
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    Size size{0, 1};
    const char* end = part.data() + part.size();
    const auto bytes = std::from_chars(part.data(), part.data() + part.size(), size.bytes);
    if (bytes.ec != std::errc()) return std::nullopt;
    if (bytes.ptr != end) {
      const auto share = std::from_chars(bytes.ptr + 1, end, size.share);
      if (*bytes.ptr != ':' || share.ec != std::errc() || share.ptr != end) return std::nullopt;
    }
    const bool fits = size.bytes >= least && size.bytes <= loadtest::kMaxFrameBytes;
    if (!fits || size.share == 0 || size.share > 1000) return std::nullopt;
    sizes.push_back(size);
  }
  if (sizes.empty()) return std::nullopt;
  return sizes;
}

std::optional<Pick> parse_pick(std::string_view text) {
  if (text == "uniform") return Pick{};
  if (text == "turn") return Pick{.order = Pick::Order::kTurn};
  if (!text.starts_with("zipf")) return std::nullopt;
  Pick pick{.order = Pick::Order::kZipf};
  if (text == "zipf") return pick;
  const char* end = text.data() + text.size();
  if (text[4] != ':' || std::from_chars(text.data() + 5, end, pick.skew).ptr != end ||
      !(pick.skew > 0 && pick.skew <= 4)) {
    return std::nullopt;
  }
  return pick;
}

std::string fault_names() {
  std::string names;
  for (const auto& fault : loadtest::kFaultInfo) {
    if (!fault.reason.empty()) names += fmt::format("{}{}", names.empty() ? "" : ", ", fault.name);
  }
  return names;
}

// Returns the faults to give to successive messages, in turn. The first entry is "no fault".
Result<std::vector<Fault>> parse_faults(const Context& c) {
  std::vector<Fault> faults = {Fault::kNone};
  for (const std::string& name : c.args.all("fault")) {
    const auto at = std::ranges::find(loadtest::kFaultInfo, name, &loadtest::FaultInfo::name);
    if (at == loadtest::kFaultInfo.end() || at->reason.empty())
      return wrong_usage(fmt::format("--fault: must be one of {}", fault_names()));
    faults.push_back(static_cast<Fault>(at - loadtest::kFaultInfo.begin()));
  }
  return faults;
}

Result<Shape> parse_shape(std::string_view word) {
  if (word == "data") return Shape::kData;
  if (word == "echo") return Shape::kEcho;
  if (word == "library") return Shape::kLibrary;
  return wrong_usage("--type: must be data, echo or library");
}

// Returns the router's address for the messages from each of the senders' subnets.
Result<std::vector<IpAddress>> router_addresses(const Context& c, const LoadPlan& plan) {
  std::vector<IpAddress> routers;
  for (const loadtest::Hosts& subnet : plan.sender_places.subnets())
    routers.push_back(subnet.router());
  for (const std::string& text : c.args.all("address")) {
    const auto address = parse_ip(text);
    if (!address || std::ranges::count(plan.addresses, *address) == 0) {
      return wrong_usage(fmt::format(
          "--address: '{}' is not an address of the port on which the messages arrive", text));
    }
    const auto same = std::ranges::find(routers, address->family(), &IpAddress::family);
    if (same == routers.end())
      return wrong_usage(
          fmt::format("--address: no sender has the address family of {}; see --family", text));
    *same = *address;
  }
  return routers;
}

}  // namespace

Result<LoadMixture> load_mixture(const Context& c, const LoadPlan& plan) {
  const auto shape = parse_shape(c.args.text("type"));
  if (!shape) return std::unexpected(shape.error());
  const auto pick = parse_pick(c.args.text("pick"));
  if (!pick)
    return wrong_usage(
        "--pick: must be uniform, turn (round robin), or zipf with a skew, such as zipf:1.2");
  auto routers = router_addresses(c, plan);
  if (!routers) return std::unexpected(routers.error());
  const bool has_ipv6 = !std::ranges::all_of(*routers, &IpAddress::is_v4);
  const std::size_t least =
      loadtest::least_frame_bytes(has_ipv6 ? Family::kIpv6 : Family::kIpv4, *shape);
  auto sizes = c.args.has("size") ? parse_sizes(c.args.text("size"), least)
                                  : std::vector<Size>{{.bytes = 0, .share = 1}};
  if (!sizes) {
    return wrong_usage(
        fmt::format("--{2}: must be frame sizes from {0} to {1} bytes, with optional weights, such "
                    "as {0}:7,1500:1",
                    least, loadtest::kMaxFrameBytes, c.args.has("sizes") ? "sizes" : "size"));
  }
  auto faults = parse_faults(c);
  if (!faults) return std::unexpected(faults.error());
  if (c.args.number("other") > 100) return wrong_usage("--other: must be a percentage, 0 to 100");
  std::vector<Id> capabilities;
  for (const std::string& capability : load_capabilities(c))
    capabilities.push_back(id_of_name(capability));
  return LoadMixture{*shape,
                     *pick,
                     *std::move(sizes),
                     *std::move(faults),
                     *std::move(routers),
                     std::move(capabilities),
                     static_cast<std::uint32_t>(c.args.number("other")),
                     has_ipv6};
}

}  // namespace sluice::cli
