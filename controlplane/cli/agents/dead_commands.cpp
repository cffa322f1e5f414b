// dead list, show, replay, delete: undelivered messages that the router keeps
#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "controlplane/cli/shell/store_stream.hpp"
#include "controlplane/cli/shell/values.hpp"

namespace sluice::cli {
namespace {

constexpr std::size_t kBytesPerLine = 16;

// Lines such as "  0010  68 65 6c 6c 6f 0a ...  hello.". Only printable ASCII is shown as text, so
// a payload cannot control the terminal.
std::string dump_of(std::string_view bytes) {
  std::string text;
  for (std::size_t at = 0; at < bytes.size(); at += kBytesPerLine) {
    std::string hex;
    std::string letters;
    for (const char byte : bytes.substr(at, kBytesPerLine)) {
      hex += fmt::format(" {:02x}", static_cast<unsigned char>(byte));
      letters += byte >= ' ' && byte <= '~' ? byte : '.';
    }
    text += fmt::format("  {:04x} {:<{}}  {}\n", at, hex, 3 * kBytesPerLine, letters);
  }
  return text;
}

std::string destination_of(const api::DeadLetter& letter) {
  const std::string name = name_or_id(letter.destination_name(), letter.destination());
  return letter.capability() ? "capability " + name : name;
}

// The numbers on the command line, or the filters. If the command changes anything, --all is
// required instead of numbers.
Result<api::ChosenDeadLetters> chosen(const Context& c, bool changes) {
  api::ChosenDeadLetters chosen;
  for (const auto& text : c.args.all("NUMBER")) {
    const auto number = parse_count(text);
    if (!number) return std::unexpected(number.error());
    chosen.add_numbers(*number);
  }
  const bool filters = c.args.has("tenant") || c.args.has("reason");
  if (changes && chosen.numbers().empty() != c.args.has("all")) {
    return wrong_usage(
        "specify either message numbers or --all; 'sluice dead list' shows the numbers");
  }
  if (changes && filters && !c.args.has("all")) {
    return wrong_usage("--tenant and --reason are filters that require --all");
  }
  chosen.set_filter_tenant(c.args.has("tenant"));
  chosen.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  chosen.set_reason(c.args.text("reason"));
  return chosen;
}

std::string notes_of(const api::DeadLetterSummary& s, const Paint& paint) {
  std::string text;
  if (s.more()) text += "these are the latest; raise --limit to see more\n";
  if (s.missed() > 0) {
    text += paint.warn(fmt::format(
                "{} not kept: there were too many at once, or the control plane was not running",
                counted(s.missed(), "message was", "messages were"))) +
            "\n";
  }
  if (s.too_big() > 0) {
    text += paint.warn(fmt::format("{} not kept: larger than 1984 bytes, including the envelope",
                                   counted(s.too_big(), "message was", "messages were"))) +
            "\n";
  }
  if (!s.obstacle().empty()) {
    text +=
        paint.warn("no messages are being kept at the moment: " + printable(s.obstacle())) + "\n";
  }
  return text;
}

std::string render_letter(const api::ShowDeadLetterReply& r, const Paint& paint) {
  const api::DeadLetter& letter = r.letter();
  Fields fields;
  fields.add("number", std::to_string(letter.number()));
  fields.add("undelivered",
             fmt::format("{}: {}", time_text(letter.died_ns()), reworded(r.reason_text())));
  fields.add("sent", time_text(r.sent_ns()));
  fields.add("from",
             fmt::format("{} at {}, port {}", name_or_id(letter.source_name(), letter.source()),
                         r.sender(), printable(r.port())));
  fields.add("to", destination_of(letter) + (r.all_members() ? ", all replicas" : ""));
  fields.add("tenant", std::to_string(letter.tenant()));
  fields.add("sequence", std::to_string(r.sequence()));
  fields.add("type", std::to_string(r.message_type()));
  fields.add("class", std::to_string(r.traffic_class()));
  fields.add("lifetime", r.lifetime_ns() == 0 ? "no limit" : duration_text(r.lifetime_ns()));
  fields.add("hop limit", std::to_string(r.hop_limit()));
  fields.add("routing key", std::to_string(r.routing_key()));
  fields.add("payload", counted(r.payload().size(), "byte"));
  return fields.text(paint) + dump_of(r.payload());
}

std::string render_replay(const api::ReplayReport& r, const Paint& paint) {
  if (r.sent() + r.kept() == 0) return "there are no such messages\n";
  std::string text;
  if (r.sent() > 0) text += fmt::format("sent {} again\n", counted(r.sent(), "message"));
  if (r.kept() == 0) return text;
  text += paint.warn(fmt::format("{} be delivered and {} still kept:",
                                 counted(r.kept(), "message cannot", "messages cannot"),
                                 r.kept() == 1 ? "is" : "are")) +
          "\n";
  for (const auto& example : r.examples())
    text += fmt::format("  {}: {}\n", example.number(), printable(example.reason()));
  const auto examples = static_cast<std::uint64_t>(r.examples_size());
  if (r.kept() > examples) text += fmt::format("  and {} more\n", with_commas(r.kept() - examples));
  return text;
}

std::string render_deleted_letters(const api::DeleteDeadLettersReply& r, const Paint&) {
  return fmt::format("deleted {}\n", counted(r.deleted(), "message"));
}

// The router deletes nothing if one of several numbers is unknown.
Result<api::DeleteDeadLettersReply> delete_remaining_letters(Context& c,
                                                             const api::ChosenDeadLetters& which) {
  api::DeleteDeadLettersReply total;
  for (const std::uint64_t number : which.numbers()) {
    api::DeleteDeadLettersRequest request;
    request.mutable_chosen()->add_numbers(number);
    auto reply = c.client.call(request);
    if (is_refused_as(reply, ErrorCode::kNotFound)) continue;
    if (!reply) return reply;
    total.set_deleted(total.deleted() + reply->deleted());
  }
  return total;
}

}  // namespace

Outcome dead_list(Context& c) {
  const auto which = chosen(c, false);
  if (!which) return std::unexpected(which.error());
  api::ListDeadLettersRequest request;
  *request.mutable_chosen() = *which;
  request.mutable_chosen()->set_destination(c.args.text("to"));
  request.set_limit(static_cast<std::uint32_t>(c.args.number("limit")));
  JsonWriter json;
  json.begin_object().key("letters").begin_array();
  Table table({">NUMBER", "TIME", ">TENANT", "REASON", "FROM", "TO", ">BYTES"});
  api::DeadLetterSummary summary;
  const auto done = c.client.call(request, [&](const api::ListDeadLettersReply& reply) {
    if (reply.has_summary()) summary = reply.summary();
    for (const auto& letter : reply.letters()) {
      if (c.json) {
        json.value(letter);
        continue;
      }
      table.row({std::to_string(letter.number()), time_text(letter.died_ns()),
                 std::to_string(letter.tenant()), printable(letter.reason()),
                 name_or_id(letter.source_name(), letter.source()), destination_of(letter),
                 std::to_string(letter.payload_bytes())});
    }
    return true;
  });
  if (!done) return std::unexpected(done.error());
  if (c.json) {
    c.print(json.end_array().member("summary", summary).end_object().take());
    return kDone;
  }
  c.print((table.empty() ? "there are no undelivered messages\n" : table.text(c.paint)) +
          notes_of(summary, c.paint));
  return kDone;
}

Outcome dead_show(Context& c) {
  api::ShowDeadLetterRequest request;
  const auto number = parse_count(c.args.text("NUMBER"));
  if (!number) return std::unexpected(number.error());
  request.set_number(*number);
  auto reply = c.client.call(request);
  if (!reply) return std::unexpected(reply.error());
  if (!c.json) {
    c.print(render_letter(*reply, c.paint));
    return kDone;
  }
  const api::ShowDeadLetterReply& r = *reply;
  JsonWriter json;
  json.begin_object().fields(r.letter()).member("reason_text", r.reason_text());
  json.member("sender", r.sender()).member("port", r.port()).member("sent_ns", r.sent_ns());
  json.member("lifetime_ns", r.lifetime_ns()).member("sequence", r.sequence());
  json.member("message_type", r.message_type()).member("traffic_class", r.traffic_class());
  json.member("hop_limit", r.hop_limit()).member("routing_key", r.routing_key());
  json.member("all_members", r.all_members()).member("payload_hex", hex_of(r.payload()));
  c.print(json.end_object().take());
  return kDone;
}

Outcome dead_replay(Context& c) {
  const auto which = chosen(c, true);
  if (!which) return std::unexpected(which.error());
  if (c.args.has("redirect") && c.args.has("to"))
    return wrong_usage("--to is an older name of --redirect; give only one of them");
  api::ReplayDeadLettersRequest request;
  *request.mutable_chosen() = *which;
  request.set_to(c.args.text(c.args.has("to") ? "to" : "redirect"));
  c.client.set_timeout(kLong);
  ProgressLine progress(c, "sending", "message", "messages");
  api::ReplayReport report;
  const auto done = c.client.call(request, [&](const api::ReplayDeadLettersReply& reply) {
    progress.show(reply.done(), reply.total());
    if (reply.has_report()) report = reply.report();
    return true;
  });
  progress.end();
  if (!done) return std::unexpected(done.error());
  c.print(c.json ? JsonWriter().value(report).take() : render_replay(report, c.paint));
  return report.kept() == 0 ? kDone : kFailed;
}

Outcome dead_delete(Context& c) {
  const auto which = chosen(c, true);
  if (!which) return std::unexpected(which.error());
  api::DeleteDeadLettersRequest request;
  *request.mutable_chosen() = *which;
  auto reply = c.client.call(request);
  if (is_idempotent(c) && which->numbers_size() > 1 && is_refused_as(reply, ErrorCode::kNotFound))
    reply = delete_remaining_letters(c, *which);
  return show_deletion(c, reply, render_deleted_letters, reply && reply->deleted() != 0);
}

}  // namespace sluice::cli
