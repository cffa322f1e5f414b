// Compressed and encrypted JSON on a link of 50 Mbit/s, in virtual time. The manual's section on
// compression quotes the figures that the first test prints.
#include <gtest/gtest.h>

#include <array>
#include <cstdio>
#include <random>
#include <string>

#include "tests/simulation/agents/traffic.hpp"

namespace sluice::agentlib::fleet::compression_test {
namespace {

constexpr std::size_t kMessageBytes = 16'000;
constexpr Line::Plan kLine = {20, 50, 50, 250, 250};

// Returns an array of orders, whose ids, times and amounts are random.
std::string orders(std::mt19937& random) {
  constexpr std::array kCities = {"Berlin", "Lisbon", "Osaka", "Toronto", "Nairobi", "Lima"};
  constexpr std::array kStates = {"open", "paid", "shipped", "returned"};
  const auto below = [&](unsigned end) { return std::to_string(random() % end); };
  std::string json;
  while (json.size() < kMessageBytes) {
    Id id;
    for (auto& byte : id.bytes)
      byte = static_cast<std::uint8_t>(random());
    json += (json.empty() ? R"([{"id":")" : R"(,{"id":")") + to_string(id);
    json += R"(","created_ms":17)" + below(100'000);
    json += below(1'000'000) + R"(,"status":")";
    json += kStates.at(random() % kStates.size());
    json += R"(","customer":{"email":"user)" + below(1'000'000) + R"(@example.com","city":")";
    json += kCities.at(random() % kCities.size());
    json += R"("},"items":[)";
    for (auto items = 1 + (random() % 3); items != 0; --items) {
      json += R"({"sku":"SKU-)" + below(100'000);
      json += R"(","quantity":)" + below(10);
      json += R"(,"price_cents":)" + below(50'000) + (items == 1 ? "}]}" : "},");
    }
  }
  return json + "]";
}

struct Measured {
  double messages_per_s = 0;
  double payload_bytes = 0;  // per message
  double wire_bytes = 0;     // per message, in the sender's direction and with Ethernet's overhead
};

// A sender behind the line keeps 128 messages in flight.
Measured measure(bool compresses_encrypted, const EngineOptions& of_receiver = {},
                 const Line::Plan& line = kLine) {
  constexpr std::uint64_t kSeconds = 4;  // Messages end in bursts, so a short run is inexact.
  Testbed testbed(1);
  Station& sender = testbed.add({.compresses = true, .compresses_encrypted = compresses_encrypted});
  const Station& receiver = testbed.add(of_receiver);
  testbed.agenda.run(kNsPerSecond);
  sender.line.set(line);
  double messages = 0;
  double wire_bytes = 0;
  sender.rewrite = [&](const std::string& datagram) {
    EXPECT_FALSE(datagram.contains("customer"));
    wire_bytes += static_cast<double>(datagram.size() + Link::kHeaderBytes);
  };
  std::mt19937 random(1);
  sender.on_outcome = [&] {
    ++messages;
    sender.send_compressible(receiver, orders(random));
  };
  for (int i = 0; i < 128; ++i)
    sender.send_compressible(receiver, orders(random));
  testbed.agenda.run(2 * kNsPerSecond);
  messages = wire_bytes = 0;
  const std::uint64_t before = receiver.received_bytes;
  testbed.agenda.run(kSeconds * kNsPerSecond);
  EXPECT_EQ(sender.failures.size(), 0U);
  return {messages / kSeconds, static_cast<double>(receiver.received_bytes - before) / messages,
          wire_bytes / messages};
}

TEST(EncryptedJson, CompressionQuadruplesTheRateOnANarrowLink) {
  const Measured without = measure(false);
  const Measured with = measure(true);
  for (const Measured& one : {without, with}) {
    std::printf("%.0f messages/s of %.0f bytes, each with %.0f bytes on the wire\n",
                one.messages_per_s, one.payload_bytes, one.wire_bytes);
    EXPECT_GT(one.messages_per_s * one.wire_bytes * 8, 0.95 * kLine.up_mbit * 1e6);
  }
  EXPECT_GT(without.wire_bytes, kMessageBytes);
  EXPECT_GT(with.payload_bytes, kMessageBytes);
  EXPECT_LT(with.wire_bytes, without.wire_bytes / 4);
  EXPECT_GT(with.messages_per_s, 4 * without.messages_per_s);
}

TEST(EncryptedJson, AReceiverThatCannotExpandGetsItUncompressed) {
  EngineOptions older;
  older.features &= ~agent_feature::kCompression;
  EXPECT_GT(measure(true, older).wire_bytes, kMessageBytes);
}

TEST(EncryptedJson, CompressedMessagesSurviveLoss) {
  Line::Plan lossy = kLine;
  lossy.loss_percent = 2;
  const Measured measured = measure(true, {}, lossy);
  EXPECT_GT(measured.messages_per_s, 0);
  EXPECT_LT(measured.wire_bytes, measured.payload_bytes / 2);
}

}  // namespace
}  // namespace sluice::agentlib::fleet::compression_test
