#include "sdk/core/engine/common/chunks.hpp"

#include <algorithm>
#include <utility>

namespace sluice::agentlib {

MessagePtr ChunkJoiner::join(PartsIn& in) {
  std::size_t size = 0;
  for (const MessagePtr& part : in.parts)
    size += part->size;
  MessagePtr whole = in.parts.size() == 1 ? std::move(in.parts.front()) : Message::create(size);
  if (!whole) return nullptr;
  if (in.parts.size() > 1) {
    std::byte* to = whole->bytes();
    for (const MessagePtr& part : in.parts)
      to = std::copy_n(part->bytes(), part->size, to);
    std::copy_n(in.parts.front()->from, sizeof whole->from, whole->from);
    if (std::ranges::all_of(in.parts, [](const MessagePtr& part) { return !!part->caller; }))
      whole->caller = in.parts.front()->caller;
    whole->flags = SLUICE_LAST;
  }
  in.parts.clear();  // the sum of their sizes stays the same
  bytes_ -= size;
  return whole;
}

void ChunkJoiner::discard(PartsIn& in, bool were_added) {
  if (in.early.empty() && in.parts.empty()) return;
  for (const auto& [part, message] : in.early)
    memory_.release(message->size);
  for (const MessagePtr& message : in.parts) {
    memory_.release(message->size);
    if (were_added) bytes_ -= message->size;
  }
  in.early.clear();
  in.parts.clear();
}

}  // namespace sluice::agentlib
