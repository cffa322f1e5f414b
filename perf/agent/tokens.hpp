// The workload `tokens`, which README.md describes: the schedule, the server's pacer and the
// client's statistics, which are the same code for every system. Both programs run on one machine,
// so they share the steady clock. A TokenWriter and the Pacer may be called from any thread.
#pragma once

#include <sys/prctl.h>

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

#include "perf/agent/concurrent.hpp"
#include "perf/agent/peer.hpp"

namespace sluice::perf {

inline constexpr Clock::duration kTokenInterval = std::chrono::milliseconds(25);

// The tokens of one stream. The client sends this as its request.
struct TokenSchedule {
  Clock::time_point first;
  std::int64_t count = 0;
  std::size_t bytes = 0;

  Clock::time_point due(std::int64_t token) const { return first + token * kTokenInterval; }

  std::string encode() const {
    return std::to_string(first.time_since_epoch().count()) + ' ' + std::to_string(count) + ' ' +
           std::to_string(bytes);
  }

  static TokenSchedule decode(const std::string& request) {
    TokenSchedule schedule;
    Clock::rep ticks = 0;
    if (!(std::istringstream(request) >> ticks >> schedule.count >> schedule.bytes))
      throw std::runtime_error("a request contains no schedule of tokens");
    schedule.first = Clock::time_point(Clock::duration(ticks));
    return schedule;
  }
};

// The server's end of a stream. It never blocks, so one slow stream does not delay the others.
class TokenWriter {
 public:
  virtual ~TokenWriter() = default;

  const TokenSchedule& schedule() const noexcept { return schedule_; }

  // Writes the tokens that are due, as far as the system takes them. Returns whether any remain.
  bool catch_up() {
    const std::scoped_lock lock(mutex_);
    const auto now = Clock::now();
    while (next_ < schedule_.count && schedule_.due(next_) <= now) {
      const bool is_last = next_ + 1 == schedule_.count;
      const Outcome outcome = write(token_, !is_last && schedule_.due(next_ + 1) <= now, is_last);
      if (outcome == Outcome::kBlocked) break;
      next_ = outcome == Outcome::kCancelled ? schedule_.count : next_ + 1;
    }
    return next_ < schedule_.count;
  }

 protected:
  enum class Outcome : std::uint8_t { kWritten, kBlocked, kCancelled };

  explicit TokenWriter(const std::string& request)
      : schedule_(TokenSchedule::decode(request)), token_(schedule_.bytes, 'x') {}

  // After kBlocked, the server calls catch_up() as soon as there is room. With `may_batch`, the
  // next token follows immediately.
  virtual Outcome write(const std::string& token, bool may_batch, bool is_last) = 0;

 private:
  TokenSchedule schedule_;
  std::string token_;
  std::mutex mutex_;
  std::int64_t next_ = 0;
};

// Wakes each writer whenever one of its tokens is due, and releases it after the last one.
class Pacer {
 public:
  void add(const std::shared_ptr<TokenWriter>& writer) {
    const std::scoped_lock lock(mutex_);
    writers_.emplace(writer->schedule().first, writer);
    changed_.notify_one();
  }

 private:
  void run(const std::stop_token& stop) {
    ::prctl(PR_SET_TIMERSLACK, 1UL);
    std::unique_lock lock(mutex_);
    const std::stop_callback wake(stop, [this] { changed_.notify_one(); });
    while (!stop.stop_requested()) {
      const auto now = Clock::now();
      const auto due = writers_.empty() ? now + std::chrono::seconds(1) : writers_.begin()->first;
      if (due > now) {
        changed_.wait_until(lock, due);
        continue;
      }
      auto entry = writers_.extract(writers_.begin());
      lock.unlock();
      const bool has_more = entry.mapped()->catch_up();
      entry.key() += kTokenInterval;
      lock.lock();
      if (has_more) writers_.insert(std::move(entry));
    }
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::multimap<Clock::time_point, std::shared_ptr<TokenWriter>> writers_;
  std::jthread thread_{[this](const std::stop_token& stop) { run(stop); }};
};

// The client's end of all streams. Only tokens that are due after the warm-up are measured.
class TokenAges {
 public:
  TokenAges(const Workload& workload, std::int64_t streams)
      : warm_up_tokens_(
            std::max<std::int64_t>(static_cast<std::int64_t>(workload.time / kTokenInterval), 1)),
        received_(static_cast<std::size_t>(streams)) {
    constexpr std::chrono::milliseconds kTimeToOpen(300);
    const auto start = Clock::now() + kTimeToOpen;
    const std::int64_t count = 5 * warm_up_tokens_;
    for (std::int64_t i = 0; i < streams; ++i)
      schedules_.push_back({start + kTokenInterval * i / streams, count, workload.bytes});
    measured_from_ = schedules_.front().due(warm_up_tokens_);
    measured_until_ = schedules_.front().due(count);
    ages_.reserve(static_cast<std::size_t>(streams * count));
  }

  const std::vector<TokenSchedule>& schedules() const noexcept { return schedules_; }

  // A system that cannot keep up would otherwise prolong the run without limit.
  Clock::time_point cutoff() const { return measured_until_ + std::chrono::seconds(1); }

  void add_token(std::size_t stream, std::size_t bytes) {
    if (bytes != schedules_[stream].bytes) throw std::runtime_error("a wrong token");
    const auto now = Clock::now();
    if (measured_from_ <= now && now < measured_until_) ++arrivals_;
    add_age(stream, now);
  }

  // A token that has not arrived counts with its age at the cutoff.
  void print() {
    const std::size_t arrived = ages_.size();
    for (std::size_t stream = 0; stream < schedules_.size(); ++stream)
      while (received_[stream] < schedules_[stream].count)
        add_age(stream, cutoff());
    std::ranges::sort(ages_);
    print_percentiles(ages_);
    const auto due = static_cast<double>(ages_.size());
    print_figure("missing", 100 * (1 - static_cast<double>(arrived) / due), "%");
    print_figure("pace", static_cast<double>(arrivals_) / due, "ratio");
  }

 private:
  void add_age(std::size_t stream, Clock::time_point now) {
    const std::int64_t token = received_[stream]++;
    if (token >= warm_up_tokens_) ages_.emplace_back(now - schedules_[stream].due(token));
  }

  std::int64_t warm_up_tokens_;  // of each stream
  std::vector<std::int64_t> received_;
  std::vector<TokenSchedule> schedules_;
  Clock::time_point measured_from_;
  Clock::time_point measured_until_;
  std::vector<Seconds> ages_;
  std::uint64_t arrivals_ = 0;  // between these two times
};

// The client's read_tokens() opens the streams, and reads until all have ended or until the cutoff.
template <class Client>
void measure_tokens(const Workload& workload) {
  Client client(workload.where);
  // A stream of one token completes the handshakes.
  client.read_tokens({{Clock::now(), 1, workload.bytes}},
                     Clock::now() + std::chrono::milliseconds(kTimeoutMs),
                     [](std::size_t, std::size_t) {});
  TokenAges ages(workload, std::max<std::int64_t>(static_cast<std::int64_t>(number("STREAMS")), 1));
  client.read_tokens(ages.schedules(), ages.cutoff(),
                     [&](std::size_t stream, std::size_t bytes) { ages.add_token(stream, bytes); });
  ages.print();
}

}  // namespace sluice::perf
