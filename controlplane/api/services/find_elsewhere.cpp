#include <chrono>
#include <future>
#include <memory>

#include "controlplane/api/services/services.hpp"
#include "controlplane/cluster/replication/cluster_parts.hpp"

namespace sluice::controlplane {
namespace {

// Sends a question to the other routers and waits for the answer. `ask(finder, done)` sends the
// question on the control thread; `done` receives the answer.
template <class Answer, class Ask>
Answer answer_of(ControlThread& control, const Subsystems& subsystems, Ask&& ask) {
  // Maximum time to wait for an answer, which is longer than any query takes. It is needed because
  // the control thread may be busy or stopping.
  constexpr auto kLongestWait = std::chrono::seconds(2);
  auto* const exchange = subsystems.cluster.exchange.load();
  if (exchange == nullptr) return {};
  const auto promise = std::make_shared<std::promise<Answer>>();
  auto answer = promise->get_future();
  control.run([&] {
    ask(exchange->finder(), [promise](Answer found) { promise->set_value(std::move(found)); });
  });
  if (answer.wait_for(kLongestWait) == std::future_status::ready) return answer.get();
  return {};
}

}  // namespace

FoundAgents find_elsewhere(ControlThread& control, const Subsystems& subsystems,
                           const Sought& sought) {
  return answer_of<FoundAgents>(control, subsystems, [&](AgentFinder& finder, auto done) {
    finder.find(sought, std::move(done));
  });
}

FoundSelectors find_selectors_elsewhere(ControlThread& control, const Subsystems& subsystems,
                                        const SoughtSelectors& sought) {
  return answer_of<FoundSelectors>(control, subsystems, [&](SelectorFinder& finder, auto done) {
    finder.find_selectors(sought, std::move(done));
  });
}

replication::FoundTraces find_traces_elsewhere(ControlThread& control, const Subsystems& subsystems,
                                               const replication::SoughtTraces& sought) {
  return answer_of<replication::FoundTraces>(
      control, subsystems,
      [&](replication::Finder& finder, auto done) { finder.find_traces(sought, std::move(done)); });
}

replication::FoundCalls find_calls_elsewhere(ControlThread& control, const Subsystems& subsystems,
                                             const replication::SoughtCalls& sought) {
  return answer_of<replication::FoundCalls>(
      control, subsystems,
      [&](replication::Finder& finder, auto done) { finder.find_calls(sought, std::move(done)); });
}

replication::FoundFindings find_findings_elsewhere(ControlThread& control,
                                                   const Subsystems& subsystems) {
  return answer_of<replication::FoundFindings>(
      control, subsystems,
      [](replication::Finder& finder, auto done) { finder.find_findings(std::move(done)); });
}

}  // namespace sluice::controlplane
