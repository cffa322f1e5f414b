// Lets the running dataplane add, remove and change ports (sluice/link/port_messages.hpp). A
// request waits for the answer to the one before. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "controlplane/routing/link/link.hpp"
#include "sluice/base/unique_fd.hpp"
#include "sluice/link/port_messages.hpp"

namespace sluice::controlplane {

class LivePorts {
 public:
  explicit LivePorts(Link& link) : link_(link) {}

  // Whether the connected dataplane supports changes of its ports.
  bool are_possible() const;

  bool are_changing() const { return done_ != nullptr; }

  // Asks the dataplane for the ports in a text (config/load/ports_request.hpp). `done` is called
  // once; kRefused also means that the connection was lost or the dataplane is not responding.
  using Done = std::function<void(const link::PortsAnswer& answer)>;
  void request(const std::string& text, Done done);

  // Returns true if the dataplane has finished a change whose request had already timed out. Its
  // ports may then differ from the configured ones.
  bool on_event(const link::Event& event);
  void on_state(LinkState state);
  void tick(std::uint64_t now_ns);

 private:
  void finish(const link::PortsAnswer& answer);
  void refuse(std::string why) { finish({link::PortsOutcome::kRefused, std::move(why)}); }

  Link& link_;
  link::ObjectId id_{};
  UniqueFd file_;  // the wanted ports, then the answer
  Done done_;      // empty: no request is running
  std::uint64_t answer_by_ns_ = 0;
};

}  // namespace sluice::controlplane
