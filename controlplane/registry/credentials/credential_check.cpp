#include "controlplane/registry/credentials/credential_check.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "config/jobs.hpp"
#include "controlplane/registry/credentials/early_requests.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/revoked_leases.hpp"
#include "sluice/agent/hmac.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/agent/refusal.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::size_t kMostCheckedPasses = 8192;  // about 1 kB each

struct TenantKey {
  explicit TenantKey(std::span<const std::uint8_t> key) : hmac(key), id(agent::key_id(key)) {}

  HmacKey hmac;
  std::uint32_t id;
};

// Compares in constant time, so that the timing reveals nothing about the correct MAC.
bool is_signed_with(const HmacKey& secret, const Envelope& envelope, const SignedParts& parts) {
  const Sha256Digest mac = mac_of_request(secret, envelope, parts.body);
  return parts.mac.size() == mac.size() &&
         CRYPTO_memcmp(parts.mac.data(), mac.data(), mac.size()) == 0;
}

std::string pass_title(const agent::PassClaims& claims) {
  return fmt::format("pass {} of {}", agent::pass_id_text(claims.id), claims.service);
}

// Returns why the pass works only at a gateway; empty if it works everywhere.
std::string_view why_only_gateways(const agent::PassClaims& claims, const Tenants& tenants) {
  if (claims.users) return "is for signed-in users and works only at a gateway";
  if (!claims.tools.empty()) return "limits its tools, which only a gateway can enforce";
  if (claims.call.empty() || calls_only_sealed(tenants, tenants.at(claims.tenant))) return {};
  return "limits whom it may call, which only a gateway can enforce, unless its tenant and all "
         "that it may address have 'seal: required'";
}

}  // namespace

struct CredentialCheck::Keys {
  std::array<std::string, 2> texts;  // the key, and the previous one; either may be empty
  std::vector<TenantKey> accepted;   // in this order
  bool has_lost_one = false;         // since this process began

  bool accepts(std::uint32_t id) const {
    return std::ranges::find(accepted, id, &TenantKey::id) != accepted.end();
  }
  bool is_previous(std::uint32_t id) const { return texts[0].empty() || id != accepted[0].id; }
};

// A pass with which a request was signed, so its claims are genuine.
struct CredentialCheck::CheckedPass {
  agent::PassClaims claims;  // `key` is always set
  HmacKey secret;
};

struct CredentialCheck::State {
  std::map<std::uint16_t, Keys> keys;
  std::map<std::string, CheckedPass, std::less<>> passes;  // by the bytes of their claims
  EarlyRequests early;
  std::uint64_t now_s = 0;  // of the last tick
};

std::optional<SignedParts> read_signed(std::string_view payload) {
  SignedParts parts;
  const std::array fields = {&parts.body, &parts.mac, &parts.claims, &parts.instance};
  ProtobufReader reader(payload);
  while (const auto field = reader.next()) {
    if (field->number == 0) return std::nullopt;
    if (field->number <= fields.size()) *fields[field->number - 1] = field->bytes;
  }
  return reader.is_damaged() ? std::nullopt : std::optional(parts);
}

int Denied::status() const {
  using agent::Refusal;
  // A final rejection would fail the jobs, which must wait until the tenant enables them again.
  if (reason == Denial::kJobsOff) return std::to_underlying(Refusal::kUnavailable);
  return std::to_underlying(reason == Denial::kUnknownTenant   ? Refusal::kUnknownTenant
                            : reason == Denial::kClock         ? Refusal::kBadTime
                            : reason == Denial::kPassInstances ? Refusal::kLimit
                                                               : Refusal::kBadToken);
}

CredentialCheck::CredentialCheck(Registry& registry, const Tenants& tenants, bool require_token,
                                 Hooks hooks)
    : registry_(registry),
      tenants_(tenants),
      require_token_(require_token),
      hooks_(std::move(hooks)),
      state_(std::make_unique<State>()) {}

