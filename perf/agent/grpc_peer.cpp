// gRPC, as its examples use it: a blocking stub and a server with its own threads. WHERE is an
// address and port. With the variable TLS, both ends show and demand the certificate in TLS.crt.
#include <grpcpp/grpcpp.h>

#include <cstddef>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "echo.grpc.pb.h"
#include "perf/agent/concurrent.hpp"
#include "perf/agent/peer.hpp"

namespace {

using sluice::perf::Echo;
using sluice::perf::Payload;

// Returns nothing without the variable TLS.
std::string tls_file(const char* ending) {
  const char* path = std::getenv("TLS");
  if (path == nullptr) return {};
  std::ifstream file(std::string(path) + ending);
  if (!file) throw std::runtime_error("a file of TLS is missing");
  return {std::istreambuf_iterator<char>(file), {}};
}

std::shared_ptr<grpc::ChannelCredentials> client_credentials() {
  const std::string certificate = tls_file(".crt");
  if (certificate.empty()) return grpc::InsecureChannelCredentials();
  return grpc::SslCredentials({certificate, tls_file(".key"), certificate});
}

std::shared_ptr<grpc::ServerCredentials> server_credentials() {
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_root_certs = tls_file(".crt");
  if (options.pem_root_certs.empty()) return grpc::InsecureServerCredentials();
  options.pem_key_cert_pairs.push_back({tls_file(".key"), options.pem_root_certs});
  return grpc::SslServerCredentials(options);
}

class Client {
 public:
  explicit Client(const char* where) {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(-1);
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // Clients share no connection.
    stub_ = Echo::NewStub(grpc::CreateCustomChannel(where, client_credentials(), arguments));
  }

  std::size_t request(const std::string& payload) {
    grpc::ClientContext context;
    context.set_wait_for_ready(true);
    Payload question;
    Payload answer;
    question.set_data(payload);
    const grpc::Status status = stub_->Ask(&context, question, &answer);
    if (!status.ok()) throw std::runtime_error(status.error_message());
    return answer.data().size();
  }

  std::uint64_t at_once(const std::string& payload, sluice::perf::Clock::time_point until) {
    struct Call {
      grpc::ClientContext context;
      std::unique_ptr<grpc::ClientAsyncResponseReader<Payload>> reader;
      Payload answer;
      grpc::Status status;
    };
    Payload question;
    question.set_data(payload);
    grpc::CompletionQueue queue;
    const auto send = [&] {
      Call* call = std::make_unique<Call>().release();  // The queue returns it as the tag.
      call->reader = stub_->AsyncAsk(&call->context, question, &queue);
      call->reader->Finish(&call->answer, &call->status, call);
    };
    return sluice::perf::pipelined(until, send, [&] {
      void* tag = nullptr;
      bool ok = false;
      if (!queue.Next(&tag, &ok)) throw std::runtime_error("the completion queue has ended");
      const std::unique_ptr<Call> call(static_cast<Call*>(tag));
      if (!call->status.ok()) throw std::runtime_error(call->status.error_message());
    });
  }

  std::uint64_t parts(const std::string& payload, sluice::perf::Clock::time_point until) {
    Payload question;
    question.set_data(payload);
    std::uint64_t count = 0;
    while (sluice::perf::Clock::now() < until) {
      grpc::ClientContext context;
      const auto reader = stub_->AskInParts(&context, question);
      for (Payload part; reader->Read(&part);)
        ++count;
      if (!reader->Finish().ok()) throw std::runtime_error("a stream has failed");
    }
    return count;
  }

 private:
  std::unique_ptr<Echo::Stub> stub_;
};

class Server final : public Echo::Service {
  grpc::Status Ask(grpc::ServerContext*, const Payload* question, Payload* answer) override {
    answer->set_data(question->data().data(), sluice::perf::reply_bytes(question->data()));
    return grpc::Status::OK;
  }
  grpc::Status AskInParts(grpc::ServerContext*, const Payload* question,
                          grpc::ServerWriter<Payload>* writer) override {
    for (std::uint64_t part = 0; part < sluice::perf::kParts; ++part)
      writer->Write(*question);
    return grpc::Status::OK;
  }
};

void serve(const char* where) {
  Server server;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(where, server_credentials());
  builder.SetMaxReceiveMessageSize(-1);
  builder.RegisterService(&server);
  const auto running = builder.BuildAndStart();
  if (!running) throw std::runtime_error("the server cannot listen");
  running->Wait();
}

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Client>(argc, argv, serve, sluice::perf::ask_concurrently<Client>);
}
