// Streamed requests. The first chunk is sent like a whole message. After it has arrived, the others
// are sent in the same way as the chunks of a reply.
#include <algorithm>
#include <memory>
#include <utility>

#include "sdk/core/engine/caller/calls.hpp"
#include "sdk/core/engine/common/compression.hpp"

namespace sluice::agentlib {

bool Calls::is_writable(const Call& call, std::uint32_t spare_chunks) const noexcept {
  const Upload& upload = *call.upload;
  // Collected parts stay in memory until the program has added the last one, so waiting would not
  // free any: see write().
  if (upload.parts_on_way == 0 || call.is<Buffering>()) return true;
  const ChunkWindow window =
      call.peer() != nullptr ? ChunkWindow::on(call.peer()->sender().path()) : ChunkWindow();
  return memory_.fits(1, MemoryShare::kWhole) &&
         window.has_room(upload.parts_on_way + spare_chunks, upload.bytes_on_way, memory_);
}

bool Calls::is_writable(std::uint64_t id) const noexcept {
  const Call* call = calls_.find(id);
  return call == nullptr || !call->upload || is_writable(*call);
}

ReplyOutcome Calls::write(std::uint64_t id, Payload& payload, std::uint32_t flags,
                          std::uint64_t now_ns) {
  Call* call = calls_.find(id);
  if (call == nullptr || !call->upload || call->upload->has_ended) {
    return ReplyOutcome::kNobodyWaits;
  }
  Upload& upload = *call->upload;
  const bool is_last = (flags & SLUICE_LAST) != 0;
  if (!is_last && !is_writable(*call)) {
    upload.wants_room = (flags & SLUICE_DONT_WAIT) != 0;
    return ReplyOutcome::kFull;
  }
  if (call->is<Buffering>() && !is_last && !memory_.fits(payload.size(), MemoryShare::kWhole)) {
    fail(*call,
         {.reason = SLUICE_BUSY,
          .retryable = true,
          .text = "not enough memory to combine the chunks, which the other agent's older "
                  "libsluice-agent requires"},
         now_ns);
    return ReplyOutcome::kNobodyWaits;
  }
  auto part = std::make_unique<Outgoing>();
  part->flags = frame_flag::kPart | (is_last ? frame_flag::kLastPart : 0);
  part->is_ordered = true;
  part->type = call->options.type;
  part->priority = call->priority();
  part->part = upload.next_part++;
  part->memory = memory_.hold(payload.size() + sizeof(Outgoing));
  upload.bytes_on_way += payload.size();
  ++upload.parts_on_way;
  upload.has_ended = is_last;
  part->payload = std::move(payload);
  upload.waiting.push(std::move(part));
  send_chunks(*call, now_ns);
  return ReplyOutcome::kTaken;
}

// False until the first part has arrived: until then, the parts may have to be joined, which is
// impossible with compressed ones.
bool Calls::may_compress_chunks(std::uint64_t id) const noexcept {
  const Call* call = calls_.find(id);
  return call != nullptr && call->upload && call->is<AwaitingReply>() &&
         inputs_.options.may_compress_for(*call->peer());
}

// The program could not compress the chunks that it wrote before the first one had arrived. The
// window limits their size.
void Calls::compress_early_chunks(Call& call) {
  const std::uint32_t threshold = inputs_.options.compress_from;
  if (threshold == 0 || !may_compress_chunks(call.id)) return;
  Upload& upload = *call.upload;
  for (const auto& chunk : upload.waiting) {
    const Bytes plain = chunk->payload.bytes();
    auto compressed = plain.size() >= threshold ? compress(plain) : std::nullopt;
    if (!compressed) continue;
    upload.bytes_on_way -= plain.size() - compressed->size();
    chunk->payload = std::move(*compressed);
    chunk->memory = memory_.hold(chunk->payload.size() + sizeof(Outgoing));
  }
}

void Calls::send_chunks(Call& call, std::uint64_t now_ns) {
  if (call.is<Buffering>()) return buffer_chunks(call, now_ns);
  // The first part must arrive before the others are sent.
  if (!call.is<AwaitingReply>()) return;
  Upload& upload = *call.upload;
  while (!upload.waiting.empty()) {
    std::unique_ptr<Outgoing> part = upload.waiting.pop();
    part->transfer = call.receiver()->transfer;
    part->key = upload.key;
    call.peer()->sender().add(std::move(part));
  }
  transport_.peers().schedule(*call.peer());
}

void Calls::buffer_chunks(Call& call, std::uint64_t now_ns) {
  Upload& upload = *call.upload;
  call.state.emplace<Buffering>();
  call.attempts.missing_ns = 0;
  const std::uint64_t size = call.options.payload.size() + upload.bytes_on_way;
  if (size > SLUICE_MAX_MESSAGE_BYTES) {
    return fail(call,
                {.reason = SLUICE_TOO_LARGE,
                 .text = "the other agent has an older libsluice-agent, which accepts chunks only "
                         "as one message of at most 16 MiB"},
                now_ns);
  }
  update(call, now_ns);
  if (!upload.has_ended) return notify_writable(call);
  auto memory = make_block(size);
  std::byte* to = std::ranges::copy(call.options.payload.bytes(), memory.get()).out;
  while (!upload.waiting.empty())
    to = std::ranges::copy(upload.waiting.pop()->payload.bytes(), to).out;
  call.options.payload = Payload::own(std::move(memory), size);
  call.options.compressed = {};
  call.upload.reset();
  begin(call, now_ns);
}

void Calls::handle_arrived_chunk(const Peer& peer, const Outgoing& part) {
  Call* call = callee_of(peer).calls.find(part.transfer);
  if (call == nullptr || !call->upload) return;
  --call->upload->parts_on_way;
  call->upload->bytes_on_way -= part.payload.size();
  notify_writable(*call);
}

void Calls::notify_writable(Call& call) {
  Upload& upload = *call.upload;
  if (!upload.wants_room || !is_writable(call, ChunkWindow::kResumeChunks)) return;
  upload.wants_room = false;
  events_.push({.kind = SLUICE_EVENT_WRITABLE, .id = call.id, .user = call.options.user});
}

}  // namespace sluice::agentlib
