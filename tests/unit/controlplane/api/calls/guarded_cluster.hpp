// Simulates three routers with their groups, call statistics and circuit breakers in virtual time.
// One caller at router 0 calls the replicas that the dataplanes' tables have in rotation, and
// reports as the library does. All routers survey at the same moment. One thread uses it.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "config/config.hpp"
#include "controlplane/api/calls/call_survey.hpp"
#include "controlplane/delivery/calls/call_stats.hpp"
#include "controlplane/delivery/calls/stats_messages.hpp"
#include "tests/unit/controlplane/delivery/capabilities/fake_routers.hpp"
#include "tests/unit/controlplane/delivery/capabilities/member_groups_fixture.hpp"

namespace sluice::controlplane::guarded {

constexpr std::uint32_t kRouters = 3;
constexpr std::uint16_t kTenant = 4;
constexpr std::uint64_t kStartNs = 3 * kNsPerSecond;

inline std::string full_name(const std::string& replica) {
  return "a/b/c/" + replica;
}
inline Id router_id(std::uint32_t number) {
  return id_of_name("router/" + std::to_string(number));
}

class Router : public MemberGroupsTest {
 public:
  Router() {
    capabilities_.set_routers(others_);
    for (std::uint32_t number = 0; number < kRouters; ++number) {
      const std::string address = "10.0.9." + std::to_string(number + 1);
      const std::uint32_t hop = hops_.acquire(ip(address.c_str()));
      answer(address.c_str(), NextHop::State::kUp, 1);
      others_.paths.push_back({.router = router_id(number), .hop = &hops_.at(hop), .udp_port = 1});
    }
  }
  void TestBody() override {}
  using MemberGroupsTest::at;
  using MemberGroupsTest::book;
  using MemberGroupsTest::join;
  using MemberGroupsTest::program_;
  using MemberGroupsTest::quit;

  void start(const std::string& replica, const char* endpoint = "10.0.0.2:1") {
    join(full_name(replica), {"work", "other"}, kTenant, endpoint);
    answer("10.0.0.2", NextHop::State::kUp);
  }
  void tick(std::uint64_t now_ns) {
    capabilities_.tick(now_ns);
    stats.tick(now_ns);
  }
  void learn(std::array<Router, kRouters>& all, const Id& address) {
    others_.offers.clear();
    for (std::uint32_t number = 0; number < kRouters; ++number) {
      const OwnRoster own = all.at(number).roster(address);
      if (&all.at(number) == this || own.replicas == 0) continue;
      others_.offers[address].push_back(
          {number, kTenant, static_cast<std::uint32_t>(own.replicas),
           own.roster ? std::make_shared<const Roster>(*own.roster) : nullptr});
    }
    capabilities_.refresh(address);
  }
  // Returns the members of the route's first group, or for a broadcast those of its whole chain.
  std::set<Id> reached(const std::string& address, bool from_router, bool is_broadcast) {
    pump();
    std::set<Id> ids;
    const auto found = tables_.routes.find(key(address, kTenant, from_router));
    for (std::uint32_t handle = found == tables_.routes.end() ? kNoIndex : found->second.handle;
         handle != kNoIndex;
         handle = is_broadcast ? tables_.groups.at(handle).defined.next : kNoIndex) {
      for (const std::uint32_t member : tables_.groups.at(handle).in_use)
        ids.insert(tables_.members.at(member).id);
    }
    return ids;
  }
  std::size_t group_count() {
    pump();
    return tables_.groups.size();
  }
  OwnRoster roster(const Id& address) {
    return capabilities_.any_size().roster({address, kTenant});
  }
  CircuitBreaker& breaker() { return capabilities_.breaker(); }

  bool is_old = false;  // The router has no breaker, and sends no census.
  CallReports reports{registry_, {}};
  calls::CallStats stats{{registry_, tenants_, reports, nullptr, nullptr,
                          std::bind_front(&CircuitBreaker::census, &breaker())},
                         {kStartNs, kStartNs}};

 private:
  FakeRouters others_;
};

// Says how a replica's calls end.
struct Conduct {
  unsigned failing_percent = 0;
  CallFailure reason = CallFailure::kHandlerError;
  bool blames_caller = false;  // The handler's code is 4xx.
  std::uint64_t took_us = 1000;
  bool stays_open = false;  // The caller learns the outcome only after `took_us`.
};

class GuardedCluster : public testing::Test {
 protected:
  struct Replica {
    std::uint32_t router = 0;
    Conduct conduct = {};
    std::uint64_t calls = 0;
  };

  GuardedCluster() { guard(true); }

  void guard(bool is_on) {
    config::Capability entry;
    entry.address = address_;
    entry.circuit_breaker = is_on;
    for (Router& router : routers_)
      router.breaker().configure({entry});
  }
  // Starts the replicas "0", "1" and so on at these routers.
  void start(const std::vector<std::uint32_t>& places) {
    for (const std::uint32_t place : places) {
      const std::string name = std::to_string(replicas_.size());
      replicas_[name].router = place;
      routers_.at(place).start(name);
    }
  }
  void set(const std::string& replica, const Conduct& conduct) {
    replicas_.at(replica).conduct = conduct;
  }
  void stop(const std::string& replica) {
    routers_.at(replicas_.at(replica).router).quit(full_name(replica));
    replicas_.erase(replica);
  }

