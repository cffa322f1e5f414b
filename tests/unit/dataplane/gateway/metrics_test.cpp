// The gateway's metrics at /metrics, and their list in the manual. That is made from their table;
// this test makes it again and compares. SLUICE_UPDATE_GOLDEN=1 writes it.
#include "dataplane/gateway/http/metrics.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "tests/support/source_tree.hpp"
#include "tests/unit/dataplane/gateway/clients.hpp"

namespace sluice::gateway::toy::metrics_test {
namespace {

TEST(GatewayMetrics, AreOnlyAtTheirOwnPort) {
  Server server;
  const auto get = [&](bool is_for_metrics, std::string_view path) {
    Peer& peer = server.accept(is_for_metrics);
    peer.send(head_of(fmt::format("GET {}", path)));
    server.settle();
    return Transcript(peer.received).responses.at(0);
  };
  EXPECT_EQ(get(false, "/metrics").status, 404U);
  EXPECT_EQ(get(true, "/capabilities").status, 404U);
  const std::string text = get(true, "/metrics").body;
  for (const char* lines :
       {"# HELP sluice_gateway_connections Open connections.\n"
        "# TYPE sluice_gateway_connections gauge\nsluice_gateway_connections 3\n",
        "# TYPE sluice_gateway_requests_total counter\nsluice_gateway_requests_total 3\n",
        "\nsluice_gateway_refused_total{reason=\"not_found\"} 2\n"}) {
    EXPECT_TRUE(text.contains(lines)) << lines;
  }
  EXPECT_FALSE(text.contains("certificate"));
  server.state.certificate_ends_s = 7;
  EXPECT_TRUE(get(true, "/metrics").body.contains("\nsluice_gateway_certificate_end_seconds 7\n"));
}

TEST(GatewayMetrics, AreListedInTheManual) {
  constexpr std::string_view kWriteAnew = "SLUICE_UPDATE_GOLDEN=1 scripts/test gateway";
  const std::string path = test::source_path("config/manual/metrics.md");
  std::ostringstream file;
  file << std::ifstream(path).rdbuf();
  const std::string page = file.str();
  const std::string mark =
      fmt::format("<!-- This table is made from the code: {} -->\n", kWriteAnew);
  const std::size_t at = page.find(mark);
  const std::size_t end = page.find("\n## ", at);
  ASSERT_NE(end, std::string::npos) << path << " lacks a heading behind the line " << mark;
  std::string made =
      page.substr(0, at) + mark + "\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n";
  for (const Metric& metric : all_metrics()) {
    made += fmt::format("| `{}` | {} | {} | {} |\n", metric.name, metric.type(),
                        metric.value == nullptr ? "reason" : "",
                        metric.help.substr(0, metric.help.rfind('.')));
  }
  made += page.substr(end);
  if (std::getenv("SLUICE_UPDATE_GOLDEN") != nullptr) {
    ASSERT_TRUE(std::ofstream(path) << made << std::flush) << "cannot write " << path;
    return;
  }
  EXPECT_TRUE(page == made) << path << " is out of date. Write it anew: " << kWriteAnew;
}

}  // namespace
}  // namespace sluice::gateway::toy::metrics_test
