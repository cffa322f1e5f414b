// Drivers that call each other with metadata and a user, in virtual time. The fixture can also
// start a receiver without support for them. Test thread only.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/unit/include/sdk/sealed_net.hpp"

namespace sluice::agentlib::sealed {

class ContextFixture : public testing::Test, protected Net {
 protected:
  static constexpr const char* kDesk = "acme/prod/desk/1";
  static constexpr const char* kPay = "acme/prod/pay/1";
  static constexpr const char* kAnn = "acme/prod/people/ann";
  static constexpr const char* kMetadata = "request=4711";

  Agent& start_desk() {
    return start(kDesk, {}, agent::PassClaims{.act_for = {"acme/prod/people"}});
  }
  // Starts an agent that encrypts, but whose handshake does not announce context blocks.
  Agent& start_older(const std::string& name, const std::vector<std::string>& capabilities) {
    const auto observer = std::exchange(on_path, [](std::string&) { return false; });
    Agent& older = start(name, capabilities);
    older.driver.engine().options().features &= ~agent_feature::kShared;
    on_path = observer;
    return older;
  }

  static CallOptions request(std::string_view to, std::string_view text,
                             const ContextOptions& given = {kMetadata, kAnn},
                             ContextPtr inherited = nullptr) {
    CallOptions options = options_for(to).value();
    options.payload = Payload::copy(bytes_in(text));
    options.flags = SLUICE_ANSWER_WANTED;
    EXPECT_TRUE(set_context(options, given, std::move(inherited)));
    return options;
  }
  const Outcome& finish(std::reference_wrapper<const Outcome> awaited) {
    const Outcome& outcome = awaited;
    for (int i = 0; i < 100'000 && !outcome.has_ended; ++i)
      run(1);
    EXPECT_TRUE(outcome.has_ended);
    return outcome;
  }
  // Returns what the receiver's handler has got.
  Handled deliver(Agent& from, CallOptions&& options, Agent& receiver) {
    receiver.handled.clear();
    const Failure& failure = finish(submit(from, std::move(options))).failure;
    EXPECT_EQ(failure.reason, SLUICE_OK) << failure.text;
    EXPECT_EQ(receiver.handled.size(), 1U);
    return receiver.handled.empty() ? Handled() : receiver.handled.back();
  }
  static void expect_whole(const Handled& got, std::string_view text,
                           std::string_view metadata = kMetadata, std::string_view user = kAnn) {
    EXPECT_TRUE(got.text == text) << got.text.size() << " bytes instead of " << text.size();
    EXPECT_EQ(got.metadata, metadata);
    EXPECT_EQ(got.user, user);
  }
};

}  // namespace sluice::agentlib::sealed
