// Answers the requests of agents that concern selectors, as agent.proto describes them. Everything
// in a request is untrusted. Control thread only.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/delivery/selectors/selectors.hpp"
#include "controlplane/delivery/selectors/subscriber_page.hpp"
#include "controlplane/registry/selector_finder.hpp"
#include "controlplane/registry/selector_requests.hpp"
#include "sluice/base/quick_random.hpp"

namespace sluice::controlplane {

class SelectorMessages final : public SelectorRequests {
 public:
  // `is_available`: false if an agent is known to be unreachable. Publishers then drop its records.
  SelectorMessages(Selectors& selectors, const AgentTable& agents,
                   std::function<bool(std::uint32_t slot)> is_available)
      : selectors_(selectors), agents_(agents), is_available_(std::move(is_available)) {}

  // Null: this router exchanges no agents with others.
  void set_finder(SelectorFinder* finder, std::string_view own_name = {}) {
    finder_ = finder;
    own_name_hash_ = short_hash(own_name);
    own_name_ = own_name;
  }
  // While this function returns true, agents may have subscriptions that this router has lost.
  void set_recovering(std::function<bool()> is_recovering) {
    is_recovering_ = std::move(is_recovering);
  }

  // Sets the function that reads the elements of a set of selectors from the store.
  using Elements = Result<std::vector<std::vector<std::uint8_t>>>;
  using Read = std::function<Elements(std::uint16_t tenant, const SelectorKey& key)>;
  void set_read(Read read) { read_ = std::move(read); }

  // Answers the question of another router.
  SelectedAgents select_for_router(const SoughtSelectors& sought);

  bool is_pinned(const Id& agent) const override;
  void add_state(const Id& agent, agent::RegisterReply& reply) const override;
  void change(const Id& agent, const agent::SelectorChange& change,
              std::function<void(const agent::SelectorState&)> done) override;
  bool keep_only(const Id& agent, const std::function<bool(std::string_view)>& allows) override;
  void lease(const Id& publisher, const agent::RecordQuery& record,
             const std::vector<std::uint16_t>& tenants,
             const std::function<void(const agent::ResolveReply&)>& send) override;
  void release(const Id& publisher, std::uint64_t recall) override {
    selectors_.leases().release(publisher, recall);
  }
  bool select(const agent::RecordQuery& record, std::vector<std::uint16_t> tenants,
              std::function<void(const agent::ResolveReply&)> done) override;

 private:
  void fill_state(const Id& agent, agent::SelectorState& state) const;
  SubscriberPage select_here(const SoughtSelectors& sought);
  void select_elsewhere(SoughtSelectors sought, SubscriberPage page,
                        std::function<void(const SubscriberPage&)> done);

  Selectors& selectors_;
  const AgentTable& agents_;
  std::function<bool(std::uint32_t)> is_available_;
  Read read_;
  QuickRandom random_{1};
  SelectorFinder* finder_ = nullptr;
  std::uint32_t own_name_hash_ = 0;
  std::string own_name_;
  std::function<bool()> is_recovering_ = [] { return false; };
};

}  // namespace sluice::controlplane
