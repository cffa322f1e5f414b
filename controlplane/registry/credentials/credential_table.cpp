#include "controlplane/registry/credentials/credential_table.hpp"

namespace sluice::controlplane {

std::uint32_t CredentialTable::hold(const Credential& credential) {
  auto known = numbers_.find(credential);
  if (known == numbers_.end()) {
    const std::uint32_t number = entries_.allocate();
    Entry& entry = entries_[number];  // never moves, so the text can be pointed to
    entry.service = credential.service;
    entry.credential = credential;
    entry.credential.service = entry.service;
    entry.of_key = &by_key_[{credential.tenant, credential.key}];
    if (credential.is_pass()) passes_.emplace(credential.expires_s, number);
    known = numbers_.emplace(entry.credential, number).first;
  }
  Entry& entry = entries_[known->second];
  ++entry.leases;
  ++*entry.of_key;
  return known->second;
}

void CredentialTable::release(std::uint32_t number) {
  if (number == kNoNumber) return;
  Entry& entry = entries_[number];
  if (--*entry.of_key == 0) by_key_.erase({entry.credential.tenant, entry.credential.key});
  if (--entry.leases != 0) return;
  if (entry.credential.is_pass()) history_.end_use(entry.credential);
  passes_.erase({entry.credential.expires_s, number});
  numbers_.erase(entry.credential);
  entries_.release(number);
}

std::uint32_t CredentialTable::leases_of(const Credential& credential) const {
  const auto known = numbers_.find(credential);
  return known == numbers_.end() ? 0 : leases(known->second);
}

std::uint64_t CredentialTable::leases_of_key(std::uint16_t tenant, std::uint32_t key) const {
  const auto known = by_key_.find({tenant, key});
  return known == by_key_.end() ? 0 : known->second;
}

}  // namespace sluice::controlplane
