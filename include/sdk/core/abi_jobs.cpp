// The C interface for durable jobs and their checkpoints.
#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <string>

#include "sdk/core/abi.hpp"
#include "sdk/core/abi_testing.hpp"
#include "sdk/core/jobs/client.hpp"
#include "sluice/agent/users.hpp"

namespace sluice::agentlib {
namespace {

using job_client::JobStatus;

jobs::Fields submission_fields(const sluice_call& call, const sluice_job_options& options) {
  jobs::Fields fields{{"to", call.to}};
  if (options.key != nullptr) fields["key"] = options.key;
  using Row = std::pair<const char*, std::uint64_t>;
  for (const auto& [name, ms] :
       {Row{"delay", options.delay_ms}, Row{"lifetime", options.lifetime_ms},
        Row{"attempt_timeout", options.attempt_timeout_ms}})
    if (ms != 0) fields[name] = job_client::seconds_text(ms);
  for (const auto& [name, number] : {Row{"attempts", options.attempts}, Row{"type", call.type},
                                     Row{"conversation", call.conversation}})
    if (number != 0) fields[name] = std::to_string(number);
  if ((call.flags & SLUICE_PRIORITY) != 0) {
    fields["priority"] = std::to_string(call.priority);
  } else if ((call.flags & SLUICE_NESTED) != 0 && call.parent != nullptr) {
    fields["priority"] = std::to_string(call.parent->priority);
  }
  return fields;
}

sluice_job_info info_of(const JobStatus& status) {
  sluice_job_info info{};
  status.id.copy(info.id, sizeof info.id - 1);
  shortened(status.to, sizeof info.to - 1).copy(info.to, sizeof info.to - 1);
  info.state = static_cast<std::int32_t>(std::ranges::find(jobs::kStateNames, status.state) -
                                         jobs::kStateNames.begin()) +
               SLUICE_JOB_WAITING;
  info.attempt = status.attempt;
  info.due_ms = status.due_ms;
  info.ends_ms = status.ends_ms;
  if (status.error) tell(&info.error, *status.error);
  return info;
}

// Performs an operation whose reply is a status.
int ask_about_job(sluice_agent* agent, const job_client::Request& request, const sluice_call& base,
                  sluice_job_info* info, sluice_error* error) {
  const auto reply = job_client::perform(agent, request, base);
  if (!reply) return tell(error, reply.error());
  const JobStatus status = JobStatus::of(reply->fields);
  if (!status.warning.empty()) agent->core->warn_of_job(status.warning, status.ends_ms);
  if (info != nullptr) *info = info_of(status);
  return 0;
}

int ask_about_job(sluice_agent* agent, const char* op, const char* id, sluice_job_info* info,
                  sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (id == nullptr) return tell(error, SLUICE_INVALID, "the job's id is missing");
    return ask_about_job(agent, {.op = op, .fields = {{"id", id}}}, {}, info, error);
  });
}

// Turns the daemon's reply into a message that has only the user's bytes.
sluice_message* without_line(job_client::Reply& reply, const JobStatus& status) {
  Message& message = message_of(reply.message.release());
  message.size = reply.bytes.size();
  if (message.size != 0) std::memmove(message.bytes(), reply.bytes.data(), message.size);
  message.bytes()[message.size] = std::byte{0};
  message.type = status.type;
  store(message.from, status.from);
  message.caller.reset();
  return &message;
}

bool is_attempt(const sluice_message* request, sluice_error* error) {
  if (request != nullptr && message_of(request).job) return true;
  return tell(error, SLUICE_INVALID, "this message is not an attempt of a job"), false;
}

// The calls are nested in the attempt, so they end with it.
std::expected<job_client::Reply, Failure> ask_in_attempt(const Message& attempt,
                                                         job_client::Request request) {
  sluice_agent agent{std::static_pointer_cast<Core>(attempt.owner.lock()), {}};
  if (!agent.core || !is_open_request(attempt))
    return std::unexpected(Failure{.reason = SLUICE_CANCELLED, .text = "this attempt has ended"});
  request.fields["id"] = to_string(attempt.job->id);
  request.fields["token"] = std::to_string(attempt.job->token.get());
  if (request.op == "save") request.fields["number"] = std::to_string(agent.core->next_save());
  sluice_call base{};
  base.flags = SLUICE_NESTED | SLUICE_METADATA | SLUICE_FOR_USER;  // The daemon needs neither.
  base.parent = &attempt;
  return job_client::perform(&agent, request, base);
}

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

int sluice_job_submit(sluice_agent* agent, const sluice_call* given,
                      const sluice_job_options* options, sluice_job_info* info,
                      sluice_error* error) {
  return guarded(error, kFailed, [&] {
    const auto call = whole(given, "call", error);
    const auto terms =
        options == nullptr ? sluice_job_options{} : whole(options, "job_options", error);
    if (!call || !terms) return kFailed;
    if (call->to == nullptr || (call->data == nullptr && call->data_size != 0))
      return tell(error, SLUICE_INVALID, "the destination or the data is missing");
    if ((call->flags & SLUICE_MORE) != 0)
      return tell(error, SLUICE_INVALID, "the payload of a job cannot be streamed in chunks");
    if (call->data_size > jobs::kMaxPayloadBytes)
      return tell(error, SLUICE_TOO_LARGE, "the payload of a job can be at most 15 MiB long");
    return ask_about_job(agent,
                         {.op = "submit",
                          .fields = submission_fields(*call, *terms),
                          .bytes = {static_cast<const char*>(call->data), call->data_size},
                          .timeout_ms = call->timeout_ms,
                          .wait_ms = (call->flags & SLUICE_PATIENT) != 0 ? call->wait_ms : 0},
                         *call, info, error);
  });
}

