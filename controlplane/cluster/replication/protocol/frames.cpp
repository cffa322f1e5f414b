#include "controlplane/cluster/replication/protocol/frames.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "controlplane/routing/tables/roster.hpp"
#include "sluice/base/names.hpp"

namespace sluice::replication {
namespace {

constexpr std::size_t kMostNameBytes = 255;

template <class... Args>
std::unexpected<Error> bad(fmt::format_string<Args...> format, Args&&... args) {
  return fail(ErrorCode::kCorrupt, fmt::format(format, std::forward<Args>(args)...),
              ErrorSource::kRemote);
}

Status check_ids(std::string_view ids, const char* column) {
  if (ids.size() % sizeof(Id) != 0)
    return bad("{} has {} bytes; each id takes 16", column, ids.size());
  bool has_nil = false;
  for_each_id(ids, [&](const Id& id) { has_nil |= id.is_nil(); });
  if (has_nil) return bad("{} contains a nil id", column);
  return {};
}

Status check(const Claims& claims, const char* column) {
  if (auto ok = check_ids(claims.ids(), column); !ok) return ok;
  const std::size_t size = claims.ids().size() / sizeof(Id);
  const auto is_full = [size](int entries) { return static_cast<std::size_t>(entries) == size; };
  if (!is_full(claims.tenant_size()) || !is_full(claims.since_s_size()) ||
      !is_full(claims.kind_size())) {
    return bad("{} has {} ids, {} tenants, {} timestamps and {} kinds; the numbers must be equal",
               column, size, claims.tenant_size(), claims.since_s_size(), claims.kind_size());
  }
  for (const std::uint32_t tenant : claims.tenant())
    if (tenant > UINT16_MAX) return bad("{} contains tenant {} (at most 65535)", column, tenant);
  for (const std::uint32_t kind : claims.kind())
    if (kind >= kClaimKinds)
      return bad("{} contains an agent registration of unknown kind {}", column, kind);
  return {};
}

Status check(const google::protobuf::RepeatedPtrField<Offer>& offers) {
  for (const Offer& offer : offers) {
    if (auto ok = check_capability_name(offer.capability()); !ok) {
      return bad("the other router advertises an invalid capability: {}", ok.error().message());
    }
    if (offer.tenant() > UINT16_MAX)
      return bad("the other router advertises agents of tenant {} (at most 65535)", offer.tenant());
  }
  return {};
}

Status check(const Way& way) {
  const std::size_t bytes = way.address().size();
  if ((bytes != 4 && bytes != 16) || way.port() == 0 || way.ports() == 0 ||
      std::uint64_t{way.port()} + way.ports() > UINT16_MAX + 1u) {
    return bad(
        "the other router announced an invalid endpoint: address of {} bytes, first port {}, {} "
        "ports",
        bytes, way.port(), way.ports());
  }
  return {};
}

// The endpoint of an agent in a Take or Given.
template <class Message>
Status check_endpoint(const Message& message, const char* frame) {
  const std::size_t bytes = message.address().size();
  if ((bytes == 0 || bytes == 4 || bytes == 16) && message.port() <= UINT16_MAX) return {};
  return bad(
      "received an invalid {} message: its address has {} bytes (must be 4 or 16), its port is {}",
      frame, bytes, message.port());
}

}  // namespace

void append(Claims& claims, const Claim& claim) {
  claims.mutable_ids()->append(as_text(claim.id));
  claims.add_tenant(claim.tenant);
  claims.add_since_s(claim.since_s);
  claims.add_kind(static_cast<std::uint32_t>(claim.kind));
}

Result<Frame> decode(std::string_view bytes) {
  if (bytes.size() > kMostFrameBytes)
    return bad("received a frame of {} bytes, which is too long", bytes.size());
  Frame frame;
  const bool parsed = frame.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  const bool is_empty = frame.body_case() == Frame::BODY_NOT_SET &&
                        frame.GetReflection()->GetUnknownFields(frame).empty();
  if (!parsed || is_empty) {
    return bad("received a frame of {} bytes that cannot be parsed", bytes.size());
  }
  return frame;
}

Status check(const NamePatterns& patterns) {
  if (patterns.added().size() % sizeof(Id) != 0 || patterns.removed().size() % sizeof(Id) != 0)
    return bad("received an incomplete id among the matches of a name pattern");
  if (static_cast<std::size_t>(patterns.wanted_size()) > kMostOffers)
    return bad("received {} name patterns, which is too many", patterns.wanted_size());
  return {};
}

Status check(const Rosters& rosters) {
  const auto is_valid = [](const Rosters::Member& member) {
    return member.id().size() == sizeof(Id) && member.weight() >= 1 &&
           member.weight() <= controlplane::kMaxReplicaWeight &&
           member.parts() <= controlplane::kMaxKeyParts &&
           member.part() < std::max(member.parts(), 1U);
  };
  for (const Rosters::Entry& entry : rosters.entries()) {
    if (entry.address().size() != sizeof(Id) || entry.tenant() > UINT16_MAX ||
        !std::ranges::all_of(entry.members(), is_valid)) {
      return bad("received a list of replicas with an invalid id, tenant, weight or shard");
    }
  }
  return {};
}

Status check(const Hello& hello) {
  if (hello.oldest() > hello.newest() || hello.oldest() > kProtocol ||
      hello.newest() < kOldestProtocol) {
    return fail(ErrorCode::kUnsupported,
                fmt::format("the other router supports protocol versions {} to {}, but this router "
                            "supports versions {} to {}",
                            hello.oldest(), hello.newest(), kOldestProtocol, kProtocol),
                ErrorSource::kRemote);
  }
  if (hello.from().size() != sizeof(Id) || hello.to().size() != sizeof(Id) ||
      hello.sum_key().size() != 16 || hello.epoch() == 0) {
    return bad(
        "received an invalid Hello message: its ids have {} and {} bytes (must be 16), its key has "
        "{} bytes (must be 16), its epoch is {} (must not be 0)",
        hello.from().size(), hello.to().size(), hello.sum_key().size(), hello.epoch());
  }
  for (const Way& way : hello.ways())
    if (auto ok = check(way); !ok) return ok;
  for (const Way& way : hello.agent_endpoints())
    if (auto ok = check(way); !ok) return ok;
  for (const Tenant& tenant : hello.tenants()) {
    if (tenant.number() > UINT16_MAX || tenant.name().size() > kMostNameBytes) {
      return bad(
          "the other router announced an invalid tenant: number {} (at most 65535), name of {} "
          "bytes (at most 255)",
          tenant.number(), tenant.name().size());
    }
  }
  return {};
}

Status check(const Changes& changes) {
  if (auto ok = check_ids(changes.gone(), "Changes.gone"); !ok) return ok;
  if (auto ok = check(changes.offers()); !ok) return ok;
  return check(changes.set(), "Changes.set");
}

Status check(const Take& take) {
  if (auto ok = check_ids(take.id(), "Take.id"); !ok) return ok;
  if (take.id().size() != sizeof(Id) || take.tenant() > UINT16_MAX) {
    return bad(
        "received an invalid Take message: its id has {} bytes (must be 16), its tenant is {} (at "
        "most 65535)",
        take.id().size(), take.tenant());
  }
  return check_endpoint(take, "Take");
}

Status check(const Given& given) {
  if (given.id().size() != sizeof(Id))
    return bad("received an invalid Given message: its id has {} bytes (must be 16)",
               given.id().size());
  return check_endpoint(given, "Given");
}

Status check(const Find& find) {
  const std::string* id = find.has_agent()        ? &find.agent()
                          : find.has_capability() ? &find.capability()
                          : find.has_trace()      ? &find.trace().source()
                                                  : nullptr;
  if (id != nullptr && id->size() != sizeof(Id))
    return bad("received an invalid Find message: its id has {} bytes (must be 16)", id->size());
  if (find.has_selectors()) return check_ids(find.selectors().ids(), "Find.selectors");
  return {};
}

Status check(const Found& found) {
  for (const Found::Agent& agent : found.agents()) {
    const std::size_t address = agent.address().size();
    if (agent.id().size() != sizeof(Id) || (address != 4 && address != 16) ||
        agent.tenant() > UINT16_MAX || agent.port() > UINT16_MAX) {
      return bad(
          "received an invalid Found message: an id has {} bytes (must be 16), its address {} "
          "bytes (must be 4 or 16), its tenant is {}, its port {} (both at most 65535)",
          agent.id().size(), address, agent.tenant(), agent.port());
    }
  }
  for (const Offer& offer : found.names().offers()) {
    if (!check_capability_name(offer.capability()) || offer.tenant() > UINT16_MAX)
      return bad("received an invalid Found message: a capability or its tenant is not valid");
  }
  if (const std::string& next = found.names().next(); !next.empty() && !check_capability_name(next))
    return bad(
        "received an invalid Found message: its pagination cursor is not a valid capability name");
  return {};
}

Status check(const Wanted& wanted) {
  if (!wanted.users().empty() && wanted.users_size() != wanted.more_size())
    return bad("received an invalid Wanted message: its lists differ in length");
  for (const auto& users : wanted.users()) {
    for (const std::uint32_t tenant : users.tenants())
      if (tenant > UINT16_MAX)
        return bad("received an invalid Wanted message: its tenant is {} (at most 65535)", tenant);
  }
  return check_ids(wanted.less(), "Wanted.less");
}

Status check(const Fitting& fitting) {
  const auto size = static_cast<std::size_t>(fitting.tenants_size());
  if (fitting.ids().size() != size * sizeof(Id) || fitting.agents_size() != fitting.tenants_size())
    return bad("received an invalid Fitting message: its lists differ in length");
  for (const std::uint32_t tenant : fitting.tenants())
    if (tenant > UINT16_MAX)
      return bad("received an invalid Fitting message: its tenant is {} (at most 65535)", tenant);
  return {};
}

Status check(const Part& part) {
  if (auto ok = check(part.offers()); !ok) return ok;
  return check(part.claims(), "Part.claims");
}

Result<Id> sender_of(std::string_view bytes) {
  const auto frame = decode(bytes);
  if (!frame) return std::unexpected(frame.error());
  if (!frame->has_hello()) return bad("the first frame is not a Hello message");
  if (auto ok = check(frame->hello()); !ok) return std::unexpected(ok.error());
  return load<Id>(frame->hello().from().data());
}

}  // namespace sluice::replication
