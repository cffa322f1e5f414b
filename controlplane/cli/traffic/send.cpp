// send: messages at an exact rate, in batches
#include <fmt/format.h>
#include <sys/prctl.h>

#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/values.hpp"
#include "controlplane/cli/traffic/context_options.hpp"
#include "controlplane/cli/traffic/participant.hpp"
#include "controlplane/cli/traffic/requests.hpp"
#include "controlplane/cli/traffic/traffic.hpp"
#include "sluice/loadtest/pacer.hpp"

namespace sluice::cli {
namespace {

using namespace std::chrono_literals;

constexpr auto kGiveUp = 30s;  // after this time without a router
constexpr std::chrono::nanoseconds kNoticeWait =
    1s;  // the router may hold a message for half of it

class Sender {
 public:
  Sender(Context& c, Participant& agent, const Destination& to, std::uint8_t lifetime,
         std::string_view text)
      : c_(c), agent_(agent), to_(to), count_(c.args.number("count")) {
    const bool has_text = c.args.has("data") || c.args.has("text");
    payload_.resize(c.args.has("size") || !has_text ? c.args.number("size") : text.size());
    std::copy_n(reinterpret_cast<const std::byte*>(text.data()),
                std::min(text.size(), payload_.size()), payload_.begin());
    model_ = agent.message_to(to.id);
    model_.flags = to.flags;
    if (c.args.has("notify") || c.args.has("wait-notices")) model_.flags |= message_flag::kNotify;
    model_.set_class_and_lifetime(static_cast<std::uint8_t>(c.args.number("class")), lifetime);
    // Messages to a capability get the sender's id as their routing key, so that all of them go to
    // the same member.
    if ((to.flags & message_flag::kCapability) != 0) {
      model_.routing_key = load<Big64>(agent.id().bytes.data());
    }
    if (c.args.has("key")) model_.routing_key.set(c.args.number("key"));
    model_.message_type.set(static_cast<std::uint16_t>(c.args.number("tag")));
  }

  Status run(StopSignal& stop) {
    constexpr std::uint64_t kServeEveryNs = 2 * kNsPerMs;
    // Makes sleeps precise: by default, the kernel may add 50 us.
    ::prctl(PR_SET_TIMERSLACK, 1, 0, 0, 0);
    start_ns_ = monotonic_ns();
    loadtest::Pacer pacer(c_.args.number("rate"), start_ns_);
    Progress progress(c_, start_ns_);
    std::uint64_t serve_ns = start_ns_;
    while (sent_ < count_ && !gave_up_) {
      std::uint64_t now = monotonic_ns();
      if (now >= serve_ns) {
        if (stop.requested()) break;
        if (auto ok = serve(0ns); !ok) return ok;
        if (progress.due(now)) progress.print(line(now));
        serve_ns = now + kServeEveryNs;
      }
      const auto due = pacer.due(now, std::min<std::uint64_t>(agent::kMaxBatch, count_ - sent_));
      if (due == 0) {
        // Long gaps are used to receive messages, which also renews the lease. Short gaps are spent
        // sleeping.
        const auto gap = std::chrono::nanoseconds(pacer.next_ns() - now);
        if (gap > 1ms) {
          if (auto ok = serve(gap); !ok) return ok;
        } else {
          c_.environment.sleep(gap);
        }
        continue;
      }
      const auto taken = send(due);
      if (!taken) return std::unexpected(taken.error());
      pacer.take(*taken);
    }
    while (!agent_.sealed().is_done(monotonic_ns()) && !stop.requested())
      if (auto ok = serve(1ms); !ok) return ok;
    end_ns_ = monotonic_ns();
    return wait_for_notices(stop);
  }

