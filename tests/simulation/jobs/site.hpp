// Models the clients and workers around a jobs daemon in virtual time, and records what they see.
// The test changes the public members to stage faults. Use it from one thread only.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include "tests/simulation/jobs/storage.hpp"
#include "tests/unit/controlplane/jobs/simulated_daemon.hpp"

namespace sluice::jobs::simulated {

struct Worker {
  std::int64_t slots = 1;
  bool denies = false;  // The worker rejects every job at once.
  std::int64_t used = 0;
  std::int64_t down_until_ms = 0;
};

// One submitting service, with the workers of its destination.
struct Service {
  std::map<Replica, Worker> workers;
  std::int64_t started_ms = 0;       // A worker has last accepted a job at this time.
  std::int64_t active_ms = 0;        // An attempt was last running at this time.
  std::int64_t denials = 0;          // This many jobs have failed at the worker that denies them.
  bool has_cleared_suspect = false;  // A suspect has succeeded since the latest crash.
  bool wants_pause = false;
  // This is the operator's `pause` or `resume`, until the daemon has confirmed it.
  std::shared_ptr<Answer> pause_request = nullptr;
};

struct Job {
  // kHangs keeps its slot even after its attempt has been cancelled.
  enum Behaviour : std::uint8_t { kSucceeds, kOftenFails, kSaves, kHangs, kCrashes };

  std::size_t service = 0;
  Behaviour behaviour = kSucceeds;
  std::int64_t run_ms = 0;
  std::int64_t delay_s = 0;
  std::int64_t payload_bytes = 0;
  std::int64_t result_bytes = 0;

  std::int64_t due_ms =
      0;  // The submitter's delay ends at this time, which a cancellation sets to 0.
  std::int64_t deferred_ms = 0;    // The handler's retry delay ends at this time.
  std::int64_t latest_due_ms = 0;  // No delay or backoff can explain a wait beyond this time.
  std::int64_t excused_ms = 0;     // The job last had a reason to wait at this time.
  std::shared_ptr<Answer> submission = nullptr;  // This is null once the daemon has decided.
  Id id = {};
  std::int64_t confirmed_ms = kNeverMs;
  bool is_deleted = false;

  void may_wait_until(std::int64_t ms) { latest_due_ms = std::max(latest_due_ms, ms); }
};

class Site {
 public:
  static constexpr std::int64_t kTickMs = 250;

  struct Run {
    Job* job = nullptr;
    Worker* worker = nullptr;  // This is null after the worker has crashed.
    std::int64_t ends_ms = 0;
    bool is_suspect = false;
  };

  explicit Site(std::uint64_t seed) : dice(seed) {
    world.database = {[this]() -> Result<std::unique_ptr<Sql>> { return storage.connect(); }, "",
                      testing::TempDir() + "jobs-progress-" + std::to_string(::getpid())};
    restart();
    daemon->run();
  }
  ~Site() { ::unlink(world.database.expected_file.c_str()); }

  std::int64_t now_ms() const { return world.steady_ms; }
  static std::string name_of(std::size_t service) {
    return "acme/prod/s" + std::to_string(service);
  }
  Scheduler* scheduler() const {
    return daemon->broker.active() != nullptr ? &daemon->scheduler() : nullptr;
  }

