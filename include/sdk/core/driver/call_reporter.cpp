#include "sdk/core/driver/call_reporter.hpp"

#include <utility>

#include "sdk/core/driver/report_writer.hpp"
#include "sdk/core/engine/transport/path_size.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::agentlib {
namespace {

std::size_t report_bytes(std::uint32_t datagram_bytes) noexcept {
  return std::min(std::max(datagram_bytes, PathSize::kLeast) - kEnvelopeBytes, kMaxReportBytes);
}

}  // namespace

CallReporter::CallReporter(Engine& engine, Session& session, std::uint64_t seed)
    : engine_(engine), session_(session), random_(seed) {}

void CallReporter::follow(std::uint64_t now_ns) {
  const Session::ReportTerms& terms = session_.report_terms();
  if (std::exchange(followed_, terms.replies) == terms.replies) return;
  // The last router may have counted this report, and the sums of routers are added.
  if (std::exchange(router_, terms.router) != terms.router && tries_ != 0) pop_report(now_ns);
  if (!ticket_) set_interval(terms.interval_s * 1000);
  if (!ticket_ && tries_ <= 1) due_ns_ = now_ns;
  ticket_ = terms.ticket;
  counts_.set_enabled(ticket_.has_value());
  counts_.set_reveals_errors(terms.wants_error_texts);
  if (ticket_) return;
  waiting_.clear();
  tries_ = 0;
}

// Agents that begin together must drift apart.
void CallReporter::set_interval(std::uint64_t interval_ms) {
  interval_s_ = static_cast<std::uint32_t>(
      std::clamp<std::uint64_t>(interval_ms / 1000, 1, kMostReportIntervalS));
  wait_ns_ = interval_s_ * kNsPerMs * (800 + (random_.next() >> 32) % 400);
}

bool CallReporter::handle_answer(const Envelope& envelope, std::uint64_t now_ns) {
  const HeartbeatReply reply = read_heartbeat_reply(envelope);
  const bool is_reported = reply.state == HeartbeatState::kReported;
  if (tries_ == 0 || envelope.sequence.get() != sequence_) return is_reported;
  if (is_reported) {
    set_interval(reply.wait_ms);
    pop_report(now_ns);
  } else if (reply.state == HeartbeatState::kRegister && ticket_) {
    ticket_.reset();  // the reply to the registration says whether reports go on
    session_.renew(now_ns);
  } else if (finish_ns_ != kNever) {
    finish_ns_ = 0;  // there is no control plane to wait for
  }
  return true;
}

void CallReporter::pop_report(std::uint64_t now_ns) {
  waiting_.pop_back();
  tries_ = 0;
  due_ns_ = now_ns;
}

void CallReporter::write(std::uint32_t datagram_bytes, std::uint64_t now_ns) {
  had_failures_ = counts_.failed_ns() != kNever;
  const std::uint64_t period_ms = (now_ns - std::min(now_ns, counts_.first_ns())) / kNsPerMs;
  const bool has_open = finish_ns_ == kNever && engine_.count_open(now_ns);
  auto rows =
      counts_.take([this](std::uint64_t sent_to) { return session_.capability_of(sent_to); });
  for (CallRow& row : rows)
    add_saturating(row.period_ms, period_ms + 1);
  if (has_open) counts_.note_open(now_ns);
  written_ns_ = now_ns;
  const auto reports = write_reports(rows, report_bytes(datagram_bytes));
  waiting_.insert(waiting_.begin(), reports.rbegin(), reports.rend());
}

std::string CallReporter::current_datagram(std::uint32_t datagram_bytes, std::uint64_t now_ns) {
  if (tries_++ == 0) {
    sequence_ = session_.new_question();
    number_ = static_cast<std::uint16_t>(number_ % kReportNumbers + 1);
  }
  const Identity& identity = session_.identity();
  const std::uint64_t delay_ms = (now_ns - std::min(now_ns, written_ns_)) / kNsPerMs;
  std::string payload =
      waiting_.back() + ProtobufWriter().number(report_field::kDelay, delay_ms).take();
  if (payload.size() > report_bytes(datagram_bytes)) payload = waiting_.back();
  const Envelope e = make_report(identity.id, identity.tenant, ticket_.value_or(Ticket{}),
                                 {.sequence = sequence_,
                                  .number = number_,
                                  .interval_s = finish_ns_ == kNever ? interval_s_ : 0,
                                  .bytes = payload.size()});
  return std::string(reinterpret_cast<const char*>(&e), sizeof e) + payload;
}

std::optional<std::string> CallReporter::next(std::uint32_t datagram_bytes,
                                              std::uint64_t round_trip_ns, std::uint64_t now_ns) {
  // After two minutes or more. The path may be too narrow for it, and later ones must get a chance.
  constexpr std::uint32_t kMaxTries = 30;
  if (now_ns < next_ns()) return std::nullopt;
  if (tries_ >= kMaxTries) pop_report(now_ns);
  if (waiting_.empty()) write(datagram_bytes, now_ns);
  if (waiting_.empty()) return std::nullopt;
  const std::uint64_t usual_ns =
      std::min((200 * kNsPerMs) << std::min(tries_, kBackOffSteps), wait_ns_);
  due_ns_ = now_ns + 2 * round_trip_ns + (finish_ns_ == kNever ? usual_ns : 30 * kNsPerMs);
  return current_datagram(datagram_bytes, now_ns);
}

bool CallReporter::finish(std::uint64_t round_trip_ns, std::uint64_t now_ns) {
  if (finish_ns_ == kNever) {
    finish_ns_ = now_ns + 200 * kNsPerMs + std::min(6 * round_trip_ns, kNsPerSecond);
    due_ns_ = now_ns;
  }
  wait_ns_ = 0;
  return now_ns < finish_ns_ && next_ns() != kNever;
}

std::vector<std::string> CallReporter::pop_rest(std::uint32_t datagram_bytes,
                                                std::uint64_t now_ns) {
  std::vector<std::string> datagrams;
  if (!ticket_) return datagrams;
  finish_ns_ = 0;
  for (write(datagram_bytes, now_ns); !waiting_.empty(); pop_report(0))
    datagrams.push_back(current_datagram(datagram_bytes, now_ns));
  return datagrams;
}

}  // namespace sluice::agentlib
