#include "sdk/core/seal/vouchers.hpp"

#include <algorithm>
#include <utility>

#include "sluice/agent/hmac.hpp"
#include "sluice/agent/voucher.hpp"
#include "sluice/base/protobuf.hpp"
#include "sluice/wire/frame.hpp"

namespace sluice::agentlib {
namespace {

namespace said {
enum : std::uint8_t {
  kVoucher = 1,
  kInstance,
  kIncarnation,
  kFeatures,
  kChannel,
  kReadable,
  kContext
};
}

std::unexpected<HandshakeError> reject(const char* text, bool lacks_trust = false) {
  return std::unexpected(HandshakeError{text, lacks_trust});
}

}  // namespace

VoucherKeeper::VoucherKeeper(const TrustKeeper& trust, std::uint16_t tenant, std::string_view name)
    : trust_(trust), tenant_(tenant), instance_(name.substr(name.rfind('/') + 1)) {}

void VoucherKeeper::refresh() {
  const TenantTrust* own = trust_.find(tenant_);
  const agent::Pass* pass = trust_.vouched();
  const auto voucher = own != nullptr ? agent::read_voucher(own->voucher) : std::nullopt;
  if (!voucher || pass == nullptr) return;  // the last one holds until its end
  if (pass->bytes != claims_ || own->is_readable != is_readable_ || !key_) {
    const LibcryptoUse use;
    if (!use) return;
    key_ = KeyPair::of(agent::static_secret(pass->secret));
    claims_ = pass->bytes;
    is_readable_ = own->is_readable;
    ++edition_;
  }
  voucher_ = own->voucher;
  until_s_ = voucher->until_s;
}

std::string VoucherKeeper::introduce(const HandshakeTerms& terms) const {
  return ProtobufWriter()
      .bytes(said::kVoucher, voucher_)
      .bytes(said::kInstance, instance_)
      .number(said::kIncarnation, terms.incarnation)
      .number(said::kFeatures, terms.features)
      .number(said::kChannel, terms.channel)
      .number(said::kReadable, is_readable_ ? 1 : 0)
      // No feature bit is free for context blocks, so they are announced together with kShared.
      .number(said::kContext, (terms.features & agent_feature::kShared) != 0 ? 1 : 0)
      .take();
}

std::expected<VoucherKeeper::Claims, HandshakeError> VoucherKeeper::check_voucher(
    std::string_view bytes, const Key& key, std::uint16_t tenant, std::uint64_t now_s) {
  constexpr std::size_t kMaxChecked = 256;
  constexpr const char* kForged = "the other agent's voucher (certificate) is not valid";
  const auto voucher = agent::read_voucher(bytes);
  if (!voucher) return reject(kForged);
  if (now_s >= voucher->until_s) {
    return reject(
        "the other agent's voucher (certificate) has expired; check its pass, its router and the "
        "clocks");
  }
  const TenantTrust* trust = trust_.find(tenant);
  if (trust == nullptr)
    return reject("the router has not provided the keys to verify the other agent's tenant", true);
  const auto signer = std::ranges::find(trust->signers, voucher->key, &TenantTrust::Signer::key);
  if (signer == trust->signers.end()) {
    return reject(
        "the other agent's pass was issued with a key that this agent's router does not have",
        true);
  }
  const Key hash =
      Sha256State().add_bytes_of(signer->public_key).add_bytes_of(key).add(bytes).finish();
  if (const auto known = checked_.find(hash); known != checked_.end()) return known->second;
  const LibcryptoUse use;
  if (!use || !agent::is_signed(*voucher, signer->public_key, key)) return reject(kForged);
  auto claims = agent::read_claims(voucher->claims);
  if (!claims) return reject(kForged);
  claims->key = voucher->key;  // A pass need not state its key.
  if (checked_.size() == kMaxChecked) checked_.clear();
  return checked_[hash] = std::make_shared<const agent::PassClaims>(std::move(*claims));
}

std::expected<Introduction, HandshakeError> VoucherKeeper::check(std::string_view payload,
                                                                 const Key& key,
                                                                 const Envelope& envelope,
                                                                 std::uint64_t now_s) {
  std::string_view voucher;
  std::string_view instance;
  bool is_readable = false;
  PeerRelation relation{.is_of_own_tenant = envelope.tenant.get() == tenant_};
  HandshakeTerms terms;
  ProtobufReader reader(payload);
  while (const auto field = reader.next()) {
    if (field->number == said::kVoucher) voucher = field->bytes;
    if (field->number == said::kInstance) instance = field->bytes;
    if (field->number == said::kIncarnation) terms.incarnation = field->value;
    if (field->number == said::kFeatures) terms.features = static_cast<std::uint32_t>(field->value);
    if (field->number == said::kChannel) terms.channel = static_cast<std::uint32_t>(field->value);
    if (field->number == said::kReadable) is_readable = field->value != 0;
    if (field->number == said::kContext) relation.reads_context = field->value != 0;
  }
  if (reader.is_damaged()) return reject("the other agent's handshake is malformed");
  const auto claims = check_voucher(voucher, key, envelope.tenant.get(), now_s);
  if (!claims) return std::unexpected(claims.error());
  std::string name = ((*claims)->service + '/').append(instance);
  if ((*claims)->tenant != envelope.tenant.get() || !check_agent_name(name) ||
      id_of_name(name) != envelope.source) {
    return reject("the other agent presented the voucher (certificate) of another service");
  }
  std::string user = (*claims)->users ? agent::user_of_instance(instance) : std::string();
  const std::uint64_t its_until_s = agent::read_voucher(voucher).value_or(agent::Voucher{}).until_s;
  return Introduction{std::make_shared<const PeerIdentity>(
                          std::move(name), std::move(user), *claims, is_readable && is_readable_,
                          std::min(until_s_, its_until_s), relation),
                      terms};
}

}  // namespace sluice::agentlib