  void submit(Job job) {
    job.excused_ms = now_ms();
    job.due_ms = now_ms() + 1000 * job.delay_s;
    jobs.push_back(std::move(job));
    send(jobs.size() - 1);
  }
  std::shared_ptr<Answer> ask(const std::string& op, const Job& job,
                              const std::string& rest = "") const {
    return daemon->send("op=" + op + "&id=" + to_string(job.id) + rest,
                        pass_of(name_of(job.service)));
  }
  void set_pause(std::size_t service, bool pauses) {
    services[service].wants_pause = pauses;
    services[service].pause_request = daemon->send(
        (pauses ? "op=pause&to=" : "op=resume&to=") + destination_of(service), as_operator());
  }
  void resend_pauses() {
    for (std::size_t number = 0; number < services.size(); ++number) {
      Service& service = services[number];
      if (!service.pause_request || service.pause_request->code == 0) continue;
      const auto answer = std::exchange(service.pause_request, nullptr);
      if (answer->code == 200) continue;
      EXPECT_GE(answer->code, 500) << answer->bytes;
      set_pause(number, service.wants_pause);
    }
  }
  void resend_submissions() {
    for (std::size_t number = 0; number < jobs.size(); ++number) {
      Job& job = jobs[number];
      if (!job.submission || job.submission->code == 0) continue;
      const auto answer = std::exchange(job.submission, nullptr);
      if (answer->code == 200) {
        job.id = parse_id(answer->fields["id"]).value_or(Id());
        job.confirmed_ms = job.excused_ms = now_ms();
        job.may_wait_until(now_ms() + 1000 * job.delay_s);
      } else if (answer->code != 429) {
        EXPECT_GE(answer->code, 500) << answer->bytes;
        send(number);
      }
    }
  }
  // Kills the daemon, and starts another.
  void restart() {
    task_.reset();
    daemon.reset();
    ++world.steady_ms;
    daemon = std::make_unique<Daemon>(world);
    for (Service& service : services)
      service.has_cleared_suspect = false;
    // The latest failures may not have been committed.
    for (Job& job : jobs)
      job.deferred_ms = 0;
  }
  void crash(Worker& worker, std::int64_t downtime_ms) {
    worker.used = 0;
    worker.down_until_ms = now_ms() + downtime_ms;
    for (auto& [token, run] : runs)
      if (run.worker == &worker) run = {run.job, nullptr, now_ms() + 15'000, run.is_suspect};
  }
  void tick() {
    const std::int64_t end_ms = now_ms() + kTickMs;
    for (bool is_first = true; now_ms() < end_ms; is_first = false) {
      if (scheduler() == nullptr) loaded_ms = now_ms();
      if (task_ && now_ms() >= task_ends_ms_) {
        daemon->advance();
        if (const auto task = std::exchange(task_, std::nullopt)) task->finish();
      }
      if (is_first) end_runs();
      if (is_first) answer_offers();
      if (auto task = daemon->advance()) {
        task->work();
        task_ends_ms_ = now_ms() + storage.take_ms();
        task_ = std::move(task);
      }
      world.steady_ms = task_ ? std::min(task_ends_ms_, end_ms) : end_ms;
    }
  }

  Dice dice;
  World world;
  Storage storage{dice};
  std::deque<Service> services;
  std::deque<Job> jobs;
  std::map<std::uint64_t, Run> runs;  // The key is the attempt's token.
  std::unique_ptr<Daemon> daemon;
  std::int64_t loaded_ms = 0;  // The daemon has been active since this time.

 private:
  static constexpr std::int64_t kMaxBackoffMs = 4000;  // A job has four attempts.

  static std::string destination_of(std::size_t service) {
    return "@work/" + std::to_string(service);
  }
  void send(std::size_t number) {
    Job& job = jobs[number];
    const std::string key = std::to_string(number);
    job.submission =
        daemon->send("op=submit&to=" + destination_of(job.service) + "&attempts=4&key=" + key +
                         "&delay=" + std::to_string(job.delay_s) +
                         (job.behaviour == Job::kHangs ? "&attempt_timeout=5\n" : "\n") + key +
                         std::string(static_cast<std::size_t>(job.payload_bytes), ' '),
                     pass_of(name_of(job.service)));
  }
  void fail_attempt(std::uint64_t token, sluice_reason reason, sluice_delivered delivered) const {
    daemon->scheduler().finished(
        token,
        std::unexpected(Failure{.reason = reason, .delivered = delivered, .text = "injected"}));
  }

  void answer_offers() {
    std::vector<std::uint64_t> tokens;
    for (const auto& [token, offer] : daemon->offers)
      if (!offer.is_accepted) tokens.push_back(token);
    for (const std::uint64_t token : tokens)
      if (daemon->offers.contains(token)) answer_offer(token, daemon->offers[token]);
  }
  // The offer goes to one worker after another, as with round robin.
  void answer_offer(std::uint64_t token, Daemon::Offer& offer) {
    Job& job = jobs.at(std::stoul(offer.body->payload));
    Service& service = services[job.service];
    EXPECT_GE(now_ms(), job.due_ms) << "a job starts before its due time";
    EXPECT_TRUE(job.due_ms == 0 || now_ms() >= job.deferred_ms) << "a retry delay is ignored";
    bool is_reachable = false;
    for (auto& [replica, worker] : service.workers) {
      if (now_ms() < worker.down_until_ms) continue;
      is_reachable = true;
      offer.replica = replica;
      if (worker.used >= worker.slots || now_ms() < daemon->avoided_until_ms[replica]) {
        daemon->scheduler().busy(token);
        if (!daemon->offers.contains(token)) return;
      } else if (worker.denies) {
        const Id id = offer.option.id;
        fail_attempt(token, SLUICE_DENIED, SLUICE_NOT_DELIVERED);
        if (daemon->scheduler().find(id) == nullptr) ++service.denials;
        return;
      } else {
        return start(token, job, worker);
      }
    }
    if (is_reachable) return;
    job.may_wait_until(now_ms());  // The job goes to the back of its lane.
    fail_attempt(token, SLUICE_UNREACHABLE, SLUICE_NOT_DELIVERED);
  }
  void start(std::uint64_t token, Job& job, Worker& worker) {
    Service& service = services[job.service];
    EXPECT_TRUE(!service.wants_pause || service.pause_request) << "a paused job starts";
    service.started_ms = now_ms();
    // A job may wait while older jobs of its lane are starting.
    for (Job& other : jobs) {
      if (other.service == job.service && !other.submission && job.due_ms <= other.latest_due_ms)
        other.excused_ms = now_ms();
    }
    ++worker.used;
    job.id = daemon->offers[token].option.id;
    runs[token] = {&job, &worker, job.behaviour == Job::kHangs ? kNeverMs : now_ms() + job.run_ms,
                   daemon->scheduler().find(job.id)->is_suspect()};
    daemon->accept(token);
    daemon->scheduler().delivered(token);
    if (job.behaviour == Job::kSaves)
      ask("save", job, "&token=" + std::to_string(token) + "\nhalf");
  }
  void choose_retry_delay(std::uint64_t token, Job& job) const {
    // The delay applies even before the daemon has stored and confirmed it.
    if (ask("retry_delay", job, "&delay=40&token=" + std::to_string(token))->code >= 400) return;
    job.deferred_ms = now_ms() - kTickMs + 40'000;  // The daemon has read its clock a tick ago.
    job.may_wait_until(now_ms() + 40'000);
  }
  void end_runs() {
    for (auto next = runs.begin(); next != runs.end();) {
      const auto [token, run] = *next++;
      Service& service = services[run.job->service];
      service.active_ms = now_ms();
      const bool is_cancelled = !daemon->offers.contains(token);
      if (!is_cancelled && now_ms() < run.ends_ms) continue;
      if (!is_cancelled && run.worker != nullptr && run.job->behaviour == Job::kCrashes) {
        crash(*run.worker, 2000);
        continue;
      }
      runs.erase(token);
      run.job->may_wait_until(now_ms() + kMaxBackoffMs);
      if (run.worker != nullptr && run.job->behaviour != Job::kHangs) --run.worker->used;
      if (is_cancelled) continue;
      if (run.worker == nullptr) {
        service.has_cleared_suspect = false;
        fail_attempt(token, SLUICE_LOST_CONTACT, SLUICE_DELIVERED);
      } else if (run.job->behaviour == Job::kOftenFails && !dice.one_in(3)) {
        if (dice.one_in(4)) choose_retry_delay(token, *run.job);
        fail_attempt(token, SLUICE_REFUSED, SLUICE_DELIVERED);
      } else {
        service.has_cleared_suspect |= run.is_suspect;
        daemon->answer(token, std::string(static_cast<std::size_t>(run.job->result_bytes), 'r'));
      }
    }
  }

  std::optional<Broker::Task> task_;
  std::int64_t task_ends_ms_ = 0;
};

}  // namespace sluice::jobs::simulated
