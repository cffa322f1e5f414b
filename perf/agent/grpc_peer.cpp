// gRPC, as its examples use it: a blocking stub and a server with its own threads. WHERE is an
// address and port.
#include <grpcpp/grpcpp.h>

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "echo.grpc.pb.h"
#include "perf/agent/peer.hpp"

namespace {

using sluice::perf::Echo;
using sluice::perf::Payload;

class Client {
 public:
  explicit Client(const char* where) {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(-1);
    stub_ = Echo::NewStub(
        grpc::CreateCustomChannel(where, grpc::InsecureChannelCredentials(), arguments));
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
    *answer = *question;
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
  builder.AddListeningPort(where, grpc::InsecureServerCredentials());
  builder.SetMaxReceiveMessageSize(-1);
  builder.RegisterService(&server);
  const auto running = builder.BuildAndStart();
  if (!running) throw std::runtime_error("the server cannot listen");
  running->Wait();
}

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Client>(argc, argv, serve);
}
