#include "controlplane/state/records/agent_record.hpp"

#include <algorithm>
#include <string>

#include "sluice/base/bytes.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {

namespace {

constexpr std::uint8_t kVersion = 1;
constexpr std::uint8_t kVersionWithContact = 2;
constexpr std::uint8_t kVersionWithCredential = 3;
constexpr std::uint8_t kStandbyOrigin = 4;  // the other origins are those of AgentKind
constexpr std::uint8_t kAgent = 1;
constexpr std::uint8_t kDeparted = 2;
constexpr std::size_t kDepartedBytes = 18;
constexpr std::size_t kAgentBytes = 52;
constexpr std::size_t kMaxPeerBytes = 255;
constexpr std::size_t kLongCount = 255;  // The number of capabilities precedes their names.
// With a pass, this bit of `moves` is Credential::is_internal. Release 0.4.0 would reject a record
// with another field.
constexpr std::uint32_t kInternalBit = 1U << 31;

template <class T>
void put(std::vector<std::uint8_t>& out, T value) {
  for (int shift = static_cast<int>(sizeof(T)) * 8 - 8; shift >= 0; shift -= 8)
    out.push_back(static_cast<std::uint8_t>(value >> shift));
}
void put_text(std::vector<std::uint8_t>& out, std::string_view text) {
  out.insert(out.end(), text.begin(), text.end());
}

// Reads fields as long as there are bytes; `ok` becomes false at the first truncated field.
class Reader {
 public:
  explicit Reader(std::span<const std::uint8_t> bytes) : bytes_(bytes) {}
  bool ok() const { return ok_; }
  bool at_end() const { return bytes_.empty(); }
  template <class T>
  T get() {
    const auto bytes = take(sizeof(T));
    return ok_ ? load<Big<T>>(bytes.data()).get() : 0;
  }
  IpAddress address() {
    const auto bytes = take(sizeof(IpAddress));
    return ok_ ? load<IpAddress>(bytes.data()) : IpAddress();
  }
  std::string_view text(std::size_t size) {
    const auto bytes = take(size);
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }
  std::span<const std::uint8_t> take(std::size_t size) {
    ok_ = ok_ && size <= bytes_.size();
    if (!ok_) return {};
    const auto taken = bytes_.first(size);
    bytes_ = bytes_.subspan(size);
    return taken;
  }

 private:
  std::span<const std::uint8_t> bytes_;
  bool ok_ = true;
};

std::unexpected<Error> bad(const Id& id, std::string_view what) {
  return fail(ErrorCode::kCorrupt,
              "the stored record of agent " + to_string(id) + ": " + std::string(what),
              ErrorSource::kStore);
}

void put_credential(std::vector<std::uint8_t>& out, const Credential& credential) {
  put(out, static_cast<std::uint8_t>(credential.kind));
  put(out, credential.key);
  if (!credential.is_pass()) return;
  put(out, credential.pass_id);
  put(out, credential.issued_s);
  put(out, credential.expires_s);
}

void get_credential(Reader& reader, Credential& credential) {
  credential.kind = static_cast<CredentialKind>(reader.get<std::uint8_t>());
  credential.key = reader.get<std::uint32_t>();
  if (!credential.is_pass()) return;
  credential.pass_id = reader.get<std::uint64_t>();
  credential.issued_s = reader.get<std::uint32_t>();
  credential.expires_s = reader.get<std::uint32_t>();
}

bool has_valid_credential(const StoredAgent& agent) {
  const Credential& credential = agent.credential;
  if (agent.kind != AgentKind::kRegistered) return false;
  if (credential.kind == CredentialKind::kNone) return credential.key == 0;
  return credential.key != 0 && (credential.kind == CredentialKind::kToken ||
                                 (credential.is_pass() && !agent.name.empty()));
}

Status check_texts(const StoredAgent& agent) {
  if (!agent.name.empty()) {
    if (!check_agent_name(agent.name)) return bad(agent.id, "its name is invalid");
    // The name was valid when the agent was accepted. If it does not match the id, the record was
    // stored under another agent's id and must not be trusted.
    if (id_of_name(agent.name) != agent.id) return bad(agent.id, "its name belongs to another id");
  }
  for (const auto capability : agent.capabilities) {
    if (!check_capability_name(capability))
      return bad(agent.id, "the name of a capability is invalid");
  }
  return {};
}

Status check(const StoredAgent& agent) {
  const bool leased = agent.kind == AgentKind::kRegistered;
  const bool of_peer = agent.kind == AgentKind::kPeer;
  if (agent.id.is_nil()) return bad(agent.id, "the id is all zero");
  if (agent.tenant == 0) return bad(agent.id, "it has no tenant");
  if (of_peer != !agent.peer.empty()) return bad(agent.id, "peer and origin contradict each other");
  if (!of_peer && (agent.endpoint.port == 0 || agent.endpoint.address.is_unspecified())) {
    return bad(agent.id, "it has no endpoint");
  }
  if (!agent.contact.is_unspecified() &&
      (!leased || agent.contact.family() != agent.endpoint.address.family())) {
    return bad(agent.id, "its contact address is invalid");
  }
  if (leased != (agent.granted_s != 0))
    return bad(agent.id, "lease and origin contradict each other");
  if (agent.granted_s > kMaxLeaseSeconds)
    return bad(agent.id, "its lease is longer than the maximum");
  return check_texts(agent);
}

}  // namespace

