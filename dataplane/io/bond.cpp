#include "dataplane/io/bond.hpp"

#include <fmt/format.h>
#include <rte_eth_bond.h>
#include <rte_eth_bond_8023ad.h>
#include <rte_mbuf.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "config/bond_memory.hpp"
#include "dataplane/io/buffer_room.hpp"
#include "dataplane/io/device.hpp"
#include "sluice/link/bond_state.hpp"

namespace sluice::dataplane {
namespace {

static_assert(config::kMaxBondMembers <= kMaxTransmitters);

constexpr std::uint64_t kFloodPerSecond = 1000;
constexpr std::uint64_t kStaleCountNs = 3 * kNsPerSecond;

std::unexpected<Error> bond_failed(std::string_view what) {
  return fail(ErrorCode::kUnavailable, fmt::format("{}; see DPDK's messages in the log", what),
              ErrorSource::kDataplane);
}

// The limit is that of the problem frames_missed, which a sum over all members could hide.
std::uint32_t loss_flags(std::uint64_t received, std::uint64_t lost, std::uint64_t damaged) {
  if (lost * 1000 <= received + lost) return 0;
  return damaged * 2 > lost ? link::kMemberReceivesDamaged : link::kMemberOverflows;
}

}  // namespace

Bond::Bond(const config::Port& wanted, Members members, std::size_t workers, const Mempools& pools,
           TransmitPaths& paths)
    : wanted_(wanted),
      members_(std::move(members)),
      places_(members_.size()),
      paths_(paths),
      workers_(workers),
      node_bytes_(config::bytes_on_node_of_member(wanted, workers)),
      pool_(pools.of(::rte_eth_dev_socket_id(member_ids().front()))),
      name_("net_bonding_" + wanted.name) {}

Result<std::unique_ptr<Bond>> Bond::create(const config::Port& wanted, Members members,
                                           std::size_t workers, const Mempools& pools,
                                           TransmitPaths& paths) {
  std::unique_ptr<Bond> bond(new Bond(wanted, std::move(members), workers, pools, paths));
  if (auto ok = bond->make_device(); !ok) return std::unexpected(ok.error());
  for (const auto& member : bond->members_) {
    if (auto ok = member ? member->join(bond->id(), bond->node_bytes_) : Status(); !ok)
      return fail(ok.error(), member->device());
  }
  return bond;
}

// Stopping the device waits for DPDK's thread, which then no longer uses the members' rings.
Bond::~Bond() {
  if (!id_) return;
  const std::uint16_t own = *id_;
  stop();
  for (const auto& member : members_)
    if (member) member->set_offload(nullptr);
  ::rte_eth_dev_stop(own);
  ::rte_eth_dev_close(own);
  ::rte_eth_bond_free(name_.c_str());
  for (const auto& member : members_)
    if (member) member->forget_bond();
}

Status Bond::make_device() {
  // The node of a pool is one on which DPDK has memory.
  const auto node = static_cast<std::uint8_t>(std::max(pool_->socket_id, 0));
  const int made = ::rte_eth_bond_create(name_.c_str(), BONDING_MODE_8023AD, node);
  if (made < 0) return bond_failed("cannot create the bond");
  id_ = static_cast<std::uint16_t>(made);
  rte_eth_bond_8023ad_conf lacp{};
  int code = ::rte_eth_bond_8023ad_conf_get(id(), &lacp);
  lacp.update_timeout_ms = kBondDriverTurnMs;
  lacp.slowrx_cb = BondMember::on_lacp_frame;  // turns the driver's state machines off
  if (code == 0) code = ::rte_eth_bond_8023ad_setup(id(), &lacp);
  if (code == 0) code = ::rte_eth_bond_link_monitoring_set(id(), kBondDriverTurnMs);
  return code == 0 ? Status() : bond_failed("cannot configure the bond");
}

std::vector<std::uint16_t> Bond::member_ids() const {
  std::vector<std::uint16_t> ids;
  for (const auto& member : members_)
    if (member) ids.push_back(member->id());
  return ids;
}

void Bond::describe(rte_eth_dev_info& info) const {
  const auto ids = member_ids();
  for (const auto member : ids) {
    rte_eth_dev_info own{};
    if (::rte_eth_dev_info_get(member, &own) != 0) continue;
    info.min_mtu = std::max(info.min_mtu, own.min_mtu);
    info.max_mtu = std::min(info.max_mtu, own.max_mtu);
    if (member != ids.front()) continue;
    // plan_device() knows limits of drivers by their name.
    info.driver_name = own.driver_name;
    info.default_rxconf = own.default_rxconf;
    info.default_txconf = own.default_txconf;
  }
}

// A member that refuses the address is dead, and is tried again like one that was reset.
Status Bond::start(const MacAddress& mac) {
  // Otherwise the driver would drop broadcasts, too.
  if (::rte_eth_allmulticast_get(id()) != 1 && ::rte_eth_promiscuous_get(id()) != 1) {
    return fail(ErrorCode::kUnsupported,
                "cannot enable all-multicast mode on the bond's NICs; for SR-IOV virtual "
                "functions, run this on their host: ip link set dev <NIC> vf <n> trust on",
                ErrorSource::kDataplane);
  }
  mac_ = mac;
  auto address = load<rte_ether_addr>(mac.data());
  if (::rte_eth_bond_mac_address_set(id(), &address) != 0)
    return bond_failed("cannot set the bond's MAC address");
  Status refusal;
  bool has_member = false;
  for (const auto& member : members_) {
    if (!member) continue;
    const auto ok = member->start(mac);
    has_member = has_member || ok.has_value();
    if (!ok) refusal = fail(ok.error(), member->device());
  }
  if (!has_member) return refusal;
  control_ = std::make_unique<BondControl>(wanted_, mac);
  return {};
}

void Bond::stop() noexcept {
  for (const auto& member : members_)
    if (member) member->stop();
}

Status Bond::admit(BondMember& member) const {
  auto ok = member.join(id(), node_bytes_);
  if (ok) return member.start(mac_);
  if (ok.error().code() == ErrorCode::kExhausted) return ok;
  return fail(ErrorCode::kUnsupported, ok.error().message(), ErrorSource::kDataplane);
}

std::unique_ptr<BondMember> Bond::exchange(std::size_t position,
                                           std::unique_ptr<BondMember> member) {
  if (const auto& leaving = members_[position])
    ::rte_eth_bond_8023ad_ext_collect(id(), leaving->id(), 0);
  places_[position].received = 0;
  places_[position].losses = {};
  auto before = std::exchange(members_[position], std::move(member));
  tell_workers();
  return before;
}

void Bond::tell_workers() {
  constexpr std::uint64_t kLongestSettleUs = 50'000;
  const std::uint64_t ring_bits = 8 * workers_ * wanted_.descriptors * frame_bytes(wanted_.mtu);
  MemberSet set;
  std::uint64_t settle_us = 0;
  for (std::size_t position = 0; position < members_.size(); ++position) {
    if (!members_[position]) continue;
    set.add(position, members_[position]->id(), is_active(position));
    if (is_active(position))
      settle_us = std::max(settle_us, ring_bits / std::max(places_[position].info.speed_mbps, 1U));
  }
  paths_.set_members(set, static_cast<std::uint32_t>(std::min(settle_us, kLongestSettleUs)));
}

bool Bond::turn(int control, bool enabled, std::uint64_t now_ns) {
  if (!control_) return false;
  for (std::size_t i = 0; i < members_.size(); ++i)
    listen(i, control, enabled, now_ns);
  bool announces = control_->decide(now_ns);
  for (std::size_t i = 0; i < members_.size(); ++i) {
    if (members_[i]) obey(i, now_ns);
    // The firmware of a card may send frames of its own when it gets a link.
    if (report(i) && places_[i].info.state == link::BondState::kStandby) announces = true;
  }
  tell_workers();
  return announces;
}

void Bond::listen(std::size_t position, int control, bool enabled, std::uint64_t now_ns) {
  BondMember* member = members_[position].get();
  auto speed_mbps = member != nullptr ? member->link_mbps(control) : std::nullopt;
  if (!enabled) speed_mbps.reset();
  control_->set_link(position, speed_mbps.has_value(), now_ns);
  places_[position].info.speed_mbps = speed_mbps.value_or(0);
  while (rte_mbuf* frame = member != nullptr ? member->take_lacp_frame() : nullptr) {
    const auto* bytes = rte_pktmbuf_mtod(frame, const std::uint8_t*);
    if (const auto pdu = read_lacp_frame({bytes, frame->data_len}))
      control_->receive(position, *pdu, now_ns);
    ::rte_pktmbuf_free(frame);
  }
}

void Bond::count(std::uint64_t now_ns) {
  for (std::size_t position = 0; control_ && position < members_.size(); ++position) {
    Place& place = places_[position];
    const auto reading = members_[position] ? members_[position]->nic()->reading() : nullptr;
    if (!reading || reading->info.counted_ns + kStaleCountNs < now_ns) {
      control_->set_flooded(position, false);
      place.info.flags &= link::kMemberStalled;
      continue;
    }
    if (place.counted_ns == reading->info.counted_ns) continue;
    place.counted_ns = reading->info.counted_ns;
    const DriverCounters& counters = reading->counters;
    place.info.received_frames = counters.received;
    place.info.sent_frames = counters.sent;
    const auto received = counters.received - std::exchange(place.received, counters.received);
    const Losses before = std::exchange(place.losses, counters.losses);
    const std::uint64_t lost = counters.losses.frames - before.frames;
    const std::uint64_t damaged = counters.losses.damaged - before.damaged;
    control_->set_flooded(position, received + lost - damaged >= kFloodPerSecond);
    place.info.flags &= link::kMemberStalled;
    place.info.flags |= loss_flags(received, lost, damaged);
  }
}

// The driver forgets what it was told when a link goes down, however briefly. It is asked first,
// because workers read this bit for each burst.
void Bond::obey(std::size_t position, std::uint64_t now_ns) {
  const BondMember& member = *members_[position];
  const int collects = control_->collects(position) ? 1 : 0;
  if (::rte_eth_bond_8023ad_ext_collect_get(id(), member.id()) != collects)
    ::rte_eth_bond_8023ad_ext_collect(id(), member.id(), collects);

  const auto pdu = control_->due(position, now_ns);
  if (!pdu) return;
  rte_mbuf* frame = ::rte_pktmbuf_alloc(pool_);
  if (frame == nullptr) return;
  store(::rte_pktmbuf_append(frame, sizeof(LacpFrame)), lacp_frame(member.mac(), *pdu));
  paths_.post(position, frame);
  control_->sent(position, now_ns);
}

// Returns whether the member's state has changed.
bool Bond::report(std::size_t position) {
  link::BondMemberInfo& info = places_[position].info;
  const LacpEnd partner = control_->partner(position).value_or(LacpEnd{});
  info.partner_state = partner.state;
  info.partner_system = partner.port.system;
  info.partner_priority = partner.port.system_priority;
  info.partner_key = partner.port.key;
  info.partner_port = partner.port.number;
  const std::string_view word_before = state_word(info);
  const auto before = std::exchange(info.state, control_->state(position));
  info.flags &= ~link::kMemberStalled;
  if (info.state == link::BondState::kDown && has_link(position))
    info.flags |= link::kMemberStalled;
  if (word_before == state_word(info)) return false;
  const bool link_changed =
      before == link::BondState::kDown || info.state == link::BondState::kDown;
  if (link_changed && members_[position]) members_[position]->nic()->request_details();
  const bool fails = is_usable(before) && !is_usable(info.state);
  if (fails) ++info.failures;
  const bool well =
      !fails && (is_usable(info.state) || info.state == link::BondState::kNegotiating);
  spdlog::log(well ? spdlog::level::info : spdlog::level::warn,
              "event=bond_member port={} member={:?} state={} partner={}", wanted_.name,
              wanted_.members[position], state_word(info),
              control_->partner(position) ? to_string(partner.port.system) : "none");
  return true;
}

bool Bond::is_up() const noexcept {
  return std::ranges::any_of(
      places_, [](const Place& place) { return place.info.state == link::BondState::kActive; });
}

std::uint32_t Bond::speed_mbps() const noexcept {
  std::uint32_t sum = 0;
  for (const Place& place : places_)
    if (place.info.state == link::BondState::kActive) sum += place.info.speed_mbps;
  return sum;
}

void Bond::publish(std::uint16_t port, link::StatusRegion& status) const noexcept {
  for (std::size_t position = 0; position < places_.size(); ++position) {
    link::BondMemberInfo info = places_[position].info;
    info.port = static_cast<std::uint8_t>(port);
    info.position = static_cast<std::uint8_t>(position);
    if (!members_[position]) info.flags = link::kMemberMissing;
    publish_member(info, status);
  }
}

void publish_member(const link::BondMemberInfo& member, link::StatusRegion& status) noexcept {
  auto& entries = status.bond_member;
  auto entry = std::ranges::find_if(entries, [&](const link::BondMemberInfo& other) {
    return other.state != link::BondState::kNone && other.port == member.port &&
           other.position == member.position;
  });
  if (entry == entries.end())
    entry = std::ranges::find(entries, link::BondState::kNone, &link::BondMemberInfo::state);
  if (entry != entries.end()) *entry = member;
}

}  // namespace sluice::dataplane
