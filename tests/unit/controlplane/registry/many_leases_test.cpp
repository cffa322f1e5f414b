// What keeps the registry small and its steps short with many agents.
#include <gtest/gtest.h>

#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "controlplane/registry/chunked_array.hpp"
#include "controlplane/registry/registry.hpp"

namespace sluice::controlplane {
namespace {

class ManyLeases : public testing::Test {
 protected:
  static Time at(std::uint64_t second) {
    return {(1000 + second) * kNsPerSecond, (1'700'000'000 + second) * kNsPerSecond};
  }
  static Id id(std::uint32_t number) {
    Id made{{1}};
    sluice::store(made.bytes.data() + 4, number);
    return made;
  }
  static Endpoint endpoint(std::uint32_t number) {
    return {IpAddress::v4(Big32(0x0a000002U + number)), 7600};
  }
  void enroll(std::uint32_t number, std::uint64_t second, std::uint32_t lease_s,
              std::uint32_t short_s = 0) {
    ASSERT_TRUE(registry_.leases.register_agent({.id = id(number),
                                                 .tenant = 1,
                                                 .endpoint = endpoint(number),
                                                 .lease_s = lease_s,
                                                 .timestamp_ns = at(second).realtime_ns,
                                                 .short_s = short_s},
                                                at(second)));
  }
  void expire(std::uint64_t second) {
    while (registry_.leases.expire(at(second), 100, nullptr)) {
    }
  }

  Registry registry_{SipKey{1, 2}};
};

TEST_F(ManyLeases, EachEndsInItsSecondWhateverTheOthersDo) {
  std::mt19937 random(30);
  std::map<std::uint32_t, std::uint64_t> ends;
  for (std::uint64_t second = 1; second < 150; ++second) {
    for (std::uint32_t number = 0; number < 1500 && second < 80; ++number) {
      if (random() % 25 != 0) continue;
      const auto lease_s = static_cast<std::uint32_t>(5 + random() % 50);
      enroll(number, second, lease_s);
      ends[number] = second + lease_s + registry_.leases.policy().grace_s + 1;
    }
    expire(second);
    std::erase_if(ends, [second](const auto& end) { return end.second <= second; });
    ASSERT_EQ(registry_.agents().size(), ends.size()) << second;
  }
  EXPECT_TRUE(ends.empty());
}

TEST_F(ManyLeases, TheyEndInStepsOfTheGivenSize) {
  for (std::uint32_t number = 0; number < 1000; ++number)
    enroll(number, 0, 30);
  for (std::size_t left = 700; left >= 100 && left < 1000; left -= 300) {
    EXPECT_TRUE(registry_.leases.expire(at(41), 300, nullptr));
    EXPECT_EQ(registry_.agents().size(), left);
  }
  EXPECT_FALSE(registry_.leases.expire(at(41), 300, nullptr));
  EXPECT_EQ(registry_.agents().size(), 0U);
  EXPECT_TRUE(registry_.departures.expire(at(200).monotonic_ns, 999));
  EXPECT_FALSE(registry_.departures.expire(at(200).monotonic_ns, 1));
}

TEST_F(ManyLeases, AShorterGracePeriodCountsAtOnce) {
  enroll(1, 0, 30);
  expire(1);
  registry_.leases.set_policy({.grace_s = 0});
  expire(31);
  EXPECT_EQ(registry_.agents().size(), 0U);
}

TEST_F(ManyLeases, OneWithShortHeartbeatsIsWholeAfterARestartUntilTheyEnd) {
  enroll(1, 0, 600, 3600);
  const KeptLease kept = registry_.leases.kept(*registry_.leases.find(registry_.agents().at(0)));
  for (const auto& [restart_s, end_s] : {std::pair{3000U, 3610U}, std::pair{4000U, 4210U}}) {
    Registry after{SipKey{3, 4}};
    const auto claimed = after.directory.claim(
        {.id = id(1), .tenant = 1, .kind = AgentKind::kRegistered, .endpoint = endpoint(1)},
        ClaimSource::kStore, 0);
    ASSERT_TRUE(claimed);
    after.leases.restore(claimed->slot, kept, at(restart_s));
    const Lease& lease = *after.leases.find(after.agents().at(claimed->slot));
    EXPECT_EQ(after.leases.expires_ns(lease), at(end_s).monotonic_ns) << restart_s;
  }
}

TEST_F(ManyLeases, OneThatEndedWhileTheRouterWasOffStillTellsItsLastRenewal) {
  const KeptLease kept{.granted_s = 30, .renewed_realtime_ns = at(5).realtime_ns + 123'456'789};
  const auto claimed = registry_.directory.claim(
      {.id = id(1), .tenant = 1, .kind = AgentKind::kRegistered, .endpoint = endpoint(1)},
      ClaimSource::kStore, 0);
  ASSERT_TRUE(claimed);
  registry_.leases.restore(claimed->slot, kept, at(9000));
  const Lease& lease = *registry_.leases.find(registry_.agents().at(claimed->slot));
  EXPECT_EQ(registry_.leases.renewed_realtime_ns(lease), kept.renewed_realtime_ns);
  EXPECT_EQ(registry_.leases.expires_ns(lease), at(9010).monotonic_ns + 123'456'789);
}

TEST_F(ManyLeases, ALowerMaximumShortensNoneAtARestart) {
  const KeptLease kept{.granted_s = 600, .renewed_realtime_ns = at(0).realtime_ns};
  const auto claimed = registry_.directory.claim(
      {.id = id(1), .tenant = 1, .kind = AgentKind::kRegistered, .endpoint = endpoint(1)},
      ClaimSource::kStore, 0);
  ASSERT_TRUE(claimed);
  registry_.leases.set_policy({.max_s = 30});
  EXPECT_FALSE(registry_.leases.is_over(kept, at(200)));
  registry_.leases.restore(claimed->slot, kept, at(5));
  expire(200);
  ASSERT_EQ(registry_.agents().size(), 1U);
  EXPECT_TRUE(registry_.leases.is_outdated(*registry_.leases.find(registry_.agents().at(0))));
}

TEST_F(ManyLeases, ListedAgentsAreFoundAmongThem) {
  const std::vector<std::uint32_t> listed = {0, 1023, 1024, 4000};
  for (std::uint32_t number = 0; number < 5500; ++number) {
    if (std::ranges::find(listed, number) == listed.end()) {
      enroll(number, 0, 30);
    } else {
      ASSERT_TRUE(registry_.add({.id = id(number), .tenant = 1, .endpoint = endpoint(number)}, {}));
    }
  }
  std::vector<std::uint32_t> seen;
  registry_.directory.remove_listed_if([&](const Agent& agent) {
    seen.push_back(registry_.agents().find(agent.id));
    return true;
  });
  EXPECT_EQ(seen, listed);
  EXPECT_EQ(registry_.agents().next_listed(0), registry_.agents().slots_end());
}

TEST_F(ManyLeases, RoomMayBeReservedWhenThereAreAgentsAlready) {
  for (std::uint32_t number = 0; number < 800; ++number)
    enroll(number, 0, 30);
  registry_.directory.reserve(100'000);
  for (std::uint32_t number = 0; number < 800; ++number)
    EXPECT_EQ(registry_.agents().find(id(number)), number);
}

TEST(ManyMembers, NoChangeLooksAtAllAndNoneIsLost) {
  constexpr std::uint32_t kSlots = 100'000;
  Capabilities capabilities;
  const std::vector<std::string> names{"skill"};
  const std::uint32_t skill = capabilities.set(capabilities.acquire_set(names, 1))[0];
  std::vector<bool> members(kSlots);
  std::size_t most_asked = 0;
  const auto turn = [&](std::uint32_t slot) {
    members[slot] = !members[slot];
    if (members[slot]) return capabilities.add_member(skill, slot, false, 1);
    std::size_t asked = 0;
    capabilities.remove_member(skill, slot, false, 1, [&](std::uint32_t other) -> bool {
      ++asked;
      return members[other];
    });
    most_asked = std::max(most_asked, asked);
  };
  for (std::uint32_t slot = 1; slot < kSlots; ++slot) {
    turn(slot);
    turn(0);  // leaves many entries of one slot
  }
  for (std::uint32_t step = 0; step < kSlots; ++step)
    if (step % 10 != 0) turn(step * 7919 % kSlots);
  EXPECT_LT(most_asked, 20'000U);

  std::set<std::uint32_t> listed;
  std::size_t entries = 0;
  for (const MemberList::Part& part : capabilities.at(skill).lists.at(0).parts) {
    entries += part.slots.size();
    for (const std::uint32_t slot : part.slots)
      if (members[slot]) listed.insert(slot);
  }
  EXPECT_EQ(listed.size(), kSlots / 10);
  EXPECT_LT(entries, kSlots / 4);
}

TEST(ChunkedArray, ElementsKeepTheirPlacesBeyondTheFirstHugeBlock) {
  using Page = std::array<std::uint32_t, 384>;
  ChunkedArray<Page> pages;
  const Page* first = &pages[pages.append()];
  for (std::uint32_t index = 0; index < 48'000; ++index) {
    pages.grow_to(index + 1);
    ASSERT_EQ(pages[index].back(), 0U);
    pages[index].back() = index;
  }
  const ChunkedArray<Page> moved = std::move(pages);
  EXPECT_EQ(&moved[0], first);
  for (std::uint32_t index = 0; index < moved.size(); ++index)
    ASSERT_EQ(moved[index].back(), index);
}

}  // namespace
}  // namespace sluice::controlplane
