// All tables of one dataplane. Workers read through `const Tables&` between their quiescent
// reports; the manager thread (the applier) is the only writer. Objects that are replaced as a
// whole (routes, forwarding state, trace filter) are published with release and loaded with
// acquire; the old one lives until every worker has been quiescent since (reclaim()).
//
// Routes are kept in two places (routes.hpp). The delta takes every change. The route image, if
// there is one, has the routes that existed when the control plane built it. To delete a route that
// is in the image, a deletion mark is added to the delta.
//
// Change routes only with the functions of this class: they count the references from routes to
// adjacencies and groups, which those of RouteTable do not.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <variant>

#include "dataplane/table/adjacency_table.hpp"
#include "dataplane/table/forwarding_state.hpp"
#include "dataplane/table/group_slots.hpp"
#include "dataplane/table/member_table.hpp"
#include "dataplane/table/readers.hpp"
#include "dataplane/table/route_changes.hpp"
#include "dataplane/table/routes.hpp"
#include "dataplane/table/trace_filter.hpp"

namespace sluice::dataplane {

class ActiveRules;
struct RouterLimits;

// Whether two routes are the same, apart from their sync ids.
constexpr bool is_same_route(Action one, Action other) noexcept {
  return (one.bits() ^ other.bits()) << 8 == 0;
}

struct TableLimits {
  std::size_t routes = 1'000'000;
  std::size_t adjacencies = 65'536;
  std::size_t groups = 65'536;
  std::size_t members = 131'072;         // of groups
  std::uint64_t group_slots = 64 << 20;  // of all groups, 4 bytes each
  int numa_node = kAnyNode;              // NUMA node of the ports
};

class Tables {
 public:
  // Creates the tables with an empty ForwardingState, without a route table and a trace filter.
  // Needs no EAL. Fails with kExhausted, or with kInvalidArgument if a limit is 0 or too large.
  static Result<std::unique_ptr<Tables>> create(const TableLimits& limits);
  ~Tables();

  // Workers load these pointers once per burst. `routes` is null until the control plane has set a
  // hash key, `trace` while tracing is off. `forwarding` is never null.
  std::atomic<const Routes*> routes{nullptr};
  std::atomic<const ForwardingState*> forwarding{nullptr};
  std::atomic<const TraceFilter*> trace{nullptr};
  // The content rules; null: none. The object and its owner are in dataplane/apply.
  std::atomic<const ActiveRules*> rules{nullptr};

  Readers readers;
  RouteChanges changes;
  AdjacencyTable adjacencies;
  MemberTable members;
  GroupSlots group_slots;

  // Unlike the tables, the rate limits are written by the workers.
  RouterLimits& rate_limits() const noexcept { return *rate_limits_; }

  // The functions below are for the manager thread only.

  // Creates the delta. If there is one with another key, rehashes it while readers continue to use
  // it, and drops an image with the old key. Does nothing if the key is the same. Needs an
  // initialised EAL.
  Status set_hash_key(const HashKey& key);
  RouteTable* route_table() noexcept { return delta_.get(); }  // the delta

  // Like the function of RouteTable, but counts references. There must be a route table, and an
  // action of kind kAdjacency or kGroup must refer to a slot in use.
  void set_routes(const Id* ids, const Action* actions, unsigned n, RouteChange* changed);
  // Sets the destination of a member, and whether it can be chosen. An action of kind kAdjacency or
  // kGroup must refer to a slot in use.
  void set_member(std::uint32_t member, Action action, bool usable, std::uint8_t sync_id);
  void erase_member(std::uint32_t member);
  // Deletes a route. Returns kInserted if a deletion mark was added, because the image has the id;
  // kReplaced if an entry was erased or replaced by the mark; kFull if there was no room for the
  // mark, so that the image's route stays in use.
  RouteOutcome erase_route(const Id& id, std::uint8_t sync_id);
  // Does one step of removing everything that has another sync id, and checks about `max` entries.
  // First removes the image, if this sync did not commit it, then routes, groups, members and
  // adjacencies.
  // Returns true when all is done; the next call starts over.
  bool sweep(std::uint8_t sync_id, unsigned max, std::size_t& erased);
  void begin_sweep() noexcept { sweep_phase_ = SweepPhase::kImage; }  // after an interrupted sweep

