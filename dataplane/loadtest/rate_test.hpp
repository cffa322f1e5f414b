// A whole test of a router's rates: reads the captures, opens the devices, runs the trials of each
// capture, and writes the report. Main thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "dataplane/loadtest/report.hpp"

namespace sluice::loadtest {

struct Options {
  std::vector<std::string> captures;
  std::string in;
  std::string out;
  std::string cores;  // a list; empty: one core near the device
  bool huge_pages = false;
  Method method;
  std::string pktgen;  // the program; empty: this program sends
  int main_core = -1;  // of Pktgen; -1: the first of `cores`
  std::vector<unsigned> classes;
  std::string agents;
  int router = 0;
  int counts_socket = -1;  // answers with the router's WorkerCounts; -1: none
  std::string json;
  std::string log;
  std::string page;
  std::string title;
  std::string about;
};

// Returns the exit status. `version` is that of this program.
int test_rates(const Options& options, std::string_view version);

}  // namespace sluice::loadtest
