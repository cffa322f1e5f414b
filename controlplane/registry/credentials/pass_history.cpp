#include "controlplane/registry/credentials/pass_history.hpp"

#include <algorithm>
#include <iterator>

namespace sluice::controlplane {

PassHistory::Key PassHistory::key_of(const Credential& pass) {
  return {pass.tenant, std::string(pass.service), pass.expires_s, pass.pass_id};
}

void PassHistory::tick(std::uint64_t now_s) {
  if (std::exchange(now_s_, now_s) / 60 == now_s / 60) return;
  std::erase_if(entries_, [now_s](const auto& each) { return each.first.expires_s <= now_s; });
}

// Returns whether the pass is known. A pass in frequent use causes only one write per hour.
bool PassHistory::touch(const Key& key) {
  const auto known = entries_.find(key);
  if (known == entries_.end()) return false;
  if (std::exchange(known->second.used_s, now_s_) / 3600 != now_s_ / 3600) has_changed_ = true;
  return true;
}

// Only the first use of a pass supersedes older ones. If an older pass is used again afterwards,
// some copy of it has not been replaced, and it stays.
void PassHistory::begin_use(const Credential& pass) {
  Key key = key_of(pass);
  if (pass.is_internal || touch(key)) return;
  const auto end = entries_.lower_bound({key.tenant, key.service, key.expires_s, 0});
  for (auto older = entries_.lower_bound({key.tenant, key.service, 0, 0}); older != end;)
    older = older->second.issued_s <= pass.issued_s ? entries_.erase(older) : std::next(older);
  restore(std::move(key), {pass.issued_s, pass.key, now_s_});
  has_changed_ = true;
}

void PassHistory::end_use(const Credential& pass) {
  if (!pass.is_internal) touch(key_of(pass));
}

void PassHistory::forget(const Key& key) {
  if (entries_.erase(key) != 0) has_changed_ = true;
}

void PassHistory::restore(Key key, const Entry& entry) {
  if (entries_.size() < kCapacity) entries_.emplace(std::move(key), entry);
}

void PassHistory::note_revocation(const RevocationEvent& event) {
  if (revocations_.insert(event).second) has_changed_ = true;
  if (revocations_.size() > kCapacity) revocations_.erase(revocations_.begin());
}

bool PassHistory::was_revoked(std::uint16_t tenant, std::uint64_t id) const {
  const auto latest =
      std::find_if(revocations_.rbegin(), revocations_.rend(),
                   [&](const auto& one) { return one.tenant == tenant && one.id == id; });
  return latest != revocations_.rend() && latest->in_force;
}

}  // namespace sluice::controlplane
