// A model of a router's answers to an agent's control requests, for tests of the session in virtual
// time. One thread.
#pragma once

#include <gtest/gtest.h>

#include <set>

#include "sdk/core/session/session.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib::router_model {

template <class T>
std::string_view text_of(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}
inline std::vector<ProtobufField> fields(std::string_view text, std::uint64_t number) {
  std::vector<ProtobufField> found;
  for (ProtobufReader reader(text); const auto field = reader.next();)
    if (field->number == number) found.push_back(*field);
  return found;
}

struct ModelRouter {
  bool is_up = true;
  bool is_old = false;  // release 0.2.0
  bool guards = true;
  bool allows_failback = false;
  bool pins = false;
  bool is_alone = false;
  bool is_leaving = false;
  std::int64_t clock_ns = 0;
  std::uint64_t accepted_ns = 0;
  std::uint16_t port = 0;  // at which the agent is registered
  std::set<std::string> selectors;
  std::size_t most_selectors = SIZE_MAX;
  int not_ready = 0;  // so many searches are refused
  int registrations = 0;
  int echoes = 0;
  std::uint64_t incarnation = 0;
  bool expects_move = false;
  bool issues_tickets = false;
  bool is_slow = false;  // It handles requests, but its replies do not arrive in time.
  bool is_reading_store = false;
  std::uint64_t claimed_ns = 0;  // The time of the last registration other than as standby.

  std::string change_selectors(std::string_view body) {
    ProtobufWriter state;
    for (const auto& change : fields(body, 20)) {
      auto next = fields(change.bytes, 1).empty() ? selectors : std::set<std::string>();
      for (const auto& add : fields(change.bytes, 2))
        next.emplace(add.bytes);
      for (const auto& remove : fields(change.bytes, 3))
        next.erase(std::string(remove.bytes));
      if (next.size() > most_selectors) {
        state.number(1, 6).bytes(2, "too many");
      } else {
        selectors = std::move(next);
      }
    }
    std::uint32_t sum = 0;
    for (const std::string& text : selectors)
      sum += load<std::uint32_t>(id_of_name(text).bytes.data());
    return state.number(3, selectors.size()).take() + '\x25' + std::string(text_of(sum));
  }
  // Three pages of one agent each.
  std::string search(std::string_view body) {
    if (not_ready-- > 0) return ProtobufWriter().number(1, 8).bytes(2, "not ready").take();
    const auto after = fields(fields(body, 20).at(0).bytes, 2);
    const std::string page = after.empty() ? "1" : std::string(after[0].bytes) + "1";
    const auto selected = ProtobufWriter()
                              .bytes(1, text_of(id_of_name(page)))
                              .bytes(3, page.size() < 3 ? page : "")
                              .take();
    return ProtobufWriter().bytes(20, selected).take();
  }
};

}  // namespace sluice::agentlib::router_model
