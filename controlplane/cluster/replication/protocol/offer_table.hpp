// The offers of the other routers: the number of agents of each tenant with each capability at each
// router. Finds the offers by capability and by router. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/cluster/replication/protocol/offer.hpp"
#include "controlplane/registry/shares.hpp"

namespace sluice::replication {

class OfferTable {
 public:
  struct Offered {
    std::uint32_t origin = 0;  // number of the router in the ClaimTable
    std::uint32_t agents = 0;
    std::uint32_t place = 0;  // in the list of this origin
    std::uint16_t tenant = 0;
    bool seen = false;  // for use by Mirror
  };

  // `limit`: the offers that a tenant may have if it is alone.
  explicit OfferTable(std::size_t limit = std::size_t{1} << 22) : room_(limit) {}
  OfferTable(const OfferTable&) = delete;
  OfferTable& operator=(const OfferTable&) = delete;
  // Sets the callback that is called after the offers of a capability have changed. It must not
  // change them.
  void on_change(std::function<void(const Id& capability)> callback) {
    changed_ = std::move(callback);
  }

  struct Outcome {
    bool kept = true;          // false: the table is full
    std::uint32_t before = 0;  // the earlier number of agents
  };
  // Sets the number of agents at this origin, and marks the offer as seen. 0: erases it.
  // `name`: of the capability, if it is known.
  Outcome set(std::uint32_t origin, const OfferKey& key, std::uint32_t agents,
              std::string_view name = {});
  // Reports all offers of an origin as changed.
  void tell_all(std::uint32_t origin) const {
    if (origin >= places_.size()) return;
    for (const Place& place : places_[origin])
      tell(place.capability->first);
  }
  // Calls `visit(const OfferKey&, Offered&)` for each offer of an origin. `visit` may change only
  // the mark `seen`. If it returns false, the offer is erased.
  template <class Visit>
  void visit(std::uint32_t origin, Visit&& visit);

  std::span<const Offered> find(const Id& capability) const;  // by origin and tenant
  std::string name_of(const Id& capability) const;            // empty: unknown
  std::size_t size() const { return room_.total(); }
  std::size_t size_of(std::uint32_t origin) const {
    return origin < places_.size() ? places_[origin].size() : 0;
  }
  const controlplane::SharedRoom& room() const { return room_; }
  bool has_room(std::size_t offers) const { return room_.anybody_may_take(offers); }

 private:
  struct Offers {
    std::string name;
    std::vector<Offered> all;  // by origin and tenant
  };
  using Capabilities = std::unordered_map<Id, Offers, IdHash>;
  struct Place {  // where an offer of an origin is
    Capabilities::value_type* capability;
    std::uint16_t tenant;
  };

  static std::vector<Offered>::iterator position(std::vector<Offered>& offers, std::uint32_t origin,
                                                 std::uint16_t tenant);
  Outcome add(std::uint32_t origin, const OfferKey& key, std::uint32_t agents,
              std::string_view name);
  void erase(std::uint32_t origin, const Place& place);
  void tell(const Id& capability) const {
    if (changed_) changed_(capability);
  }

  controlplane::SharedRoom room_;
  Capabilities capabilities_;
  std::vector<std::vector<Place>> places_;  // by origin
  std::function<void(const Id&)> changed_;
};

template <class Visit>
void OfferTable::visit(std::uint32_t origin, Visit&& visit) {
  // The loop runs backwards, because the last offer moves to the place of an erased one.
  for (std::size_t i = size_of(origin); i-- > 0;) {
    const Place place = places_[origin][i];
    const auto offer = position(place.capability->second.all, origin, place.tenant);
    if (!visit(OfferKey{place.capability->first, place.tenant}, *offer)) erase(origin, place);
  }
}

}  // namespace sluice::replication
