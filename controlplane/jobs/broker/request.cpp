#include "controlplane/jobs/broker/request.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <array>
#include <cmath>
#include <span>
#include "sdk/core/engine/caller/call_options.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/parse_number.hpp"

namespace sluice::jobs {
namespace {

// Removes each field that it reads, and remembers the first error.
class FieldReader {
 public:
  explicit FieldReader(Fields fields) : fields_(std::move(fields)) {}

  bool has(std::string_view name) const { return fields_.contains(name); }
  void reject(std::string why) {
    if (error_.empty()) error_ = std::move(why);
  }
  std::string text(std::string_view name) {
    if (const auto field = fields_.find(name); field != fields_.end())
      return std::move(fields_.extract(field).mapped());
    reject(fmt::format("'{}' is missing", name));
    return {};
  }
  template <class T>
  T number(std::string_view name, T least, T most, T fallback) {
    if (!has(name)) return fallback;
    const auto value = parse_number<T>(text(name));
    if (value && *value >= least && *value <= most) return *value;
    reject(std::is_integral_v<T>
               ? fmt::format("'{}' must be an integer from {} to {}", name, least, most)
               : fmt::format("'{}' must be a number of seconds from {} to 2592000 (30 days)", name,
                             least));
    return fallback;
  }
  std::int64_t duration_ms(std::string_view name, double least_s = 0, double fallback_s = 0) {
    const double seconds = number(name, least_s, 30 * 86'400.0, fallback_s);
    return std::max<std::int64_t>(std::llround(1000 * seconds), seconds > 0 ? 1 : 0);
  }
  std::uint8_t choice(std::string_view name, std::span<const std::string_view> words) {
    const auto found = std::ranges::find(words, text(name));
    if (found != words.end()) return static_cast<std::uint8_t>(found - words.begin());
    reject(fmt::format("'{}' must be one of {}", name, fmt::join(words, ", ")));
    return 0;
  }
  const std::string& finish() {
    if (!fields_.empty())
      reject(fmt::format("this operation has no field '{}'",
                         percent_encoded(fields_.begin()->first.substr(0, 40))));
    return error_;
  }

 private:
  Fields fields_;
  std::string error_;
};

std::string read_destination(FieldReader& fields) {
  std::string to = fields.text("to");
  const auto options = agentlib::options_for(to);
  if (to.contains(agent::kPassPrefix)) fields.reject("the destination contains a pass");
  if (!options) {
    const bool lacks_mark = agentlib::options_for('@' + to).has_value();
    fields.reject(options.error().message() +
                  (lacks_mark ? "; for a capability, write '@' before its name" : ""));
    return {};
  }
  if (options->to.all) fields.reject("a job cannot go to all replicas; use '@' instead of '*'");
  if (!options->expression.empty()) to = '@' + options->expression;
  if (is_reserved(std::string_view(to).substr(options->to.capability ? 1 : 0)))
    fields.reject("a job cannot go to sluice/jobs itself");
  return to;
}

void read_submission(FieldReader& fields, JobRequest& request) {
  request.to = read_destination(fields);
  request.key = fields.text("key");
  if (request.key.empty() || request.key.size() > 255)
    fields.reject("'key' must have 1 to 255 bytes");
  request.delay_ms = fields.duration_ms("delay");
  Terms& terms = request.terms;
  terms.set_attempts(fields.number<std::uint32_t>("attempts", 1, 1000, 15));
  terms.set_attempt_timeout_ms(fields.duration_ms("attempt_timeout"));
  terms.set_lifetime_ms(fields.duration_ms("lifetime", 0.001, 7 * 86'400));
  terms.set_priority(
      fields.number<std::uint32_t>("priority", 0, SLUICE_HIGHEST_PRIORITY, SLUICE_NORMAL_PRIORITY));
  terms.set_type(fields.number<std::uint32_t>("type", 0, UINT16_MAX - 1, 0));
  terms.set_conversation(fields.number<std::uint64_t>("conversation", 0, UINT64_MAX, 0));
}

void read_fields(FieldReader& fields, JobRequest& request) {
  const JobRequest::Operation operation = request.operation;
  if (operation == JobRequest::kSubmit) return read_submission(fields, request);
  if (operation != JobRequest::kSave && !request.bytes.empty())
    fields.reject("this operation takes no data");
  if (operation == JobRequest::kList) {
    if (fields.has("to")) request.to = read_destination(fields);
    if (fields.has("state"))
      request.state = static_cast<State>(fields.choice("state", kStateNames));
    request.after = fields.has("after") ? fields.text("after") : "0";
    request.limit =
        fields.number<std::int64_t>("limit", 1, JobRequest::kMaxListed, JobRequest::kMaxListed);
    request.checks_passes = fields.number("check_passes", 0, 1, 0) == 1;
    return;
  }
  if (operation == JobRequest::kPause || operation == JobRequest::kResume) {
    request.to = read_destination(fields);
    return;
  }
  const auto id = parse_id(fields.text("id"));
  if (!id) fields.reject("the id of a job must be a UUID, as 'submit' returns it");
  request.id = id.value_or(Id());
  if (operation == JobRequest::kResult)
    request.wait_ms = std::min<std::int64_t>(fields.duration_ms("wait"), kLongestPollMs);
  if (operation == JobRequest::kRetry)
    request.keeps_delay = fields.number("keep_delay", 0, 1, 0) == 1;
  if (operation == JobRequest::kRetryDelay) {
    if (!fields.has("delay")) fields.reject("'delay' is missing");
    request.delay_ms = fields.duration_ms("delay");
  }
  if (request.is_from_worker())
    request.token = fields.number<std::uint64_t>("token", 0, UINT64_MAX, 0);
  if (operation == JobRequest::kSave)
    request.number = fields.number<std::uint64_t>("number", 0, UINT64_MAX, 0);
}

}  // namespace

std::expected<JobRequest, Rejection> parse_request(std::string_view message) {
  constexpr std::array<std::string_view, 13> kOperations = {
      "submit", "status", "result",      "cancel",  "retry", "delete", "list",
      "load",   "save",   "retry_delay", "payload", "pause", "resume"};
  const auto reject = [](Code code, std::string text) {
    return std::unexpected(Rejection{code, std::move(text)});
  };
  if (std::min(message.find('\n'), message.size()) > kMaxLineBytes)
    return reject(Code::kInvalid, "the first line of a request can have at most 4 KiB");
  auto line = take_line(message);
  if (!line)
    return reject(Code::kInvalid, "each field must have the form NAME=VALUE, and occur only once");
  FieldReader fields(std::move(*line));
  JobRequest request{
      .operation = static_cast<JobRequest::Operation>(fields.choice("op", kOperations)),
      .bytes = message};
  read_fields(fields, request);
  if (const std::string& error = fields.finish(); !error.empty())
    return reject(Code::kInvalid, error);
  if (request.operation == JobRequest::kSave && message.size() > kMaxCheckpointBytes)
    return reject(Code::kTooLarge, "a checkpoint can have at most 1 MiB");
  if (message.size() > kMaxPayloadBytes)
    return reject(Code::kTooLarge, "the payload of a job can have at most 15 MiB");
  return request;
}

}  // namespace sluice::jobs
