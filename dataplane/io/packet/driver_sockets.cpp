#include "dataplane/io/packet/driver_sockets.hpp"

#include <net/if.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <array>
#include <fstream>
#include <map>
#include <string>

#include "dataplane/io/wires.hpp"

namespace sluice::dataplane {
namespace {

// Packet sockets ignore SO_RCVLOWAT, so this value can mark those that are claimed.
constexpr int kClaimedMark = 2;

// Returns the sockets by their inode numbers. Those of a dataplane that is being replaced are also
// open in this process, but their rings are not mapped.
std::map<std::string, int> unclaimed_sockets(unsigned ifindex) {
  std::array<char, IF_NAMESIZE> name{};
  if (::if_indextoname(ifindex, name.data()) == nullptr) return {};
  std::string mappings;
  std::getline(std::ifstream("/proc/self/maps"), mappings, '\0');
  std::map<std::string, int> found;
  for (const int socket : Wire{WireKind::kSockets, name.data(), -1}.descriptors()) {
    struct stat about{};
    int mark = 0;
    socklen_t bytes = sizeof mark;
    ::getsockopt(socket, SOL_SOCKET, SO_RCVLOWAT, &mark, &bytes);
    if (mark == kClaimedMark || ::fstat(socket, &about) != 0) continue;
    const std::string inode = std::to_string(about.st_ino);
    if (mappings.contains("socket:[" + inode + "]")) found[inode] = socket;
  }
  return found;
}

}  // namespace

// The driver creates its sockets in the order of its queues, and Linux lists packet sockets in the
// order of their creation. Descriptor numbers would not do, because other threads free lower ones.
std::vector<int> claim_driver_sockets(unsigned ifindex, std::size_t queues) {
  const auto unclaimed = unclaimed_sockets(ifindex);
  std::vector<int> sockets;
  std::ifstream list("/proc/self/net/packet");
  for (std::string line; sockets.size() < queues && std::getline(list, line);) {
    line.erase(line.find_last_not_of(' ') + 1);
    const auto found = unclaimed.find(line.substr(line.rfind(' ') + 1));  // the last column
    if (found == unclaimed.end()) continue;
    ::setsockopt(found->second, SOL_SOCKET, SO_RCVLOWAT, &kClaimedMark, sizeof kClaimedMark);
    sockets.push_back(found->second);
  }
  return sockets;
}

}  // namespace sluice::dataplane
