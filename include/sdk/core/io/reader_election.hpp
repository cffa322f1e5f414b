// Decides which thread reads an agent's sockets. A waiting thread of the program is preferred. The
// library's thread takes over when nobody has read for kTakeoverNs. While the program is busy, that
// thread checks periodically, so that the program need not wake it after every message. While the
// program is in a long wait, that thread sleeps until an alarm, which the program sets when it
// returns and cancels when it waits again. Has no clock and does no I/O: the caller holds the
// agent's lock, and carries out the results.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "sluice/base/clock.hpp"

namespace sluice::agentlib {

class ReaderElection {
 public:
  static constexpr std::uint64_t kTakeoverNs = 2 * kNsPerMs;

  enum class Reader : std::uint8_t { kNone, kProgram, kLibrary };
  // Who takes over when a thread of the program stops waiting. For kWaiter, the caller wakes a
  // waiting thread. For kLibrary, it sets the alarm to kTakeoverNs.
  enum class Successor : std::uint8_t { kNobody, kWaiter, kLibrary };
  // What the library's thread does next.
  enum class Duty : std::uint8_t { kCheckAgain, kSleep, kRead };

  Reader reader() const noexcept { return reader_; }
  // Elects a thread of the program, unless one reads already. Returns the previous reader. If that
  // is the library's thread, the caller must interrupt its wait.
  Reader claim() noexcept { return std::exchange(reader_, Reader::kProgram); }
  // Ends the turn of this reader, unless another one has taken over.
  void release(Reader reader) noexcept {
    if (reader_ == reader) reader_ = Reader::kNone;
  }
  // Call this when a thread of the program stops waiting, whether or not it has read.
  Successor leave(bool has_waiters) noexcept {
    if (reader_ != Reader::kNone) return Successor::kNobody;
    if (has_waiters) return Successor::kWaiter;
    if (library_ != Library::kAsleep) return Successor::kNobody;
    library_ = Library::kAwaitsAlarm;
    begin_check();
    return Successor::kLibrary;
  }
  // Call this before a thread of the program polls. Returns whether it must cancel the alarm. After
  // a few short waits, the alarm is left to expire, which resumes the periodic checks. That happens
  // at once if the previous long wait was followed by so many short ones.
  bool cancel_alarm() noexcept {
    if (library_ != Library::kAwaitsAlarm || is_busy() || was_busy_) return false;
    library_ = Library::kAsleep;
    return true;
  }

  // Call this whenever any thread reads the sockets, even without an election.
  void count_read() noexcept { ++reads_; }
  std::uint64_t reads() const noexcept { return reads_; }

  // The library's thread calls begin_check(), waits for kTakeoverNs, and calls end_check(). After
  // kSleep, it waits for the alarm, and calls end_sleep() and end_check().
  void begin_check() noexcept { checked_reads_ = reads_; }
  void end_sleep() noexcept { library_ = Library::kAwake; }
  Duty end_check() noexcept {
    if (reads_ != checked_reads_) return Duty::kCheckAgain;
    if (reader_ != Reader::kNone) {
      library_ = Library::kAsleep;
      return Duty::kSleep;
    }
    reader_ = Reader::kLibrary;
    return Duty::kRead;
  }

  // These two enclose a reader's wait on the descriptors. During a takeover, two threads wait.
  void begin_poll(std::uint64_t until_ns) noexcept {
    ++pollers_;
    polls_until_ns_ = std::max(polls_until_ns_, until_ns);
  }
  void end_poll(std::uint64_t waited_ns) noexcept {
    if (waited_ns >= kTakeoverNs) {
      was_busy_ = is_busy();
      short_waits_ = 0;
    } else if (!is_busy()) {
      ++short_waits_;
    }
    if (--pollers_ == 0) polls_until_ns_ = 0;
  }
  bool has_pollers() const noexcept { return pollers_ != 0; }
  // Returns whether the reader must be woken to run a timer that expires at this time. One wake-up
  // suffices for each poll.
  bool shorten_poll(std::uint64_t time_ns) noexcept {
    if (time_ns >= polls_until_ns_) return false;
    polls_until_ns_ = 0;
    return true;
  }

 private:
  enum class Library : std::uint8_t { kAwake, kAsleep, kAwaitsAlarm };

  // Setting and cancelling the alarm costs two system calls. So many pairs cost about as much as
  // the wake-ups of a return to periodic checks.
  static constexpr std::uint8_t kMaxCancellations = 6;

  bool is_busy() const noexcept { return short_waits_ == kMaxCancellations; }

  Reader reader_ = Reader::kNone;
  Library library_ = Library::kAwake;
  // The short waits since the last long one, and whether is_busy() was true before that one.
  std::uint8_t short_waits_ = 0;
  bool was_busy_ = false;
  std::uint32_t pollers_ = 0;
  std::uint64_t polls_until_ns_ = 0;
  std::uint64_t reads_ = 0;
  // The value of `reads_` when the current check began.
  std::uint64_t checked_reads_ = 0;
};

}  // namespace sluice::agentlib
