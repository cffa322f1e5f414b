#include "controlplane/jobs/store/vault.hpp"

#include <cstdlib>
#include "sluice/base/bytes.hpp"
#include "sluice/base/random.hpp"

namespace sluice::jobs {
namespace {

Sha256State& add_submitter(Sha256State& message, const LaneKey& lane) noexcept {
  return message.add_bytes_of(Big16(lane.tenant))
      .add_bytes_of(Big64(lane.service.size()))
      .add(lane.service);
}

}  // namespace

std::int64_t Vault::key_id() const noexcept {
  Sha256State message = key_.begin();
  return load<Big32>(key_.finish(message.add("sluice-jobs-key-1")).data()).get();
}

Id Vault::job_id(const LaneKey& lane, std::string_view key) const noexcept {
  Sha256State message = key_.begin();
  return load<Id>(
      key_.finish(add_submitter(message.add("sluice-jobs-id-1"), lane).add(key)).data());
}

agentlib::Key Vault::part_key(const Id& job, const LaneKey& lane, Kind kind,
                              std::string_view salt) const noexcept {
  Sha256State message = key_.begin();
  message.add("sluice-jobs-part-1").add(salt).add_bytes_of(job).add_bytes_of(kind);
  return key_.finish(add_submitter(message, lane).add(lane.destination));
}

std::string Vault::encrypt(const Id& job, const LaneKey& lane, Kind kind,
                           std::string_view plaintext) {
  std::string stored(kPrefixBytes + plaintext.size(), '\0');
  auto* out = reinterpret_cast<std::byte*>(stored.data());
  store(out, random_bytes<kSaltBytes>());
  const agentlib::Key key = part_key(job, lane, kind, {stored.data(), kSaltBytes});
  // This fails only without memory, and an unreadable job must never be confirmed.
  if (!encryption_.seal({.key = key, .text = std::as_bytes(std::span(plaintext))},
                        out + kPrefixBytes, out + kSaltBytes))
    std::abort();
  return stored;
}

std::optional<std::string> Vault::decrypt(const Id& job, const LaneKey& lane, Kind kind,
                                          std::string_view stored) {
  if (stored.size() < kPrefixBytes) return std::nullopt;
  const auto bytes = std::as_bytes(std::span(stored));
  const agentlib::Key key = part_key(job, lane, kind, stored.substr(0, kSaltBytes));
  std::string plaintext(stored.size() - kPrefixBytes, '\0');
  if (!decryption_.open({.key = key, .text = bytes.subspan(kPrefixBytes)},
                        reinterpret_cast<std::byte*>(plaintext.data()), &bytes[kSaltBytes]))
    return std::nullopt;
  return plaintext;
}

}  // namespace sluice::jobs
