// The rules of MCP that sluice-bridge has, too: its test reads the same table.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <sstream>

#include "dataplane/gateway/common/json.hpp"
#include "sluice/base/text.hpp"
#include "tests/support/source_tree.hpp"
#include "tests/unit/dataplane/gateway/scripted_exchange.hpp"

namespace sluice::gateway::scripted::mcp_rules_test {
namespace {

using Row = std::vector<std::string>;
enum Column : std::uint8_t { kName, kMethod, kParams, kMore, kHeaders, kGateway };

constexpr std::size_t kFixedHeaders = 2;  // version and method
constexpr std::string_view kHeaderMismatch = "-32020";

std::vector<Row> read_table() {
  std::ifstream file(test::source_path("tests/golden/gateway/mcp_rules.tsv"));
  std::vector<Row> rows;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    std::istringstream cells(line);
    Row& row = rows.emplace_back();
    for (std::string cell; std::getline(cells, cell, '\t');)
      row.push_back(cell == "-" ? "" : cell);
  }
  return rows;
}

HttpRequest request_in(const Row& row) {
  const auto listed = [&](Column column) {
    return row.at(column).empty() ? "" : row[column] + ",";
  };
  HttpRequest request{"POST", "/mcp/a", {}, {}, {}};
  request.body = fmt::format(R"({{"jsonrpc":"2.0","id":7,"method":"{}",{}"params":{{{}"_meta":{{)"
                             R"("io.modelcontextprotocol/protocolVersion":"2026-07-28",)"
                             R"("io.modelcontextprotocol/clientCapabilities":{{}}}}}}}})",
                             row.at(kMethod), listed(kMore), listed(kParams));
  request.headers = {{"mcp-protocol-version", "2026-07-28"}, {"mcp-method", row[kMethod]}};
  const JsonObject headers = JsonObject::parse(row.at(kHeaders)).value_or(JsonObject());
  for (const JsonObject::Member& header : headers.members())
    request.headers.emplace_back(lower_case(header.name), header.value.text().value_or(""));
  return request;
}

class GatewayMcpRules : public ::testing::Test {
 protected:
  // Returns "forwards" if the server gets the request, or else the code of the error.
  std::string verdict_on(const HttpRequest& request) const {
    ScriptedCaller fleet;
    const Client client(fleet, serve_mcp, request);
    if (!fleet.calls.empty() && fleet.calls[0].payload != request.body) {
      fleet.calls[0].reply(fmt::format(R"({{"id":1,"result":{{"tools":{}}}}})", rows_.at(0).at(1)));
      fleet.clock.pass(0);
    }
    if (!fleet.calls.empty() && fleet.calls.back().payload == request.body) return "forwards";
    const JsonObject response = JsonObject::parse(client.body).value_or(JsonObject());
    return std::string(response["error"].object().value_or(JsonObject())["code"].raw());
  }

  void expect_that_headers_are_checked(const HttpRequest& request) const {
    for (std::size_t i = kFixedHeaders; i < request.headers.size(); ++i) {
      HttpRequest wrong = request;
      wrong.headers[i].second = "other";
      EXPECT_EQ(verdict_on(wrong), kHeaderMismatch) << "another " << request.headers[i].first;
      wrong.headers[i].first = "x-other";
      EXPECT_EQ(verdict_on(wrong), kHeaderMismatch) << "without " << request.headers[i].first;
    }
    if (request.header("mcp-method") != "tools/call") return;
    HttpRequest wrong = request;
    wrong.headers.emplace_back("mcp-param-town", "Bonn");
    EXPECT_EQ(verdict_on(wrong), kHeaderMismatch) << "one too many";
  }

  const std::vector<Row> rows_ = read_table();
};

TEST_F(GatewayMcpRules, AreThoseOfTheTable) {
  ASSERT_GT(rows_.size(), 30U);
  for (std::size_t i = 1; i < rows_.size(); ++i) {
    SCOPED_TRACE(rows_[i].at(kName));
    const HttpRequest request = request_in(rows_[i]);
    const std::string& wanted = rows_[i].at(kGateway);
    EXPECT_EQ(verdict_on(request), wanted);
    if (wanted == "forwards") expect_that_headers_are_checked(request);
  }
}

}  // namespace
}  // namespace sluice::gateway::scripted::mcp_rules_test
