// What became of each call in a simulation, and the promises that hold whatever goes wrong. A
// broken promise fails the test. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sdk/core/engine/engine.hpp"

namespace sluice::agentlib::fleet {

enum class Kind : std::uint8_t {
  kByName,
  kSend,    // by name, without a reply
  kStream,  // the reply has parts
  kParts,   // the message has parts
  kAny,
  kRepeatable,
  kByKey,
  kAll,
  kCount,
};

struct Task {
  Kind kind = Kind::kByName;
  std::uint64_t key = 0;
  std::size_t bytes = 0;
  std::uint8_t priority = SLUICE_NORMAL_PRIORITY;
  std::uint64_t begun_ns = 0;
  std::uint64_t handled_ns = 0;  // when a handler first began it; 0: none has
  std::uint64_t stopped_ns = 0;  // when that handler ended, or was cancelled
  std::uint64_t ended_ns = 0;    // 0: it is open
  Failure failure;
  std::multiset<std::size_t> handlers;  // programs
  std::size_t duplicates = 0;           // of its plaintext datagram to a capability (guarantee 2)
  std::set<Id> owners;                  // of its key, at the times when it was offered
  std::string reply;                    // as far as it has arrived
  bool is_orphan = false;               // its sender was killed
};

class Ledger {
 public:
  // The message of a task begins with its number; the reply is the same text.
  static std::string text_of(std::uint64_t number, std::size_t bytes);

  // Two of three tasks have one.
  static std::optional<TraceContext> context_of(std::uint64_t number);

  std::uint64_t add(Task task);
  // Returns the task whose message begins with these bytes, or nullptr.
  Task* find(Bytes message);
  Task& operator[](std::uint64_t number) { return tasks_[number]; }
  const std::vector<Task>& tasks() const noexcept { return tasks_; }

  void handled(std::size_t program, const Id& agent, Bytes message);
  // Takes an event of the call whose `user` is the number of its task.
  void told(const Event& event, std::uint64_t now_ns);
  // Call this when nothing is on its way any more.
  void check() const;

 private:
  std::vector<Task> tasks_;
};

std::string to_string(const Task& task);

}  // namespace sluice::agentlib::fleet
