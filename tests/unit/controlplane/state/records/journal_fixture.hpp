// A journal that observes a registry and writes to a simulated index, for the tests of the journal.
// One thread.
#pragma once

#include <gtest/gtest.h>

#include "controlplane/registry/registry.hpp"
#include "controlplane/routing/tables/peers.hpp"
#include "controlplane/state/records/agent_record.hpp"
#include "controlplane/state/records/journal.hpp"
#include "controlplane/state/records/stored_agent.hpp"
#include "controlplane/state/records/stored_revocation.hpp"
#include "controlplane/store/route_tables.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/names.hpp"
#include "tests/unit/controlplane/state/records/no_hops.hpp"

namespace sluice::controlplane {

// Simulates the index for the journal: batches become durable when the test completes them.
class JournalTest : public ::testing::Test {
 protected:
  JournalTest() {
    registry_.directory.observe(journal_);
    peers_.set_journal(&journal_);
    journal_.on_state([this](const Status& status) {
      told_.push_back(status ? "works" : status.error().message());
    });
  }

  void run_posted() {
    while (!posted_.empty()) {
      const auto work = std::move(posted_.front());
      posted_.pop_front();
      work();
    }
  }
  // Completes the oldest pending batch.
  void complete(const Status& status = {}) {
    ASSERT_FALSE(written_.empty());
    const auto [batch, done] = std::move(written_.front());
    written_.pop_front();
    if (status) {
      for (const auto& operation : batch.operations()) {
        const auto key = batch.key(operation);
        const std::string bytes(key.begin(), key.end());
        const auto value = batch.value(operation);
        records_.erase(bytes);
        if (operation.op == store::Op::kPut) records_[bytes] = {value.begin(), value.end()};
      }
    }
    done(status);
    run_posted();
  }
  std::size_t under_way() {
    run_posted();
    return written_.size();
  }
  Result<Leases::Granted> enroll(std::string_view name, const char* where = "10.0.0.2:7601") {
    now_.monotonic_ns += kNsPerMs;
    now_.realtime_ns += kNsPerMs;
    return registry_.leases.register_agent({.id = id_of_name(name),
                                            .name = name,
                                            .tenant = 1,
                                            .endpoint = *parse_endpoint(where),
                                            .timestamp_ns = now_.realtime_ns},
                                           now_);
  }
  bool has(std::string_view name) const {
    const Id id = id_of_name(name);
    return records_.contains(std::string(id.bytes.begin(), id.bytes.end()));
  }
  void wait(const std::string& what) {
    journal_.when_durable([this, what](const Status& status) {
      answers_.push_back(what + (status ? " ok" : " refused"));
    });
  }
  static Status full() {
    return fail(ErrorCode::kExhausted, "no space left on device", ErrorSource::kStore);
  }

  Time now_{5000 * kNsPerSecond, 1'700'000'000 * kNsPerSecond};
  Registry registry_{SipKey{1, 2}, {.admission = {.storage = [this] { return journal_.ready(); }}}};
  Programmer programmer_;
  NoHops hops_;
  NextHopTable next_hops_{programmer_, hops_, registry_.contacts, {}};
  Peers peers_{next_hops_, programmer_.router()};
  std::deque<std::function<void()>> posted_;
  std::deque<std::pair<store::WriteBatch, std::function<void(Status)>>> written_;
  std::map<std::string, std::vector<std::uint8_t>> records_;
  std::vector<std::string> answers_;
  std::vector<std::string> told_;
  Journal journal_{registry_, peers_,
                   [this](store::WriteBatch batch, std::function<void(Status)> done) {
                     written_.emplace_back(std::move(batch), std::move(done));
                   },
                   [this](std::function<void()> work) { posted_.push_back(std::move(work)); },
                   [this] { return now_; }};
};

}  // namespace sluice::controlplane
