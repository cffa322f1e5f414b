// rule list, rule check, rule test
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "config/change/named_files.hpp"
#include "config/formats/capture.hpp"
#include "config/load/lost_traffic.hpp"
#include "config/load/rule_lines.hpp"
#include "config/os/rule_program.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/wire/content.hpp"

namespace sluice::cli {
namespace {

constexpr std::size_t kShownBytes = 40;  // of a payload

std::string render_list(const api::ListRulesReply& r, const Paint& paint) {
  const bool good = r.state() == "in use" || r.state() == "none";
  std::string text =
      fmt::format("state  {}\n", good ? paint.good(r.state()) : paint.bad(r.state()));
  for (const auto& pending : r.pending())
    text += paint.warn(printable(pending.text())) + '\n';
  for (const auto& scans : r.scans()) {
    text += fmt::format("tenant {}: {} scanned, {} cycles each", scans.tenant(),
                        counted(scans.messages(), "message"),
                        scans.cycles() / std::max<std::uint64_t>(scans.messages(), 1));
    const auto unread = with_commas(scans.unread()) + " unreadable (compressed or encrypted)";
    if (scans.counts_unread()) text += "; " + (scans.unread() == 0 ? unread : paint.warn(unread));
    text += '\n';
  }
  if (r.rules().empty()) return text;
  Table table({"RULE", ">TENANT", "ACTION", ">MATCHED", ">BYTES", "PATTERN"});
  for (const auto& rule : r.rules()) {
    table.row({printable(rule.name()), std::to_string(rule.tenant()), rule.action(),
               with_commas(rule.matched()), bytes_text(rule.matched_bytes()),
               rule.pattern().empty() ? "-" : printable(rule.pattern())});
  }
  return text + table.text(paint);
}

std::string render_check(const api::CheckRulesReply& r, const Paint& paint) {
  if (r.tenants().empty()) return fmt::format("{}: no content rules\n", printable(r.file()));
  Table table({">TENANT", ">RULES", ">CYCLES PER MESSAGE", ">COMPILED", ">IN"});
  for (const auto& t : r.tenants()) {
    table.row({std::to_string(t.tenant()), with_commas(t.rules()), with_commas(t.cycles()),
               bytes_text(t.bytes()), duration_text(t.compile_ms() * 1'000'000)});
  }
  return table.text(paint) + fmt::format("{}: {}; limits.rule-cycles is {}\n", printable(r.file()),
                                         paint.good("ok"), with_commas(r.limit()));
}

std::string render_test(const api::TestRulesReply& r, const Paint& paint) {
  std::string text = fmt::format("{}: {}, {}\n", printable(r.capture()),
                                 counted(r.frames(), "frame"), counted(r.messages(), "message"));
  for (const auto& some : r.left_out())
    text += fmt::format("left out {}: {}\n", counted(some.frames(), "frame"), some.text());
  if (r.unread() != 0)
    text += counted(r.unread(), "message") + " unreadable (compressed or encrypted)\n";
  if (!r.warning().empty()) text += fmt::format("{}: {}\n", paint.warn("warning"), r.warning());
  if (r.rules().empty()) return text;
  Table table({"RULE", ">TENANT", "ACTION", ">MATCHED", ">FIRST FRAME", "ITS PAYLOAD"});
  for (const auto& rule : r.rules()) {
    const bool any = rule.matched() != 0;
    table.row({printable(rule.name()), std::to_string(rule.tenant()), rule.action(),
               with_commas(rule.matched()), any ? std::to_string(rule.first_frame()) : "-",
               any ? printable(rule.first_text()) : "-"});
  }
  return text + table.text(paint);
}

// Returns the configuration file that the user specifies, otherwise the file that the daemons read.
std::string file_of(const Context& c) {
  if (c.args.has("FILE")) return c.args.text("FILE");
  return c.args.has("config") ? c.args.text("config") : c.environment.default_config;
}

// Returns the configuration of this router if `file` is its rules-file; otherwise nothing.
std::string configuration_naming(Context& c, const std::string& file) {
  const auto router = find_router(c);
  if (!router) return {};
  const std::string named = config::check(router->file, config::Files::kSkip).config.rules_file;
  std::error_code ignored;
  const bool same =
      !named.empty() &&
      std::filesystem::equivalent(file, config::beside_configuration(router->file, named), ignored);
  return same ? router->file : std::string();
}

// The file needs only tenants and rules: what it lacks to start a router does not matter here.
Result<config::Config> load_rules(Context& c, const std::string& file) {
  config::Checked checked = config::check(file);
  if (checked.config.tenants.empty()) {
    const std::string whole = configuration_naming(c, file);
    if (!whole.empty()) checked = config::check(whole);
  }
  std::erase_if(checked.diagnostics, [](const config::Diagnostic& d) {
    return (d.key == "ports" || d.key == "dataplane.workers") &&
           d.message.starts_with("is missing");
  });
  return config::as_result(std::move(checked));
}

Result<RuleOutcome> run_program(RuleTask task, const config::Config& config,
                                std::string_view messages = {}) {
  auto outcome = RuleProgram().run(task, link::write_rules(config::rule_lines(config)), messages);
  if (!outcome || outcome->faults.empty()) return outcome;
  const RuleFault& fault = outcome->faults.front();
  const config::ContentRule* rule = config::rule_at(config, fault.rule);
  return fail(ErrorCode::kInvalidArgument,
              fmt::format("rule {}: {}", rule == nullptr ? "?" : rule->name, fault.what),
              ErrorSource::kConfig);
}

// Has sluice-rules scan the messages of a capture, in batches that it can take, and counts the
// matches of each rule.
class RuleTest {
 public:
  RuleTest(const config::Config& config, api::TestRulesReply& reply)
      : config_(config), reply_(reply) {
    for (std::size_t i = 0; const auto* rule = config::rule_at(config, i); ++i) {
      auto& to = *reply.add_rules();
      to.set_name(rule->name);
      to.set_tenant(rule->tenant);
      to.set_action(std::string(config::to_string(rule->action)));
      looked_at_ = std::max<std::size_t>(looked_at_, rule->bytes);
    }
  }

