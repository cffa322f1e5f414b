#include "controlplane/cluster/replication/protocol/questions.hpp"

#include <algorithm>

namespace sluice::replication {

void Questions::ask(Find question, std::span<const std::uint32_t> routers, std::uint64_t now_ns,
                    Done done, std::uint16_t asker, std::uint64_t patience_ns) {
  if (patience_ns == 0) patience_ns = asker == 0 ? kOperatorsPatienceNs : kPatienceNs;
  Question open{.until_ns = now_ns + patience_ns + travel_ns_,
                .waiting = {},
                .answers = {},
                .done = {},
                .asker = asker};
  if (!room_.may_take(asker)) {
    open.answers.silent.assign(routers.begin(), routers.end());
    return done(std::move(open.answers));
  }
  question.set_number(++last_number_);
  Frame frame;
  *frame.mutable_find() = std::move(question);
  for (const std::uint32_t router : routers)
    (send_(router, frame) ? open.waiting : open.answers.silent).push_back(router);
  if (open.waiting.empty()) return done(std::move(open.answers));
  open.done = std::move(done);
  room_.add(asker);
  open_.emplace(last_number_, std::move(open));
}

void Questions::receive(std::uint32_t router, Found answer) {
  const std::uint64_t number = answer.number();
  const auto at = open_.find(number);
  if (at == open_.end() || std::erase(at->second.waiting, router) == 0) return;
  at->second.answers.found.emplace_back(router, std::move(answer));
  if (at->second.waiting.empty()) end(number);
}

void Questions::tick(std::uint64_t now_ns) {
  std::vector<std::uint64_t> over;
  for (const auto& [number, question] : open_)
    if (now_ns >= question.until_ns) over.push_back(number);
  for (const std::uint64_t number : over)
    end(number);
}

void Questions::end(std::uint64_t number) {
  Question question = std::move(open_.extract(number).mapped());  // `done` may ask again
  room_.remove(question.asker);
  auto& silent = question.answers.silent;
  silent.insert(silent.end(), question.waiting.begin(), question.waiting.end());
  question.done(std::move(question.answers));
}

}  // namespace sluice::replication
