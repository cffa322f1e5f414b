// The part of a control plane that stores agents, for tests of tenants that come and go. Posted
// work waits for run(). One thread.
#pragma once

#include <gtest/gtest.h>

#include <deque>

#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/state/records/absent_tenants.hpp"
#include "controlplane/store/index.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/state/records/no_hops.hpp"

namespace sluice::controlplane {

struct StoringProcess {
  StoringProcess(store::Index& the_index, Time& the_now, Tenants first, unsigned writes)
      : index(the_index), now(the_now), writes_left(writes) {
    registry.directory.observe(forwarding);
    registry.directory.observe(journal);
    registry.leases.set_policy({.default_s = 30, .min_s = 5, .max_s = 60, .grace_s = 10});
    EXPECT_TRUE(keeper.load());
    checked = keeper.check(first);
    if (!checked) return;
    keeper.on_left([this] { ++left; });
    keeper.change({}, first);
    tenants = std::move(first);
    const StoredTenants before = keeper.stored();
    Restorer restorer(registry, peers, tenants, before, journal, now);
    EXPECT_TRUE(restore_all(index.snapshot(), restorer));
    restored = restorer.result();
    keeper.begin(restored);
    peers.set_journal(&journal);
    run();
  }

  void run() {
    while (!posted.empty()) {
      const auto work = std::move(posted.front());
      posted.pop_front();
      work();
    }
  }
  void reload(Tenants next) {
    checked = keeper.check(next);
    if (!checked) return;
    keeper.change(tenants, next);
    tenants = std::move(next);
  }
  void enroll(std::string_view name, std::uint16_t tenant, std::uint32_t lease_s = 30) {
    const auto granted =
        registry.leases.register_agent({.id = id_of_name(name),
                                        .name = name,
                                        .tenant = tenant,
                                        .endpoint = {*parse_ip("10.0.0.2"), tenant},
                                        .capabilities = capabilities,
                                        .lease_s = lease_s,
                                        .timestamp_ns = now.realtime_ns},
                                       now);
    ASSERT_TRUE(granted) << granted.error().message();
  }
  void add(std::string_view name, std::uint16_t tenant) {
    ASSERT_TRUE(registry.add({.id = id_of_name(name),
                              .name = name,
                              .tenant = tenant,
                              .endpoint = *parse_endpoint("10.0.0.3:7601")},
                             now));
  }
  const Agent* find(std::string_view name) const {
    const auto slot = registry.agents().find(id_of_name(name));
    return slot == kNoIndex ? nullptr : &registry.agents().at(slot);
  }
  bool has(std::string_view name) const { return find(name) != nullptr; }
  std::uint64_t left_s(std::string_view name) const {
    return (registry.leases.expires_ns(*registry.leases.find(*find(name))) - now.monotonic_ns) /
           kNsPerSecond;
  }

  store::Index& index;
  const store::Index* seen = &index;  // the index that a pass reads
  Time& now;
  unsigned writes_left;  // then it behaves as if killed: writes and callbacks stop
  const std::vector<std::string> capabilities{"translate"};
  Tenants tenants;
  Status checked;
  Restored restored;
  unsigned left = 0;
  std::deque<std::function<void()>> posted;
  Registry registry{SipKey{1, 2}, {.admission = {.storage = [this] { return journal.ready(); }}}};
  Programmer programmer;
  NoHops hops;
  NextHopTable next_hops{programmer, hops, registry.contacts, {}};
  Peers peers{next_hops, programmer.router()};
  Forwarding forwarding{registry.agents(), registry.directory.admission().shares().hosts,
                        next_hops,         peers,
                        programmer,        {}};
  Journal::Post post = [this](std::function<void()> work) { posted.push_back(std::move(work)); };
  Journal::Clock clock = [this] { return now; };
  Journal journal{registry, peers,
                  [this](const store::WriteBatch& batch, const std::function<void(Status)>& done) {
                    if (writes_left == 0) return;
                    --writes_left;
                    done(index.write(batch));
                  },
                  post, clock};
  AbsentTenants keeper{registry, peers, tenants, journal, [this] { return seen->snapshot(); },
                       post,     clock};
};

}  // namespace sluice::controlplane