void encode_agent(const StoredAgent& agent, std::vector<std::uint8_t>& out) {
  const bool has_credential = agent.credential.kind != CredentialKind::kUnknown;
  const bool has_contact = has_credential || !agent.contact.is_unspecified();
  put(out, has_credential ? kVersionWithCredential : has_contact ? kVersionWithContact : kVersion);
  put(out, kAgent);
  put(out, agent.standby ? kStandbyOrigin : static_cast<std::uint8_t>(agent.kind));
  put(out, static_cast<std::uint8_t>(std::min(agent.capabilities.size(), kLongCount)));
  put(out, static_cast<std::uint8_t>(agent.name.size()));
  put(out, static_cast<std::uint8_t>(agent.peer.size()));
  put(out, agent.endpoint.port);
  out.insert(out.end(), agent.endpoint.address.bytes.begin(), agent.endpoint.address.bytes.end());
  put(out, agent.added_s);
  put(out, agent.granted_s);
  put(out, agent.renewed_realtime_ns);
  put(out, agent.request_timestamp_ns);
  const std::uint32_t mark = agent.credential.is_internal ? kInternalBit : 0;
  put(out, agent.credential.is_pass() ? (agent.moves & ~kInternalBit) | mark : agent.moves);
  if (has_contact) out.insert(out.end(), agent.contact.bytes.begin(), agent.contact.bytes.end());
  if (has_credential) put_credential(out, agent.credential);
  put_text(out, agent.name);
  put_text(out, agent.peer.substr(0, kMaxPeerBytes));
  if (agent.capabilities.size() >= kLongCount)
    put(out, static_cast<std::uint16_t>(agent.capabilities.size()));
  for (const auto capability : agent.capabilities) {
    put(out, static_cast<std::uint8_t>(capability.size()));
    put_text(out, capability);
  }
}

void encode_departed(const StoredDeparted& departed, std::vector<std::uint8_t>& out) {
  put(out, kVersion);
  put(out, kDeparted);
  put(out, departed.request_timestamp_ns);
  put(out, departed.until_realtime_ns);
}

Result<std::variant<StoredAgent, StoredDeparted>> decode_agent(
    const Id& id, std::uint16_t tenant, std::span<const std::uint8_t> bytes) {
  Reader reader(bytes);
  const auto version = reader.get<std::uint8_t>();
  const auto kind = reader.get<std::uint8_t>();
  if (!reader.ok()) return bad(id, "it is truncated");
  const bool has_credential = version == kVersionWithCredential && kind == kAgent;
  const bool has_contact = has_credential || (version == kVersionWithContact && kind == kAgent);
  if (version != kVersion && !has_contact) {
    return bad(id, "its version " + std::to_string(version) + " is not supported by this program");
  }
  if (kind == kDeparted) {
    if (bytes.size() != kDepartedBytes) return bad(id, "its size is wrong");
    const auto request = reader.get<std::uint64_t>();
    return StoredDeparted{id, tenant, request, reader.get<std::uint64_t>()};
  }
  if (kind != kAgent) return bad(id, "its kind is unknown");
  if (bytes.size() < kAgentBytes) return bad(id, "it is truncated");
  StoredAgent agent{.id = id, .tenant = tenant};
  const auto origin = reader.get<std::uint8_t>();
  if (origin < 1 || origin > kStandbyOrigin) return bad(id, "its origin is invalid");
  agent.standby = origin == kStandbyOrigin;
  agent.kind = agent.standby ? AgentKind::kRegistered : static_cast<AgentKind>(origin);
  std::size_t capabilities = reader.get<std::uint8_t>();
  const auto name_bytes = reader.get<std::uint8_t>();
  const auto peer_bytes = reader.get<std::uint8_t>();
  agent.endpoint.port = reader.get<std::uint16_t>();
  agent.endpoint.address = reader.address();
  agent.added_s = reader.get<std::uint32_t>();
  agent.granted_s = reader.get<std::uint32_t>();
  agent.renewed_realtime_ns = reader.get<std::uint64_t>();
  agent.request_timestamp_ns = reader.get<std::uint64_t>();
  agent.moves = reader.get<std::uint32_t>();
  if (has_contact) agent.contact = reader.address();
  agent.credential.tenant = tenant;
  if (has_credential) get_credential(reader, agent.credential);
  agent.name = reader.text(name_bytes);
  if (agent.credential.is_pass()) {
    agent.credential.service = agent.name.substr(0, agent.name.rfind('/'));
    agent.credential.is_internal = (agent.moves & kInternalBit) != 0;
    agent.moves &= ~kInternalBit;
  }
  agent.peer = reader.text(peer_bytes);
  if (capabilities == kLongCount) {
    capabilities = reader.get<std::uint16_t>();
    if (reader.ok() && capabilities < kLongCount)
      return bad(id, "its number of capabilities is invalid");
  }
  if (capabilities > kMaxCapabilitiesPerAgent) return bad(id, "it has too many capabilities");
  agent.capabilities.reserve(capabilities);
  for (std::size_t i = 0; i < capabilities && reader.ok(); ++i)
    agent.capabilities.push_back(reader.text(reader.get<std::uint8_t>()));
  if (!reader.ok()) return bad(id, "it is truncated");
  if (!reader.at_end()) return bad(id, "it has extra bytes at the end");
  if (has_credential && !has_valid_credential(agent)) return bad(id, "its credential is invalid");
  if (auto ok = check(agent); !ok) return std::unexpected(ok.error());
  return agent;
}

}  // namespace sluice::controlplane
