// A broker in virtual time, with modelled workers and a real database whose transactions can fail.
// The unit tests and the fuzz target share it. One thread.
#pragma once

#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "config/jobs.hpp"
#include "controlplane/jobs/broker/broker.hpp"
#include "sdk/core/engine/common/call_context.hpp"
#include "sdk/core/engine/server/access.hpp"
#include "sluice/agent/pass.hpp"

namespace sluice::jobs::simulated {

inline constexpr std::int64_t kStartS = 1'800'000'000;
inline constexpr std::int64_t kDayMs = 86'400'000;

inline agent::PassClaims pass_of(std::string service = "acme/prod/web", std::uint16_t tenant = 1) {
  return {.tenant = tenant,
          .service = std::move(service),
          .id = 7,
          .issued_s = kStartS,
          .expires_s = kStartS + 90 * 86'400};
}

inline agent::PassClaims as_operator(std::uint16_t tenant = 1) {
  agent::PassClaims pass = pass_of(std::string(kOperatorService), tenant);
  pass.offer.emplace_back(config::kInternalPassMark);
  return pass;
}

struct World {
  std::int64_t steady_ms = 1000;
  std::int64_t jump_ms = 0;  // of the system clock
  StorageLimits limits;
  Database::Options database;
};

struct Answer {
  int code = 0;  // is 0 until the reply has come
  Fields fields;
  std::string bytes;
};

enum class Fault : std::uint8_t { kNone, kBeforeCommit, kAfterCommit };

class Daemon final : public WorkerTransport {
 public:
  struct Offer {
    JobOption option;
    const Body* body = nullptr;
    bool is_accepted = false;
    Replica replica = kUnknownReplica;
  };

  explicit Daemon(World& world, const std::string& name = "a", std::uint8_t key = 1)
      : broker({[this] { return connect(); }, name, world.database.expected_file,
                world.database.beat_file},
               {key}, world.limits, *this, static_cast<std::uint64_t>(world.steady_ms)),
        world_(world) {}

  bool has_replica(const LaneKey& /*lane*/) override { return has_replicas; }
  void start(const LaneKey& /*lane*/, const Body& body, const JobOption& option,
             std::int64_t /*timeout_ms*/) override {
    offers[option.token.get()] = {option, &body};
  }
  bool has_affinity(const LaneKey& /*lane*/) override { return is_sticky; }
  Replica replica_of(std::uint64_t token) override { return offers.at(token).replica; }
  std::string worker_name(std::uint64_t /*token*/) override { return "acme/prod/worker/1"; }
  bool has_worker(std::uint64_t token) override {
    return offers.contains(token) && offers[token].is_accepted;
  }
  bool is_from_worker(std::uint64_t token, const agentlib::Message& /*request*/) override {
    return has_worker(token);
  }
  void avoid(const LaneKey& /*lane*/, Replica replica, std::int64_t ms) override {
    avoided_until_ms[replica] = world_.steady_ms + ms;
  }
  void cancel(std::uint64_t token) override { offers.erase(token); }

  std::optional<Broker::Task> advance() {
    broker.set_time(world_.steady_ms, kStartS * 1000 + world_.steady_ms + world_.jump_ms);
    return broker.advance();
  }
  // Lets time pass, and does all that is due.
  void run(std::int64_t ms = 0) {
    world_.steady_ms += ms;
    while (const auto task = advance()) {
      task->work();
      task->finish();
    }
  }
  // A pass without a service stands for a plaintext request.
  std::shared_ptr<Answer> send(std::string_view request,
                               const agent::PassClaims& pass = pass_of()) {
    agentlib::MessagePtr message = agentlib::Message::create(request.size());
    request.copy(reinterpret_cast<char*>(message->bytes()), request.size());
    message->id = ++last_request;
    if (!pass.service.empty())
      message->caller = std::make_shared<agentlib::PeerIdentity>(
          pass.service + "/1", "", std::make_shared<agent::PassClaims>(pass), false, 0);
    message->context = std::exchange(next_context, nullptr);
    auto answer = std::make_shared<Answer>();
    broker.handle(std::move(message), [answer](const Reply& reply) {
      std::string_view rest = reply ? *reply : reply.error().text;
      answer->code = reply ? 200 : std::to_underlying(reply.error().code);
      if (reply) answer->fields = take_line(rest).value_or(Fields());
      answer->bytes = rest;
    });
    return answer;
  }
  Answer ask(std::string_view request, const agent::PassClaims& pass = pass_of()) {
    const auto answer = send(request, pass);
    run();
    return *answer;
  }
  Scheduler& scheduler() const { return broker.active()->scheduler; }
  void accept(std::uint64_t token) {
    offers.at(token).is_accepted = true;
    scheduler().accepted(token);
  }
  void answer(std::uint64_t token, const std::string& data) const {
    StoredResult result;
    result.set_data(data);
    scheduler().finished(token, result);
  }

  bool has_replicas = true;
  bool is_sticky = false;
  std::uint64_t last_request = 0;
  agentlib::ContextPtr next_context;      // The next request has this metadata and user.
  std::map<std::uint64_t, Offer> offers;  // by token
  std::map<Replica, std::int64_t> avoided_until_ms;
  std::function<Fault()> next_fault = [] { return Fault::kNone; };
  Broker broker;

 private:
  struct FaultySql final : Sql {
    FaultySql(std::unique_ptr<Sql> its_inner, Daemon& its_daemon)
        : inner(std::move(its_inner)), daemon(its_daemon) {}
    Result<std::vector<Table>> run(std::span<const Statement> statements, Mode mode) override {
      const Fault fault = daemon.next_fault();
      if (fault == Fault::kBeforeCommit) return fail(ErrorCode::kUnavailable, "injected");
      auto tables = inner->run(statements, mode);
      if (fault == Fault::kAfterCommit) return fail(ErrorCode::kUnavailable, "injected");
      return tables;
    }
    std::unique_ptr<Sql> inner;
    Daemon& daemon;
  };

  Result<std::unique_ptr<Sql>> connect() {
    auto sql = world_.database.connect();
    if (!sql) return sql;
    return std::make_unique<FaultySql>(std::move(*sql), *this);
  }

  World& world_;
};

}  // namespace sluice::jobs::simulated
