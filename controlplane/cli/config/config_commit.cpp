// config commit, confirm, rollback, apply. A running control plane does the work, so that
// it can also roll back unconfirmed changes; without one, only the file changes.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "config/change/candidate.hpp"
#include "config/change/next_start.hpp"
#include "controlplane/cli/config/config_changes.hpp"
#include "controlplane/cli/config/config_commit.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/vocabulary.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::cli {
namespace {

using config::History;

// Reading agents files and restarting can take longer than other calls.
constexpr std::chrono::seconds kCommitTakes{60};

std::string render_commit(const api::CommitConfigReply& r, const Paint& paint) {
  if (r.revision() == 0 && r.differences().empty())
    return fmt::format("{}: nothing changed\n", printable(r.file()));
  std::string text =
      r.revision() == 0 ? fmt::format("{} is in effect\n", printable(r.file()))
                        : fmt::format("revision {} is {}\n", r.revision(), paint.good("in effect"));
  text += difference_lines(r.differences(), r.file(), r.restarting());
  for (const auto& note : r.notes())
    text += fmt::format("{}: {}\n", paint.warn("warning"), reworded(note));
  if (r.confirm_by_ns() != 0) {
    text += paint.warn(fmt::format("run `sluice config confirm` by {}; otherwise the previous "
                                   "configuration is restored",
                                   time_text(r.confirm_by_ns()))) +
            "\n";
  }
  return text;
}

void fill_author(const Context& c, api::ConfigAuthor& author) {
  author.set_name(kernel_user());  // for control planes of earlier releases
  author.set_comment(c.args.text("comment"));
}

std::uint64_t confirm_within(const Context& c) {
  return c.args.has("confirm") ? static_cast<std::uint64_t>(c.args.duration("confirm").count()) : 0;
}

Status not_running(const Context& c) {
  if (!c.args.has("confirm")) return {};
  return fail(ErrorCode::kUnavailable,
              "--confirm needs a running control plane, which rolls the change back; start it, or "
              "omit --confirm",
              ErrorSource::kRemote);
}

void print_written(Context& c, const History& history, std::uint32_t revision) {
  api::CommitConfigReply reply;
  reply.set_revision(revision);
  reply.set_file(history.file());
  c.print(JsonWriter().value(reply).take());
}

// Used if no control plane is running: checks the text and writes the file.
Outcome write_file(Context& c, History& history, std::string text, std::string how) {
  if (auto ok = not_running(c); !ok) return std::unexpected(ok.error());
  const auto valid = config::as_result(
      config::with_sizes_required(config::check_text(text, history.file(), config::Files::kRead)));
  if (!valid) return std::unexpected(valid.error());
  if (history.text() == text && !history.trial()) {
    if (c.json) {
      print_written(c, history, 0);
    } else {
      c.print(fmt::format("{}: nothing changed\n", history.file()));
    }
    return kDone;
  }
  const auto number = history.replace({.revision = {.time_ns = realtime_ns(),
                                                    .by = kernel_user(),
                                                    .how = std::move(how),
                                                    .comment = c.args.text("comment"),
                                                    .text = std::move(text)}});
  if (!number) return fail(Error(number.error()), "nothing was changed");
  if (c.json) {
    print_written(c, history, *number);
    return kDone;
  }
  c.print(fmt::format("revision {} is in {}\nStart the router: {}\n", *number, history.file(),
                      valid->router.kernel
                          ? "systemctl enable --now sluice-dataplane sluice-controlplane"
                          : "sluice dev"));
  return kDone;
}

// Waits until the restarted processes work again, and prints how long this took.
Outcome wait_for_restart(Context& c, const api::CommitConfigReply& committed) {
  constexpr auto kPause = std::chrono::milliseconds(20);
  constexpr std::uint64_t kLongest = 120 * kNsPerSecond;
  const std::uint64_t began = monotonic_ns();
  const bool stops_forwarding = std::ranges::any_of(
      committed.differences(), [](const auto& d) { return d.restart().contains("dataplane"); });
  // The restart can also have changed the control plane's socket.
  const auto config = config::load(committed.file(), config::Files::kSkip);
  const bool has_moved = std::ranges::any_of(committed.differences(), [](const auto& d) {
    return d.key().starts_with("api") || d.key().starts_with("router");
  });
  const std::string socket = config && has_moved ? config->api.socket : c.client.socket();
  bool gone = socket != c.client.socket();
  while (monotonic_ns() - began < kLongest) {
    Client again(socket, std::chrono::seconds(1));
    const auto status = again.call(api::StatusRequest{});
    gone = gone || !status;
    if (gone && status && status->link().state() == api::LINK_READY) {
      const std::string took = duration_text(monotonic_ns() - began);
      c.environment.err(stops_forwarding
                            ? fmt::format("the router forwarded no messages for {}\n", took)
                            : fmt::format("the control plane restarted in {}; the router forwarded "
                                          "messages meanwhile\n",
                                          took));
      return kDone;
    }
    c.environment.sleep(kPause);
  }
  return fail(ErrorCode::kTimeout,
              "the router has not resumed forwarding yet; run `sluice status` to see why");
}

// Lets the control plane commit or roll back.
template <class Request>
Outcome let_commit(Context& c, Request request) {
  request.set_confirm_within_ns(confirm_within(c));
  request.set_restart(c.args.has("restart"));
  fill_author(c, *request.mutable_author());
  c.client.set_timeout(
      std::max<std::chrono::nanoseconds>(c.args.duration("timeout"), kCommitTakes));
  const Result<api::CommitConfigReply> reply = c.client.call(request);
  auto shown = show(c, reply, render_commit);
  return shown && reply->restarting() ? wait_for_restart(c, *reply) : shown;
}

// Refuses to commit changes of other users, who may not have finished.
Status check_others(const Context& c, const config::Candidate& candidate) {
  const std::string me = author_name();
  const auto person = [](std::string_view author) { return author.substr(0, author.find(" on ")); };
  const auto other = std::ranges::find_if(
      candidate.by, [&](const std::string& author) { return person(author) != person(me); });
  if (other == candidate.by.end() || c.args.has("all")) return {};
  return fail(ErrorCode::kAlreadyExists,
              fmt::format("the candidate configuration also contains changes by {}; `sluice config "
                          "diff` shows them, and `sluice config commit --all` commits all",
                          printable(*other)));
}

Outcome commit_candidate(Context& c, const ThisRouter& router, const std::string& name) {
  History history(router.file);
  if (router.is_running) {
    const auto wanted = config::read_candidate(history, name);
    if (!wanted) return std::unexpected(wanted.error());
    if (auto ok = check_next_start(c, *wanted); !ok)
      return fail(ok.error(), "nothing was changed, and the router is still running");
    api::CommitConfigRequest request;
    request.set_candidate(name);
    return let_commit(c, std::move(request));
  }
  const auto lock = history.lock();
  if (!lock) return std::unexpected(lock.error());
  if (auto ok = history.check_settled(); !ok) return std::unexpected(ok.error());
  auto candidate = config::read_candidate(history, name);
  if (!candidate) return std::unexpected(candidate.error());
  if (history.text().value_or("") != candidate->base) {
    return fail(ErrorCode::kAlreadyExists,
                fmt::format("{} has changed since the candidate configuration was created; `sluice "
                            "config merge` applies the candidate's changes to it",
                            history.file()));
  }
  auto done = write_file(c, history, std::move(candidate->text), "commit");
  if (done) config::drop_candidate(history, name);
  return done;
}

// Errors in a text name the file that it shall replace; the user knows it by the name `given`.
Error in_given_file(const Error& error, const std::string& file, const std::string& given) {
  std::string text = error.message();
  const std::string place = file + ":";
  for (auto at = text.find(place); at != std::string::npos; at = text.find(place, at + 1)) {
    const auto line = at + place.size();
    if (line < text.size() && text[line] >= '0' && text[line] <= '9') {
      text.replace(at, file.size(), given);
      at += given.size();  // which can contain the name of the file
    }
  }
  return {error.code(), std::move(text), error.source(), error.retryable()};
}

}  // namespace

