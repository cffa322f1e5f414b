#include "tests/simulation/agents/traffic.hpp"

#include <algorithm>
#include <deque>
#include <functional>

#include "tests/simulation/agents/tcp_model.hpp"

namespace sluice::agentlib::fleet {
namespace {

constexpr std::uint64_t kTokenGapNs = 25 * kNsPerMs;
constexpr std::size_t kTokenBytes = 40;
constexpr std::uint64_t kWarmUpNs = 4 * kNsPerSecond;
constexpr std::uint64_t kDownloadNs = 8 * kNsPerSecond;

// Writes the tokens, and waits until all of them are in `ages_ns`.
double measure_tokens(const Tokens& plan, Testbed& testbed, std::vector<std::uint64_t>& ages_ns,
                      const std::function<void(std::size_t stream)>& write) {
  const std::size_t count = plan.streams * plan.seconds * kNsPerSecond / kTokenGapNs;
  for (std::size_t i = 0; i < count; ++i) {
    write(i % plan.streams);
    if (!plan.is_batched) {
      testbed.agenda.run(kTokenGapNs / plan.streams);
    } else if ((i + 1) % plan.streams == 0) {
      testbed.agenda.run(kTokenGapNs);
    }
  }
  testbed.run_until([&] { return ages_ns.size() == count; });
  ages_ns.resize(count, 120 * kNsPerSecond);
  std::ranges::sort(ages_ns);
  return static_cast<double>(ages_ns[count * 99 / 100]) / kNsPerMs;
}

double measure_mbit(Agenda& agenda, const std::uint64_t& received_bytes) {
  agenda.run(kWarmUpNs);
  const std::uint64_t before = received_bytes;
  agenda.run(kDownloadNs);
  return static_cast<double>(received_bytes - before) * 8000 / kDownloadNs;
}

// Removes the payload of an acknowledgement, which release 0.6.0 neither sends nor reads.
void remove_hints(std::string& datagram) {
  const auto in = parse(std::as_bytes(std::span(datagram)));
  if (!in || !has_frame(*in) || load<Frame>(in->payload.data()).kind() != FrameKind::kAck) return;
  Envelope envelope = in->envelope;
  envelope.payload_length.set(sizeof(Frame));
  datagram.resize(sizeof(Datagram::Head));
  store(datagram.data(), envelope);
}

}  // namespace

double Tokens::p99_ms(std::uint64_t seed) const {
  Testbed testbed(seed);
  Station& model = testbed.add({.socket_bytes = kSocketBytes});
  Station& chat = testbed.add({.socket_bytes = kSocketBytes});
  (is_sender_far ? model : chat).line.set(line);
  std::vector<std::uint64_t> requests;
  std::vector<std::uint64_t> ages_ns;
  model.on_request = [&](std::uint64_t request) { requests.push_back(request); };
  chat.on_chunk = [&](std::uint64_t age_ns) { ages_ns.push_back(age_ns); };
  testbed.agenda.run(2 * kNsPerSecond);
  for (std::size_t i = 0; i < streams; ++i)
    chat.open_stream(model);
  testbed.run_until([&] { return requests.size() == streams; });
  disturb(testbed.agenda, (is_sender_far ? model : chat).line);
  return measure_tokens(*this, testbed, ages_ns, [&](std::size_t stream) {
    model.write(requests.at(stream), kTokenBytes);
    if (!is_batched || stream + 1 == streams) model.step();
  });
}

double Tokens::p99_ms_with_tcp(std::uint64_t seed) const {
  constexpr std::size_t kFramedBytes = kTokenBytes + 14;  // with the framing of HTTP/2 and gRPC
  Testbed testbed(seed);
  Line path;
  path.set(line);
  path.down.delay_ns += Link().delay_ns;  // the other host's line
  TcpModel tcp(testbed.agenda, path);
  std::vector<std::uint64_t> written_ns;
  std::vector<std::uint64_t> ages_ns;
  tcp.on_read = [&](std::uint64_t bytes) {
    while (ages_ns.size() < bytes / kFramedBytes)
      ages_ns.push_back(testbed.now_ns() - written_ns[ages_ns.size()]);
  };
  disturb(testbed.agenda, path);
  return measure_tokens(*this, testbed, ages_ns, [&](std::size_t stream) {
    written_ns.push_back(testbed.now_ns());
    if (!is_batched || stream + 1 == streams) tcp.write(kFramedBytes * (is_batched ? streams : 1));
  });
}

Star::Star(std::uint64_t seed, std::size_t peer_count, const Line::Plan& line,
           std::uint32_t socket_bytes)
    : testbed(seed), hub(testbed.add({.socket_bytes = socket_bytes})), line_(line) {
  hub.line.set(line);
  for (std::size_t i = 0; i < peer_count; ++i)
    add_peer();
  testbed.agenda.run(2 * kNsPerSecond);
}

Station& Star::add_peer() {
  return *peers.emplace_back(&testbed.add({.socket_bytes = kSocketBytes}));
}

void Star::introduce() {
  testbed.agenda.run(kNsPerSecond);
  for (const Station* peer : peers) {
    hub.request(*peer);
    testbed.run_until([this] { return hub.open_calls < 8; });
  }
  finish();
  testbed.agenda.run(kNsPerSecond);
  hub.line.set(line_);
}

void Star::scatter(std::size_t bytes) {
  for (const Station* peer : peers)
    hub.send_message(*peer, bytes);
}

void Star::gather(std::size_t bytes) {
  for (Station* peer : peers) {
    peer->reply_bytes = bytes;
    hub.request(*peer);
  }
}

double Star::finish() {
  return testbed.run_until([this] { return hub.open_calls == 0; });
}

double Download::mbit(std::uint64_t seed) const {
  Testbed testbed(seed, omits_hints ? Seal::kOff : Seal::kRequired);
  Station& feed = testbed.add({.socket_bytes = kSocketBytes});
  Station& store = testbed.add({.socket_bytes = kSocketBytes});
  store.line.set(line);
  if (omits_hints) feed.rewrite = remove_hints;
  testbed.agenda.run(2 * kNsPerSecond);
  feed.on_outcome = [&] { feed.send_message(store, message_bytes); };
  for (std::size_t bytes = 0; bytes < 1'000'000; bytes += message_bytes)
    feed.on_outcome();
  return measure_mbit(testbed.agenda, store.received_bytes);
}

double Download::mbit_with_tcp(std::uint64_t seed) const {
  Agenda agenda(seed);
  Line path;
  path.set(line);
  TcpModel tcp(agenda, path);
  std::uint64_t received_bytes = 0;
  tcp.on_read = [&](std::uint64_t bytes) { received_bytes = bytes; };
  tcp.write(UINT32_MAX);
  return measure_mbit(agenda, received_bytes);
}

PausedStreams::Result PausedStreams::run(std::uint64_t seed) const {
  constexpr std::size_t kReadBytes = 4'800'000;
  Testbed testbed(seed);
  Station& table = testbed.add({.max_memory = writer_memory, .socket_bytes = kSocketBytes});
  Station& proxy = testbed.add({.max_memory = reader_memory, .socket_bytes = kSocketBytes});
  proxy.line.set(line);
  table.on_request = [&](std::uint64_t request) { table.write(request, chunk_bytes, SIZE_MAX); };
  testbed.agenda.run(2 * kNsPerSecond);
  const auto read = [&](Station::Stream& stream, std::size_t bytes) {
    stream.chunks_to_read = bytes / chunk_bytes;
    proxy.step();
    return testbed.run_until([&] { return stream.chunks_to_read == 0; });
  };
  std::vector<Station::Stream*> paused;
  for (std::size_t i = 0; i < count; ++i)
    read(*paused.emplace_back(&proxy.open_stream(table)), kReadBytes / (i < 10 ? 2 : 50));
  testbed.agenda.run(2 * kNsPerSecond);
  const std::uint64_t packets = proxy.line.down.packets;
  testbed.agenda.run(20 * kNsPerSecond);
  Result result{.idle_mbit = static_cast<double>(proxy.line.down.packets - packets) * 0.012 / 20};
  result.seconds = read(proxy.open_stream(table), kReadBytes);
  for (Station::Stream* stream : paused)
    stream->chunks_to_read = stream->chunks.size() + 10;
  proxy.step();
  const auto have_resumed = [&] {
    return std::ranges::all_of(paused, [](const auto* one) { return one->chunks_to_read == 0; });
  };
  result.resumes = testbed.run_until(have_resumed) < 30 && proxy.failures.empty();
  return result;
}

}  // namespace sluice::agentlib::fleet
