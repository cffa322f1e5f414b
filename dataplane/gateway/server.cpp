#include "dataplane/gateway/server.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <systemd/sd-daemon.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <deque>

#include "config/process/log.hpp"
#include "config/process/log_records.hpp"
#include "dataplane/gateway/certificate.hpp"
#include "dataplane/gateway/http/connection.hpp"
#include "dataplane/gateway/issuer.hpp"
#include "dataplane/gateway/sockets.hpp"
#include "dataplane/gateway/span_sender.hpp"
#include "dataplane/gateway/state_reporter.hpp"
#include "sdk/core/local/attachment.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::gateway {
namespace {

constexpr std::uint64_t kStallNs = 500 * kNsPerMs;
constexpr std::uint64_t kRestartNs = 2 * kNsPerSecond;  // calls wait so long for the router
constexpr std::uint64_t kFarewellNs = kNsPerSecond;     // after the time for draining
constexpr std::uint64_t kHandshakeNs = 20 * kNsPerMs;   // of TCP, with a proxy
// After the stop delay. A proxy must close its idle connections sooner.
constexpr std::uint64_t kLastRequestNs = 2 * kNsPerSecond;
constexpr std::uint64_t kLookAtPassNs = 2 * kNsPerSecond;
constexpr int kMostRounds = 8;  // of a turn; then the ring, the timers and other clients come first

struct Client {
  UniqueFd socket;
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl{nullptr, SSL_free};
  std::uint32_t events = EPOLLIN | EPOLLRDHUP;  // that epoll watches
  bool is_woken = false;
  bool has_input = false;   // perhaps, in the socket or in `ssl`
  bool is_blocked = false;  // until the socket takes more
  bool is_shut = false;
  bool resets = false;  // when it is closed
  std::unique_ptr<Connection> connection;
};

class Loop final : public Server, private RouterConnection {
 public:
  Loop(config::Gateway settings, std::string file, const ProcessLog& log)
      : settings_(std::move(settings)), file_(std::move(file)) {
    state_.log_lost = [&log] { return log.lost(); };
    state_.log_waits_ns = [&log] { return log.waits_ns(); };
    pool_.saved_bindings().set_port(settings_.router);
    services_.calls.audit.write = log_records;
    services_.sign_in.fetch = [this](const KeyRequest& request) { fetcher_.begin(request); };
    services_.sign_in.review = [this] {
      for (const auto& client : clients_)
        if (client) client->connection->review();
    };
  }
  Status open();
  void run() override;

 private:
  // RouterConnection
  bool is_lost() const override {
    return !state_.is_attached && clock_.now_ns() >= detached_ns_ + kRestartNs;
  }
  Endpoint router() const override { return attachment_->router(); }
  std::uint32_t datagram_bytes() const override {
    const std::uint32_t bytes = attachment_->datagram_bytes();
    return bytes != 0 ? bytes : 1472;
  }
  void send(std::uint16_t port, std::span<const agentlib::Datagram> datagrams) override {
    if (!state_.is_attached) return;
    attachment_->send_from(port);
    attachment_->send(datagrams);
  }

  bool watch(int operation, int fd, std::uint32_t events) const noexcept {
    epoll_event event{.events = events, .data = {.fd = fd}};
    return ::epoll_ctl(epoll_.get(), operation, fd, &event) == 0;
  }
  void catch_up(std::uint64_t since_ns);
  void read_ring();
  void watch_attachment();
  void watch_service();
  bool has_work() const noexcept { return pool_.has_work() || !woken_.empty(); }
  void settle();
  int wait_ms() const;
  void take(const epoll_event& event);
  bool accept(int listener);
  void wake(Client& client);
  void serve(Client& client);
  std::size_t outcome_of(Client& client, bool is_read, int result, std::size_t bytes);
  void read(Client& client);
  void write(Client& client);
  void take_signal();
  static CertificateVerdict judge(const Tls& tls, const config::Gateway& settings) {
    return judge_certificate(tls.get(), settings, realtime_ns() / kNsPerSecond);
  }
  void use(Tls tls);
  void apply_sign_in(UsersPass pass);
  void follow_users_pass();
  Status reload();
  void begin_stop(bool is_patient);
  void close_port();
  bool is_done();

