#include "dataplane/pipeline/classify.hpp"

#include <bit>
#include <cstddef>
#include <cstring>

#include "dataplane/pipeline/latency_probe.hpp"
#include "dataplane/pipeline/match_plain.hpp"
#include "dataplane/pipeline/verdicts.hpp"

namespace sluice::dataplane {
namespace {

// What the mbufs say about eight frames.
struct Buffers {
  explicit Buffers(rte_mbuf* const* frames) noexcept {
    // Words 0, 1 and 5 of the eight from data_off on.
    constexpr std::size_t kAt = offsetof(rte_mbuf, data_off);
    static_assert(offsetof(rte_mbuf, nb_segs) == kAt + 4 &&
                  offsetof(rte_mbuf, pkt_len) == kAt + 20);
    const auto words = [&](unsigned row) {
      return load<Words>(reinterpret_cast<const std::uint8_t*>(frames[row]) + kAt);
    };
    const auto pair = [&](unsigned row) { return cpu::zip_low32(words(row), words(row + 1)); };
    const Words ab = pair(0);
    const Words cd = pair(2);
    const Words ef = pair(4);
    const Words gh = pair(6);
    const Words first = cpu::zip_high64(ab, cd);
    const Words last = cpu::zip_high64(ef, gh);
    headroom = cpu::pick_blocks<0, 2>(cpu::zip_low64(ab, cd), cpu::zip_low64(ef, gh)) & 0xffff;
    bytes = cpu::pick_blocks<1, 3>(first, last);
    const Words segments = cpu::pick_blocks<0, 2>(first, last) & 0xffff;
    unchained_bytes = bytes & equal(segments, 1);
  }

  Words headroom;
  Words bytes;
  Words unchained_bytes;  // 0 for a frame of several segments
};

// Whether the message is for this router, whatever its destination id.
constexpr bool ends_here(MessageType type) noexcept {
  return type == MessageType::kRegister || type == MessageType::kUnregister ||
         type == MessageType::kResolve || type == MessageType::kLinkProbe ||
         type == MessageType::kLoad || type == MessageType::kHeartbeat;
}

// Returns whether frame i, which match_plain() has not recognised, is a message. If not, passes it
// on or drops it.
bool parse_frame(Lane& lane, const Burst& burst, unsigned i) noexcept {
  rte_mbuf* frame = lane.batch.frame[i];
  const FrameView view{lane.batch.start[i], frame->data_len, frame->nb_segs != 1};
  if (pass_latency_probe(lane, burst, frame, view.data)) return false;
  const Parsed parsed =
      parse(view, reception_of(*burst.state, *lane.config.ports, burst.ingress, burst.now_ns));
  if (parsed.kind == FrameKind::kHost) to_host(lane, frame);
  if (parsed.kind == FrameKind::kDrop) drop_frame(lane, burst, i, parsed);
  return parsed.kind == FrameKind::kMessage;
}

// Handles the frames that are not plain.
void classify_others(Lane& lane, const Burst& burst, std::uint64_t others) noexcept {
  Batch& batch = lane.batch;
  for (; others != 0; others &= others - 1) {
    const auto i = static_cast<unsigned>(std::countr_zero(others));
    const std::uint64_t bit = std::uint64_t{1} << i;
    if ((batch.messages & bit) == 0 && !parse_frame(lane, burst, i)) continue;
    const auto& envelope = header_at<Envelope>(batch.envelope[i]);
    batch.messages |= bit;
    if (!ends_here(static_cast<MessageType>(envelope.type))) batch.routed |= bit;
    if ((envelope.flags & message_flag::kTrace) != 0) [[unlikely]]
      begin_flagged_trace(lane, burst, i);
  }
}

void prefetch_frame(Batch& batch, std::size_t i, rte_mbuf& frame) noexcept {
  std::uint8_t* start = frame_start(frame);
  __builtin_prefetch(start, 1, 3);
  __builtin_prefetch(start + kCacheLineBytes, 1, 3);
  batch.start[i] = start;
}

}  // namespace

void locate_envelopes(Lane& lane, const Burst& burst, rte_mbuf* const* frames,
                      unsigned n) noexcept {
  Batch& batch = lane.batch;
  unsigned whole = 0;
  for (; whole + kRows <= n; whole += kRows) {
    std::memcpy(&batch.frame[whole], frames + whole, kRows * sizeof(rte_mbuf*));
    for (std::size_t row = 0; row < kRows; ++row)
      prefetch_frame(batch, whole + row, *frames[whole + row]);
  }
  for (unsigned i = whole; i < n || i % kRows != 0; ++i) {
    batch.frame[i] = frames[i < n ? i : 0];
    prefetch_frame(batch, i, *batch.frame[i]);
  }
  const Station station = lane.plain_pattern[burst.ingress].station;
  std::uint64_t for_station = 0;
  for (std::size_t first = 0; first < n; first += kRows) {
    const unsigned rows = locate(&batch.start[first], station,
                                 batch.arrivals[first / kRows].layouts, &batch.envelope[first]);
    for_station |= std::uint64_t{rows} << first;
  }
  batch.count = n;
  batch.for_station = for_station & first_bits(n);
}

void match_frames(Lane& lane, const Burst& burst) noexcept {
  static_assert(RouteCache::kAtOnce == kRows);
  Batch& batch = lane.batch;
  const PlainPattern& pattern = lane.plain_pattern[burst.ingress];
  const unsigned n = batch.count;
  std::uint64_t others = 0;
  std::uint64_t valid = 0;
  Words bytes{};
  Arrivals* arrivals = batch.arrivals.data();
  for (std::size_t first = 0; first < n; first += kRows, ++arrivals) {
    lane.route_cache.prefetch(batch.to.id.data(), first, batch.to.lookup);
    const Buffers buffers(&batch.frame[first]);
    arrivals->headroom = buffers.headroom;
    bytes += buffers.bytes;
    lane.route_cache.prefetch(batch.from.id.data(), first, batch.from.lookup);
    const PlainFrames found =
        match_plain(&batch.envelope[first], arrivals->layouts, buffers.unchained_bytes, pattern,
                    burst.now_ns, arrivals->origins);
    if (found.plain == kAllRows) continue;
    others |= std::uint64_t{found.plain ^ kAllRows} << first;
    valid |= std::uint64_t{found.valid} << first;
  }
  const unsigned filled_up = -n % kRows;
  batch.bytes = sum_of(bytes) - filled_up * batch.frame[0]->pkt_len;
  batch.plain = ~others & batch.for_station;
  batch.messages = batch.plain | (valid & batch.for_station);
}

void classify(Lane& lane, const Burst& burst) noexcept {
  Batch& batch = lane.batch;
  if (!burst.counted) {
    lane.tally.frames += batch.count;
    lane.tally.bytes += batch.bytes;
  }
  batch.routed = batch.plain;
  batch.traced = 0;
  if (const std::uint64_t others = first_bits(batch.count) & ~batch.plain; others != 0) [[unlikely]]
    classify_others(lane, burst, others);
}

}  // namespace sluice::dataplane
