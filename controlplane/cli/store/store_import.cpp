// store import: gives this router what operators had set for a tenant at another one. It uses the
// requests of the commands that set these things, so the router checks them in the same way.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/store/export_file.hpp"
#include "controlplane/store/address_record.hpp"
#include "controlplane/store/selector_elements.hpp"
#include "controlplane/store/sourced_key.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::cli {
namespace importing {
namespace {

constexpr std::size_t kItemsAtOnce = 1000;
constexpr std::size_t kBytesAtOnce = 400'000;  // the control plane takes requests of 1 MiB
constexpr std::size_t kProblemsShown = 20;

using controlplane::SourcedKey;

bool is_text(std::string_view text) {
  return !text.empty() && find_bad_utf8(text) == text.size();
}

class TenantImport {
 public:
  explicit TenantImport(Context& c)
      : c_(c), tenant_(static_cast<std::uint32_t>(c.args.number("tenant"))) {}

  // Revocations come first, so that an import that stops has them. Selectors need their agents.
  Status run(const ExportFile& file) {
    Status ok = check_tenant();
    for (const auto step : {&TenantImport::take_revocation, &TenantImport::take_agent_or_address,
                            &TenantImport::take_selector}) {
      if (ok) ok = file.read([&](const ExportLine& line) { return (this->*step)(line); });
      if (ok) ok = send();
    }
    if (ok && decoder_.ignored() != 0)
      refuse("some selectors (subscriptions) in the file are damaged or incomplete");
    return ok;
  }

  int report() const {
    if (c_.json) {
      JsonWriter json;
      json.begin_object().member("tenant", tenant_).member("agents", agents_);
      json.member("selectors", selectors_).member("addresses", addresses_);
      json.member("revocations", revocations_).member("leases_left_out", leases_);
      json.member("dead_letters_left_out", dead_letters_).member("refused", refused_);
      c_.print(json.list("problems", problems_).end_object().take());
      return refused_ == 0 ? kDone : kFailed;
    }
    c_.print(fmt::format("imported into tenant {}: {}, {}, {}, {}\n", tenant_,
                         counted(agents_, "agent"), counted(selectors_, "selector"),
                         counted(addresses_, "address", "addresses"),
                         counted(revocations_, "revocation")));
    if (leases_ != 0)
      c_.print(fmt::format("left out: {} with a lease, which must register again at this router\n",
                           counted(leases_, "agent")));
    if (dead_letters_ != 0)
      c_.print(fmt::format("left out: {}\n", counted(dead_letters_, "dead letter")));
    for (const std::string& problem : problems_)
      c_.environment.err(printable(problem) + "\n");
    if (refused_ > problems_.size())
      c_.environment.err(fmt::format("and {} more\n", refused_ - problems_.size()));
    return refused_ == 0 ? kDone : kFailed;
  }

 private:
  Status check_tenant() {
    const auto reply = c_.client.call(api::ListTenantsRequest{});
    if (!reply) return std::unexpected(reply.error());
    if (std::ranges::count(reply->tenants(), tenant_, &api::Tenant::id) != 0) return {};
    return fail(ErrorCode::kNotFound,
                fmt::format("this router has no tenant {}; add it to the configuration", tenant_));
  }

  void refuse(std::string problem) {
    if (++refused_ <= kProblemsShown) problems_.push_back(std::move(problem));
  }
  Status refuse(std::uint64_t line, std::string_view why = "the item is damaged or unknown") {
    refuse(fmt::format("line {}: {}", line, why));
    return {};
  }

  Status take_revocation(const ExportLine& line) {
    if (line.text("table") != "revocations") return {};
    const auto key = line.bytes("key_hex");
    const auto record = line.bytes("value_hex");
    const std::string what(key.begin(), key.end());
    if (!is_text(what) || record.empty()) return refuse(line.number);
    revoke_.add_what(what);
    revoke_.add_records(std::string(record.begin(), record.end()));
    return queued(line, key.size() + record.size());
  }

  Status take_agent_or_address(const ExportLine& line) {
    const std::string table = line.text("table");
    if (table == "agents") return take_agent(line);
    if (table == "addresses") return take_address(line);
    if (table == "dead-letters") {
      ++dead_letters_;
    } else if (table != "revocations" && table != "selectors") {
      return refuse(line.number);
    }
    return {};
  }

  Status take_agent(const ExportLine& line) {
    if (line.text("kind") == "departed") return {};
    if (line.text("origin") == "registered") {
      ++leases_;
      return {};
    }
    if (line.text("origin") != "static") return refuse(line.number);
    auto& agent = *add_.add_agents();
    agent.set_agent(line.text(line.text("name").empty() ? "id" : "name"));
    agent.set_tenant(tenant_);
    agent.set_endpoint(line.text("endpoint"));
    agent.mutable_capabilities()->Add(line.capabilities.begin(), line.capabilities.end());
    return queued(line, agent.ByteSizeLong());
  }

  Status take_address(const ExportLine& line) {
    const auto key = controlplane::decode_sourced_key(line.bytes("key_hex"));
    if (!key) return refuse(line.number);
    if (key->source != SourcedKey::kAddressByCommand) return {};  // its agent asks for it again
    const auto record = controlplane::decode_address_record(line.bytes("value_hex"));
    if (!record || !is_text(record->text) || !api::CapabilityPolicy_IsValid(record->policy) ||
        !api::CapabilityPreference_IsValid(record->prefer)) {
      return refuse(line.number);
    }
    api::AddCapabilityRequest request;
    request.set_address(record->text);
    request.set_tenant(tenant_);
    request.set_policy(static_cast<api::CapabilityPolicy>(record->policy));
    request.set_prefer(static_cast<api::CapabilityPreference>(record->prefer));
    request.set_drain_s(record->drain_s);
    const auto added = c_.client.call(request);
    if (!added) return refuse(line.number, added.error().message());
    ++addresses_;
    return {};
  }

