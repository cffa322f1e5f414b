#include "sdk/core/local/attachment.hpp"

#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstring>

#include "sdk/core/engine/common/timers.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/passed_descriptors.hpp"

namespace sluice::agentlib {
namespace {

using agent::LocalGreeting;
using agent::LocalRingPlace;

constexpr std::uint64_t kAskAgainNs = 20 * kNsPerMs;
constexpr std::uint64_t kMostPauseNs = kNsPerSecond;
constexpr std::uint64_t kGreetingNs = kNsPerSecond;
constexpr std::size_t kMostBytes = std::size_t{64} << 20;  // of memory
constexpr std::uint32_t kLeastMtu = 576;

// Whether the numbers are consistent with each other and with the size of the memory.
bool is_sound(const LocalGreeting& greeting, int memory) noexcept {
  constexpr std::uint32_t kMost = 1 << 16;
  if (greeting.magic != LocalGreeting::kMagic || !std::has_single_bit(greeting.slots) ||
      greeting.slots > kMost || greeting.slot_bytes > kMost || greeting.mtu < kLeastMtu ||
      greeting.slot_bytes < greeting.mtu + sizeof(EthernetHeader) + LocalRingPlace::kLengthBytes ||
      greeting.slot_bytes % kCacheLineBytes != 0) {
    return false;
  }
  const std::size_t bytes = 2 * LocalRingPlace::bytes(greeting.slots, greeting.slot_bytes);
  struct stat found{};
  return bytes <= kMostBytes && ::fstat(memory, &found) == 0 &&
         found.st_size >= static_cast<off_t>(bytes);
}

void watch(int epoll, int fd) noexcept {
  epoll_event event{.events = EPOLLIN, .data = {.fd = fd}};
  ::epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
}

}  // namespace

Result<std::unique_ptr<Attachment>> Attachment::create(std::string socket) {
  if (socket.size() >= sizeof(sockaddr_un::sun_path)) {
    return fail(ErrorCode::kInvalidArgument,
                "the path of the router's port is too long: " + socket);
  }
  // Reserves addresses only; this takes no memory until something is mapped into them.
  void* memory = ::mmap(nullptr, kMostBytes, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (memory == MAP_FAILED) {
    return fail(ErrorCode::kExhausted, std::string("out of memory: ") + std::strerror(errno));
  }
  std::unique_ptr<Attachment> made(
      new Attachment(std::move(socket), static_cast<std::byte*>(memory)));
  if (made->epoll_) return made;
  return fail(ErrorCode::kExhausted,
              std::string("no file descriptor is available: ") + std::strerror(errno));
}

Attachment::Attachment(std::string socket, std::byte* memory)
    : socket_(std::move(socket)),
      memory_(memory),
      reader_({memory, 1, kCacheLineBytes}),
      epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}

Attachment::~Attachment() {
  disconnect();
  ::munmap(memory_, kMostBytes);
}

// ---- Attaching: the router greets, and the program asks for the router's MAC address.

void Attachment::go_on(std::uint64_t now_ns) {
  if (reader_.is_broken()) return detach("the router has corrupted the shared memory", now_ns);
  if (std::exchange(has_lost_router_, false)) {
    return detach("the router has closed " + socket_, now_ns);
  }
  if (state_ == State::kGreeting) read_greeting(now_ns);
  if (now_ns < next_ns_) return;
  if (state_ == State::kAsking) {
    ask(now_ns);
  } else if (state_ == State::kGreeting) {
    detach("the router at " + socket_ + " is not responding", now_ns);
  } else if (state_ == State::kDetached) {
    begin(now_ns);
  }
}

void Attachment::begin(std::uint64_t now_ns) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::ranges::copy(socket_, address.sun_path);
  connection_ = UniqueFd(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!connection_ || ::connect(connection_.get(), reinterpret_cast<const sockaddr*>(&address),
                                sizeof address) != 0) {
    return detach("cannot attach to the router at " + socket_ + ": " + std::strerror(errno),
                  now_ns);
  }
  watch(epoll_.get(), connection_.get());
  state_ = State::kGreeting;
  next_ns_ = now_ns + kGreetingNs;
}

// After fork(), a child has the connection, too, so closing it alone would neither end it nor take
// it out of epoll_.
void Attachment::disconnect() noexcept {
  if (!connection_) return;
  ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, connection_.get(), nullptr);
  ::shutdown(connection_.get(), SHUT_RDWR);
  connection_ = UniqueFd();
}

void Attachment::detach(std::string reason, std::uint64_t now_ns) {
  disconnect();
  // Frames that are left in the ring are useless, and would prevent a thread from sleeping.
  ::mmap(memory_, kMostBytes, PROT_READ | PROT_WRITE,
         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED, -1, 0);
  reader_.restart(1, kCacheLineBytes);
  state_ = State::kDetached;
  next_ns_ = now_ns + pause_ns_;
  pause_ns_ = std::min(2 * pause_ns_, kMostPauseNs);
  reason_ = std::move(reason);
}

