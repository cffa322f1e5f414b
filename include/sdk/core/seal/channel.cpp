#include "sdk/core/seal/channel.hpp"

#include <algorithm>
#include <cstring>

namespace sluice::agentlib {
namespace {

// Routers change these.
void clear_changing(std::byte* envelope) noexcept {
  envelope[offsetof(Envelope, class_and_lifetime)] = std::byte{0};
  envelope[offsetof(Envelope, hop_limit)] = std::byte{0};
}

std::byte* room_in(std::vector<std::byte>& buffer, std::size_t bytes) {
  if (buffer.size() < bytes) buffer.resize(bytes);
  return buffer.data();
}

}  // namespace

bool ReplayWindow::is_new(std::uint64_t counter) const noexcept {
  if (counter >= next_) return true;
  return next_ - counter <= kCounters && (words_[counter / 64 % kWords] >> counter % 64 & 1) == 0;
}

void ReplayWindow::add(std::uint64_t counter) noexcept {
  if (counter >= next_) {
    const std::uint64_t first = (next_ + 63) / 64;  // word without a counter so far
    for (std::uint64_t word = first; word <= std::min(counter / 64, first + kWords); ++word)
      words_[word % kWords] = 0;
    next_ = counter + 1;
  }
  words_[counter / 64 % kWords] |= std::uint64_t{1} << counter % 64;
}

// The buffer gets the whole datagram, which the kernel copies faster than two pieces: envelope,
// seal, other options, frame and fragment. Until the end, the envelope is as the tag covers it.
bool Channel::seal(Datagram& datagram, std::vector<std::byte>& buffer, Gcm& cipher) {
  constexpr std::size_t kOptionsAt = kEnvelopeBytes + sizeof(SealOption);
  Envelope& e = datagram.head.envelope;
  const Bytes options = datagram.body.first(e.header_bytes() - kEnvelopeBytes);
  const Bytes fragment =
      datagram.body.subspan(options.empty() ? 0 : options.size() + sizeof(Frame));
  const std::size_t fragment_at = kOptionsAt + options.size() + sizeof(Frame);
  const bool hides = !caller->is_readable();
  e.version_and_length += sizeof(SealOption) / kHeaderUnitBytes;
  if (hides) e.flags |= message_flag::kEncrypted;
  SealOption option;
  option.head.channel.set(peer_number);
  option.head.counter.set(sent);

  std::byte* all = room_in(buffer, fragment_at + fragment.size());
  store(all, e);
  clear_changing(all);
  store(all + kEnvelopeBytes, option);
  if (!options.empty()) std::memcpy(all + kOptionsAt, options.data(), options.size());
  store(all + kOptionsAt + options.size(), datagram.head.frame);
  if (!hides && !fragment.empty()) std::memcpy(all + fragment_at, fragment.data(), fragment.size());
  datagram.head_bytes = 0;
  datagram.body = Bytes(all, fragment_at + fragment.size());
  const bool ok = cipher.seal({.key = keys.send,
                               .counter = sent++,
                               .known = {all, fragment_at},
                               .more_known = hides ? Bytes() : fragment,
                               .text = hides ? fragment : Bytes()},
                              all + fragment_at, all + kEnvelopeBytes + offsetof(SealOption, tag));
  store(all, e);
  return ok;
}

std::optional<Bytes> Channel::open(Bytes header, Bytes option, Bytes payload,
                                   std::vector<std::byte>& buffer, Gcm& cipher) const {
  const bool is_hidden = (load<Envelope>(header.data()).flags & message_flag::kEncrypted) != 0;
  const Bytes fragment = payload.subspan(sizeof(Frame));
  std::byte* known = room_in(buffer, header.size() + payload.size());
  std::byte* frame = known + header.size();
  std::memcpy(known, header.data(), header.size());
  std::memcpy(frame, payload.data(), is_hidden ? sizeof(Frame) : payload.size());
  clear_changing(known);
  const auto seal = load<SealOption>(option.data());
  std::memset(known + (option.data() - header.data()) + offsetof(SealOption, tag), 0,
              Gcm::kTagBytes);
  const bool ok =
      cipher.open({.key = keys.receive,
                   .counter = seal.head.counter.get(),
                   .known = {known, header.size() + (is_hidden ? sizeof(Frame) : payload.size())},
                   .text = is_hidden ? fragment : Bytes()},
                  frame + sizeof(Frame), reinterpret_cast<const std::byte*>(seal.tag.data()));
  return ok ? std::optional(Bytes(frame, payload.size())) : std::nullopt;
}

}  // namespace sluice::agentlib
