// Answers the console's requests. Every request must name this console as its Host, and as its
// Origin if it has one, so that no other site can use a browser to reach it. The pages' files are
// the same everywhere and need no secret; all that is about the router, below /api/, does. Any
// thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "controlplane/cli/console/http.hpp"
#include "controlplane/cli/console/queries.hpp"
#include "controlplane/cli/console/sampler.hpp"

namespace sluice::cli::web {

struct SiteOptions {
  std::string secret;
  std::vector<std::string> origins;  // besides those of loopback; from origin_of()
  std::string pages;                 // the directory
};

// "https://Host:443/path" -> "https://host", as a browser sends it.
Result<std::string> origin_of(std::string_view url);

class Site {
 public:
  Site(SiteOptions options, Queries& queries, Sampler& sampler)
      : options_(std::move(options)), queries_(queries), sampler_(sampler) {}

  // `port`: the one on which the console listens.
  Response answer(const Request& request, std::uint16_t port) const;

 private:
  Response route(const Request& request, std::uint16_t port) const;
  bool has_secret(const Request& request) const;
  Response file(std::string_view name) const;
  Response rates(const Pairs& query) const;

  const SiteOptions options_;
  Queries& queries_;
  Sampler& sampler_;
};

}  // namespace sluice::cli::web
