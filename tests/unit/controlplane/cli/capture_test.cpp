// The options, filters and output of `port capture`. tests/e2e/server/capture.sh adds a dataplane.
#include <gtest/gtest.h>
#include <pcap/pcap.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "controlplane/cli/capture/filter.hpp"
#include "controlplane/cli/capture/writer.hpp"
#include "controlplane/cli/shell/parse.hpp"
#include "fixture.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::cli::capture_test {
namespace {

bool matches_arp(const std::string& text, const std::vector<std::uint8_t>& tag) {
  std::vector<std::uint8_t> frame(12);
  frame.insert(frame.end(), tag.begin(), tag.end());
  frame.insert(frame.end(), {8, 6});
  frame.resize(60);
  const auto filter = compile_capture_filter(text).value();
  return ::bpf_filter(reinterpret_cast<const bpf_insn*>(filter.data()), frame.data(), 60, 60) != 0;
}

TEST(PortCapture, AFilterIgnoresVlanTagsUnlessItMentionsThem) {
  using Tag = std::vector<std::uint8_t>;
  for (const Tag& tag : {Tag{}, Tag{0x81, 0, 0, 7}, Tag{0x88, 0xa8, 0, 7}}) {
    EXPECT_TRUE(matches_arp("", tag));
    EXPECT_TRUE(matches_arp("udp or arp", tag));
    EXPECT_FALSE(matches_arp("not arp", tag));
    EXPECT_EQ(matches_arp("vlan 7 and arp", tag), !tag.empty());
  }
}

TEST(PortCapture, ABadFilterIsAUsageError) {
  for (const char* filter : {"udp prot 7", "port 70000", "arp) or (udp", "inbound"}) {
    const auto ran = run_words({"port", "capture", "agents", filter, "-w", "-"});
    EXPECT_EQ(ran.status, kWrongUsage) << filter;
    EXPECT_TRUE(ran.err.contains("invalid filter")) << ran.err;
  }
}

TEST(PortCapture, AcceptsTheShortOptionsOfTcpdump) {
  const std::vector<std::string> words{"port", "capture", "-c5", "p1", "not", "arp", "-w", "-"};
  const auto args = parse(words).value();
  EXPECT_EQ(args.number("count"), 5U);
  EXPECT_EQ(args.text("write"), "-");
  EXPECT_EQ(args.all("FILTER"), (std::vector<std::string>{"not", "arp"}));
  EXPECT_EQ(run_words({"complete", "--", "sluice port capture p1 -w "}).out,
            run_words({"complete", "--", "sluice --config "}).out);
}

TEST(PortCapture, AnOldDataplaneNeedsARestart) {
  FakeControlPlane router;
  fill(router.state());
  const auto run_dir = std::filesystem::path(router.socket()).parent_path();
  std::ofstream(run_dir / "dataplane.lock") << "1\n";
  const auto ran = router.run({"port", "capture", "agents", "-w", run_dir / "out"});
  EXPECT_EQ(ran.status, kFailed);
  EXPECT_TRUE(ran.err.contains("too old to capture packets")) << ran.err;
  EXPECT_FALSE(exists(run_dir / "out"));
}

TEST(PortCapture, TheWriterOutlastsAReaderThatHangsAndExits) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe(ends.data()), 0);
  const UniqueFd output(ends[1]);
  CaptureWriter writer(output.get(), "a pipe", std::array{std::string("p1")}, 1000);
  while (writer.has_space())
    writer.add_frame({.direction = link::CaptureDirection::kSent}, std::string(1000, 'x'));
  EXPECT_TRUE(writer.flush(0));
  EXPECT_GT(writer.frames_written(), 0U);
  EXPECT_LT(writer.frames_written(), writer.frames_added());
  EXPECT_FALSE(writer.reader_has_left());
  ::close(ends[0]);
  EXPECT_TRUE(writer.flush(0));
  EXPECT_TRUE(writer.reader_has_left());
}

}  // namespace
}  // namespace sluice::cli::capture_test
