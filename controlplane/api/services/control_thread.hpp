// Runs work of gRPC threads on the control thread, which owns all state. run() may be called from
// any thread but the control thread, and waits until the event loop has done the work. The loop
// must run until the server has shut down.
#pragma once

#include <optional>
#include <type_traits>
#include <utility>

namespace asio {
class io_context;
}

namespace sluice::controlplane {

class ControlThread {
 public:
  explicit ControlThread(asio::io_context& io) : io_(io) {}

  // Calls `work` on the control thread and returns its result.
  template <class Work>
  auto run(Work&& work) -> std::invoke_result_t<Work&> {
    using Value = std::invoke_result_t<Work&>;
    if constexpr (std::is_void_v<Value>) {
      auto call = [&work] { work(); };
      run_erased([](void* erased) { (*static_cast<decltype(call)*>(erased))(); }, &call);
    } else {
      std::optional<Value> value;
      run([&] { value.emplace(work()); });
      return std::move(*value);
    }
  }

 private:
  // Not a template: the promise and asio's handler would be compiled for each of a hundred callers.
  void run_erased(void (*function)(void*), void* argument);

  asio::io_context& io_;
};

}  // namespace sluice::controlplane
