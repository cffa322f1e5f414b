// The text and the option of a trace context.
#include "sluice/wire/trace_context.hpp"

#include <gtest/gtest.h>

#include <array>
#include <string>

#include "sluice/base/text.hpp"

namespace sluice::trace_context_test {
namespace {

constexpr const char* kText = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

std::string again(const std::string& text) {
  const auto context = parse_traceparent(text);
  return context ? std::string(traceparent_chars(*context).data()) : "none";
}

TEST(TraceContext, IsWrittenAsItWasRead) {
  const std::string text = kText;
  EXPECT_EQ(again(text), text);
  EXPECT_EQ(again(" \t" + text + " "), text);
  EXPECT_EQ(again("cc" + text.substr(2)), text);
  EXPECT_EQ(again("cc" + text.substr(2) + "-what-the-future-will-be"), text);
  EXPECT_TRUE(parse_traceparent(text).value_or(TraceContext{}).is_sampled());
}

TEST(TraceContext, ThatIsNotValidIsLeftOut) {
  const std::string text = kText;
  for (std::size_t i = 0; i < text.size(); ++i) {
    EXPECT_EQ(again(text.substr(0, i)), "none") << i;
    for (const char wrong : {'A', 'g', ' ', '\0', '\xff'})
      EXPECT_EQ(again(std::string(text).replace(i, 1, 1, wrong)), "none") << i;
  }
  for (const std::string& wrong :
       {text + "-", text + "0", text + "-00", text + "\r\n", "ff" + text.substr(2),
        "01" + text.substr(2) + ".x", std::string(text).replace(3, 32, 32, '0'),
        std::string(text).replace(36, 16, 16, '0'), std::string(" \t ")}) {
    EXPECT_EQ(again(wrong), "none") << wrong;
  }
}

TEST(TraceContext, IsFoundBehindOtherOptions) {
  const TraceContext context = parse_traceparent(kText).value_or(TraceContext{});
  std::array<std::uint8_t, kEnvelopeBytes + sizeof(SealOption) + sizeof(TraceOption)> header{};
  constexpr std::size_t kAt = header.size() - sizeof(TraceOption);
  store(&header[kEnvelopeBytes], SealOption{});
  store(&header[kAt], option_of(context));
  EXPECT_EQ(hex_of(std::span(header).subspan(kAt)),
            "04020100000000004bf92f3577b34da6a3ce929d0e0e473600f067aa0ba902b7");
  const auto bytes = std::as_bytes(std::span(header));
  EXPECT_EQ(find_trace(bytes), context);
  EXPECT_FALSE(find_trace(bytes.first(bytes.size() - kHeaderUnitBytes)));
  header[kAt + 1] = 1;
  EXPECT_FALSE(find_trace(bytes));
  store(&header[kAt], TraceOption{});
  EXPECT_FALSE(find_trace(bytes));
}

}  // namespace
}  // namespace sluice::trace_context_test
