#include "dataplane/gateway/mcp/server_lists.hpp"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "dataplane/gateway/mcp/replica_survey.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::gateway::mcp {
namespace {

// With the time that routers have to name the servers, a list takes 2 s at most.
constexpr std::uint64_t kLateNs = 1900 * kNsPerMs;
constexpr std::uint64_t kGiveUpNs = 30 * kNsPerSecond;
constexpr std::uint64_t kFreshNs = 10 * kNsPerSecond;
constexpr std::uint64_t kMinIntervalNs = 100 * kNsPerMs;  // Clients can ask for a new list.
constexpr std::uint64_t kWatchedNs = 60 * kNsPerSecond;
constexpr std::uint64_t kAbsentKeptNs = 300 * kNsPerSecond;
constexpr std::uint64_t kKeptNs = 3600 * kNsPerSecond;
constexpr std::size_t kMostEntries = 1000;
constexpr std::size_t kMostServerBytes = 1 << 20;
constexpr std::size_t kEnoughReceivedBytes = 4 << 20;
constexpr std::size_t kMostToolBytes = 16 << 20;  // of all servers
constexpr std::size_t kMostOtherBytes = 4 << 20;  // of all servers, for each other kind
constexpr std::size_t kMostOtherCalls = 250;      // the pass needs its calls for tools
constexpr std::size_t kMostLeftOut = 100;
constexpr std::size_t kMostLogged = 5;
constexpr std::size_t kMostQuotedBytes = 200;

}  // namespace

// The lists of one kind of one server. For each, one member is asked for one page after the other.
class ServerLists::Fetch {
 public:
  Fetch(ServerLists& owner, const Key& key)
      : owner_(owner),
        server_(key.first),
        kind_(key.second),
        address_("@mcp/" + server_),
        late_(owner.clock_, [this] { hand_out(*soon_, timeout("2 s")); }),
        give_up_(owner.clock_, [this] { end(timeout("30 s")); }),
        again_(owner.clock_, [this] { ask(); }),
        restart_(owner.clock_, [this] { begin(); }),
        forget_(owner.clock_, [&owner, key] { owner.fetches_.erase(key); }) {}
  ~Fetch() {
    end_call();
    release_outline();
    release_draft();
    release_last();
  }
  Fetch(const Fetch&) = delete;
  Fetch& operator=(const Fetch&) = delete;

  std::shared_ptr<AwaitedList> get(Need need) {
    if (need == Need::kNew) {
      if (!next_) next_ = std::make_shared<AwaitedList>();
      if (has_rested_for(0))
        restart_.at(std::max(owner_.clock_.now_ns(), ended_ns_ + kMinIntervalNs));
      forget_.stop();
      return next_;
    }
    if (need == Need::kToCall && outline_ && !has_rested_for(fresh_ns_))
      return std::make_shared<AwaitedList>(AwaitedList{true, outline_});
    const bool may_be_old = need == Need::kToWatch && !is_stale;
    if (!whole_ || has_rested_for(may_be_old ? watched_ns_ : fresh_ns_)) begin();
    return need == Need::kAtAll || whole_->is_ready ? whole_ : soon_;
  }
  bool has_rested_for(std::uint64_t ns) const noexcept {
    return (!whole_ || whole_->is_ready) && owner_.clock_.now_ns() >= ended_ns_ + ns;
  }
  bool is_awaited() const noexcept { return next_ != nullptr; }
  std::shared_ptr<const ServerList> last_of_app() const {
    return last_ && last_->is_of_app ? last_ : outline_;
  }
  void start_next_from(const Part& response) {
    next_response_.emplace(response.from, response.data);
  }

  bool is_stale = false;
  bool is_expected = false;
  std::uint64_t changes = 0;

 private:
  using Response = std::pair<Id, std::string>;

  // The list that is on its way.
  struct Draft {
    ServerList list;
    std::set<std::string> names;
    std::set<std::string> cursors;
    std::string cursor;  // as JSON
    std::optional<Id> member;
    std::optional<Response> first_response;
    std::optional<std::size_t> fingerprint;  // Only a complete survey has one.
    std::size_t received_bytes = 0;
    std::size_t listed_bytes = 0;
    std::size_t memory_bytes = 0;
    bool expects_app = false;
  };

