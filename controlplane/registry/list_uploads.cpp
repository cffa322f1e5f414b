#include "controlplane/registry/list_uploads.hpp"

#include <algorithm>

#include "sluice/agent/capability_list.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/traits.hpp"

namespace sluice::controlplane {

std::optional<std::vector<std::string>> ListUploads::find(const Requester& who,
                                                          std::string_view digest) const {
  const auto upload = uploads_.find({who.tenant, who.id});
  if (upload != uploads_.end() && agent::digest_of_list(upload->second.text) == digest)
    return agent::decode_list(upload->second.text);
  const std::uint32_t slot = agents_.find(who.id);
  if (slot == kNoIndex || agents_.at(slot).tenant != who.tenant) return std::nullopt;
  auto names = agents_.capabilities().names_of(agents_.at(slot).capabilities);
  const auto matches = [&] {
    return agent::digest_of_list(agent::encode_list({names.begin(), names.end()})) == digest;
  };
  // An agent does not know that an operator is draining it.
  if (matches() || (std::erase(names, kDrainingName) != 0 && matches())) return names;
  return std::nullopt;
}

bool ListUploads::make_room(std::uint16_t tenant, std::uint64_t now_ns) {
  constexpr std::uint64_t kAbandonedNs = 5 * kNsPerSecond;
  const auto has_room = [&] {
    const auto own = std::ranges::count_if(
        uploads_, [&](const auto& entry) { return entry.first.first == tenant; });
    return static_cast<std::size_t>(own) < kMaxUploads - uploads_.size();
  };
  if (has_room()) return true;
  std::erase_if(uploads_,
                [&](const auto& entry) { return now_ns >= entry.second.opened_ns + kAbandonedNs; });
  return has_room();
}

std::optional<std::size_t> ListUploads::open(const Requester& who, std::string_view digest,
                                             std::uint64_t now_ns) {
  const std::pair key(who.tenant, who.id);
  if (!uploads_.contains(key) && !make_room(who.tenant, now_ns)) return std::nullopt;
  Upload& upload = uploads_[key];
  // A replayed request must not disturb an upload. The time limit is for clocks that are set back.
  if (who.timestamp_ns <= upload.timestamp_ns && now_ns < upload.opened_ns + kNsPerSecond)
    return std::nullopt;
  if (upload.digest != digest) upload.text.clear();
  upload.digest = digest;
  upload.timestamp_ns = who.timestamp_ns;
  upload.opened_ns = now_ns;
  return upload.text.size();
}

void ListUploads::add(const Requester& who, std::string_view digest, std::size_t offset,
                      std::string_view part) {
  const auto upload = uploads_.find({who.tenant, who.id});
  if (upload == uploads_.end() || upload->second.digest != digest) return;
  std::string& text = upload->second.text;
  if (offset == text.size() && offset + part.size() <= agent::kMaxListBytes) text += part;
}

void ListUploads::close(const Requester& who) {
  const auto upload = uploads_.find({who.tenant, who.id});
  if (upload != uploads_.end() && upload->second.timestamp_ns < who.timestamp_ns)
    uploads_.erase(upload);
}

}  // namespace sluice::controlplane
