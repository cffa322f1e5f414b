// The states of an agent's registration.
#include "sdk/core/session/registration_state.hpp"

#include <gtest/gtest.h>

namespace sluice::agentlib::registration_state_test {

Error error(const char* text) {
  return {ErrorCode::kUnavailable, text};
}

TEST(RegistrationStateTest, KeepsARefusalUntilTheNextAcceptance) {
  RegistrationState state;
  EXPECT_FALSE(state.is_registered());
  state.note_acceptance();
  state.note_refusal(error("too early"), true);
  EXPECT_FALSE(state.is_registered());
  EXPECT_TRUE(state.is_outdated());
  EXPECT_EQ(state.error().value_or(error("none")).message(), "too early");
  state.note_acceptance();
  EXPECT_TRUE(state.is_registered());
  EXPECT_FALSE(state.is_outdated());
  EXPECT_FALSE(state.error());
  EXPECT_EQ(state.refusals(), 1U);
}

TEST(RegistrationStateTest, OverloadIsAnErrorOnlyForAnUnregisteredAgent) {
  RegistrationState state;
  state.note_overload(error("busy"));
  EXPECT_TRUE(state.error());
  state.note_acceptance();
  state.note_overload(error("busy"));
  EXPECT_FALSE(state.error());
  EXPECT_EQ(state.refusals(), 0U);
}

TEST(RegistrationStateTest, ReportsARepairOnceEvenAfterRefusals) {
  for (const int refusals : {0, 2}) {
    RegistrationState state;
    state.note_acceptance();
    state.note_denied_message();
    EXPECT_TRUE(state.is_registered());
    for (int i = 0; i < refusals; ++i)
      state.note_refusal(error("not ready"), false);
    EXPECT_FALSE(state.pop_repaired());
    state.note_acceptance();
    state.note_acceptance();
    EXPECT_TRUE(state.pop_repaired());
    state.note_acceptance();
    EXPECT_FALSE(state.pop_repaired());
  }
}

TEST(RegistrationStateTest, IgnoresADeniedMessageOfAnUnregisteredAgent) {
  RegistrationState state;
  state.note_denied_message();
  EXPECT_FALSE(state.is_registered());
  state.note_acceptance();
  EXPECT_FALSE(state.pop_repaired());
}

}  // namespace sluice::agentlib::registration_state_test
