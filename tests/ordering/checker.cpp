// Runs protocols in Relacy. Relacy's atomic types cannot stand in for the product's objects, so
// this file keeps Relacy's history of each atomic object in a map by address.
#include "tests/ordering/checker.hpp"

#include <cxxabi.h>
#include <dlfcn.h>
#include <sys/prctl.h>

#include <array>
#include <cstring>
#include <map>
#include <sstream>
#include <utility>

#include "tests/ordering/access_log.hpp"
#include "tests/ordering/model.hpp"

// clang-format off: these headers need each other in this order. relacy.hpp would redefine `new`.
#include <relacy/base.hpp>
#include <relacy/context.hpp>
#include <relacy/context_base_impl.hpp>
#include <relacy/atomic.hpp>
#include <relacy/atomic_fence.hpp>
#include <relacy/var.hpp>
#include <relacy/stdlib/mutex.hpp>
#include <relacy/stdlib/condition_variable.hpp>
#include <relacy/stdlib/semaphore.hpp>
#include <relacy/stdlib/event.hpp>
// clang-format on

namespace sluice::ordering {
namespace {

constexpr int kThreads = 2;
// Each execution has a fixed seed. Every weakening in the tests fails within a tenth of this.
constexpr rl::iteration_t kExecutions = 2000;

using Thread = rl::thread_info_base;
using History = rl::atomic_data_impl<kThreads>;

// The latest values of an atomic object, by their positions in its history.
struct Cell {
  History* history;
  std::array<std::uint64_t, rl::atomic_history_size> values;
};

struct Execution {
  unsigned run_length = 1;  // the mean number of operations between Relacy's choices of a thread
  AccessLog accesses;
  std::map<const void*, Cell> cells;
  std::vector<void*> freed;
  std::array<std::vector<const void*>, kThreads> calls;
};

struct Check {
  MakeProtocol make;
  Weakening weakening;
  std::string fault;
  Execution execution;
};

Check* current = nullptr;
// False outside the protocol's threads, and while this file works for one of them. The linker may
// give this file the instrumented copy of a function of the standard library.
bool is_checking = false;

class Unchecked {
 public:
  Unchecked() { is_checking = false; }
  ~Unchecked() { is_checking = was_checking_; }
  Unchecked(const Unchecked&) = delete;
  Unchecked& operator=(const Unchecked&) = delete;

