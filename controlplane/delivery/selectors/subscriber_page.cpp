#include "controlplane/delivery/selectors/subscriber_page.hpp"

#include <algorithm>
#include <map>

#include "controlplane/delivery/selectors/cache_leases.hpp"

namespace sluice::controlplane {
namespace {

agent::ResolveReply reply_without_agents(const SubscriberPage& page) {
  constexpr std::size_t kSilentBytes = 100;  // names of routers in a reply
  agent::ResolveReply reply;
  reply.mutable_selected()->set_next(page.next);
  std::size_t bytes = 0;
  for (const std::string& router : page.silent) {
    // Even a long first name is listed, or the answer would look complete.
    if (bytes == 0 || bytes + router.size() <= kSilentBytes)
      reply.mutable_selected()->add_silent(router);
    bytes += router.size();
  }
  return reply;
}

}  // namespace

agent::ResolveReply SubscriberPage::leased_reply() const {
  agent::ResolveReply reply = reply_without_agents(*this);
  agent::Selected& selected = *reply.mutable_selected();
  selected.set_stalled(is_stalled);
  if (!matches.empty())
    selected.set_matches(matches.data(), matches.size() * sizeof(SubscriberMatch));
  if (fields) {
    selected.set_fields(std::string(fields->bytes()));
    selected.set_lease_ms(CacheLeases::kLeaseNs / kNsPerMs);
  }
  return reply;
}

agent::ResolveReply SubscriberPage::plain_reply(std::uint64_t random) const {
  agent::ResolveReply reply = reply_without_agents(*this);
  const auto add = [&selected = *reply.mutable_selected()](const SubscriberMatch& match) {
    std::string& ids =
        match.is_available != 0 ? *selected.mutable_agents() : *selected.mutable_unreachable();
    ids.append(match.agent.bytes.begin(), match.agent.bytes.end());
  };
  std::map<std::uint64_t, std::vector<SubscriberMatch>> groups;
  for (const SubscriberMatch& match : matches)
    match.group.get() == 0 ? add(match) : groups[match.group.get()].push_back(match);
  for (auto& [group, members] : groups) {
    const std::size_t available =
        members.size() - std::ranges::partition(members, &SubscriberMatch::is_available).size();
    add(members[random % std::max<std::size_t>(available, 1)]);
  }
  return reply;
}

}  // namespace sluice::controlplane
