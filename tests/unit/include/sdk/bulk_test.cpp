// Datagrams of all sizes through the kernel, joined where they can be.
#include "sdk/core/io/bulk.hpp"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <initializer_list>
#include <string>
#include <vector>

#include "sluice/base/unique_fd.hpp"

namespace sluice::agentlib {
namespace {

class BulkTest : public ::testing::Test {
 protected:
  void SetUp() override {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    ASSERT_EQ(::bind(to_.get(), reinterpret_cast<sockaddr*>(&address), size), 0);
    ASSERT_EQ(::getsockname(to_.get(), reinterpret_cast<sockaddr*>(&address), &size), 0);
    ASSERT_EQ(::connect(from_.get(), reinterpret_cast<sockaddr*>(&address), size), 0);
  }
  void add(std::size_t bytes, bool alone = false) {
    Datagram& out = datagrams_.emplace_back();
    out.head_bytes = kEnvelopeBytes;
    out.head.envelope.sequence.set(static_cast<std::uint32_t>(datagrams_.size()));
    out.body = std::as_bytes(std::span(content_)).first(bytes);
    out.alone = alone;
  }
  // Sends all, and expects them as they were and in order. Returns how many came at a time.
  std::vector<int> pass() {
    std::vector<int> slots;
    std::size_t seen = 0;
    for (std::size_t sent = 0; sent < datagrams_.size();) {
      const auto rest = std::span(datagrams_).subspan(sent);
      const int taken = outbox_.send(from_.get(), rest.first(std::min(rest.size(), kBuffered)));
      EXPECT_GT(taken, 0);
      if (taken <= 0) return {};
      sent += static_cast<std::size_t>(taken);
      for (int got; seen < sent && (got = inbox_.receive(to_.get())) > 0;) {
        slots.push_back(got);
        for (const Bytes datagram : inbox_.datagrams())
          compare(datagram, datagrams_[seen++]);
      }
    }
    EXPECT_EQ(seen, datagrams_.size());
    return slots;
  }

  UniqueFd from_{::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  UniqueFd to_{::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  Outbox outbox_;
  Inbox inbox_;
  std::vector<Datagram> datagrams_;

 private:
  static constexpr std::size_t kBuffered = 64;  // fit into a socket

  static void compare(Bytes got, const Datagram& sent) {
    ASSERT_EQ(got.size(), sent.head_bytes + sent.body.size());
    ASSERT_EQ(load<Envelope>(got.data()).sequence.get(), sent.head.envelope.sequence.get());
    ASSERT_TRUE(std::ranges::equal(got.subspan(sent.head_bytes), sent.body));
  }

  std::string content_ = [] {
    std::string text(1400, '\0');
    for (std::size_t i = 0; i < text.size(); ++i)
      text[i] = static_cast<char>(i * 7);
    return text;
  }();
};

TEST_F(BulkTest, DatagramsOfAllSizesArriveAsTheyWere) {
  Inbox::join(to_.get());
  for (int i = 0; i < 100; ++i)
    add(1400);
  add(7);
  add(7);
  add(1400);
  add(0);
  add(1400, true);
  for (int i = 0; i < 200; ++i)
    add(static_cast<std::size_t>(i * i) % 1401);
  pass();
}

TEST_F(BulkTest, ThoseOfTheSameSizeAreJoined) {
  Inbox::join(to_.get());
  for (int i = 0; i < 40; ++i)
    add(1400);
  EXPECT_EQ(pass(), std::vector<int>{1});
}

TEST_F(BulkTest, AReceiverThatDoesNotJoinGetsThemOneByOne) {
  for (int i = 0; i < 10; ++i)
    add(1400);
  EXPECT_EQ(pass(), std::vector<int>{10});
}

TEST_F(BulkTest, OnlyEquallyLongSingleDatagramsAreAnUnjoinedBurst) {
  Inbox::join(to_.get());
  const auto is_burst = [this](std::initializer_list<std::size_t> sizes, bool alone) {
    datagrams_.clear();
    for (const std::size_t bytes : sizes)
      add(bytes, alone);
    pass();
    return inbox_.has_unjoined_burst();
  };
  EXPECT_TRUE(is_burst({7, 900, 900, 900, 900, 7}, true));
  EXPECT_FALSE(is_burst({900, 900, 900}, true));
  EXPECT_FALSE(is_burst({900, 900, 7, 900, 900}, true));
  EXPECT_FALSE(is_burst({900, 900, 900, 900, 900}, false));
}

TEST_F(BulkTest, AnInterfaceThatCannotJoinGetsThemOneByOne) {
  Inbox::join(to_.get());
  // The kernel refuses to join datagrams without checksum.
  const int on = 1;
  ASSERT_EQ(::setsockopt(from_.get(), SOL_SOCKET, SO_NO_CHECK, &on, sizeof on), 0);
  for (int i = 0; i < 10; ++i)
    add(1400);
  EXPECT_EQ(pass(), std::vector<int>{10});
}

}  // namespace
}  // namespace sluice::agentlib
