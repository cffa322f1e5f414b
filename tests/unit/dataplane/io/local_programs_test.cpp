// A local port with programs that attach and end, on a DPDK device that has no cable.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <ctime>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "dataplane/io/local_port.hpp"
#include "dataplane/io/port_unreachable.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/passed_descriptors.hpp"
#include "tests/support/eal.hpp"

namespace sluice::dataplane {
namespace {

using agent::LocalGreeting;
using agent::LocalRingPlace;

// Attaches like the agents' library.
class Program {
 public:
  explicit Program(const std::string& socket)
      : connection_(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::ranges::copy(socket, address.sun_path);
    EXPECT_EQ(
        ::connect(connection_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address),
        0);
    std::vector<UniqueFd> memory;
    EXPECT_EQ(receive_with_descriptors(connection_.get(), greeting, memory),
              static_cast<ssize_t>(sizeof greeting));
    EXPECT_EQ(memory.size(), 1U);
    const std::size_t bytes = LocalRingPlace::bytes(greeting.slots, greeting.slot_bytes);
    void* start =
        ::mmap(nullptr, 2 * bytes, PROT_READ | PROT_WRITE, MAP_SHARED, memory.at(0).get(), 0);
    EXPECT_NE(start, MAP_FAILED);
    to_router_ = agent::LocalWriter(
        {static_cast<std::byte*>(start) + bytes, greeting.slots, greeting.slot_bytes});
  }
  void send(std::span<const std::uint8_t> frame) {
    std::ranges::copy(std::as_bytes(frame), to_router_.next());
    to_router_.add(frame.size());
    to_router_.hand_over();
  }

  // Waits until the port has ended the connection, if `wait`.
  bool is_let_go(bool wait) const {
    char byte = 0;
    return ::recv(connection_.get(), &byte, 1, wait ? 0 : MSG_DONTWAIT) == 0;
  }

  LocalGreeting greeting;

 private:
  UniqueFd connection_;
  agent::LocalWriter to_router_;
};

using Message = std::array<std::uint8_t, sizeof(EthernetHeader) + kQuotedBytes>;

// From the program to the router, or back.
Message message(const LocalGreeting& program, bool is_back) {
  const MacAddress router_mac{2, 0, 0, 0, 0, 1};
  Message frame{};
  const auto type = Big16(kEtherTypeIpv4);
  store(frame.data(), is_back ? EthernetHeader{program.program_mac, router_mac, type}
                              : EthernetHeader{router_mac, program.program_mac, type});
  store(frame.data() + 14, Ipv4Header{.version_and_length = 0x45,
                                      .service = 0,
                                      .total_length = Big16(std::uint16_t{kQuotedBytes}),
                                      .identification = Big16(std::uint16_t{0}),
                                      .fragment = Big16(std::uint16_t{0x4000}),
                                      .ttl = 64,
                                      .protocol = kIpProtocolUdp,
                                      .checksum = Big16(std::uint16_t{0}),
                                      .source = is_back ? program.router : program.program,
                                      .destination = is_back ? program.program : program.router});
  store(frame.data() + 34, UdpHeader{is_back ? program.message_port : program.program_port,
                                     is_back ? program.program_port : program.message_port,
                                     Big16(std::uint16_t{72}), Big16(std::uint16_t{0})});
  frame[50] = 99;  // in the envelope
  return frame;
}

class LocalPrograms : public ::testing::Test {
 protected:
  void SetUp() override {
    sluice::testing::start_eal(128, {"--vdev=net_null0,no-rx=1"});
    static rte_mempool* const pool =
        ::rte_pktmbuf_pool_create("local", 1023, 0, 0, 2048, SOCKET_ID_ANY);
    ASSERT_NE(pool, nullptr);
    pool_ = pool;
    const rte_eth_conf conf{};
    ASSERT_EQ(::rte_eth_dev_configure(0, 1, 1, &conf), 0);
    ASSERT_EQ(::rte_eth_rx_queue_setup(0, 0, 64, SOCKET_ID_ANY, nullptr, pool), 0);
    ASSERT_EQ(::rte_eth_tx_queue_setup(0, 0, 64, SOCKET_ID_ANY, nullptr), 0);
    ASSERT_EQ(::rte_eth_dev_start(0), 0);
    config::Port port;
    port.addresses = {{*parse_ip("169.254.1.1"), 29}};
    auto made = LocalPort::create(
        {.socket = folder_ + "/port", .dpdk_port = 0, .message_port = 7600, .pool = pool}, port);
    ASSERT_TRUE(made) << made.error().message();
    port_ = std::move(*made);
  }
  void TearDown() override {
    ::rte_eth_dev_stop(0);
    port_.reset();
    ::rmdir(folder_.c_str());
  }
  std::vector<std::uint8_t> receive() {
    rte_mbuf* frame = nullptr;
    if (::rte_eth_rx_burst(0, 0, &frame, 1) == 0) return {};
    const auto* data = rte_pktmbuf_mtod(frame, const std::uint8_t*);
    std::vector<std::uint8_t> bytes(data, data + frame->data_len);
    ::rte_pktmbuf_free(frame);
    return bytes;
  }
  void send(const Message& message) {
    rte_mbuf* frame = ::rte_pktmbuf_alloc(pool_);
    ASSERT_NE(frame, nullptr);
    std::ranges::copy(message, rte_pktmbuf_mtod(frame, std::uint8_t*));
    frame->data_len = std::uint16_t{sizeof message};
    frame->pkt_len = std::uint32_t{sizeof message};
    ASSERT_EQ(::rte_eth_tx_burst(0, 0, &frame, 1), 1);
  }

