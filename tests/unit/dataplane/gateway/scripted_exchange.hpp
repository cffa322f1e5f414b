// An exchange and a fleet for the routes of routes.hpp: they note what a route does, and the test
// answers its calls and lookups by hand. One thread; the test lets the time pass.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/gateway/common/saved_bindings.hpp"
#include "dataplane/gateway/http/routes.hpp"
#include "sluice/base/names.hpp"
#include "sluice/base/protobuf.hpp"

namespace sluice::gateway::scripted {

// A call or a lookup.
struct Asked {
  std::string to;
  std::string payload;
  std::optional<Id> member = std::nullopt;
  std::uint16_t type = 0;
  OnReply on_reply = {};
  OnAnswer on_answer = {};
  std::string tool = {};
  std::string function = {};
  bool is_open = true;  // its handle exists
  bool is_paused = false;

  void reply(std::string_view data, bool is_last = true) const {
    if (is_open) on_reply(Part{.data = data, .from = id_of_name("a/b/c/1"), .is_last = is_last});
  }
  // Answers with a page of names that have two members each.
  void list(const std::vector<std::string>& names, std::string_view next = {},
            std::string_view silent = {}) const {
    ProtobufWriter page;
    for (const std::string& name : names)
      page.bytes(1, ProtobufWriter().bytes(1, name).number(2, 2).take());
    on_answer(ProtobufWriter().bytes(21, page.bytes(2, next).bytes(3, silent).take()).take());
  }
};

class ScriptedCaller final : public FleetCaller {
 public:
  ScriptedCaller() = default;
  ~ScriptedCaller() { kept_.reset(); }
  ScriptedCaller(const ScriptedCaller&) = delete;
  ScriptedCaller& operator=(const ScriptedCaller&) = delete;

  std::uint16_t tenant() const override { return 1; }
  bool limits_calls() const override { return true; }
  bool may_call(std::string_view capability) const override {
    return !capability.contains("secret");
  }
  bool may_reach(std::string_view capability) const override { return may_call(capability); }
  bool may_use(std::string_view server, std::string_view) const override {
    return may_call(server);
  }
  bool has_only_tools() const override { return false; }
  bool may_log(const std::string& /*subject*/) override { return true; }
  std::expected<std::unique_ptr<CallHandle>, Failure> ask(const Ask& ask,
                                                          OnReply on_reply) override {
    if (!may_call(ask.to)) return std::unexpected(refused(Refusal::kDenied, "not allowed"));
    return std::make_unique<Handle>(calls.emplace_back(Asked{std::string(ask.to),
                                                             std::string(ask.payload),
                                                             ask.member,
                                                             ask.type,
                                                             std::move(on_reply),
                                                             {},
                                                             std::string(ask.tool),
                                                             std::string(ask.function)}));
  }
  std::unique_ptr<LookupHandle> resolve(std::string resolve, OnAnswer on_answer) override {
    return std::make_unique<Handle>(lookups.emplace_back(
        Asked{.to = {}, .payload = std::move(resolve), .on_answer = std::move(on_answer)}));
  }
  SharedCache<mcp::ServerList>& list_cache() override { return cache_; }
  SavedBindings& saved_bindings() override { return saved_bindings_; }
  std::shared_ptr<Listings>& listings() override { return kept_; }
  std::optional<Failure> charge_listings(std::size_t bytes) override {
    if (bytes > most_kept_bytes) return refused(Refusal::kPassMemory, "too much");
    kept_bytes += bytes - std::exchange(charged_bytes_, bytes);
    return std::nullopt;
  }

  Clock clock{1000 * kNsPerSecond, 0};
  std::size_t kept_bytes = 0;
  std::size_t most_kept_bytes = SIZE_MAX;
  std::deque<Asked> calls;
  std::deque<Asked> lookups;

 private:
  class Handle final : public CallHandle, public LookupHandle {
   public:
    explicit Handle(Asked& asked) : asked_(asked) {}
    ~Handle() override { asked_.is_open = false; }
    void pause() override { asked_.is_paused = true; }
    void resume() override { asked_.is_paused = false; }
    bool write(std::string_view, bool, std::function<void()>) override { return false; }

   private:
    Asked& asked_;
  };

  std::size_t charged_bytes_ = 0;
  std::uint32_t memory_mb_ = 1024;
  SharedCache<mcp::ServerList> cache_{kept_bytes, memory_mb_};
  SavedBindings saved_bindings_;
  std::shared_ptr<Listings> kept_;
};

// One request. The fleet must outlive it.
class Client final : public Exchange {
 public:
  Client(ScriptedCaller& fleet, Route route, HttpRequest request)
      : fleet_(fleet), request_(std::move(request)) {
    follow(parse_traceparent(request_.header("traceparent").value_or("")));
    handler = route(*this);
  }
  ~Client() { handler.reset(); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  const HttpRequest& request() const override { return request_; }
  FleetCaller& caller() override { return fleet_; }
  Clock& clock() override { return fleet_.clock; }
  IpAddress client_address() const override { return {}; }
  std::string_view url() const override { return "https://gateway.example/in"; }
  std::optional<TraceContext> context() const override { return context_; }
  // As if the gateway had a span for each sampled call.
  void follow(const std::optional<TraceContext>& of_caller) override {
    context_ = of_caller;
    if (context_ && context_->is_sampled()) context_->parent_id.fill(0x11);
  }
  void respond(unsigned given, std::string_view its_type, std::string_view bytes,
               Headers all) override {
    type = its_type;
    status = given;
    headers.assign(all.begin(), all.end());
    body = bytes;
    ++ends;
  }
  void fail(const Failure& failure) override {
    if (failure.refusal) count(*failure.refusal);
    respond(status_of(failure), {}, to_json(failure), {});
  }
  void count(Refusal refusal) override { counted.push_back(refusal); }
  std::optional<Failure> charge(std::size_t) override { return std::nullopt; }
  void begin(std::string_view its_type, Headers) override { type = its_type; }
  void write(std::string_view bytes) override { body += bytes; }
  void begin_events(Headers) override { status = 200; }
  void event(std::string_view, std::string_view data, std::string_view) override {
    events.emplace_back(data);
  }
  void end() override { ++ends; }
  bool has_room() const override { return is_reading; }

  unsigned status = 0;
  int ends = 0;
  bool is_reading = true;
  std::vector<std::pair<std::string, std::string>> headers;
  std::string type;
  std::string body;
  std::vector<std::string> events;
  std::vector<Refusal> counted;
  std::unique_ptr<Handler> handler;

 private:
  ScriptedCaller& fleet_;
  HttpRequest request_;
  std::optional<TraceContext> context_;
};

}  // namespace sluice::gateway::scripted
