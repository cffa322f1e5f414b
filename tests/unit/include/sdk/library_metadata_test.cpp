// Metadata and users in C and C++: the options, the accessors, and which calls inherit them.
#include <gtest/gtest.h>
#include <sluice/agent.hpp>
#include <sluice/agent_testing.hpp>

#include <array>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "tests/unit/include/sdk/toy_router.hpp"

namespace library_metadata_test {
namespace {

using Map = std::map<std::string, std::string>;
using sluice::CallContext;
using sluice::CallOptions;
using sluice::Message;

constexpr const char* kAnn = "acme/test/people/ann";
constexpr const char* kBoth = "request=7 for ann";

std::string context_in(const Message& message) {
  const auto user = message.user();
  return sluice_metadata(message.get()) + (user ? " for " + user->name : "");
}

sluice_reason reason_of(const std::function<void()>& action) {
  try {
    action();
  } catch (const sluice::Error& error) {
    return error.reason();
  }
  return SLUICE_OK;
}

class LibraryMetadata : public testing::Test {
 protected:
  LibraryMetadata() {
    tool_.serve("tool", context_in);
    tool_.serve("note", [this](const Message& message) { noted_.set_value(context_in(message)); });
    tool_.start();
  }

  sluice::Agent agent(const std::string& name, const std::string& act_for = {}) {
    const std::string pass = router_.encrypt_with_pass(name, act_for);
    const std::string address = router_.address();
    sluice_options options{};
    options.size = sizeof options;
    options.name = name.c_str();
    options.token = pass.c_str();
    options.routers = address.c_str();
    return sluice::Agent(options);
  }
  static CallContext for_ann() { return {.metadata = {{"request", "7"}}, .for_user = kAnn}; }
  std::string ask_tool(const CallOptions& options = {}) {
    return std::string(desk_.request("@tool", "", options).text());
  }
  std::string ask_tool_with(const CallContext& context) {
    return std::string(desk_.with(context).request("@tool", "").text());
  }
  template <class Handler>
  void serve_desk(Handler handler) {
    desk_.serve("desk", std::move(handler));
    desk_.start();
  }
  // Returns the desk's reply to a request with metadata and a user.
  std::string ask_desk(const std::string& text = {}) {
    return std::string(web_.with(for_ann()).request("@desk", text).text());
  }

