// Short keys for capability policies, so that thousands fit in one message to sluice-jobs.
// A pure function; any thread.
#pragma once

#include <cstdint>
#include <string_view>
#include "sluice/base/bytes.hpp"
#include "sluice/base/names.hpp"

namespace sluice::config {

// `address` is a name or the canonical text of an expression. Tenant 0 stands for all tenants.
inline std::uint64_t policy_key(std::string_view address, std::uint32_t tenant) {
  return sluice::load<Big64>(id_of_name(address).bytes.data()).get() + tenant;
}

}  // namespace sluice::config
