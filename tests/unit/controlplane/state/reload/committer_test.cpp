// A commit is all or nothing, also when the router or the disk refuses it, and one that nobody
// confirms goes away by itself.
#include "controlplane/state/reload/committer.hpp"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>

#include "sluice/base/names.hpp"

namespace sluice::controlplane {
namespace {

using std::chrono::milliseconds;

const std::string kOld = "dataplane: {workers: [1]}\nports: [{name: one, device: net_null0}]\n";
const std::string kNew = kOld + "log: {level: warn}\n";

class CommitterTest : public ::testing::Test {
 protected:
  CommitterTest() {
    std::string folder = (std::filesystem::temp_directory_path() / "sluice-commit-XXXXXX").string();
    EXPECT_NE(::mkdtemp(folder.data()), nullptr);
    folder_ = folder;
    std::ofstream(file()) << kOld;
    open(file());
  }
  ~CommitterTest() override {
    committer_.reset();
    std::filesystem::remove_all(folder_);
  }

  void open(const std::string& name) {
    const auto take = [this](std::optional<CheckedConfig> checked) {
      handed_ = std::move(checked);
      return reload();
    };
    committer_.emplace(name, Committer::Router{.check = [this](const auto&) { return check(); },
                                               .reload = take,
                                               .restart = [this] { return restart(); },
                                               .can_restart = [] { return Status(); }});
  }
  Result<std::vector<std::string>> check() const {
    if (!check_) return std::unexpected(check_.error());
    return std::vector<std::string>{"2 agents are cut off"};
  }
  Result<Committer::Differences> reload() {
    if (!refusal_.empty()) return fail(ErrorCode::kUnavailable, refusal_);
    if (read() == kOld && busy_.exchange(false)) return fail(ErrorCode::kUnavailable, "busy");
    loaded_ = read();
    if (loaded_ == kOld && back_ && !waits_) back_->set_value();
    if (!waits_) return Committer::Differences();
    return Committer::Differences{{.key = "dataplane.burst", .restart = "sluice-dataplane"}};
  }
  Status restart() {
    ++restarts_;
    if (loaded_ == kOld && back_) back_->set_value();
    return {};
  }
  std::string file() const { return folder_ + "/sluice.yaml"; }
  std::string read() const {
    std::ifstream in(file());
    return {std::istreambuf_iterator<char>(in), {}};
  }
  std::string commit(const std::string& text,
                     std::optional<std::chrono::nanoseconds> confirm = std::nullopt,
                     bool restart = false) {
    config::History history(file());
    {
      const auto lock = history.lock();
      EXPECT_TRUE(config::write_candidate(history, {.base = read(), .stem = {}, .text = text}));
    }
    const auto done =
        committer_->commit("candidate", {.confirm_within = confirm, .restart = restart});
    return done ? "" : done.error().message();
  }

