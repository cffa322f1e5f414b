#include "controlplane/routing/link/refusal_filter.hpp"

#include <algorithm>
#include <utility>

#include "sluice/base/clock.hpp"
#include "sluice/wire/content.hpp"

namespace sluice::controlplane {
namespace {

// The frame may be encrypted, but only fragments to an agent and offers to a capability have a
// sequence number in the envelope.
bool is_numbered_with_notify(const Envelope& envelope) {
  return envelope.type == std::to_underlying(MessageType::kData) &&
         envelope.message_type.get() == agent_frame::kMessageType && envelope.sequence.get() != 0 &&
         (envelope.flags & message_flag::kAllMembers) == 0 &&
         (envelope.flags & message_flag::kNotify) != 0;
}

}  // namespace

RefusalFilter::RefusalFilter(const Tenants& tenants) : tenants_(tenants) {
  rate_.set(kNoticesPerSecond, kBurst, kNsPerSecond);
}

bool RefusalFilter::admit(const Envelope& refused, const Agent& refusing, std::uint64_t now_ns) {
  return is_numbered_with_notify(refused) && refusing.peer == kNoIndex &&
         may_send(refused.tenant.get(), refusing.tenant) &&
         rate_.allow(now_ns, [&] { return refusing.tenant; });
}

bool RefusalFilter::may_send(std::uint16_t from_tenant, std::uint16_t to_tenant) const {
  const auto from = tenants_.find(from_tenant);
  return from != tenants_.end() &&
         (from_tenant == to_tenant || std::ranges::count(from->second.allow, to_tenant) != 0);
}

}  // namespace sluice::controlplane
