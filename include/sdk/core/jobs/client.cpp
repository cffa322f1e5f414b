#include "sdk/core/jobs/client.hpp"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/base/parse_number.hpp"
#include "sluice/base/random.hpp"

namespace sluice::job_client {
namespace {

using agentlib::Failure;

constexpr std::uint32_t kDefaultWaitMs = 20'000;
constexpr std::uint32_t kMissingMs = 2000;  // One call waits this long for a daemon to register.
constexpr std::uint32_t kGraceMs = 2000;    // for the answer to a poll that has used all the time

std::string_view field(const jobs::Fields& fields, std::string_view name) {
  const auto found = fields.find(name);
  return found == fields.end() ? std::string_view() : found->second;
}

std::uint64_t ms_in(std::string_view seconds) {
  const auto whole = leading_number<std::uint64_t>(cut(seconds, '.'));
  return whole * 1000 + leading_number<std::uint64_t>((std::string(seconds) + "000").substr(0, 3));
}

std::optional<Failure> error_in(const jobs::Fields& fields) {
  const auto reason = leading_number<unsigned>(field(fields, "reason"));
  if (reason == 0) return std::nullopt;
  const auto delivered = leading_number<unsigned>(field(fields, "delivered"));
  return Failure{.reason = static_cast<sluice_reason>(std::min<unsigned>(reason, SLUICE_SYSTEM)),
                 .delivered = static_cast<sluice_delivered>(
                     std::min<unsigned>(delivered, SLUICE_MAYBE_DELIVERED)),
                 .code = leading_number<std::uint16_t>(field(fields, "code")),
                 .text = std::string(field(fields, "error"))};
}

std::uint32_t ms_until(std::uint64_t end_ns, std::uint64_t now_ns, std::uint32_t most_ms) {
  if (end_ns <= now_ns) return 0;
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>((end_ns - now_ns - 1) / kNsPerMs + 1, most_ms));
}

sluice_reason reason_of(jobs::Code code) {
  using enum jobs::Code;
  if (code == kInvalid || code == kKeyReused) return SLUICE_INVALID;
  if (code == kDenied) return SLUICE_DENIED;
  if (code == kTooLarge) return SLUICE_TOO_LARGE;
  return code == kLimit || code == kResend || code == kStoreFailing ? SLUICE_BUSY : SLUICE_REFUSED;
}

// The daemon always gives a code, so a refusal without one comes from its library as it closes.
bool is_outage(const Failure& failure) {
  const auto code = static_cast<jobs::Code>(failure.code);
  if (failure.code != 0) return code == jobs::Code::kResend || code == jobs::Code::kStoreFailing;
  const sluice_reason reason = failure.reason;
  return reason == SLUICE_UNREACHABLE || reason == SLUICE_REFUSED || reason == SLUICE_BUSY ||
         reason == SLUICE_TIMEOUT || reason == SLUICE_LOST_CONTACT || reason == SLUICE_RESTARTED;
}

std::expected<Reply, Failure> reply_in(std::string_view text, bool is_daemon) {
  if (auto fields = is_daemon ? jobs::take_line(text) : std::nullopt)
    return Reply{.fields = *std::move(fields), .bytes = text};
  return std::unexpected(Failure{
      .reason = is_daemon ? SLUICE_SYSTEM : SLUICE_DENIED,
      .delivered = SLUICE_MAYBE_DELIVERED,
      .text = is_daemon ? "the reply of sluice-jobs is malformed"
                        : "an agent other than sluice-jobs has answered for 'sluice/jobs'; enable "
                          "jobs for this tenant, which reserves that name"});
}

std::expected<Reply, Failure> call_daemon(sluice_agent* agent, const Operation::Call& next,
                                          sluice_call call, bool allows_plaintext) {
  call.size = sizeof call;
  call.to = kDaemon;
  call.data = next.payload.data();
  call.data_size = next.payload.size();
  call.timeout_ms = next.timeout_ms;
  call.wait_ms = next.wait_ms;
  call.conversation = call.type = call.silence_ms = 0;
  call.flags &= SLUICE_NESTED | SLUICE_TRACEPARENT | SLUICE_TRACESTATE | SLUICE_TRACE |
                SLUICE_METADATA | SLUICE_FOR_USER;
  call.flags |= SLUICE_ANSWER_WANTED | SLUICE_AWAITED | SLUICE_PATIENT;
  sluice_event event{};
  const std::uint64_t id = sluice_submit(agent, &call, &event.error);
  if (id != 0 && sluice_wait(agent, id, &event, -1) != 1)
    return std::unexpected(Failure{.reason = SLUICE_CLOSED,
                                   .delivered = SLUICE_MAYBE_DELIVERED,
                                   .text = "this agent was closed"});
  decltype(Reply::message) message(event.message, sluice_free);
  if (event.kind != SLUICE_EVENT_REPLY) {
    const sluice_error& error = event.error;
    return std::unexpected(Failure{.reason = static_cast<sluice_reason>(error.reason),
                                   .delivered = static_cast<sluice_delivered>(error.delivered),
                                   .notice = static_cast<NoticeReason>(error.router_reason),
                                   .code = static_cast<std::uint16_t>(error.code),
                                   .text = sluice_error_text(&error)});
  }
  const std::string_view text(static_cast<const char*>(message->data), message->size);
  const sluice_caller* sender = sluice_caller_of(message.get());
  auto reply = sender != nullptr ? Reply::read(text, sender) : reply_in(text, allows_plaintext);
  if (reply) reply->message = std::move(message);
  return reply;
}

}  // namespace

