#include "controlplane/cli/shell/client.hpp"

#include <fmt/format.h>
#include <grpcpp/grpcpp.h>

#include "calls.grpc.pb.h"
#include "capability.grpc.pb.h"
#include "cluster.grpc.pb.h"
#include "configuration.grpc.pb.h"
#include "controlplane/cli/shell/text.hpp"
#include "dead_letters.grpc.pb.h"
#include "jobs.grpc.pb.h"
#include "load_test.grpc.pb.h"
#include "passes.grpc.pb.h"
#include "revocations.grpc.pb.h"
#include "rules.grpc.pb.h"
#include "selectors.grpc.pb.h"
#include "sluice.grpc.pb.h"
#include "store.grpc.pb.h"

namespace sluice::cli {
namespace {

ErrorCode code_of(grpc::StatusCode code) {
  switch (code) {
    case grpc::INVALID_ARGUMENT:
      return ErrorCode::kInvalidArgument;
    case grpc::NOT_FOUND:
      return ErrorCode::kNotFound;
    case grpc::ALREADY_EXISTS:
      return ErrorCode::kAlreadyExists;
    case grpc::PERMISSION_DENIED:
    case grpc::UNAUTHENTICATED:
      return ErrorCode::kPermissionDenied;
    case grpc::RESOURCE_EXHAUSTED:
      return ErrorCode::kExhausted;
    case grpc::DEADLINE_EXCEEDED:
      return ErrorCode::kTimeout;
    case grpc::UNAVAILABLE:
    case grpc::FAILED_PRECONDITION:
    case grpc::ABORTED:
    case grpc::CANCELLED:
      return ErrorCode::kUnavailable;
    case grpc::UNIMPLEMENTED:
      return ErrorCode::kUnsupported;
    default:
      return ErrorCode::kInternal;
  }
}

Error no_answer(const std::string& socket, std::chrono::nanoseconds timeout) {
  return {
      ErrorCode::kTimeout,
      fmt::format("the control plane at {} did not answer within {}; use --timeout to wait longer",
                  socket, duration_text(static_cast<std::uint64_t>(timeout.count()))),
      ErrorSource::kRemote};
}

// Returns the error for a request that was sent but not answered. Such a request may still take
// effect.
Error no_reply(const std::string& socket, std::chrono::nanoseconds timeout) {
  return {ErrorCode::kTimeout,
          fmt::format("the control plane at {} did not answer within {}, but may still carry out "
                      "the request; use --timeout to wait longer",
                      socket, duration_text(static_cast<std::uint64_t>(timeout.count()))),
          ErrorSource::kRemote};
}

// Waits until the connection is established or has failed; returns false on a timeout. A failure is
// not reported here, because the next call reports it with more detail.
bool settled(grpc::Channel& channel, std::chrono::nanoseconds timeout) {
  const auto deadline = std::chrono::system_clock::now() + timeout;
  for (auto state = channel.GetState(true);
       state == GRPC_CHANNEL_IDLE || state == GRPC_CHANNEL_CONNECTING;
       state = channel.GetState(true)) {
    if (!channel.WaitForStateChange(state, deadline)) return false;
  }
  return true;
}

Error error_of(const grpc::Status& status, const std::string& socket,
               std::chrono::nanoseconds timeout) {
  const auto code = code_of(status.error_code());
  std::string text = printable_lines(status.error_message());
  if (status.error_code() == grpc::UNAVAILABLE) {
    // The error can come from the transport or from the control plane itself; check_socket()
    // determines which.
    if (auto ok = check_socket(socket); !ok) return ok.error();
  }
  if (code == ErrorCode::kTimeout) return no_reply(socket, timeout);
  // gRPC itself refuses a call that the control plane does not have, without a text.
  if (code == ErrorCode::kUnsupported && text.empty()) {
    text = fmt::format(
        "the control plane at {} does not support this request, because it is older than this "
        "command",
        socket);
  } else if (text.empty()) {
    text = "the control plane rejected the request without giving a reason";
  }
  return {code, text, ErrorSource::kRemote, code == ErrorCode::kUnavailable};
}

}  // namespace

struct Client::Stubs {
  explicit Stubs(const std::shared_ptr<grpc::Channel>& channel)
      : Router(api::Router::NewStub(channel)),
        Agents(api::Agents::NewStub(channel)),
        Forwarding(api::Forwarding::NewStub(channel)),
        Cluster(api::Cluster::NewStub(channel)),
        Configuration(api::Configuration::NewStub(channel)),
        Store(api::Store::NewStub(channel)),
        Capabilities(api::Capabilities::NewStub(channel)),
        Calls(api::Calls::NewStub(channel)),
        Passes(api::Passes::NewStub(channel)),
        Jobs(api::Jobs::NewStub(channel)),
        LoadTest(api::LoadTest::NewStub(channel)),
        Revocations(api::Revocations::NewStub(channel)),
        Rules(api::Rules::NewStub(channel)),
        Selectors(api::Selectors::NewStub(channel)),
        DeadLetters(api::DeadLetters::NewStub(channel)) {}

