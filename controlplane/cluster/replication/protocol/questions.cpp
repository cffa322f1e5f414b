#include "controlplane/cluster/replication/protocol/questions.hpp"

#include <algorithm>

namespace sluice::replication {

void Questions::ask(Find question, std::span<const std::uint32_t> routers, std::uint64_t now_ns,
                    Done done, std::uint16_t asker, std::uint64_t patience_ns) {
  if (patience_ns == 0) patience_ns = asker == 0 ? kOperatorsPatienceNs : kPatienceNs;
  Question open{.waiting = {}, .answers = {}, .done = {}, .asker = asker};
  if (!room_.may_take(asker)) {
    open.answers.silent.assign(routers.begin(), routers.end());
    return done(std::move(open.answers));
  }
  // The answer to a recall waits for publishers, so its delay says nothing about the router.
  const bool is_recall = question.has_changed();
  const bool is_leased = question.selectors().lease();
  question.set_number(++last_number_);
  Frame frame;
  *frame.mutable_find() = std::move(question);
  for (const std::uint32_t number : routers) {
    Responsiveness& router = routers_[number];
    if ((router.is_silent(now_ns) && !is_recall) || !send_(number, frame)) {
      open.answers.silent.push_back(number);
      continue;
    }
    const std::uint64_t wait_ns =
        is_leased ? std::min(router.patience_ns(now_ns) + router.travel_ns(), lease_limit_ns_)
                  : patience_ns + router.travel_ns();
    open.waiting.push_back({number, now_ns + wait_ns});
    if (!is_recall) router.asked(last_number_, now_ns);
  }
  if (open.waiting.empty()) return done(std::move(open.answers));
  open.done = std::move(done);
  room_.add(asker);
  open_.emplace(last_number_, std::move(open));
}

void Questions::receive(std::uint32_t router, Found answer, std::uint64_t now_ns) {
  const std::uint64_t number = answer.number();
  routers_[router].answered(number, now_ns);
  if (routers_[router].needs_probe()) probe(router, now_ns);
  const auto at = open_.find(number);
  const auto is_sender = [router](const Awaited& one) { return one.router == router; };
  if (at == open_.end() || std::erase_if(at->second.waiting, is_sender) == 0) return;
  at->second.answers.found.emplace_back(router, std::move(answer));
  if (at->second.waiting.empty()) end(number);
}

// Every release answers an empty question.
void Questions::probe(std::uint32_t router, std::uint64_t now_ns) {
  Frame frame;
  frame.mutable_find()->set_number(++last_number_);
  if (send_(router, frame)) routers_[router].asked(last_number_, now_ns);
}

std::uint64_t Questions::outage_ns(std::uint32_t router, std::uint64_t now_ns) const {
  const auto known = routers_.find(router);
  return known == routers_.end() ? 0 : known->second.outage_ns(now_ns);
}

void Questions::tick(std::uint64_t now_ns) {
  const auto is_overdue = [now_ns](const Awaited& one) { return now_ns >= one.until_ns; };
  std::vector<std::uint64_t> over;
  for (const auto& [number, question] : open_)
    if (std::ranges::all_of(question.waiting, is_overdue)) over.push_back(number);
  for (const std::uint64_t number : over)
    end(number);
}

void Questions::end(std::uint64_t number) {
  Question question = std::move(open_.extract(number).mapped());  // `done` may ask again
  room_.remove(question.asker);
  for (const Awaited& one : question.waiting)
    question.answers.silent.push_back(one.router);
  question.done(std::move(question.answers));
}

}  // namespace sluice::replication
