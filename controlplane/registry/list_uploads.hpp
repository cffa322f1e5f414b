// Finds the capabilities of a registration that only has their digest (LongList in agent.proto).
// The registry knows them if they have not changed. Otherwise this class collects them in parts,
// and keeps them until the agent is registered. Senders must be authenticated, but their data is
// untrusted. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/registry/agent_table.hpp"
#include "controlplane/registry/leases.hpp"

namespace sluice::controlplane {

class ListUploads {
 public:
  // No tenant may have more uploads than remain free.
  static constexpr std::size_t kMaxUploads = 512;

  explicit ListUploads(const AgentTable& agents) : agents_(agents) {}

  // Returns the list if the agent is registered with it, or has sent all of it.
  std::optional<std::vector<std::string>> find(const Requester& who, std::string_view digest) const;
  // Begins or continues an upload, and returns how many bytes have arrived. Returns nullopt if
  // there is no room, or if the agent has sent a later registration.
  std::optional<std::size_t> open(const Requester& who, std::string_view digest,
                                  std::uint64_t now_ns);
  // Ignores a part that does not continue the agent's open upload.
  void add(const Requester& who, std::string_view digest, std::size_t offset,
           std::string_view part);
  // Call this when a registration has been accepted.
  void close(const Requester& who);

 private:
  struct Upload {
    std::string digest;
    std::string text;
    std::uint64_t timestamp_ns = 0;  // of the latest registration
    std::uint64_t opened_ns = 0;     // when that registration arrived
  };

  bool make_room(std::uint16_t tenant, std::uint64_t now_ns);

  const AgentTable& agents_;
  std::map<std::pair<std::uint16_t, Id>, Upload> uploads_;  // by tenant and agent
};

}  // namespace sluice::controlplane
