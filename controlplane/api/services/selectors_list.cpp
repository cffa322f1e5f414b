// SelectorsService: the list of selectors. Their texts are only in the store.
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>

#include "controlplane/api/services/convert.hpp"
#include "controlplane/api/services/selectors_service.hpp"
#include "controlplane/api/services/services.hpp"
#include "controlplane/api/services/store_progress.hpp"
#include "controlplane/registry/registry.hpp"
#include "controlplane/registry/tenants.hpp"
#include "controlplane/store/index.hpp"
#include "controlplane/store/route_tables.hpp"
#include "controlplane/store/selector_elements.hpp"
#include "sluice/base/bytes.hpp"
#include "sluice/base/names.hpp"

namespace sluice::controlplane {
namespace {

constexpr std::size_t kSelectorsPerPage = 512;

// Collects the selectors that the store has, and passes them on in pages.
class SelectorLister {
 public:
  using Give = std::function<bool(const api::SelectorPage&)>;

  SelectorLister(ControlThread& control, const Registry& registry, std::uint64_t limit, Give give)
      : control_(control), registry_(registry), limit_(limit), give_(std::move(give)) {}

  // Adds the selector that this element of the store completes, if any. Returns false if no more
  // elements are needed.
  bool take(std::uint16_t tenant, store::Bytes key, store::Bytes element) {
    const auto keyed = decode_selector_key(key);
    const auto text = keyed ? decoder_.take(key, element) : std::nullopt;
    if (!text) return true;
    if (limit_ != 0 && listed_ == limit_) {
      page_.set_more(true);
      return false;
    }
    ++listed_;
    auto& to = *page_.add_selectors();
    to.set_agent_id(bytes_of(keyed->agent));
    to.set_tenant(tenant);
    to.set_selector(*text);
    to.set_by_command(keyed->source == SelectorSource::kCommand);
    return page_.selectors_size() < static_cast<int>(kSelectorsPerPage) || flush();
  }

  // Adds the agents' names to the page, and passes the page on. Leaves out agents that are not
  // served, because their tenant is not configured.
  bool flush() {
    control_.run([&] {
      for (auto& selector : *page_.mutable_selectors()) {
        const auto slot = registry_.agents().find(load<Id>(selector.agent_id().data()));
        if (slot == kNoIndex) {
          selector.clear_agent_id();
        } else {
          selector.set_agent(std::string(registry_.agents().at(slot).name_view()));
        }
      }
    });
    const auto gone = std::ranges::remove_if(*page_.mutable_selectors(), [](const auto& selector) {
      return selector.agent_id().empty();
    });
    page_.mutable_selectors()->erase(gone.begin(), gone.end());
    const bool taken = give_(page_);
    page_.Clear();
    return taken;
  }

 private:
  ControlThread& control_;
  const Registry& registry_;
  std::uint64_t limit_;
  Give give_;
  SelectorDecoder decoder_;
  api::SelectorPage page_;
  std::uint64_t listed_ = 0;
};

}  // namespace

grpc::Status SelectorsService::List(grpc::ServerContext* context,
                                    const api::ListSelectorsRequest* request,
                                    grpc::ServerWriter<api::SelectorPage>* writer) {
  if (subsystems_.index == nullptr) return no_store();
  SelectorLister lister(control_, subsystems_.registry, request->limit(), [&](const auto& page) {
    return !context->IsCancelled() && streams_.write(*context, *writer, page);
  });
  if (!request->agent().empty()) {
    const auto id = parse_agent(request->agent());
    if (!id) return to_grpc(id.error());
    const auto tenant = control_.run([&]() -> std::optional<std::uint16_t> {
      const auto slot = subsystems_.registry.agents().find(*id);
      if (slot == kNoIndex) return std::nullopt;
      return subsystems_.registry.agents().at(slot).tenant;
    });
    if (!tenant) {
      return {grpc::StatusCode::NOT_FOUND,
              fmt::format("this router has no agent '{}'{}", request->agent(),
                          suggest_agents(control_, subsystems_, request->agent()))};
    }
    for (const auto source : {SelectorSource::kAgent, SelectorSource::kCommand}) {
      const SelectorKey key = selector_key(*id, source);
      const auto elements = subsystems_.index->members(kSelectorsTable, *tenant, key);
      if (!elements) return to_grpc(elements.error());
      for (const auto& element : *elements)
        if (!lister.take(*tenant, key, element)) break;
    }
    lister.flush();
    return grpc::Status::OK;
  }
  std::optional<std::uint16_t> only;
  if (request->filter_tenant()) {
    if (request->tenant() > UINT16_MAX || !control_.run([&] {
          return subsystems_.tenants.contains(static_cast<std::uint16_t>(request->tenant()));
        })) {
      return {grpc::StatusCode::NOT_FOUND,
              control_.run([&] { return no_tenant(subsystems_.tenants, request->tenant()); })};
    }
    only = static_cast<std::uint16_t>(request->tenant());
  }
  auto cursor = subsystems_.index->snapshot().cursor(kSelectorsTable, only);
  if (!cursor) return to_grpc(cursor.error());
  store::Item item;
  for (bool wanted = true; wanted;) {
    const auto more = cursor->next(item);
    if (!more) return to_grpc(more.error());
    wanted = *more && lister.take(item.tenant, item.key, item.value);
  }
  lister.flush();
  return grpc::Status::OK;
}

}  // namespace sluice::controlplane
