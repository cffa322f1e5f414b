// Members that keep the slots of another router's replicas, so that a group has the same layout on
// every router. A placeholder is always marked unusable and is recognised by its id, so a dataplane
// of release 0.4.0 or earlier simply skips it. Plain functions, used by both processes.
#pragma once

#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/base/ids.hpp"

namespace sluice {

// The values are the first eight bytes of the id.
enum class Placeholder : std::uint64_t {
  kVacancy = 0xfdfd'fdfd'fdfd'fdfd,  // The replica cannot get messages now.
  // For messages from other routers: the sending router's table is out of date, and the message is
  // passed on to the replica's router.
  kRelay = 0xfefe'fefe'fefe'fefe,
};

inline Id placeholder_id(Placeholder kind, Id router) noexcept {
  store(router.bytes.data(), static_cast<std::uint64_t>(kind));
  return router;
}
inline bool is_placeholder(const Id& id, Placeholder kind) noexcept {
  return load<std::uint64_t>(id.bytes.data()) == static_cast<std::uint64_t>(kind);
}
inline bool is_placeholder(const Id& id) noexcept {
  return is_placeholder(id, Placeholder::kVacancy) || is_placeholder(id, Placeholder::kRelay);
}

}  // namespace sluice
