// The program of README.md in C++. One thread reads orders; the others handle messages, or wait for
// a call each.
#include <unistd.h>
#include <sluice/agent.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace {

using Fields = std::map<std::string, std::string>;  // an empty value is left out
using Milliseconds = std::chrono::milliseconds;

struct Order {
  std::string text(const std::string& key) const { return has(key) ? fields.at(key) : ""; }
  bool has(const std::string& key) const { return fields.count(key) != 0; }
  unsigned number(const std::string& key) const {
    return has(key) ? static_cast<unsigned>(std::stoul(text(key))) : 0;
  }
  const char* pointer(const std::string& key) const {
    return has(key) ? fields.at(key).c_str() : nullptr;
  }

  std::string what;
  Fields fields;
};

Order read_order() {
  std::string line;
  if (!std::getline(std::cin, line)) ::_exit(0);
  std::replace(line.begin(), line.end(), '\v', '\n');
  std::istringstream words(line);
  Order order;
  std::getline(words, order.what, '\t');
  for (std::string key; std::getline(words, key, '=');)
    std::getline(words, order.fields[key], '\t');
  return order;
}

void say(std::string line, const Fields& fields = {}) {
  for (const auto& [key, value] : fields)
    if (!value.empty()) line.append("\t").append(key).append("=").append(value);
  std::replace(line.begin(), line.end(), '\n', '\v');
  std::fputs((line + '\n').c_str(), stdout);
  std::fflush(stdout);
}

std::string flag(bool is_set) {
  return is_set ? "1" : "";
}

std::string caller_of(const sluice::Message& message) {
  const auto who = message.caller();
  if (!who) return {};
  return who->name + ' ' + who->service + ' ' + std::to_string(who->tenant) + ' ' + who->pass_id +
         (who->user.empty() ? "" : ' ' + who->user);
}

std::string lines_of(const Fields& entries) {
  std::string lines;
  for (const auto& [key, value] : entries)
    lines.append(lines.empty() ? "" : "\n").append(key).append("=").append(value);
  return lines;
}

Fields entries_in(const std::string& text) {
  std::istringstream lines(text);
  Fields entries;
  for (std::string key; std::getline(lines, key, '=');)
    std::getline(lines, entries[key]);
  return entries;
}

void say_message(const char* what, const Order& order, const sluice::Message& message = {}) {
  say(what, {{"id", order.text("id")},
             {"text", std::string(message.text())},
             {"sender", message.sender()},
             {"caller", caller_of(message)},
             {"traceparent", message.traceparent()}});
}

void say_error(const char* what, const Order& order, const sluice::Error& error) {
  constexpr std::array kReasons{"ok",        "invalid", "unreachable",  "refused",     "busy",
                                "",          "timeout", "lost contact", "restarted",   "too large",
                                "cancelled", "denied",  "closed",       "would block", "system"};
  constexpr std::array kDelivered{"no", "yes", "unknown"};
  say(what, {{"id", order.text("id")},
             {"reason", kReasons.at(error.reason())},
             {"delivered", kDelivered.at(error.delivered())},
             {"retryable", flag(error.retryable())},
             {"code", std::to_string(error.code())},
             {"text", error.what()}});
}

sluice::CallOptions options_of(const Order& order) {
  sluice::CallOptions options;
  options.timeout = Milliseconds(order.number("timeout"));
  if (order.has("priority")) options.priority = order.number("priority");
  if (order.has("conversation"))
    options.conversation = sluice::Conversation(order.text("conversation"));
  options.repeatable = order.has("repeatable");
  options.type = order.number("type");
  options.wait = Milliseconds(order.number("wait"));
  options.silence = Milliseconds(order.number("silence"));
  options.detached = order.has("detached");
  options.lifetime = Milliseconds(order.number("lifetime"));
  options.traceparent = order.text("traceparent");
  options.tracestate = order.text("tracestate");
  options.trace = order.has("trace");
  return options;
}

// Gives the function the agent itself, unless the order has metadata or a user.
template <class Function>
auto in_context(sluice::Agent& agent, const Order& order, const Function& function) {
  if (!order.has("metadata") && !order.has("for_user")) return function(agent);
  sluice::CallContext context;
  if (order.has("metadata")) context.metadata = entries_in(order.text("metadata"));
  if (order.has("for_user")) context.for_user = order.text("for_user");
  sluice::CallsWithContext calls = agent.with(context);
  return function(calls);
}

