// loadtest agents, neighbors, pcap: files for a load test that fit this router
#include <fmt/format.h>

#include <algorithm>

#include "config/os/whole_file.hpp"
#include "controlplane/cli/loadtest/load_frames.hpp"
#include "controlplane/cli/loadtest/load_mixture.hpp"
#include "controlplane/cli/loadtest/load_plan.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace {

using loadtest::Fault;

// Collects the output and writes it to the file that --output names, or to standard output.
class Writer {
 public:
  static Result<Writer> create(const Context& c) {
    auto file = config::WholeFile::create(c.args.text("output"));
    if (!file) return std::unexpected(file.error());
    return Writer(*std::move(file));
  }
  void add(std::string_view text) {
    buffer_ += text;
    if (buffer_.size() >= kEnough) flush();
  }
  // Ends the output. `summary` is printed if the output went to a file.
  Outcome finish(Context& c, const std::string& summary) {
    flush();
    if (!ok_) return std::unexpected(ok_.error());
    if (!c.args.has("output")) {
      if (auto ok = file_.commit_to([&](std::string_view part) { return c.print(part); }); !ok)
        return std::unexpected(ok.error());
      return kDone;
    }
    if (auto ok = file_.commit(); !ok) return std::unexpected(ok.error());
    if (c.json) {
      c.print(
          JsonWriter().begin_object().member("file", c.args.text("output")).end_object().take());
    } else {
      c.print(summary);
    }
    return kDone;
  }

 private:
  static constexpr std::size_t kEnough = 1 << 20;
  explicit Writer(config::WholeFile file) : file_(std::move(file)) {}
  void flush() {
    if (ok_) ok_ = file_.write(buffer_);
    buffer_.clear();
  }

  config::WholeFile file_;
  std::string buffer_;
  Status ok_;
};

std::string agent_line(const Id& id, std::uint16_t tenant, const Endpoint& at,
                       const std::string& capability = {}) {
  return fmt::format("{} {} {}{}{}\n", to_string(id), tenant, to_string(at),
                     capability.empty() ? "" : " ", capability);
}

std::string fault_lines(const std::vector<Fault>& faults, std::uint64_t count, bool ipv6) {
  std::string text;
  for (std::size_t i = 1; i < faults.size(); ++i) {
    const auto& fault = loadtest::kFaultInfo[static_cast<std::size_t>(faults[i])];
    const std::uint64_t times = count / faults.size() + (i < count % faults.size() ? 1 : 0);
    text += fmt::format("{} with fault {}; 'sluice drops' shows {}", with_commas(times), fault.name,
                        fault.reason);
    if (ipv6 && faults[i] == Fault::kChecksum)
      text += fmt::format("; over IPv6: {}", loadtest::kIpv6ChecksumReason);
    text += '\n';
  }
  return text;
}

// The router drops the messages of unknown senders, so a capture follows an agent list that is
// already loaded and has too few senders, as those of release 0.4.0 do.
Result<LoadPlan> capture_plan(Context& c) {
  auto plan = load_plan(c);
  if (!plan || plan->senders <= 2 || c.args.has("senders") || c.args.has("mac")) return plan;
  const auto has_sender = [&](std::uint32_t number) {
    api::ShowAgentRequest request;
    request.set_agent(to_string(loadtest::sender_id(number)));
    return c.client.call(request).has_value();
  };
  if (!has_sender(0) || has_sender(plan->senders - 1)) return plan;
  c.environment.err(
      "warning: the router's agent list has too few senders to load every worker; load a new list "
      "from 'sluice loadtest agents', and then generate the capture again\n");
  return load_plan(c, Spread::kOneFlowPerFamily);
}

}  // namespace

Outcome loadtest_agents(Context& c) {
  const auto plan = load_plan(c);
  if (!plan) return std::unexpected(plan.error());
  auto out = Writer::create(c);
  if (!out) return std::unexpected(out.error());
  for (std::uint32_t i = 0; i < plan->senders; ++i)
    out->add(agent_line(loadtest::sender_id(i), plan->link.tenant, plan->sender_places.at(i)));
  const auto capabilities = load_capabilities(c);
  for (std::uint32_t i = 0; i < plan->agents; ++i) {
    out->add(agent_line(loadtest::agent_id(i), plan->link.tenant, plan->agent_places.at(i),
                        capabilities.empty() ? "" : capabilities[i % capabilities.size()]));
  }
  return out->finish(c, fmt::format("{} and {}; set agents-file to this file, "
                                    "then run 'sluice config reload'\n",
                                    counted(plan->agents, "receiving agent"),
                                    counted(plan->senders, "sending agent")));
}

Outcome loadtest_neighbors(Context& c) {
  const auto plan = load_plan(c);
  if (!plan) return std::unexpected(plan.error());
  auto out = Writer::create(c);
  if (!out) return std::unexpected(out.error());
  std::uint64_t hosts = 0;
  const auto add = [&](const loadtest::Places& places, std::uint32_t used,
                       const std::string& interface) {
    for (std::uint32_t i = 0; i < std::min(places.hosts(), used); ++i, ++hosts) {
      const IpAddress address = places.at(i).address;
      out->add(fmt::format("neigh replace {} lladdr {} dev {} nud permanent\n", to_string(address),
                           to_string(loadtest::mac_of_host(address)), interface));
    }
  };
  add(plan->sender_places, plan->senders, plan->from_interface);
  add(plan->agent_places, plan->agents, plan->to_interface);
  return out->finish(c, fmt::format("{}; apply them with 'ip -batch {}'\n",
                                    counted(hosts, "neighbour"), c.args.text("output")));
}

Outcome loadtest_pcap(Context& c) {
  auto plan = capture_plan(c);
  if (!plan) return std::unexpected(plan.error());
  const auto mixture = load_mixture(c, *plan);
  if (!mixture) return std::unexpected(mixture.error());
  auto out = Writer::create(c);
  if (!out) return std::unexpected(out.error());

  const std::uint64_t count = c.args.has("count")
                                  ? std::min<std::uint64_t>(c.args.number("count"), UINT32_MAX)
                                  : plan->usual_messages();
  if (c.args.has("class"))
    plan->link.traffic_class = static_cast<std::uint8_t>(c.args.number("class"));
  plan->link.checksums = c.args.has("checksums");
  LoadFrames frames(*plan, *mixture, c.args.number("seed"));
  out->add(LoadFrames::pcap_header());
  for (std::uint32_t i = 0; i < count; ++i)
    out->add(frames.pcap_record());
  std::string to = mixture->capabilities.empty()
                       ? counted(plan->agents, "agent")
                       : counted(mixture->capabilities.size(), "capability", "capabilities");
  if (frames.others() != 0) to += ", and " + counted(frames.others(), "other frame");
  return out->finish(
      c, fmt::format("{} to {}\n{}", counted(frames.messages(), "message"), to,
                     fault_lines(mixture->faults, frames.messages(), mixture->has_ipv6)));
}

}  // namespace sluice::cli
