// Building blocks of the configuration schema: a key, a section of keys, and a list of maps of
// keys. Plain aggregates; constant data; any thread.
#pragma once

#include <string_view>
#include <tuple>
#include <vector>

#include "config/schema/value.hpp"
#include "sluice/route/limits.hpp"

namespace sluice::config {

// A key with a single value or a list of values.
template <class S, class T>
struct Key {
  std::string_view name;
  T S::* member;
  Rule rule;
};

// A section: a key whose value is a map of keys.
template <class S, class T, class Keys>
struct Section {
  std::string_view name;
  T S::* member;
  const Keys& keys;
  std::string_view help;
  std::string_view restart;  // the process to restart after a change
};

// A key that holds a list of maps. If the list can change while running, it is compared and
// replaced as a whole. With `by_name`, items can be added and removed while running, and each key
// of an item has its own rule.
template <class S, class T, class Keys>
struct List {
  std::string_view name;
  std::vector<T> S::* member;
  const Keys& keys;
  std::string_view help;
  Change change = Change::kBoot;
  std::string_view restart;
  bool required = false;
  bool by_name = false;
};

template <class S, class T>
Key(const char*, T S::*, Rule) -> Key<S, T>;

inline constexpr std::string_view kBoth = "sluice-dataplane and sluice-controlplane";
inline constexpr std::string_view kDataplane = "sluice-dataplane";
inline constexpr std::string_view kControlplane = "sluice-controlplane";
inline constexpr std::string_view kGatewayUnit = "sluice-gateway";
inline constexpr std::string_view kJobsUnit = "sluice-jobs";

inline constexpr std::uint64_t kMaxCore = 1023;
inline constexpr std::uint64_t kMaxIndex = 1U << 20;  // an action has 20 bits for an index
// Maximum number of addresses that can be configured for a port; one more is reserved for the
// link-local address that the kernel adds.
inline constexpr std::size_t kMaxAddresses = kMaxLocalAddressesPerPort - 1;

}  // namespace sluice::config
