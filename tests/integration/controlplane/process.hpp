// Runs a real sluice-controlplane in a network namespace of the test, with a client for it. One
// thread; everything that it starts ends with it. Needs root.
#pragma once

#include <grpcpp/grpcpp.h>
#include <sys/types.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "sluice.grpc.pb.h"

namespace sluice::test {

// Moves this process into a new network namespace; returns false if it lacks the permission.
bool enter_own_network();
// Runs a shell command; the test fails if the command fails.
void shell(const std::string& command);
std::string output_of(const std::string& command);
// The limit for everything that must succeed, as in the scenarios. It only ends a test that hangs.
inline constexpr std::chrono::seconds kWaitLimit{60};
// Waits until the condition holds, at most kWaitLimit. Returns whether it does.
bool eventually(const std::function<bool()>& condition);

// A directory for one test, removed with it.
class Folder {
 public:
  explicit Folder(const std::string& where = "/tmp");
  ~Folder();
  Folder(const Folder&) = delete;
  Folder& operator=(const Folder&) = delete;
  const std::string& path() const { return path_; }
  void write(const std::string& name, const std::string& content) const;
  std::string read(const std::string& name) const;

 private:
  std::string path_;
};

class ControlPlaneProcess {
 public:
  // Logs to <directory>/log. Does not wait.
  ControlPlaneProcess(const Folder& folder, const std::string& config);
  ~ControlPlaneProcess();  // kills the process if it is still running
  ControlPlaneProcess(const ControlPlaneProcess&) = delete;
  ControlPlaneProcess& operator=(const ControlPlaneProcess&) = delete;

  bool wait_ready();  // until its API answers
  void signal(int number) const;
  int wait_exit();  // exit status; 128 + signal if killed; -1 after kWaitLimit
  pid_t pid() const { return pid_; }

  api::Router::Stub& router() { return *router_; }
  api::Agents::Stub& agents() { return *agents_; }
  api::Forwarding::Stub& forwarding() { return *forwarding_; }

 private:
  pid_t pid_ = -1;
  std::string socket_;
  std::unique_ptr<api::Router::Stub> router_;
  std::unique_ptr<api::Agents::Stub> agents_;
  std::unique_ptr<api::Forwarding::Stub> forwarding_;
};

// Calls rpc(stub, method, request) with a deadline; returns the status and fills the reply.
template <class Stub, class Request, class Reply>
grpc::Status call(Stub& stub,
                  grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Reply*),
                  const Request& request, Reply& reply) {
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + kWaitLimit);
  return (stub.*method)(&context, request, &reply);
}

}  // namespace sluice::test
