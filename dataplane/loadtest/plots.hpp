// The charts of a load test's page, as HTML with inline SVG, a legend and a caption. Their colours
// come from the page's style sheet. Any thread; no state.
#pragma once

#include <cstddef>
#include <string>

#include "dataplane/loadtest/report.hpp"

namespace sluice::loadtest {

// Every series must have had a search.
std::string size_plot(const Report& report);
std::string search_plot(const Series& series);
// Shows the lowest class of this kind; returns nothing if no such message came back.
std::string latency_plot(const Series& series, std::size_t kind);
// These two need overload trials. The second returns nothing if they have no counts per class.
std::string goodput_plot(const Series& series, const Method& method);
std::string class_loss_plot(const Series& series, const Method& method);

}  // namespace sluice::loadtest
