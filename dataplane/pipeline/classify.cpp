#include "dataplane/pipeline/classify.hpp"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <utility>

#include "dataplane/pipeline/latency_probe.hpp"
#include "dataplane/pipeline/match_plain.hpp"
#include "dataplane/pipeline/verdicts.hpp"

namespace sluice::dataplane {
namespace {

// Returns the lengths of eight frames, or 0 for frames that have more than one segment.
Words lengths_of(rte_mbuf* const* frames) noexcept {
  constexpr std::size_t kSegments = offsetof(rte_mbuf, nb_segs) - sizeof(std::uint32_t);
  constexpr std::size_t kLength = offsetof(rte_mbuf, pkt_len) - sizeof(std::uint32_t);
  const Words segments = load_columns(frames, kSegments).at[1] & 0xffff;
  return load_columns(frames, kLength).at[1] & reinterpret_cast<Words>(segments == 1);
}

// Handles a frame that is not plain. Returns true if the frame is a message, and then sets
// `is_plain` and the layout of message i.
bool classify_general(Lane& lane, const Burst& burst, rte_mbuf* frame, unsigned i,
                      bool& is_plain) noexcept {
  const FrameView view{frame_start(*frame), frame->data_len, frame->nb_segs != 1};
  if (pass_latency_probe(lane, burst, frame, view.data)) return false;
  const Parsed parsed = parse(view, burst.reception);
  switch (parsed.kind) {
    case FrameKind::kHost:
      to_host(lane, frame);
      return false;
    case FrameKind::kDrop:
      drop_frame(lane, burst, frame, parsed);
      return false;
    case FrameKind::kMessage:
      break;
  }
  lane.batch.layout[i] = Layout::of(parsed);
  const std::uint8_t* envelope = view.data + parsed.envelope_offset();
  if ((envelope[offsetof(Envelope, flags)] & message_flag::kTrace) != 0) [[unlikely]]
    begin_flagged_trace(lane, burst, i);
  // A message can be plain even if match_plain() did not accept it, for example if it was sent to
  // another address of the port or has a longer envelope header.
  is_plain = parsed.l2_bytes == plain::kIp && parsed.l3_bytes == sizeof(Ipv4Header) &&
             envelope[offsetof(Envelope, type)] == static_cast<std::uint8_t>(MessageType::kData);
  return true;
}

// Adds the messages among the n frames from `first` on to the batch, one by one: those that
// match_plain() has found, and all others.
void classify_rows(Lane& lane, const Burst& burst, unsigned first, unsigned n,
                   const PlainFrames& plain) noexcept {
  Batch& batch = lane.batch;
  for (unsigned row = 0; row < n; ++row) {
    rte_mbuf* frame = batch.frame[first + row];
    std::uint8_t* start = batch.start[first + row];
    const unsigned i = batch.count;  // at most first + row
    if (!burst.counted) lane.tally.bytes += frame->pkt_len;
    batch.frame[i] = frame;
    batch.start[i] = start;
    bool is_plain = (plain.rows >> row & 1) != 0;
    if (is_plain) {
      const Words layouts = Layout::plain_ipv4(plain.udp_bytes);
      store(&batch.layout[i], std::uint32_t{layouts[row]});
      batch.padded |= std::uint64_t{plain.padded >> row & 1} << i;
    } else {
      batch.all_plain = false;
      if (!classify_general(lane, burst, frame, i, is_plain)) continue;
      batch.padded |= std::uint64_t{1} << i;
    }
    if (!is_plain) batch.plain &= ~(std::uint64_t{1} << i);
    batch.envelope[i] = start + batch.layout[i].envelope_offset();
    batch.count = i + 1;
  }
}

void expect_frame(Batch& batch, std::size_t i, rte_mbuf& frame) noexcept {
  std::uint8_t* start = frame_start(frame);
  __builtin_prefetch(start, 1, 3);
  __builtin_prefetch(start + kCacheLineBytes, 1, 3);
  batch.start[i] = start;
  batch.envelope[i] = start + plain::kEnvelope;
}

}  // namespace

void expect_plain(Batch& batch, rte_mbuf* const* frames, unsigned n) noexcept {
  unsigned first = 0;
  for (; first + kRows <= n; first += kRows) {
    std::memcpy(&batch.frame[first], frames + first, kRows * sizeof(rte_mbuf*));
    for (std::size_t row = 0; row < kRows; ++row)
      expect_frame(batch, first + row, *frames[first + row]);
  }
  for (unsigned i = first; i < n || i % kRows != 0; ++i) {
    batch.frame[i] = frames[i < n ? i : 0];
    expect_frame(batch, i, *batch.frame[i]);
  }
  batch.count = n;
  batch.all_plain = true;
}

void classify(Lane& lane, const Burst& burst) noexcept {
  Batch& batch = lane.batch;
  const PlainPattern pattern = lane.plain_pattern[burst.ingress];
  const unsigned n = std::exchange(batch.count, 0);
  batch.plain = ~std::uint64_t{0};  // bits from `count` on are meaningless
  batch.padded = 0;
  batch.traced = 0;
  Words bytes{};
  for (unsigned first = 0; first < n; first += kRows) {
    const Words lengths = lengths_of(&batch.frame[first]);
    const PlainFrames found = pattern.usable()
                                  ? match_plain(&batch.start[first], lengths, pattern, burst.now_ns)
                                  : PlainFrames{};
    if (found.rows != kAllRows || batch.count != first || n - first < kRows) [[unlikely]] {
      classify_rows(lane, burst, first, std::min(n - first, kRows), found);
      continue;
    }
    bytes += lengths;
    batch.padded |= std::uint64_t{found.padded} << first;
    store(&batch.layout[first], Layout::plain_ipv4(found.udp_bytes));
    batch.count = first + kRows;
  }
  // Frames that have left the batch may already belong to others.
  for (unsigned i = batch.count; !batch.all_plain && i % kRows != 0; ++i)
    batch.envelope[i] = batch.envelope[0];
  if (!burst.counted) {
    lane.tally.frames += n;
    lane.tally.bytes += sum_of(bytes);
  }
}

}  // namespace sluice::dataplane
