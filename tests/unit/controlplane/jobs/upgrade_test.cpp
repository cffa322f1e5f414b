// Opens a dump that release 0.5.0 has written with this fixture. Its jobs have the keys 1 to 4, and
// are done, failed, running with a checkpoint, and delayed by 1000 s.
#include <fstream>
#include "tests/support/source_tree.hpp"
#include "tests/unit/controlplane/jobs/fixture.hpp"

namespace sluice::jobs::simulated {
namespace {

class JobsOfEarlierRelease : public Jobs {
 protected:
  void load_dump(bool is_backup) {
    daemon_.reset();
    drop_tables();
    std::filesystem::remove(world_.database.expected_file);
    std::ifstream dump(test::source_path("tests/unit/controlplane/jobs/release_0_5.sql"));
    for (std::string line; std::getline(dump, line);) {
      while (url_ != nullptr && line.contains(",X'"))
        line.replace(line.find(",X'"), 3, ",'\\x");
      sql(line.c_str());
    }
    if (is_backup) sql("UPDATE sluice_head SET restored = 1");
    restart();
    for (const char* payload : {"first", "second", "third", "fourth"})
      ids_.push_back(submit("", payload));
  }
  void finish_all() {
    EXPECT_EQ(ask("result", ids_[0]).bytes, "result");
    EXPECT_EQ(field(ids_[1], "code"), "400");
    EXPECT_EQ(ask("payload", ids_[1]).bytes, "second");
    for (const std::string& id : ids_)
      ask("retry", id);
    run(30'000);
    finish(ids_[1]);
    EXPECT_EQ(ask("load", attempt(ids_[2], accept(ids_[2]))).bytes, "half");
    finish(ids_[2]);
    EXPECT_EQ(field(ids_[3], "obstacle"), "it is not due yet");
    run(1'000'000);
    finish(ids_[3]);
    for (const std::string& id : ids_)
      EXPECT_EQ(field(id), "done");
  }

  std::vector<std::string> ids_;
};

TEST_F(JobsOfEarlierRelease, ContinueInTheirDatabase) {
  load_dump(false);
  EXPECT_EQ(field(ids_[2]), "waiting");
  finish_all();
}

TEST_F(JobsOfEarlierRelease, FreeAllTheirSpaceWhenTheyAreDeleted) {
  load_dump(false);
  for (const std::string& id : ids_)
    EXPECT_EQ(ask("delete", id).code, 200);
  EXPECT_EQ(daemon_->broker.active()->ledger.usage().tenants().at(1).bytes, 0);
}

TEST_F(JobsOfEarlierRelease, AreListedFromACursorOfThatRelease) {
  load_dump(false);
  const std::string added = submit();
  std::string listed;
  for (std::string next = "3"; !next.empty();) {
    Answer page = daemon_->ask("op=list&limit=1&after=" + next);
    std::string_view lines = page.bytes;
    listed += take_line(lines).value_or(Fields())["id"];
    next = page.fields["next"];
  }
  EXPECT_EQ(listed, ids_[3] + added);
}

TEST_F(JobsOfEarlierRelease, CanBeRetriedAfterARestore) {
  load_dump(true);
  EXPECT_EQ(field(ids_[2]), "failed");
  finish_all();
}

}  // namespace
}  // namespace sluice::jobs::simulated