  Failure timeout(std::string_view time) const {
    return {.reason = SLUICE_TIMEOUT,
            .detail = fmt::format("no {} within {}", form_of(kind_).member, time)};
  }
  static Failure unsound(std::string why) {
    return {.reason = SLUICE_REFUSED, .detail = std::move(why)};
  }
  bool is_tool_access() const noexcept { return kind_ == ListKind::kTools; }
  std::size_t& all_bytes() noexcept { return owner_.bytes_[static_cast<std::size_t>(kind_)]; }

  // ---- asking

  void begin() {
    soon_ = std::make_shared<AwaitedList>();
    // Only the replies of an App lead to Need::kNew. Its replicas of release 0.5.0 send no digest.
    draft_.expects_app = next_ || last_of_app();
    whole_ = next_ ? std::exchange(next_, nullptr) : std::make_shared<AwaitedList>();
    restart_.stop();
    is_stale = is_expected = false;
    forget_.stop();
    late_.after(kLateNs);
    give_up_.after(kGiveUpNs);
    draft_.first_response = std::exchange(next_response_, std::nullopt);
    draft_.first_response ? again_.after(0) : ask();
  }

  void ask() {
    if (const auto given = std::exchange(draft_.first_response, std::nullopt))
      return take({.data = given->second, .from = given->first, .is_last = true});
    if (!is_tool_access() && owner_.other_calls_ >= kMostOtherCalls)
      return again_.after(50 * kNsPerMs);
    auto params = JsonWriter::object();
    params.raw("cursor", draft_.cursor);
    const std::string request = request_of("1", form_of(kind_).method, std::move(params), {});
    auto call = owner_.caller_.ask({.to = address_,
                                    .payload = request,
                                    .member = draft_.member,
                                    .repeatable = true,
                                    .is_tool_access = mcp::is_tool_access(kind_),
                                    .is_reported = false},
                                   [this](const std::expected<Part, Failure>& part) {
                                     part ? take(*part) : end(part.error());
                                   });
    if (!call) return end(call.error());
    call_ = *std::move(call);
    if (!is_tool_access()) ++owner_.other_calls_;
  }

  void end_call() {
    if (call_ && !is_tool_access()) --owner_.other_calls_;
    call_.reset();
    survey_.reset();
  }

  void take(const Part& part) {
    const bool has_enough = (draft_.received_bytes += part.data.size()) > kEnoughReceivedBytes;
    const auto message = JsonObject::parse(part.data);
    if (!message) return end(unsound("its reply cannot be read: " + message.error().message()));
    if ((*message)["method"] && !part.is_last) {  // a notification
      if (has_enough) end(unsound("the server sends too many notifications"));
      return;
    }
    const JsonObject error = members_of((*message)["error"]);
    if (error["code"].raw() == std::to_string(kMethodNotFound)) return end(std::nullopt);
    if (!(*message)["result"].is_object())
      return end(unsound(error["message"].text().value_or("its reply is not an MCP response")));
    const JsonObject result = members_of((*message)["result"]);
    if (is_tool_access() && !draft_.member && !result["nextCursor"] &&
        (digest_in(result) || draft_.expects_app))
      return survey(part.from, (*message)["result"]);
    if (const auto failure = add_page(result[form_of(kind_).member])) return end(failure);
    if (result["nextCursor"].text().value_or("").empty()) return end(std::nullopt);
    draft_.cursor = result["nextCursor"].raw();
    if (!draft_.cursors.insert(draft_.cursor).second) return end(std::nullopt);  // a circle
    if (has_enough || draft_.cursors.size() == kMostEntries ||
        draft_.list.entries.size() == kMostEntries) {
      leave_out({}, "the rest of its list exceeds the limit of 1000 entries, 1000 pages or 4 MiB");
      return end(std::nullopt);
    }
    draft_.member = part.from;  // only it knows the cursor
    again_.after(0);
    end_call();
  }

  // ---- the replicas of an App

  void survey(const Id& first, Json result) {
    survey_ = std::make_unique<ReplicaSurvey>(owner_.caller_, [this] { end(merge_versions()); });
    if (const auto failure = survey_->begin(server_, first, result)) return end(failure);
    call_.reset();
  }

