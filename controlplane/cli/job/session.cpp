#include "controlplane/cli/job/session.hpp"

#include <algorithm>
#include <future>
#include <utility>

#include "config/without_kernel.hpp"

namespace sluice::cli::job {
namespace {

constexpr std::uint64_t kPassUsedForNs = 20 * kNsPerSecond;
constexpr std::uint64_t kResultPollMs = jobs::kLongestPollMs;
constexpr std::size_t kConcurrentOperations = 32;

}  // namespace

Result<OpenAgent> Session::open_as_operator() const {
  if (c_.args.has("file")) return wrong_usage("--tenant cannot be combined with --file");
  api::IssueJobOperatorPassRequest request;
  request.set_tenant(static_cast<std::uint32_t>(c_.args.number("tenant")));
  const auto issued = c_.client.call(request);
  if (issued)
    return open_agent({.token = issued->pass().c_str(), .routers = issued->port().c_str()});
  if (!config::lacks_kernel(c_.environment.default_config)) return std::unexpected(issued.error());
  return fail(
      issued.error().code(),
      issued.error().message() + "\n'sluice dev' enables jobs at their first use without --tenant",
      issued.error().source());
}

Status Session::connect() {
  const bool is_operator = c_.args.has("tenant");
  if (c_.args.has("read-only")) {
    if (is_operator && !c_.args.has("file")) return {};
    return wrong_usage("--read-only needs --tenant, and cannot be combined with --file");
  }
  if (agent_ && (!is_operator || monotonic_ns() - opened_ns_ < kPassUsedForNs)) return {};
  if (!is_operator) {
    if (auto ok = check_agent_is_given(c_); !ok)
      return wrong_usage(ok.error().message() +
                         "\non a router, --tenant gives access to all jobs of a tenant");
    turn_ = wait_for_turn(c_);
  }
  agent_.reset();
  opened_ns_ = monotonic_ns();
  const std::string path = c_.args.text("file");
  auto opened = is_operator ? open_as_operator()
                            : open_agent({.file = path.empty() ? nullptr : path.c_str()});
  if (!opened) return std::unexpected(opened.error());
  agent_ = std::move(*opened);
  return {};
}

job_client::Request Session::request_for(std::string_view op, jobs::Fields fields) const {
  if (op == "retry" && c_.args.has("keep-delay")) fields["keep_delay"] = "1";
  return {.op = op,
          .fields = std::move(fields),
          .timeout_ms = option_ms(c_, "timeout"),
          .wait_ms = std::max(option_ms(c_, "wait"), 1U)};
}

Result<Reply> Session::view(const job_client::Request& request) {
  api::ViewJobsRequest question;
  question.set_tenant(static_cast<std::uint32_t>(c_.args.number("tenant")));
  question.set_request(std::string(job_client::Operation(request, 0).next_call(0).payload));
  const auto answer = c_.client.call(question);
  if (!answer) return std::unexpected(answer.error());
  std::string_view rest = viewed_ = answer->reply();
  auto fields = jobs::take_line(rest);
  if (!fields) return fail(ErrorCode::kCorrupt, "the reply of sluice-jobs is malformed");
  return Reply{.fields = *std::move(fields), .bytes = rest};
}

Result<Reply> Session::call(const job_client::Request& request, const GivenContext& context) {
  if (c_.args.has("read-only")) return view(request);
  const std::string traceparent = c_.args.text("traceparent");
  sluice_call base{};
  base.flags = SLUICE_TRACEPARENT;
  base.traceparent = traceparent.c_str();
  context.add_to(base);
  auto reply = job_client::perform(agent_.get(), request, base);
  if (reply) return std::move(*reply);
  const auto& failure = reply.error();
  if (failure.reason == SLUICE_INVALID) return wrong_usage(printable(failure.text));
  ErrorCode code = ErrorCode::kUnavailable;
  if (failure.delivered != SLUICE_NOT_DELIVERED) code = ErrorCode::kTimeout;
  if (failure.code == std::to_underlying(jobs::Code::kNotFound)) code = ErrorCode::kNotFound;
  const bool is_outage =
      failure.retryable && failure.code != std::to_underlying(jobs::Code::kLimit);
  return fail(code, printable(failure.text), ErrorSource::kRemote, is_outage);
}

Result<Reply> Session::perform(std::string_view op, jobs::Fields fields, std::string_view bytes,
                               const GivenContext& context) {
  if (auto ok = connect(); !ok) return std::unexpected(ok.error());
  job_client::Request request = request_for(op, std::move(fields));
  request.bytes = bytes;
  return call(request, context);
}

Result<Reply> Session::await_result(const std::string& id) {
  std::uint64_t left_ms = option_ms(c_, "timeout");
  if (left_ms == 0) left_ms = UINT64_MAX;
  for (bool has_warned = false;; left_ms -= kResultPollMs) {
    if (auto ok = connect(); !ok) return std::unexpected(ok.error());
    auto reply = call({.op = "result",
                       .fields = {{"id", id}},
                       .timeout_ms = static_cast<std::uint32_t>(std::min(left_ms, kResultPollMs))});
    const bool goes_on = reply ? JobStatus::of(reply->fields).is_open() : reply.error().retryable();
    if (!goes_on || left_ms <= kResultPollMs) return reply;
    if (!reply && !std::exchange(has_warned, true))
      c_.environment.err("warning: still waiting: " + reply.error().message() + "\n");
  }
}

Status Session::perform_each(std::string_view op, std::span<const std::string> ids,
                             const TakeReply& take) {
  const std::size_t at_once = c_.args.has("read-only") ? 1 : kConcurrentOperations;
  Status ok;
  while (ok && !ids.empty() && c_.can_print()) {
    if (ok = connect(); !ok) break;
    std::vector<std::future<Result<Reply>>> replies;
    for (const std::string& id : ids.first(std::min(ids.size(), at_once)))
      replies.push_back(std::async([this, op, id] { return call(request_for(op, {{"id", id}})); }));
    for (std::size_t i = 0; i < replies.size(); ++i) {
      const auto reply = replies[i].get();
      if (reply || reply.error().code() == ErrorCode::kNotFound) {
        take(ids[i], reply);
      } else if (ok) {
        ok = fail(reply.error(), ids[i]);
      }
    }
    ids = ids.subspan(replies.size());
  }
  return ok;
}

Result<Page> Session::read_page(jobs::Fields query, bool checks_passes) {
  if (checks_passes) query["check_passes"] = "1";
  auto reply = perform("list", query);
  // The daemon of release 0.5.0 rejects that field.
  if (!reply && reply.error().code() == ErrorCode::kInvalidArgument &&
      query.erase("check_passes") != 0)
    reply = perform("list", query);
  if (!reply) return std::unexpected(reply.error());
  auto listed = JobPage::of(*reply);
  if (!listed) return fail(ErrorCode::kCorrupt, listed.error().text);
  Page page{*std::move(listed), {}};
  for (std::string_view lines = reply->bytes; !lines.empty();)
    if (auto line = jobs::take_line(lines); line && line->contains("due_in"))
      page.not_due.insert((*line)["id"]);
  return page;
}

Status Session::each_page(const std::function<Result<bool>(const Page&)>& take,
                          bool checks_passes) {
  const bool needs_passes = c_.args.has("revoked") || c_.args.has("skip-revoked");
  jobs::Fields query;
  for (const char* name : {"state", "to"})
    if (c_.args.has(name)) query[name] = c_.args.text(name);
  for (;;) {
    auto page = read_page(query, checks_passes || needs_passes);
    if (!page) return std::unexpected(page.error());
    // An unanswered check takes seconds, so it is not repeated for the next page.
    if (std::ranges::any_of(page->jobs,
                            [](const auto& job) { return !job.is_revoked.has_value(); })) {
      if (needs_passes) return fail(ErrorCode::kUnavailable, kUncheckedPasses);
      checks_passes = false;
    }
    if (c_.args.has("revoked"))
      std::erase_if(page->jobs, [](const JobStatus& job) { return job.is_revoked != true; });
    const auto goes_on = take(*page);
    if (!goes_on) return std::unexpected(goes_on.error());
    if (!*goes_on || page->next.empty()) return {};
    query["after"] = page->next;
  }
}

}  // namespace sluice::cli::job
