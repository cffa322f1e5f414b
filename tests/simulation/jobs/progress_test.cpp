// Checks that jobs make progress under a mix of faults that depends only on the seed:
// - A submission is decided, and a due job with a free worker starts, within a bound. Otherwise,
//   the job's status must name an obstacle that the model confirms.
// - No job starts before its due time, unless it was cancelled and then retried.
// - No job starts during a confirmed pause, even after a restart.
// - A stalled lane is reported, and one bad replica does not fail a backlog.
// - After the faults, every confirmed job has an outcome, and all storage is released.
#include <set>

#include "tests/simulation/agents/seeds.hpp"
#include "tests/simulation/jobs/site.hpp"

namespace sluice::jobs::simulated {
namespace {

class Trial : Site {
 public:
  using Site::Site;

  void run() {
    create_backlog();
    choose_faults();
    for (int second = 0; second < 480 && !testing::Test::HasFailure(); ++second) {
      act_as_clients();
      inject_faults(second);
      pass_second();
      check_jobs();
      check_lanes();
    }
    if (!testing::Test::HasFailure()) check_end();
  }

 private:
  // These are the indices of the services. All further ones have large jobs and busy workers.
  enum : std::uint8_t { kSteady, kMixed, kLarge, kKilled, kDenied, kHanging, kExpiring, kCrowd };

  void add_service(std::initializer_list<Worker> workers) {
    Service& service = services.emplace_back();
    for (const Worker& worker : workers)
      service.workers[++replicas_] = worker;
  }
  void submit_some(std::int64_t count, const Job& job) {
    for (count = dice.one_in(2) ? count : 0; count != 0; --count)
      submit(job);
  }
  void pass_second() {
    for (std::int64_t ms = 0; ms < 1000; ms += kTickMs)
      tick();
    resend_submissions();
    resend_pauses();
  }
  // Large jobs are large only in their headers, by which the daemon and the storage model count.
  void enlarge(std::size_t service, std::int64_t bytes) {
    storage.query("UPDATE sluice_jobs SET data_bytes = $1 WHERE service = $2",
                  {bytes, name_of(service)});
  }

