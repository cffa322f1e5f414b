#include "tests/simulation/agents/station.hpp"

#include <algorithm>
#include <utility>

#include "sdk/core/engine/common/compression.hpp"
#include "sluice/base/names.hpp"

namespace sluice::agentlib::fleet {
namespace {

Identity identity_of(const Testbed& testbed, const std::string& name) {
  Identity identity{.name = name, .id = id_of_name(name), .tenant = 1};
  identity.routers.resize(1);
  if (testbed.routers.vouching.seal != Seal::kOff)
    identity.pass = testbed.routers.vouching.pass_for(name);
  return identity;
}

EngineOptions completed(EngineOptions options, const Id& id) {
  options.self = id;
  options.tenant = 1;
  options.epoch_ns = kEpochNs;
  options.secret = SipKey::of(id.bytes);
  return options;
}

Payload payload_of(std::size_t bytes, std::uint64_t time_ns) {
  std::vector<std::byte> data(std::max(bytes, sizeof time_ns));
  store(data.data(), time_ns);
  return Payload::copy(data);
}

}  // namespace

Testbed::Testbed(std::uint64_t seed, Seal seal) : agenda(seed) {
  routers.vouching.seal = seal;
  routers.deliver = [this](std::size_t, Routers::Address to, std::string datagram) {
    stations[to].receive(std::move(datagram));
  };
}

Station& Testbed::add(const EngineOptions& options) {
  Station& added = stations.emplace_back(*this, options);
  added.step();
  return added;
}

double Testbed::run_until(const std::function<bool()>& is_done) {
  const std::uint64_t start_ns = now_ns();
  while (!is_done() && now_ns() < start_ns + (120 * kNsPerSecond))
    agenda.run(kNsPerMs / 10);
  return static_cast<double>(now_ns() - start_ns) / kNsPerSecond;
}

Station::Station(Testbed& testbed, EngineOptions options)
    : testbed_(testbed),
      address_(static_cast<Routers::Address>(testbed.stations.size())),
      id_(id_of_name(name_)),
      driver_(identity_of(testbed, name_), completed(std::move(options), id_), std::nullopt,
              *this) {}

void Station::serve(const std::string& capability) {
  driver_.session().serve(capability, now_ns()).value();
  step();
}

std::uint64_t Station::submit(const Target& to, Payload payload, std::uint64_t timeout_s,
                              CallOptions options) {
  options.to = to;
  options.payload = std::move(payload);
  if (timeout_s != 0) options.deadline_ns = now_ns() + (timeout_s * kNsPerSecond);
  ++open_calls;
  const std::uint64_t call = driver_.submit(std::move(options), now_ns());
  driver_.send(now_ns());
  testbed_.agenda.after(0, [this] { step(); });
  return call;
}

std::uint64_t Station::send_message(const Station& to, std::size_t bytes, std::uint64_t timeout_s) {
  return submit({to.id()}, payload_of(bytes, now_ns()), timeout_s, {});
}

std::uint64_t Station::request(const Station& to, std::uint64_t timeout_s) {
  return submit({to.id()}, payload_of(10, now_ns()), timeout_s, {.flags = SLUICE_ANSWER_WANTED});
}

std::uint64_t Station::request(const Target& to, std::uint32_t flags) {
  return submit(to, payload_of(10, now_ns()), 60, {.flags = SLUICE_ANSWER_WANTED | flags});
}

std::uint64_t Station::send_compressible(const Station& to, std::string_view text) {
  const Bytes bytes = std::as_bytes(std::span(text));
  return submit({to.id()}, Payload::copy(bytes), 60, {.compressed = compress(bytes).value()});
}

Station::Stream& Station::open_stream(const Station& to) {
  Stream& stream = streams_.emplace_back();
  stream.call = submit({to.id()}, payload_of(10, now_ns()), 0,
                       {.flags = SLUICE_ANSWER_WANTED | SLUICE_PART, .events = &stream.chunks});
  return stream;
}

void Station::cancel(std::uint64_t call) {
  engine().cancel(call, now_ns());
  step();
}

void Station::reply(std::uint64_t request) {
  Payload payload = payload_of(reply_bytes, now_ns());
  (void)engine().reply(request, payload, 0);
  step();
}

void Station::write(std::uint64_t request, std::size_t bytes, std::size_t count) {
  unwritten_[request].push_back({now_ns(), bytes, count});
  write_chunks(request);
}

void Station::write_chunks(std::uint64_t request) {
  for (std::deque<Unwritten>& queue = unwritten_[request]; !queue.empty();) {
    Payload chunk = payload_of(queue.front().bytes, queue.front().time_ns);
    if (engine().reply(request, chunk, SLUICE_PART | SLUICE_DONT_WAIT) != ReplyOutcome::kTaken)
      return;
    if (--queue.front().count == 0) queue.pop_front();
  }
}

void Station::handle(const Event& event) {
  if (event.message) received_bytes += event.message->size;
  switch (event.kind) {
    case SLUICE_EVENT_MESSAGE: {
      if ((event.message->flags & SLUICE_ANSWER_WANTED) == 0)
        return engine().done(*event.message, false);
      if (on_request) return on_request(event.id);
      Payload reply = payload_of(reply_bytes, now_ns());
      return void(engine().reply(event.id, reply, 0));
    }
    case SLUICE_EVENT_ROOM:
      return write_chunks(event.id);
    case SLUICE_EVENT_PART:
      if (on_chunk) on_chunk(now_ns() - load<std::uint64_t>(event.message->bytes()));
      return;
    case SLUICE_EVENT_FAILED:
      failures.push_back(event.failure);
      [[fallthrough]];
    case SLUICE_EVENT_REPLY:
    case SLUICE_EVENT_DELIVERED:
      --open_calls;
      if (on_outcome) on_outcome();
      return;
    default:
      return;
  }
}

void Station::pause(std::uint64_t for_ns, std::size_t socket_datagrams) {
  socket_capacity_ = socket_datagrams;
  testbed_.agenda.after(for_ns, [this] {
    socket_capacity_.reset();
    for (const std::string& bytes : std::exchange(socket_, {}))
      driver_.take(0, std::as_bytes(std::span(bytes)), now_ns());
    step();
  });
}

void Station::step() {
  if (is_dead || socket_capacity_) return;
  driver_.advance(now_ns());
  while (const auto event = engine().take_event())
    handle(*event);
  for (Stream& stream : streams_) {
    for (; !stream.chunks.empty() && stream.chunks_to_read != 0; --stream.chunks_to_read) {
      const Event event = stream.chunks.pop();
      engine().fetched(event);
      handle(event);
    }
  }
  driver_.send(now_ns());
  const std::uint64_t due_ns = std::max(driver_.next_ns(), now_ns() + 1000);
  if (due_ns >= timer_ns_) return;
  timer_ns_ = due_ns;
  testbed_.agenda.after(due_ns - now_ns(), [this, due_ns] {
    if (timer_ns_ != due_ns) return;
    timer_ns_ = kNever;
    step();
  });
}

Status Station::send(std::size_t, std::span<const Datagram> datagrams) {
  for (const Datagram& datagram : datagrams) {
    std::string bytes(reinterpret_cast<const char*>(&datagram.head), datagram.head_bytes);
    bytes.append(reinterpret_cast<const char*>(datagram.body.data()), datagram.body.size());
    if (rewrite) rewrite(bytes);
    const std::size_t size = bytes.size();
    line.up.carry(testbed_.agenda, size,
                  [this, sent = std::move(bytes)] { testbed_.routers.take(0, address_, sent); });
  }
  return {};
}

void Station::receive(std::string datagram) {
  const std::size_t size = datagram.size();
  line.down.carry(testbed_.agenda, size, [this, bytes = std::move(datagram)] {
    if (is_dead) return;
    if (socket_capacity_) {
      if (socket_.size() < *socket_capacity_) return socket_.push_back(bytes);
      return engine().tally().count(Counter::kDroppedSocket);
    }
    driver_.take(0, std::as_bytes(std::span(bytes)), now_ns());
    step();
  });
}

}  // namespace sluice::agentlib::fleet
