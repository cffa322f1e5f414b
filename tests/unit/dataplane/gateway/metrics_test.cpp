// The gateway's metrics at /metrics, and their list in the manual. That is made from their table;
// this test makes it again and compares. SLUICE_UPDATE_GOLDEN=1 writes it.
#include "dataplane/gateway/http/metrics.hpp"

#include <gtest/gtest.h>

#include "tests/support/generated_text.hpp"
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
  std::string made = "\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n";
  for (const Metric& metric : all_metrics()) {
    made += fmt::format("| `{}` | {} | {} | {} |\n", metric.name, metric.type(),
                        metric.value == nullptr ? "reason" : "",
                        metric.help.substr(0, metric.help.rfind('.')));
  }
  test::expect_generated("config/manual/generated/metrics.md", "gateway", made, "\n## ");
}

}  // namespace
}  // namespace sluice::gateway::toy::metrics_test
