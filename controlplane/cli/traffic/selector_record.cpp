// selector affected, publish: the agents that a record concerns
#include <fmt/format.h>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/traffic/participant.hpp"
#include "controlplane/cli/traffic/requests.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sluice/base/record.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace {

Result<Record> read_record(const Context& c) {
  const std::string path = c.args.text("record");
  const auto text = read_text(path, Record::kMaxJsonBytes);
  if (!text) return std::unexpected(text.error());
  auto record = Record::from_json(*text);
  if (!record) return fail(record.error(), printable(path));
  return record;
}

// Sends a message to each agent that the record concerns, and returns these agents.
Result<agent::Affected> publish(const Context& c, Participant& me, const Record& record,
                                const std::string& text) {
  const std::uint64_t end_ns =
      monotonic_ns() + static_cast<std::uint64_t>(c.args.duration("timeout").count());
  auto selectors = record.selectors();
  if (!selectors) return std::unexpected(selectors.error());
  if (me.must_seal())
    return me.publish_sealed(Record(record).texts(), std::as_bytes(std::span(text)), end_ns);
  auto found = me.affected(*selectors, end_ns);
  if (!found) return found;
  // Single datagrams also reach subscribers that do not use the library.
  std::vector<agent::Outgoing> messages;
  for (const Id& agent : found->agents)
    messages.push_back({me.message_to(agent), std::as_bytes(std::span(text))});
  for (std::span<agent::Outgoing> rest(messages); !rest.empty();) {
    const auto sent = me.send(rest);
    if (!sent) return std::unexpected(sent.error());
    rest = rest.subspan(*sent);
    if (rest.empty()) break;
    if (monotonic_ns() >= end_ns) {
      return fail(
          ErrorCode::kTimeout,
          fmt::format("{} of {} messages were not sent in time", rest.size(), messages.size()),
          ErrorSource::kLocal, true);
    }
    c.environment.sleep(std::chrono::microseconds(50));
    if (auto ok = me.receive({}); !ok) return std::unexpected(ok.error());
  }
  return found;
}

}  // namespace

Outcome selector_affected(Context& c) {
  const auto record = read_record(c);
  if (!record) return std::unexpected(record.error());
  const auto selectors = record->selectors();
  if (!selectors) return std::unexpected(selectors.error());

  api::AffectedRequest request;
  for (const Id& selector : *selectors)
    request.mutable_selectors()->append(selector.bytes.begin(), selector.bytes.end());
  request.set_filter_tenant(c.args.has("tenant"));
  request.set_tenant(static_cast<std::uint32_t>(c.args.number("tenant")));
  request.set_limit(c.args.number("limit"));
  JsonWriter json;
  json.begin_object().key("agents").begin_array();
  Table table({"AGENT", ">TENANT", "STATE", "ROUTER"});
  std::vector<std::string> silent;
  bool more = false;
  const auto done = c.client.call(request, [&](const api::AffectedPage& page) {
    for (const auto& a : page.agents()) {
      if (c.json) {
        json.value(a);
      } else {
        table.row({name_or_id(a.name(), a.id()), std::to_string(a.tenant()),
                   a.available() ? c.paint.good("reachable") : c.paint.bad("unreachable"),
                   a.router().empty() ? "-" : printable(a.router())});
      }
    }
    silent.insert(silent.end(), page.silent_routers().begin(), page.silent_routers().end());
    more = more || page.more();
    return true;
  });
  if (!done) return std::unexpected(done.error());
  if (c.json) {
    c.print(
        json.end_array().list("silent_routers", silent).member("more", more).end_object().take());
    return kDone;
  }
  c.print(table.empty() ? "no agent has a selector that matches this record\n"
                        : table.text(c.paint));
  if (more) c.print("there are more agents; raise --limit to see them\n");
  for (const std::string& router : silent)
    c.print(c.paint.warn(printable(router) + " may have more agents, but is not responding") +
            "\n");
  return kDone;
}

// Acts as an agent, as `sluice send` does.
Outcome selector_publish(Context& c) {
  const auto record = read_record(c);
  if (!record) return std::unexpected(record.error());
  const auto data = message_data(c);
  if (!data) return std::unexpected(data.error());
  auto me = Participant::create(c, Participant::Role::kSends);
  if (!me) return std::unexpected(me.error());
  const auto found = publish(c, **me, *record, *data);
  if (!found) return std::unexpected(found.error());
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("sent", std::uint64_t{found->agents.size()});
    const auto list = [&](std::string_view name, const std::vector<Id>& ids) {
      json.key(name).begin_array();
      for (const Id& id : ids)
        json.value(to_string(id));
      json.end_array();
    };
    list("agents", found->agents);
    list("unreachable", found->unreachable);
    c.print(json.list("silent_routers", found->silent_routers).end_object().take());
  } else {
    c.print(fmt::format("sent to {}\n", counted(found->agents.size(), "agent")));
    for (const Id& id : found->unreachable)
      c.print(c.paint.bad("unreachable: " + to_string(id)) + "\n");
    for (const std::string& router : found->silent_routers)
      c.print(c.paint.warn(printable(router) + " may have more agents, but is not responding") +
              "\n");
  }
  return found->unreachable.empty() && found->silent_routers.empty() ? kDone : kFailed;
}

}  // namespace sluice::cli