  config::Gateway settings_;
  const std::string file_;
  Tls tls_{nullptr, SSL_CTX_free};
  UniqueFd epoll_;
  UniqueFd signals_;
  UniqueFd listener_;
  UniqueFd metrics_listener_;
  std::unique_ptr<agentlib::Attachment> attachment_;
  std::vector<agentlib::Bytes> datagrams_;
  Clock clock_{monotonic_ns(), realtime_ns()};
  std::uint64_t detached_ns_ = clock_.now_ns();
  std::optional<std::uint32_t> oldest_unread_;
  std::uint64_t down_since_ns_ = kNever;
  std::uint64_t router_read_ns_ = 0;  // when the dataplane last made progress, or had no work
  std::string told_;                  // why it is not attached
  std::uint64_t stop_ns_ = kNever;    // from the closing of the port: the end of draining
  bool has_given_up_ = false;
  Timer accept_timer_{clock_, [this] {
                        watch(EPOLL_CTL_MOD, listener_.get(), EPOLLIN);
                        watch(EPOLL_CTL_MOD, metrics_listener_.get(), EPOLLIN);
                      }};
  Timer delay_timer_{clock_, [this] {
                       ignore_new_clients(listener_.get());
                       port_timer_.after(kHandshakeNs);
                     }};
  Timer port_timer_{clock_, [this] { close_port(); }};
  Timer pass_timer_{clock_, [this] { follow_users_pass(); }};
  std::string pass_problem_;  // at the last look
  KeyFetcher fetcher_;
  std::unique_ptr<Codec> codec_ = Codec::create();
  Services services_{settings_.limits, clock_, *this};
  AgentPool& pool_ = services_.pool;
  SpanSender span_sender_{services_.calls.spans};
  ServerState state_{.settings = settings_, .services = services_, .codec = *codec_};
  StateReporter reporter_{state_, clock_, file_};
  std::array<char, 16 << 10> buffer_{};  // the longest record of TLS
  std::deque<int> woken_;
  std::vector<int> unread_;                       // have had their share of this turn
  std::vector<std::unique_ptr<Client>> clients_;  // by descriptor
};

Status Loop::open() {
  auto tls = tls_for(settings_);
  if (!tls) return std::unexpected(tls.error());
  use(std::move(*tls));
  auto pass = read_users_pass(settings_.sign_in);
  if (!pass) return std::unexpected(pass.error());
  services_.sign_in.use(*std::move(pass));
  auto receiver = read_span_receiver(settings_.traces);
  if (!receiver) return std::unexpected(receiver.error());
  span_sender_.configure(settings_, *std::move(receiver));
  auto attachment = agentlib::Attachment::create(settings_.router);
  if (!attachment) return std::unexpected(attachment.error());
  attachment_ = std::move(*attachment);
  fit_descriptors(settings_.limits);
  auto listener = listen_at(settings_.listen, "listen");
  if (!listener) return std::unexpected(listener.error());
  listener_ = std::move(*listener);
  listener = settings_.metrics_listen ? listen_at(*settings_.metrics_listen, "metrics-listen")
                                      : UniqueFd();
  if (!listener) return std::unexpected(listener.error());
  metrics_listener_ = std::move(*listener);
  sigset_t taken;
  ::sigemptyset(&taken);
  for (const int signal : {SIGHUP, SIGINT, SIGTERM})
    ::sigaddset(&taken, signal);
  ::pthread_sigmask(SIG_BLOCK, &taken, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  signals_ = UniqueFd(::signalfd(-1, &taken, SFD_NONBLOCK | SFD_CLOEXEC));
  epoll_ = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
  for (const int fd :
       {signals_.get(), listener_.get(), attachment_->fd(), fetcher_.fd(), span_sender_.fd()})
    if (!watch(EPOLL_CTL_ADD, fd, EPOLLIN)) return system_error("cannot wait for events");
  if (metrics_listener_ && !watch(EPOLL_CTL_ADD, metrics_listener_.get(), EPOLLIN))
    return system_error("cannot wait for events");
  return {};
}

void Loop::run() {
  spdlog::info("event=started listen={} url={} tls={}", to_string(settings_.listen), settings_.url,
               tls_ ? "yes" : "no");
  if (settings_.insecure) {
    spdlog::warn(
        "event=insecure effect=\"whoever can read the network gets passes and messages\" "
        "remedy=\"outside development, set certificate and key, and unset insecure\"");
  }
  apply_sign_in(services_.sign_in.pass());  // only now as the gateway's user
  reporter_.report();
  ::sd_notify(0, "READY=1");
  std::array<epoll_event, 64> events{};
  for (int count = 0, timeout_ms = 0;;) {
    const std::uint64_t last_ns = clock_.now_ns();
    clock_.set(monotonic_ns(), realtime_ns());
    if (clock_.now_ns() > last_ns + static_cast<std::uint64_t>(timeout_ms) * kNsPerMs + kStallNs)
      catch_up(last_ns);
    read_ring();
    for (const epoll_event& event : std::span(events).first(std::max(count, 0)))
      take(event);
    for (const int fd : std::exchange(unread_, {}))
      if (clients_[fd]) wake(*clients_[fd]);
    clock_.run();
    settle();
    if (stop_ns_ != kNever && is_done()) break;
    attachment_->set_signals(true);
    timeout_ms = wait_ms();
    count = ::epoll_wait(epoll_.get(), events.data(), events.size(), timeout_ms);
    attachment_->set_signals(false);
  }
  pool_.leave();
  span_sender_.finish();
  spdlog::info("event=stopped");
}

// A client may have moved to another gateway while this one stood still. Its frames are read first,
// so that it does not get the broadcasts in the ring a second time.
void Loop::catch_up(std::uint64_t since_ns) {
  std::vector<epoll_event> events(clients_.size() + 16);
  const int count = ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), 0);
  services_.stalled_since_ns = since_ns;
  for (const epoll_event& event : std::span(events).first(std::max(count, 0)))
    if (std::cmp_less(event.data.fd, clients_.size()) && clients_[event.data.fd]) take(event);
  settle();
  services_.stalled_since_ns.reset();
}

