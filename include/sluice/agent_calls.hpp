// This part of the C++17 interface has the calls that an Agent makes, with their options and their
// results. Programs include sluice/agent.hpp. Any thread may make calls.
#pragma once

#include <sluice/agent.h>
#include <sluice/agent_message.hpp>
#include <sluice/agent_metadata.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace sluice {
inline namespace agent_5 {

class CallsWithContext;
class Job;

namespace agent_detail {

class Calls;

// Describes what a thread in Agent::run() is working on.
struct Work {
  sluice_agent* agent = nullptr;
  const sluice_message* message = nullptr;  // This is set while a handler runs.
};
inline Work& work_of_this_thread() noexcept {
  static thread_local Work work;
  return work;
}

}  // namespace agent_detail

// Represents a call in progress, and cancels it when destroyed. It must not outlive its agent.
class Pending {
 public:
  Pending(sluice_agent* agent, std::uint64_t id) : agent_(agent), id_(id) {}
  Pending(Pending&& other) noexcept : agent_(other.agent_), id_(other.id_.exchange(0)) {}
  Pending& operator=(Pending&& other) noexcept {
    std::swap(agent_, other.agent_);
    id_ = other.id_.exchange(id_);
    return *this;
  }
  ~Pending() {
    if (id_ == 0) return;
    sluice_cancel(agent_, id_);
    for (sluice_event event; id_ != 0 && next(event);)
      sluice_free(event.message);
  }

  // Waits for the reply, or throws the call's Error. Call it only once.
  Message get() {
    sluice_event event;
    if (!next(event)) {
      throw std::logic_error("the reply was fetched already, or the agent is closed");
    }
    if (event.kind == SLUICE_EVENT_FAILED) throw Error(event.error);
    return Message(event.message);
  }
  // Waits for the next part of the reply, after begin_stream(). Returns false after the last one.
  bool read(Message& part) {
    sluice_event event;
    if (!next(event)) return false;
    if (event.kind == SLUICE_EVENT_FAILED) throw Error(event.error);
    part = Message(event.message);
    return id_ != 0 || !part.text().empty();
  }
  // Adds a part to a message that begin_request(), begin_stream() or begin_send() has begun. Waits
  // while the other agent is slow. Returns false if the call has ended; call get() or read() for
  // the result or the error. If the handler answers each part, it cannot take more parts until its
  // answers are read, so read() in one thread while another one writes.
  bool write(std::string_view part) { return add(part, 0); }
  // Works like write(), and also completes the message.
  bool end(std::string_view last = {}) { return add(last, SLUICE_LAST); }
  void cancel() noexcept { sluice_cancel(agent_, id_); }

 private:
  friend class agent_detail::Calls;

  bool add(std::string_view part, std::uint32_t flags) {
    sluice_error error;
    if (sluice_write(agent_, id_, part.data(), part.size(), flags, &error) == 0) return true;
    if (error.reason == SLUICE_CANCELLED) return false;
    throw Error(error);
  }
  // Waits for the next event, the last of which ends the call.
  bool next(sluice_event& event) noexcept {
    const bool got = id_ != 0 && sluice_wait(agent_, id_, &event, -1) == 1;
    if (!got || event.kind != SLUICE_EVENT_PART) id_ = 0;
    return got;
  }

  sluice_agent* agent_;
  std::atomic<std::uint64_t> id_;  // The id is 0 once the call has ended.
};

// With the policy `hash` or `range`, the messages of one conversation go to the same replica.
struct Conversation {
  Conversation() = default;
  explicit Conversation(std::uint64_t number) : key(number) {}
  explicit Conversation(std::string_view name)
      : key(sluice_conversation(name.data(), name.size())) {}

  std::uint64_t key = 0;  // 0 means no conversation.
};

// Each kind of call takes these in place of its timeout:
//
//   agent.request("@store/get", key, {.timeout = 5s, .priority = 6});  // C++20
struct CallOptions {
  // This limits the whole call. With 0, there is no limit while the other agent is alive.
  std::chrono::milliseconds timeout = {};
  // Priorities range from 0 to 7, the most urgent. The default is the parent's priority, or 3.
  std::optional<unsigned> priority = {};
  bool repeatable = false;  // The request is idempotent, so it may be handled twice.
  Conversation conversation = {};
  unsigned type = 0;  // The receiver gets this number, which can be up to 65534.
  // The call waits this long for a missing agent or a first replica. 0 means 2 s.
  std::chrono::milliseconds wait = {};
  // Either side may be silent for this long before the call fails. 0 means 5 s.
  std::chrono::milliseconds silence = {};
  // A handler's request has the deadline of the one that it handles, and is cancelled with it,
  // unless it is detached. A thread that works for a handler names that request as `parent`.
  bool detached = false;
  Message parent = {};
  std::chrono::milliseconds lifetime = {};  // A post is dropped after this time. 0 means no limit.
  // This is a W3C header. If it is empty or invalid, a call that is not detached uses its parent's.
  std::string traceparent = {};
  bool trace = false;           // Routers record the call's first datagrams for `sluice trace`.
  std::string tracestate = {};  // It is ignored without `traceparent`.
};

// Lists the subscribers of a record by their ids.
struct Recipients {
  // These agents have got the message, or for affected(), could get it.
  std::vector<std::string> agents;
  std::map<std::string, Error> failed;
  // These routers did not answer, and may have more subscribers.
  std::vector<std::string> silent_routers;
};

namespace agent_detail {

// This is the base class of Agent. The overloads for CallOptions are templates, so that `{}` means
// the timeout.
class Calls {
 public:
  // With 0, there is no limit while the other agent is alive.
  using Timeout = std::chrono::milliseconds;

  // Sends a request and waits for the reply.
  Message request(const std::string& to, std::string_view data, Timeout timeout = {}) {
    if (handled() != nullptr && to[0] != '*') return request(to, data, CallOptions{timeout});
    sluice_error error;
    sluice_message* reply = nullptr;
    if (sluice_request(agent_, to.c_str(), data.data(), data.size(), ms(timeout), &reply, &error)) {
      throw Error(error);
    }
    return Message(reply);
  }
  template <class = void>
  Message request(const std::string& to, std::string_view data, const CallOptions& options) {
    if (to[0] == '*') return request(to, data);  // This throws an explanation.
    return submit_and_wait(to, data, options, SLUICE_ANSWER_WANTED);
  }
  // Sends a message, and returns when the other agent has it.
  void send(const std::string& to, std::string_view data, Timeout timeout = {}) {
    if (handled() != nullptr) return send(to, data, CallOptions{timeout});
    sluice_error error;
    if (sluice_send(agent_, to.c_str(), data.data(), data.size(), ms(timeout), &error) != 0) {
      throw Error(error);
    }
  }
  template <class = void>
  void send(const std::string& to, std::string_view data, const CallOptions& options) {
    submit_and_wait(to, data, options, 0);
  }
  // Sends one datagram, which is not acknowledged.
  void post(const std::string& to, std::string_view data, const CallOptions& options = {}) {
    sluice_call call = make_call_120(to, data, options);
    call.timeout_ms = ms(options.lifetime);
    sluice_error error;
    if (sluice_post_call(agent_, &call, &error) != 0) throw Error(error);
  }
  // Sends a request, and calls `on_part` with each part of the reply as it arrives. For
  // "*capability", it gets the reply of each replica, until the timeout.
  template <class OnPart>
  void stream(const std::string& to, std::string_view data, OnPart on_part,
              const CallOptions& options = {}) {
    read_parts(submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_PART), on_part);
  }
  template <class OnPart, class Time,
            class = std::enable_if_t<std::is_convertible_v<Time, Timeout>>>
  void stream(const std::string& to, std::string_view data, OnPart on_part, Time timeout) {
    stream(to, data, std::move(on_part), CallOptions{timeout});
  }

  // Pending::get() waits for the reply.
  Pending async_request(const std::string& to, std::string_view data, Timeout timeout = {}) {
    return async_request(to, data, CallOptions{timeout});
  }
  template <class = void>
  Pending async_request(const std::string& to, std::string_view data, const CallOptions& options) {
    return submit(to, data, options, SLUICE_ANSWER_WANTED);
  }
  // Pending::get() returns when the other agent has the message.
  Pending async_send(const std::string& to, std::string_view data, Timeout timeout = {}) {
    return async_send(to, data, CallOptions{timeout});
  }
  template <class = void>
  Pending async_send(const std::string& to, std::string_view data, const CallOptions& options) {
    return submit(to, data, options, 0);
  }
  // These work like async_request() and async_send(), but the call may wait briefly to be sent
  // together with the next ones (see SLUICE_BATCH).
  Pending batch_request(const std::string& to, std::string_view data, Timeout timeout = {}) {
    return batch_request(to, data, CallOptions{timeout});
  }
  template <class = void>
  Pending batch_request(const std::string& to, std::string_view data, const CallOptions& options) {
    return submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_BATCH);
  }
  Pending batch_send(const std::string& to, std::string_view data, Timeout timeout = {}) {
    return batch_send(to, data, CallOptions{timeout});
  }
  template <class = void>
  Pending batch_send(const std::string& to, std::string_view data, const CallOptions& options) {
    return submit(to, data, options, SLUICE_BATCH);
  }
  // These save a round trip to a capability (see SLUICE_EAGER). After eager_stream(),
  // Pending::read() returns the reply in parts.
  Pending eager_request(const std::string& to, std::string_view data,
                        const CallOptions& options = {}) {
    return submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_EAGER);
  }
  Pending eager_stream(const std::string& to, std::string_view data,
                       const CallOptions& options = {}) {
    return submit(to, data, options, SLUICE_ANSWER_WANTED | SLUICE_EAGER | SLUICE_PART);
  }
  // Sends a message in parts: `first`, then those of Pending::write(), up to Pending::end().
  Pending begin_request(const std::string& to, std::string_view first, Timeout timeout = {}) {
    return begin_request(to, first, CallOptions{timeout});
  }
  template <class = void>
  Pending begin_request(const std::string& to, std::string_view first, const CallOptions& options) {
    return submit(to, first, options, SLUICE_ANSWER_WANTED | SLUICE_MORE);
  }
  // Works like begin_request(), but Pending::read() returns the reply in parts.
  Pending begin_stream(const std::string& to, std::string_view first, Timeout timeout = {}) {
    return begin_stream(to, first, CallOptions{timeout});
  }
  template <class = void>
  Pending begin_stream(const std::string& to, std::string_view first, const CallOptions& options) {
    return submit(to, first, options, SLUICE_ANSWER_WANTED | SLUICE_MORE | SLUICE_PART);
  }
  // Streams a one-way message. Pending::get() returns when the other agent has read all of it.
  Pending begin_send(const std::string& to, std::string_view first, Timeout timeout = {}) {
    return begin_send(to, first, CallOptions{timeout});
  }
  template <class = void>
  Pending begin_send(const std::string& to, std::string_view first, const CallOptions& options) {
    return submit(to, first, options, SLUICE_MORE);
  }

  Pending async_request(const std::string& to, std::string_view data, Timeout timeout,
                        Conversation conversation) {
    return async_request(to, data, CallOptions{timeout, {}, false, conversation});
  }
  Pending async_send(const std::string& to, std::string_view data, Timeout timeout,
                     Conversation conversation) {
    return async_send(to, data, CallOptions{timeout, {}, false, conversation});
  }
  Message request(const std::string& to, std::string_view data, Timeout timeout,
                  Conversation conversation) {
    return request(to, data, CallOptions{timeout, {}, false, conversation});
  }

  // These subscribe to and unsubscribe from selectors. A selector such as "order.customer=4711"
  // matches the records in which the field has this value. Both return when the router has stored
  // the change.
  void want(const std::vector<std::string>& selectors, Timeout timeout = {}) {
    change_selectors(sluice_want, selectors, timeout);
  }
  void unwant(const std::vector<std::string>& selectors, Timeout timeout = {}) {
    change_selectors(sluice_unwant, selectors, timeout);
  }
  // Only one member of a group gets each record. Groups belong to the agent's service.
  void want_in_group(const std::string& group, std::vector<std::string> selectors,
                     Timeout timeout = {}) {
    want(in_group(group, std::move(selectors)), timeout);
  }
  void unwant_in_group(const std::string& group, std::vector<std::string> selectors,
                       Timeout timeout = {}) {
    unwant(in_group(group, std::move(selectors)), timeout);
  }
  // Finds the subscribers of a record, which is a JSON object, without sending them anything.
  Recipients affected(std::string_view record, Timeout timeout = {}) {
    sluice_error error;
    sluice_recipients* found = nullptr;
    if (sluice_affected(agent_, record.data(), record.size(), ms(timeout), &found, &error) != 0) {
      throw Error(error);
    }
    return take(found);
  }
  // Sends `data`, or the record itself, to each subscriber of the record, and returns when all have
  // it or have failed.
  Recipients publish(std::string_view record, std::string_view data, Timeout timeout = {}) {
    sluice_error error;
    sluice_recipients* found = nullptr;
    if (sluice_publish(agent_, record.data(), record.size(), data.data(), data.size(), ms(timeout),
                       &found, &error) != 0) {
      throw Error(error);
    }
    return take(found);
  }
  Recipients publish(std::string_view record) { return publish(record, record); }
  Recipients publish(std::string_view record, std::string_view data, Timeout timeout,
                     const std::string& traceparent, const std::string& tracestate = {}) {
    const sluice_record whole = record_of(record, data, traceparent, tracestate);
    sluice_error error;
    sluice_recipients* found = nullptr;
    const std::uint64_t id = sluice_begin_publish(agent_, &whole, ms(timeout), &error);
    if (id == 0 || sluice_await_publish(agent_, id, &found, &error) != 0) throw Error(error);
    return take(found);
  }
  // Publishes in the background, and never waits.
  void enqueue(std::string_view record, std::string_view data, const std::string& traceparent = {},
               const std::string& tracestate = {}) {
    const sluice_record whole = record_of(record, data, traceparent, tracestate);
    sluice_error error;
    if (sluice_enqueue(agent_, &whole, &error) != 0) throw Error(error);
  }
  void enqueue(std::string_view record) { enqueue(record, record); }
  // Waits for the queued records. Returns how many deliveries were dropped or not confirmed.
  std::uint64_t flush(Timeout timeout = {}) {
    sluice_error error;
    std::uint64_t unconfirmed = 0;
    if (sluice_flush(agent_, ms(timeout), &unconfirmed, &error) != 0) throw Error(error);
    return unconfirmed;
  }

  sluice_agent* get() const noexcept { return agent_; }

 protected:
  explicit Calls(sluice_agent* agent) : agent_(agent) {}

 private:
  friend class agent_5::CallsWithContext;
  friend class agent_5::Job;

  // Returns the message whose handler runs in this thread, or nullptr.
  static const sluice_message* handled() noexcept { return work_of_this_thread().message; }

  // The linker keeps one copy of this function for code built with any release's headers, and the
  // return type is no part of its symbol. The name therefore contains the size of the result.
  static sluice_call make_call_120(const std::string& to, std::string_view data,
                                   const CallOptions& options) noexcept {
    sluice_call call{};
    call.size = sizeof call;
    call.to = to.c_str();
    call.data = data.data();
    call.data_size = data.size();
    call.conversation = options.conversation.key;
    call.timeout_ms = ms(options.timeout);
    call.type = options.type;
    call.priority = options.priority.value_or(0);
    call.wait_ms = ms(options.wait);
    call.silence_ms = ms(options.silence);
    if (!options.detached) call.parent = options.parent ? options.parent.get() : handled();
    if (call.parent != nullptr) call.flags |= SLUICE_NESTED;
    if (options.priority) call.flags |= SLUICE_PRIORITY;
    if (!options.traceparent.empty()) {  // Older libraries reject the flag.
      call.traceparent = options.traceparent.c_str();
      call.flags |= SLUICE_TRACEPARENT;
    }
    if (!options.tracestate.empty()) {
      call.tracestate = options.tracestate.c_str();
      call.flags |= SLUICE_TRACESTATE;
    }
    if (options.trace) call.flags |= SLUICE_TRACE;
    if (options.repeatable) call.flags |= SLUICE_REPEATABLE;
    if (call.wait_ms != 0 || call.silence_ms != 0) call.flags |= SLUICE_PATIENT;
    return call;
  }

  Pending submit(const std::string& to, std::string_view data, const CallOptions& options,
                 std::uint32_t flags, const CallContext& context = {}) {
    sluice_call call = make_call_120(to, data, options);
    add_context(call, context);
    call.flags |= flags | SLUICE_AWAITED;
    sluice_error error;
    const std::uint64_t id = sluice_submit(agent_, &call, &error);
    if (id == 0) throw Error(error);
    return Pending(agent_, id);
  }
  // The library borrows the payload instead of copying it, so the call must end on every path.
  Message submit_and_wait(const std::string& to, std::string_view data, const CallOptions& options,
                          std::uint32_t flags, const CallContext& context = {}) {
    Pending pending = submit(to, data, options, flags | SLUICE_BORROW, context);
    const std::uint64_t id = pending.id_;
    try {
      return pending.get();
    } catch (const std::logic_error&) {
      sluice_cancel(agent_, id);
      throw;
    }
  }
  template <class OnPart>
  static void read_parts(Pending pending, OnPart& on_part) {
    for (sluice_event event; pending.next(event);) {
      if (event.kind == SLUICE_EVENT_FAILED) throw Error(event.error);
      const Message part(event.message);
      constexpr std::uint32_t kLastPart = SLUICE_PART | SLUICE_LAST;
      const bool is_end =
          event.kind == SLUICE_EVENT_REPLY || (part.get()->flags & kLastPart) == kLastPart;
      if (!is_end || !part.text().empty()) on_part(part);
    }
  }

  void change_selectors(decltype(&sluice_want) change, const std::vector<std::string>& selectors,
                        Timeout timeout) {
    std::vector<const char*> texts;
    texts.reserve(selectors.size());
    for (const std::string& selector : selectors) {
      if (selector.find('\0') != std::string::npos) {
        throw std::invalid_argument("a selector contains a zero byte");
      }
      texts.push_back(selector.c_str());
    }
    sluice_error error;
    if (change(agent_, texts.data(), texts.size(), ms(timeout), &error) != 0) throw Error(error);
  }
  static std::vector<std::string> in_group(const std::string& group,
                                           std::vector<std::string> selectors) {
    if (group.empty() || group.find('=') != std::string::npos)
      throw std::invalid_argument("the name of a group must not be empty or contain '='");
    for (std::string& selector : selectors)
      selector.insert(0, "=" + group + "=");
    return selectors;
  }
  static sluice_record record_of(std::string_view json, std::string_view data,
                                 const std::string& traceparent, const std::string& tracestate) {
    return {sizeof(sluice_record), json.data(),         json.size(),       data.data(),
            data.size(),           traceparent.c_str(), tracestate.c_str()};
  }
  static Recipients take(sluice_recipients* found) {
    const std::unique_ptr<sluice_recipients, decltype(&sluice_free_recipients)> owner(
        found, sluice_free_recipients);
    Recipients all;
    for (std::size_t i = 0; i < found->count; ++i) {
      const sluice_recipient& one = found->agents[i];
      if (one.error == nullptr) {
        all.agents.emplace_back(one.id);
      } else {
        all.failed.emplace(one.id, Error(*one.error));
      }
    }
    all.silent_routers.assign(found->silent_routers, found->silent_routers + found->silent_count);
    return all;
  }

  // 0 would mean no limit, so the shortest timeout is used for a time that has passed.
  static std::uint32_t ms(Timeout timeout) {
    if (timeout.count() < 0) return 1;
    return static_cast<std::uint32_t>(std::min<Timeout::rep>(timeout.count(), UINT32_MAX));
  }

  sluice_agent* agent_;
};

}  // namespace agent_detail
}  // namespace agent_5
}  // namespace sluice
