// The credentials that leases have, each once, so that a lease needs only a number. An entry lasts
// as long as a lease has it; then its number is used again. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "controlplane/registry/credentials/credential.hpp"
#include "controlplane/registry/credentials/pass_history.hpp"
#include "controlplane/registry/slot_array.hpp"

namespace sluice::controlplane {

class CredentialTable {
 public:
  static constexpr std::uint32_t kNoNumber = UINT32_MAX;

  explicit CredentialTable(std::size_t remembered_passes) : history_(remembered_passes) {}

  // Returns the number of the credential for one more lease.
  std::uint32_t hold(const Credential& credential);
  // Like hold(), for a lease from the store, whose credential nobody has checked in this process.
  std::uint32_t hold_restored(const Credential& credential) {
    has_restored_ = true;
    const std::uint32_t number = hold(credential);
    if (credential.is_pass() && leases(number) == 1) history_.resume_use(credential);
    return number;
  }
  void release(std::uint32_t number);
  // Gives a lease, which has `number` or kNoNumber, this credential. Returns whether it is another.
  bool assign(std::uint32_t& number, const Credential& credential) {
    if (number != kNoNumber && at(number) == credential) return false;
    release(std::exchange(number, hold(credential)));
    if (credential.is_pass() && leases(number) == 1) history_.begin_use(credential);
    return true;
  }

  const Credential& at(std::uint32_t number) const { return entries_[number].credential; }
  // 0: the number is not in use.
  std::uint32_t leases(std::uint32_t number) const { return entries_[number].leases; }
  std::uint32_t leases_of(const Credential& credential) const;
  // Counts the leases with a token or pass of this key.
  std::uint64_t leases_of_key(std::uint16_t tenant, std::uint32_t key) const;
  std::uint32_t end() const { return entries_.end(); }  // all numbers are below it

  // The passes as pairs of expires_s and number: the one that ends first is the first.
  using Passes = std::set<std::pair<std::uint32_t, std::uint32_t>>;
  const Passes& passes() const { return passes_; }
  PassHistory& history() { return history_; }
  const PassHistory& history() const { return history_; }
  // Whether hold_restored() was called since the last call.
  bool take_restored() { return std::exchange(has_restored_, false); }

 private:
  struct Entry {
    Credential credential;
    std::string service;
    std::uint32_t leases = 0;
    std::uint64_t* of_key = nullptr;  // in by_key_
  };
  struct Before {
    bool operator()(const Credential& a, const Credential& b) const {
      return std::tie(a.pass_id, a.key, a.tenant, a.kind, a.issued_s, a.expires_s, a.service,
                      a.is_internal) < std::tie(b.pass_id, b.key, b.tenant, b.kind, b.issued_s,
                                                b.expires_s, b.service, b.is_internal);
    }
  };

  SlotArray<Entry> entries_;
  std::map<Credential, std::uint32_t, Before> numbers_;
  std::map<std::pair<std::uint16_t, std::uint32_t>, std::uint64_t> by_key_;
  Passes passes_;
  PassHistory history_;
  bool has_restored_ = false;
};

}  // namespace sluice::controlplane
