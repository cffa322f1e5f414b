// The way to the receiver of spans. The thread `spans` encodes and posts one batch at a time; a
// post takes 10 s and an answer of 64 KiB at most. Call from one thread.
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
  std::string url;  // empty: there is none
  std::string ca_file;
  std::vector<std::string> headers;  // they may be secret

  friend bool operator==(const SpanReceiver&, const SpanReceiver&) = default;
};

// Reads the files that the settings name. Any thread.
Result<SpanReceiver> read_span_receiver(const config::GatewayTraces& settings);

class SpanSender {
 public:
  // `spans` must outlive it.
  explicit SpanSender(Spans& spans);
  ~SpanSender() { spans_.post = nullptr; }
  SpanSender(const SpanSender&) = delete;
  SpanSender& operator=(const SpanSender&) = delete;

  // Gives up a post to another receiver.
  void configure(const config::Gateway& settings, SpanReceiver receiver);
  // Is readable while there is something to hand over.
  int fd() const noexcept { return thread_.fd(); }
  void hand_over();
  // Posts what is left, and waits for that, but no longer than 2 s.
  void finish();

 private:
  struct Outcome {
    Result<std::uint64_t> rejected;
    std::string message = {};
    std::optional<std::vector<Span>> to_retry = std::nullopt;
    std::uint64_t retry_after_ns = 0;
  };

  Spans& spans_;
  SpanReceiver receiver_;
  SpanOrigin origin_;
  WebClient client_;  // of the thread
  SideThread<Outcome> thread_{"spans"};
};

}  // namespace sluice::gateway
