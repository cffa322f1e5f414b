#include "controlplane/api/services/convert_bond.hpp"

#include <string>

#include "sluice/link/bond_state.hpp"
#include "sluice/link/lacp_state.hpp"

namespace sluice::controlplane {
namespace {

link::BondMemberInfo bond_member_at(const link::StatusRegion* status, std::uint32_t port,
                                    std::size_t position) {
  if (status == nullptr) return {};
  for (const link::BondMemberInfo member : status->bond_member) {
    if (member.state != link::BondState::kNone && member.port == port &&
        member.position == position)
      return member;
  }
  return {};
}

void fill_partner(const link::BondMemberInfo& info, api::LacpPartner& to) {
  to.set_system(sluice::to_string(info.partner_system));
  to.set_priority(info.partner_priority);
  to.set_key(info.partner_key);
  to.set_port(info.partner_port);
  for (std::size_t bit = 0; bit < link::kLacpStateNames.size(); ++bit)
    if ((info.partner_state >> bit & 1) != 0) to.add_flags(std::string(link::kLacpStateNames[bit]));
}

}  // namespace

void fill_bond(const config::Port& port, std::uint32_t index, const link::StatusRegion* status,
               api::Bond& to) {
  to.set_mode(std::string(config::to_string(port.bond)));
  if (port.bond == config::BondMode::kLacp)
    to.set_lacp_rate(std::string(config::to_string(port.lacp_rate)));
  for (std::size_t position = 0; position < port.members.size(); ++position) {
    const auto info = bond_member_at(status, index, position);
    api::BondMember& member = *to.add_members();
    member.set_device(port.members[position]);
    member.set_state(std::string(link::state_word(info)));
    member.set_link_up(
        (info.flags & link::kMemberStalled) != 0 ||
        (info.state != link::BondState::kNone && info.state != link::BondState::kDown));
    member.set_speed_mbps(info.speed_mbps);
    member.set_received_frames(info.received_frames);
    member.set_sent_frames(info.sent_frames);
    member.set_failures(info.failures);
    if (info.partner_system != MacAddress{}) fill_partner(info, *member.mutable_partner());
  }
}

}  // namespace sluice::controlplane
