// Downloads the OAuth issuer's keys, and reads the file with the users' pass. A download follows no
// redirect, and is limited to 10 s and 1 MiB.
#pragma once

#include <cstdint>
#include <functional>

#include "dataplane/gateway/side_thread.hpp"
#include "dataplane/gateway/sign_in/sign_in.hpp"

namespace sluice::gateway {

// Blocks until the issuer has answered, or for at most a second after `is_cancelled` returns true.
// Any thread may call it.
Result<FetchedKeys> download_keys(const KeyRequest& request,
                                  const std::function<bool()>& is_cancelled);

// Returns an empty pass if sign-in is off. It also fails if the CA file or the keys file of sign-in
// is unusable. Any thread may call it.
Result<UsersPass> read_users_pass(const config::GatewaySignIn& settings);

// Fetches keys on the thread `issuer`, which starts with the first request. Use it from one thread
// only.
class KeyFetcher {
 public:
  // Starts a download, and cancels the previous one.
  void begin(const KeyRequest& request);
  // This descriptor becomes readable when hand_over() should be called.
  int fd() const noexcept { return thread_.fd(); }
  // Passes the result of a finished download to SignIn::take_keys().
  void hand_over(SignIn& sign_in);

 private:
  std::uint64_t number_ = 0;  // This is the KeyRequest::number of the latest download.
  SideThread<Result<FetchedKeys>> thread_{"issuer"};
};

}  // namespace sluice::gateway
