// The dataplane's end of one connection, without a dataplane: the test fills the rings of the
// region, and then answers the control plane's Hello. One thread.
#pragma once

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cstring>
#include <string>

#include "sluice/base/unique_fd.hpp"
#include "sluice/link/region.hpp"
#include "sluice/link/status.hpp"

namespace sluice::controlplane {

template <class T>
struct SharedMemory {
  SharedMemory() : file(::memfd_create("sluice-test", MFD_CLOEXEC | MFD_ALLOW_SEALING)) {
    EXPECT_EQ(::ftruncate(file.get(), sizeof(T)), 0);
    EXPECT_EQ(::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW), 0);
    void* memory = ::mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
    EXPECT_NE(memory, MAP_FAILED);
    at = static_cast<T*>(memory);
  }
  ~SharedMemory() { ::munmap(at, sizeof(T)); }
  SharedMemory(const SharedMemory&) = delete;
  SharedMemory& operator=(const SharedMemory&) = delete;

  UniqueFd file;
  T* at = nullptr;
};

class FakeDataplane {
 public:
  explicit FakeDataplane(const std::string& path)
      : listener_(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    EXPECT_LT(path.size(), sizeof address.sun_path);
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    EXPECT_EQ(::bind(listener_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address),
              0);
    EXPECT_EQ(::listen(listener_.get(), 4), 0);
    region_.at->magic = link::kRegionMagic;
    region_.at->layout_version = link::kLayoutVersion;
    region_.at->bytes = sizeof(link::Region);
    status_.at->magic = link::kStatusMagic;
    status_.at->version = link::kStatusVersion;
    status_.at->bytes = sizeof(link::StatusRegion);
  }

  void send(const link::Event& event) {
    bool ok = true;
    EXPECT_EQ(events_.push(&event, 1, ok), 1u);
  }
  void send(const link::SlotHeader& header, const std::string& data = {}) {
    link::Slot slot{};
    std::memcpy(slot.data.data(), data.data(), data.size());
    slot.header = header;
    bool ok = true;
    EXPECT_EQ(punts_.push(&slot, 1, ok), 1u);
  }
  // As if each command were applied as soon as it is written.
  void apply_everything() { region_.at->applied_sequence = UINT64_MAX; }

  // Answers the Hello of a control plane that has connected.
  void accept() {
    connection_ = UniqueFd(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    link::Hello hello{};
    ASSERT_EQ(::recv(connection_.get(), &hello, sizeof hello, 0), ssize_t{sizeof hello});
    link::Welcome welcome{};
    welcome.magic = link::kRegionMagic;
    welcome.layout_version = link::kLayoutVersion;
    iovec part{&welcome, sizeof welcome};
    const std::array<int, 4> files{region_.file.get(), status_.file.get(), wake_dataplane_.get(),
                                   wake_controlplane_.get()};
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof files)> control{};
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = control.data();
    message.msg_controllen = control.size();
    cmsghdr* rights = CMSG_FIRSTHDR(&message);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof files);
    std::memcpy(CMSG_DATA(rights), files.data(), sizeof files);
    ASSERT_EQ(::sendmsg(connection_.get(), &message, MSG_NOSIGNAL), ssize_t{sizeof welcome});
  }

 private:
  UniqueFd listener_;
  UniqueFd connection_;
  SharedMemory<link::Region> region_;
  SharedMemory<link::StatusRegion> status_;
  UniqueFd wake_dataplane_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  UniqueFd wake_controlplane_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  link::RingProducer<link::Event, link::EventRing::capacity> events_{region_.at->events};
  link::RingProducer<link::Slot, link::PuntRing::capacity> punts_{region_.at->punts};
};

}  // namespace sluice::controlplane