int sluice_job_result(sluice_agent* agent, const char* id, uint32_t timeout_ms,
                      sluice_message** result, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (result != nullptr) *result = nullptr;
    if (id == nullptr || result == nullptr)
      return tell(error, SLUICE_INVALID, "the job's id or the pointer for the result is null");
    auto reply = job_client::perform(
        agent, {.op = "result", .fields = {{"id", id}}, .timeout_ms = timeout_ms});
    if (!reply) return tell(error, reply.error());
    const JobStatus status = JobStatus::of(reply->fields);
    if (const auto failure = status.why_no_result()) return tell(error, *failure);
    *result = without_line(*reply, status);
    return 0;
  });
}

int sluice_job_status(sluice_agent* agent, const char* id, sluice_job_info* info,
                      sluice_error* error) {
  return ask_about_job(agent, "status", id, info, error);
}

int sluice_job_cancel(sluice_agent* agent, const char* id, sluice_job_info* info,
                      sluice_error* error) {
  return ask_about_job(agent, "cancel", id, info, error);
}

int sluice_job_retry(sluice_agent* agent, const char* id, sluice_job_info* info,
                     sluice_error* error) {
  return ask_about_job(agent, "retry", id, info, error);
}

int sluice_job_list(sluice_agent* agent, int32_t state, const char* to, sluice_job_visitor visit,
                    void* user, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (visit == nullptr || state < 0 || state > SLUICE_JOB_CANCELLED)
      return tell(error, SLUICE_INVALID, "the visitor is null, or the state is not that of a job");
    job_client::Request request{.op = "list", .fields = {{"after", "0"}}};
    if (state != 0)
      request.fields["state"] =
          jobs::kStateNames[static_cast<std::size_t>(state - SLUICE_JOB_WAITING)];
    if (to != nullptr) request.fields["to"] = to;
    while (!request.fields["after"].empty()) {
      const auto reply = job_client::perform(agent, request);
      if (!reply) return tell(error, reply.error());
      const auto page = job_client::JobPage::of(*reply);
      if (!page) return tell(error, page.error());
      for (const JobStatus& job : page->jobs) {
        const sluice_job_entry entry{info_of(job), job.key.c_str(), job.obstacle.c_str(),
                                     job.submitted_ms, job.size.value_or(0)};
        if (visit(user, &entry) != 0) return 0;
      }
      request.fields["after"] = page->next;
    }
    return 0;
  });
}

int sluice_job_payload(sluice_agent* agent, const char* id, sluice_message** payload,
                       sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (payload != nullptr) *payload = nullptr;
    if (id == nullptr || payload == nullptr)
      return tell(error, SLUICE_INVALID, "the job's id or the pointer for the payload is null");
    auto reply = job_client::perform(agent, {.op = "payload", .fields = {{"id", id}}});
    if (!reply) return tell(error, reply.error());
    *payload = without_line(*reply, JobStatus::of(reply->fields));
    return 0;
  });
}

int sluice_job_user(sluice_agent* agent, const char* id, char user[256], sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (user != nullptr) user[0] = '\0';
    if (id == nullptr || user == nullptr)
      return tell(error, SLUICE_INVALID, "the job's id or the buffer for the user is null");
    const auto reply = job_client::perform(agent, {.op = "status", .fields = {{"id", id}}});
    if (!reply) return tell(error, reply.error());
    user[JobStatus::of(reply->fields).user.copy(user, agent::kMaxUserBytes)] = '\0';
    return 0;
  });
}

int sluice_job_of(const sluice_message* message, sluice_job_attempt* attempt) {
  if (attempt != nullptr) *attempt = {};
  const JobOption* job = message == nullptr ? nullptr : message_of(message).job.get();
  if (job == nullptr) return 0;
  if (attempt == nullptr) return 1;
  return guarded(nullptr, 0, [&] {
    to_string(job->id).copy(attempt->id, sizeof attempt->id - 1);
    attempt->token = job->token.get();
    attempt->attempt = job->attempt.get();
    return 1;
  });
}

int sluice_job_load(const sluice_message* request, sluice_message** checkpoint,
                    sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (checkpoint == nullptr)
      return tell(error, SLUICE_INVALID, "the pointer for the checkpoint is null");
    *checkpoint = nullptr;
    if (!is_attempt(request, error)) return kFailed;
    if (is_made_by_hand(request))
      return load_test_checkpoint(message_of(request), *checkpoint, error);
    auto reply = ask_in_attempt(message_of(request), {.op = "load"});
    if (!reply) return tell(error, reply.error());
    if (reply->fields["found"] == "1") *checkpoint = without_line(*reply, {});
    return 0;
  });
}

int sluice_job_save(const sluice_message* request, const void* data, size_t size,
                    sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_attempt(request, error)) return kFailed;
    if (data == nullptr && size != 0) return tell(error, SLUICE_INVALID, "the data is missing");
    if (size > jobs::kMaxCheckpointBytes) return reject_oversized_checkpoint(request, error);
    const std::string_view bytes(static_cast<const char*>(data), size);
    if (is_made_by_hand(request)) return save_test_checkpoint(message_of(request), bytes, error);
    const auto reply = ask_in_attempt(message_of(request), {.op = "save", .bytes = bytes});
    return reply ? 0 : tell(error, reply.error());
  });
}

int sluice_job_set_retry_delay(const sluice_message* request, uint64_t delay_ms,
                               sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_attempt(request, error)) return kFailed;
    if (is_made_by_hand(request)) return 0;  // A test's request has no next attempt.
    const auto reply = ask_in_attempt(
        message_of(request),
        {.op = "retry_delay", .fields = {{"delay", job_client::seconds_text(delay_ms)}}});
    return reply ? 0 : tell(error, reply.error());
  });
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