  std::optional<Failure> merge_versions() {
    if (survey_->is_complete()) draft_.fingerprint = survey_->fingerprint();
    // Checking hundreds of definitions again would delay the gateway's other requests.
    if (last_ && last_->left_out.empty() && draft_.fingerprint &&
        draft_.fingerprint == last_fingerprint_) {
      draft_.list = *last_;
      count(last_bytes_);
      return charge();
    }
    for (const ReplicaSurvey::Tool& tool : survey_->merged_tools())
      add_listed(tool.definition, tool.replicas);
    draft_.list.is_of_app = survey_->has_app();
    const std::uint64_t now_ns = owner_.clock_.now_ns();
    if (survey_->is_complete()) {
      keeps_unheard_until_ns_ = 0;
    } else if (keeps_unheard_until_ns_ == 0) {
      keeps_unheard_until_ns_ = now_ns + kWatchedNs;
    }
    if (last_ && now_ns < keeps_unheard_until_ns_) {  // A slow replica still has its tools.
      draft_.list.is_of_app = true;
      for (const ListEntry& entry : last_->entries)
        if (!draft_.names.contains(entry.listed_name) && draft_.names.size() < kMostEntries)
          add(entry);
    }
    return charge();
  }

  // ---- entries

  std::optional<Failure> add_page(Json page) {
    if (kind_ == ListKind::kInstructions) {
      const std::string text = page.text().value_or("");
      if (!text.empty()) add({{}, {}, std::string(first_bytes(text, kMostInstructionBytes))});
      return charge();
    }
    const auto entries = page.elements();
    if (!entries) return unsound("its reply is not a list, or has more than 10,000 entries");
    for (const Json json : *entries)
      add_listed(json, {});
    return charge();
  }

  void add_listed(Json json, const std::vector<Id>& replicas) {
    const bool fits = draft_.list.entries.size() < kMostEntries &&
                      draft_.listed_bytes + json.raw().size() <= kMostServerBytes;
    auto entry = fits ? read_entry(server_, kind_, json)
                      : std::unexpected("it exceeds the server's 1000 entries or 1 MiB");
    if (fits) draft_.listed_bytes += json.raw().size();
    if (entry) {
      entry->replicas = replicas;
      add(*std::move(entry));
    } else if (draft_.list.left_out.size() < kMostLeftOut) {
      leave_out(members_of(json)[form_of(kind_).key].text().value_or(""), entry.error());
    }
  }

  void add(ListEntry entry) {
    const std::size_t most = is_tool_access() ? kMostToolBytes : kMostOtherBytes;
    if (!draft_.names.insert(entry.listed_name).second)
      return leave_out(entry.name, "an entry before it has the same name");
    if (all_bytes() - last_bytes_ + entry.memory_bytes() > most)
      return leave_out(entry.name,
                       fmt::format("the lists of all servers together exceed {} MiB", most >> 20));
    count(entry.memory_bytes());
    draft_.list.entries.push_back(std::move(entry));
  }

  void leave_out(std::string_view name, std::string_view why) {
    if (draft_.list.left_out.size() == kMostLeftOut) return;
    const OmittedEntry& one = draft_.list.left_out.emplace_back(
        OmittedEntry{std::string(first_bytes(name, kMostQuotedBytes)), std::string(why)});
    count(sizeof one + one.name.size() + one.why.size());
  }

  void count(std::size_t bytes) {
    draft_.memory_bytes += bytes;
    owner_.draft_bytes_ += bytes;
    all_bytes() += bytes;
  }
  std::optional<Failure> charge() { return owner_.caller_.charge_listings(owner_.draft_bytes_); }
  void release_draft() {
    owner_.draft_bytes_ -= draft_.memory_bytes;
    all_bytes() -= draft_.memory_bytes;
    draft_ = {};
    std::ignore = charge();
  }
  void release_last() {
    all_bytes() -= std::exchange(last_bytes_, 0);
    last_.reset();
  }

