// Connections without encryption: each end sends the encoded pair (pair.hpp), the acceptor only
// after it has accepted the dialer. Neither end is authenticated.
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "controlplane/cluster/replication/streams/transport.hpp"

namespace sluice::replication {
namespace {

constexpr char kTlsHandshake = 22;  // first byte of a TLS connection (RFC 8446, 5.1)
constexpr std::string_view kOtherSetting =
    "the other end uses encryption, this router does not; cluster.encryption must be the same on "
    "all routers";

class PlainTransport final : public Transport {
 public:
  PlainTransport(int socket, const Pair& pair) : socket_(socket), out_(encode(pair)) {
    pair_ = pair;
  }
  PlainTransport(int socket, const Admit& admit) : socket_(socket), admit_(&admit) {}

  Progress handshake() override {
    if (admit_ == nullptr) {
      const auto sent = greet();
      return sent == Progress::kDone ? hear() : sent;
    }
    if (out_.empty()) {
      if (const auto heard = hear(); heard != Progress::kDone) return heard;
    }
    return greet();
  }

  Moved read(std::span<char> into) override {
    const auto count = ::recv(socket_, into.data(), into.size(), MSG_DONTWAIT);
    if (count == 0) return {Progress::kClosed};
    auto read = moved(count, Progress::kNeedsRead);
    read.drained = read.bytes < into.size();
    return read;
  }
  Moved write(std::string_view bytes) override {
    return moved(::send(socket_, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL),
                 Progress::kNeedsWrite);
  }

 private:
  Moved moved(ssize_t count, Progress otherwise) {
    if (count >= 0) return {Progress::kDone, static_cast<std::size_t>(count)};
    if (errno == EAGAIN || errno == EINTR) return {otherwise};
    return {fail(std::strerror(errno))};
  }

  Progress greet() {
    while (sent_ < out_.size()) {
      const auto written = write(std::string_view(out_).substr(sent_));
      if (written.progress != Progress::kDone) return written.progress;
      sent_ += written.bytes;
    }
    return Progress::kDone;
  }

  Progress hear() {
    while (heard_ < in_.size()) {
      const auto got = read(std::span(in_).subspan(heard_));
      if (got.progress == Progress::kClosed && admit_ == nullptr) {
        return fail("the peer refused the connection; see its log for the reason",
                    ErrorCode::kPermissionDenied);
      }
      if (got.progress != Progress::kDone) return got.progress;
      heard_ += got.bytes;
      if (in_[0] == kTlsHandshake) return fail(std::string(kOtherSetting));
    }
    const auto pair = decode_pair({in_.data(), in_.size()});
    if (!pair) return fail("the other end is not a router, or uses another protocol version");
    if (admit_ == nullptr)
      return *pair == pair_ ? Progress::kDone
                            : fail("another router answered at this address, not the expected one");
    if (auto why_not = (*admit_)(*pair); !why_not.empty()) return fail(std::move(why_not));
    pair_ = *pair;
    out_ = encode(pair_);
    return Progress::kDone;
  }

  int socket_;
  const Admit* admit_ = nullptr;  // set for an acceptor
  std::string out_;
  std::size_t sent_ = 0;
  std::array<char, kPairBytes> in_{};
  std::size_t heard_ = 0;
};

class PlainTransports final : public Transports {
 public:
  explicit PlainTransports(Admit admit) : admit_(std::move(admit)) {}
  std::unique_ptr<Transport> dial(int socket, const Pair& pair) override {
    return std::make_unique<PlainTransport>(socket, pair);
  }
  std::unique_ptr<Transport> accept(int socket) override {
    return std::make_unique<PlainTransport>(socket, admit_);
  }

 private:
  Admit admit_;
};

}  // namespace

std::unique_ptr<Transports> plain_transports(Admit admit) {
  return std::make_unique<PlainTransports>(std::move(admit));
}

}  // namespace sluice::replication
