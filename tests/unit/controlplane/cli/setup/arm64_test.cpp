// Setup on simulated arm64 servers and virtual machines.
#include "config/os/processor.hpp"
#include "fake_system.hpp"

namespace sluice::cli::setup::arm64 {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class SetupOnArm64 : public OnServer {
 protected:
  SetupOnArm64() {
    system_.put("/proc/cpuinfo",
                "processor\t: 0\nBogoMIPS\t: 50.00\nFeatures\t: fp asimd aes crc32\n"
                "CPU implementer\t: 0x41\nCPU architecture: 8\nCPU part\t: 0xd0c\n\n"
                "processor\t: 1\nCPU part\t: 0xd40");
  }

  bool is_virtual_with(const std::string& vendor, const std::string& product) {
    system_.put("/sys/class/dmi/id/sys_vendor", vendor);
    system_.put("/sys/class/dmi/id/product_name", product);
    return config::is_virtual_machine(system_.machine());
  }

  Wishes wishes_ = wish({"agents=eth1,10.0.0.1/24"});
};

TEST_F(SetupOnArm64, TheBootLoaderGetsParametersThatThisKernelKnows) {
  system_.add({.name = "eth1"});
  wishes_.boot_loader = true;
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_THAT(system_.line("/etc/default/grub.d/sluice.cfg"),
              HasSubstr("$GRUB_CMDLINE_LINUX iommu.passthrough=1 isolcpus=1 "));
  EXPECT_EQ(system_.driver(1), "vfio-pci");
}

TEST_F(SetupOnArm64, ARebootIsNoRemedyForAMissingIommu) {
  system_.add({.name = "eth1", .group = ""});
  for (const bool boot_loader : {false, true}) {
    wishes_.boot_loader = boot_loader;
    EXPECT_THAT(set_up(wishes_), AllOf(HasSubstr("enable the SMMU in the firmware"),
                                       HasSubstr("--no-iommu"), Not(HasSubstr("--boot-loader"))));
  }
  wishes_.no_iommu = true;
  EXPECT_EQ(set_up(wishes_), "");
  EXPECT_TRUE(system_.is_running());
}

TEST_F(SetupOnArm64, TheFirmwareShowsAVirtualMachine) {
  EXPECT_FALSE(config::is_virtual_machine(system_.machine()));
  EXPECT_TRUE(is_virtual_with("Amazon EC2", "c7g.large"));
  EXPECT_TRUE(is_virtual_with("Microsoft Corporation", "Virtual Machine"));
  EXPECT_TRUE(is_virtual_with("Google", "Google Compute Engine"));
  EXPECT_FALSE(is_virtual_with("Amazon EC2", "c7g.metal"));
  EXPECT_FALSE(is_virtual_with("Ampere(R)", "Mt. Collins"));
  system_.put("/proc/device-tree/compatible", "linux,dummy-virt");
  EXPECT_TRUE(is_virtual_with("", ""));
}

TEST_F(SetupOnArm64, AVirtualMachineGetsALongerWatchdogLimit) {
  system_.add({.name = "eth1"});
  system_.put("/sys/class/dmi/id/sys_vendor", "QEMU");
  ASSERT_EQ(set_up(wishes_), "");
  EXPECT_THAT(system_.machine().read(
                  "/etc/systemd/system/sluice-dataplane.service.d/10-sluice-virtual-machine.conf"),
              HasSubstr("\nWatchdogSec=180\n"));
}

TEST_F(SetupOnArm64, ReportsNameTheProcessorOfEitherArchitecture) {
  EXPECT_EQ(config::describe_processor(system_.machine()),
            "arm64 (implementer 0x41, part 0xd0c), 16 logical cores");
  system_.put("/proc/cpuinfo",
              "model\t\t: 17\nmodel name\t: AMD EPYC 9354\nflags\t\t: fpu hypervisor");
  EXPECT_EQ(config::describe_processor(system_.machine()),
            "AMD EPYC 9354, 16 logical cores, virtual machine");
}

}  // namespace
}  // namespace sluice::cli::setup::arm64
