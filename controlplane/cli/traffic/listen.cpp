// listen: receives messages as an agent, answers requests, and reports loss, order and latency
#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/traffic/participant.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sdk/core/engine/common/call_context.hpp"
#include "sluice/loadtest/sequence.hpp"

namespace sluice::cli {
namespace {

class Listener {
 public:
  Listener(Context& c, Participant& agent)
      : c_(c), agent_(agent), count_(c.args.has("count") ? c.args.number("count") : UINT64_MAX) {}

  Status run(StopSignal& stop) {
    using namespace std::chrono_literals;
    const bool limited = c_.args.has("timeout");
    const auto limit = static_cast<std::uint64_t>(c_.args.duration("timeout").count());
    const std::uint64_t start = monotonic_ns();
    Progress progress(c_, start);
    std::uint64_t now = start;
    while (received_ < count_ && !(limited && now - start >= limit) && !stop.requested() &&
           c_.can_print()) {
      if (const auto taken = take_batch(20ms); !taken) return std::unexpected(taken.error());
      now = monotonic_ns();
      tell_lease(progress);
      tell_router(progress);
      if (progress.due(now)) progress.print(line());
    }
    // What has arrived before the signal counts, too. The limit is for a flood that goes on.
    constexpr std::size_t kMostLeft = 16'384;
    for (std::size_t left = 0; stop.requested() && received_ < count_ && left < kMostLeft;) {
      const std::size_t taken = take_batch(0ms).value_or(0);
      if (taken == 0 && !agent_.has_more()) break;
      left += std::max<std::size_t>(taken, 1);
    }
    agent_.finish();
    return {};
  }

  int report() const {
    if (c_.json) {
      report_json();
    } else {
      report_text();
    }
    const bool enough = c_.args.has("count") ? received_ >= count_ : !lease_lost_;
    return enough ? kDone : kFailed;
  }

 private:
  struct Sender {
    loadtest::SequenceTracker sequence;
    std::string caller;           // its name, if it has sealed a message
    std::uint64_t confirmed = 0;  // messages of the library, which repeats what is lost
    bool shared = false;          // other members share the sequence, so gaps are not losses
  };

  // Reports when the agent is no longer registered. It then gets no messages, which would look as
  // if nobody sent any.
  void tell_lease(Progress& progress) {
    const auto error = agent_.lease_error();
    if (error) lease_error_ = error->message();
    if (error.has_value() == lease_lost_) return;
    lease_lost_ = error.has_value();
    progress.clear();
    c_.environment.err(
        lease_lost_ ? fmt::format("no longer registered: {}; retrying\n", printable(lease_error_))
                    : std::string("registered again\n"));
  }

  void tell_router(Progress& progress) {
    const Endpoint router = agent_.router();
    if (std::exchange(router_, router) == router) return;
    progress.clear();
    c_.environment.err(fmt::format("registered at router {}\n", to_string(router)));
  }

  // Returns how many datagrams have arrived.
  Result<std::size_t> take_batch(std::chrono::nanoseconds wait) {
    const auto messages = agent_.receive(wait);
    if (!messages) return std::unexpected(messages.error());
    const std::uint64_t now = monotonic_ns();
    const std::uint64_t wall = realtime_ns();
    for (const auto& m : *messages) {
      if (received_ >= count_) break;
      if (answers_ && m.has_frame()) {
        take_frame(m, now, wall);
      } else {
        take(m, now, wall);
      }
    }
    return messages->size();
  }

  // The library confirms its own messages. Each request gets its data as the reply.
  void take_frame(const Participant::Message& piece, std::uint64_t now, std::uint64_t wall) {
    agentlib::Engine& engine = agent_.give_to_engine(piece);
    while (const auto event = engine.take_event()) {
      if (event->kind != SLUICE_EVENT_MESSAGE || !event->message) continue;
      agentlib::Message& whole = *event->message;
      Participant::Message m = piece;
      m.payload = {whole.bytes(), whole.size};
      m.envelope.message_type.set(static_cast<std::uint16_t>(whole.type));
      if ((whole.flags & SLUICE_ANSWER_WANTED) != 0) {
        auto reply = agentlib::Payload::copy(m.payload);
        engine.reply(whole.id, reply, 0);
        ++answered_;
      }
      Sender& sender = senders_[m.envelope.source];
      ++sender.confirmed;
      if (whole.caller) sender.caller = whole.caller->name;
      count(m, now, wall, &whole);
    }
  }

  void take(const Participant::Message& m, std::uint64_t now, std::uint64_t wall) {
    // Like a program, it takes no data in clear where that is forbidden.
    if (m.type() != MessageType::kData || (answers_ && agent_.must_seal())) {
      ++others_;
      return;
    }
    const Envelope& e = m.envelope;
    auto& sender = senders_[e.source];
    sender.sequence.add(e.sequence.get());
    sender.shared |=
        (e.flags & message_flag::kCapability) != 0 && (e.flags & message_flag::kAllMembers) == 0;
    count(m, now, wall);
  }

  void count(const Participant::Message& m, std::uint64_t now, std::uint64_t wall,
             const agentlib::Message* whole = nullptr) {
    if (received_++ == 0) first_ns_ = now;
    last_ns_ = now;
    bytes_ += m.payload.size();
    const std::uint64_t sent = m.envelope.timestamp_ns.get();
    if (sent <= wall) {
      latency_.add(wall - sent);
    } else {
      ++from_the_future_;
    }
    if (c_.args.has("show") && !c_.json) print(m, whole);
  }

