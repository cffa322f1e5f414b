// Agents that share memory with a router on the same host: rings and headers with nonsense in them,
// and a router that is played by the test.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "sdk/core/local/attachment.hpp"
#include "sdk/core/local/framing.hpp"
#include "sluice/agent/local_port.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::agentlib {
namespace {

using agent::LocalGreeting;
using agent::LocalReader;
using agent::LocalRing;
using agent::LocalRingPlace;
using agent::LocalWriter;

constexpr std::uint32_t kSlots = 4;
constexpr std::uint32_t kSlotBytes = 1536;
constexpr MacAddress kRouterMac = {2, 0, 0, 0, 0, 1};

LocalGreeting greeting() {
  return {.magic = LocalGreeting::kMagic,
          .slots = kSlots,
          .slot_bytes = kSlotBytes,
          .mtu = 1500,
          .router = Big32(0x0a000001U),
          .program = Big32(0x0a000002U),
          .message_port = Big16(std::uint16_t{7600}),
          .program_port = Big16(std::uint16_t{10'000}),
          .program_mac = {2, 0, 0, 0, 0, 2},
          .for_gateway = Big16(std::uint16_t{0})};
}

// What the router would be greeted with if it were the program.
LocalGreeting turned() {
  LocalGreeting text = greeting();
  std::swap(text.router, text.program);
  std::swap(text.message_port, text.program_port);
  text.program_mac = kRouterMac;
  return text;
}

struct RingTest : testing::Test {
  alignas(
      kCacheLineBytes) std::array<std::byte, LocalRingPlace::bytes(kSlots, kSlotBytes)> memory{};
  LocalRingPlace place{memory.data(), kSlots, kSlotBytes};
  LocalWriter writer{place};
  LocalReader reader{place};

  bool write(std::uint8_t value) {
    std::byte* to = writer.next();
    if (to == nullptr) return false;
    *to = std::byte{value};
    writer.add(1);
    writer.hand_over();
    return true;
  }
  int read() {
    const auto frame = reader.next();
    return frame ? std::to_integer<int>(frame->front()) : -1;
  }
};

TEST_F(RingTest, FramesArriveInOrderUntilTheRingIsFull) {
  for (std::uint8_t turn = 0; turn < 20; ++turn) {
    for (std::uint8_t i = 0; i < kSlots; ++i)
      ASSERT_TRUE(write(i));
    EXPECT_FALSE(write(9)) << "full";
    EXPECT_TRUE(reader.has_input());
    for (int i = 0; i < static_cast<int>(kSlots); ++i)
      EXPECT_EQ(read(), i);
    EXPECT_EQ(read(), -1);
    EXPECT_FALSE(reader.has_input());
    EXPECT_FALSE(write(9)) << "nothing was released";
    reader.release();
  }
}

TEST_F(RingTest, TheWriterLearnsThatTheReaderSleeps) {
  ASSERT_NE(writer.next(), nullptr);
  writer.add(1);
  EXPECT_FALSE(writer.hand_over());
  reader.set_signals(true);
  EXPECT_TRUE(writer.hand_over());
}

TEST_F(RingTest, ANumberThatCannotBeTrueBreaksTheRing) {
  place.ring().written = kSlots + 1;
  EXPECT_EQ(read(), -1);
  EXPECT_TRUE(reader.is_broken());
  place.ring().written = 1;
  EXPECT_EQ(read(), -1) << "it stays broken";
}

TEST_F(RingTest, ALengthBeyondTheSlotBreaksTheRing) {
  ASSERT_TRUE(write(1));
  store(place.slot(0), kSlotBytes);
  EXPECT_EQ(read(), -1);
  EXPECT_TRUE(reader.is_broken());
}

TEST_F(RingTest, AReaderThatClaimsTooMuchGetsNoMore) {
  place.ring().read = 1000;
  for (std::uint8_t i = 0; i < kSlots; ++i)
    ASSERT_TRUE(write(i));
  EXPECT_FALSE(write(9));
}

// A datagram as the router would send it to the program.
std::vector<std::byte> from_router(const std::string& text) {
  const Framing router(turned());
  std::vector<std::byte> frame(kSlotBytes);
  Datagram datagram;
  datagram.head_bytes = 0;
  datagram.body = std::as_bytes(std::span(text));
  frame.resize(router.write(frame.data(), datagram));
  return frame;
}

TEST(Framing, FindsTheDatagram) {
  const Framing framing(greeting());
  const auto frame = from_router("hello");
  const auto datagram = framing.datagram_in(frame);
  ASSERT_TRUE(datagram);
  EXPECT_EQ(std::memcmp(datagram->data(), "hello", 5), 0);
  EXPECT_EQ(datagram->size(), 5);
  EXPECT_EQ(checksum_fold(checksum_add(frame.data() + 14, sizeof(Ipv4Header))), 0xffff);
}

TEST(Framing, IgnoresWhatIsNoDatagramForThisProgram) {
  const Framing framing(greeting());
  const auto good = from_router("hello");
  for (std::size_t bytes = 0; bytes < good.size(); ++bytes)
    EXPECT_FALSE(framing.datagram_in(Bytes(good).first(bytes))) << bytes;
  // Type, version, fragment, protocol, addresses, ports, UDP length.
  for (const std::size_t at : {12U, 14U, 20U, 23U, 26U, 30U, 34U, 36U, 38U}) {
    auto bad = good;
    bad[at] ^= std::byte{1};
    EXPECT_FALSE(framing.datagram_in(bad)) << at;
  }
  auto checked = good;
  checked[40] = std::byte{1};  // a checksum, which is wrong
  EXPECT_FALSE(framing.datagram_in(checked));
}

// Plays the router: greets, and answers what the program asks.
class Router {
 public:
  Router() : path_(testing::TempDir() + "local-" + std::to_string(::getpid())) {
    ::unlink(path_.c_str());
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::ranges::copy(path_, address.sun_path);
    listener_ = UniqueFd(::socket(AF_UNIX, SOCK_SEQPACKET, 0));
    EXPECT_EQ(::bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_EQ(::listen(listener_.get(), 1), 0);
  }
  ~Router() { ::unlink(path_.c_str()); }

  const std::string& path() const { return path_; }
  void greet(const LocalGreeting& text, std::size_t bytes) {
    connection_ = UniqueFd(::accept(listener_.get(), nullptr, nullptr));
    memory_ = UniqueFd(::memfd_create("test", 0));
    ASSERT_EQ(::ftruncate(memory_.get(), static_cast<off_t>(bytes)), 0);
    start_ = static_cast<std::byte*>(
        ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_SHARED, memory_.get(), 0));
    const int memory = memory_.get();
    iovec vector{const_cast<LocalGreeting*>(&text), sizeof text};
    alignas(cmsghdr) std::array<std::byte, CMSG_SPACE(sizeof memory)> place{};
    msghdr header{};
    header.msg_iov = &vector;
    header.msg_iovlen = 1;
    header.msg_control = place.data();
    header.msg_controllen = place.size();
    cmsghdr* control = CMSG_FIRSTHDR(&header);
    control->cmsg_level = SOL_SOCKET;
    control->cmsg_type = SCM_RIGHTS;
    control->cmsg_len = CMSG_LEN(sizeof memory);
    std::memcpy(CMSG_DATA(control), &memory, sizeof memory);
    ASSERT_EQ(::sendmsg(connection_.get(), &header, 0), static_cast<ssize_t>(sizeof text));
    to_ = LocalWriter({start_, kSlots, kSlotBytes});
  }
  void send(Bytes frame) {
    std::ranges::copy(frame, to_.next());
    to_.add(frame.size());
    to_.hand_over();
  }
  void answer_arp() {
    std::array<std::byte, Framing::kArpBytes> frame;
    Framing(turned()).write_answer(frame.data());
    send(frame);
  }
  LocalRing& ring() { return LocalRingPlace{start_, kSlots, kSlotBytes}.ring(); }
  void wake() { EXPECT_EQ(::send(connection_.get(), "", 1, 0), 1); }
  void close() {
    ::shutdown(connection_.get(), SHUT_RDWR);  // a child of this process may have it, too
    connection_ = UniqueFd();
  }
  bool has_lost_program() {
    char byte = 0;
    return ::recv(connection_.get(), &byte, 1, MSG_DONTWAIT) == 0;
  }

  static constexpr std::size_t kBytes = 2 * LocalRingPlace::bytes(kSlots, kSlotBytes);

 private:
  std::string path_;
  UniqueFd listener_;
  UniqueFd connection_;
  UniqueFd memory_;
  std::byte* start_ = nullptr;
  LocalWriter to_;
};

bool is_readable(const Attachment& attachment) {
  pollfd one{attachment.fd(), POLLIN, 0};
  return ::poll(&one, 1, 0) == 1;
}

struct AttachmentTest : testing::Test {
  Router router;
  std::unique_ptr<Attachment> attachment = std::move(*Attachment::create(router.path()));
  std::vector<Bytes> datagrams;
  std::uint64_t now_ns = 0;

  // Time passes in steps, so that every question is repeated.
  void step() {
    now_ns += kNsPerSecond;
    datagrams.clear();
    attachment->receive(datagrams);
    attachment->go_on(now_ns);
  }
  void come_up() {
    step();
    router.greet(greeting(), Router::kBytes);
    step();
    router.answer_arp();
    step();
  }
};

TEST_F(AttachmentTest, ComesUpReceivesAndComesUpAgain) {
  come_up();
  ASSERT_TRUE(attachment->is_up()) << attachment->reason();
  EXPECT_TRUE(attachment->has_come_up());
  EXPECT_EQ(to_string(attachment->router()), "10.0.0.1:7600");
  EXPECT_EQ(attachment->datagram_bytes(), 1472);
  router.send(from_router("hello"));
  EXPECT_TRUE(attachment->has_input());
  step();
  ASSERT_EQ(datagrams.size(), 1);
  EXPECT_EQ(datagrams[0].size(), 5);

  attachment->set_signals(true);  // as before sleeping
  EXPECT_FALSE(is_readable(*attachment));
  router.wake();
  EXPECT_TRUE(is_readable(*attachment));
  step();
  EXPECT_FALSE(is_readable(*attachment));
  EXPECT_TRUE(attachment->is_up());

  router.close();
  EXPECT_TRUE(is_readable(*attachment));
  step();
  EXPECT_FALSE(attachment->is_up());
  EXPECT_FALSE(attachment->has_input());
  come_up();
  EXPECT_TRUE(attachment->is_up()) << attachment->reason();
}

// A child process, which has all descriptors of this one, until the object is destroyed.
class Child {
 public:
  Child() : pid_(::fork()) {
    if (pid_ != 0) return;
    for (;;)
      ::pause();
  }
  ~Child() {
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
  }
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;

 private:
  pid_t pid_;
};

TEST_F(AttachmentTest, AChildProcessKeepsNoConnectionOpen) {
  come_up();
  attachment->set_signals(true);  // as before sleeping
  {
    const Child child;
    router.close();
    step();
    EXPECT_FALSE(attachment->is_up());
    EXPECT_FALSE(is_readable(*attachment)) << "the program would poll without end";
  }
  come_up();
  ASSERT_TRUE(attachment->is_up()) << attachment->reason();
  const Child child;
  attachment.reset();
  EXPECT_TRUE(router.has_lost_program());
}

TEST_F(AttachmentTest, LeavesARouterThatDamagesTheMemory) {
  come_up();
  ASSERT_TRUE(attachment->is_up());
  router.ring().written = 1'000'000;
  step();
  EXPECT_FALSE(attachment->is_up());
  EXPECT_THAT(attachment->reason(), testing::HasSubstr("corrupted"));
}

TEST_F(AttachmentTest, RefusesAnUnsoundGreeting) {
  const auto refuses = [&](auto change, std::size_t bytes = Router::kBytes) {
    LocalGreeting text = greeting();
    change(text);
    step();
    router.greet(text, bytes);
    step();
    EXPECT_THAT(attachment->reason(), testing::HasSubstr("a router of a compatible version"));
    EXPECT_FALSE(attachment->is_up());
    router.close();
  };
  refuses([](LocalGreeting& text) { ++text.magic; });
  refuses([](LocalGreeting& text) { text.slots = 3; });
  refuses([](LocalGreeting& text) { text.slots = 0; });
  refuses([](LocalGreeting& text) { text.slots = 1U << 31; });
  refuses([](LocalGreeting& text) { text.slot_bytes = 0; });
  refuses([](LocalGreeting& text) { text.slot_bytes = 1500; });
  refuses([](LocalGreeting& text) { text.mtu = 9000; });
  refuses([](LocalGreeting&) {}, Router::kBytes - 1);
}

TEST(Attachment, SaysWhyItCannotAttach) {
  const auto attachment = std::move(*Attachment::create("/nowhere/port"));
  attachment->go_on(1);
  EXPECT_THAT(attachment->reason(), testing::HasSubstr("/nowhere/port: No such file"));
  EXPECT_FALSE(Attachment::create("/" + std::string(200, 'x')));
}

}  // namespace
}  // namespace sluice::agentlib
