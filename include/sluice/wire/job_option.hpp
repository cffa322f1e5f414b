// Defines the option that marks a request as an attempt of a durable job. Any sender can add it, so
// it is only as trustworthy as the request's caller. Any thread may use this file.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "sluice/base/ids.hpp"
#include "sluice/wire/options.hpp"

namespace sluice {

struct JobOption {
  OptionKind kind = OptionKind::kJob;
  std::uint8_t units = 2;  // This is the option's length in units of kHeaderUnitBytes.
  Big16 zero{};
  Big32 attempt{};  // The first attempt has the number 1.
  Big64 token{};    // The token identifies this run when its handler loads or saves a checkpoint.
  Id id{};
};
static_assert(sizeof(JobOption) == 2 * kHeaderUnitBytes && alignof(JobOption) == 1);

// `header` is the envelope with its options. A later release may make the option longer.
inline std::optional<JobOption> find_job(std::span<const std::byte> header) noexcept {
  const std::span<const std::byte> bytes = find_option(header, OptionKind::kJob);
  if (bytes.size() < sizeof(JobOption)) return std::nullopt;
  return load<JobOption>(bytes.data());
}

}  // namespace sluice