  // If the cache has no room for an App's list, the caller pays for the part that routes calls.
  void keep_outline() {
    ServerList outline = *last_;
    outline.left_out.clear();
    for (ListEntry& entry : outline.entries) {
      std::string().swap(entry.json);
      std::string().swap(entry.legacy_json);
      outline_bytes_ += entry.memory_bytes();
    }
    outline_ = std::make_shared<const ServerList>(std::move(outline));
    owner_.draft_bytes_ += outline_bytes_;
    if (charge()) release_outline();
  }
  void release_outline() {
    owner_.draft_bytes_ -= std::exchange(outline_bytes_, 0);
    outline_.reset();
  }

  // ---- the end

  void end(std::optional<Failure> failure) {
    // Asking again costs nothing if the request was turned away, and the server may be back soon.
    const bool was_turned_away = failure && is_turned_away(*failure);
    fresh_ns_ = was_turned_away ? 0 : failure ? kFreshNs / 5 : kFreshNs;
    watched_ns_ = was_turned_away ? 0 : failure ? kWatchedNs / 4 : kWatchedNs;
    if (failure && !was_turned_away && !last_ && !draft_.list.entries.empty()) {
      leave_out({}, "the rest of its list: " +
                        std::string(first_bytes(detail_of(*failure), kMostQuotedBytes)));
      failure.reset();
    }
    if (!failure) keep_draft();
    const bool is_evicted =
        !failure && last_.use_count() == 1 && owner_.caller_.list_cache().is_full();
    if (failure && is_expected && failure->reason == SLUICE_UNREACHABLE)
      owner_.caller_.count_unsent_call({.to = address_}, *failure);
    release_draft();
    if (!soon_->is_ready) hand_out(*soon_, failure);
    hand_out(*whole_, failure);
    for (Timer* timer : {&late_, &give_up_, &again_})
      timer->stop();
    ended_ns_ = owner_.clock_.now_ns();
    next_ ? restart_.after(kMinIntervalNs)
          : forget_.after(last_ || outline_ ? kKeptNs : 2 * watched_ns_);
    if (is_evicted) {  // Only the requests that have waited for the list still hold it.
      if (last_->is_of_app) keep_outline();
      release_last();
      soon_ = whole_ = nullptr;
    }
    end_call();
  }

  static bool is_turned_away(const Failure& failure) noexcept {
    return failure.refusal || failure.reason == SLUICE_BUSY || failure.reason == SLUICE_UNREACHABLE;
  }

  void keep_draft() {
    release_outline();
    std::ranges::sort(draft_.list.entries, {}, &ListEntry::listed_name);
    std::size_t digest = 0;
    for (const ListEntry& entry : draft_.list.entries)
      digest += std::hash<std::string>()(entry.json);
    if (is_tool_access() && (!last_ || digest != last_digest_)) log_entries();
    last_ = owner_.caller_.list_cache().intern(std::move(draft_.list), digest, draft_.memory_bytes);
    last_digest_ = digest;
    last_fingerprint_ = draft_.fingerprint;
    all_bytes() += draft_.memory_bytes - std::exchange(last_bytes_, draft_.memory_bytes);
  }

  void hand_out(AwaitedList& awaited, const std::optional<Failure>& failure) {
    const bool is_gone = failure && !failure->refusal && failure->reason == SLUICE_UNREACHABLE &&
                         failure->delivered == SLUICE_NOT_DELIVERED;
    awaited.list = is_gone ? nullptr : last_;
    const std::size_t digest = awaited.list ? last_digest_ : 0;
    if (std::exchange(given_digest_, digest) != digest) ++changes;
    if (failure && !awaited.list && is_tool_access() && !is_turned_away(*failure))
      owner_.listings_.log_left_out(address_, *failure);
    awaited.finish(awaited.list ? std::nullopt : failure);
  }

  void log_entries() {
    std::size_t lines = 0;
    const auto log = [&](std::string_view event, std::string_view name, std::string_view why) {
      const std::string tool =
          agent::without_passes(std::string(first_bytes(name, kMostQuotedBytes)));
      if (++lines > kMostLogged || !owner_.caller_.may_log(address_ + " " + tool)) return;
      spdlog::log(event == "mended" ? spdlog::level::info : spdlog::level::warn,
                  "event={} address={} tool={} reason={}", event, json_text(address_),
                  json_text(tool), json_text(why));
    };
    for (const OmittedEntry& one : draft_.list.left_out)
      log("left_out", one.name, one.why);
    for (const ListEntry& entry : draft_.list.entries)
      if (!entry.mended.empty()) log("mended", entry.name, entry.mended);
  }

