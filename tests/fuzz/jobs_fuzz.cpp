// Sends any requests to a jobs daemon with an in-memory database, between the events of its
// workers. The input's steps are separated by '|'. In a request, '#' stands for the latest job's
// id, and '$' for an attempt's token. Every request gets a reply, and nothing remains when all jobs
// have expired.
#include <unistd.h>

#include <filesystem>
#include <vector>

#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/controlplane/jobs/simulated_daemon.hpp"

namespace sluice::jobs::simulated {
namespace {

void act_as_worker(Daemon& daemon, std::uint64_t token, char action) {
  if (token == 0 || action == 't') return daemon.run(1000);
  if (action == 'a') return daemon.accept(token);
  if (action == 'b') return daemon.scheduler().busy(token);
  if (action == 'r') return daemon.answer(token, "result");
  const auto number = static_cast<unsigned char>(action);
  daemon.scheduler().finished(token,
                              std::unexpected(Failure{static_cast<sluice_reason>(number % 14 + 1),
                                                      static_cast<sluice_delivered>(number % 3)}));
}

void run(std::string_view input) {
  World world;
  world.database = {
      [] { return open_sqlite(":memory:"); },
      {},
      std::filesystem::temp_directory_path() / ("jobs-fuzz-" + std::to_string(::getpid()))};
  Daemon daemon(world);
  daemon.run();
  std::filesystem::remove(world.database.expected_file);
  std::vector<std::shared_ptr<Answer>> answers;
  for (std::string id; !input.empty();) {
    const std::string_view step = cut(input, '|');
    const std::uint64_t token = daemon.offers.empty() ? 0 : daemon.offers.begin()->first;
    if (step.size() == 1) {
      act_as_worker(daemon, token, step[0]);
      continue;
    }
    if (!answers.empty() && answers.back()->fields.contains("id"))
      id = answers.back()->fields["id"];
    std::string request;
    for (const char c : step)
      request += c == '#' ? id : c == '$' ? std::to_string(token) : std::string(1, c);
    answers.push_back(daemon.send(request));
  }
  for (std::int64_t i = 0; i < 5; ++i)
    daemon.run(i * 100 * kDayMs);
  FUZZ_REQUIRE(!daemon.broker.error() && daemon.offers.empty() &&
               daemon.scheduler().passes().empty());
  for (const auto& answer : answers)
    FUZZ_REQUIRE(answer->code != 0);
  for (const auto& [tenant, counts] : daemon.broker.active()->ledger.usage().tenants())
    FUZZ_REQUIRE(counts.bytes == 0 && counts.open() == 0);
}

}  // namespace
}  // namespace sluice::jobs::simulated

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  sluice::jobs::simulated::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
