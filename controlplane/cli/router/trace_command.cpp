// trace: shows the path of single messages through the pipeline, or of one message over all routers
#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "controlplane/cli/router/frame.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/route/capacity.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::cli {
namespace {

std::string verdict_text(std::string_view verdict, const Paint& paint) {
  if (verdict == "drop") return paint.bad(verdict);
  return verdict == "forward" || verdict == "deliver-several" ? paint.good(verdict)
                                                              : std::string(verdict);
}

std::string exact_time_text(std::uint64_t ns) {
  return fmt::format("{}.{:06}", time_text(ns), ns % 1'000'000'000 / 1000);
}

// Returns the headline of a record. `what` names the message or the router, and the time at which
// the message arrived.
std::string headline(const api::TraceMessage& m, const std::string& what, const Paint& paint) {
  std::string text = what + ": port " + printable(m.ingress_port());
  if (!m.egress_port().empty()) text += " to port " + printable(m.egress_port());
  text += fmt::format(", {}, worker {}: {}", counted(m.frame_bytes(), "byte"), m.worker(),
                      verdict_text(m.verdict(), paint));
  if (m.has_drop()) {
    text += fmt::format(", {} ({})", printable(m.drop().text()), printable(m.drop().reason()));
  }
  return text + "\n";
}

// Returns the steps of a record as a table, without cycles if the dataplane is too old to measure
// them.
std::string step_table(const api::TraceMessage& m, const Paint& paint) {
  const bool timed = std::ranges::any_of(m.steps(), [](const auto& s) { return s.cycles() != 0; });
  Table table(timed ? std::vector<std::string>{"STAGE", "VERDICT", ">CYCLES", "WHAT"}
                    : std::vector<std::string>{"STAGE", "VERDICT", "WHAT"});
  for (const auto& s : m.steps()) {
    std::vector<std::string> row = {printable(s.stage()), verdict_text(s.verdict(), paint)};
    if (timed) row.push_back(with_commas(s.cycles()));
    row.push_back(printable(s.text().empty() ? s.reason() : s.text()));
    table.row(std::move(row));
  }
  return table.text(paint);
}

std::string received_table(const std::vector<FrameField>& fields, const Paint& paint) {
  Table table({"HEADER", "RECEIVED"});
  for (const auto& field : fields)
    table.row({field.name, field.value});
  return table.text(paint);
}

// Returns a table with one row per header field; the right column is filled only where the router
// changed the field.
std::string header_table(const api::TraceMessage& m, const Paint& paint) {
  const auto before = decode_frame(m.before());
  if (m.after().empty()) return received_table(before, paint);
  const auto after = decode_frame(m.after());
  Table table({"HEADER", "BEFORE", "AFTER"});
  const auto find = [](const std::vector<FrameField>& in, std::string_view name) {
    const auto found = std::ranges::find(in, name, &FrameField::name);
    return found == in.end() ? std::string("-") : found->value;
  };
  for (const auto& field : before) {
    const std::string now = find(after, field.name);
    table.row({field.name, field.value, now == field.value ? "" : paint.warn(now)});
  }
  for (const auto& field : after) {
    if (find(before, field.name) == "-") table.row({field.name, "-", paint.warn(field.value)});
  }
  return table.text(paint);
}

std::string render(const api::TraceMessage& m, std::uint64_t number, const Paint& paint) {
  const std::string what =
      fmt::format("message {} at {}", number, exact_time_text(m.received_ns()));
  std::string text = headline(m, what, paint) + step_table(m, paint) + header_table(m, paint);
  if (m.after().empty()) return text + "\n";
  text += paint.faint("changed bytes") + "\n";
  for (const auto& line : changed_bytes(m.before(), m.after())) {
    text += "  " + (line[5] == '-' ? paint.bad(line) : paint.good(line)) + "\n";
  }
  return text + "\n";
}

void write_headers(JsonWriter& json, std::string_view name, const std::string& frame) {
  json.key(name);
  if (frame.empty()) {
    json.null();
    return;
  }
  json.begin_object();
  for (const auto& field : decode_frame(frame))
    json.member(field.name, field.value);
  json.end_object();
}

std::string render_json(const api::TraceMessage& m) {
  JsonWriter json(false);
  json.begin_object().fields(m);
  write_headers(json, "headers_before", m.before());
  write_headers(json, "headers_after", m.after());
  return json.end_object().take();
}

// ---- one message over all routers --------------------------------------------------------------

// Returns the hop limit with which the message arrived at a router; each router decrements it.
int hop_limit_of(const api::TraceMessage& m) {
  constexpr std::size_t kAt = offsetof(Envelope, hop_limit);
  const std::size_t envelope = m.steps().empty() ? 0 : m.steps(0).detail();
  return envelope + kAt < m.before().size() ? static_cast<std::uint8_t>(m.before()[envelope + kAt])
                                            : 0;
}

std::string way_text(const std::vector<api::TraceMessage>& way, const Paint& paint) {
  std::string text;
  for (std::size_t i = 0; i < way.size(); ++i) {
    const api::TraceMessage& m = way[i];
    const int hop = hop_limit_of(way[0]) - hop_limit_of(m) + 1;
    const int missed = i == 0 ? 0 : hop_limit_of(way[i - 1]) - hop_limit_of(m) - 1;
    if (missed > 0) {
      text += paint.warn(counted(static_cast<std::uint64_t>(missed), "router") +
                         " on the path left no record") +
              "\n\n";
    }
    std::string what =
        fmt::format("{}  {} at {}", hop, printable(m.router()), exact_time_text(m.received_ns()));
    if (i != 0) {
      const std::uint64_t before = way[i - 1].received_ns();
      const std::uint64_t now = m.received_ns();
      what += now >= before ? ", " + duration_text(now - before) + " later"
                            : ", " + duration_text(before - now) + " earlier, by its own clock";
    }
    text += headline(m, what, paint) + step_table(m, paint) + "\n";
  }
  if (way.size() > 1) text += "times between routers are only as accurate as their clocks\n";
  return text;
}

std::string end_text(const api::TraceEnd& end, const Paint& paint) {
  std::string text;
  for (const auto& router : end.silent_routers())
    text += paint.warn(printable(router) + " is not responding; it may have a record") + "\n";
  for (const auto& router : end.routers_without_records())
    text += paint.warn(printable(router) + " runs an older release, which does not keep records") +
            "\n";
  return text;
}

Outcome follow(Context& c) {
  if (!c.args.has("source")) return wrong_usage("--sequence requires --source");
  if (c.args.number("sequence") > UINT32_MAX)
    return wrong_usage("--sequence must not exceed 4294967295");
  api::TraceRequest request;
  request.set_source(c.args.text("source"));
  request.set_destination(c.args.text("destination"));
  request.set_sequence(static_cast<std::uint32_t>(c.args.number("sequence")));
  std::vector<api::TraceMessage> way;
  api::TraceEnd end;
  const auto done = c.client.call(request, [&](const api::TraceReply& reply) {
    if (reply.has_message()) way.push_back(reply.message());
    if (reply.has_end()) end = reply.end();
    return true;
  });
  if (!done) return std::unexpected(done.error());
  if (c.json) {
    JsonWriter json;
    json.begin_object().list("hops", way).fields(end);
    c.print(json.end_object().take());
  } else {
    c.print(way_text(way, c.paint) + end_text(end, c.paint));
  }
  if (!way.empty() || end.routers_without_records_size() != 0) return kDone;
  return fail(
      ErrorCode::kNotFound,
      "no router has a record of this message; was it sent with the trace flag? Routers keep "
      "the last 1000 records, and make at most 10 a second for each tenant",
      ErrorSource::kRemote);
}

std::string render_recent(const api::ListTracesReply& r, const Paint& paint) {
  Table table({"TIME", "SOURCE", ">SEQUENCE", "DESTINATION", "VERDICT", "REASON"});
  for (const auto& m : r.messages()) {
    table.row({exact_time_text(m.received_ns()), name_or_id(m.source_name(), m.source()),
               std::to_string(m.sequence()), name_or_id(m.destination_name(), m.destination()),
               verdict_text(printable(m.verdict()), paint), printable(m.reason())});
  }
  if (!table.empty()) return table.text(paint);
  return "no message with the trace flag has passed this router; 'sluice send --trace' sends one\n";
}

}  // namespace

Outcome trace(Context& c) {
  if (c.args.has("recent")) {
    if (c.args.has("source") || c.args.has("destination") || c.args.has("sequence"))
      return wrong_usage("--recent cannot be combined with --source, --destination or --sequence");
    return show(c, c.client.call(api::ListTracesRequest{}), render_recent);
  }
  if (c.args.has("sequence")) return follow(c);
  constexpr auto kGrace = std::chrono::seconds(5);  // lets the control plane end the stream first
  const auto timeout = c.args.duration("timeout");
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(timeout).count();
  if (seconds < 1 || seconds > 3600) return wrong_usage("--timeout must be 1 s to 1 h");
  if (c.args.number("count") > kMaxTracedMessages) return wrong_usage("--count must be 1 to 10000");
  api::TraceRequest request;
  request.set_source(c.args.text("source"));
  request.set_destination(c.args.text("destination"));
  request.set_count(static_cast<std::uint32_t>(c.args.number("count")));
  request.set_timeout_s(static_cast<std::uint32_t>(seconds));
  c.client.set_timeout(timeout + kGrace);
  std::uint64_t number = 0;
  const auto done = c.client.call(request, [&](const api::TraceReply& reply) {
    if (reply.has_started() && !c.json) {
      c.print("waiting for " + counted(reply.started().count(), "message") + "\n");
    }
    if (!reply.has_message()) return c.can_print();
    ++number;
    return c.print(c.json ? render_json(reply.message())
                          : render(reply.message(), number, c.paint));
  });
  if (!done) return std::unexpected(done.error());
  if (number != 0) return kDone;
  return fail(ErrorCode::kTimeout, fmt::format("no matching message arrived within {} s", seconds),
              ErrorSource::kRemote);
}

}  // namespace sluice::cli