  sluice::agentlib::ToyRouter router_;
  std::promise<std::string> noted_;
  std::promise<Message> kept_;
  sluice::Agent tool_ = agent("acme/test/tool/1");
  sluice::Agent desk_ = agent("acme/test/desk/1", "acme/test/people");
  sluice::Agent web_ = agent("acme/test/web/1", "acme/test/people");
};

TEST_F(LibraryMetadata, AHandlerReadsBothAndGetsThemAsHeaders) {
  serve_desk([this](const Message& message) { kept_.set_value(message); });
  const Map sent{{"city", "Köln, 5%"}, {"empty", ""}};
  web_.with({.metadata = sent, .for_user = "acme/test/people/jö/rg"}).request("@desk", "text");
  const Message message = kept_.get_future().get();
  EXPECT_STREQ(static_cast<const char*>(message.get()->data), "text");
  EXPECT_EQ(message.metadata(), sent);
  const sluice::Message::User user = message.user().value();
  EXPECT_EQ(user.name, "jö/rg");
  EXPECT_EQ(user.service, "acme/test/people");
  EXPECT_TRUE(user.delegated);
  EXPECT_EQ(message.caller().value().service, "acme/test/web");
  EXPECT_EQ(message.headers(),
            (Map{{"Sluice-Metadata", "city=K%C3%B6ln%2C%205%25,empty="},
                 {"Sluice-For-User", "=?base64?YWNtZS90ZXN0L3Blb3BsZS9qw7Yvcmc=?="}}));
}

TEST_F(LibraryMetadata, NestedCallsInheritUnlessDetachedOrReplaced) {
  serve_desk([this](const Message& message) {
    if (message.text() == "detached") return ask_tool({.detached = true});
    if (message.text() == "replaced") return ask_tool_with({.metadata = {{"step", "2"}}});
    if (message.text() == "cleared") return ask_tool_with({.metadata = Map(), .for_user = ""});
    if (message.text() == "send") desk_.send("@note", "");
    return ask_tool();
  });
  EXPECT_EQ(ask_desk(), kBoth);
  EXPECT_EQ(ask_desk("detached"), "");
  EXPECT_EQ(ask_desk("replaced"), "step=2 for ann");
  EXPECT_EQ(ask_desk("cleared"), "");
  ask_desk("send");
  EXPECT_EQ(noted_.get_future().get(), kBoth);
}

TEST_F(LibraryMetadata, APostInheritsNothingAndRejectsTheOptions) {
  serve_desk([this](const Message&) { desk_.post("@note", ""); });
  ask_desk();
  EXPECT_EQ(noted_.get_future().get(), "");
  sluice_call call{};
  call.size = sizeof call;
  call.to = "@note";
  call.metadata = "request=7";
  call.flags = SLUICE_METADATA;
  sluice_error error;
  EXPECT_NE(sluice_post_call(web_.get(), &call, &error), 0);
  EXPECT_EQ(error.reason, SLUICE_INVALID);
}

TEST_F(LibraryMetadata, EveryKindOfRequestCarriesTheContext) {
  using Calls = sluice::CallsWithContext;
  const Calls calls = web_.with(for_ann());
  for (const auto begin :
       {&Calls::async_request, &Calls::batch_request, &Calls::eager_request, &Calls::eager_stream})
    EXPECT_EQ((calls.*begin)("@tool", "", {}).get().text(), kBoth);
  for (const auto begin : {&Calls::begin_request, &Calls::begin_stream}) {
    sluice::Pending pending = (calls.*begin)("@tool", "first", {});
    pending.end("last");
    EXPECT_EQ(pending.get().text(), kBoth);
  }
  std::string parts;
  calls.stream("@tool", "", [&](const Message& part) { parts += part.text(); });
  EXPECT_EQ(parts, kBoth);
  EXPECT_EQ(web_.request("@tool", "").text(), "");
}

TEST_F(LibraryMetadata, EveryKindOfSendCarriesTheContext) {
  using Calls = sluice::CallsWithContext;
  const auto seen = std::make_shared<std::array<std::promise<std::string>, 3>>();
  serve_desk([seen](const Message& message) {
    seen->at(message.text().size()).set_value(context_in(message));
  });
  const Calls calls = web_.with(for_ann());
  calls.async_send("@desk", "").get();
  calls.batch_send("@desk", "x").get();
  sluice::Pending pending = calls.begin_send("@desk", "x");
  pending.end("x");
  pending.get();
  for (std::promise<std::string>& one : *seen)
    EXPECT_EQ(one.get_future().get(), kBoth);
}

TEST_F(LibraryMetadata, AThreadThatOutlivesItsRequestInheritsNothing) {
  serve_desk([this](const Message& message) {
    if (message.text().empty()) kept_.set_value(message);
  });
  ask_desk();
  ask_desk("The desk has one thread, so the first handler has ended.");
  EXPECT_EQ(ask_tool({.parent = kept_.get_future().get()}), "");
}

TEST_F(LibraryMetadata, AOneWayMessageIsInheritedOnlyWhileItsHandlerRuns) {
  serve_desk([this](const Message& message) {
    if (message.wants_reply()) return;
    EXPECT_EQ(ask_tool(), kBoth);
    kept_.set_value(message);
  });
  web_.with(for_ann()).send("@desk", "");
  const Message kept = kept_.get_future().get();
  ask_desk("The desk has one thread, so the first handler has ended.");
  EXPECT_EQ(ask_tool({.parent = kept}), "");
}

TEST_F(LibraryMetadata, AServiceWithoutTheClaimPassesOnOnlyTheMetadata) {
  sluice::Agent relay = agent("acme/test/relay/1");
  relay.serve("desk",
              [&](const Message&) { return std::string(relay.request("@tool", "").text()); });
  relay.start();
  EXPECT_EQ(ask_desk(), "request=7");
  EXPECT_EQ(reason_of([&] { relay.with(for_ann()).request("@tool", ""); }), SLUICE_DENIED);
}

TEST_F(LibraryMetadata, AParentFromAnotherTenantPassesOnNothing) {
  for (const unsigned tenant : {1U, 2U}) {
    sluice::TestMessage parent("");
    parent.set_metadata({{"request", "7"}});
    parent.set_caller("acme/test/people/ann.gw-1", tenant, "ann");
    EXPECT_EQ(ask_tool({.parent = parent}), tenant == 1 ? kBoth : "");
  }
}

TEST_F(LibraryMetadata, MalformedValuesAreInvalid) {
  const std::string with_zero = std::string(kAnn) + '\0' + "e";
  for (const std::string& user : {std::string("ann"), with_zero})
    EXPECT_EQ(reason_of([&] { ask_tool_with({.for_user = user}); }), SLUICE_INVALID);
  for (const Map& entries :
       {Map{{"a=b", "c"}}, Map{{"k", with_zero}}, Map{{"k", std::string(8191, 'v')}}})
    EXPECT_EQ(reason_of([&] { ask_tool_with({.metadata = entries}); }), SLUICE_INVALID);
  EXPECT_EQ(ask_tool_with({.metadata = {{"k", std::string(8190, 'v')}}}).size(), 8192U);

  sluice_call call{};
  call.size = sizeof call;
  call.to = "@note";
  call.metadata = "k=v;property";
  call.for_user = "nobody";
  sluice_error error;
  for (const std::uint32_t flag : {SLUICE_METADATA, SLUICE_FOR_USER}) {
    call.flags = flag;
    EXPECT_EQ(sluice_submit(web_.get(), &call, &error), 0U);
    EXPECT_EQ(error.reason, SLUICE_INVALID);
  }
  call.flags = 0;  // Without their flags, the fields are not read.
  ASSERT_NE(sluice_submit(web_.get(), &call, &error), 0U);
  EXPECT_EQ(noted_.get_future().get(), "");
}

TEST(LibraryTestMessage, CanHaveMetadataAndAUser) {
  EXPECT_TRUE(sluice::test_message("").headers().empty());
  sluice::TestMessage message("");
  message.set_user(kAnn);
  message.set_metadata({{"request", "7"}});
  EXPECT_EQ(message.headers(), (Map{{"Sluice-Metadata", "request=7"}, {"Sluice-For-User", kAnn}}));
  EXPECT_EQ(sluice_metadata_value(message.get(), "Request"), nullptr);
  EXPECT_EQ(sluice::test_handle(context_in, std::move(message)).text, kBoth);
}

}  // namespace
}  // namespace library_metadata_test