  std::string folder_;
  Status check_;
  std::string refusal_;
  std::string loaded_;
  std::optional<CheckedConfig> handed_;
  std::atomic<bool> busy_ = false;  // refuses the old text once
  bool waits_ = false;              // a changed key waits for a restart
  int restarts_ = 0;
  std::optional<std::promise<void>> back_;
  std::optional<Committer> committer_;
};

TEST_F(CommitterTest, TheRouterTakesOverTheFile) {
  EXPECT_EQ(commit(kNew), "");
  EXPECT_EQ(loaded_, kNew);
  const auto back = committer_->roll_back(0, {});
  ASSERT_TRUE(back);
  EXPECT_EQ(back->notes, std::vector<std::string>{"2 agents are cut off"});
  EXPECT_EQ(loaded_, kOld);
  EXPECT_EQ(committer_->commit("candidate", {}).error().code(), ErrorCode::kNotFound);
}

TEST_F(CommitterTest, ARollbackNamesTheFilesThatStay) {
  std::ofstream(folder_ + "/fleet") << "a/b/c/d 1 10.0.0.2:7601\n";
  const std::string text = kOld + "tenants: [{id: 1, name: t}]\nagents-file: fleet\n";
  ASSERT_EQ(commit(text), "");
  std::ofstream(folder_ + "/fleet") << "a/b/c/e 1 10.0.0.2:7601\n";
  ASSERT_EQ(commit(text + "log: {level: warn}\n", std::chrono::hours(1)), "");
  ASSERT_TRUE(committer_->confirm());
  EXPECT_FALSE(std::filesystem::exists(file() + ".before-trial"));
  const auto back = committer_->roll_back(0, {});
  ASSERT_TRUE(back);
  EXPECT_TRUE(back->notes.back().contains("/fleet may have changed since revision 2"));
}

TEST_F(CommitterTest, TheRouterGetsWhatWasChecked) {
  std::ofstream(folder_ + "/fleet") << "a/b/c/d 1 10.0.0.2:7601\n";
  const std::string text = kOld + "tenants: [{id: 1, name: t}]\nagents-file: fleet\n";
  ASSERT_EQ(commit(text), "");
  ASSERT_TRUE(handed_);
  EXPECT_EQ(handed_->text, id_of_name(text));
  EXPECT_EQ(handed_->config.file_agents.size(), 1U);
}

TEST_F(CommitterTest, ARouterWhoseFileIsALinkFromElsewhereReadsTheFilesBesideTheLink) {
  std::filesystem::create_directory(folder_ + "/etc");
  std::filesystem::create_symlink(file(), folder_ + "/etc/sluice.yaml");
  open(folder_ + "/etc/sluice.yaml");
  std::ofstream(folder_ + "/etc/fleet") << "a/b/c/d 1 10.0.0.2:7601\n";
  const std::string text = kOld + "tenants: [{id: 1, name: t}]\nagents-file: fleet\n";
  ASSERT_EQ(commit(text), "");
  EXPECT_EQ(loaded_, text);
  ASSERT_TRUE(handed_);
  EXPECT_EQ(handed_->config.file_agents.size(), 1U);
  EXPECT_TRUE(std::filesystem::is_symlink(folder_ + "/etc/sluice.yaml"));
}

TEST_F(CommitterTest, WhatIsRefusedChangesNothing) {
  EXPECT_NE(commit(kOld + "log: {level: loud}\n").find("log.level"), std::string::npos);
  check_ = fail(ErrorCode::kExhausted, "no room");
  EXPECT_EQ(commit(kNew), "no room");
  EXPECT_EQ(read(), kOld);
  check_ = {};
  refusal_ = "port in use";
  EXPECT_EQ(commit(kNew), "nothing was changed: port in use");
  EXPECT_EQ(read(), kOld);
  EXPECT_FALSE(config::History(file()).previous()) << "there is no trace of it";
}

TEST_F(CommitterTest, AFileThatWasEditedMeanwhile) {
  config::History history(file());
  {
    const auto lock = history.lock();
    ASSERT_TRUE(config::write_candidate(history, {.base = "other", .stem = {}, .text = kNew}));
  }
  EXPECT_EQ(committer_->commit("candidate", {}).error().code(), ErrorCode::kAlreadyExists);
  EXPECT_EQ(read(), kOld);
}

TEST_F(CommitterTest, WithoutAConfirmationTheOldTextComesBack) {
  committer_->start();
  back_.emplace();
  auto back = back_->get_future();
  EXPECT_EQ(commit(kNew, milliseconds(30)), "");
  EXPECT_EQ(back.wait_for(std::chrono::seconds(20)), std::future_status::ready);
  committer_->stop();
  EXPECT_EQ(read(), kOld);
}

TEST_F(CommitterTest, TheRouterIsAskedUntilItUsesTheOldTextAgain) {
  busy_ = true;
  committer_->start();
  back_.emplace();
  auto back = back_->get_future();
  EXPECT_EQ(commit(kNew, milliseconds(30)), "");
  EXPECT_EQ(back.wait_for(std::chrono::seconds(20)), std::future_status::ready);
  committer_->stop();
  EXPECT_EQ(loaded_, kOld);
}

TEST_F(CommitterTest, WhatACommitHasRestartedIsRestartedAgainWhenItGoesAway) {
  waits_ = true;
  EXPECT_EQ(commit(kNew, milliseconds(30), true), "");
  EXPECT_EQ(restarts_, 1);
  back_.emplace();
  auto back = back_->get_future();
  committer_->start();  // as the process does that the restart has started
  EXPECT_EQ(back.wait_for(std::chrono::seconds(20)), std::future_status::ready);
  committer_->stop();
  EXPECT_EQ(restarts_, 2);
  EXPECT_EQ(read(), kOld);
}

TEST_F(CommitterTest, AConfirmationKeepsTheNewText) {
  EXPECT_EQ(commit(kNew, std::chrono::hours(1)), "");
  EXPECT_NE(commit(kOld).find("has not been confirmed yet"), std::string::npos);
  EXPECT_FALSE(committer_->roll_back(0, {.confirm_within = std::chrono::hours(1)}));
  EXPECT_EQ(committer_->confirm()->revision, 2u);
  EXPECT_FALSE(committer_->confirm());
  EXPECT_EQ(read(), kNew);
}

}  // namespace
}  // namespace sluice::controlplane
