// Workers see what the manager publishes in the tables as a whole, and nothing is freed or reused
// while a worker can still read it. The manager is the writer, and one worker is the reader.
#include "dataplane/table/tables.hpp"

#include <atomic>
#include <memory>

#include "dataplane/pipeline/police.hpp"
#include "dataplane/pipeline/turn.hpp"
#include "tests/ordering/checker.hpp"

namespace sluice::dataplane {

using ordering::fails_if_relaxed, ordering::fault_of, ordering::kRace;
using ordering::Protocol, ordering::require, ordering::yield;
using enum ordering::Operation;

class TableProtocol : public Protocol {
 protected:
  TableProtocol() {
    tables->readers.add(kWorker);
    tables->readers.online(kWorker);
  }

  virtual void burst() = 0;

  static IpAddress host(std::uint8_t number) { return IpAddress::v4(Big32(number)); }
  // Sets the adjacency of a host on port 0, and returns its slot.
  std::uint32_t set_host(std::uint8_t number, std::uint8_t mac) {
    Adjacency line{.l2 = {mac}, .state = AdjacencyState::kUp, .backup = kNoIndex};
    line.family = Family::kIpv4;
    store(line.destination.data(), Big32(number));
    const auto slot = tables->adjacencies.find_or_allocate({.destination = line.destination});
    require(slot.has_value(), "the adjacency table is full");
    tables->adjacencies.set(slot.value_or(0), line, 0);
    return slot.value_or(0);
  }
  void reclaim_all() {
    for (tables->reclaim(kAll); tables->pending() != 0; tables->reclaim(kAll))
      yield();
  }

  const std::unique_ptr<Tables> tables =
      *Tables::create({.adjacencies = 4, .groups = 4, .members = 4, .group_slots = 1024});

 private:
  static constexpr unsigned kWorker = 0;
  static constexpr unsigned kAll = 8;

  // The worker's loop, with a sleep after every second burst.
  void reader() final {
    Readers& readers = tables->readers;
    for (int round = 0; round < 2; ++round) {
      burst();
      readers.quiescent(kWorker);
      burst();
      readers.offline(kWorker);
      readers.online(kWorker);
    }
    burst();
    readers.offline(kWorker);
  }
};

// Routes, rules and trace filters are published and retired in the same way.
class Snapshot : public TableProtocol {
  void writer() override {
    next_->sync_id = 1;
    tables->publish(std::move(next_));
    reclaim_all();
  }
  void burst() override {
    require(tables->forwarding.load(std::memory_order_acquire)->sync_id <= 1, "a wrong snapshot");
  }

  std::unique_ptr<ForwardingState> next_ =
      std::make_unique<ForwardingState>(*tables->forwarding.load());
};

TEST(TableOrder, ASnapshotIsCompleteAndOutlivesItsReaders) {
  EXPECT_EQ(fault_of<Snapshot>(), "");
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Tables::publish", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Snapshot::burst", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Readers::start", kFullFence, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Readers::passed", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Readers::quiescent", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Readers::quiescent", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Readers::offline", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Readers::online", kFence, kRace));
  EXPECT_TRUE(fails_if_relaxed<Snapshot>("Readers::online", kFullFence, kRace));
}

// A route moves to another host, and a third host gets the slot of the first. The worker keeps a
// copy of the route between bursts. An atomic action takes the place of rte_hash, whose writer is
// compiled into DPDK's library.
class MovedRoute : public TableProtocol {
 public:
  static constexpr const char* kOldRoute = "the worker has seen a change, but not its route";

 private:
  void writer() override {
    route_.store(set_host(2, 2), std::memory_order_release);
    tables->changes.note(Id{});
    tables->adjacencies.erase(first_);
    reclaim_all();
    require(set_host(3, 3) == first_, "the slot is not reused");
  }
  void burst() override {
    if (const std::uint64_t count = tables->changes.count(); count != seen_) {
      seen_ = count;
      copy_ = route_.load(std::memory_order_acquire);
      require(copy_ != first_, kOldRoute);
    }
    const Adjacency& line = tables->adjacencies.at(copy_);
    if (AdjacencyTable::state(line) == AdjacencyState::kUp)
      require(line.l2[0] != 3, "a message goes to the third host");
  }

  const std::uint32_t first_ = set_host(1, 1);
  std::atomic<std::uint32_t> route_ = first_;
  std::uint32_t copy_ = first_;
  std::uint64_t seen_ = 0;
};

