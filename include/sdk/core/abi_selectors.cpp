// The functions of the C interface (sluice/agent.h) for selectors. No exception leaves them.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/abi.hpp"
#include "sluice/base/record.hpp"

namespace sluice::agentlib {
namespace {

std::uint64_t limit_of(std::uint32_t timeout_ms) noexcept {
  return timeout_ms == 0 ? kNever : monotonic_ns() + timeout_ms * kNsPerMs;
}

int change_selectors(sluice_agent* agent, bool adds, const char* const* selectors,
                     std::size_t count, std::uint32_t timeout_ms, sluice_error* error) {
  if (!is_usable(agent, error)) return kFailed;
  agent::SelectorChanges changes;
  for (std::size_t i = 0; i < count; ++i) {
    if (selectors == nullptr || selectors[i] == nullptr) {
      return tell(error, SLUICE_INVALID, "a selector is missing");
    }
    if (auto ok = check_selector(selectors[i]); !ok) return tell(error, ok.error());
    (adds ? changes.add : changes.remove).emplace_back(selectors[i]);
  }
  const auto ok = agent->core->change_selectors(std::move(changes), limit_of(timeout_ms));
  return ok ? 0 : tell(error, ok.error());
}

Result<agent::Affected> find_affected(Core& core, const char* record, std::size_t size,
                                      std::uint64_t deadline_ns) {
  if (record == nullptr)
    return fail(ErrorCode::kInvalidArgument, "the 'record' argument is missing");
  const auto parsed = Record::from_json({record, size});
  if (!parsed) return fail(ErrorCode::kInvalidArgument, "the record: " + parsed.error().message());
  auto selectors = parsed->selectors();
  if (!selectors) return std::unexpected(selectors.error());
  return core.affected(std::move(*selectors), deadline_ns);
}

// Owns what the pointers of the program's part refer to.
class Recipients : public sluice_recipients {
 public:
  // `outcomes`: of the first agents in `found.agents`; the others are listed without an error.
  Recipients(agent::Affected found, const std::vector<Failure>& outcomes)
      : sluice_recipients{}, silent_(std::move(found.silent_routers)) {
    for (std::size_t i = 0; i < found.agents.size(); ++i)
      add(found.agents[i], i < outcomes.size() ? outcomes[i] : Failure{});
    for (const Id& id : found.unreachable) {
      add(id, {.reason = SLUICE_UNREACHABLE,
               .retryable = true,
               .text = "the router cannot reach this agent at the moment"});
    }
    for (const std::string& name : silent_)
      names_.push_back(name.c_str());
    agents = list_.data();
    count = list_.size();
    silent_routers = names_.data();
    silent_count = names_.size();
  }

 private:
  void add(const Id& id, const Failure& failure) {
    sluice_recipient& one = list_.emplace_back();
    to_string(id).copy(one.id, sizeof one.id - 1);
    if (failure.reason == SLUICE_OK) return;
    errors_.push_back(std::make_unique<sluice_error>());
    one.error = errors_.back().get();
    tell(errors_.back().get(), failure);
  }

  std::vector<sluice_recipient> list_;
  std::vector<std::unique_ptr<sluice_error>> errors_;
  std::vector<std::string> silent_;
  std::vector<const char*> names_;
};

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

int sluice_want(sluice_agent* agent, const char* const* selectors, size_t count,
                uint32_t timeout_ms, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    return change_selectors(agent, true, selectors, count, timeout_ms, error);
  });
}

int sluice_unwant(sluice_agent* agent, const char* const* selectors, size_t count,
                  uint32_t timeout_ms, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    return change_selectors(agent, false, selectors, count, timeout_ms, error);
  });
}

int sluice_affected(sluice_agent* agent, const char* record, size_t record_size,
                    uint32_t timeout_ms, sluice_recipients** recipients, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (recipients == nullptr) {
      return tell(error, SLUICE_INVALID, "the pointer for the recipients is null");
    }
    *recipients = nullptr;
    if (!is_usable(agent, error)) return kFailed;
    auto found = find_affected(*agent->core, record, record_size, limit_of(timeout_ms));
    if (!found) return tell(error, found.error());
    *recipients = new Recipients(std::move(*found), {});
    return 0;
  });
}

int sluice_publish(sluice_agent* agent, const char* record, size_t record_size, const void* data,
                   size_t size, uint32_t timeout_ms, sluice_recipients** recipients,
                   sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (recipients == nullptr) {
      return tell(error, SLUICE_INVALID, "the pointer for the recipients is null");
    }
    *recipients = nullptr;
    if (!is_usable(agent, error)) return kFailed;
    if (data == nullptr && size != 0) return tell(error, SLUICE_INVALID, "the data is missing");
    if (size > SLUICE_MAX_MESSAGE_BYTES) {
      return tell(error, SLUICE_TOO_LARGE, "a message can be at most 16 MiB long");
    }
    const std::uint64_t deadline_ns = limit_of(timeout_ms);
    auto found = find_affected(*agent->core, record, record_size, deadline_ns);
    if (!found) return tell(error, found.error());
    const auto outcomes = agent->core->send_each(found->agents, bytes_of(data, size), deadline_ns);
    *recipients = new Recipients(std::move(*found), outcomes);
    return 0;
  });
}

void sluice_free_recipients(sluice_recipients* recipients) {
  delete static_cast<Recipients*>(recipients);
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
