// Which caller lists protect a handler in C and C++, and how their patterns match. The toy router
// does not support encryption, so a list admits nobody. The scenario `access` has real callers.
#include <gtest/gtest.h>
#include <sluice/agent.hpp>

#include <array>
#include <cstddef>
#include <fstream>
#include <functional>
#include <sstream>
#include <string>
#include <string_view>

#include "tests/support/source_tree.hpp"
#include "tests/unit/include/sdk/library_fixture.hpp"

namespace library_callers_test {
namespace {

constexpr const char* kServer = "acme/test/server/1";

class LibraryCallers : public sluice::agentlib::LibraryFixture {
 protected:
  LibraryCallers() {
    server_.on_warning([](std::string_view) {});
  }

  sluice_reason outcome_of_send(const std::string& to) {
    sluice_error error{};
    return sluice_send(asker_.get(), to.c_str(), "", 0, 0, &error) == 0
               ? SLUICE_OK
               : static_cast<sluice_reason>(error.reason);
  }
  template <class Function>
  void expect_one_handler(const std::string& name, const Function& function) {
    server_.serve(name + "-before", function);
    server_.serve(name, function, {"a/b/c"});
    server_.serve(name + "-after", function);
    EXPECT_EQ(outcome_of_send("@" + name + "-before"), SLUICE_DENIED) << name;
    EXPECT_EQ(outcome_of_send("@" + name + "-after"), SLUICE_DENIED) << name;
    server_.serve(name + "/public", function);
    EXPECT_EQ(outcome_of_send("@" + name + "/public"), SLUICE_OK) << name;
  }
  static void ignore(const sluice::Message& /*message*/) {}

  sluice::Agent asker_ = agent("acme/test/asker/1");
  sluice::Agent server_ = agent(kServer);
};

TEST_F(LibraryCallers, PatternsMatchAsInTheSharedTable) {
  std::ifstream table(sluice::test::source_path("tests/golden/gateway/callers.tsv"));
  int rows = 0;
  for (std::string line, pattern, service, verdict; std::getline(table, line);) {
    if (line.starts_with('#')) continue;
    sluice_caller caller{};
    std::istringstream(line) >> pattern >> service >> caller.tenant >> verdict;
    caller.service = service.c_str();
    const char* text = pattern.c_str();
    EXPECT_EQ(sluice_allow(server_.get(), "pay", &text, 1, nullptr) != 0, verdict == "invalid")
        << line;
    EXPECT_EQ(sluice_caller_matches(server_.get(), &caller, &text, 1), verdict == "match") << line;
    EXPECT_EQ(sluice_caller_matches(server_.get(), nullptr, &text, 1), 0) << line;
    ++rows;
  }
  EXPECT_GT(rows, 30);
}

TEST_F(LibraryCallers, InCAListProtectsTheNameAndLabelsUntilTheProgramOpensThem) {
  const char* pattern = "a/b/c";
  ASSERT_EQ(sluice_allow(server_.get(), "pay", &pattern, 1, nullptr), 0);
  for (const char* capability : {"pay", "zone:eu", "status"})
    ASSERT_EQ(sluice_serve(server_.get(), capability, nullptr), 0);
  EXPECT_EQ(outcome_of_send(kServer), SLUICE_DENIED);
  EXPECT_EQ(outcome_of_send("@zone:eu"), SLUICE_DENIED);
  EXPECT_EQ(outcome_of_send("@status"), SLUICE_OK);
  ASSERT_EQ(sluice_allow(server_.get(), nullptr, nullptr, 0, nullptr), 0);
  EXPECT_EQ(outcome_of_send(kServer), SLUICE_OK);
  server_.serve("pay", ignore);
  EXPECT_EQ(outcome_of_send("@pay"), SLUICE_DENIED) << "C++ must keep a list that was set in C";
}

TEST_F(LibraryCallers, AListProtectsAllCapabilitiesOfItsFunction) {
  int calls = 0;
  const std::function<void(const sluice::Message&)> erased = ignore;
  expect_one_handler("pointer", &ignore);
  expect_one_handler("lambda", [](const sluice::Message&) {});
  expect_one_handler("capture", [&calls](const sluice::Message&) { ++calls; });
  expect_one_handler("reference", std::ref(erased));
  server_.serve("erased", erased, {"a/b/c"});
  server_.serve("zone:eu", erased);
  EXPECT_EQ(outcome_of_send("@zone:eu"), SLUICE_DENIED);
}

TEST_F(LibraryCallers, OtherFunctionsStayPublic) {
  const auto answer = [](const char* text) {
    return [text](const sluice::Message&) { return text; };
  };
  server_.serve("pay", answer("charged"), {"a/b/c"});
  server_.serve("", answer("charged"));
  server_.serve("status", answer("well"));
  server_.start();
  EXPECT_EQ(asker_.request("@status", "").text(), "well");
  EXPECT_THROW(asker_.request(kServer, ""), sluice::Error);
  server_.serve("", answer("hello"));
  EXPECT_EQ(asker_.request(kServer, "").text(), "hello");
}

TEST_F(LibraryCallers, AListForANameWithAColonLeavesOtherErasedFunctionsPublic) {
  using Erased = std::function<void(const sluice::Message&)>;
  server_.serve("tool:pay", Erased(ignore), {"a/b/c"});
  for (const std::string name : {"status", "tool:search"}) {
    server_.serve(name, Erased([](const sluice::Message&) {}));
    EXPECT_EQ(outcome_of_send("@" + name), SLUICE_OK) << name;
  }
}

TEST_F(LibraryCallers, AWeightIsProtectedWhateverItsFunction) {
  server_.serve("pay", ignore, {"a/b/c"});
  server_.serve("weight:1", [](const sluice::Message& message) { ignore(message); });
  EXPECT_EQ(outcome_of_send("@weight:1"), SLUICE_DENIED);
}

#if defined(__x86_64__) && defined(__GLIBCXX__) && !defined(_GLIBCXX_DEBUG)
TEST(LibraryLayout, BelongsToItsInlineNamespace) {
  namespace api = sluice::agent_5;
  const std::array sizes{sizeof(api::Agent),      sizeof(api::agent_detail::Service),
                         sizeof(api::AnyHandler), sizeof(api::CallOptions),
                         sizeof(api::Error),      sizeof(api::Message),
                         sizeof(api::Parts),      sizeof(api::Pending),
                         sizeof(api::Reader),     sizeof(api::Recipients)};
  EXPECT_EQ(sizes, (std::array<std::size_t, 10>{96, 352, 40, 160, 288, 16, 40, 16, 40, 96}))
      << "If this namespace has been released, give the new layout a new one.";
}

TEST(LibraryLayout, IncludesTheCStructsThatInlineFunctionsReturn) {
  EXPECT_EQ(sizeof(sluice_call), 120U) << "Rename make_call_120().";
  EXPECT_EQ(sizeof(sluice_record), 56U) << "Rename record_of().";
  EXPECT_EQ(sizeof(sluice_options), 80U) << "Rename options_with().";
}
#endif

}  // namespace
}  // namespace library_callers_test
