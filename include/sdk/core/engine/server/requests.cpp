#include "sdk/core/engine/server/requests.hpp"

#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace sluice::agentlib {

Request& Requests::add(std::unique_ptr<Request> request) {
  Request& added = requests_.add(std::move(request));
  requester_of(*added.peer).requests.add(added.transfer, added);
  return added;
}

bool Requests::is_awaited(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request != nullptr && request->peer != nullptr;
}

bool Requests::may_compress(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request != nullptr && request->peer != nullptr &&
         inputs_.options.may_compress_for(*request->peer);
}

void Requests::count_open(CallCounts& counts, std::uint64_t now_ns) const {
  requests_.for_each([&](const Request& request) {
    if (request.is_fetched) ++counts.handled(request.sent_to, now_ns).open;
  });
  for (const auto& [request, slot] : cancelled_slots_)
    ++counts.handled(slot.sent_to, now_ns).open;
}

// ---- Replies.

void Requests::send_reply(Request& request, Payload&& payload, std::uint8_t flags,
                          std::uint16_t type) {
  Peer& peer = *request.peer;
  auto message = std::make_unique<Outgoing>();
  message->flags = frame_flag::kReply | flags;
  if (request.next_part != 0) message->flags |= frame_flag::kPart;
  // Whoever waits for a turn goes first. As after an accept, a closing agent stays for the request.
  if (request.is_of_run &&
      (flags & (frame_flag::kLastPart | frame_flag::kError)) == frame_flag::kLastPart &&
      !drain_.is_draining() && !admission_.has_turns_open()) {
    message->flags |= frame_flag::kAgain;
    requester_of(peer).history.accepted_offers.add(false, inputs_.now_ns);
  }
  // SDKs fail the handlers that outlast a shutdown in several ways. A sender that schedules
  // its own retries must not count those as failures of the request.
  if ((flags & frame_flag::kError) != 0 && drain_.is_draining() &&
      requester_of(peer).history.policy.blames_errors_on_drain && (type & error_type::kCode) == 0 &&
      type != error_type::kReturned)
    type = error_type::kClosed;
  message->is_ordered = (flags & (frame_flag::kPart | frame_flag::kError)) == frame_flag::kPart;
  message->type = type;
  message->priority = request.priority;
  message->part = request.next_part++;
  message->transfer = request.transfer;
  message->key = request.key;
  request.bytes_on_way += payload.size();
  ++request.parts_on_way;
  message->memory = memory_.hold(payload.size() + sizeof(Outgoing));
  message->payload = std::move(payload);
  peer.sender().add(std::move(message));
  peer.acks().remove_accept(request.transfer);  // the reply says it, too
  if ((flags & frame_flag::kLastPart) != 0) {
    if (request.input) close_input(peer, request);
    requester_of(peer).requests.remove(request.transfer);
    erase(request);
  }
  transport_.peers().schedule(peer);
}

void Requests::send_error(Request& request, std::string_view text, std::uint16_t type) {
  send_reply(request, Payload::borrow(std::as_bytes(std::span(text))),
             frame_flag::kLastPart | frame_flag::kError, type);
}

bool Requests::has_room(std::uint64_t id) const noexcept {
  const Request* request = requests_.find(id);
  return request == nullptr || request->parts_on_way == 0 || request->peer == nullptr ||
         (ChunkWindow::on(request->peer->sender().path())
              .has_room(request->parts_on_way + ChunkWindow::kResumeChunks, request->bytes_on_way,
                        memory_) &&
          memory_.fits(1, MemoryShare::kWhole));
}

void Requests::handle_arrived_chunk(Peer& peer, const Outgoing& message) {
  Request* request = requester_of(peer).requests.find(message.transfer);
  if (request == nullptr) return;
  --request->parts_on_way;
  request->bytes_on_way -= message.payload.size();
  if (!request->wants_room || !has_room(request->id)) return;
  request->wants_room = false;
  events_.push({.kind = SLUICE_EVENT_ROOM, .id = request->id});
}

// ---- The end of a request.

void Requests::cancel(Peer& peer, std::uint64_t transfer) {
  Requester& requester = requester_of(peer);
  if (Request* request = requester.requests.find(transfer)) {
    requester.requests.remove(transfer);
    const bool is_unknown = request->input && request->input->is_joined;  // to the program
    if (request->input) close_input(peer, *request);
    release_children(*request, true);
    if (is_unknown) {
      requests_.erase(request->id);
    } else if (request->is_fetched) {
      events_.push({.kind = SLUICE_EVENT_CANCELLED, .id = request->id});
      if (inputs_.options.holds_cancelled_slots && request->place != 0)
        cancelled_slots_[request->id] = {std::exchange(request->place, 0), request->handled_bytes,
                                         request->sent_to};
      erase(*request);
    } else {
      request->peer = nullptr;  // the program has yet to fetch the message
    }
  }
  peer.sender().remove_if([&](const Outgoing& message) {
    return message.transfer == transfer && (message.flags & frame_flag::kReply) != 0;
  });
}

void Requests::cancel_all(Peer& peer) {
  const ByTransfer<Request>& open = requester_of(peer).requests;
  while (!open.empty())
    cancel(peer, open.begin()->first);
}

void Requests::erase(Request& request) {
  if (!request.children.empty()) release_children(request, false);
  admission_.leave(request.place, request.handled_bytes, inputs_.now_ns);
  requests_.erase(request.id);
}

void Requests::release_slot(std::uint64_t request) {
  if (auto held = cancelled_slots_.extract(request))
    admission_.leave(held.mapped().place, held.mapped().bytes, inputs_.now_ns);
}

void Requests::add_child(Request& request, std::uint64_t call) {
  std::vector<std::uint64_t>& children = request.children;
  if (children.size() == children.capacity()) {
    std::erase_if(children, [this](std::uint64_t child) { return !child_calls_.is_open(child); });
    children.reserve(2 * children.size());
  }
  children.push_back(call);
}

void Requests::release_children(Request& request, bool cancels) {
  for (const std::uint64_t child : std::exchange(request.children, {}))
    child_calls_.release(child, cancels);
}

void Requests::close_input(Peer& peer, Request& request) {
  joiner_.discard(*request.input, request.input->is_joined);
  request.input.reset();
  peer.incoming().drop_if([&](const Incoming& one) {
    return !one.is_reply && one.part != 0 && one.transfer == request.transfer;
  });
}

}  // namespace sluice::agentlib