 private:
  bool was_checking_ = is_checking;
};

Thread& this_thread() {
  return *rl::ctx().threadx_;
}
unsigned choose(unsigned choices) {
  return rl::rand(choices);  // lint: allow random: Relacy's generator has the execution's seed
}
std::vector<const void*>& calls() {
  return current->execution.calls[this_thread().index_];
}

const std::string& name_of(const void* code) {
  static std::unordered_map<const void*, std::string> names;
  const auto [entry, is_new] = names.try_emplace(code);
  if (Dl_info symbol{}; is_new && ::dladdr(code, &symbol) != 0 && symbol.dli_sname != nullptr) {
    char* name = abi::__cxa_demangle(symbol.dli_sname, nullptr, nullptr, nullptr);
    entry->second = name != nullptr ? name : symbol.dli_sname;
    std::free(name);
  }
  return entry->second;
}

// Returns the innermost of the calling functions that belongs to Sluice and has a symbol.
const void* caller() {
  for (auto code = calls().rbegin(); code != calls().rend(); ++code)
    if (name_of(*code).starts_with("sluice::")) return *code;
  return nullptr;
}

// Does not return.
void fail(std::string fault) {
  current->fault = std::move(fault);
  rl::ctx().fail_test("", rl::test_result_user_assert_failed, RL_INFO);
}

void record(const void* at, std::size_t bytes, Access::Kind kind, bool is_atomic) {
  Thread& thread = this_thread();
  // An atomic operation has already advanced the clock, and may have published that time.
  if (!is_atomic) ++thread.own_acq_rel_order_;
  const Access access{kind, is_atomic, static_cast<unsigned>(thread.index_),
                      thread.own_acq_rel_order_, caller()};
  const Access* earlier =
      current->execution.accesses.add(at, bytes, access, {thread.acq_rel_order_, kThreads});
  if (earlier == nullptr) return;
  const char* what = earlier->kind == Access::Kind::kFree ? ": use after free in " : " in ";
  fail(kRace + (what + name_of(access.function)) + ", with " + name_of(earlier->function));
}

// Forgets the atomic objects in memory that gets a plain write.
void drop_cells(const void* at, std::size_t bytes) {
  auto& cells = current->execution.cells;
  const auto first = cells.lower_bound(at);
  const auto last = cells.lower_bound(static_cast<const char*>(at) + bytes);
  for (auto cell = first; cell != last; ++cell)
    rl::ctx().atomic_dtor(cell->second.history);
  cells.erase(first, last);
}

std::uint64_t value_of(model::Atomic object) {
  std::uint64_t value = 0;
  std::memcpy(&value, object.at, object.bytes);
  return value;
}

// The history begins at the first atomic access, with the value in memory.
Cell& cell_of(model::Atomic object) {
  const auto [entry, is_new] = current->execution.cells.try_emplace(object.at);
  Cell& cell = entry->second;
  if (is_new) {
    cell.history = static_cast<History*>(rl::ctx().atomic_ctor(nullptr));
    const unsigned first = this_thread().atomic_init(cell.history);
    std::ranges::fill(cell.history->history_[first].first_seen_order_, ~rl::timestamp_t{0});
    cell.values[first] = value_of(object);
  }
  return cell;
}

// Lets Relacy switch threads, and returns the order with which the operation then runs.
int begin(Operation operation, int order) {
  if (choose(current->execution.run_length) == 0) rl::ctx().sched();
  const Weakening& weakening = current->weakening;
  const auto is_named = [&](const void* code) {
    return name_of(code).contains(weakening.function);
  };
  const bool is_weakened = weakening.function != nullptr && weakening.operation == operation &&
                           std::ranges::any_of(calls(), is_named);
  return is_weakened ? __ATOMIC_RELAXED : order;
}

// These tables are indexed by order. Invalid orders have no entry.
constexpr std::array<unsigned (Thread::*)(rl::atomic_data*), 6>
    kLoads = {&Thread::atomic_load_relaxed, nullptr, &Thread::atomic_load_acquire, nullptr, nullptr,
              &Thread::atomic_load_seq_cst},
    kFailedUpdates = {&Thread::atomic_load_relaxed_rmw,
                      nullptr,
                      &Thread::atomic_load_acquire_rmw,
                      nullptr,
                      nullptr,
                      &Thread::atomic_load_seq_cst_rmw},
    kStores = {&Thread::atomic_store_relaxed, nullptr, nullptr,
               &Thread::atomic_store_release, nullptr, &Thread::atomic_store_seq_cst};
constexpr std::array<unsigned (Thread::*)(rl::atomic_data*, bool&), 6> kUpdates = {
    &Thread::atomic_rmw_relaxed, nullptr,
    &Thread::atomic_rmw_acquire, &Thread::atomic_rmw_release,
    &Thread::atomic_rmw_acq_rel, &Thread::atomic_rmw_seq_cst};
static_assert(rl::mo_acquire == __ATOMIC_ACQUIRE && rl::mo_seq_cst == __ATOMIC_SEQ_CST);

// Relacy's own allocator would report the memory of this file as leaks.
struct SystemAllocator : rl::context {
  static void select() { rl::ctx().*& SystemAllocator::disable_alloc_ = 1; }
};

class Suite : public rl::test_suite<Suite, kThreads> {
 public:
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): Relacy calls it by name
  void before() {
    SystemAllocator::select();
    // Relacy's scheduler alone would hardly ever let one thread get far ahead of the other.
    current->execution.run_length = 1U << choose(7);
    protocol_ = current->make();
  }
  void thread(unsigned index) {
    is_checking = true;
    index == 0 ? protocol_->writer() : protocol_->reader();
    is_checking = false;
  }
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): Relacy calls it by name
  void after() {
    protocol_->finish();
    protocol_.reset();
    const Execution ended = std::exchange(current->execution, {});
    for (const auto& [at, cell] : ended.cells)
      rl::ctx().atomic_dtor(cell.history);
    for (void* at : ended.freed)
      ::operator delete(at);
  }

 private:
  std::unique_ptr<Protocol> protocol_;
};

}  // namespace

