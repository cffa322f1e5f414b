// Exports spans to their receiver, an OTLP collector. The thread `spans` encodes and posts one
// batch at a time. A post is limited to 10 s, and its response to 64 KiB. Use it from one thread
// only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/gateway.hpp"
#include "dataplane/gateway/common/spans.hpp"
#include "dataplane/gateway/side_thread.hpp"
#include "dataplane/gateway/web_client.hpp"

namespace sluice::gateway {

struct SpanReceiver {
  std::string url;  // The URL is empty if tracing is off.
  std::string ca_file;
  std::vector<std::string> headers;  // These header lines may contain secrets.

  friend bool operator==(const SpanReceiver&, const SpanReceiver&) = default;
};

// Reads the files that the settings name. Any thread may call it.
Result<SpanReceiver> read_span_receiver(const config::GatewayTraces& settings);

class SpanSender {
 public:
  // Installs itself as Spans::post. `spans` must outlive the sender.
  explicit SpanSender(Spans& spans);
  ~SpanSender() { spans_.post = nullptr; }
  SpanSender(const SpanSender&) = delete;
  SpanSender& operator=(const SpanSender&) = delete;

  // If the receiver has changed, this cancels the post in progress.
  void configure(const config::Gateway& settings, SpanReceiver receiver);
  // This descriptor becomes readable when hand_over() should be called.
  int fd() const noexcept { return thread_.fd(); }
  // Reports the outcome of a finished post to Spans.
  void hand_over();
  // Posts what is left, and waits for that, but no longer than 2 s.
  void finish();

 private:
  struct Outcome {
    Result<std::uint64_t> rejected;  // This is the number of rejected spans, or the post's error.
    std::string message = {};        // This is the collector's explanation.
    // The batch is returned here after a transient failure.
    std::optional<std::vector<Span>> to_retry = std::nullopt;
    std::uint64_t retry_after_ns = 0;
  };

  Spans& spans_;
  SpanReceiver receiver_;
  SpanOrigin origin_;
  WebClient client_;  // Only the background thread uses the client.
  SideThread<Outcome> thread_{"spans"};
};

}  // namespace sluice::gateway
