// Requests from a router the agents that a record concerns, in as many requests as necessary. Does
// no I/O. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"

namespace sluice::agent {

// The agents that a record concerns, each once.
struct Affected {
  std::vector<Id> agents;
  std::vector<Id> unreachable;              // more such agents, to which no message can be sent now
  std::vector<std::string> silent_routers;  // may have more, but do not answer
};

// RecordQuery and Selected of agent.proto. The library does not use the generated messages.
struct RecordQuestion {
  std::string selectors;
  std::string after;
};
struct RecordPage {
  std::string_view agents = {};
  std::string_view unreachable = {};
  std::string_view next = {};
  std::vector<std::string> silent_routers = {};
};

class RecordSearch {
 public:
  // `pass_bytes`: what a pass adds to each request, which must stay in one datagram.
  explicit RecordSearch(std::vector<Id> selectors, std::size_t pass_bytes = 0)
      : selectors_(std::move(selectors)),
        most_(kMostInRequest -
              std::min((pass_bytes + sizeof(Id) - 1) / sizeof(Id), kMostInRequest - 1)) {}

  // Returns the next request; nullopt: the search is complete.
  std::optional<RecordQuestion> next() const {
    if (at_ == selectors_.size()) return std::nullopt;
    RecordQuestion question{.selectors = {}, .after = after_};
    for (std::size_t i = at_; i < end(); ++i)
      question.selectors.append(selectors_[i].bytes.begin(), selectors_[i].bytes.end());
    return question;
  }

  // The index of the first selector in that request.
  std::size_t position() const noexcept { return at_; }

  // Takes the answer to next().
  void take(const RecordPage& page) {
    append(page.agents, found_.agents);
    append(page.unreachable, found_.unreachable);
    found_.silent_routers.insert(found_.silent_routers.end(), page.silent_routers.begin(),
                                 page.silent_routers.end());
    after_ = page.next;
    if (after_.empty()) at_ = end();
  }
  // Begins again, because another router cannot continue the pages of the last one.
  void restart() {
    at_ = 0;
    after_.clear();
    found_ = {};
  }

  Affected result() && {
    unique(found_.agents);
    unique(found_.unreachable);
    unique(found_.silent_routers);
    std::erase_if(found_.unreachable,
                  [&](const Id& id) { return std::ranges::binary_search(found_.agents, id); });
    return std::move(found_);
  }

 private:
  static constexpr std::size_t kMostInRequest = 64;

  std::size_t end() const noexcept { return std::min(at_ + most_, selectors_.size()); }
  static void append(std::string_view ids, std::vector<Id>& to) {
    for (std::size_t at = 0; at + sizeof(Id) <= ids.size(); at += sizeof(Id))
      to.push_back(load<Id>(ids.data() + at));
  }
  template <class T>
  static void unique(std::vector<T>& items) {
    std::ranges::sort(items);
    const auto twice = std::ranges::unique(items);
    items.erase(twice.begin(), twice.end());
  }

  std::vector<Id> selectors_;
  std::size_t most_;    // in one request
  std::size_t at_ = 0;  // the first selector of the present request
  std::string after_;
  Affected found_;
};

}  // namespace sluice::agent
