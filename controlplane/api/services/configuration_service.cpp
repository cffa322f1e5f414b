#include "controlplane/api/services/configuration_service.hpp"

#include <algorithm>

#include "config/change/history.hpp"
#include "config/change/named_files.hpp"
#include "config/change/shown_changes.hpp"
#include "config/os/read_file.hpp"
#include "controlplane/api/services/caller.hpp"
#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/state/reload/committer.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

// Whether credentials would work under `next` that do not work now.
bool lets_others_in(const config::Config& now, const config::Config& next) {
  return std::ranges::any_of(next.tenants, [&](const config::Tenant& tenant) {
    const auto present = std::ranges::find(now.tenants, tenant.id, &config::Tenant::id);
    const auto is_new = [&](const std::string& key) {
      return !key.empty() && (present == now.tenants.end() ||
                              (key != present->token_key && key != present->previous_token_key));
    };
    return is_new(tenant.token_key) || is_new(tenant.previous_token_key) ||
           (tenant.tokens && present != now.tenants.end() && !present->tokens);
  });
}

// Whoever provides the key and the database of sluice-jobs can call as any service.
bool extends_jobs(const config::Config& now, const config::Config& next) {
  const auto opts_in = [&](const config::Tenant& tenant) {
    const auto present = std::ranges::find(now.tenants, tenant.id, &config::Tenant::id);
    return tenant.jobs && (present == now.tenants.end() || !present->jobs);
  };
  return now.jobs.directory != next.jobs.directory ||
         now.jobs.database_file != next.jobs.database_file ||
         std::ranges::any_of(next.tenants, opts_in);
}

void note_moved_jobs(const config::Config& now, const config::Config& next,
                     std::vector<std::string>& notes) {
  if (std::ranges::none_of(now.tenants, &config::Tenant::jobs)) return;
  if (now.jobs.directory != next.jobs.directory) {
    notes.push_back(
        "stored jobs do not follow jobs.directory; to keep them, stop sluice-jobs and move the "
        "files in " +
        now.jobs.directory + " before you start it again");
  }
  if (now.jobs.database_file != next.jobs.database_file) {
    notes.emplace_back(
        "sluice-jobs uses the new jobs.database-file after its restart, and does not copy jobs "
        "between databases");
  }
}

// An old revision can undo what was done about a key that had leaked.
sluice::Status check_keys(const config::Config& now, const config::Config& next,
                          const Caller& caller, bool is_unaware, std::vector<std::string>& notes) {
  const bool other_keys = lets_others_in(now, next);
  const bool other_guards = now.api != next.api || now.registration != next.registration ||
                            now.cluster.encryption != next.cluster.encryption ||
                            now.cluster.keys_file != next.cluster.keys_file ||
                            extends_jobs(now, next);
  if (now.api.secrets_need_root && !caller.is_root() && (other_keys || other_guards)) {
    return fail(ErrorCode::kPermissionDenied,
                "only root may change keys or access settings, because api.secrets-need-root is "
                "set; run the command with sudo");
  }
  if (!other_keys || !is_unaware) return {};
  if (now.api.secrets_need_root) {
    return fail(
        ErrorCode::kInvalidArgument,
        "this revision would make old tenant credentials valid again; to allow that, add --keys");
  }
  notes.emplace_back(
      "previous credentials of a tenant are valid again; with api.secrets-need-root, such a "
      "rollback needs root and --keys");
  return {};
}

// `is_unaware`: the caller has not written the text, and has not said that keys may change.
template <class Request>
Committer::Wish wish_of(const Request& request, const Caller& caller, bool is_unaware,
                        ControlThread& control, const Runtime& runtime) {
  Committer::Wish wish{.by = caller.name(),
                       .comment = request.author().comment(),
                       .confirm_within = std::nullopt,
                       .restart = request.restart()};
  if (request.confirm_within_ns() != 0)
    wish.confirm_within = std::chrono::nanoseconds(request.confirm_within_ns());
  const bool is_live_trial = wish.confirm_within && !wish.restart;
  wish.allows = [caller, is_unaware, is_live_trial, &control, &runtime](
                    const config::Config& next, std::vector<std::string>& notes) {
    return control.run([&]() -> sluice::Status {
      if (is_live_trial && next.cluster.bind && !runtime.config().cluster.bind) {
        return fail(ErrorCode::kUnavailable,
                    "leaving a cluster requires a restart, so --confirm could not undo this "
                    "change; add --restart, or omit --confirm");
      }
      note_moved_jobs(runtime.config(), next, notes);
      return check_keys(runtime.config(), next, caller, is_unaware, notes);
    });
  };
  return wish;
}

// Accepts only names of candidate files, so that a path cannot lead out of the directory.
sluice::Status check_candidate_name(const std::string& name) {
  const bool ok = name == config::kSharedCandidate || name.starts_with("applied-");
  if (ok && !name.contains('/')) return {};
  return fail(ErrorCode::kInvalidArgument,
              "'" + name + "' is not the name of a candidate configuration");
}

}  // namespace

