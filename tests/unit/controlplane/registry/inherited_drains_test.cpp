// A drain stays with an agent's name, and a new program that inherits it is reported.
#include <cstdlib>
#include <filesystem>
#include <string>

#include "controlplane/state/records/inherited_drains_file.hpp"
#include "sluice/base/traits.hpp"
#include "tests/unit/controlplane/registry/inband_fixture.hpp"

namespace sluice::controlplane::inherited_drains_test {
namespace {

const std::string kName = "a/b/c/1";

class InheritedDrainsTest : public InBandTest {
 protected:
  InheritedDrainsTest() {
    arrive(kName, 7, "10.0.0.2:1");
    drain(true);
  }

  InBand::Outcome arrive(const std::string& name, std::uint64_t program, const char* from,
                         bool is_arriving = false) {
    agent::Register body;
    body.set_name(name);
    body.add_capabilities("echo");
    body.set_incarnation(program);
    body.set_arriving(is_arriving);
    now_ns_ += kNsPerMs;
    return inband_.handle(parse_endpoint(from).value_or(Endpoint{}),
                          message(name, body.SerializeAsString(), {}), now());
  }
  bool warns(const InBand::Outcome& outcome) {
    const auto reply = parse<agent::RegisterReply>(outcome, MessageType::kRegisterReply);
    EXPECT_EQ(reply.status(), agent::OK);
    return reply.message().contains("sluice agent drain --stop");
  }
  std::uint32_t slot() const { return registry_.agents().find(id_of_name(kName)); }
  void drain(bool is_drained) {
    ASSERT_TRUE(registry_.directory.set_capability(slot(), std::string(kDrainingName), is_drained));
  }
  bool is_reported() const { return registry_.inherited_drains.all().contains(id_of_name(kName)); }
};

TEST_F(InheritedDrainsTest, ANewProgramIsReportedUntilTheDrainEnds) {
  const auto outcome = arrive(kName, 8, "10.0.0.2:2");
  EXPECT_TRUE(outcome.warn && outcome.log.contains("drain=inherited")) << outcome.log;
  EXPECT_TRUE(is_draining(registry_.agents(), slot()));
  arrive(kName, 8, "10.0.0.2:2");
  EXPECT_TRUE(is_reported());
  drain(false);
  drain(true);
  EXPECT_FALSE(is_reported());
}

TEST_F(InheritedDrainsTest, EachReplyWarnsTheNewProgramUntilTheOperatorDecides) {
  EXPECT_FALSE(warns(arrive(kName, 7, "10.0.0.2:1")));
  EXPECT_TRUE(warns(arrive(kName, 8, "10.0.0.2:2")));
  EXPECT_TRUE(warns(arrive(kName, 8, "10.0.0.2:2")));
  registry_.inherited_drains.confirm(id_of_name(kName));
  EXPECT_FALSE(warns(arrive(kName, 8, "10.0.0.2:2")));
}

TEST_F(InheritedDrainsTest, ARestartKeepsTheReportOnlyWhileTheAgentIsDrained) {
  std::string folder = ::testing::TempDir() + "drains-XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  const auto restored = [&] {
    InheritedDrains drains(registry_.agents());
    InheritedDrainsFile(folder, drains).save();
    return drains.all().size();
  };
  arrive(kName, 8, "10.0.0.2:2");
  InheritedDrainsFile(folder, registry_.inherited_drains).save();
  EXPECT_EQ(restored(), 1U);
  drain(false);
  EXPECT_EQ(restored(), 0U);
  drain(true);
  EXPECT_EQ(restored(), 0U) << "the outdated file has been replaced";
  std::filesystem::remove_all(folder);
}

TEST_F(InheritedDrainsTest, TheReportEndsWithTheAgent) {
  arrive(kName, 8, "10.0.0.2:1");
  EXPECT_TRUE(is_reported());
  ASSERT_TRUE(registry_.remove(id_of_name(kName), now()));
  EXPECT_FALSE(is_reported());
}

TEST_F(InheritedDrainsTest, MovesKeepTheDrainWithoutAReport) {
  arrive(kName, 7, "10.0.0.3:1");
  arrive(kName + ".stand-in-0123456789abcdef", 8, "10.0.0.4:1");
  arrive(kName, 9, "10.0.0.4:2", true);
  EXPECT_TRUE(is_draining(registry_.agents(), slot()));
  EXPECT_TRUE(registry_.inherited_drains.all().empty());
  arrive(kName, 10, "10.0.0.4:3", true);
  EXPECT_TRUE(is_reported()) << "no stand-in has announced this one";
}

}  // namespace
}  // namespace sluice::controlplane::inherited_drains_test
