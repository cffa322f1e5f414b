// Connects the parts of a control plane that keep state about tasks, as a router does: requests,
// passes, revocations, expressions and the store in a real directory. The dataplane and the kernel
// are replaced, and the test supplies the time. One thread.
#pragma once

#include <gtest/gtest.h>

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "agent.pb.h"
#include "controlplane/delivery/capabilities/capability.hpp"
#include "controlplane/state/records/pass_history_file.hpp"
#include "controlplane/state/records/persistence.hpp"
#include "sluice/agent/auth.hpp"
#include "sluice/agent/pass.hpp"
#include "tests/unit/controlplane/delivery/capabilities/fake_tables.hpp"
#include "tests/unit/controlplane/registry/wired_inband.hpp"
#include "tests/unit/controlplane/state/records/no_hops.hpp"

namespace sluice::controlplane::churn_test {

struct ChurnRouter {
  ChurnRouter(const config::Config& config, Tenants the_tenants, Time& the_now)
      : now(the_now),
        tenants(std::move(the_tenants)),
        registry(SipKey{1, 2}, {.remembered_passes = config.store.passes}),
        persistence(Persistence::open(config).value()),
        history_file(config.router.state_dir, registry.leases.credentials().history()) {
    registry.directory.observe(forwarding);
    registry.directory.observe(groups);
    persistence->attach(registry, peers, tenants, io);
    EXPECT_TRUE(persistence->load_tenants());
    persistence->tenants().change({}, tenants);
    registry.directory.admission().shares().groups.configure(config.dataplane.groups, 0, {});
    groups.configure({});
    EXPECT_TRUE(persistence->restore(registry, peers, tenants, now));
    EXPECT_TRUE(persistence->restore_addresses(groups.book(), now));
    wired.revoked.review();
    wired.inband.set_request_limit(1'000'000);
    programmer.feed().start_replay(1, link::kMemberGroups);
    groups.use(link::kMemberGroups);
  }
  ~ChurnRouter() {
    history_file.save();
    persistence->close();
  }
  ChurnRouter(const ChurnRouter&) = delete;
  ChurnRouter& operator=(const ChurnRouter&) = delete;

  // Sends a request of the pass's instance "1", and returns the status of the reply.
  agent::ReplyStatus request(const agent::Pass& pass, MessageType type, const std::string& body) {
    now.monotonic_ns += 1000;
    now.realtime_ns += 1000;
    Envelope envelope{};
    envelope.version_and_length = kVersionAndLength;
    envelope.type = static_cast<std::uint8_t>(type);
    envelope.tenant.set(pass.claims.tenant);
    envelope.source = id_of_name(pass.claims.service + "/1");
    envelope.timestamp_ns.set(now.realtime_ns);
    agent::Signed proof;
    proof.set_body(body);
    const agent::Mac mac = agent::make_mac(pass.secret, envelope, body);
    proof.set_mac(mac.data(), mac.size());
    proof.set_claims(pass.bytes);
    proof.set_instance("1");
    const std::string payload = proof.SerializeAsString();
    envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    std::vector<std::uint8_t> bytes(kEnvelopeBytes);
    sluice::store(bytes.data(), envelope);
    bytes.insert(bytes.end(), payload.begin(), payload.end());
    const auto reply = wired.inband.handle(host, bytes, now).reply;
    if (reply.size() < kEnvelopeBytes) return agent::UNAVAILABLE;
    const std::string answer(reply.begin() + kEnvelopeBytes, reply.end());
    const auto status_in = [&answer](auto message) {
      EXPECT_TRUE(message.ParseFromString(answer));
      EXPECT_EQ(message.message(), "");
      return message.status();
    };
    return type == MessageType::kResolve ? status_in(agent::ResolveReply())
                                         : status_in(agent::RegisterReply());
  }

  // Does the periodic work, and waits until the store has all changes.
  void tick() {
    wired.inband.credentials().tick(now.realtime_ns);
    registry.revocations.expire(now.monotonic_ns, now.realtime_ns / kNsPerSecond);
    while (registry.leases.expire(now, 1024, [](const Agent&) {})) {
    }
    do {
      if (std::exchange(wired.has_revocation_work, false)) wired.revoked.work(now);
    } while (registry.sweep.run(now) || wired.has_revocation_work);
    groups.tick(now.monotonic_ns);
    while (groups.flush()) {
    }
    while (programmer.feed().pump(dataplane, 1'000'000, 1)) {
    }
    dataplane.seen.clear();
    persistence->tick();
    bool is_durable = false;
    persistence->journal().when_durable([&](const Status& status) {
      EXPECT_TRUE(status);
      is_durable = true;
    });
    const auto guard = asio::make_work_guard(io);
    io.restart();
    while (!is_durable)
      io.run_one();
  }

  Time& now;
  const Endpoint host = parse_endpoint("10.0.0.2:7601").value_or(Endpoint{});
  const Tenants tenants;
  asio::io_context io;
  Registry registry;
  Programmer programmer;
  NoHops kernel;
  NextHopTable next_hops{programmer, kernel, registry.contacts, {0}};
  Peers peers{next_hops, programmer.router()};
  Forwarding forwarding{
      registry.agents(), registry.directory.admission().shares().hosts,
      next_hops,         peers,
      programmer,        {.changed = [this](std::uint32_t slot) { groups.agent_changed(slot); }}};
  CapabilityGroups groups{
      registry.directory,
      forwarding,
      peers,
      programmer,
      tenants,
      {id_of_name("router/test"), {Id{{1, 2, 3}}, Id{{4, 5, 6}}}},
      {.request_flush = [] {},
       .renewals = {.renewed_ns = [](std::uint32_t) { return std::uint64_t{0}; },
                    .is_overdue = [](std::uint32_t, std::uint64_t) { return false; }},
       .program_of = [](std::uint32_t) { return std::uint16_t{0}; }}};
  WiredInBand wired{registry, tenants, {}, &groups};
  FakeTables dataplane;
  std::unique_ptr<Persistence> persistence;
  PassHistoryFile history_file;
};

}  // namespace sluice::controlplane::churn_test