int Loop::wait_ms() const {
  if (attachment_->has_input() || has_work() || !unread_.empty()) return 0;
  const std::uint64_t most_ns = stop_ns_ == kNever ? kNsPerSecond : 10 * kNsPerMs;
  const std::uint64_t now = clock_.now_ns();
  const std::uint64_t next = std::min(clock_.next_ns(), attachment_->next_ns());
  return static_cast<int>((std::clamp(next, now, now + most_ns) - now + kNsPerMs - 1) / kNsPerMs);
}

void Loop::settle() {
  for (int round = 0; round < kMostRounds && has_work(); ++round) {
    pool_.work();
    for (std::size_t count = woken_.size(); count != 0; --count) {
      const int fd = woken_.front();
      woken_.pop_front();
      if (clients_[fd]) serve(*clients_[fd]);
    }
  }
}

// ---- The router.

void Loop::read_ring() {
  constexpr int kMostBatches = 16;  // the whole ring
  bool has_more = true;
  for (int batch = 0; has_more && batch < kMostBatches; ++batch) {
    datagrams_.clear();
    has_more = attachment_->receive(datagrams_);
    for (const agentlib::Bytes datagram : datagrams_)
      pool_.take(agentlib::Framing::port_of(datagram), datagram);
  }
  attachment_->go_on(clock_.now_ns());
  watch_attachment();
  watch_service();
  pool_.work();
}

