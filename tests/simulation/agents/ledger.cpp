#include "tests/simulation/agents/ledger.hpp"

#include <gtest/gtest.h>

#include <array>
#include <string_view>
#include <utility>

namespace sluice::agentlib::fleet {
namespace {

std::string_view as_view(Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace

std::string to_string(const Task& task) {
  constexpr std::array kNames{"by name", "send",       "stream", "in parts",
                              "to any",  "repeatable", "by key", "to all"};
  return std::string(kNames[std::to_underlying(task.kind)]) + ", " + std::to_string(task.bytes) +
         " bytes, from " + std::to_string(task.begun_ns / kNsPerMs) + " to " +
         std::to_string(task.ended_ns / kNsPerMs) + " ms, handled " +
         std::to_string(task.handlers.size()) + " times: " + task.failure.text;
}

std::string Ledger::text_of(std::uint64_t number, std::size_t bytes) {
  std::string text(reinterpret_cast<const char*>(&number), sizeof number);
  for (text += "of its task"; text.size() < bytes;)
    text += text;
  text.resize(bytes);
  return text;
}

std::optional<TraceContext> Ledger::context_of(std::uint64_t number) {
  if (number % 3 == 0) return std::nullopt;
  TraceContext context{.trace_id = {1}};
  store(context.parent_id.data(), number);
  return context;
}

std::uint64_t Ledger::add(Task task) {
  tasks_.push_back(std::move(task));
  return tasks_.size() - 1;
}

Task* Ledger::find(Bytes message) {
  if (message.size() < sizeof(std::uint64_t)) return nullptr;
  const auto number = load<std::uint64_t>(message.data());
  return number < tasks_.size() ? &tasks_[number] : nullptr;
}

void Ledger::handled(std::size_t program, const Id& agent, Bytes message) {
  Task* task = find(message);
  ASSERT_NE(task, nullptr) << "a message that nobody sent";
  EXPECT_TRUE(as_view(message) == text_of(load<std::uint64_t>(message.data()), task->bytes))
      << "a message was changed: " << to_string(*task);
  const bool is_first =
      task->kind == Kind::kAll ? !task->handlers.contains(program) : task->handlers.empty();
  EXPECT_TRUE(is_first ||
              (task->kind == Kind::kRepeatable && task->handlers.size() <= 1 + task->duplicates))
      << "too often: " << to_string(*task);
  EXPECT_TRUE(task->kind != Kind::kByKey || task->owners.contains(agent))
      << "not at the owner of its key: " << to_string(*task);
  task->handlers.insert(program);
}

void Ledger::told(const Event& event, std::uint64_t now_ns) {
  const auto number = reinterpret_cast<std::uint64_t>(event.user);
  Task& task = tasks_[number];
  EXPECT_EQ(task.ended_ns, 0u) << "an event after the end: " << to_string(task);
  if (event.message) {
    if (task.kind == Kind::kAll) task.reply.clear();
    task.reply += as_view({event.message->bytes(), event.message->size});
  }
  if (event.kind == SLUICE_EVENT_PART) return;
  task.ended_ns = now_ns;
  task.failure = event.failure;
  if (event.kind == SLUICE_EVENT_REPLY) {
    EXPECT_TRUE(task.reply == text_of(number, task.bytes)) << "a wrong reply: " << to_string(task);
    EXPECT_FALSE(task.handlers.empty()) << "a reply without a handler: " << to_string(task);
  }
  task.reply = std::string();
}

void Ledger::check() const {
  for (const Task& task : tasks_) {
    if (task.is_orphan) continue;
    EXPECT_NE(task.ended_ns, 0u) << "it never ends: " << to_string(task);
    if (task.failure.reason == SLUICE_OK || task.failure.delivered != SLUICE_NOT_DELIVERED)
      continue;
    EXPECT_TRUE(task.handlers.empty()) << "it was delivered: " << to_string(task);
  }
}

}  // namespace sluice::agentlib::fleet
