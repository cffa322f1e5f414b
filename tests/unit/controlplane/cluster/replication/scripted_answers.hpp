// Gives a Finder the answers that a test has chosen, and empty answers otherwise. All agents have
// the same path. Use it from one thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "controlplane/cluster/replication/protocol/finder.hpp"

namespace sluice::replication {

struct ScriptedAnswers final : LocalAnswers {
  enum class Path : std::uint8_t { kUp, kUnknown, kDown };

  bool is_available(std::uint32_t /*slot*/) override { return path == Path::kUp; }
  bool is_cut_off(std::uint32_t /*slot*/) override { return path == Path::kDown; }
  controlplane::SelectedAgents select(const controlplane::SoughtSelectors& sought) override {
    return on_select ? on_select(sought) : controlplane::SelectedAgents();
  }
  void recall(std::uint16_t /*tenant*/, const SmallFilter& /*changed*/,
              std::function<void()> done) override {
    done();
  }
  OwnTraces traces(const Id& source, std::uint32_t sequence) override {
    return on_traces ? on_traces(source, sequence) : OwnTraces();
  }
  std::string calls(const std::string& question) override {
    return on_calls ? on_calls(question) : std::string();
  }

  Path path = Path::kUp;
  std::function<controlplane::SelectedAgents(const controlplane::SoughtSelectors&)> on_select;
  std::function<OwnTraces(const Id&, std::uint32_t)> on_traces;
  std::function<std::string(const std::string&)> on_calls;
};

}  // namespace sluice::replication
