#include "dataplane/loadtest/terms.hpp"

#include <algorithm>
#include <array>
#include <string>

namespace sluice::loadtest {
namespace {

struct Term {
  std::string_view name;
  std::array<std::string_view, 2> signs;  // The term is explained if the text contains one of them.
  std::string_view meaning;
};

constexpr Term kTerms[] = {
    {"NDR", {"NDR"}, "The no drop rate is the highest rate at which every message arrived."},
    {"PDR, Loss up to",
     {"PDR"},
     "The partial drop rate is the highest rate at which the loss stayed within the share under "
     "\"Loss up to\". A brief pause can lower the NDR a lot, but changes the PDR little."},
    {"Messages, Rate, k/s, M/s",
     {"k/s", "M/s"},
     "Rates are in thousands (k/s) or millions (M/s) of messages per second."},
    {"Frames",
     {"Frames"},
     "Each message travels in one Ethernet frame. Its size includes all headers, but not the "
     "checksum at its end (the frame check sequence)."},
    {"Gbit/s", {"Gbit/s"}, "The bandwidth of the frames, in billions of bits per second."},
    {"Generator",
     {"generator"},
     "The program that sends the test's messages to the router and receives them again."},
    {"Pktgen", {"Pktgen"}, "Pktgen-DPDK is a separate generator that can use several cores."},
    {"Limit",
     {"limit"},
     "The bottleneck. Unless it was the router, the router may be faster, and the rate is marked "
     "\"at least\"."},
    {"Way in, way out",
     {"way in", "way out"},
     "The cables and switches from the generator to the router, and those back to the generator."},
    {"Line rate", {"line rate"}, "The highest rate that the link can carry with these frames."},
    {"Trial, Seconds, Tries, Result",
     {"trial", "Trial"},
     "A trial sends at one rate for some seconds. It passes if it keeps that rate and loses "
     "nothing. A disturbed trial is tried again, and the last try counts."},
    {"Search",
     {"search"},
     "A series of trials that narrows down the NDR and the PDR. \"The end of the search\" means "
     "that even its highest rate passed."},
    {"Sent, Lost",
     {"Lost"},
     "The messages that the generator sent, and the number or share that did not come back."},
    {"Load, Offered, Load reached",
     {"Offered"},
     "The load is the rate that an overload trial is meant to send, as a multiple of the NDR. The "
     "offered rate is what it did send. If that was less, \"Load reached\" names the cause."},
    {"Goodput, Of NDR",
     {"Goodput"},
     "The rate of messages that arrived, without duplicates, and that rate as a share of the NDR. "
     "A router that copes with overload stays near 100 %."},
    {"Class",
     {">class ", "in class "},
     "The traffic class is a message's priority, from 0 (lowest) to 7 (highest). An overloaded "
     "router should lose the low classes first."},
    {"Latency, Count, us, ms",
     {"Latency"},
     "The time from sending a message to receiving it, in microseconds (us) or milliseconds (ms). "
     "The count is the number of messages that were timed."},
    {"p50, p90, p99, p99.9, Max",
     {"p50"},
     "Percentiles of the latency: 99 % of the messages took at most the time under p99. The median "
     "is p50, and Max is the slowest message."},
    {"Reordered",
     {"Reordered"},
     "Messages that arrived after a later message from the same sender in the same class."},
    {"To agents, to capabilities, and back",
     {"to agents", "to capabilities"},
     "An agent is a program that exchanges messages through the router. A message to a capability "
     "goes to any one agent that offers it. \"And back\" is the round trip, including the reply."},
    {"Core lost, disturbed",
     {"Core lost", "disturbed"},
     "The share of the time in which other programs used the CPU core of the generator or of a "
     "worker. Undisturbed messages were not in flight during such a pause."},
    {"Worker, Core",
     {"worker"},
     "A worker is a thread of the router that forwards messages on one CPU core."},
    {"Tenant", {"tenant"}, "A group of agents that the router keeps apart from other groups."},
    {"Source guard",
     {"source guard"},
     "The router's check that a message comes from the address of the agent that it names as its "
     "sender."},
    {"Polling, huge pages",
     {"polling", " pages"},
     "A polling worker checks its ports without ever sleeping. Huge pages are large memory pages, "
     "which make the router faster than small ones."},
    {"NIC, virtual port",
     {"NIC", "net_"},
     "A NIC is a network card. A virtual port, whose name begins with net_, connects two programs "
     "on one machine instead."},
    {"ARP",
     {"ARP"},
     "The protocol with which the router finds the Ethernet address of a host. IPv6 uses neighbour "
     "discovery instead."},
    {"MTU", {"MTU"}, "The size of the largest IP packet that a port carries, in bytes."},
    {"RFC 2544, MLRsearch",
     {"RFC 2544"},
     "Two published methods for measuring the throughput of network devices."},
};

}  // namespace

Facts terms_in(std::string_view text) {
  Facts terms;
  const auto is_used = [&](std::string_view sign) { return !sign.empty() && text.contains(sign); };
  for (const Term& term : kTerms)
    if (std::ranges::any_of(term.signs, is_used)) terms.emplace_back(term.name, term.meaning);
  return terms;
}

}  // namespace sluice::loadtest
