// A user's program with the class for single datagrams, for scenarios. It takes its pass from
// SLUICE_PASS, a server the end of its name from INSTANCE, and prints what happens.
//
//   datagram_agent serve ROUTER...   offers "hear", wants "order.paid=true", and never ends
//   datagram_agent call ROUTER       reaches that agent in each way, over a link of its own
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sluice/agent/agent.hpp"

namespace sluice::agent {
namespace {

using namespace std::chrono_literals;

void say(const std::string& line) {
  std::cout << line << '\n' << std::flush;
}

template <class T>
T must(Result<T> result) {
  if (!result) {
    say(result.error().message());
    std::_Exit(1);
  }
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

std::span<const std::byte> bytes_in(std::string_view text) {
  return std::as_bytes(std::span(text));
}

class OwnLink final : public RouterLink {
 public:
  explicit OwnLink(const Endpoint& router)
      : socket_(must(UdpSocket::open(router, std::nullopt, 2048))) {}

  const Endpoint& router() const noexcept override { return socket_.router(); }
  std::uint64_t moves() const noexcept override { return socket_.moves(); }
  int fd() const noexcept override { return socket_.fd(); }
  bool prepare_to_wait() override { return true; }
  Result<std::size_t> send(std::span<const Outgoing> messages) override {
    return socket_.send(messages);
  }
  std::span<const std::span<const std::byte>> receive() override {
    return must(socket_.receive(0ns));
  }

 private:
  UdpSocket socket_;
};

[[noreturn]] void serve(Options options) {
  const char* const instance = std::getenv("INSTANCE");
  options.name = std::string("e2e/test/plain/") + (instance != nullptr ? instance : "server");
  options.capabilities = {"hear"};
  Agent agent = must(Agent::create(std::move(options)));
  must(agent.change_selectors({.add = {"order.paid=true"}, .remove = {}}, 10s));
  must(agent.register_with_router(10s));
  must(agent.selector_status());
  for (std::string told;;) {
    for (const Message& message : must(agent.receive(20ms)))
      say("got " + std::string(message.text()));
    const auto routers = agent.routers_in_use();
    const std::string now = "first " + to_string(routers.first) + " standby " +
                            (routers.standby ? to_string(*routers.standby) : "none");
    if (std::exchange(told, now) != now) say(now);
  }
}

void call(Options options) {
  options.name = "e2e/test/plain/caller";
  RouterLinks links;
  links.push_back(std::make_unique<OwnLink>(options.routers.front()));
  Agent agent = must(Agent::create(std::move(options), std::move(links)));
  must(agent.register_with_router(10s));
  const Id server = id_of_name("e2e/test/plain/server");
  must(agent.ping(server, 2s));
  must(agent.send(agent.message_to(server), bytes_in("by name")));
  const Address members = must(agent.address_of("hear and not beta", 10s));
  must(agent.send(agent.message_to(members), bytes_in("by expression")));
  const Record record = must(Record::from_json(R"({"order": {"paid": true}})"));
  const Affected found = must(agent.publish(record, bytes_in("by record"), 10s));
  say("published to " + std::to_string(found.agents.size()));
  const Status large = agent.send(agent.message_to(server), bytes_in(std::string(2000, 'x')));
  say(large ? "sent a large message" : large.error().message());
  must(agent.unregister(10s));
}

}  // namespace
}  // namespace sluice::agent

int main(int argc, char** argv) {  // NOLINT(bugprone-exception-escape)
  const std::vector<std::string> words(argv, argv + argc);
  if (words.size() < 3) return 2;
  sluice::agent::Options options;
  for (const std::string& word : std::span(words).subspan(2)) {
    const auto router = sluice::parse_endpoint(word, sluice::kDefaultMessagePort);
    if (!router) return 2;
    options.routers.push_back(*router);
  }
  if (words[1] == "serve") sluice::agent::serve(options);
  sluice::agent::call(options);
}