  Result<config::LeftOut> take(const config::CapturedFrame& frame) {
    const auto datagram = config::find_datagram(frame);
    if (!datagram) return datagram.error();
    if (datagram->port != config_.router.message_port) return config::LeftOut::kOtherPort;
    std::string_view rest = datagram->payload;
    const config::LeftOut first = take_message(rest, frame);
    // A capture on an agent's host has the datagrams as one that the kernel or the card splits.
    while (first == config::LeftOut::kNot && take_message(rest, frame) == first) {
    }
    if (batch_.size() >= kBatchBytes) {
      if (auto ok = scan(); !ok) return std::unexpected(ok.error());
    }
    return first;
  }

  Status scan() {
    if (frames_.empty()) return {};
    const auto outcome = run_program(RuleTask::kScan, config_, batch_);
    if (!outcome) return std::unexpected(outcome.error());
    // For each message a line with the position of its rule, or "-".
    std::string_view lines = outcome->output;
    if (static_cast<std::size_t>(std::ranges::count(lines, '\n')) != frames_.size())
      return fail(ErrorCode::kInternal, "sluice-rules has not scanned all messages");
    std::string_view messages = batch_;
    for (const std::uint64_t frame : frames_) {
      const auto head = load<link::RecordedMessage>(messages.data());
      const auto payload =
          messages.substr(sizeof head, head.bytes == link::kUnreadBytes ? 0 : head.bytes);
      messages.remove_prefix(sizeof head + payload.size());
      const std::string_view line = lines.substr(0, lines.find('\n'));
      lines.remove_prefix(line.size() + 1);
      int position = -1;
      std::from_chars(line.data(), line.data() + line.size(), position);
      if (position < 0 || position >= reply_.rules_size()) continue;
      auto& rule = *reply_.mutable_rules(position);
      if (rule.matched() == 0) {
        rule.set_first_frame(frame);
        rule.set_first_text(printable(payload.substr(0, kShownBytes)));
      }
      rule.set_matched(rule.matched() + 1);
    }
    batch_.clear();
    frames_.clear();
    return {};
  }

 private:
  static constexpr std::size_t kBatchBytes = std::size_t{32} << 20;

