// Remembers the passes with which agents have registered, so that the router can warn before the
// pass of a periodic job or an idle gateway client expires. It holds no secrets. A pass stays until
// it expires, is renewed here, or its service starts to use a newer one. The latest revocations
// are remembered too, because their records expire with their passes, which must still not be
// renewed. Control thread only.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "controlplane/registry/credentials/credential.hpp"

namespace sluice::controlplane {

class PassHistory {
 public:
  static constexpr std::size_t kCapacity = 10'000;

  struct Key {
    std::uint16_t tenant = 0;
    std::string service;
    std::uint32_t expires_s = 0;
    std::uint64_t id = 0;

    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Entry {
    std::uint32_t issued_s = 0;
    std::uint32_t tenant_key = 0;  // as Credential::key
    std::uint64_t used_s = 0;
  };
  using Entries = std::map<Key, Entry>;
  struct RevocationEvent {
    std::uint64_t time_ns = 0;
    std::uint16_t tenant = 0;
    std::uint64_t id = 0;
    bool in_force = false;  // false if the revocation was undone

    friend auto operator<=>(const RevocationEvent&, const RevocationEvent&) = default;
  };

  // Sets the time for the other functions, and removes expired passes.
  void tick(std::uint64_t now_s);
  // Call these for the first and after the last lease of a pass.
  void begin_use(const Credential& pass);
  void end_use(const Credential& pass);
  void forget(const Key& key);
  void restore(Key key, const Entry& entry);
  void note_revocation(const RevocationEvent& event);

  bool was_revoked(std::uint16_t tenant, std::uint64_t id) const;
  const std::set<RevocationEvent>& revocations() const noexcept { return revocations_; }
  const Entries& entries() const noexcept { return entries_; }
  // Returns whether the entries need to be saved again.
  bool take_change() noexcept { return std::exchange(has_changed_, false); }

 private:
  static Key key_of(const Credential& pass);
  bool touch(const Key& key);

  Entries entries_;
  std::set<RevocationEvent> revocations_;
  std::uint64_t now_s_ = 0;
  bool has_changed_ = false;
};

}  // namespace sluice::controlplane
