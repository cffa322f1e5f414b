// A router that gets frames of two others, which may be faulty, while its own agents change.
// Nothing may crash; the sums must match the claims, the observers must know who leads, each
// question must be answered once, and a correct router must be able to repair what a faulty one has
// left.
//
// Input: a byte of settings, then steps, each with a byte for its kind. Most steps make a frame
// that fits the state of the stream, or almost does; others take the frame itself from the input.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>

#include "controlplane/cluster/replication/protocol/expressions.hpp"
#include "controlplane/cluster/replication/protocol/finder.hpp"
#include "controlplane/cluster/replication/protocol/handover.hpp"
#include "controlplane/cluster/replication/protocol/replica.hpp"
#include "sluice/base/names.hpp"
#include "tests/fuzz/fuzz.hpp"
#include "tests/unit/controlplane/cluster/replication/scripted_answers.hpp"

namespace sluice::replication {
namespace {

using controlplane::Registry;
using controlplane::Time;

constexpr std::uint64_t kOwnEpoch = 9;
constexpr std::uint64_t kHonestEpoch = 0x686f'6e65'7374;  // of the correct router at the end
constexpr std::uint32_t kPeers = 2;
constexpr std::size_t kMostSteps = 100;

// The rest of the input; zeros at its end.
class Input {
 public:
  Input(const std::uint8_t* data, std::size_t size) : rest_(data, size) {}
  bool empty() const { return rest_.empty(); }
  std::uint8_t byte() {
    if (rest_.empty()) return 0;
    const std::uint8_t value = rest_.front();
    rest_ = rest_.subspan(1);
    return value;
  }
  std::uint32_t below(std::uint32_t end) { return byte() % end; }
  // Usually `expected`, sometimes a number near it.
  std::uint64_t near(std::uint64_t expected) {
    const std::uint8_t value = byte();
    return value < 240 ? expected : expected + value - 248;
  }
  std::string text(std::size_t size) {
    const auto taken = rest_.first(std::min(size, rest_.size()));
    rest_ = rest_.subspan(taken.size());
    return {taken.begin(), taken.end()};
  }

