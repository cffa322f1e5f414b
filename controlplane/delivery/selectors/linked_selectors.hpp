// Creates the selectors of this router's agents and connects them to the store.
// Control thread.
#pragma once

#include <asio/io_context.hpp>

#include "controlplane/delivery/selectors/selector_messages.hpp"
#include "controlplane/delivery/selectors/selectors.hpp"
#include "controlplane/routing/tables/forwarding.hpp"
#include "controlplane/store/index.hpp"

namespace sluice::controlplane {

class LinkedSelectors {
 public:
  // The arguments must outlive this object.
  LinkedSelectors(asio::io_context& io, Registry& registry, const Tenants& tenants,
                  const SipKey& key, store::Index& index, const Forwarding& forwarding);

  Selectors& selectors() { return selectors_; }
  SelectorMessages& messages() { return messages_; }

 private:
  Selectors selectors_;
  SelectorMessages messages_;
};

}  // namespace sluice::controlplane
