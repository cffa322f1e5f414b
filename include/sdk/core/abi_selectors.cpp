// The functions of the C interface (sluice/agent.h) for selectors. No exception leaves them.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sdk/core/abi.hpp"
#include "sluice/base/record.hpp"
#include "sluice/base/subscription.hpp"

namespace sluice::agentlib {
namespace {

std::uint64_t limit_of(std::uint32_t timeout_ms) noexcept {
  return timeout_ms == 0 ? kNever : monotonic_ns() + timeout_ms * kNsPerMs;
}

Result<agent::SelectorChanges> parse_changes(bool adds, const char* const* selectors,
                                             std::size_t count) {
  agent::SelectorChanges changes;
  for (std::size_t i = 0; i < count; ++i) {
    if (selectors == nullptr || selectors[i] == nullptr)
      return fail(ErrorCode::kInvalidArgument, "a selector is missing");
    if (auto ok = check_subscription(selectors[i]); !ok) return std::unexpected(ok.error());
    (adds ? changes.add : changes.remove).emplace_back(selectors[i]);
  }
  return changes;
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

struct ParsedRecord {
  std::vector<std::string> selectors;
  RecordOptions options;
};

Result<ParsedRecord> parse_record(const sluice_record* given) {
  if (given == nullptr || given->size < sizeof(sluice_record) || given->json == nullptr)
    return fail(ErrorCode::kInvalidArgument, "the 'record' argument is missing or incomplete");
  if (given->data == nullptr && given->data_size != 0)
    return fail(ErrorCode::kInvalidArgument, "the data is missing");
  if (given->data_size > SLUICE_MAX_MESSAGE_BYTES)
    return fail(ErrorCode::kExhausted, "a message can be at most 16 MiB long");
  auto selectors = selectors_of_record({given->json, given->json_size});
  if (!selectors) return std::unexpected(selectors.error());
  const char* state = given->tracestate != nullptr ? given->tracestate : "";
  return ParsedRecord{
      *std::move(selectors),
      {.payload = Payload::copy(bytes_of(given->data, given->data_size)),
       .trace = given->traceparent != nullptr ? parse_traceparent(given->traceparent, state)
                                              : std::nullopt}};
}

// Owns what the pointers of the program's part refer to.
class Recipients : public sluice_recipients {
 public:
  // Agents that the router cannot reach come last.
  explicit Recipients(Publication result)
      : sluice_recipients{}, silent_(std::move(result.silent_routers)) {
    for (const bool is_unreachable : {false, true}) {
      for (const auto& [id, outcome] : result.outcomes)
        if ((outcome.reason == SLUICE_UNREACHABLE) == is_unreachable) add(id, outcome);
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
  const std::uint64_t id = sluice_begin_want(agent, 1, selectors, count, timeout_ms, error);
  return id == 0 ? kFailed : sluice_await_want(agent, id, error);
}

int sluice_unwant(sluice_agent* agent, const char* const* selectors, size_t count,
                  uint32_t timeout_ms, sluice_error* error) {
  const std::uint64_t id = sluice_begin_want(agent, 0, selectors, count, timeout_ms, error);
  return id == 0 ? kFailed : sluice_await_want(agent, id, error);
}

uint64_t sluice_begin_want(sluice_agent* agent, int adds, const char* const* selectors,
                           size_t count, uint32_t timeout_ms, sluice_error* error) {
  return guarded(error, std::uint64_t{0}, [&]() -> std::uint64_t {
    if (!is_usable(agent, error)) return 0;
    auto changes = parse_changes(adds != 0, selectors, count);
    if (changes) return agent->core->change_selectors(*std::move(changes), limit_of(timeout_ms));
    tell(error, changes.error());
    return 0;
  });
}

int sluice_await_want(sluice_agent* agent, uint64_t id, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    const Status ok = agent->core->await_change(id);
    return ok ? 0 : tell(error, ok.error());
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
    *recipients = new Recipients(Publication::of(*found));
    return 0;
  });
}

int sluice_publish(sluice_agent* agent, const char* record, size_t record_size, const void* data,
                   size_t size, uint32_t timeout_ms, sluice_recipients** recipients,
                   sluice_error* error) {
  if (recipients == nullptr)
    return sluice_await_publish(agent, 0, recipients, error);  // which fails
  *recipients = nullptr;
  const sluice_record whole{sizeof whole, record, record_size, data, size, nullptr, nullptr};
  const std::uint64_t id = sluice_begin_publish(agent, &whole, timeout_ms, error);
  return id == 0 ? kFailed : sluice_await_publish(agent, id, recipients, error);
}

uint64_t sluice_begin_publish(sluice_agent* agent, const sluice_record* record, uint32_t timeout_ms,
                              sluice_error* error) {
  return guarded(error, std::uint64_t{0}, [&]() -> std::uint64_t {
    if (!is_usable(agent, error)) return 0;
    auto parsed = parse_record(record);
    if (!parsed) return tell(error, parsed.error()), 0;
    parsed->options.deadline_ns = limit_of(timeout_ms);
    return agent->core->publish(std::move(parsed->selectors), std::move(parsed->options));
  });
}

int sluice_await_publish(sluice_agent* agent, uint64_t id, sluice_recipients** recipients,
                         sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (recipients == nullptr) {
      return tell(error, SLUICE_INVALID, "the pointer for the recipients is null");
    }
    *recipients = nullptr;
    if (!is_usable(agent, error)) return kFailed;
    auto result = agent->core->await_publication(id);
    if (!result) return tell(error, result.error());
    *recipients = new Recipients(*std::move(result));
    return 0;
  });
}

int sluice_enqueue(sluice_agent* agent, const sluice_record* record, sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    auto parsed = parse_record(record);
    if (!parsed) return tell(error, parsed.error());
    const Status ok =
        agent->core->enqueue(std::move(parsed->selectors), std::move(parsed->options));
    return ok ? 0 : tell(error, ok.error());
  });
}

int sluice_flush(sluice_agent* agent, uint32_t timeout_ms, uint64_t* unconfirmed,
                 sluice_error* error) {
  return guarded(error, kFailed, [&] {
    if (!is_usable(agent, error)) return kFailed;
    const auto count = agent->core->flush(limit_of(timeout_ms));
    if (!count) return tell(error, flush_timeout());
    if (unconfirmed != nullptr) *unconfirmed = *count;
    return 0;
  });
}

void sluice_free_recipients(sluice_recipients* recipients) {
  delete static_cast<Recipients*>(recipients);
}

}  // extern "C"
#pragma GCC visibility pop

}  // namespace sluice::agentlib