void Attachment::read_greeting(std::uint64_t now_ns) {
  LocalGreeting greeting;
  std::vector<UniqueFd> handed;
  const auto size = receive_with_descriptors(connection_.get(), greeting, handed);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (size == 0) {
    return detach("the router has no free slot for another program at " + socket_ +
                      "; a local port serves at most 64, so connect further agents through the "
                      "gateway or another port",
                  now_ns);
  }
  if (size != sizeof greeting || handed.size() != 1 || !take(greeting, handed.front())) {
    return detach(socket_ + " does not belong to a router of a compatible version", now_ns);
  }
  ask(now_ns);
}

bool Attachment::take(const LocalGreeting& greeting, const UniqueFd& memory) {
  if (!is_sound(greeting, memory.get())) return false;
  const std::size_t ring_bytes = LocalRingPlace::bytes(greeting.slots, greeting.slot_bytes);
  if (::mmap(memory_, 2 * ring_bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, memory.get(),
             0) == MAP_FAILED) {
    return false;
  }
  reader_.restart(greeting.slots, greeting.slot_bytes);
  writer_ = agent::LocalWriter({memory_ + ring_bytes, greeting.slots, greeting.slot_bytes});
  framing_ = Framing(greeting);
  datagram_bytes_ =
      greeting.mtu - static_cast<std::uint32_t>(sizeof(Ipv4Header) + sizeof(UdpHeader));
  reader_.set_signals(has_signals_);
  state_ = State::kAsking;
  return true;
}

void Attachment::ask(std::uint64_t now_ns) {
  next_ns_ = now_ns + kAskAgainNs;
  reason_ =
      "the router at " + socket_ + " is not responding; its control plane must be running, too";
  std::byte* place = writer_.next();
  if (place == nullptr) return;
  writer_.add(framing_.write_question(place));
  writer_.hand_over();
}

// ---- Frames.

std::size_t Attachment::send(std::span<const Datagram> datagrams) {
  constexpr std::size_t kFrameHead = 3 * kCacheLineBytes;  // all before the body
  std::size_t sent = 0;
  for (; sent < datagrams.size(); ++sent) {
    // After a restart of the router, its port may accept only shorter datagrams. Longer ones are
    // dropped here, and the engine resends their content in smaller pieces.
    if (datagrams[sent].head_bytes + datagrams[sent].body.size() > datagram_bytes_) continue;
    std::byte* place = writer_.next();
    if (place == nullptr) break;
    const Datagram& following = datagrams[std::min(sent + 1, datagrams.size() - 1)];
    writer_.prepare_following(kFrameHead + following.body.size());
    writer_.add(framing_.write(place, datagrams[sent]));
  }
  if (sent == 0) return sent;
  writer_.hand_over();
  return sent;
}

bool Attachment::receive(std::vector<Bytes>& datagrams) {
  if (was_signalled_.exchange(false)) forget_signals();
  if (state_ < State::kAsking) return false;
  reader_.release();
  for (std::size_t i = 0; i < kMostReceived; ++i) {
    const auto frame = reader_.next();
    if (!frame) return false;
    if (const auto datagram = framing_.datagram_in(*frame)) {
      datagrams.push_back(*datagram);
    } else {
      take_other(*frame);
    }
  }
  return true;
}

void Attachment::take_other(Bytes frame) {
  const bool is_question = framing_.takes_question(frame);
  if (state_ == State::kAsking && framing_.knows_router()) {
    state_ = State::kUp;
    has_come_up_ = true;
    pause_ns_ = kFirstPauseNs;
    next_ns_ = kNever;
    reason_.clear();
  }
  std::byte* place = is_question ? writer_.next() : nullptr;
  if (place == nullptr) return;
  writer_.add(framing_.write_answer(place));
  writer_.hand_over();
}

// The order matters: a thread that reads has_signals_ may sleep at once, and then relies on the
// router's signals.
void Attachment::set_signals(bool on) noexcept {
  reader_.set_signals(on);
  has_signals_ = on;
  if (on) was_signalled_ = true;
}

// Reads the bytes that have woken the program. The greeting is for read_greeting().
void Attachment::forget_signals() noexcept {
  if (has_signals_) was_signalled_ = true;
  if (state_ < State::kAsking) return;
  std::array<std::byte, 64> bytes;
  ssize_t size = 0;
  do {
    size = ::recv(connection_.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
  } while (size > 0);
  has_lost_router_ = size == 0 || (errno != EAGAIN && errno != EINTR);
}

}  // namespace sluice::agentlib
