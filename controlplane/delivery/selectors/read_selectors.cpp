// Selectors: reading them from the store, at start and when a tenant returns.
#include <spdlog/spdlog.h>

#include "config/process/log.hpp"
#include "controlplane/delivery/selectors/selectors.hpp"
#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/subscription.hpp"

namespace sluice::controlplane {
namespace {

constexpr unsigned kItemsAtOnce = 8192;         // read per step; takes some milliseconds
constexpr std::size_t kAddedAtOnce = 1U << 18;  // at start
constexpr std::uint64_t kReadAgainNs = 30 * kNsPerSecond;

}  // namespace

struct Selectors::Reading {
  Reading(std::set<std::uint16_t> of, store::Cursor from)
      : tenants(std::move(of)), cursor(std::move(from)) {}

  std::set<std::uint16_t> tenants;
  store::Cursor cursor;
  SelectorDecoder decoder;
  IdMaker make_id;
  std::vector<OwnedSelector> found;  // not in the table yet
  std::vector<std::uint8_t> key;     // of the set that is being read
  std::uint32_t owner = kNoIndex;    // of this set
  std::uint64_t added = 0;
  std::uint64_t outdated = 0;  // sets whose agent is gone
  std::uint64_t invalid = 0;
  std::uint64_t began_ns = monotonic_ns();
};

Selectors::Selectors(const Registry& registry, const Tenants& tenants, const SipKey& key,
                     Write write, Look look, Post post)
    : registry_(registry),
      tenants_(tenants),
      write_(std::move(write)),
      look_(std::move(look)),
      post_(std::move(post)),
      table_(registry.agents(), key) {}

Selectors::~Selectors() = default;

Status Selectors::begin_reading(std::set<std::uint16_t> tenants) {
  auto cursor = look_().cursor(kSelectorsTable);
  if (!cursor) return std::unexpected(cursor.error());
  reading_ = std::make_unique<Reading>(std::move(tenants), std::move(*cursor));
  gone_ = leaving_;
  return {};
}

// Skips the selectors of tenants that were removed. Their agents are gone, so their selectors would
// otherwise count as outdated and be deleted.
void Selectors::stop_reading(const std::set<std::uint16_t>& tenants) {
  if (!reading_) return;
  for (const std::uint16_t tenant : tenants)
    reading_->tenants.erase(tenant);
}

// Reads the next selectors from the store. Returns false at the end.
Result<bool> Selectors::read_more() {
  store::Item item;
  // The owner may have left since the last step, and its number may belong to another one.
  if (reading_->owner != kNoIndex) reading_->key.clear();
  for (unsigned i = 0; i < kItemsAtOnce; ++i) {
    const auto more = reading_->cursor.next(item);
    if (!more) return more;
    if (!*more) return false;
    if (reading_->tenants.contains(item.tenant)) take(item);
  }
  return true;
}

void Selectors::take(const store::Item& item) {
  Reading& reading = *reading_;
  if (!std::ranges::equal(reading.key, item.key)) {
    reading.key.assign(item.key.begin(), item.key.end());
    reading.owner = kNoIndex;
    const auto keyed = decode_selector_key(item.key);
    const std::uint32_t slot = keyed ? registry_.agents().find(keyed->agent) : kNoIndex;
    const bool is_here = slot != kNoIndex && registry_.agents().at(slot).tenant == item.tenant &&
                         !gone_.contains(keyed->agent);
    if (is_here) {
      reading.owner = table_.find_or_add(slot, keyed->source);
    } else if (keyed && !registry_.unusable.contains(keyed->agent, item.tenant) &&
               registry_.agents().size() < registry_.directory.admission().limit()) {
      // An unusable agent exists only in the store, and so may any other if the registry is full.
      ++reading.outdated;
      to_forget_.push_back({item.tenant, selector_key(keyed->agent, keyed->source)});
      leaving_.insert(keyed->agent);
    }
  }
  if (reading.owner == kNoIndex) return;
  const auto text = reading.decoder.take(item.key, item.value);
  if (!text) return;
  if (check_subscription(*text)) {
    reading.found.push_back(table_.describe(reading.owner, reading.make_id(*text), *text));
  } else {
    ++reading.invalid;
  }
}

Status Selectors::restore() {
  unread_.clear();
  std::set<std::uint16_t> tenants;
  for (const auto& [tenant, about] : tenants_)
    tenants.insert(tenant);
  if (auto ok = begin_reading(std::move(tenants)); !ok) return ok;
  for (bool more = true; more;) {
    const auto read = read_more();
    if (!read) return std::unexpected(read.error());
    more = *read;
    if (more && reading_->found.size() < kAddedAtOnce) continue;
    reading_->added += table_.add(reading_->found);
    reading_->found.clear();
  }
  end_reading({});
  return {};
}

void Selectors::read_in_background() {
  if (!reading_) return;
  const auto more = read_more();
  if (!more) return end_reading(std::unexpected(more.error()));
  reading_->added += table_.add(reading_->found);
  reading_->found.clear();
  if (!*more) return end_reading({});
  post_([this] { read_in_background(); });
}

void Selectors::end_reading(const Status& status) {
  const auto reading = std::move(reading_);
  gone_.clear();
  if (!status) {
    spdlog::error("event=selectors_not_read error={} effect=\"they are read again in {} s\"",
                  quoted_value(status.error().message()), kReadAgainNs / kNsPerSecond);
    again_ns_ = monotonic_ns() + kReadAgainNs;
    return;
  }
  for (const std::uint16_t tenant : reading->tenants)
    unread_.erase(tenant);
  const std::uint64_t ignored = reading->invalid + reading->decoder.ignored();
  if (reading->added + reading->outdated + ignored == 0) return;
  spdlog::info("event=selectors_read selectors={} outdated_agents={} ignored={} milliseconds={}",
               reading->added, reading->outdated, ignored,
               (monotonic_ns() - reading->began_ns) / kNsPerMs);
}

}  // namespace sluice::controlplane
