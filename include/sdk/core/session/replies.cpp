#include "sdk/core/session/replies.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/bytes.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::agentlib {
namespace {

// Calls `take` with each field. Returns false if the text is damaged.
template <class Take>
bool each_field(std::string_view text, const Take& take) {
  ProtobufReader reader(text);
  while (const auto field = reader.next())
    take(*field);
  return !reader.is_damaged();
}

template <class T>
std::optional<T> value_in(std::string_view bytes) {
  return bytes.size() == sizeof(T) ? std::optional(load<T>(bytes.data())) : std::nullopt;
}

std::optional<Endpoint> endpoint_in(std::string_view bytes) {
  if (bytes.size() != sizeof(IpAddress) + sizeof(Big16)) return std::nullopt;
  return Endpoint{load<IpAddress>(bytes.data()),
                  load<Big16>(bytes.data() + sizeof(IpAddress)).get()};
}

void read_common(const ProtobufField& field, RouterReply& reply) {
  enum : std::uint8_t { kStatus = 1, kText = 2, kAccepted = 12 };
  if (field.number == kStatus) reply.status = field.value;
  if (field.number == kText) reply.text = field.bytes;
  if (field.number == kAccepted) reply.accepted_ns = field.value;
}

bool read_selectors(std::string_view text, agent::SelectorReport& report) {
  enum : std::uint8_t { kStatus = 1, kText = 2, kCount = 3, kSum = 4 };
  return each_field(text, [&](const ProtobufField& field) {
    if (field.number == kStatus) report.status = field.value;
    if (field.number == kText) report.text = field.bytes;
    if (field.number == kCount) report.count = static_cast<std::uint32_t>(field.value);
    if (field.number == kSum) report.sum = static_cast<std::uint32_t>(field.value);
  });
}

bool read_selected(std::string_view text, ResolveReply& reply) {
  enum : std::uint8_t { kAgents = 1, kUnreachable = 2, kNext = 3, kSilent = 4, kPending = 10 };
  enum : std::uint8_t { kMatches = 5, kFields = 6, kLease = 7, kRecall = 8, kStalled = 9 };
  agent::RecordPage& page = reply.selected;
  return each_field(text, [&](const ProtobufField& field) {
    if (field.number == kAgents) page.agents = field.bytes;
    if (field.number == kUnreachable) page.unreachable = field.bytes;
    if (field.number == kNext) page.next = field.bytes;
    if (field.number == kSilent) page.silent_routers.emplace_back(field.bytes);
    if (field.number == kMatches) reply.matches = field.bytes;
    if (field.number == kFields) reply.fields = field.bytes;
    if (field.number == kLease) reply.lease_ms = std::min<std::uint64_t>(field.value, 60'000);
    if (field.number == kRecall) reply.recall = field.value;
    if (field.number == kStalled) reply.stalled = field.value != 0;
    if (field.number == kPending) reply.pending = field.value != 0;
  });
}

// A setting of a later release is taken for the strictest one.
Seal seal_in(const ProtobufField& field) noexcept {
  return static_cast<Seal>(
      std::min<std::uint64_t>(field.value, std::to_underlying(Seal::kRequired)));
}

bool read_signer(std::string_view text, TenantTrust::Signer& signer) {
  enum : std::uint8_t { kKey = 1, kPublicKey = 2 };
  return each_field(text, [&](const ProtobufField& field) {
    if (field.number == kKey) signer.key = static_cast<std::uint32_t>(field.value);
    if (field.number == kPublicKey)
      signer.public_key =
          value_in<decltype(signer.public_key)>(field.bytes).value_or(signer.public_key);
  });
}

bool is_draining_member(std::string_view member) {
  constexpr std::uint32_t kCapabilities = 5;
  bool is_draining = false;
  each_field(member, [&](const ProtobufField& field) {
    is_draining |= field.number == kCapabilities && field.bytes == kDrainingName;
  });
  return is_draining;
}

}  // namespace

std::optional<RegisterReply> read_register_reply(std::string_view payload) {
  enum : std::uint8_t {
    kHeartbeat = 4,
    kRouter = 5,
    kLeaving = 7,
    kStandby = 8,
    kSeenFrom = 9,
    kSeal = 10,
    kSeenTo = 13,
    kKnowsPasses = 17,
    kPreviousKey = 18,
    kTicket = 14,
    kTicketSeconds = 15,
    kReportTicket = 16,
    kReportSeconds = 19,
    kSelectors = 20,
    kErrorTexts = 21,
    kClusterRoundTrip = 22,
    kFailback = 23,
    kAlone = 24,
    kPinned = 25,
    kCaches = 26,
    kMergesStandIns = 27,
    kWantedList = 28,
    kWantedOffset = 29,
    kKnowsLongLists = 30,
  };
  RegisterReply reply;
  bool is_inner_whole = true;
  const bool is_whole = each_field(payload, [&](const ProtobufField& field) {
    read_common(field, reply);
    if (field.number == kHeartbeat) {
      reply.heartbeat_s = std::clamp<std::uint64_t>(field.value, 1, 3600);
    }
    if (field.number == kRouter) reply.router = value_in<Id>(field.bytes).value_or(Id{});
    if (field.number == kLeaving) reply.leaving = field.value != 0;
    if (field.number == kPinned) reply.pinned = field.value != 0;
    if (field.number == kCaches) reply.caches_subscribers = field.value != 0;
    if (field.number == kMergesStandIns) reply.merges_stand_ins = field.value != 0;
    if (field.number == kWantedList) reply.wanted_list = field.bytes;
    if (field.number == kWantedOffset) reply.wanted_offset = field.value;
    if (field.number == kKnowsLongLists) reply.knows_long_lists = field.value != 0;
    if (field.number == kFailback) reply.failback = field.value != 0;
    if (field.number == kAlone) reply.alone = field.value != 0;
    if (field.number == kStandby) reply.standby = field.value != 0;
    if (field.number == kKnowsPasses) reply.knows_passes = field.value != 0;
    if (field.number == kPreviousKey) reply.previous_key = field.value != 0;
    if (field.number == kSeal) reply.seal = seal_in(field);
    if (field.number == kSeenFrom) reply.seen_from = endpoint_in(field.bytes);
    if (field.number == kSeenTo) reply.seen_to = value_in<IpAddress>(field.bytes);
    if (field.number == kTicket) reply.ticket = value_in<Id>(field.bytes);
    if (field.number == kTicketSeconds)
      reply.ticket_s = std::min<std::uint64_t>(field.value, 86'400);
    if (field.number == kReportTicket) reply.report_ticket = value_in<Id>(field.bytes);
    if (field.number == kErrorTexts) reply.error_texts = field.value != 0;
    if (field.number == kClusterRoundTrip)
      reply.cluster_round_trip_ms = std::min<std::uint64_t>(field.value, 1000);
    if (field.number == kReportSeconds) reply.report_s = static_cast<std::uint32_t>(field.value);
    if (field.number == kSelectors) {
      is_inner_whole = read_selectors(field.bytes, reply.selectors.emplace());
    }
  });
  return is_whole && is_inner_whole ? std::optional(std::move(reply)) : std::nullopt;
}

std::optional<ResolveReply> read_resolve_reply(std::string_view payload) {
  enum : std::uint8_t {
    kMembers = 3,
    kAddress = 4,
    kLease = 5,
    kSelected = 20,
    kTrust = 22,
    kTrustMac = 23
  };
  ResolveReply reply;
  bool is_inner_whole = true;
  const bool is_whole = each_field(payload, [&](const ProtobufField& field) {
    read_common(field, reply);
    if (field.number == kMembers) reply.lists_draining |= is_draining_member(field.bytes);
    if (field.number == kAddress) reply.address = value_in<Id>(field.bytes);
    if (field.number == kLease) reply.lease_s = std::min<std::uint64_t>(field.value, 86'400);
    if (field.number == kSelected) is_inner_whole = read_selected(field.bytes, reply);
    if (field.number == kTrust) reply.trust = field.bytes;
    if (field.number == kTrustMac) reply.trust_mac = field.bytes;
  });
  return is_whole && is_inner_whole ? std::optional(std::move(reply)) : std::nullopt;
}

std::optional<TenantTrust> read_trust(std::string_view payload) {
  enum : std::uint8_t { kTenant = 1, kSigners, kVoucher, kSeal, kReadable, kOffers, kJobs };
  TenantTrust trust;
  bool is_inner_whole = true;
  const bool is_whole = each_field(payload, [&](const ProtobufField& field) {
    if (field.number == kTenant) trust.tenant = field.value;
    if (field.number == kSigners)
      is_inner_whole &= read_signer(field.bytes, trust.signers.emplace_back());
    if (field.number == kVoucher) trust.voucher = field.bytes;
    if (field.number == kSeal) trust.seal = seal_in(field);
    if (field.number == kReadable) trust.is_readable = field.value != 0;
    if (field.number == kOffers) trust.offers.emplace_back(field.bytes);
    if (field.number == kJobs) trust.has_jobs = field.value != 0;
  });
  return is_whole && is_inner_whole ? std::optional(std::move(trust)) : std::nullopt;
}

}  // namespace sluice::agentlib
