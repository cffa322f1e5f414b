#include "controlplane/delivery/selectors/linked_selectors.hpp"

#include <asio/post.hpp>

#include <functional>
#include <utility>

#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"

namespace sluice::controlplane {

LinkedSelectors::LinkedSelectors(asio::io_context& io, Registry& registry, const Tenants& tenants,
                                 const SipKey& key, store::Index& index,
                                 const Forwarding& forwarding)
    : selectors_(
          registry, tenants, key,
          [&index](store::WriteBatch batch, std::function<void(Status)> done) {
            index.write_async(std::move(batch), std::move(done));
          },
          [&index] { return index.snapshot(); },
          [&io](std::function<void()> work) { asio::post(io, std::move(work)); }),
      messages_(selectors_, registry.agents(),
                [&forwarding](std::uint32_t slot) { return !forwarding.is_cut_off(slot); }) {
  messages_.set_read(
      [&index](std::uint16_t tenant,
               const SelectorKey& set) -> decltype(index.members(kSelectorsTable, tenant, set)) {
        // What is not in memory would come from a disk that hangs.
        if (index.waits_ns() > kNsPerSecond)
          return fail(ErrorCode::kTimeout, "the disk does not answer");
        return index.members(kSelectorsTable, tenant, set);
      });
  registry.directory.observe(selectors_);
}

}  // namespace sluice::controlplane