Fields durable(sluice::Agent& agent, const Order& order) {
  const std::string op = order.text("op");
  const sluice::CallOptions call = options_of(order);
  if (op == "submit") {
    sluice::JobOptions options{.delay = Milliseconds(order.number("delay")),
                               .attempts = order.number("attempts"),
                               .attempt_timeout = Milliseconds(order.number("attempt_timeout")),
                               .lifetime = call.lifetime,
                               .priority = call.priority,
                               .conversation = call.conversation,
                               .type = call.type,
                               .traceparent = call.traceparent};
    if (order.has("key")) options.key = order.text("key");
    const auto submit = [&](auto& calls) {
      return calls.submit(order.text("to"), order.text("data"), options);
    };
    return {{"text", in_context(agent, order, submit).id()}};
  }
  if (op == "list") {
    std::string text;
    for (const auto& job : agent.jobs({SLUICE_JOB_WAITING, order.text("to")}))
      text += job.key + ':' + std::to_string(job.size) + ',';
    return {{"text", text}};
  }
  const sluice::Job job = agent.job(order.text("of"));
  if (op == "user") return {{"user", job.user().value_or("")}};
  if (op == "payload") return {{"text", std::string(job.payload().text())}};
  if (op == "result") {
    const sluice::Message result = job.result(call.timeout);
    return {{"text", std::string(result.text())}, {"sender", result.sender()}};
  }
  constexpr std::array kStates{"", "waiting", "running", "done", "failed", "cancelled"};
  const auto status = op == "status" ? job.status() : op == "cancel" ? job.cancel() : job.retry();
  const auto ms = [](const sluice::JobStatus::Time& time) {
    return time ? std::to_string(time->time_since_epoch() / Milliseconds(1)) : "";
  };
  return {{"state", kStates.at(status.state)},
          {"attempt", std::to_string(status.attempt)},
          {"to", status.to},
          {"due", ms(status.due)},
          {"ends", ms(status.ends)},
          {"error", status.error ? status.error->what() : ""}};
}

Fields checkpoint(const sluice::JobAttempt& attempt, const Order& order) {
  if (order.what == "load") return {{"text", attempt.load().value_or("")}};
  if (order.what == "save") attempt.save(order.text("text"));
  if (order.what == "retry_delay") attempt.set_retry_delay(Milliseconds(order.number("delay")));
  return {};
}

template <class Function, class Subject>
void report_fields(Function function, Subject& subject, const Order& order) try {
  Fields fields = function(subject, order);
  fields["id"] = order.text("id");
  say("done", fields);
} catch (const sluice::Error& error) {
  say_error("failed", order, error);
}

class Program {
 public:
  explicit Program(const sluice_options& options) : agent_(options) {
    agent_.on_warning([](std::string_view text) { say("warning", {{"text", std::string(text)}}); });
    agent_.on_router([](const sluice::Error* error) {
      if (error != nullptr) say("warning", {{"text", error->what()}});
    });
  }

  void run() {
    try {
      agent_.run();
      say("ended");
    } catch (const sluice::Error& error) {
      say_error("ended", {}, error);
    }
  }

  void take(const Order& order) {
    if (order.has("job")) {
      const std::lock_guard guard(mutex_);
      jobs_[order.text("job")].push_back(order);
      added_.notify_all();
    } else if (order.what == "about") {
      say("done", {{"id", order.text("id")},
                   {"name", agent_.name()},
                   {"agent", agent_.id()},
                   {"registered", flag(agent_.registered())}});
    } else if (order.what == "cancel") {
      const std::lock_guard guard(mutex_);
      requests_.at(order.text("id"))->cancel();
    } else if (order.what == "durable") {
      std::thread([this, order] { report_fields(durable, agent_, order); }).detach();
    } else if (order.what == "drain") {
      agent_.drain();
    } else if (order.what == "want" || order.what == "publish" || order.what == "enqueue") {
      aside(order, [this, order] {
        want_or_publish(order);
        return sluice::Message();
      });
    } else {
      aside(order, [this, order] { return order.what == "serve" ? serve(order) : call(order); });
    }
  }

