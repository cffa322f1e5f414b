// A lease stores only the timestamp of the agent's last request. If that was a query, this cache
// has the timestamp of the registration before it. An entry that was displaced yields the later
// timestamp, which at worst makes the agent repeat a move. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace sluice::controlplane {

class RegistrationTimes {
 public:
  // `request_ns` is the timestamp that the lease of the agent in `slot` has now.
  std::uint64_t get(std::uint32_t slot, std::uint64_t request_ns) const noexcept {
    if (entries_.empty()) return request_ns;
    const Entry& entry = entries_[slot % kEntries];
    return entry.slot == slot && entry.request_ns == request_ns ? entry.registered_ns : request_ns;
  }
  void set(std::uint32_t slot, std::uint64_t request_ns, std::uint64_t registered_ns) {
    entries_.resize(kEntries);
    entries_[slot % kEntries] = {slot, request_ns, registered_ns};
  }

 private:
  static constexpr std::size_t kEntries = 16'384;
  struct Entry {
    std::uint32_t slot = 0;
    std::uint64_t request_ns = 0;
    std::uint64_t registered_ns = 0;
  };

  std::vector<Entry> entries_;
};

}  // namespace sluice::controlplane
