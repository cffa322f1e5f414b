// A router whose port for the exchange of agents is in use works without the exchange.
#include <gtest/gtest.h>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

#include "controlplane/cluster/replication/replication.hpp"
#include "tests/unit/controlplane/cluster/replication/scripted_answers.hpp"
#include "tests/unit/controlplane/routing/tables/forwarding_fixture.hpp"

namespace sluice::replication {
namespace {

using FailedStartTest = controlplane::ForwardingTest;

TEST_F(FailedStartTest, LeavesNothingBehind) {
  asio::io_context io;
  const asio::ip::tcp::acceptor other(io, {asio::ip::address_v4::loopback(), 0});
  ReplicationOptions options;
  options.streams.bind = {controlplane::ip("127.0.0.1"), other.local_endpoint().port()};
  options.streams.encryption = false;
  ScriptedAnswers answers;
  const auto started =
      Replication::start(io, registry_, hops_, programmer_, answers, std::move(options));
  ASSERT_FALSE(started);
  EXPECT_NE(started.error().message().find("cannot listen"), std::string::npos);
  add("a/b/c/d", "10.0.0.7:7700");
  answer("10.0.0.7", controlplane::NextHop::State::kUp);
  EXPECT_EQ(route("a/b/c/d")->kind, ActionKind::kAdjacency);
}

}  // namespace
}  // namespace sluice::replication
