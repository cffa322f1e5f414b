// What a control plane does for sealing, for models of routers: passes, and answers about trust.
// It checks nothing. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent/seal.hpp"
#include "sluice/agent/voucher.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::test {

struct Vouching {
  Seal seal = Seal::kOff;
  bool is_readable = false;
  std::uint8_t key = 1;  // stands for the present key of each tenant
  std::vector<std::string> offers_of_others = {"**"};
  std::vector<std::uint16_t> tenants = {1, 2};
  bool has_jobs = false;

  static agent::Token key_of(std::uint16_t tenant, std::uint8_t key) {
    return {static_cast<std::uint8_t>(tenant), key};
  }

  // A pass for the service of this agent. Fills in what `claims` lacks.
  agent::Pass pass_for(std::string_view name, agent::PassClaims claims = {}) const {
    claims.tenant = std::max<std::uint16_t>(claims.tenant, 1);
    claims.service = name.substr(0, name.rfind('/'));
    claims.id = 7;
    if (claims.expires_s == 0) claims.expires_s = UINT32_MAX;
    if (claims.offer.empty()) claims.offer = {"**"};
    return agent::parse_pass(agent::make_pass(key_of(claims.tenant, key), claims).value()).value();
  }

  // `request`: the payload of a Resolve. Returns that of the reply.
  std::string answer(std::string_view request, std::uint64_t now_s) const {
    std::string_view mac;
    std::string_view bytes;
    std::uint16_t tenant = 0;
    ProtobufReader reader(request);
    while (const auto field = reader.next()) {
      if (field->number == 2) mac = field->bytes;
      if (field->number == 3) bytes = field->bytes;
      if (field->number != 1) continue;
      const auto question = ProtobufReader(field->bytes).next();
      if (question && question->number == 22) tenant = static_cast<std::uint16_t>(question->value);
    }
    const auto claims = agent::read_claims(bytes);
    if (!claims || std::ranges::count(tenants, tenant) == 0)
      return ProtobufWriter().number(1, 7).bytes(2, "no such tenant").take();
    ProtobufWriter trust;
    trust.number(1, tenant);
    agent::Token own_key{};
    for (std::uint8_t one = key; one != 0 && one + 2 > key; --one) {
      const agent::PublicKey signer =
          agent::signer_key(key_of(tenant, one)).value_or(agent::PublicKey{});
      trust.bytes(2, ProtobufWriter()
                         .number(1, agent::key_id(key_of(tenant, one)))
                         .bytes(2, text_of(signer))
                         .take());
      if (agent::key_id(key_of(claims->tenant, one)) == claims->key)
        own_key = key_of(claims->tenant, one);
    }
    if (tenant == claims->tenant) {
      const std::uint64_t until_s = agent::voucher_until_s(now_s, claims->expires_s);
      trust.bytes(3, agent::make_voucher(own_key, bytes, until_s).value_or(""));
      trust.number(4, static_cast<std::uint64_t>(seal)).number(5, is_readable ? 1 : 0);
      if (has_jobs) trust.number(7, 1);
    } else {
      for (const std::string& offer : offers_of_others)
        trust.bytes(6, offer);
    }
    const std::string text = trust.take();
    const agent::Token secret =
        agent::detail::hmac_sha256(own_key, std::string(agent::kPassContext).append(bytes));
    return ProtobufWriter()
        .bytes(22, text)
        .bytes(23, text_of(agent::trust_mac(secret, mac, text)))
        .take();
  }

 private:
  static std::string_view text_of(const agent::Token& bytes) {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }
};

}  // namespace sluice::test
