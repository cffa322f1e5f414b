#include "controlplane/registry/credentials/pass_history.hpp"

#include <iterator>
#include <tuple>

namespace sluice::controlplane {

PassHistory::Key PassHistory::key_of(const Credential& pass) {
  return {pass.tenant, std::string(pass.service), pass.expires_s, pass.pass_id};
}

Credential PassHistory::pass_of(const Key& key, const Entry& entry) {
  return {.kind = CredentialKind::kPass,
          .tenant = key.tenant,
          .key = entry.tenant_key,
          .pass_id = key.id,
          .issued_s = entry.issued_s,
          .expires_s = key.expires_s,
          .service = key.service};
}

bool PassHistory::is_needed(const Entry& entry) {
  return !entry.is_short && entry.standing != PassStanding::kAbandoned;
}

PassStanding PassHistory::idle_standing(const Entry& entry) const {
  if (entry.is_short || now_s_ > entry.used_s + kLongestIdleS) return PassStanding::kAbandoned;
  return entry.used_s >= entry.first_used_s + kRecurringS ? PassStanding::kRecurring
                                                          : PassStanding::kUsedOnce;
}

void PassHistory::tick(std::uint64_t now_s, const IsRevoked& is_revoked) {
  if (std::exchange(now_s_, now_s) / 60 == now_s / 60) return;
  for (auto at = entries().begin(); at != entries().end();) {
    if (at->first.expires_s <= now_s) {
      at = retire(at);
      continue;
    }
    if (Entry entry = at->second; !entry.is_short && entry.standing != PassStanding::kInUse) {
      const bool is_void = is_revoked && is_revoked(pass_of(at->first, entry));
      entry.standing = is_void ? PassStanding::kAbandoned : idle_standing(entry);
      if (entry.standing != at->second.standing) change(at, entry);
    }
    ++at;
  }
  // A task's pass is often revoked only after it has expired.
  for (auto at = expiries().begin(); at != expiries().end();) {
    const bool is_over = at->second.expires_s + kShortS <= now_s;
    has_changed_ = has_changed_ || is_over;
    at = is_over ? expiries_.erase(at) : std::next(at);
  }
}

// Returns whether the pass is known. A pass in frequent use causes only one write per hour.
bool PassHistory::touch(const Credential& pass, bool is_in_use) {
  const auto known = pass.is_internal ? entries().end() : entries().find(key_of(pass));
  if (known == entries().end()) return false;
  Entry entry = known->second;
  if (std::exchange(entry.used_s, now_s_) / 3600 != now_s_ / 3600) has_changed_ = true;
  entry.standing = is_in_use ? PassStanding::kInUse : idle_standing(entry);
  change(known, entry);
  return true;
}

// Only the first use of a pass supersedes older ones. If an older pass is used again afterwards,
// some copy of it has not been replaced, and it stays.
void PassHistory::begin_use(const Credential& pass) {
  if (pass.is_internal || touch(pass, true)) return;
  Key key = key_of(pass);
  const auto end = entries().lower_bound({key.tenant, key.service, key.expires_s, 0});
  for (auto older = entries().lower_bound({key.tenant, key.service, 0, 0}); older != end;)
    older = older->second.issued_s <= pass.issued_s ? retire(older) : std::next(older);
  add(std::move(key), {.issued_s = pass.issued_s,
                       .tenant_key = pass.key,
                       .used_s = now_s_,
                       .first_used_s = now_s_,
                       .standing = PassStanding::kInUse,
                       .is_short = is_short(pass.issued_s, pass.expires_s)});
  has_changed_ = true;
}

// The time is not known yet when the store is read.
void PassHistory::resume_use(const Credential& pass) {
  const auto known = pass.is_internal ? entries().end() : entries().find(key_of(pass));
  if (known == entries().end()) return;
  Entry entry = known->second;
  entry.standing = PassStanding::kInUse;
  change(known, entry);
}

void PassHistory::forget(const Key& key) {
  if (const auto known = entries().find(key); known != entries().end()) retire(known);
}

void PassHistory::restore(Key key, Entry entry) {
  if (entries().contains(key)) return;
  entry.is_short = is_short(entry.issued_s, key.expires_s);
  entry.standing = idle_standing(entry);
  add(std::move(key), entry);
}

void PassHistory::add(Key key, const Entry& entry) {
  if (is_needed(entry)) needed_.add(key.tenant);
  if (const auto evicted = entries_.put(std::move(key), entry))
    note_gone(evicted->first, evicted->second);
}

void PassHistory::change(Iterator at, const Entry& entry) {
  if (is_needed(at->second)) needed_.remove(at->first.tenant);
  if (is_needed(entry)) needed_.add(at->first.tenant);
  entries_.change(at, entry);
}

PassHistory::Iterator PassHistory::retire(Iterator at) {
  note_gone(at->first, at->second);
  return entries_.erase(at);
}

void PassHistory::note_gone(const Key& key, const Entry& entry) {
  if (is_needed(entry)) needed_.remove(key.tenant);
  note_expiry({key.tenant, key.id}, {key.expires_s, now_s_, entry.is_short});
  has_changed_ = true;
}

// Whoever has the tenant's key can give two passes the same id. A revocation must outlast both.
void PassHistory::note_expiry(const PassId& pass, const Expiry& expiry) {
  const auto known = expiries().find(pass);
  if (known == expiries().end() || known->second.expires_s <= expiry.expires_s)
    expiries_.put(pass, expiry);
}

void PassHistory::note_revocation(const RevocationEvent& event) {
  const PassId pass{event.tenant, event.id};
  const auto known = revocations().find(pass);
  if (known != revocations().end() && std::tie(event.time_ns, event.in_force) <
                                          std::tie(known->second.time_ns, known->second.in_force)) {
    return;
  }
  revocations_.put(pass, event);
  has_changed_ = true;
}

bool PassHistory::was_revoked(std::uint16_t tenant, std::uint64_t id) const {
  const auto latest = revocations().find({tenant, id});
  return latest != revocations().end() && latest->second.in_force;
}

}  // namespace sluice::controlplane
