// The arguments and options of `sluice job`: a part of the command table (commands.cpp), which
// alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/config_options.hpp"
#include "controlplane/cli/message_options.hpp"
#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

inline constexpr Parameter kJobId[] = {{"ID", Kind::kId, "id of the job"}};
inline constexpr Parameter kJobIds[] = {{"ID", Kind::kId, "id of a job", false, true}};
inline constexpr Parameter kJobIdsOrFilter[] = {
    {"ID", Kind::kId, "id of a job; omit it to select jobs with --state and --to", true, true}};
inline constexpr Parameter kJobDestination[] = {
    {"DESTINATION", Kind::kCallee, "capability, pattern or agent, such as @report/build"}};

inline constexpr Option kJobFile{
    "file", "FILE", Form::kValue, Kind::kFile,
    "credentials file of the service to act as, from 'sluice pass create'; default: the "
    "environment variables SLUICE_PASS and SLUICE_ROUTERS"};
inline constexpr Option kJobTenant{
    "tenant", "N", Form::kValue, Kind::kTenant,
    "on a router: act as the operator, who has access to all jobs of this tenant"};
inline constexpr Option kJobWait{"wait",
                                 "SECONDS",
                                 Form::kValue,
                                 Kind::kDuration,
                                 "how long to wait while sluice-jobs is unavailable",
                                 "20"};
inline constexpr Option kJobTimeout{
    "timeout", "SECONDS", Form::kValue, Kind::kDuration,
    "time limit for each request to sluice-jobs, not for the job; default: none"};
inline constexpr Option kJobsInState{
    "state", "STATE", Form::kValue, Kind::kJobState,
    "select the jobs in this state: waiting, running, done, failed or cancelled"};
inline constexpr Option kJobsTo{"to", "DESTINATION", Form::kValue, Kind::kCallee,
                                "select the jobs with this destination, such as @report/build"};
inline constexpr Option kJobsRevoked{
    "revoked", "", Form::kFlag, Kind::kText,
    "select the jobs whose pass has been revoked, or whose tenant key has been removed"};
inline constexpr Option kJobReadOnly{
    "read-only", "", Form::kFlag, Kind::kText,
    "with --tenant: ask this router's sluice-jobs without an operator's pass, as the console does"};

inline constexpr Option kJobSubmitOptions[] = {
    kJobFile,
    {"data", "TEXT", Form::kValue, Kind::kAnyText,
     "request payload, or @FILE to read it from a file; default: standard input"},
    {"key", "KEY", Form::kValue, Kind::kText,
     "idempotency key: repeating the command with this key returns the same job; default: random"},
    {"delay", "TIME", Form::kValue, Kind::kDuration,
     "time before the first attempt, such as 10m or 2d"},
    {"attempts", "N", Form::kValue, Kind::kCount,
     "fail the job after this many attempts, at most 1000", "15"},
    {"attempt-timeout", "TIME", Form::kValue, Kind::kDuration,
     "time limit for each attempt, from when a replica accepts it; default: none"},
    {"lifetime", "TIME", Form::kValue, Kind::kDuration,
     "fail the job if it is still open this long after the delay", "7d"},
    {"priority", "N", Form::kValue, Kind::kClass, "0 to 7; jobs with a higher priority run first",
     "3"},
    {"type", "NUMBER", Form::kValue, Kind::kNumber, "the application's message type", "0"},
    {"conversation", "NAME", Form::kValue, Kind::kText,
     "with policy hash or range, jobs of one conversation go to the same replica"},
    kMetadata,
    kForUser,
    {"traceparent", "TEXT", Form::kValue, Kind::kAnyText,
     "W3C traceparent value for the job's attempts; an invalid value is ignored"},
    kJobWait,
    kJobTimeout};
inline constexpr Option kJobResultOptions[] = {
    kJobFile,
    kJobTenant,
    {"timeout", "SECONDS", Form::kValue, Kind::kDuration,
     "give up after this time, which does not cancel the job; default: wait until the job ends"}};
inline constexpr Option kJobShowOptions[] = {kJobFile, kJobTenant, kJobReadOnly, kJobWait,
                                             kJobTimeout};
inline constexpr Option kJobListOptions[] = {
    kJobsInState, kJobsTo,
    kJobsRevoked, {"limit", "N", Form::kValue, Kind::kCount, "show at most this many jobs"},
    kJobFile,     kJobTenant,
    kJobReadOnly, kJobWait,
    kJobTimeout};
inline constexpr Option kJobChangeOptions[] = {kJobsInState, kJobsTo,  kJobsRevoked, kJobFile,
                                               kJobTenant,   kJobWait, kJobTimeout};
inline constexpr Option kJobDeleteOptions[] = {kJobsInState, kJobsTo,  kJobsRevoked, kJobFile,
                                               kJobTenant,   kJobWait, kJobTimeout,  kIdempotent};
inline constexpr Option kJobRetryOptions[] = {
    kJobsInState,
    kJobsTo,
    {"keep-delay", "", Form::kFlag, Kind::kText,
     "let each job wait for the rest of its delay, instead of running it at once"},
    {"skip-revoked", "", Form::kFlag, Kind::kText,
     "leave out the jobs whose pass is revoked or expired, or whose tenant key has been removed"},
    kJobFile,
    kJobTenant,
    kJobWait,
    kJobTimeout};
inline constexpr Option kJobPayloadOptions[] = {kJobFile, kJobWait, kJobTimeout};
inline constexpr Option kJobPauseOptions[] = {kJobTenant, kJobWait, kJobTimeout};

}  // namespace sluice::cli