CredentialCheck::~CredentialCheck() = default;

Denied CredentialCheck::deny(Denial reason, std::string why) {
  refused_.add(reason);
  return {reason, std::move(why)};
}

const CredentialCheck::Keys& CredentialCheck::keys_of(std::uint16_t number,
                                                      const TenantInfo& tenant) {
  Keys& keys = state_->keys[number];
  if (keys.texts[0] == tenant.token_key && keys.texts[1] == tenant.previous_token_key) return keys;
  keys.texts = {tenant.token_key, tenant.previous_token_key};
  const std::vector<TenantKey> before = std::exchange(keys.accepted, {});
  for (const std::string& text : keys.texts) {
    if (text.empty()) continue;
    keys.accepted.emplace_back(
        std::span(reinterpret_cast<const std::uint8_t*>(text.data()), text.size()));
  }
  for (const TenantKey& key : before)
    keys.has_lost_one = keys.has_lost_one || !keys.accepts(key.id);
  std::erase_if(state_->passes,
                [&](const auto& pass) { return pass.second.claims.tenant == number; });
  return keys;
}

// ---- who has sent a request --------------------------------------------------------------------

std::expected<Proof, Denied> CredentialCheck::verify(const Envelope& envelope,
                                                     const SignedParts& parts,
                                                     std::uint64_t realtime_ns,
                                                     const IpAddress& from) {
  const auto tenant = tenants_.find(envelope.tenant.get());
  if (tenant == tenants_.end()) {
    return std::unexpected(deny(Denial::kUnknownTenant, fmt::format("this router has no tenant {}",
                                                                    envelope.tenant.get())));
  }
  auto proof = parts.claims.empty() ? verify_token(envelope, parts, tenant->second)
                                    : verify_pass(envelope, parts, tenant->second, realtime_ns);
  if (!proof) return proof;
  const auto why = proof->claims != nullptr ? why_only_gateways(*proof->claims, tenants_) : "";
  if (!why.empty() && std::ranges::find(gateways_, from) == gateways_.end()) {
    return std::unexpected(
        deny(Denial::kPassUnsupported, fmt::format("{} {}", pass_title(*proof->claims), why)));
  }
  if (auto denied = check_clock(envelope, realtime_ns)) return std::unexpected(*std::move(denied));
  return proof;
}

std::expected<Proof, Denied> CredentialCheck::verify_token(const Envelope& envelope,
                                                           const SignedParts& parts,
                                                           const TenantInfo& tenant) {
  const std::uint16_t number = envelope.tenant.get();
  if (!tenant.tokens) {
    return std::unexpected(deny(
        Denial::kTokensOff,
        fmt::format("tenant {} accepts only passes, no tokens; see 'sluice pass create'", number)));
  }
  if (!require_token_ && parts.mac.empty()) {
    return Proof{.credential = {.kind = CredentialKind::kNone, .tenant = number}};
  }
  const Keys& keys = keys_of(number, tenant);
  for (const TenantKey& key : keys.accepted) {
    if (!is_signed_with(token_of_sender(key.hmac, envelope), envelope, parts)) continue;
    return Proof{.credential = {.kind = CredentialKind::kToken, .tenant = number, .key = key.id},
                 .is_of_previous_key = keys.is_previous(key.id)};
  }
  if (keys.accepted.empty()) {
    return std::unexpected(
        deny(Denial::kBadToken,
             fmt::format("tenant {} has no token-key, so agents cannot register in it", number)));
  }
  if (parts.mac.empty()) return std::unexpected(deny(Denial::kNoProof, "a token is required"));
  return std::unexpected(
      deny(Denial::kBadToken, "the token is not valid for this agent and tenant"));
}