 private:
  // Says how the function has ended, and returns its error.
  template <class Function>
  static std::optional<sluice::Error> report(const Order& order, const Function& function) {
    try {
      say_message("done", order, function());
      return std::nullopt;
    } catch (const sluice::Error& error) {
      say_error("failed", order, error);
      return error;
    }
  }
  template <class Function>
  static void aside(const Order& order, const Function& function) {
    std::thread([order, function] { report(order, function); }).detach();
  }

  void want_or_publish(const Order& order) {
    if (order.has("group"))
      return agent_.want_in_group(order.text("group"), {order.text("selector")});
    if (order.what == "want") return agent_.want({order.text("selector")});
    if (order.what == "publish") {
      agent_.publish(order.text("record"), order.text("data"), {}, order.text("traceparent"),
                     order.text("tracestate"));
      return;
    }
    std::istringstream list(order.text("data"));
    for (std::string data; std::getline(list, data, ',');)
      agent_.enqueue(order.text("record"), data, order.text("traceparent"),
                     order.text("tracestate"));
    say("flushed", {{"text", std::to_string(agent_.flush())}});
  }

  sluice::Message serve(const Order& order) {
    const std::string capability = order.text("capability");
    if (order.has("parallel")) agent_.limit(capability, order.number("parallel"));
    if (order.has("callers")) {
      std::vector<std::string> callers;
      std::istringstream words(order.text("callers"));
      for (std::string word; std::getline(words, word, ',');)
        callers.push_back(word);
      agent_.allow(capability, callers);
    }
    // A lambda that owns a string is never taken for the function of another capability.
    if (order.has("shared")) {
      agent_.serve(capability,
                   [this](const sluice::Message& message) { return handle(message, nullptr); });
    } else if (order.has("parts")) {
      agent_.serve(capability,
                   [this, capability](const sluice::Message& message, sluice::Parts& parts) {
                     const std::string last = handle(message, &parts);
                     if (!last.empty()) parts.write(last);
                   });
    } else {
      agent_.serve(capability, [this, capability](const sluice::Message& message) {
        return handle(message, nullptr);
      });
    }
    return {};
  }

  sluice::Message call(const Order& order) {
    const std::string kind = order.text("kind");
    const std::string to = order.text("to");
    if (kind == "request") return begin_request(order)->get();
    if (kind == "post") agent_.post(to, order.text("data"), options_of(order));
    const auto on_part = [&](const sluice::Message& part) { say_message("part", order, part); };
    in_context(agent_, order, [&](auto& calls) {
      if (kind == "send") calls.send(to, order.text("data"), options_of(order));
      if (kind == "stream") calls.stream(to, order.text("data"), on_part, options_of(order));
    });
    return {};
  }

  std::shared_ptr<sluice::Pending> begin_request(const Order& order) {
    const std::string to = order.text("to");
    const std::string data = order.text("data");
    const std::lock_guard guard(mutex_);
    auto& pending = requests_[order.text("id")];
    if (!order.has("pieces")) {
      return pending =
                 std::make_shared<sluice::Pending>(in_context(agent_, order, [&](auto& calls) {
                   return order.has("eager") ? calls.eager_request(to, data, options_of(order))
                                             : calls.async_request(to, data, options_of(order));
                 }));
    }
    const auto piece_at = [&](std::size_t at) {
      return data.substr(at, std::min(data.find(' ', at), data.size()) + 1 - at);
    };
    pending = std::make_shared<sluice::Pending>(in_context(agent_, order, [&](auto& calls) {
      return calls.begin_request(to, piece_at(0), options_of(order));
    }));
    for (std::size_t at = piece_at(0).size(); at < data.size(); at += piece_at(at).size())
      pending->write(piece_at(at));
    pending->end();
    return pending;
  }

  std::optional<Order> next_order(const std::string& job, const sluice::Message& message) {
    std::unique_lock lock(mutex_);
    std::deque<Order>& orders = jobs_[job];
    while (orders.empty() && !message.cancelled())
      added_.wait_for(lock, Milliseconds(100));
    if (orders.empty()) return std::nullopt;
    Order order = std::move(orders.front());
    orders.pop_front();
    return order;
  }

