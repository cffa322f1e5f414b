// NATS with its own C library. WHERE is the server's URL. Messages are not acknowledged: the reply
// to a final request shows that the subscriber has received all of them. For records, that reply
// contains their number. With the variable TLS, the client shows and demands the certificate in
// TLS.crt.
#include <nats/nats.h>
#include <unistd.h>

#include <cstddef>
#include <deque>
#include <memory>
#include <string>

#include "perf/agent/concurrent.hpp"
#include "perf/agent/peer.hpp"

namespace {

using sluice::perf::Clock;

constexpr const char* kTopics = "bench.agent.topic.";
constexpr const char* kReplies = "bench.agent.replies";
constexpr const char* kSubject = "bench.agent.server";

void check(natsStatus status) {
  if (status != NATS_OK) throw std::runtime_error(natsStatus_GetText(status));
}

void use_tls(natsOptions* options, const std::string& path) {
  const std::string certificate = path + ".crt";
  check(natsOptions_SetSecure(options, true));
  check(natsOptions_LoadCATrustedCertificates(options, certificate.c_str()));
  check(natsOptions_LoadCertificatesChain(options, certificate.c_str(), (path + ".key").c_str()));
  check(natsOptions_SetExpectedHostname(options, "bench"));
}

class Connection {
 public:
  explicit Connection(const char* url, bool sends_at_once = false) {
    natsOptions* options = nullptr;
    check(natsOptions_Create(&options));
    const std::unique_ptr<natsOptions, decltype(&natsOptions_Destroy)> owner(options,
                                                                             natsOptions_Destroy);
    check(natsOptions_SetURL(options, url));
    check(natsOptions_SetSendAsap(options, sends_at_once));  // otherwise, a thread sends later
    if (const char* path = std::getenv("TLS")) use_tls(options, path);
    check(natsConnection_Connect(&connection_, options));
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() {
    natsSubscription_Destroy(replies_);
    natsConnection_Destroy(connection_);
  }

  std::size_t request(const std::string& payload) {
    natsMsg* reply = nullptr;
    check(natsConnection_Request(&reply, connection_, kSubject, payload.data(),
                                 static_cast<int>(payload.size()), sluice::perf::kTimeoutMs));
    const auto size = static_cast<std::size_t>(natsMsg_GetDataLength(reply));
    natsMsg_Destroy(reply);
    return size;
  }

  // Several batches are open at once, so that the link is not idle during a confirmation.
  std::uint64_t messages(const std::string& payload, Clock::time_point until) {
    constexpr std::uint64_t kBatches = 8;
    const std::uint64_t count = sluice::perf::open_messages(payload.size()) / kBatches + 1;
    const auto send = [&] { send_batch(kSubject, payload, count); };
    return count * sluice::perf::pipelined(until, send, [&] { await_reply(); }, kBatches);
  }
  std::uint64_t records(const std::string& payload, Clock::time_point until) {
    const std::uint64_t subscribers = sluice::perf::subscribers();
    return publish_until(kTopics + std::to_string(subscribers), subscribers, payload, until);
  }
  std::uint64_t at_once(const std::string& payload, Clock::time_point until) {
    return sluice::perf::pipelined(
        until, [&] { send_request(kSubject, payload); }, [&] { await_reply(); });
  }

  void serve() {
    const auto topics = sluice::perf::topics();
    if (topics.empty()) subscribe(kSubject, answer, nullptr);
    std::deque<std::uint64_t> counts;
    for (const std::string& topic : topics)
      subscribe(kTopics + topic, count_record, &counts.emplace_back());
    check(natsConnection_Flush(connection_));
    sluice::perf::report_ready();
    for (;;)
      ::pause();
  }

 private:
  std::uint64_t publish_until(const std::string& subject, std::uint64_t subscribers,
                              const std::string& payload, Clock::time_point until) {
    return sluice::perf::in_rounds(until, subscribers, [&](std::uint64_t count) {
      send_batch(subject.c_str(), payload, count);
      check(natsConnection_FlushTimeout(connection_, sluice::perf::kTimeoutMs));
      for (std::uint64_t i = 0; i < subscribers; ++i)
        await_count(count);
    });
  }

  void send_batch(const char* subject, const std::string& payload, std::uint64_t count) {
    for (; count != 0; --count) {
      check(natsConnection_Publish(connection_, subject, payload.data(),
                                   static_cast<int>(payload.size())));
    }
    send_request(subject, "?");
  }

  void send_request(const char* subject, const std::string& payload) {
    if (replies_ == nullptr) check(natsConnection_SubscribeSync(&replies_, connection_, kReplies));
    check(natsConnection_PublishRequest(connection_, subject, kReplies, payload.data(),
                                        static_cast<int>(payload.size())));
  }

  void await_reply() {
    natsMsg* reply = nullptr;
    check(natsSubscription_NextMsg(&reply, replies_, sluice::perf::kTimeoutMs));
    natsMsg_Destroy(reply);
  }

  void await_count(std::uint64_t count) {
    natsMsg* reply = nullptr;
    check(natsSubscription_NextMsg(&reply, replies_, sluice::perf::kTimeoutMs));
    const bool is_complete = natsMsg_GetData(reply) == std::to_string(count);
    natsMsg_Destroy(reply);
    if (!is_complete) throw std::runtime_error("a subscriber has missed a record");
  }

  void subscribe(const std::string& subject, natsMsgHandler handler, void* state) {
    natsSubscription* subscription = nullptr;
    check(natsConnection_Subscribe(&subscription, connection_, subject.c_str(), handler, state));
    check(natsSubscription_SetPendingLimits(subscription, -1, -1));
  }

  static void answer(natsConnection* connection, natsSubscription*, natsMsg* message, void*) {
    if (natsMsg_GetReply(message) != nullptr) {
      const std::string_view data(natsMsg_GetData(message), natsMsg_GetDataLength(message));
      natsConnection_Publish(connection, natsMsg_GetReply(message), data.data(),
                             static_cast<int>(sluice::perf::reply_bytes(data)));
    }
    natsMsg_Destroy(message);
  }

  // Answers a request with the number of records since the previous request.
  static void count_record(natsConnection* connection, natsSubscription*, natsMsg* message,
                           void* state) {
    std::uint64_t& count = *static_cast<std::uint64_t*>(state);
    if (const char* reply = natsMsg_GetReply(message)) {
      natsConnection_PublishString(connection, reply, std::to_string(count).c_str());
      count = 0;
    } else {
      ++count;
    }
    natsMsg_Destroy(message);
  }

  natsConnection* connection_ = nullptr;
  natsSubscription* replies_ = nullptr;
};

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Connection>(
      argc, argv, [](const char* url) { Connection(url, true).serve(); },
      sluice::perf::ask_concurrently<Connection>);
}