// Returns the pass with which the request is signed. Only such passes are remembered, so strangers
// cannot push them out.
std::expected<const CredentialCheck::CheckedPass*, Denied> CredentialCheck::find_pass(
    const Envelope& envelope, const SignedParts& parts, const Keys& keys) {
  const auto forged = [this] {
    return std::unexpected(deny(Denial::kPassForged,
                                "the pass is not valid: it was changed, or made with another key"));
  };
  const std::uint16_t tenant = envelope.tenant.get();
  auto& passes = state_->passes;
  const auto known = passes.find(parts.claims);
  if (known != passes.end() && known->second.claims.tenant == tenant) {
    if (!is_signed_with(known->second.secret, envelope, parts)) return forged();
    return &known->second;
  }
  auto claims = agent::read_claims(parts.claims);
  if (!claims) return std::unexpected(deny(Denial::kPassDamaged, claims.error().message()));
  if (claims->tenant != tenant) {
    return std::unexpected(deny(
        Denial::kPassTenant,
        fmt::format("the pass belongs to tenant {}, not to tenant {}", claims->tenant, tenant)));
  }
  if (claims->key != 0 && !keys.accepts(claims->key)) {
    return std::unexpected(deny(
        Denial::kKeyRemoved,
        fmt::format("the pass was made with key {}, which tenant {} does not have at this router",
                    agent::key_id_text(claims->key), tenant)));
  }
  for (const TenantKey& key : keys.accepted) {
    if (claims->key != 0 && claims->key != key.id) continue;
    Sha256State message = key.hmac.begin();
    const HmacKey secret(key.hmac.finish(message.add(agent::kPassContext).add(parts.claims)));
    if (!is_signed_with(secret, envelope, parts)) continue;
    claims->key = key.id;
    if (passes.size() >= kMostCheckedPasses) {
      // Ids are random, so the neighbour is as good as any other.
      const auto next = passes.lower_bound(parts.claims);
      passes.erase(next == passes.end() ? passes.begin() : next);
    }
    return &passes.emplace(parts.claims, CheckedPass{std::move(*claims), secret}).first->second;
  }
  return forged();
}

std::expected<Proof, Denied> CredentialCheck::verify_pass(const Envelope& envelope,
                                                          const SignedParts& parts,
                                                          const TenantInfo& tenant,
                                                          std::uint64_t realtime_ns) {
  const Keys& keys = keys_of(envelope.tenant.get(), tenant);
  const auto pass = find_pass(envelope, parts, keys);
  if (!pass) return std::unexpected(pass.error());
  const agent::PassClaims& claims = (*pass)->claims;
  const auto refuse = [&](Denial reason, std::string_view why) {
    note_time(envelope, realtime_ns);  // the router's clock may be the true reason
    return std::unexpected(deny(reason, fmt::format("{} {}", pass_title(claims), why)));
  };
  if (claims.has_unknown) {
    return refuse(Denial::kPassUnsupported, "has a claim that this router's release does not know");
  }
  const bool is_internal = config::is_internal_pass(claims.offer);
  if (is_internal && !tenant.jobs)
    return refuse(Denial::kJobsOff, "is for durable jobs, which its tenant has not enabled");
  if (!is_internal && tenant.jobs && jobs::is_reserved(claims.service))
    return refuse(Denial::kReservedName, "names a service that is reserved for sluice-jobs");
  if (realtime_ns >= claims.expires_s * kNsPerSecond) {
    const std::string why = "expired at " + agent::pass_date_text(claims.expires_s);
    if (!is_internal) return refuse(Denial::kPassEnded, why);
    // This is not counted, because the operator has nothing to renew.
    return std::unexpected(Denied{Denial::kPassEnded, pass_title(claims) + " " + why});
  }
  if (realtime_ns + agent::kTimestampWindowNs < claims.issued_s * kNsPerSecond) {
    return refuse(Denial::kPassEarly, "has an issue date in the future, " +
                                          agent::pass_date_text(claims.issued_s) +
                                          "; check the clocks of the routers");
  }
  const Id id =
      id_of_digest(Sha256State().add(claims.service).add("/").add(parts.instance).finish());
  const bool is_one_part = !parts.instance.contains('/') &&
                           claims.service.size() + parts.instance.size() < kMaxNameBytes &&
                           check_capability_name(parts.instance);
  if (id != envelope.source || !is_one_part) {
    return refuse(Denial::kPassName, "is only for the names " + claims.service + "/*");
  }
  return Proof{.credential = {.kind = CredentialKind::kPass,
                              .tenant = claims.tenant,
                              .key = claims.key,
                              .pass_id = claims.id,
                              .issued_s = claims.issued_s,
                              .expires_s = claims.expires_s,
                              .service = claims.service,
                              .is_internal = is_internal},
               .is_of_previous_key = keys.is_previous(claims.key),
               .claims = &claims,
               .instance = parts.instance};
}