  // Removes the first message from `rest`. One that was cut counts if no rule looks further.
  config::LeftOut take_message(std::string_view& rest, const config::CapturedFrame& frame) {
    using enum config::LeftOut;
    const config::LeftOut too_short = frame.is_cut ? kCut : kNoMessage;
    if (rest.size() < kEnvelopeBytes) return too_short;
    const auto envelope = load<Envelope>(rest.data());
    if (envelope.version() != kEnvelopeVersion || envelope.header_bytes() < kEnvelopeBytes)
      return kNoMessage;
    if (envelope.type != static_cast<std::uint8_t>(MessageType::kData)) return kNotData;
    const std::size_t header_bytes = envelope.header_bytes();
    const std::size_t bytes = header_bytes + envelope.payload_length.get();
    const bool is_whole = bytes <= rest.size();
    if (!is_whole && (!frame.is_cut || rest.size() < header_bytes + agent_frame::kHeaderBytes))
      return too_short;
    const auto* const begin = reinterpret_cast<const std::uint8_t*>(rest.data());
    const auto content = content_of(begin);
    const std::size_t wanted = std::min(content.bytes, link::kMaxScannedBytes);
    const auto payload = rest.substr(static_cast<std::size_t>(content.data - begin), wanted);
    if (payload.size() < std::min(wanted, looked_at_)) return too_short;
    rest.remove_prefix(std::min(bytes, rest.size()));
    reply_.set_messages(reply_.messages() + 1);
    reply_.set_unread(reply_.unread() + (content.unread ? 1 : 0));
    if (reply_.rules().empty()) return kNot;
    const link::RecordedMessage head{
        .source = envelope.source,
        .destination = envelope.destination,
        .tenant = envelope.tenant.get(),
        .bytes = content.unread ? link::kUnreadBytes : static_cast<std::uint16_t>(payload.size())};
    batch_.append(reinterpret_cast<const char*>(&head), sizeof head).append(payload);
    frames_.push_back(frame.number);
    return kNot;
  }

  const config::Config& config_;
  api::TestRulesReply& reply_;
  std::size_t looked_at_ = 0;          // the most bytes of a payload that any rule sees
  std::string batch_;                  // in the format that sluice-rules reads
  std::vector<std::uint64_t> frames_;  // by message of the batch: the number of its frame
};

}  // namespace

Outcome rule_list(Context& c) {
  return show(c, c.client.call(api::ListRulesRequest{}), render_list);
}

Outcome rule_check(Context& c) {
  const std::string file = file_of(c);
  const auto config = load_rules(c, file);
  if (!config) return std::unexpected(config.error());
  api::CheckRulesReply reply;
  reply.set_file(file);
  reply.set_limit(config->limits.rule_cycles);
  if (config::rule_at(*config, 0) != nullptr) {
    const auto outcome = run_program(RuleTask::kCheck, *config);
    if (!outcome) return std::unexpected(outcome.error());
    for (const RuleCosts& costs : parse_costs(outcome->output)) {
      auto& to = *reply.add_tenants();
      to.set_tenant(costs.tenant);
      to.set_rules(costs.rules);
      to.set_cycles(costs.cycles);
      to.set_bytes(costs.bytes);
      to.set_compile_ms(costs.milliseconds);
    }
  }
  std::vector<std::string> warnings;
  for (config::TrafficWarning& hidden : config::hidden_rules(*config))
    warnings.push_back(std::move(hidden.message));
  if (c.json) {
    c.print(
        JsonWriter().begin_object().fields(reply).list("warnings", warnings).end_object().take());
    return kDone;
  }
  c.print(render_check(reply, c.paint));
  for (const std::string& warning : warnings)
    c.print(fmt::format("{}: rule {}\n", c.paint.warn("warning"), warning));
  return kDone;
}

Outcome rule_test(Context& c) {
  const auto config = load_rules(c, file_of(c));
  if (!config) return std::unexpected(config.error());
  const std::string path = c.args.text("pcap");
  api::TestRulesReply reply;
  RuleTest test(*config, reply);
  const auto read = config::read_capture(path, [&](const auto& frame) { return test.take(frame); });
  if (!read) return std::unexpected(read.error());
  if (auto ok = test.scan(); !ok) return std::unexpected(ok.error());
  reply.set_capture(path);
  reply.set_frames(read->frames);
  reply.set_warning(read->warning);
  for (const auto& reason : read->left_out) {
    auto& to = *reply.add_left_out();
    to.set_reason(std::string(reason.name));
    to.set_frames(reason.frames);
    to.set_text(std::string(reason.text));
  }
  return show(c, Result<api::TestRulesReply>(std::move(reply)), render_test);
}

}  // namespace sluice::cli
