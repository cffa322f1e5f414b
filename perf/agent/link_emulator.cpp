// Emulates a network link between pairs of new TAP interfaces, because not every kernel has netem.
// All pairs share one drop-tail queue in each direction, so their traffic competes for the link.
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <deque>
#include <random>
#include <span>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::nanoseconds;

struct Link {
  double round_trip_ms;
  double mbit_per_s;
  double queue_kb;
  double loss_percent;

  nanoseconds delay() const { return nanoseconds(static_cast<long>(round_trip_ms * 1e6 / 2)); }
  nanoseconds time_to_send(double bytes) const {
    return nanoseconds(static_cast<long>(bytes * 8e3 / mbit_per_s));
  }
};

class Direction {
 public:
  Direction(const Link& link, unsigned seed)
      : link_(link), is_lost_(link.loss_percent / 100), random_(seed) {}

  void receive(int from, int to) {
    constexpr int kBurst = 64;
    constexpr double kFramingBytes = 24;  // Ethernet's preamble, checksum and gap
    for (int i = 0; i < kBurst; ++i) {
      const ssize_t size = ::read(from, buffer_.data(), buffer_.size());
      if (size <= 0) return;
      const auto now = Clock::now();
      const bool is_full = idle_at_ > now + link_.time_to_send(link_.queue_kb * 1e3);
      if (is_full || is_lost_(random_)) continue;
      idle_at_ =
          std::max(idle_at_, now) + link_.time_to_send(static_cast<double>(size) + kFramingBytes);
      frames_.push_back({idle_at_ + link_.delay(), to, std::string(buffer_.data(), size)});
    }
  }

  void deliver() {
    for (const auto now = Clock::now(); next_arrival() <= now; frames_.pop_front()) {
      const Frame& frame = frames_.front();
      // EIO means that the interface is still down.
      if (::write(frame.to, frame.bytes.data(), frame.bytes.size()) < 0 && errno != EIO)
        throw std::system_error(errno, std::generic_category(), "cannot deliver a frame");
    }
  }

  bool is_busy() const noexcept { return frames_.size() > 32; }
  Clock::time_point next_arrival() const {
    return frames_.empty() ? Clock::time_point::max() : frames_.front().arrival;
  }

 private:
  struct Frame {
    Clock::time_point arrival;
    int to;
    std::string bytes;
  };

  Link link_;
  std::bernoulli_distribution is_lost_;
  std::mt19937 random_;
  std::deque<Frame> frames_;
  Clock::time_point idle_at_;  // when the queue will be empty
  std::array<char, 65'536> buffer_{};
};

int create_tap(const std::string& name) {
  ifreq request{};
  request.ifr_flags = IFF_TAP | IFF_NO_PI;
  name.copy(request.ifr_name, IFNAMSIZ - 1);
  const int fd = ::open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (fd < 0 || ::ioctl(fd, TUNSETIFF, &request) != 0)
    throw std::system_error(errno, std::generic_category(), "cannot create " + name);
  return fd;
}

[[noreturn]] void forward(const Link& link, std::span<char*> names) {
  constexpr nanoseconds kLongestWait = std::chrono::milliseconds(500);
  std::vector<pollfd> taps;
  taps.reserve(names.size());
  for (const char* name : names)
    taps.push_back({create_tap(name), POLLIN, 0});
  std::array directions{Direction(link, 1), Direction(link, 2)};
  for (;;) {
    const auto next = std::min(directions[0].next_arrival(), directions[1].next_arrival());
    const timespec wait{0, std::clamp(next - Clock::now(), nanoseconds(0), kLongestWait).count()};
    ::ppoll(taps.data(), taps.size(), &wait, nullptr);
    for (std::size_t i = 0; i < taps.size(); ++i)
      if (taps[i].revents != 0) directions[i % 2].receive(taps[i].fd, taps[i ^ 1].fd);
    for (Direction& direction : directions)
      direction.deliver();
    // Like a NIC that moderates its interrupts, a busy link handles its frames in batches.
    if (std::ranges::any_of(directions, &Direction::is_busy))
      std::this_thread::sleep_for(std::chrono::microseconds(100));
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 7 || argc % 2 == 0) {
    std::fprintf(stderr, "usage: %s ROUND_TRIP_MS MBIT_PER_S QUEUE_KB LOSS_PERCENT {TAP TAP}...\n",
                 argv[0]);
    return 2;
  }
  // At a normal priority, frames would be late whenever a polling worker occupies the core.
  if (const sched_param priority{1}; ::sched_setscheduler(0, SCHED_FIFO, &priority) != 0)
    std::perror("the delay may be inexact without a real-time priority");
  try {
    forward({std::stod(argv[1]), std::stod(argv[2]), std::stod(argv[3]), std::stod(argv[4])},
            {argv + 5, argv + argc});
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s: %s\n", argv[0], error.what());
    return 1;
  }
}
