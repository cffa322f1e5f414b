// Asks something that may take long or never answer, such as a file system or another process, on a
// thread of its own, and keeps the latest answer. No caller waits longer than it has said. Any
// thread; a job must own all that it uses, because one that hangs outlives its probe.
#pragma once

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

namespace sluice::health {

template <class Answer>
class Probe {
 public:
  using Clock = std::chrono::steady_clock;
  using Job = std::function<Answer(const Answer& before)>;

  struct Latest {
    Answer answer;
    std::uint64_t waits_ns = 0;  // for the job that runs; 0: none does
  };

  Probe() : thread_([state = state_] { serve(*state); }) {}
  ~Probe() {
    std::unique_lock lock(state_->mutex);
    state_->stops = true;
    state_->changed.notify_all();
    const bool is_idle = wait_for_job(lock, std::chrono::seconds(1));
    lock.unlock();
    is_idle ? thread_.join() : thread_.detach();
  }
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  // Does nothing while the last job runs.
  void ask(Job job) {
    const std::scoped_lock lock(state_->mutex);
    if (state_->job) return;
    state_->job = std::move(job);
    state_->asked = Clock::now();
    state_->changed.notify_all();
  }

  // Waits for the job that runs, until that is `patience` old.
  Latest latest(Clock::duration patience = {}) const {
    std::unique_lock lock(state_->mutex);
    if (wait_for_job(lock, patience)) return {state_->answer, 0};
    const std::chrono::nanoseconds waits = Clock::now() - state_->asked;
    return {state_->answer, static_cast<std::uint64_t>(waits.count())};
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable changed;
    Job job;  // until it has ended
    Clock::time_point asked;
    Answer answer{};
    bool stops = false;
  };

  bool wait_for_job(std::unique_lock<std::mutex>& lock, Clock::duration patience) const {
    return state_->changed.wait_until(lock, state_->asked + patience, [&] { return !state_->job; });
  }

  // Nobody else writes `job` while it is set, or `answer` at any time.
  static void serve(State& state) {
    ::pthread_setname_np(::pthread_self(), "health-probe");
    std::unique_lock lock(state.mutex);
    while (true) {
      state.changed.wait(lock, [&] { return state.job || state.stops; });
      if (!state.job) return;
      lock.unlock();
      Answer answer = state.job(state.answer);
      lock.lock();
      state.answer = std::move(answer);
      state.job = nullptr;
      state.changed.notify_all();
    }
  }

  std::shared_ptr<State> state_ = std::make_shared<State>();
  std::thread thread_;
};

}  // namespace sluice::health
