// Encrypts the stored parts of jobs, so that the database can neither read nor forge them. Each
// part has its own AES-GCM key, derived from jobs.key, a random salt, the kind of part, and the
// job's id, submitter and destination. Use it from one thread only.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include "controlplane/jobs/store/records.hpp"
#include "sdk/core/seal/cipher.hpp"
#include "sluice/agent/hmac.hpp"

namespace sluice::jobs {

class Vault {
 public:
  // A stored part consists of the salt, the tag and the ciphertext.
  static constexpr std::size_t kSaltBytes = 16;
  static constexpr std::size_t kPrefixBytes = kSaltBytes + agentlib::Gcm::kTagBytes;

  explicit Vault(const agentlib::Key& key) noexcept : key_(key) {}

  // Returns a fingerprint of the key, which the database stores to detect a wrong key.
  std::int64_t key_id() const noexcept;
  // Derives a job's id from its submitter and its idempotency key. The id does not depend on the
  // lane's destination, and does not reveal the key.
  Id job_id(const LaneKey& lane, std::string_view key) const noexcept;
  std::string encrypt(const Id& job, const LaneKey& lane, Kind kind, std::string_view plaintext);
  // Returns nullopt if the part is damaged, or was encrypted for another job, lane or kind.
  std::optional<std::string> decrypt(const Id& job, const LaneKey& lane, Kind kind,
                                     std::string_view stored);

 private:
  agentlib::Key part_key(const Id& job, const LaneKey& lane, Kind kind,
                         std::string_view salt) const noexcept;

  HmacKey key_;
  agentlib::Gcm encryption_;
  agentlib::Gcm decryption_;
};

}  // namespace sluice::jobs