  // Returns the reply, or its last part.
  std::string handle(const sluice::Message& message, sluice::Parts* parts) {
    std::string job(message.text().substr(0, message.text().find(' ')));
    const auto left = message.time_left();
    const auto attempt = message.job();
    const auto user = message.user();
    say("begun",
        {{"job", job},
         {"attempt", attempt ? attempt->id() + ' ' + std::to_string(attempt->attempt()) : ""},
         {"text", std::string(message.text())},
         {"sender", message.sender()},
         {"caller", caller_of(message)},
         {"metadata", lines_of(message.metadata())},
         {"user", user ? user->service + '/' + user->name : ""},
         {"delegated", flag(user && user->delegated)},
         {"headers", lines_of(message.headers())},
         {"traceparent", message.traceparent()},
         {"tracestate", message.tracestate()},
         {"capability", std::string(message.capability())},
         {"type", std::to_string(message.type())},
         {"priority", std::to_string(message.priority())},
         {"wants_reply", flag(message.wants_reply())},
         {"time_left", left ? std::to_string(left->count()) : ""}});
    if (job.compare(0, 4, "echo") == 0) return job;
    while (const std::optional<Order> order = next_order(job, message)) {
      if (order->what == "reply") return order->text("text");
      if (attempt && order->what == "oversize") {
        std::string huge(17 << 20, 'x');
        if (order->text("text") == "result") return huge;
        attempt->save(huge);
      }
      if (order->what == "part" && parts != nullptr) {
        parts->write(order->text("text"));
      } else if (attempt &&
                 (order->what == "load" || order->what == "save" || order->what == "retry_delay")) {
        report_fields(checkpoint, *attempt, *order);
      } else {
        follow(*order, message);
      }
    }
    say("cancelled", {{"job", job}});
    if (job.compare(0, 9, "lingering") == 0) {
      std::unique_lock lock(mutex_);
      added_.wait(lock, [&] { return !jobs_[job].empty(); });
    }
    return {};
  }

  void call_later(const std::string& task) {
    std::unique_lock lock(mutex_);
    added_.wait(lock, [&] { return !jobs_[task].empty(); });
    const Order order = jobs_[task].front();
    lock.unlock();
    report(order, [&] { return call(order); });
  }

  void follow(const Order& order, const sluice::Message& message) {
    if (order.what == "fail") {
      if (!order.has("code")) throw std::runtime_error(order.text("text"));
      throw sluice::HandlerError(static_cast<int>(order.number("code")), order.text("text"));
    }
    if (order.what == "block") {
      say("blocked", {{"job", order.text("job")}});
      for (;;)
        ::pause();
    }
    if (order.what == "durable") return report_fields(durable, agent_, order);
    if (order.what == "spawn")
      return std::thread([this, task = order.text("task")] { call_later(task); }).detach();
    if (order.has("aside"))
      return aside(order, [pending = begin_request(order)] { return pending->get(); });
    const auto error = report(order, [&] { return call(order); });
    if (error && !message.cancelled()) throw sluice::Error(*error);
  }

  sluice::Agent agent_;
  std::mutex mutex_;
  std::condition_variable added_;
  std::map<std::string, std::deque<Order>> jobs_;
  std::map<std::string, std::shared_ptr<sluice::Pending>> requests_;  // by the id of their order
};

}  // namespace

int main() try {
  const Order first = read_order();
  sluice_options options{};
  options.size = sizeof options;
  options.file = first.pointer("file");
  options.token = first.pointer("pass");
  options.routers = first.pointer("routers");
  options.max_waiting = first.number("max_waiting");
  options.open_timeout_ms = 60'000;
  try {
    Program program(options);
    for (unsigned i = 0; i < first.number("threads"); ++i)
      std::thread([&program] { program.run(); }).detach();
    say("opened");
    for (;;)
      program.take(read_order());
  } catch (const sluice::Error& error) {
    say_error("failed", first, error);
  }
  return 1;
} catch (const std::exception& exception) {
  std::fputs(exception.what(), stderr);
  return 1;
}
