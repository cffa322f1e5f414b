// config history: from the files if this user may read them, otherwise from the control plane
#include <fmt/format.h>
#include <unistd.h>

#include "config/load/read_socket.hpp"
#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"

namespace sluice::cli {
namespace {

using ShownRevisions = std::vector<config::ShownRevision>;

void print_revisions(Context& c, const std::string& file, const ShownRevisions& all) {
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("file", file).key("revisions").begin_array();
    for (const auto& [r, in_file, unconfirmed] : all) {
      json.begin_object().member("revision", r.number).member("time_ns", r.time_ns);
      json.member("by", r.by).member("how", r.how).member("comment", r.comment);
      json.member("in_file", in_file).member("unconfirmed", unconfirmed).end_object();
    }
    c.print(json.end_array().end_object().take());
    return;
  }
  Table table({">REVISION", "TIME", "BY", "HOW", "COMMENT", "NOW"});
  for (const auto& [r, in_file, unconfirmed] : all) {
    const char* const place = in_file ? "in the file" : "";
    table.row({std::to_string(r.number), time_text(r.time_ns), r.by.empty() ? "-" : printable(r.by),
               printable(r.how), r.comment.empty() ? "-" : printable(r.comment),
               unconfirmed ? "unconfirmed" : place});
  }
  c.print(table.empty() ? "there are no revisions yet; the first commit creates one\n"
                        : table.text(c.paint));
}

void print_revision(Context& c, std::uint32_t number, const config::Effects& effects) {
  const bool own = c.args.has("changes");
  if (c.json) {
    JsonWriter json;
    json.begin_object().member("revision", number);
    write_json(effects, json);
    c.print(json.end_object().take());
  } else if (effects.changes.empty()) {
    c.print(fmt::format("revision {} has the same settings as {}\n", number,
                        own ? "the one before it" : "the file"));
  } else {
    c.print((own ? fmt::format("revision {} has changed:\n", number)
                 : fmt::format("`sluice config rollback {}` would change:\n", number)) +
            text_of(effects, c.paint));
  }
}

Outcome history_from_router(Context& c, std::uint32_t number) {
  api::ConfigHistoryRequest request;
  request.set_revision(number);
  request.set_own_changes(c.args.has("changes"));
  const auto reply = c.client.call(request);
  if (!reply) return std::unexpected(reply.error());
  if (number != 0) {
    std::vector<ShownChange> changes;
    for (const auto& change : reply->changes())
      changes.push_back({change.key(), change.before(), change.after(), change.restart()});
    print_revision(c, number, {changes});
    return kDone;
  }
  ShownRevisions all;
  for (const auto& r : reply->revisions()) {
    all.push_back({{r.revision(), r.time_ns(), r.by(), r.how(), r.comment(), {}},
                   r.in_file(),
                   r.unconfirmed()});
  }
  print_revisions(c, reply->file(), all);
  return kDone;
}

}  // namespace

Outcome config_history(Context& c) {
  const bool one = c.args.has("REVISION");
  if (c.args.has("changes") && !one) return wrong_usage("--changes requires a REVISION");
  const auto number = static_cast<std::uint32_t>(c.args.number("REVISION"));
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  const config::History history(router->file);
  if (one && number == 0) {  // to the control plane, that would mean all of them
    return fail(ErrorCode::kNotFound,
                "there is no revision 0; `sluice config history` lists all revisions");
  }
  // The files say more than may be seen through this socket, even if this user can read them.
  if (config::is_read_socket(c.client.socket())) return history_from_router(c, number);
  if (router->is_running && ::access(history.folder().c_str(), R_OK) != 0) {
    auto shown = history_from_router(c, number);
    if (shown || shown.error().code() != ErrorCode::kUnsupported) return shown;
  }
  if (!one) {
    print_revisions(c, history.target(), config::shown_revisions(history));
    return kDone;
  }
  const auto with =
      c.args.has("changes") ? config::ComparedWith::kRevisionBefore : config::ComparedWith::kFile;
  const auto texts = config::texts_to(history, number, with);
  if (!texts) return std::unexpected(texts.error());
  const auto effects = config::effects_of(texts->before, texts->after, history.file());
  if (!effects) return std::unexpected(effects.error());
  print_revision(c, number, *effects);
  return kDone;
}

}  // namespace sluice::cli