  int report() const {
    const std::uint64_t ns = end_ns_ - start_ns_;
    const std::uint64_t undelivered = agent_.sealed().failed;
    if (c_.json) {
      JsonWriter json;
      json.begin_object().member("destination", to_string(model_.destination));
      json.member("source", to_string(model_.source)).member("asked", count_);
      json.member("sent", sent_).member("payload_bytes", std::uint64_t{payload_.size()});
      json.member("duration_ns", ns).member("rate_per_second", rate_of(sent_, ns));
      json.member("queue_full", queue_full_).member("errors", errors_);
      json.member("sealed", agent_.seals_data()).member("undelivered", undelivered);
      write_notices(json, notices_);
      json.member("echoes_or_data_received", received_);
      if (c_.args.has("trace")) json.member("traced_sequence", model_.sequence.get());
      c_.print(json.end_object().take());
    } else {
      c_.print(fmt::format("{} of {} sent in {}, {}/s, payload {}\n", with_commas(sent_),
                           counted(count_, "message"), duration_text(ns),
                           scaled_text(rate_of(sent_, ns)), counted(payload_.size(), "byte")));
      if (errors_ != 0) {
        c_.print(c_.paint.bad(fmt::format("{}: {}\n", counted(errors_, "error"), last_error_)));
      }
      if (undelivered != 0) {
        c_.print(
            c_.paint.bad(fmt::format("{} failed: {}\n", counted(undelivered, "encrypted message"),
                                     printable(agent_.sealed().last_error))));
      } else if ((model_.flags & message_flag::kNotify) != 0) {
        c_.print("notices of undelivered messages: " + notices_text(notices_) + "\n");
        for (const auto& [reason, count] : notices_)
          c_.print(advice_on(to_, reason));
      }
      if (c_.args.has("trace") && sent_ != 0) c_.print(way_hint());
    }
    return sent_ == count_ && notices_.empty() && undelivered == 0 ? kDone : kFailed;
  }

 private:
  std::string way_hint() const {
    const std::string& name = agent_.name();
    const std::string typed = to_.capability.empty() ? c_.args.text("DESTINATION") : to_.capability;
    return fmt::format(
        "to see the path of the first message, run on a router:\n"
        "sluice trace --source {} --destination {} --sequence {}\n",
        name.empty() ? to_string(agent_.id()) : name,
        to_.expression.empty() ? typed : to_string(to_.id), model_.sequence.get());
  }

  // Sends messages, numbered without gaps in each run, so that the receiver can count losses.
  Result<std::uint64_t> send(std::uint64_t count) {
    const std::uint64_t now = realtime_ns();
    batch_.clear();
    for (std::uint64_t i = 0; i < count; ++i) {
      Envelope e = model_;
      e.sequence.set(model_.sequence.get() + static_cast<std::uint32_t>(sent_ + i));
      e.timestamp_ns.set(now);
      if (sent_ + i == 0 && c_.args.has("trace")) e.flags |= message_flag::kTrace;
      batch_.push_back({e, payload_});
    }
    const auto taken = agent_.send(batch_);
    if (!taken) {
      if (!taken.error().retryable()) return std::unexpected(taken.error());
      wait_for_router(taken.error());
      return 0;
    }
    failing_since_ns_ = 0;
    if (*taken == 0) {
      ++queue_full_;
      c_.environment.sleep(50us);
      if (auto ok = agent_.seals_data() ? serve(0ns) : Status(); !ok)
        return std::unexpected(ok.error());
    }
    sent_ += *taken;
    return *taken;
  }

  // Prepares to send the same messages again, but gives up after kGiveUp.
  void wait_for_router(const Error& error) {
    const std::uint64_t now = monotonic_ns();
    ++errors_;
    last_error_ = error.message();
    if (failing_since_ns_ == 0) {
      failing_since_ns_ = now;
      c_.environment.err(fmt::format("sluice: {}; retrying for {} s\n", last_error_, kGiveUp / 1s));
    }
    gave_up_ = now - failing_since_ns_ > static_cast<std::uint64_t>(kGiveUp / 1ns);
    c_.environment.sleep(10ms);
  }

