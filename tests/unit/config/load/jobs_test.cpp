// What tenants[].jobs requires.
#include <gmock/gmock.h>

#include "tests/unit/config/support.hpp"

namespace sluice::config::jobs_test {
namespace {

using testing::HasSubstr;

std::string with(const std::string& keys, const std::string& more = {}) {
  return with_top("tenants: [{id: 1, name: one, token-key: 00112233445566778899aabbccddeeff, " +
                  keys + "}]\n" + more);
}

TEST(JobChecks, NeedAKeyAndEncryption) {
  EXPECT_TRUE(good(with("jobs: true, seal: offered")).tenants.at(0).jobs);
  EXPECT_THAT(only_mistake(with("jobs: true")), HasSubstr("set 'seal: offered'"));
  EXPECT_THAT(mistakes(with_top("tenants: [{id: 1, name: one, jobs: true, seal: offered}]\n")),
              testing::Contains(HasSubstr("durable jobs need passes")));
}

TEST(JobChecks, StaticAgentsCannotUseReservedNames) {
  for (const std::string keys :
       {"name: sluice/jobs/daemon/1", "name: a/b/c/d, capabilities: [sluice/jobs]"}) {
    const std::string agents = "agents: [{tenant: 1, endpoint: '10.0.0.2:1', " + keys + "}]\n";
    EXPECT_EQ(good(with("seal: offered", agents)).agents.size(), 1U);
    EXPECT_THAT(only_mistake(with("jobs: true, seal: offered", agents)), HasSubstr("is reserved"));
  }
}

}  // namespace
}  // namespace sluice::config::jobs_test
