// Somebody on the path between two agents that must seal, and between them and their router, edits
// and repeats datagrams: options, handshakes, vouchers and answers about trust. Whatever that is,
// only true messages reach the handler, once and with their true sender, metadata and user, and
// none is seen in clear.
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/include/sdk/sealed_net.hpp"

namespace {

using sluice::agentlib::sealed::Net;

// At the end of the input, all choices are 0, which changes nothing.
struct Choices {
  std::string_view take(std::size_t count) {
    const std::string_view bytes = rest.substr(0, count);
    rest.remove_prefix(bytes.size());
    return bytes;
  }
  std::size_t below(std::size_t limit) {
    std::size_t value = 0;
    for (const char byte : take(limit <= 256 ? 1 : 2))
      value = value << 8 | static_cast<unsigned char>(byte);
    return value % limit;
  }

  std::string_view rest;
};

void edit(Choices& input, std::string& datagram) {
  while (input.below(256) >= 192) {
    const std::size_t at = input.below(datagram.size() + 1);
    const std::size_t cut = input.below(17);
    datagram.replace(at, cut, input.take(input.below(2) == 0 ? cut : 16 - cut));
  }
  if (datagram.size() < sluice::kEnvelopeBytes || input.below(2) == 0) return;
  auto envelope = sluice::load<sluice::Envelope>(datagram.data());
  envelope.payload_length.set(
      static_cast<std::uint16_t>(datagram.size() - envelope.header_bytes()));
  sluice::store(datagram.data(), envelope);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Choices input{{reinterpret_cast<const char*>(data), size}};
  const std::string secret = "a text that only the two agents know, number ";
  const std::string metadata = "request=one-that-only-they-know";
  const std::string user = "acme/prod/people/ann";
  Net net;
  std::vector<std::string> seen;
  net.on_answer = [&](std::string& datagram) { edit(input, datagram); };
  net.on_path = [&](std::string& datagram) {
    FUZZ_REQUIRE(!datagram.contains(secret) && !datagram.contains(metadata) &&
                 !datagram.contains(user));
    seen.push_back(datagram);
    if (input.below(256) >= 224) {
      std::string copy = seen[input.below(seen.size())];
      edit(input, copy);
      net.inject(copy);
    }
    edit(input, datagram);
    return true;
  };
  const sluice::agent::PassClaims claims{.sealed = true, .act_for = {"acme/prod/people"}};
  Net::Agent& pay = net.start("acme/prod/pay/1", {"pay"}, claims);
  Net::Agent& web = net.start("acme/prod/web/1", {}, claims);
  std::set<std::string> sent;
  for (const char* to : {"@pay", "acme/prod/pay/1", "*pay"}) {
    net.submit(web, to, *sent.insert(secret + to).first, SLUICE_ANSWER_WANTED, 300);
    net.run(1 + input.below(200));
  }
  // The block of this call begins in its first fragment, and ends in the second one.
  const std::string with_context = *sent.insert(secret + std::string(1240, '.')).first;
  auto options = sluice::agentlib::options_for("@pay").value();
  options.payload =
      sluice::agentlib::Payload::copy(sluice::agentlib::sealed::bytes_in(with_context));
  FUZZ_REQUIRE(set_context(options, {metadata, user}, nullptr));
  net.submit(web, std::move(options));
  net.run(1 + input.below(200));
  for (const Net::Handled& one : pay.handled) {
    FUZZ_REQUIRE(one.caller == "acme/prod/web/1" && sent.erase(one.text) == 1);
    FUZZ_REQUIRE(one.metadata == (one.text == with_context ? metadata : ""));
    FUZZ_REQUIRE(one.user == (one.text == with_context ? user : ""));
  }
  FUZZ_REQUIRE(web.handled.empty());
  return 0;
}
