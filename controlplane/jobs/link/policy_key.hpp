// The keys of Settings::affinities, which are short so that thousands fit in one message.
// A pure function; any thread.
#pragma once

#include <cstdint>
#include <string_view>
#include "sluice/base/bytes.hpp"
#include "sluice/base/names.hpp"

namespace sluice::jobs::link {

// `address` is a name or the canonical text of an expression. Tenant 0 stands for all tenants.
inline std::uint64_t policy_key(std::string_view address, std::uint32_t tenant) {
  return load<Big64>(id_of_name(address).bytes.data()).get() + tenant;
}

}  // namespace sluice::jobs::link
