// The files that tell gateways about rules and policies while the control plane is down.
#include "controlplane/app/binding_files.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "sluice/agent/binding_file.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::controlplane::binding_files_test {
namespace {

using agent::Binding;

class BindingFilesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(directory_.data()), nullptr);
    std::filesystem::create_directory(directory_ + "/local");
    config_.router.run_dir = directory_;
    config_.ports.emplace_back().name = "web";
    config_.ports.back().gateway = true;
    book_.on_choice([this](std::string_view) { files_.withdraw(); });
    tenants_[1].name = "one";
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  void publish() { files_.publish(config_, tenants_, book_); }
  std::string path() const { return directory_ + "/local/web.bindings"; }
  Binding saved(std::uint16_t tenant, std::string_view name = "mcp/shop") const {
    return agent::binding_file::find(read_data(path(), 4096).value_or(""), tenant,
                                     id_of_name(name));
  }
  void add_policy() {
    ASSERT_TRUE(book_.put(Expression::parse("mcp/shop").value(),
                          {.tenant = 1,
                           .origin = AddressOrigin::kCommand,
                           .settings = {.policy = GroupPolicy::kHash}}));
  }

  std::string directory_ = ::testing::TempDir() + "bindings-XXXXXX";
  config::Config config_;
  Tenants tenants_;
  AddressBook book_;
  BindingFiles files_;
};

TEST_F(BindingFilesTest, EachTenantHasItsRulesAndThePoliciesThatItCanReach) {
  add_policy();
  tenants_[2].allow = {1};
  tenants_[4].allow = {1};
  tenants_[4].bindings[id_of_name("mcp/shop")] = Binding::kSteered;
  tenants_[13].bindings[Id{}] = Binding::kSteered;
  publish();
  EXPECT_EQ(saved(1), Binding::kBound);
  EXPECT_EQ(saved(1, "mcp/bank"), Binding::kFree);
  EXPECT_EQ(saved(2), Binding::kBound);
  EXPECT_EQ(saved(3), Binding::kFree);
  EXPECT_EQ(saved(4), Binding::kSteered);
  EXPECT_EQ(saved(13, "mcp/bank"), Binding::kSteered);
  EXPECT_EQ(std::filesystem::status(path()).permissions(), std::filesystem::perms::owner_read);
}

TEST_F(BindingFilesTest, ACrashDuringAChangeLeavesNoOutdatedFile) {
  publish();
  add_policy();
  EXPECT_EQ(saved(1), Binding::kSteered);
  publish();
  ASSERT_TRUE(book_.remove(id_of_name("mcp/shop"), 1, AddressOrigin::kCommand));
  publish();
  EXPECT_EQ(saved(1), Binding::kFree);
  book_.configure({});
  EXPECT_EQ(saved(1), Binding::kSteered);
}

TEST_F(BindingFilesTest, AFailedWriteRemovesTheFileOfAnEarlierProcessAndIsRetried) {
  BindingFiles().publish(config_, tenants_, book_);
  EXPECT_EQ(saved(1), Binding::kFree);
  std::filesystem::create_directory(path() + ".new");
  publish();
  EXPECT_EQ(saved(1), Binding::kSteered);
  std::filesystem::remove(path() + ".new");
  publish();
  EXPECT_EQ(saved(1), Binding::kFree);
}

}  // namespace
}  // namespace sluice::controlplane::binding_files_test
