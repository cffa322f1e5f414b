// Keeps the selectors that an agent has at its router equal to those that the program wants. Only
// changes are sent. Each answer of a router contains the number of its selectors and a sum of their
// ids. If these differ from the expected values, because the agent has moved to another router or
// its lease had expired, all selectors are sent again. Does no I/O and has no clock. One thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sluice/agent/refusal.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/subscription.hpp"

namespace sluice::agent {

struct SelectorChanges {
  std::vector<std::string> add;  // "order.customer=4711"
  std::vector<std::string> remove;
};

// SelectorChange and SelectorState of agent.proto. The library does not use the generated messages.
struct SelectorPart : SelectorChanges {
  bool replace = false;
};
struct SelectorReport {
  std::uint64_t status = 0;  // Refusal
  std::string text = {};
  std::uint32_t count = 0;
  std::uint32_t sum = 0;
};

class SelectorSync {
 public:
  // Fails, and changes nothing, if a text is not a selector.
  Status change(const SelectorChanges& changes) {
    for (const auto* texts : {&changes.add, &changes.remove})
      for (const std::string& text : *texts)
        if (auto ok = check_subscription(text); !ok) return ok;
    last_.clear();
    for (const std::string& text : changes.add)
      if (insert(text)) last_.emplace_back(true, text);
    for (const std::string& text : changes.remove)
      if (erase(text)) last_.emplace_back(false, text);
    steps_.insert(steps_.end(), last_.begin(), last_.end());
    has_restarted_ = false;
    // What the router has refused may no longer be wanted.
    if (is_refused_) restart();
    return {};
  }
  // Undoes the last change, also the parts that the router has or may have accepted.
  void revert() {
    const std::size_t queued = std::min(last_.size(), steps_.size());
    const std::size_t unsent = std::min(queued, steps_.size() - sent_);
    steps_.resize(steps_.size() - queued);
    for (std::size_t i = last_.size(); i-- > 0;) {
      const auto& [add, text] = last_[i];
      add ? erase(text) : insert(text);
      if (i < last_.size() - unsent) steps_.emplace_back(!add, text);
    }
    last_.clear();
    sent_ = 0;
    is_refused_ = is_refused_ && (has_restarted_ || replace_ || replaced_);
    if (has_restarted_) restart();
  }
  // Begins to send all selectors again, for a router that has others.
  void restart() {
    steps_.clear();
    for (const auto& [text, summand] : wanted_)
      steps_.emplace_back(true, text);
    sent_ = 0;
    replace_ = has_restarted_ = true;
  }
  // Continues at a router that has exactly the selectors of `copy`, and sends only the difference.
  void continue_from(const SelectorSync& copy) {
    steps_.clear();
    for (const auto& [text, summand] : copy.wanted_)
      if (!wanted_.contains(text)) steps_.emplace_back(false, text);
    for (const auto& [text, summand] : wanted_)
      if (!copy.wanted_.contains(text)) steps_.emplace_back(true, text);
    sent_ = 0;
    replace_ = replaced_ = is_refused_ = has_restarted_ = false;
  }

  // Whether all selectors are being sent again.
  bool is_replacing() const noexcept { return replace_ || replaced_; }
  bool has_work() const noexcept { return replace_ || !steps_.empty(); }
  std::size_t size() const noexcept { return wanted_.size(); }

  // Returns the next part of the changes, of at most about `room` bytes. Call answered() with the
  // answer to it before the next part is sent.
  SelectorPart next(std::size_t room) {
    SelectorPart part;
    part.replace = replace_;
    sent_ = 0;
    for (; sent_ < steps_.size(); ++sent_) {
      const auto& [add, text] = steps_[sent_];
      const std::size_t bytes = text.size() + 3;
      if (sent_ != 0 && bytes > room) break;
      room -= std::min(room, bytes);
      (add ? part.add : part.remove).push_back(text);
      // A selector that is added and removed again must not be in both lists of one part.
      if (sent_ + 1 < steps_.size() && steps_[sent_ + 1].first != add) return ++sent_, part;
    }
    return part;
  }

  // Whether another part follows the one that next() has returned.
  bool has_more_parts() const noexcept { return sent_ < steps_.size(); }

  // Takes the answer to the last part. After an error the part remains to be sent.
  Status answered(const SelectorReport& report) {
    const std::size_t sent = std::exchange(sent_, 0);
    is_refused_ = report.status != 0 && !refused(report.status, {}).retryable();
    if (report.status != 0) return std::unexpected(refused(report.status, report.text));
    const bool was_replaced = std::exchange(replace_, false) || replaced_;
    steps_.erase(steps_.begin(), steps_.begin() + static_cast<std::ptrdiff_t>(sent));
    replaced_ = was_replaced && !steps_.empty();
    // If the router's selectors differ even after a replacement, another replacement would not
    // help.
    if (!was_replaced) compare(report);
    return {};
  }

  // Takes the state of the selectors that a router reports with the renewal of the lease.
  void compare(const SelectorReport& report) {
    if (!has_work() && (report.count != wanted_.size() || report.sum != sum_)) restart();
  }

  // Returns the time at which the next part must be sent even if the program does not request it.
  std::uint64_t next_ns() const noexcept { return has_work() ? due_ns_ : UINT64_MAX; }
  void set_next(std::uint64_t time_ns) noexcept { due_ns_ = time_ns; }

 private:
  static std::uint32_t summand_of(const std::string& text) noexcept {
    return load<std::uint32_t>(id_of_name(text).bytes.data());
  }
  bool insert(const std::string& text) {
    const auto [at, is_new] = wanted_.try_emplace(text);
    if (!is_new) return false;
    at->second = summand_of(text);
    sum_ += at->second;
    return true;
  }
  bool erase(const std::string& text) {
    const auto at = wanted_.find(text);
    if (at == wanted_.end()) return false;
    sum_ -= at->second;
    wanted_.erase(at);
    return true;
  }

  std::map<std::string, std::uint32_t> wanted_;  // with the first four bytes of their ids
  std::uint32_t sum_ = 0;
  bool replace_ = false;  // the router must first forget what it has
  // The router has forgotten them, and the steps add the remaining selectors.
  bool replaced_ = false;
  bool is_refused_ = false;                         // the last part, and not just for the moment
  bool has_restarted_ = false;                      // since the last change
  std::deque<std::pair<bool, std::string>> steps_;  // true: add; false: remove
  std::vector<std::pair<bool, std::string>> last_;  // the steps of the last change
  std::size_t sent_ = 0;                            // steps in the last part
  std::uint64_t due_ns_ = 0;
};

}  // namespace sluice::agent
