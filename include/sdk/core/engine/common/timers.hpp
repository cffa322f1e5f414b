// Timers for very many objects, most of which are postponed before they are due. Postponing costs
// nothing, because the heap is updated only when the old time has come. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace sluice::agentlib {

inline constexpr std::uint64_t kNever = UINT64_MAX;

// The base of an object with one timer. Remove the timer before the object is destroyed.
struct Timed {
  std::uint64_t due_ns = kNever;
  std::size_t place = SIZE_MAX;  // in the heap
};

template <class T>
class Timers {
 public:
  void set(T& object, std::uint64_t due_ns) { set_at(object, due_ns, due_ns); }
  // Like set(), for timers that are usually removed early. Times over a second away are rounded
  // down to steps of 67 ms in the heap, so removing one seldom moves others.
  void set(T& object, std::uint64_t due_ns, std::uint64_t now_ns) {
    constexpr std::uint64_t kStepNs = 1 << 26;
    const bool is_distant = due_ns != kNever && due_ns > now_ns + 16 * kStepNs;
    set_at(object, due_ns, is_distant ? due_ns / kStepNs * kStepNs : due_ns);
  }
  void remove(T& object) {
    const std::size_t at = std::exchange(object.place, SIZE_MAX);
    if (at == SIZE_MAX) return;
    const Entry last = heap_.back();
    heap_.pop_back();
    if (at == heap_.size()) return;
    put(at, last);
    rise(at);
    sink(last.object->place);
  }
  // Removes and returns an object that is due.
  T* take_due(std::uint64_t now_ns) {
    while (!heap_.empty() && heap_.front().due_ns <= now_ns) {
      T* object = heap_.front().object;
      if (object->due_ns <= now_ns) {
        remove(*object);
        return object;
      }
      if (object->due_ns == kNever) {
        remove(*object);
      } else {
        heap_.front().due_ns = object->due_ns;
        sink(0);
      }
    }
    return nullptr;
  }
  // Returns a time that is not later than the first object is due.
  std::uint64_t next_ns() const noexcept { return heap_.empty() ? kNever : heap_.front().due_ns; }

 private:
  struct Entry {
    std::uint64_t due_ns;
    T* object;
  };

  void set_at(T& object, std::uint64_t due_ns, std::uint64_t heap_ns) {
    object.due_ns = due_ns;
    if (object.place != SIZE_MAX) {
      if (due_ns >= heap_[object.place].due_ns) return;
      heap_[object.place].due_ns = heap_ns;
      return rise(object.place);
    }
    if (due_ns == kNever) return;
    heap_.push_back({heap_ns, &object});
    object.place = heap_.size() - 1;
    rise(object.place);
  }
  void put(std::size_t at, const Entry& entry) {
    heap_[at] = entry;
    entry.object->place = at;
  }
  void rise(std::size_t at) {
    const Entry entry = heap_[at];
    for (; at > 0 && heap_[(at - 1) / 2].due_ns > entry.due_ns; at = (at - 1) / 2)
      put(at, heap_[(at - 1) / 2]);
    put(at, entry);
  }
  void sink(std::size_t at) {
    const Entry entry = heap_[at];
    for (std::size_t child = 2 * at + 1; child < heap_.size(); child = 2 * at + 1) {
      if (child + 1 < heap_.size() && heap_[child + 1].due_ns < heap_[child].due_ns) ++child;
      if (heap_[child].due_ns >= entry.due_ns) break;
      put(at, heap_[child]);
      at = child;
    }
    put(at, entry);
  }

  std::vector<Entry> heap_;
};

}  // namespace sluice::agentlib
