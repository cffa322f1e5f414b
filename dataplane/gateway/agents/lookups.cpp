// The questions of an agent to the router.
#include "dataplane/gateway/agents/agent.hpp"

namespace sluice::gateway {

class ClientAgent::OpenLookup final : public LookupHandle {
 public:
  OpenLookup(ClientAgent& agent, std::string resolve, OnAnswer on_answer)
      : agent_(agent), on_answer_(std::move(on_answer)), timer_(agent.pool_.clock(), [this] {
          end(std::unexpected(refusal_.value_or(no_router())));
        }) {
    const auto on_reply = [this](const Result<std::string_view>& reply) {
      reply ? end(*reply) : end(std::unexpected(failure_from(agentlib::failure_of(reply.error()))));
    };
    const auto may_send = [this] {
      refusal_ = agent_.pool_.count_request(*agent_.account_);
      return !refusal_;
    };
    agent.driver_.set_unix_time(agent.pool_.clock().epoch_ns(), agent.now_ns());
    number_ = agent.driver_.resolve({std::move(resolve), on_reply, may_send}, agent.now_ns());
    timer_.after(kLookupNs);
    agent.touch();
  }
  ~OpenLookup() override { agent_.driver_.cancel_lookup(number_); }
  OpenLookup(const OpenLookup&) = delete;
  OpenLookup& operator=(const OpenLookup&) = delete;

 private:
  void end(const std::expected<std::string_view, Failure>& outcome) {
    timer_.stop();
    agent_.driver_.cancel_lookup(number_);
    std::exchange(on_answer_, nullptr)(outcome);  // may destroy this
  }

  ClientAgent& agent_;
  std::uint32_t number_ = 0;
  OnAnswer on_answer_;
  std::optional<Failure> refusal_;  // of the last attempt
  Timer timer_;
};

std::unique_ptr<LookupHandle> ClientAgent::resolve(std::string resolve, OnAnswer on_answer) {
  return std::make_unique<OpenLookup>(*this, std::move(resolve), std::move(on_answer));
}

}  // namespace sluice::gateway
