// Expressions over capabilities, as addresses at several routers. Whether an agent fits `a and b`
// cannot be computed from the numbers of agents with a and with b. So each router sends the others
// the expressions that its tenants use, and they answer with the numbers of their agents that match
// and that these tenants may address. Frames are created only when a peer can accept them, so a
// slow peer gets the current state instead of its history. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "controlplane/cluster/replication/protocol/backlog.hpp"
#include "controlplane/cluster/replication/protocol/offer_table.hpp"
#include "controlplane/cluster/replication/protocol/replica.hpp"
#include "controlplane/registry/shares.hpp"
#include "controlplane/routing/tables/shared_addresses.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::replication {

class Expressions {
 public:
  // A retry repeats all of the peer's expressions, so a peer that stays at the limit must not cause
  // one for each place that becomes free.
  static constexpr std::uint64_t kRetryNs = 10 * kNsPerSecond;

  explicit Expressions(Replica& replica, std::size_t limit = controlplane::kMaxSharedExpressions)
      : replica_(replica), limit_(limit) {}
  Expressions(const Expressions&) = delete;
  Expressions& operator=(const Expressions&) = delete;

  // Sets the object that knows this router's expressions. Call this before any other function.
  void connect(controlplane::SharedAddresses& addresses);

  // These functions may wake a peer, so event handlers of the replica must not call them. Peers are
  // numbered as in the replica.
  void greet(std::uint32_t peer);  // sends this router's expressions; call this after each Hello
  void receive(std::uint32_t peer, const Wanted& wanted);
  void send_changes();  // call this every few milliseconds or after changes
  // Has the peers repeat the expressions that were refused at the limit, once there is room, and
  // repeats this router's for the peers that have asked. Call this periodically.
  void retry_refused(std::uint64_t now_ns);

  // These two implement ReplicaEvents::take_alternate() and has_alternate()
  // (expression_frames.cpp).
  std::optional<Frame> take_frame(std::uint32_t number, std::size_t most_bytes);
  bool has_frames(std::uint32_t number) const;

  void reset(std::uint32_t number);  // for a new connection
  void receive(std::uint32_t peer, const Fitting& fitting);
  void forget(std::uint32_t peer);  // for a router that will not come back

  // The answers of the other routers: how many of their agents match this router's expressions.
  OfferTable& answers() { return answers_; }
  const OfferTable& answers() const { return answers_; }
  // Whether the peer has answered the first question, or is too old to understand it.
  bool has_answered(std::uint32_t peer) const;

 private:
  using Told = std::shared_ptr<const controlplane::Fits>;
  using Users = std::vector<std::uint16_t>;  // tenants, sorted; 0: all

  struct Want {
    Users users;
    std::uint16_t payer = 0;  // the tenant in whose part of Peer::room it counts
    Told told;                // null: nothing yet
    bool stale = false;       // not yet contained in the peer's new list
  };
  struct Shared {
    std::map<std::uint16_t, std::uint32_t> peers;  // by tenant: at how many it uses the expression
    Told fits;  // rounded numbers of agents; replaced when they change
  };
  // What a peer has not been sent yet about this router's expressions.
  struct UnsentUses {
    bool is_greeted = false;
    bool first = false;
    bool last = false;  // is due when the round of `more` has ended
    Backlog more;
    std::set<Id> unknown;  // those of `more` that the peer has not heard of
    std::set<Id> less;

    bool empty() const { return !first && !last && more.empty() && less.empty(); }
  };
  // What a peer has not been sent yet about its own expressions.
  struct UnsentFits {
    struct Row {
      Id address;
      std::uint16_t tenant = 0;
      std::uint32_t agents = 0;
    };

    bool first = false;
    bool last = false;  // is due when the round of `changed` has ended
    bool has_room = false;
    Backlog changed;
    std::vector<Row> rows;  // the rest of the expression that was taken last

    bool empty() const { return !first && !last && !has_room && changed.empty() && rows.empty(); }
  };
  struct Peer {
    explicit Peer(std::size_t limit) : room(limit) {}

    std::map<Id, Want> wants;
    controlplane::SharedRoom room;
    std::set<std::uint16_t> refused;  // These tenants have had no room since the last retry.
    std::uint64_t next_retry_ns = 0;
    bool awaits_repetition = false;  // It has room for expressions that it has refused.
    bool answered = false;
    bool is_listing = false;  // it is sending its complete list
    UnsentUses uses;
    UnsentFits fits;
    bool is_turn_of_fits = false;
  };

  Peer& peer(std::uint32_t number);
  void want(Peer& peer, const std::string& text, Users users);
  void release(const Id& address, const Users& users);
  void leave(Peer& peer, const Id& address);
  bool measure(const Id& address);
  void note_use(const Id& address, bool was_used, bool is_used);
  void tell_used();
  void tell_fits();
  void fill(UnsentUses& unsent, Wanted& wanted, std::size_t most_bytes) const;
  void fill(Peer& peer, Fitting& fitting, std::size_t most_bytes) const;
  void add_rows(Peer& peer, const Id& address) const;

  Replica& replica_;
  std::size_t limit_;
  controlplane::SharedAddresses* addresses_ = nullptr;
  std::vector<Peer> peers_;                          // by number
  std::map<Id, Shared> shared_;                      // the peers' expressions
  std::map<Id, controlplane::UsedExpression> used_;  // own ones, as the peers are told
  std::set<Id> used_changed_;
  std::set<Id> changed_;  // ids in shared_ whose agents have changed in number
  OfferTable answers_;
};

}  // namespace sluice::replication
