// Checks whether the other routers still respond: sends link probes through the workers, reads the
// signs of life that the workers record, and has a LinkJudge for each link. A silent link is
// disabled from the next message on; the control plane is notified afterwards. A FlowCheck tests
// the flow ports on each link. Manager thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "dataplane/apply/event_sender.hpp"
#include "dataplane/apply/flow_check.hpp"
#include "dataplane/apply/link_judge.hpp"
#include "dataplane/apply/link_marks.hpp"
#include "dataplane/apply/transmitter.hpp"
#include "dataplane/table/peer_signs.hpp"
#include "sluice/base/rate_limit.hpp"

namespace sluice::dataplane {

class LinkProber {
 public:
  LinkProber(const BridgeOptions& options, EventSender& events);

  // Does what is due. `marks`: the links to probe. Returns whether a silent link is usable again.
  bool run(const LinkMarks& marks, std::uint64_t now_ns);
  // The latest time at which run() must be called (monotonic clock).
  std::uint64_t next_deadline_ns() const noexcept { return due_ns_; }
  // Notifies the other routers of an orderly stop of this one. Returns false if there are none.
  // Call this while the workers are still running, and several times, because messages can be lost.
  bool announce_stop();

 private:
  struct Link {
    LinkJudge judge;
    std::uint16_t udp_port;
    bool watched = false;       // the two values below have been read
    std::uint64_t message = 0;  // PeerSigns::message() and probe() at the last look
    std::uint64_t probe = 0;
    std::uint64_t tended_ns = 0;
    bool flows_announced = false;
    bool flows_inherited = false;  // they were open before, and no probe has arrived since
    FlowCheck flows{};
  };
  using Links = std::map<std::uint32_t, Link>;  // by slot of the adjacency

  void adopt(const LinkMarks& marks, std::uint64_t now_ns);
  std::uint64_t late_ns(std::uint64_t now_ns);
  void tend(std::uint32_t slot, Link& link, const PeerSigns& signs, std::uint64_t late_ns);
  void read_signs(Link& link, const PeerSigns& signs) const;
  std::uint64_t time_of(std::uint64_t tsc) const;
  void check_flows(std::uint32_t slot, Link& link, const PeerSigns& signs);
  // With `flow`, sends a flow probe from the flow port with that index.
  void send(std::uint32_t slot, const Link& link, LinkProbe probe,
            std::optional<std::size_t> flow = {});
  void tell(std::uint32_t slot, const Link& link, bool again);

  BridgeOptions options_;
  Tables& tables_;
  EventSender& events_;
  Transmitter transmitter_;
  Links links_;
  std::uint64_t adopted_ = 0;          // LinkMarks::changes() of links_
  std::vector<std::uint64_t> loops_;   // of each worker at the last run
  std::vector<std::uint64_t> ran_ns_;  // when each worker was last seen running or asleep
  std::uint64_t now_ns_ = 0;
  std::uint64_t now_tsc_ = 0;
  std::uint64_t last_ns_ = 0;  // time of the last run
  std::uint64_t due_ns_ = UINT64_MAX;
  bool returned_ = false;  // a silent link is usable again
  // Only one link per run may send a batch of flow probes, so that the rings do not overflow.
  bool may_batch_ = true;
  RateLimit flow_log_{20, kNsPerSecond / 10};
  RateLimit log_{20, kNsPerSecond / 10};
};

}  // namespace sluice::dataplane
