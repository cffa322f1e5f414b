// Questions about the calls that agents have reported. Their content is that of
// controlplane/delivery/calls, and only travels here.
#include <algorithm>
#include <utility>

#include "controlplane/cluster/replication/protocol/finder.hpp"

namespace sluice::replication {

void Finder::find_calls(const SoughtCalls& sought, std::function<void(FoundCalls)> done) {
  auto routers = parts_.routers(kNoIndex);
  FoundCalls found;
  std::vector<std::uint32_t> asked;
  for (const KnownRouter& router : routers) {
    if (sought.without.contains(router.name)) continue;
    if (router.connected) {
      asked.push_back(router.number);
    } else if (router.should_be || router.is_old || router.has_failed || router.agents != 0) {
      (router.is_old ? found.unable : found.silent).push_back(router.name);
    }
  }
  auto collect = [routers = std::move(routers), found = std::move(found),
                  done = std::move(done)](Questions::Answers answers) mutable {
    const auto name = [&](std::uint32_t number) {
      return std::ranges::find(routers, number, &KnownRouter::number)->name;
    };
    for (auto& [number, answer] : answers.found) {
      if (answer.has_calls()) {
        found.answers.emplace_back(name(number), std::move(*answer.mutable_calls()));
      } else {
        found.unable.push_back(name(number));
      }
    }
    for (const std::uint32_t number : answers.silent)
      found.silent.push_back(name(number));
    done(std::move(found));
  };
  Find question;
  question.set_calls(sought.question);
  questions_.ask(std::move(question), asked, monotonic_ns(), std::move(collect), 0,
                 sought.patience_ns);
  parts_.wake();
}

}  // namespace sluice::replication
