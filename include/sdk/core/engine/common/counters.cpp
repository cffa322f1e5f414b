#include "sdk/core/engine/common/counters.hpp"

#include <iterator>

namespace sluice::agentlib {
namespace {

struct CounterRow {
  const char* name;
  const char* loss = "";  // in a warning, before the number
};

constexpr CounterRow kCounterRows[] = {
    {"sent"},
    {"resent"},
    {"received"},
    {"received_unconfirmed"},
    {"handler_failed"},
    {"refused_full"},
    {"refused_places"},
    {"refused_stalled"},
    {"refused_closing"},
    {"refused_other"},
    {"returned_stalled"},
    {"returned_closing", "requests returned to their senders at shutdown"},
    {"dropped_full", "messages dropped because the program is too slow (max_waiting, max_memory)"},
    {"dropped_socket", "datagrams dropped because the socket's buffer was full"},
    {"dropped_unreadable", "datagrams dropped because they do not match the payload-keys"},
    {"dropped_expired", "requests dropped because they timed out before a handler started"},
    {"dropped_cancelled"},
    {"dropped_reply", "replies dropped because their requester is gone"},
    {"dropped_closing", "messages dropped at shutdown"},
    {"dropped_unanswered", "requests left unanswered at shutdown"},
    {"dropped_unsent", "outgoing messages still unacknowledged at shutdown"},
    {"file_shared", "times that another program has used this agent's file"},
    {"channels"},
    {"refused_caller", "messages dropped because their senders are not among the allowed callers"},
    {"refused_member"},
    {"dropped_clear", "single datagrams dropped because the tenant requires sealing (encryption)"},
    {"dropped_altered", "encrypted datagrams dropped because they were modified in transit"},
    {"dropped_replay"},
    {"dropped_no_channel"},
    {"dropped_handshake",
     "handshakes rejected because the other agent's voucher (certificate) is not valid"},
    {"dropped_post",
     "outgoing posts dropped because too many are waiting to be encrypted and sent"},
    {"dropped_records",
     "published records dropped or not confirmed, for example because a subscriber is too slow"},
    {"published_partly",
     "queued records that may have missed subscribers because a control plane did not answer"},
    {"subscription_gaps",
     "interruptions of this agent's subscriptions, during which records may have been lost"},
    {"dropped_metadata",
     "calls sent without their metadata and user because the receiver has an older library, is in "
     "another tenant or does not encrypt (later ones are only counted)"},
    {"dropped_user",
     "calls sent without their inherited user because this agent's pass needs --act-for with the "
     "service of that user (later ones are only counted)"},
};
static_assert(std::size(kCounterRows) == std::to_underlying(Counter::kCount));

constexpr std::pair<sluice_reason, const char*> kFailureNames[] = {
    {SLUICE_INVALID, "failed_invalid"},     {SLUICE_UNREACHABLE, "failed_unreachable"},
    {SLUICE_REFUSED, "failed_refused"},     {SLUICE_BUSY, "failed_busy"},
    {SLUICE_TIMEOUT, "failed_timeout"},     {SLUICE_LOST_CONTACT, "failed_lost_contact"},
    {SLUICE_RESTARTED, "failed_restarted"}, {SLUICE_TOO_LARGE, "failed_too_large"},
    {SLUICE_CANCELLED, "failed_cancelled"}, {SLUICE_DENIED, "failed_denied"},
    {SLUICE_SYSTEM, "failed_system"},
};

}  // namespace

std::vector<sluice_counter> Counters::list() const {
  std::vector<sluice_counter> all;
  all.reserve(values_.size() + std::size(kFailureNames));
  for (std::size_t i = 0; i < values_.size(); ++i)
    all.push_back({kCounterRows[i].name, values_[i]});
  for (const auto& [reason, name] : kFailureNames)
    all.push_back({name, failed_[reason]});
  return all;
}

std::string Counters::pop_warning(std::uint64_t now_ns) {
  constexpr std::uint64_t kQuietNs = 5 * kNsPerSecond;
  std::string text;
  for (std::size_t i = 0; i < unreported_.size(); ++i) {
    if (unreported_[i] == 0) continue;
    if (!text.empty()) text += "; ";
    text.append(kCounterRows[i].loss).append(": ").append(std::to_string(unreported_[i]));
  }
  unreported_ = {};
  has_unreported_ = is_warning_queued_ = false;
  quiet_until_ns_ = now_ns + kQuietNs;
  return text;
}

}  // namespace sluice::agentlib
