// The agents' library. WHERE is an agent's file. The environment variable SERVER names the agent
// or capability that answers, and OFFER a capability that a server offers. CALL_FLAGS is added to
// the flags of each call. README.md describes the rows' settings, such as WORK_MS.
#include <algorithm>
#include <array>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "perf/agent/concurrent.hpp"
#include "perf/agent/peer.hpp"
#include "perf/agent/tokens.hpp"
#include "sluice/agent.h"

namespace {

using sluice::perf::Clock;
using sluice::perf::kTimeoutMs;
using sluice::perf::number;
using sluice::perf::print_figure;
using sluice::perf::Seconds;
using sluice::perf::TokenSchedule;
using sluice::perf::Workload;

// A server subscribes to the values whose remainder modulo SUBSCRIBERS is its variable SHARE.
constexpr std::uint64_t kValues = 1'000'000;

const char* server() {
  const char* name = std::getenv("SERVER");
  return name != nullptr ? name : "bench/agent/server/1";
}

class ModelWriter final : public sluice::perf::TokenWriter {
 public:
  ModelWriter(sluice_agent* agent, sluice_message* request)
      : TokenWriter({static_cast<const char*>(request->data), request->size}),
        agent_(agent),
        request_(request, sluice_free) {}

 private:
  Outcome write(const std::string& token, bool may_batch, bool is_last) override {
    std::uint32_t flags = SLUICE_PART | SLUICE_DONT_WAIT;
    if (may_batch) flags |= SLUICE_BATCH;
    if (is_last) flags |= SLUICE_LAST;
    sluice_error error;
    if (sluice_reply(agent_, request_.get(), token.data(), token.size(), flags, &error) == 0)
      return Outcome::kWritten;
    return error.reason == SLUICE_WOULD_BLOCK ? Outcome::kBlocked : Outcome::kCancelled;
  }

  sluice_agent* agent_;
  std::unique_ptr<sluice_message, void (*)(sluice_message*)> request_;
};

class Agent {
 public:
  explicit Agent(const char* file) {
    sluice_options options{};
    options.size = sizeof options;
    options.file = file;
    options.max_memory = number("MEMORY_MB") << 20;
    check(sluice_open(&options, &agent_, &error_) == 0);
  }
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;
  ~Agent() { sluice_close(agent_); }

  // Unlike the other functions, this one may run in several threads at once.
  std::size_t request(const std::string& payload) {
    sluice_event event{};
    if (flags_ == 0) {
      sluice_request(agent_, server_, payload.data(), payload.size(), kTimeoutMs, &event.message,
                     &event.error);
    } else {
      sluice_call call = call_of(payload, SLUICE_ANSWER_WANTED | SLUICE_AWAITED);
      call.timeout_ms = kTimeoutMs;
      if (const std::uint64_t id = sluice_submit(agent_, &call, &event.error))
        sluice_wait(agent_, id, &event, -1);
    }
    if (event.message == nullptr) throw std::runtime_error(event.error.text);
    const std::size_t size = event.message->size;
    sluice_free(event.message);
    return size;
  }

  // Sends a request to a capability, and returns whether the replica of the previous one has
  // answered it. The replicas take turns, so that happens only within a run.
  bool request_reuses_replica(const std::string& payload) {
    sluice_message* reply = nullptr;
    sluice_request(agent_, server_, payload.data(), payload.size(), kTimeoutMs, &reply, &error_);
    check(reply != nullptr);
    const std::unique_ptr<sluice_message, void (*)(sluice_message*)> owner(reply, sluice_free);
    if (reply->size != payload.size()) throw std::runtime_error("a wrong reply");
    const auto replica = std::to_array(reply->from);
    return std::exchange(replica_, replica) == replica;
  }

