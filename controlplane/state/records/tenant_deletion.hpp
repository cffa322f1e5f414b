// Deletes all data of one tenant from the registry and from the store. Runs on the caller's thread,
// which must not be the control thread. Works in pieces, each durable before the next, so that
// neither the control thread nor the disk is blocked for long.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/store/index.hpp"
#include "controlplane/store/maintenance.hpp"

namespace sluice::controlplane {

class TenantDeletion {
 public:
  // Runs a function on the control thread and waits for it.
  using OnControl = std::function<void(const std::function<void()>&)>;
  // Waits until all earlier changes of agents are durable.
  using WaitDurable = std::function<Status()>;

  // `tenants`: the configured tenants; read on the control thread.
  TenantDeletion(std::uint16_t tenant, Registry& registry, const Tenants& tenants,
                 store::Index& index, OnControl on_control, WaitDurable wait_durable)
      : tenant_(tenant),
        registry_(registry),
        tenants_(tenants),
        index_(index),
        on_control_(std::move(on_control)),
        wait_durable_(std::move(wait_durable)) {}

  struct AgentCount {
    std::uint64_t all = 0;
    std::uint64_t configured = 0;
  };
  AgentCount count_agents();

  // Deletes all data of the tenant. The tenant must not have configured agents, because they are
  // not deleted. An error states what was deleted and what is left.
  Status run(const store::Progress& progress);
  std::uint64_t agents() const { return agents_; }    // deleted durably
  std::uint64_t records() const { return records_; }  // other records deleted from the store
  // For a tenant whose jobs remain, and must not run with revoked passes if the tenant returns.
  void keep_revocations() noexcept { keeps_revocations_ = true; }

 private:
  bool is_configured();
  Status delete_all(const store::Progress& progress);
  Status delete_other(const store::Item& item, store::WriteBatch& batch);
  Status forget_all(std::span<const Id> ids);
  std::string deleted_in_part(std::uint64_t before);

  std::uint16_t tenant_;
  Registry& registry_;
  const Tenants& tenants_;
  bool keeps_revocations_ = false;
  store::Index& index_;
  OnControl on_control_;
  WaitDurable wait_durable_;
  std::uint64_t agents_ = 0;
  std::uint64_t records_ = 0;
};

}  // namespace sluice::controlplane