  // These members are named after the services, because the macro that lists the calls uses the
  // service names.
  std::unique_ptr<api::Router::Stub> Router;
  std::unique_ptr<api::Agents::Stub> Agents;
  std::unique_ptr<api::Forwarding::Stub> Forwarding;
  std::unique_ptr<api::Cluster::Stub> Cluster;
  std::unique_ptr<api::Configuration::Stub> Configuration;
  std::unique_ptr<api::Store::Stub> Store;
  std::unique_ptr<api::Capabilities::Stub> Capabilities;
  std::unique_ptr<api::Calls::Stub> Calls;
  std::unique_ptr<api::Passes::Stub> Passes;
  std::unique_ptr<api::Jobs::Stub> Jobs;
  std::unique_ptr<api::LoadTest::Stub> LoadTest;
  std::unique_ptr<api::Revocations::Stub> Revocations;
  std::unique_ptr<api::Rules::Stub> Rules;
  std::unique_ptr<api::Selectors::Stub> Selectors;
  std::unique_ptr<api::DeadLetters::Stub> DeadLetters;
};

Client::Client(std::string socket, std::chrono::nanoseconds timeout)
    : socket_(std::move(socket)), connect_timeout_(timeout), timeout_(timeout) {}
Client::~Client() = default;

void Client::use_socket(std::string socket) {
  socket_ = std::move(socket);
  stubs_.reset();
}

Status Client::connect() {
  if (stubs_) return {};
  if (auto ok = check_socket(socket_); !ok) return ok;
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  const auto channel =
      grpc::CreateCustomChannel("unix:" + socket_, grpc::InsecureChannelCredentials(), arguments);
  // A stream may stay silent for a long time, so check first that a control plane answers at all.
  if (!settled(*channel, connect_timeout_)) {
    return std::unexpected(no_answer(socket_, connect_timeout_));
  }
  stubs_ = std::make_unique<Stubs>(channel);
  return {};
}

#define SLUICE_X(service, method, request, reply)                                  \
  Result<api::reply> Client::call(const api::request& asked) {                     \
    if (auto ok = connect(); !ok) return std::unexpected(ok.error());              \
    grpc::ClientContext context;                                                   \
    context.set_deadline(std::chrono::system_clock::now() + timeout_);             \
    api::reply answer;                                                             \
    const grpc::Status status = stubs_->service->method(&context, asked, &answer); \
    if (!status.ok()) return std::unexpected(error_of(status, socket_, timeout_)); \
    return answer;                                                                 \
  }
SLUICE_API_CALLS(SLUICE_X)
#undef SLUICE_X

#define SLUICE_X(service, method, request, reply)                                          \
  Status Client::call(const api::request& asked,                                           \
                      const std::function<bool(const api::reply&)>& each) {                \
    if (auto ok = connect(); !ok) return ok;                                               \
    grpc::ClientContext context;                                                           \
    context.set_deadline(std::chrono::system_clock::now() + timeout_);                     \
    const auto stream = stubs_->service->method(&context, asked);                          \
    api::reply answer;                                                                     \
    bool more = true;                                                                      \
    while (more && stream->Read(&answer))                                                  \
      more = each(answer);                                                                 \
    if (!more) context.TryCancel();                                                        \
    const grpc::Status status = stream->Finish();                                          \
    if (!status.ok() && more) return std::unexpected(error_of(status, socket_, timeout_)); \
    return {};                                                                             \
  }
SLUICE_API_STREAMS(SLUICE_X)
#undef SLUICE_X

}  // namespace sluice::cli