void CredentialCheck::note_time(const Envelope& envelope, std::uint64_t realtime_ns) {
  constexpr auto kWindowNs = static_cast<std::int64_t>(agent::kTimestampWindowNs);
  const auto ahead_ns = static_cast<std::int64_t>(envelope.timestamp_ns.get() - realtime_ns);
  if (ahead_ns > kWindowNs || ahead_ns < -kWindowNs)
    wrong_times_ = {wrong_times_.count + 1, ahead_ns};
}

std::optional<Denied> CredentialCheck::check_clock(const Envelope& envelope,
                                                   std::uint64_t realtime_ns) {
  const std::uint64_t sent = envelope.timestamp_ns.get();
  const std::uint64_t apart = sent > realtime_ns ? sent - realtime_ns : realtime_ns - sent;
  if (apart > agent::kTimestampWindowNs) {
    note_time(envelope, realtime_ns);
    if (sent > realtime_ns)
      state_->early.add(envelope.source, envelope.tenant.get(), sent, realtime_ns);
    return deny(Denial::kClock,
                fmt::format("the clocks of agent and router differ by {} s; at most 30 s are "
                            "allowed",
                            apart / kNsPerSecond));
  }
  if (!state_->early.contains(envelope.source, envelope.tenant.get(), sent)) return std::nullopt;
  return deny(Denial::kClock,
              "this request was already received while the agent's clock was ahead");
}

// ---- what the sender may do --------------------------------------------------------------------

std::optional<Denied> CredentialCheck::check_register(const Proof& proof, const Id& agent,
                                                      std::string_view name,
                                                      std::span<const std::string> capabilities,
                                                      bool seals) {
  if (auto denied = check_seals(proof, seals)) return denied;
  if (!proof.credential.is_internal && has_jobs(tenants_, proof.credential.tenant)) {
    if (auto error = config::reserved_name_error(name, capabilities); !error.empty())
      return deny(Denial::kReservedName, std::move(error));
  }
  if (const Admission& admission = registry_.directory.admission(); admission.has_names()) {
    const auto slot = name.empty() ? registry_.agents().find(agent) : kNoIndex;
    const auto known = slot == kNoIndex ? name : registry_.agents().at(slot).name_view();
    if (auto ok = admission.check_name(proof.credential.tenant, known); !ok)
      return deny(Denial::kTenantNames, ok.error().message());
  }
  if (proof.claims == nullptr) return ask_veto(proof, agent, name);
  if (agent::instance_of(proof.claims->service, name) != proof.instance) {
    return deny(Denial::kPassName, fmt::format("{} is only for the names {}/*",
                                               pass_title(*proof.claims), proof.claims->service));
  }
  if (auto denied = ask_veto(proof, agent, name)) return denied;
  return check_rights(proof, agent, capabilities);
}

