// The end of the manual's page on metrics is made from the metrics that the control plane exports.
// This test makes it again and compares. SLUICE_UPDATE_GOLDEN=1 writes it.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "tests/support/generated_text.hpp"
#include "tests/unit/controlplane/api/metrics/every_metric.hpp"

namespace sluice::controlplane {
namespace {

// The word after "sluice_".
std::string area_of(const std::string& name) {
  const std::size_t begin = name.find('_') + 1;
  return name.substr(begin, name.find('_', begin) - begin);
}

std::string_view type_of(const prometheus::MetricFamily& family) {
  if (family.type == prometheus::MetricType::Histogram) return "histogram";
  return family.type == prometheus::MetricType::Counter ? "counter" : "gauge";
}

std::string labels_of(const prometheus::MetricFamily& family) {
  std::string labels;
  if (family.metric.empty()) {
    ADD_FAILURE() << family.name << " has no value to take the labels from; see every_metric.cpp";
    return labels;
  }
  for (const auto& label : family.metric.front().label)
    labels += (labels.empty() ? "" : ", ") + label.name;
  return labels;
}

std::string tables_by_area() {
  auto families = every_metric();
  std::ranges::sort(families, {}, &prometheus::MetricFamily::name);
  std::string text;
  std::string area;
  for (const auto& family : families) {
    if (area != area_of(family.name)) {
      area = area_of(family.name);
      text += fmt::format("\n### {}\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n",
                          area);
    }
    text += fmt::format("| `{}` | {} | {} | {} |\n", family.name, type_of(family),
                        labels_of(family), family.help);
  }
  return text;
}

TEST(MetricsPage, ListsWhatIsExported) {
  test::expect_generated("config/manual/generated/metrics.md", "controlplane-server",
                         tables_by_area());
}

}  // namespace
}  // namespace sluice::controlplane