  // Receives messages and counts the notices. The agent itself handles echo requests and the lease.
  Status serve(std::chrono::nanoseconds wait) {
    for (std::size_t taken = 0; taken < agent::kMaxBatch;) {
      const auto messages = agent_.receive(taken == 0 ? wait : 0ns);
      if (!messages) return std::unexpected(messages.error());
      if (messages->empty()) break;
      taken += messages->size();
      for (const auto& m : *messages) {
        if (m.type() == MessageType::kNotice) {
          ++notices_[reason_of(m.envelope)];
        } else {
          ++received_;
        }
      }
    }
    return {};
  }

  Status wait_for_notices(StopSignal& stop) {
    const bool given = c_.args.has("wait-notices");
    if (agent_.seals_data() || (!given && !c_.args.has("notify"))) return serve(0ns);
    const auto wait = static_cast<std::uint64_t>(
        (given ? c_.args.duration("wait-notices") : kNoticeWait).count());
    while (!stop.requested() && monotonic_ns() < end_ns_ + wait && !all_refused()) {
      if (auto ok = serve(10ms); !ok) return ok;
    }
    // What has arrived counts, also if this process stood still until the end.
    for (std::uint64_t before = UINT64_MAX; !all_refused() && before != refused();) {
      before = refused();
      if (auto ok = serve(0ns); !ok) return ok;
    }
    return {};
  }

  std::uint64_t refused() const {
    std::uint64_t all = 0;
    for (const auto& [reason, count] : notices_)
      all += count;
    return all;
  }
  bool all_refused() const { return refused() >= sent_; }

  std::string line(std::uint64_t now) const {
    return fmt::format("{} of {} sent, {}/s, notices: {}", with_commas(sent_), with_commas(count_),
                       scaled_text(rate_of(sent_, now - start_ns_)), notices_text(notices_));
  }

  const Context& c_;
  Participant& agent_;
  Destination to_;
  std::uint64_t count_;
  Envelope model_{};
  std::vector<std::byte> payload_;
  std::vector<agent::Outgoing> batch_;
  std::uint64_t start_ns_ = 0;
  std::uint64_t end_ns_ = 0;
  std::uint64_t sent_ = 0;
  std::uint64_t received_ = 0;
  std::uint64_t queue_full_ = 0;
  std::uint64_t errors_ = 0;
  std::string last_error_;
  std::uint64_t failing_since_ns_ = 0;  // 0: the last attempt succeeded
  bool gave_up_ = false;
  Notices notices_;
};

Result<agentlib::ContextPtr> context_to_send(const Context& c) {
  const auto given = GivenContext::of(c.args);
  if (!given) return std::unexpected(given.error());
  if (!given->empty() && (c.args.has("all-members") || c.args.has("trace")))
    return wrong_usage(
        "--metadata and --for-user cannot be combined with --all-members or --trace");
  return agentlib::parse_context(given->metadata, given->for_user);
}

}  // namespace

Outcome send(Context& c) {
  const auto to = destination_of(c);
  if (!to) return std::unexpected(to.error());
  const auto lifetime = lifetime_code(c.args.duration("lifetime"));
  if (!lifetime) return std::unexpected(lifetime.error());
  if (c.args.number("tag") > 65535) return wrong_usage("--tag must not exceed 65535");
  const auto data = message_data(c);
  if (!data) return std::unexpected(data.error());
  const auto context = context_to_send(c);
  if (!context) return std::unexpected(context.error());
  auto me = Participant::create(c, Participant::Role::kSends);
  if (!me) return std::unexpected(me.error());
  (*me)->set_context(*context);
  if (c.args.has("trace") && (*me)->must_seal()) {
    return fail(ErrorCode::kUnsupported,
                "--trace works only for unencrypted datagrams, but this agent must encrypt its "
                "messages; run 'sluice trace' on a router instead");
  }
  if (auto ok = (*me)->prepare(*to); !ok) return std::unexpected(ok.error());
  StopSignal stop;
  Sender sender(c, **me, *to, *lifetime, *data);
  if (auto ok = sender.run(stop); !ok) return std::unexpected(ok.error());
  return sender.report();
}

}  // namespace sluice::cli
