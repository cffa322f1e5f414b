#include "controlplane/api/metrics/bonds.hpp"

#include "sluice/link/bond_state.hpp"

namespace sluice::controlplane {

void collect_bonds(const link::StatusRegion& status, std::span<const std::string> ports, bool runs,
                   Families& families) {
  using Member = link::BondMemberInfo;
  const auto add = [&](const char* name, const char* help, Kind kind, auto value_of) {
    Family family(name, help, kind);
    bool some = false;
    for (const Member member : status.bond_member) {  // a copy: the dataplane may change it
      if (member.state == link::BondState::kNone || member.port >= ports.size() ||
          ports[member.port].empty()) {
        continue;
      }
      family.add(static_cast<double>(value_of(member)),
                 {{"port", ports[member.port]}, {"member", std::to_string(member.position)}});
      some = true;
    }
    if (some) family.into(families);
  };
  add("sluice_bond_member_usable",
      "1 while a member of a bond is active or on standby; member is its position in "
      "ports[].members, from 0",
      Kind::kGauge, [&](const Member& member) { return runs && is_usable(member.state); });
  add("sluice_bond_member_active", "1 while a member of a bond carries messages", Kind::kGauge,
      [&](const Member& member) { return runs && member.state == link::BondState::kActive; });
  add("sluice_bond_member_failures_total", "Times that a member of a bond became unusable",
      Kind::kCounter, [](const Member& member) { return member.failures; });
  add("sluice_bond_member_received_frames_total", "Frames that a member of a bond has received",
      Kind::kCounter, [](const Member& member) { return member.received_frames; });
  add("sluice_bond_member_sent_frames_total", "Frames that a member of a bond has sent",
      Kind::kCounter, [](const Member& member) { return member.sent_frames; });
}

}  // namespace sluice::controlplane