  const std::string folder_ = ::testing::TempDir() + "local-port-" + std::to_string(::getpid());
  rte_mempool* pool_ = nullptr;
  std::unique_ptr<LocalPort> port_;
};

TEST_F(LocalPrograms, WhatAProgramSentLastIsReceivedAfterItsEnd) {
  std::size_t received = 0;
  // The port waits for 100 ms, and a busy machine can stop this thread for longer.
  for (int attempt = 0; attempt < 3 && received == 0; ++attempt) {
    {
      Program program(folder_ + "/port");
      program.send(message(program.greeting, false));
    }
    // The port greets only after it has seen the end of the first one.
    const Program next(folder_ + "/port");
    received = receive().size();
  }
  EXPECT_EQ(received, sizeof(Message));
}

TEST_F(LocalPrograms, MessagesForAProgramThatHasEndedAreRefused) {
  Message sent;
  {
    const Program program(folder_ + "/port");
    sent = message(program.greeting, true);
    send(sent);
    EXPECT_TRUE(receive().empty());
  }
  std::vector<std::uint8_t> refusal;
  for (const std::uint64_t until = monotonic_ns() + 20 * kNsPerSecond;
       refusal.empty() && monotonic_ns() < until; refusal = receive())
    send(sent);
  ASSERT_EQ(refusal.size(), sizeof(PortUnreachable));
  EXPECT_EQ(refusal[34], 3);  // ICMP: destination unreachable, port
  EXPECT_EQ(refusal[35], 3);
  EXPECT_TRUE(std::equal(sent.begin() + 14, sent.end(), refusal.begin() + 42));

  // The next program with the address has another port.
  const Program next(folder_ + "/port");
  EXPECT_EQ(next.greeting.program, load<Ipv4Header>(sent.data() + 14).destination);
  refusal.clear();
  for (const std::uint64_t until = monotonic_ns() + 20 * kNsPerSecond;
       refusal.empty() && monotonic_ns() < until; refusal = receive())
    send(sent);
  EXPECT_EQ(refusal.size(), sizeof(PortUnreachable));
}

TEST_F(LocalPrograms, MessagesAreRefusedWhileTheLastFramesOfAProgramAreUnread) {
  Message sent;
  {
    Program program(folder_ + "/port");
    program.send(message(program.greeting, false));
    sent = message(program.greeting, true);
  }
  // The port greets only after it has seen the end of the first one.
  const Program next(folder_ + "/port");
  send(sent);
  std::vector<std::uint8_t> received = receive();
  if (received.size() == sizeof(Message)) received = receive();
  EXPECT_EQ(received.size(), sizeof(PortUnreachable));
}

TEST_F(LocalPrograms, EachMessageOfABurstIsRefused) {
  Message sent = message(Program(folder_ + "/port").greeting, true);
  sent[5] ^= 2;                              // No program has ever had this MAC address.
  for (int round = 0; round < 2; ++round) {  // The second round wraps around the ring.
    for (std::uint8_t number = 0; number < 20; ++number) {
      sent.back() = number;
      send(sent);
    }
    for (std::uint8_t number = 0; number < 20; ++number) {
      const auto refusal = receive();
      ASSERT_EQ(refusal.size(), sizeof(PortUnreachable));
      EXPECT_EQ(refusal.back(), number);
    }
    EXPECT_TRUE(receive().empty());
  }
}

// Needs root. The port has five places.
TEST_F(LocalPrograms, TheUserWithMostProgramsMakesWayForAnother) {
  const std::string socket = folder_ + "/port";
  const auto is_refused = [&] {
    const UniqueFd connection(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::ranges::copy(socket, address.sun_path);
    char byte = 0;
    return ::connect(connection.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) ==
               0 &&
           ::recv(connection.get(), &byte, 1, 0) == 0;
  };
  std::vector<std::unique_ptr<Program>> programs;
  for (int i = 0; i < 5; ++i)
    programs.push_back(std::make_unique<Program>(socket));
  EXPECT_TRUE(is_refused());
  ASSERT_EQ(::syscall(SYS_setresuid, -1, 65534, -1), 0);  // of this thread alone
  for (int i = 0; i < 2; ++i)
    programs.push_back(std::make_unique<Program>(socket));
  EXPECT_TRUE(is_refused()) << "three against two";
  ASSERT_EQ(::syscall(SYS_setresuid, -1, 0, -1), 0);
  for (std::size_t i = 0; i < programs.size(); ++i) {
    const bool displaced = i == 3 || i == 4;
    EXPECT_EQ(programs[i]->is_let_go(displaced), displaced) << i;
  }
}

#ifndef SLUICE_SANITIZED  // the undefined sanitizer itself needs descriptors
// The program waits in the listener's queue, which the port's thread must not look at all the time.
TEST_F(LocalPrograms, WithoutDescriptorsTheThreadRests) {
  rlimit before{};
  ::getrlimit(RLIMIT_NOFILE, &before);
  constexpr rlim_t kEnoughToPoll = 200;
  const rlimit few{kEnoughToPoll, before.rlim_max};
  UniqueFd late(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &few), 0);
  std::vector<UniqueFd> all;
  for (int fd = ::open("/dev/null", O_RDONLY); fd >= 0; fd = ::open("/dev/null", O_RDONLY))
    all.emplace_back(fd);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::ranges::copy(folder_ + "/port", address.sun_path);
  ASSERT_EQ(::connect(late.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  const std::clock_t start = std::clock();
  // lint: allow sleep: the test measures how much processor time the thread uses meanwhile
  std::this_thread::sleep_for(std::chrono::milliseconds(300));
  const double used_s = static_cast<double>(std::clock() - start) / CLOCKS_PER_SEC;
  all.clear();
  ::setrlimit(RLIMIT_NOFILE, &before);
  EXPECT_LT(used_s, 0.05);
  LocalGreeting greeting;
  std::vector<UniqueFd> memory;
  EXPECT_EQ(receive_with_descriptors(late.get(), greeting, memory),
            static_cast<ssize_t>(sizeof greeting))
      << "it is accepted later";
}
#endif

}  // namespace
}  // namespace sluice::dataplane