std::optional<Denied> CredentialCheck::check_seals(const Proof& proof, bool seals) {
  const std::uint16_t tenant = proof.credential.tenant;
  const bool has_pass = proof.claims != nullptr;
  if (has_pass && seals) return std::nullopt;
  const bool is_required = tenants_.at(tenant).seal == Seal::kRequired;
  if (!is_required && !(has_pass && proof.claims->sealed)) return std::nullopt;
  return deny(
      Denial::kSealNeeded,
      fmt::format(
          "{} requires sealed calls (encryption), {}",
          is_required ? fmt::format("tenant {}", tenant) : pass_title(*proof.claims),
          has_pass ? "and this agent cannot seal; give it the library of release 0.4.0 or later, "
                     "and no payload-keys"
                   : "which need a pass instead of a token; see 'sluice pass create'"));
}

std::optional<Denied> CredentialCheck::check_rights(const Proof& proof, const Id& agent,
                                                    std::span<const std::string> capabilities) {
  const agent::PassClaims& claims = *proof.claims;
  for (const std::string& capability : capabilities) {
    const agent::Lacks lacks = agent::lacks_for(claims, capability);
    // The registry refuses what is no name, and says why.
    if (lacks == agent::Lacks::kNothing || !check_capability_name(capability)) continue;
    const std::string refusal =
        fmt::format("{} does not allow '{}'", pass_title(claims), capability);
    if (lacks == agent::Lacks::kWeight) {
      return deny(Denial::kPassWeight,
                  fmt::format("{}; its highest weight is {}", refusal, claims.weight));
    }
    if (lacks == agent::Lacks::kShard) {
      return deny(Denial::kPassShard, refusal + "; that needs a pass made with --offer shard");
    }
    return deny(Denial::kPassOffer,
                claims.offer.empty()
                    ? refusal + "; it may offer nothing"
                    : fmt::format("{}; it may offer {}", refusal, fmt::join(claims.offer, ", ")));
  }
  const CredentialTable& table = registry_.leases.credentials();
  if (table.leases_of(proof.credential) < claims.instances) return std::nullopt;
  if (holds(agent, proof.credential) || hooks_.make_room(proof.credential)) return std::nullopt;
  return deny(Denial::kPassInstances,
              fmt::format("{} allows {} {} at a router, and that limit is reached; a killed one "
                          "counts until its lease expires",
                          pass_title(claims), claims.instances,
                          claims.instances == 1 ? "instance" : "instances"));
}

bool CredentialCheck::holds(const Id& agent, const Credential& credential) const {
  const std::uint32_t slot = registry_.agents().find(agent);
  const Lease* lease =
      slot == kNoIndex ? nullptr : registry_.leases.find(registry_.agents().at(slot));
  return lease != nullptr && registry_.leases.credentials().at(lease->credential) == credential;
}

std::optional<Denied> CredentialCheck::check_selector(const Proof& proof,
                                                      std::string_view selector) {
  if (proof.claims == nullptr || agent::may_want(*proof.claims, selector)) return std::nullopt;
  const auto wants = proof.claims->want.value_or(std::vector<std::string>());
  return deny(
      Denial::kPassOffer,
      fmt::format("{} does not allow this selector of '{}'; {}", pass_title(*proof.claims),
                  selector.substr(0, selector.find('=')),
                  wants.empty() ? "that needs a pass made with --want"
                                : fmt::format("it may subscribe to {}", fmt::join(wants, ", "))));
}

std::optional<Denied> CredentialCheck::check_resolve(const Proof& proof, const Id& agent) {
  if (proof.claims == nullptr) return ask_veto(proof, agent, {});
  std::array<char, kMaxNameBytes> name;  // verify_pass() has checked the length
  char* end = std::ranges::copy(proof.claims->service, name.data()).out;
  *end++ = '/';
  return ask_veto(proof, agent, {name.data(), std::ranges::copy(proof.instance, end).out});
}

std::optional<Denied> CredentialCheck::ask_veto(const Proof& proof, const Id& agent,
                                                std::string_view name) {
  if (name.empty()) {
    const std::uint32_t slot = registry_.agents().find(agent);
    if (slot != kNoIndex) name = registry_.agents().at(slot).name_view();
  }
  auto why = hooks_.veto(proof.credential, agent, name);
  if (!why) return std::nullopt;
  return deny(Denial::kRevoked, *std::move(why));
}

