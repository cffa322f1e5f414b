// Somebody on the path between two agents that must seal, and between them and their router, edits
// and repeats datagrams: options, handshakes, vouchers and answers about trust. Whatever that is,
// only true messages reach the handler, once and with their true sender, and none is seen in clear.
#include <fuzzer/FuzzedDataProvider.h>

#include <set>
#include <string>
#include <vector>

#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"

namespace {

using sluice::agentlib::sealed::Net;

void edit(FuzzedDataProvider& input, std::string& datagram) {
  while (input.ConsumeIntegral<std::uint8_t>() >= 192) {
    const auto at = input.ConsumeIntegralInRange<std::size_t>(0, datagram.size());
    const auto cut = input.ConsumeIntegralInRange<std::size_t>(0, 16);
    datagram.replace(at, cut, input.ConsumeBytesAsString(input.ConsumeBool() ? cut : 16 - cut));
  }
  if (datagram.size() < sluice::kEnvelopeBytes || !input.ConsumeBool()) return;
  auto envelope = sluice::load<sluice::Envelope>(datagram.data());
  envelope.payload_length.set(
      static_cast<std::uint16_t>(datagram.size() - envelope.header_bytes()));
  sluice::store(datagram.data(), envelope);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  FuzzedDataProvider input(data, size);
  const std::string secret = "a text that only the two agents know, number ";
  Net net;
  std::vector<std::string> seen;
  net.on_answer = [&](std::string& datagram) { edit(input, datagram); };
  net.on_path = [&](std::string& datagram) {
    FUZZ_REQUIRE(!datagram.contains(secret));
    seen.push_back(datagram);
    if (input.ConsumeIntegral<std::uint8_t>() >= 224) {
      std::string copy = seen[input.ConsumeIntegralInRange<std::size_t>(0, seen.size() - 1)];
      edit(input, copy);
      net.inject(copy);
    }
    edit(input, datagram);
    return true;
  };
  const sluice::agent::PassClaims claims{.sealed = true};
  Net::Agent& pay = net.start("acme/prod/pay/1", {"pay"}, claims);
  Net::Agent& web = net.start("acme/prod/web/1", {}, claims);
  std::set<std::string> sent;
  for (const char* to : {"@pay", "acme/prod/pay/1", "*pay"}) {
    net.submit(web, to, *sent.insert(secret + to).first, SLUICE_ANSWER_WANTED, 300);
    net.run(input.ConsumeIntegralInRange(1, 200));
  }
  for (const Net::Handled& one : pay.handled)
    FUZZ_REQUIRE(one.caller == "acme/prod/web/1" && sent.erase(one.text) == 1);
  FUZZ_REQUIRE(web.handled.empty());
  return 0;
}
