// The agents' library. WHERE is an agent's file. The environment variable SERVER names the agent
// or capability that answers, and OFFER a capability that a server offers.
#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <string>
#include <vector>

#include "perf/agent/peer.hpp"
#include "sluice/agent.h"

namespace {

using sluice::perf::Clock;

// A server subscribes to the values whose remainder modulo SUBSCRIBERS is its variable SHARE.
constexpr std::uint64_t kValues = 1'000'000;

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

  // Each message is acknowledged. They are sent in batches, as the library of NATS does it by
  // itself.
  std::uint64_t messages(const std::string& payload, Clock::time_point until) {
    return call_until(payload, SLUICE_BATCH, 256, until);
  }
  std::uint64_t at_once(const std::string& payload, Clock::time_point until) {
    return call_until(payload, SLUICE_BATCH | SLUICE_ANSWER_WANTED, sluice::perf::kAtOnce, until);
  }
  std::uint64_t parts(const std::string& payload, Clock::time_point until) {
    return call_until(payload, SLUICE_ANSWER_WANTED | SLUICE_PART, 1, until) * sluice::perf::kParts;
  }
  std::uint64_t records(const std::string& payload, Clock::time_point until) {
    const std::uint64_t subscribers = sluice::perf::subscribers();
    const std::string record = R"({"topic":"to-)" + std::to_string(subscribers) + R"("})";
    return publish(payload, subscribers, until, [&]() -> const std::string& { return record; });
  }
  // No value repeats before all others have been used, and each has one subscriber.
  std::uint64_t values(const std::string& payload, Clock::time_point until) {
    return publish(payload, 1, until, [this] {
      return R"({"topic":)" + std::to_string(++value_ * 7919 % kValues) + "}";
    });
  }

  void serve() {
    if (const char* capability = std::getenv("OFFER"))
      check(sluice_serve(agent_, capability, &error_) == 0);
    std::vector<std::string> selectors;
    for (const std::string& topic : sluice::perf::topics())
      selectors.push_back("topic=to-" + topic);
    if (const char* share = std::getenv("SHARE")) {
      for (std::uint64_t n = std::stoull(share); n < kValues; n += sluice::perf::subscribers())
        selectors.push_back("topic=" + std::to_string(n));
    }
    want(selectors);
    sluice::perf::report_ready();
    sluice_event event;
    while (sluice_next(agent_, &event, -1) == 1) {
      if (event.kind != SLUICE_EVENT_MESSAGE) continue;
      if ((event.message->flags & SLUICE_ANSWER_WANTED) != 0) answer(*event.message);
      sluice_free(event.message);
    }
  }

 private:
  // The last record of each round waits for its result, which shows that it had all subscribers.
  template <class Next>
  std::uint64_t publish(const std::string& payload, std::uint64_t subscribers,
                        Clock::time_point until, const Next& next_record) {
    return sluice::perf::in_rounds(until, subscribers, [&](std::uint64_t count) {
      while (--count != 0) {
        const std::string& json = next_record();
        const sluice_record record{sizeof record,  json.data(), json.size(), payload.data(),
                                   payload.size(), nullptr,     nullptr};
        check(sluice_enqueue(agent_, &record, &error_) == 0);
      }
      const std::string& json = next_record();
      sluice_recipients* recipients = nullptr;
      std::uint64_t unconfirmed = 0;
      check(sluice_publish(agent_, json.data(), json.size(), payload.data(), payload.size(), 10'000,
                           &recipients, &error_) == 0);
      check(sluice_flush(agent_, 10'000, &unconfirmed, &error_) == 0);
      const bool is_complete = unconfirmed == 0 && recipients->count == subscribers;
      sluice_free_recipients(recipients);
      if (!is_complete) throw std::runtime_error("a subscriber has missed a record");
    });
  }

  void want(const std::vector<std::string>& selectors) {
    std::vector<const char*> texts(selectors.size());
    std::ranges::transform(selectors, texts.begin(), &std::string::c_str);
    check(sluice_want(agent_, texts.data(), texts.size(), 0, &error_) == 0);
  }

  // Keeps `most` calls on their way, and returns how many have ended.
  std::uint64_t call_until(const std::string& payload, std::uint32_t flags, std::uint64_t most,
                           Clock::time_point until) {
    sluice_call call{};
    call.size = sizeof call;
    call.to = server_;
    call.flags = flags;
    call.data = payload.data();
    call.data_size = payload.size();
    std::uint64_t sent = 0;
    std::uint64_t ended = 0;
    while (ended < sent || Clock::now() < until) {
      const bool goes_on = Clock::now() < until;
      for (; goes_on && sent < ended + most; ++sent)
        check(sluice_submit(agent_, &call, &error_) != 0);
      sluice_event event;
      for (int wait_ms = ended < sent ? -1 : 0; sluice_next(agent_, &event, wait_ms) == 1;
           wait_ms = 0) {
        if (event.kind == SLUICE_EVENT_FAILED) throw std::runtime_error(event.error.text);
        if (event.kind == SLUICE_EVENT_DELIVERED || event.kind == SLUICE_EVENT_REPLY) ++ended;
        sluice_free(event.message);
      }
    }
    return ended;
  }

  void answer(const sluice_message& request) {
    const auto reply = [&](std::uint32_t flags) {
      check(sluice_reply(agent_, &request, request.data, request.size, flags, &error_) == 0);
    };
    if (*static_cast<const char*>(request.data) != sluice::perf::kInParts)
      return reply(SLUICE_BATCH);
    for (std::uint64_t part = 1; part < sluice::perf::kParts; ++part)
      reply(SLUICE_PART | SLUICE_BATCH);
    reply(SLUICE_PART | SLUICE_LAST);
  }

  void check(bool good) const {
    if (!good) throw std::runtime_error(error_.text);
  }

  const char* server_ = server();
  sluice_agent* agent_ = nullptr;
  std::uint64_t value_ = 0;
  sluice_error error_{};
};

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Agent>(argc, argv, [](const char* file) { Agent(file).serve(); });
}
