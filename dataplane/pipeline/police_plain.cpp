#include "dataplane/pipeline/police_plain.hpp"

#include <bit>

#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/verdicts.hpp"

namespace sluice::dataplane {
namespace {

// Returns those of `rows` that come from the address of another router.
unsigned from_peers(const Batch& batch, const Burst& burst, unsigned first,
                    unsigned rows) noexcept {
  const AddressSet& peers = *burst.state->peers;
  const Layouts& layouts = batch.arrivals[first / kRows].layouts;
  unsigned known = rows;
  each_bit(rows, [&](std::size_t row) {
    if (!peers.contains(source_address(batch.envelope[first + row] + kUdpAt, layouts.family(row))))
        [[unlikely]]
      known &= ~(1U << row);
  });
  return known;
}

// Like is_port_of_router(), for the source ports of eight messages.
unsigned from_ports_of_routers(const Burst& burst, Words ports) noexcept {
  const Words source = big16<0>(ports);
  return rows_of(equal(source, burst.state->message_port) |
                 equal(source / kFlowPorts, kFirstFlowPort / kFlowPorts));
}

// Returns those of `rows` whose tenant may address the tenant of their destination.
unsigned allowed_abroad(const Batch& batch, const Burst& burst, unsigned first, unsigned rows,
                        Words tenant) noexcept {
  unsigned allowed = 0;
  for (; rows != 0; rows &= rows - 1) {
    const auto row = static_cast<unsigned>(std::countr_zero(rows));
    const std::uint16_t destination = batch.next_hops()[first + row].tenant();
    if (burst.state->tenants->allowed(static_cast<std::uint16_t>(tenant[row]), destination))
      allowed |= 1U << row;
  }
  return allowed;
}

// Counts `rows` towards the rates of their tenants, all of one tenant at once. Returns those that
// exceed a rate.
unsigned over_rate(Lane& lane, const Burst& burst, unsigned rows, Words tenant) noexcept {
  unsigned over = 0;
  while (rows != 0) {
    const std::uint32_t one = tenant[std::countr_zero(rows)];
    const unsigned same = rows_of_zeros(tenant ^ one) & rows;
    rows &= ~same;
    const auto n = static_cast<unsigned>(std::popcount(same));
    const unsigned within = within_rate(lane, burst, static_cast<std::uint16_t>(one), n);
    if (within != n) over |= cpu::without_lowest(same, within);
  }
  return over;
}

}  // namespace

Policed police_plain(Lane& lane, const Burst& burst, unsigned first, unsigned rows,
                     Passed passed) noexcept {
  const Batch& batch = lane.batch;
  const Origins& origins = batch.arrivals[first / kRows].origins;
  const Words tenant = big16<2>(origins.tenant);
  if (burst.trunk) {
    rows = from_peers(batch, burst, first, rows);
  } else if (const unsigned unproven = rows & ~passed.proven; unproven != 0) {
    const unsigned maybe = burst.port->routers ? from_ports_of_routers(burst, origins.ports) : 0;
    rows = (rows & passed.proven) | from_peers(batch, burst, first, unproven & maybe);
  }
  rows =
      (rows & passed.at_home) | allowed_abroad(batch, burst, first, rows & ~passed.at_home, tenant);
  const unsigned over = burst.metered ? over_rate(lane, burst, rows, tenant) : 0;
  for (unsigned left = over; left != 0; left &= left - 1) {
    drop(lane, burst, first + static_cast<unsigned>(std::countr_zero(left)),
         DropReason::kRateLimited, link::TraceStage::kPolice);
  }
  return {.accepted = rows & ~over, .dropped = over};
}

}  // namespace sluice::dataplane
