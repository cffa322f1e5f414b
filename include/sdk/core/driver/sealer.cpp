#include "sdk/core/driver/sealer.hpp"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <span>
#include <utility>

#include "sdk/core/session/identity.hpp"
#include "sluice/agent/hmac.hpp"
#include "sluice/base/clock.hpp"
#include "sluice/base/random.hpp"
#include "sluice/base/text_file.hpp"

namespace sluice::agentlib {
namespace {

constexpr std::uint64_t kKeysLookNs = kNsPerSecond;

// Returns the header fields that are authenticated with the piece: all that routers do not change.
Datagram::Head known_part(Datagram::Head head) noexcept {
  Envelope& e = head.envelope;
  e.class_and_lifetime = 0;
  e.hop_limit = 0;
  if ((e.flags & message_flag::kCapability) != 0) {  // a rule may choose another one
    e.flags &= static_cast<std::uint8_t>(~message_flag::kAllMembers);
    e.destination = {};
  }
  return head;
}

}  // namespace

Sealer::Sealer(const std::string& path) : file_(path), start_(random_bytes<kStartBytes>()) {}

Result<Sealer> Sealer::read(const std::string& path) {
  Sealer sealer(path);
  (void)sealer.file_.has_changed();
  const Status ok = sealer.load_keys(path);
  if (!ok) return fail(ok.error().code(), without_secrets(ok.error().message()));
  return sealer;
}

void Sealer::look(std::uint64_t now_ns) {
  look_ns_ = now_ns + kKeysLookNs;
  if (now_ns >= members_key_until_ns_) members_key_ = keys_.rbegin()->first;
  if (file_.has_changed()) {
    if (auto ok = load_keys(file_.path()); !ok) file_.set_problem(ok.error().message());
  }
  if (const auto problem = file_.pop_problem())
    warning_ = "the agent keeps its earlier payload keys: " + *problem;
}

void Sealer::look_early(std::uint64_t now_ns) {
  constexpr std::uint64_t kLeastNs = 10 * kNsPerMs;  // anybody may send such datagrams
  if (now_ns + kKeysLookNs >= look_ns_ + kLeastNs) look(now_ns);
}

// Changes nothing if it fails.
Status Sealer::load_keys(const std::string& path) {
  auto file = read_text(path, kMaxSecretFileBytes);
  if (!file) return std::unexpected(file.error());
  Keys keys;
  std::optional<std::string> warning;
  for (const ValueLine& line : value_lines(std::move(*file))) {
    const std::string_view text = line.text;
    const std::string place = without_controls(path) + ":" + std::to_string(line.number);
    std::uint16_t name = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), name);
    const std::string_view rest = trimmed(text.substr(static_cast<std::size_t>(end - text.data())));
    Key key;
    const std::string_view digits = rest.empty() ? rest : trimmed(rest.substr(1));
    bool ok = error == std::errc{} && name != 0 && rest.starts_with(':') &&
              digits.size() == 2 * key.size();
    for (std::size_t i = 0; ok && i < key.size(); ++i) {
      const char* behind = digits.data() + 2 * i + 2;
      ok = std::from_chars(behind - 2, behind, key[i], 16).ptr == behind;
    }
    if (!ok) {
      return fail(ErrorCode::kInvalidArgument,
                  place +
                      ": expected 'NUMBER: KEY' with a number from 1 to 65535 and 64 "
                      "hexadecimal digits; create a key with 'openssl rand -hex 32'");
    }
    if (keys.contains(name) && keys[name] != key) {
      warning = place + ": the number " + std::to_string(name) +
                " is given twice, and its earlier key is ignored; give each key its own number";
    }
    keys[name] = key;
  }
  if (keys.empty()) return fail(ErrorCode::kInvalidArgument, path + " has no key");
  keys_ = std::move(keys);
  seals_.clear();
  for (const auto& [number, key] : keys_)
    seals_[number] = derive(key, start_);
  members_key_ = keys_.rbegin()->first;
  opens_.clear();
  behind_.clear();
  warning_ = std::move(warning);
  return {};
}

std::uint16_t Sealer::key_for(const Envelope& envelope) const noexcept {
  if ((envelope.flags & message_flag::kCapability) != 0) return members_key_;
  const auto known = behind_.find(envelope.destination);
  return known == behind_.end() ? keys_.rbegin()->first : known->second;
}

