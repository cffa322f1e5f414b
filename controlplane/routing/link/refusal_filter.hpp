// Decides which ICMP errors are passed on to the sender of the refused datagram
// (sluice/wire/closed_port.hpp), and limits their rate. Control thread only; time is injected.
#pragma once

#include <cstdint>

#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/tenants.hpp"
#include "sluice/base/fair_share.hpp"
#include "sluice/wire/envelope.hpp"

namespace sluice::controlplane {

class RefusalFilter {
 public:
  // The tenants of the refusing agents share these limits fairly.
  static constexpr std::uint64_t kNoticesPerSecond = 1000;
  static constexpr std::uint64_t kBurst = 50;

  explicit RefusalFilter(const Tenants& tenants);

  // Returns whether the sender gets a notice. The datagram must be an SDK's fragment or offer that
  // asks for one. The refusing host can quote any envelope, so the router must also permit the
  // quoted tenant to send to the refusing agent.
  bool admit(const Envelope& refused, const Agent& refusing, std::uint64_t now_ns);

 private:
  bool may_send(std::uint16_t from_tenant, std::uint16_t to_tenant) const;

  const Tenants& tenants_;
  FairRate rate_;
};

}  // namespace sluice::controlplane
