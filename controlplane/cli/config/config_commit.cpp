// config commit, confirm, rollback. A running control plane does the work, so that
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
#include "controlplane/cli/config/directory_lock.hpp"
#include "controlplane/cli/config/task_edits.hpp"
#include "controlplane/cli/config/this_router.hpp"
#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::cli {
namespace {

using config::History;

// Reading agents files and restarting can take longer than other calls.
constexpr std::chrono::seconds kCommitTakes{60};

// Bounds how often commit_edit() starts again because another command has changed the file.
constexpr int kCommitTries = 50;

void fill_author(const Context& c, api::ConfigAuthor& author) {
  author.set_name(kernel_user());  // for control planes of earlier releases
  author.set_comment(c.args.text("comment"));
}

std::uint64_t confirm_within(const Context& c) {
  return c.args.has("confirm") ? static_cast<std::uint64_t>(c.args.duration("confirm").count()) : 0;
}

void allow_slow_answers(Context& c) {
  c.client.set_timeout(
      std::max<std::chrono::nanoseconds>(c.args.duration("timeout"), kCommitTakes));
}

// For the commands whose outcome is not in the reply to a commit. Earlier releases cannot check.
Outcome check_kernel(Context& c, Client& client, const api::CheckKernelRequest& request = {}) {
  const auto reply = client.call(request);
  if (!reply && reply.error().code() != ErrorCode::kUnsupported)
    return std::unexpected(reply.error());
  if (!reply) return kDone;
  for (const std::string& note : reply->notes())
    c.environment.err(fmt::format("warning: {}\n", printable(note)));
  if (reply->failure().empty()) return kDone;
  return fail(ErrorCode::kUnavailable, reply->failure(), ErrorSource::kConfig);
}

// Used if no control plane is running: checks the text and writes the file.
Outcome write_file(Context& c, History& history, std::string text, std::string how,
                   CommitReport report) {
  if (auto ok = check_without_router(c); !ok) return std::unexpected(ok.error());
  const auto valid = config::as_result(
      config::with_sizes_required(config::check_text(text, history.file(), config::Files::kRead)));
  if (!valid) return std::unexpected(valid.error());
  report.reply.set_file(history.target());
  report.is_running = false;
  report.changed = history.text() != text || history.trial();
  if (report.changed) {
    const auto number = history.replace({.revision = {.time_ns = realtime_ns(),
                                                      .by = kernel_user(),
                                                      .how = std::move(how),
                                                      .comment = c.args.text("comment"),
                                                      .text = std::move(text)}});
    if (!number) return fail(Error(number.error()), "nothing was changed");
    report.reply.set_revision(*number);
  }
  print_report(c, report);
  if (report.changed && !c.json) {
    c.print(fmt::format("Start the router: {}\n",
                        valid->router.kernel
                            ? "systemctl enable --now sluice-dataplane sluice-controlplane"
                            : "sluice dev"));
  }
  return kDone;
}

// Waits until the restarted processes work again, and prints how long this took.
Outcome wait_for_restart(Context& c, const api::CommitConfigReply& committed,
                         const api::CheckKernelRequest& kernel) {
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
      again.set_timeout(kCommitTakes);
      return check_kernel(c, again, kernel);
    }
    c.environment.sleep(kPause);
  }
  return fail(ErrorCode::kTimeout,
              "the router has not resumed forwarding yet; run `sluice status` to see why");
}

