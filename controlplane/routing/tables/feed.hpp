// Sends changes to the dataplane in an order that keeps references valid: an object is sent before
// those that refer to it, and deleted only when no pending change refers to it. The link drives the
// feed; each table remembers its own changes. If the command ring is full, changes wait; none is
// lost or refused. One thread.
#pragma once

#include <deque>
#include <optional>

#include "controlplane/routing/tables/image_in_use.hpp"
#include "controlplane/routing/tables/member_table.hpp"
#include "controlplane/routing/tables/name_match_table.hpp"
#include "controlplane/routing/tables/settings.hpp"

namespace sluice::controlplane {

// The state that the dataplane should have, in the order in which it is sent.
struct ForwardingTables {
  Connection connection;
  NameMatchTable name_matches{connection};
  RouterSettings router{connection};
  PortSettings ports{connection};
  TenantSettings tenants{connection};
  AdjacencyTable adjacencies{connection};
  MemberTable members{connection, adjacencies};
  GroupTable groups{connection, adjacencies};
  RouteStore store{connection};
  RouteImages images{store};
  RouteTable routes{connection, store, images, adjacencies, groups};
  ImageInUse image{connection, images, routes, adjacencies};
};

class Feed {
 public:
  explicit Feed(ForwardingTables& tables) : tables_(tables) {}

  // Starts a new connection: sends everything again with this sync id. `features`:
  // link::Region::features.
  void start_replay(std::uint8_t sync_id, std::uint32_t features = 0);
  // Call this when the connection is lost: from now on, changes are remembered but not sent.
  void stop();
  // Sends adjacencies, members, groups and routes again. Call this if the dataplane had no room for
  // some of them.
  void resend();
  // Writes at most `budget` commands. Returns whether more commands could be written now.
  bool pump(CommandWriter& writer, std::uint32_t budget, std::uint64_t now_ns);
  // Whether kEndSync of this connection has not been written yet.
  bool replaying() const noexcept { return replay_ || end_staged_; }
  std::uint64_t waiting() const;  // approximate number of commands not written yet
  // Sets the callback that is called after a change, unless other changes are already pending.
  void on_waiting(std::function<void()> callback) {
    tables_.connection.on_waiting(std::move(callback));
  }

  // Returns a number that grows with each call. When written_mark() reaches it, all changes made
  // before the call have been written.
  std::uint64_t mark();
  std::uint64_t written_mark() const noexcept { return written_mark_; }

  // Writes no sweep before this time (monotonic ns): after a restart of the control plane,
  // registered agents get time to renew their registration before their routes are deleted. 0:
  // writes a sweep at the end of each sync.
  void sweep_after(std::uint64_t deadline_ns) noexcept { sweep_not_before_ns_ = deadline_ns; }
  // Writes no sweep while `held`, even after that time: the dataplane uses objects of the previous
  // control plane that the tables do not contain yet.
  void hold_sweep(bool held) noexcept { sweep_held_ = held; }
  // Monotonic time from which pump() writes a sweep; nullopt if no sweep is pending.
  std::optional<std::uint64_t> sweep_due_ns() const;

 private:
  struct Checkpoint {
    std::uint64_t mark;
    std::uint64_t small_rounds;  // the mark is reached when small_rounds_ is at least this
    std::uint64_t routes;        // and RouteStore::popped() at least this
  };

  void fill(std::uint64_t now_ns);
  bool stage_small();
  bool stage_routes();
  bool stage_deletion();
  void pass_checkpoints();

  ForwardingTables& tables_;
  Stage stage_;
  bool replay_ = false;      // some routes are not staged yet
  bool end_staged_ = false;  // kEndSync is in stage_
  bool sweep_wanted_ = false;
  bool sweep_held_ = false;
  std::uint32_t may_replay_ = 0;  // slots of routes that this call of pump() may still read
  std::uint64_t sweep_not_before_ns_ = 0;
  std::uint64_t small_rounds_ = 0;  // number of times that only routes were still pending
  std::deque<Checkpoint> checkpoints_;
  std::uint64_t last_mark_ = 0;
  std::uint64_t staged_mark_ = 0;
  std::uint64_t written_mark_ = 0;
};

}  // namespace sluice::controlplane
