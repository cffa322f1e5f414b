// The way to the issuer, by libcurl, which brings DNS, authorities and HTTPS_PROXY; and the file
// with the users' pass. A fetch follows no redirection, and takes 10 s and 1 MiB at most.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>

#include "config/process/errands.hpp"
#include "dataplane/gateway/sign_in/sign_in.hpp"
#include "sluice/base/unique_fd.hpp"

namespace sluice::gateway {

// Waits for the issuer, but gives up within a second once `is_needless` says so. Any thread.
Result<FetchedKeys> download_keys(const KeyRequest& request,
                                  const std::function<bool()>& is_needless);

// Empty without sign-in. Also fails if sign-in.ca-file cannot be read. Any thread.
Result<UsersPass> read_users_pass(const config::GatewaySignIn& settings);

// Fetches keys on the thread `issuer`, which starts with the first request. Call from one thread.
class KeyFetcher {
 public:
  KeyFetcher();
  ~KeyFetcher() { wanted_ = 0; }
  KeyFetcher(const KeyFetcher&) = delete;
  KeyFetcher& operator=(const KeyFetcher&) = delete;

  // Gives up earlier requests.
  void begin(const KeyRequest& request);
  // Is readable while there is something to hand over.
  int fd() const noexcept { return ready_.get(); }
  void hand_over(SignIn& sign_in);

 private:
  UniqueFd ready_;
  std::atomic<std::uint64_t> wanted_ = 0;  // the number of a request; the thread reads it
  std::mutex mutex_;                       // of answer_
  std::optional<std::pair<std::uint64_t, Result<FetchedKeys>>> answer_;
  Errands errands_{"issuer"};  // uses all of the above
};

}  // namespace sluice::gateway
