// Texts as editors, spreadsheets and web pages leave them.
#include "sluice/base/text.hpp"

#include <gtest/gtest.h>

#include "sluice/base/key_lines.hpp"

namespace sluice {
namespace {

using std::string_literals::operator""s;

std::string utf16(std::u16string_view text, bool big_endian, bool with_mark) {
  std::string out = with_mark ? (big_endian ? "\xfe\xff" : "\xff\xfe") : "";
  for (const char16_t unit : text) {
    const char high = static_cast<char>(unit >> 8);
    const char low = static_cast<char>(unit & 0xff);
    out += big_endian ? high : low;
    out += big_endian ? low : high;
  }
  return out;
}

TEST(Text, IsReadFromEveryEncodingOfUnicode) {
  const std::string wanted = "name: Zürich €\r\n😀";
  EXPECT_EQ(to_utf8(wanted), wanted);
  EXPECT_EQ(to_utf8("\xef\xbb\xbf" + wanted), wanted);
  for (const bool big_endian : {false, true}) {
    for (const bool with_mark : {false, true}) {
      EXPECT_EQ(to_utf8(utf16(u"name: Zürich €\r\n😀", big_endian, with_mark)), wanted)
          << big_endian << with_mark;
    }
  }
}

TEST(Text, StaysAsItIsIfItIsNoUtf16) {
  for (const std::string& text : {""s, "a"s, "\0\0ab"s, "a\0b"s, "\xff"s, "\xe4\xfc"s}) {
    EXPECT_EQ(to_utf8(text), text);
  }
}

TEST(Text, HalfASurrogatePairIsReplaced) {
  EXPECT_EQ(to_utf8("\xff\xfe\x00\xd8"s), "\ufffd");
  EXPECT_EQ(to_utf8("\xff\xfe\x00\xd8\x61\x00"s), "\ufffda");
  EXPECT_EQ(to_utf8("\xff\xfe\x00\xdc\x61\x00\x62"s), "\ufffda");
}

TEST(Text, BlanksOfOtherKindsBecomeSpacesInPlace) {
  EXPECT_EQ(with_plain_blanks("a\u00a0b\u2003\u3000c"), "a  b      c");
  EXPECT_EQ(with_plain_blanks("Zürich €"), "Zürich €");
  EXPECT_EQ(with_plain_blanks("\xe2\x80"), "\xe2\x80");
  EXPECT_EQ(trimmed(" \t\r\na b\r\n"), "a b");
  EXPECT_EQ(trimmed(" \n"), "");
}

std::string keys_of(const std::string& file) {
  std::string all;
  for (const auto& line : key_lines(file))
    all += std::to_string(line.number) + "=" + line.text + " ";
  return all;
}

TEST(Text, KeysAreFoundInEveryFormOfTheFile) {
  EXPECT_EQ(keys_of("# first\r\nAAAA\r\n\r\n  BBBB \r\n"), "2=AAAA 4=BBBB ");
  EXPECT_EQ(keys_of("\xef\xbb\xbf"
                    "AAAA"),
            "1=AAAA ");
  EXPECT_EQ(keys_of("[\"AAAA\",\n \"BB==\"]\n"), "1=AAAA 2=BB== ");
  EXPECT_EQ(keys_of("# first\rAAAA  # since May\rBBBB"), "2=AAAA 3=BBBB ");
  EXPECT_EQ(keys_of("# nothing\n"), "");
}

TEST(Text, CutTakesOnePartAndItsSeparator) {
  std::string_view text = "a b  c";
  for (const std::string_view part : {"a", "b", "", "c", ""})
    EXPECT_EQ(cut(text, ' '), part);
  text = "last;";
  EXPECT_EQ(cut(text, ';'), "last");
  EXPECT_EQ(text, "");
}

TEST(Text, OnlyLettersOfAsciiHaveACase) {
  EXPECT_EQ(lower_case("@AZ[az\xc3\x84"), "@az[az\xc3\x84");
  EXPECT_TRUE(equal_ignoring_case("Content-TYPE", "CONTENT-type"));
  EXPECT_FALSE(equal_ignoring_case("true", "TRUE "));
  EXPECT_FALSE(equal_ignoring_case("@[", "`{"));
  EXPECT_FALSE(equal_ignoring_case("\xc3\x84", "\xc3\xa4"));
}

TEST(Text, HexHasTwoDigitsForEachByte) {
  EXPECT_EQ(hex_of("\0\x0f\xa0\xff"s), "000fa0ff");
  EXPECT_EQ(hex_of(std::vector<std::uint8_t>{1, 0x80}), "0180");
  EXPECT_EQ(hex_of(""), "");
}

}  // namespace
}  // namespace sluice
