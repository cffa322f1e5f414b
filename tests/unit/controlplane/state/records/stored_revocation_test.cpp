#include "controlplane/state/records/stored_revocation.hpp"

#include <gtest/gtest.h>

#include <deque>
#include <memory>

#include "controlplane/state/records/restore.hpp"
#include "controlplane/state/records/tenant_deletion.hpp"
#include "controlplane/store/route_tables.hpp"
#include "tests/support/fault_fs.hpp"
#include "tests/unit/controlplane/state/records/no_hops.hpp"

namespace sluice::controlplane::stored_revocation_test {
namespace {

// The part of a control plane that keeps revocations.
class Keeper {
 public:
  explicit Keeper(store::Index& index) : index_(index) {
    damaged = restore_revocations(index.snapshot(), registry.revocations, journal_).value_or(99);
  }
  Status write() {
    for (; !posted_.empty(); posted_.pop_front())
      posted_.front()();
    return journal_.ready();
  }
  // Returns the number of records that were deleted.
  std::uint64_t delete_tenant(std::uint16_t tenant, const Tenants& configured) {
    TenantDeletion deletion(
        tenant, registry, configured, index_, [](const std::function<void()>& work) { work(); },
        [this] { return write(); });
    EXPECT_TRUE(deletion.run({}));
    return deletion.records();
  }

  Registry registry{SipKey{1, 2}};
  std::uint64_t damaged = 0;

 private:
  store::Index& index_;
  std::deque<std::function<void()>> posted_;
  Programmer programmer_;
  NoHops hops_;
  NextHopTable next_hops_{programmer_, hops_, registry.contacts, {}};
  Peers peers_{next_hops_, programmer_.router()};
  Journal journal_{registry, peers_,
                   [this](const store::WriteBatch& batch, const std::function<void(Status)>& done) {
                     done(index_.write(batch));
                   },
                   [this](std::function<void()> work) { posted_.push_back(std::move(work)); },
                   [] { return Time{}; }};
};

class StoredRevocations : public ::testing::Test {
 protected:
  // Begins with the store of a release that has no table for them.
  void SetUp() override {
    auto tables = route_tables();
    std::erase_if(tables, [](const auto& table) { return table.id == kRevocationsTable; });
    ASSERT_TRUE(store::Index::open(fs_, {.directory = "/store", .tables = tables}));
    auto opened = store::Index::open(fs_, {.directory = "/store", .tables = route_tables()});
    ASSERT_TRUE(opened);
    index_ = std::move(*opened);
    Keeper first(*index_);
    for (const std::uint16_t tenant : {std::uint16_t{1}, std::uint16_t{2}}) {
      ASSERT_TRUE(first.registry.revocations.revoke({Revoked::parse("a/b/c").value_or(Revoked{})},
                                                    {.tenant = tenant, .user = "root"}));
    }
    ASSERT_TRUE(first.write());
  }

  test::FaultFs fs_;
  std::unique_ptr<store::Index> index_;
};

TEST_F(StoredRevocations, GoOnlyWithATenantThatIsNoLongerConfigured) {
  EXPECT_EQ(Keeper(*index_).delete_tenant(2, {{2, {.name = "two"}}}), 0U);
  EXPECT_EQ(Keeper(*index_).registry.revocations.in_force(2), 1U);
  EXPECT_EQ(Keeper(*index_).delete_tenant(2, {}), 1U);
  EXPECT_EQ(Keeper(*index_).registry.revocations.in_force(2), 0U);
  EXPECT_EQ(Keeper(*index_).registry.revocations.in_force(1), 1U);
}

TEST_F(StoredRevocations, AnInvalidRecordCostsNoOther) {
  store::WriteBatch batch;
  batch.put(kRevocationsTable, 1, std::vector<std::uint8_t>{'x'}, encode_revocation({}));
  ASSERT_TRUE(index_->write(batch));
  const Keeper next(*index_);
  EXPECT_EQ(next.damaged, 1U);
  EXPECT_EQ(next.registry.revocations.in_force(), 2U);
}

TEST(StoredRevocation, TheLaterRecordHasTheGreaterBytes) {
  const Revocation ascending[] = {{255, true, 9, 9, "z"}, {256, false, 9, 9, "z"},
                                  {256, true, 0, 9, "z"}, {256, true, 1, 0, "z"},
                                  {256, true, 1, 1, "a"}, {256, true, 1, 1, "\xc3\xa4"}};
  for (std::size_t i = 1; i < std::size(ascending); ++i) {
    EXPECT_TRUE(ascending[i - 1] < ascending[i]) << i;
    EXPECT_LT(encode_revocation(ascending[i - 1]), encode_revocation(ascending[i])) << i;
  }
}

}  // namespace
}  // namespace sluice::controlplane::stored_revocation_test