void Loop::watch_attachment() {
  const bool is_attached = attachment_->is_up() && attachment_->is_for_gateway();
  const bool was_attached = std::exchange(state_.is_attached, is_attached);
  if (attachment_->has_come_up() && is_attached) {
    spdlog::info("event=attached router={}", quoted_value(settings_.router));
    told_.clear();
    pool_.attached();
    reporter_.report();
    ::sd_notify(0, "X_SLUICE_ATTACHED=1");  // READY=1 does not wait for the router
  }
  if (was_attached && !is_attached) detached_ns_ = clock_.now_ns();
  if (!is_lost()) return;
  const std::string why = attachment_->is_up()
                              ? settings_.router + " is not a port with 'gateway: true'"
                              : attachment_->reason();
  if (why.empty() || std::exchange(told_, why) == why) return;
  spdlog::warn(
      "event=no_router reason={} remedy=\"the router needs a port for gateways, which admits the "
      "user sluice-gateway and root: sluice setup --gateway\"",
      quoted_value(why));
}

// While the dataplane restarts, the state stays as it was.
void Loop::watch_service() {
  constexpr std::uint64_t kHungNs = 3 * kNsPerSecond;
  constexpr std::uint64_t kLongestRestartNs = 20 * kNsPerSecond;
  const auto unread = attachment_->oldest_unread();
  if (std::exchange(oldest_unread_, unread) != unread || !unread) router_read_ns_ = clock_.now_ns();
  if (!state_.is_attached && !is_lost()) return;
  const bool is_down = is_lost() || clock_.now_ns() >= router_read_ns_ + kHungNs;
  down_since_ns_ = is_down ? std::min(down_since_ns_, clock_.now_ns()) : kNever;
  const bool may_be_restarting = is_down && clock_.now_ns() < down_since_ns_ + kLongestRestartNs;
  const bool is_out = is_down || attachment_->is_out_of_service();
  if (is_out != pool_.is_out_of_service()) {
    spdlog::info("event={}", is_out ? "out_of_service" : "in_service");
  } else if (may_be_restarting == pool_.may_be_restarting()) {
    return;
  }
  pool_.set_out_of_service(is_out, may_be_restarting);
  for (const auto& client : clients_)
    if (client) client->connection->service_changed();
}

// ---- Clients.

void Loop::take(const epoll_event& event) {
  const int fd = event.data.fd;
  if (fd == signals_.get()) return take_signal();
  if (fd == fetcher_.fd()) return fetcher_.hand_over(services_.sign_in);
  if (fd == span_sender_.fd()) return span_sender_.hand_over();
  if (fd == listener_.get() || fd == metrics_listener_.get()) {
    accept(fd);
    return;
  }
  if (static_cast<std::size_t>(fd) >= clients_.size() || !clients_[fd]) return;
  Client& client = *clients_[fd];
  if ((event.events & EPOLLOUT) != 0) client.is_blocked = false;
  client.has_input = true;  // TLS may also have waited for room
  if (Connection& connection = *client.connection; !connection.wants_input()) {
    if ((event.events & (EPOLLHUP | EPOLLERR)) != 0) connection.drop(std::nullopt);
    if ((event.events & EPOLLRDHUP) != 0) connection.take_end();
  }
  wake(client);
}

