// NATS with its own C library. WHERE is the server's URL. Messages are not acknowledged: the reply
// to a final request shows that the subscriber has received all of them.
#include <nats/nats.h>
#include <unistd.h>

#include <cstddef>
#include <memory>
#include <string>

#include "perf/agent/peer.hpp"

namespace {

constexpr const char* kSubject = "bench.agent.server";

void check(natsStatus status) {
  if (status != NATS_OK) throw std::runtime_error(natsStatus_GetText(status));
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
    check(natsConnection_Connect(&connection_, options));
  }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() { natsConnection_Destroy(connection_); }

  std::size_t request(const std::string& payload) {
    natsMsg* reply = nullptr;
    check(natsConnection_Request(&reply, connection_, kSubject, payload.data(),
                                 static_cast<int>(payload.size()), 10'000));
    const auto size = static_cast<std::size_t>(natsMsg_GetDataLength(reply));
    natsMsg_Destroy(reply);
    return size;
  }

  std::uint64_t messages(const std::string& payload, sluice::perf::Clock::time_point until) {
    // A server drops messages for a slow subscriber. So the client regularly sends a request, and
    // waits until the subscriber has replied.
    constexpr std::uint64_t kBetweenRequests = 10'000;
    std::uint64_t count = 0;
    while (sluice::perf::Clock::now() < until) {
      for (std::uint64_t i = 0; i < kBetweenRequests; ++i, ++count) {
        check(natsConnection_Publish(connection_, kSubject, payload.data(),
                                     static_cast<int>(payload.size())));
      }
      (void)request("?");
    }
    return count;
  }

  void serve() {
    natsSubscription* subscription = nullptr;
    check(natsConnection_Subscribe(&subscription, connection_, kSubject, answer, nullptr));
    check(natsSubscription_SetPendingLimits(subscription, -1, -1));
    for (;;)
      ::pause();
  }

 private:
  static void answer(natsConnection* connection, natsSubscription*, natsMsg* message, void*) {
    if (natsMsg_GetReply(message) != nullptr) {
      natsConnection_Publish(connection, natsMsg_GetReply(message), natsMsg_GetData(message),
                             natsMsg_GetDataLength(message));
    }
    natsMsg_Destroy(message);
  }

  natsConnection* connection_ = nullptr;
};

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Connection>(
      argc, argv, [](const char* url) { Connection(url, true).serve(); });
}
