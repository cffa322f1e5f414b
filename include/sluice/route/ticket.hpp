// The tickets of short heartbeats (sluice/wire/heartbeat.hpp). The control plane makes them, and a
// worker checks them without any table: a ticket has its terms in clear, and a keyed hash of the
// terms and its holder. So nobody renews a lease without having seen the router's reply, and a
// recorded heartbeat is worthless after the ticket's end. Any thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "sluice/hash/siphash.hpp"
#include "sluice/route/key.hpp"
#include "sluice/wire/heartbeat.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice {

struct TicketTerms {
  std::uint32_t until_s = 0;     // since the Unix epoch
  std::uint16_t generation = 0;  // of the router's settings
  std::uint16_t standby = 0;     // 1: for a standby registration
};

struct TicketHolder {
  Id agent;
  IpAddress address;
  std::uint16_t udp_port = 0;
  std::uint16_t tenant = 0;
};

// The secrets come from the store, so tickets outlast a restart, but not a new store.
inline SipKey ticket_key(const CapabilitySecrets& secrets) noexcept {
  const SipKey from = SipKey::of(secrets.edge.bytes);
  return {siphash24(from, std::string_view("ticket-0")),
          siphash24(from, std::string_view("ticket-1"))};
}

// Tickets for reports have a key of their own, because they must not renew a lease.
inline SipKey report_key(const SipKey& ticket_key) noexcept {
  return {siphash24(ticket_key, std::string_view("report-0")),
          siphash24(ticket_key, std::string_view("report-1"))};
}

inline Ticket make_ticket(const SipKey& key, const TicketHolder& holder,
                          const TicketTerms& terms) noexcept {
  static_assert(sizeof holder == 36 && sizeof terms == 8, "padding would be hashed");
  std::array<std::uint8_t, sizeof terms + sizeof holder> text{};
  store(text.data(), terms);
  store(text.data() + sizeof terms, holder);
  Ticket ticket;
  store(ticket.bytes.data(), terms);
  store(ticket.bytes.data() + sizeof terms, siphash24(key, std::span<const std::uint8_t>(text)));
  return ticket;
}

// Returns the terms if the ticket was made for this holder. Does not check its end.
inline std::optional<TicketTerms> read_ticket(const SipKey& key, const TicketHolder& holder,
                                              const Ticket& ticket) noexcept {
  const auto terms = load<TicketTerms>(ticket.bytes.data());
  return make_ticket(key, holder, terms) == ticket ? std::optional(terms) : std::nullopt;
}

}  // namespace sluice