  void create_backlog() {
    storage.query("CREATE TABLE outcomes (id BYTEA, was BIGINT)");
    storage.query(
        "CREATE TRIGGER log AFTER UPDATE OF state ON sluice_jobs WHEN new.state > 1 OR old.state = "
        "2 BEGIN INSERT INTO outcomes VALUES (new.id, old.state); END");
    world.limits.keep_done_s = world.limits.keep_failed_s = 120;
    add_service({{4}});
    add_service({{1}, {3}, {8}});
    add_service({{30}});
    add_service({{12}});
    add_service({{2}, {2, true}});
    add_service({{2}});
    add_service({{100}});
    submit_some(80, {.service = kExpiring});
    submit_some(18, {.service = kLarge, .run_ms = 400'000, .delay_s = 10});
    submit_some(10, {.service = kKilled, .run_ms = 50'000, .delay_s = 10});
    submit_some(60, {.service = kDenied, .run_ms = 2000, .delay_s = 10});
    submit_some(2, {.service = kHanging, .behaviour = Job::kHangs, .delay_s = 10});
    for (int count = dice.one_in(4) ? 16 : 0; count != 0; --count) {
      add_service({{.slots = 1, .used = 1}});
      submit({.service = services.size() - 1, .delay_s = 8});
    }
    for (int second = 0; second < 5; ++second)
      pass_second();
    enlarge(kExpiring, dice.pick({0, 1'000'000, 15'000'000}));
    storage.query(
        "UPDATE sluice_jobs SET delete_ms = (SELECT max(delete_ms) FROM sluice_jobs) WHERE state = "
        "2");
    for (std::size_t service = 0; service < services.size(); ++service)
      if (service == kLarge || service >= kCrowd) enlarge(service, 14'400'000);
    restart();
  }

  void choose_faults() {
    if (dice.one_in(3)) world.limits.service_mb = 1;
    has_outages_ = dice.one_in(2);
    if (dice.one_in(3)) restore_second_ = 60 + dice.below(300);
    if (dice.one_in(3)) return;
    bound_ms_ = 60'000;
    storage.latency_ms = dice.pick({1, 20, 200});
    storage.deletion_ms = dice.pick({0, 10, 100});
    storage.bytes_per_ms = dice.pick({20'000, 100'000, 1'000'000});
    storage.fails_one_in = dice.pick({0, 0, 50});
    defects_ = dice.pick({0, 1, 3});
    if (defects_ != 0) bound_ms_ = 120'000;
  }

  Job& any_job() { return jobs[static_cast<std::size_t>(dice.below(std::ssize(jobs)))]; }

  void act_as_clients() {
    if (jobs.empty() || dice.one_in(15)) submit({.service = kSteady});
    if (dice.one_in(8)) {
      submit({.service = kMixed,
              .behaviour = static_cast<Job::Behaviour>(dice.one_in(20) ? std::int64_t{Job::kCrashes}
                                                                       : dice.below(3)),
              .run_ms = dice.pick({0, 1000, 20'000}),
              .delay_s = dice.pick({0, 0, 30, 400}),
              .payload_bytes = dice.pick({0, 100, 5000}),
              .result_bytes = dice.one_in(20) ? 1'100'000 : dice.pick({0, 100, 20'000})});
    }
    Job& job = any_job();
    if (job.submission) return;
    if (dice.one_in(5)) ask("result", job);
    if (dice.one_in(60)) daemon->send("op=list", pass_of(name_of(job.service)));
    if (dice.one_in(10)) ask("retry", job);
    if (dice.one_in(40)) {
      ask("cancel", job);
      job.due_ms = 0;
    }
    if (dice.one_in(80)) {
      ask("delete", job);
      job.is_deleted = true;
    }
  }

  void inject_faults(int second) {
    if (second == 20 || second == 55) crash(services[kKilled].workers.begin()->second, 1000);
    if (dice.one_in(100)) crash(services[kMixed].workers.rbegin()->second, dice.below(60'000));
    if (std::ssize(storage.defects) < defects_ && dice.one_in(20)) add_defect();
    if (const Service& mixed = services[kMixed];
        !mixed.pause_request && dice.one_in(mixed.wants_pause ? 40 : 400))
      set_pause(kMixed, !mixed.wants_pause);
    if (has_outages_ && dice.one_in(storage.is_down ? 20 : 300)) storage.is_down ^= true;
    if (has_outages_ && dice.one_in(400)) restart_daemon();
    if (storage.is_down) outage_ms_ = now_ms() + 5000;
    if (second == restore_second_ - 30) back_up();
    if (second == restore_second_) restore();
    if (second == restore_second_ + 20) {
      for (const Job& job : jobs)
        ask("retry", job);
    }
  }
  void add_defect() {
    constexpr std::array kStatements{"INSERT INTO sluice_data", "SELECT bytes",
                                     "UPDATE sluice_jobs", "DELETE FROM sluice_jobs"};
    constexpr std::array kErrors{ErrorCode::kTimeout, ErrorCode::kExhausted,
                                 ErrorCode::kUnavailable};
    const OpenJob* job = scheduler() != nullptr ? scheduler()->find(any_job().id) : nullptr;
    if (job == nullptr) return;
    storage.defects[job->header.seq] = {kStatements.at(static_cast<std::size_t>(dice.below(4))),
                                        kErrors.at(static_cast<std::size_t>(dice.below(3)))};
  }
  void restart_daemon() {
    restart();
    restart_ms_ = now_ms();
    services[kDenied].denials = 0;
  }
  void back_up() {
    backup_ms_ = now_ms();
    storage.query("CREATE TABLE saved_jobs AS SELECT * FROM sluice_jobs");
    storage.query("CREATE TABLE saved_data AS SELECT * FROM sluice_data");
  }
  // A restore creates new tables, which have no defects.
  void restore() {
    restart_daemon();
    storage.forget_late_transaction();
    storage.defects.clear();
    for (const char* text :
         {"DELETE FROM sluice_jobs", "INSERT INTO sluice_jobs SELECT * FROM saved_jobs",
          "DELETE FROM sluice_data", "INSERT INTO sluice_data SELECT * FROM saved_data",
          "UPDATE sluice_head SET restored = 1, leader = NULL"})
      storage.query(text);
    set_pause(kMixed, services[kMixed].wants_pause);  // The backup has its own pauses.
    resend_submissions();
    for (Job& job : jobs)
      if (job.confirmed_ms > backup_ms_) job.confirmed_ms = kNeverMs;
  }

  bool has_free_worker(const Service& service) const {
    return std::ranges::any_of(service.workers, [this](const auto& entry) {
      const Worker& worker = entry.second;
      return !worker.denies && worker.used < worker.slots && now_ms() >= worker.down_until_ms;
    });
  }
  // A job has also finished if a defect keeps its outcome from being stored.
  std::int64_t finished_bytes(std::size_t service) {
    std::int64_t bytes = 0;
    for (const auto& cells : storage.query(
             "SELECT state, seq, id, data_bytes + checkpoint_bytes + max(512, length(service) + "
             "length(destination) + length(terms) + COALESCE(length(error), 0)) FROM sluice_jobs "
             "WHERE service = $1",
             {name_of(service)})) {
      const bool is_unstored = storage.defects.contains(cells[1].number) &&
                               scheduler()->find(load<Id>(cells[2].bytes.data())) == nullptr;
      if (cells[0].number > 1 || is_unstored) bytes += cells[3].number;
    }
    return bytes;
  }
  // Returns whether the job's status names an obstacle that really exists.
  bool has_obstacle(const Job& job, const OpenJob& open) {
    const Service& service = services[job.service];
    const std::string obstacle = scheduler()->obstacle_of(open);
    // Jobs that were running wait for 25 s after a restart.
    if (obstacle.contains("not due"))
      return now_ms() <= std::max(job.latest_due_ms, loaded_ms + 25'000);
    if (obstacle.contains("paused")) return service.wants_pause || service.pause_request;
    if (obstacle.contains("this job")) return storage.defects.contains(open.header.seq);
    if (obstacle.contains("avoided"))
      return job.service == kMixed &&
             std::ranges::any_of(service.workers, [this](const auto& entry) {
               return now_ms() < daemon->avoided_until_ms[entry.first] + 1000;
             });
    if (obstacle.contains("jobs.service-mb"))
      return finished_bytes(job.service) >= std::int64_t{world.limits.service_mb} << 20;
    const auto suspects = std::ranges::count_if(runs, [&](const auto& entry) {
      return entry.second.job->service == job.service && entry.second.is_suspect;
    });
    return obstacle.contains("lost two workers") &&
           suspects > (service.has_cleared_suspect ? 1 : 0);
  }
  void check_jobs() {
    const std::int64_t available_ms = std::max(outage_ms_, restart_ms_);
    for (Job& job : jobs) {
      if (job.submission) {
        ASSERT_LE(now_ms() - std::max(job.excused_ms, available_ms), bound_ms_)
            << "a submission is not decided";
        continue;
      }
      const Service& service = services[job.service];
      const OpenJob* open = scheduler() != nullptr ? scheduler()->find(job.id) : nullptr;
      if (open == nullptr) job.may_wait_until(now_ms());  // A retry can make it due now.
      if (open == nullptr || runs.contains(open->token) || !has_free_worker(service) ||
          has_obstacle(job, *open)) {
        job.excused_ms = now_ms();
        continue;
      }
      ASSERT_LE(now_ms() - std::max(job.excused_ms, available_ms), bound_ms_)
          << "a job of service " << job.service
          << " waits beside a free worker: " << scheduler()->obstacle_of(*open);
    }
  }
  void check_lanes() {
    ASSERT_LE(services[kDenied].denials, 9) << "one replica fails a backlog";
    if (scheduler() == nullptr) return;
    const std::int64_t clock_ms = daemon->broker.active()->ledger.clock().now_ms();
    for (const auto& [key, lane] : scheduler()->lanes()) {
      const Service& service = services[std::stoul(key.service.substr(name_of(0).size() - 1))];
      const std::int64_t idle_ms =
          std::min(now_ms() - std::max({service.active_ms, restart_ms_, outage_ms_}),
                   clock_ms - lane.oldest_due_ms());
      if (scheduler()->is_stalled(lane)) {
        ASSERT_GE(now_ms() - service.started_ms, 299'000) << "a working lane counts as stalled";
      } else if (&service != &services[kMixed]) {  // Its pauses do not count.
        ASSERT_LE(idle_ms, 330'000) << "a stalled lane is not reported";
      }
    }
  }

  void check_end() {
    storage.is_down = false;
    storage.fails_one_in = 0;
    storage.defects.clear();
    world.limits.service_mb = 1024;
    set_pause(kMixed, false);
    for (Job& job : jobs)
      job.behaviour = Job::kSucceeds;
    for (Service& service : services) {
      for (auto& [replica, worker] : service.workers)
        crash(worker, 0);
    }
    const auto is_empty = [this] {
      return scheduler() != nullptr &&
             !daemon->broker.active()->ledger.database_queue().has_changes() &&
             std::ranges::none_of(jobs, [](const Job& job) { return job.submission != nullptr; }) &&
             storage.query("SELECT 1 FROM sluice_jobs UNION SELECT 1 FROM sluice_data").empty();
    };
    for (int round = 0; !is_empty(); ++round) {
      ASSERT_LT(round, 300) << "jobs remain after the faults have ended";
      world.steady_ms += 30'000;
      pass_second();
    }
    for (const auto& [tenant, counts] : daemon->broker.active()->ledger.usage().tenants())
      EXPECT_TRUE(counts.bytes == 0 && counts.jobs == StorageUsage::Counts().jobs)
          << "the usage has drifted";
    std::set<Id> ended;
    for (const auto& cells : storage.query("SELECT id, was FROM outcomes")) {
      ended.insert(load<Id>(cells[0].bytes.data()));
      EXPECT_LE(cells[1].number, 1) << "an outcome is stored twice";
    }
    for (const Job& job : jobs)
      EXPECT_TRUE(job.confirmed_ms == kNeverMs || job.is_deleted || ended.contains(job.id))
          << "a job is lost";
  }

  Replica replicas_ = 0;
  std::int64_t bound_ms_ = 5000;
  std::int64_t defects_ = 0;
  bool has_outages_ = false;
  std::int64_t restore_second_ = -100;
  std::int64_t backup_ms_ = 0;
  std::int64_t outage_ms_ = 0;
  std::int64_t restart_ms_ = 0;
};

TEST(JobProgress, DueJobsStartOrNameTheirObstacle) {
  agentlib::fleet::for_each_seed(12, [](std::uint64_t seed) {
    if (!HasFailure()) Trial(seed).run();
  });
}

}  // namespace
}  // namespace sluice::jobs::simulated
