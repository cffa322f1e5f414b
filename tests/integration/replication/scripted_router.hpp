// One real router's exchange of agents, and a second router that sends exactly the frames that a
// test writes, over the loopback interface without encryption.
#pragma once

#include <asio/io_context.hpp>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "controlplane/cluster/replication/replication.hpp"
#include "tests/support/captured_log.hpp"
#include "tests/support/stream_ends.hpp"
#include "tests/unit/controlplane/cluster/replication/scripted_answers.hpp"
#include "tests/unit/controlplane/routing/tables/forwarding_fixture.hpp"

namespace sluice::replication {

class ExchangeTest : public controlplane::ForwardingTest {
 protected:
  static constexpr std::uint64_t kEpoch = 77;  // of the scripted router

  ExchangeTest() {
    ReplicationOptions options;
    options.replica.router = options.streams.self = id_of(9);  // the larger id dials
    options.replica.epoch = 1;
    options.ports = 0b1;
    options.streams.bind = {controlplane::ip("127.0.0.1"), 0};
    options.streams.encryption = false;
    options.streams.settings = End::Setup{}.settings;
    options.streams.log = [](const std::string&, bool) {};
    exchange_ =
        *Replication::start(io_, registry_, hops_, programmer_, answers_, std::move(options));
    peer_.streams->connect(id_of(9), {});
    exchange_->set_routers({router()});
  }
  FleetRouter router() const {
    return {.id = peer_.id, .name = "router-b", .streams = peer_.streams->local(), .up = true};
  }

  // Lets both routers work until the condition holds; false after ten seconds.
  template <class Condition>
  bool run_until(Condition&& condition) {
    return replication::run_until({&peer_}, [&] {
      io_.restart();
      io_.poll();
      return condition();
    });
  }
  bool connect() {
    return run_until([&] { return peer_.up.contains(id_of(9)) && status().connected; });
  }
  FleetRouterStatus status() const { return exchange_->status().routers.at(0); }

  void send(const Frame& frame) { send_bytes(frame.SerializeAsString()); }
  void send_bytes(std::string bytes) {
    const auto frame = std::make_shared<const std::string>(std::move(bytes));
    EXPECT_EQ(peer_.streams->send(id_of(9), frame), Sent::kTaken);
  }
  Frame hello() const {
    Frame frame;
    Hello& hello = *frame.mutable_hello();
    hello.set_oldest(kProtocol);
    hello.set_newest(kProtocol);
    hello.set_from(std::string(as_text(peer_.id)));
    hello.set_to(std::string(as_text(id_of(9))));
    hello.set_epoch(kEpoch);
    hello.set_sum_key(std::string(16, 'k'));
    Way& way = *hello.add_ways();
    way.set_address(std::string("\x0a\0\x09\x01", 4));
    way.set_port(7600);
    way.set_ports(1);
    hello.set_now_ns(realtime_ns());
    return frame;
  }
  // Introduces the scripted router and sends it an agent; the copy is complete afterwards.
  bool tell(const Claim& claim) {
    send(hello());
    Frame compare;
    compare.mutable_compare()->set_buckets(1);
    send(compare);
    Frame part;
    append(*part.mutable_part()->mutable_claims(), claim);
    send(part);
    Frame whole;
    whole.mutable_whole()->set_same(std::string(1, '\0'));
    send(whole);
    return run_until([&] { return status().complete; });
  }

  testing::CapturedLog log_;
  ScriptedAnswers answers_;
  asio::io_context io_;
  End peer_{1, {.encryption = false}};
  std::unique_ptr<Replication> exchange_;
};

}  // namespace sluice::replication