TEST(TableOrder, ACopiedRouteNeverLeadsToAReusedSlot) {
  EXPECT_EQ(fault_of<MovedRoute>(), "");
  EXPECT_TRUE(fails_if_relaxed<MovedRoute>("RouteChanges::note", kStore, MovedRoute::kOldRoute));
  EXPECT_TRUE(fails_if_relaxed<MovedRoute>("RouteChanges::count", kLoad, MovedRoute::kOldRoute));
  EXPECT_TRUE(fails_if_relaxed<MovedRoute>("Readers::passed", kLoad, kRace));
}

// A host gets another MAC address while the worker sends to it.
class ChangedAdjacency : public TableProtocol {
  void writer() override { set_host(1, 2); }
  void burst() override {
    const Adjacency& line = tables->adjacencies.at(slot_);
    if (AdjacencyTable::state(line) == AdjacencyState::kUp)
      require(line.l2[0] != 0, "the worker reads no MAC address");
  }

  const std::uint32_t slot_ = set_host(1, 1);
};

TEST(TableOrder, AnAdjacencyChangesOnlyWhileNoWorkerSendsToIt) {
  using Checked = ChangedAdjacency;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("AdjacencyTable::store_state", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("AdjacencyTable::state", kLoad, kRace));
  EXPECT_TRUE(fails_if_relaxed<Checked>("Readers::await_responsive", kLoad, kRace));
}

// Source guard reads an adjacency in any state, and so also while its content is rewritten. Here a
// host with one way gets a set of ways, and then another MTU.
class GuardedSource : public TableProtocol {
  void writer() override {
    const Ways ways{.ports = 0b11};
    Adjacency line = tables->adjacencies.at(slot_);
    tables->adjacencies.set(slot_, line, 0, &ways);
    line.mtu = 9000;
    tables->adjacencies.set(slot_, line, 0, &ways);
  }
  void burst() override {
    const Action route(ActionKind::kAdjacency, slot_, 0, 0, 0);
    require(source_matches(*tables, route, 0, host(1), 0, 0), "source guard denies the host");
  }

  const std::uint32_t slot_ = set_host(1, 1);
};

TEST(TableOrder, SourceGuardAcceptsAHostWhileItsAdjacencyChanges) {
  EXPECT_EQ(fault_of<GuardedSource>(), "");
  EXPECT_TRUE(fails_if_relaxed<GuardedSource>("AdjacencyTable::store_port", kStore, kRace));
  EXPECT_TRUE(fails_if_relaxed<GuardedSource>("AdjacencyTable::port", kLoad, kRace));
}

// A group has one slot, whose member is replaced in place.
template <bool kUsesTurns>
class ReplacedMember : public TableProtocol {
 public:
  static constexpr const char* kNoMember = "the group has no usable member";

  ReplacedMember() {
    tables->group_slots.define(group_, {.room = 1}, 0);
    put_member(1);
    tables->group_slots.set_count(group_, 1);
  }

 private:
  void put_member(std::uint8_t name) {
    const std::uint32_t member = tables->members.find_or_allocate({.id = {{name}}}).value_or(0);
    tables->set_member(member, Action(ActionKind::kLocal, 0, 0, 0, 0), true, 0);
    tables->group_slots.write(group_, 0, {&member, 1});
  }

  void writer() override { put_member(2); }
  void burst() override {
    const GroupSlots& slots = tables->group_slots;
    const std::uint32_t member =
        kUsesTurns ? turns_.next(group_) : slots.member(slots.slots(group_).first);
    require(tables->members.at(member).kind() == ActionKind::kLocal, kNoMember);
    require(!tables->members.id(member).is_nil(), "the member has no id");
  }

  const std::uint32_t group_ = tables->group_slots.find_or_allocate(Id{}).value_or(0);
  Turns turns_{*Turns::allocate(kAnyNode), tables->group_slots, 0};
};

TEST(TableOrder, ANewMemberIsUsableAsSoonAsItsSlotNamesIt) {
  using Checked = ReplacedMember<true>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("GroupSlots::write", kStore, Checked::kNoMember));
  EXPECT_TRUE(fails_if_relaxed<Checked>("Turns::refill", kFence, Checked::kNoMember));
}

TEST(TableOrder, ANewMemberIsAlsoUsableOnTheGeneralPath) {
  using Checked = ReplacedMember<false>;
  EXPECT_EQ(fault_of<Checked>(), "");
  EXPECT_TRUE(fails_if_relaxed<Checked>("GroupSlots::member", kLoad, Checked::kNoMember));
}

}  // namespace sluice::dataplane
