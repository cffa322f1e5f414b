// Compares the alert rules and the dashboard (config/deploy/monitoring) with the metrics that the
// control plane exports: each name, each label, and the values that labels are compared with.
#include <gtest/gtest.h>
#include <prometheus/metric_family.h>
#include <yaml-cpp/yaml.h>

#include <map>
#include <regex>
#include <set>
#include <string>
#include <vector>

#include "config/os/read_file.hpp"
#include "tests/support/source_tree.hpp"
#include "tests/unit/controlplane/api/metrics/every_metric.hpp"

namespace sluice::controlplane {
namespace {

using Strings = std::set<std::string>;

std::vector<std::smatch> matches(const std::string& text, const std::regex& pattern) {
  return {std::sregex_iterator(text.begin(), text.end(), pattern), std::sregex_iterator()};
}

class Exported {
 public:
  Exported() {
    add(every_metric());
    metrics_["up"] = {};  // made by Prometheus
    // Another test keeps the manual's list of the gateway's metrics right.
    static const std::regex kOfGateway(R"(\| `(sluice_gateway_\w+)` \| \w+ \| (\w*) \|)");
    const std::string page =
        config::read_file(test::source_path("config/manual/generated/metrics.md"), 1 << 20)
            .value_or("");
    for (const auto& row : matches(page, kOfGateway))
      metrics_[row[1]][row[2]] = {};
  }

  // Returns what the expression, or the text that goes with its result, names without reason.
  Strings unknown(const std::string& expression, const std::string& text) const {
    static const std::regex kMetric(R"(\b(up|sluice_\w+)\b(\{[^}]*\})?)");
    static const std::regex kMatcher(R"re((\w+)\s*(?:=~|!~|!=|=)\s*"([^"]*)")re");
    static const std::regex kMadeLabel(R"re("(\w+)",\s*"\w+",\s*"",\s*"")re");  // by label_replace
    static const std::regex kList(R"(\b(?:by|on|group_left)\s*\(([^)]*)\))");
    static const std::regex kShown(R"(\$labels\.(\w+)|\{\{(\w+)\}\})");
    static const std::regex kWord(R"(\w+)");
    Strings wrong;
    Strings labels = kOfPrometheus;
    const auto check = [&](const std::string& label) {
      if (!labels.contains(label)) wrong.insert("label " + label);
    };
    for (const auto& made : matches(expression, kMadeLabel))
      labels.insert(made[1]);
    for (const auto& metric : matches(expression, kMetric)) {
      const auto found = metrics_.find(metric[1]);
      if (found == metrics_.end()) {
        wrong.insert(metric[1]);
        continue;
      }
      for (const auto& [label, values] : found->second)
        labels.insert(label);
      const std::string matchers = metric[2];
      for (const auto& matcher : matches(matchers, kMatcher))
        check_values(found->second, matcher[1], matcher[2], wrong);
    }
    for (const auto& list : matches(expression, kList)) {
      const std::string names = list[1];
      for (const auto& label : matches(names, kWord))
        check(label[0]);
    }
    for (const auto& shown : matches(text, kShown))
      check(shown[1].matched ? shown[1] : shown[2]);
    return wrong;
  }

 private:
  using Labels = std::map<std::string, Strings>;  // the values of each
  static inline const Strings kOfPrometheus{"job", "instance", "le"};

  void add(const std::vector<prometheus::MetricFamily>& families) {
    for (const auto& family : families) {
      const bool histogram = family.type == prometheus::MetricType::Histogram;
      auto& labels = metrics_[family.name + (histogram ? "_bucket" : "")];
      for (const auto& metric : family.metric) {
        for (const auto& label : metric.label)
          labels[label.name].insert(label.value);
      }
    }
  }

  static void check_values(const Labels& labels, const std::string& label,
                           const std::string& values, Strings& wrong) {
    static const std::regex kValue(R"([^|]+)");
    if (kOfPrometheus.contains(label)) return;
    const auto known = labels.find(label);
    if (known != labels.end() && values.starts_with('$')) return;  // a variable of the dashboard
    for (const auto& value : matches(values, kValue)) {
      if (known == labels.end() || !known->second.contains(value[0]))
        wrong.insert(label + "=" + value[0].str());
    }
  }

  std::map<std::string, Labels> metrics_;
};

YAML::Node read(const std::string& name) {
  return YAML::LoadFile(test::source_path("config/deploy/monitoring/" + name));
}

TEST(Monitoring, FindsWhatIsNotExported) {
  const Exported exported;
  EXPECT_EQ(exported.unknown("sluice_no_such_metric", ""), Strings{"sluice_no_such_metric"});
  EXPECT_EQ(exported.unknown("sum by (core) (sluice_port_link_up)", "{{worker}}"),
            (Strings{"label core", "label worker"}));
  EXPECT_EQ(exported.unknown(R"(sluice_sync_findings{kind=~"clock|clocks"})", "$labels.kind"),
            Strings{"kind=clocks"});
}

TEST(Monitoring, AlertsUseExportedMetricsAndNameACommand) {
  const Exported exported;
  std::size_t alerts = 0;
  for (const auto& group : read("prometheus-alerts.yml")["groups"]) {
    for (const auto& rule : group["rules"]) {
      ++alerts;
      const auto name = rule["alert"].as<std::string>();
      const auto summary = rule["annotations"]["summary"].as<std::string>();
      const auto description = rule["annotations"]["description"].as<std::string>();
      EXPECT_EQ(exported.unknown(rule["expr"].as<std::string>(), summary + description), Strings{})
          << name;
      EXPECT_NE(description.find("`sluice "), std::string::npos) << name;
    }
  }
  EXPECT_GT(alerts, 0U);
}

void check_dashboard(const Exported& exported, const char* file) {
  std::size_t queries = 0;
  const auto dashboard = read(file);
  for (const auto& panel : dashboard["panels"]) {
    for (const auto& target : panel["targets"]) {
      ++queries;
      EXPECT_EQ(exported.unknown(target["expr"].as<std::string>(),
                                 target["legendFormat"].as<std::string>()),
                Strings{})
          << panel["title"].as<std::string>();
    }
  }
  EXPECT_GT(queries, 0U);
  for (const auto& variable : dashboard["templating"]["list"]) {
    const auto query = variable["definition"];
    if (!query) continue;  // the data source
    EXPECT_EQ(exported.unknown(query.as<std::string>(), ""), Strings{});
  }
}

TEST(Monitoring, DashboardsUseExportedMetrics) {
  const Exported exported;
  check_dashboard(exported, "grafana-dashboard.json");
  check_dashboard(exported, "grafana-services.json");
}

}  // namespace
}  // namespace sluice::controlplane
