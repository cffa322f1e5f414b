#include "controlplane/routing/host/netlink.hpp"

#include <gtest/gtest.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <array>
#include <asio/io_context.hpp>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/routing/host/kernel_thread.hpp"
#include "controlplane/routing/host/messages.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::controlplane {
namespace {

class Reports final : public KernelListener {
 public:
  std::vector<std::uint32_t> port_interfaces() const override { return {}; }
  void interface_seen(const InterfaceFact& link) override { carriers.push_back(link.carrier); }
  void interface_gone(std::uint32_t) override {}
  void address_seen(const AddressFact&) override {}
  void address_gone(const AddressFact&) override {}
  void neighbor_seen(const NeighborFact&) override {}
  void neighbor_gone(const NeighborFact&) override {}
  void routes_changed() override {}
  void route_found(const IpAddress&, const RouteFact&) override {}
  void own_route_seen(const OwnRoute&) override {}
  void dump_begins(Dump) override {}
  void dump_ends(Dump what) override { complete.push_back(what); }
  void address_refused(const AddressFact&, int) override {}
  void request_failed(const std::string& what, int error) override {
    failed.push_back(what + ": " + std::strerror(error));
  }

  std::vector<bool> carriers;
  std::vector<Dump> complete;
  std::vector<std::string> failed;
};

// Answers the requests of a Netlink as a kernel would that has no interfaces.
class NetlinkTest : public ::testing::Test {
 protected:
  NetlinkTest() {
    netlink_ = std::make_unique<Netlink>(io_, pair(changes_), pair(requests_));
    netlink_->start(reports_);
    io_.poll();
  }

  // Ends the dump that was asked for, and returns what it was.
  std::uint16_t end_dump(int error, std::uint16_t flags = 0) {
    nlmsghdr request{};
    EXPECT_GE(::recv(requests_.get(), &request, sizeof request, 0), ssize_t{sizeof request});
    struct {
      nlmsghdr header;
      int error;
    } answer{{sizeof answer, NLMSG_DONE, static_cast<std::uint16_t>(NLM_F_MULTI | flags),
              request.nlmsg_seq, 0},
             -error};
    EXPECT_EQ(::send(requests_.get(), &answer, sizeof answer, 0), ssize_t{sizeof answer});
    io_.restart();
    io_.poll();
    return request.nlmsg_type;
  }

  void tell(const netlink::Buffer& change, bool as_answer = false) {
    EXPECT_EQ(::send((as_answer ? requests_ : changes_).get(), change.data(), change.size(), 0),
              static_cast<ssize_t>(change.size()));
    io_.restart();
    io_.poll();
  }

  Reports reports_;

  // Keeps one end, and returns the other.
  static int pair(UniqueFd& kept) {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()),
              0);
    kept = UniqueFd(ends[0]);
    return ends[1];
  }

  asio::io_context io_;
  UniqueFd changes_;
  UniqueFd requests_;
  std::unique_ptr<Netlink> netlink_;
};

std::vector<Dump> links_last() {
  return {Dump::kAddresses, Dump::kNeighbors, Dump::kLinks};
}

TEST_F(NetlinkTest, ADumpThatEndsWithAnErrorIsRepeated) {
  EXPECT_EQ(end_dump(EIO), RTM_GETLINK);
  EXPECT_EQ(reports_.complete, std::vector<Dump>{});
  EXPECT_EQ(reports_.failed, std::vector<std::string>{"dump: Input/output error"});
  EXPECT_EQ(end_dump(0), RTM_GETADDR);
  EXPECT_EQ(end_dump(0), RTM_GETNEIGH);
  EXPECT_EQ(end_dump(0), RTM_GETLINK);
  EXPECT_EQ(reports_.complete, links_last());
}

TEST_F(NetlinkTest, ADumpDuringWhichSomethingChangedIsRepeated) {
  EXPECT_EQ(end_dump(0, NLM_F_DUMP_INTR), RTM_GETLINK);
  EXPECT_EQ(reports_.complete, std::vector<Dump>{});
  EXPECT_EQ(end_dump(0), RTM_GETADDR);
  EXPECT_EQ(end_dump(0), RTM_GETNEIGH);
  EXPECT_EQ(end_dump(0), RTM_GETLINK);
  EXPECT_EQ(reports_.complete, links_last());
  EXPECT_EQ(reports_.failed, std::vector<std::string>{});
}

// The kernel may have listed the address before it was removed.
TEST_F(NetlinkTest, ADumpDuringWhichAnAddressWasRemovedIsRepeated) {
  netlink::Buffer removal;
  netlink::put_remove_address(removal, 0, 3, {*parse_ip("10.0.0.1"), 24});
  EXPECT_EQ(end_dump(0), RTM_GETLINK);
  tell(removal);
  EXPECT_EQ(end_dump(0), RTM_GETADDR);
  EXPECT_EQ(reports_.complete, std::vector<Dump>{Dump::kLinks});
  EXPECT_EQ(end_dump(0), RTM_GETNEIGH);
  EXPECT_EQ(end_dump(0), RTM_GETADDR);
  EXPECT_EQ(reports_.complete,
            (std::vector<Dump>{Dump::kLinks, Dump::kNeighbors, Dump::kAddresses}));
}

TEST_F(NetlinkTest, ADumpDoesNotOverruleAChangeThatHasOvertakenIt) {
  netlink::Buffer three, four;
  netlink::put_set_up(three, 1, 3);  // 1 is the number of the first dump
  netlink::put_set_up(four, 1, 4);
  tell(three);
  tell(three, true);
  EXPECT_EQ(reports_.carriers.size(), 1U);
  tell(four, true);
  EXPECT_EQ(reports_.carriers.size(), 2U);
}

TEST_F(NetlinkTest, RequestsWaitWhileTheKernelTakesNone) {
  constexpr std::size_t kRequests = 20'000;
  netlink::Buffer one;
  netlink::put_ask_neighbor(one, 0, 3, IpAddress{});
  std::vector<std::uint8_t> batch(64 << 10);
  ASSERT_GT(::recv(requests_.get(), batch.data(), batch.size(), 0), 0);  // the first dump
  for (std::size_t i = 0; i < kRequests; ++i)
    netlink_->ask_neighbor(3, IpAddress{});
  std::size_t bytes = 0;
  for (ssize_t got = 0; got >= 0; got = ::recv(requests_.get(), batch.data(), batch.size(), 0)) {
    bytes += static_cast<std::size_t>(got);
    io_.restart();
    io_.poll();
  }
  EXPECT_EQ(bytes, kRequests * one.size());
  EXPECT_EQ(reports_.failed, std::vector<std::string>{});
}

TEST(KernelThreads, PassRequestsAndAnswersOn) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()), 0);
  const UniqueFd control(ends[0]);
  UniqueFd kernel(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE));
  const KernelThread thread(std::move(kernel), UniqueFd(ends[1]));
  netlink::Buffer request;
  netlink::put_dump(request, 7, Dump::kLinks);
  ASSERT_GT(::send(control.get(), request.data(), request.size(), 0), 0);
  nlmsghdr answer{};
  ASSERT_GT(::recv(control.get(), &answer, sizeof answer, 0), 0);
  EXPECT_EQ(answer.nlmsg_type, RTM_NEWLINK);
  EXPECT_EQ(answer.nlmsg_seq, 7U);
}

}  // namespace
}  // namespace sluice::controlplane
