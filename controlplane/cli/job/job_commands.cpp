// The commands of `sluice job`.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "controlplane/cli/job/output.hpp"
#include "controlplane/cli/job/session.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/idempotent.hpp"
#include "sluice/base/random.hpp"

namespace sluice::cli {
namespace job {
namespace {

jobs::Fields submission_of(const Invocation& args) {
  jobs::Fields fields{{"to", args.text("DESTINATION")},
                      {"key", args.has("key") ? args.text("key") : hex_of(random_bytes<16>())}};
  for (const char* name : {"attempts", "priority", "type"})
    if (args.has(name)) fields[name] = std::to_string(args.number(name));
  for (std::string name : {"delay", "attempt-timeout", "lifetime"}) {
    if (!args.has(name)) continue;
    const auto ms = std::chrono::ceil<std::chrono::milliseconds>(args.duration(name));
    std::ranges::replace(name, '-', '_');
    fields[name] = job_client::seconds_text(static_cast<std::uint64_t>(ms.count()));
  }
  if (const std::string name = args.text("conversation"); !name.empty())
    fields["conversation"] = std::to_string(sluice_conversation(name.data(), name.size()));
  return fields;
}

void print_warning(const Context& c, const std::string& warning) {
  if (!warning.empty()) c.environment.err(fmt::format("warning: {}\n", printable(warning)));
}

void warn_of_waiting_jobs(const Context& c, std::uint64_t count) {
  if (count == 0 || c.args.has("keep-delay")) return;
  print_warning(c, fmt::format("{} will still wait for a delay, which a retry does not end; to run "
                               "such a job now, cancel it and then retry it",
                               counted(count, "job")));
}

// An unknown job does not keep the others from being handled.
Outcome apply_to_ids(Context& c, std::string_view op) {
  JsonWriter json;
  json.begin_object().key("jobs").begin_array();
  std::size_t found = 0;
  std::uint64_t waiting = 0;
  std::string warning;
  Session session(c);
  const auto& ids = c.args.all("ID");
  const auto ok =
      session.perform_each(op, ids, [&](const std::string& id, const Result<Reply>& reply) {
        if (!reply && is_idempotent(c)) return;
        if (!reply) {
          c.environment.err(fmt::format("sluice: {}: {}\n", id, reply.error().message()));
          if (reply.error().code() == ErrorCode::kNotFound && ids.size() == 1 && !c.json)
            c.environment.err(
                "'sluice job list' shows the ids, and --tenant includes other services\n");
          return;
        }
        const auto job = JobStatus::of(
            op == "delete" ? jobs::Fields{{"id", id}, {"state", "deleted"}} : reply->fields,
            reply->bytes);
        if (warning.empty()) warning = job.warning;
        if (op == "retry" && reply->fields.contains("due_in")) ++waiting;
        if (c.json) {
          write_status(json.begin_object(), job).end_object();
        } else if (op == "status") {
          c.print((found != 0 ? "\n" : "") + status_text(job, c.paint));
        } else {
          c.print(fmt::format("{} {}\n", id, printable(job.state)));
        }
        ++found;
      });
  if (c.json && (ok || found != 0)) c.print(end_with_changed(c, json.end_array(), found != 0));
  print_warning(c, warning);
  warn_of_waiting_jobs(c, waiting);
  if (!ok) return std::unexpected(ok.error());
  if (is_idempotent(c) && found == 0 && !c.json) c.print(kNothingChanged);
  if (is_idempotent(c) || found == ids.size()) return kDone;
  if (op == "delete") c.environment.err("with --idempotent, an unknown job is not an error\n");
  return kFailed;
}

bool is_changed_by(const Invocation& args, std::string_view op, const JobStatus& job) {
  if (op == "cancel") return job.is_open();
  // A submitter's retry renews the pass of an open job.
  if (op == "retry" && job.is_open()) return args.has("state") && !args.has("tenant");
  return op == "delete" || job.state == "failed" || job.state == "cancelled";
}

std::string revoked_text(const Invocation& args, std::uint64_t count, std::string_view pass) {
  if (count == 0) return {};
  const char* effect = args.has("skip-revoked") ? "are left out"
                       : args.has("tenant")
                           ? "keep that pass and fail again; --skip-revoked leaves them out"
                           : "will run with your pass; --skip-revoked leaves them out";
  return fmt::format("{} came from {}; such jobs {}", counted(count, "job"), pass, effect);
}

bool is_skipped(const Invocation& args, const JobStatus& job) {
  return args.has("skip-revoked") && (job.is_revoked == true || job.has_expired_pass);
}

struct RetryReview {
  bool knows_passes = true;
  std::uint64_t revoked = 0;  // This includes the jobs whose tenant key has been removed.
  std::uint64_t expired = 0;
  std::uint64_t early = 0;    // The retry skips the delay of this many jobs.
  std::uint64_t waiting = 0;  // It leaves this many waiting for theirs.
};

// Warns of the jobs with invalid passes or with delays before a bulk retry starts any job.
Result<RetryReview> review_retry(Context& c, Session& session) {
  RetryReview counts;
  const auto count = [&](const Page& page) {
    for (const JobStatus& job : page.jobs) {
      const bool is_changed = is_changed_by(c.args, "retry", job);
      if (page.not_due.contains(job.id) && !is_skipped(c.args, job) &&
          (is_changed || c.args.has("state"))) {
        // A job has a due time only if that outlasts a retry.
        ++(job.due_ms != 0 || c.args.has("keep-delay") ? counts.waiting : counts.early);
      }
      if (!is_changed) continue;
      counts.knows_passes &= job.is_revoked.has_value();
      if (job.is_revoked == true) ++counts.revoked;
      if (job.has_expired_pass) ++counts.expired;
    }
    return true;
  };
  if (auto ok = session.each_page(count, true); !ok) return std::unexpected(ok.error());
  if (!counts.knows_passes) print_warning(c, kUncheckedPasses);
  print_warning(c, revoked_text(c.args, counts.revoked, "a revoked pass or a removed tenant key"));
  print_warning(
      c, revoked_text(c.args, counts.expired, "an expired pass, which may have been revoked"));
  if (counts.early != 0)
    print_warning(c, fmt::format("{} will run early; --keep-delay lets such jobs wait until they "
                                 "are due",
                                 counted(counts.early, "job")));
  warn_of_waiting_jobs(c, counts.waiting);
  return counts;
}

Outcome apply_to_matches(Context& c, std::string_view op, std::string_view participle) {
  std::uint64_t changed = 0;
  std::string warning;
  const auto count = [&](const std::string& /*id*/, const Result<Reply>& reply) {
    if (!reply) return;  // The job was deleted after it was listed.
    const auto job = JobStatus::of(reply->fields);
    if (op != "cancel" || job.state == "cancelled") ++changed;
    if (warning.empty()) warning = job.warning;
  };
  Session session(c);
  const auto review = op == "retry" ? review_retry(c, session) : RetryReview{.knows_passes = false};
  if (!review) return std::unexpected(review.error());
  Progress progress(c, monotonic_ns());
  const auto apply = [&](const JobPage& page) -> Result<bool> {
    if (progress.due(monotonic_ns())) progress.print(counted(changed, "job"));
    std::vector<std::string> ids;
    for (const JobStatus& job : page.jobs) {
      if (is_changed_by(c.args, op, job) && !is_skipped(c.args, job)) ids.push_back(job.id);
    }
    if (auto done = session.perform_each(op, ids, count); !done)
      return std::unexpected(done.error());
    return true;
  };
  const auto ok = session.each_page(apply);
  progress.clear();
  if (ok || changed != 0) {
    JsonWriter json;
    json.begin_object().member(participle, changed);
    if (review->knows_passes)
      json.member("revoked", review->revoked).member("expired", review->expired);
    if (review->early != 0) json.member("early", review->early);
    c.print(c.json ? end_with_changed(c, json, changed != 0)
            : changed == 0 && is_idempotent(c)
                ? std::string(kNothingChanged)
                : fmt::format("{} {}\n", participle, counted(changed, "job")));
  }
  print_warning(c, warning);
  return ok ? Outcome(kDone) : std::unexpected(ok.error());
}

Outcome change(Context& c, std::string_view op, std::string_view participle) {
  const bool has_filter = c.args.has("state") || c.args.has("to") || c.args.has("revoked");
  if (!has_filter && c.args.has("skip-revoked"))
    return wrong_usage("--skip-revoked needs --state or --to");
  if (has_filter == c.args.has("ID"))
    return wrong_usage("specify the jobs either by their ids, or with --state and --to");
  return has_filter ? apply_to_matches(c, op, participle) : apply_to_ids(c, op);
}

Outcome pause_or_resume(Context& c, std::string_view op) {
  if (!c.args.has("tenant"))
    return wrong_usage("a pause affects the jobs of all services, so this command needs --tenant");
  Session session(c);
  const auto reply = session.perform(op, {{"to", c.args.text("DESTINATION")}});
  if (!reply) return std::unexpected(reply.error());
  print_warning(c, JobStatus::of(reply->fields).warning);
  const auto paused = JobPage::of(*reply).value_or(JobPage()).paused;
  if (c.json) {
    c.print(JsonWriter().begin_object().list("paused", paused).end_object().take());
  } else {
    c.print(paused.empty() ? "nothing is paused\n" : paused_text(paused));
  }
  return kDone;
}

}  // namespace
}  // namespace job

Outcome job_submit(Context& c) {
  if (auto ok = check_agent_is_given(c); !ok) return std::unexpected(ok.error());
  const auto context = GivenContext::of(c.args);
  if (!context) return std::unexpected(context.error());
  const auto data = request_data(c);
  if (!data) return std::unexpected(data.error());
  const auto fields = job::submission_of(c.args);
  job::Session session(c);
  const auto reply = session.perform("submit", fields, *data, *context);
  if (!reply && reply.error().code() == ErrorCode::kTimeout) {
    return fail(ErrorCode::kTimeout,
                fmt::format("{}; the job may have been stored, so repeat the command with --key {}",
                            reply.error().message(), printable(fields.at("key"))));
  }
  if (!reply) return std::unexpected(reply.error());
  const auto status = job::JobStatus::of(reply->fields);
  job::print_warning(c, status.warning);
  c.print(c.json ? job::write_status(JsonWriter().begin_object(), status).end_object().take()
                 : printable(status.id) + "\n");
  return kDone;
}

Outcome job_result(Context& c) {
  job::Session session(c);
  const auto reply = session.await_result(c.args.text("ID"));
  if (!reply) return std::unexpected(reply.error());
  const auto status = job::JobStatus::of(reply->fields);
  if (const auto failure = status.why_no_result())
    return fail(ErrorCode::kUnavailable, job::failure_text(*failure));
  if (!c.json) {
    print_reply(c, reply->bytes);
    return kDone;
  }
  JsonWriter json;
  json.begin_object().member("id", status.id).member("from", to_string(status.from));
  json.member("type", std::uint32_t{status.type})
      .member("bytes", std::uint64_t{reply->bytes.size()});
  write_reply(json, reply->bytes);
  c.print(json.end_object().take());
  return kDone;
}

Outcome job_list(Context& c) {
  constexpr std::size_t kRowsPerTable = 10'000;  // bounds the memory of a long list
  const std::uint64_t limit = c.args.has("limit") ? c.args.number("limit") : UINT64_MAX;
  std::uint64_t seen = 0;
  std::vector<job::JobStatus> rows;
  constexpr const char* kJsonHead = "{\"jobs\": [\n ";
  job::Session session(c);
  std::vector<std::string> paused;
  const auto ok = session.each_page([&](const job::JobPage& page) {
    paused = page.paused;
    for (const auto& status : page.jobs) {
      if (++seen > limit) return false;
      if (c.json) {
        c.print((seen == 1 ? kJsonHead : ",") +
                job::write_status(JsonWriter(false).begin_object(), status).end_object().take());
      } else {
        rows.push_back(status);
      }
    }
    if (rows.size() >= kRowsPerTable) c.print(job::table_text(std::exchange(rows, {}), c.paint));
    return c.can_print();
  });
  if (!rows.empty()) c.print(job::table_text(rows, c.paint));
  if (!ok) return std::unexpected(ok.error());
  if (c.json) {
    std::ranges::transform(paused, paused.begin(), json_text);
    const std::string rest = paused.empty() ? "" : ", \"paused\": " + json_array(paused);
    c.print(fmt::format("{}], \"more\": {}{}}}\n", seen == 0 ? kJsonHead : "", seen > limit, rest));
    return kDone;
  }
  if (seen == 0 || seen > limit)
    c.print(seen == 0 ? "no jobs\n" : "there are more jobs; raise --limit to see them\n");
  c.print(job::paused_text(paused));
  return kDone;
}

Outcome job_show(Context& c) {
  return job::apply_to_ids(c, "status");
}

Outcome job_cancel(Context& c) {
  return job::change(c, "cancel", "cancelled");
}

Outcome job_retry(Context& c) {
  return job::change(c, "retry", "retried");
}

Outcome job_delete(Context& c) {
  return job::change(c, "delete", "deleted");
}

Outcome job_payload(Context& c) {
  if (auto ok = check_agent_is_given(c); !ok) return std::unexpected(ok.error());
  job::Session session(c);
  const auto reply = session.perform("payload", {{"id", c.args.text("ID")}});
  if (!reply) return std::unexpected(reply.error());
  if (!c.json) {
    print_reply(c, reply->bytes);
    return kDone;
  }
  const auto status = job::JobStatus::of(reply->fields);
  JsonWriter json;
  json.begin_object().member("id", status.id).member("type", std::uint32_t{status.type});
  json.member("bytes", std::uint64_t{reply->bytes.size()});
  write_reply(json, reply->bytes, "payload");
  c.print(json.end_object().take());
  return kDone;
}

Outcome job_pause(Context& c) {
  return job::pause_or_resume(c, "pause");
}

Outcome job_resume(Context& c) {
  return job::pause_or_resume(c, "resume");
}

}  // namespace sluice::cli