Outcome commit_edit(Context& c, const ThisRouter& router, const ConfigEdit& edit) {
  History history(router.file);
  const std::string name = fmt::format("applied-{}", ::getpid());
  {
    const auto lock = history.lock();
    if (!lock) return std::unexpected(lock.error());
    const auto present = history.text();
    if (!present) return std::unexpected(present.error());
    const auto text = edit(*present);
    if (!text) return std::unexpected(text.error());
    const config::Candidate candidate{.base = *present, .stem = *text, .text = *text, .by = {}};
    if (auto ok = write_candidate(history, candidate, name); !ok)
      return std::unexpected(ok.error());
  }
  auto done = commit_candidate(c, router, name);
  config::drop_candidate(history, name);
  return done;
}

Outcome config_commit(Context& c) {
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  const History history(router->file);
  const auto candidate = config::read_candidate(history);
  if (!candidate && candidate.error().code() == ErrorCode::kNotFound) {
    if (const auto trial = history.trial()) {
      return fail(ErrorCode::kNotFound,
                  fmt::format("there is nothing to commit, but revision {} has not been confirmed "
                              "yet: `sluice config confirm` keeps it",
                              trial->revision));
    }
    if (c.args.has("confirm")) {  // tries what was edited in the files
      return commit_edit(c, *router, [](const std::string& present) { return present; });
    }
    if (const auto notices = edited_named_files(c.client); !notices.empty()) {
      return fail(ErrorCode::kNotFound, "there is nothing to commit, but " + notices.front());
    }
    return fail(ErrorCode::kNotFound,
                "there is nothing to commit; `sluice config set` and `add` start a change, and "
                "`sluice config history` shows what others have committed");
  }
  if (!candidate) return std::unexpected(candidate.error());
  if (auto ok = check_others(c, *candidate); !ok) return std::unexpected(ok.error());
  return commit_candidate(c, *router, std::string(config::kSharedCandidate));
}

