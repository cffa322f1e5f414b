// The part of a router that answers requests of agents, with two tenants, and the requests to test
// it with: signed, for any time and sender. One thread; the tests set the time.
#pragma once

#include <gtest/gtest.h>

#include "agent.pb.h"
#include "controlplane/registry/inband.hpp"
#include "sluice/agent/auth.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/registry/wired_inband.hpp"

namespace sluice::controlplane {

inline constexpr std::string_view kKey = "0123456789abcdef0123456789abcdef";
inline constexpr std::uint64_t kRealtime = 1'700'000'000 * kNsPerSecond;

class InBandTest : public ::testing::Test {
 protected:
  explicit InBandTest(AdmissionChecks checks = {})
      : registry_(SipKey{3, 4}, {.admission = std::move(checks)}) {
    tenants_[1] = {.name = "one", .token_key = std::string(kKey), .allow = {2}};
    tenants_[2] = {.name = "two", .token_key = std::string(kKey), .allow = {}};
    tenants_[3] = {.name = "keyless"};
  }

  Time now() const { return {now_ns_, kRealtime + now_ns_}; }

  struct Shape {
    MessageType type = MessageType::kRegister;
    std::uint16_t tenant = 1;
    std::int64_t clock_off_ns = 0;
    std::string_view key = kKey;
    bool sign = true;
    const char* from = "10.0.0.2:7601";
  };
  std::vector<std::uint8_t> message(const std::string& name, const std::string& body,
                                    const Shape& shape) {
    Envelope envelope{};
    envelope.version_and_length = kVersionAndLength;
    envelope.type = static_cast<std::uint8_t>(shape.type);
    envelope.tenant.set(shape.tenant);
    envelope.sequence.set(77);
    envelope.source = id_of_name(name);
    envelope.destination = router_;
    envelope.timestamp_ns.set(now().realtime_ns + static_cast<std::uint64_t>(shape.clock_off_ns));
    agent::Signed proof;
    proof.set_body(body);
    if (shape.sign) {
      const auto token = agent::make_token(
          std::span(reinterpret_cast<const std::uint8_t*>(shape.key.data()), shape.key.size()),
          shape.tenant, envelope.source);
      const auto mac = agent::make_mac(token, envelope, body);
      proof.set_mac(std::string(mac.begin(), mac.end()));
    }
    const std::string payload = proof.SerializeAsString();
    envelope.payload_length.set(static_cast<std::uint16_t>(payload.size()));
    std::vector<std::uint8_t> bytes(kEnvelopeBytes + payload.size());
    sluice::store(bytes.data(), envelope);
    std::copy(payload.begin(), payload.end(), bytes.begin() + kEnvelopeBytes);
    return bytes;
  }
  template <class Reply>
  Reply parse(const InBand::Outcome& outcome, MessageType type) {
    Reply reply;
    EXPECT_GE(outcome.reply.size(), kEnvelopeBytes);
    if (outcome.reply.size() < kEnvelopeBytes) return reply;
    const auto envelope = load<Envelope>(outcome.reply.data());
    EXPECT_EQ(envelope.type, static_cast<std::uint8_t>(type));
    EXPECT_EQ(envelope.source, router_);
    EXPECT_EQ(envelope.sequence.get(), 77u);
    EXPECT_EQ(envelope.payload_length.get(), outcome.reply.size() - kEnvelopeBytes);
    EXPECT_TRUE(reply.ParseFromArray(outcome.reply.data() + kEnvelopeBytes,
                                     static_cast<int>(outcome.reply.size() - kEnvelopeBytes)));
    return reply;
  }
  agent::RegisterReply enroll(const std::string& name, const Shape& shape,
                              const std::vector<std::string>& capabilities = {}) {
    agent::Register body;
    body.set_name(name);
    for (const auto& capability : capabilities)
      body.add_capabilities(capability);
    now_ns_ += kNsPerMs;
    const auto bytes = message(name, body.SerializeAsString(), shape);
    return parse<agent::RegisterReply>(inband_.handle(*parse_endpoint(shape.from), bytes, now()),
                                       MessageType::kRegisterReply);
  }
  agent::ResolveReply resolve(const std::string& asker, const agent::Resolve& body,
                              std::uint16_t tenant = 1) {
    now_ns_ += kNsPerMs;
    const auto bytes =
        message(asker, body.SerializeAsString(), {.type = MessageType::kResolve, .tenant = tenant});
    return parse<agent::ResolveReply>(
        inband_.handle(*parse_endpoint("10.0.0.2:7601"), bytes, now()), MessageType::kResolveReply);
  }

  Id router_ = id_of_name("router/test");
  std::uint64_t now_ns_ = 5'000 * kNsPerSecond;
  Tenants tenants_;
  Registry registry_;
  WiredInBand wired_{registry_, tenants_, {.router_id = router_, .router_name = "test"}};
  InBand& inband_ = wired_.inband;
};

}  // namespace sluice::controlplane
