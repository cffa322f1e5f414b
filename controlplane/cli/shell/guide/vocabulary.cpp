#include "controlplane/cli/shell/guide/vocabulary.hpp"

#include "controlplane/cli/shell/text.hpp"

namespace sluice::cli {
namespace {

struct Renaming {
  std::string_view old;
  std::string_view current;
};

constexpr Renaming kAliases[] = {{"members", "replicas"}, {"all-members", "all-replicas"},
                                 {"seal", "encryption"},  {"cannot-seal", "cannot-encrypt"},
                                 {"ending", "expiring"},  {"lasts", "expires-in"},
                                 {"want", "subscribe"}};

// Each phrase contains a space, so that it matches no name. Bonds keep their members.
constexpr Renaming kOldPhrases[] = {
    {"no member can", "no replica can"},
    {"no member is reachable", "no replica is reachable"},
    {"no member of the sender", "no replica of the sender"},
    {"members are chosen", "replicas are chosen"},
    {"choose members", "choose replicas"},
    {"available member", "available replica"},
    {"more members than", "more replicas than"},
    {"to one member", "to one replica"},
    {"names and members", "names and replicas"},
    {"next members", "next replicas"},
    {"members of each", "replicas of each"},
    {"seal (encrypt)", "encrypt"},
    {"sealed calls", "encrypted calls"},
    {"has no member;", "has no replica;"},
    {"cannot seal", "cannot encrypt"},
};

}  // namespace

std::string_view alias_of(std::string_view name) noexcept {
  for (const auto& [old, current] : kAliases)
    if (old == name) return current;
  return {};
}

std::string reworded(std::string_view text) {
  std::string result = printable(text);
  const auto replace = [&](std::string_view old, std::string_view current) {
    const auto at = result.find(old);
    if (at != std::string::npos) result.replace(at, old.size(), current);
    return at != std::string::npos;
  };
  for (const auto& [old, current] : kOldPhrases)
    replace(old, current);
  if (replace("the validity of pass", "pass")) replace(" ends at ", " expires at ");
  return result;
}

}  // namespace sluice::cli
