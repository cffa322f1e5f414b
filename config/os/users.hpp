// The users of this machine, for access checks and records of who did something. Any thread that
// may wait: names can come from a directory service.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace sluice::config {

// The user who logged in and then started this process, also through sudo or su. nullopt: nobody
// did, or the process is not of `owner`: it may have ended, and its number gone to another one.
std::optional<uid_t> login_of(pid_t process, uid_t owner);

// "alice", "alice as root", or "user 4242" for one without a name.
std::string user_text(uid_t user, std::optional<uid_t> login);

// Returns whether the user is root, the user of this process, or the one with this name. The name
// is looked up each time, because its user may have been created after the process started.
bool is_trusted_user(uid_t user, const char* name);

}  // namespace sluice::config