  Status take_selector(const ExportLine& line) {
    if (line.text("table") != "selectors") return {};
    const auto key = line.bytes("key_hex");
    const auto owner = controlplane::decode_sourced_key(key);
    if (!owner) return refuse(line.number);
    if (owner->source != SourcedKey::kSelectorsByCommand) return {};  // its agent sets it again
    const auto text = decoder_.take(key, line.bytes("value_hex"));
    if (!text) return {};
    if (!is_text(*text)) return refuse(line.number);
    if (auto ok = check_owner(owner->id); !ok) return refuse(line.number, ok.error().message());
    auto& selector = *select_.add_add();
    selector.set_agent(to_string(owner->id));
    selector.set_selector(*text);
    return queued(line, selector.ByteSizeLong());
  }

  // A request for selectors names no tenant, and here another one may have an agent with this id.
  Status check_owner(const Id& id) {
    if (id == owner_) return owner_status_;
    api::ShowAgentRequest request;
    request.set_agent(to_string(id));
    const auto agent = c_.client.call(request);
    owner_ = id;
    owner_status_ = {};
    if (!agent) {
      owner_status_ = fail(agent.error(),
                           "the agent of this selector (subscription) is not registered at this "
                           "router; repeat the import once it is");
    } else if (agent->tenant() != tenant_) {
      owner_status_ = fail(ErrorCode::kAlreadyExists,
                           fmt::format("the selector's agent {} belongs to tenant {} here",
                                       request.agent(), agent->tenant()));
    }
    return owner_status_;
  }

  Status queued(const ExportLine& line, std::size_t bytes) {
    lines_.push_back(line.number);
    bytes_ += bytes;
    return lines_.size() < kItemsAtOnce && bytes_ < kBytesAtOnce ? Status() : send();
  }

  // Only the request of the present step has items.
  Status send() {
    if (lines_.empty()) return {};
    const Status sent = !revoke_.what().empty()  ? send_revocations()
                        : !add_.agents().empty() ? send_agents()
                                                 : send_selectors();
    if (!sent) {
      return fail(sent.error(), fmt::format("the import stopped at line {}, and can be repeated",
                                            lines_.front()));
    }
    lines_.clear();
    bytes_ = 0;
    return {};
  }

  Status send_revocations() {
    revoke_.set_tenant(tenant_);
    const auto reply = c_.client.call(std::exchange(revoke_, {}));
    if (!reply) return std::unexpected(reply.error());
    if (!reply->error().empty()) return fail(ErrorCode::kUnavailable, reply->error());
    // An earlier release ignores the records, revokes the names anew, and lists them.
    if (!reply->revocations().empty())
      refuse(
          "this control plane is too old to keep the times of imported revocations, so they also "
          "cover credentials issued until now; see `sluice revoked`");
    revocations_ += lines_.size();
    return {};
  }

  Status send_agents() {
    const auto reply = c_.client.call(std::exchange(add_, {}));
    if (!reply) return std::unexpected(reply.error());
    for (const auto& one : reply->refused())
      refuse(fmt::format("line {}: {}", lines_.at(one.index()), one.reason()));
    agents_ += lines_.size() - reply->refused().size();
    return {};
  }

  Status send_selectors() {
    select_.set_in_part(true);
    const auto reply = c_.client.call(std::exchange(select_, {}));
    if (!reply) return std::unexpected(reply.error());
    for (const auto& one : reply->refused())
      refuse(fmt::format("line {}: {}", lines_.at(one.position()), one.reason()));
    selectors_ += reply->added() + reply->unchanged();
    return {};
  }

  Context& c_;
  const std::uint32_t tenant_;
  api::RevokeRequest revoke_;
  api::AddAgentsRequest add_;
  api::ChangeSelectorsRequest select_;
  std::vector<std::uint64_t> lines_;  // of the items of the request
  std::size_t bytes_ = 0;
  controlplane::SelectorDecoder decoder_;
  Id owner_;  // of the last selector
  Status owner_status_;
  std::uint64_t agents_ = 0;
  std::uint64_t selectors_ = 0;
  std::uint64_t addresses_ = 0;
  std::uint64_t revocations_ = 0;
  std::uint64_t leases_ = 0;
  std::uint64_t dead_letters_ = 0;
  std::uint64_t refused_ = 0;
  std::vector<std::string> problems_;
};

}  // namespace
}  // namespace importing

Outcome store_import(Context& c) {
  const auto file = ExportFile::open(
      c.args.text("FILE"), c.args.number(c.args.has("from-tenant") ? "from-tenant" : "tenant"));
  if (!file) return fail(file.error(), "nothing was imported");
  c.client.set_timeout(
      std::max<std::chrono::nanoseconds>(c.args.duration("timeout"), std::chrono::seconds(60)));
  importing::TenantImport import(c);
  if (auto ok = import.run(*file); !ok) return std::unexpected(ok.error());
  return import.report();
}

}  // namespace sluice::cli