JobStatus JobStatus::of(const jobs::Fields& fields, std::string_view history) {
  JobStatus status;
  status.id = field(fields, "id");
  status.to = field(fields, "to");
  status.service = field(fields, "service");
  status.user = field(fields, "user");
  status.metadata = field(fields, "metadata");
  status.state = field(fields, "state");
  status.attempt = leading_number<std::uint32_t>(field(fields, "attempt"));
  status.due_ms = ms_in(field(fields, "due"));
  status.ends_ms = ms_in(field(fields, "ends"));
  status.type = leading_number<std::uint16_t>(field(fields, "type"));
  status.from = parse_id(field(fields, "from")).value_or(Id{});
  status.warning = field(fields, "warning");
  status.error = error_in(fields);
  status.key = field(fields, "key");
  if (fields.contains("size")) status.size = leading_number<std::uint64_t>(field(fields, "size"));
  status.submitted_ms = ms_in(field(fields, "submitted"));
  status.pass = field(fields, "pass");
  status.obstacle = field(fields, "obstacle");
  if (fields.contains("revoked")) status.is_revoked = field(fields, "revoked") == "1";
  status.has_expired_pass = field(fields, "revoked") == "expired";
  while (!history.empty()) {
    if (const auto line = jobs::take_line(history)) {
      status.history.push_back({leading_number<std::uint32_t>(field(*line, "attempt")),
                                std::string(field(*line, "worker")), ms_in(field(*line, "started")),
                                ms_in(field(*line, "ended")), error_in(*line)});
    }
  }
  return status;
}

std::expected<JobPage, Failure> JobPage::of(const Reply& reply) {
  JobPage page;
  page.next = field(reply.fields, "next");
  for (std::string_view paused = field(reply.fields, "paused"); !paused.empty();)
    page.paused.emplace_back(cut(paused, '\n'));
  for (std::string_view lines = reply.bytes; !lines.empty();) {
    const auto line = reply_in(cut(lines, '\n'), true);
    if (!line) return std::unexpected(line.error());
    page.jobs.push_back(JobStatus::of(line->fields));
  }
  return page;
}

std::optional<Failure> JobStatus::why_no_result() const {
  if (state == "done") return std::nullopt;
  if (state == "failed" && error) return error;
  Failure failure{
      .reason = SLUICE_REFUSED, .delivered = SLUICE_MAYBE_DELIVERED, .text = "the job has failed"};
  if (is_open()) {
    failure.reason = SLUICE_TIMEOUT;
    failure.retryable = true;
    failure.text = "no result within the time limit; the job is still " + state;
  } else if (state == "cancelled") {
    failure.reason = SLUICE_CANCELLED;
    failure.text = "the job was cancelled";
  }
  return failure;
}

std::expected<Reply, Failure> Reply::read(std::string_view text, const sluice_caller* sender) {
  return reply_in(text, sender != nullptr && sender->service == jobs::kDaemonService);
}

std::string seconds_text(std::uint64_t ms) {
  return std::to_string(ms / 1000) + '.' + std::to_string(1000 + ms % 1000).substr(1);
}