  // Returns the names of the replicas in rotation, without separators.
  std::string rotation() {
    std::string names;
    for (const auto& [name, replica] : replicas_) {
      if (routers_.at(replica.router)
              .reached(address_, true, false)
              .contains(id_of_name(full_name(name))))
        names += name;
    }
    return names;
  }
  void pass(unsigned seconds) {
    for (unsigned i = 0; i < 4 * seconds; ++i)
      step();
  }
  // Returns the seconds until the rotation is this one, or 60.
  double until(const std::string& wanted) {
    unsigned steps = 0;
    for (; steps < 240 && rotation() != wanted; ++steps)
      step();
    return steps / 4.0;
  }
  std::uint64_t ejections() {
    std::uint64_t sum = 0;
    for (Router& router : routers_)
      for (const GuardedService& service : router.breaker().services())
        sum += service.ejections;
    return sum;
  }
  api::ShowServiceReply show(std::uint32_t router) {
    api::ShowServiceRequest request;
    request.set_name(address_);
    const auto asks = [&](const auto& sought) { return ask(router, sought); };
    return calls::show_service(asks, request, now_ns_).value();
  }

  std::array<Router, kRouters> routers_;
  std::map<std::string, Replica> replicas_;
  std::string address_ = "work";
  std::uint16_t caller_tenant_ = kTenant;
  std::set<std::pair<std::uint32_t, std::uint32_t>> unheard_;  // The first gets no answer.
  unsigned calls_per_step_ = 24;
  std::uint64_t calls_ = 0;
  std::uint64_t failed_ = 0;
  std::size_t most_out_ = 0;
  unsigned questions_ = 0;

 private:
  struct Call {
    Id replica;
    Conduct conduct;
    bool fails = false;
  };

  void step() {
    now_ns_ += 250 * kNsPerMs;
    for (Router& router : routers_)
      router.tick(now_ns_);
    for (Router& router : routers_)
      router.learn(routers_, Expression::parse(address_)->id());
    const std::string names = rotation();
    most_out_ = std::max(most_out_, replicas_.size() - names.size());
    for (unsigned i = 0; i < calls_per_step_; ++i)
      call(names.substr(calls_++ % names.size(), 1));
    while (!open_.empty() && open_.begin()->first <= now_ns_)
      end(open_.extract(open_.begin()).mapped());
    if (now_ns_ >= report_ns_) report();
    if (now_ns_ % kNsPerSecond == 0) survey();
  }

  void call(const std::string& name) {
    Replica& replica = replicas_.at(name);
    const unsigned percent = replica.conduct.failing_percent;
    const Call made{id_of_name(full_name(name)), replica.conduct,
                    replica.calls++ * percent % 100 < percent};
    if (!made.conduct.stays_open) return end(made);
    open_.emplace(now_ns_ + (made.conduct.took_us * 1000), made);
  }

  void end(const Call& made) {
    const auto [percent, reason, blames_caller, took_us, stays_open] = made.conduct;
    const bool fails = made.fails;
    MemberCalls& member = *row_.member(made.replica);
    ++row_.calls;
    ++member.calls;
    row_.taken.add(took_us);
    if (!fails || reason == CallFailure::kTimeout || reason == CallFailure::kCancelled) {
      ++member.timed;
      member.bucket_sum += static_cast<std::uint32_t>(time_bucket(took_us));
    }
    if (!fails) return;
    ++failed_;
    ++row_.failed.at(std::to_underlying(reason));
    ++(reason == CallFailure::kCancelled ? member.cancelled : member.failed);
    if (reason == CallFailure::kCancelled) {
      ++row_.abandoned;
      ++member.abandoned;
      return;
    }
    if (blames_caller) ++row_.client_errors;
    if (blames_caller || is_caller_fault(reason)) ++member.caller_faults;
    if (!had_failures_) report_ns_ = std::min(report_ns_, now_ns_ + kNsPerSecond);
  }

  void report() {
    row_.name = address_;
    row_.period_ms = 1000;
    for (const auto& [end_ns, made] : open_) {
      ++row_.open;
      ++row_.member(made.replica)->open;
    }
    routers_[0].stats.table().calls_reported({{}, caller_tenant_, "a/b/shop"}, {&row_, 1},
                                             {now_ns_, now_ns_});
    had_failures_ = calls::faults_in(row_.failed) != 0;
    row_ = {};
    report_ns_ = now_ns_ + (5 * kNsPerSecond);
  }

  replication::FoundCalls ask(std::uint32_t asker, const replication::SoughtCalls& sought) {
    ++questions_;
    replication::FoundCalls found;
    for (std::uint32_t i = 0; i < kRouters; ++i) {
      const std::uint32_t number = (asker + i) % kRouters;
      calls::stats::Question question;
      EXPECT_TRUE(question.ParseFromString(sought.question));
      if (routers_.at(number).is_old) question.clear_circuits();
      if (unheard_.contains({asker, number})) {
        found.silent.push_back(std::to_string(number));
      } else {
        found.answers.emplace_back(
            std::to_string(number),
            routers_.at(number).stats.answer(question.SerializeAsString(), now_ns_));
      }
    }
    return found;
  }

  void survey() {
    std::array<std::vector<CircuitEvidence>, kRouters> found;
    for (std::uint32_t number = 0; number < kRouters; ++number) {
      const CircuitBreaker::Agenda agenda = routers_.at(number).breaker().agenda();
      if (agenda.guarded.empty() || routers_.at(number).is_old) continue;
      found.at(number) =
          calls::survey_circuits([&](const auto& sought) { return ask(number, sought); }, agenda);
    }
    for (std::uint32_t number = 0; number < kRouters; ++number)
      for (const CircuitEvidence& evidence : found.at(number))
        routers_.at(number).breaker().judge(evidence);
  }

  std::uint64_t now_ns_ = kStartNs;
  std::uint64_t report_ns_ = 0;
  bool had_failures_ = false;  // Only a first failure causes an early report.
  CallRow row_;
  std::multimap<std::uint64_t, Call> open_;  // The key is the time at which the call ends.
};

}  // namespace sluice::controlplane::guarded
