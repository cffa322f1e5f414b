// The way to the issuer, and the file with the users' pass. A request follows no redirection, and
// takes 10 s and 1 MiB at most.
#pragma once

#include <cstdint>
#include <functional>

#include "dataplane/gateway/side_thread.hpp"
#include "dataplane/gateway/sign_in/sign_in.hpp"

namespace sluice::gateway {

// Waits for the issuer, but gives up within a second once `is_cancelled` says so. Any thread.
Result<FetchedKeys> download_keys(const KeyRequest& request,
                                  const std::function<bool()>& is_cancelled);

// Empty without sign-in. Also fails if another file of sign-in cannot be read. Any thread.
Result<UsersPass> read_users_pass(const config::GatewaySignIn& settings);

// Fetches keys on the thread `issuer`, which starts with the first request. Call from one thread.
class KeyFetcher {
 public:
  // Gives up earlier requests.
  void begin(const KeyRequest& request);
  // Is readable while there is something to hand over.
  int fd() const noexcept { return thread_.fd(); }
  void hand_over(SignIn& sign_in);

 private:
  std::uint64_t number_ = 0;  // of the request
  SideThread<Result<FetchedKeys>> thread_{"issuer"};
};

}  // namespace sluice::gateway
