// Requests of agents that concern selectors, and the continuation of long answers over several
// routers.
#include "controlplane/delivery/selectors/selector_messages.hpp"

#include "tests/unit/controlplane/delivery/selectors/selectors_fixture.hpp"

namespace sluice::controlplane {
namespace {

std::string bytes_of(const std::vector<std::string>& selectors) {
  std::string bytes;
  for (const std::string& text : selectors) {
    const Id id = id_of_name(text);
    bytes.append(id.bytes.begin(), id.bytes.end());
  }
  return bytes;
}

class SelectorMessagesTest : public SelectorsTest {
 protected:
  agent::SelectorState change(const std::string& agent, const agent::SelectorChange& change) {
    agent::SelectorState answer;
    messages_.change(id_of_name(agent), change, [&](const auto& state) { answer = state; });
    run();
    return answer;
  }
  agent::ResolveReply select(const agent::RecordQuery& record) {
    agent::ResolveReply answer;
    messages_.select(record, {1, 1}, [&](const auto& reply) { answer = reply; });
    return answer;
  }

  SelectorMessages messages_{*selectors_, registry_->agents(),
                             [](std::uint32_t slot) { return slot != 0; }};
};

TEST_F(SelectorMessagesTest, AnAgentChangesItsOwnSelectors) {
  add_agent("a/b/c/1");
  agent::SelectorChange wanted;
  wanted.add_add("a=1");
  wanted.add_add("a=2");
  auto state = change("a/b/c/1", wanted);
  EXPECT_EQ(state.status(), agent::OK);
  EXPECT_EQ(state.count(), 2u);
  wanted.Clear();
  wanted.add_remove("a=1");
  EXPECT_EQ(change("a/b/c/1", wanted).count(), 1u);
  agent::RegisterReply reply;
  messages_.add_state(id_of_name("a/b/c/1"), reply);
  EXPECT_EQ(reply.selectors().count(), 1u);
  EXPECT_EQ(reply.selectors().sum(), load<std::uint32_t>(id_of_name("a=2").bytes.data()));
  wanted.Clear();
  wanted.set_replace(true);
  EXPECT_EQ(change("a/b/c/1", wanted).count(), 0u);
  wanted.add_add("nonsense");
  EXPECT_EQ(change("a/b/c/1", wanted).status(), agent::BAD_REQUEST);
}

TEST_F(SelectorMessagesTest, ARequestThatComesTooEarlyAgainIsNotAnswered) {
  add_agent("a/b/c/1");
  agent::SelectorChange wanted;
  wanted.add_add("a=1");
  int answers = 0;
  for (int i = 0; i < 3; ++i)
    messages_.change(id_of_name("a/b/c/1"), wanted, [&](const auto&) { ++answers; });
  run();
  EXPECT_EQ(answers, 1);
}

TEST_F(SelectorMessagesTest, ReachableAgentsAndOthers) {
  add_agent("a/b/c/0");  // slot 0
  add_agent("a/b/c/1");
  add("a/b/c/0", {"a=1"});
  add("a/b/c/1", {"a=1"});
  agent::RecordQuery record;
  record.set_selectors(bytes_of({"a=1", "b=2"}));
  const auto reply = select(record);
  EXPECT_EQ(reply.status(), agent::OK);
  EXPECT_EQ(reply.selected().agents(), bytes_of({"a/b/c/1"}));
  EXPECT_EQ(reply.selected().unreachable(), bytes_of({"a/b/c/0"}));
}

TEST_F(SelectorMessagesTest, AStandInIsListedAsItsAgent) {
  const std::string stand_in = "a/b/c/1.stand-in-0123456789abcdef";
  add_agent("a/b/c/0");  // takes the unreachable slot
  add_agent(stand_in);
  add(stand_in, {"a=1"});
  agent::RecordQuery record;
  record.set_selectors(bytes_of({"a=1"}));
  EXPECT_EQ(select(record).selected().agents(), bytes_of({"a/b/c/1"}));
}

TEST_F(SelectorMessagesTest, RefusesMalformedRecords) {
  for (const std::size_t size : {0u, 15u, 17u, 65u * 16u}) {
    agent::RecordQuery record;
    record.set_selectors(std::string(size, 'x'));
    EXPECT_EQ(select(record).status(), agent::BAD_REQUEST) << size;
  }
  agent::RecordQuery record;
  record.set_selectors(std::string(16, 'x'));
  record.set_after("wrong");
  EXPECT_EQ(select(record).status(), agent::BAD_REQUEST);
}

// Two other routers with 100 agents each; the second has an answer only in two parts.
struct TwoRouters final : SelectorFinder {
  void find_selectors(const SoughtSelectors& sought,
                      std::function<void(FoundSelectors)> done) override {
    const std::uint8_t router = std::max<std::uint8_t>(sought.router.bytes[0], 1);
    FoundSelectors found;
    std::uint32_t at = sought.from.owner;
    for (; at < 100 && found.agents.size() < sought.most; ++at) {
      Id id;
      id.bytes[0] = router;
      id.bytes[1] = static_cast<std::uint8_t>(at);
      found.agents.push_back({.id = id, .available = true});
    }
    Id next;
    next.bytes[0] = at < 100 ? router : static_cast<std::uint8_t>(router + 1);
    if (next.bytes[0] <= 2) found.next = {next, {.tenant = 1, .owner = at < 100 ? at : 0}};
    done(std::move(found));
  }
};

TEST_F(SelectorMessagesTest, ALongAnswerGoesOnAtTheOtherRouters) {
  for (int i = 0; i < 100; ++i) {
    put("a/b/c/" + std::to_string(i), 1);
    add("a/b/c/" + std::to_string(i), {"a=1"});
  }
  TwoRouters others;
  messages_.set_finder(&others);
  agent::RecordQuery record;
  record.set_selectors(bytes_of({"a=1"}));
  std::set<std::string> agents;
  std::size_t count = 0;
  for (int pages = 0; pages < 20; ++pages) {
    const auto reply = select(record);
    ASSERT_LT(reply.ByteSizeLong(), 1200u);
    const std::string ids = reply.selected().agents() + reply.selected().unreachable();
    for (std::size_t at = 0; at < ids.size(); at += 16, ++count)
      agents.insert(ids.substr(at, 16));
    record.set_after(reply.selected().next());
    if (record.after().empty()) break;
  }
  EXPECT_EQ(count, 300u);
  EXPECT_EQ(agents.size(), 300u);
}

TEST_F(SelectorMessagesTest, ARouterThatHasLostItsSubscriptionsSaysSo) {
  agent::RecordQuery record;
  record.set_selectors(bytes_of({"a=1"}));
  messages_.set_finder(nullptr, std::string(120, 'r'));
  for (const bool is_recovering : {true, false}) {
    messages_.set_recovering([is_recovering] { return is_recovering; });
    EXPECT_EQ(select(record).selected().silent_size(), is_recovering ? 1 : 0);
    EXPECT_EQ(messages_.select_for_router({.tenants = {1}}).is_partial, is_recovering);
  }
}

}  // namespace
}  // namespace sluice::controlplane
