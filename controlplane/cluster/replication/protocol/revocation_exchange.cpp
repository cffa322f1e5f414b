#include "controlplane/cluster/replication/protocol/revocation_exchange.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/utf8.hpp"

namespace sluice::replication {
namespace revocation_exchange {
namespace {

using controlplane::Revocation;
using controlplane::RevocationKey;

constexpr int kRecordsPerFrame = 1024;         // at most 450 kB
constexpr std::size_t kWalkedAtOnce = 16'384;  // records
constexpr std::uint64_t kFramesOnTheWay = 4;
constexpr std::size_t kMostFresh = 4096;  // for one peer; beyond that, whole buckets are owed
constexpr std::size_t kMostErrorBytes = 512;

void append(RevocationRecords& out, const controlplane::Revocations::Record& record) {
  auto& to = *out.add_records();
  to.set_tenant(record.first.tenant);
  to.set_what(record.first.what);
  to.set_time_ns(record.second.time_ns);
  to.set_in_force(record.second.in_force);
  to.set_issued_s(record.second.issued_s);
  to.set_ends_s(record.second.ends_s);
  to.set_user(record.second.user);
}

Revocation revocation_of(const RevocationRecords::Record& record) {
  return {record.time_ns(), record.in_force(), record.issued_s(), record.ends_s(), record.user()};
}

std::string error_text(std::string_view text) {
  return without_controls(text.substr(0, kMostErrorBytes));
}

}  // namespace
}  // namespace revocation_exchange

Status check_revocation_frame(const Frame& frame) {
  const auto bad = [](const std::string& why) {
    return fail(ErrorCode::kCorrupt, "received invalid revocations: " + why, ErrorSource::kRemote);
  };
  const auto sums = static_cast<std::size_t>(frame.revocation_sums().sum_size());
  if (frame.has_revocation_sums() && sums != controlplane::Revocations::kBuckets)
    return bad("there are " + std::to_string(sums) + " sums (must be 256)");
  for (const auto& record : frame.revocation_records().records()) {
    if (record.tenant() > UINT16_MAX) return bad("a tenant number is above 65535");
    const auto ok =
        controlplane::check_revocation(record.what(), revocation_exchange::revocation_of(record));
    if (!ok) return bad(ok.error().message());
  }
  return {};
}

RevocationExchange::RevocationExchange(Parts parts, std::size_t expected, std::uint64_t now_ns)
    : parts_(std::move(parts)),
      expected_(expected),
      began_ns_(now_ns),
      is_informed_(expected == 0) {}

void RevocationExchange::observe() {
  parts_.revocations.observe(
      [this](const controlplane::RevocationKey& key, const controlplane::Revocation* record) {
        if (record != nullptr) changed(key);
      });
}

void RevocationExchange::open(std::uint32_t number) {
  if (peers_.size() <= number) peers_.resize(number + std::size_t{1});
  // The peer may have been restored from a backup, so nothing of the last stream counts.
  const std::uint64_t stream = peers_[number].stream + 1;
  peers_[number] = Peer{};
  peers_[number].stream = stream;
}

void RevocationExchange::greet(std::uint32_t number) {
  peers_[number].owes_sums = true;
  wake();
}

void RevocationExchange::wake() {
  if (!std::exchange(is_woken_, true)) parts_.wake();
}

void RevocationExchange::changed(const controlplane::RevocationKey& key) {
  for (std::uint32_t number = 0; number < peers_.size(); ++number) {
    Peer& peer = peers_[number];
    if (!peer.is_compared || number == source_) continue;
    if (peer.fresh.size() < revocation_exchange::kMostFresh) {
      peer.fresh.insert(key);
    } else {
      peer.owed.set(Revocations::bucket_of(key));
    }
  }
  wake();
}

// ---- receiving ---------------------------------------------------------------------------------

void RevocationExchange::receive(std::uint32_t number, const Frame& frame, std::uint64_t now_s) {
  Peer& peer = peers_[number];
  if (frame.has_revocation_sums()) {
    for (std::size_t i = 0; i < Revocations::kBuckets; ++i) {
      if (frame.revocation_sums().sum(static_cast<int>(i)) != parts_.revocations.sums()[i])
        peer.owed.set(i);
    }
    peer.is_compared = true;
  } else if (frame.has_revocation_records()) {
    take(number, frame.revocation_records(), now_s);
  } else {
    const RevocationReceipt& receipt = frame.revocation_receipt();
    peer.frames_arrived = std::min(receipt.frames(), peer.frames_out);
    peer.confirmed = std::min(receipt.version(), parts_.revocations.version());
    peer.error = revocation_exchange::error_text(receipt.error());
  }
  wake();
}

void RevocationExchange::take(std::uint32_t number, const RevocationRecords& records,
                              std::uint64_t now_s) {
  Peer& peer = peers_[number];
  Revocations& own = parts_.revocations;
  const std::uint64_t before = own.version();
  std::optional<controlplane::RevocationKey> example;
  std::optional<std::pair<std::uint16_t, bool>> accepted;  // the last answer of Parts::accepts
  source_ = number;
  for (const auto& record : records.records()) {
    const auto tenant = static_cast<std::uint16_t>(record.tenant());
    if (!accepted || accepted->first != tenant) accepted = {tenant, parts_.accepts(number, tenant)};
    if (!accepted->second) continue;
    const controlplane::RevocationKey key{tenant, record.what()};
    if (auto ok = own.merge(key, revocation_exchange::revocation_of(record), now_s); !ok)
      peer.refusal = ok.error().message();
    if (!example && own.version() != before) example = key;
  }
  source_ = kNoIndex;
  if (example) parts_.learned(number, own.version() - before, *own.records().find(*example));
  ++peer.frames_in;
  peer.owes_receipt = true;
  if (records.version() == 0) return;
  peer.told = records.version();
  if (records.informed()) become_informed();
  settle(number);
}

// Confirms the peer's records when they are in effect.
void RevocationExchange::settle(std::uint32_t number) {
  Peer& peer = peers_[number];
  if (peer.told == peer.in_effect || !peer.refusal.empty() || peer.is_settling) return;
  peer.is_settling = true;
  parts_.revocations.when_in_effect(
      [this, number, stream = peer.stream, told = peer.told](const Status& status) {
        Peer& settled = peers_[number];
        if (settled.stream != stream) return;
        settled.is_settling = false;
        const std::string failure = status ? "" : status.error().message();
        if (std::exchange(settled.failure, failure) == failure && !status) return;
        if (status) settled.in_effect = told;
        settled.owes_receipt = true;
        wake();
        if (status) settle(number);
      });
}

void RevocationExchange::tick() {
  for (std::uint32_t number = 0; number < peers_.size(); ++number)
    settle(number);
}

// ---- sending -----------------------------------------------------------------------------------

void RevocationExchange::work() {
  is_woken_ = false;
  for (std::uint32_t number = 0; number < peers_.size(); ++number) {
    Peer& peer = peers_[number];
    if (std::exchange(peer.owes_sums, false)) {
      const auto& sums = parts_.revocations.sums();
      Frame frame;
      frame.mutable_revocation_sums()->mutable_sum()->Add(sums.begin(), sums.end());
      send(number, frame);
    }
    if (send_records(number)) wake();
    if (std::exchange(peer.owes_receipt, false)) {
      Frame frame;
      RevocationReceipt& receipt = *frame.mutable_revocation_receipt();
      receipt.set_frames(peer.frames_in);
      receipt.set_version(peer.in_effect);
      receipt.set_error(
          revocation_exchange::error_text(peer.refusal.empty() ? peer.failure : peer.refusal));
      send(number, frame);
    }
  }
}

// Sends at most one frame. Returns whether the peer may be ready for another.
bool RevocationExchange::send_records(std::uint32_t number) {
  Peer& peer = peers_[number];
  const Revocations& own = parts_.revocations;
  const auto has_all = [&peer] {
    return peer.fresh.empty() && peer.walked.none() && peer.owed.none();
  };
  if (!peer.is_compared || (has_all() && peer.version_out == own.version()) ||
      peer.frames_out - peer.frames_arrived >= revocation_exchange::kFramesOnTheWay) {
    return false;
  }
  Frame frame;
  RevocationRecords& out = *frame.mutable_revocation_records();
  while (!peer.fresh.empty() && out.records_size() < revocation_exchange::kRecordsPerFrame) {
    const auto record = own.records().find(peer.fresh.extract(peer.fresh.begin()).value());
    if (record != own.records().end()) revocation_exchange::append(out, *record);
  }
  walk(peer, out);
  if (has_all()) {
    out.set_version(peer.version_out = own.version());
    out.set_informed(is_informed_);
  } else if (out.records().empty()) {
    return true;
  }
  ++peer.frames_out;
  send(number, frame);
  return !has_all();
}

// Adds the next records of the buckets that are owed.
void RevocationExchange::walk(Peer& peer, RevocationRecords& out) const {
  if (peer.walked.none()) {
    peer.walked = std::exchange(peer.owed, {});
    peer.walk_from = {};
  }
  if (peer.walked.none()) return;
  const auto& records = parts_.revocations.records();
  auto at = records.lower_bound(peer.walk_from);
  for (std::size_t n = 0; at != records.end(); ++n, ++at) {
    if (n == revocation_exchange::kWalkedAtOnce ||
        out.records_size() == revocation_exchange::kRecordsPerFrame) {
      peer.walk_from = at->first;
      return;
    }
    if (peer.walked.test(Revocations::bucket_of(at->first))) revocation_exchange::append(out, *at);
  }
  peer.walked.reset();
}

void RevocationExchange::send(std::uint32_t number, const Frame& frame) {
  if (parts_.send(number, frame)) return;
  peers_[number].is_compared = false;  // the next stream begins with a comparison
  peers_[number].fresh.clear();
}

// ---- after a start -----------------------------------------------------------------------------

void RevocationExchange::become_informed() {
  if (std::exchange(is_informed_, true)) return;
  for (Peer& peer : peers_)
    peer.version_out = 0;  // they may be waiting for this news
  wake();
}

// One router that is informed is enough. Routers that start together have none, and need the
// records of all.
bool RevocationExchange::waits(const Others& others, std::uint64_t now_ns) {
  const bool has_found_all = now_ns >= began_ns_ + kFindRoutersNs;
  if (others.awaited == 0 && others.done > 0 && (others.done >= expected_ || has_found_all))
    become_informed();
  // After a boot, the first attempts to find the cluster fail, because the ports are not up yet.
  has_given_up_ = now_ns >= began_ns_ + kLearnNs;
  return !is_informed_ && !has_given_up_;
}

}  // namespace sluice::replication