// Returns whether more may wait.
bool Loop::accept(int listener) {
  constexpr int kAtOnce = 16;  // so that earlier ones get through their handshakes
  for (int i = 0; i < kAtOnce; ++i) {
    sockaddr_storage peer{};
    socklen_t size = sizeof peer;
    UniqueFd socket(::accept4(listener, reinterpret_cast<sockaddr*>(&peer), &size,
                              SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket) {
      if (errno != EMFILE && errno != ENFILE && errno != ENOMEM && errno != ENOBUFS) return false;
      watch(EPOLL_CTL_MOD, listener, 0);  // it would stay readable
      accept_timer_.after(100 * kNsPerMs);
      return false;
    }
    const int fd = socket.get();
    auto client = std::make_unique<Client>();
    client->socket = std::move(socket);
    const bool is_for_metrics = listener != listener_.get();
    if (tls_ && !is_for_metrics) {
      client->ssl.reset(::SSL_new(tls_.get()));
      if (!client->ssl || ::SSL_set_fd(client->ssl.get(), fd) != 1) continue;
      ::SSL_set_accept_state(client->ssl.get());
    }
    if (!watch(EPOLL_CTL_ADD, fd, client->events)) continue;
    client->connection = std::make_unique<Connection>(
        state_, ip_of(peer), is_for_metrics, [this, &woken = *client] { wake(woken); },
        [this, fd] { return !state_.settings.require_pongs && is_peer_acknowledging(fd); });
    clients_.resize(std::max<std::size_t>(clients_.size(), fd + 1U));
    clients_[fd] = std::move(client);
  }
  return true;
}

void Loop::wake(Client& client) {
  if (!std::exchange(client.is_woken, true)) woken_.push_back(client.socket.get());
}

void Loop::serve(Client& client) {
  Connection& connection = *client.connection;
  const int fd = client.socket.get();
  connection.work();
  if (client.has_input) read(client);
  // What follows can make more work.
  client.is_woken = false;
  if (connection.has_work()) wake(client);
  if (!connection.is_over() && !connection.output().empty()) write(client);
  if (std::exchange(client.resets, connection.needs_reset()) != connection.needs_reset())
    set_reset_at_close(fd, client.resets);
  const bool has_said_all = connection.is_closing() && connection.output().empty();
  if (connection.is_over() || (has_said_all && client.resets)) return clients_[fd].reset();
  if (has_said_all && !std::exchange(client.is_shut, true)) {
    if (client.ssl) ::SSL_shutdown(client.ssl.get());
    ::ERR_clear_error();
    client.ssl.reset();  // what still comes is thrown away
    ::shutdown(fd, SHUT_WR);
  }
  const bool reads = connection.wants_input();
  if (reads && client.has_input) unread_.push_back(fd);
  const std::uint32_t events = (connection.has_input_ended() ? 0U : EPOLLRDHUP) |
                               (reads ? EPOLLIN : 0U) | (client.is_blocked ? EPOLLOUT : 0U);
  if (std::exchange(client.events, events) != events) watch(EPOLL_CTL_MOD, fd, events);
}

// Returns how many bytes were read or written; if none, deals with the reason. `result` is 1 for
// success, as in OpenSSL.
std::size_t Loop::outcome_of(Client& client, bool is_read, int result, std::size_t bytes) {
  if (result == 1) return bytes;
  int error = result < 0 && (errno == EAGAIN || errno == EINTR)
                  ? (is_read ? SSL_ERROR_WANT_READ : SSL_ERROR_WANT_WRITE)
                  : SSL_ERROR_SYSCALL;
  if (result == 0) error = SSL_ERROR_ZERO_RETURN;
  if (client.ssl) error = ::SSL_get_error(client.ssl.get(), result);
  if (error == SSL_ERROR_WANT_WRITE) {
    client.is_blocked = true;
  } else if (error == SSL_ERROR_ZERO_RETURN && is_read) {
    client.connection->take_end();
  } else if (error != SSL_ERROR_WANT_READ) {
    if (error == SSL_ERROR_SSL) answer_plain_http(client.socket.get());
    ::ERR_clear_error();
    client.connection->drop(error == SSL_ERROR_SSL ? std::optional(Refusal::kTls) : std::nullopt);
  }
  return 0;
}

void Loop::read(Client& client) {
  constexpr int kAtOnce = 16;
  Connection& connection = *client.connection;
  for (int i = 0; i < kAtOnce && client.has_input; ++i) {
    if (connection.is_over() || !connection.wants_input()) return;
    std::size_t bytes = 0;
    int result = 0;
    if (client.ssl) {
      result = ::SSL_read_ex(client.ssl.get(), buffer_.data(), buffer_.size(), &bytes);
    } else {
      const ssize_t got = ::recv(client.socket.get(), buffer_.data(), buffer_.size(), 0);
      result = static_cast<int>(std::min<ssize_t>(got, 1));
      bytes = static_cast<std::size_t>(got);
    }
    bytes = outcome_of(client, true, result, bytes);
    // epoll reports what is left in the socket; asking for it would cost each request a call.
    client.has_input = bytes == buffer_.size() ||
                       (bytes != 0 && client.ssl && ::SSL_has_pending(client.ssl.get()) == 1);
    if (bytes != 0) connection.take({buffer_.data(), bytes});
  }
}

void Loop::write(Client& client) {
  Connection& connection = *client.connection;
  const std::string_view all = connection.output();
  std::size_t sent = 0;
  while (sent < all.size() && !client.is_blocked) {
    std::size_t bytes = 0;
    int result = 0;
    if (client.ssl) {
      result = ::SSL_write_ex(client.ssl.get(), all.data() + sent, all.size() - sent, &bytes);
    } else {
      const ssize_t put = ::send(client.socket.get(), all.data() + sent, all.size() - sent, 0);
      result = static_cast<int>(std::min<ssize_t>(put, 1));
      bytes = static_cast<std::size_t>(put);
    }
    bytes = outcome_of(client, false, result, bytes);
    if (bytes == 0) break;
    sent += bytes;
  }
  connection.sent(sent);
}

// ---- Signals.

void Loop::take_signal() {
  signalfd_siginfo signal{};
  if (::read(signals_.get(), &signal, sizeof signal) != sizeof signal) return;
  if (signal.ssi_signo == SIGHUP) {
    const Status ok = reload();
    state_.reload_failed = !ok;
    reporter_.report();
    if (!ok) spdlog::error("event=reload_failed error={}", quoted_value(ok.error().message()));
    return;
  }
  if (!state_.has_stop_signal) return begin_stop(signal.ssi_signo == SIGTERM);
  // A second one ends the wait.
  if (listener_) close_port();
  stop_ns_ = std::min(stop_ns_, clock_.now_ns());
}

// A load balancer needs time to notice the health check, and until then all is served.
void Loop::begin_stop(bool is_patient) {
  const bool may_have_balancer =
      settings_.behind_proxy || (tls_ && !config::is_loopback(settings_.listen.address));
  const std::uint32_t delay_s = is_patient && may_have_balancer ? settings_.limits.stop_delay_s : 0;
  state_.has_stop_signal = true;
  if (delay_s != 0) state_.last_request_ns = kLastRequestNs;
  spdlog::info("event=draining connections={} open_calls={} delay_s={}", state_.connections,
               pool_.counters().open_calls, delay_s);
  ::sd_notify(0, "STOPPING=1");
  delay_timer_.after(delay_s * kNsPerSecond);
}

// A proxy without health checks takes another gateway only if it gets no connection. So does a
// client of the WebSocket behind it, which is therefore told no earlier.
void Loop::close_port() {
  constexpr int kMostAccepts = 1000;
  delay_timer_.stop();
  port_timer_.stop();
  int accepts = 0;
  while (accept(listener_.get()) && accepts < kMostAccepts)
    ++accepts;
  listener_ = UniqueFd();
  stop_ns_ = clock_.now_ns() + settings_.limits.drain_s * kNsPerSecond;
  pool_.drain();
  for (const auto& client : clients_)
    if (client) client->connection->drain();
}

bool Loop::is_done() {
  const auto is_busy = [](const auto& client) { return client && client->connection->is_busy(); };
  const bool is_late = clock_.now_ns() >= stop_ns_;
  if (!has_given_up_ && (is_late || std::ranges::none_of(clients_, is_busy))) {
    has_given_up_ = true;
    stop_ns_ = clock_.now_ns();
    for (const auto& client : clients_)
      if (client) client->connection->give_up();
    settle();
  }
  return has_given_up_ && (clock_.now_ns() >= stop_ns_ + kFarewellNs ||
                           (pool_.agents() == 0 && std::ranges::none_of(clients_, is_busy)));
}

// Connections keep the certificate with which they began.
void Loop::use(Tls tls) {
  tls_ = std::move(tls);
  const CertificateVerdict verdict = judge(tls_, settings_);
  state_.certificate_ends_s = verdict.ends_s;
  state_.certificate_lasts_s = verdict.lasts_s;
  state_.certificate_is_foreign = !verdict.wrong_name.empty();
  for (const std::string& warning : verdict.warnings)
    spdlog::warn("event=certificate_doubtful reason={}", quoted_value(warning));
}

void Loop::apply_sign_in(UsersPass pass) {
  services_.calls.audit.cover(settings_.audit);
  services_.sign_in.configure(settings_, std::move(pass));
  pass_timer_.at(services_.sign_in.is_on() ? clock_.now_ns() + kLookAtPassNs : kNever);
}

void Loop::follow_users_pass() {
  pass_timer_.after(kLookAtPassNs);
  auto pass = read_users_pass(settings_.sign_in);
  const std::string problem = pass ? "" : pass.error().message();
  if (std::exchange(pass_problem_, problem) != problem && !pass) {
    spdlog::warn("event=users_pass_unusable error={} effect=\"the earlier pass stays\"",
                 quoted_value(problem));
  }
  if (!pass || pass->text == services_.sign_in.pass().text) return;
  spdlog::info("event=users_pass_changed pass={}", agent::pass_id_text(pass->claims.id));
  services_.sign_in.use(*std::move(pass));
}

// A certificate that clients refuse never replaces one that they accept.
Status Loop::reload() {
  auto next = config::load_gateway(file_);
  if (!next) return std::unexpected(next.error());
  const auto waiting = config::gateway_restart_keys(settings_, *next);
  next = config::reloadable_gateway(settings_, *next);
  auto tls = tls_for(*next);
  if (!tls) return std::unexpected(tls.error());
  const CertificateVerdict before = judge(tls_, *next);
  const CertificateVerdict after = judge(*tls, *next);
  if (before.wrong_dates.empty() && !after.wrong_dates.empty())
    return fail(ErrorCode::kInvalidArgument, after.wrong_dates);
  if (before.wrong_dates.empty() && before.wrong_name.empty() && !after.wrong_name.empty())
    return fail(ErrorCode::kInvalidArgument, after.wrong_name);
  auto pass = read_users_pass(next->sign_in);
  if (!pass) return std::unexpected(pass.error());
  auto receiver = read_span_receiver(next->traces);
  if (!receiver) return std::unexpected(receiver.error());
  settings_ = std::move(*next);
  span_sender_.configure(settings_, *std::move(receiver));
  use(std::move(*tls));
  apply_sign_in(*std::move(pass));
  fit_descriptors(settings_.limits);
  if (!waiting.empty())
    return fail(ErrorCode::kInvalidArgument,
                "changes to '" + waiting.front() + "' take effect only with a restart");
  spdlog::info("event=reloaded url={}", settings_.url);
  return {};
}

}  // namespace

Result<std::unique_ptr<Server>> Server::create(config::Gateway settings, std::string file,
                                               const ProcessLog& log) {
  auto loop = std::make_unique<Loop>(std::move(settings), std::move(file), log);
  if (auto ok = loop->open(); !ok) return std::unexpected(ok.error());
  return loop;
}

}  // namespace sluice::gateway