 private:
  std::span<const std::uint8_t> rest_;
};

Id agent_id(std::uint32_t number) {
  Id id;
  id.bytes = {1, static_cast<std::uint8_t>(number)};
  return id;
}
Id router_id(std::uint32_t number) {
  Id id;
  id.bytes = {2, static_cast<std::uint8_t>(number)};
  return id;
}
Id any_agent(Input& input) {
  return agent_id(input.below(12));
}
std::string any_capability(Input& input) {
  return "cap/" + std::string(1, static_cast<char>('a' + input.below(3)));
}
const Endpoint kEndpoint{IpAddress::v4(Big32(0x0a00'0002)), 7601};

// Stands for controlplane/delivery/capabilities.
struct Addresses final : controlplane::SharedAddresses {
  void for_each_used(const std::function<void(const Id&)>& visit) const override {
    for (const char* text : {"cap/a", "cap/b"})
      visit(id_of_name(text));
  }
  controlplane::UsedExpression used(const Id& address) const override {
    if (address == id_of_name("cap/a")) return {"cap/a", {}};
    return {"cap/b", {1, 2}};
  }
  Status share(const std::string& text, std::uint16_t tenant, bool) override {
    if (!check_capability_name(text)) return fail(ErrorCode::kInvalidArgument, "invalid");
    FUZZ_REQUIRE(shared[id_of_name(text)].insert(tenant).second);
    return {};
  }
  void unshare(const Id& address, std::uint16_t tenant) override {
    FUZZ_REQUIRE(shared[address].erase(tenant) == 1);
    if (shared[address].empty()) shared.erase(address);
  }
  controlplane::Fits fits(const Id& address) const override {
    return shared.contains(address) ? controlplane::Fits{{1, 2}} : controlplane::Fits{};
  }
  void on_change(std::function<void(const Id&)>, std::function<void(const Id&)> fits) override {
    tell_fits = std::move(fits);
  }

  std::map<Id, std::set<std::uint16_t>> shared;  // the tenants that use each
  std::function<void(const Id&)> tell_fits;
};

// What routes depend on: the routers of the leading claim and of its standby, and the tenant.
using Leader = std::tuple<std::uint32_t, std::uint32_t, std::uint16_t>;

class Station final : public ClaimObserver {
 public:
  Station(const Id& id, std::uint64_t epoch, std::size_t limit, ReplicaEvents& events)
      : log(registry.agents(), SipKey{3, epoch}, 512), table(SipKey{7, 8}, limit) {
    config.router = id;
    config.epoch = epoch;
    store(config.sum_key.data(), SipKey{3, epoch});
    replica = std::make_unique<Replica>(config, log, table, events);
    registry.directory.observe(log);
    table.observe(*this);
  }
  void leader_changed(const Id& id, std::uint32_t slot) override { told[id] = leader(slot); }

  Leader leader(std::uint32_t slot) const {
    if (slot == kNoIndex) return {kNoIndex, kNoIndex, 0};
    const std::uint32_t standby = table.standby_of(slot);
    return {table.origin_of(slot), standby == kNoIndex ? kNoIndex : table.origin_of(standby),
            table.at(slot).tenant};
  }
  void check_leaders() const {
    for (const auto& [id, known] : told)
      FUZZ_REQUIRE(known == leader(table.find(id)));
  }

  ReplicaConfig config;
  Registry registry{SipKey{1, 2}};
  OwnLog log;
  ClaimTable table;
  std::unique_ptr<Replica> replica;
  std::map<Id, Leader> told;
};

class Scene {
 public:
  explicit Scene(Input input) : input_(input), settings_(input_.byte()) {}

  void run() {
    expressions_.connect(addresses_);
    for (std::uint32_t peer = 0; peer < kPeers; ++peer) {
      open(peer);
      deliver(peer, hello(peer).SerializeAsString());
    }
    for (std::size_t i = 0; i < kMostSteps && !input_.empty(); ++i)
      step(input_.below(kPeers), input_.byte());
    us_.check_leaders();
    for (std::uint32_t peer = 0; peer < kPeers; ++peer)
      check_sums(peer);
    now_.monotonic_ns += kNsPerSecond;
    handover_.tick(now_);
    handover_.tick({now_.monotonic_ns + kNsPerSecond, now_.realtime_ns});
    finder_.tick(UINT64_MAX);
    FUZZ_REQUIRE(open_questions_ == 0);
    if ((settings_ & 2) != 0) repair();
  }

 private:
  // Passes frames about other things than claims to their handlers, after the frame itself.
  struct Handlers final : ReplicaEvents {
    explicit Handlers(Scene& of) : scene(of) {}
    void has_frames(std::uint32_t) override {}
    void introduced(std::uint32_t peer) override {
      later([this, peer] { scene.expressions_.greet(peer); });
    }
    void asked(std::uint32_t peer, const Take& take) override {
      later([this, peer, take] { scene.handover_.receive(peer, take, scene.now_); });
    }
    void answered(std::uint32_t peer, const Given& given) override {
      later([this, peer, given] { scene.handover_.receive(peer, given, scene.now_); });
    }
    void searched(std::uint32_t peer, const Find& find) override {
      later([this, peer, find] { scene.finder_.receive(peer, find); });
    }
    void found(std::uint32_t peer, const Found& found) override {
      later([this, peer, found] { scene.finder_.receive(peer, found); });
    }
    void wanted(std::uint32_t peer, const Wanted& wanted) override {
      later([this, peer, wanted] { scene.expressions_.receive(peer, wanted); });
    }
    void fitting(std::uint32_t peer, const Fitting& fitting) override {
      later([this, peer, fitting] { scene.expressions_.receive(peer, fitting); });
    }
    std::optional<Frame> take_alternate(std::uint32_t peer, std::size_t most_bytes) override {
      return scene.expressions_.take_frame(peer, most_bytes);
    }
    void leaving(std::uint32_t peer) override {
      later([this, peer] { scene.us_.replica->close(peer); });
    }
    void later(std::function<void()> job) { jobs.push_back(std::move(job)); }
    void work() {
      for (; !jobs.empty(); jobs.pop_front())
        jobs.front()();
    }
    Scene& scene;
    std::deque<std::function<void()>> jobs;
  };

  void open(std::uint32_t peer) { FUZZ_REQUIRE(us_.replica->open(router_id(peer)) == peer); }

  void deliver(std::uint32_t peer, const std::string& bytes) {
    const bool greeted = us_.replica->peer(peer).greeted;
    [[maybe_unused]] const auto status = us_.replica->receive(peer, bytes, now_);
    if (!greeted && us_.replica->peer(peer).greeted) {
      keys_[peer] =
          SipKey::of(load<std::array<std::uint8_t, 16>>(decode(bytes)->hello().sum_key().data()));
    }
    handlers_.work();
  }

  // What this router sends must be valid, because the other one would end the stream.
  void send(std::uint32_t peer) {
    const FrameBytes bytes = us_.replica->next(peer, now_);
    if (bytes == nullptr) return;
    const auto frame = decode(*bytes);
    FUZZ_REQUIRE(frame.has_value());
    if (frame->has_sums()) asked_[peer] = static_cast<std::size_t>(frame->sums().sum_size());
    FUZZ_REQUIRE(!frame->has_changes() || check(frame->changes()));
    FUZZ_REQUIRE(!frame->has_part() || check(frame->part()));
    FUZZ_REQUIRE(!frame->has_take() || check(frame->take()));
    FUZZ_REQUIRE(!frame->has_given() || check(frame->given()));
    FUZZ_REQUIRE(!frame->has_found() || check(frame->found()));
    FUZZ_REQUIRE(!frame->has_wanted() || check(frame->wanted()));
    FUZZ_REQUIRE(!frame->has_fitting() || check(frame->fitting()));
  }

  void step(std::uint32_t peer, std::uint8_t kind) {
    switch (kind % 12) {
      case 0:
        return deliver(peer, input_.text(input_.byte()));
      case 1:
        if (us_.replica->peer(peer).open) return us_.replica->close(peer);
        open(peer);
        return deliver(peer, hello(peer).SerializeAsString());
      case 2:
        return change_agents();
      case 3:
        now_.monotonic_ns += kNsPerMs << input_.below(14);
        us_.replica->on_timer(now_);
        handover_.tick(now_);
        expressions_.retry_refused(now_.monotonic_ns);
        return expressions_.send_changes();
      case 4:
        return ask();
      case 5:
        us_.table.set_up(peer, input_.below(2) != 0);
        return;
      case 6:
        if (!us_.replica->peer(peer).open) us_.replica->forget(peer, 1 + input_.below(4));
        return addresses_.tell_fits(id_of_name("cap/a"));
      case 7:
        for (std::uint32_t i = input_.below(8); i > 0; --i)
          send(peer);
        return;
      default:
        return deliver(peer, frame(peer, kind / 12).SerializeAsString());
    }
  }

  // ---- this router's agents
  void change_agents() {
    const Id id = any_agent(input_);
    const std::uint8_t what = input_.byte();
    if (what % 4 == 0) {
      [[maybe_unused]] const auto gone = us_.registry.remove(id, now_);
      return;
    }
    const std::vector<std::string> capabilities(what % 4 / 2, any_capability(input_));
    const controlplane::Registration request{.id = id,
                                             .name = {},
                                             .tenant = static_cast<std::uint16_t>(what / 4 % 3),
                                             .endpoint = kEndpoint,
                                             .capabilities = capabilities,
                                             .timestamp_ns = now_.realtime_ns + what,
                                             .standby = what / 12 % 2 != 0};
    [[maybe_unused]] const auto added = us_.registry.leases.register_agent(request, now_);
    handover_.contested(id);
  }
  void ask() {
    const Id id = any_agent(input_);
    ++open_questions_;
    if (input_.below(2) == 0) {
      handover_.ask_for({id, 1, kEndpoint, now_.realtime_ns}, [this](auto) { --open_questions_; });
    } else {
      finder_.find({.id = id, .kind = static_cast<controlplane::Sought::Kind>(input_.below(3))},
                   [this](const auto&) { --open_questions_; });
    }
  }
  std::vector<KnownRouter> routers(std::uint32_t only) const {
    std::vector<KnownRouter> routers;
    for (std::uint32_t peer = 0; peer < kPeers; ++peer) {
      if (only != kNoIndex && only != peer) continue;
      routers.push_back({.id = router_id(peer),
                         .name = "router",
                         .number = peer,
                         .connected = us_.replica->peer(peer).open,
                         .agents = us_.table.size_of(peer)});
    }
    return routers;
  }

  // ---- frames of the others
  Frame hello(std::uint32_t peer) {
    Frame frame;
    Hello& hello = *frame.mutable_hello();
    const std::uint8_t what = input_.byte();
    hello.set_oldest(1);
    hello.set_newest(3 - what % 3);
    hello.set_from(std::string(as_text(router_id(peer))));
    hello.set_to(std::string(as_text(us_.config.router)));
    hello.set_epoch(1 + what / 3 % 2);
    if (what / 6 % 2 != 0) {
      hello.set_have_epoch(kOwnEpoch);
      hello.set_have_version(us_.log.version() - std::min<std::uint64_t>(us_.log.version(), 1));
    }
    hello.set_sum_key(std::string(16, static_cast<char>(what / 12 % 2)));
    hello.set_now_ns(now_.realtime_ns);
    for (std::uint32_t i = what / 24 % 3; i > 0; --i) {
      Tenant& tenant = *hello.add_tenants();
      tenant.set_number(input_.below(3));
      tenant.set_name(std::string(1, static_cast<char>('a' + input_.below(2))));
      tenant.set_key_check(input_.below(3));
      Way& way = *hello.add_ways();
      set_endpoint(way, kEndpoint);
      way.set_ports(1);
    }
    return frame;
  }
  void add_claims(Claims& claims) {
    for (std::uint32_t i = input_.below(6); i > 0; --i) {
      const std::uint8_t what = input_.byte();
      append(claims, {.id = any_agent(input_),
                      .since_s = what % 8 == 7 ? UINT32_MAX : what % 8u,
                      .tenant = static_cast<std::uint16_t>(what / 8 % 3),
                      .kind = static_cast<ClaimKind>(what / 24 % 3)});
    }
  }
  void add_offers(google::protobuf::RepeatedPtrField<Offer>& offers) {
    for (std::uint32_t i = input_.below(3); i > 0; --i) {
      Offer& offer = *offers.Add();
      offer.set_capability(any_capability(input_));
      offer.set_tenant(input_.below(3));
      offer.set_agents(input_.below(4));
    }
  }
  void add_ids(std::string& ids) {
    for (std::uint32_t i = input_.below(4); i > 0; --i)
      ids += as_text(any_agent(input_));
  }

  Frame frame(std::uint32_t peer, std::uint32_t kind) {
    const Mirror& mirror = us_.replica->peer(peer).mirror;
    Frame frame;
    switch (kind % 13) {
      case 0:
      case 1:
        frame.mutable_changes()->set_version(input_.near(mirror.version() + 1));
        add_claims(*frame.mutable_changes()->mutable_set());
        add_ids(*frame.mutable_changes()->mutable_gone());
        add_offers(*frame.mutable_changes()->mutable_offers());
        break;
      case 2:
        frame.mutable_compare()->set_version(input_.near(mirror.version() + input_.below(2)));
        frame.mutable_compare()->set_buckets(1u << input_.below(6));
        break;
      case 3:
        add_sums(*frame.mutable_sums());
        break;
      case 4:
        frame.mutable_part()->set_version(input_.near(mirror.version()));
        add_claims(*frame.mutable_part()->mutable_claims());
        add_offers(*frame.mutable_part()->mutable_offers());
        break;
      case 5:
        frame.mutable_whole()->set_version(input_.near(mirror.version()));
        frame.mutable_whole()->set_same(std::string(input_.near((asked_[peer] + 7) / 8) % 64,
                                                    static_cast<char>(input_.byte())));
        break;
      case 6:
        frame.mutable_beat()->set_version(input_.near(mirror.version()));
        frame.mutable_beat()->set_claims(input_.near(us_.table.size_of(peer)));
        frame.mutable_beat()->set_sum(input_.near(mirror.sums().total() + mirror.offers_sum()));
        frame.mutable_beat()->set_now_ns(now_.realtime_ns);
        break;
      case 7:
        return hello(peer);
      default:
        add_question(frame, kind % 13);
    }
    return frame;
  }
  // The sums of this router's own claims, of which some may be wrong.
  void add_sums(Sums& sums) {
    const auto own = us_.log.sums_now(true);
    const std::size_t size = std::size_t{1} << input_.below(5);
    const auto folded = BucketSums::fold(own->sums, std::min(size, own->sums.size()));
    for (std::size_t i = 0; i < size; ++i)
      sums.add_sum(input_.near(folded[i % folded.size()]));
    sums.set_version(input_.near(us_.log.version()));
  }
  void add_question(Frame& frame, std::uint32_t kind) {
    const std::string id(as_text(any_agent(input_)));
    switch (kind) {
      case 8:
        frame.mutable_take()->set_id(id);
        frame.mutable_take()->set_tenant(input_.below(3));
        frame.mutable_take()->set_request_ns(now_.realtime_ns + input_.byte());
        set_endpoint(*frame.mutable_take(), kEndpoint);
        break;
      case 9:
        frame.mutable_given()->set_id(id);
        frame.mutable_given()->set_yes(input_.below(2) != 0);
        frame.mutable_given()->set_request_ns(now_.realtime_ns + input_.below(2) * input_.byte());
        break;
      case 10:
        frame.mutable_find()->set_number(input_.below(4));
        frame.mutable_find()->set_most(input_.below(4));
        input_.below(2) != 0 ? frame.mutable_find()->set_agent(id)
                             : frame.mutable_find()->set_capability(
                                   std::string(as_text(id_of_name(any_capability(input_)))));
        break;
      case 11:
        frame.mutable_found()->set_number(input_.below(8));
        frame.mutable_found()->add_agents()->set_id(id);
        frame.mutable_found()->mutable_agents(0)->set_tenant(input_.below(3));
        set_endpoint(*frame.mutable_found()->mutable_agents(0), kEndpoint);
        break;
      default:
        add_expressions(frame);
    }
  }
  void add_expressions(Frame& frame) {
    const std::uint8_t what = input_.byte();
    if (what % 2 == 0) {
      Wanted& wanted = *frame.mutable_wanted();
      wanted.set_first(what / 2 % 2 != 0);
      wanted.set_last(what / 4 % 2 != 0);
      for (int i = what / 8 % 4; i > 0; --i)
        wanted.add_more(any_capability(input_));
      if (what / 32 % 2 != 0)
        wanted.set_less(std::string(as_text(id_of_name(any_capability(input_)))));
      return;
    }
    Fitting& fitting = *frame.mutable_fitting();
    fitting.set_first(what / 2 % 2 != 0);
    fitting.set_last(what / 4 % 2 != 0);
    fitting.set_has_room(what / 32 % 2 != 0);
    for (int i = what / 8 % 4; i > 0; --i) {
      fitting.mutable_ids()->append(as_text(id_of_name(any_capability(input_))));
      fitting.add_tenants(input_.below(3));
      fitting.add_agents(input_.below(4));
    }
  }

  // ---- checks
  void check_sums(std::uint32_t peer) {
    std::uint64_t sum = 0;
    std::uint64_t unused = 0;
    us_.table.visit(peer, [&](const Claim& claim) {
      sum += hash_of(keys_[peer], claim);
      unused += (claim.marks & ClaimTable::kUnused) != 0 ? 1 : 0;
      return true;
    });
    const Mirror& mirror = us_.replica->peer(peer).mirror;
    FUZZ_REQUIRE(mirror.sums().total() == sum);
    FUZZ_REQUIRE(mirror.unused() == unused);
  }

  // The router of peer 0 restarts, and is correct from then on.
  void repair() {
    if (us_.replica->peer(0).mirror.epoch() == kHonestEpoch) return;
    struct : ReplicaEvents {
      void has_frames(std::uint32_t) override {}
    } events;
    Station honest(router_id(0), kHonestEpoch, 100, events);
    for (std::uint32_t i = 0; i < 3; ++i) {
      const controlplane::AgentSpec spec{.id = agent_id(2 * i), .endpoint = kEndpoint};
      FUZZ_REQUIRE(honest.registry.add(spec, now_));
    }
    open(0);
    honest.replica->open(us_.config.router);
    now_.monotonic_ns += kNsPerSecond;
    honest.replica->on_timer(now_);
    for (bool more = true; std::exchange(more, false);) {
      while (const FrameBytes bytes = honest.replica->next(0, now_)) {
        FUZZ_REQUIRE(us_.replica->receive(0, *bytes, now_));
        handlers_.work();
        more = true;
      }
      while (const FrameBytes bytes = us_.replica->next(0, now_)) {
        FUZZ_REQUIRE(honest.replica->receive(0, *bytes, now_));
        more = true;
      }
    }
    const Mirror& mirror = us_.replica->peer(0).mirror;
    if (mirror.missing() > 0) return;
    FUZZ_REQUIRE(mirror.is_whole());
    FUZZ_REQUIRE(us_.table.size_of(0) == 3);
    FUZZ_REQUIRE(mirror.sums().total() == honest.log.sums().total());
    us_.check_leaders();
  }

  Input input_;
  const std::uint8_t settings_;
  Time now_{1'000 * kNsPerSecond, 1'700'000'000 * kNsPerSecond};
  Handlers handlers_{*this};
  Station us_{router_id(kPeers), kOwnEpoch, (settings_ & 1) != 0 ? 6u : 100u, handlers_};
  Addresses addresses_;
  Expressions expressions_{*us_.replica};
  Questions::Send send_{
      [this](std::uint32_t peer, const Frame& frame) { return us_.replica->send(peer, frame); }};
  Handover handover_{us_.registry, us_.table, us_.config.router, send_};
  ScriptedAnswers local_answers_;
  Finder finder_{{.registry = us_.registry,
                  .claims = us_.table,
                  .answers = local_answers_,
                  .send = send_,
                  .routers = [this](std::uint32_t only) { return routers(only); },
                  .wake = [] {},
                  .offers = &us_.replica->offers()}};
  std::map<std::uint32_t, SipKey> keys_;        // by peer: of its sums
  std::map<std::uint32_t, std::size_t> asked_;  // by peer: buckets in the sums that it was sent
  int open_questions_ = 0;
};

}  // namespace
}  // namespace sluice::replication

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  sluice::replication::Scene(sluice::replication::Input(data, size)).run();
  return 0;
}