  // The functions for the route image are in tables_image.cpp. commit_image() puts an image into
  // use, or the present one again with other slots. `slots` has one element per position of its
  // dictionary, kNoIndex or a slot in use. The image must have the same hash key as the route
  // table. Call prune() afterwards. Fails with kExhausted.
  Status commit_image(std::shared_ptr<LoadedImage> loaded, std::span<const std::uint32_t> slots,
                      std::uint32_t number, std::uint8_t sync_id);
  void drop_image();  // also removes the routes that only the image has
  // Call this before a commit of an image, and with null when no commit is expected any more. If a
  // route of that image is deleted in the meantime, a deletion mark is added to the delta;
  // otherwise the commit would restore the route.
  void expect_image(std::shared_ptr<const LoadedImage> next) { expected_ = std::move(next); }
  // Hides all routes from workers until release_routes(), because the tables are incomplete.
  void withhold_routes();
  void release_routes();
  const ImageTable* image() const noexcept { return image_.get(); }
  bool pruning() const noexcept { return pruning_.active; }
  bool workers_see_image() noexcept { return readers.passed(pruning_.token); }
  // Removes entries from the delta that are the same in the image, and deletion marks of ids that
  // the image does not have. Checks about `max` places. Does nothing until every worker sees the
  // image. Returns true when nothing is left to do.
  bool prune(unsigned max, std::size_t& erased);
  // Makes a filter of the delta for the workers if there is an image, and the last filter is
  // missing or too full. Visits about `max` places. Returns true when nothing is left to do.
  bool tend_filter(unsigned max);
  // Makes reclaim() free the memory of an image in steps. Does nothing if the image is still
  // referred to, for example because it is in use.
  void discard(std::shared_ptr<LoadedImage> loaded);
  std::size_t deletion_marks() const noexcept { return marks_; }

  void publish(std::unique_ptr<const ForwardingState> next);
  void publish(std::unique_ptr<const TraceFilter> next);  // null: tracing is off

  // Frees objects that no worker can see any more, at most about `max` of each kind. Never waits.
  // Returns true if more slots of groups could be freed now.
  bool reclaim(unsigned max);
  // The number of erased or replaced objects whose memory or slot is not free yet.
  std::size_t pending() const;
  const TableLimits& limits() const noexcept { return limits_; }

 private:
  using Object =
      std::variant<std::unique_ptr<const RouteTable>, std::unique_ptr<const Routes>,
                   std::unique_ptr<const ImageTable>, std::unique_ptr<const DeltaFilter>,
                   std::unique_ptr<const ForwardingState>, std::unique_ptr<const TraceFilter>>;
  struct Retired {
    Readers::Token token;
    Object object;
  };
  enum class SweepPhase : std::uint8_t { kImage, kRoutes, kGroups, kMembers, kAdjacencies };
  struct Pruning {
    bool active = false;
    Readers::Token token = 0;  // passes when every worker sees the image
    std::uint32_t cursor = 0;
  };

  struct Memory {
    NodeArray<Adjacency> adjacencies;
    MemberTable::Memory members;
    GroupSlots::Memory group_slots;
  };
  static Result<Memory> allocate(const TableLimits& limits);
  Tables(const TableLimits& limits, Memory memory);
  void retire(Object object);
  struct FilterMaking {
    std::unique_ptr<DeltaFilter> filter;  // null: no filter is being made
    std::uint32_t cursor = 0;
    std::uint32_t moves = 0;  // the delta's count of moves when the walk began
    unsigned walks = 0;
  };

  void note_changes(const Id* ids, const Action* actions, unsigned n, const RouteChange* changed);
  void reference(Action action);
  void unreference(Action action);
  void add_to_filters(const Id* ids, unsigned n);
  std::unique_ptr<DeltaFilter> take_filter();
  void set_routes_tight(const Id* ids, const Action* actions, unsigned n, RouteChange* changed);
  bool begin_filter();
  void finish_filter();
  void publish_routes();
  void replace_image(std::unique_ptr<const ImageTable> next);
  bool says_the_same(Action recent, Action image) const;

  TableLimits limits_;
  std::unique_ptr<RouterLimits> rate_limits_;
  std::unique_ptr<RouteTable> delta_;
  std::unique_ptr<const ImageTable> image_;
  std::shared_ptr<const LoadedImage> expected_;
  std::unique_ptr<const Routes> published_;
  bool withheld_ = false;
  std::unique_ptr<DeltaFilter> filter_;
  FilterMaking making_;
  bool filter_impossible_ = false;  // no filter can be made for this image
  Pruning pruning_;
  std::size_t marks_ = 0;            // number of deletion marks in the delta
  std::deque<ImageMemory> leaving_;  // memory that is being freed in steps
  std::unique_ptr<const ForwardingState> forwarding_;
  std::unique_ptr<const TraceFilter> trace_;
  std::deque<Retired> retired_;
  SweepPhase sweep_phase_ = SweepPhase::kImage;
};

}  // namespace sluice::dataplane
