// What the pages may ask: commands of the command table, with some of their options. They run in
// this process against the read-only socket, so a page gets exactly what `sluice --json` prints.
// Any thread.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/cli/console/http.hpp"
#include "controlplane/cli/shell/cli.hpp"
#include "controlplane/cli/shell/client.hpp"

namespace sluice::cli::web {

// The words of the command for "agent/list" and the parameters of a URL; an argument has its name
// in lower case. kNotFound: the pages have no such query; kInvalidArgument: it has no such option.
Result<std::vector<std::string>> words_of(std::string_view query, const Pairs& parameters);
// The words as one line for a shell.
std::string shell_line(const std::vector<std::string>& words);

class Queries {
 public:
  // `program`: the words with which a user reaches the same router, such as "sluice".
  Queries(std::string socket, std::vector<std::string> program, Environment environment)
      : socket_(std::move(socket)),
        program_(std::move(program)),
        environment_(std::move(environment)) {}

  // JSON: "command", and either "answer" or "error" with "code" and "message".
  std::string ask(const std::vector<std::string>& words);
  std::string command_line(const std::vector<std::string>& words) const;

 private:
  Result<std::string> output_of(const std::vector<std::string>& words);
  std::unique_ptr<Client> take_client();

  const std::string socket_;
  const std::vector<std::string> program_;
  const Environment environment_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<Client>> idle_;  // connecting costs more than most answers
};

}  // namespace sluice::cli::web
