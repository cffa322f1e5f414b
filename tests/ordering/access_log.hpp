// Finds data races and uses of freed memory in one execution, with vector clocks. Relacy's own
// detector needs a wrapper type for each variable, and knows no object that has both atomic and
// plain accesses.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

namespace sluice::ordering {

struct Access {
  enum class Kind : std::uint8_t { kRead, kWrite, kFree };

  Kind kind;
  bool is_atomic;
  unsigned thread;
  std::uint64_t time;    // by the thread's own clock
  const void* function;  // an address in it
};

class AccessLog {
 public:
  // Records the access, and returns an earlier one that conflicts with it, or null. `clock` has the
  // latest time of each thread that happens before the access.
  const Access* add(const void* at, std::size_t bytes, const Access& access,
                    std::span<const std::uint64_t> clock) {
    auto address = reinterpret_cast<std::uintptr_t>(at);
    for (const std::uintptr_t end = address + bytes; address < end;) {
      const std::size_t first = address % kLineBytes;
      const std::size_t count = std::min(end - address, kLineBytes - first);
      const std::uint64_t touched = UINT64_MAX >> (kLineBytes - count) << first;
      std::vector<Entry>& line = lines_[address / kLineBytes];
      for (const Entry& entry : line)
        if ((entry.bytes & touched) != 0 && conflicts(entry.access, access, clock))
          return &entry.access;
      std::erase_if(line, [&](const Entry& entry) {
        return (entry.bytes & ~touched) == 0 && entry.access.thread == access.thread &&
               entry.access.kind == access.kind && entry.access.is_atomic == access.is_atomic;
      });
      line.push_back({touched, access});
      address += count;
    }
    return nullptr;
  }

 private:
  static constexpr std::size_t kLineBytes = 64;
  struct Entry {
    std::uint64_t bytes;  // a bit for each byte of the line
    Access access;
  };

  static bool conflicts(const Access& earlier, const Access& later,
                        std::span<const std::uint64_t> clock) {
    if (earlier.kind == Access::Kind::kFree) return true;
    if (earlier.kind == Access::Kind::kRead && later.kind == Access::Kind::kRead) return false;
    return !(earlier.is_atomic && later.is_atomic) && earlier.time > clock[earlier.thread];
  }

  std::unordered_map<std::uintptr_t, std::vector<Entry>> lines_;
};

}  // namespace sluice::ordering
