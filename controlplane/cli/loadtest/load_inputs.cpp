#include "controlplane/cli/loadtest/load_inputs.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "config/os/processor.hpp"
#include "controlplane/cli/loadtest/load_frames.hpp"

namespace sluice::cli::load_run {
namespace {

std::string port_fact(const api::Port& port) {
  const bool has_speed = !port.device().starts_with("net_") && port.speed_mbps() != 0;
  return fmt::format("{}: {} ({}), {}{}, MTU {}, source guard {}", port.name(),
                     port.has_bond() ? port.bond().mode() + " bond" : port.device(), port.driver(),
                     has_speed ? fmt::format("{:g} Gbit/s, ", port.speed_mbps() / 1e3) : "",
                     counted(port.rx_queues(), "queue"), port.mtu(),
                     port.source_guard() ? "on" : "off");
}

// Returns the lines for the generator's --about.
std::string facts_about(const Context& c, const Tested& router, const LoadPlan& plan) {
  const auto& dataplane = router.status.dataplane();
  std::vector<std::uint32_t> cores;
  for (const auto& worker : dataplane.workers())
    cores.push_back(worker.core());
  std::string text;
  const auto add = [&](std::string_view label, const std::string& fact) {
    text += fmt::format("{}: {}\n", label, printable(fact));
  };
  add("router", fmt::format("{}, Sluice {}, on {}", router.status.router_name(),
                            router.status.control_plane().version(),
                            config::describe_processor(config::Machine())));
  add("workers",
      fmt::format("{} on {} {}, {}, {} pages", cores.size(), cores.size() == 1 ? "core" : "cores",
                  fmt::join(cores, ", "), dataplane.adaptive() ? "asleep when idle" : "polling",
                  dataplane.huge_pages() ? "huge" : "small"));
  add("port in", port_fact(router.in));
  add("port out", port_fact(router.out));
  add("agents", fmt::format("{} on {} and {}, beside {}", counted(plan.agents, "receiver"),
                            counted(std::min(plan.agents, plan.agent_places.hosts()), "host"),
                            counted(plan.senders, "sender"),
                            counted(router.status.registry().agents(), "other agent")));
  add("tenant",
      fmt::format("{} ({}), {}", router.tenant.name(), router.tenant.id(),
                  router.tenant.rate() == 0 ? "without a rate limit"
                                            : fmt::format("limited to {} messages a second",
                                                          with_commas(router.tenant.rate()))));
  add("mixture", fmt::format("--type {} --pick {}", c.args.text("type"), c.args.text("pick")));
  return text;
}

// Returns the sizes for the option --size of each capture; an empty one for the smallest frames.
Words sizes_of(const Context& c, std::size_t most_bytes) {
  if (c.args.has("size")) return {c.args.text("size")};
  Words sizes;
  if (!c.args.has("sizes")) {
    sizes.emplace_back();
    for (const std::size_t bytes : {std::size_t{512}, std::size_t{1400}})
      if (bytes <= most_bytes) sizes.push_back(std::to_string(bytes));
    return sizes;
  }
  const std::string text = c.args.text("sizes");
  for (std::size_t at = 0; at < text.size(); at += sizes.back().size() + 1)
    sizes.push_back(text.substr(at, text.find(',', at) - at));
  return sizes;
}

Result<Words> make_captures(const Context& c, const LoadPlan& plan, const Tested& router,
                            Words& warnings) {
  constexpr std::size_t kMostSizes = 16;
  if (c.args.has("size") && c.args.has("sizes"))
    return wrong_usage("--size and --sizes cannot be combined");
  const std::size_t most = std::min(router.in.mtu(), router.out.mtu()) + sizeof(EthernetHeader);
  const Words sizes = sizes_of(c, most);
  if (sizes.size() > kMostSizes) return wrong_usage("--sizes: at most 16 sizes");
  Words captures;
  std::uint32_t reached = plan.agents;  // by the capture that reaches fewest
  for (const std::string& size : sizes) {
    Invocation args = c.args;
    if (!size.empty()) args.values["size"] = {size};
    auto mixture = load_mixture({args, c.environment, c.output, c.client, c.paint, c.json}, plan);
    if (!mixture) return std::unexpected(mixture.error());
    const std::size_t largest =
        std::ranges::max(mixture->sizes, {}, &LoadMixture::Size::bytes).bytes;
    if (largest > most) {
      return wrong_usage(fmt::format(
          "frames of {} bytes do not fit the MTU of the ports; the maximum is {}", largest, most));
    }
    // More messages reach more agents, but must fit the generator's memory.
    const std::uint64_t fit = (std::size_t{64} << 20) / std::max<std::size_t>(largest, 256);
    const std::uint64_t count =
        std::min<std::uint64_t>(std::max(plan.agents, plan.usual_messages()), fit);
    using enum LoadMixture::Pick::Order;
    if (mixture->pick.order == kUniform) mixture->pick.order = kShuffled;
    LoadFrames frames(plan, *mixture, 1);
    std::string& capture = captures.emplace_back(LoadFrames::pcap_header());
    for (std::uint64_t i = 0; i < count; ++i)
      capture += frames.pcap_record();
    if (mixture->capabilities.empty()) reached = std::min(reached, frames.reached());
  }
  if (reached < plan.agents) {
    warnings.push_back(fmt::format("as few as {} of the {} get messages, because {}",
                                   with_commas(reached), counted(plan.agents, "agent"),
                                   c.args.text("pick").starts_with("zipf")
                                       ? "--pick favours some of them"
                                       : "a capture is limited to 64 MiB"));
  }
  return captures;
}

}  // namespace

Result<Tested> describe(Context& c, const LoadPlan& plan) {
  auto status = c.client.call(api::StatusRequest{});
  if (!status) return std::unexpected(status.error());
  const auto tenants = c.client.call(api::ListTenantsRequest{});
  if (!tenants) return std::unexpected(tenants.error());
  Tested router;
  router.status = std::move(*status);
  for (const api::Port& port : router.status.dataplane().ports()) {
    if (port.host_interface() == plan.from_interface) router.in = port;
    if (port.host_interface() == plan.to_interface) router.out = port;
  }
  for (const api::Port* port : {&router.in, &router.out}) {
    if (!port->disabled()) continue;
    return fail(ErrorCode::kInvalidArgument,
                fmt::format("port {0} is disabled; run: sluice port enable {0}", port->name()));
  }
  for (const api::Tenant& tenant : tenants->tenants())
    if (tenant.id() == plan.link.tenant) router.tenant = tenant;
  return router;
}

Result<std::vector<Input>> inputs_of(const Context& c, const LoadPlan& plan, const Tested& router,
                                     Words& warnings) {
  auto captures = make_captures(c, plan, router, warnings);
  if (!captures) return std::unexpected(captures.error());
  std::vector<Input> inputs;
  for (std::string& capture : *captures)
    inputs.push_back({"", fmt::format("{}.pcap", inputs.size() + 1), std::move(capture)});
  inputs.push_back({"--about", "about.txt", facts_about(c, router, plan)});
  for (const std::string& warning : warnings)
    inputs.back().content += fmt::format("warning: {}\n", warning);
  if (!c.args.has("replies") || !c.args.has("capabilities")) return inputs;
  std::string agents;
  for (std::uint32_t i = 0; i < plan.agents; ++i) {
    agents += fmt::format("{} {} {}\n", to_string(plan.agent_id(i)), plan.link.tenant,
                          to_string(plan.agent_places.at(i)));
  }
  inputs.push_back({"--agents", "agents.txt", std::move(agents)});
  return inputs;
}

}  // namespace sluice::cli::load_run
