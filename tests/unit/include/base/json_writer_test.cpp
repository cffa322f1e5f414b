// The exact bytes of JSON in each of its forms.
#include "sluice/base/json_writer.hpp"

#include <gtest/gtest.h>

#include <limits>

namespace sluice::json_writer_test {

struct Point {
  int x = 0;
};

void write_fields(JsonWriter& json, const Point& point) {
  json.member("x", point.x);
}

namespace {

template <class T>
std::string written(const T& content) {
  std::string text = JsonWriter(false).value(content).take();
  text.pop_back();
  return text;
}

JsonWriter& with_members(JsonWriter& json) {
  json.key("none").begin_array().end_array().list("points", std::vector<Point>{{1}, {2}});
  return json.key("empty").begin_object().end_object().member("a\"b", "x\n").key("no").null();
}

TEST(JsonWriter, IndentsADocument) {
  JsonWriter json;
  EXPECT_EQ(with_members(json.begin_object()).end_object().take(), R"({
  "none": [],
  "points": [
    {
      "x": 1
    },
    {
      "x": 2
    }
  ],
  "empty": {},
  "a\"b": "x\u000a",
  "no": null
}
)");
}

TEST(JsonWriter, WritesADocumentAsOneLine) {
  JsonWriter json(false);
  EXPECT_EQ(with_members(json.begin_object()).end_object().take(),
            R"({"none":[],"points":[{"x":1},{"x":2}],"empty":{},"a\"b":"x\u000a","no":null})"
            "\n");
}

TEST(JsonWriter, OpensAndClosesTheObjectOfAProtocol) {
  auto json = JsonWriter::object();
  EXPECT_EQ(with_members(json).take(),
            R"({"none":[],"points":[{"x":1},{"x":2}],"empty":{},"a\"b":"x\n","no":null})");
  EXPECT_EQ(JsonWriter::object().take(), "{}");
  EXPECT_EQ(JsonWriter::object().fields(Point{3}).member("yes", true).take(),
            R"({"x":3,"yes":true})");
}

TEST(JsonWriter, CopiesWhatIsJsonAlready) {
  EXPECT_EQ(JsonWriter::object().raw("a", "").raw("b", "[1, 2]").raw("c", "").take(),
            R"({"b":[1, 2]})");
  EXPECT_EQ(json_array({}), "[]");
  EXPECT_EQ(json_array({"1", json_text("a")}), R"([1,"a"])");
}

TEST(JsonWriter, MakesValidJsonOfAnyText) {
  EXPECT_EQ(json_text(""), R"("")");
  EXPECT_EQ(json_text(" ~\"a\\b\n\t\x7f/"), R"(" ~\"a\\b\n\u0009\u007f/")");
  EXPECT_EQ(json_text(std::string(1, '\0')), R"("\u0000")");
  EXPECT_EQ(json_text("\u009f\u00a0\u20ac\U0001f600"), "\"\\u009f\u00a0\u20ac\U0001f600\"");
  EXPECT_EQ(json_text("x\xffy\xe2\x82"), "\"x\ufffdy\ufffd\ufffd\"");
}

TEST(JsonWriter, WritesNumbersOfAnySize) {
  EXPECT_EQ(written(std::numeric_limits<std::uint64_t>::max()), "18446744073709551615");
  EXPECT_EQ(written(std::numeric_limits<std::int64_t>::min()), "-9223372036854775808");
  EXPECT_EQ(written(std::uint8_t{65}), "65");
  EXPECT_EQ(written(100'000'000.0), "100000000");
  EXPECT_EQ(written(1e9), "1e+09");
  EXPECT_EQ(written(1.0 / 3), "0.333333333");
  EXPECT_EQ(written(0.00001), "1e-05");
  EXPECT_EQ(written(std::numeric_limits<double>::lowest()), "-1.79769313e+308");
  EXPECT_EQ(written(std::numeric_limits<double>::infinity()), "null");
  EXPECT_EQ(written(std::numeric_limits<double>::quiet_NaN()), "null");
}

}  // namespace
}  // namespace sluice::json_writer_test
