// This part of the C++17 interface gives an agent's events to its handlers. Programs include
// sluice/agent.hpp, and use nothing in this file directly. An Agent shares its Service with the
// threads in run(), and the last of them closes the agent: std::exit() in a handler destroys a
// static Agent while other threads still use it.
#pragma once

#include <sluice/agent.h>
#include <sluice/agent_calls.hpp>
#include <sluice/agent_handlers.hpp>
#include <sluice/agent_message.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace sluice {
inline namespace agent_5 {
namespace agent_detail {

class Service {
 public:
  // The callback gets a router's refusal, or null when the agent is registered again.
  using OnRouter = std::function<void(const Error*)>;
  using OnWarning = std::function<void(std::string_view)>;

  explicit Service(const sluice_options& options) {
    sluice_error error;
    if (sluice_open(&options, &agent_, &error) != 0) throw Error(error);
  }
  ~Service() { sluice_close(agent_); }
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;

  sluice_agent* agent() const noexcept { return agent_; }
  std::atomic<bool>& stopped() noexcept { return stopped_; }

  void set_handler(const std::string& capability, std::shared_ptr<AnyHandler> handler,
                   FunctionId function) {
    const std::lock_guard<std::mutex> guard(mutex_);
    handlers_.add(agent_, capability, std::move(handler), std::move(function));
  }
  void allow(const std::string& capability, HandlerTable::Callers callers) {
    const std::lock_guard<std::mutex> guard(mutex_);
    handlers_.allow(agent_, capability, std::move(callers));
  }
  void set_on_router(OnRouter handler) {
    const std::lock_guard<std::mutex> guard(mutex_);
    on_router_ = std::make_shared<OnRouter>(std::move(handler));
  }
  void set_on_warning(OnWarning handler) {
    const std::lock_guard<std::mutex> guard(mutex_);
    on_warning_ = std::make_shared<OnWarning>(std::move(handler));
  }

  // Handles events until the agent has drained. With `may_fail`, it throws if the routers reject
  // the agent permanently.
  void run(bool may_fail) {
    constexpr int kLookAgainMs = 500;  // Another thread may have got the refusal.
    const Visit visit(*this);
    sluice_event event;
    for (int got = 0; got >= 0;) {
      if (got == 1) handle(event);
      if (may_fail && is_refused_) check_refusal();
      if (ended_by_.load() == std::this_thread::get_id()) return;
      got = sluice_next(agent_, &event, may_fail ? kLookAgainMs : -1);
    }
  }

  bool runs_in_this_thread() const noexcept { return work_of_this_thread().agent == agent_; }
  // Call this when a handler destroys its own Agent, which means that the program is exiting. It
  // fails that handler's request, and waits only briefly for the others, which may depend on it.
  void end_from_within() {
    constexpr std::chrono::seconds kMoment(1);
    constexpr std::string_view kText =
        "the other program exited while it was handling this request";
    std::unique_lock<std::mutex> lock(mutex_);
    ended_by_ = std::this_thread::get_id();
    sluice_drain(agent_);
    if (const sluice_message* message = work_of_this_thread().message) {
      (void)sluice_fail(agent_, message, 0, kText.data(), kText.size(), nullptr);
      sluice_done(message, SLUICE_REFUSE);
    }
    changed_.wait_for(lock, kMoment, [this] { return threads_ == 1; });
  }

 private:
  // Registers the calling thread for as long as it is in run().
  class Visit {
   public:
    explicit Visit(Service& service)
        : service_(service), outer_(std::exchange(work_of_this_thread(), Work{service.agent_})) {
      const std::lock_guard<std::mutex> guard(service_.mutex_);
      ++service_.threads_;
    }
    // While a handler exits, no other thread leaves: main() would return with another status.
    ~Visit() {
      work_of_this_thread() = outer_;
      if (sluice_check(service_.agent_, nullptr) != 0) return;  // A handler has forked.
      std::unique_lock<std::mutex> lock(service_.mutex_);
      --service_.threads_;
      if (service_.ended_by_.load() == std::this_thread::get_id())
        service_.ended_by_ = std::thread::id();
      service_.changed_.notify_all();
      service_.changed_.wait(lock,
                             [this] { return service_.ended_by_.load() == std::thread::id(); });
    }
    Visit(const Visit&) = delete;
    Visit& operator=(const Visit&) = delete;

   private:
    Service& service_;
    Work outer_;
  };

  void check_refusal() const {
    sluice_error error;
    if (sluice_registered(agent_, &error) != 0 && error.retryable == 0) throw Error(error);
  }

  template <class Function>
  std::shared_ptr<Function> current(const std::shared_ptr<Function>& function) {
    const std::lock_guard<std::mutex> guard(mutex_);
    return function;
  }

  void tell_router(const sluice_error& error) {
    is_refused_ = error.reason != SLUICE_OK;
    const std::shared_ptr<OnRouter> handler = current(on_router_);
    if (error.reason == SLUICE_OK) {
      if (handler) (*handler)(nullptr);
    } else if (handler) {
      const Error refusal(error);
      (*handler)(&refusal);
    } else {
      std::fprintf(stderr, "sluice: this agent cannot receive messages: %s\n",
                   sluice_error_text(&error));
    }
  }

  void warn(const std::string& text) {
    if (const std::shared_ptr<OnWarning> handler = current(on_warning_)) return (*handler)(text);
    std::fprintf(stderr, "sluice: %s\n", text.c_str());
  }

  HandlerTable::Found find_handler(const sluice_message& message) {
    const std::lock_guard<std::mutex> guard(mutex_);
    return handlers_.find(agent_, message);
  }

  void handle(const sluice_event& event) {
    if (event.kind == SLUICE_EVENT_ROUTER) return tell_router(event.error);
    if (event.kind == SLUICE_EVENT_WARNING) return warn(sluice_error_text(&event.error));
    if (event.kind != SLUICE_EVENT_MESSAGE) return sluice_free(event.message);
    const auto [handler, admits] = find_handler(*event.message);
    if (!admits) {
      return AnyHandler::refuse(agent_, Message(event.message),
                                "this agent does not accept this message from this caller", 403);
    }
    if (handler && !handler->reads() && (event.message->flags & SLUICE_PART) != 0) {
      // This handler needs whole messages, so the library collects the parts and then delivers the
      // message again.
      if (sluice_join(agent_, event.message, nullptr) != 0) sluice_free(event.message);
      return;
    }
    const Message message(event.message);
    if (!handler) {
      return AnyHandler::refuse(agent_, message, "this agent has no handler for this message");
    }
    work_of_this_thread().message = message.get();
    handler->handle(agent_, message);
    work_of_this_thread().message = nullptr;
  }

  sluice_agent* agent_ = nullptr;
  std::mutex mutex_;
  HandlerTable handlers_;
  std::shared_ptr<OnRouter> on_router_;
  std::shared_ptr<OnWarning> on_warning_;
  std::atomic<bool> stopped_{false};
  std::atomic<bool> is_refused_{false};  // The latest router event was a refusal.
  std::condition_variable changed_;      // This signals a change of `threads_` or `ended_by_`.
  unsigned threads_ = 0;                 // This many threads are in run().
  // This thread has called end_from_within().
  std::atomic<std::thread::id> ended_by_{std::thread::id()};
};

}  // namespace agent_detail
}  // namespace agent_5
}  // namespace sluice