  // `whole` is null for a raw datagram.
  void print(const Participant::Message& m, const agentlib::Message* whole) const {
    const sluice_caller* caller = whole != nullptr ? whole->caller.get() : nullptr;
    const std::string_view text(reinterpret_cast<const char*>(m.payload.data()), m.payload.size());
    c_.print(fmt::format("{} #{} class {} tag {}, {}: {}\n",
                         caller != nullptr ? printable(caller->name) : to_string(m.envelope.source),
                         m.envelope.sequence.get(), m.envelope.traffic_class(),
                         m.envelope.message_type.get(), counted(m.payload.size(), "byte"),
                         printable(text.substr(0, 80))));
    if (whole == nullptr) return;
    if (const agentlib::User* user = agentlib::user_of(*whole)) {
      c_.print(fmt::format("  user ({}): {}\n", user->delegated != 0 ? "delegated" : "signed in",
                           printable(user->text())));
    }
    if (const Baggage& metadata = agentlib::metadata_of(*whole); !metadata.empty())
      c_.print(fmt::format("  metadata: {}\n", metadata.text()));
  }

  std::uint64_t total(std::uint64_t (loadtest::SequenceTracker::*what)() const noexcept) const {
    std::uint64_t sum = 0;
    for (const auto& [id, sender] : senders_)
      sum += (sender.sequence.*what)();
    return sum;
  }
  std::uint64_t lost() const {
    std::uint64_t sum = 0;
    for (const auto& [id, sender] : senders_)
      sum += sender.shared ? 0 : sender.sequence.lost();
    return sum;
  }

  void report_json() const {
    const std::uint64_t ns = last_ns_ - first_ns_;
    JsonWriter json;
    json.begin_object().member("id", to_string(agent_.id())).member("received", received_);
    json.member("payload_bytes", bytes_).member("duration_ns", ns);
    json.member("rate_per_second", rate_of(received_ - std::min<std::uint64_t>(received_, 1), ns));
    json.member("lost", lost()).member("duplicates", total(&loadtest::SequenceTracker::duplicates));
    json.member("reordered", total(&loadtest::SequenceTracker::reordered));
    json.member("senders", std::uint64_t{senders_.size()}).member("answered", answered_);
    json.member("malformed", agent_.malformed()).member("other_types", others_);
    json.member("clock_ahead", from_the_future_).member("lease_lost", lease_lost_);
    const auto standby = agent_.standby();
    json.member("router", to_string(agent_.router()));
    json.member("standby_router", standby ? to_string(*standby) : "");
    write_latency(json, "one_way", latency_);
    json.key("by_sender").begin_array();
    for (const auto& [id, s] : senders_) {
      json.begin_object()
          .member("id", to_string(id))
          .member("received", s.sequence.received() + s.confirmed);
      if (!s.caller.empty()) json.member("caller", s.caller);
      json.member("lost", s.sequence.lost()).member("shared", s.shared);
      json.member("duplicates", s.sequence.duplicates());
      json.member("reordered", s.sequence.reordered()).member("runs", s.sequence.runs());
      json.end_object();
    }
    c_.print(json.end_array().end_object().take());
  }

  void report_text() const {
    const std::uint64_t ns = last_ns_ - first_ns_;
    const std::uint64_t gaps = received_ - std::min<std::uint64_t>(received_, 1);
    Fields fields;
    fields.add("received", fmt::format("{} from {} in {}, {}/s, {}", counted(received_, "message"),
                                       counted(senders_.size(), "sender"), duration_text(ns),
                                       scaled_text(rate_of(gaps, ns)), bytes_text(bytes_)));
    if (answered_ != 0) fields.add("answered", counted(answered_, "request"));
    const auto missing = lost();
    fields.add("lost", fmt::format("{} ({})", with_commas(missing),
                                   percent_text(missing, received_ + missing)));
    fields.add("reordered", with_commas(total(&loadtest::SequenceTracker::reordered)));
    fields.add("duplicates", with_commas(total(&loadtest::SequenceTracker::duplicates)));
    if (latency_.count() != 0) fields.add("one way", latency_text(latency_));
    if (from_the_future_ != 0) {
      fields.add("clocks", c_.paint.warn(counted(from_the_future_, "message came from a sender",
                                                 "messages came from senders") +
                                         " whose clock is ahead of this host's"));
    }
    if (lease_lost_) {
      fields.add("lease", c_.paint.bad(lease_error_));
    }
    c_.print(fields.text(c_.paint));
  }

  std::string line() const {
    return fmt::format("{} received, {}/s, {} lost, {}", with_commas(received_),
                       scaled_text(rate_of(received_, last_ns_ - first_ns_)), with_commas(lost()),
                       latency_text(latency_));
  }

  const Context& c_;
  Participant& agent_;
  std::uint64_t count_;
  bool answers_ = !c_.args.has("no-answer");
  std::uint64_t received_ = 0;
  std::uint64_t answered_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t others_ = 0;
  std::uint64_t from_the_future_ = 0;
  std::uint64_t first_ns_ = 0;
  std::uint64_t last_ns_ = 0;
  bool lease_lost_ = false;
  std::string lease_error_;
  Endpoint router_ = agent_.router();
  loadtest::Histogram latency_;
  std::unordered_map<Id, Sender, IdHash> senders_;
};

}  // namespace

Outcome listen(Context& c) {
  auto me = Participant::create(c, Participant::Role::kListens);
  if (!me) return std::unexpected(me.error());
  if (c.args.has("capability") && !c.args.has("no-answer")) {
    c.environment.err(
        "warning: requests to these capabilities are echoed back; --no-answer prevents that\n");
  }
  StopSignal stop;
  // Signals to scripts that the senders can be started.
  if (c.json) {
    c.environment.err("listening\n");
  } else {
    c.print(fmt::format("listening as {}\n", to_string((*me)->id())));
  }
  Listener listener(c, **me);
  if (auto ok = listener.run(stop); !ok) return std::unexpected(ok.error());
  return listener.report();
}

}  // namespace sluice::cli
