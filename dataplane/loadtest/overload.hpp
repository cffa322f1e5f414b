// The trials above the NDR: what they send, and what their results mean. The goodput is the rate of
// different messages that arrived. Plain values; any thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "dataplane/loadtest/report.hpp"
#include "sluice/base/json_writer.hpp"

namespace sluice::loadtest {

inline constexpr std::array kOverloadFactors = {1.5, 3.0};

// Returns the classes that the messages take in turn: those in `given`, or else the default mix.
std::vector<std::uint8_t> overload_classes(const std::vector<unsigned>& given);

struct Delivery {
  std::uint64_t sent = 0;
  std::uint64_t delivered = 0;  // without duplicates, and at most `sent`

  double loss() const noexcept {
    return sent == 0 ? 0 : static_cast<double>(sent - delivered) / static_cast<double>(sent);
  }
};

// Returns the counts of each class. They are all zero if the generator cannot tell classes apart.
std::array<Delivery, kTrafficClasses> deliveries_of(const Outcome& trial, const Method& method);
// Returns the classes that any overload trial of the series has sent, in rising order.
std::vector<std::size_t> classes_of(const Series& series, const Method& method);
double goodput_of(const Outcome& trial, const Method& method);
// Returns 0 if there was no search, or no rate passed.
double ndr_of(const Series& series);
// Whether other programs used a core for long enough to change the goodput.
bool is_disturbed(const Outcome& trial);

// Never rounds a loss to nothing or to everything.
std::string loss_text(double share);
std::string load_text(double factor);
std::string overload_sentence(const OverloadTrial& trial, const Series& series,
                              const Method& method);
// These two are empty without Method::overload.
std::vector<std::string> overload_findings(const Report& report);
Table overload_table(const Report& report);
std::string overload_method(const Method& method);
// Writes into the open object.
void write_overload(JsonWriter& json, const OverloadTrial& trial, const Series& series,
                    const Method& method);

}  // namespace sluice::loadtest