Operation::Operation(const Request& request, std::uint64_t now_ns)
    : deadline_ns_(request.timeout_ms == 0 ? UINT64_MAX : now_ns + request.timeout_ms * kNsPerMs),
      resend_until_ns_(deadline_ns_),
      pause_ns_(50 * kNsPerMs),
      is_result_(request.op == "result"),
      is_persistent_(is_result_ || request.op == "load" || request.op == "save" ||
                     request.op == "retry_delay"),
      has_random_key_(request.op == "submit" && !request.fields.contains("key")) {
  const std::uint64_t wait_ns =
      (request.wait_ms == 0 ? kDefaultWaitMs : request.wait_ms) * kNsPerMs;
  if (!is_persistent_) resend_until_ns_ = std::min(deadline_ns_, now_ns + wait_ns);
  jobs::LineWriter line;
  line.add("op", request.op);
  for (const auto& [name, value] : request.fields)
    line.add(name, value);
  if (has_random_key_) line.add("key", hex_of(random_bytes<16>()));
  payload_ = line.finish(request.bytes);
  line_bytes_ = payload_.find('\n');
}

Operation::Call Operation::next_call(std::uint64_t now_ns) {
  const std::uint32_t left_ms = ms_until(deadline_ns_, now_ns, UINT32_MAX - kGraceMs);
  if (is_result_) {
    payload_.resize(line_bytes_);
    payload_ += "&wait=" + seconds_text(std::min(left_ms, jobs::kLongestPollMs)) + '\n';
  }
  const std::uint32_t timeout_ms = is_result_ ? left_ms + kGraceMs : std::max(left_ms, 1U);
  return {.payload = payload_,
          .timeout_ms = deadline_ns_ == UINT64_MAX ? 0 : timeout_ms,
          .wait_ms = std::max(ms_until(resend_until_ns_, now_ns, kMissingMs), 1U)};
}

std::expected<std::uint64_t, Failure> Operation::after_failure(Failure failure,
                                                               std::uint64_t now_ns) {
  const auto code = static_cast<jobs::Code>(failure.code);
  const bool is_down = is_outage(failure);
  if ((is_down || failure.code == 0) && failure.delivered != SLUICE_NOT_DELIVERED)
    may_have_arrived_ = true;
  const std::uint64_t pause_ns = std::exchange(pause_ns_, std::min(2 * pause_ns_, kNsPerSecond));
  // Too many calls wait for results. The call at the deadline does not wait, so it is accepted.
  if (is_result_ && code == jobs::Code::kLimit && now_ns < deadline_ns_)
    return std::min(pause_ns, deadline_ns_ - now_ns);
  // The last call needs some time too, or its timeout would hide the cause.
  if (is_down && (is_persistent_ || code != jobs::Code::kStoreFailing) &&
      now_ns + 200 * kNsPerMs < resend_until_ns_) {
    return std::min(pause_ns, (resend_until_ns_ - now_ns) / 2);
  }
  if (failure.code != 0) failure.reason = reason_of(code);
  failure.delivered = may_have_arrived_ ? SLUICE_MAYBE_DELIVERED : SLUICE_NOT_DELIVERED;
  failure.retryable =
      (is_down || code == jobs::Code::kLimit) && !(has_random_key_ && may_have_arrived_);
  if (failure.reason == SLUICE_UNREACHABLE) {
    failure.text =
        "sluice-jobs is unreachable; check `sluice status` on a router, or enable jobs for this "
        "tenant with `sluice setup --jobs` (" +
        failure.text + ')';
  }
  return std::unexpected(std::move(failure));
}

bool Operation::ends_with(const Reply& reply, std::uint64_t now_ns) const {
  return !is_result_ || now_ns >= deadline_ns_ || !JobStatus::of(reply.fields).is_open();
}

std::expected<Reply, Failure> perform(sluice_agent* agent, const Request& request,
                                      const sluice_call& base) {
  // Only a worker that cannot encrypt gets its attempts and checkpoints in plaintext.
  const bool allows_plaintext =
      request.fields.contains("token") && sluice_caller_of(base.parent) == nullptr;
  Operation operation(request, monotonic_ns());
  for (;;) {
    auto reply = call_daemon(agent, operation.next_call(monotonic_ns()), base, allows_plaintext);
    if (reply && operation.ends_with(*reply, monotonic_ns())) return reply;
    if (reply) continue;
    auto pause_ns = operation.after_failure(std::move(reply.error()), monotonic_ns());
    // An earlier call has deleted the job, but its reply was lost.
    if (!pause_ns && request.op == "delete" && pause_ns.error().delivered != SLUICE_NOT_DELIVERED &&
        pause_ns.error().code == std::to_underlying(jobs::Code::kNotFound))
      return Reply();
    if (!pause_ns) return std::unexpected(std::move(pause_ns.error()));
    std::this_thread::sleep_for(std::chrono::nanoseconds(*pause_ns));
  }
}

}  // namespace sluice::job_client
