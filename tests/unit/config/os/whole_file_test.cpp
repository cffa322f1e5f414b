#include "config/os/whole_file.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "sluice/base/unique_fd.hpp"

namespace sluice::config {
namespace {

namespace fs = std::filesystem;

class WholeFileTest : public ::testing::Test {
 protected:
  WholeFileTest() { fs::create_directories(folder_); }
  ~WholeFileTest() override { fs::remove_all(folder_); }

  static Status save(const fs::path& path, const std::string& text) {
    auto file = WholeFile::create(path);
    if (!file) return std::unexpected(file.error());
    if (auto ok = file->write(text); !ok) return ok;
    return file->commit();
  }
  static std::string text_of(const fs::path& path) {
    std::stringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
  }
  std::size_t files() const {
    return static_cast<std::size_t>(
        std::distance(fs::directory_iterator(folder_), fs::directory_iterator()));
  }

  const fs::path folder_ = fs::temp_directory_path() / ("whole-file-" + std::to_string(::getpid()));
};

TEST_F(WholeFileTest, ReplacesAFile) {
  std::ofstream(folder_ / "one") << "before";
  ASSERT_TRUE(save(folder_ / "one", "after"));
  EXPECT_EQ(text_of(folder_ / "one"), "after");
  EXPECT_EQ(files(), 1U);
}

TEST_F(WholeFileTest, KeepsTheReadersOfAnAcl) {
  // In the kernel's format: user::rw-, user:SELF:r--, group::---, mask::r--, other::---
  using Acl = std::array<std::uint32_t, 11>;
  const Acl acl = {2, 0x60001, ~0U, 0x40002, ::getuid(), 0x4, ~0U, 0x40010, ~0U, 0x20, ~0U};
  const char* name = "system.posix_acl_access";
  const std::string path = folder_ / "one";
  std::ofstream(path) << "before";
  const bool has_acls = ::setxattr(path.c_str(), name, acl.data(), sizeof acl, 0) == 0;
  auto file = WholeFile::create(path);
  ASSERT_TRUE(file && file->take_readers_of(path) && file->commit());
  Acl kept{};
  ::getxattr(path.c_str(), name, kept.data(), sizeof kept);
  EXPECT_EQ(kept, has_acls ? acl : Acl{});
}

TEST_F(WholeFileTest, KeepsALinkAndReplacesItsFile) {
  std::ofstream(folder_ / "one") << "before";
  fs::create_symlink("one", folder_ / "link");
  ASSERT_TRUE(save(folder_ / "link", "after"));
  EXPECT_TRUE(fs::is_symlink(folder_ / "link"));
  EXPECT_EQ(text_of(folder_ / "one"), "after");
}

// As with --output /dev/stdout, or >(gzip > file) of the shell.
TEST_F(WholeFileTest, WritesToAPipe) {
  const auto pipe = folder_ / "pipe";
  ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
  const UniqueFd reader(::open(pipe.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  ASSERT_TRUE(save(pipe, "text"));
  EXPECT_TRUE(fs::is_fifo(pipe));
  std::string got(10, ' ');
  got.resize(static_cast<std::size_t>(std::max<ssize_t>(::read(reader.get(), got.data(), 10), 0)));
  EXPECT_EQ(got, "text");
  EXPECT_EQ(files(), 1U);
}

TEST_F(WholeFileTest, AddsToAnOpenDescriptor) {
  const UniqueFd file(::open((folder_ / "log").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  ASSERT_EQ(::write(file.get(), "one ", 4), 4);
  ASSERT_TRUE(save("/proc/self/fd/" + std::to_string(file.get()), "two"));
  EXPECT_EQ(text_of(folder_ / "log"), "one two");
}

TEST_F(WholeFileTest, RefusesADirectory) {
  const auto done = save(folder_, "text");
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code(), ErrorCode::kInvalidArgument);
}

}  // namespace
}  // namespace sluice::config