// Lets the control plane commit or roll back.
template <class Request>
Outcome let_commit(Context& c, Request request, CommitReport report) {
  request.set_confirm_within_ns(confirm_within(c));
  request.set_restart(c.args.has("restart"));
  fill_author(c, *request.mutable_author());
  allow_slow_answers(c);
  api::CheckKernelRequest kernel;
  if (request.restart()) {
    if (const auto now = c.client.call(kernel)) *kernel.mutable_before_restart() = now->accepted();
  }
  Result<api::CommitConfigReply> reply = c.client.call(request);
  if (!reply) return std::unexpected(reply.error());
  report.reply = std::move(*reply);
  // The differences also list keys that were already waiting for a restart.
  report.changed = report.changed || report.reply.revision() != 0 || report.reply.restarting() ||
                   std::ranges::any_of(report.reply.differences(), &api::ConfigDifference::live);
  print_report(c, report);
  return report.reply.restarting() ? wait_for_restart(c, report.reply, kernel) : kDone;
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

Outcome commit_candidate(Context& c, const ThisRouter& router, const std::string& name,
                         Detail detail) {
  History history(router.file);
  if (router.is_running) {
    const auto wanted = config::read_candidate(history, name);
    if (!wanted) return std::unexpected(wanted.error());
    if (auto ok = check_next_start(c, *wanted); !ok)
      return fail(ok.error(), "nothing was changed, and the router is still running");
    api::CommitConfigRequest request;
    request.set_candidate(name);
    return let_commit(c, std::move(request), expected_report(c, router, *wanted, detail));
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
  auto done = write_file(c, history, candidate->text, "commit",
                         expected_report(c, router, *candidate, detail));
  if (done) config::drop_candidate(history, name);
  return done;
}

Status write_own_candidate(History& history, const std::string& name, const ConfigEdit& edit) {
  const auto lock = history.lock();
  if (!lock) return std::unexpected(lock.error());
  const auto present = history.text();
  if (!present) return std::unexpected(present.error());
  const auto text = edit(*present);
  if (!text) return std::unexpected(text.error());
  const config::Candidate candidate{.base = *present, .stem = *text, .text = *text, .by = {}};
  return write_candidate(history, candidate, name);
}

// Takes no lock where that would create the directory of the history.
bool take_own_edits(History& history) {
  if (::access(history.folder().c_str(), W_OK) != 0) return false;
  const auto lock = history.lock();
  return lock && take_task_edits(history);
}

// Loads nothing, but warns of edited files that the router does not use yet.
Outcome report_no_change(Context& c, const ThisRouter& router) {
  CommitReport report{.reply = {}, .effects = config::Effects(), .is_running = router.is_running};
  report.reply.set_file(router.is_running ? router.file : History(router.file).target());
  if (router.is_running) {
    allow_slow_answers(c);
    if (auto checked = check_kernel(c, c.client); !checked) return checked;
    auto state = c.client.call(api::ConfigStateRequest{});
    if (!state) return std::unexpected(state.error());
    report.reply.mutable_differences()->Swap(state->mutable_waiting());
    for (const auto& notices : {notices_of(*state), edited_named_files(c.client)})
      report.reply.mutable_notes()->Add(notices.begin(), notices.end());
  }
  print_report(c, std::move(report));
  return kDone;
}

// `has_edited`: another task has committed the edits of this one.
Outcome commit_without_candidate(Context& c, const ThisRouter& router, bool has_edited) {
  if (const auto trial = History(router.file).trial()) {
    return fail(ErrorCode::kNotFound,
                fmt::format("there is nothing to commit, but revision {} has not been confirmed "
                            "yet: `sluice config confirm` keeps it",
                            trial->revision));
  }
  const auto same_text = [](const std::string& present) { return present; };
  if (c.args.has("confirm")) return commit_edit(c, router, same_text);  // tries edited files
  const auto notices = edited_named_files(c.client);
  if (!notices.empty() && !is_idempotent(c))
    return fail(ErrorCode::kNotFound, "there is nothing to commit, but " + notices.front());
  if (has_edited && c.args.has("comment")) {
    c.environment.err(
        "note: the commit of another task has included these changes, so their revision does not "
        "have this comment\n");
  }
  if (has_edited && notices.empty()) return commit_edit(c, router, same_text);
  if (is_idempotent(c)) return report_no_change(c, router);
  return fail(ErrorCode::kNotFound,
              "there is nothing to commit; `sluice config set` and `add` start a change, and "
              "`sluice config history` shows what others have committed\nwith --idempotent, this "
              "is not an error");
}

// The rejected value may come from an earlier command, and blocks every later commit.
Error with_discard_hint(const Error& error, const std::string& file) {
  if (error.code() != ErrorCode::kInvalidArgument) return error;
  return {error.code(),
          in_given_file(error, file, "the candidate").message() +
              "\nthe candidate keeps its changes: `sluice config diff` shows them, and `sluice "
              "config discard` deletes them",
          error.source()};
}

}  // namespace

Status check_without_router(const Context& c) {
  if (!c.args.has("confirm")) return {};
  return fail(ErrorCode::kUnavailable,
              "--confirm needs a running control plane, which rolls the change back; start it, or "
              "omit --confirm",
              ErrorSource::kRemote);
}

Outcome commit_edit(Context& c, const ThisRouter& router, const ConfigEdit& edit, Detail detail) {
  History history(router.file);
  const std::string name = fmt::format("applied-{}", ::getpid());
  for (int tries = 1;; ++tries) {
    if (auto ok = write_own_candidate(history, name, edit); !ok) return std::unexpected(ok.error());
    auto done = commit_candidate(c, router, name, detail);
    config::drop_candidate(history, name);
    const bool was_overtaken = !done && done.error().code() == ErrorCode::kAlreadyExists &&
                               done.error().message().contains("sluice config merge");
    if (!was_overtaken) return done;
    if (tries == kCommitTries)
      return fail(ErrorCode::kTimeout, "other commands keep changing the configuration; try again");
  }
}

Outcome config_commit(Context& c) {
  const auto router = find_router(c);
  if (!router) return std::unexpected(router.error());
  History history(router->file);
  // This commit may depend on the outcome of a concurrent one, which includes the kernel's answer.
  const UniqueFd turn = await_turn(history.folder(), kCommitTakes);
  const bool has_edited = take_own_edits(history);
  const auto candidate = config::read_candidate(history);
  if (!candidate && candidate.error().code() == ErrorCode::kNotFound)
    return commit_without_candidate(c, *router, has_edited);
  if (!candidate) return std::unexpected(candidate.error());
  if (auto ok = check_others(c, *candidate); !ok) return std::unexpected(ok.error());
  auto done = commit_candidate(c, *router, std::string(config::kSharedCandidate), Detail::kKeys);
  if (done) return done;
  // If the candidate was stored but is not in effect, the commits of the other tasks must fail too.
  if (history.text() != candidate->base) {
    const auto lock = history.lock();
    forget_task_edits(history);
  }
  return std::unexpected(with_discard_hint(done.error(), history.file()));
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
    auto done = let_commit(c, std::move(request), {});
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
  auto done =
      write_file(c, history, std::move(old->text), fmt::format("rollback to {}", *number), {});
  if (!done) return done;
  if (auto ended = history.end_trial(); !ended) return std::unexpected(ended.error());
  return done;
}

}  // namespace sluice::cli