// ---- leases ------------------------------------------------------------------------------------

// Returns why the configuration no longer allows a lease with this credential.
std::optional<Denial> CredentialCheck::why_void(const Credential& credential) const {
  const auto tenant = tenants_.find(credential.tenant);
  const auto keys = state_->keys.find(credential.tenant);
  // The leases of an absent tenant are kept for its return.
  if (tenant == tenants_.end() || keys == state_->keys.end()) return std::nullopt;
  if (credential.is_internal && !tenant->second.jobs) return Denial::kJobsOff;
  if (!credential.is_pass() && !tenant->second.tokens) return Denial::kTokensOff;
  if (credential.kind == CredentialKind::kNone) {
    return require_token_ ? std::optional(Denial::kNoProof) : std::nullopt;
  }
  // A lease that does not know its key may be of any that the tenant has had.
  const bool is_removed = credential.kind == CredentialKind::kUnknown
                              ? keys->second.has_lost_one
                              : !keys->second.accepts(credential.key);
  return is_removed ? std::optional(Denial::kKeyRemoved) : std::nullopt;
}

void CredentialCheck::review() {
  hooks_.review();
  for (const auto& [number, tenant] : tenants_)
    keys_of(number, tenant);
  for (const Denial reason :
       {Denial::kKeyRemoved, Denial::kTokensOff, Denial::kNoProof, Denial::kJobsOff}) {
    registry_.sweep.start(reason, {.concerns = [this, reason](const Credential& credential) {
                            return why_void(credential) == reason;
                          }});
  }
  end_unsealed();
  end_reserved();
}

void CredentialCheck::end_reserved() {
  if (std::ranges::none_of(tenants_, [](const auto& one) { return one.second.jobs; })) return;
  const auto concerns = [this](const Credential& credential) {
    return !credential.is_internal && has_jobs(tenants_, credential.tenant);
  };
  const auto ends = [this](const Agent& agent, const Credential&) {
    return jobs::is_reserved(agent.name_view()) ||
           registry_.agents().capabilities().has_reserved(agent.capabilities);
  };
  registry_.sweep.start(Denial::kReservedName, {.concerns = concerns, .ends = ends});
}

// A restored lease with a pass stays until its agent, which is asked to register, is refused.
void CredentialCheck::end_unsealed() {
  const Leases& leases = registry_.leases;
  const auto has_unsealed = [this, &leases](std::uint16_t number) {
    const auto tenant = tenants_.find(number);
    return tenant != tenants_.end() && tenant->second.seal == Seal::kRequired &&
           leases.count(number, Seals::kNo) != 0;
  };
  registry_.sweep.start(
      Denial::kSealNeeded,
      {.concerns = [has_unsealed](const Credential& one) { return has_unsealed(one.tenant); },
       .ends = [&leases](const Agent& agent,
                         const Credential&) { return leases.find(agent)->seals == Seals::kNo; }});
}

void CredentialCheck::tick(std::uint64_t realtime_ns) {
  state_->now_s = realtime_ns / kNsPerSecond;
  CredentialTable& table = registry_.leases.credentials();
  table.history().tick(state_->now_s, [this](const Credential& pass) {
    return is_revoked_for_all(registry_.revocations, pass);
  });
  if (table.take_restored()) review();
  if (table.passes().empty() || table.passes().begin()->first > state_->now_s ||
      registry_.sweep.is_running(Denial::kPassEnded)) {
    return;
  }
  registry_.sweep.start(Denial::kPassEnded, {.concerns = [this](const Credential& credential) {
                          return credential.is_pass() && credential.expires_s <= state_->now_s;
                        }});
}

}  // namespace sluice::controlplane
