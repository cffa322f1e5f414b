// A configuration file in a folder of its own, which tests change with `sluice config`. The
// folder is removed with the fixture. One command at a time.
#pragma once

#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "fixture.hpp"

namespace sluice::cli {

class EditedFile : public testing::Test {
 protected:
  using Words = std::vector<std::string>;

  EditedFile() {
    EXPECT_NE(::mkdtemp(folder_.data()), nullptr);
    router_.state().status.mutable_control_plane()->set_config_file(file());
  }
  ~EditedFile() override { std::filesystem::remove_all(folder_); }

  std::string file() const { return folder_ + "/sluice.yaml"; }
  void write(const std::string& text) const { std::ofstream(file()) << text; }
  std::string read() const {
    std::ifstream in(file());
    return {std::istreambuf_iterator<char>(in), {}};
  }
  // Runs `sluice config` without a control plane.
  Ran run(Words words) const {
    words.insert(words.begin(), {"--config", file(), "config"});
    return run_words(std::move(words));
  }
  std::string good(const Words& words) const {
    const auto ran = run(words);
    EXPECT_EQ(ran.status, kDone) << testing::PrintToString(words) << ": " << ran.err;
    return ran.out;
  }
  std::string refused(const Words& words) const {
    const auto ran = run(words);
    EXPECT_EQ(ran.status, kWrongUsage) << testing::PrintToString(words) << ": " << ran.out;
    return ran.err;
  }
  // Returns a line "KEY BEFORE AFTER" for each uncommitted change.
  std::string diff() const {
    const auto printed = nlohmann::json::parse(good({"--json", "diff"}));
    std::string lines;
    for (const auto& change : printed["changes"]) {
      lines += change["key"].get<std::string>() + " " + change["before"].get<std::string>() + " " +
               change["after"].get<std::string>() + "\n";
    }
    return lines;
  }

  FakeControlPlane router_;
  std::string folder_ = std::filesystem::temp_directory_path() / "sluice-edit-XXXXXX";
};

}  // namespace sluice::cli