std::string check(MakeProtocol make, const Weakening& weakening) {
  // Every execution has new tables, and would spend its time on clearing their huge pages.
  ::prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
  Check check{.make = make, .weakening = weakening};
  current = &check;
  std::ostringstream unused;
  rl::test_params parameters;
  parameters.iteration_count = kExecutions;
  parameters.execution_depth_limit = 100'000;
  parameters.output_stream = parameters.progress_stream = &unused;
  const rl::test_result_e result =
      rl::run_test<Suite, rl::random_scheduler<kThreads>>(parameters, unused, false);
  current = nullptr;
  if (result == rl::test_result_success) return {};
  return (check.fault.empty() ? rl::test_result_str(result) : check.fault) + " (execution " +
         std::to_string(parameters.stop_iteration) + ")";
}

void require(bool condition, const char* fault) {
  const Unchecked unchecked;
  if (!condition) fail(fault);
}

void yield() {
  const Unchecked unchecked;
  rl::ctx().yield(1, RL_INFO);
}

std::uint64_t model::load(Atomic object, int order) {
  if (!is_checking) return value_of(object);
  const Unchecked unchecked;
  order = begin(Operation::kLoad, order);
  const Cell& cell = cell_of(object);
  const std::uint64_t value = cell.values[(this_thread().*kLoads[order])(cell.history)];
  record(object.at, object.bytes, Access::Kind::kRead, true);
  return value;
}

void model::store(Atomic object, std::uint64_t value, int order) {
  if (is_checking) {
    const Unchecked unchecked;
    order = begin(Operation::kStore, order);
    Cell& cell = cell_of(object);
    // Relacy lets a thread's later stores continue its release sequence, which C++20 has
    // abolished. It does not do so if the previous store seems to be another thread's.
    auto& previous = cell.history->history_[cell.history->current_index_ % cell.values.size()];
    const rl::thread_id_t author = std::exchange(previous.thread_id_, kThreads);
    cell.values[(this_thread().*kStores[order])(cell.history)] = value;
    previous.thread_id_ = author;
    record(object.at, object.bytes, Access::Kind::kWrite, true);
  }
  std::memcpy(object.at, &value, object.bytes);
}

std::uint64_t model::update(Atomic object, const Change& change, int order, int failure_order) {
  const bool is_checked = is_checking;
  const Unchecked unchecked;
  if (is_checked) order = begin(Operation::kUpdate, order);
  const std::uint64_t old = value_of(object);
  const std::optional<std::uint64_t> value = change(old);
  if (is_checked) {
    Cell& cell = cell_of(object);
    if (bool is_aba = false; value) {
      cell.values[(this_thread().*kUpdates[order])(cell.history, is_aba)] = *value;
    } else {
      (this_thread().*kFailedUpdates[failure_order])(cell.history);
    }
    record(object.at, object.bytes, value ? Access::Kind::kWrite : Access::Kind::kRead, true);
  }
  if (value) std::memcpy(object.at, &*value, object.bytes);
  return old;
}

void model::fence(int order) {
  if (!is_checking) return;
  const Unchecked unchecked;
  order = begin(order == __ATOMIC_SEQ_CST ? Operation::kFullFence : Operation::kFence, order);
  if (order != __ATOMIC_RELAXED)
    rl::atomic_thread_fence(static_cast<rl::memory_order>(order), RL_INFO);
}

void model::read(const void* at, std::size_t bytes) {
  if (!is_checking) return;
  const Unchecked unchecked;
  record(at, bytes, Access::Kind::kRead, false);
}

void model::write(const void* at, std::size_t bytes) {
  if (!is_checking) return;
  const Unchecked unchecked;
  record(at, bytes, Access::Kind::kWrite, false);
  drop_cells(at, bytes);
}

void model::deallocate(void* at, std::size_t bytes) {
  if (!is_checking) return ::operator delete(at);
  const Unchecked unchecked;
  record(at, bytes, Access::Kind::kFree, false);
  current->execution.freed.push_back(at);
}

void model::enter_function(const void* code) {
  if (!is_checking) return;
  const Unchecked unchecked;
  calls().push_back(code);
}

void model::leave_function() {
  if (!is_checking) return;
  const Unchecked unchecked;
  calls().pop_back();
}

}  // namespace sluice::ordering
