// Tests how headers become metadata, and which headers the settings may list.
#include "dataplane/gateway/http/context_headers.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "config/gateway.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

namespace sluice::gateway::context_headers_test {
namespace {

using testing::HasSubstr;
using Fields = std::vector<std::pair<std::string, std::string>>;

// Returns the metadata that a call would carry, or "invalid".
std::string sent(Fields headers, const std::vector<std::string>& converted = {},
                 std::optional<std::string_view> body_baggage = std::nullopt) {
  HttpRequest request;
  request.headers = std::move(headers);
  const auto given = context_in(request, converted, body_baggage);
  if (!given) return "invalid";
  return given->metadata.value_or(given->default_metadata.value_or(""));
}

std::string numbered_entries(int count) {
  std::string text = "k0=v";
  for (int i = 1; i < count; ++i)
    text += fmt::format(",k{}=v", i);
  return text;
}

TEST(ContextHeaders, NothingIsImportedByDefault) {
  EXPECT_EQ(sent({{"x-id", "7"}, {"baggage", "a=1"}}, {}, "b=2"), "");
  EXPECT_EQ(sent({{"x-id", "7"}, {"baggage", "a=1"}}, {"X-Id"}, "b=2"), "x-id=7");
}

TEST(ContextHeaders, ExplicitMetadataIsJoinedAndMustBeValid) {
  EXPECT_EQ(sent({{"sluice-metadata", "a=1"}, {"sluice-metadata", ""}, {"sluice-metadata", "b=2"}}),
            "a=1,b=2");
  const std::string longest = "a=" + std::string(Baggage::kMaxBytes - 2, 'x');
  EXPECT_EQ(sent({{"sluice-metadata", longest}}), longest);
  for (const std::string& wrong :
       {longest + 'x', numbered_entries(65), std::string("a"), std::string("a=1;p")})
    EXPECT_EQ(sent({{"sluice-metadata", wrong}}), "invalid") << wrong;
}

TEST(ContextHeaders, ExplicitEntriesPrecedeListedHeadersAndThoseBaggage) {
  const Fields headers{
      {"baggage", "a=3,b=3, c = 3 ;p=1"}, {"a", "2"}, {"b", "2"}, {"sluice-metadata", "a=1"}};
  EXPECT_EQ(sent(headers, {"baggage", "a", "b"}), "a=1,b=2,c=3");
  EXPECT_EQ(sent(headers, {"baggage", "a", "b"}, "a=4,d=4"), "a=1,b=2,d=4");
}

TEST(ContextHeaders, AHeadersValueCannotAddEntries) {
  EXPECT_EQ(sent({{"x-id", "7,admin=1"}, {"x-id", "8"}}, {"x-id"}), "x-id=7%2Cadmin=1%2C8");
}

TEST(ContextHeaders, InvalidAndExcessConvertedEntriesAreDropped) {
  EXPECT_EQ(sent({{"x-id", "\xff"}, {"baggage", ",a,b=%00,c=1,d=%"}}, {"x-id", "baggage"}), "c=1");
  EXPECT_EQ(sent({{"baggage", numbered_entries(100)}}, {"baggage"}), numbered_entries(64));
  EXPECT_EQ(sent({{"sluice-metadata", numbered_entries(64)}, {"x-id", "7"}}, {"x-id"}),
            numbered_entries(64));
  EXPECT_EQ(sent({}, {"baggage"}, "a=" + std::string(9000, 'x') + ",b=1"), "b=1");
  EXPECT_EQ(sent({}, {"baggage"}, "a=1,b=" + std::string(1 << 20, 'x')), "a=1");
}

// The fuzz target aborts if a user escapes the checks, or if an import changes explicit metadata.
TEST(ContextHeaders, DamagedHeadersKeepThePropertiesOfTheFuzzTarget) {
  constexpr std::string_view kCharacters = "ab1=,;%/? \n\xff";
  std::mt19937 random(1);
  for (int run = 0; run < 2000; ++run) {
    std::string input = run % 2 == 0 ? "a=1, b=%C3%B6\na/b/people/ann\nb=2;p,c=3\n7\nd=4,x-id=5"
                                     : "a=1\n=?base64?YS9iL3Blb3BsZS9qw7ZyZw==?=\na=2";
    for (auto changes = random() % 4; changes != 0; --changes)
      input[random() % input.size()] = kCharacters[random() % kCharacters.size()];
    ASSERT_EQ(
        LLVMFuzzerTestOneInput(reinterpret_cast<const std::uint8_t*>(input.data()), input.size()),
        0);
  }
}

TEST(ContextHeaders, TheSettingRejectsCredentialsAndReservedNames) {
  const auto error = [](const std::string& name) {
    const auto read =
        config::parse_gateway("gateway: {metadata-headers: [baggage, '" + name + "']}", "g.yaml");
    return read ? std::string() : read.error().message();
  };
  EXPECT_EQ(error("X-Request-Id"), "");
  for (const char* name : {"Authorization", "proxy-authorization", "COOKIE"})
    EXPECT_THAT(error(name), HasSubstr("contains credentials"));
  EXPECT_THAT(error("Sluice-User"), HasSubstr("is reserved"));
  for (const char* name : {"x-*", "cookie ", "a:b"})
    EXPECT_THAT(error(name), HasSubstr("gateway.metadata-headers"));
}

}  // namespace
}  // namespace sluice::gateway::context_headers_test
