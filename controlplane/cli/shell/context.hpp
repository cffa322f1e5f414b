// The context in which the handler of a command runs, and the functions that print an answer as
// text or as JSON. Lives as long as one command; one thread.
#pragma once

#include <string>

#include "controlplane/cli/shell/cli.hpp"
#include "controlplane/cli/shell/client.hpp"
#include "controlplane/cli/shell/json.hpp"
#include "controlplane/cli/shell/parse.hpp"
#include "controlplane/cli/shell/text.hpp"

namespace sluice::cli {

// Standard output. After the first failed write, nothing more is written.
class Output {
 public:
  explicit Output(const std::function<int(std::string_view)>& write) : write_(write) {}

  // Returns false if standard output cannot be written; a command that only prints should then end.
  bool print(std::string_view text) {
    if (error_ == 0) error_ = write_(text);
    return error_ == 0;
  }
  int error() const noexcept { return error_; }  // errno, 0: none

 private:
  const std::function<int(std::string_view)>& write_;
  int error_ = 0;
};

struct Context {
  const Invocation& args;
  const Environment& environment;
  Output& output;
  Client& client;
  Paint paint;
  bool json = false;

  // Returns false if standard output cannot be written; run() reports that, and the handler only
  // has to end.
  bool print(std::string_view text) const { return output.print(text); }
  bool can_print() const noexcept { return output.error() == 0; }
};

// Prints an answer, as JSON with all its fields or as the text from `render`. Passes an error on.
template <class Reply>
Outcome show(Context& c, const Result<Reply>& reply,
             std::string (*render)(const Reply&, const Paint&)) {
  if (!reply) return std::unexpected(reply.error());
  c.print(c.json ? JsonWriter().value(*reply).take() : render(*reply, c.paint));
  return kDone;
}

// Returns an error about the command line; the process ends with status 2.
inline std::unexpected<Error> wrong_usage(std::string message) {
  return fail(ErrorCode::kInvalidArgument, std::move(message));
}

// Returns the path of the socket: from --socket, otherwise from the configuration, otherwise the
// default. Errors in a configuration that was not named with --config are ignored; doctor, setup,
// report and restore deal with them themselves.
Result<std::string> socket_of(const Invocation& args, const Environment& environment);

// Returns the word for a reachability: "up" in green, "down" in red, others in yellow.
std::string reach_text(api::Reachability reachability, const Paint& paint);

}  // namespace sluice::cli
