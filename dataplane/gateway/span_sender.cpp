#include "dataplane/gateway/span_sender.hpp"

#include <poll.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "config/os/read_file.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/base/version.hpp"

namespace sluice::gateway {
namespace {

// As OpenTelemetry specifies, a malformed list is ignored as a whole.
Attributes attributes_from_environment() {
  const char* const list = std::getenv("OTEL_RESOURCE_ATTRIBUTES");
  const auto parsed = resource_attributes(list != nullptr ? list : "");
  if (!parsed) {
    spdlog::warn("event=variable_ignored name=OTEL_RESOURCE_ATTRIBUTES error=\"{}\"",
                 parsed.error().message());
  }
  Attributes attributes = parsed.value_or(Attributes());
  if (const char* name = std::getenv("OTEL_SERVICE_NAME"); name != nullptr && *name != '\0')
    attributes["service.name"] = name;
  return attributes;
}

}  // namespace

Result<SpanReceiver> read_span_receiver(const config::GatewayTraces& settings) {
  if (settings.url.empty()) return SpanReceiver();
  if (!settings.ca_file.empty()) {
    if (const auto file = InputFile::open(settings.ca_file, UINT64_MAX); !file)
      return fail(file.error(), "gateway.traces.ca-file");
  }
  const auto text = settings.headers_file.empty()
                        ? std::string()
                        : config::read_file(settings.headers_file, kMaxSecretFileBytes);
  if (!text) return fail(text.error(), "gateway.traces.headers-file");
  auto headers = export_headers(*text);
  if (!headers)
    return fail(headers.error(), "gateway.traces.headers-file: " + settings.headers_file);
  return SpanReceiver{settings.url, settings.ca_file, *std::move(headers)};
}

SpanSender::SpanSender(Spans& spans) : spans_(spans) {
  spans_.post = [this](std::vector<Span> batch) {
    thread_.begin([&client = client_, receiver = receiver_, origin = origin_,
                   batch = std::move(batch)](const auto& is_cancelled) mutable -> Outcome {
      const std::string body = export_request(origin, batch);
      WebFailure failure;
      const auto answer = client.ask({.url = receiver.url,
                                      .ca_file = receiver.ca_file,
                                      .headers = receiver.headers,
                                      .body = body,
                                      .until_ns = monotonic_ns() + 10 * kNsPerSecond,
                                      .most_kib = 64},
                                     is_cancelled, &failure);
      const std::string message =
          collector_message(answer.value_or(failure.body), receiver.headers);
      if (answer) return {spans_rejected_in(*answer), message};
      constexpr std::uint64_t kMaxRetryAfterS = 300;
      return {.rejected =
                  fail(answer.error().code(), fmt::format("{}{}{}", answer.error().message(),
                                                          message.empty() ? "" : ": ", message)),
              .to_retry = failure.is_transient ? std::optional(std::move(batch)) : std::nullopt,
              .retry_after_ns = std::min(failure.retry_after_s, kMaxRetryAfterS) * kNsPerSecond};
    });
  };
}

void SpanSender::configure(const config::Gateway& settings, SpanReceiver receiver) {
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  origin_ = {.version = std::string(build::version()), .host = host.data(), .url = settings.url};
  if (!receiver.url.empty()) origin_.overrides = attributes_from_environment();
  spans_.configure(!receiver.url.empty(), settings.traces.sample);
  if (receiver == receiver_) return;
  receiver_ = std::move(receiver);
  thread_.give_up();
  spans_.forget_receiver();
}

void SpanSender::hand_over() {
  auto outcome = thread_.take();
  if (!outcome) return;
  auto& [rejected, message, to_retry, retry_after_ns] = *outcome;
  if (!to_retry) return spans_.posted(rejected, message);
  spans_.retry(*std::move(to_retry), rejected.error(), retry_after_ns);
}

void SpanSender::finish() {
  const std::uint64_t until_ns = monotonic_ns() + 2 * kNsPerSecond;
  spans_.flush();
  for (std::uint64_t now_ns = 0; spans_.is_posting() && (now_ns = monotonic_ns()) < until_ns;) {
    pollfd ready{.fd = fd(), .events = POLLIN, .revents = 0};
    ::poll(&ready, 1, static_cast<int>((until_ns - now_ns) / kNsPerMs + 1));
    hand_over();
  }
  if (spans_.waiting() != 0)
    spdlog::warn("event=spans_dropped count={} reason=\"the gateway stops\"", spans_.waiting());
}

}  // namespace sluice::gateway