grpc::Status ConfigurationService::answer(const Result<Committer::Done>& done,
                                          const KernelChanges::Names& before,
                                          api::CommitConfigReply& reply) {
  if (!done) return to_grpc(done.error());
  const auto trial = config::History(subsystems_.runtime.config_file()).trial();
  if (!done->restarting) {
    const bool is_retry = done->revision == 0 && applies_nothing(done->differences);
    KernelOutcome outcome = kernel_.wait(before, is_retry);
    wait_applied(control_, subsystems_);
    if (!outcome.failure.empty()) {
      if (trial) outcome.failure += "\nthe revision is rolled back unless you confirm it in time";
      return {grpc::StatusCode::FAILED_PRECONDITION, outcome.failure};
    }
    reply.mutable_notes()->Add(outcome.notes.begin(), outcome.notes.end());
  }
  reply.set_restarting(done->restarting);
  reply.set_revision(done->revision);
  reply.set_file(subsystems_.runtime.config_file());
  fill_differences(done->differences, *reply.mutable_differences());
  reply.mutable_notes()->Add(done->notes.begin(), done->notes.end());
  if (trial) reply.set_confirm_by_ns(trial->until_ns);
  return grpc::Status::OK;
}

grpc::Status ConfigurationService::Commit(grpc::ServerContext* context,
                                          const api::CommitConfigRequest* request,
                                          api::CommitConfigReply* reply) {
  if (auto ok = check_candidate_name(request->candidate()); !ok) return to_grpc(ok.error());
  const auto wish = wish_of(*request, caller_of(*context), false, control_, subsystems_.runtime);
  const auto before = kernel_.configured();
  return answer(subsystems_.committer->commit(request->candidate(), wish), before, *reply);
}

grpc::Status ConfigurationService::RollBack(grpc::ServerContext* context,
                                            const api::RollBackConfigRequest* request,
                                            api::CommitConfigReply* reply) {
  const auto wish =
      wish_of(*request, caller_of(*context), !request->keys(), control_, subsystems_.runtime);
  const auto before = kernel_.configured();
  return answer(subsystems_.committer->roll_back(request->revision(), wish), before, *reply);
}

grpc::Status ConfigurationService::Confirm(grpc::ServerContext*, const api::ConfirmConfigRequest*,
                                           api::ConfirmConfigReply* reply) {
  const auto confirmed = subsystems_.committer->confirm();
  if (!confirmed) return to_grpc(confirmed.error());
  reply->set_revision(confirmed->revision);
  return grpc::Status::OK;
}

grpc::Status ConfigurationService::CheckKernel(grpc::ServerContext*,
                                               const api::CheckKernelRequest* request,
                                               api::CheckKernelReply* reply) {
  const auto& given = request->before_restart().names();
  const bool is_retry = !request->has_before_restart();
  const auto before =
      is_retry ? kernel_.configured() : KernelChanges::Names(given.begin(), given.end());
  const KernelOutcome outcome = kernel_.wait(before, is_retry);
  reply->set_failure(outcome.failure);
  reply->mutable_notes()->Add(outcome.notes.begin(), outcome.notes.end());
  reply->mutable_accepted()->mutable_names()->Add(before.begin(), before.end());
  return grpc::Status::OK;
}

grpc::Status ConfigurationService::State(grpc::ServerContext*, const api::ConfigStateRequest*,
                                         api::ConfigStateReply* reply) {
  const std::string& file = subsystems_.runtime.config_file();
  const auto text = config::read_file(file, config::kMaxFileBytes);
  const auto loaded = control_.run([&] {
    fill_differences(subsystems_.runtime.config_waiting(), *reply->mutable_waiting());
    return subsystems_.runtime.config_files();
  });
  reply->set_file(file);
  reply->set_file_changed(text != loaded->text);
  if (const auto trial = config::History(file).trial()) {
    reply->set_unconfirmed(trial->revision);
    reply->set_back_to(trial->back_to);
    reply->set_confirm_by_ns(trial->until_ns);
  }
  return grpc::Status::OK;
}

grpc::Status ConfigurationService::History(grpc::ServerContext*,
                                           const api::ConfigHistoryRequest* request,
                                           api::ConfigHistoryReply* reply) {
  const config::History history(subsystems_.runtime.config_file());
  reply->set_file(history.target());
  if (request->revision() == 0) {
    for (const auto& [revision, in_file, unconfirmed] : config::shown_revisions(history)) {
      auto& to = *reply->add_revisions();
      to.set_revision(revision.number);
      to.set_time_ns(revision.time_ns);
      to.set_by(revision.by);
      to.set_how(revision.how);
      to.set_comment(revision.comment);
      to.set_in_file(in_file);
      to.set_unconfirmed(unconfirmed);
    }
    return grpc::Status::OK;
  }
  const auto with =
      request->own_changes() ? config::ComparedWith::kRevisionBefore : config::ComparedWith::kFile;
  const auto changes =
      config::changes_to(history, request->revision(), with, config::UnknownKeys::kMasked);
  if (!changes && changes.error().code() == ErrorCode::kNotFound) return to_grpc(changes.error());
  if (!changes) {  // an error of the parser can cite the text, which has secrets
    return {grpc::StatusCode::FAILED_PRECONDITION,
            "one of the two configurations cannot be read; run the command as root to see why"};
  }
  for (const auto& change : *changes) {
    auto& to = *reply->add_changes();
    to.set_key(change.key);
    to.set_before(change.before);
    to.set_after(change.after);
    to.set_restart(change.restart);
  }
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
