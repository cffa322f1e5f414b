// The list of capabilities that an agent can ask for, a page at a time. Each router finds its first
// names behind a given one, in bounded time; the asking router merges them. A page ends where the
// first of its sources ends, so no name is skipped. Control thread only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "controlplane/registry/agent_finder.hpp"
#include "controlplane/registry/capabilities.hpp"
#include "controlplane/registry/tenants.hpp"

namespace sluice::controlplane {

// Whether the name of a capability only says how its agent is chosen.
bool is_trait(std::string_view name);
// `sought` has passed check_list_query(). `with_peers`: agents behind peers count, too.
FoundNames first_names(const Capabilities& capabilities, const SoughtNames& sought,
                       bool with_peers);
// Merges the names of another source. They are sorted afterwards, and only the first are kept.
void add_names(FoundNames& found, FoundNames more);
// Returns the serialized ResolveReply, with the names that this tenant may address.
std::string reply_with_names(const FoundNames& found, const Tenants& tenants, std::uint16_t asker);

}  // namespace sluice::controlplane
