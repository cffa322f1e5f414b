// The agents' library. WHERE is an agent's file. The environment variable SERVER names the agent
// that answers.
#include <cstddef>
#include <cstdlib>
#include <string>

#include "perf/agent/peer.hpp"
#include "sluice/agent.h"

namespace {

const char* server() {
  const char* name = std::getenv("SERVER");
  return name != nullptr ? name : "bench/agent/server/1";
}

class Agent {
 public:
  explicit Agent(const char* file) {
    sluice_options options{};
    options.size = sizeof options;
    options.file = file;
    check(sluice_open(&options, &agent_, &error_) == 0);
  }
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;
  ~Agent() { sluice_close(agent_); }

  std::size_t request(const std::string& payload) {
    sluice_message* reply = nullptr;
    check(sluice_request(agent_, server_, payload.data(), payload.size(), 10'000, &reply,
                         &error_) == 0);
    const std::size_t size = reply->size;
    sluice_free(reply);
    return size;
  }

  // Each message is acknowledged; up to kOnTheirWay are in flight at the same time. They are
  // sent in batches, as the library of NATS does it by itself.
  std::uint64_t messages(const std::string& payload, sluice::perf::Clock::time_point until) {
    constexpr std::uint64_t kOnTheirWay = 256;
    sluice_call call{};
    call.size = sizeof call;
    call.to = server_;
    call.flags = SLUICE_BATCH;
    call.data = payload.data();
    call.data_size = payload.size();
    std::uint64_t sent = 0;
    std::uint64_t arrived = 0;
    while (arrived < sent || sluice::perf::Clock::now() < until) {
      const bool goes_on = sluice::perf::Clock::now() < until;
      for (; goes_on && sent < arrived + kOnTheirWay; ++sent)
        check(sluice_submit(agent_, &call, &error_) != 0);
      sluice_event event;
      for (int wait_ms = -1; sluice_next(agent_, &event, wait_ms) == 1; wait_ms = 0) {
        if (event.kind == SLUICE_EVENT_FAILED) throw std::runtime_error(event.error.text);
        arrived += event.kind == SLUICE_EVENT_DELIVERED ? 1 : 0;
      }
    }
    return arrived;
  }

  void serve() {
    sluice_event event;
    while (sluice_next(agent_, &event, -1) == 1) {
      if (event.kind != SLUICE_EVENT_MESSAGE) continue;
      const sluice_message* request = event.message;
      if ((request->flags & SLUICE_ANSWER_WANTED) != 0) {
        check(sluice_reply(agent_, request, request->data, request->size, 0, &error_) == 0);
      }
      sluice_free(event.message);
    }
  }

 private:
  void check(bool good) const {
    if (!good) throw std::runtime_error(error_.text);
  }

  const char* server_ = server();
  sluice_agent* agent_ = nullptr;
  sluice_error error_{};
};

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Agent>(argc, argv, [](const char* file) { Agent(file).serve(); });
}
