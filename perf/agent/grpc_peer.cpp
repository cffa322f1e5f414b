// gRPC, as its examples use it: a blocking stub and a server with its own threads. WHERE is an
// address and port. With the variable TLS, both ends show and demand the certificate in TLS.crt.
// Token streams use the asynchronous API at both ends, which needs no thread for each stream.
#include <grpcpp/grpcpp.h>

#include <atomic>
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
#include "perf/agent/tokens.hpp"

namespace {

using sluice::perf::Clock;
using sluice::perf::Echo;
using sluice::perf::Model;
using sluice::perf::Payload;
using sluice::perf::TokenSchedule;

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
    channel_ = grpc::CreateCustomChannel(where, client_credentials(), arguments);
    stub_ = Echo::NewStub(channel_);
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

  template <class OnToken>
  void read_tokens(const std::vector<TokenSchedule>& schedules, Clock::time_point until,
                   const OnToken& on_token) {
    struct Stream {
      grpc::ClientContext context;
      std::unique_ptr<grpc::ClientAsyncReader<Payload>> reader;
      Payload token;
      std::int64_t reads = 0;
    };
    const auto model = Model::NewStub(channel_);
    const auto deadline = std::chrono::system_clock::now() + (until - Clock::now());
    grpc::CompletionQueue queue;
    std::vector<Stream> streams(schedules.size());
    for (std::size_t i = 0; i < streams.size(); ++i) {
      Payload question;
      question.set_data(schedules[i].encode());
      streams[i].context.set_wait_for_ready(true);
      streams[i].reader = model->AsyncGenerate(&streams[i].context, question, &queue, &streams[i]);
    }
    void* tag = nullptr;
    bool ok = true;
    for (std::size_t open = streams.size(); open != 0 && Clock::now() < until;) {
      if (queue.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT || !ok) break;
      Stream& stream = *static_cast<Stream*>(tag);
      const auto i = static_cast<std::size_t>(&stream - streams.data());
      if (stream.reads != 0) on_token(i, stream.token.data().size());
      if (stream.reads++ < schedules[i].count)
        stream.reader->Read(&stream.token, tag);
      else
        --open;
    }
    const bool has_failed = !ok;
    for (Stream& stream : streams)
      stream.context.TryCancel();
    queue.Shutdown();
    while (queue.Next(&tag, &ok)) {
    }
    if (has_failed) throw std::runtime_error("a stream has failed");
  }

 private:
  std::shared_ptr<grpc::Channel> channel_;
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

struct ModelCall {
  grpc::ServerContext context;
  Payload question;
  grpc::ServerAsyncWriter<Payload> writer{&context};
};

// gRPC takes one write at a time for each stream. The tag of a write is its writer.
class ModelWriter final : public sluice::perf::TokenWriter,
                          public std::enable_shared_from_this<ModelWriter> {
 public:
  explicit ModelWriter(std::unique_ptr<ModelCall> call)
      : TokenWriter(call->question.data()), call_(std::move(call)) {}

  void handle_completion(bool ok) {
    const auto self = std::move(while_writing_);
    state_ = ok ? Outcome::kWritten : Outcome::kCancelled;
    catch_up();
  }

 private:
  Outcome write(const std::string& token, bool may_batch, bool is_last) override {
    if (const Outcome state = state_; state != Outcome::kWritten) return state;
    state_ = Outcome::kBlocked;
    while_writing_ = shared_from_this();
    Payload payload;
    payload.set_data(token);
    grpc::WriteOptions options;
    if (may_batch) options.set_buffer_hint();
    if (is_last)
      call_->writer.WriteAndFinish(payload, options, grpc::Status::OK, this);
    else
      call_->writer.Write(payload, options, this);
    return Outcome::kWritten;
  }

  std::unique_ptr<ModelCall> call_;
  std::shared_ptr<ModelWriter> while_writing_;
  std::atomic<Outcome> state_ = Outcome::kWritten;  // what the next write() will find
};

void serve_tokens(const char* where) {
  Model::AsyncService service;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(where, server_credentials());
  builder.RegisterService(&service);
  const auto queue = builder.AddCompletionQueue();
  const auto running = builder.BuildAndStart();
  if (!running) throw std::runtime_error("the server cannot listen");
  sluice::perf::Pacer pacer;
  for (;;) {
    auto call = std::make_unique<ModelCall>();
    service.RequestGenerate(&call->context, &call->question, &call->writer, queue.get(),
                            queue.get(), call.get());
    void* tag = nullptr;
    bool ok = false;
    while (queue->Next(&tag, &ok) && tag != call.get())
      static_cast<ModelWriter*>(tag)->handle_completion(ok);
    if (tag != call.get() || !ok) throw std::runtime_error("the server has ended");
    pacer.add(std::make_shared<ModelWriter>(std::move(call)));
  }
}

void serve(const char* where) {
  if (sluice::perf::number("MODEL") != 0) return serve_tokens(where);
  Server server;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(where, server_credentials());
  builder.SetMaxReceiveMessageSize(-1);
  builder.RegisterService(&server);
  const auto running = builder.BuildAndStart();
  if (!running) throw std::runtime_error("the server cannot listen");
  running->Wait();
}

void measure(const sluice::perf::Workload& workload) {
  if (workload.kind == "tokens") return sluice::perf::measure_tokens<Client>(workload);
  sluice::perf::ask_concurrently<Client>(workload);
}

}  // namespace

int main(int argc, char** argv) {
  return sluice::perf::peer_main<Client>(argc, argv, serve, measure);
}
