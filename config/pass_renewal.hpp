// Issues the successor of a pass, for the control plane and for `sluice setup`. The claims are
// copied byte for byte, so that optional claims of later releases survive. Any thread; no state.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "sluice/agent/pass.hpp"
#include "sluice/base/random.hpp"

namespace sluice::config {

inline constexpr std::uint32_t kLongestPassDays = 3650;

inline bool is_signed_by(const agent::Pass& pass, std::span<const std::uint8_t> tenant_key) {
  if (tenant_key.empty()) return false;
  const auto expected = agent::parse_pass(agent::sign_claims(tenant_key, pass.bytes));
  return expected && expected->secret == pass.secret;
}

// Returns the text of a pass that differs from `old` only in its id, dates and key.
inline Result<std::string> renewed_pass(const agent::Pass& old,
                                        std::span<const std::uint8_t> tenant_key,
                                        std::uint32_t issued_s, std::uint32_t expires_s) {
  enum Field : std::uint8_t { kId = 3, kExpires = 4, kIssued = 7, kKey = 10 };  // see agent.proto
  std::string claims;
  ProtobufReader reader(old.bytes);
  for (std::string_view rest = old.bytes; const auto field = reader.next(); rest = reader.rest()) {
    const auto number = field->number;
    if (number != kId && number != kExpires && number != kIssued && number != kKey)
      claims += rest.substr(0, rest.size() - reader.rest().size());
  }
  auto id = random_bytes<8>();
  id.back() |= 1;  // an id is never 0
  ProtobufWriter writer;
  writer.bytes(kId, std::string(id.begin(), id.end())).number(kExpires, expires_s);
  writer.number(kIssued, issued_s).number(kKey, agent::key_id(tenant_key));
  claims += writer.take();
  if (auto ok = agent::read_claims(claims); !ok) return std::unexpected(ok.error());
  return agent::sign_claims(tenant_key, claims);
}

}  // namespace sluice::config