void Sealer::note_key(const Id& sender, std::uint16_t key) {
  constexpr std::size_t kMostBehind = 20'000;
  last_key_ = key;
  if (key == keys_.rbegin()->first) {
    behind_.erase(sender);
    return;
  }
  if (behind_.size() >= kMostBehind) behind_.clear();
  behind_[sender] = key;
}

bool Sealer::takes_refusal(Bytes opened, std::uint64_t now_ns) noexcept {
  constexpr std::uint64_t kKeptNs = 10 * kNsPerSecond;
  const Frame frame = load<Datagram::Head>(opened.data()).frame;
  if (!FrameView(frame).refuses(RefuseReason::kNoKey)) return false;
  members_key_ = last_key_;
  members_key_until_ns_ = now_ns + kKeptNs;
  return true;
}

Key Sealer::derive(const Key& key, const Start& start) noexcept {
  const HmacKey shared(key);
  return shared.finish(Sha256State(shared.begin()).add("sluice-seal-1").add_bytes_of(start));
}

bool Sealer::seal(Datagram& datagram, std::vector<std::byte>& buffer) {
  Envelope& e = datagram.head.envelope;
  const Bytes piece = datagram.body;
  e.flags |= message_flag::kEncrypted;
  e.payload_length.set(static_cast<std::uint16_t>(e.payload_length.get() + kMoreBytes));
  const std::uint16_t key = key_for(e);
  HeaderWriter(datagram.head.frame).set_payload_key(key);
  buffer.resize(piece.size() + kMoreBytes);
  std::memcpy(buffer.data(), start_.data(), kStartBytes);
  store(buffer.data() + kStartBytes, Big64(++counter_));
  const Datagram::Head known = known_part(datagram.head);
  std::byte* out = buffer.data() + kNonceBytes;
  datagram.body = buffer;
  return sealing_.seal({.key = seals_.at(key),
                        .counter = counter_,
                        .known = std::as_bytes(std::span(&known, 1)),
                        .text = piece},
                       out, out + piece.size());
}

bool Sealer::has_key(Bytes datagram) const noexcept {
  if (datagram.size() < sizeof(Datagram::Head) + kMoreBytes) return false;
  const auto head = load<Datagram::Head>(datagram.data());
  return (head.envelope.flags & message_flag::kEncrypted) != 0 &&
         keys_.contains(head.view().payload_key());
}

std::optional<Bytes> Sealer::open(Bytes datagram) {
  constexpr std::size_t kMostStarts = 20'000;
  if (!has_key(datagram)) return std::nullopt;
  auto head = load<Datagram::Head>(datagram.data());
  if (head.envelope.payload_length.get() + kEnvelopeBytes != datagram.size()) return std::nullopt;
  const std::uint16_t number = head.view().payload_key();
  const Key& key = keys_.at(number);
  const Bytes sealed = datagram.subspan(sizeof head);
  const std::size_t size = sealed.size() - kMoreBytes;
  std::string name(reinterpret_cast<const char*>(sealed.data()), kStartBytes);
  name.append(reinterpret_cast<const char*>(&number), sizeof number);
  if (opens_.size() >= kMostStarts) opens_.clear();
  const auto [derived, is_new] = opens_.try_emplace(name);
  if (is_new) derived->second = derive(key, load<Start>(sealed.data()));

  const Datagram::Head known = known_part(head);
  opened_.resize(sizeof head + size);
  const bool ok = opening_.open({.key = derived->second,
                                 .counter = load<Big64>(sealed.data() + kStartBytes).get(),
                                 .known = std::as_bytes(std::span(&known, 1)),
                                 .text = sealed.subspan(kNonceBytes, size)},
                                opened_.data() + sizeof head, sealed.data() + kNonceBytes + size);
  if (!ok) {
    opens_.erase(name);  // anybody may send a new start
    return std::nullopt;
  }
  note_key(head.envelope.source, number);
  head.envelope.flags &= static_cast<std::uint8_t>(~message_flag::kEncrypted);
  head.envelope.payload_length.set(static_cast<std::uint16_t>(sizeof head.frame + size));
  HeaderWriter(head.frame).set_payload_key(0);
  store(opened_.data(), head);
  return Bytes(opened_.data(), sizeof head + size);
}

}  // namespace sluice::agentlib
