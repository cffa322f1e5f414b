#include "dataplane/gateway/mcp/bindings.hpp"

#include <algorithm>

#include "dataplane/gateway/common/saved_bindings.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::gateway::mcp {

class Bindings::Query {
 public:
  explicit Query(Bindings& owner)
      : owner_(owner),
        valid_until_ns_(owner.clock_.now_ns() + kValidNs),
        late_(owner.clock_, [this] { use_saved(); }) {
    for (const std::string& server : owner.recent_)
      awaited->list[server] = agent::Binding::kSteered;
    std::string ids;
    for (const auto& [server, binding] : awaited->list) {
      const Id id = id_of_name("mcp/" + server);
      ids.append(reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size());
    }
    late_.after(owner.clock_.now_ns() < owner.silent_until_ns_ ? 0 : kWaitNs);
    lookup_ = owner.caller_.resolve(ProtobufWriter().bytes(kQueryField, ids).take(),
                                    [this](const auto& reply) { this->take(reply); });
  }

  bool has_expired() const {
    return awaited->is_ready && owner_.clock_.now_ns() >= valid_until_ns_;
  }

  const std::shared_ptr<AwaitedBindings> awaited = std::make_shared<AwaitedBindings>();

 private:
  static constexpr std::uint32_t kQueryField = 23;
  static constexpr std::uint32_t kReplyField = 24;
  static constexpr std::uint64_t kValidNs = 100 * kNsPerMs;
  static constexpr std::uint64_t kWaitNs = 500 * kNsPerMs;
  static constexpr std::uint64_t kSilentNs = 3 * kNsPerSecond;
  static constexpr std::uint64_t kOldRouterNs = 60 * kNsPerSecond;

  void take(const std::expected<std::string_view, Failure>& reply) {
    late_.stop();
    const bool is_old = !reply && reply.error().reason == SLUICE_INVALID;
    if (!reply && !is_old) return use_saved();
    owner_.caller_.saved_bindings().set_maintained(!is_old);
    owner_.silent_until_ns_ = 0;
    if (is_old) valid_until_ns_ = owner_.clock_.now_ns() + kOldRouterNs;
    std::string_view values;
    ProtobufReader reader(reply.value_or(""));
    while (const auto field = reader.next())
      if (field->number == kReplyField) values = field->bytes;
    std::size_t index = 0;
    for (auto& [server, binding] : awaited->list) {
      binding = agent::Binding::kSteered;
      if (values.size() == awaited->list.size())
        binding = std::min(binding, static_cast<agent::Binding>(values[index++]));
    }
    awaited->finish(std::nullopt);
  }

  // The last answer would not do, because a rule may have been committed since.
  void use_saved() {
    owner_.silent_until_ns_ = owner_.clock_.now_ns() + kSilentNs;
    const std::string text = owner_.caller_.saved_bindings().read();
    for (auto& [server, binding] : awaited->list)
      binding =
          agent::binding_file::find(text, owner_.caller_.tenant(), id_of_name("mcp/" + server));
    awaited->finish(std::nullopt);
  }

  Bindings& owner_;
  std::uint64_t valid_until_ns_;
  Timer late_;
  std::unique_ptr<LookupHandle> lookup_;
};

std::shared_ptr<AwaitedBindings> Bindings::of(const std::string& server) {
  std::erase(recent_, server);
  if (recent_.size() == agent::kMaxBindingsPerQuery) recent_.erase(recent_.begin());
  recent_.push_back(server);
  std::erase_if(queries_, [](const auto& query) { return query->has_expired(); });
  for (const auto& query : queries_)
    if (query->awaited->list.contains(server)) return query->awaited;
  return queries_.emplace_back(std::make_shared<Query>(*this))->awaited;
}

}  // namespace sluice::gateway::mcp
