// The program sluice-loadtest: finds the highest rate of a router between two DPDK ports, or sends
// at a given rate, and reports loss, order and latency.
#include <sys/prctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <map>
#include <string>
#include <string_view>

#include "dataplane/loadtest/living_command.hpp"
#include "dataplane/loadtest/rate_test.hpp"
#include "sluice/base/version.hpp"

namespace sluice::loadtest {
namespace {

// Takes 250k and 1.5M.
CLI::Validator rate_with_unit() {
  CLI::AsNumberWithUnit unit(std::map<std::string, double>{{"k", 1e3}, {"M", 1e6}});
  unit.description("");
  return unit;
}

void add_options(CLI::App& app, Options& options) {
  app.add_option("capture", options.captures,
                 "capture file with the messages to send, created by 'sluice loadtest pcap'; "
                 "several ones, such as one for each frame size, are tested one after the other")
      ->required();
  app.add_option("--in", options.in,
                 "device connected to the port on which the router receives the messages: a PCI "
                 "address or a virtual device")
      ->required();
  app.add_option("--out", options.out,
                 "device on which the messages return; may be the same as --in")
      ->required();
  app.add_option("--core", options.cores,
                 "dedicated core for the generator, or with --pktgen a list such as 2-5,8; "
                 "default: the first core of the NIC's NUMA node")
      ->type_name("CORES");
  app.add_flag("--huge-pages", options.huge_pages, "use huge pages; NICs need them");
  app.add_option("--rate", options.method.rate,
                 "messages per second, such as 250k or 1.5M; default: search for the highest rate")
      ->transform(rate_with_unit())
      ->type_name("RATE");
  app.add_flag("--overload", options.method.overload,
               "add trials at 1.5 and 3 times the rate 'ndr', and report the goodput and the loss "
               "per traffic class");
  app.add_option(
         "--most", options.method.most,
         "rate at which the search begins; default: the line rate, or 20M on virtual devices")
      ->transform(rate_with_unit())
      ->check(CLI::Range(1e3, 1e10).description(""))
      ->type_name("RATE");
  app.add_option("--seconds", options.method.seconds, "duration of a trial")
      ->check(CLI::Range(0.05, 86400.0))
      ->capture_default_str();
  app.add_option("--loss", options.method.loss_percent,
                 "maximum percentage of lost messages at the rate 'pdr'")
      ->check(CLI::Range(0.0, 50.0))
      ->capture_default_str();
  app.add_option("--tries", options.method.tries,
                 "how often a trial runs if it fails while other programs use a core")
      ->check(CLI::Range(1, 10))
      ->capture_default_str();
  app.add_option("--classes", options.classes, "traffic classes to assign to the messages in turn")
      ->delimiter(',')
      ->check(CLI::Range(0, 7));
  app.add_flag("--replies", options.method.replies,
               "answer each message, and measure the time until the reply arrives");
  app.add_option("--agents", options.agents,
                 "with --replies and messages to capabilities: the agents-file of the router");
  app.add_option(
      "--router", options.router,
      "process id of sluice-dataplane if it runs on this machine: latencies measured while one of "
      "its workers was not running on its core then also count as disturbed");
  app.add_option("--json", options.json, "also write the result to this file, as JSON");
  app.add_option("--page", options.page, "write an HTML page with plots to this file");
  app.add_option("--title", options.title, "heading of the result");
  app.add_option("--about", options.about,
                 "file with lines 'LABEL: TEXT' about the router, which the result repeats");
}

// Those that the kit for Pktgen has as settings.
void add_kit_options(CLI::App& app, Options& options) {
  app.add_option("--pktgen", options.pktgen,
                 "send with this Pktgen-DPDK, which must have Lua; measures no latency")
      ->type_name("PROGRAM");
  app.add_option(
         "--main-core", options.main_core,
         "core for Pktgen's other threads, which use all of it; default: the first of --core")
      ->check(CLI::NonNegativeNumber.description(""));
  app.add_option("--short-seconds", options.method.short_seconds,
                 "duration of the first trials of a search; default: a fifth of --seconds")
      ->check(CLI::Range(0.01, 86400.0));
  app.add_option("--precision", options.method.width,
                 "the search ends when its bounds differ by this fraction")
      ->check(CLI::Range(0.0001, 0.9))
      ->capture_default_str();
  app.add_option("--log", options.log,
                 "write each trial, when it ends, and the rates to this file, as lines of JSON");
  app.add_option("--label", options.method.label, "label of the rates in that file");
  // The kit's user can add options that it has given already.
  for (CLI::Option* option : app.get_options())
    if (option->get_items_expected_max() == 1) option->take_last();
}

// Has the kernel kill this process when its parent ends. False: that has happened already.
bool end_with(pid_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  return ::getppid() == parent;
}

}  // namespace
}  // namespace sluice::loadtest

int main(int argc, char** argv) {
  const auto is_living = [](std::string_view word) { return word.starts_with("--living"); };
  if (std::any_of(argv + 1, argv + argc, is_living)) return sluice::loadtest::living(argc, argv);
  sluice::loadtest::Options options;
  CLI::App app(
      "Finds the highest rates at which a Sluice router loses no messages (ndr) or only a few "
      "(pdr), and measures its latency below those rates. Sends the messages of a capture through "
      "one port and receives them on another.");
  app.footer("With --living COUNT, keeps that many agents alive instead: see --living 1 --help.");
  app.set_version_flag("--version", sluice::build::version());
  sluice::loadtest::add_options(app, options);
  sluice::loadtest::add_kit_options(app, options);
  pid_t parent = 0;
  app.add_option("--parent", parent)
      ->group("");  // only for `sluice loadtest run`, so not in --help
  app.add_option("--counts-socket", options.counts_socket)->group("");
  CLI11_PARSE(app, argc, argv);
  if (parent != 0 && !sluice::loadtest::end_with(parent)) return 1;
  const std::string version = sluice::build::version();
  return sluice::loadtest::test_rates(
      options, sluice::build::is_quick() ? version + ", quick build" : version);
}
