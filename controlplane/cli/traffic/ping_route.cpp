// ping --route: the routers on the way to a destination, and the round trip to each. An echo
// request that reaches a router with hop limit 0 is not forwarded; the router reports this in a
// notice with its own id as the source. So requests with hop limits 0, 1, 2 and so on find one
// router after the other.
#include <fmt/format.h>

#include <algorithm>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/traffic/participant.hpp"
#include "controlplane/cli/traffic/traffic.hpp"

namespace sluice::cli {
namespace {

using namespace std::chrono_literals;

constexpr std::uint8_t kMostHops = 16;  // the hop limit of the SDK's messages
constexpr unsigned kMostSilent = 3;     // stops after so many silent hops in a row
constexpr std::uint64_t kRequests = 3;  // for each hop

// Who answered at one hop. Requests may take different paths, so there can be several.
struct Answerer {
  Id id;
  std::string name;
  std::string refused;  // why the message goes no further; empty: it does, or has arrived
  std::vector<std::uint64_t> round_trips_ns;
};

struct Hop {
  std::uint64_t lost = 0;
  std::vector<Answerer> answerers;
};

class RouteFinder {
 public:
  RouteFinder(Context& c, Participant& agent, const Destination& to)
      : c_(c), agent_(agent), to_(to), payload_(c.args.number("size")) {}

  Status run(StopSignal& stop) {
    unsigned silent = 0;
    for (std::uint8_t limit = 0; limit < kMostHops && silent < kMostSilent; ++limit) {
      if (ended_ || stop.requested() || !c_.can_print()) break;
      auto hop = ask(limit, stop);
      if (!hop) return std::unexpected(hop.error());
      if (stop.requested()) break;
      silent = hop->answerers.empty() ? silent + 1 : 0;
      for (Answerer& answerer : hop->answerers)
        answerer.name = name_of(answerer.id);
      hops_.push_back(std::move(*hop));
      if (!c_.json) c_.print(text_of(hops_.back(), hops_.size()));
    }
    return {};
  }

  int report() const {
    if (c_.json) {
      print_json();
    } else if (!reached_ && !ended_) {
      c_.print(c_.paint.bad("no answer from the destination") + "\n");
    } else if (!reached_) {
      for (const Answerer& answerer : hops_.back().answerers)
        c_.print(advice_on(to_, answerer.refused));
    }
    return reached_ ? kDone : kFailed;
  }

 private:
  // Sends the requests for one hop, and waits until all are answered or the time is over.
  Result<Hop> ask(std::uint8_t hop_limit, StopSignal& stop) {
    const std::uint64_t count = c_.args.has("count") ? c_.args.number("count") : kRequests;
    std::map<std::uint32_t, std::uint64_t> waiting;  // sequence, time sent
    Hop hop;
    for (std::uint64_t i = 0; i < count; ++i) {
      Envelope echo = agent_.message_to(to_.id);
      echo.type = static_cast<std::uint8_t>(MessageType::kEcho);
      echo.flags = to_.flags | message_flag::kNotify;
      echo.hop_limit = hop_limit;
      waiting[echo.sequence.get()] = monotonic_ns();
      if (auto sent = agent_.send(echo, payload_); !sent) return std::unexpected(sent.error());
    }
    const auto timeout = static_cast<std::uint64_t>(c_.args.duration("timeout").count());
    const std::uint64_t end = monotonic_ns() + timeout;
    for (std::uint64_t now = monotonic_ns(); !waiting.empty() && now < end && !stop.requested();
         now = monotonic_ns()) {
      auto messages = agent_.receive(std::min<std::chrono::nanoseconds>(
          std::chrono::nanoseconds(end - now), StopSignal::kLookAgain));
      if (!messages) return std::unexpected(messages.error());
      const std::uint64_t received_ns = monotonic_ns();
      for (const auto& message : *messages) {
        const auto asked = waiting.extract(message.envelope.sequence.get());
        if (!asked.empty()) take(message, received_ns - asked.mapped(), hop);
      }
    }
    hop.lost = waiting.size();
    return hop;
  }

  void take(const Participant::Message& message, std::uint64_t round_trip_ns, Hop& hop) {
    const Id& id = message.envelope.source;
    auto at = std::ranges::find(hop.answerers, id, &Answerer::id);
    if (at == hop.answerers.end()) at = hop.answerers.insert(at, Answerer{.id = id});
    at->round_trips_ns.push_back(round_trip_ns);
    // If the destination is a router, its notice also shows that the request has reached it.
    if (message.type() == MessageType::kEchoReply || id == to_.id) {
      reached_ = ended_ = true;
    } else if (message.envelope.reason != static_cast<std::uint8_t>(NoticeReason::kHopLimit)) {
      at->refused = reason_of(message.envelope);
      ended_ = true;
    }
  }

  // Returns the name of an agent or router. The router that this agent uses knows the names of the
  // cluster's agents and routers.
  std::string name_of(const Id& id) {
    if (const auto known = names_.find(id); known != names_.end()) return known->second;
    return names_[id] = printable(agent_.name_of(id, 500ms));
  }

  std::string text_of(const Hop& hop, std::size_t number) const {
    if (hop.answerers.empty()) return fmt::format("{:2}  {}\n", number, c_.paint.warn("no answer"));
    std::string text;
    for (const Answerer& answerer : hop.answerers) {
      text += fmt::format("{:>2}  {}", text.empty() ? std::to_string(number) : "",
                          answerer.name.empty() ? to_string(answerer.id) : answerer.name);
      for (const std::uint64_t ns : answerer.round_trips_ns)
        text += "  " + duration_text(ns);
      if (!answerer.refused.empty())
        text += "  " + c_.paint.bad("not delivered: " + answerer.refused);
      text += "\n";
    }
    return text;
  }

  void print_json() const {
    JsonWriter json;
    json.begin_object().member("destination", to_string(to_.id)).member("reached", reached_);
    json.key("hops").begin_array();
    for (std::size_t i = 0; i < hops_.size(); ++i) {
      json.begin_object().member("hop", std::uint64_t{i + 1}).member("lost", hops_[i].lost);
      json.key("answers").begin_array();
      for (const Answerer& answerer : hops_[i].answerers) {
        json.begin_object().member("id", to_string(answerer.id)).member("name", answerer.name);
        json.member("notice", answerer.refused);
        json.list("round_trips_ns", answerer.round_trips_ns).end_object();
      }
      json.end_array().end_object();
    }
    c_.print(json.end_array().end_object().take());
  }

  const Context& c_;
  Participant& agent_;
  Destination to_;
  std::vector<std::byte> payload_;
  std::vector<Hop> hops_;
  std::map<Id, std::string> names_;
  bool reached_ = false;
  bool ended_ = false;  // nothing lies behind the last hop
};

}  // namespace

Outcome ping_route(Context& c, Participant& agent, const Destination& to, StopSignal& stop) {
  RouteFinder finder(c, agent, to);
  if (auto ok = finder.run(stop); !ok) return std::unexpected(ok.error());
  return finder.report();
}

}  // namespace sluice::cli