  ServerLists& owner_;
  std::string server_;
  ListKind kind_;
  std::string address_;
  std::shared_ptr<AwaitedList> soon_;
  std::shared_ptr<AwaitedList> whole_;  // is ready when nothing is on its way
  std::shared_ptr<AwaitedList> next_;   // The next fetch will fill this list.
  Draft draft_;
  std::shared_ptr<const ServerList> last_;
  std::shared_ptr<const ServerList> outline_;
  std::optional<Response> next_response_;
  std::size_t outline_bytes_ = 0;
  std::size_t last_bytes_ = 0;
  std::size_t last_digest_ = 0;
  std::optional<std::size_t> last_fingerprint_;
  std::size_t given_digest_ = 0;
  std::uint64_t ended_ns_ = 0;
  std::uint64_t fresh_ns_ = 0;    // for so long after the end, whole_ is good
  std::uint64_t watched_ns_ = 0;  // and for so long to a watcher
  std::uint64_t keeps_unheard_until_ns_ = 0;
  std::unique_ptr<CallHandle> call_;
  std::unique_ptr<ReplicaSurvey> survey_;
  Timer late_;
  Timer give_up_;
  Timer again_;
  Timer restart_;
  Timer forget_;
};

const ListEntry* ServerList::find(std::string_view name) const {
  const auto entry = std::ranges::find(entries, name, &ListEntry::name);
  return entry == entries.end() ? nullptr : &*entry;
}

std::shared_ptr<ServerLists> ServerLists::of(Exchange& exchange) {
  const auto listings = Listings::of(exchange);
  if (!listings->of_mcp)
    listings->of_mcp =
        std::make_shared<ServerLists>(*listings, exchange.caller(), exchange.clock());
  return listings->of_mcp;
}

std::shared_ptr<AwaitedList> ServerLists::list(const std::string& server, ListKind kind,
                                               Need need) {
  const Key key{server, kind};
  std::shared_ptr<Fetch>& fetch = fetches_[key];
  if (!fetch) fetch = std::make_shared<Fetch>(*this, key);
  return fetch->get(need);
}

std::shared_ptr<const ServerList> ServerLists::last_of_app(const std::string& server) const {
  const auto fetch = fetches_.find({server, ListKind::kTools});
  return fetch == fetches_.end() ? nullptr : fetch->second->last_of_app();
}

std::shared_ptr<AwaitedList> ServerLists::complete_tools(const std::string& server,
                                                         const Part& response) {
  auto awaited = list(server, ListKind::kTools, Need::kNew);
  fetches_.at({server, ListKind::kTools})->start_next_from(response);
  return awaited;
}

std::vector<std::string> ServerLists::servers_in(const CapabilityList& list) {
  std::set<std::string> servers;
  if (!list.silent.empty()) servers.insert(servers_.begin(), servers_.end());
  for (const auto& [name, members] : list.names) {
    const std::string_view server = std::string_view(name).substr(name.find('/') + 1);
    if (is_server_name(server) && servers.size() < kMostServers) servers.emplace(server);
  }
  // Servers that have gone must not use up the memory of all.
  std::erase_if(fetches_, [&](const auto& one) {
    return one.second->has_rested_for(kAbsentKeptNs) && !one.second->is_awaited() &&
           !servers.contains(one.first.first);
  });
  servers_.assign(servers.begin(), servers.end());
  return servers_;
}

std::uint64_t ServerLists::changes_of(const std::string& server) const {
  const auto fetch = fetches_.find({server, ListKind::kTools});
  return fetch == fetches_.end() ? 0 : fetch->second->changes;
}

void ServerLists::expect(const std::string& server) {
  const auto fetch = fetches_.find({server, ListKind::kTools});
  if (fetch != fetches_.end()) fetch->second->is_expected = true;
}

void ServerLists::mark_stale(const std::string& server) {
  const auto fetch = fetches_.find({server, ListKind::kTools});
  if (fetch != fetches_.end()) fetch->second->is_stale = true;
}

}  // namespace sluice::gateway::mcp