Outcome config_apply(Context& c) {
  const std::string path = c.args.text("FILE");
  const auto text = read_text(path, config::kMaxFileBytes);
  if (!text) return fail(text.error().code(), text.error().message(), ErrorSource::kConfig);
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  auto done = commit_edit(c, *router, [&](const std::string& /*present*/) { return *text; });
  if (done) return done;
  const std::string given = path == "-" ? "standard input" : path;
  return std::unexpected(in_given_file(done.error(), History(router->file).file(), given));
}

Outcome config_confirm(Context& c) {
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  std::uint32_t revision = 0;
  if (router->is_running) {
    const auto reply = c.client.call(api::ConfirmConfigRequest{});
    if (!reply) return std::unexpected(reply.error());
    revision = reply->revision();
  } else {
    History history(router->file);
    const auto lock = history.lock();
    if (!lock) return std::unexpected(lock.error());
    const auto trial = history.trial();
    if (!trial) {
      return fail(ErrorCode::kNotFound,
                  "no revision is waiting for confirmation; if a deadline has passed, that "
                  "revision was rolled back, and `sluice config history` shows it");
    }
    if (auto ok = history.end_trial(); !ok) return std::unexpected(ok.error());
    revision = trial->revision;
  }
  if (c.json) {
    JsonWriter json;
    c.print(json.begin_object().member("revision", revision).end_object().take());
  } else {
    c.print(fmt::format("revision {} remains in effect\n", revision));
  }
  return kDone;
}

Outcome config_rollback(Context& c) {
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  const auto wanted = static_cast<std::uint32_t>(c.args.number("REVISION"));
  if (router->is_running) {
    api::RollBackConfigRequest request;
    request.set_revision(wanted);
    request.set_keys(c.args.has("keys"));
    const History file(router->file);
    const auto before = file.text();
    auto done = let_commit(c, std::move(request));
    if (!done || !before || c.json) return done;
    const auto undone = config::effects_of(*before, file.text().value_or(*before), router->file);
    if (undone && !undone->changes.empty()) c.print(text_of(*undone, c.paint));
    return done;
  }
  History history(router->file);
  const auto lock = history.lock();
  if (!lock) return std::unexpected(lock.error());
  const auto number = wanted != 0 ? Result<std::uint32_t>(wanted) : history.previous();
  if (!number) return std::unexpected(number.error());
  auto old = history.read(*number);
  if (!old) return std::unexpected(old.error());
  const auto trial = history.trial();
  const auto files = trial ? history.restore_named_files(*trial) : config::FilesBack();
  if (!files) return std::unexpected(files.error());
  std::vector<std::string> warnings = files->in_words();
  if (!trial || trial->back_to != *number) {
    for (std::string& line : config::files_that_stay(*old, router->file))
      warnings.push_back(std::move(line));
  }
  for (const std::string& line : warnings)
    c.environment.err(fmt::format("warning: {}\n", printable(line)));
  auto done = write_file(c, history, std::move(old->text), fmt::format("rollback to {}", *number));
  if (!done) return done;
  if (auto ended = history.end_trial(); !ended) return std::unexpected(ended.error());
  return done;
}

}  // namespace sluice::cli