  // Each message is acknowledged. They are sent in batches, as the library of NATS does it by
  // itself.
  std::uint64_t messages(const std::string& payload, Clock::time_point until) {
    return call_until(payload, SLUICE_BATCH, sluice::perf::open_messages(payload.size()), until);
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

  template <class OnToken>
  void read_tokens(const std::vector<TokenSchedule>& schedules, Clock::time_point until,
                   const OnToken& on_token) {
    std::map<std::uint64_t, std::size_t> open;  // the stream of each call
    for (std::size_t i = 0; i < schedules.size(); ++i)
      open[submit(call_of(schedules[i].encode(), SLUICE_ANSWER_WANTED | SLUICE_PART))] = i;
    for (sluice_event event; !open.empty() && Clock::now() < until;) {
      if (sluice_next(agent_, &event, 10) != 1) continue;
      if (event.kind == SLUICE_EVENT_FAILED) throw std::runtime_error(event.error.text);
      if (event.kind == SLUICE_EVENT_PART || event.kind == SLUICE_EVENT_REPLY)
        on_token(open.at(event.id), event.message->size);
      if (event.kind == SLUICE_EVENT_REPLY) open.erase(event.id);
      sluice_free(event.message);
    }
    for (const auto& [id, stream] : open)
      sluice_cancel(agent_, id);
  }

  void serve_tokens() {
    sluice::perf::Pacer pacer;
    std::map<std::uint64_t, std::weak_ptr<ModelWriter>> writers;  // by the id of the request
    sluice::perf::report_ready();
    for (sluice_event event; sluice_next(agent_, &event, -1) == 1;) {
      if (event.kind == SLUICE_EVENT_MESSAGE) {
        const auto writer = std::make_shared<ModelWriter>(agent_, event.message);
        writers[event.id] = writer;
        pacer.add(writer);
      } else if (event.kind == SLUICE_EVENT_ROOM) {
        if (const auto writer = writers[event.id].lock()) writer->catch_up();
      }
    }
  }

  // Submits a backlog of requests, and cancels those that are open after `limit`. Returns the
  // replies per second.
  double work_off(const std::string& payload, Seconds limit) {
    constexpr std::size_t kBacklog = 40;
    const sluice_call call = call_of(payload, SLUICE_ANSWER_WANTED);
    const auto begin = Clock::now();
    std::vector<std::uint64_t> ids(kBacklog);
    std::ranges::generate(ids, [&] { return submit(call); });
    Outcomes outcomes;
    while (outcomes.ended < kBacklog && Clock::now() < begin + limit)
      collect(outcomes, 10);
    check(outcomes.failed == 0);
    const double rate = static_cast<double>(outcomes.ended) / Seconds(Clock::now() - begin).count();
    for (const std::uint64_t id : ids)
      sluice_cancel(agent_, id);
    while (outcomes.ended < kBacklog)
      collect(outcomes, -1);
    return rate;
  }

  // Submits `count` messages at once, and returns how many of them have failed.
  std::uint64_t burst(const std::string& payload, std::uint64_t count) {
    const sluice_call call = call_of(payload, 0);
    for (std::uint64_t i = 0; i < count; ++i)
      submit(call);
    Outcomes outcomes;
    while (outcomes.ended < count)
      collect(outcomes, -1);
    if (outcomes.failed != 0) std::fprintf(stderr, "a message has failed: %s\n", error_.text);
    return outcomes.failed;
  }

  // Offers a capability while a request of `occupant`, which is never answered, has the only slot.
  void stay_busy(Agent& occupant) {
    check(sluice_limit(agent_, nullptr, 1, &error_) == 0);
    const std::string payload = "?";
    sluice_call call = call_of(payload, SLUICE_ANSWER_WANTED);
    call.to = sluice_name(agent_);
    occupant.submit(call);
    await_message();
    check(sluice_serve(agent_, std::getenv("OFFER"), &error_) == 0);
    sluice::perf::report_ready();
    await_message();
    throw std::runtime_error("a busy replica has accepted a request");
  }

  void serve() {
    if (work_.count() != 0) check(sluice_limit(agent_, nullptr, 1, &error_) == 0);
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
  struct Outcomes {
    std::uint64_t ended = 0;
    std::uint64_t failed = 0;  // These also count as ended.
  };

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
      check(sluice_publish(agent_, json.data(), json.size(), payload.data(), payload.size(),
                           kTimeoutMs, &recipients, &error_) == 0);
      check(sluice_flush(agent_, kTimeoutMs, &unconfirmed, &error_) == 0);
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
    const sluice_call call = call_of(payload, flags);
    std::uint64_t sent = 0;
    Outcomes outcomes;
    while (outcomes.ended < sent || Clock::now() < until) {
      const bool goes_on = Clock::now() < until;
      for (; goes_on && sent < outcomes.ended + most; ++sent)
        submit(call);
      collect(outcomes, outcomes.ended < sent ? -1 : 0);
      check(outcomes.failed == 0);
    }
    return outcomes.ended;
  }

  sluice_call call_of(const std::string& payload, std::uint32_t flags) const {
    sluice_call call{};
    call.size = sizeof call;
    call.to = server_;
    call.flags = flags | flags_;
    call.data = payload.data();
    call.data_size = payload.size();
    return call;
  }

  std::uint64_t submit(const sluice_call& call) {
    const std::uint64_t id = sluice_submit(agent_, &call, &error_);
    check(id != 0);
    return id;
  }

  // Waits for one event, and then takes all that are there.
  void collect(Outcomes& outcomes, int wait_ms) {
    for (sluice_event event; sluice_next(agent_, &event, wait_ms) == 1; wait_ms = 0) {
      const bool has_failed = event.kind == SLUICE_EVENT_FAILED;
      if (has_failed && outcomes.failed++ == 0) error_ = event.error;
      if (has_failed || event.kind == SLUICE_EVENT_DELIVERED || event.kind == SLUICE_EVENT_REPLY)
        ++outcomes.ended;
      sluice_free(event.message);
    }
  }

  void await_message() {
    sluice_event event;
    while (sluice_next(agent_, &event, -1) == 1 && event.kind != SLUICE_EVENT_MESSAGE) {
    }
  }

  void answer(const sluice_message& request) {
    const std::size_t size =
        sluice::perf::reply_bytes({static_cast<const char*>(request.data), request.size});
    const auto reply = [&](std::uint32_t flags) {
      check(sluice_reply(agent_, &request, request.data, size, flags, &error_) == 0 ||
            error_.reason == SLUICE_CANCELLED);
    };
    std::this_thread::sleep_for(work_);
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
  std::uint32_t flags_ = static_cast<std::uint32_t>(number("CALL_FLAGS"));
  std::chrono::milliseconds work_{number("WORK_MS")};
  sluice_agent* agent_ = nullptr;
  std::uint64_t value_ = 0;
  std::array<std::uint8_t, 16> replica_{};
  sluice_error error_{};
};

void measure_backlog(const Workload& workload) {
  Agent agent(workload.where);
  const std::string payload(workload.bytes, 'x');
  (void)agent.work_off(payload, workload.time);
  print_figure("requests", agent.work_off(payload, 4 * workload.time), "requests/s");
}

// The warm-up lasts for WARM_UP_S, and beyond that until the first run has begun.
void measure_after_warm_up(const Workload& workload) {
  Agent agent(workload.where);
  const std::string payload(workload.bytes, 'x');
  const auto warm = Clock::now() + std::chrono::seconds(number("WARM_UP_S"));
  for (bool has_runs = false; !has_runs || Clock::now() < warm;) {
    has_runs |= agent.request_reuses_replica(payload);
    if (Clock::now() > warm + std::chrono::milliseconds(kTimeoutMs))
      throw std::runtime_error("no run has begun");
  }
  double replies = 0;
  double reused = 0;
  const auto begin = Clock::now();
  do {
    if (agent.request_reuses_replica(payload)) ++reused;
    ++replies;
  } while (Clock::now() < begin + workload.time);
  std::printf("%.6g\n", replies / Seconds(Clock::now() - begin).count());
  print_figure("reused", 100 * reused / replies, "%");
}

double peak_memory_mib(const std::string& process) {
  std::ifstream status("/proc/" + process + "/status");
  for (std::string word; status >> word;)
    if (word == "VmHWM:" && status >> word) return std::stod(word) / 1024;
  throw std::runtime_error("cannot read the memory use of process " + process);
}

void measure_suspended(const Workload& workload) {
  static constexpr std::chrono::seconds kPause(2);  // After 5 s, the receiver would count as lost.
  const auto receiver = static_cast<pid_t>(number("RECEIVER_PID"));
  Agent agent(workload.where);
  const std::string payload(workload.bytes, 'x');
  const auto length = std::chrono::duration_cast<Clock::duration>(workload.time);
  (void)agent.messages(payload, Clock::now() + length);
  if (receiver <= 0 || ::kill(receiver, SIGSTOP) != 0)
    throw std::runtime_error("cannot suspend the process RECEIVER_PID");
  const std::jthread resumer([receiver] {
    std::this_thread::sleep_for(kPause);
    ::kill(receiver, SIGCONT);
  });
  const std::uint64_t count = (number("BURST_MB") << 20) / payload.size();
  print_figure("failed", static_cast<double>(agent.burst(payload, count)), "calls");
  print_figure("sender_memory", peak_memory_mib("self"), "MiB");
  print_figure("receiver_memory", peak_memory_mib(std::to_string(receiver)), "MiB");
}

void measure(const Workload& workload) {
  if (workload.kind == "backlog") return measure_backlog(workload);
  if (workload.kind == "suspended") return measure_suspended(workload);
  if (std::getenv("WARM_UP_S") != nullptr) return measure_after_warm_up(workload);
  if (workload.kind == "tokens") return sluice::perf::measure_tokens<Agent>(workload);
  sluice::perf::ask_concurrently<Agent>(workload);
}

void serve(const char* file) {
  Agent agent(file);
  if (number("MODEL") != 0) return agent.serve_tokens();
  if (number("OCCUPIED") == 0) return agent.serve();
  Agent occupant(file);
  agent.stay_busy(occupant);
}

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Agent>(argc, argv, serve, measure);
}
